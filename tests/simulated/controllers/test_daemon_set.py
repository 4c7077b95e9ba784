"""DaemonSets: which nodes get a pod, and how it is pinned."""

from typing import Any

import pytest
from testkit.drivers.workload_controllers import IMAGE, ControlledObjects, image, workload

from berth.api.json_objects import JsonObject

GPU = {"key": "pool", "value": "gpu", "effect": "NoSchedule"}


def node(name: str, *taints: JsonObject, **labels: str) -> JsonObject:
    return {"metadata": {"name": name, "labels": labels}, "spec": {"taints": list(taints)}}


def made(spec: JsonObject | None = None, **more: Any) -> ControlledObjects:
    """Three nodes, one of them tainted, and a DaemonSet whose pods have *spec* besides their containers."""
    world = ControlledObjects()
    for each in (node("a", zone="one"), node("b", zone="two"), node("gpu", GPU, zone="two")):
        world.create("Node", each)
    agent = workload("agent", updateStrategy={"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 1}}, **more)
    agent["spec"]["template"]["spec"] |= spec or {}
    world.create("DaemonSet", agent)
    world.finish_rollout()
    return world


def homes(world: ControlledObjects) -> list[str]:
    """The nodes in the pods' affinity."""
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    terms = [pod["spec"]["affinity"]["nodeAffinity"][required]["nodeSelectorTerms"] for pod in world.all("Pod")]
    return sorted(term["matchFields"][0]["values"][0] for (term,) in terms)


ZONE_TWO = {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["two"]}]}
PLACES: dict[str, tuple[JsonObject, list[str]]] = {
    "without constraints: all nodes without taints": ({}, ["a", "b"]),
    "with a toleration: the tainted one too": (
        {"tolerations": [{"key": "pool", "operator": "Exists"}]},
        ["a", "b", "gpu"],
    ),
    "with a node selector": ({"nodeSelector": {"zone": "one"}}, ["a"]),
    "with a node affinity": (
        {
            "affinity": {
                "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [ZONE_TWO]}}
            }
        },
        ["b"],
    ),
}


@pytest.mark.parametrize("name", PLACES)
def test_it_has_pods(name: str) -> None:
    spec, expected = PLACES[name]
    world = made(spec)
    assert homes(world) == expected
    status = world.get("DaemonSet", "agent")["status"]
    assert status["desiredNumberScheduled"] == status["numberAvailable"] == len(expected)


def test_it_follows_the_nodes() -> None:
    world = made()
    world.create("Node", node("c"))
    world.finish_rollout()
    assert homes(world) == ["a", "b", "c"]
    world.change("Node", "a", "spec.taints", [GPU])
    world.finish_rollout()
    assert homes(world) == ["a", "b", "c"], "a taint that only keeps new pods away"
    world.change("Node", "a", "spec.taints", [{**GPU, "effect": "NoExecute"}])
    world.delete("Node", "c")
    world.finish_rollout()
    assert homes(world) == ["b"]


def test_a_cordoned_node_keeps_getting_its_pod() -> None:
    world = made()
    world.change("Node", "a", "spec.taints", [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}])
    world.delete("Pod", world.names("Pod")[0])
    world.finish_rollout()
    assert homes(world) == ["a", "b"]


def test_a_new_version_comes_node_by_node() -> None:
    world = made()
    world.change("DaemonSet", "agent", IMAGE, image("two"))
    world.settle()
    assert sorted(pod["spec"]["containers"][0]["image"] for pod in world.all("Pod")) == ["one", "two"]
    world.finish_rollout()
    assert {pod["spec"]["containers"][0]["image"] for pod in world.all("Pod")} == {"two"}
