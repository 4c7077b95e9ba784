"""An upper estimate of the time that a CEL selector takes for one device.

The evaluator cannot be interrupted, and it limits only the number of iterations. A selector of 300 characters can
double a list until memory is full. So the time is estimated first, from the syntax tree and the size of the device.
Each value takes time to build, so the estimate also bounds memory. hack/bench/cel_selectors.py checks the prices.

A selector is rejected if it exceeds `BUDGET_MS` or `MAX_TERMS`, is nested too deeply, or loops more than 10,000 times.
It is also rejected if its cost has no bound that the tree shows:

- It creates a protobuf message, or calls ``lists.range`` with anything but a literal number.
- It builds a regular expression with ``format``, or from pieces that hold a Unicode class or a part of an escape or a
  count, as in ``"a{" + n + "}"``.

Source: the numbers of the fields are those of cel-spec proto/cel/expr/syntax.proto.
"""

import math
import re
from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import zip_longest
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.core.plugins.dynamic_resources import cel_formats, cel_network, cel_tree
from berth.core.plugins.dynamic_resources.cel_library import PYTHON_FUNCTIONS
from berth.core.plugins.dynamic_resources.cel_patterns import program_size
from berth.core.plugins.dynamic_resources.cel_tree import among, fields_of, literal_count, literal_text

BUDGET_MS: Final = 20  # for one selector and one device; the evaluator cannot be interrupted, so all pods wait
MAX_TERMS: Final = 3000  # the type check takes about 6 µs for each

_BUDGET_NS: Final = BUDGET_MS * 1e6
_TERM_NS: Final = 100  # to evaluate one literal, name or operator
_TYPE_NS: Final = 1_000  # to copy one part of a type in the type check
_ITEM_NS: Final = 100  # to copy or compare one item of a list or a map
_CHARS_PER_ITEM: Final = 16  # this much text costs as much as one item of a list
_PYTHON_CALL_NS: Final = 8_000  # to call a function of `cel_library`, which leaves the native evaluator
_PYTHON_ITEM_NS: Final = 1_000  # to convert one item of an argument for such a call
_PARSING_CALL_NS: Final = 60_000  # to call a function that parses addresses, a URL or a named format
_TIME_ZONE_NS: Final = 100_000  # to look up a time zone by its name
_UNICODE_CLASS_NS: Final = 2_000_000  # to compile one Unicode class in a pattern
_ATTRIBUTE_CHARS: Final = 64  # the API's limit for the value of an attribute
_NUMBER_CHARS: Final = 32  # more than any number takes as text
_CLAUSE_CHARS: Final = 200  # per character of a format: "%.1000f" can give 1400
_MAX_REPEATS: Final = 1000  # RE2's limit for the product of nested counts
_INSTRUCTION_NS: Final = 500  # to compile one instruction of a pattern
_CHOICE_PAIR_NS: Final = 64  # each choice in a pattern, such as ``?`` or ``|``, may lead to each other one
_MAX_INSTRUCTIONS: Final = 30_000  # of a pattern without counts; more would exceed the budget
_MAX_COUNTED_INSTRUCTIONS: Final = 1_500  # likewise with counts, where each instruction may be a choice

_SEARCHES: Final = frozenset({"matches", "find", "findAll"})
_PARSING: Final = frozenset(each.name for each in (*cel_network.FUNCTIONS, *cel_formats.FUNCTIONS))
_REPEAT: Final = re.compile(r"(.?)\{(?:\d*,)?(\d{1,4}),?\}", re.DOTALL | re.ASCII)


class TooManyTermsError(Exception):
    """An expression has more than `MAX_TERMS` literals, names and operations, after its macros are expanded."""


