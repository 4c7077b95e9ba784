"""Converts the times in a simulation's messages from its own clock to the time of the user's jobs.

The clock starts at the newest timestamp of the cluster, or on an arbitrary day if the cluster has none. A table's first
job arrives at that moment, whatever its date. So the scheduler may report a reservation "since 2026-01-01T04:40:00Z"
for jobs that begin on 2 March at 08:00, which is 12:40 on that day.
"""

import re
from collections.abc import Sequence
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import parse_time, rfc3339_at
from berth.simulated.worlds.snapshot import DEFAULT_NOW_S, Snapshot
from berth.tools.reports.over_time_text import time_text
from berth.tools.simulate.results import Filling, RunResult, Simulation, WaitingPods

_TIME_IN_SENTENCE: Final = re.compile(r"(?<= )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ")


def with_users_times(simulation: Simulation, sources: Sequence[Snapshot]) -> Simulation:
    """Convert the messages of each run. *sources* has what each run has started from."""

    def converted(run: RunResult, source: Snapshot) -> RunResult:
        waiting = in_users_time(run.waiting, list[WaitingPods], source)
        return replace(run, waiting=waiting, filling=run.filling and in_users_time(run.filling, Filling, source))

    return replace(simulation, runs=list(map(converted, simulation.runs, sources, strict=True)))


def in_users_time[T](document: T, kind: type[T], source: Snapshot) -> T:
    """Convert the sentences in a *document* of the type *kind*. Without dates, a time counts from the start."""
    if source.begins_s is None and source.now_s != DEFAULT_NOW_S:  # the clock continues the cluster's own time
        return document
    return msgspec.convert(_converted(msgspec.to_builtins(document), source), kind)


def _converted(value: Any, source: Snapshot) -> Any:
    if isinstance(value, dict):
        return {key: _converted(each, source) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_converted(each, source) for each in value]
    if isinstance(value, str) and value not in source.notes:  # the notes on the sources have the user's dates
        return _TIME_IN_SENTENCE.sub(lambda match: _time_text(match[0], source), value)
    return value


def _time_text(text: str, source: Snapshot) -> str:
    try:
        elapsed_s = parse_time(text).timestamp() - int(source.now_s)
        if elapsed_s < 0:  # the time is from the sources
            return text
        if source.begins_s is None:
            return f"{time_text(elapsed_s)} after the start"
        return rfc3339_at(int(source.begins_s) + elapsed_s)
    except ValueError, OverflowError:  # a plugin may write any digits, and a wait may never end
        return text
