"""Scheduling the next pod, and handling a failed attempt."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace
from testkit.builders.objects import a_handle
from testkit.builders.scheduling import with_metadata
from testkit.drivers.scheduler_core import DrivenCluster, Report, a_world
from testkit.fakes.plugins import Permit, PodCountFilter, PostFilter, PreFilter, Reserve

from berth.api.pod import Pod, Toleration
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FrameworkPlugin, PermitResult
from berth.core.framework.status import SUCCESS, Code, PluginError, Status, error, unresolvable, unschedulable
from berth.core.messages.instructions import BindPod, Write
from berth.core.scheduling.core_state import SchedulerSettings
from berth.testing.builders import a_pod

WAIT = Status(Code.WAIT, ("hold on",))
POD = a_pod("p")
OTHER = a_pod("other")


# -- taking the next pod ----------------------------------------------------------------------------------------------


def test_without_ready_pods_there_is_nothing_to_decide() -> None:
    assert a_world().next() is None


def test_a_pod_that_fits_is_to_be_bound() -> None:
    world = a_world()
    bind = world.assumed(POD)
    assert (bind.node_name, bind.info.pod.spec.node_name, world.parts.waiting) == ("n1", "n1", {})
    assert world.instructions == [Write(1, BindPod(bind.info.pod, "n1"))]
    assert bind.profile is world.parts.profiles.by_name["default-scheduler"]
    assert world.place(POD) == "assumed on n1"
    assert world.next() is None


TALKATIVE = a_pod("talkative", priority=9, tolerations=[Toleration(key=f"k{i}") for i in range(2000)])


def test_a_huge_pod_waits_for_a_time_slice_and_is_then_bound() -> None:
    world = a_world()
    assert world.add(TALKATIVE).next() == []
    assert world.bound().info.uid == TALKATIVE.uid


def test_a_pod_that_is_deleted_before_its_time_slice_is_forgotten() -> None:
    world = a_world()
    world.add(TALKATIVE).next()
    assert world.delete(TALKATIVE).next() == []
    assert not world.queue.is_in_flight(TALKATIVE.uid)


def test_the_pod_with_the_higher_priority_is_scheduled_first() -> None:
    world = a_world()
    world.add(a_pod("low", priority=1), a_pod("high", priority=9), a_pod("none"))
    assert [world.bound().info.pod.metadata.name for _ in range(3)] == ["high", "low", "none"]


def test_a_terminating_pod_is_not_tried_and_its_condition_is_left_alone() -> None:
    world = a_world()
    pod = with_metadata(POD, deletion_timestamp="2030-01-01T00:00:00Z")
    report = world.add(pod).reported()
    assert report == Report(
        pod=pod,
        controller="default-scheduler",
        reason="",
        message="skip schedule deleting pod: default/p",
    )
    assert world.place(pod) == ""


def test_a_pod_that_counts_on_a_node_already_is_dropped() -> None:
    world = a_world()
    world.placed(POD).queue.add(world.cluster.info(POD))
    assert world.next() == []
    assert world.place(POD) == "assumed on n1"


def test_a_pod_of_a_profile_that_is_not_there_is_dropped(caplog: pytest.LogCaptureFixture) -> None:
    world = a_world()
    stray = a_pod("p", spec={"scheduler_name": "nobody"})
    world.queue.add(world.cluster.info(stray))
    assert world.next() == []
    assert world.place(stray) == ""
    assert "profile not found for scheduler name 'nobody'" in caplog.text


def test_each_profile_decides_by_its_own_plugins() -> None:
    picky = [PreFilter("Never", unresolvable("never"))]
    world = a_world(others={"picky": picky})
    mine = a_pod("mine", spec={"scheduler_name": "picky"})
    theirs = a_pod("theirs")
    report = world.add(mine).reported()
    assert (report.controller, report.message) == ("picky", "0/1 nodes are available: never.")
    assert world.assumed(theirs).profile is world.parts.profiles.by_name["default-scheduler"]


def test_each_attempt_at_a_pod_draws_its_ties_again_and_the_seed_replays_them() -> None:
    def nodes_of(seed: int) -> list[str]:
        world = a_world(nodes=[f"n{number}" for number in range(32)], settings=SchedulerSettings(seed=seed))
        names: list[str] = []
        for attempt in range(6):
            bind = world.add(POD).bound() if not attempt else world.bound()
            names.append(bind.node_name)
            world.fail(bind)
            world.tick(60)
        return names

    assert nodes_of(1) == nodes_of(1) != nodes_of(2)
    assert len(set(nodes_of(1))) > 3


# -- permission -------------------------------------------------------------------------------------------------------


class Gang:
    """Lets pods wait until a pod named "allow" or "reject" comes."""

    name = "Gang"

    def __init__(self) -> None:
        self.handle = a_handle()

    def permit(self, _state: CycleState, pod: PodInfo, _node_name: str) -> PermitResult:
        verb = pod.pod.metadata.name
        for waiting in self.handle.waiting.values():
            if verb == "allow":
                waiting.allow(self.name)
            elif verb == "reject":
                waiting.reject(self.name, "incomplete")
        return PermitResult(SUCCESS if verb in ("allow", "reject") else WAIT, 7)


@pytest.mark.parametrize(("verb", "bindings"), [("allow", 3), ("reject", 1)])
def test_a_plugin_lists_allows_and_rejects_the_pods_in_permit(verb: str, bindings: int) -> None:
    gang = Gang()
    world = a_world(gang).placed(POD).placed(OTHER)
    assert [(each.pod.key, each.pod.spec.node_name, each.pending) for each in gang.handle.waiting.values()] == [
        (pod.key, "n1", {"Gang": 7}) for pod in (POD, OTHER)
    ]
    assert (world.place(POD), world.unanswered) == ("F, assumed on n1", {})
    world.assumed(a_pod(verb))
    assert not gang.handle.waiting
    assert len(world.unanswered) == world.cluster.counts()["assumed_pods"] == bindings


class Waking(Permit):
    """Activates a pending pod."""

    def permit(self, state: CycleState, pod: PodInfo, node_name: str) -> PermitResult:
        if pod.key == POD.key:
            state.pods_to_activate[OTHER.key] = OTHER
        return super().permit(state, pod, node_name)


@pytest.mark.parametrize("answer", [SUCCESS, WAIT])
def test_a_plugin_can_activate_pods(answer: Status) -> None:
    world = a_world(Waking("P", answer))
    third = a_pod("third")
    world.rejected(OTHER, third)
    bind = world.assumed(POD)
    assert (world.place(OTHER), world.place(third)) == ("A", "U")
    assert bind.state.pods_to_activate == {}
    bind.state.pods_to_activate[third.key] = third
    for waiting in world.parts.waiting.values():
        waiting.allow("P")
    world.tick()
    world.succeed(bind)
    assert world.place(third) == "A"


def test_a_failed_attempt_activates_no_pods() -> None:
    world = a_world(Waking("P"), Permit("Q", unschedulable("no")))
    world.rejected(OTHER)
    world.add(POD).reported()
    assert world.place(OTHER) == "U"


# -- failures ---------------------------------------------------------------------------------------------------------


def close_all(world: DrivenCluster) -> None:
    world.close(world.nodes)


def nothing(world: DrivenCluster) -> None:
    del world


def lose_nodes(world: DrivenCluster) -> None:
    for name in list(world.nodes):
        world.remove_node(name)


# further plugins, the setup; the pod's place afterwards, reason, message and nomination
ATTEMPTS: dict[str, tuple[list[FrameworkPlugin], Callable[[DrivenCluster], None], str, str, str, str | None]] = {
    "no node fits": ([], close_all, "U", "Unschedulable", "0/1 nodes are available: 1 F says no.", ""),
    "no node fits, and room was made": (
        [PostFilter("Post", SUCCESS, "n1")],
        close_all,
        "U",
        "Unschedulable",
        "0/1 nodes are available: 1 F says no.",
        "n1",
    ),
    "no node fits, and no preemption was tried": (
        [PostFilter("Post", unschedulable("not eligible"))],
        close_all,
        "U",
        "Unschedulable",
        "0/1 nodes are available: 1 F says no. not eligible",
        None,
    ),
    "there are no nodes": ([], lose_nodes, "E", "Unschedulable", "no nodes available to schedule pods", ""),
    "PreFilter rejects": (
        [PreFilter("P", unresolvable("never"))],
        nothing,
        "U",
        "Unschedulable",
        "0/1 nodes are available: never.",
        "",
    ),
    "PreFilter fails": (
        [PreFilter("P", error("boom"))],
        nothing,
        "E",
        "SchedulerError",
        'running PreFilter plugin "P": boom',
        "",
    ),
    "Reserve rejects": (
        [Reserve("P", unresolvable("rejected on reserve"))],
        nothing,
        "U",
        "Unschedulable",
        "0/1 nodes are available: 1 rejected on reserve.",
        "",
    ),
    "Reserve fails": (
        [Reserve("P", error("reserve error"))],
        nothing,
        "E",
        "SchedulerError",
        'running Reserve plugin "P": reserve error',
        "",
    ),
    "Permit rejects": (
        [Permit("P", unschedulable("rejected on permit"))],
        nothing,
        "U",
        "Unschedulable",
        "0/1 nodes are available: 1 rejected on permit.",
        "",
    ),
    "Permit waits for something outside": (
        [Permit("P", Status(Code.PENDING, ("not yet",)))],
        nothing,
        "U",
        "Unschedulable",
        "0/1 nodes are available: 1 not yet.",
        "",
    ),
    "Permit fails": (
        [Permit("P", error("permit error"))],
        nothing,
        "E",
        "SchedulerError",
        'running Permit plugin "P": permit error',
        "",
    ),
}


@pytest.mark.parametrize(
    ("plugins", "before", "place", "reason", "message", "nomination"), ATTEMPTS.values(), ids=ATTEMPTS
)
def test_after_an_attempt_in_which(
    plugins: list[FrameworkPlugin],
    before: Callable[[DrivenCluster], None],
    place: str,
    reason: str,
    message: str,
    nomination: str | None,
) -> None:
    world = a_world(*plugins)
    before(world)
    report = world.add(POD).reported()
    assert report == Report(
        pod=POD, controller="default-scheduler", reason=reason, message=message, nominated_node_name=nomination
    )
    assert world.place(POD) == place
    assert world.cluster.nominations.node_of(POD.uid) == (nomination or None)


def rejecting_plugins(world: DrivenCluster, pod: Pod) -> tuple[set[str], set[str]]:
    entry = world.queue.get(pod.key)
    assert entry is not None
    return entry.unschedulable_plugins, entry.pending_plugins


def test_the_queue_records_unschedulable_and_pending_plugins() -> None:
    waiting = Permit("P", Status(Code.PENDING, ("not yet",)))
    world = a_world(waiting)
    world.add(POD).reported()
    assert rejecting_plugins(world, POD) == ({"P"}, {"P"})


def test_earlier_rejecting_plugins_are_forgotten() -> None:
    fickle = PreFilter("P", unschedulable("no"))
    world = a_world(fickle)
    world.add(POD).reported()
    assert rejecting_plugins(world, POD) == ({"P"}, set())
    fickle.answer = PluginError("boom")
    world.queue.activate([POD])
    world.reported()
    assert rejecting_plugins(world, POD) == (set(), set())
    assert world.place(POD) == "E"


def test_a_nomination_is_kept_if_no_preemption_was_tried_and_cleared_otherwise() -> None:
    post = PostFilter("Post", unschedulable("not eligible"))
    world = a_world(post, closed=("n1",))
    nominee = a_pod("p", nominated="n1")
    world.add(nominee).reported()
    assert world.cluster.nominations.node_of(POD.uid) == "n1"
    post.nominated = ""
    world.queue.activate([nominee])
    assert world.reported().nominated_node_name == ""
    assert world.cluster.nominations.node_of(POD.uid) is None


# -- nominations ------------------------------------------------------------------------------------------------------


def test_placing_a_pod_clears_its_nomination() -> None:
    world = a_world()
    bind = world.assumed(replace(POD, status=replace(POD.status, nominated_node_name="n1")))
    assert bind.node_name == "n1"
    assert world.cluster.nominations.node_of(POD.uid) is None


def test_nominated_pods_count_in_later_cycles() -> None:
    cluster = Cluster()
    full = PodCountFilter("Full", cluster, bool)
    world = a_world(full, PostFilter("Post", SUCCESS, "n1"), nodes=("n1", "n2"), cluster=cluster)
    world.rejected(a_pod("nominee", priority=5))
    assert world.assumed(a_pod("low", priority=1)).node_name == "n2"
    assert world.add(a_pod("lower")).reported().message == "0/2 nodes are available: 2 Full says no."
    assert world.assumed(a_pod("high", priority=6)).node_name == "n1"
