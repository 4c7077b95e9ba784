"""The `scale` subresource: reads and changes the replicas of a workload of any kind.

Called by `api_server`.

Source: k8s pkg/registry/apps/deployment/storage/storage.go (`ScaleREST`).
"""

from typing import Final

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.object_registry import ObjectRegistry
from berth.simulated.apiserver.storage.patches import patched
from berth.simulated.apiserver.storage.store import encode
from berth.simulated.sandbox.serving.calls import ApiResponse, Call, decode_body

_SCALE: Final = ServedResource(group="autoscaling", kind="Scale", plural="scales")
_SHOWN: Final = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")


def scale(registry: ObjectRegistry, method: str, call: Call) -> ApiResponse:
    """Answer a request for the scale of a workload.

    Raises:
        StatusError: 400, 404, 405, or 409 if the given resourceVersion is old.
    """
    resource = call.route.resource
    obj = registry.get(resource, call.key).obj
    if method in ("PUT", "PATCH"):
        wanted = decode_body(call) if method == "PUT" else patched(_shown(obj), call.body, call.content_type, _SCALE)
        replicas = section(wanted, "spec").get("replicas", 0)
        if not isinstance(replicas, int) or replicas < 0:
            fault = errors.invalid_value("spec.replicas", replicas, "must be greater than or equal to 0")
            raise errors.invalid(_SCALE, call.route.name, [fault])
        version = section(wanted, "metadata").get("resourceVersion") or obj["metadata"]["resourceVersion"]
        changed = replaced(replaced(obj, ("spec", "replicas"), replicas), ("metadata", "resourceVersion"), version)
        obj = registry.update(resource, call.key, changed, dry_run=call.dry_run).obj
    elif method != "GET":
        raise errors.method_not_allowed()
    return ApiResponse(200, encode(_shown(obj)))


def _shown(obj: JsonObject) -> JsonObject:
    selector = section(obj["spec"], "selector")
    # The selector of a ReplicationController is a plain map.
    replicas = obj["spec"].get("replicas")
    labels = section(selector, "matchLabels") if {"matchLabels", "matchExpressions"} & set(selector) else selector
    return {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {name: value for name, value in obj["metadata"].items() if name in _SHOWN},
        "spec": {"replicas": replicas} if replicas else {},
        "status": {
            "replicas": section(obj, "status").get("replicas") or 0,
            "selector": ",".join([*(f"{key}={value}" for key, value in labels.items()), *_terms(selector)]),
        },
    }


def _terms(selector: JsonObject) -> list[str]:
    """Format the `matchExpressions` of a selector as text."""
    words = {"In": "{0} in ({1})", "NotIn": "{0} notin ({1})", "Exists": "{0}", "DoesNotExist": "!{0}"}
    expressions = items(selector, "matchExpressions")
    return [words[each["operator"]].format(each["key"], ",".join(items(each, "values"))) for each in expressions]
