"""The state after a binding succeeds or fails."""

from collections.abc import Callable

import pytest
from testkit.builders.scheduling import with_metadata
from testkit.drivers.scheduler_core import DrivenCluster, Report, a_world, parts_with
from testkit.fakes.plugins import Binder, Permit, Reserve

from berth.core.framework.interface import FrameworkPlugin, WaitingPod
from berth.core.framework.status import SUCCESS, Code, Status, error, unschedulable
from berth.core.scheduling.failures import handle_failure
from berth.core.search.failure import Failure
from berth.testing.builders import a_node, a_pod

WAIT = Status(Code.WAIT, ("hold on",))
POD = a_pod("p")
OTHER = a_pod("other")


def nothing(world: DrivenCluster) -> None:
    del world


def world_with_diary(*plugins: FrameworkPlugin) -> tuple[DrivenCluster, list[str]]:
    diary: list[str] = []
    return a_world(Reserve("R", diary=diary), Reserve("S", diary=diary), *plugins), diary


def test_a_bound_pod_stays_assumed_until_its_watch_event() -> None:
    world = a_world()
    bind = world.assumed(POD)
    world.succeed(bind)
    assert world.place(POD) == "assumed on n1"
    world.bind(POD, "n1")
    assert world.place(POD) == "bound on n1"


def test_a_pod_whose_watch_event_precedes_the_binding_response_stays_bound() -> None:
    world = a_world()
    bind = world.assumed(POD)
    world.bind(POD, "n1")
    world.succeed(bind)
    assert world.place(POD) == "bound on n1"


# the end of the wait in Permit, the answer of Bind; reason, message, and the pod's place
BINDING_FAILURES: dict[str, tuple[Callable[[WaitingPod], object], Status, str, str, str]] = {
    "Bind fails": (
        lambda pod: pod.allow("P"),
        error("broken"),
        "SchedulerError",
        'running Bind plugin "Binder": broken',
        "E",
    ),
    "Bind rejects": (lambda pod: pod.allow("P"), unschedulable("no"), "Unschedulable", "no", "E"),
    "Permit rejects": (
        lambda pod: pod.reject("P", "no"),
        SUCCESS,
        "Unschedulable",
        "0/1 nodes are available: 1 no.",
        "U",
    ),
    "it is preempted in Permit": (
        lambda pod: pod.preempt("X", "preempted"),
        SUCCESS,
        "SchedulerError",
        "waiting on permit for pod: preempted",
        "E",
    ),
}


@pytest.mark.parametrize(
    ("end_wait", "status", "reason", "message", "place"), BINDING_FAILURES.values(), ids=BINDING_FAILURES
)
def test_a_binding_fails_because(
    end_wait: Callable[[WaitingPod], object], status: Status, reason: str, message: str, place: str
) -> None:
    world, diary = world_with_diary(Permit("P", WAIT), Binder(answer=status))
    world.assumed(POD)
    world.rejected(OTHER)
    end_wait(world.parts.waiting[POD.uid])
    world.tick()
    assert not world.parts.waiting
    assert world.report() == Report(
        pod=POD, controller="default-scheduler", reason=reason, message=message, nominated_node_name=""
    )
    assert world.place(POD) == place
    assert world.place(OTHER) == "B"
    assert world.labels() == ["AssignedPodDelete"]
    assert diary[2:] == ["S unreserves on n1", "R unreserves on n1"]
    entry = world.queue.get(POD.key)
    assert entry is not None
    assert (entry.pod, entry.attempts) == (POD, 1)


def test_an_event_during_permit_requeues_the_pod_and_a_later_one_does_not() -> None:
    world = a_world(Permit("P", WAIT))
    world.assumed(POD)
    world.add(a_pod("third", on="n1"))
    world.parts.waiting[POD.uid].reject("P", "no")
    world.tick()
    assert world.place(POD) == "B"


# the pod on the API server when the binding fails; its place afterwards, and whether the failure is reported
AFTER_BINDING: dict[str, tuple[Callable[[DrivenCluster], object], str, bool]] = {
    "the same": (nothing, "E", True),
    "nothing of it": (lambda w: w.delete(POD), "", True),
    "that it was bound there": (lambda w: w.bind(POD, "n1"), "bound on n1", True),
    "that it was bound elsewhere": (lambda w: w.bind(POD, "n9"), "bound on n9", True),
    "another pod of its name": (lambda w: w.add(a_pod("p", uid="another")), "A", False),
    "another version": (lambda w: w.update(with_metadata(POD, labels={"a": "b"})), "E", True),
    "that it is going away": (lambda w: w.terminate(POD), "E", True),
}


