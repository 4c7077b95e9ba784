"""Workloads whose pods already run on chosen nodes, for tests of the answers about bound pods."""

from collections.abc import Sequence
from typing import Any

from testkit.worlds import a_workload, world_of

from berth.api.json_objects import JsonObject, replaced
from berth.api.node import Node
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import a_node
from berth.testing.world_api import AnyObject
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.answers.pod_names import Named
from berth.tools.explain.document import Explanation
from berth.tools.remedies.search import SearchOptions

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
_READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


def node(name: str, labels: dict[str, str] | None = None, cpu: str = "8", **fields: Any) -> Node:
    return a_node(name, cpu=cpu, labels={HOST: name, **(labels or {})}, **fields)


def running(
    nodes: Sequence[AnyObject],
    places: Sequence[str],
    spec: JsonObject | None = None,
    *,
    kind: str = "Deployment",
    status: JsonObject | None = None,
    revision: int = 2,
    **workload: Any,
) -> SimulatedCluster:
    """The workload ``web`` has a ready pod on each of the *places*. The first has the *status*, if one is given."""
    if kind != "DaemonSet":
        workload["replicas"] = len(places)
    if kind == "StatefulSet":
        workload["podManagementPolicy"] = "Parallel"
    world = world_of(*nodes, a_workload(kind, "web", pod=spec, **workload))
    objects = [
        each for each in world.snapshot().objects if each["metadata"]["name"][:4] != "web-" or each["kind"] != "Pod"
    ]
    pods = [each for each in world.all("Pod") if each["metadata"]["name"].startswith("web-")]
    statuses = [status or _READY, *[_READY] * (len(places) - 1)]
    for pod, place, own in zip(pods, places, statuses, strict=True):
        objects.append({**replaced(pod, ("spec", "nodeName"), place), "status": own})
    annotations = {"deployment.kubernetes.io/revision": str(revision)}
    objects = [
        replaced(each, ("metadata", "annotations"), annotations) if each["kind"] == "Deployment" else each
        for each in objects
    ]
    return world_of(*objects)


def first_pod(world: SimulatedCluster) -> JsonObject:
    return next(each for each in world.all("Pod") if each["metadata"]["name"].startswith("web-"))


def answer(world: SimulatedCluster) -> Explanation:
    """Ask about the first pod of ``web``."""
    answers = CopyAnswers(world, "a test", SearchOptions(time_s=100))
    return answers.about_one(Named("Pod", "default", first_pod(world)["metadata"]["name"]))


def pod_rule(
    field: str, labels: dict[str, str] | None, key: str = HOST, *, is_required: bool = False, **more: Any
) -> JsonObject:
    term = {"topologyKey": key, **({} if labels is None else {"labelSelector": {"matchLabels": labels}}), **more}
    terms = {REQUIRED: [term]} if is_required else {PREFERRED: [{"weight": 100, "podAffinityTerm": term}]}
    return {"affinity": {field: terms}}


def anti_affinity(labels: dict[str, str] | None, key: str = HOST, **more: Any) -> JsonObject:
    return pod_rule("podAntiAffinity", labels, key, **more)


def spread(labels: dict[str, str] | None, key: str = HOST, action: str = "DoNotSchedule") -> JsonObject:
    selector = {} if labels is None else {"labelSelector": {"matchLabels": labels}}
    return {"topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": action, **selector}]}
