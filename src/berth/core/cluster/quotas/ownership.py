"""`Ownership`: says which placed units their queue's guarantee covers, and which run on borrowed room.

A queue hands out its guarantee to its units, the most important first. A parent hands out what its children leave.

Example: a parent is guaranteed 8 GPUs, and its child A 4. A runs units of 3, 2, 1 and 4 GPUs, in this order. In A, the
units of 3 and 1 are owned. The parent has 4 left, and covers the unit of 2. So a sibling of A may ask back the units
of 2 and 4, and a queue of another branch only that of 4.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from operator import attrgetter
from typing import NamedTuple

import msgspec

from berth.api.meta import PodUid
from berth.core.cluster.groups import Group, Groups
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.quotas.demand import is_device
from berth.core.cluster.quotas.ledger import Charge, Ledger
from berth.core.cluster.quotas.tally import Demand, Load, Stage, Tally, demand_of
from berth.core.cluster.quotas.tree import QueueTree, QuotaQueue

Importance = tuple[int, float, str, str]
"""The sort key of a pod. The most important has the least: the highest priority, then the longest run."""


class PlacedUnit(msgspec.Struct, eq=False):
    """A pod, or the members that a gang needs for its minimum.

    Attributes:
        core: for a further member of a gang, the unit of its minimum. It is owned only if that one is.
        is_core: True for the unit of a gang's minimum.
    """

    queue: QuotaQueue
    pods: tuple[PodInfo, ...]
    loads: list[Load]
    demand: Demand
    importance: Importance
    core: "PlacedUnit | None" = None
    is_core: bool = False

    @property
    def priority(self) -> int:
        return -self.importance[0]


class _Division(NamedTuple):
    """The units in and below a queue.

    Attributes:
        epoch: that of the groups when it was made. None if no pod in it has a group.
        units: by the uid of each pod, without those of the children.
        borrowed: the same with those of the children, the most important first.
    """

    epoch: int | None
    units: dict[PodUid, PlacedUnit]
    owned: list[Load]
    borrowed: dict[PodUid, PlacedUnit]


def fits(demand: Demand, guarantee: Demand, used: Demand, added: Demand) -> bool:
    """Say whether *used* plus *added* stays within a guarantee, in each resource of a *demand* that it names."""
    return all(used.get(name, 0) + added.get(name, 0) <= guarantee[name] for name in demand if name in guarantee)


def is_covered(demand: Demand, guarantee: Demand, used: Demand, added: Demand, contested: Demand) -> bool:
    """Say whether a guarantee covers a *demand*, by which *used* grows by *added*.

    A resource that the guarantee does not name neither helps nor harms. But who asks for a device that is *contested*,
    since some queue is guaranteed it, needs a guarantee of devices. Otherwise a guarantee of one CPU would let a team
    keep the GPUs of another.
    """
    named = demand.keys() & guarantee.keys()
    for name in named:
        if used.get(name, 0) + added.get(name, 0) > guarantee[name]:
            return False
    return any(map(is_device, named)) or (bool(named) and not any(map(is_device, demand.keys() & contested.keys())))


class Ownership:
    """Divides a queue when it is asked, and keeps the result until a running pod changes it.

    The result outlasts the eviction of a borrowed pod, so that a wave of reclaims does not divide a queue each time.
    """

    def __init__(self, tree: QueueTree, ledger: Ledger, groups: Groups) -> None:
        self._tree = tree
        self._ledger = ledger
        self._groups = groups
        self._divisions: dict[QuotaQueue, _Division] = {}

    def forget(self) -> None:
        self._divisions.clear()

    def borrowed(self, queue: QuotaQueue) -> Sequence[PlacedUnit]:
        return list(dict.fromkeys(self._division(queue).borrowed.values()))

    def units(self, queue: QuotaQueue) -> Sequence[PlacedUnit]:
        return sorted(dict.fromkeys(self._division(queue).units.values()), key=attrgetter("importance"))

    def charge_changed(self, old: Charge | None, new: Charge | None) -> None:
        if not self._divisions:
            return
        old = old if old is not None and old.stage is Stage.RUNNING else None
        new = new if new is not None and new.stage is Stage.RUNNING else None
        if old is not None and new is not None and self._update(old, new):
            return
        if old is not None:
            self._remove(old)
        for queue in new.queue.path if new else ():
            self._divisions.pop(queue, None)

    def _unit_of(self, charge: Charge) -> PlacedUnit | None:
        division = self._divisions.get(charge.queue)
        return None if division is None else division.units[charge.info.uid]

    def _update(self, old: Charge, new: Charge) -> bool:
        """Put a new version of a pod into its unit, if it differs only in its status. Returns True if so."""
        unit = self._unit_of(old)
        before = old.info.pod.metadata
        after = new.info.pod.metadata
        if unit is None or old[1:] != new[1:] or _importance(old) != _importance(new):
            return False
        if before.labels != after.labels or before.annotations != after.annotations:  # they may name a group
            return False
        unit.pods = tuple(new.info if each is old.info else each for each in unit.pods)
        return True

    def _remove(self, charge: Charge) -> None:
        """Remove a pod from the divisions of its queue and of the queues above it.

        A division is dropped, and made again later, if the pod was owned there or belongs to a gang's minimum, because
        another unit may then become owned. Any other pod has used no guarantee, so the division stays valid without it.
        """
        uid = charge.info.uid
        unit = self._unit_of(charge)
        for queue in charge.queue.path:
            division = self._divisions.get(queue)
            if unit is None or unit.is_core or division is None or division.borrowed.pop(uid, None) is None:
                self._divisions.pop(queue, None)
            else:
                division.units.pop(uid, None)

    def _division(self, queue: QuotaQueue) -> _Division:
        known = self._divisions.get(queue)
        if known is None or known.epoch not in (None, self._groups.epoch):
            known = self._divisions[queue] = self._divide(queue)
        return known

    def _divide(self, queue: QuotaQueue) -> _Division:
        below = [self._division(child) for child in queue.children.values()]
        single, grouped = self._running(queue)
        units = [_unit([each]) for each in single]
        units += (unit for whole, members in grouped.items() for unit in self._units_of_group(whole, members))
        left_over = dict.fromkeys(unit for each in below for unit in each.borrowed.values())
        owned = [load for each in below for load in each.owned]
        given = Tally(owned)
        contested = self._tree.root.guarantee
        borrowed: dict[PlacedUnit, None] = {}
        for unit in sorted(chain(units, left_over), key=attrgetter("importance")):
            added = given.growth(unit.loads)
            if unit.core in borrowed or not is_covered(unit.demand, queue.guarantee, given.amounts, added, contested):
                borrowed[unit] = None
                continue
            owned += unit.loads
            for load in unit.loads:
                given.count(load, 1)
        has_groups = grouped or any(each.epoch is not None for each in below)
        return _Division(self._groups.epoch if has_groups else None, _by_uid(units), owned, _by_uid(borrowed))

    def _running(self, queue: QuotaQueue) -> tuple[list[Charge], dict[Group, dict[Group, list[Charge]]]]:
        """Return a queue's running pods without a group, and the others by the root of their group and by group."""
        single = []
        grouped: dict[Group, dict[Group, list[Charge]]] = {}
        for charge in self._ledger.charges_in(queue):
            if charge.stage is not Stage.RUNNING:
                continue
            group = self._groups.of(charge.info.pod) if self._groups.is_on else None
            if group is None:
                single.append(charge)
            else:
                grouped.setdefault(self._whole(group), {}).setdefault(group, []).append(charge)
        return single, grouped

    def _whole(self, group: Group) -> Group:
        """Return the highest ancestor that needs its children together, or else the group itself."""
        tied = (each for each in reversed(self._groups.ancestry(group)) if each.spec.is_gang or each.spec.disrupts_all)
        return next(tied, group)

    def _units_of_group(self, whole: Group, members: dict[Group, list[Charge]]) -> Iterator[PlacedUnit]:
        needed = []
        further = []
        for group, charges in members.items():
            charges.sort(key=_importance)
            if any(each.spec.disrupts_all for each in self._groups.ancestry(group)):
                count = len(charges)
            else:
                count = group.spec.min_count if group.spec.is_gang or group is not whole else 0
            needed += charges[:count]
            further += charges[count:]
        core = _unit(sorted(needed, key=_importance)) if needed else None
        if core is not None:
            core.is_core = True
            yield core
        yield from (_unit([each], core) for each in further)


def _unit(charges: list[Charge], core: PlacedUnit | None = None) -> PlacedUnit:
    """Make a unit of pods that are sorted by importance. The first gives the unit its own."""
    loads = [each.load for each in charges]
    pods = tuple(each.info for each in charges)
    return PlacedUnit(charges[0].queue, pods, loads, demand_of(loads), _importance(charges[0]), core)


def _by_uid(units: Iterable[PlacedUnit]) -> dict[PodUid, PlacedUnit]:
    return {pod.uid: unit for unit in units for pod in unit.pods}


def _importance(charge: Charge) -> Importance:
    info = charge.info
    return -info.priority, info.scheduled_at_s, info.pod.metadata.creation_timestamp or "", info.key
