"""Converts the times in a simulation's messages from its own clock to the time of the user's jobs.

The clock starts at the newest timestamp of the cluster. A table's first job arrives at that moment, whatever its date.
With a cluster of 1 June at 00:00 and jobs that begin on 2 March at 08:00, the scheduler may thus report a reservation
"since 2026-06-01T04:40:00Z", which is 12:40 on 2 March. If no source has a date, the clock starts on an arbitrary day.
"""

import re
from functools import cached_property
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import parse_time, rfc3339_at
from berth.core.config.types import KubeSchedulerConfiguration
from berth.simulated.worlds.snapshot import DEFAULT_NOW_S, Snapshot
from berth.tools.reports.over_time_text import time_text
from berth.tools.simulate.results import Filling, RunResult, WaitingPods

_TIME: Final = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"
_TIME_IN_SENTENCE: Final = re.compile(f"(?<= ){_TIME}")


class UsersTimes:
    """Converts the sentences of a run that has started from *source*. Without dates, a time counts from the start."""

    def __init__(self, source: Snapshot, config: KubeSchedulerConfiguration) -> None:
        self._source = source
        self._config = config

    def of_run(self, run: RunResult) -> RunResult:
        waiting = self.of_document(run.waiting, list[WaitingPods])
        return replace(run, waiting=waiting, filling=run.filling and self.of_document(run.filling, Filling))

    def of_document[T](self, document: T, kind: type[T]) -> T:
        source = self._source
        if source.begins_s is None and source.now_s != DEFAULT_NOW_S:  # the clock continues the cluster's own time
            return document
        return msgspec.convert(self._converted(msgspec.to_builtins(document)), kind)

    def _converted(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {key: self._converted(each) for key, each in value.items()}
        if isinstance(value, list | tuple):
            return [self._converted(each) for each in value]
        if isinstance(value, str) and value not in self._source.notes:  # the notes on the sources have the user's dates
            return _TIME_IN_SENTENCE.sub(lambda match: self._time_text(match[0]), value)
        return value

    def _time_text(self, text: str) -> str:
        begins_s = self._source.begins_s
        try:
            elapsed_s = parse_time(text).timestamp() - int(self._source.now_s)
            if elapsed_s < 0 or (elapsed_s > 0 and text in self._written_by_user):
                return text
            if begins_s is None:
                return f"{time_text(elapsed_s)} after the start"
            return rfc3339_at(int(begins_s) + elapsed_s)
        except ValueError, OverflowError:  # a plugin may write any digits, and a wait may never end
            return text

    @cached_property
    def _written_by_user(self) -> frozenset[str]:
        """The times that a plugin may quote, such as the end of a repair in a node's annotation or in its arguments."""
        return frozenset(re.findall(_TIME, repr((self._source.objects, self._config.profiles))))
