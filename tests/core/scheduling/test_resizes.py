"""A bound pod whose resize is deferred preempts on its own node."""

import pytest
from msgspec.structs import replace
from testkit.builders.config import a_document, decoded
from testkit.drivers.core_driver import parts_of
from testkit.drivers.scheduler_core import DrivenCluster

from berth.api.meta import Condition
from berth.api.node import Node, NodePodPreemptionPolicy, Taint
from berth.api.pod import ContainerStatus, Pod, ResourceRequirements
from berth.api.resize import RESIZE_PREEMPTION
from berth.core.cluster.stores import kinds
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import DeletePod
from berth.core.messages.metrics_observer import Observer
from berth.testing.builders import a_node, a_pod

FULL = "0/1 nodes are available: 1 Insufficient cpu. preemption: "
EVALUATED = Condition(
    type="SchedulerEvaluationCompleted", status="True", reason="DeferredPodResize", observed_generation=2
)


def resized(name: str = "grows", had: str = "1", wants: str = "2", *, generation: int = 2, **fields) -> Pod:
    pod = a_pod(name, cpu=wants, metadata={"generation": generation}, **{"on": "n1", "priority": 9, **fields})
    granted = ContainerStatus(
        name=pod.spec.containers[0].name,
        allocated_resources={"cpu": had},
        resources=ResourceRequirements(requests={"cpu": had}),
    )
    deferred = Condition(type="PodResizePending", status="True", reason="Deferred")
    return replace(pod, status=replace(pod.status, conditions=(deferred,), container_statuses=(granted,)))


def low(name: str, cpu: str = "1", priority: int = 1, on: str = "n1") -> Pod:
    return a_pod(name, on=on, cpu=cpu, priority=priority)


def forbidding(node: Node) -> Node:
    policy = NodePodPreemptionPolicy(disable_resize_preemption=("example.com/autoscaler",))
    return replace(node, spec=replace(node.spec, pod_preemption_policy=policy))


def world_of(*pods: Pod, node: Node | None = None, minor: str = "1.38", gates=None) -> DrivenCluster:
    """A node with 4 CPUs and the *pods*, beside a large node."""
    world = DrivenCluster(parts_of(minor=minor, gates=gates))
    world.set_node(node or a_node("n1", cpu="4"))
    world.set_node(a_node("n2", cpu="64"))
    return world.add(*pods)


def evicted(world: DrivenCluster) -> list[str]:
    return [each.pod.metadata.name for each in world.requests if isinstance(each, DeletePod)]


def patches(world: DrivenCluster) -> list[tuple[Condition | None, str | None]]:
    own = [each for each in world.patches_sent if each.pod.metadata.name == "grows"]
    return [(each.condition, each.nominated_node_name) for each in own]


def notes(world: DrivenCluster) -> list[str]:
    return [each.note for each in world.recorded if each.regarding.metadata.name == "grows"]


def is_queued(world: DrivenCluster) -> bool:
    return world.parts.queue.get(resized().key) is not None


@pytest.mark.parametrize("is_async", [True, False])
def test_just_enough_pods_are_evicted_and_then_the_condition_is_set(is_async) -> None:
    pods = low("a", priority=1), low("b", "2", priority=2), low("far", on="n2", priority=0), resized()
    world = world_of(*pods, gates={"SchedulerAsyncPreemption": is_async}).settle()
    assert evicted(world) == ["a"]
    assert patches(world) == []
    assert not world.parts.cluster.nominations
    world.delete(world.pod("a")).settle(20)
    assert notes(world) == [FULL + "found potential victims for pod resize on node n1, preempting 1 victims"]
    assert patches(world) == [(EVALUATED, None)]
    assert not is_queued(world)
    world.parts.cluster.validate()


@pytest.mark.parametrize(
    ("pods", "message"),
    [
        (
            (low("peer", "3", priority=9), resized()),
            "0/1 nodes are available: 1 No preemption victims found for pod resize.",
        ),
        ((low("a"), resized(wants="5")), "0/1 nodes are available: 1 Preemption is not helpful for pod resize."),
        ((low("a"), low("peer", "2", priority=9), resized(wants="3")), "0/1 nodes are available: 1 Insufficient cpu."),
        (
            (low("a", "3"), resized(spec={"preemption_policy": "Never"})),
            "not eligible due to preemptionPolicy=Never.",
        ),
    ],
)
def test_a_resize_that_no_eviction_helps_gets_only_an_event(pods, message) -> None:
    world = world_of(*pods).settle(20)
    assert notes(world) == [FULL + message]
    assert world.requests == []


def test_no_further_pod_is_evicted_while_a_victim_terminates() -> None:
    mark = Condition(type="DisruptionTarget", status="True", reason="PreemptionByScheduler")
    going = a_pod("a", on="n1", cpu="2", metadata={"deletion_timestamp": "2030-01-01T00:00:00Z"})
    world = world_of(replace(going, status=replace(going.status, conditions=(mark,))), low("b"), resized()).settle()
    assert notes(world) == [FULL + "not eligible due to a terminating pod on the assigned node."]
    assert evicted(world) == []


def test_taints_a_cordon_and_the_limit_of_pods_do_not_concern_a_resize() -> None:
    node = a_node("n1", cpu="4", pods="1")
    node = replace(node, spec=replace(node.spec, unschedulable=True, taints=(Taint(key="k", effect="NoSchedule"),)))
    world = world_of(resized(node_selector={"no": "such"}), node=node).settle()
    assert patches(world) == [(EVALUATED, None)]
    assert notes(world) == []


def test_other_deferred_resizes_count_with_their_old_size() -> None:
    other = resized("other", wants="3", priority=1, spec={"scheduler_name": "foreign"})
    world = world_of(other, resized(wants="3")).settle()
    assert (evicted(world), patches(world)) == ([], [(EVALUATED, None)])


