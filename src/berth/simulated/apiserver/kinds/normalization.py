"""Normalizes incoming objects, as decoding into kube-apiserver's Go types would.

Unknown fields are dropped and reported. Values of a wrong type are rejected. Quantities and times become canonical.
Fields that Go always writes are added. Parts that are unchanged from the old object are not checked again.

All writes pass through here, so later code can rely on the types.

Source: k8s apimachinery/pkg/runtime/serializer/json/json.go and sigs.k8s.io/json.
"""

import re
from collections.abc import Callable
from datetime import UTC, datetime
from operator import is_
from typing import Any, Final

from berth.api.json_objects import JsonObject, parse_time, rfc3339, rfc3339_micro, without
from berth.api.quantity import QuantityError
from berth.core.config.releases import DEFAULT_MINOR
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.fields import Field, Letter, Message, message_of
from berth.simulated.apiserver.kinds.quantities import shown
from berth.simulated.apiserver.kinds.served_resources import ServedResource

_TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ")
_MICRO_TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d\d:\d\d)")
_MICRO_LAYOUT: Final = "2006-01-02T15:04:05.000000Z07:00"
_QUANTITY_RULE: Final = "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
_INT64: Final = range(-(2**63), 2**63)
_JSON_NAMES: Final = {str: "string", bool: "bool", int: "number", float: "number", dict: "object", list: "array"}
_GO_NAMES: Final = {
    Letter.TEXT: "string",
    Letter.BOOL: "bool",
    Letter.INT: "int32",
    Letter.LONG: "int64",
    Letter.DOUBLE: "float64",
    Letter.BYTES: "[]uint8",
}
# A StatefulSet embeds whole claims. Their type is valid in JSON, but protobuf's messages have no fields for it.
_EMBEDDED_TYPE: Final = {("core.PersistentVolumeClaim", "apiVersion"), ("core.PersistentVolumeClaim", "kind")}
_ZERO: Final[dict[str, Any]] = {
    Letter.TEXT: "",
    Letter.BOOL: False,
    Letter.INT: 0,
    Letter.LONG: 0,
    Letter.QUANTITY: "0",
    Letter.INT_OR_TEXT: 0,
}


class MismatchError(Exception):
    """A value has the wrong type. The message is worded as by Go's decoder, so it does not show the value."""

    place = ""
    value: Any = None


def conformed(resource: ServedResource, obj: JsonObject, old: JsonObject | None = None) -> tuple[JsonObject, list[str]]:
    """Normalize an object.

    Args:
        resource: the kind.
        obj: the object, without `kind` and `apiVersion`, as *resource* shows it; not changed.
        old: the stored object in the version of *resource*, if there is one.

    Returns:
        The object, and the paths of dropped fields. Unchanged parts are shared with *obj*.

    Raises:
        StatusError: 400 if a value is not of its field's type.
    """
    known = message_of(resource) or _METADATA_ONLY
    unknown: list[str] = []
    try:
        result = _message(known, obj, old, "", unknown)
    except MismatchError as error:
        text = f'{resource.kind} in version "{resource.version}" cannot be handled as a {resource.kind}: {error}'
        raise errors.bad_request(text) from error
    return result, unknown


def without_empty_fields(known: Message, obj: JsonObject) -> JsonObject:
    """Drop the fields of a normalized object that Go cannot tell from absent ones, such as `schedulerName: ""`."""
    result: JsonObject = {}
    for name, value in obj.items():
        if value and type(value) is str:
            result[name] = value
            continue
        field = known.fields[name]
        if value and field.is_message and not field.mapped:
            inner = field.message
            if field.repeated:
                result[name] = [without_empty_fields(inner, each) for each in value]
            else:
                result[name] = without_empty_fields(inner, value)
        elif value or field.always or field.pointer or (field.is_message and not (field.repeated or field.mapped)):
            result[name] = value
    return result


def zero(kind: Message) -> JsonObject:
    """Build the value that Go gives to an empty struct. It has only the fields that Go always writes."""
    return {field.name: _zero_of(field) for field in kind.always}


def _zero_of(field: Field) -> Any:
    if field.repeated or field.mapped or field.pointer:
        return None
    return zero(field.message) if field.is_message else _ZERO.get(field.kind)


def _message(known: Message, obj: JsonObject, old: object, place: str, unknown: list[str]) -> JsonObject:
    if obj is old:
        return obj
    before = old if isinstance(old, dict) else {}
    changed: JsonObject = {field.name: _zero_of(field) for field in known.always if field.name not in obj}
    dropped: list[str] = []
    for name, value in obj.items():
        if type(value) is str and name in known.texts:
            continue
        field = known.fields.get(name)
        if field is None:
            if known is not _METADATA_ONLY:
                dropped.append(name)
                if (known.name, name) not in _EMBEDDED_TYPE:
                    unknown.append(f"{place}{name}")
        elif value is None:
            if not field.always:
                dropped.append(name)
        elif (new := _value(known, field, value, before.get(name), f"{place}{name}", unknown)) is not value:
            changed[name] = new
    return {**without(obj, *dropped), **changed} if changed or dropped else obj


