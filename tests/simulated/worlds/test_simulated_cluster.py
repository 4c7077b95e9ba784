from contextlib import suppress
from typing import Any

import pytest
from testkit.live import manifests, pending_causes
from testkit.worlds import a_workload, ended, events, six_nodes, waiting, world_of

from berth.api.json_objects import JsonObject, replaced, without
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.testing import a_node, a_pod, a_pod_group
from berth.testing.world_api import manifest_of
from berth.tools.remedies.edits import with_request
from berth.v1 import Plugin


def pod(world: SimulatedCluster, name: str) -> JsonObject:
    found = world.get("Pod", "default", name)
    assert found is not None
    return found


def state(world: SimulatedCluster) -> Any:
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


def test_a_victim_occupies_its_node_for_its_grace_period_and_is_replaced_at_once() -> None:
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
    "a pod that comes again": lambda world: world.put(world.take_off(pod(world, "web-3"))),
    "a resized pod": lambda world: world.put(with_request(pod(world, "web-1"), "cpu", 1)),
    "fewer replicas": lambda world: world.put(replaced(world.all("ReplicaSet")[0], ("spec", "replicas"), 3)),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("for_s", [0, None])
@pytest.mark.parametrize("change", CHANGES)
def test_a_trial_is_undone_and_can_be_repeated(change: str, for_s: float | None) -> None:
    world = six_nodes()
    outcomes = []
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


def test_an_inner_trial_keeps_the_changes_of_the_outer_one_also_after_an_error() -> None:
    world = six_nodes()
    before = state(world)
    with world.trial():
        world.evict(pod(world, "web-1"))
        between = state(world)
        with suppress(InputError), world.trial():
            world.run()
            world.apply(a_workload("Deployment", "bad", cpu="much"))
        assert state(world) == between
        world.run()
        assert world.pod("default/web-1") is None
    assert state(world) == before


def test_an_attempt_that_is_suspended_at_the_deadline_ends_with_its_trial() -> None:
    world = world_of(a_node())
    slow = a_pod("slow", labels={f"label-{number}": "a" for number in range(2000)})  # it waits for a time slice
    with world.stopping(lambda: world.scheduler.has_attempts_in_flight), world.trial():
        world.apply(manifest_of(slow))
        world.run()
        assert waiting(world) == ["slow"]
    assert not world.scheduler.has_attempts_in_flight
    assert not world.scheduler.has_work


def test_a_gang_that_ran_in_a_trial_waits_again_without_a_reservation() -> None:
    job = a_workload("Job", "job", parallelism=3, pod={"schedulingGroup": {"podGroupName": "job"}})
    world = ended(a_node(cpu="2"), a_pod_group(min_count=3), job, gates={"GenericWorkload": True})
    before = state(world)
    assert len(waiting(world)) == 3
    for _ in range(2):
        with world.trial():
            world.add_node(world.all("Node")[0], "new")
            world.run()
            assert waiting(world) == []
        world.run()
        assert state(world)[1:] == before[1:]


def test_undoing_the_resize_of_a_running_member_keeps_the_scheduler() -> None:
    job = a_workload("Job", "job", parallelism=2, pod={"schedulingGroup": {"podGroupName": "job"}})
    world = ended(a_node(cpu="2"), a_pod_group(min_count=2), job, gates={"GenericWorkload": True})
    world.apply(manifest_of(a_pod("small", cpu="500m")))
    world.run()
    scheduler = world.scheduler
    before = state(world)
    for _ in range(2):
        with world.trial():
            world.put(with_request(world.all("Pod")[0], "cpu", 500))
            world.run()
            assert waiting(world) == []
        world.run()
        assert state(world)[1:3] == before[1:3]
    assert world.scheduler is scheduler
    assert not world.cluster.reservations


@pytest.mark.parametrize("names", ["abc", "cab"])
def test_pods_are_tried_in_the_order_of_the_source(names: str) -> None:
    assert waiting(ended(a_node(cpu="1"), *(a_pod(name, cpu="1") for name in names))) == list(names[1:])


def test_code_with_outside_effects_is_not_run_and_a_note_says_so() -> None:
    class Billing(Plugin):
        async def pre_bind(self, pod: Any, node_name: str) -> None:
            raise AssertionError(pod, node_name)

        bind = pre_bind

    world = ended(a_node(), a_pod(), plugins=[Billing])
    assert waiting(world) == []
    assert "without its pre_bind and bind" in world.notes[0]


def test_a_pod_that_fails_with_errors_does_not_keep_the_world_going() -> None:
    class Broken(Plugin):
        def pre_filter(self, pod: Any) -> None:
            raise ValueError(pod)

    assert waiting(ended(a_node(), a_pod(), plugins=[Broken])) == ["web"]


@pytest.mark.parametrize("grace_s", [0, 30])
def test_a_run_stops_if_a_victim_returns_for_ever(grace_s: int) -> None:
    (evenly,) = pending_causes.CAUSES["spread"].pod["spec"]["topologySpreadConstraints"]
    victims = pending_causes.running("web", 1, cpu="1", terminationGracePeriodSeconds=grace_s)
    world = world_of(
        *pending_causes.nodes(2, "ab"),
        manifests.a_pod("hog", cpu="4", nodeName="node-02", priority=9),
        *({**each, "metadata": {**each["metadata"], "uid": "victim"}} for each in victims),
        manifests.a_pod("stuck", cpu="1", priority=1, labels={"app": "web"}, topologySpreadConstraints=[evenly]),
    )

    world.run()

    assert world.notes[-1].endswith("are preempted and return without end.")
