"""Formats the running and pending jobs of a cluster as a table."""

import math
import shlex
from collections.abc import Mapping, Sequence
from typing import Final

from berth.api.json_objects import parse_time
from berth.tools.explain.batch.brief_causes import AT_LIMIT, FITS
from berth.tools.explain.batch.jobs import JobEntry, Jobs, JobWithoutPods
from berth.tools.explain.formatting import counted, duration_text, resource_text
from berth.tools.explain.workloads.creation_warnings import warning_text
from berth.tools.explain.workloads.restarting_jobs import logs_command, most_restarted
from berth.tools.reports.terminal import safe, table

_BORROWS: Final = "A job that borrows runs on resources beyond its queue's guarantee."
_RECLAIM: Final = "The jobs with * could be evicted, because their queue uses more than its guarantee."
_MOST_WARNINGS: Final = 5  # each takes several lines of a terminal
_POSITION: Final = "A queue starts its waiting jobs in the order of their positions."
_RESTARTING: Final = (
    "A job that keeps restarting holds its resources, so other jobs may wait until it is fixed or deleted."
)


def jobs_text(
    found: Jobs, *, with_namespaces: bool, width: float = math.inf, why: str = "berth why", sources: Sequence[str] = ()
) -> str:
    """Format a table with a row per job, omitting empty columns. *with_namespaces* adds the namespace column.

    If the table is wider than *width* characters, the reason why a job is pending moves to a line below its row.
    The suggested command starts with *why*, and ends with the arguments that select the same *sources*.
    """
    rows_without_pods = list(map(_as_row, found.without_pods))
    jobs = [*rows_without_pods, *found.jobs]
    columns = _columns(jobs, found.now_s, with_namespaces=with_namespaces)
    lines = _table(columns)
    if jobs and max(map(len, lines)) > width:
        lines = _narrow_table(jobs, columns, width)
    facts = [
        *_warnings(found.without_pods, with_namespaces=with_namespaces),
        *_why_command([*found.jobs, *rows_without_pods], why, sources),
        *_logs_command(found.jobs),
        *_notes(found),
        ("Source", found.source),
    ]
    return "\n".join((*lines, "", *(safe(f"{label:12}{text}") for label, text in facts)))


def _columns(jobs: Sequence[JobEntry], now_s: float, *, with_namespaces: bool) -> dict[str, list[str]]:
    """Return the cells of the table, by the title of their column."""
    return {
        "namespace": [each.namespace * with_namespaces for each in jobs],
        "job": [each.name for each in jobs],
        "queue": [each.queue for each in jobs],
        "position": [str(each.position or "") for each in jobs],
        "pods": [f"{len(each.running)}/{_pod_count(each)}" if _pod_count(each) else "0" for each in jobs],
        "GPUs": [str(each.gpus or "") for each in jobs],
        "age": [_age(each, now_s) for each in jobs],
        "state": list(map(_state, jobs)),
    }


def _narrow_table(jobs: Sequence[JobEntry], full_columns: Mapping[str, list[str]], width: float) -> list[str]:
    """Format the table for a screen of *width* characters, with the cause of each pending job below its row."""
    columns = {"pos" if title == "position" else title: cells for title, cells in full_columns.items()}
    if columns["queue"] == columns["namespace"]:
        del columns["queue"]
    columns["state"] = [_state(each, with_cause=False) for each in jobs]
    if max(map(len, _table(columns))) > width:  # as the last column, a long name breaks only its own row
        columns["job"] = columns.pop("job")
    head, *rows = _table(columns)
    lines = [head]
    for job, row in zip(jobs, rows, strict=True):
        lines.append(row)
        if job.cause:
            lines.append(safe(f"  {_cause(job)}"))
    return lines


