"""Renames snake-case keys, such as ``topology_key``, to their names in JSON. Decoding would drop them silently.

The API types decide which keys are field names. So the keys of labels, selectors, resources and other maps never
change, and neither does anything below a field that Berth does not decode.
"""

from collections.abc import Mapping
from functools import cache
from types import UnionType
from typing import Any, Union, get_args, get_origin

import msgspec
from msgspec.structs import FieldInfo


def with_json_names(value: Any, expected: Any) -> Any:
    """Return *value* with the JSON names of the type *expected*, at any depth. The argument is not modified."""
    origin = get_origin(expected)
    if origin in (UnionType, Union):
        for option in get_args(expected):
            value = with_json_names(value, option)
        return value
    if origin in (tuple, list) and isinstance(value, tuple | list):
        return [with_json_names(item, get_args(expected)[0]) for item in value]
    if not isinstance(value, Mapping):
        return value
    if origin is dict:
        return {key: with_json_names(item, get_args(expected)[1]) for key, item in value.items()}
    is_struct = isinstance(expected, type) and issubclass(expected, msgspec.Struct)
    return _renamed(value, _fields_by_name(expected)) if is_struct else value


def _renamed(given: Mapping[str, Any], fields: Mapping[str, FieldInfo]) -> dict[str, Any]:
    renamed = {}
    for key, value in given.items():
        field = fields.get(key)
        if field is None:
            renamed[key] = value
        elif key == field.encode_name:
            renamed[key] = with_json_names(value, field.type)
        else:
            converted = with_json_names(value, field.type)
            # Decoding ignores a snake-case key. Renaming it must not overwrite a value, or make the object invalid.
            if field.encode_name not in given and _is_valid(converted, field.type):
                renamed[field.encode_name] = converted
            else:
                renamed[key] = value
    return renamed


@cache
def _fields_by_name(struct: type[msgspec.Struct]) -> dict[str, FieldInfo]:
    return {name: field for field in msgspec.structs.fields(struct) for name in (field.name, field.encode_name)}


def _is_valid(value: Any, expected: Any) -> bool:
    try:
        msgspec.json.decode(msgspec.json.encode(value), type=expected)
    except msgspec.ValidationError, TypeError:
        return False
    return True
