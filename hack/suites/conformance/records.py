"""The file format of vectors: one JSON document per line, optionally gzipped.

A *scenario* has a cluster, pods to schedule in order, and the outcome for each. A *hint document* has a pending pod,
changes of other objects, and each plugin's hints. Unknown fields are errors, so that none goes unchecked.

A line may name a file in ``questions``, relative to its own. It then takes the fields that it lacks from the line of
the same ``name`` there. So the project stores each cluster once, and for each version only the answers.
"""

import gzip
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO, Final, cast

import msgspec
from msgspec import UNSET, UnsetType

QUESTIONS: Final = Path(__file__).parent / "questions"
VECTORS: Final = Path(__file__).parent / "vectors"
SUFFIXES: Final = (".jsonl", ".jsonl.gz")

Document = dict[str, Any]
_Fields = dict[str, msgspec.Raw]


class VectorError(Exception):
    """Vectors that cannot be found or read; the text names the place."""


class Record(msgspec.Struct, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True, omit_defaults=True):
    """The base of all records. Their fields have camel-case names in files, and unknown fields are refused."""


class StatusRecord(Record, frozen=True):
    """The answer of a plugin."""

    code: str
    plugin: str = ""
    reasons: tuple[str, ...] = ()


class Outcome(Record, frozen=True):
    """The result for one pod. Absent fields do not apply.

    ``feasible`` None without an ``error`` means that the pod fits nowhere; ``scores`` are node -> plugin -> score.
    """

    pod: str
    num_nodes: int
    feasible: tuple[str, ...] | None = None
    nodes: dict[str, StatusRecord] = msgspec.field(default_factory=dict)
    absent_nodes: StatusRecord | None = None
    pre_filter_message: str = ""
    unschedulable_plugins: tuple[str, ...] = ()
    scores: dict[str, dict[str, int]] = msgspec.field(default_factory=dict)
    totals: dict[str, int] = msgspec.field(default_factory=dict)
    best: tuple[str, ...] = ()
    chosen: str = ""
    message: str = ""
    post_filter: StatusRecord | None = None
    nominated_node: str = ""
    victims: tuple[str, ...] = ()
    error: str | None = None


class Scenario(Record, frozen=True):
    """A cluster, pods, and one outcome for each pod; manifests are left as JSON until their kind is known."""

    name: str
    group: str
    version: str
    objects: tuple[msgspec.Raw, ...]
    pods: tuple[msgspec.Raw, ...]
    expect: tuple[Outcome, ...]
    config: dict[str, Any] | None = None
    gates: dict[str, bool] = msgspec.field(default_factory=dict)


class Change(Record, frozen=True):
    """A change of one object: ``old`` is absent for an add, ``new`` for a delete."""

    resource: str
    op: str
    old: msgspec.Raw | UnsetType = UNSET
    new: msgspec.Raw | UnsetType = UNSET


class EventAnswers(Record, frozen=True):
    """One event, and the hint of each plugin that registered for it."""

    event: str
    plugins: dict[str, str]


class HintDocument(Record, frozen=True):
    """A pending pod, changes, and the events of each change."""

    name: str
    group: str
    version: str
    objects: tuple[msgspec.Raw, ...]
    pod: msgspec.Raw
    events: tuple[Change, ...]
    expect: tuple[tuple[EventAnswers, ...], ...]
    config: dict[str, Any] | None = None
    gates: dict[str, bool] = msgspec.field(default_factory=dict)


Vector = Scenario | HintDocument

_FIELDS: Final = msgspec.json.Decoder(_Fields)
_SCENARIO: Final = msgspec.json.Decoder(Scenario)
_HINTS: Final = msgspec.json.Decoder(HintDocument)


def vector_files(paths: Iterable[Path]) -> list[Path]:
    """The vector files among *paths* and, recursively, in the folders among them, each once.

    Raises:
        VectorError: a path does not exist, or has no vectors.
    """
    found: dict[Path, None] = {}
    for path in paths:
        files = [path] if path.is_file() else sorted(p for p in path.rglob("*") if p.name.endswith(SUFFIXES))
        if not files:
            raise VectorError(f"{path}: no such file, or no {' or '.join(SUFFIXES)} files in this folder")
        found.update(dict.fromkeys(files))
    return list(found)


def read_vectors(path: Path) -> Iterator[Vector]:
    """The vectors of one file.

    Raises:
        VectorError: a line is invalid.
    """
    for place, fields in _completed(path):
        with _errors_at(place):
            line = msgspec.json.encode(fields)
            vector = _HINTS.decode(line) if "events" in fields else _SCENARIO.decode(line)
        asked = len(vector.pods if isinstance(vector, Scenario) else vector.events)
        if asked != len(vector.expect):
            raise VectorError(f"{place}: {asked} questions, {len(vector.expect)} expectations")
        yield vector


def read_documents(path: Path) -> Iterator[Document]:
    """The vectors or questions of one file, as plain JSON.

    Raises:
        VectorError: a line is no JSON object.
    """
    for _, fields in _completed(path):
        yield {key: msgspec.json.decode(value) for key, value in fields.items()}


def _completed(path: Path) -> Iterator[tuple[str, _Fields]]:
    """The place and the fields of each line, with those of its question if that is in another file."""
    by_file: dict[str, dict[bytes, _Fields]] = {}
    for place, fields in _lines(path):
        link = fields.pop("questions", None)
        if link is None:
            yield place, fields
            continue
        with _errors_at(place):
            file = msgspec.json.decode(link, type=str)
        if file not in by_file:
            by_file[file] = {_name(each): each for _, each in _lines(path.parent / file)}
        question = by_file[file].get(_name(fields))
        if question is None:
            raise VectorError(f"{place}: {file} has no question named {_name(fields).decode()}")
        yield place, question | fields


def _lines(path: Path) -> Iterator[tuple[str, _Fields]]:
    with _errors_at(str(path)), _opened(path) as lines:
        for number, line in enumerate(lines, start=1):
            if line.strip():
                place = f"{path}:{number}"
                with _errors_at(place):
                    fields = _FIELDS.decode(line)
                yield place, fields


def _name(fields: _Fields) -> bytes:
    return bytes(fields.get("name", b"null"))


def _opened(path: Path) -> BinaryIO:
    return cast("BinaryIO", gzip.open(path)) if path.name.endswith(".gz") else path.open("rb")


@contextmanager
def _errors_at(place: str) -> Iterator[None]:
    try:
        yield
    except (OSError, EOFError, msgspec.MsgspecError) as error:
        raise VectorError(f"{place}: {error}") from error
