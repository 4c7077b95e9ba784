"""A simulated cluster behaves the same whether its running pods are stored at the start or on demand."""

from collections import Counter
from functools import partial

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import BuiltInGroups, members
from testkit.worlds import a_budget, a_workload, ended

from berth.api.json_objects import merge_patch, replaced, without
from berth.api.pod import Pod
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.running_pods import RunningPod
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import Snapshot


@pytest.fixture(scope="module")
def full():
    """Both nodes are full."""
    workloads = a_workload("Deployment", "web", replicas=3), a_workload("StatefulSet", "db", replicas=3)
    bare = a_pod("bare", cpu="1", labels={"app": "new"}), a_pod("driver", cpu="1")
    nodes = a_node("a", cpu="4"), a_node("b", cpu="4")
    return ended(*nodes, *workloads, *bare, a_budget("web", minAvailable=2), gates={"GenericWorkload": True})


def copies_of(world):
    """Return a copy with stored pods, one with lazy pods, and the names of the pods that the latter has built."""
    built = []

    def manifest(pod):
        built.append(pod["metadata"]["name"])
        return pod

    running = [RunningPod(decoded(each, Pod), partial(manifest, each)) for each in world.all("Pod")]
    lazy = Snapshot(world.all_but_pods(), world.now_s, running=running)
    return SimulatedCluster(world.snapshot(), world.effective), SimulatedCluster(lazy, world.effective), built


def state_of(world):
    """Generated names are left out. The scheduler's cache comes first, because listing the pods stores them all."""
    placed = Counter(each.info.pod.metadata.labels.get("app") for each in world.cluster.placed_pods())
    budgets = [without(each["status"], "conditions") for each in world.all("PodDisruptionBudget")]
    events = Counter(each.what for each in world.history)
    pods = Counter(((controller_of(it) or {}).get("kind"), "nodeName" in it["spec"]) for it in world.all("Pod"))
    return placed, budgets, events, pods


def roll_out(world):
    world.remove(world.get("Pod", "default", "bare"))
    world.put(replaced(world.get("Deployment", "default", "web"), ("spec", "template", "spec", "hostname"), "new"))


def start_an_executor(world):
    uid = next(each.info.uid for each in world.cluster.placed_pods() if each.info.key == "default/driver")
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "driver", "uid": uid, "controller": True}
    world.apply(merge_patch(a_pod("executor"), {"metadata": {"ownerReferences": [owner]}}))


def start_a_gang(world):
    for each in (BuiltInGroups().group("gang", 2), *members(BuiltInGroups(), "gang", 2, cpu="0")):
        world.apply(each)


def adopt(world):
    world.put(world.checked(a_workload("ReplicaSet", "new", replicas=1)))


CHANGES = {
    "a pod preempts": lambda world: world.apply(a_pod("urgent", cpu="2", priority=5)),
    "a Deployment rolls out": roll_out,
    "a StatefulSet is deleted": lambda world: world.delete(world.get("StatefulSet", "default", "db")),
    "a node is removed": lambda world: world.remove(world.get("Node", "", "a")),
    "a budget is added": lambda world: world.apply(a_budget("db", maxUnavailable=1)),
    "a new pod has a running pod as its owner": start_an_executor,
    "a ReplicaSet adopts a pod": adopt,
    "a gang starts, so that the rollback rebuilds the scheduler": start_a_gang,
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_change_has_the_same_effect(full, name):
    worlds = copies_of(full)[:2]
    for world in worlds:
        CHANGES[name](world)
        world.run()
    assert state_of(worlds[1]) == state_of(worlds[0]) != state_of(copies_of(full)[0])


@pytest.mark.parametrize("name", CHANGES)
def test_a_trial_leaves_each_pod_on_its_node(full, name):
    def nodes_of(world):
        placed = {each.info.key: each.node_name for each in world.cluster.placed_pods()}
        return placed, {each["metadata"]["uid"]: each["spec"]["nodeName"] for each in world.all("Pod")}

    _, lazy, _ = copies_of(full)
    with lazy.trial():
        CHANGES[name](lazy)
        lazy.run()
    assert nodes_of(lazy) == nodes_of(full)


def test_a_trial_builds_only_the_pods_that_it_touches(full):
    _, lazy, built = copies_of(full)
    with lazy.trial():
        lazy.delete(lazy.get("Pod", "default", "db-0"))
        lazy.run()
    assert built == ["db-0"]
