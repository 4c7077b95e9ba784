"""Converts events between `v1` and `events.k8s.io/v1`, and validates them.

Events are stored as `v1`. The newer API serves the same objects with other field names.

Source: k8s pkg/apis/events/v1/conversion.go.
"""

from typing import Final

from berth.api.json_objects import JsonObject, section
from berth.simulated.apiserver.kinds.errors import FieldError, invalid_value, required
from berth.simulated.apiserver.kinds.fields import message
from berth.simulated.apiserver.kinds.normalization import zero
from berth.simulated.apiserver.kinds.rules import qualified_name_faults

_MAX_WORD: Final = 128  # kube-apiserver's limit for an event's action, reason and reporting instance
_MAX_NOTE: Final = 1024  # kube-apiserver's limit
_MIN_SERIES: Final = 2  # the least count of a series: a single event has none
# Field names in `v1` and in `events.k8s.io/v1`.
_RENAMED = (
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("source", "deprecatedSource"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
    ("reportingComponent", "reportingController"),
)
_TO_NEW = dict(_RENAMED)
_TO_CORE = {new: core for core, new in _RENAMED}


def from_core(event: JsonObject) -> JsonObject:
    """Convert from `v1` to `events.k8s.io/v1`."""
    return {
        _TO_NEW.get(name, name): value
        for name, value in event.items()
        if value or name not in ("reportingComponent", "reportingInstance")
    }


def to_core(event: JsonObject) -> JsonObject:
    """Convert from `events.k8s.io/v1` to `v1`."""
    return {**zero(message("core.Event")), **{_TO_CORE.get(name, name): value for name, value in event.items()}}


def event_faults(event: JsonObject, *, strict: bool) -> list[FieldError]:
    """Validate an event.

    Args:
        event: in its stored form.
        strict: True for `events.k8s.io/v1`, which requires more fields.

    Source: k8s pkg/apis/core/validation/events.go, `ValidateEventCreate`.
    """
    namespace = event["metadata"].get("namespace", "")
    regarding = section(event, "involvedObject").get("namespace", "")
    allowed = {"default", "kube-system"} if event["eventTime"] else {"default"}
    mismatch = regarding != namespace and not event["eventTime"] if regarding else namespace not in allowed
    detail = "does not match event.namespace"
    faults = [invalid_value("involvedObject.namespace", regarding, detail)] if mismatch else []
    if event["eventTime"]:
        faults += _new_style_faults(event, strict=strict)
    elif strict:
        faults.append(required("eventTime"))
    if strict and event.get("type") not in ("Normal", "Warning"):
        faults.append(invalid_value("type", "", f"has invalid value: {event.get('type', '')}"))
    return faults


def _new_style_faults(event: JsonObject, *, strict: bool) -> list[FieldError]:
    controller_name = "reportingController" if strict else "reportingComponent"
    controller = event["reportingComponent"]
    faults = [] if controller else [required(controller_name)]
    faults += [invalid_value(controller_name, controller, text) for text in qualified_name_faults(controller)]
    for name in ("reportingInstance", "action", "reason"):
        if not event.get(name):
            faults.append(required(name))
        elif len(event[name]) > _MAX_WORD:
            faults.append(invalid_value(name, "", f"can have at most {_MAX_WORD} characters"))
    if len(event.get("message", "").encode()) > _MAX_NOTE:
        faults.append(invalid_value("message", "", f"can have at most {_MAX_NOTE} characters"))
    if (series := event.get("series")) is not None and series.get("count", 0) < _MIN_SERIES:
        faults.append(invalid_value("series.count", "", "should be at least 2"))
    return faults
