"""Reads YAML and JSON into JSON values, as Kubernetes does. Manifests and configuration files share it, and its limits.

Values are built from the parser's events. PyYAML's own tree of nodes takes several times the time and memory, which
matters for the lists of a whole cluster.

The faster parsers rapidyaml, yamlrocks, yaml-rs and py-yaml12 build the values themselves, and each reads some scalars
differently from kubectl, such as ``yes``, ``0755`` or ``12:30``.
"""

import base64
import codecs
import json
import re
from collections.abc import Iterator
from sys import intern
from typing import IO, Any, Final

import yaml

from berth.api.yaml_scalars import scalar_of

_DEEPEST: Final = 100  # levels; Kubernetes' types have about 20, and Python's recursion ends at 1000
# Nested aliases can stand for billions of values. Kubernetes allows 99 for each written one.
_ALIASED_PER_WRITTEN: Final = 100
_ALWAYS_ALIASED: Final = 10_000  # values that even a short file may get through aliases
_MOST_ALIASED: Final = 10_000_000  # values that aliases may add to any file, so that it fits into memory
_CHARACTERS_PER_VALUE: Final = 128  # so that aliases of a long text count too

_Parser: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_RESOLVED_TAGS: Final = frozenset(f"tag:yaml.org,2002:{name}" for name in ("null", "bool", "int", "float"))
_BINARY_TAG: Final = "tag:yaml.org,2002:binary"
_ENCODINGS: Final = {  # the mark of UTF-32 begins like that of UTF-16
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}
_RENDER: Final = "render a template first, a chart with helm template"
_NO_BREAK: Final = "replace the no-break space (U+00A0) with a space"
_HINTS: Final = {
    "{{": _RENDER,
    "{%": _RENDER,
    "***": "put the redacted value in quotes",
    "<<<<<<<": "resolve the conflict of a merge",
    "\t": "indent with spaces, not tabs",
    "```": "remove the Markdown fence",
    "\xa0": _NO_BREAK,
}
_TEMPLATE: Final = re.compile(r"^ *(?:[\w.-]+: +)?\{[{%]", re.MULTILINE)
_SPACE: Final = re.compile(r"\s*")
_JSON_START: Final = re.compile(r'\s*[{\[]\s*["{]')
_JSON_TOKEN: Final = re.compile(r'"(?:[^"\\]|\\.)*+"|[\[\]{}]|[^\s,:\[\]{}]+')


class TextError(yaml.YAMLError):
    """The text is neither YAML nor JSON, or exceeds a limit. Lines count from 1."""

    def __init__(self, line: int, problem: str) -> None:
        super().__init__(f"line {line}: {problem}")
        self.line = line
        self.problem = problem


def read_at_most(file: IO[bytes], most_mib: int) -> bytes:
    """Read a file of settings or credentials, which may be a pipe. Raises `OSError`, also if it is too large."""
    data = file.read((most_mib << 20) + 1)
    if len(data) > most_mib << 20:
        raise OSError(0, f"it is larger than the limit of {most_mib} MiB")
    return data


def text_of(data: bytes) -> str:
    """Decode the bytes of a file, and drop byte order marks.

    UTF-16 is understood, because Windows PowerShell writes it. Bytes of other encodings become U+FFFD.
    """
    encoding = next((name for mark, name in _ENCODINGS.items() if data.startswith(mark)), "utf-8")
    return data.decode(encoding, "replace").replace("\ufeff", "")


def may_be_json(text: str) -> bool:
    """True if *text* begins like JSON. YAML may do so too."""
    return _JSON_START.match(text) is not None


def json_documents(text: str) -> list[tuple[int, Any]]:
    """Parse consecutive JSON documents, as several calls of kubectl write them, into the line and the value of each.

    This is many times faster than `DocumentReader`. Raises `ValueError`.
    """
    decoder = json.JSONDecoder()
    documents = []
    start = 0
    end = 0
    line = 1
    while (space := _SPACE.match(text, end)) and space.end() < len(text):
        line += text.count("\n", start, space.end())
        start = space.end()
        value, end = decoder.raw_decode(text, start)
        documents.append((line, value))
    return documents


