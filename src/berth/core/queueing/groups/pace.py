"""`Pace`: limits a group that keeps failing to about four attempts a second.

A rejected group has no growing backoff, because the room for all its members would stay idle or go to others meanwhile.
Without any limit, each event of a busy cluster would cost an attempt, and two groups could wake each other for ever.

Example: a group fails at 0.0 s and at 0.1 s. It is woken again at 0.2 s, and is delayed until 0.26 s.
"""

from collections.abc import Callable
from typing import Final

from berth.api.meta import PodKey
from berth.core.queueing.groups.group_entries import GroupEntry
from berth.core.queueing.heap import KeyedHeap
from berth.core.queueing.order import Rank, rank_of

_PACE_S: Final = 0.26  # per attempt; with one attempt in advance, no second has more than five
_IN_ADVANCE: Final = 1  # attempts; so the event that follows a single failure is never delayed
_INCUMBENT_IN_ADVANCE: Final = 4  # a partly bound group wastes the room that it has, so single pods should not pass it


class Pace:
    """Computes the times until which the queue delays groups."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._delayed: KeyedHeap[PodKey, tuple[Rank, float]] = KeyedHeap()  # rank and end of the delay, by rank

    def note_attempt(self, entry: GroupEntry) -> None:
        """Count an attempt that has placed no new member."""
        entry.paced_until_s = max(entry.paced_until_s, self._clock()) + _PACE_S

    def delay_woken(self, entry: GroupEntry) -> None:
        """Delay a woken group if it has had too many attempts lately."""
        in_advance = _INCUMBENT_IN_ADVANCE if entry.incumbent_age else _IN_ADVANCE
        ready_s = entry.paced_until_s - in_advance * _PACE_S
        if ready_s > max(self._clock(), entry.delayed_until_s):
            entry.delayed_until_s = ready_s
            rank = rank_of(entry)
            self._delayed.put(entry.key, (rank, ready_s), rank)

    def yields_until_s(self, entry: GroupEntry) -> float | None:
        """Return the time until which a popped group must let a delayed group of a better rank go first, if any.

        A group yields only once per attempt, because the other group may be woken again and again.
        """
        while (best := self._delayed.peek()) is not None and best[1] <= self._clock():
            self._delayed.pop()
        entry.has_yielded = best is not None and best[0] < rank_of(entry) and not entry.has_yielded
        return best[1] if best is not None and entry.has_yielded else None
