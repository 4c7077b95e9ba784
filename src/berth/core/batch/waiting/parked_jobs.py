"""Avoids futile retries by parking an unschedulable job behind an older job of its tenant queue that is no larger.

For example, five gangs wait for 8, 16, 4, 4 and 8 identical pods, oldest first. Only the first and the third are
retried. The second and the fifth are parked behind the first, and the fourth behind the third. A parked job cannot
start before the job ahead, so it ignores cluster events and timers, and gets no reservation. It is requeued when the
job ahead stops waiting for resources.

If a user plugin defines a `sort_key`, the job ahead must not sort later by that key either, because the key decides who
gets free resources, and age decides who gets a reservation. Keys may change, so they are compared again whenever the
job ahead is requeued. Until then, neither job could start.
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable
from functools import cache
from operator import attrgetter, le
from typing import Any, NamedTuple

from berth.api.meta import PodUid
from berth.core.cluster.jobs.seniority import Seniority
from berth.core.queueing.entries import QueueEntry


class JobSize(NamedTuple):
    """The requests and age of an unschedulable job, which decide whether retrying it can be skipped.

    A job is not retried while an older, comparable job waits that is no larger in any element of *size*.

    Attributes:
        comparison_key: a key that is equal for comparable jobs: those with the same tenant queue, namespace, profile,
            constraints and names of requested resources. `job_sizes` builds the key.
        size: the resource amounts and pod counts that the job needs.
        age: a unique sort key that is lower for older jobs: the seniority, the first attempt's time and the job's key.
        likeness: a fingerprint of what a user plugin's `sort_key` reads from the job. Jobs with the same fingerprint
            keep their relative order when the plugin's data changes.
    """

    comparison_key: Hashable
    size: tuple[int, ...]
    age: tuple[Seniority, float, str]
    likeness: bytes | None = None


class _Waiter(NamedTuple):
    entry: QueueEntry
    job: JobSize
    parked_behind: dict[PodUid, QueueEntry]


class ParkedJobs:
    """Decides which unschedulable jobs are *parked*: not retried while an older job that is no larger also waits.

    The class tracks only jobs that lack nothing but resources or quota. The caller suspends and resumes their retries
    in the scheduling queue. *sort_key* returns a user plugin's sort key. No job is parked behind one with a greater
    key.

    Attributes:
        woken: the jobs that have stopped being parked, and that the caller has yet to requeue.
    """

    def __init__(self, sort_key: Callable[[QueueEntry], Any] = lambda _: ()) -> None:
        self._sort_key = sort_key
        self._sort_keys: dict[PodUid, Any] = {}  # cached sort keys, which save a plugin call per older job
        self._waiters: dict[PodUid, _Waiter] = {}
        self._ahead: dict[PodUid, _Waiter] = {}  # for each parked job, the job that it is parked behind
        # By comparison key, and then by size. Each list has the oldest job first.
        self._comparable: dict[Hashable, dict[tuple[int, ...], list[_Waiter]]] = {}
        self.woken: list[QueueEntry] = []

    def add(self, entry: QueueEntry, job: JobSize | None, *, may_park: bool) -> QueueEntry | None:
        """Record a job's failed attempt. Returns an older, no larger job for it to wait behind, if there is one.

        The job needs no retry while that older job waits. If *may_park* is False, the result is always None, but
        younger jobs may still wait behind this one. *job* is the size of *entry*, or None if it cannot be compared with
        other jobs. The job is then removed from this index.
        """
        known = self._waiters.get(entry.uid)
        if known is not None and (known.job != job or known.entry is not entry):
            self.leave(entry.uid)
        self._detach(entry)
        if job is None:
            return None
        if entry.uid not in self._waiters:
            waiter = self._waiters[entry.uid] = _Waiter(entry, job, {})
            same_size = self._comparable.setdefault(job.comparison_key, {}).setdefault(job.size, [])
            same_size.insert(_index(same_size, job), waiter)
        key = self._refresh_sort_key(entry)
        if not may_park or (ahead := self._ahead_of(job, key)) is None:
            return None
        ahead.parked_behind[entry.uid] = entry
        self._ahead[entry.uid] = ahead
        return ahead.entry

    def __contains__(self, entry: QueueEntry) -> bool:
        return entry.uid in self._waiters

    def has_parked_behind(self, entry: QueueEntry) -> bool:
        return entry.uid in self._waiters and bool(self._waiters[entry.uid].parked_behind)

    def recheck_sort_keys(self, entry: QueueEntry) -> None:
        """Resume the retries of each job that a user plugin now sorts before the older job that it waits behind.

        Only the jobs that wait behind *entry*, directly or through others, are checked.
        """
        key_of = cache(self._refresh_sort_key)
        waiters = [self._waiters[entry.uid]] if entry.uid in self._waiters else []
        while waiters:
            ahead = waiters.pop()
            for behind in [self._waiters[uid] for uid in ahead.parked_behind]:
                are_alike = ahead.job.likeness is not None and ahead.job.likeness == behind.job.likeness
                if are_alike or key_of(ahead.entry) <= key_of(behind.entry):
                    waiters.append(behind)
                else:
                    self.woken.append(behind.entry)
                    self._detach(behind.entry)

    def wake(self, test: Callable[[QueueEntry], bool]) -> None:
        """Resume the retries of the jobs that wait behind an older job, and for which *test* returns True."""
        for entry in filter(test, [self._waiters[uid].entry for uid in self._ahead]):
            self.woken.append(entry)
            self._detach(entry)

    def _refresh_sort_key(self, entry: QueueEntry) -> Any:
        self._sort_keys[entry.uid] = self._sort_key(entry)
        return self._sort_keys[entry.uid]

    def _detach(self, entry: QueueEntry) -> None:
        if ahead := self._ahead.pop(entry.uid, None):
            del ahead.parked_behind[entry.uid]

    def leave(self, uid: PodUid) -> None:
        """Stop tracking a job, and resume the retries of the jobs that were waiting directly behind it."""
        if (waiter := self._waiters.pop(uid, None)) is None:
            return
        entry, job, parked_behind = waiter
        del self._sort_keys[uid]
        self._detach(entry)
        by_size = self._comparable[job.comparison_key]
        del by_size[job.size][_index(by_size[job.size], job)]
        if not by_size[job.size]:
            del by_size[job.size]
        if not by_size:
            del self._comparable[job.comparison_key]
        for parked_job in list(parked_behind.values()):
            self.woken.append(parked_job)
            self._detach(parked_job)

    def clear(self) -> None:
        self.woken += [self._waiters[uid].entry for uid in self._ahead]
        for uid in list(self._waiters):
            self.leave(uid)

    def _ahead_of(self, job: JobSize, key: Any) -> _Waiter | None:
        """Return the older pending job whose wait makes retrying *job* futile, or None if there is none.

        The candidates are comparable, are no larger, and have a user plugin's sort key of at most *key*, which is that
        of *job*. The largest and then youngest candidate is chosen, because it will probably wait longest, which saves
        the most retries. The method refreshes the cached sort keys of some candidates.
        """
        by_size = self._comparable[job.comparison_key]
        if ahead := self._last_before(by_size[job.size], job, key):
            return ahead
        smaller = (same_size for size, same_size in by_size.items() if all(map(le, size, job.size, strict=False)))
        older = (ahead for same_size in smaller if (ahead := self._last_before(same_size, job, key)))
        return max(older, key=attrgetter("job.size", "job.age"), default=None)

    def _last_before(self, same_size: list[_Waiter], job: JobSize, key: Any) -> _Waiter | None:
        if count := _index(same_size, job):
            self._refresh_sort_key(
                same_size[count - 1].entry
            )  # stale keys would prevent parking if all keys keep falling
        older = (same_size[index] for index in reversed(range(count)))
        return next((waiter for waiter in older if self._sort_keys[waiter.entry.uid] <= key), None)


def _index(same_size: list[_Waiter], job: JobSize) -> int:
    return bisect_left(same_size, job.age, key=attrgetter("job.age"))
