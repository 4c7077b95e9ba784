"""Selects the pods within guarantee that a relocation may evict, because their replacements can start elsewhere.

Such a pod is not part of a gang, has no ResourceClaims, and shares no ReadWriteOnce volume. Its controller survives the
eviction. Neither a disruption budget nor a minimum run time covers the pod, and no annotation forbids its eviction.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

import numpy as np

from berth.api.eviction_marks import is_unsafe_to_evict
from berth.core.batch.quotas.quotas import PlacedUnit, Unit, quotas_of
from berth.core.batch.reclaim.victim_order import BorrowingSubtree
from berth.core.batch.reclaim.victim_substitution import exceeded
from berth.core.cluster.cache import Cluster
from berth.core.cluster.jobs.eviction_survival import survivable_evictions
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME_CLAIM, POD_DISRUPTION_BUDGET
from berth.core.cluster.table.volumes import claims_of
from berth.core.framework.preemption.victim_units import membership

_ON_MANY_NODES: Final = frozenset({"ReadWriteMany", "ReadOnlyMany"})


def movable_units(cluster: Cluster, job: Unit, borrower: BorrowingSubtree, now_s: float) -> Iterator[PlacedUnit]:
    """Yield the covered pods of a queue subtree that may be relocated for the pending *job*.

    The pod's own queue must borrow a resource that the job is guaranteed, for a pod of at least the same priority. A
    team that stays within its guarantee thus never loses a pod, however scattered its pods are.
    """
    candidates = borrower.reclaim_candidates
    highest_borrowing = np.full(len(candidates.queues), -np.inf)  # the priority, for each queue
    for name in contested_by(cluster, job).intersection(exceeded(borrower.branch)):
        borrows = borrower.is_borrowed & (candidates.amounts(name) > 0)
        np.maximum.at(highest_borrowing, candidates.queue_of[borrows], candidates.priorities[borrows])
    is_possible = candidates.is_current & ~borrower.is_borrowed & candidates.past_min_run_time(now_s)
    is_possible &= candidates.priorities <= highest_borrowing[candidates.queue_of]
    for index in np.flatnonzero(is_possible).tolist():
        unit = candidates.units[index]
        is_allowed = unit.queue.spec.is_reclaimable and not unit.is_unpreemptable
        if is_allowed and is_lone_pod(cluster, unit) and _may_restart(cluster, unit.pods[0]):
            yield unit


def contested_by(cluster: Cluster, job: Unit) -> set[str]:
    """Return the guaranteed resources that a job competes for: its devices if it has any, and otherwise all."""
    return set(quotas_of(cluster).contested(job.demand))


def is_lone_pod(cluster: Cluster, unit: PlacedUnit) -> bool:
    """Return True if *unit* is one pod whose eviction takes no other pod with it, and spends no disruption budget."""
    pod = unit.pods[0]
    group = cluster.group_of(pod.pod)
    if group and (group.spec.min_count > 1 or cluster.groups.root(group) is not group):
        return False
    is_driver = unit.is_minimum and bool(unit.preempted_last)
    if len(unit.pods) > 1 or is_driver or membership(cluster.groups, pod).whole:
        return False
    meta = pod.pod.metadata
    budgets = cluster.objects.list(POD_DISRUPTION_BUDGET, meta.namespace)
    return not any(budget.selector.matches(meta.labels) for budget in budgets)


def _may_restart(cluster: Cluster, pod: PodInfo) -> bool:
    """Pods with DRA devices stay, because a dry run would find their claims allocated on the old node."""
    if cluster.is_assumed(pod.uid) or pod.pod.spec.resource_claims or is_unsafe_to_evict(pod.pod.metadata):
        return False
    return survivable_evictions(cluster.objects, pod.pod) > 0 and not _shares_attached_volume(cluster, pod)


def _shares_attached_volume(cluster: Cluster, pod: PodInfo) -> bool:
    """Return True if another pod on the node uses a ReadWriteOnce claim of *pod*. No filter knows of that."""
    namespace = pod.pod.metadata.namespace
    claims = (cluster.objects.get(PERSISTENT_VOLUME_CLAIM, name, namespace) for name in _claim_names(pod))
    names = {claim.metadata.name for claim in claims if claim and _ON_MANY_NODES.isdisjoint(claim.spec.access_modes)}
    row = cluster.table.row_of(pod.pod.spec.node_name)
    others = cluster.table.pods(row).values() if names and row is not None else ()
    return any(
        other.uid != pod.uid and other.pod.metadata.namespace == namespace and not names.isdisjoint(_claim_names(other))
        for other in others
    )


def _claim_names(pod: PodInfo) -> list[str]:
    return [name for name, *_ in claims_of(pod.pod, pod.pod.spec.volumes)]


def survive(cluster: Cluster, covered: Iterable[PodInfo], victims: Iterable[PodInfo]) -> bool:
    """Return True if the controllers of the *covered* pods survive the loss of all their pods among the *victims*."""
    losses = Counter(pod.pod.metadata.controller_uid for pod in victims)
    return all(
        losses[pod.pod.metadata.controller_uid] <= survivable_evictions(cluster.objects, pod.pod) for pod in covered
    )
