"""Helpers for decoded JSON objects. These are shared, so never change them in place.

`replaced` copies only the dicts along one path. `rfc3339` and its variants write all of Berth's RFC 3339 times.
"""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

import msgspec

JsonObject = dict[str, Any]

_WHOLE_SECONDS = len("1970-01-01T00:00:00")


def section(obj: Mapping[str, Any], name: str) -> JsonObject:
    """Return the object in the field *name*, or an empty one if the field is missing or null.

    Do not change the result.
    """
    return obj.get(name) or {}


def items(obj: Mapping[str, Any], name: str) -> list[Any]:
    """Return the list in the field *name*, or an empty one if the field is missing or null.

    Do not change the result.
    """
    return obj.get(name) or []


def replaced(obj: JsonObject, path: tuple[str, ...], value: Any) -> JsonObject:
    """Copy *obj* with *value* at *path*. Missing objects on the path are created."""
    name, *rest = path
    if not rest:
        return {**obj, name: value}
    return {**obj, name: replaced(section(obj, name), tuple(rest), value)}


def without(obj: JsonObject, *names: str) -> JsonObject:
    """Return a copy of *obj* without the given fields."""
    return {name: value for name, value in obj.items() if name not in names}


def without_nulls(value: Any) -> Any:
    """Copy a value without its null fields, as a typed decoder would see it."""
    if isinstance(value, dict):
        return {name: without_nulls(member) for name, member in value.items() if member is not None}
    if isinstance(value, list):
        return [without_nulls(member) for member in value]
    return value


def merge_patch(original: Any, patch: Any) -> Any:
    """Apply a JSON merge patch: objects are merged, null removes a field, and any other value replaces the old one."""
    if not isinstance(patch, dict):
        return patch
    result = dict(original) if isinstance(original, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merge_patch(result.get(name), value)
    return result


def rfc3339(moment: datetime) -> str:
    """Format a time as Kubernetes writes `Time`: in UTC, with whole seconds."""
    return _utc_text(moment)[:_WHOLE_SECONDS] + "Z"


def rfc3339_at(time_s: float) -> str:
    """Format seconds since 1970 like `rfc3339`."""
    return rfc3339(datetime.fromtimestamp(time_s, UTC))


def rfc3339_micro(moment: datetime) -> str:
    """Format a time as Kubernetes writes `MicroTime`: in UTC, with six decimals."""
    text = _utc_text(moment)
    return text if moment.microsecond else text[:_WHOLE_SECONDS] + ".000000Z"


def _utc_text(moment: datetime) -> str:
    """Return the time with six decimals, or with none at a whole second. msgspec is faster than `isoformat`."""
    text: str = msgspec.to_builtins(moment if moment.tzinfo is UTC else moment.astimezone(UTC))
    return text


def parse_time(text: str) -> datetime:
    """Parse a time as `rfc3339` or `rfc3339_micro` writes it.

    Raises:
        ValueError: the text is no RFC 3339 time.
    """
    return datetime.fromisoformat(text)


def with_condition(conditions: list[JsonObject], condition: JsonObject, now: str) -> list[JsonObject]:
    """Set one condition, by type, in a copy of the list.

    `lastTransitionTime` is *now* if the condition is new or its status changed. Otherwise it stays.

    Source: k8s pkg/api/v1/pod/util.go, `UpdatePodCondition`.
    """
    fresh = {**condition, "lastTransitionTime": now}
    for index, old in enumerate(conditions):
        if old.get("type") == condition["type"]:
            if old.get("status") == condition["status"] and "lastTransitionTime" in old:
                fresh["lastTransitionTime"] = old["lastTransitionTime"]
            return [*conditions[:index], fresh, *conditions[index + 1 :]]
    return [*conditions, fresh]