def _notes(found: Jobs) -> list[tuple[str, str]]:
    """Return labelled lines that explain the table's positions, restarts and asterisks, and the list's own notes."""
    notes = []
    if any(each.position for each in found.jobs):
        notes.append(_POSITION)
    if any(each.restarting for each in found.jobs):
        notes.append(_RESTARTING)
    if any(each.borrowed and not (each.waiting or each.starting) for each in found.jobs):
        notes.append(_BORROWS)
    if any(each.reclaimable for each in found.jobs):
        notes.append(_RECLAIM)
    notes += found.notes
    return [("" if index else "Note", note) for index, note in enumerate(notes)]


def _as_row(job: JobWithoutPods) -> JobEntry:
    return JobEntry(job.namespace, job.name, job.created, running=(), waiting=(), gpus=0, cause=job.warning.reason)


def _warnings(jobs: Sequence[JobWithoutPods], *, with_namespaces: bool) -> list[tuple[str, str]]:
    """Return labelled lines that quote why the *jobs* have no pods."""
    lines = [
        f"{job.name}{f' in {job.namespace}' * with_namespaces}: the {warning_text(job.warning)}."
        for job in jobs[:_MOST_WARNINGS]
    ]
    if len(jobs) > _MOST_WARNINGS:
        lines.append(f"To see all {len(jobs)} warnings, add -o yaml.")
    return [("" if index else "No pods", line) for index, line in enumerate(lines)]


def _why_command(jobs: Sequence[JobEntry], why: str, sources: Sequence[str]) -> list[tuple[str, str]]:
    """Return a labelled line with the command that explains the first job that cannot start, if there is one."""
    job = next((each for each in jobs if each.cause not in ("", FITS)), None)
    return [("For advice", f"{why} {shlex.join(('-n', job.namespace, job.name, *sources))}")] if job else []


def _logs_command(jobs: Sequence[JobEntry]) -> list[tuple[str, str]]:
    """Return a labelled line with the command that shows the last failure of the first restarting job, if any."""
    job = next((each for each in jobs if each.restarting), None)
    return [("For logs", logs_command(job.namespace, most_restarted(job.restarting)))] if job else []


def _table(columns: Mapping[str, Sequence[str]]) -> list[str]:
    shown = {title: [cell or "-" for cell in cells] for title, cells in columns.items() if any(cells)}
    numbers = [index for index, title in enumerate(shown) if title in ("position", "pos", "pods", "GPUs", "age")]
    return table([list(shown), *zip(*shown.values(), strict=True)], numbers) if shown else ["There are no jobs."]


def _pod_count(job: JobEntry) -> int:
    return len(job.running) + max(len(job.waiting), job.missing) + job.suspended


def _age(job: JobEntry, now_s: float) -> str:
    try:
        return duration_text(now_s - parse_time(job.submitted or job.created).timestamp())
    except ValueError:  # a file may have any text there
        return "?"


def _cause(job: JobEntry) -> str:
    if job.exceeds_limit and job.cause == AT_LIMIT:
        return "larger than its queue's limit"
    if job.competes_for:
        return f"not scheduled yet; competes for {resource_text(job.competes_for)}"
    return job.cause


def _state(job: JobEntry, *, with_cause: bool = True) -> str:
    if not _pod_count(job):
        return f"cannot create pods: {job.cause}" if with_cause else "cannot create pods"
    if job.starting:
        state = "starts"
    elif job.borrowed:
        state = "runs and borrows"
    else:
        state = "runs"
    if job.waiting or job.suspended:
        state = f"waits: {_cause(job)}" if with_cause else "waits"
    if job.missing:
        lack = f"gang lacks {counted(job.missing, 'pod')}"
        state = f"{lack}, {state}" if job.waiting else lack
    if job.restarting:
        restarts = "keeps restarting"
        if len(job.restarting) < len(job.running):
            restarts = (
                f"{counted(len(job.restarting), 'pod')} {'keeps' if len(job.restarting) == 1 else 'keep'} restarting"
            )
        state = f"{restarts}, {state}" if job.waiting or job.suspended or job.missing else restarts
    if 0 < len(job.reclaimable) < len(job.running):
        return f"{state} * ({counted(len(job.reclaimable), 'pod')})"
    return f"{state} *" if job.reclaimable else state
