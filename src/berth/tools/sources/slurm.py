"""Turns the output of Slurm's `sacct` into a table of jobs. Each node of a job becomes one member of a gang.

For example, a job with `cpu=64,gres/gpu=16,mem=512G,node=2` becomes two members, each with 32 CPU, 8 GPUs and 256Gi.

The columns `NCPUS`, `NNodes`, `ReqMem` and `ReqGRES` are read too. An export may have ordinary units, such as `4s` or
`8022.0MB`, where `MB` and `GB` mean MiB and GiB, as in Slurm.
"""

import csv
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final

from berth.api.quantity import parse_quantity
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.formatting import listed
from berth.tools.sources.table_rows import (
    GPU,
    NO_TITLES,
    ON_REQUEST,
    TIMES,
    Cell,
    Column,
    Table,
    requested_columns,
)
from berth.tools.sources.table_text import decoded
from berth.tools.sources.table_values import TableValues

# sacct's column titles for each field of a job, in lower case and in order of preference.
_TITLES: Final = {
    "id": ("jobid", "jobidraw"),
    "name": ("jobname",),
    "team": ("account",),
    "arrival": ("submit",),
    "start": ("start",),
    "end": ("end",),
    "run time": ("elapsedraw", "elapsed"),
    "state": ("state",),
    "members": ("nnodes", "allocnodes", "reqnodes"),
    "cpu": ("ncpus", "alloccpus", "reqcpus"),
    "memory": ("reqmem",),
    GPU: ("alloctres", "reqtres"),
    "gres": ("allocgres", "reqgres"),  # of Slurm before 20.11
}
_HEAD_BYTES: Final = 65536  # hold the header and the ruler of all fields, and stay below csv's limit for a cell
_JOB_TITLES: Final = frozenset((*_TITLES["id"], *_TITLES["name"], *_TITLES["end"], *_TITLES["run time"]))
_RESOURCE_TITLES: Final = frozenset((*_TITLES["cpu"], *_TITLES[GPU]))
_ORDINARY: Final = frozenset(("cpu", "cpus", "cores", "gpu", "gpus", "memory"))  # somebody has edited the header
_UNFINISHED: Final = ("PENDING", "RUNNING", "SUSPENDED", "REQUEUED")
_RULER: Final = re.compile(r"-+( -+)+ *")  # below the header, unless sacct had --parsable
_ELAPSED: Final = re.compile(r"(?:(\d{1,6})-)?(?:(\d{1,6}):)??(?:(\d{1,6}):)?(\d{1,12})(?:\.\d+)?")
_MINUTES_AND_SECONDS: Final = re.compile(r"\d\d:[0-5]\d")  # as in Elapsed; in other tables, 30:00 is ambiguous
_AMOUNT: Final = re.compile(r"(\d{1,15}(?:\.\d+)?)([KMGTP]?)([nc?]?)")
_WITH_BYTES: Final = re.compile(r"(.*\d)\s*([KMGT])i?B?", re.IGNORECASE)  # as an export may write it: 8022.0MB
_GROUPED_OR_DECIMAL: Final = re.compile(r"[1-9]\d{0,2}\.\d{3}(?![KMGTP][nc?]?$)\D*")  # but sacct itself writes 7.812G
_GRES: Final = re.compile(r"\bgpu\b(?::(?!\d+(?:,|$))[^:,]+)?(?::(\d+))?")  # such as gpu, gpu:2 or gpu:v100:2
_IN_QUOTES: Final = re.compile(r'^"(.*)"$')  # as another program may have saved it
_MIB: Final = 2**20
_FIRST_STEPS: Final = ("batch", "extern")
_CLEAR_ID: Final = re.compile(r"\.|[^+]$")  # sacct ends a cut value with +, and the dot of a step may be lost
_FORMAT: Final = "JobID,JobName,Account,Submit,Start,End,Elapsed,AllocTRES"
_COMMAND: Final = f"sacct --allusers --allocations --parsable2 --starttime now-30days --format={_FORMAT}"
_Rows = dict[int, dict[str, Cell]]  # by line number, and then by the column's meaning
_Record = tuple[int, str, list[str]]  # a row's line number, its place for errors, and its cells


