"""Simulates node failures. As in a real cluster, the Nodes remain with the unreachable taint, and pods are evicted."""

from collections.abc import Sequence
from typing import Final, Literal

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.node import Taint
from berth.api.pod import Pod
from berth.api.tolerations import NO_EXECUTE, tolerates_all
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster

Failure = Literal["node", "zone"]

UNREACHABLE: Final = "node.kubernetes.io/unreachable"
_TAINTS: Final = [{"key": UNREACHABLE, "effect": effect} for effect in ("NoSchedule", NO_EXECUTE)]


def lose(world: SimulatedCluster, nodes: Sequence[JsonObject], pods: Sequence[Pod]) -> None:
    """Taint the *nodes* as unreachable, and reschedule those *pods* that do not tolerate the taint indefinitely.

    Each pod is reused as its own replacement, which saves running the controllers. Pods without a controller therefore
    come back too. Otherwise losing them would reduce the number of nodes needed.
    """
    for node in nodes:
        world.put(replaced(node, ("spec", "taints"), [*items(section(node, "spec"), "taints"), *_TAINTS]))
    evicted = (world.get("Pod", each.metadata.namespace, each.metadata.name) for each in pods if _is_evicted(each))
    for pod in [world.take_off(each) for each in evicted if each]:
        _drop_ephemeral_claims(world, pod)
        world.put(pod)
    world.schedule()


def leaves_lost_node(pod: Pod) -> bool:
    """Return True if the pod is evicted from a lost node, and the node's taints keep it from returning."""
    return _is_evicted(pod) and not tolerates_all(pod.spec.tolerations, [Taint(**each) for each in _TAINTS])


def honoring_taints(pod: JsonObject) -> JsonObject:
    """Return the pod with spread constraints that leave out tainted nodes."""
    constraints = [{**each, "nodeTaintsPolicy": "Honor"} for each in items(pod["spec"], "topologySpreadConstraints")]
    return replaced(pod, ("spec", "topologySpreadConstraints"), constraints) if constraints else pod


def _drop_ephemeral_claims(world: SimulatedCluster, pod: JsonObject) -> None:
    """Remove the claims that end with the pod, since a replacement gets new ones in any zone."""
    namespace, name = key_in_store(pod)
    for volume in (each for each in items(pod["spec"], "volumes") if "ephemeral" in each):
        if claim := world.get("PersistentVolumeClaim", namespace, f"{name}-{volume['name']}"):
            world.remove(claim)


def _is_evicted(pod: Pod) -> bool:
    for_ever = [each for each in pod.spec.tolerations if each.toleration_seconds is None]
    return not tolerates_all(for_ever, [Taint(key=UNREACHABLE, effect=NO_EXECUTE)])
