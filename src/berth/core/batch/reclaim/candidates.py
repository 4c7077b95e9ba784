"""Stores the running pods and gangs of a borrowing queue subtree as arrays, for vectorized victim selection."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from berth.core.batch.quotas.guarantee_coverage import PlacedUnit
from berth.core.batch.quotas.quotas import Quotas, Unit
from berth.core.batch.quotas.tree import TenantQueue
from berth.core.cluster.columns import Amounts, Indices, Mask
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.nodes import NodeTable

_ALL_PRIORITIES: Final = 2**32  # the size of the int32 range of pod priorities


class ReclaimCandidates:
    """The running pods and gangs of a tenant queue subtree as parallel arrays, for selecting reclaim victims.

    The arrays have one element per *unit*: a single pod, a gang's required members, or an optional member or subgroup
    of a gang. Units within the queue's guarantee are included, because reclaim may preempt them in place of borrowing
    ones.

    Attributes:
        queues: the distinct queues of the units.
        queue_of: per unit, the index of its queue in *queues*.
        queue_numbers: per unit, the `TenantQueue.number` of its queue.
        started_s: per unit, the time at which its first pod was scheduled.
        priorities: per unit, its priority. Units marked unpreemptable are shifted above all others.
        is_current: per unit, False once it has stopped running.
        minimum_of: per unit, the index of the unit with its gang's required members, or else its own index.
        uids, unit_of: per pod, its uid and the index of its unit.
    """

    def __init__(self, units: Sequence[PlacedUnit], table: NodeTable) -> None:
        self._table = table
        self._membership = table.membership
        self.units = list(units)
        self._indices = {unit: index for index, unit in enumerate(units)}
        self.is_current: Mask = np.ones(len(self.units), dtype=np.bool_)
        numbers: dict[TenantQueue, int] = {}
        self.queue_of = np.array([numbers.setdefault(unit.queue, len(numbers)) for unit in self.units], dtype=np.intp)
        self.queues = list(numbers)
        self.queue_numbers = np.array([queue.number for queue in self.queues], dtype=np.int64)[self.queue_of]
        self.started_s = np.array([min(pod.scheduled_at_s for pod in unit.pods) for unit in self.units])
        self.priorities: Amounts = np.array(list(map(priority_as_victim, self.units)), dtype=np.int64)
        self.minimum_of = self.indices_of(unit.minimum or unit for unit in self.units)
        pods = [pod for unit in self.units for pod in unit.pods]
        self.uids = [pod.uid for pod in pods]
        self.unit_of = np.repeat(np.arange(len(self.units)), [len(unit.pods) for unit in self.units])
        rows = (table.row_of(pod.pod.spec.node_name) for pod in pods)
        self._rows = np.array([-1 if row is None else row for row in rows], dtype=np.intp)
        self._requesting: dict[str, Mask] = {}
        self._amounts: dict[str, NDArray[np.float64]] = {}
        self._with_exclusions: list[tuple[PodInfo, list[int]]] | None = None
        min_runs_s = np.array([queue.spec.min_run_s for queue in self.queues])[self.queue_of]
        self._protected_until_s = np.where(min_runs_s > 0, self.started_s + min_runs_s, -math.inf)

    def update(self, units: Sequence[PlacedUnit]) -> bool:
        """Prepare the cached arrays for reuse, and return False if the caller must rebuild them instead.

        *units* are the pods and gangs that run in the queue subtree at present. Every other candidate is marked as
        stopped in `is_current`. A rebuild is needed if one of *units* is not in the arrays, or if the set of nodes has
        changed.
        """
        if self._membership != self._table.membership or not all(map(self._indices.__contains__, units)):
            return False
        self.is_current = self.mask_of(units)
        return True

    def indices_of(self, units: Iterable[PlacedUnit]) -> Indices:
        return np.fromiter(map(self._indices.__getitem__, units), np.intp)

    def mask_of(self, units: Iterable[PlacedUnit]) -> Mask:
        mask: Mask = np.zeros(len(self.units), dtype=np.bool_)
        mask[self.indices_of(units)] = True
        return mask

    def amounts(self, resource: str) -> NDArray[np.float64]:
        """Return how much of a resource preempting each candidate frees.

        The amount for a gang's required members includes the optional members, which are preempted with them.
        """
        if resource not in self._amounts:
            of_jobs = Counter[PlacedUnit | None]()
            for unit in self.units:
                of_jobs[unit.minimum] += unit.demand.get(resource, 0)
            freed = [unit.demand.get(resource, 0) + of_jobs[unit] for unit in self.units]
            self._amounts[resource] = np.array(freed, dtype=np.float64)
        return self._amounts[resource]

    def freeing(self, lacks: Mapping[str, Mask]) -> Mask:
        """Return a mask of the running candidates whose preemption would free a resource that the preemptor lacks.

        *lacks* maps each resource to a mask of the nodes where the preemptor is short of that resource. A candidate
        qualifies if it requests such a resource, and has a pod on one of those nodes.
        """
        is_useful: Mask = np.zeros(len(self.units), dtype=np.bool_)
        for resource, rows in lacks.items():
            if resource not in self._requesting:
                self._requesting[resource] = np.array([resource in unit.demand for unit in self.units], dtype=np.bool_)
            is_on_lacking_node = rows[self._rows] & (self._rows >= 0)
            is_useful[self.unit_of[self._requesting[resource][self.unit_of] & is_on_lacking_node]] = True
        return is_useful & self.is_current

    def with_exclusions(self) -> list[tuple[PodInfo, list[int]]]:
        """Return one pod of each spec that has required anti-affinity or host ports, with the indices of its units."""
        if self._with_exclusions is None:
            by_spec: dict[tuple[str, bytes], tuple[PodInfo, list[int]]] = {}
            for index, unit in enumerate(self.units):
                for pod in unit.pods:
                    if pod.host_ports or pod.affinity_terms.required_anti:
                        by_spec.setdefault((pod.pod.metadata.namespace, pod.spec_template), (pod, []))[1].append(index)
            self._with_exclusions = list(by_spec.values())
        return self._with_exclusions

    def past_min_run_time(self, now_s: float) -> Mask:
        """Return a mask of the candidates that their queue's minimum run time does not protect at *now_s*."""
        return self._protected_until_s <= now_s

    def next_min_run_end_s(self, among: Mask, now_s: float) -> float:
        """Return the next time at which a minimum run time stops protecting a candidate in the mask *among*.

        The result is infinity if no such candidate is protected at *now_s*. A candidate whose start time is not known
        yet counts as starting at *now_s*.
        """
        protected = np.flatnonzero(among & ~self.past_min_run_time(now_s))
        min_runs_s = np.array([queue.spec.min_run_s for queue in self.queues])[self.queue_of[protected]]
        ends_s = self._protected_until_s[protected]
        return float(np.where(np.isinf(ends_s), now_s + min_runs_s, ends_s).min(initial=math.inf))