def read_sacct(data: bytes, name: str, requested: Mapping[str, str] = NO_TITLES) -> Table:
    """Parse the output of `sacct` into a table with one row per job. Check `is_sacct` first. Raises `InputError`.

    See `requested_columns` for *requested*.
    """
    text, notes = decoded(data, name)
    records = [(line, f"{name}:{line}", cells) for line, cells in _records(text, name)]
    is_from_spreadsheet = _separator(text.lstrip().partition("\n")[0]) == ";"
    table = sacct_table(records, name, requested, may_group_digits=is_from_spreadsheet)
    return table._replace(notes=(*notes, *table.notes))


def sacct_table(
    records: Sequence[_Record], name: str, requested: Mapping[str, str], *, may_group_digits: bool = False
) -> Table:
    """Convert the *records* of the file *name*, the first of which is the header. Raises `InputError`.

    As in sacct, the point in ``1.500s`` is decimal. With *may_group_digits*, such a value is ambiguous, and an error.
    """
    (header_line, header_place, titles), *body = records
    columns = _columns(titles, requested, header_place)
    cells, shape_errors = _cells_by_line(body, titles, columns)
    jobs, job_errors = _jobs_by_line(cells, may_group_digits=may_group_digits)
    used = {each.number for each in columns.values()}
    unknown = [title for number, title in enumerate(titles, 1) if title and number not in used]
    note = f"{name} lacks whole JobIDs, so steps are told from jobs by names and times. To be sure, run {_COMMAND}"
    has_whole_ids = all(_CLEAR_ID.search(_text(row, "id")) for row in cells.values())
    return Table(
        separator=",",
        columns=_columns_of_jobs(columns, jobs),
        rows=jobs,
        header_line=header_line,
        has_titles=False,
        unknown=unknown,
        row_errors=[*shape_errors, *job_errors],
        notes=() if has_whole_ids else (note,),
    )


def _columns(titles: list[str], requested: Mapping[str, str], place: str) -> dict[str, Column]:
    """Return the recognized columns of the header at *place*, by meaning. Raises `InputError` if times are missing."""
    numbers = {title.lower(): number for number, title in enumerate(titles, 1)}
    columns = {
        meaning: Column(number, titles[number - 1], meaning, "")
        for meaning, names in _TITLES.items()
        if (number := next(filter(None, map(numbers.get, names)), 0))
    }
    has_start_and_end = columns.keys() >= {"start", "end"}
    has_times = has_start_and_end or ("run time" in columns and columns.keys() & {"arrival", "start"})
    if not has_times:
        missing = listed(title for title in ("Submit", "Start", "End") if title.lower() not in numbers)
        raise InputError(f"{place}: want the times of jobs, but it lacks {missing}; run {_COMMAND}")
    return columns | requested_columns(requested, titles, place)


def _cells_by_line(
    records: Iterable[_Record], titles: list[str], columns: Mapping[str, Column]
) -> tuple[_Rows, list[InputError]]:
    """Return the cells of each job or step, and an error for each record that is not as wide as the header."""
    rows = {}
    errors = []
    for line, place, texts in records:
        if len(texts) != len(titles):
            errors.append(InputError(f"{place}: want {len(titles)} cells as in the header, got {len(texts)}"))
        elif texts != titles:  # concatenated outputs repeat the header
            rows[line] = {meaning: Cell(texts[column.number - 1], column, place) for meaning, column in columns.items()}
    return rows, errors


def _jobs_by_line(rows: _Rows, *, may_group_digits: bool) -> tuple[_Rows, list[InputError]]:
    """Convert the *rows* that are jobs. Return them, and the errors of the invalid ones, which are skipped."""
    jobs = {}
    errors = []
    amounts = (row[meaning] for row in rows.values() for meaning in ("run time", "memory") if meaning in row)
    values = TableValues(amounts, separator=",")  # for amounts with ordinary units
    for line in _lines_of_jobs(rows):
        try:
            if may_group_digits:
                _check_points(rows[line])
            jobs[line] = _job(rows[line], values)
        except InputError as error:
            if _text(rows[line], GPU).endswith("+"):  # sacct cuts the longest values, so all GPUs would be left out
                raise
            errors.append(error)
    return jobs, errors


def _columns_of_jobs(columns: Mapping[str, Column], jobs: _Rows) -> dict[str, Column]:
    """Return the columns of the converted table, in which one column of sacct, such as AllocTRES, may fill several."""
    kept = {meaning: column for meaning, column in columns.items() if meaning in (*TIMES, *ON_REQUEST, "cpu", GPU)}
    filled = {meaning: cell.column for row in jobs.values() for meaning, cell in row.items() if cell.text}
    return kept | filled


