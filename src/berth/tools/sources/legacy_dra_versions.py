"""Converts the objects of `resource.k8s.io` from the versions that Kubernetes 1.32 and 1.33 serve.

v1beta2 has the fields of v1. In v1beta1, a request has no ``exactly``, and a device has its fields in ``basic``. The
alpha versions of 1.30 and 1.31 allocate in other ways, and are not read. DeviceTaintRules are newer, and have the
fields of v1 in each version.
"""

from collections.abc import Callable
from typing import Any, Final

from berth.api.json_objects import JsonObject, without
from berth.core.cluster.stores.kinds import DEVICE_TAINT_RULE
from berth.simulated.worlds.skipped import Skipped

GROUP: Final = "resource.k8s.io"
CURRENT_VERSION: Final = f"{GROUP}/v1"
_V1BETA1: Final = f"{GROUP}/v1beta1"
_CONVERTIBLE: Final = (f"{GROUP}/v1beta2", _V1BETA1)
_UNSUPPORTED: Final = (f"{GROUP}/v1alpha3", f"{GROUP}/v1alpha2")
EARLY_VERSIONS: Final = (*_CONVERTIBLE, *_UNSUPPORTED)
"""The API versions before v1, newest first."""
KINDS: Final = ("ResourceClaim", "ResourceClaimTemplate", "ResourceSlice", "DeviceClass")
_WORKLOAD_POD_SPEC: Final = ("spec", "template", "spec")
_OTHER_POD_SPECS: Final = {  # the path of the pod spec, for the kinds that have it elsewhere
    "Pod": ("spec",),
    "PodTemplate": ("template", "spec"),
    "CronJob": ("spec", "jobTemplate", *_WORKLOAD_POD_SPEC),
    "ControllerRevision": ("data", *_WORKLOAD_POD_SPEC),  # must still equal the template of its owner
}


def is_unread(obj: JsonObject) -> bool:
    """Return whether *obj* is a DRA object in an alpha version, which cannot be converted to v1."""
    return obj["apiVersion"] in _UNSUPPORTED and obj["kind"] in KINDS


def skipped(obj: JsonObject) -> Skipped:
    return Skipped("early-devices", f"{obj['kind']} of {obj['apiVersion']}")


def in_v1(obj: JsonObject) -> JsonObject:
    """Convert a DRA object from an older version to v1. Return any other object unchanged."""
    is_rule = obj["kind"] == DEVICE_TAINT_RULE.name
    if obj["apiVersion"] not in (DEVICE_TAINT_RULE.older_versions if is_rule else _CONVERTIBLE):
        return obj
    if obj["apiVersion"] == _V1BETA1:
        match obj["kind"]:
            case "ResourceClaim":
                obj = _with_each(obj, ("spec", "devices", "requests"), _request)
            case "ResourceClaimTemplate":
                obj = _with_each(obj, ("spec", "spec", "devices", "requests"), _request)
            case "ResourceSlice":
                obj = _with_each(obj, ("spec", "devices"), _device)
    return {**obj, "apiVersion": CURRENT_VERSION}


def with_flat_claims(obj: JsonObject) -> JsonObject:
    """Convert a pod or pod template of Kubernetes 1.30: move the fields of ``resourceClaims[].source`` up one level."""
    spec = _OTHER_POD_SPECS.get(obj["kind"], _WORKLOAD_POD_SPEC)
    flat: JsonObject = _with_each(obj, (*spec, "resourceClaims"), lambda entry: _flattened(entry, "source"))
    return flat


def _request(request: JsonObject) -> JsonObject:
    if request.get("firstAvailable") or "exactly" in request:
        return request
    return {"name": request.get("name"), "exactly": without(request, "name", "firstAvailable")}


def _device(device: JsonObject) -> JsonObject:
    return _flattened(device, "basic")


def _flattened(parent: JsonObject, name: str) -> JsonObject:
    inner = parent.get(name)
    return without(parent, name) | inner if isinstance(inner, dict) else parent


def _with_each(value: Any, path: tuple[str, ...], convert: Callable[[JsonObject], JsonObject]) -> Any:
    """Return *value* with *convert* applied to each dict in the list at *path*. The input is not modified.

    Values of an unexpected type are left for validation to report.
    """
    if not path:
        if not isinstance(value, list):
            return value
        return [convert(each) if isinstance(each, dict) else each for each in value]
    if not isinstance(value, dict) or path[0] not in value:
        return value
    inner = _with_each(value[path[0]], path[1:], convert)
    return value if inner is value[path[0]] or inner == value[path[0]] else {**value, path[0]: inner}
