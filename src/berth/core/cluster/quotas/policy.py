"""`QuotaPolicy`: preemption among queues. While no queue exists, it gives the answers of `PriorityPolicy`.

A unit may evict less important pods of its own queue. If it is due, it may also *reclaim*: evict units that other
queues run on borrowed room, whatever their priority. It prefers victims in this order:

1. Pods that are leaving anyway.
2. Borrowed units that use a resource which it lacks on their node: the queue with the highest share first, and there
   the lowest priority.
3. The pods of its own queue, by priority.
4. As a last resort, owned units in place of equal borrowed ones (see `loans`), and then the pods that their jobs cannot
   lose, such as a driver.

A gang that would fall below its minimum or lose such a pod goes whole, since its rest would use the quota for nothing.

Pods without a queue evict only each other, and are not reclaimed. If they are system-critical, they go by priority.

A nomination counts against the pods of other queues, unless they could reclaim the room. Otherwise the replacements of
the victims would take it first. This follows from the objects alone, so a new leader keeps the promise.
"""

import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import compress, islice
from typing import Final, NamedTuple, Protocol

import numpy as np

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.changelog import Mark
from berth.core.cluster.columns import Amounts, Indices, Mask
from berth.core.cluster.nodes import NodeTable
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.preemption_policy import (
    LEAVING_RANK,
    Allowance,
    Obstacle,
    PlacedPods,
    Preemptor,
    PriorityPolicy,
    VictimRanks,
)
from berth.core.cluster.quotas import reclaim_texts
from berth.core.cluster.quotas.loans import Loans, exceeded_by, substitutes
from berth.core.cluster.quotas.ownership import PlacedUnit
from berth.core.cluster.quotas.quotas import QuotaQueue, Unit
from berth.core.cluster.quotas.shortfall import Cache, shortfall_of
from berth.core.cluster.slots import free_amounts
from berth.core.cluster.stand_ins import gives_way

# Borrowed units have the ranks below this one, and the pods of the own queue those from it on. It is far above the
# least rank, so that the sum of ranks still prefers fewer victims.
_LEAST_OWN_RANK: Final = -(2**30)
_ABOVE_PRIORITIES: Final = 2**31  # only unused cells have more
_MOST_SERVED_SPECS: Final = 16  # each reads all members; the others get an attempt once these run
_OTHER, _OWN, _TERMINATING = range(3)


class _Cluster(Cache, Protocol):
    """The part of the cache that the policy reads."""

    table: NodeTable

    def info(self, pod: Pod) -> PodInfo: ...


class _Lender(NamedTuple):
    """A branch from which a unit may reclaim, and the ranks of its borrowed units."""

    loans: Loans
    ranks: Amounts


