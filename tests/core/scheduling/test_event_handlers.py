"""The effects of informer events on the queue and the cache."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace
from testkit.builders.scheduling import with_metadata
from testkit.drivers.scheduler_core import DrivenCluster, a_world
from testkit.drivers.scheduler_runtime import SchedulerInLoop
from testkit.fakes.plugins import Permit
from testkit.fakes.virtual_time import in_virtual_time

from berth.api.meta import ObjectMeta
from berth.api.node import Node, Taint
from berth.api.pod import Pod
from berth.api.workloads import Namespace
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.cluster.stores.objects import Kind
from berth.core.framework.status import Code, Status, unschedulable
from berth.testing.builders import a_node, a_pod

FOREIGN = {"scheduler_name": "somebody-else"}
WAIT = Status(Code.WAIT, ("hold on",))
POD = a_pod("p", priority=10)
BOUND = a_pod("p", on="n1", priority=10)


def nominated(pod: Pod, node_name: str) -> Pod:
    return replace(pod, status=replace(pod.status, nominated_node_name=node_name))


def labelled(pod: Pod) -> Pod:
    return with_metadata(pod, labels={"changed": "yes"})


# -- pods -------------------------------------------------------------------------------------------------------------

ALIEN = a_pod("p", spec=FOREIGN)
GOING = with_metadata(POD, deletion_timestamp="2030-01-01T00:00:00Z")

# the change; the pod's place afterwards, and the cluster events
POD_EVENTS: dict[str, tuple[Callable[[DrivenCluster], object], str, list[str]]] = {
    "a pod of ours comes": (lambda w: w.add(POD), "A", []),
    "a pod of another scheduler comes": (lambda w: w.add(ALIEN), "", []),
    "a bound pod comes": (lambda w: w.add(BOUND), "bound on n1", ["AssignedPodAdd"]),
    "a bound pod of another scheduler comes": (
        lambda w: w.add(a_pod("p", on="n1", spec=FOREIGN)),
        "bound on n1",
        ["AssignedPodAdd"],
    ),
    "a pod that is going away comes": (lambda w: w.add(GOING), "A", []),
    "a pod of ours changes": (lambda w: w.add(POD).update(labelled(POD)), "A", []),
    "a pod of another scheduler changes": (lambda w: w.add(ALIEN).update(labelled(ALIEN)), "", []),
    "a bound pod changes": (
        lambda w: w.add(BOUND).quiet().update(labelled(BOUND)),
        "bound on n1",
        ["AssignedPodUpdatePodLabel"],
    ),
    "a bound pod changes in several respects": (
        lambda w: w.add(a_pod("p", on="n1", cpu="2")).quiet().update(labelled(a_pod("p", on="n1", cpu="1"))),
        "bound on n1",
        ["AssignedPodUpdatePodLabel", "AssignedPodUpdatePodScaleDown"],
    ),
    "a pod of ours is bound by others": (lambda w: w.add(POD).bind(POD, "n1"), "bound on n1", ["AssignedPodAdd"]),
    "a pod of another scheduler is bound": (
        lambda w: w.add(ALIEN).bind(ALIEN, "n1"),
        "bound on n1",
        ["AssignedPodAdd"],
    ),
    "our placement is confirmed": (lambda w: w.placed(POD).bind(POD, "n1"), "bound on n1", ["AssignedPodAdd"]),
    "a pod that we placed is bound elsewhere": (
        lambda w: w.placed(POD).bind(POD, "n9"),
        "bound on n9",
        ["AssignedPodAdd"],
    ),
    "a pod that we placed changes": (lambda w: w.placed(POD).update(labelled(POD)), "assumed on n1", []),
    "a pod that we placed is shown again": (lambda w: w.placed(POD).add(POD), "assumed on n1", []),
    "a pod that we placed is going away": (lambda w: w.placed(POD).terminate(POD), "", ["AssignedPodDelete"]),
    "a pod that we placed is gone": (lambda w: w.placed(POD).delete(POD), "", ["AssignedPodDelete"]),
    "a pod of ours is gone": (lambda w: w.add(POD).delete(POD), "", []),
    "a pod of another scheduler is gone": (lambda w: w.add(ALIEN).delete(ALIEN), "", []),
    "a bound pod is gone": (lambda w: w.add(BOUND).quiet().delete(BOUND), "", ["AssignedPodDelete"]),
    "a bound pod is gone that was last seen waiting": (
        lambda w: w.add(BOUND).quiet().delete(POD),
        "",
        ["AssignedPodDelete"],
    ),
    "a waiting pod was replaced by another of its name": (
        lambda w: w.add(a_pod("p", uid="old")).update(POD),
        "A",
        [],
    ),
    "a bound pod was replaced by another of its name": (
        lambda w: w.add(a_pod("p", uid="old", on="n1")).quiet().update(POD),
        "A",
        ["AssignedPodDelete"],
    ),
    "a pod that we placed was replaced by another of its name": (
        lambda w: w.placed(a_pod("p", uid="old")).update(POD),
        "A",
        ["AssignedPodDelete"],
    ),
}


@pytest.mark.parametrize(("happen", "place", "labels"), POD_EVENTS.values(), ids=POD_EVENTS)
def test_where_a_pod_is_after(happen: Callable[[DrivenCluster], object], place: str, labels: list[str]) -> None:
    world = a_world()
    happen(world)
    assert (world.place(POD), world.labels()) == (place, labels)
    assert world.cluster.placed(a_pod("p", uid="old").uid) is None


def test_the_queue_holds_the_newest_version() -> None:
    world = a_world()
    new = world.add(POD).update(labelled(POD))
    entry = world.queue.get(POD.key)
    assert entry is not None
    assert entry.pod == new


def test_the_same_version_shown_again_changes_nothing() -> None:
    world = a_world()
    world.add(POD).add(labelled(POD))
    entry = world.queue.get(POD.key)
    assert entry is not None
    assert entry.pod == POD


def test_the_cluster_holds_the_newest_version_of_a_bound_pod_and_the_placed_one_of_an_assumed_pod() -> None:
    world = a_world()
    bind = world.assumed(POD)
    world.update(labelled(POD))
    placed = world.cluster.placed(POD.uid)
    assert placed is not None
    assert placed.info is bind.info
    confirmed = world.bind(labelled(POD), "n1")
    changed = world.update(with_metadata(confirmed, labels={}))
    placed = world.cluster.placed(POD.uid)
    assert placed is not None
    assert placed.info.pod == changed


def test_node_usage_tracks_the_pod() -> None:
    world = a_world(nodes=("n1", "n2"), closed=("n2",))
    used = world.cluster.table.usage
    pod = a_pod("p", cpu="1")
    world.assumed(pod)
    assert (used("n1")["cpu"], used("n2")) == (1000, {})
    bound = world.bind(pod, "n2")
    assert (used("n1"), used("n2")["cpu"]) == ({}, 1000)
    container = replace(bound.spec.containers[0], resources=a_pod(cpu="3").spec.containers[0].resources)
    bound = world.update(replace(bound, spec=replace(bound.spec, containers=(container,))))
    assert used("n2")["cpu"] == 3000
    world.delete(bound)
    assert used("n2") == {}


@pytest.mark.parametrize("remove", [DrivenCluster.terminate, DrivenCluster.delete])
def test_a_pod_that_is_deleted_in_permit_is_rejected(remove: Callable[[DrivenCluster, Pod], object]) -> None:
    world = a_world(Permit("P", WAIT))
    world.assumed(POD)
    waiting = world.parts.waiting[POD.uid]
    world.rejected(a_pod("other"))
    remove(world, POD)
    assert waiting.outcome == unschedulable("removed")
    assert world.labels() == ["AssignedPodDelete"] * 2, "from the handler, then from the binding cycle"
    assert world.cluster.placed(POD.uid) is None
    assert world.place(a_pod("other")) == "B"


def test_a_pod_that_terminates_and_then_is_gone_frees_its_resources_once() -> None:
    world = a_world(Permit("P", WAIT))
    terminating = world.placed(POD).terminate(POD)
    report = world.report()
    assert report is not None
    assert report.message == "0/1 nodes are available: 1 removed."
    world.quiet().delete(terminating)
    assert (world.place(POD), world.labels()) == ("", [])


# -- nominations ------------------------------------------------------------------------------------------------------

NOMINEE = nominated(a_pod("nominee", priority=100), "n1")
LOW = a_pod("low", priority=1)
HIGH = a_pod("high", priority=1000)

# the change of the pod that is nominated to n1; the requeued pods
NOMINATION_EVENTS: dict[str, tuple[Callable[[DrivenCluster], object], set[str]]] = {
    "it is nominated to another node": (lambda w: w.update(nominated(NOMINEE, "n2")), {"nominee", "low"}),
    "its nomination is cleared": (lambda w: w.update(nominated(NOMINEE, "")), {"nominee", "low"}),
    "it is gone": (lambda w: w.delete(NOMINEE), {"low"}),
}


@pytest.mark.parametrize(("happen", "returning"), NOMINATION_EVENTS.values(), ids=NOMINATION_EVENTS)
def test_pods_of_equal_or_lower_priority_are_requeued_when(
    happen: Callable[[DrivenCluster], object], returning: set[str]
) -> None:
    world = a_world()
    world.rejected(NOMINEE, LOW, HIGH)
    happen(world)
    assert world.labels() == ["AssignedPodDelete"]
    assert {pod.metadata.name for pod in (NOMINEE, LOW, HIGH) if world.place(pod) == "B"} == returning
    assert world.place(HIGH) == "U"


def test_a_pod_that_was_assumed_while_terminating_stays_assumed() -> None:
    world = a_world()
    world.placed(POD)
    world.cluster.show_pending(GOING)
    world.update(labelled(GOING))
    assert (world.place(POD), world.labels()) == ("assumed on n1", [])


def test_a_first_nomination_requeues_no_pod() -> None:
    world = a_world()
    plain = nominated(NOMINEE, "")
    world.rejected(plain, LOW)
    world.update(NOMINEE)
    assert world.labels() == []
    assert world.place(LOW) == "U"
    world.update(labelled(NOMINEE))
    assert world.labels() == []


def test_the_queue_tracks_nominations() -> None:
    world = a_world()
    world.add(NOMINEE)
    assert world.cluster.nominations.node_of(NOMINEE.uid) == "n1"
    world.update(nominated(NOMINEE, "n2"))
    assert world.cluster.nominations.node_of(NOMINEE.uid) == "n2"
    world.bind(nominated(NOMINEE, "n2"), "n1")
    assert world.cluster.nominations.node_of(NOMINEE.uid) is None


# -- nodes ------------------------------------------------------------------------------------------------------------

TAINT = Taint(key="team", value="a", effect="NoSchedule")

# the node before and after; the cluster events
NODE_CHANGES = {
    "nothing that matters": (a_node(), a_node(), []),
    "its labels": (a_node(), a_node(labels={"a": "b"}), ["NodeUpdateNodeLabel"]),
    "a taint": (a_node(), a_node(taints=[TAINT]), ["NodeUpdateNodeTaint"]),
    "a cordon": (a_node(), a_node(unschedulable=True), []),
    "a cordon less": (a_node(unschedulable=True), a_node(), ["NodeUpdateNodeTaint"]),
    "what it offers": (a_node(cpu="1"), a_node(cpu="2"), ["NodeUpdateNodeAllocatable"]),
    "the same offer in other words": (a_node(cpu="1"), a_node(cpu="1000m"), []),
    "several things": (
        a_node(cpu="1"),
        a_node(cpu="2", labels={"a": "b"}),
        ["NodeUpdateNodeAllocatable", "NodeUpdateNodeLabel"],
    ),
}


@pytest.mark.parametrize(("before", "after", "labels"), NODE_CHANGES.values(), ids=NODE_CHANGES)
def test_a_node_update_causes_cluster_events(before: Node, after: Node, labels: list[str]) -> None:
    world = a_world(nodes=[before])
    world.set_node(after)
    assert world.labels() == labels
    assert world.cluster.table.node(0) == after


def test_a_new_node_is_in_the_cache_before_its_cluster_event() -> None:
    world = a_world()
    there: list[int | None] = []
    world.on_move = lambda: there.append(world.cluster.table.row_of("n2"))
    world.set_node(a_node("n2"))
    assert (world.labels(), there) == (["NodeAdd"], [1])


def test_a_deleted_node_is_still_in_the_cache_during_its_cluster_event() -> None:
    world = a_world()
    there: list[int | None] = []
    world.on_move = lambda: there.append(world.cluster.table.row_of("n1"))
    world.remove_node("n1")
    assert (world.labels(), there) == (["NodeDelete"], [0])
    assert world.cluster.table.row_of("n1") is None


def test_a_new_node_brings_waiting_pods_back() -> None:
    world = a_world(closed=("n1",))
    world.rejected(POD)
    world.set_node(a_node("n2"))
    assert world.place(POD) == "B"
    world.tick(20)
    assert world.bound().node_name == "n2"


# -- other objects ----------------------------------------------------------------------------------------------------


def test_other_objects_bring_waiting_pods_back() -> None:
    world = a_world()
    world.rejected(POD)
    foo = Kind("Foo", Namespace, "example.com/v1", "foos", "foos.v1.example.com")
    claim = Kind("Claim", Namespace, "v1", "claims", "PersistentVolumeClaim")
    thing = Namespace(metadata=ObjectMeta(name="thing"))
    world.put(foo, thing)
    assert world.place(POD) == "U"
    world.put(claim, thing)
    assert world.place(POD) == "B"


def test_other_objects_are_cached_before_their_cluster_events() -> None:
    world = a_world()
    thing = Namespace(metadata=ObjectMeta(name="thing"))
    world.put(NAMESPACE, thing)
    assert world.cluster.objects.get(NAMESPACE, "thing") is thing
    world.remove(NAMESPACE, thing)
    assert world.cluster.objects.get(NAMESPACE, "thing") is None


# -- the first node ---------------------------------------------------------------------------------------------------


def test_the_first_node_ends_the_backoff_of_pods_that_found_no_node() -> None:
    world = a_world(nodes=())
    world.add(POD)
    for _ in range(3):
        assert world.reported().message == "no nodes available to schedule pods"
        world.queue.activate([POD])
    assert world.reported().pod.uid == POD.uid
    assert world.place(POD) == "E"
    world.set_node(a_node("n1"))
    assert world.place(POD) == "A"
    assert world.bound().node_name == "n1"


def test_a_further_node_ends_no_backoff() -> None:
    world = a_world(nodes=("n1",))
    world.add(POD)
    bind = world.bound()
    world.fail(bind)
    assert world.place(POD) == "E"
    world.set_node(a_node("n2"))
    assert world.place(POD) == "E"


# the events; their labels in the metric of event handling
EVENT_LABELS: dict[str, tuple[Callable[[DrivenCluster], object], list[str]]] = {
    "a pending pod": (
        lambda w: w.delete(w.add(POD).update(labelled(POD))),
        ["UnscheduledPodAdd", "UnscheduledPodUpdate", "UnscheduledPodDelete"],
    ),
    "a bound pod": (
        lambda w: w.delete(w.add(BOUND).update(labelled(BOUND))),
        ["AssignedPodAdd", "AssignedPodUpdatePodLabel", "AssignedPodDelete"],
    ),
    "a binding": (
        lambda w: w.add(POD).bind(POD, "n1"),
        ["UnscheduledPodAdd", "UnscheduledPodDelete", "AssignedPodAdd"],
    ),
    "a pod of another scheduler": (lambda w: w.add(ALIEN).delete(ALIEN), []),
}


@pytest.mark.parametrize(("happen", "labels"), EVENT_LABELS.values(), ids=EVENT_LABELS)
@in_virtual_time
async def test_pod_events_are_timed_by_label(happen: Callable[[DrivenCluster], object], labels: list[str]) -> None:
    world = SchedulerInLoop()
    happen(world)
    assert world.notes.events == labels
    assert not world.cluster.unscheduled


@in_virtual_time
async def test_1_36_has_its_own_label_for_pending_pods() -> None:
    assert SchedulerInLoop(minor="1.36").add(POD).notes.events == ["UnschedulablePodAdd"]


@in_virtual_time
async def test_node_events_are_timed_by_label() -> None:
    world = SchedulerInLoop()
    world.set_node(a_node("n2", unschedulable=True))
    world.set_node(a_node("n2", labels={"new": "yes"}))
    world.remove_node("n2")
    assert world.notes.events == ["NodeAdd", "NodeUpdateNodeTaint", "NodeUpdateNodeLabel", "NodeDelete"]