class DocumentReader:
    """An iterator over the documents of a YAML or JSON text, each as its line and its value. Raises `TextError`.

    Attributes:
        lines: the line of each mapping that has `metadata`, by its `id`.
    """

    def __init__(self, text: str) -> None:
        self.lines: dict[int, int] = {}
        self._text = text
        self._next = _json_events(text).__next__ if _is_json(text) else _Parser(text).get_event
        self._anchors: dict[str, tuple[Any, int, int]] = {}  # the value, its size and its levels
        self._scalars: dict[str, Any] = {}
        self._size = 0  # keys and values so far, those of aliases included
        self._aliased = 0
        self._reached = 0  # the deepest level in the innermost open anchor

    def __iter__(self) -> Iterator[tuple[int, Any]]:
        try:
            while not isinstance(event := self._next(), yaml.StreamEndEvent):
                if isinstance(event, yaml.NodeEvent):
                    yield line_of(event), self._value(event, 0)
        except yaml.MarkedYAMLError as error:
            raise self._syntax_error(error) from error
        except yaml.reader.ReaderError as error:
            line = self._text.count("\n", 0, self._text.find(chr(error.character))) + 1
            raise TextError(line, f"the control character U+{error.character:04X} is not allowed") from error

    def _syntax_error(self, error: yaml.MarkedYAMLError) -> TextError:
        line = error.problem_mark.line + 1 if error.problem_mark else 1
        is_key = error.context == "while scanning a simple key"  # noticed only at the next token
        return self._with_hint(error.context_mark.line + 1 if is_key and error.context_mark else line, error.problem)

    def _with_hint(self, line: int, problem: str | None) -> TextError:
        lines = self._text.split("\n")
        faulty = "".join(lines[line - 1 : line])
        hint = next((f"; {words}" for sign, words in _HINTS.items() if sign in faulty), "")
        if not hint and line > 1 and ":\xa0" in "".join(lines[line - 2 : line - 1]):  # it made a key part of a text
            return TextError(line - 1, f"{problem}; {_NO_BREAK}")
        if not hint and may_be_json(self._text) and line >= self._text.rstrip().count("\n") + 1:
            hint = "; the text may be cut off"
        elif not hint and _TEMPLATE.search(self._text):  # the parser may stumble only lines later
            hint = f"; {_RENDER}"
        return TextError(line, f"{problem}{hint}")

    def _value(self, event: Any, depth: int) -> Any:
        if type(event) is yaml.AliasEvent:
            return self._alias(event, depth)
        if not event.anchor:
            return self._written(event, depth)
        size = self._size
        reached = self._reached
        self._reached = depth
        value = self._written(event, depth)
        self._anchors[event.anchor] = value, self._size - size, self._reached - depth
        self._reached = max(self._reached, reached)
        return value

    def _written(self, event: Any, depth: int) -> Any:
        if type(event) is yaml.ScalarEvent:
            text = event.value
            self._size += 1 + len(text) // _CHARACTERS_PER_VALUE
            if not (event.implicit[0] or event.tag in _RESOLVED_TAGS):
                return _from_base64(event) if event.tag == _BINARY_TAG else text
            if text not in self._scalars:
                self._scalars[text] = scalar_of(text)
            return self._scalars[text]
        self._size += 1
        if depth >= self._reached:
            self._reach(event, depth + 1)
        if type(event) is yaml.MappingStartEvent:
            return self._mapping(event, depth + 1)
        items: list[Any] = []
        while type(item := self._next()) is not yaml.SequenceEndEvent:
            self._append(items, item, self._value(item, depth + 1))
        return items

    def _mapping(self, start: Any, depth: int) -> dict[str, Any]:
        mapping: dict[str, Any] = {}
        merged: list[Any] = []
        while type(key := self._next()) is not yaml.MappingEndEvent:
            if type(key) is not yaml.ScalarEvent or key.anchor:
                key = self._key(key, depth)
            self._size += 1 + len(key.value) // _CHARACTERS_PER_VALUE
            value = self._value(self._next(), depth)
            if key.value == "<<" and key.implicit[0]:
                merged += _merged(key, value)
            else:
                self._put(mapping, key, value, depth)
        for other in merged:
            for name, value in other.items():
                mapping.setdefault(name, value)
        if "metadata" in mapping:
            self.lines[id(mapping)] = line_of(start)
        return mapping

    def _key(self, event: Any, depth: int) -> Any:
        """Return the parser's event for a mapping key that has an anchor, or is an alias."""
        value = self._value(event, depth)
        if type(event) is yaml.ScalarEvent:
            return event
        if not isinstance(value, str):
            raise self._with_hint(line_of(event), "a key must be text")
        return yaml.ScalarEvent(None, None, (False, True), value, event.start_mark)

    def _append(self, items: list[Any], start: Any, value: Any) -> None:
        """Add an item that begins with the event *start*."""
        del start
        items.append(value)

    def _put(self, mapping: dict[str, Any], key: Any, value: Any, depth: int) -> None:
        """Add a member under the event *key*. The last value of a repeated key counts."""
        if depth == 1 and key.value == "kind" and "kind" in mapping:
            raise TextError(line_of(key), "a second kind in one document: want a line with --- between two objects")
        mapping[intern(key.value)] = value

    def _alias(self, event: Any, depth: int) -> Any:
        if event.anchor not in self._anchors:
            raise TextError(line_of(event), f"there is no anchor {event.anchor} that ends before this alias")
        value, size, levels = self._anchors[event.anchor]
        self._reach(event, depth + levels)
        most = min(_ALWAYS_ALIASED + _ALIASED_PER_WRITTEN * (self._size - self._aliased), _MOST_ALIASED)
        self._size += size
        self._aliased += size
        if self._aliased > most:
            raise TextError(line_of(event), f"aliases stand for more than {most} values, the limit for this much text")
        return value

    def _reach(self, event: Any, depth: int) -> None:
        if depth > _DEEPEST:
            raise TextError(line_of(event), f"nested deeper than {_DEEPEST} levels")
        self._reached = max(self._reached, depth)