class QuotaPolicy(PriorityPolicy):
    """The policy of a cluster."""

    def __init__(self, cluster: _Cluster) -> None:
        self._cluster = cluster
        self._quotas = cluster.quotas
        self._loans: dict[QuotaQueue, Loans] = {}
        self._mark: Mark | None = None
        self._tree_version = 0
        self._exceeded: dict[QuotaQueue, frozenset[str]] = {}  # the resources of which a queue borrows
        self._exceeded_version = 0
        self._last_due: tuple[Pod, tuple[QuotaQueue, ...]] | None = None  # one pod meets all nominations in a row

    # -- victims ----------------------------------------------------------------------------------------------------

    def rank_victims(self, preemptor: Preemptor, pods: PlacedPods) -> VictimRanks:
        by_priority = super().rank_victims(preemptor, pods)
        if self._quotas.goes_by_priority(preemptor.pod.pod):
            return by_priority
        unit = self._quotas.unit_of(preemptor.members)
        may_evict = by_priority.may_evict
        if unit is None:
            may_evict[may_evict] = pods.cells.ask_families(partial(self._is_in, None), may_evict) != 0
            return by_priority
        uses_freed_room = self._uses_freed_room(unit)
        is_asked = pods.priorities < _ABOVE_PRIORITIES if uses_freed_room else may_evict
        kinds = np.full(may_evict.shape, _OTHER, dtype=np.int8)
        kinds[is_asked] = pods.cells.ask_families(partial(self._kind, unit.queue, uses_freed_room), is_asked)
        may_evict &= kinds == _OWN
        self._spare_owned(unit, pods, may_evict)
        answer = by_priority._replace(takes_gangs=True, shortfall=shortfall_of(self._cluster, unit))
        lenders: list[_Lender] = []
        lacks: Mapping[str, Mask] = {}
        if uses_freed_room:
            answer = answer._replace(ranks=np.maximum(pods.priorities, _LEAST_OWN_RANK))
            lacks = self._lacks(unit, is_over_limit=answer.shortfall is not None)
            lenders = self._lenders(unit)
        for loans, ranks in lenders:
            chosen = np.flatnonzero((loans.helping(lacks) & loans.old_enough(preemptor.now_s))[loans.unit_of])
            _offer(answer, pods.cells.cells_of(loans.uids)[chosen], ranks[loans.unit_of[chosen]])
        queues = [unit.queue] * bool(may_evict.any()) + [queue for each in lenders for queue in each.loans.queues]
        vital = pods.cells.cells_of([uid for queue in queues for uid in self._quotas.irreplaceable(queue)])
        vital = vital[vital >= 0]
        vital = vital[may_evict.take(vital)]
        _withdraw(may_evict, vital)
        if uses_freed_room:
            _offer(answer, np.flatnonzero(kinds == _TERMINATING), LEAVING_RANK)
            _offer(answer, pods.cells.cells_of(list(self._cluster.preemptions.leaving)), LEAVING_RANK)
        return answer._replace(last_resort=partial(self._last_resort, preemptor, pods, answer, lenders, lacks, vital))

    def victims_key(self, pod: PodInfo) -> Hashable | None:
        if self._quotas.goes_by_priority(pod.pod):
            return pod.priority
        unit = self._quotas.unit_of([pod])
        if unit is not None and self._uses_freed_room(unit):
            return None
        self._follow_changes()
        return pod.priority, self._quotas.queue_of(pod.pod), self._tree_version

    def served(self, members: Sequence[PodInfo], needed: Sequence[PodInfo]) -> Sequence[PodInfo]:
        """Serve the needed members, and as many further ones as keep them due and within their limits.

        If the group needs only one member, any that is due will do.
        """
        quotas = self._quotas
        if quotas.goes_by_priority(members[0].pod):
            return members
        specs: dict[bytes, list[PodInfo]] = {}
        for member in members:
            specs.setdefault(member.spec_template, []).append(member)
        if len(needed) == 1 and not quotas.due_levels_of(needed):
            needed = next((equals[:1] for equals in specs.values() if quotas.due_levels_of(equals[:1])), needed)
        levels = quotas.due_levels_of(needed)
        served = {each.uid: each for each in needed}

        def are_too_many(further: list[PodInfo], count: int) -> bool:
            unit = quotas.unit_of([*served.values(), *further[:count]])
            return unit is not None and bool(quotas.over_limit(unit) or (levels and quotas.due_levels(unit) != levels))

        for equals in islice(specs.values(), _MOST_SERVED_SPECS):
            further = [each for each in equals if each.uid not in served]
            count = bisect_left(range(1, len(further) + 1), True, key=partial(are_too_many, further))
            served.update((each.uid, each) for each in further[:count])
        return [each for each in members if each.uid in served]

    def explain_failure(self, preemptor: Preemptor) -> Obstacle:
        if self._quotas.goes_by_priority(preemptor.pod.pod):
            return Obstacle()
        unit = self._quotas.unit_of(preemptor.members)
        if unit is None:
            return Obstacle(reclaim_texts.WITHOUT_QUEUE)
        if not self._quotas.due_levels(unit):
            return Obstacle(reclaim_texts.not_due(unit))
        lacks = self._lacks(unit, is_over_limit=shortfall_of(self._cluster, unit) is not None)
        helping = [(loans, mask) for loans, _ in self._lenders(unit) if (mask := loans.helping(lacks)).any()]
        until_s = min((loans.next_old_enough_s(mask, preemptor.now_s) for loans, mask in helping), default=math.inf)
        return Obstacle(reclaim_texts.due(unit, has_lenders=bool(helping), until_s=until_s), until_s)

    def _spare_owned(self, unit: Unit, pods: PlacedPods, may_evict: Mask) -> None:
        """Take out of *may_evict* the owned units of the own queue that would be due again once *unit* has their room.

        Say that only GPUs are guaranteed, and CPU is short. If an important pod without a GPU could evict an owned
        pod, that one would reclaim such a pod of another queue, which would evict an owned pod in turn, without end.
        """
        quotas = self._quotas
        for level in unit.queue.path if may_evict.any() else ():
            if not level.guarantee or quotas.is_due(unit, level):
                continue
            exceeded = exceeded_by(unit, level)
            units = quotas.placed_units(unit.queue)
            if spared := {each for each in units if not (exceeded and exceeded <= each.demand.keys())}:
                owned = spared.difference(quotas.borrowed(level))
                _withdraw(may_evict, pods.cells.cells_of([pod.uid for each in owned for pod in each.pods]))

    def _is_in(self, queue: QuotaQueue | None, pod: PodInfo) -> bool:
        return self._quotas.queue_of(pod.pod) is queue

    def _kind(self, queue: QuotaQueue, uses_freed_room: bool, pod: PodInfo) -> int:
        if uses_freed_room and pod.pod.metadata.deletion_timestamp is not None:
            return _TERMINATING
        return _OWN if self._is_in(queue, pod) else _OTHER

    def _uses_freed_room(self, unit: Unit) -> bool:
        """Say whether a unit may count on the room of other queues' leaving pods.

        A nominated unit goes on waiting for its victims, even if it is due no longer.
        """
        return bool(self._quotas.due_levels(unit)) or any(each.pod.status.nominated_node_name for each in unit.pods)

    def _lacks(self, unit: Unit, *, is_over_limit: bool) -> dict[str, Mask]:
        """Return for each resource of a unit the rows that may have too little of it."""
        table = self._cluster.table
        is_unsure = np.full(len(table.live), is_over_limit or self._quotas.strict)  # both bound a sum over all nodes
        is_unsure[[row for row in map(table.row_of, self._cluster.nominations.nodes()) if row is not None]] = True
        rows = np.arange(len(table.live))
        return {name: is_unsure | (free_amounts(table, name, rows) < float(it)) for name, it in unit.demand.items()}

    def _lenders(self, unit: Unit) -> list[_Lender]:
        """Return the branches from which a unit may reclaim.

        A branch that borrows what the unit is guaranteed gives before one that only borrows something else.
        """
        quotas = self._quotas
        self._follow_changes()
        wanted = {name for each in unit.queue.path for name in each.guarantee if name in unit.demand}
        found = []
        debts = []
        for branch, units in quotas.reclaimable(unit):
            loans = self._loans.get(branch)
            if loans is None or not loans.update(units):
                loans = self._loans[branch] = Loans(units, self._cluster.table)
            is_direct = any(branch.use.amounts.get(name, 0) > branch.guarantee.get(name, 0) for name in wanted)
            found.append(loans)
            standing = quotas.standing_for_reclaim
            debts.append([(is_direct, standing(branch), standing(each)) for each in loans.queues])
        if not found:
            return []
        position_of = {debt: position for position, debt in enumerate(sorted({it for each in debts for it in each}))}
        priorities = np.unique(np.concatenate([each.priorities for each in found]))
        lenders = []
        for loans, of_queues in zip(found, debts, strict=True):
            positions = np.array([position_of[each] for each in of_queues], dtype=np.int64)[loans.queue_of]
            ranks = _LEAST_OWN_RANK - (positions + 1) * len(priorities) + priorities.searchsorted(loans.priorities)
            lenders.append(_Lender(loans, np.maximum(ranks, LEAVING_RANK + 1)))
        return lenders

    def _last_resort(
        self,
        preemptor: Preemptor,
        pods: PlacedPods,
        first: VictimRanks,
        lenders: Sequence[_Lender],
        lacks: Mapping[str, Mask],
        vital: Indices,
    ) -> VictimRanks | None:
        """Return the *first* answer, with substitutes for borrowed units, and with the pods in the cells *vital*."""
        cluster = self._cluster
        answer = first._replace(may_evict=first.may_evict.copy(), ranks=first.ranks.copy(), last_resort=None)
        _offer(answer, vital, np.maximum(answer.ranks.take(vital), _LEAST_OWN_RANK - 1))
        now_s = preemptor.now_s
        pool_of: dict[PodUid, int] = {}
        most: list[int] = []
        for loans, ranks in lenders:
            rank_of = dict(zip(loans.units, ranks.tolist(), strict=True))
            for units, count in substitutes(self._quotas, loans, now_s, cluster.preemptions.leaving):
                pool = Loans(units, cluster.table)
                offered = list(compress(pool.units, pool.helping(lacks) & pool.old_enough(now_s)))
                offered = offered if cluster.group_of(preemptor.pod.pod) else list(_on_each_node(offered, count))
                uids = [pod.uid for unit in offered for pod in unit.pods]
                _withdraw(answer.may_evict, pods.cells.cells_of(pool.uids))
                _offer(answer, pods.cells.cells_of(uids), next(rank_of[each] for each in units if each in rank_of))
                pool_of.update(dict.fromkeys(uids, len(most)))
                most.append(count)
        return answer._replace(allowance=Allowance(pool_of, most)) if most or len(vital) else None

    # -- nominations ------------------------------------------------------------------------------------------------

    def nomination_counts(self, nominated: Pod, against: Pod) -> bool:
        quotas = self._quotas
        if quotas.goes_by_priority(nominated) or quotas.goes_by_priority(against):
            return nominated.priority >= against.priority
        own = quotas.queue_of(nominated)
        other = quotas.queue_of(against)
        if own is other:
            return nominated.priority >= against.priority
        due_at = self._due_levels(against)
        if gives_way(nominated, against, is_due=bool(due_at)):
            return False
        if own is None or other is None:
            return True
        giver, taker = quotas.branches(own, other)
        if taker not in due_at or not (own.spec.is_reclaimable and giver.spec.is_reclaimable):
            return True
        return giver in self._quotas.due_levels(self._unit_of(nominated))

    def cache_key(self, pod: Pod) -> Hashable | None:
        if self._quotas.goes_by_priority(pod):
            return pod.priority
        due_at = self._due_levels(pod)
        version = self._exceeded_version if due_at else None
        return pod.priority, self._quotas.queue_of(pod), due_at, self._tree_version, version

    def _due_levels(self, pod: Pod) -> tuple[QuotaQueue, ...]:
        """Return the levels of the tree at which a waiting pod is due, or the gang that needs it."""
        self._follow_changes()
        if (gang := self._quotas.gang) and gang.has(pod):
            return gang.due_levels
        if self._last_due is None or self._last_due[0] is not pod or pod.spec.resource_claims:
            self._last_due = pod, self._quotas.due_levels(self._unit_of(pod))
        return self._last_due[1]

    def _unit_of(self, pod: Pod) -> Unit | None:
        return self._quotas.unit_of([self._cluster.info(pod)])

    def _follow_changes(self) -> None:
        """Advance the versions in the keys. A nominated pod is due until its queue exceeds a guarantee."""
        quotas = self._quotas
        changed = quotas.changed_since(self._mark)
        if changed == []:
            return
        self._mark = quotas.mark()
        self._last_due = None
        if changed is None:
            self._tree_version += 1
            self._exceeded.clear()
            self._loans.clear()
        for queue in quotas if changed is None else changed:
            used = queue.use.amounts
            exceeded = frozenset(name for name, amount in queue.guarantee.items() if used.get(name, 0) > amount)
            if exceeded != self._exceeded.get(queue, frozenset()):
                self._exceeded[queue] = exceeded
                self._exceeded_version += 1


def _offer(answer: VictimRanks, cells: Indices, ranks: Amounts | int) -> None:
    """Let the pods in *cells* go, with these ranks. The cell -1 is skipped."""
    is_known = cells >= 0
    answer.may_evict.put(cells[is_known], True)
    answer.ranks.put(cells[is_known], np.broadcast_to(ranks, cells.shape)[is_known])


def _withdraw(may_evict: Mask, cells: Indices) -> None:
    may_evict.put(cells[cells >= 0], False)


def _on_each_node(units: Iterable[PlacedUnit], count: int) -> Iterator[PlacedUnit]:
    """Yield the first of the *units*, so that no node has pods of more than *count* of them."""
    taken = Counter[str]()
    for unit in units:
        names = {each.pod.spec.node_name for each in unit.pods}
        if all(taken[name] < count for name in names):
            taken.update(names)
            yield unit
