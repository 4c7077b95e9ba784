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


class Kind(NamedTuple):
    """Entries of one *line* differ only in their *size*, which is a list of amounts, and in their *age*.

    The older has the lesser age, and no two are equal.
    """

    line: Hashable
    size: tuple[int, ...]
    age: tuple[str, float, str]


class _Waiter(NamedTuple):
    entry: QueueEntry
    kind: Kind
    sleepers: dict[PodUid, QueueEntry]


class Backlog:
    """The entries whose last attempt has lacked only room or quota.

    Attributes:
        woken: the entries that sleep no longer. The queue takes them out, and gives them an attempt.
    """

    def __init__(self) -> None:
        self._waiters: dict[PodUid, _Waiter] = {}
        self._lines: dict[Hashable, dict[tuple[int, ...], list[_Waiter]]] = {}  # by size, the oldest first
        self.woken: list[QueueEntry] = []

    def file(self, entry: QueueEntry, kind: Kind | None, *, may_sleep: bool) -> None:
        """Note a failed attempt, and set `QueueEntry.behind`. Without a *kind*, the entry leaves the backlog."""
        known = self._waiters.get(entry.uid)
        if known is not None and (known.kind != kind or known.entry is not entry):
            self.leave(entry.uid)
        self.awaken(entry)
        if kind is None:
            return
        if entry.uid not in self._waiters:
            waiter = self._waiters[entry.uid] = _Waiter(entry, kind, {})
            equals = self._lines.setdefault(kind.line, {}).setdefault(kind.size, [])
            equals.insert(_index(equals, kind), waiter)
        if may_sleep and (ahead := self._ahead_of(kind)):
            ahead.sleepers[entry.uid] = entry
            entry.behind = ahead.entry

    def awaken(self, entry: QueueEntry) -> None:
        """Note that an entry gets an attempt for a reason of its own."""
        if entry.behind is not None:
            self._waiters[entry.behind.uid].sleepers.pop(entry.uid, None)
            entry.behind = None

    def leave(self, uid: PodUid) -> None:
        """Forget an entry, and wake those that sleep behind it."""
        if (waiter := self._waiters.pop(uid, None)) is None:
            return
        entry, kind, sleepers = waiter
        self.awaken(entry)
        line = self._lines[kind.line]
        del line[kind.size][_index(line[kind.size], kind)]
        if not line[kind.size]:
            del line[kind.size]
        if not line:
            del self._lines[kind.line]
        for each in sleepers.values():
            each.behind = None
            self.woken.append(each)

    def clear(self) -> None:
        for uid in list(self._waiters):
            self.leave(uid)

    def _ahead_of(self, kind: Kind) -> _Waiter | None:
        """Return the youngest older entry of the same size, or else of a smaller one. That will wait longest."""
        line = self._lines[kind.line]
        if index := _index(line[kind.size], kind):
            return line[kind.size][index - 1]
        smaller = (equals for size, equals in line.items() if all(map(le, size, kind.size)))
        older = (equals[index - 1] for equals in smaller if (index := _index(equals, kind)))
        return max(older, key=attrgetter("kind.size", "kind.age"), default=None)


def _index(equals: list[_Waiter], kind: Kind) -> int:
    return bisect_left(equals, kind.age, key=attrgetter("kind.age"))
