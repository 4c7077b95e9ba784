"""Finds the borrowing pods that keep a guaranteed job off its nodes by their anti-affinity or a host port.

For example, a pod without GPUs requires that no other pod runs in its rack. It uses nothing that a job of 8 GPUs lacks,
so it is no ordinary victim, but it would block the job's guarantee for ever. Such pods are victims only if no other
plan exists.

The waiting job's own anti-affinity is no reason for a reclaim, or a job could evict any borrower. DaemonSets' pods are
spared, because they would come back. So are the drivers and heads of pods that a guarantee covers, and the pods of a
queue whose limits keep it from borrowing. A gang with GPUs is not evicted for a port, because jobs on the host network
share default ports by accident.
"""

import math
from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from berth.api.job_operators import OPERATORS
from berth.core.batch.quotas.pod_requests import is_device
from berth.core.batch.quotas.quotas import PlacedUnit, TenantQueue, quotas_of
from berth.core.batch.reclaim.victim_order import BorrowingSubtree
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import PlacedPods, VictimRanks
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.plugins.node_ports import WantedPorts

_JOB_LABELS: Final = tuple(filter(None, (each.job_label or each.group_key for each in OPERATORS)))


class RepellingBorrowers:
    """Finds the pods that repel the pending *members* of one job."""

    def __init__(self, cluster: Cluster, members: Sequence[PodInfo]) -> None:
        self._cluster = cluster
        self._quotas = quotas_of(cluster)
        self._members = list({member.label_set: member.pod.metadata for member in members}.values())
        self._ports = WantedPorts({port for member in members for port in member.host_ports})
        self._has_ports = any(member.host_ports for member in members)
        namespace = cluster.objects.get(NAMESPACE, members[0].pod.metadata.namespace, "")
        self._namespace_labels = namespace.metadata.labels if namespace else {}

    def offered(
        self, ranks: VictimRanks, pods: PlacedPods, borrowers: Sequence[BorrowingSubtree], now_s: float
    ) -> VictimRanks | None:
        """Return *ranks* with the repelling pods of the *borrowers* as further victims, or None if there are none.

        Repelling pods that are already leaving count too, so that the job keeps its nomination until they are gone.
        """
        if not (self._has_ports or self._cluster.table.carried_terms):
            return None
        found = [pod for each in borrowers for unit in self._victims_in(each, now_s) for pod in unit.pods]
        may_evict = ranks.may_evict.copy()
        pods.put(may_evict, (pod.uid for pod in found), value=True)
        leaving = self._leaving(ranks, pods)
        repelling = {pod: keys for pod in (*found, *leaving) if (keys := self._topology_keys(pod))}
        return ranks._replace(may_evict=may_evict, repelling=repelling) if found or repelling else None

    def _leaving(self, ranks: VictimRanks, pods: PlacedPods) -> Iterator[PodInfo]:
        """Yield the victims of earlier preemptions, and the terminating pods, whose end the job may count on."""
        uids = [*(charge.info.uid for charge in self._quotas.terminating()), *self._cluster.preemptions.leaving]
        for uid, cell in zip(uids, pods.cells.cells_of(uids).tolist(), strict=True):
            if cell >= 0 and ranks.may_evict.take(cell) and (placed := self._cluster.placed(uid)):
                yield placed.info

    def repels(self, pod: PodInfo) -> bool:
        return bool(self._ports.conflicts(pod.host_ports) or self._topology_keys(pod))

    def _topology_keys(self, pod: PodInfo) -> list[str]:
        """Return the topology keys of the required anti-affinity terms with which *pod* repels a member."""
        return [
            term.topology_key
            for term in pod.affinity_terms.required_anti
            if any(term.matches(meta.namespace, meta.labels, self._namespace_labels) for meta in self._members)
        ]

    def _victims_in(self, borrower: BorrowingSubtree, now_s: float) -> list[PlacedUnit]:
        """Return the borrowing pods and gangs of a queue subtree that repel the job, and may be evicted for it."""
        candidates = borrower.reclaim_candidates
        is_evictable = borrower.is_borrowed & candidates.past_min_run_time(now_s)
        found = {
            candidates.units[index]: None
            for sample, indices in candidates.with_exclusions()
            if self.repels(sample)
            for index in indices
            if is_evictable[index] and (not _is_gpu_gang(candidates.units[index]) or self._topology_keys(sample))
        }
        covered_jobs = set(self._covered_jobs(borrower)) if found else set()
        return [unit for unit in found if not self._is_spared(unit, borrower.branch, covered_jobs)]

    def _covered_jobs(self, borrower: BorrowingSubtree) -> Iterator[Hashable]:
        candidates = borrower.reclaim_candidates
        for unit, is_covered in zip(candidates.units, candidates.is_current & ~borrower.is_borrowed, strict=True):
            for pod in unit.pods if is_covered else ():
                yield pod.pod.metadata.controller_uid
                yield from _group_keys(pod)

    def _is_spared(self, unit: PlacedUnit, branch: TenantQueue, covered_jobs: set[Hashable]) -> bool:
        spec = unit.queue.spec
        if spec.guarantee and all(spec.limit.get(name, math.inf) <= most for name, most in spec.guarantee.items()):
            return True
        minimum = unit.minimum
        is_gang_covered = minimum and not self._quotas.coverage.is_borrowed(minimum.pods[0].uid, branch)
        launchers = minimum.preempted_last if minimum and is_gang_covered else ()
        return any(
            pod.uid in launchers
            or any(owner.kind == "DaemonSet" for owner in pod.pod.metadata.owner_references)
            or not covered_jobs.isdisjoint(_jobs_led_by(pod))
            for pod in unit.pods
        )


def _is_gpu_gang(unit: PlacedUnit) -> bool:
    return len(unit.pods) > 1 and any(map(is_device, unit.demand))


def _jobs_led_by(pod: PodInfo) -> Iterator[Hashable]:
    """Yield what the pods that cannot outlive *pod* would have as their controller's uid, or as their job's label."""
    meta = pod.pod.metadata
    yield pod.uid
    if not any(map(is_device, pod.asked)):
        yield from _group_keys(pod)
    heads = (each.roles for each in OPERATORS if each.roles.needed_value)
    if meta.controller_uid and any(meta.labels.get(roles.label) == roles.needed_value for roles in heads):
        yield meta.controller_uid


def _group_keys(pod: PodInfo) -> Iterator[Hashable]:
    meta = pod.pod.metadata
    return ((meta.namespace, key, meta.labels[key]) for key in _JOB_LABELS if key in meta.labels)
