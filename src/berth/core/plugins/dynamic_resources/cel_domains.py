"""A rewrite of a compiled selector, after which a domain that the device lacks reads as an empty map.

In Kubernetes, ``device.attributes`` and ``device.capacity`` find an empty map for every unknown domain. Yet ``in``,
``size`` and loops see only the real domains. The evaluator has no such maps, so each lookup of a domain gets a default.

Source: k8s dynamic-resource-allocation/cel/compile.go, ``mapper``.
"""

from collections.abc import Generator, Mapping, Sequence
from typing import Final, NamedTuple, TypeVar

from berth.core.plugins.dynamic_resources.cel_tree import (
    CALL,
    LIST,
    LITERAL,
    LOOP,
    MAP,
    NAME,
    SELECT,
    Field,
    fields_of,
    joined,
    split,
)

_TREE: Final = 4  # the field of a ``CheckedExpr``
_TEXT: Final = 6  # the field of a literal
_IS_TEST: Final = b"\x18\x01"  # marks a selection as ``has()``
_EMPTY_MAP: Final = joined([(MAP, b"")])

_LOOKUPS: Final = frozenset({"_[_]", "_[?_]", "_?._"})
_TAKE_AN_ITEM: Final = frozenset({"first", "last"})
_PASS_ON: Final = frozenset(
    {"_?_:_", "_+_", "dyn", "or", "orValue", "value", "optional.of", "optional.ofNonZeroValue"}
    | {"distinct", "reverse", "slice", "@sortByAssociatedKeys"}
)
_GIVE_OPTIONAL: Final = frozenset({"_[?_]", "_?._", "first", "last", "optional.of", "optional.ofNonZeroValue"})
_GIVE_PLAIN: Final = frozenset({"orValue", "value"})


class _Shape(NamedTuple):
    """Where a value has maps by domain.

    Attributes:
        depth: 0 if it is such a map, 1 if its items or fields are, and so on. Negative if it has none.
        is_optional: the value is wrapped, so a lookup in it gives an optional value too.
    """

    depth: int = -1
    is_optional: bool = False


_OTHER: Final = _Shape()
_DEVICE: Final = _Shape(1)
_Names = Mapping[str, _Shape]
_Result = TypeVar("_Result")
_Steps = Generator[None, None, _Result]


def with_default_domains(serialized: bytes) -> _Steps[bytes]:
    """Rewrite a ``CheckedExpr`` in a protobuf ``Any``. Yields at each use of the device, as there may be hundreds."""
    kind, (number, checked) = fields_of(serialized)
    fields, scalars = split(checked)
    yield from _rewrite_fields(fields, (_TREE,), {"device": _DEVICE, ".device": _DEVICE})
    return joined([kind, (number, joined(fields, scalars))])


def _rewritten(term: bytes, names: _Names) -> _Steps[tuple[bytes, _Shape]]:
    if not any(name.encode() in term for name, shape in names.items() if shape.depth >= 0):
        return term, _OTHER
    ((kind, body),), identity = split(term)
    fields, scalars = split(body)
    if kind == NAME:
        yield None
        return term, names.get(fields[0][1].decode(), _OTHER)
    if kind == SELECT:
        (operand,) = yield from _rewrite_fields(fields, (1,), names)
        is_test = scalars == _IS_TEST
        shape = _OTHER if is_test else operand._replace(depth=operand.depth - 1)
        if operand.depth == 0:
            key = joined([(LITERAL, joined([(_TEXT, fields[1][1])]))])
            found = _lookup(fields[0][1], key, shape.is_optional or is_test)
            return _method(found, "hasValue") if is_test else found, shape
    elif kind == CALL:
        function = dict(fields)[2].decode()
        shapes = yield from _rewrite_fields(fields, (1, 3), names)
        shape = _result_of(function, shapes)
        if function in _LOOKUPS and shapes[0].depth == 0:
            return _lookup(fields[1][1], fields[2][1], shape.is_optional), shape
    elif kind == LIST:
        shape = _holding((yield from _rewrite_fields(fields, (1,), names)))
    elif kind == MAP:
        shape = _holding((yield from _rewrite_entries(fields, names)))
    elif kind == LOOP:
        shape = yield from _rewrite_loop(fields, names)
    else:
        return term, _OTHER
    return joined([(kind, joined(fields, scalars))], identity), shape


def _rewrite_fields(fields: list[Field], numbers: Sequence[int], names: _Names) -> _Steps[list[_Shape]]:
    """Rewrite the expressions in the fields with these *numbers*, in place, and return their shapes."""
    shapes = []
    for at, (number, value) in enumerate(fields):
        if number in numbers:
            term, shape = yield from _rewritten(value, names)
            fields[at] = number, term
            shapes.append(shape)
    return shapes


def _rewrite_entries(entries: list[Field], names: _Names) -> _Steps[list[_Shape]]:
    shapes = []
    for at, (number, entry) in enumerate(entries):
        fields, scalars = split(entry)
        shapes += yield from _rewrite_fields(fields, (3, 4), names)
        entries[at] = number, joined(fields, scalars)
    return shapes


def _rewrite_loop(fields: list[Field], names: _Names) -> _Steps[_Shape]:
    """Rewrite an expanded macro. `cel.bind` is one whose accumulator is the bound name."""
    named = dict(fields)
    variable = named[1].decode()
    accumulator = named[3].decode()
    over, first = yield from _rewrite_fields(fields, (2, 4), names)
    inside = {**names, variable: _Shape(over.depth - 1), accumulator: first}
    _, step = yield from _rewrite_fields(fields, (5, 6), inside)
    (result,) = yield from _rewrite_fields(fields, (7,), {**names, accumulator: max(first, step)})
    return result


def _holding(items: Sequence[_Shape]) -> _Shape:
    depth = max(items, default=_OTHER).depth
    return _Shape(depth + 1) if depth >= 0 else _OTHER


def _result_of(function: str, arguments: Sequence[_Shape]) -> _Shape:
    if function in _LOOKUPS or function in _TAKE_AN_ITEM:
        shape = arguments[0]._replace(depth=arguments[0].depth - 1)
    elif function in _PASS_ON:
        shape = max(arguments)
    else:
        return _OTHER
    is_optional = function in _GIVE_OPTIONAL or (shape.is_optional and function not in _GIVE_PLAIN)
    return _Shape(shape.depth, is_optional)


def _lookup(domains: bytes, key: bytes, is_optional: bool) -> bytes:
    found = _function("_[?_]", domains, key)
    if is_optional:
        return _method(found, "or", _function("optional.of", _EMPTY_MAP))
    return _method(found, "orValue", _EMPTY_MAP)


def _function(name: str, *arguments: bytes) -> bytes:
    return joined([(CALL, joined([(2, name.encode()), *((3, each) for each in arguments)]))])


def _method(receiver: bytes, name: str, *arguments: bytes) -> bytes:
    return joined([(CALL, joined([(1, receiver), (2, name.encode()), *((3, each) for each in arguments)]))])
