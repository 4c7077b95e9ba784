"""Parses a CSV table of jobs into columns and rows. Detects the separator and the header row."""

import csv
import io
import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from types import MappingProxyType
from typing import Final, NamedTuple

from berth.api.documents import text_of
from berth.simulated.worlds.snapshot import InputError
from berth.tools.sources.table_text import decoded

GPU: Final = "nvidia.com/gpu"
TIMES: Final = ("arrival", "run time", "start", "end")
# These count only if ``--column`` names them, because many exports have a column Priority that must preempt nothing.
ON_REQUEST: Final = ("priority", "checkpoint")
OTHERS: Final = ("name", "team", "queue", "members", "gpu model", *ON_REQUEST)  # all further columns are resources
NO_TITLES: Final[Mapping[str, str]] = MappingProxyType({})
_NAMES: Final = {
    "arrival": "arrival arrivaltime arrives arrivesafter arrived submit submitted submittedat submittime submission "
    "submissiontime created createdat creationtime creationtimestamp",
    "run time": "runtime runsfor duration elapsed elapsedtime",
    "start": "start started starttime startedat",
    "end": "end ended endtime endedat finish finished finishtime finishedat completed completedat completiontime",
    "name": "name job jobname",
    "team": "team namespace",
    "queue": "queue",
    "members": "members pods replicas workers",
    "gpu model": "gpumodel",
    "cpu": "cpu cpus cores vcpu vcpus cpucores cpurequest numcpu numcpus",
    "memory": "memory mem ram memoryrequest",
    GPU: "gpu gpus gpurequest gpucount numgpu numgpus",
    "ephemeral-storage": "ephemeralstorage",
}
_MEANINGS: Final = {name: meaning for meaning, names in _NAMES.items() for name in names.split()}
_RESOURCE: Final = re.compile(r"[a-z0-9.-]+\.[a-z]+/[\w.-]+|hugepages-\d+[KMG]i", re.ASCII | re.IGNORECASE)
_UNIT_IN_BRACKETS: Final = re.compile(r"(.*?)\s*[(\[](.*)[)\]]")
_UNIT_AS_WORD: Final = re.compile(
    r"(.*?)[ _-](?:in[ _])?(m?s|secs?|seconds|m|mins?|minutes|h|hours|d|days|[kmgt]i?b?|bytes|milli|millicores|utc)",
    re.IGNORECASE,
)
_NO_UNITS: Final = ("count", "number", "#", "each", "request", "requests", "requested")
# A column such as "CPU hours" is not a request.
_USAGE_UNIT: Final = re.compile(r"^[shd]$|sec|min|hour|day|%", re.IGNORECASE)
_SEPARATORS: Final = ",;\t|"
_HEAD_BYTES: Final = 8192  # the header must be within these, so that detection is fast for large files
_MAX_TITLE_ROWS: Final = 20
_SIGN_OF_MANIFESTS: Final = re.compile(r"""^\s*[{\[]|^[ -]*["']?(apiVersion|kind)["']?:""", re.MULTILINE)
_SUFFIXES: Final = (".csv", ".tsv")


class Column(NamedTuple):
    """A table column, with its 1-based *number* and its *title* as written.

    *meaning* is the canonical name, or empty if the title is unknown. For example, the title ``RAM (GiB)`` has the
    meaning ``memory`` and the unit ``GiB``.
    """

    number: int
    title: str
    meaning: str
    unit: str


class Cell(NamedTuple):
    """A table cell with its whitespace trimmed. *place* is ``file:line``, for error messages."""

    text: str
    column: Column
    place: str

    def fault(self, rule: str) -> InputError:
        got = f"{self.text!r:.80}" if self.text else "an empty cell"
        return InputError(f"{self.place}: column {self.column.number} ({self.column.title}): {rule}, got {got}")


