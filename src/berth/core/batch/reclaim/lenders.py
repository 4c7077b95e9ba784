"""Chooses the units that a preemptor may ask back, and ranks them so that reclaim destroys the least work.

Example: a pod asks back 1 GPU. Queue A borrows a gang of 32 GPUs that has run for 4 hours, which makes 128 GPU hours.
Queue B borrows one of 32 GPUs that has run for 15 minutes, which makes 8. So B's gang goes.

Example: a queue is guaranteed 8 GPUs. It owns a notebook of 1, and borrows a younger gang of 8. Without the gang it
would keep 1 GPU, and without the notebook all 8. So the notebook is offered in place of the gang.

These criteria rank a unit. Each decides only if the earlier ones tie.

1. Its branch borrows what the preemptor is guaranteed, and not only something else.
2. Its queue keeps its guarantee without it.
3. The least work: size times run time.
4. The highest standing of its queue.

But no unit goes before a less important one of its own queue.
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import numpy as np

from berth.core.batch.quotas.quotas import Demand, PlacedUnit, QuotaQueue, Unit, quotas_of
from berth.core.batch.reclaim.loans import Loans, priority_as_victim
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Amounts, Mask
from berth.core.cluster.kinds import POD_DISRUPTION_BUDGET
from berth.core.cluster.preemption_policy import Preemptor

_START_S: Final = 60.0  # each start costs about this much, so the size decides between units that have just started
_STEPS_PER_DOUBLING: Final = 8  # work within 9 % counts as equal, so that the number of victims and gangs decides
_STEPS_WORTH_A_RACK: Final = 5  # work within 54 % counts as equal for a gang that is placed close, so that racks decide
_WORK: Final = 2  # the row of the criteria


class Lender(NamedTuple):
    """Units of one branch that a preemptor may ask back. The arrays are by unit.

    Attributes:
        is_offered: False for the units that the queue needs for its guarantee by now.
        goes_below: True if the unit's queue would fall below its guarantee without it.
        is_replaced: True if owned units are offered in its place.
        is_owned: the units are such owned ones.
        ranks: from -1 down. The lowest goes first.
    """

    branch: QuotaQueue
    loans: Loans
    is_offered: Mask
    goes_below: Mask
    is_replaced: Mask
    is_owned: bool = False
    ranks: Amounts = np.zeros(0, dtype=np.int64)


class _Surplus:
    """The amounts by which a queue and its ancestors up to a *branch* exceed their guarantees."""

    def __init__(self, queue: QuotaQueue, branch: QuotaQueue) -> None:
        self._amounts = {
            (at, name): at.use.amounts.get(name, 0) - guaranteed
            for at in queue.path[: queue.path.index(branch) + 1]
            for name, guaranteed in at.guarantee.items()
            if at.use.amounts.get(name, 0) > guaranteed
        }
        self._levels = {at for at, _ in self._amounts}

    @property
    def is_used_up(self) -> bool:
        """True if one level that borrowed does so no longer."""
        return self._levels != {at for (at, _), amount in self._amounts.items() if amount > 0}

    def take(self, demand: Demand, queue: QuotaQueue) -> None:
        for at, name in self._amounts:
            self._amounts[at, name] -= demand.get(name, 0) if at in queue.path else 0

    def is_exceeded_by(self, loans: Loans) -> Mask:
        is_exceeded: Mask = np.zeros(len(loans.units), dtype=np.bool_)
        for (_, name), amount in self._amounts.items():
            is_exceeded |= loans.amounts(name) > amount
        return is_exceeded

    def covers(self, demand: Demand) -> bool:
        """Say whether a unit can go without being due afterwards, and without taking a level below its guarantee."""
        counted = {key: amount for key, amount in self._amounts.items() if key[1] in demand}
        has_all_levels = bool(counted) and {at for at, _ in counted} == self._levels
        return has_all_levels and all(demand[name] <= amount for (_, name), amount in counted.items())


class Lenders:
    """Finds the lenders for preemptors. It keeps the arrays of each branch while its units stay."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._quotas = quotas_of(cluster)
        self.loans: dict[QuotaQueue, Loans] = {}

    def of(self, unit: Unit, levels: Sequence[QuotaQueue], preemptor: Preemptor) -> list[Lender]:
        """Return the ranked lenders for a unit that may reclaim at these *levels* of the tree."""
        lenders: list[Lender] = []
        for branch, units in self._quotas.reclaimable(unit, levels):
            loans = self.loans.get(branch)
            if loans is None or not loans.update(units):
                loans = self.loans[branch] = Loans(units, self._cluster.table)
            lenders += self._of_branch(unit, branch, loans, preemptor.now_s)
        return self._ranked(unit, lenders, preemptor) if lenders else []

    def _of_branch(self, unit: Unit, branch: QuotaQueue, loans: Loans, now_s: float) -> Iterator[Lender]:
        lender = Lender(branch, loans, loans.is_current.copy(), _none_of(loans), _none_of(loans))
        owned: list[PlacedUnit] = []
        leaving = list(self._leaving())
        for number, queue in enumerate(loans.queues):
            is_in_queue = loans.is_current & (loans.queue_of == number)
            surplus = _Surplus(queue, branch)
            for placed in leaving:
                surplus.take(placed.demand, placed.queue)
            if surplus.is_used_up:
                lender.is_offered[is_in_queue] = False
                continue
            goes_below = is_in_queue & surplus.is_exceeded_by(loans)
            lender.goes_below[goes_below] = True
            if (goes_below & loans.old_enough(now_s)).any():
                others = [loans.units[index] for index in np.flatnonzero(is_in_queue & ~goes_below).tolist()]
                lowest = loans.priorities[goes_below].min().item()
                instead = self._in_place(unit, queue, branch, surplus, others, lowest)
                lender.is_replaced[goes_below] = bool(instead)
                owned += instead
        yield lender
        if owned:
            loans = Loans(owned, self._cluster.table)
            yield Lender(branch, loans, loans.is_current, _none_of(loans), _none_of(loans), is_owned=True)

    def _leaving(self) -> Iterator[Unit]:
        """Yield the victims that still count in the use of their queues."""
        for placed in filter(None, map(self._cluster.placed, self._cluster.preemptions.leaving)):
            if self._quotas.is_running(placed.info.uid) and (unit := self._quotas.unit_of([placed.info])):
                yield unit

    def _in_place(
        self,
        unit: Unit,
        queue: QuotaQueue,
        branch: QuotaQueue,
        surplus: _Surplus,
        borrowed: Sequence[PlacedUnit],
        priority: int,
    ) -> list[PlacedUnit]:
        """Return owned units up to a *priority* that a queue can lose beside the *borrowed* ones.

        There are none if all of these together are smaller than the preemptor.
        """
        total = Counter[str]()
        leaving = self._cluster.preemptions.leaving
        for placed in borrowed:
            total.update(placed.demand)
            surplus.take({} if placed.pods[0].uid in leaving else placed.demand, queue)
        is_borrowed = set(self._quotas.borrowed(branch))
        found = []
        for other in reversed(self._quotas.placed_units(queue)):
            if other in is_borrowed or other.further or other.pods[0].uid in leaving:
                continue
            if priority_as_victim(other) <= priority and surplus.covers(other.demand) and not self._has_budget(other):
                surplus.take(other.demand, queue)
                total.update(other.demand)
                found.append(other)
        wanted = self._quotas.contested(unit.demand)
        return found if all(total[name] >= unit.demand[name] for name in wanted) else []

    def _has_budget(self, unit: PlacedUnit) -> bool:
        metas = [pod.pod.metadata for pod in unit.pods]
        return any(
            budget.metadata.namespace == meta.namespace and budget.selector.matches(meta.labels)
            for budget in self._cluster.objects.list(POD_DISRUPTION_BUDGET)
            for meta in metas
        )

    # -- ranks ------------------------------------------------------------------------------------------------------

    def _ranked(self, unit: Unit, lenders: Sequence[Lender], preemptor: Preemptor) -> list[Lender]:
        criteria = np.concatenate([self._criteria(unit, lender, preemptor.now_s) for lender in lenders], axis=1)
        if preemptor.is_placed_close:
            criteria[_WORK] = (criteria[_WORK] - criteria[_WORK].min()) // _STEPS_WORTH_A_RACK
        queues = np.concatenate([lender.loans.queue_numbers for lender in lenders])
        priorities = np.concatenate([lender.loans.priorities for lender in lenders])
        positions = _positions(criteria) * np.concatenate([lender.is_offered for lender in lenders])
        # In its queue, a unit takes the highest position among the less important ones, if that is above its own.
        order = np.lexsort((positions, priorities, queues))
        offsets = queues[order] * (len(order) + 1)
        positions[order] = np.maximum.accumulate(positions[order] + offsets) - offsets
        positions = _positions(np.array([positions, priorities]))
        ends = np.cumsum([len(lender.loans.units) for lender in lenders])
        ranks = np.split(positions - positions.max() - 1, ends[:-1])
        return [lender._replace(ranks=own) for lender, own in zip(lenders, ranks, strict=True)]

    def _criteria(self, unit: Unit, lender: Lender, now_s: float) -> np.ndarray:
        quotas = self._quotas
        loans = lender.loans
        branch = lender.branch
        wanted = {name for level in unit.queue.path for name in level.guarantee if name in unit.demand}
        is_direct = any(branch.use.amounts.get(name, 0) > branch.guarantee.get(name, 0) for name in wanted)
        standings = np.array([quotas.standing_for_reclaim(queue) for queue in loans.queues])
        return np.array(
            [
                np.full(len(loans.units), not is_direct),
                lender.goes_below,
                np.floor(_STEPS_PER_DOUBLING * np.log2(self._work(unit, loans, now_s))),
                np.full(len(loans.units), -quotas.standing_for_reclaim(branch)),
                -standings[loans.queue_of],
            ]
        )

    def _work(self, unit: Unit, loans: Loans, now_s: float) -> np.ndarray:
        """Return the work that each unit's eviction destroys. Its size is its largest share of a contested resource.

        If the preemptor lacks more than a unit has, others like it must go too. So it counts as that large.
        """
        quotas = self._quotas
        sizes = np.full(len(loans.units), np.finfo(float).eps)
        for name in quotas.contested(unit.demand):
            if total := quotas.total(name):
                lacking = unit.demand[name] - max(0, total - quotas.requested(name))
                sizes = np.maximum(sizes, np.maximum(loans.amounts(name), lacking) / total)
        now_s = now_s if math.isfinite(now_s) else quotas.history.now_s
        return np.asarray(sizes * (np.nan_to_num(now_s - loans.started_s).clip(0, None) + _START_S))


def _none_of(loans: Loans) -> Mask:
    return np.zeros(len(loans.units), dtype=np.bool_)


def _positions(criteria: np.ndarray) -> Amounts:
    """Number the columns from 1, in the order of their values. The first row weighs most, and equal columns tie."""
    order = np.lexsort(criteria[::-1])
    positions: Amounts = np.ones(len(order), dtype=np.int64)
    positions[order[1:]] += np.diff(criteria[:, order]).any(axis=0).cumsum()
    return positions
