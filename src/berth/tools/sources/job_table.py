"""Converts a table of jobs into Job manifests, annotated with their arrival and run times for the simulator.

For example, a row with 4 members and 8 GPUs becomes a Job with `parallelism: 4` and 8 GPUs per pod, and a PodGroup with
`minCount: 4`. A job with one member gets no PodGroup. A priority is set in both objects, because a gang is
unschedulable if its pods and its PodGroup differ in priority.
"""

import re
import unicodedata
from collections.abc import Container, Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple
from zlib import crc32

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, replaced, rfc3339_at
from berth.api.volcano import QUEUE_ANNOTATION
from berth.simulated.worlds.snapshot import InputError, Snapshot, title_of
from berth.simulated.worlds.time_annotations import ARRIVES_AFTER, CHECKPOINTS_EVERY, RUNS_FOR, annotated_s
from berth.tools.explain.formatting import counted, listed
from berth.tools.simulate.table_jobs import FROM_TABLE, GPU_MODEL, WAITED, is_from_table
from berth.tools.sources.table_priorities import MAX_TABLE_PRIORITY, MIN_TABLE_PRIORITY
from berth.tools.sources.table_rows import OTHERS, TIMES, Cell, Table
from berth.tools.sources.table_values import TableValues

_MAX_MEMBERS: Final = 100_000  # the limit of an Indexed Job's parallelism
_MAX_DEVICES: Final = 10**9  # some extended resources count bytes or thousandths
_LONGEST_NAME: Final = 63  # of a namespace, and of a Job, whose name becomes a label
_MAX_NAME_PREFIX: Final = 45  # characters; the rest is for suffixes that make the name unique
_EMPTY_VALUES: Final = ("", "-", "n/a", "na", "none", "null", "unknown")  # as exports write an empty cell
_NAMES: Final = ("name", "team", "queue", "gpu model")
# A title such as "Priority (1=highest)" or "Rank" may mean that the lowest number wins.
_SUGGESTS_ORDER: Final = re.compile(r"[0-9]|high|low|top|best|first|urgent|rank|nice|order", re.IGNORECASE)


class _Times(NamedTuple):
    arrival_s: float
    runs_for_s: float


class _Timeline(msgspec.Struct, frozen=True):
    """The times of a table's jobs.

    Attributes:
        finished: the times of each finished job, by its line in the file. There is at least one such job.
        unfinished: the lines of the jobs without a start or an end.
        row_errors: an error for each row that cannot be read.
        begins_s: the Unix time of the first arrival, or None if the table has offsets such as ``90s`` instead of dates.
    """

    finished: dict[int, _Times]
    unfinished: list[int]
    row_errors: list[InputError]
    begins_s: float | None


def table_snapshot(table: Table, name: str, namespace: str) -> Snapshot:
    """Convert *table*, which was read from the file *name*, to Jobs and PodGroups. Raises `InputError`.

    A job's namespace is its team, or else its queue, or else *namespace*. Unfinished jobs are skipped with a note.
    """
    _check_columns(table, name)
    cells = (cell for row in table.rows.values() for meaning, cell in row.items() if meaning not in _NAMES)
    values = TableValues(cells, table.separator)
    timeline = _read_timeline(table, name, values)
    objects = []
    places: dict[str, str] = {}
    for number, (line, times) in enumerate(timeline.finished.items(), 1):
        row = table.rows[line]
        queue = _label(row.get("queue")) or _label(row.get("team"))
        team = _label(row.get("team")) or queue or namespace
        meta = {
            "name": _unique_job_name(row, number, team, places),
            "namespace": team,
            "labels": {FROM_TABLE: ""},
            "annotations": _arrival_annotations(row, values, times.arrival_s, timeline.begins_s),
        }
        for obj in _manifests(row, values, meta, times.runs_for_s, queue):
            objects.append(obj)
            places[title_of(obj)] = f"{name}:{line}"
    notes = (*_notes(table, name, timeline.unfinished), *_notes_on_timeline(timeline, name, values))
    return Snapshot(objects, origin=name, notes=notes, places=places, begins_s=timeline.begins_s)


