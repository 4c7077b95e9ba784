"""A rewrite of a parsed selector, after which the evaluator gives Kubernetes' result.

- In Kubernetes, ``device.attributes`` and ``device.capacity`` find an empty map for every unknown domain. Yet ``in``,
  ``size`` and loops see only the real domains. The evaluator has no such maps, so each lookup gets a default.
- The calls that the evaluator lacks are replaced by those of `cel_calls`.
- A version is bytes at run time, so ``size(version)`` would succeed. Such calls get a guard. Any attribute may be a
  version, but few are, and guards take time. So the rewrite can leave out the guards of attributes, and lists those
  attributes instead. Only a device that has a version among them needs the rewrite with all guards.

Source: k8s dynamic-resource-allocation/cel/compile.go, ``mapper``.
"""

import re
from collections.abc import Generator, Mapping, Sequence
from typing import Final, NamedTuple

from berth.core.plugins.dynamic_resources import cel_calls
from berth.core.plugins.dynamic_resources.cel_calls import function_call, method_call
from berth.core.plugins.dynamic_resources.cel_library import FUNCTIONS, MAPS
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
    literal_text,
    split,
)
from berth.core.plugins.dynamic_resources.cel_values import FORMAT, QUANTITY, TAGS, VERSION

_ANY_ATTRIBUTE: Final = "*"

_TREE: Final = 2  # the field of a ``ParsedExpr``
_TEXT: Final = 6  # the field of a literal
_IS_TEST: Final = b"\x18\x01"  # marks a selection as ``has()``
_EMPTY_MAP: Final = joined([(MAP, b"")])
_NAMESPACES: Final = {joined([(1, name.encode())]): name for name in ("optional", "format")}

_LOOKUPS: Final = frozenset({"_[_]", "_[?_]", "_?._"})
_TAKE_AN_ITEM: Final = frozenset({"first", "last"})
_PASS_ON: Final = frozenset(
    {"_?_:_", "_+_", "dyn", "or", "orValue", "value", "optional.of", "optional.ofNonZeroValue", "flatten"}
    | {"distinct", "reverse", "slice", "@sortByAssociatedKeys", "optional.unwrap", "unwrapOpt"}
)
_GIVE_OPTIONAL: Final = frozenset({"_[?_]", "_?._", "first", "last", "optional.of", "optional.ofNonZeroValue"})
_GIVE_PLAIN: Final = frozenset({"orValue", "value", "optional.unwrap", "unwrapOpt"})
_MAKERS: Final = {each.name: each.gives for each in FUNCTIONS if each.gives in TAGS} | {"format.named": FORMAT}
_CALLED: Final = {name.rpartition(".")[2].encode() for name in (*_MAKERS, *cel_calls.LACKING)}
# In a tree, the name of a function follows the number of its field and its length.
_MAY_HAVE_CALL: Final = re.compile(rb"\x12.(?:\.|cel\.)?(?:" + b"|".join(sorted(_CALLED)) + b")", re.DOTALL)

# The origins of a map by domain, or of a domain's map. A lookup turns them into the origin of one value.
_ATTRIBUTES: Final = "device.attributes"
_CAPACITY: Final = "device.capacity"
_MAPS: Final = frozenset({_ATTRIBUTES, _CAPACITY})


class _Shape(NamedTuple):
    """Where a value has maps by domain, and values of Kubernetes' types.

    Attributes:
        depth: 0 if it is a map by domain, 1 if its items or fields are, and so on. Negative if it has none.
        is_optional: the value is wrapped, so a lookup in it gives an optional value too.
        origins: what the value may be or contain: one of `_MAPS`, a type of `TAGS`, or an attribute by its name.
    """

    depth: int = -1
    is_optional: bool = False
    origins: frozenset[str] = frozenset()


_OTHER: Final = _Shape()
_DEVICE: Final = _Shape(1, origins=_MAPS)
_Names = Mapping[bytes, _Shape]  # only those whose shape is not `_OTHER`
type _Steps[Result] = Generator[None, None, Result]


