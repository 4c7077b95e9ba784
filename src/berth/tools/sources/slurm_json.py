"""Rewrites the output of `sacct --json` as the rows that `sacct --parsable2` prints. `slurm` has the rules for both.

The layout depends on Slurm's version. Up to 22.05, a missing number is null. From 23.02, some numbers are objects such
as ``{"set": true, "infinite": false, "number": 7}``. From 23.11, the state is a list. A job contains its steps, which
are skipped, and each task of an array that has started is a job of its own.

`--column` can name the fields `Priority` and `Comment`.
"""

import re
from collections.abc import Mapping
from typing import Annotated, Final

import msgspec

from berth.api.documents import text_of
from berth.api.json_objects import rfc3339_at
from berth.simulated.worlds.snapshot import InputError
from berth.tools.records.input_budget import InputBudget
from berth.tools.sources.slurm import sacct_table
from berth.tools.sources.table_rows import Table

_START: Final = re.compile(r'\s*\{\s*"(jobs|meta|errors|warnings)"\s*:')
_MANIFEST: Final = re.compile(r'apiVersion(?:"\s*:|(?<=\napiVersion):)')  # as a key, and not inside a string
_HEAD_BYTES: Final = 256  # hold the first key, also in UTF-32
_TITLES: Final = (
    *("JobID", "JobName", "Account", "Submit", "Start", "End"),
    *("ElapsedRaw", "State", "AllocTRES", "Priority", "Comment"),
)
_ROW_FORMAT: Final = "jobs[{}]"  # not a line, because the whole output may have only one
_RULE: Final = "want the output of sacct --json"
_NO_VALUE: Final = 2**32 - 2  # Slurm's NO_VAL, the start of a job that was cancelled in the queue; INFINITE follows it

_Natural = Annotated[int, msgspec.Meta(ge=0)]


class _Optional(msgspec.Struct):
    set: bool
    infinite: bool = False
    number: _Natural = 0


_Number = _Natural | _Optional | None


class _Times(msgspec.Struct):
    submission: _Number
    start: _Number
    end: _Number
    elapsed: _Number
    eligible: _Number = None
    suspended: _Number = None


class _State(msgspec.Struct):
    current: str | list[str] = ""


class _Resource(msgspec.Struct):
    """A trackable resource (TRES). *count* is in MiB for memory, and may be negative for energy."""

    type: str
    count: int | _Optional | None
    name: str | None = None


class _Resources(msgspec.Struct):
    allocated: list[_Resource] | None = None
    requested: list[_Resource] | None = None


class _Comments(msgspec.Struct):
    job: str | None = None


class _Job(msgspec.Struct):
    job_id: int
    time: _Times
    tres: _Resources
    state: _State
    name: str | None = None
    account: str | None = None
    priority: _Number = None
    comment: _Comments = msgspec.field(default_factory=_Comments)


class _Error(msgspec.Struct):
    description: str | None = None
    error: str | None = None


class _Output(msgspec.Struct):
    jobs: list[msgspec.Raw] = []
    errors: list[_Error] = []


_OUTPUTS: Final = msgspec.json.Decoder(_Output)
_JOBS: Final = msgspec.json.Decoder(_Job, strict=False)  # a filter may have turned 7 into 7.0 or "7"


def is_sacct_json(data: bytes) -> bool:
    """Return whether *data* begins like the output of `sacct --json`, and contains no Kubernetes object."""
    return bool(_START.match(text_of(data[:_HEAD_BYTES]))) and not _MANIFEST.search(text_of(data))


def read_sacct_json(data: bytes, name: str, requested: Mapping[str, str], budget: InputBudget) -> Table:
    """Parse one or several outputs of `sacct --json` into a table with one row per job. Raises `InputError`.

    See `requested_columns` for *requested*.
    """
    try:
        outputs = _OUTPUTS.decode_lines(text_of(data))
    except (msgspec.DecodeError, RecursionError) as error:
        raise InputError(f"{name}: {_RULE}: {error}") from error
    jobs = [job for each in outputs for job in each.jobs]
    budget.spend("objects", len(jobs), name)
    failures = [f"sacct reports {it.description or it.error!r:.200}" for each in outputs for it in each.errors]
    if not jobs:
        raise InputError(f"{name}: {_RULE} with a job, got none{''.join(f'; {each}' for each in failures[:1])}")
    records = []
    errors = []
    for index, job in enumerate(jobs):
        place = f"{name}:{_ROW_FORMAT.format(index)}"
        try:
            records.append((index, place, _row(_JOBS.decode(job))))
        except msgspec.ValidationError as error:
            errors.append(InputError(f"{place}: {_RULE}: {error}"))
    table = sacct_table([(1, name, list(_TITLES)), *records], name, requested)
    return table._replace(
        unknown=[],
        row_errors=[*errors, *(table.row_errors or ())],
        notes=tuple(f"{name} may lack jobs, because {each}." for each in failures[:1]),
        row_format=_ROW_FORMAT,
    )


def _row(job: _Job) -> list[str]:
    """Return the cells of a job, in the order of `_TITLES`."""
    times = job.time
    states = job.state.current
    priority = _value(job.priority)
    return [
        str(job.job_id),
        (job.name or "").strip(),
        job.account or "",
        _date(_value(times.submission)),
        _date(_start_s(times)),
        _date(_value(times.end)),
        str(_value(times.elapsed) or 0),
        states if isinstance(states, str) else "".join(states[-1:]),  # sacct prints a flag, such as REQUEUED, alone
        ",".join(map(_resource_text, job.tres.allocated or job.tres.requested or ())),
        "" if priority is None else str(priority),
        (job.comment.job or "").strip(),
    ]


def _start_s(times: _Times) -> int | None:
    """Return a job's start. Slurm 21.08 and 22.05 write the time of eligibility there, so the end has to tell it."""
    start_s = _value(times.start)
    end_s = _value(times.end)
    if end_s and start_s == _value(times.eligible):
        return end_s - (_value(times.elapsed) or 0) - (_value(times.suspended) or 0)
    return start_s


def _value(number: int | _Optional | None) -> int | None:
    if isinstance(number, _Optional):
        return number.number if number.set and not number.infinite else None
    return number


def _date(time_s: int | None) -> str:
    return rfc3339_at(time_s) if time_s and 0 < time_s < _NO_VALUE else "Unknown"


def _resource_text(resource: _Resource) -> str:
    key = f"{resource.type}/{resource.name}" if resource.name else resource.type
    return f"{key}={_value(resource.count) or 0}"
