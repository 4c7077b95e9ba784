"""Reads a YAML or JSON file of settings, and remembers the line of each value for error messages.

The file may be in UTF-8, or in UTF-16 or UTF-32 with a byte order mark. Only the first document that is not empty
counts, and further ones cause a warning. An unquoted ``yes`` or ``no`` is a boolean, as in Kubernetes.
"""

import codecs
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import msgspec

from berth.api.documents import DocumentReader, TextError, line_of, read_at_most, text_of
from berth.core.config.field_errors import ConfigError, Fault, FaultKind, other

_MOST_MIB: Final = 1  # the limit of a ConfigMap; a file with a hundred profiles has a tenth of it


def read_bytes(path: str | Path) -> bytes:
    """The content of a file or a pipe. Raises `OSError`, also if it is too large."""
    with Path(path).open("rb") as file:
        return read_at_most(file, _MOST_MIB)


class Document:
    """The first document of YAML or JSON that is not empty. Like kube-scheduler, it ignores the rest.

    Attributes:
        value: None if there is no such document.
        lines: by the path of each value. What an alias stands for has its lines only at the anchor.
        faults: one for each repeated key, of which the last value counts, and for each text in an unknown encoding.
        ignored_line: the line at which more than empty documents follow; 0 if nothing does.
        tolerated: a phrase for each property of the text that kube-scheduler would reject.

    Raises:
        ConfigError: *data* is neither YAML nor JSON, or exceeds a limit.
    """

    def __init__(self, data: bytes) -> None:
        text = text_of(data)
        self._reader = _LineReader(text)
        self._is_garbled = text.count("\ufffd") > data.count("\ufffd".encode())
        documents = ((index, line, value) for index, (line, value) in enumerate(self._reader) if value is not None)
        self.value: Any
        try:
            skipped, _, self.value = next(documents, (0, 0, None))
        except TextError as error:
            raise ConfigError([other("", f"yaml: {error}")]) from error
        self.ignored_line = _first_line(documents)
        self.tolerated = ["an empty document before the configuration"] if skipped else []
        if data.startswith((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE)):
            self.tolerated.append("the encoding UTF-32")
        if _is_yaml_in_braces(data):
            self.tolerated.append("a file that begins with { and is not JSON")
        self.lines: dict[str, int] = {}
        self.faults: list[Fault] = []
        self._visit(self.value, "")
        names = [self.value] if isinstance(self.value, str) else self.lines
        if "\xa0" in text and any(
            "\xa0" in name for name in names
        ):  # after a colon or as indentation, it joins the key
            line = text.count("\n", 0, text.index("\xa0")) + 1
            raise ConfigError([other("", f"yaml: line {line}: replace the no-break space (U+00A0) with a space")])

    def _visit(self, value: Any, path: str) -> None:
        if self._is_garbled and isinstance(value, str) and "\ufffd" in value:
            self.faults.append(other(path, "the text has bytes that are not UTF-8: save the file as UTF-8"))
        _, members = self._reader.members.pop(id(value), (None, []))
        here: dict[str | int, str] = {}
        for key, line in members:
            if key in here:
                where = f" at {path}" if path else ""
                detail = f'line {line}: key "{key}" already set in map{where}'
                self.faults.append(Fault(here[key], FaultKind.STRICT, detail=detail))
            here[key] = _path_of(key, path)
            self.lines[here[key]] = line
        for key, member_path in here.items():
            self._visit(value[key], member_path)


def _is_yaml_in_braces(data: bytes) -> bool:
    """Return whether Kubernetes would take the text for JSON, because of its first character, and fail to read it."""
    if not data.lstrip().startswith(b"{"):
        return False
    try:
        msgspec.json.decode(data, type=msgspec.Raw)
    except msgspec.DecodeError:
        return True
    return False


def _path_of(key: str | int, parent: str) -> str:
    if isinstance(key, int):
        return f"{parent}[{key}]"
    return f"{parent}.{key}" if parent else key


def _first_line(documents: Iterator[tuple[int, int, Any]]) -> int:
    try:
        return next((line for _, line, _ in documents), 0)
    except TextError as error:
        return error.line


class _LineReader(DocumentReader):
    """A document reader that remembers the line of each member of a list or mapping, by the `id` of that container."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.members: dict[int, tuple[Any, list[tuple[str | int, int]]]] = {}

    def _append(self, items: list[Any], start: Any, value: Any) -> None:
        self._note(items, len(items), start)
        super()._append(items, start, value)

    def _put(self, mapping: dict[str, Any], key: Any, value: Any, depth: int) -> None:
        self._note(mapping, key.value, key)
        super()._put(mapping, key, value, depth)

    def _note(self, parent: Any, key: str | int, event: Any) -> None:
        self.members.setdefault(id(parent), (parent, []))[1].append((key, line_of(event)))