def test_an_evicted_deferred_resize_frees_only_its_old_size() -> None:
    other = resized("other", had="500m", wants="2", priority=1, spec={"scheduler_name": "foreign"})
    world = world_of(other, low("same-size", "2", priority=2), resized(wants="3")).settle()
    assert evicted(world) == ["same-size"]


def test_a_node_that_forbids_preemption_is_tried_again_once_it_allows_it() -> None:
    node = a_node("n1", cpu="4")
    world = world_of(low("a", "3"), resized(), node=forbidding(node)).settle(20)
    assert "".join(notes(world)) == (
        "0/1 nodes are available: 1 node had resize preemption disabled. "
        "preemption: 0/1 nodes are available: 1 Preemption is not helpful for pod resize."
    )
    assert evicted(world) == []
    world.set_node(node)
    assert evicted(world.settle(20)) == ["a"]


def test_only_resources_freed_on_its_own_node_requeue_a_resize() -> None:
    peers = low("peer", "3", priority=9), low("far-peer", "63", priority=9, on="n2")
    world = world_of(*peers, resized("far", on="n2"), resized()).settle(20)
    world.delete(peers[1]).settle(20)
    assert [each.pod.metadata.name for each in world.patches_sent] == ["far"]
    assert len(notes(world)) == 1
    world.delete(peers[0]).settle(20)
    assert patches(world) == [(EVALUATED, None)]


def test_a_smaller_wish_wakes_the_resize() -> None:
    world = world_of(low("peer", "2", priority=9), resized(wants="3", generation=1)).settle(20)
    world.update(resized(wants="2"))
    assert patches(world.settle(20)) == [(EVALUATED, None)]


@pytest.mark.parametrize("end", ["granted", "deleted"])
def test_the_pod_leaves_the_queue_when_its_resize_ends(end) -> None:
    world = world_of(low("peer", "3", priority=9), resized()).settle()
    assert world.scheduler.counts().resizes == {"unschedulable": 1}
    assert not any(world.scheduler.counts().queue.values())
    if end == "granted":
        world.update(a_pod("grows", on="n1", cpu="2"))
    else:
        world.delete(resized())
    assert not is_queued(world)


def test_a_generation_that_arrives_during_the_write_is_evaluated_too() -> None:
    world = world_of(resized(generation=1))
    world.schedule_one()
    (write,) = world.instructions
    world.update(resized(wants="3"))
    world.answer(write.id)
    assert patches(world.settle())[1:] == [(EVALUATED, None)]


def test_a_failed_write_is_repeated() -> None:
    world = world_of(resized())
    world.schedule_one()
    world.answer(world.instructions[0].id, WriteResult.FAILED, "no")
    assert patches(world.settle(20)) == [(EVALUATED, None)] * 2


def test_a_leftover_nomination_does_not_count_the_pod_twice() -> None:
    world = world_of(low("peer", "3", priority=9), resized(nominated="n1")).settle()
    assert is_queued(world)
    assert not world.parts.cluster.nominations


def test_the_audit_leaves_a_queued_resize_alone() -> None:
    world = world_of(low("peer", "3", priority=9), resized()).settle()
    store = {("default", pod.metadata.name): pod for pod in world.listed.values()}
    assert not any(world.scheduler.differences(kinds.POD, store))
    del store["default", "grows"]
    for difference in filter(None, world.scheduler.differences(kinds.POD, store)):
        world.send(difference)
    assert not is_queued(world)


@pytest.mark.parametrize(("minor", "gates"), [("1.37", None), ("1.38", {RESIZE_PREEMPTION: False})])
def test_without_the_gate_nothing_happens(minor, gates) -> None:
    world = world_of(low("a", "3"), resized(), minor=minor, gates=gates).settle(20)
    assert (world.requests, notes(world)) == ([], [])


def test_a_reload_can_turn_resizes_off_and_on() -> None:
    world = world_of(low("peer", "3", priority=9), resized()).settle()
    without = {"plugins": {"multiPoint": {"disabled": [{"name": "DeferredPodScheduling"}]}}}
    world.reconfigure(decoded(a_document(profiles=[without]), minor="1.38"))
    assert not is_queued(world)
    world.reconfigure(decoded(a_document(), minor="1.38"))
    assert is_queued(world)


@pytest.mark.parametrize(("minor", "has_own_event"), [("1.37", False), ("1.38", True)])
def test_a_resize_enters_the_queue_with_its_own_event_since_1_38(minor, has_own_event) -> None:
    events = []

    class Entries(Observer):
        def pod_queued(self, _queue, event, **_) -> None:
            events.append(event)

    world = DrivenCluster(parts_of(minor=minor, gates={RESIZE_PREEMPTION: True}, observer=Entries()))
    world.set_node(a_node("n1", cpu="4"))
    world.add(resized())
    assert [event == "AssignedPodResize" for event in events] == [has_own_event]


def test_a_pod_that_is_deleted_during_the_write_causes_no_error(caplog) -> None:
    world = world_of(resized())
    world.schedule_one()
    world.delete(resized()).answer(*world.unanswered)
    assert not is_queued(world.settle(20))
    assert "Traceback" not in caplog.text


def test_after_an_exception_the_pod_stays_on_its_node_and_its_resize_is_retried(monkeypatch) -> None:
    world = world_of(resized())
    with monkeypatch.context() as patched:
        patched.setattr("berth.core.scheduling.schedule_one.run_cycle", lambda *_, **__: 1 / 0)
        world.schedule_one()
    assert world.place(resized()) == "E, bound on n1"
    assert patches(world.settle(20)) == [(EVALUATED, None)]
