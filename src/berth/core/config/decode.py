"""Decodes plain values into configuration structs. Decoding is strict and reports every error with its path.

The type hints of the structs are the schema. Unknown fields, wrong types and numbers out of range are errors. A field
that is null or has the wrong type gets its default, so that all other fields can still be checked.

Source: k8s apimachinery/pkg/runtime/serializer/json (strict decoding).
"""

from collections.abc import Collection
from functools import lru_cache
from typing import Any

import msgspec
from msgspec import UNSET, inspect

from berth.api.durations import Duration
from berth.api.yaml_scalars import LETTERS
from berth.core.config.field_errors import Fault, FaultKind, closest, invalid
from berth.core.config.types import PluginSet


class StrictDecoder:
    """Decodes values and collects their errors.

    Args:
        extension_points: the allowed keys of a profile's ``plugins``. They depend on the version.
        unknown_fields: the fields of structs that the version lacks.
    """

    def __init__(self, extension_points: Collection[str] = (), unknown_fields: Collection[str] = ()) -> None:
        self.faults: list[Fault] = []
        self._extension_points = extension_points
        self._unknown_fields = unknown_fields

    def decode[T: msgspec.Struct](self, value: Any, cls: type[T]) -> T:
        """Decode *value* as *cls*, whose fields must all have defaults. None counts as an empty object."""
        result = self._decode(value, _type_of(cls), "")
        return result if isinstance(result, cls) else cls()

    def _decode(self, value: Any, kind: inspect.Type, path: str) -> Any:
        """Decode *value* as the type *kind*. If it has another type, note an error and return UNSET."""
        if isinstance(kind, inspect.UnionType):
            kind = next(member for member in kind.types if not isinstance(member, inspect.NoneType))
        try:
            if isinstance(kind, inspect.StructType) and kind.cls is not Duration:
                return self._struct({} if value is None else value, kind, path)
            if isinstance(kind, inspect.VarTupleType):
                return self._list(value, kind.item_type, path)
            if isinstance(kind, inspect.DictType):
                return self._map(value, kind.value_type, path)
            return scalar(value, kind)
        except ValueError as error:
            self.faults.append(invalid(path, value, str(error)))
            return UNSET

    def _struct(self, value: Any, kind: inspect.StructType, path: str) -> Any:
        expect(isinstance(value, dict), "be an object")
        known = {each.encode_name: each.type for each in kind.fields if each.encode_name not in self._unknown_fields}
        members = self._members(value, known, path)
        return kind.cls(**{each.name: members[each.encode_name] for each in kind.fields if each.encode_name in members})

    def _map(self, value: Any, item: inspect.Type, path: str) -> dict[str, Any]:
        expect(isinstance(value, dict), "be an object")
        given = {key: member for key, member in value.items() if member is not None}
        is_plugins = isinstance(item, inspect.StructType) and item.cls is PluginSet
        return self._members(given, dict.fromkeys(self._extension_points if is_plugins else given, item), path)

    def _members(self, value: dict[str, Any], known: dict[str, inspect.Type], path: str) -> dict[str, Any]:
        members = {}
        for key, item in value.items():
            here = f"{path}.{key}" if path else key
            if key not in known:
                meant = closest(here.rpartition(".")[2], known.keys() - value.keys())
                self.faults.append(Fault(here, FaultKind.STRICT, detail=f'unknown field "{here}"', meant=meant))
            elif item is not None and (member := self._decode(item, known[key], here)) is not UNSET:
                members[key] = member
        return members

    def _list(self, value: Any, item: inspect.Type, path: str) -> tuple[Any, ...]:
        expect(isinstance(value, list), "be a list")
        # A placeholder for each invalid member keeps the indices of the others.
        placeholder = item.cls() if isinstance(item, inspect.StructType) else ""
        members = (self._decode(member, item, f"{path}[{index}]") for index, member in enumerate(value))
        return tuple(placeholder if member is UNSET else member for member in members)


@lru_cache(maxsize=32)  # bounded, because each reload of a plugin brings a new class
def _type_of(cls: type[msgspec.Struct]) -> inspect.Type:
    return inspect.type_info(cls)


def scalar(value: Any, kind: inspect.Type) -> Any:
    match kind:
        case inspect.StructType():
            expect(isinstance(value, str), 'be a duration in quotes, such as "1m30s"')
            return Duration.parse(value)
        case inspect.IntType():
            expect(type(value) is int, "be a whole number")
            if kind.ge is not None and kind.le is not None:
                expect(kind.ge <= value <= kind.le, f"fit in an {'int32' if kind.le < 2**31 else 'int64'}")
        case inspect.FloatType():
            expect(type(value) in (int, float), "be a number")
            if kind.ge is not None and kind.le is not None:
                expect(kind.ge <= value <= kind.le, "fit in a float32")
        case inspect.BoolType():
            value = LETTERS.get(value, value) if isinstance(value, str) else value
            expect(isinstance(value, bool), "be true or false")
        case _:
            expect(isinstance(value, str) or isinstance(kind, inspect.AnyType), "be a string")
    return value


def expect(holds: bool, rule: str) -> None:
    if not holds:
        raise ValueError(f"must {rule}")