def _read_timeline(table: Table, name: str, values: TableValues) -> _Timeline:
    """Read the times of all rows. Raises `InputError` if no job has finished, or if too many rows cannot be read.

    A format that tolerates such rows (see `Table.row_errors`) may have as many of them as it has finished jobs.
    """
    is_dated: list[bool] = []
    finished = {}
    unfinished = []
    row_errors = list(table.row_errors or ())
    for line, row in table.rows.items():
        try:
            times = _times(row, values, is_dated)
        except InputError as error:
            row_errors.append(error)
            continue
        if times:
            finished[line] = times
        else:
            unfinished.append(line)
    max_row_errors = 0 if table.row_errors is None else len(finished)
    if len(row_errors) > max_row_errors:
        raise row_errors[0]
    if not finished:
        raise InputError(f"{name}:{table.header_line}: want a row with a finished job, got none")
    begins_s = min(each.arrival_s for each in finished.values()) if is_dated[0] else None
    return _Timeline(finished, unfinished, row_errors, begins_s)


def _unique_job_name(row: dict[str, Cell], number: int, namespace: str, taken: Container[str]) -> str:
    """Return the name of the job in *row*, with the job's *number* appended if the name is missing or in use.

    *taken* has the titles of the earlier objects, such as ``Job team-a/train``.
    """
    name = (_label(row.get("name")) or "job")[:_MAX_NAME_PREFIX].rstrip("-")
    while name == "job" or f"Job {namespace}/{name}" in taken:
        name = f"{name}-{number}"
    return name


def _arrival_annotations(
    row: dict[str, Cell], values: TableValues, arrival_s: float, begins_s: float | None
) -> dict[str, str]:
    """Return the annotations that say when a job arrives, and how long the job waited according to its *row*."""
    annotations = {ARRIVES_AFTER: f"{arrival_s - (begins_s or 0):.3f}s"}
    table_has_dates = begins_s is not None
    with suppress(KeyError, InputError):  # given arrival and run time, the start may be missing or invalid
        start_s, is_date = values.moment(row["start"])
        if is_date == table_has_dates and start_s != arrival_s:
            annotations[WAITED] = f"{start_s - arrival_s:.3f}"
    return annotations


def on_common_timeline(sources: Sequence[Snapshot]) -> Iterator[Snapshot]:
    """Yield the sources, with the jobs of all job tables (CSV files or `sacct` output) placed on one timeline.

    Each table's arrival times are relative to its own first job. This function makes them relative to the earliest date
    of any source. For example, if one table begins at 08:00 and another at 09:00, the jobs of the second arrive 1 hour
    later than they would alone. Tables without dates, and other sources, are not shifted.

    If a table reuses a job name of an earlier table, all its jobs get a suffix, so that no job overwrites another.
    """
    begins_s = min((each.begins_s for each in sources if each.begins_s is not None), default=None)
    taken = set[str]()
    for number, source in enumerate(sources, 1):
        is_table = (
            source.objects and len(source.places) == len(source.objects) and all(map(is_from_table, source.objects))
        )
        if not is_table:
            yield replace(source, begins_s=begins_s)
            continue
        delay_s = 0 if source.begins_s is None or begins_s is None else source.begins_s - begins_s
        suffix = f"-{number}" if taken.intersection(source.places) else ""
        objects = [_moved(each, delay_s, suffix) for each in source.objects]
        places = dict(zip(map(title_of, objects), source.places.values(), strict=True))
        taken.update(places)
        yield replace(source, objects=objects, places=places, begins_s=begins_s)


