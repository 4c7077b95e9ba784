"""Reads YAML into JSON values, as Kubernetes does: keys and timestamps are text.

Values are built from the parser's events. PyYAML's own tree of nodes takes several times the time and memory, which
matters for the lists of a whole cluster.
"""

import re
from collections.abc import Iterator
from sys import intern
from typing import Any, Final

import yaml

_Parser: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_WORDS: Final = {
    spelled: value
    for value, words in ((None, ("", "~", "null")), (True, ("true", "yes", "on")), (False, ("false", "no", "off")))
    for word in words
    for spelled in (word, word.title(), word.upper())
}
_NUMBER: Final = re.compile(
    r"[-+]?(?:(?P<octal>0o?[0-7]{1,21})|(?P<hex>0x[0-9a-fA-F]{1,16})|(?P<decimal>0|[1-9](?:_?[0-9]){0,18})"
    r"|(?:[0-9]+\.[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]+)?)"
)
_BASES: Final = {"octal": 8, "hex": 16, "decimal": 10}
_DEEPEST: Final = 100
_MOST_ALIASED: Final = 5_000_000  # values; nested aliases can stand for billions


class YamlReader:
    """Iterates over the line and the value of each document. Raises `YAMLError`.

    Attributes:
        lines: the line of each mapping that has `metadata`, by its `id`.
    """

    def __init__(self, text: bytes | str) -> None:
        self.lines: dict[int, int] = {}
        self._next = _Parser(text).get_event
        self._anchors: dict[str, tuple[Any, int]] = {}  # the value and its size
        self._texts: dict[str, Any] = dict(_WORDS)
        self._size = self._aliased = 0

    def __iter__(self) -> Iterator[tuple[int, Any]]:
        while not isinstance(event := self._next(), yaml.StreamEndEvent):
            if isinstance(event, yaml.NodeEvent):
                yield _line(event), self._value(event, 0)

    def _value(self, event: Any, depth: int) -> Any:
        kind, size = type(event), self._size
        self._size += 1
        if kind is yaml.ScalarEvent:
            value = self._plain(event.value) if event.implicit[0] else event.value
        elif kind is yaml.AliasEvent:
            return self._alias(event)
        elif depth > _DEEPEST:
            raise _error(event, f"nested deeper than {_DEEPEST} levels")
        elif kind is yaml.MappingStartEvent:
            value = self._mapping(depth + 1)
            if "metadata" in value:
                self.lines[id(value)] = _line(event)
        else:
            value = []
            while type(member := self._next()) is not yaml.SequenceEndEvent:
                value.append(self._value(member, depth + 1))
        if event.anchor:
            self._anchors[event.anchor] = value, self._size - size
        return value

    def _mapping(self, depth: int) -> dict[str, Any]:
        mapping: dict[str, Any] = {}
        while type(key := self._next()) is not yaml.MappingEndEvent:
            if type(key) is not yaml.ScalarEvent:
                raise _error(key, "a key must be text")
            if key.value in mapping and depth == 1 and key.value == "kind":
                raise _error(key, "a second kind in one document: want a line with --- between two objects")
            value = self._value(self._next(), depth)
            if key.value != "<<":
                mapping[intern(key.value)] = value
                continue
            for merged in value if isinstance(value, list) else [value]:
                if not isinstance(merged, dict):
                    raise _error(key, "<< needs a mapping")
                mapping = merged | mapping
        return mapping

    def _plain(self, text: str) -> Any:
        if text not in self._texts:
            found = _NUMBER.fullmatch(text)
            base = _BASES.get(found.lastgroup or "") if found else None
            self._texts[text] = int(text, base) if base else float(text) if found else text
        return self._texts[text]

    def _alias(self, event: Any) -> Any:
        if event.anchor not in self._anchors:
            raise _error(event, f"there is no anchor {event.anchor}")
        value, size = self._anchors[event.anchor]
        self._size, self._aliased = self._size + size, self._aliased + size
        if self._aliased > _MOST_ALIASED:
            raise _error(event, f"aliases stand for more than {_MOST_ALIASED} values")
        return value


def load_yaml(text: bytes) -> Any:
    """The first document. Raises `YAMLError`."""
    return next((value for _, value in YamlReader(text)), None)


def _line(event: Any) -> int:
    return int(event.start_mark.line) + 1


def _error(event: Any, problem: str) -> yaml.YAMLError:
    return yaml.MarkedYAMLError(problem=problem, problem_mark=event.start_mark)