class ValueSize(msgspec.Struct, frozen=True):
    """Upper bounds for the size of a CEL value.

    Attributes:
        widths: the length of the longest list or map at each depth.
        chars: the length of the longest text in it.
        pattern_ns: the time to use one of its texts as a regular expression, if that has ``{`` or a backslash. Else 0.
        type_size: the number of parts of its type. The type checker copies them for each use.
        copies: the most that the counts in one of its texts, such as ``{4}``, can repeat a pattern that has the text.
    """

    widths: tuple[float, ...] = ()
    chars: float = 0
    pattern_ns: float = 0
    type_size: float = 0
    copies: float = 1

    @property
    def width(self) -> float:
        return self.widths[0] if self.widths else 1

    @property
    def items(self) -> float:
        """The number of values at all depths. A long text counts as several."""
        count = 1 + self.chars / _CHARS_PER_ITEM
        for width in reversed(self.widths):
            count = 1 + width * count
        return count

    def with_widths(self, *widths: float) -> ValueSize:
        return ValueSize(widths, self.chars, self.pattern_ns, self.type_size, self.copies)

    def inner(self) -> ValueSize:
        return ValueSize(self.widths[1:], self.chars, self.pattern_ns, max(self.type_size - 1, 0), self.copies)


class _Call(msgspec.Struct, frozen=True):
    function: str
    arguments: Sequence[Term]  # the receiver first


class _Loop(msgspec.Struct, frozen=True):
    """An expanded macro. If its variable is ``#unused``, it only binds the accumulator, as `cel.bind` does."""

    variables: Sequence[str]
    accumulator: str
    parts: Sequence[Term]  # range, first value, condition, step, result


Term = ValueSize | str | _Call | _Loop
"""A literal, a name, a call or a macro."""

_SCALAR: Final = ValueSize()


class _Allowance(msgspec.Struct):
    """The remaining budget for reading an expression."""

    patterns_ns: float  # if positive, literal patterns are compiled for their real size
    terms: int = MAX_TERMS


class Estimates:
    """The estimates for one expression, from its ``ParsedExpr`` in a protobuf ``Any``. Raises `TooManyTermsError`."""

    def __init__(self, serialized: bytes) -> None:
        self._encoded = dict(fields_of(dict(fields_of(serialized))[2]))[2]
        self._tree = _read_term(self._encoded, _Allowance(patterns_ns=0))
        self._by_widths: dict[tuple[int, int, int], float] = {}

    def excess_ns(self, device_widths: tuple[int, int, int]) -> float:
        """Return the time for one device if it exceeds `BUDGET_MS`, or else 0. May be infinite.

        *device_widths* are the device's largest numbers of domains, of names in a domain, and of values in a list.
        """
        if device_widths not in self._by_widths:
            time_ns = _estimate_ns(self._tree, device_widths)
            if time_ns > _BUDGET_NS and any(name.encode() in self._encoded for name in _SEARCHES):
                time_ns = _estimate_ns(self._measured_tree, device_widths)
            self._by_widths[device_widths] = time_ns if time_ns > _BUDGET_NS else 0
        return self._by_widths[device_widths]

    @cached_property
    def _measured_tree(self) -> Term:
        return _read_term(self._encoded, _Allowance(patterns_ns=_BUDGET_NS))


def _read_term(message: bytes, allowed: _Allowance) -> Term:
    allowed.terms -= 1
    if allowed.terms < 0:
        raise TooManyTermsError
    ((kind, body),) = fields_of(message)
    fields = fields_of(body)
    named = dict(fields)
    match kind:
        case cel_tree.LITERAL:
            return _literal(fields[0][1].decode("latin-1")) if fields else _SCALAR
        case cel_tree.NAME:
            return named[1].decode()
        case cel_tree.LOOP:
            parts = [_read_term(named[number], allowed) for number in (2, 4, 5, 6, 7)]
            return _Loop([each.decode() for each in among(fields, 1, 8)], named[3].decode(), parts)
        case cel_tree.SELECT:
            function = "_._"
            children = [named[1]]
        case cel_tree.CALL:
            function = named[2].decode().lstrip(".")
            children = among(fields, 1, 3)
        case cel_tree.LIST:
            function = "[]"
            children = among(fields, 1)
        case _:
            function = "@message" if 1 in named else "{}"
            children = [each for entry in among(fields, 2) for each in among(fields_of(entry), 3, 4)]
    arguments = [_read_term(each, allowed) for each in children]
    if function == "range" and children and (count := literal_count(children[-1])) is not None:
        return _Call("dyn", [ValueSize((float(count),), type_size=1)])  # as costly as a copy of such a list
    if (
        allowed.patterns_ns > 0
        and function in _SEARCHES
        and len(arguments) > 1
        and isinstance(pattern := arguments[1], ValueSize)
    ):
        arguments[1] = _measured(pattern, literal_text(children[1]) or "", allowed)
    return _Call(function, arguments)


