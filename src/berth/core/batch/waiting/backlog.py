"""`Backlog`: a waiting gang or pod sleeps behind an older one of its queue that is in no way larger.

For example, a team's gangs wait for 8, 16, 4, 4 and 8 equal members, the oldest first. Only the first and the third
stay awake. The second and the fifth sleep behind the first, and the fourth behind the third. A sleeper cannot start
before that one, so no event, timer or hold concerns it. It gets an attempt when that one waits for room no longer.

With a user's `sort_key`, the one ahead must go first by that too. The key decides on free room, and age on holds.
"""

from bisect import bisect_left
from collections.abc import Hashable
from operator import attrgetter, le
from typing import Any, NamedTuple

from berth.api.meta import PodUid
from berth.core.cluster.seniority import Seniority
from berth.core.queueing.entries import QueueEntry


class JobSize(NamedTuple):
    """Entries of one *line* differ only in their *size*, which is a list of amounts, and in their *age*.

    The older has the lesser age, and no two are equal.
    """

    line: Hashable
    size: tuple[int, ...]
    age: tuple[Seniority, float, str]
    sort_key: Any = ()


class _Waiter(NamedTuple):
    entry: QueueEntry
    job: JobSize
    sleepers: dict[PodUid, QueueEntry]


class Backlog:
    """The entries whose last attempt has lacked only room or quota. The caller parks the sleepers.

    Attributes:
        woken: the entries that sleep no longer, and are still to get their attempt.
    """

    def __init__(self) -> None:
        self._waiters: dict[PodUid, _Waiter] = {}
        self._ahead: dict[PodUid, _Waiter] = {}  # by sleeper
        self._lines: dict[Hashable, dict[tuple[int, ...], list[_Waiter]]] = {}  # by size, the oldest first
        self.woken: list[QueueEntry] = []

    def add(self, entry: QueueEntry, job: JobSize | None, *, may_sleep: bool) -> QueueEntry | None:
        """Note a failed attempt. Returns the entry behind which it sleeps. Without a *job*, it leaves the backlog."""
        known = self._waiters.get(entry.uid)
        if known is not None and (known.job != job or known.entry is not entry):
            self.leave(entry.uid)
        self._awaken(entry)
        if job is None:
            return None
        if entry.uid not in self._waiters:
            waiter = self._waiters[entry.uid] = _Waiter(entry, job, {})
            equals = self._lines.setdefault(job.line, {}).setdefault(job.size, [])
            equals.insert(_index(equals, job), waiter)
        if not may_sleep or (ahead := self._ahead_of(job)) is None:
            return None
        ahead.sleepers[entry.uid] = entry
        self._ahead[entry.uid] = ahead
        return ahead.entry

    def has_sleepers(self, entry: QueueEntry) -> bool:
        return entry.uid in self._waiters and bool(self._waiters[entry.uid].sleepers)

    def _awaken(self, entry: QueueEntry) -> None:
        if ahead := self._ahead.pop(entry.uid, None):
            del ahead.sleepers[entry.uid]

    def leave(self, uid: PodUid) -> None:
        """Forget an entry, and wake those that sleep behind it."""
        if (waiter := self._waiters.pop(uid, None)) is None:
            return
        entry, job, sleepers = waiter
        self._awaken(entry)
        line = self._lines[job.line]
        del line[job.size][_index(line[job.size], job)]
        if not line[job.size]:
            del line[job.size]
        if not line:
            del self._lines[job.line]
        for sleeper in list(sleepers.values()):
            self.woken.append(sleeper)
            self._awaken(sleeper)

    def clear(self) -> None:
        self.woken += [self._waiters[uid].entry for uid in self._ahead]
        for uid in list(self._waiters):
            self.leave(uid)

    def _ahead_of(self, job: JobSize) -> _Waiter | None:
        """Return the youngest older entry of the same size, or else of a smaller one. That will wait longest."""
        line = self._lines[job.line]
        if ahead := _last_before(line[job.size], job):
            return ahead
        smaller = (equals for size, equals in line.items() if all(map(le, size, job.size)))
        older = (ahead for equals in smaller if (ahead := _last_before(equals, job)))
        return max(older, key=attrgetter("job.size", "job.age"), default=None)


def _last_before(equals: list[_Waiter], job: JobSize) -> _Waiter | None:
    older = (equals[index] for index in reversed(range(_index(equals, job))))
    return next((waiter for waiter in older if waiter.job.sort_key <= job.sort_key), None)


def _index(equals: list[_Waiter], job: JobSize) -> int:
    return bisect_left(equals, job.age, key=attrgetter("job.age"))