def _lines_of_jobs(rows: Mapping[int, Mapping[str, Cell]]) -> Iterator[int]:
    """Yield the line numbers of the rows that are jobs, and skip the rows that are job steps.

    A step has a dot in its JobID, as in ``123.batch``. If the ID is missing or truncated, a heuristic applies: a step
    has not waited, and is either named ``batch`` or ``extern``, or follows another step and starts while the job runs.
    """
    job: Mapping[str, Cell] = {}
    is_step = False
    for line, next_line in pairwise((*rows, 0)):
        row = rows[line]
        start = _text(row, "start") or _text(row, "arrival")
        is_within = _text(job, "start") <= start <= (_text(job, "end") or start)
        has_steps = _text(rows.get(next_line, {}), "name") in _FIRST_STEPS
        is_first = bool(job) and _text(row, "name") in _FIRST_STEPS
        # A step may show the arrival of its job. So does the next task of an array, but that has the job's name too.
        has_times_of_job = start == _text(job, "start") and _text(row, "arrival") == _text(job, "arrival")
        starts_with_job = has_times_of_job and _text(row, "name") != _text(job, "name")
        has_not_waited = _text(row, "arrival") in ("", start) or starts_with_job
        is_further_step = is_step and is_within and not has_steps
        is_like_step = has_not_waited and (is_first or is_further_step)
        has_usable_id = _CLEAR_ID.search(_text(row, "id"))
        is_step = "." in row["id"].text if has_usable_id else is_like_step
        if not is_step:
            job = row
            yield line


def _text(row: Mapping[str, Cell], meaning: str) -> str:
    return row[meaning].text if meaning in row else ""


def is_sacct(data: bytes) -> bool:
    """Return whether *data* looks like the output of Slurm's `sacct`, judging by the column titles in its first row.

    The row needs a title for the job, such as JobID, and one for its resources, such as AllocTRES. A title such as
    ``cpu`` or ``memory`` marks an ordinary CSV table instead.
    """
    _, header = next(_records(decoded(data[:_HEAD_BYTES]).text, ""), (0, []))
    titles = {title.lower() for title in header}
    return bool(titles & _JOB_TITLES and titles & _RESOURCE_TITLES) and _ORDINARY.isdisjoint(" ".join(titles).split())


def _check_points(cells: Mapping[str, Cell]) -> None:
    for meaning in ("run time", "memory"):
        if _GROUPED_OR_DECIMAL.fullmatch(_text(cells, meaning)):
            raise cells[meaning].fault("want a number without a point that may separate thousands")


def _separator(header: str) -> str:
    return max("|\t;,", key=header.count)


def _records(table: str, name: str) -> Iterator[tuple[int, list[str]]]:
    lines = [(number, text) for number, text in enumerate(table.splitlines(), 1) if text.strip()]
    if not lines:
        return
    if len(lines) > 1 and _RULER.fullmatch(lines[1][1]):
        spans = [each.span() for each in re.finditer("-+", lines[1][1])]
        yield from ((line, [text[a:b].strip() for a, b in spans]) for line, text in lines if text != lines[1][1])
        return
    separator = _separator(lines[0][1])
    is_unquoted = separator == "|" and '"' not in lines[0][1]  # sacct itself never quotes, so a quote is text
    for line, text in lines:
        is_plain = is_unquoted and text.count(separator) == lines[0][1].count(separator)
        try:
            cells = next(csv.reader([text], delimiter=separator, quotechar=None if is_plain else '"'))
        except csv.Error as error:
            raise InputError(f"{name}:{line}: want a row as sacct writes it, got {text!r:.80}: {error}") from error
        if any(cells):  # a spreadsheet writes separators for its empty rows
            yield line, [_IN_QUOTES.sub(r"\1", cell.strip()) for cell in cells]


