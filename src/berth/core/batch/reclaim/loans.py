"""`Loans`: the borrowed units of one branch of the tree, as arrays from which reclaim chooses its victims.

Ownership goes by priority and then by age, whatever the nodes. Say that a queue is guaranteed 8 GPUs, and runs 16 equal
pods on two nodes. The 8 youngest borrow, 4 on each node. Their eviction frees no node for a pod that needs 8 GPUs. But
the queue keeps just as much if any 8 of the equal pods go. So `substitutes` offers owned pods in their place.
"""

import math
from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from itertools import compress
from operator import attrgetter
from typing import Final

import numpy as np
from numpy.typing import NDArray

from berth.api.meta import PodUid
from berth.core.batch.quotas.demand import is_device
from berth.core.batch.quotas.ownership import PlacedUnit
from berth.core.batch.quotas.quotas import Quotas, Unit
from berth.core.batch.quotas.tree import QuotaQueue
from berth.core.cluster.columns import Amounts, Mask
from berth.core.cluster.nodes import NodeTable

_ALL_PRIORITIES: Final = 2**32  # the width of their range


class Loans:
    """Running units, and their pods.

    Attributes:
        queues: the queues of the units.
        queue_of: by unit, the index in ``queues``.
        queue_numbers: by unit, the number of its queue in the tree.
        started_s: by unit, the time at which its first pod was scheduled.
        priorities: by unit. Those that ask not to be evicted stand above all others.
        is_current: by unit, False once it is no longer among the borrowed units.
        uids, unit_of: by pod, the uid and the index of its unit.
    """

    def __init__(self, units: Sequence[PlacedUnit], table: NodeTable) -> None:
        self._source = units
        self._table = table
        self._membership = table.membership
        self.units = list(units)
        self._given = frozenset(units)
        self.is_current: Mask = np.ones(len(self.units), dtype=np.bool_)
        numbers: dict[QuotaQueue, int] = {}
        self.queue_of = np.array([numbers.setdefault(unit.queue, len(numbers)) for unit in self.units], dtype=np.intp)
        self.queues = list(numbers)
        self.queue_numbers = np.array([queue.number for queue in self.queues], dtype=np.int64)[self.queue_of]
        self.started_s = np.array([min(pod.scheduled_at_s for pod in unit.pods) for unit in self.units])
        self.priorities: Amounts = np.array(list(map(priority_as_victim, self.units)), dtype=np.int64)
        pods = [pod for unit in self.units for pod in unit.pods]
        self.uids = [pod.uid for pod in pods]
        self.unit_of = np.repeat(np.arange(len(self.units)), [len(unit.pods) for unit in self.units])
        rows = (table.row_of(pod.pod.spec.node_name) for pod in pods)
        self._rows = np.array([-1 if row is None else row for row in rows], dtype=np.intp)
        self._users: dict[str, Mask] = {}
        self._amounts: dict[str, NDArray[np.float64]] = {}
        min_runs_s = np.array([queue.spec.min_run_s for queue in self.queues])[self.queue_of]
        self._protected_until_s = np.where(min_runs_s > 0, self.started_s + min_runs_s, -math.inf)

    def update(self, units: Sequence[PlacedUnit]) -> bool:
        """Follow the end of some units, as after each reclaim. Returns False if new arrays are needed for *units*."""
        if self._membership != self._table.membership:
            return False
        if units is not self._source:
            current = set(units)
            if not current <= self._given:
                return False
            self._source = units
            self.is_current = np.fromiter(map(current.__contains__, self.units), np.bool_, len(self.units))
        return True

    def amounts(self, resource: str) -> NDArray[np.float64]:
        """Return how much of a resource each unit frees. The minimum of a job takes its further members with it."""
        if resource not in self._amounts:
            of_jobs = Counter[PlacedUnit | None]()
            for unit in self.units:
                of_jobs[unit.minimum] += unit.demand.get(resource, 0)
            freed = [unit.demand.get(resource, 0) + of_jobs[unit] for unit in self.units]
            self._amounts[resource] = np.array(freed, dtype=np.float64)
        return self._amounts[resource]

    def helping(self, lacks: Mapping[str, Mask]) -> Mask:
        """Return a mask of the units that use a resource on a node that *lacks* it."""
        helps: Mask = np.zeros(len(self.units), dtype=np.bool_)
        for resource, rows in lacks.items():
            if resource not in self._users:
                self._users[resource] = np.array([resource in unit.demand for unit in self.units], dtype=np.bool_)
            helps[self.unit_of[self._users[resource][self.unit_of] & rows[self._rows] & (self._rows >= 0)]] = True
        return helps & self.is_current

    def old_enough(self, now_s: float) -> Mask:
        """Return a mask of the units whose minimum run time is over."""
        return self._protected_until_s <= now_s

    def next_old_enough_s(self, among: Mask, now_s: float) -> float:
        """Return the earliest time at which the minimum run time of one more of these units can end."""
        young = np.flatnonzero(among & ~self.old_enough(now_s))
        min_runs_s = np.array([queue.spec.min_run_s for queue in self.queues])[self.queue_of[young]]
        ends_s = self._protected_until_s[young]
        return float(np.where(np.isinf(ends_s), now_s + min_runs_s, ends_s).min(initial=math.inf))