class Table(NamedTuple):
    """A table of jobs whose cells are still strings.

    Attributes:
        columns: the recognized columns, by canonical name (`Column.meaning`).
        rows: the cells, by line number and then by the column's canonical name.
        has_titles: whether there is text above the header row.
        unknown: descriptions of the ignored columns, for a note to the user.
        row_errors: the errors of skipped rows. None if the format tolerates no invalid row.
        row_format: turns a key of *rows* into the row's name in a note.
    """

    separator: str
    columns: dict[str, Column]
    rows: dict[int, dict[str, Cell]]
    header_line: int
    has_titles: bool
    unknown: list[str]
    row_errors: list[InputError] | None = None
    notes: tuple[str, ...] = ()
    row_format: str = "line {}"


def is_table(data: bytes, name: str) -> bool:
    """Return whether a file is a CSV table of jobs: it is named ``.csv`` or ``.tsv``, or has a known header row.

    A file whose start looks like YAML or JSON manifests is never a table.
    """
    head = data[:_HEAD_BYTES]
    if _SIGN_OF_MANIFESTS.search(text_of(head)):
        return False
    return name.lower().removesuffix(".gz").endswith(_SUFFIXES) or _header(decoded(head).text) is not None


def read_table(data: bytes, name: str, requested: Mapping[str, str] = NO_TITLES) -> Table:
    """Parse a CSV file, skipping empty rows, repeated headers and rows above the header. Raises `InputError`.

    See `requested_columns` for *requested*.
    """
    text, notes = decoded(data, name)
    if (header := _header(text[:_HEAD_BYTES])) is None:
        first = next((each for each in text.splitlines() if each.strip()), "")
        rule = "want a header that names the columns, such as arrival,run time,cpu,memory"
        raise InputError(f"{name}:1: {rule}, got {first!r:.80}")
    separator, header_line, titles = header
    columns = [_column(number, title) for number, title in enumerate(titles, 1)]
    known: dict[str, Column] = {}
    for column in (each for each in columns if each.meaning):
        if (first_column := known.setdefault(column.meaning, column)) is not column:
            cell = Cell(column.title, column, f"{name}:{header_line}")
            raise cell.fault(f"want one column for {column.meaning}, which column {first_column.number} is")
    known |= requested_columns(requested, titles, f"{name}:{header_line}")
    used = {each.number for each in known.values()}
    rows = {}
    has_titles = False
    unknown = {each.number: _with_hint(each.title, known) for each in columns if each.title and each.number not in used}
    min_cells = max(each.number for each in columns if each.title)
    for line, cells in _records(text, separator, name):
        if line <= header_line or cells == titles:
            has_titles |= line < header_line
            continue
        if len(cells) < min_cells or any(cells[len(titles) :]):
            rule = f"want {len(titles)} cells as in the header, with quotes around a value that has {separator!r}"
            raise InputError(f"{name}:{line}: {rule}, got {len(cells)}: {separator.join(cells)!r:.80}")
        untitled = (each.number for each, cell in zip(columns, cells, strict=False) if cell and not each.title)
        unknown |= {number: f"column {number}, which has no title" for number in untitled}
        rows[line] = {each.meaning: Cell(cells[each.number - 1], each, f"{name}:{line}") for each in known.values()}
    return Table(separator, known, rows, header_line, has_titles, list(unknown.values()), notes=notes)


def requested_columns(requested: Mapping[str, str], titles: Sequence[str], place: str) -> dict[str, Column]:
    """Find the columns that ``--column`` names among the *titles* of the header at *place*. Raises `InputError`.

    *requested* maps meanings of `ON_REQUEST` to titles. A title may differ in case and spacing, and may lack the unit:
    ``save every`` finds ``Save_Every (min)``, unless another column matches more exactly.
    """
    columns = {}
    for meaning, wanted in requested.items():
        ranks = [_match_rank(_tidy(wanted), title) for title in titles]
        best = [number for number, rank in enumerate(ranks, 1) if rank and rank == max(ranks)]
        flag = f"{place}: --column {meaning}={wanted}"
        if not best:
            raise InputError(f"{flag}: want a column of that title, got the columns {', '.join(filter(None, titles))}")
        if len(best) > 1:
            raise InputError(f"{flag}: want one column of that title, got the columns {best[0]} and {best[1]}")
        title = titles[best[0] - 1]
        columns[meaning] = Column(best[0], title, meaning, _name_and_unit(title)[1].replace(" ", ""))
    return columns


