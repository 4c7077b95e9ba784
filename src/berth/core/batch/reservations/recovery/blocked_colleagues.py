"""Finds out whether a gang that fails at startup keeps another job of its tenant queue from starting.

Such a gang should give up its nodes, but only for a job that can use them. For example, a pod that waits for a missing
volume or for another node pool cannot. If the gang yielded to that pod, other queues would borrow the nodes, and the
gang would evict them again. Many rules decide whether a job can start, so the answer comes from dry runs.

A *colleague* is another pending job of the gang's queue, with at least the gang's priority. Without quotas, the whole
cluster counts as one queue.

Dry runs call neither extenders nor Permit plugins, so the gang may yield to a job that one of them then rejects.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from collections.abc import Set as AbstractSet
from typing import Final, Protocol

from berth.api.pod import Pod
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.batch.reservations.recovery.lost_members import FailingGang
from berth.core.batch.reservations.waiting_jobs import WaitingJobs
from berth.core.cluster.jobs.seniority import seniority_of
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.scheduling.core_state import CoreState

_MAX_PODS: Final = 64  # in the dry runs of one crash, during which no pod is scheduled


class DryRuns(Protocol):
    """The part of `DryRunScheduler` that this module calls. That class imports this package."""

    def nodes_of_job(
        self, pod: Pod, without: Sequence[NodeReservation] = (), without_pods: Sequence[PodInfo] = ()
    ) -> AbstractSet[str]: ...


class BlockedColleagues:
    """Checks a few colleagues at each crash: the smallest first, and the others at later crashes."""

    def __init__(self, core: CoreState, waiting: WaitingJobs, dry_runs: Callable[[], DryRuns]) -> None:
        self._core = core
        self._dry_runs = dry_runs
        self._quotas = quotas_of(core.cluster)
        self._waiting = waiting

    def check(self, gang: FailingGang, others: Sequence[FailingGang]) -> bool:
        """Return True if a colleague waits only for the resources of the stopped *gang*, and of *others* like it."""
        peers = [other for other in others if self._is_colleague(gang.member, of=other.member)]
        dry_runs = self._dry_runs()
        budget = _MAX_PODS
        for entry in sorted(self._colleagues(gang), key=self._turn):
            if budget <= 0:
                break
            budget -= _size(entry)
            self._waiting.track(entry).checked_as_colleague_s = self._core.tasks.now_s
            if _is_blocked(dry_runs, entry.info.pod, gang, peers):
                return True
        return False

    def _turn(self, entry: QueueEntry) -> tuple[float, int]:
        return self._waiting.get(entry).checked_as_colleague_s, _size(entry)

    def _colleagues(self, gang: FailingGang) -> Iterator[QueueEntry]:
        """Yield the gang's colleagues, but only one of several equal pods, and no parked job.

        A parked job waits behind an older job that is no larger.
        """
        queue = self._core.queue
        groups = self._core.cluster.groups
        seen: set[Hashable] = set()
        for entry in queue.sub_queues:
            pod = entry.info.pod
            if pod.spec.node_name or pod.spec.scheduling_gates or queue.is_parked(entry):
                continue
            is_own = isinstance(entry, GroupEntry) and any(each.job_key == gang.key for each in groups.tree(entry.root))
            is_unique = entry.is_group or entry.info.volumes
            key = entry.key if is_unique else (pod.metadata.namespace, entry.info.spec_template)
            if not is_own and key not in seen and self._is_colleague(pod, of=gang.member):
                seen.add(key)
                yield entry

    def _is_colleague(self, pod: Pod, *, of: Pod) -> bool:
        groups = self._core.cluster.groups
        has_same_queue = self._quotas.queue_of(pod) is self._quotas.queue_of(of)
        return has_same_queue and seniority_of(groups, pod, 0).rank <= seniority_of(groups, of, 0).rank


def _size(entry: QueueEntry) -> int:
    return entry.size if isinstance(entry, GroupEntry) else 1


def _is_blocked(dry_runs: DryRuns, pod: Pod, gang: FailingGang, peers: Sequence[FailingGang]) -> bool:
    """Return True if the pod's job cannot start now, but could without the *gang*, or without its *peers* too.

    For example, two gangs of a sweep have the same typo, and the job needs the nodes of both.
    """
    can_start = bool(dry_runs.nodes_of_job(pod, gang.reservations))
    if peers and not can_start:
        reservations = [reservation for each in (gang, *peers) for reservation in each.reservations]
        node_names = dry_runs.nodes_of_job(pod, reservations, [member for each in peers for member in each.placed])
        can_start = any(not node_names.isdisjoint(reservation.node_names) for reservation in gang.reservations)
    return can_start and not dry_runs.nodes_of_job(pod)
