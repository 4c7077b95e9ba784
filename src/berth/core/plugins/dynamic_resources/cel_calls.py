"""Replacements for the calls that the evaluator lacks, or answers otherwise than Kubernetes.

A replacement is written in CEL. Its variables ``__a``, ``__b`` and ``__c`` are the receiver and the arguments.
It names a type as ``type([])``, because a variable of the selector may hide ``list``.
"""

from collections.abc import Sequence
from functools import cache
from typing import Final

from berth.core.plugins.dynamic_resources import cel_library
from berth.core.plugins.dynamic_resources.cel_tree import CALL, LIST, LOOP, NAME, fields_of, joined
from berth.core.plugins.dynamic_resources.cel_values import NO_OVERLOAD

_VARIABLES: Final = ("__a", "__b", "__c")
_INDEXES: Final = "__a.transformList(i, v, v == __b, i)"
_IS_PAST_THE_END: Final = "type(__a) == type('') && type(__b) == type('') && __c >= size(__a)"
_PAST_THE_END: Final = f"{_IS_PAST_THE_END} ? (__b == '' ? size(__a) : -1)"
_NO_OVERLOAD: Final = f"'{NO_OVERLOAD}'.__fail()"
_NO_ITEM: Final = "'min/max called on empty list'.__fail()"
_FIRST_OF_ORDERED: Final = "__a[0] < __a[0] ? __a[0] : __a[0]"  # the comparison fails for a type without an order
_IS_SUMMABLE: Final = "type(__a[0]) in [type(0), type(0u), type(0.0), type(duration('0'))]"

_LACKING: Final = {
    ("includes", 2): "type(__a) == type([]) ? __b in __a : __a == __b",
    ("indexOf", 2): f"type(__a) == type([]) ? ({_INDEXES} + [-1])[0] : __a.indexOf(__b)",
    ("lastIndexOf", 2): f"type(__a) == type([]) ? ([-1] + {_INDEXES}).last().value() : __a.lastIndexOf(__b)",
    ("indexOf", 3): f"{_PAST_THE_END} : __a.indexOf(__b, __c)",
    ("lastIndexOf", 3): f"{_PAST_THE_END} : __a.lastIndexOf(__b, __c)",
    ("isSorted", 1): f"type(__a) == type([]) ? __a.all(i, v, i == 0 || __a[i - 1] <= v) : {_NO_OVERLOAD}",
    ("int", 1): f"type(__a) == type(true) ? {_NO_OVERLOAD} : int(__a)",
    ("bool", 1): "__a == 'T' || __a != 'F' && bool(__a)",
    ("getMilliseconds", 1): "(type(__a) == type(duration('0')) ? 1000 * __a.getSeconds() : 0) + __a.getMilliseconds()",
    ("validate", 2): "optional.ofNonZeroValue(__a.__faults(__b))",
    ("format.named", 1): "optional.ofNonZeroValue(__a.__named())",
    ("cel.@mapInsert", 2): "__a.__merged(__b)",
    ("cel.@mapInsert", 3): "__a.__merged({__b: __c})",
}
# No macro reduces a list to one value. Each row has the result for no items, the first value, and the step for item v.
_REDUCTIONS: Final = {
    "min": (_NO_ITEM, _FIRST_OF_ORDERED, "v < so_far ? v : so_far"),
    "max": (_NO_ITEM, _FIRST_OF_ORDERED, "v > so_far ? v : so_far"),
    "sum": ("0", f"{_IS_SUMMABLE} ? __a[0] : {_NO_OVERLOAD}", "so_far + v"),
}
LACKING: Final = frozenset({*_REDUCTIONS, *(name for name, _ in _LACKING)})
"""The functions that `replacement` may replace."""

_PLAIN: Final = "type(__a) == type(b'') ? __a.__plain() : __a"
_PLAIN_ITEMS: Final = "__a.map(v, type(v) == type(b'') ? v.__plain() : v)"
_GUARDED: Final = {
    "_==_": (
        "type(__a) != type(b'') || __b == null ? __a == __b"
        " : type(__b) == type(b'') ? __a.__equals(__b) : __a.__plain() == __b"
    ),
    "string": "type(__a) == type(b'') ? __a.__string() : string(__a)",
    "type": "type(__a) == type(b'') && __a.__type() != 'bytes' ? __a.__type() : type(__a)",
}
_TAKE_BYTES: Final = frozenset(
    {"size", "bytes", "_+_", "_<_", "_<=_", "_>_", "_>=_", "contains", "startsWith", "endsWith"}
)
_TAKE_LISTS_OF_BYTES: Final = frozenset({"format", "min", "max", "isSorted", "sort", "@sortByAssociatedKeys"})
GUARDED: Final = _TAKE_BYTES | _TAKE_LISTS_OF_BYTES | _GUARDED.keys()
"""The functions that would take a value of one of Kubernetes' types for bytes."""


def replacement(function: str, arguments: Sequence[bytes]) -> bytes | None:
    """Return a term for a call that the evaluator lacks, or else None."""
    if function in _REDUCTIONS:
        return _bound(arguments, _reduction(*_REDUCTIONS[function]))
    source = _LACKING.get((function, len(arguments)))
    return _bound(arguments, _term(source)) if source else None


def guarded_call(function: str, arguments: Sequence[bytes]) -> bytes | None:
    """Return a term for a call of one of `GUARDED`, or None if the call needs `guarded_argument` instead."""
    source = _GUARDED.get(function)
    return _bound(arguments, _term(source)) if source else None


def guarded_argument(function: str, argument: bytes) -> bytes:
    """Return a term that has the value of *argument*, but fails if that value has one of Kubernetes' types."""
    return _bound([argument], _term(_PLAIN_ITEMS if function in _TAKE_LISTS_OF_BYTES else _PLAIN))


def function_call(name: str, *arguments: bytes) -> bytes:
    return joined([(CALL, joined([(2, name.encode()), *((3, each) for each in arguments)]))])


def method_call(receiver: bytes, name: str, *arguments: bytes) -> bytes:
    return joined([(CALL, joined([(1, receiver), (2, name.encode()), *((3, each) for each in arguments)]))])


@cache
def _term(source: str) -> bytes:
    return dict(fields_of(dict(fields_of(cel_library.parse(source)))[2]))[2]


@cache
def _reduction(without_items: str, first: str, step: str) -> bytes:
    loop = _loop("v", _term("__a.slice(1, size(__a))"), "so_far", _term(first), _term(step), _name("so_far"))
    return function_call("_?_:_", _term("__a == []"), _term(without_items), loop)


def _bound(arguments: Sequence[bytes], body: bytes) -> bytes:
    """Bind the variables as ``cel.bind`` does, so that each argument is evaluated once."""
    for name, argument in reversed(list(zip(_VARIABLES, arguments, strict=False))):
        body = _loop("#unused", joined([(LIST, b"")]), name, argument, _name(name), body)
    return body


def _loop(variable: str, over: bytes, accumulator: str, first: bytes, step: bytes, result: bytes) -> bytes:
    goes_on = _term("false" if variable == "#unused" else "true")
    parts = (variable.encode(), over, accumulator.encode(), first, goes_on, step, result)
    return joined([(LOOP, joined(enumerate(parts, 1)))])


def _name(name: str) -> bytes:
    return joined([(NAME, joined([(1, name.encode())]))])