def _moved(obj: JsonObject, delay_s: float, suffix: str) -> JsonObject:
    """Return a table's Job or PodGroup with its arrival delayed by *delay_s*, and *suffix* appended to its name."""
    name = obj["metadata"]["name"] + suffix
    later = {ARRIVES_AFTER: f"{(annotated_s(ARRIVES_AFTER, obj) or 0) + delay_s:.3f}s"}
    obj = {**obj, "metadata": {**obj["metadata"], "name": name, "annotations": obj["metadata"]["annotations"] | later}}
    if obj["kind"] == "Job" and obj["spec"]["parallelism"] > 1:
        return replaced(obj, ("spec", "template", "spec", "schedulingGroup", "podGroupName"), name)
    return obj


def _check_columns(table: Table, name: str) -> None:
    known = table.columns.keys()
    lacks = {
        "a column arrival": not known & {"arrival", "start"},
        "a column run time, or start and end": not ("run time" in known or known >= {"start", "end"}),
        "a column with requests, such as cpu, memory or gpu": not known - {*TIMES, *OTHERS},
    }
    if rule := next((each for each, is_lacking in lacks.items() if is_lacking), None):
        titles = ", ".join((*(each.title for each in table.columns.values()), *table.unknown))
        raise InputError(f"{name}:{table.header_line}: want {rule}, got the columns {titles}")


def _times(row: dict[str, Cell], values: TableValues, is_dated: list[bool]) -> _Times | None:
    """Return the arrival and run time of the job in *row*, or None if the job has not finished.

    A table must use either dates or offsets such as ``90s`` throughout. The list *is_dated* is shared by all rows: it
    starts empty, and records whether the first parsed time was a date.
    """

    def moment_s(cell: Cell) -> float:
        seconds, is_date = values.moment(cell)
        if not is_dated:
            is_dated.append(is_date)
        if is_date != is_dated[0]:
            raise cell.fault(f"want {'a date' if is_dated[0] else 'a time since the start'}, as in the cells before")
        return seconds

    if "run time" in row:
        return _Times(moment_s(row.get("arrival") or row["start"]), values.duration_s(row["run time"]))
    arrival_s = moment_s(row["arrival"]) if "arrival" in row else None
    if _is_empty(row["start"]) or _is_empty(row["end"]):
        return None
    start_s = moment_s(row["start"])
    if (end_s := moment_s(row["end"])) < start_s:
        raise row["end"].fault(f"want a time after the start {row['start'].text}")
    return _Times(start_s if arrival_s is None else arrival_s, end_s - start_s)