class Rewrite:
    """The rewrite of one selector. The attributes are complete once `steps` has ended.

    Attributes:
        maps: the names of the `MAPS` that the selector may read.
    """

    def __init__(self, *, guards_attributes: bool) -> None:
        self.maps: set[str] = set()
        self._guards_attributes = guards_attributes
        self._unguarded: set[str] = set()

    def lacks_guard_for(self, attributes: frozenset[str]) -> bool:
        """Return whether the result may be wrong if these *attributes*, named without their domains, are versions."""
        return bool(attributes) and (_ANY_ATTRIBUTE in self._unguarded or not self._unguarded.isdisjoint(attributes))

    def steps(self, serialized: bytes) -> _Steps[bytes]:
        """Rewrite a ``ParsedExpr`` in a protobuf ``Any``. Yields at each use of the device: there may be hundreds."""
        kind, (number, parsed) = fields_of(serialized)
        tree = dict(fields_of(parsed))[_TREE]
        tree, _ = yield from self._term(tree, {b"device": _DEVICE, b".device": _DEVICE})
        return joined([kind, (number, joined([(_TREE, tree)]))])

    def _term(self, term: bytes, names: _Names) -> _Steps[tuple[bytes, _Shape]]:
        if not (any(map(term.__contains__, names)) or _MAY_HAVE_CALL.search(term)):
            return term, _OTHER
        ((kind, body),), identity = split(term)
        fields, scalars = split(body)
        replaced = None
        if kind == NAME:
            shape = names.get(fields[0][1], _OTHER)
            if shape is _DEVICE:
                self.maps.update(MAPS)
            return term, shape
        if kind == SELECT:
            replaced, shape = yield from self._select(fields, names, is_test=scalars == _IS_TEST)
        elif kind == CALL:
            replaced, shape = yield from self._call(fields, names)
        elif kind == LIST:
            shape = _holding((yield from self._fields(fields, (1,), names)))
        elif kind == MAP:
            shape = _holding((yield from self._entries(fields, names)))
        elif kind == LOOP:
            shape = yield from self._loop(fields, names)
        else:
            return term, _OTHER
        return replaced or joined([(kind, joined(fields, scalars))], identity), shape

    def _fields(self, fields: list[Field], numbers: Sequence[int], names: _Names) -> _Steps[list[_Shape]]:
        """Rewrite the expressions in the fields with these *numbers*, in place, and return their shapes."""
        shapes = []
        for at, (number, value) in enumerate(fields):
            if number in numbers:
                term, shape = yield from self._term(value, names)
                fields[at] = number, term
                shapes.append(shape)
        return shapes

    def _entries(self, entries: list[Field], names: _Names) -> _Steps[list[_Shape]]:
        shapes = []
        for at, (number, entry) in enumerate(entries):
            fields, scalars = split(entry)
            shapes += yield from self._fields(fields, (3, 4), names)
            entries[at] = number, joined(fields, scalars)
        return shapes

    def _select(self, fields: list[Field], names: _Names, *, is_test: bool) -> _Steps[tuple[bytes | None, _Shape]]:
        (_, operand_term), (_, name) = fields
        field = name.decode()
        if operand_term.endswith(b"device") and names.get(_variable(operand_term)) is _DEVICE:
            yield None
            if field not in MAPS:
                return None, _OTHER
            self.maps.add(field)
            return None, _OTHER if is_test else _Shape(0, origins=frozenset({f"device.{field}"}))
        (operand,) = yield from self._fields(fields, (1,), names)
        shape = _OTHER if is_test else _item_of(operand, field)
        if operand.depth != 0:
            return None, shape
        key = joined([(LITERAL, joined([(_TEXT, name)]))])
        found = _lookup(fields[0][1], key, shape.is_optional or is_test)
        return method_call(found, "hasValue") if is_test else found, shape

    def _call(self, fields: list[Field], names: _Names) -> _Steps[tuple[bytes | None, _Shape]]:
        shapes = yield from self._fields(fields, (1, 3), names)
        places = [at for at, (number, _) in enumerate(fields) if number != 2]  # noqa: PLR2004 - the function's name
        function = dict(fields)[2].decode().lstrip(".")
        if fields[0][0] == 1 and (namespace := _namespace(fields[0][1], function)):
            function = f"{namespace}.{function}"
            del places[0], shapes[0]
        arguments = [fields[at][1] for at in places]
        shape = _result_of(function, shapes, arguments)
        if function in _LOOKUPS and shapes[0].depth == 0:
            return _lookup(arguments[0], arguments[1], shape.is_optional), shape
        for index in self._to_guard(function, shapes, arguments):
            if guarded := cel_calls.guarded_call(function, arguments):
                return guarded, shape
            arguments[index] = cel_calls.guarded_argument(function, arguments[index])
            fields[places[index]] = fields[places[index]][0], arguments[index]
        return cel_calls.replacement(function, arguments), shape

    def _to_guard(self, function: str, shapes: Sequence[_Shape], arguments: Sequence[bytes]) -> list[int]:
        """Return the indexes of the arguments that get a guard, and record the attributes that get none."""
        origins = [each.origins - _MAPS for each in shapes] if function in cel_calls.GUARDED else []
        if function == "_==_":  # it fails only if the left side has one of Kubernetes' types, and the right another
            kinds = {each if each in TAGS else VERSION for each in origins[0]}
            origins = [] if len(kinds) == 1 and origins[1] == kinds else origins[:1]
        elif function == "@in" and shapes[0].origins and _is_list_of_literals(arguments[1]):
            origins = [shapes[0].origins - _MAPS - {QUANTITY}]  # Kubernetes hashes the value, and fails for a version
        elif function == "@sortByAssociatedKeys":
            origins[0] = frozenset()
        if self._guards_attributes:
            return [index for index, each in enumerate(origins) if each]
        self._unguarded.update(*origins)
        return [index for index, each in enumerate(origins) if not each.isdisjoint(TAGS)]

    def _loop(self, fields: list[Field], names: _Names) -> _Steps[_Shape]:
        """Rewrite an expanded macro. `cel.bind` is one whose accumulator is the bound name."""
        named = dict(fields)
        accumulator = named[3]
        over, first = yield from self._fields(fields, (2, 4), names)
        if named.get(8):
            variables = {named[1]: _OTHER, named[8]: _item_of(over, None)}
        elif over.depth <= 0 and over.origins <= _MAPS:  # the loop gets the keys of a map
            variables = {named[1]: _OTHER}
        else:
            variables = {named[1]: _item_of(over, None)}
        _, step = yield from self._fields(fields, (5, 6), _scope(names, {**variables, accumulator: first}))
        (result,) = yield from self._fields(fields, (7,), _scope(names, {accumulator: _either((first, step))}))
        return result