def _job(cells: Mapping[str, Cell], values: TableValues) -> dict[str, Cell]:
    row = {meaning: cells[meaning] for meaning in ("name", "team", "arrival", "start", "end") if meaning in cells}
    some = next(iter(cells.values()))
    run_s = _elapsed_s(cells["run time"], values) if "run time" in cells else None
    has_no_start = "start" in cells and not cells["start"].text[:1].isdecimal()
    is_unfinished = _text(cells, "state").startswith(_UNFINISHED) or run_s == 0 or has_no_start
    if is_unfinished:
        return row | {meaning: _cell(row.get(meaning, some), meaning, "") for meaning in ("start", "end")}
    has_no_end = {"start", "end"} <= row.keys() and not row["end"].text[:1].isdecimal()
    if run_s is not None and not has_no_end:  # start and end are local times, which jump when the clocks change
        row["run time"] = _cell(cells["run time"], "run time", f"{run_s}s")
    row |= {meaning: cells[meaning] for meaning in ON_REQUEST if meaning in cells}
    interval = row.get("checkpoint")
    if interval and not interval.column.unit and _MINUTES_AND_SECONDS.fullmatch(interval.text):
        row["checkpoint"] = interval._replace(text=f"{_elapsed_s(interval, values)}s")
    return row | _requests(cells, values)


def _requests(cells: Mapping[str, Cell], values: TableValues) -> dict[str, Cell]:
    """Return a job's node count and per-node requests. The job's totals are divided evenly, and rounded up."""
    found = {meaning: cells[meaning] for meaning in ("members", "cpu", "memory") if meaning in cells}
    if gres := cells.get("gres"):
        count = (match[1] or "1") if (match := _GRES.search(gres.text)) else "0"
        found[GPU] = gres._replace(text=f"{count}n" if gres.column.title.lower() == "reqgres" else count)
    if tres := cells.get(GPU):
        if tres.text.endswith("+"):
            raise tres.fault("want the whole value; give sacct the flag --parsable2")
        pairs = dict(each.partition("=")[::2] for each in tres.text.split(","))
        typed = next((value for key, value in pairs.items() if key.startswith("gres/gpu:")), "0")
        named = {"members": "node", "cpu": "cpu", "memory": "mem"}
        found |= {meaning: tres._replace(text=pairs[key]) for meaning, key in named.items() if key in pairs}
        found[GPU] = tres._replace(text=pairs.get("gres/gpu", typed))
    nodes = max(1, int(_amount(found["members"], 1)[0])) if "members" in found else 1
    cpus = _amount(found["cpu"], 1)[0] if "cpu" in found else nodes
    row = {}
    for meaning, cell in found.items():
        amount, per = _bytes(cell, values) if meaning == "memory" else _amount(cell, 1)
        whole = amount * {"n": nodes, "c": cpus}.get(per, 1)
        each = {"cpu": f"{math.ceil(1000 * whole / nodes)}m", "memory": f"{math.ceil(whole / nodes / _MIB)}Mi"}
        text = str(nodes) if meaning == "members" else each.get(meaning, str(math.ceil(whole / nodes)))
        row[meaning] = _cell(cell, meaning, text)
    return row


def _cell(like: Cell, meaning: str, text: str) -> Cell:
    return Cell(text, like.column._replace(meaning=meaning), like.place)


def _amount(cell: Cell, plain_unit: int) -> tuple[float, str]:
    """Parse a Slurm amount such as ``16Gn``. Return the value, and its suffix: `n` is per node, and `c` per CPU.

    A number without K, M, G, T or P is multiplied by *plain_unit*.
    """
    if not (found := _AMOUNT.fullmatch(cell.text or "0")):
        raise cell.fault("want an amount as sacct writes it, such as 8, 4000M or 16Gn")
    return float(found[1]) * (1024 ** (1 + "KMGTP".index(found[2])) if found[2] else plain_unit), found[3]


def _bytes(cell: Cell, values: TableValues) -> tuple[float, str]:
    """Parse memory like `_amount`, or with a unit such as MB. Slurm's megabyte has 1024 * 1024 bytes."""
    if _AMOUNT.fullmatch(cell.text) or not (found := _WITH_BYTES.fullmatch(cell.text)):
        return _amount(cell, _MIB)
    column = cell.column._replace(meaning="memory", unit=f"{found[2]}i")
    return float(parse_quantity(values.quantity(Cell(found[1], column, cell.place)))), ""


def _elapsed_s(cell: Cell, values: TableValues) -> float:
    if not (found := _ELAPSED.fullmatch(cell.text)):
        return values.duration_s(cell, "want a time such as 1-02:30:00, 90s or 1h30m")
    days, hours, minutes, seconds = (int(each or 0) for each in found.groups())
    return ((days * 24 + hours) * 60 + minutes) * 60 + seconds