@pytest.mark.parametrize(("meanwhile", "place", "told"), AFTER_BINDING.values(), ids=AFTER_BINDING)
def test_if_a_binding_failed_and_the_api_server_shows(
    meanwhile: Callable[[DrivenCluster], object], place: str, told: bool
) -> None:
    world, diary = world_with_diary()
    bind = world.assumed(POD)
    meanwhile(world)
    report = world.fail(bind)
    assert world.place(POD) == place
    assert (report is not None) is told
    assert diary[2:] == ["S unreserves on n1", "R unreserves on n1"]
    assert len(world.queue.in_flight._first_event) == 0
    entry = world.queue.get(POD.key)
    assert (entry.pod if entry else None) == (world.listed[POD.key] if place in ("A", "E") else None)


def test_a_pod_that_was_recreated_while_it_was_bound_waits_on_its_own() -> None:
    world = a_world()
    bind = world.assumed(POD)
    heir = a_pod("p", uid="another")
    world.update(heir)
    assert world.place(heir) == "A"
    assert world.fail(bind) is None
    assert world.place(heir) == "A"
    assert world.bound().info.uid == heir.uid


def test_a_pod_that_came_back_to_the_queue_while_it_was_bound_is_not_queued_twice() -> None:
    """The API server refuses to bind a pod that is going away, and its finalizers are removed one by one meanwhile."""
    world = a_world()
    bind = world.assumed(POD)
    going = world.terminate(with_metadata(POD, annotations={"finalizers": "2"}))
    world.update(with_metadata(going, annotations={"finalizers": "1"}))
    assert world.place(POD) == "A"
    report = world.fail(bind)
    assert world.place(POD) == "A"
    assert report is not None
    assert report.reason == "SchedulerError"
    assert world.reported().message == "skip schedule deleting pod: default/p"


def test_a_phantom_is_not_brought_back_by_a_binding_that_fails_late() -> None:
    world = a_world()
    bind = world.assumed(a_pod("p", cpu="1"))
    world.delete(POD)
    assert world.cluster.table.usage("n1") == {}
    world.fail(bind)
    assert world.cluster.counts() == {"nodes": 1, "pods": 0, "assumed_pods": 0}
    assert world.place(POD) == ""


def test_a_phantom_that_was_bound_after_all_counts_once_it_is_shown() -> None:
    world = a_world()
    bind = world.assumed(POD)
    terminating = world.terminate(POD)
    assert world.place(POD) == ""
    world.succeed(bind)
    bound = world.bind(terminating, "n1")
    assert world.place(POD) == "bound on n1"
    world.delete(bound)
    assert world.place(POD) == ""


def test_a_late_failure_does_not_patch_a_bound_pod_of_the_same_name() -> None:
    world = a_world()
    bind = world.assumed(POD)
    world.add(a_pod("p", uid="another", on="n1")).fail(bind)
    assert not world.patches_sent


@pytest.mark.parametrize("meanwhile", [lambda w: w.delete(POD), lambda w: w.bind(POD, "n9")], ids=["gone", "bound"])
def test_a_pod_that_is_no_longer_pending_gets_no_nomination(meanwhile: Callable[[DrivenCluster], object]) -> None:
    world = a_world().add(POD)
    entry = world.queue.pop()
    assert entry is not None
    meanwhile(world)
    handle_failure(world.parts, entry, Failure(unschedulable("no"), nominated_node_name="n1"))
    assert not world.cluster.nominations
    assert not world.queue.is_in_flight(POD.uid)


@pytest.mark.parametrize(("minor", "nomination"), [("1.34", None), ("1.35", "")])
def test_without_post_filter_a_nomination_ends_from_1_35_on(minor, nomination) -> None:
    world = DrivenCluster(parts_with({"default-scheduler": ["NodeResourcesFit"]}, minor=minor))
    world.set_node(a_node("n1", cpu="1"))
    assert world.add(a_pod(cpu="2", nominated="n1")).reported().nominated_node_name == nomination


@pytest.mark.parametrize(("minor", "follows"), [("1.37", False), ("1.38", True)])
def test_from_1_38_on_the_condition_follows_the_generation(minor, follows) -> None:
    world = DrivenCluster(parts_with({"default-scheduler": ["NodeResourcesFit"]}, minor=minor))
    world.add(POD).reported()
    assert [patch.follows_generation for patch in world.patches_sent] == [follows]
