"""`Reports`: an outbox for the messages to users that arise outside a scheduling attempt.

Any event handler may add a report, even in a standby replica. A standby must not write to the API server, so reports
are sent only while a `ScheduleOne` event is handled.

A report is *deferred* while it rests on a stale kind. Otherwise a pod could be told that its PodGroup does not exist,
only because the scheduler cannot read PodGroups.
"""

import enum
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.objects import Kind
from berth.core.queueing.stale_kinds import StaleKinds

Senders = Mapping[enum.Enum, Callable[[Any], None]]
"""The function that formats and sends each kind of report."""


class ReportKind(enum.Enum):
    """The occasion of a report. The comment names the type of its subject."""

    GATED = enum.auto()  # `QueueEntry`
    WAITING_GROUP_GONE = enum.auto()  # `GroupKey`
    GROUP_NOT_ADMITTED = enum.auto()  # `GroupWait`
    GROUP_RUNS = enum.auto()  # the `Group` and its scheduler name
    BLOCKED_BY_RESERVATION = enum.auto()  # `QueueEntry`
    NOMINATION_GIVEN_UP = enum.auto()  # the `Pod` and a note


class _Report(NamedTuple):
    subject: Any
    pods: Sequence[PodInfo]
    sources: Sequence[Kind[Any]]


class Reports:
    """An outbox of messages to users, such as why a pod is gated, oldest first.

    A newer message replaces one of the same kind and key, and keeps its position.
    """

    def __init__(self, stale: StaleKinds) -> None:
        self._stale = stale
        self.unsent: dict[tuple[enum.Enum, Hashable], _Report] = {}
        self._deferred: dict[tuple[enum.Enum, Hashable], _Report] = {}

    def add(
        self,
        kind: enum.Enum,
        key: Hashable,
        subject: Any,
        *,
        pods: Sequence[PodInfo] = (),
        sources: Sequence[Kind[Any]] = (),
    ) -> None:
        """Add a report that rests on the kinds *sources*, and on those that the *pods* need."""
        reports = self._deferred if (kind, key) in self._deferred else self.unsent
        reports[kind, key] = _Report(subject, pods, sources)

    def drop(self, kind: enum.Enum, key: Hashable) -> bool:
        """Drop an outdated report. Returns True if there was one."""
        return bool(self.unsent.pop((kind, key), None) or self._deferred.pop((kind, key), None))

    def pop(self) -> tuple[enum.Enum, Any] | None:
        """Remove the oldest report. Return its kind and subject, or None if the report is deferred instead."""
        first = next(iter(self.unsent))
        report = self.unsent.pop(first)
        if self._must_wait(report):
            self._deferred[first] = report
            return None
        return first[0], report.subject

    def resume(self) -> None:
        """Return the deferred reports whose kinds have caught up to the outbox."""
        for key in [key for key, report in self._deferred.items() if not self._must_wait(report)]:
            self.unsent[key] = self._deferred.pop(key)

    def deferred_pods(self) -> Iterator[Sequence[PodInfo]]:
        return (report.pods for report in self._deferred.values())

    def _must_wait(self, report: _Report) -> bool:
        stale = self._stale
        return bool(stale.since_s) and (stale.includes_any(report.sources) or bool(stale.needed_by(report.pods)))