def priority_as_victim(unit: PlacedUnit) -> int:
    return unit.priority + unit.is_unpreemptable * _ALL_PRIORITIES


def _protected_until_s(unit: PlacedUnit) -> float:
    """Return the end of a unit's minimum run time. A gang's begins with its first member, so it ends some day."""
    min_run_s = unit.queue.spec.min_run_s
    return min(pod.scheduled_at_s for pod in unit.pods) + min_run_s if min_run_s else -math.inf


def reclaimable_now(quotas: Quotas, table: NodeTable, unit: Unit, now_s: float) -> Counter[str]:
    """Add up the requests of the pods that a unit may reclaim. Those that a what-if has taken off are left out."""
    total = Counter[str]()
    units = (placed for _, borrowed in quotas.reclaimable(unit, quotas.due_levels(unit)) for placed in borrowed)
    for pod in (pod for unit in units if _protected_until_s(unit) <= now_s for pod in unit.pods):
        if (row := table.row_of(pod.pod.spec.node_name)) is not None and pod.uid in table.pods(row):
            total.update(pod.taken)
    return total


def exceeded_by(unit: Unit, queue: QuotaQueue) -> set[str]:
    """Return the resources of which a queue would use more than its guarantee, with a waiting unit on top."""
    guarantee = queue.guarantee
    used = queue.use.amounts
    return {name for name, asked in unit.demand.items() if used.get(name, 0) + asked > guarantee.get(name, math.inf)}


def substitutes(
    quotas: Quotas, loans: Loans, now_s: float, leaving: Collection[PodUid]
) -> Iterator[tuple[list[PlacedUnit], int]]:
    """Yield lists of equal units of which some are owned, each with the number of them that may go.

    The least important unit comes first. A unit that is *leaving* has used up one place already.
    """
    borrowed = dict(compress(zip(loans.units, loans.old_enough(now_s).tolist(), strict=True), loans.is_current))
    for queue in loans.queues:
        named = {resource for level in queue.path for resource in level.guarantee}
        pools: dict[Hashable, list[PlacedUnit]] = {}
        demands: dict[int, Hashable] = {}  # by identity, since equal pods mostly share one object
        if not named:
            continue
        for unit in quotas.placed_units(queue):
            if not unit.further:  # these would end with it
                if (demand := demands.get(id(unit.demand))) is None:
                    counted = (item for item in unit.demand.items() if item[0] in named or is_device(item[0]))
                    demand = demands[id(unit.demand)] = frozenset(counted)
                pools.setdefault((priority_as_victim(unit), demand), []).append(unit)
        for units in pools.values():
            staying = [unit for unit in units if unit.pods[0].uid not in leaving]
            most = sum(borrowed.get(unit, False) for unit in units) - (len(units) - len(staying))
            if units[0].minimum not in borrowed:  # else all its members may go
                staying += _stand_ins(units, leaving)
            if most > 0 and any(unit not in borrowed for unit in staying):
                yield sorted(staying, key=attrgetter("importance"), reverse=True), most


def _stand_ins(units: Sequence[PlacedUnit], leaving: Collection[PodUid]) -> Iterator[PlacedUnit]:
    """Yield the members of a gang's minimum that can go in place of its equal further members, the *units*."""
    minimum = units[0].minimum
    if minimum and len(minimum.further or ()) == 1 and all(unit.minimum is minimum for unit in units):
        for pod, load in zip(minimum.pods, minimum.loads, strict=True):
            if pod.uid not in minimum.irreplaceable and pod.uid not in leaving:
                yield PlacedUnit(minimum.queue, (pod,), [load], units[0].demand, minimum.importance, minimum)