def line_of(event: Any) -> int:
    return int(event.start_mark.line) + 1


def _merged(key: Any, value: Any) -> list[Any]:
    mappings = value if isinstance(value, list) else [value]
    if not all(isinstance(each, dict) for each in mappings):
        raise TextError(line_of(key), "<< needs a mapping")
    return mappings


def _from_base64(event: Any) -> str:
    try:
        return base64.b64decode(event.value).decode(errors="replace")
    except ValueError as error:
        raise TextError(line_of(event), f"!!binary needs base64: {error}") from error


def _is_json(text: str) -> bool:
    """True if the text is valid JSON. Text that is nested too deep for this check exceeds the limit as YAML too."""
    try:
        return may_be_json(text) and bool(json_documents(text))
    except ValueError, RecursionError:
        return False


def _json_events(text: str) -> Iterator[Any]:
    """Return YAML parser events for valid JSON.

    The YAML parser rejects some JSON, such as a leading tab or an escaped emoji.
    """
    line = 0
    position = 0
    for token in _JSON_TOKEN.finditer(text):
        line += text.count("\n", position, token.start())
        position = token.start()
        yield _json_event(token[0], yaml.Mark("", position, line, 0, None, 0))
    yield yaml.StreamEndEvent()


def _json_event(token: str, mark: yaml.Mark) -> Any:
    match token[0]:
        case "{":
            return yaml.MappingStartEvent(None, None, implicit=True, start_mark=mark)
        case "[":
            return yaml.SequenceStartEvent(None, None, implicit=True, start_mark=mark)
        case "}":
            return yaml.MappingEndEvent()
        case "]":
            return yaml.SequenceEndEvent()
        case '"':
            whole = json.loads(token).encode("utf-16", "surrogatepass").decode("utf-16", "replace")  # as in Go
            return yaml.ScalarEvent(None, None, (False, True), whole, mark)
        case _:
            return yaml.ScalarEvent(None, None, (True, False), token, mark)
