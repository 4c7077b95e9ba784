"""`VictimPlan`: a candidate set of preemption victims, and the `Loss` by which such plans are compared."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import msgspec

from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import Proposal
from berth.core.framework.preemption.pick_node import RANK_OFFSET
from berth.core.framework.preemption.victim_units import Membership


class VictimUnit(msgspec.Struct, eq=False):
    """Pods that are evicted together.

    Attributes:
        rank: the rank that the policy gave.
        node_position: the position of its node when nodes are sorted by preemption cost.
        is_likely: True if a dry run for one member has chosen it.
        running: the number of pods that are not terminating.
        budgets: the numbers of the disruption budgets, once for each running pod that they cover.
        is_slow: True if the pods are terminating, but have the `CAPPED_RANK` or the `SLOW_RANK`.
    """

    membership: Membership
    rank: int
    start_us: int
    node_position: int
    pods: list[PodInfo] = []
    is_likely: bool = False
    running: int = 0
    budgets: list[int] = []
    is_slow: bool = False

    @property
    def has_cost(self) -> bool:
        return self.running > 0 or self.is_slow


class Loss(NamedTuple):
    """The cost of a preemption plan, compared lexicographically. Victims that will soon be gone anyway cost nothing.

    Attributes:
        unplaced: the preemptor's members that get no node.
        violations: the victims that exceed a PDB.
        broken_gangs: the gangs that fall below their minimum.
        domains: the number of topology domains that the preemptor spans, for each level.
        negated_start_us: minus the earliest start of the highest-ranked victims, so that younger victims cost less.
    """

    unplaced: int
    violations: int
    highest_rank: int
    broken_gangs: int
    sum_of_ranks: int
    num_pods: int
    domains: tuple[int, ...]
    negated_start_us: int


class VictimPlan(msgspec.Struct, frozen=True, eq=False):
    """One way to make room: if the *units* are evicted, the *members* pass all filters on the nodes that they name."""

    members: tuple[PodInfo, ...]
    units: Sequence[VictimUnit]
    loss: Loss


def proposal_of(plan: VictimPlan) -> Proposal:
    disruptions = sum(unit.membership.level > 0 for unit in plan.units)
    return Proposal(plan.members, pods_of(plan.units), plan.loss.violations, disruptions)


def pods_of(units: Iterable[VictimUnit]) -> tuple[PodInfo, ...]:
    return tuple(pod for unit in units for pod in unit.pods)


def best_of(plans: Iterable[VictimPlan | None]) -> VictimPlan | None:
    return min(filter(None, plans), key=lambda plan: plan.loss, default=None)


def loss_of(
    victims: Sequence[VictimUnit], allowed: Sequence[int], unplaced: int = 0, domains: tuple[int, ...] = ()
) -> Loss:
    units = [unit for unit in victims if unit.has_cost]
    highest = max((unit.rank for unit in units), default=-RANK_OFFSET)
    return Loss(
        unplaced,
        sum(violations_of(units, allowed).values()),
        highest,
        len({unit.membership.gang for unit in breaking(units)}),
        sum((unit.rank + RANK_OFFSET) * unit.running for unit in units),
        sum(unit.running for unit in units),
        domains,
        -min((unit.start_us for unit in units if unit.rank == highest), default=0),
    )


def violations_of(units: Iterable[VictimUnit], allowed: Sequence[int]) -> dict[VictimUnit, int]:
    """Count the pods of each unit that exceed what a budget has *allowed*, if the units are evicted in this order."""
    left = list(allowed)
    found = {}
    for unit in units:
        excess = 0
        for budget in unit.budgets:
            left[budget] -= 1
            excess += left[budget] < 0
        found[unit] = min(excess, unit.running)
    return found


def breaking(units: Iterable[VictimUnit]) -> set[VictimUnit]:
    """Return the units that leave a gang below its minimum, if all *units* are evicted in this order."""
    lost = Counter[Group]()
    found = set()
    for unit in units:
        if gang := unit.membership.gang:
            lost[gang] += unit.running
            if lost[gang] > unit.membership.spare:
                found.add(unit)
    return found
