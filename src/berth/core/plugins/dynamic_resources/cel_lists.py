"""Kubernetes' CEL functions for lists and sets, and the insertion into a map that ``transformMap`` needs.

Most are written in CEL, in `cel_calls`, because Python can return neither unsigned integers nor times.

Source: k8s apiserver/pkg/cel/library/lists.go, and cel-go ext/sets.go and ext/comprehensions.go.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from berth.core.plugins.dynamic_resources.cel_values import BOOL, DYN, INT, LIST, MAP, Function


def _contains(values: Sequence[Any], wanted: Sequence[Any]) -> bool:
    return all(_found_in(values, wanted))


def _intersects(one: Sequence[Any], other: Sequence[Any]) -> bool:
    return any(_found_in(one, other))


def _found_in(values: Sequence[Any], wanted: Sequence[Any]) -> Iterator[bool]:
    """Tell for each of *wanted* whether it is among *values*. Unlike in Python, true does not equal 1."""
    truths = [each for each in values if isinstance(each, bool)]
    others = [each for each in values if not isinstance(each, bool)]
    return (each in (truths if isinstance(each, bool) else others) for each in wanted)


def _merged(entries: Mapping[Any, Any], added: Mapping[Any, Any]) -> dict[Any, Any]:
    for key in added.keys() & entries.keys():
        raise ValueError(f"insert failed: key {key} already exists")
    return {**entries, **added}


FUNCTIONS: Final = (
    Function("includes", (DYN, DYN), BOOL),
    *(Function(name, (LIST, DYN), INT) for name in ("indexOf", "lastIndexOf")),
    *(Function(name, (LIST,), DYN) for name in ("sum", "min", "max")),
    Function("isSorted", (LIST,), BOOL),
    Function("unwrapOpt", (LIST,), LIST),
    Function("optional.unwrap", (LIST,), LIST, is_method=False),
    Function("sets.contains", (LIST, LIST), BOOL, _contains, is_method=False),
    Function("sets.intersects", (LIST, LIST), BOOL, _intersects, is_method=False),
    Function("sets.equivalent", (LIST, LIST), BOOL, lambda a, b: _contains(a, b) and _contains(b, a), is_method=False),
    Function("__merged", (MAP, MAP), MAP, _merged),
)
