"""Lets a guaranteed job of another queue go before the members that a gang would borrow for beyond its minimum.

The fair-share order compares only each queue's first job, and only a gang's minimum. Suppose that 16 GPUs are free, an
elastic gang needs 8 and could use 16, and another queue's guaranteed job needs 8. If the gang took all 16, the other
job would evict half of the gang in the same second.

So a gang first places only its needed members. Its optional members wait until each guaranteed job that could start
now has had one attempt. A running gang still places the members that its queue's guarantee covers, so two such gangs
never wait for each other.
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable, Iterator, Sequence
from itertools import islice
from typing import Final, Protocol

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.batch.quotas.quotas import TenantQueue, quotas_of
from berth.core.batch.reservations.waiting_jobs import WaitingJobs
from berth.core.cluster.jobs.needed_members import needed_members
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.scheduling.core_state import CoreState

_MOST_JOBS: Final = 8  # each costs a dry run, during which no pod is scheduled
_YIELD_S: Final = 0.1  # the other job is active, so its attempt comes long before


class StartChecks(Protocol):
    """The part of `DryRunScheduler` that this module calls. That class imports this package."""

    def could_start(self, pod: Pod) -> bool: ...


class OptionalMembers:
    """Decides before each attempt of a gang whether its optional members must wait."""

    def __init__(self, core: CoreState, waiting: WaitingJobs, dry_runs: Callable[[], StartChecks]) -> None:
        self._core = core
        self._quotas = quotas_of(core.cluster)
        self._waiting = waiting
        self._dry_runs = dry_runs
        self._put_back: list[GroupEntry] = []

    def admit(self, entry: GroupEntry) -> bool:
        """Set `entry.only_needed` for a popped gang. Return False if all its pending members must wait."""
        queue = self._core.queue
        rival = self._rival_of(entry)
        entry.only_needed = rival is not None
        entry.num_guaranteed = 0
        if rival is None:
            return True
        self._waiting.track(entry).yielded_to.setdefault(_turn_of(rival), rival.attempts)
        queue.activate([rival.info.pod])
        if any(leaf.missing for leaf in self._core.cluster.groups.leaves(entry.root)):
            return True
        entry.num_guaranteed = self._num_guaranteed(entry)
        if entry.num_guaranteed:
            return True
        self._put_back.append(entry)
        return False

    def settle(self) -> None:
        """Set the timers of the gangs that `admit` has refused, which the scheduling queue has put back by now."""
        while self._put_back:
            entry = self._put_back.pop()
            entry.shortage = None  # or the timer's attempt could be skipped
            self._core.queue.wake_at(entry, self._core.tasks.now_s + _YIELD_S)

    def _rival_of(self, entry: GroupEntry) -> QueueEntry | None:
        """Return a guaranteed job that could start now, and has had no attempt since the gang first yielded to it."""
        if not self._quotas.is_on or entry.size <= sum(
            leaf.missing for leaf in self._core.cluster.groups.leaves(entry.root)
        ):
            return None
        unit = self._quotas.unit_of([member.info for member in self._core.queue.groups.members_of(entry)])
        if unit is None or not self._quotas.borrows(unit):
            return None
        yielded_to = self._waiting.get(entry).yielded_to
        jobs = (
            job
            for job in self._guaranteed_jobs(unit.queue)
            if yielded_to.get(_turn_of(job), job.attempts) == job.attempts
        )
        return next((job for job in islice(jobs, _MOST_JOBS) if self._dry_runs().could_start(job.info.pod)), None)

    def _guaranteed_jobs(self, own: TenantQueue) -> Iterator[QueueEntry]:
        """Yield the waiting jobs of other queues that are within a guarantee, but only one of several equal ones."""
        quotas = self._quotas
        queue = self._core.queue
        seen: set[Hashable] = set()
        for job in queue.sub_queues:
            if job.gated or job.info.pod.spec.node_name or queue.is_parked(job):
                continue
            tenant = quotas.queue_of(job.info.pod)
            key = tenant, job.info.spec_template, _size_of(job)
            if tenant is None or tenant is own or key in seen:
                continue
            seen.add(key)
            if self._is_guaranteed(queue.needed_pods(job)):
                yield job

    def _num_guaranteed(self, entry: GroupEntry) -> int:
        """Return how many pending members each group of a running gang can add without borrowing."""
        by_group = self._core.queue.groups.members_by_group(entry).items()

        def would_borrow(count: int) -> bool:
            return not self._is_guaranteed([pod for each in by_group for pod in needed_members(*each, count)])

        return bisect_left(range(1, entry.size + 1), True, key=would_borrow)

    def _is_guaranteed(self, pods: Sequence[PodInfo]) -> bool:
        unit = self._quotas.unit_of(pods)
        return unit is not None and not self._quotas.borrows(unit)


def _turn_of(job: QueueEntry) -> tuple[PodUid, int]:
    """Identify a job with its number of pending pods, so that a gang that has placed a member gets another turn."""
    return job.uid, _size_of(job)


def _size_of(job: QueueEntry) -> int:
    return job.size if isinstance(job, GroupEntry) else 1
