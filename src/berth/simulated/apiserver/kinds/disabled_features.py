"""What an older API server does not do, because a feature gate is off there: it drops fields, or skips steps.

The defaults of objects are those of the newest version.
"""

from functools import cache
from typing import Final

from berth.api.json_objects import JsonObject, without
from berth.core.config.gates import resolve_gates
from berth.core.config.versions import resolve_version

# The kind, the gate without which the server drops the field, and the path of the field.
_NEWER_FIELDS: Final = (
    ("CSIDriver", "VolumeLimitScaling", ("spec", "preventPodSchedulingIfMissing")),
    ("StatefulSet", "MaxUnavailableStatefulSet", ("spec", "updateStrategy", "rollingUpdate", "maxUnavailable")),
)


@cache
def is_on(minor: str, gate: str) -> bool:
    """Return whether a feature gate is on in an API server of the version *minor* that has no flags."""
    row, _ = resolve_version(minor, None)
    gates, _ = resolve_gates(row, {})
    return gates.enabled(gate)


def as_of(minor: str, kind: str, obj: JsonObject) -> JsonObject:
    """Return *obj* without the fields that the version *minor* does not have."""
    for path in _lacking_fields(minor, kind):
        obj = _without(obj, path)
    return obj


@cache
def _lacking_fields(minor: str, kind: str) -> tuple[tuple[str, ...], ...]:
    return tuple(path for name, gate, path in _NEWER_FIELDS if name == kind and not is_on(minor, gate))


def _without(obj: JsonObject, path: tuple[str, ...]) -> JsonObject:
    name, *rest = path
    if name not in obj:
        return obj
    if not rest:
        return without(obj, name)
    inner = obj[name]
    return {**obj, name: _without(inner, tuple(rest))} if isinstance(inner, dict) else obj