def _manifests(
    row: dict[str, Cell], values: TableValues, meta: JsonObject, runs_for_s: float, queue: str
) -> Iterator[JsonObject]:
    members = 1 if _is_empty(row.get("members")) else values.count(row["members"], 1, _MAX_MEMBERS)
    requests = {
        meaning: str(values.count(cell, 0, _MAX_DEVICES)) if "/" in meaning else values.quantity(cell)
        for meaning, cell in row.items()
        if meaning not in (*TIMES, *OTHERS) and not _is_empty(cell)
    }
    requests = {resource: amount for resource, amount in requests.items() if amount != "0"}
    limits = {
        resource: amount for resource, amount in requests.items() if "/" in resource or resource.startswith("hugepages")
    }
    container = {"name": "main", "image": "job", "resources": {"requests": requests, "limits": limits}}
    spec: JsonObject = {"restartPolicy": "Never", "containers": [container]}
    if devices := [each for each in limits if "/" in each]:  # as the admission plugin ExtendedResourceToleration does
        spec["tolerations"] = [{"key": each, "operator": "Exists", "effect": "NoSchedule"} for each in devices]
    priority = {}
    if not _is_empty(row.get("priority")):
        priority["priority"] = values.integer(row["priority"], MIN_TABLE_PRIORITY, MAX_TABLE_PRIORITY)
    spec |= priority
    if members > 1:
        spec["schedulingGroup"] = {"podGroupName": meta["name"]}
        policy = {"schedulingPolicy": {"gang": {"minCount": members}}, **priority}
        yield {"apiVersion": "scheduling.k8s.io/v1beta1", "kind": "PodGroup", "metadata": meta, "spec": policy}
    annotations = {RUNS_FOR: f"{runs_for_s:.3f}s"} | ({QUEUE_ANNOTATION: queue} if queue else {})
    if not _is_empty(row.get("checkpoint")) and (interval_s := values.duration_s(row["checkpoint"])):
        annotations[CHECKPOINTS_EVERY] = f"{interval_s:.3f}s"
    if devices and not _is_empty(row.get("gpu model")):
        annotations[GPU_MODEL] = row["gpu model"].text
    template = {"metadata": {"annotations": annotations}, "spec": spec}
    job = {"parallelism": members, "completions": members, "backoffLimit": 2**31 - 1, "template": template}
    # As in the manual's Job, an eviction is no failure. Otherwise a one-pod Job would lose its queue position.
    job["podFailurePolicy"] = {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]}
    yield {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": job}


def _is_empty(cell: Cell | None) -> bool:
    return cell is None or cell.text.lower() in _EMPTY_VALUES


def _label(cell: Cell | None) -> str:
    """Convert a cell to a DNS label, or to an empty string if the cell is empty.

    Accents are removed. A checksum is appended if the label would be empty or too long, or would lose non-ASCII
    letters, so that such texts keep different labels.
    """
    if cell is None or cell.text in ("", "-"):
        return ""
    text = "".join(
        char for char in unicodedata.normalize("NFKD", cell.text.casefold()) if not unicodedata.combining(char)
    )
    label = re.sub(r"[^a-z0-9]+", "-", text).strip("-")
    has_valid_length = 0 < len(label) <= _LONGEST_NAME
    if has_valid_length and not any(char.isalnum() and not char.isascii() for char in text):
        return label
    return f"{label[:_MAX_NAME_PREFIX]}-{crc32(text.encode()):08x}".lstrip("-")


def _notes(table: Table, name: str, unfinished: Sequence[int]) -> list[str]:
    notes = list(table.notes)
    if table.has_titles:
        notes.append(f"{name}: the text above the header in line {table.header_line} is ignored.")
    if table.unknown:
        notes.append(f"{name}: unknown columns are ignored: {', '.join(table.unknown)}.")
    if "arrival" not in table.columns:
        notes.append(f"{name} has no column arrival, so each job arrives at its start.")
    if (priority := table.columns.get("priority")) and _SUGGESTS_ORDER.search(priority.title):
        notes.append(
            f"{name}: in the column {priority.title}, a larger number counts as a higher priority, as in Kubernetes. "
            "If the table means the opposite, reverse its numbers."
        )
    if unfinished:
        lines = listed(map(table.row_format.format, unfinished))
        notes.append(f"{name}: left out {counted(len(unfinished), 'job')} without a start or an end ({lines}).")
    simulated = {line: table.rows[line] for line in sorted(table.rows.keys() - unfinished)}
    for meaning, column in table.columns.items():
        is_request = meaning not in (*TIMES, *OTHERS)
        if not (is_request or meaning == "priority"):
            continue
        if empty := [line for line, row in simulated.items() if _is_empty(row.get(meaning))]:
            jobs = counted(len(empty), "job")
            value = "0" if is_request else "the default priority"
            lines = listed(map(table.row_format.format, empty))
            notes.append(f"{name}: {column.title} counts as {value} for {jobs} without a value ({lines}).")
    return notes


def _notes_on_timeline(timeline: _Timeline, name: str, values: TableValues) -> Iterator[str]:
    """Yield a note on the rows that cannot be read, and one on the period that a table with dates covers."""
    if errors := timeline.row_errors:
        yield f"Left out {counted(len(errors), 'row')} that cannot be read. {errors[0]}."
    if timeline.begins_s is not None:
        ends = timeline.begins_s, max(each.arrival_s for each in timeline.finished.values())
        first, last = (rfc3339_at(each) for each in ends)
        zones = " Its dates have no time zone, so they are read as UTC." if values.lacks_zones else ""
        yield f"{name} has {counted(len(timeline.finished), 'job')}, with arrivals from {first} to {last}.{zones}"