def _measured(bound: ValueSize, pattern: str, allowed: _Allowance) -> ValueSize:
    """Price a literal pattern by its compiled size, because the *bound* from its text may be far higher."""
    classes_ns = pattern.lower().count("\\p") * _UNICODE_CLASS_NS
    if classes_ns >= allowed.patterns_ns:
        return bound
    if "{" in pattern:
        size = program_size(pattern, _MAX_COUNTED_INSTRUCTIONS)
        time_ns = math.inf if size is None else _pattern_ns(size)
    else:
        time_ns = sum(map(pattern.count, "|?*+")) ** 2 * _CHOICE_PAIR_NS
        size = program_size(pattern, _MAX_INSTRUCTIONS) if time_ns < allowed.patterns_ns else None
        time_ns += math.inf if size is None else _pattern_ns(0) + size * _INSTRUCTION_NS
    time_ns = min(_search_ns(bound), time_ns + classes_ns)
    allowed.patterns_ns -= time_ns
    return ValueSize(pattern_ns=time_ns)  # without its length, which would give the bound again


def _search_ns(pattern: ValueSize) -> float:
    return max(pattern.pattern_ns, _pattern_ns(pattern.chars))


def _literal(text: str) -> ValueSize:
    if "{" not in text and "\\" not in text:
        return ValueSize((), len(text))
    classes = text.lower().count("\\p")
    states = len(text)
    copies = 1
    repeats = _REPEAT.findall(text)
    for before, count in repeats:
        # A group or a Unicode class may be large. As a bound, the whole pattern is repeated.
        if before in ")}E" or classes or "\\x" in text or not text.isascii():
            copies = min(copies * max(int(count), 1), _MAX_REPEATS)
        else:
            states += int(count)
    time_ns = _pattern_ns(states * copies) + classes * copies * _UNICODE_CLASS_NS
    may_be_completed = text.count("{") > len(repeats) or text.endswith("\\")  # by a text that is appended
    most_copies = math.inf if classes or may_be_completed else math.prod([max(float(count), 1) for _, count in repeats])
    return ValueSize((), len(text), time_ns, copies=most_copies)


def _pattern_ns(states: float) -> float:
    return 10_000 + states * (2_000 + 8 * states)


def _estimate_ns(tree: Term, device_widths: tuple[int, int, int]) -> float:
    """Return the time of an expression if each branch is taken and each loop runs to its end. May be infinite."""
    device = ValueSize((4.0, *map(float, device_widths)), _ATTRIBUTE_CHARS)
    time_ns, result = _estimate(tree, {"device": device, ".device": device})
    time_ns += result.items * _ITEM_NS  # the evaluator goes through the whole result
    return math.inf if math.isnan(time_ns) else time_ns


def _estimate(term: Term, names: Mapping[str, ValueSize]) -> tuple[float, ValueSize]:
    if isinstance(term, ValueSize):
        return _TERM_NS, term
    if isinstance(term, str):
        size = names.get(term) or names.get(term.lstrip("."), _SCALAR)
        return _TERM_NS + size.type_size * _TYPE_NS, size
    if isinstance(term, _Loop):
        return _estimate_loop(term, names)
    arguments = [_estimate(each, names) for each in term.arguments]
    time_ns, result = _operator(term.function, [size for _, size in arguments] or [_SCALAR])
    return _TERM_NS + time_ns + result.type_size * _TYPE_NS + sum([each for each, _ in arguments]), result


