"""`LimitVictims`: chooses the victims that get a preemptor below the limits of its queues, on whatever nodes.

A queue may use 4 GPUs, and runs a, b and c with 1, 1 and 2, the least important first. The preemptor asks for 3. Taken
in this order, all three go. Then b is put back, because a and c free enough.

The search for a node prefers these victims, since they go anyway. Afterwards they are chosen again, because the victims
on the node may free some of the quota.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import compress

import numpy as np

from berth.api.meta import PodUid
from berth.core.cluster.cache import Cluster
from berth.core.cluster.groups import Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.preemption_policy import LEAVING_RANK, Shortfall, VictimRanks
from berth.core.framework.preemption.dry_run import Budgets
from berth.core.framework.preemption.ranking import Ranking
from berth.core.framework.preemption.victim_units import victim_units, whole_units


class LimitVictims:
    """One search among the pods that *ranks* offers, without the *spared* groups and the *protected* pods."""

    def __init__(
        self,
        cluster: Cluster,
        ranking: Ranking,
        ranks: VictimRanks,
        budgets: Budgets,
        spared: Collection[Group] = (),
        protected: Collection[PodUid] = (),
    ) -> None:
        self._cluster = cluster
        self._ranking = ranking
        self._ranks = ranks
        units = victim_units(cluster, ranking, ranks, spared, protected=protected)
        ranked = units.ranked
        order = np.lexsort((ranked.starts_us, units.importance))[::-1]
        position = np.argsort(order)
        violates = np.zeros(len(order), dtype=np.bool_)
        for budget, covered in budgets.covering(ranked.pods, ranked.ranks):
            violates[covered[np.argsort(position[covered])][max(0, budget.status.disruptions_allowed) :]] = True
        self._pods = ranked.pods
        self._order: list[int] = order[np.argsort(violates[order], kind="stable")].tolist()

    def preferring(self, shortfall: Shortfall) -> VictimRanks | None:
        """Return ranks in which the victims for the limits come first. None if no victims free enough."""
        if (victims := self.added_to((), shortfall)) is None:
            return None
        if self._ranks.allowance is not None:  # they would use it up, whatever their nodes
            return self._ranks
        ranks = self._ranks.ranks.copy()
        cells = self._ranking.cells_of([each.uid for each in victims])
        ranks.put(cells[cells >= 0], LEAVING_RANK + 1)
        return self._ranks._replace(ranks=ranks)

    def added_to(self, chosen: Sequence[PodInfo], shortfall: Shortfall) -> tuple[PodInfo, ...] | None:
        """Return the *chosen* victims, and those that must go besides. None if no victims free enough."""
        lack = shortfall.amounts - _sum(shortfall, chosen)
        left = lack.copy()
        taken = []
        for unit in self._units_after(chosen, shortfall) if lack else ():
            if (freed := _sum(shortfall, unit)) & left:
                taken.append((unit, freed))
                left -= freed
            if not left:
                break
        if left:
            return None
        total = sum((freed for _, freed in taken), Counter[Hashable]())
        victims = list(chosen)
        for unit, freed in reversed(taken):
            if lack <= total - freed:
                total -= freed
            else:
                victims += unit
        return whole_units(self._cluster, victims, takes_gangs=self._ranks.takes_gangs)

    def _units_after(self, chosen: Sequence[PodInfo], shortfall: Shortfall) -> Iterator[tuple[PodInfo, ...]]:
        """Yield the units that count for a limit, the cheapest first. They stay within the policy's allowance."""
        seen = {each.uid for each in chosen}
        earlier = [each.uid for each in chosen]
        for pod in map(self._pods.pod, self._order):
            if pod.uid in seen or not shortfall.freed_by(pod) & shortfall.amounts:
                continue
            unit = whole_units(self._cluster, (pod,), takes_gangs=self._ranks.takes_gangs)
            unit = tuple(compress(unit, (each.uid not in seen for each in unit)))
            seen.update(each.uid for each in unit)
            earlier.append(pod.uid)
            if self._ranks.allowance is None or list(self._ranks.allowance.covers(earlier))[-1]:
                yield unit


def _sum(shortfall: Shortfall, pods: Sequence[PodInfo]) -> Counter[Hashable]:
    return sum(map(shortfall.freed_by, pods), Counter[Hashable]())