def priority_as_victim(unit: PlacedUnit) -> int:
    return unit.priority + unit.is_unpreemptable * _ALL_PRIORITIES


def reclaimable_now(quotas: Quotas, table: NodeTable, unit: Unit, now_s: float) -> Counter[str]:
    """Sum the requests of the borrowing pods in other queues that the pending job *unit* may preempt now.

    Skips pods within their minimum run time, and pods that a preemption dry run has already removed from their node.
    """
    total = Counter[str]()
    levels = quotas.victims.reclaim_levels_without(unit, ())
    units = (placed for _, borrowed in quotas.victims.reclaimable(unit, levels) for placed in borrowed)
    for pod in (pod for unit in units if unit.protected_until_s <= now_s for pod in unit.pods):
        if (row := table.row_of(pod.pod.spec.node_name)) is not None and pod.uid in table.pods(row):
            total.update(pod.taken)
    return total


def exceeded_by(unit: Unit, queue: TenantQueue) -> set[str]:
    """Return the resources in which *queue* would exceed its guarantee if the pending job *unit* started.

    The job's `minResources` for future pods count too. A resource that the guarantee omits is never returned.
    """
    guarantee = queue.guarantee
    used = queue.use.amounts
    demand = (
        Counter(unit.demand) + Counter(unit.unrequested_min_resources)
        if unit.unrequested_min_resources
        else unit.demand
    )
    return {name for name, asked in demand.items() if used.get(name, 0) + asked > guarantee.get(name, math.inf)}