def _value(known: Message, field: Field, value: Any, old: Any, place: str, unknown: list[str]) -> Any:
    if value is old:
        return value
    if field.repeated:
        return _list(known, field, value, old, place, unknown)
    if field.mapped:
        return _map(known, field, value, old, place, unknown)
    return _single(known, field, value, old, place, unknown)


def _list(known: Message, field: Field, value: Any, old: Any, place: str, unknown: list[str]) -> Any:
    if not isinstance(value, list):
        raise _mismatch(known, field, value, place)
    before = old if isinstance(old, list) else []
    result = []
    for index, member in enumerate(value):
        kept = before[index] if index < len(before) else None
        result.append(_single(known, field, member, kept, f"{place}[{index}]", unknown))
    return value if all(map(is_, result, value, strict=True)) else result


def _map(known: Message, field: Field, value: Any, old: Any, place: str, unknown: list[str]) -> Any:
    if not isinstance(value, dict):
        raise _mismatch(known, field, value, place)
    before = old if isinstance(old, dict) else {}
    changed = {}
    for name, member in value.items():
        if type(member) is str and field.kind == Letter.TEXT:
            continue
        new = _single(known, field, member, before.get(name), f"{place}.{name}", unknown)
        if new is not member:
            changed[name] = new
    return {**value, **changed} if changed else value


def _single(known: Message, field: Field, value: Any, old: Any, place: str, unknown: list[str]) -> Any:
    kind = field.kind
    if len(kind) > 1:
        if not isinstance(value, dict):
            raise _mismatch(known, field, value, place)
        return _message(field.message, value, old, f"{place}.", unknown)
    check = _CHECKS.get(kind)
    if check is not None:
        try:
            return check(value)
        except MismatchError as error:
            error.place = place
            error.value = value
            raise
    if type(value) not in _ALLOWED[kind] or (type(value) is int and value not in _INT64):
        raise _mismatch(known, field, value, place)
    return value


def _quantity(value: Any) -> Any:
    if isinstance(value, bool | list | dict):
        raise MismatchError(_QUANTITY_RULE)
    try:
        return shown(value)
    except QuantityError as error:
        raise MismatchError(_QUANTITY_RULE) from error


def _time(value: Any) -> str:
    if isinstance(value, str) and _TIME.fullmatch(value):
        return value
    return rfc3339(_moment(value, "2006-01-02T15:04:05Z07:00"))


def _micro_time(value: Any) -> str:
    if isinstance(value, str) and _MICRO_TIME.fullmatch(value):
        return value if value.endswith("Z") else rfc3339_micro(_moment(value, _MICRO_LAYOUT))
    # Six decimals are required, unlike in other times.
    raise _bad_time(value, _MICRO_LAYOUT)


def _moment(value: Any, layout: str) -> datetime:
    try:
        moment = parse_time(value)
        if moment.tzinfo is not None:
            return moment.astimezone(UTC)
    except (TypeError, ValueError, OverflowError) as error:
        raise _bad_time(value, layout) from error
    raise _bad_time(value, layout)


def _bad_time(value: Any, layout: str) -> MismatchError:
    return MismatchError(f'parsing time "{value}" as "{layout}": cannot parse it')


_CHECKS: Final[dict[str, Callable[[Any], Any]]] = {
    Letter.QUANTITY: _quantity,
    Letter.TIME: _time,
    Letter.MICRO_TIME: _micro_time,
    Letter.RAW: lambda value: value,
}
_ALLOWED: Final[dict[str, tuple[type, ...]]] = {
    Letter.TEXT: (str,),
    Letter.BOOL: (bool,),
    Letter.INT: (int,),
    Letter.LONG: (int,),
    Letter.DOUBLE: (int, float),
    Letter.BYTES: (str,),
    Letter.DURATION: (str,),
    Letter.INT_OR_TEXT: (int, str),
}


def _mismatch(known: Message, field: Field, value: Any, place: str) -> MismatchError:
    path = re.sub(r"\[\d+\]", "", place)
    struct = known.name.rpartition(".")[2]
    got = _JSON_NAMES.get(type(value), "value")
    wanted = _go_type(field)
    error = MismatchError(f"json: cannot unmarshal {got} into Go struct field {struct}.{path} of type {wanted}")
    error.place = place
    error.value = value
    return error


def _go_type(field: Field) -> str:
    if field.is_message:
        package, _, name = field.kind.rpartition(".")
        version = package.partition(".")[2] or "v1"
        base = f"{version}.{name}"
    else:
        base = _GO_NAMES.get(field.kind, "string")
    return f"[]{base}" if field.repeated else f"map[string]{base}" if field.mapped else base


_METADATA_ONLY: Final = Message(
    "custom",
    {"metadata": Field("metadata", 1, "meta.ObjectMeta", False, False, False, False, None, DEFAULT_MINOR)},
    {},
    {},
)