def _estimate_loop(loop: _Loop, names: Mapping[str, ValueSize]) -> tuple[float, ValueSize]:
    over, first, condition, step, result = loop.parts
    time_ns, accumulated = _estimate(first, names)
    if "#unused" not in loop.variables:
        range_ns, values = _estimate(over, names)
        inside = {**names, **dict.fromkeys(loop.variables, values.inner()), loop.accumulator: accumulated}
        step_ns, accumulated = _estimate(step, inside)
        if isinstance(first, _Call) and first.function == "{}":  # each step of `transformMap` converts the map so far
            accumulated = accumulated.with_widths(values.width * accumulated.width, *accumulated.widths[1:])
            step_ns += accumulated.items * _PYTHON_ITEM_NS / 4  # keys count as entries, and half of them exist
        elif accumulated.widths:  # each step of `map` and `filter` copies the list so far
            accumulated = accumulated.with_widths(values.width, *accumulated.widths[1:])
            step_ns += values.width * _ITEM_NS
        time_ns += range_ns + values.width * (step_ns + _estimate(condition, inside)[0])
    result_ns, size = _estimate(result, {**names, loop.accumulator: accumulated})
    return time_ns + result_ns, size


def _operator(name: str, arguments: Sequence[ValueSize]) -> tuple[float, ValueSize]:
    """The time of one call, and the size of its result."""
    first = arguments[0]
    last = arguments[-1]
    result = _SCALAR
    match name:
        case "_&&_" | "_||_" | "!_" | "@not_strictly_false" | "hasValue":
            items = 0.0
        case "size" | "startsWith" | "endsWith" | "_<_" | "_<=_" | "_>_" | "_>=_":
            items = last.chars / _CHARS_PER_ITEM
        case "_._" | "_?._" | "_[_]" | "_[?_]":
            items = 2 + last.chars / _CHARS_PER_ITEM
            result = first.inner()
        case "_==_" | "_!=_":
            items = min(first.items, last.items)
        case "@in":
            items = last.width * min(first.items, last.inner().items)
        case "_?_:_" | "orValue" | "or" | "value":
            items = 0
            result = _largest(arguments)
        case "[]" | "{}":
            item = _largest(arguments)
            items = float(len(arguments))
            type_size = 1.0 + item.type_size * (1 if name == "[]" else 2)
            result = ValueSize((items, *item.widths), item.chars, item.pattern_ns, type_size, item.copies)
        case "of" | "ofNonZeroValue" | "type":
            items = 1
            result = replace(last, type_size=last.type_size + 1)
        case "_+_":
            result = _concatenated(first, last)
            items = result.width + result.chars / _CHARS_PER_ITEM
        case _:
            return _function(name, arguments)
    return items * _ITEM_NS, result


def _concatenated(first: ValueSize, last: ValueSize) -> ValueSize:
    """Return the size of a concatenation. It counts as a list and as a text, because an attribute may be either."""
    result = _largest((first, last))
    if first.chars and last.chars:
        chars = float(first.chars + last.chars)
        copies = first.copies * last.copies
        pattern_ns = result.pattern_ns and max(result.pattern_ns, _pattern_ns(chars * copies))
        result = ValueSize(result.widths, chars, pattern_ns, result.type_size, copies)
    return result.with_widths(first.width + last.width, *result.widths[1:]) if first.widths and last.widths else result