def _scope(names: _Names, variables: _Names) -> _Names:
    return {name: shape for name, shape in {**names, **variables}.items() if shape.origins}


def _variable(term: bytes) -> bytes:
    """Return the name that a term consists of, or nothing."""
    ((kind, body),) = fields_of(term)
    return fields_of(body)[0][1] if kind == NAME else b""


def _namespace(receiver: bytes, function: str) -> str:
    """Return the namespace of a call such as ``optional.of(x)``, which the parser takes for a method."""
    for encoded, name in _NAMESPACES.items():
        if receiver.endswith(encoded) and (f"{name}.{function}" in _PASS_ON or f"{name}.{function}" in _MAKERS):
            return name
    return ""


def _is_list_of_literals(term: bytes) -> bool:
    ((kind, body),) = fields_of(term)
    items = fields_of(body) if kind == LIST else []
    return bool(items) and all(number == 1 and fields_of(item)[0][0] == LITERAL for number, item in items)


def _either(shapes: Sequence[_Shape]) -> _Shape:
    depth, is_optional = max(each[:2] for each in shapes)
    return _Shape(depth, is_optional, frozenset().union(*[each.origins for each in shapes]))


def _item_of(shape: _Shape, key: str | None) -> _Shape:
    if not shape.origins:
        return _OTHER
    if shape.depth >= 0:
        return _Shape(shape.depth - 1, shape.is_optional, shape.origins)
    return _Shape(-1, shape.is_optional, _picked(shape.origins, key))


def _picked(origins: frozenset[str], key: str | None) -> frozenset[str]:
    picked = {_ATTRIBUTES: key or _ANY_ATTRIBUTE, _CAPACITY: QUANTITY}
    return frozenset([picked.get(each, each) for each in origins])


def _holding(items: Sequence[_Shape]) -> _Shape:
    item = _either([_OTHER, *items])
    return (
        _Shape(item.depth + 1, origins=item.origins) if item.depth >= 0 else _Shape(origins=_picked(item.origins, None))
    )


def _result_of(function: str, shapes: Sequence[_Shape], arguments: Sequence[bytes]) -> _Shape:
    if function in _LOOKUPS:
        shape = _item_of(shapes[0], literal_text(arguments[1]) if shapes[0].depth < 0 else None)
    elif function in _TAKE_AN_ITEM:
        shape = _item_of(shapes[0], None)
    elif function in _PASS_ON:
        shape = _either(shapes)
    elif function == "cel.@mapInsert":
        return _either((*shapes[:2], _holding(shapes[2:])))
    elif function in _MAKERS:
        return _Shape(origins=frozenset({_MAKERS[function]}))
    else:
        return _OTHER
    is_optional = function in _GIVE_OPTIONAL or (shape.is_optional and function not in _GIVE_PLAIN)
    return _Shape(shape.depth, is_optional, shape.origins)


def _lookup(domains: bytes, key: bytes, is_optional: bool) -> bytes:
    found = function_call("_[?_]", domains, key)
    if is_optional:
        return method_call(found, "or", function_call("optional.of", _EMPTY_MAP))
    return method_call(found, "orValue", _EMPTY_MAP)
