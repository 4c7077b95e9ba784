"""The last resort of a guaranteed job: evicts pods within a borrowing queue's guarantee, if they can restart elsewhere.

For example, a queue with a guarantee of 24 GPUs runs 7 pods of one GPU on each of four nodes, so 4 GPUs are idle and 4
are borrowed. Another queue's guaranteed pod needs a whole node. Of the 7 victims there, 4 stand in for the borrowers,
as in `victim_substitution`. The other 3 are *relocated*: the idle GPUs of the other nodes are reserved for their
replacements, so the queue keeps its guarantee without a reclaim of its own.

A relocated pod may also get the resources of further borrowers, which are then evicted too. Its priority must be no
higher than that of some evicted borrower, so a plan always takes something back, and never only defragments.

`movable_pods` selects the pods. `berth.core.batch.waiting.relocation_timer` decides when a job may use this.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Final, NamedTuple

import numpy as np

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.batch.quotas.quotas import PlacedUnit, Unit, quotas_of
from berth.core.batch.reclaim.movable_pods import contested_by, is_lone_pod, movable_units, survive
from berth.core.batch.reclaim.victim_order import STARTUP_COST_S, BorrowingSubtree
from berth.core.batch.reclaim.victim_rules import QuotaRules
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Mask, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import PlacedPods, Pods, Proposal, Search, VictimRanks
from berth.core.cluster.table.slots import free_amounts
from berth.core.framework.cycle_state import CycleState
from berth.core.search.nodes.filters import CycleError
from berth.core.search.nodes.find_nodes import Found, NodeFinder

_MOST_PLANS: Final = 8  # each costs a whole search for victims
_ENOUGH_VICTIMS: Final = 200  # of all proposals together; each costs about a millisecond, while other pods wait
_MOST_NODES: Final = 16  # on which borrowers may make room for one replacement; each costs a scheduling cycle

FinderOf = Callable[[Pod], NodeFinder | None]
"""Returns a node search for dry runs of a pod, or None if no dry run can predict the pod's placement."""


class _RelocationRules(QuotaRules):
    """Allows a set of victims if each covered one is *movable*, and the other victims pass the ordinary rules."""

    def __init__(
        self, cluster: Cluster, unit: Unit, is_conditional: Mask, now_s: float, movable: Collection[PodUid]
    ) -> None:
        super().__init__(cluster, unit, is_conditional, now_s)
        self._movable = movable

    def allows(self, victims: Pods) -> bool:
        covered = self.covered_among(victims)
        if not (all(pod.uid in self._movable for pod in covered) and survive(self._cluster, covered, victims)):
            return False
        return self.allows_relocating(victims, covered)

    def allows_relocating(self, victims: Pods, relocated: Pods) -> bool:
        """Return True if the ordinary rules allow the *victims*, given that those in *relocated* count as running."""
        staying = {pod.uid for pod in relocated}
        return super().allows([pod for pod in victims if pod.uid not in staying])

    def cuts_guarantee(self, victims: Pods) -> bool:
        del victims
        return False


class _Failure(NamedTuple):
    """A proposal has failed. *node_name* has a victim that could not be relocated, if that was the cause."""

    node_name: str = ""


