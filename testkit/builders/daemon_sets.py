"""DaemonSets and their pods, for tests that play the DaemonSet controller."""

from collections.abc import Mapping
from typing import Any

from berth.api.json_objects import JsonObject
from berth.api.meta import OwnerReference
from berth.api.pod import Pod
from berth.testing import a_pod, a_term, an_object

NAMESPACE = "logging"


def a_daemon_set(
    name: str = "agent",
    *,
    cpu: str = "1",
    generation: int = 1,
    selector: Mapping[str, Any] | None = None,
    metadata: Mapping[str, Any] | None = None,
    **pod_spec: Any,
) -> JsonObject:
    container = {"name": "main", "image": "agent:1", "resources": {"requests": {"cpu": cpu}}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], **pod_spec}}
    spec = {"selector": selector or {"matchLabels": {"app": name}}, "template": template}
    daemon_set = an_object("apps/v1", "DaemonSet", name, namespace=NAMESPACE, spec=spec)
    daemon_set["metadata"] |= {"uid": name, "generation": generation, **(metadata or {})}
    return daemon_set


def scheduled_at(time: str) -> dict[str, Any]:
    """Return the `status` of a pod that was bound at *time*."""
    return {"conditions": [{"type": "PodScheduled", "status": "True", "last_transition_time": time}]}


def a_daemon_pod(node: str, name: str = "agent", *, cpu: str = "1", is_bound: bool = True, **fields: Any) -> Pod:
    owner = OwnerReference("apps/v1", "DaemonSet", name, name, controller=True)
    return a_pod(
        f"{name}-{node}",
        namespace=NAMESPACE,
        labels={"app": name},
        cpu=cpu,
        on=node if is_bound else "",
        required=None if is_bound else [a_term(fields=[("metadata.name", "In", [node])])],
        metadata={"owner_references": [owner]},
        **fields,
    )
