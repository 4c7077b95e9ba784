from collections import Counter
from typing import Any

import pytest
from testkit.worlds import six_nodes

from berth.api.json_objects import JsonObject, replaced, without
from berth.worlds.world import ClusterWorld


def waiting(world: ClusterWorld) -> list[str]:
    return [each.metadata.name for each in world.waiting()]


def pod(world: ClusterWorld, name: str) -> JsonObject:
    found = world.get("Pod", "default", name)
    assert found is not None
    return found


def events(world: ClusterWorld) -> Counter[str]:
    return Counter(each.what for each in world.history)


def state(world: ClusterWorld) -> Any:
    world.cluster.validate()
    objects = [{**each, "metadata": without(each["metadata"], "resourceVersion")} for each in world.snapshot().objects]
    placed = {each.info.key: each.node_name for each in world.cluster.placed_pods()}
    return (
        objects,
        placed,
        waiting(world),
        list(world.history),
        len(world.cluster.nominations),
        len(world.cluster.table),
    )


def test_in_the_example_only_the_indexer_waits_and_nothing_else_happens() -> None:
    world = six_nodes()
    world.run()
    assert (waiting(world), events(world), world.notes) == (["indexer"], {"created": 1, "unschedulable": 1}, [])


def test_a_victim_keeps_its_room_for_its_grace_period_and_is_replaced_at_once() -> None:
    world = six_nodes()
    world.put(replaced(pod(world, "indexer"), ("spec", "priority"), 1))
    world.run(29)
    (victim,) = (each.pod for each in world.history if each.what == "preempted")
    assert waiting(world) == ["indexer"]
    assert [each.replaces for each in world.history if each.replaces] == [victim]
    world.run()
    assert (waiting(world), len(world.all("Pod"))) == ([], 25)


@pytest.mark.parametrize(("cpu", "left"), [("2200m", []), ("2199m", ["indexer"])])
def test_a_new_node_gets_its_daemons_first(cpu: str, left: list[str]) -> None:
    world = six_nodes()
    world.add_node(replaced(world.all("Node")[0], ("status", "allocatable", "cpu"), cpu), "new")
    world.run()
    assert (waiting(world), len(world.all("Pod"))) == (left, 26)


def test_a_budget_recovers_when_the_replacement_is_ready() -> None:
    world = six_nodes()
    assert world.evict(pod(world, "web-1")) == ""
    assert "needs 17 healthy pods" in world.evict(pod(world, "web-2"))
    world.run()
    assert world.evict(pod(world, "web-2")) == ""


CHANGES = {
    "a preemption": lambda world: world.put(replaced(pod(world, "indexer"), ("spec", "priority"), 1)),
    "an eviction": lambda world: world.evict(pod(world, "web-1")),
    "a new node": lambda world: world.add_node(world.all("Node")[0], "new"),
    "a lost node": lambda world: world.remove(world.all("Node")[0]),
    "a deleted DaemonSet": lambda world: world.delete(world.all("DaemonSet")[0]),
    "a pod that comes again": lambda world: world.recreate(pod(world, "web-3")),
    "fewer replicas": lambda world: world.put(replaced(world.all("ReplicaSet")[0], ("spec", "replicas"), 3)),
}


@pytest.mark.parametrize("for_s", [0, None])
@pytest.mark.parametrize("change", CHANGES)
def test_a_trial_is_undone_and_can_be_repeated(change: str, for_s: float | None) -> None:
    world, outcomes = six_nodes(), []
    before = state(world)
    for _ in range(2):
        with world.trial():
            CHANGES[change](world)
            world.run(for_s)
            outcomes.append(state(world)[1:3])
            assert world.notes == []
            assert state(world) != before
        assert state(world) == before
    assert outcomes[0] == outcomes[1]
    world.run()
    assert state(world)[1:3] == before[1:3]
