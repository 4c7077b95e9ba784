"""The last step of preemption for a group: reprieves the potential victims that need not be evicted after all.

Suppose that pods a and b were removed, and the group's members were placed. Pod a is put back, and the member on its
node still fits, so a is reprieved. With b back, a member no longer fits, so b is a victim.

`WhatIfFilters` simulates each node separately, but members depend on each other across nodes. So this module
temporarily removes the pods from the scheduler's cache.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from contextlib import ExitStack
from typing import Any, Final, Self

from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.framework.group_interface import GroupFit, UnfitGroup
from berth.core.framework.preemption.victim_plans import VictimUnit

_MOVES_PER_STEP: Final = 32  # a step is the work of an ordinary cycle; moving one pod costs far less
_MOST_STEPS: Final = 3000  # bounds the wait of other pods; each member adds three, for its own checks


class Removal:
    """A context manager that hides potential victims in the scheduler's cache, and restores them on exit."""

    def __init__(self, cluster: Cluster, group: UnfitGroup) -> None:
        self.cluster = cluster
        self._group = group
        self._hidden: dict[VictimUnit, None] = {}
        self._answers: dict[Hashable, tuple[Any, int]] = {}  # each with the steps that it took
        self._claims = cluster.device_claims if cluster.evictions_free_devices(group.members[0].pod) else None

    def __enter__(self) -> Self:
        if self._claims:
            self._claims.is_hiding = True
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.take_only(())
        if self._claims:
            self._claims.is_hiding = False

    def ask_without[T](self, units: Sequence[VictimUnit], query: Callable[..., T], rows: Rows, *numbers: int) -> T:
        """Hide exactly the pods of *units*, and return ``query(rows, *numbers)``. Results are memoized."""
        self.take_only(units)
        key = query, rows.tobytes(), numbers, frozenset(pod.uid for unit in units for pod in unit.pods)
        answer: T
        if key in self._answers:
            answer, steps = self._answers[key]
            self._group.spend(steps)  # so the search ends at the same point, with or without this cache
        else:
            before = self._group.steps
            answer = query(rows, *numbers)
            self._answers[key] = answer, self._group.steps - before
        return answer

    def take_only(self, units: Iterable[VictimUnit]) -> None:
        wanted = dict.fromkeys(units)
        self.put_back([unit for unit in self._hidden if unit not in wanted])
        self.take([unit for unit in wanted if unit not in self._hidden])

    def take(self, units: Sequence[VictimUnit]) -> None:
        for unit in units:
            self._hidden[unit] = None
            for pod in unit.pods:
                self.cluster.hide(pod)
                if self._claims:
                    self._claims.hide_consumer(pod.uid)
        self._group.spend(2 * sum(len(unit.pods) for unit in units) // _MOVES_PER_STEP)

    def put_back(self, units: Sequence[VictimUnit]) -> None:
        for unit in units:
            del self._hidden[unit]
            for pod in unit.pods:
                self.cluster.show(pod)
                if self._claims:
                    self._claims.show_consumer(pod.uid)


def reprieve(
    removal: Removal, group: UnfitGroup, units: Sequence[VictimUnit], fit: GroupFit
) -> list[VictimUnit] | None:
    """Return those potential victims (*units*) that must be evicted for the placement *fit* to remain valid.

    Earlier units are reprieved first. Return None if the search exceeds its work limit.
    """
    removal.take_only(units)
    last_step = group.steps + _MOST_STEPS + 3 * len(fit.members)
    victims = _victims_on_member_nodes(removal, group, units, fit.members, last_step)
    if victims is None or len(victims) == len(units) or fit.still_fits():
        return victims
    chosen = set(victims)
    others = [unit for unit in units if unit not in chosen]
    removal.take(others)
    blocks = [others]
    while blocks:  # the group fits without these blocks; some pods in them repel members on other nodes
        if group.steps > last_step:
            return None
        removal.put_back(block := blocks.pop())
        if not fit.still_fits():
            removal.take(block)
            if half := len(block) // 2:
                blocks += block[half:], block[:half]
            else:
                victims += block
    return victims


def _victims_on_member_nodes(
    removal: Removal, group: UnfitGroup, units: Sequence[VictimUnit], members: Sequence[PodInfo], last_step: int
) -> list[VictimUnit] | None:
    """Restore each potential victim unless a member on its nodes would stop fitting. Return the remaining victims.

    Return None if the work counter exceeds *last_step*.
    """
    cluster = removal.cluster
    victims = []
    samples: dict[str, dict[Hashable, PodInfo]] = {}

    def fits_last(member: PodInfo) -> bool:
        cluster.hide(member)
        try:
            return group.fits(member)
        finally:
            cluster.show(member)

    with ExitStack() as shown:
        for member in members:
            cluster.show(member)
            shown.callback(cluster.hide, member)
            samples.setdefault(member.pod.spec.node_name, {})[member.spec_template, member.volumes] = member
        for unit in units:
            if group.steps > last_step:
                return None
            removal.put_back([unit])
            names = dict.fromkeys(pod.pod.spec.node_name for pod in unit.pods)
            colocated = [member for name in names for member in samples.get(name, {}).values()]
            if any(map(group.is_overcommitted, colocated)):
                removal.take([unit])
                victims.append(unit)
            elif failing := next((member for member in colocated if not fits_last(member)), None):
                removal.take([unit])
                if fits_last(failing):
                    victims.append(unit)
                else:  # the cause is on another node
                    removal.put_back([unit])
    return victims