def _match_rank(wanted: str, title: str) -> int:
    """Return 0 if *title* does not match *wanted*, and otherwise a higher number for a more exact match."""
    letters = _letters(wanted) or wanted
    return (title == wanted) + 2 * (_letters(title) == letters) + (_letters(_name_and_unit(title)[0]) == letters)


def _name_and_unit(title: str) -> tuple[str, str]:
    found = _UNIT_IN_BRACKETS.fullmatch(title) or _UNIT_AS_WORD.fullmatch(title)
    return (found[1], found[2]) if found else (title, "")


def _tidy(cell: str) -> str:
    """Return a cell with single spaces between its words, and with plain characters for full-width ones."""
    return " ".join(unicodedata.normalize("NFKC", cell).split())


def _records(text: str, separator: str, name: str) -> Iterator[tuple[int, list[str]]]:
    """Yield the starting line number and the cells of each non-empty CSV row."""
    reader = csv.reader(io.StringIO(text, newline=""), delimiter=separator, skipinitialspace=True)
    line = 1
    try:
        for cells in reader:
            has_unclosed_quote = any("\n" in each and each.count(separator) >= len(cells) - 1 > 0 for each in cells)
            if has_unclosed_quote:
                raise InputError(f"{name}:{line}: want a closing quote, got a cell that swallows the next row")
            if any(tidy := list(map(_tidy, cells))):
                yield line, tidy
            line = reader.line_num + 1
    except csv.Error as error:
        raise InputError(f"{name}:{line}: want CSV with closed quotes: {error}") from error


def _header(head: str) -> tuple[str, int, list[str]] | None:
    """Find the header in *head*, the start of a CSV file, and return its separator, line number and column titles.

    The header is the row with the most recognized titles. Return None if no row has at least two.
    """
    found = []
    for separator in _SEPARATORS:
        reader = csv.reader(io.StringIO(head.replace("\0", ""), newline=""), delimiter=separator, skipinitialspace=True)
        line = 1
        for _, cells in zip(range(_MAX_TITLE_ROWS), reader, strict=False):
            titles = list(map(_tidy, cells))
            found.append((sum(bool(_column(0, each).meaning) for each in titles), (separator, line, titles)))
            line = reader.line_num + 1
    count, best = max(found, key=lambda each: each[0], default=(0, None))
    return best if count > 1 else None


def _column(number: int, title: str) -> Column:
    with_unit = (form.fullmatch(title) for form in (_UNIT_IN_BRACKETS, _UNIT_AS_WORD))
    for name, unit in ((title, ""), *(each.groups() for each in with_unit if each)):
        meaning = _MEANINGS.get(_letters(name), "")
        if _RESOURCE.fullmatch(name):
            meaning = name.lower() if "/" in name else f"hugepages{name[9:]}"
        if meaning in TIMES:
            return Column(number, title, meaning, unit.replace(" ", ""))
        is_unitless = meaning and (not unit or unit.lower() in _NO_UNITS or title.endswith("(s)"))
        if is_unitless:
            return Column(number, title, meaning, "")
        has_unit = meaning not in ("", *OTHERS) and "/" not in meaning
        if has_unit and not _USAGE_UNIT.search(unit):
            return Column(number, title, meaning, unit.replace(" ", ""))
    return Column(number, title, "", "")


def _letters(title: str) -> str:
    return re.sub(r"[\s_.:#*-]", "", title.casefold())


def _with_hint(title: str, known: dict[str, Column]) -> str:
    unused = [name for name, meaning in _MEANINGS.items() if meaning not in known]
    meant = get_close_matches(_letters(title), unused, n=1, cutoff=0.75)
    return f"{title} (did you mean {_MEANINGS[meant[0]]}?)" if meant else title
