"""Equal pods get freed resources in the order of their arrival, however slow the attempts are."""

from itertools import count

import msgspec
import pytest
from msgspec.structs import replace
from testkit.builders.queueing import POD_ADD, QueueWithClock, make_pod, make_world, waiter

from berth.api.pod import Pod, Volume
from berth.core.queueing.queue_settings import QueueSettings

RESOURCES = waiter("resources", POD_ADD)


def bound_in_order(world: QueueWithClock, *, attempt_s: float, freed_after_s: float, pods: int = 30) -> list[str]:
    """The pods in the order of their bindings, if only one fits at a time and each ends after *freed_after_s*."""
    world.add(*(make_pod(f"p{number:02}") for number in range(pods)))
    bound: list[str] = []
    free_at_s: float | None = world.clock.now_s + 1
    is_free = False
    for _ in count():
        if free_at_s is not None and world.clock.now_s >= free_at_s:
            is_free = True
            free_at_s = None
            world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
        entry = world.queue.pop()
        if entry is None:
            assert free_at_s is not None, "resources are free, but no pod is scheduled"
            world.clock.now_s = free_at_s
            continue
        world.clock.advance(attempt_s)
        if is_free:
            is_free = False
            free_at_s = world.clock.now_s + freed_after_s
            bound.append(entry.pod.metadata.name)
            world.queue.done(entry.uid)
            if len(bound) == pods:
                return bound
        else:
            world.fail(entry, "resources")
    raise AssertionError("unreachable")


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("freed_after_s", [0.005, 0.02, 0.05, 0.1, 0.5])
@pytest.mark.parametrize("attempt_s", [0.0001, 0.0025, 0.01])
def test_resources_freed_during_retries_go_to_the_oldest_pod(attempt_s: float, freed_after_s: float) -> None:
    bound = bound_in_order(make_world(RESOURCES), attempt_s=attempt_s, freed_after_s=freed_after_s)
    assert bound == sorted(bound)


def test_pods_of_another_kind_keep_their_positions() -> None:
    world = make_world(RESOURCES)
    kinds = {"a1": "1", "a2": "1", "other": "2", "a3": "1"}
    world.add(*(make_pod(name, requests={"cpu": cpu}) for name, cpu in kinds.items()))
    for _ in kinds:
        world.fail(world.pop(), "resources")
        world.clock.advance(0.01)
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    for name in ("a1", "a2"):
        entry = world.pop()
        assert entry.pod.metadata.name == name
        world.clock.advance(0.01)
        world.fail(entry, "resources")
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    assert world.popped() == ["other", "a1", "a2", "a3"]


def test_a_pod_that_never_failed_is_tried_before_its_equals_that_did() -> None:
    world = make_world(RESOURCES)
    world.reject(make_pod("failed"), "resources")
    world.add(make_pod("new"))
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    assert world.popped() == ["new", "failed"]


def test_a_nominated_pod_keeps_its_position() -> None:
    world = make_world(RESOURCES)
    for name, nominated in (("first", ""), ("nominee", "n1")):
        world.reject(make_pod(name, nominated=nominated), "resources")
        world.clock.advance(0.01)
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    world.fail(world.pop(), "resources")
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    assert world.popped() == ["nominee", "first"]


@pytest.mark.parametrize("early", [True, False])
def test_nothing_is_kept_of_pods_that_wait_no_longer(early: bool) -> None:
    world = make_world(RESOURCES, settings=QueueSettings(pop_from_backoff_q=early))
    pods = [make_pod(f"p{number}") for number in range(4)]
    for pod in pods:
        world.reject(pod, "resources")
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    world.clock.advance(5)
    world.queue.flush_backoff_completed()
    taken = world.pop_specific(pods[1])
    assert taken is not None
    world.pop()
    for pod in pods:
        world.queue.delete(pod)
    order = world.queue.sub_queues._retry_order
    assert not order._templates
    assert not order._template_of


def with_claim(pod: Pod) -> Pod:
    volume = msgspec.convert({"name": "data", "persistentVolumeClaim": {"claimName": "data"}}, Volume)
    return replace(pod, spec=replace(pod.spec, volumes=(volume,)))


@pytest.mark.parametrize(
    "pods",
    [
        pytest.param([make_pod("first"), make_pod("second", labels={"app": "db"})], id="their labels differ"),
        pytest.param([with_claim(make_pod("first")), with_claim(make_pod("second"))], id="they have volumes"),
    ],
)
def test_pods_that_may_fit_different_nodes_keep_their_positions(pods: list[Pod]) -> None:
    world = make_world(RESOURCES)
    for pod in pods:
        world.reject(pod, "resources")
        world.clock.advance(0.01)
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    world.fail(world.pop(), "resources")
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    assert world.popped() == ["second", "first"]
