"""`Backlog`: a waiting gang or pod sleeps behind an older one of its queue that is in no way larger.

For example, a team's gangs wait for 8, 16, 4, 4 and 8 equal members, the oldest first. Only the first and the third
stay awake. The second and the fifth sleep behind the first, and the fourth behind the third. A sleeper cannot start
before that one, so no event, timer or hold concerns it. It gets an attempt when that one waits for room no longer.
"""

from bisect import bisect_left
from collections.abc import Hashable
from operator import attrgetter, le
from typing import NamedTuple

from berth.api.meta import PodUid
from berth.core.queueing.entries import QueueEntry


class JobSize(NamedTuple):
    """Entries of one *line* differ only in their *size*, which is a list of amounts, and in their *age*.

    The older has the lesser age, and no two are equal.
    """

    line: Hashable
    size: tuple[int, ...]
    age: tuple[str, float, str]


class _Waiter(NamedTuple):
    entry: QueueEntry
    job: JobSize
    sleepers: dict[PodUid, QueueEntry]


class Backlog:
    """The entries whose last attempt has lacked only room or quota. A sleeper is among the *parked* entries.

    Attributes:
        woken: the entries that sleep no longer, and are still to get their attempt.
    """

    def __init__(self, parked: set[QueueEntry]) -> None:
        self._parked = parked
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
        self._parked.add(entry)
        return ahead.entry

    def has_sleepers(self, entry: QueueEntry) -> bool:
        return entry.uid in self._waiters and bool(self._waiters[entry.uid].sleepers)

    def _awaken(self, entry: QueueEntry) -> None:
        if ahead := self._ahead.pop(entry.uid, None):
            self._parked.discard(ahead.sleepers.pop(entry.uid))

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
            if sleeper in self._parked:  # else it has got an attempt for a reason of its own
                self.woken.append(sleeper)
            self._awaken(sleeper)

    def clear(self) -> None:
        for uid in list(self._waiters):
            self.leave(uid)

    def _ahead_of(self, job: JobSize) -> _Waiter | None:
        """Return the youngest older entry of the same size, or else of a smaller one. That will wait longest."""
        line = self._lines[job.line]
        if index := _index(line[job.size], job):
            return line[job.size][index - 1]
        smaller = (equals for size, equals in line.items() if all(map(le, size, job.size)))
        older = (equals[index - 1] for equals in smaller if (index := _index(equals, job)))
        return max(older, key=attrgetter("job.size", "job.age"), default=None)


def _index(equals: list[_Waiter], job: JobSize) -> int:
    return bisect_left(equals, job.age, key=attrgetter("job.age"))
