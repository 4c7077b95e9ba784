"""Requeue scenarios, and the cluster changes that they consist of."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from testkit.servers.client import ApiClient, collection_path, object_path

from berth.api.json_objects import JsonObject

WEB = "web"
"""The name of the pod that waits."""


@dataclass(frozen=True)
class Step:
    """One change, with its description."""

    what: str
    do: Callable[[ApiClient], object]
    creates: tuple[JsonObject, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Scenario:
    """A pod that is blocked, what wakes it, and what must not.

    Attributes:
        pod: the blocked pod, named `WEB`.
        because: a part of its PodScheduled message.
        world: the objects that exist before the pod.
        before: steps before the pod is created.
        must_not: steps that must not requeue the pod.
        wakes: steps that must requeue it.
        binds: False if the pod only gets another attempt, because a controller would have to act first.
        retried: True if the pod is retried anyway, so that needless requeues cannot be detected.
    """

    pod: JsonObject
    because: str
    world: Sequence[JsonObject] = field(default_factory=tuple)
    before: Sequence[Step] = field(default_factory=tuple)
    must_not: Sequence[Step] = field(default_factory=tuple)
    wakes: Sequence[Step] = field(default_factory=tuple)
    binds: bool = True
    retried: bool = False


def create(*objects: JsonObject) -> Step:
    names = ", ".join(f"{obj['kind']} {obj['metadata']['name']}" for obj in objects)
    return Step(f"create {names}", lambda api: [api.post(collection_path(obj), obj) for obj in objects], objects)


def on(pod: JsonObject, node: str = "node", namespace: str = "default") -> JsonObject:
    """A pod that is on a node from the start."""
    meta = {**pod["metadata"], "namespace": namespace}
    return {**pod, "metadata": meta, "spec": {**pod["spec"], "nodeName": node}}


def delete(*objects: JsonObject) -> Step:
    names = ", ".join(f"{obj['kind']} {obj['metadata']['name']}" for obj in objects)
    return Step(f"delete {names}", lambda api: [api.delete(object_path(obj)) for obj in objects])


def change(obj: JsonObject, body: JsonObject, subresource: str = "") -> Step:
    path = object_path(obj) + (f"/{subresource}" if subresource else "")
    return Step(f"{obj['kind']} {obj['metadata']['name']}: {body}", lambda api: api.patch(path, body))


def label(obj: JsonObject, **labels: str | None) -> Step:
    return change(obj, {"metadata": {"labels": labels}})


def annotate(obj: JsonObject, **annotations: str) -> Step:
    return change(obj, {"metadata": {"annotations": annotations}})


def allocatable(node: JsonObject, **amounts: str) -> Step:
    named = {name.replace("__", "/").replace("_", "-"): amount for name, amount in amounts.items()}
    return change(node, {"status": {"allocatable": named, "capacity": named}}, "status")


def heartbeat(node: JsonObject) -> Step:
    """Update a node's status, as a kubelet does periodically."""
    ready = {
        "type": "Ready",
        "status": "True",
        "reason": "KubeletReady",
        "lastHeartbeatTime": "2026-01-01T00:00:00Z",
    }
    return change(node, {"status": {"conditions": [ready]}}, "status")


def taint(node: JsonObject, *taints: JsonObject) -> Step:
    return change(node, {"spec": {"taints": list(taints) or None}})


def cordon(node: JsonObject, cordoned: bool) -> Step:
    return change(node, {"spec": {"unschedulable": cordoned}})


def finish(pod: JsonObject) -> Step:
    return change(pod, {"status": {"phase": "Succeeded"}}, "status")


def run(pod: JsonObject) -> Step:
    return change(pod, {"status": {"phase": "Running"}}, "status")


def tolerate(pod: JsonObject, **toleration: str) -> Step:
    """Add a toleration to those that a pod has; others may not be changed."""

    def do(api: ApiClient) -> object:
        before: list[Any] = api.get(object_path(pod))["spec"].get("tolerations", [])
        return api.patch(object_path(pod), {"spec": {"tolerations": [*before, toleration]}})

    return Step(f"tolerate {toleration}", do)


def resize(pod: JsonObject, **requests: str) -> Step:
    container = {"name": "main", "resources": {"requests": requests}}
    path = f"{object_path(pod)}/resize"
    return Step(
        f"resize to {requests}", lambda api: api.patch(path, {"spec": {"containers": [container]}}, "strategic")
    )


def ungate(pod: JsonObject, *left: str) -> Step:
    return change(pod, {"spec": {"schedulingGates": [{"name": name} for name in left] or None}})
