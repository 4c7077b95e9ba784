"""Asks whether a job that sleeps for lack of room, or behind another job, could start or evict.

The judge waits for a rest, and excuses all held room. By then a timer may have hidden a missed turn. This check comes
as soon as the scheduler has nothing to do. It runs a real cycle, which shares no code with the proof of a shortage.

The time alone can give a job its turn, and the next review then wakes it. So a turn is missed only if the job has had
no attempt by that review.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from testkit.stories.judge.violation import Violation

from berth.core.queueing.entries import QueueEntry
from berth.core.scheduler import Scheduler

REVIEWED_S: Final = 1.5  # after an event, its review has run and woken the pods that may reclaim


class _Turn(NamedTuple):
    entry: QueueEntry
    attempts: int
    due_s: float
    action: str


class Turns:
    """The sleeping jobs that could act."""

    def __init__(self) -> None:
        self._open: list[_Turn] = []

    def look(self, scheduler: Scheduler, now_s: float) -> None:
        """A question calls no extender, so nothing is asked if there is one."""
        dry_runs = scheduler.dry_runs()
        for entry in () if scheduler.config.extenders else dry_runs.queue.unschedulable():
            if entry.shortage is None and not dry_runs.queue.is_parked(entry):
                continue
            attempt = dry_runs.attempt(entry.pod)
            # A pod that is being deleted needs no eviction. The job's turn comes when that pod is gone.
            victims = [victim for victim in attempt.victims if victim.pod.metadata.deletion_timestamp is None]
            if attempt.status.ok or attempt.assignments:
                action = "start"
            else:
                action = f"evict {victims[0].key}" if victims else ""
            if action:
                self._open.append(_Turn(entry, entry.attempts, now_s + REVIEWED_S, action))

    def missed(self, scheduler: Scheduler, next_s: float) -> Iterator[Violation]:
        """Yield the turns whose jobs sleep on. Nothing happens before *next_s*."""
        due = [turn for turn in self._open if turn.due_s < next_s]
        self._open = [turn for turn in self._open if turn.due_s >= next_s]
        for entry, attempts, _, action in due:
            if entry.attempts == attempts and any(it is entry for it in scheduler.dry_runs().queue):
                yield Violation("missed turn", f"{entry.key} sleeps, and could {action}")