class Relocation:
    """The search for one pending *job*, which may reclaim from the queue subtrees *borrowers*."""

    def __init__(
        self,
        cluster: Cluster,
        finder_of: FinderOf,
        job: Unit,
        borrowers: Sequence[BorrowingSubtree],
        now_s: float,
    ) -> None:
        self._cluster = cluster
        self._quotas = quotas_of(cluster)
        self._finder_of = finder_of
        self._job = job
        self._borrowers = borrowers
        self._now_s = now_s
        self._contested = contested_by(cluster, job)

    def search(self, ranks: VictimRanks, pods: PlacedPods, search: Search) -> Proposal | None:
        """Return the plan that destroys the least work, among up to 8 that *search* proposes.

        *ranks* are the results of the ordinary rules for the running *pods*. After each proposal, one of its nodes is
        closed to the next.
        """
        units = (
            unit for each in self._borrowers for unit in movable_units(self._cluster, self._job, each, self._now_s)
        )
        movable = {unit.pods[0].uid for unit in units if self._finder_of(unit.pods[0].pod)}
        if not movable or ranks.rules is None:
            return None
        may_evict = ranks.may_evict.copy()
        is_conditional = ranks.rules.is_conditional.copy()
        pods.put(may_evict, self._covered_uids(), value=False)
        pods.put(may_evict, movable, value=True)
        pods.put(is_conditional, movable, value=True)
        rules = _RelocationRules(self._cluster, self._job, is_conditional, self._now_s, movable)
        plans = []
        num_victims = 0
        for _ in range(_MOST_PLANS):
            if (proposal := search(ranks._replace(may_evict=may_evict.copy(), rules=rules, last_resorts=()))) is None:
                break
            result = self._completed(proposal, rules)
            if isinstance(result, Proposal):
                plans.append(result)
            closed = (isinstance(result, _Failure) and result.node_name) or self._costliest_node(proposal.victims)
            num_victims += len(proposal.victims)
            if (row := self._cluster.table.row_of(closed)) is None or (plans and num_victims > _ENOUGH_VICTIMS):
                break
            pods.put(may_evict, self._cluster.table.pods(row), value=False)
        return min(
            plans, key=lambda plan: (plan.violations, -len(plan.members), self._work(plan.victims)), default=None
        )

    def _covered_uids(self) -> Iterator[PodUid]:
        leaving = self._cluster.preemptions.leaving
        for borrower in self._borrowers:
            candidates = borrower.reclaim_candidates
            is_covered = (candidates.is_current & ~borrower.is_borrowed)[candidates.unit_of]
            yield from (
                uid for uid, covered in zip(candidates.uids, is_covered, strict=True) if covered and uid not in leaving
            )

    def _work(self, victims: Pods) -> float:
        """Return the work that the *victims* lose: their dominant shares of the cluster times their run times."""
        quotas = self._quotas
        totals = {name: total for name in self._contested if (total := quotas.total(name))}
        work = 0.0
        for pod in filter(self._is_running, victims):
            demand = quotas.demand_of([pod])
            share = max((demand.get(name, 0) / total for name, total in totals.items()), default=0.0)
            work += share * (max(0.0, self._now_s - pod.scheduled_at_s) + STARTUP_COST_S)
        return work

    def _is_running(self, pod: PodInfo) -> bool:
        return self._quotas.is_running(pod.uid) and pod.uid not in self._cluster.preemptions.leaving

    def _costliest_node(self, victims: Pods) -> str:
        by_node: dict[str, list[PodInfo]] = {}
        for pod in victims:
            by_node.setdefault(pod.pod.spec.node_name, []).append(pod)
        return max(by_node, key=lambda name: self._work(by_node[name]), default="")

    # -- one proposal -----------------------------------------------------------------------------------------------

    def _completed(self, proposal: Proposal, rules: _RelocationRules) -> Proposal | _Failure:
        """Find a node for each victim that must be relocated, and add the borrowers that must make room for them."""
        victims = list(proposal.victims)
        relocated = self._to_relocate(victims, rules)
        places = []
        with self._cluster.suppose(without=victims, added=proposal.members) as supposition:
            for pod in relocated:
                if (found := self._place(pod, victims, rules)) is None:
                    return _Failure(pod.pod.spec.node_name)
                node_name, further = found
                victims += further
                places.append(pod.on(node_name))
                supposition.remove(further)
                supposition.add(places[-1:])
        is_allowed = rules.allows_relocating(victims, relocated) and self._takes_back(victims, relocated)
        if not (is_allowed and survive(self._cluster, rules.covered_among(victims), victims)):
            return _Failure()
        return proposal._replace(victims=tuple(victims), relocated=tuple(places))

    def _to_relocate(self, victims: Pods, rules: _RelocationRules) -> list[PodInfo]:
        """Return the covered victims for which no borrowing pod can take over the guarantee, largest first.

        The youngest of the lowest priority stand in for the borrowers, as they would be the next to borrow.
        """
        relocated = rules.covered_among(victims)
        for pod in sorted(relocated, key=lambda each: (self._quotas.priority_of(each.pod), -each.scheduled_at_s)):
            fewer = [other for other in relocated if other is not pod]
            if rules.allows_relocating(victims, fewer):
                relocated = fewer
        names = sorted(self._contested)
        return sorted(relocated, key=lambda pod: [-self._quotas.demand_of([pod]).get(name, 0) for name in names])

    def _takes_back(self, victims: Pods, relocated: Pods) -> bool:
        """Return True if the plan evicts a borrower whose priority is at least that of each relocated pod."""
        quotas = self._quotas
        highest = max((quotas.priority_of(pod.pod) for pod in relocated), default=None)
        return highest is None or any(
            quotas.queue_of(pod.pod) is not self._job.queue
            and quotas.priority_of(pod.pod) >= highest
            and not self._contested.isdisjoint(quotas.demand_of([pod]))
            for pod in filter(self._is_running, victims)
            if pod not in relocated
        )

    def _place(self, pod: PodInfo, victims: Pods, rules: QuotaRules) -> tuple[str, list[PodInfo]] | None:
        """Return a node for the replacement of *pod*, with the borrowers that must be evicted there, or None."""
        if node_name := self._node_for(pod, None):
            return node_name, []
        for count, (row, further) in enumerate(self._room_of_borrowers(pod, victims, rules)):
            if count == _MOST_NODES:
                break
            with self._cluster.suppose(without=further):
                if node_name := self._node_for(pod, np.array([row], dtype=np.intp)):
                    return node_name, further
        return None

    def _node_for(self, pod: PodInfo, within: Rows | None) -> str:
        """Return the node that a replacement of *pod* would get now, or "". The node has the same GPU model."""
        quotas = self._quotas
        finder = self._finder_of(pod.pod)
        model = quotas.models.by_node(pod) if quotas.models and quotas.model_options.asked(pod) else None
        with quotas.models.trying({pod.uid: model} if model else {}), quotas.limits.without_limits():
            try:
                found = finder and finder.schedule(CycleState(), pod.on(""), 0, within=within)
            except CycleError:  # no evidence that the replacement fits
                return ""
        return found.node_name if isinstance(found, Found) else ""

    def _room_of_borrowers(self, pod: PodInfo, victims: Pods, rules: QuotaRules) -> Iterator[tuple[int, list[PodInfo]]]:
        """Yield the nodes on which borrowers could free the requests of *pod*, with these borrowers, cheapest first."""
        table = self._cluster.table
        chosen = {victim.uid for victim in victims}
        lacks: dict[int, Counter[str]] = {}
        further: dict[int, list[PodInfo]] = {}
        for unit in self._borrowing_units(rules):
            other = unit.pods[0]
            row = table.row_of(other.pod.spec.node_name)
            if row is None or other.uid in chosen or not is_lone_pod(self._cluster, unit):
                continue
            if row not in lacks:
                free = {name: free_amounts(table, name, np.array([row])).item() for name in pod.asked}
                lacks[row] = Counter(pod.asked) - Counter(free)
            if any(map(other.taken.get, lacks[row])):
                further.setdefault(row, []).append(other)
                lacks[row] -= Counter(other.taken)
                if not lacks[row]:
                    yield row, further[row]

    def _borrowing_units(self, rules: QuotaRules) -> list[PlacedUnit]:
        ranked: list[tuple[int, PlacedUnit]] = []
        for borrower in self._borrowers:
            candidates = borrower.reclaim_candidates
            if rules.is_freely_reclaimable(borrower.branch):
                indices = np.flatnonzero(borrower.is_borrowed & candidates.past_min_run_time(self._now_s)).tolist()
                ranked += ((borrower.ranks.item(index), candidates.units[index]) for index in indices)
        return [unit for _, unit in sorted(ranked, key=lambda pair: pair[0]) if self._is_running(unit.pods[0])]
