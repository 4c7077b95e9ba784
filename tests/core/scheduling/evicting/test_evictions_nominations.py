"""Nominations of other schedulers are respected, and nominations that cannot succeed are cleared."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace
from testkit.builders.objects import a_cluster, a_handle
from testkit.drivers.core_driver import parts_of
from testkit.drivers.scheduler_core import DrivenCluster, Report, a_world

from berth.api.meta import Condition
from berth.api.pod import Pod
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import DeletePod, PatchPodStatus, RecordEvent, Write, WriteRequest
from berth.core.plugins.default_preemption import DefaultPreemption
from berth.core.plugins.node_resources.fit import NodeResourcesFit
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.core_state import SchedulerSettings
from berth.testing.builders import a_node, a_pod

PATIENCE_S = 60.0
GRACE_S = 30


def world_of(*nodes: str, cpu: str = "1") -> DrivenCluster:
    cluster = a_cluster()

    handle = a_handle(cluster)
    return a_world(
        NodeResourcesFit(None, handle),
        DefaultPreemption(None, handle),
        nodes=[a_node(name, cpu=cpu) for name in nodes],
        cluster=cluster,
        settings=SchedulerSettings(victim_patience_s=PATIENCE_S),
    )


def low(name: str, on: str, priority: int = 1) -> Pod:
    return a_pod(name, on=on, priority=priority, cpu="1", spec={"termination_grace_period_seconds": GRACE_S})


def high(name: str = "high", **more: object) -> Pod:
    return a_pod(name, priority=9, cpu="1", **more)  # type: ignore[arg-type]  # any field


def preempt(world: DrivenCluster, pod: Pod) -> list[WriteRequest]:
    """Let a new pod evict its victims. Returns the writes."""
    world.add(pod).reported()
    writes = world.accept_writes()
    assert isinstance(writes[-1], DeletePod)
    return writes


def given_up(world: DrivenCluster) -> str:
    """Run an attempt that must give up the nomination of `high`. Returns the note of the event."""
    assert not world.instructions, "a standby must not write"
    world.next()
    event, write = world.instructions
    assert isinstance(event, RecordEvent)
    assert isinstance(event.regarding, Pod)
    assert (event.regarding.key, event.type, event.reason) == ("default/high", "Warning", "NominationGivenUp")
    assert write == Write(0, PatchPodStatus(event.regarding, nominated_node_name="", urgent=True))
    return event.note


def foreign(name: str = "foreign", priority: int = 9, nominated: str = "n1") -> Pod:
    return a_pod(name, priority=priority, cpu="1", nominated=nominated, spec={"scheduler_name": "another"})


# -- pods of other schedulers -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(("priority", "outcome"), [(9, Report), (10, Report), (8, AssumedPod)])
def test_another_schedulers_nomination_reserves_resources_against_lower_priority_pods(
    priority: int, outcome: type
) -> None:
    world = world_of("n1")
    world.add(foreign(priority=priority), high())
    assert isinstance(world.next(), outcome)


def lose(world: DrivenCluster, pod: Pod) -> None:
    world.update(replace(pod, status=replace(pod.status, nominated_node_name="")))


ENDINGS: dict[str, Callable[[DrivenCluster, Pod], object]] = {
    "it is gone": lambda world, pod: world.delete(pod),
    "it lost its nomination": lose,
    "it was bound elsewhere": lambda world, pod: world.bind(pod, "n2"),
}


@pytest.mark.parametrize("end", ENDINGS.values(), ids=ENDINGS)
def test_the_resources_are_free_once(end: Callable[[DrivenCluster, Pod], object]) -> None:
    world = world_of("n1")
    pod = foreign()
    world.add(pod, high()).reported()
    end(world, pod)
    assert world.cluster.nominations.node_of(pod.uid) is None
    world.queue.activate([high()])
    assert world.bound().node_name == "n1"


@pytest.mark.parametrize(("node", "sleeping"), [("n1", 1), ("n2", 0)])
def test_a_nominated_pod_that_is_bound_elsewhere_requeues_the_pods_behind_it(node, sleeping):
    world = world_of("n1")
    pod = foreign()
    world.add(pod, high()).reported()
    world.bind(pod, node)
    assert world.queue.counts()["unschedulable"] == sleeping


def test_another_schedulers_nomination_may_come_later_and_move() -> None:
    world = world_of("n1", "n2")
    pod = foreign(nominated="")
    world.add(pod)
    for name in ("n1", "n2"):
        pod = world.update(replace(pod, status=replace(pod.status, nominated_node_name=name)))
        assert world.cluster.nominations.node_of(pod.uid) == name
    assert [info.key for info in world.cluster.nominations.pods_on("n2")] == [pod.key]


def test_pods_of_other_schedulers_keep_their_nominations_when_ours_preempt() -> None:
    world = world_of("n1")
    world.add(low("a", "n1"), foreign(priority=5))
    preempt(world, high())
    assert foreign().key not in {patch.pod.key for patch in world.patches_sent}
    assert len(world.cluster.nominations.pods_on("n1")) == 2


# -- nominations that cannot succeed ----------------------------------------------------------------------------------


def test_a_pod_whose_nominated_node_is_deleted_is_retried_at_once_and_gets_an_event() -> None:
    world = world_of("n1", "n2")
    world.add(low("a", "n1"), low("b", "n2", 5))
    preempt(world, high())
    world.remove_node("n1")
    assert given_up(world) == "Nomination for node n1 given up: node n1 is gone"
    report = world.reported()
    assert report.nominated_node_name == "n2"


def test_a_victim_that_does_not_terminate_in_time_is_no_longer_waited_for() -> None:
    world = world_of("n1", "n2")
    victim = low("a", "n1")
    world.add(victim, low("b", "n2", 5))
    preempt(world, high())
    world.terminate(victim)
    for after_s in (0.0, PATIENCE_S, GRACE_S - 1):
        world.tick(after_s)
        assert world.next() is None
    world.tick(1)
    assert given_up(world) == "Nomination for node n1 given up: pod default/a does not go"
    assert world.reported().nominated_node_name == "n2"
    world.tick(1e6)
    assert not world.queue.reports.unsent


def preempted(pod: Pod) -> Pod:
    """A pod that is terminating because a scheduler preempted it."""
    told = Condition(type="DisruptionTarget", status="True", reason="PreemptionByScheduler")
    metadata = replace(pod.metadata, deletion_timestamp="2026-01-01T00:00:00Z")
    return replace(pod, metadata=metadata, status=replace(pod.status, conditions=(told,)))


# the pods that are terminating when the preemptor is first seen, and its nomination at that time
GOING: dict[str, tuple[Pod, str]] = {
    "because a user deleted it": (replace(low("a", "n1"), metadata=preempted(low("a", "n1")).metadata), ""),
    "because we told it before we were started anew": (preempted(low("a", "n1")), "n1"),
}


@pytest.mark.parametrize(("victim", "nominated"), GOING.values(), ids=GOING)
def test_an_already_terminating_victim_has_a_deadline_too(victim: Pod, nominated: str) -> None:
    world = world_of("n1", "n2")
    world.add(victim, low("b", "n2", 5), high(nominated=nominated))
    report = world.reported()
    assert (world.unanswered, report.nominated_node_name) == ({}, None if nominated else "n1")
    for after_s in (0.0, PATIENCE_S, GRACE_S - 1):
        world.tick(after_s)
        assert world.next() is None
    world.tick(1)
    assert given_up(world) == "Nomination for node n1 given up: pod default/a does not go"
    assert world.reported().nominated_node_name == "n2"


# changes after which the nomination never expires
KEPT: dict[str, Callable[[DrivenCluster, Pod], object]] = {
    "the victim went": lambda world, victim: world.delete(victim),
    "the pod is gone": lambda world, _: world.delete(world.listed[high().key]),
    "the pod was bound": lambda world, _: world.bind(world.listed[high().key], "n1"),
}


@pytest.mark.parametrize("event", KEPT.values(), ids=KEPT)
def test_no_nomination_expires_if(event: Callable[[DrivenCluster, Pod], object]) -> None:
    world = world_of("n1")
    victim = low("a", "n1")
    world.add(victim)
    preempt(world, high())
    world.tick(0.0)
    event(world, victim)
    world.tick(1e6)
    assert not world.queue.reports.unsent


def test_deleting_a_pod_with_an_unpublished_nomination_requeues_the_pods_that_it_blocked() -> None:
    world = world_of("n1")
    pod = high()
    world.add(low("a", "n1"))
    world.add(pod).reported()
    world.accept_writes()
    world.delete(low("a", "n1"))
    world.rejected(high("second"))
    world.delete(pod)
    assert "AssignedPodDelete" in world.labels()


# -- events during evictions ----------------- ------------------------------------------------------------------------


def test_a_node_that_is_added_during_evictions_is_used_without_waiting_for_the_victims() -> None:
    world = world_of("n1")
    world.add(low("a", "n1"))
    world.add(high()).reported()
    world.now_s += 60  # its backoff is over
    world.set_node(a_node("n2", cpu="1"))
    assert world.next() is None  # but it is gated
    world.accept_writes()
    assert world.bound().node_name == "n2"


def test_a_nominated_node_that_is_deleted_during_evictions_is_given_up_afterwards() -> None:
    world = world_of("n1", "n2")
    world.add(low("a", "n1"), low("b", "n2", 5))
    world.add(high()).reported()
    world.remove_node("n1")
    assert given_up(world)
    assert world.next() is None
    world.accept_writes()
    assert world.reported().nominated_node_name == "n2"


def test_a_pod_that_loses_its_nomination_to_a_higher_priority_is_retried_at_once() -> None:
    world = world_of("n1", "n2")
    world.add(low("a", "n1"), low("b", "n2", 5))
    middle = a_pod("middle", priority=7, cpu="1")
    preempt(world, middle)
    assert world.add(high()).reported().nominated_node_name == "n1"
    report = world.reported()
    assert (report.pod.metadata.name, report.nominated_node_name) == ("middle", "n2")


@pytest.mark.parametrize(
    ("result", "written"),
    [
        pytest.param(WriteResult.OK, [("high", "n1"), ("lower", "")], id="it moves at once if the victim is deleted"),
        pytest.param(WriteResult.FAILED, [], id="it stays if the deletion fails"),
    ],
)
def test_the_nomination_for_a_node_after_a_synchronous_eviction(result, written) -> None:
    world = DrivenCluster(parts_of(gates={"SchedulerAsyncPreemption": False}))
    world.set_node(a_node("n1", cpu="1"))
    world.add(low("a", "n1"), a_pod("lower", priority=5, cpu="1", nominated="n1"), high()).schedule_one()
    world.perform()
    world.answer(*world.unanswered, result)
    patches = [each for each in world.patches_sent if each.nominated_node_name is not None]
    assert [(each.pod.metadata.name, each.nominated_node_name) for each in patches] == written
    assert all(each.urgent for each in patches)