def _function(name: str, arguments: Sequence[ValueSize]) -> tuple[float, ValueSize]:  # noqa: C901, PLR0912, PLR0915 - a table
    first = arguments[0]
    last = arguments[-1]
    largest = _largest(arguments)
    items = sum(each.items for each in arguments)
    text = largest.with_widths()
    time_ns = 0.0
    result = _computed(largest, max(largest.chars + 1, _NUMBER_CHARS))
    if name in {"min", "max", "first", "last"}:  # the item may be a longer list than the argument
        result = result.inner()
    match name, arguments:
        case "@message" | "range" | "lists.range", _:  # their results can have any size
            time_ns = math.inf
        case "matches" | "find" | "findAll", [_, pattern, *_]:
            searches = first.chars + 1 if name == "findAll" else 1
            time_ns = _search_ns(pattern) * (1 + searches * first.chars / 200) + searches * _PYTHON_CALL_NS
            result = _computed(first, first.chars).with_widths(searches)
        case "contains" | "intersects" | "equivalent", [_, one, other]:  # of the namespace `sets`
            time_ns = _PYTHON_CALL_NS + items * _PYTHON_ITEM_NS + one.items * other.items * _ITEM_NS
        case "cel.@mapInsert", [_, *added]:
            time_ns = _PYTHON_CALL_NS
            result = _operator("{}", [_largest(added)])[1] if len(added) > 1 else last
        case "contains" | "indexOf" | "lastIndexOf", [_, part, *_]:
            may_be_list = first.widths and name != "contains"
            time_ns = first.chars * (part.chars + 10) + (first.items * _PYTHON_ITEM_NS if may_be_list else 0)
            result = _SCALAR
        case "min" | "max" | "sum" | "isSorted" | "includes", _:  # `cel_calls` loops over the items
            time_ns = _PYTHON_CALL_NS + items * _PYTHON_ITEM_NS
        case "distinct" | "sort" | "@sortByAssociatedKeys", _:  # at worst, each item is compared with each other
            time_ns = largest.width * items * _ITEM_NS
        case "flatten", _:  # to any depth, so each level may be as wide as all together
            result = first.with_widths(*[math.prod(max(each, 1) for each in first.widths)] * len(first.widths))
        case "split", [_, separator, *_]:
            time_ns = first.chars * separator.chars
            result = _computed(first, first.chars).with_widths(first.chars + 1)
        case "replace", [_, old, new, *_]:
            time_ns = first.chars * old.chars
            result = _computed(text, (first.chars + 1) * (new.chars + 1))
        case "join", _:
            result = _computed(text, first.width * (first.chars + last.chars))
        case "format", _:
            result = ValueSize((), first.chars * _CLAUSE_CHARS + last.items * _NUMBER_CHARS, math.inf)
        case "quote", _:
            result = ValueSize((), 2 * last.chars + 2, math.inf)
        case _ if name in _PARSING or name == "isCanonical":
            time_ns = _PARSING_CALL_NS + largest.chars * _PYTHON_ITEM_NS
            growth = 3 if name == "getEscapedPath" else 1
            result = _computed(text, max(growth * text.chars, _ATTRIBUTE_CHARS))  # enough for any address
            result = result.with_widths(text.chars / 2, text.chars / 2) if name == "getQuery" else result
        case _, [_, _] if name.startswith("get"):
            time_ns = _TIME_ZONE_NS
        case _ if name in PYTHON_FUNCTIONS:
            time_ns = _PYTHON_CALL_NS + items * _PYTHON_ITEM_NS + largest.chars * _ITEM_NS
    return time_ns + (items + result.items) * _ITEM_NS, result


def _computed(source: ValueSize, chars: float) -> ValueSize:
    """Return the size of a computed text. Harmless pieces with special characters may join to a costly pattern."""
    return ValueSize(source.widths, float(chars), math.inf if source.pattern_ns else 0, source.type_size)


def _largest(sizes: Sequence[ValueSize]) -> ValueSize:
    widths = tuple(map(max, zip_longest(*[each.widths for each in sizes], fillvalue=1)))
    chars = max([each.chars for each in sizes])
    pattern_ns = max([each.pattern_ns for each in sizes])
    return ValueSize(
        widths, chars, pattern_ns, max([each.type_size for each in sizes]), max([each.copies for each in sizes])
    )
