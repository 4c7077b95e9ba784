"""Decides which running pods are within their queue's guarantee, and which are borrowing and can be reclaimed.

A queue assigns its guarantee greedily to its running pods and gangs (*units*), in `Importance` order. A parent then
assigns what its children leave unused. At equal priority, jobs without devices come last. Otherwise they could use up
the guaranteed CPU, and jobs on guaranteed GPUs would count as borrowing.

Example: a parent is guaranteed 8 GPUs, and its child A 4. A runs units of 3, 2, 1 and 4 GPUs, in this order. A's
guarantee covers the units of 3 and 1. The parent has 4 left, and covers the unit of 2. So a sibling of A may reclaim
the units of 2 and 4, and a queue outside the parent only the unit of 4.

An elastic gang has one unit for its required members (its *minimum*), and one for each optional member or segment. If
the minimum exceeds the guarantee, the whole job borrows. A minimum that uses no guaranteed resource, such as a Ray head
without GPUs, is covered whenever an optional member is, because that member cannot outlive it.
"""

import math
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, NamedTuple

import msgspec

from berth.api.meta import PodUid
from berth.api.quotas import is_by_model
from berth.api.volcano import is_unpreemptable
from berth.core.batch.quotas.elastic_gang_units import divide_gang, preempted_last, role_of
from berth.core.batch.quotas.pod_requests import is_device
from berth.core.batch.quotas.tree import QueueTree, TenantQueue
from berth.core.batch.quotas.usage_ledger import Charge, UsageLedger
from berth.core.batch.quotas.usage_totals import ChargeStage, Demand, QuotaRequest, UsageTotal, demand_of
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.pods import PodInfo

Importance = tuple[bool, int, float, str, str]
"""The order in which pods get their queue's guarantee, lowest first.

The parts are: False if the pod is marked unpreemptable, the negated priority, the time at which the pod was scheduled,
its creation timestamp, and its namespaced name.
"""


class PlacedUnit(msgspec.Struct, eq=False):
    """A set of running pods that is either entirely within its queue's guarantee, or entirely borrowing.

    Such a *unit* is a single pod, the required members of a gang, or an optional member or subgroup of a gang.

    Attributes:
        minimum: for optional gang members, the unit of the gang's required members.
        is_minimum: True for the unit of a gang's required members. Only such a unit has the following fields set.
        optional_roles: the number of the gang's optional members in each role.
        preempted_last: the members with a unique role, such as a driver. Empty if the gang has no optional members.
        incomplete_gang: the gang, if fewer members than its minimum run in this queue, and it has neither optional
            members, succeeded members nor child groups.
    """

    queue: TenantQueue
    pods: tuple[PodInfo, ...]
    loads: list[QuotaRequest]
    demand: Demand
    importance: Importance
    minimum: PlacedUnit | None = None
    is_minimum: bool = False
    optional_roles: Counter[Hashable] | None = None
    preempted_last: Sequence[PodUid] = ()
    incomplete_gang: Group | None = None

    @property
    def priority(self) -> int:
        return -self.importance[1]

    @property
    def started_s(self) -> float:
        return self.importance[2]

    @property
    def is_unpreemptable(self) -> bool:
        return not self.importance[0]

    @property
    def protected_until_s(self) -> float:
        """The time until which the queue's minimum run time protects these pods from reclaim.

        The period starts with the earliest pod, so members that join later do not extend it.
        """
        min_run_s = self.queue.spec.min_run_s
        return min(pod.scheduled_at_s for pod in self.pods) + min_run_s if min_run_s else -math.inf


class _Division(NamedTuple):
    """The cached split of a queue's subtree into pods within guarantee and borrowing pods.

    A *unit* is a pod, or a set of gang members, that a guarantee covers either entirely or not at all.

    Attributes:
        epoch: the change counter of the pod groups when the split was computed. None if no pod in the subtree has a
            group.
        units: the unit of each pod that runs directly in the queue.
        covered: the requests of the subtree's pods that are within guarantee.
        borrowed: the unit of each borrowing pod in the subtree, in the order in which the guarantee is assigned.
        minimums: the required members of each gang that runs below its minimum in this queue, or that has a member to
            preempt last, such as a driver.
        owners: maps each ungrouped pod to its controller, if the controller is another pod of the queue.
    """

    epoch: int | None
    units: dict[PodUid, PlacedUnit]
    covered: list[QuotaRequest]
    borrowed: dict[PodUid, PlacedUnit]
    minimums: list[PlacedUnit]
    owners: dict[PodUid, PodUid]


def fits(demand: Demand, guarantee: Demand, used: Demand, added: Demand) -> bool:
    """Return True if *used* plus *added* is within *guarantee* for every guaranteed resource named in *demand*."""
    return all(used.get(name, 0) + added.get(name, 0) <= guarantee[name] for name in demand if name in guarantee)


def is_covered(demand: Demand, guarantee: Demand, used: Demand, added: Demand, contested: Demand) -> bool:
    """Return True if a job is within a queue's *guarantee*, so that it does not borrow.

    *demand* has the job's requests, and *used* the queue's usage. *added* is how much that usage grows, which can
    differ from *demand*, as when a shared ResourceClaim is already counted. *contested* has the resources that any
    queue is guaranteed. All of these conditions must hold:

    - The guarantee names at least one requested resource, and *used* plus *added* exceeds it in none of those.
    - If the job requests a contested device, the guarantee names some device that the job requests. Otherwise a
      guarantee of one CPU would let a team keep another team's GPUs.
    - If the job requests a contested GPU model, the guarantee names that exact model.
    """
    named = demand.keys() & guarantee.keys()
    for name in named:
        if used.get(name, 0) + added.get(name, 0) > guarantee[name]:
            return False
    if any(name in contested and name not in guarantee and is_by_model(name) for name in demand):
        return False
    return any(map(is_device, named)) or (bool(named) and not any(map(is_device, demand.keys() & contested.keys())))


def _is_outside(demand: Demand, guarantee: Demand, contested: Demand) -> bool:
    """Return True if a job's requests (*demand*) are irrelevant to its queue's *guarantee*.

    That is the case if the job requests no resource that the guarantee names, and no device that any queue is
    guaranteed (*contested*). An example is a Ray head without GPUs in a queue that is guaranteed only GPUs.
    """
    return demand.keys().isdisjoint(guarantee) and not any(map(is_device, demand.keys() & contested.keys()))


class GuaranteeCoverage:
    """Splits each queue's running pods into those within its guarantee and those that borrow.

    The split is computed on first use, and cached. Removing a single borrowing pod usually keeps the cache valid, so
    reclaiming many pods does not recompute the split for each one.
    """

    def __init__(self, tree: QueueTree, ledger: UsageLedger, groups: Groups) -> None:
        self._tree = tree
        self._ledger = ledger
        self._groups = groups
        self._divisions: dict[TenantQueue, _Division] = {}

    def forget(self) -> None:
        self._divisions.clear()

    def borrowed(self, queue: TenantQueue) -> Sequence[PlacedUnit]:
        return list(dict.fromkeys(self._division(queue).borrowed.values()))

    def units(self, queue: TenantQueue) -> Sequence[PlacedUnit]:
        return sorted(dict.fromkeys(self._division(queue).units.values()), key=_order)

    def units_below(self, queue: TenantQueue) -> list[PlacedUnit]:
        """Return the running pods and gangs of a queue and its descendants, in no particular order."""
        below = (unit for child in queue.children.values() for unit in self.units_below(child))
        return [*dict.fromkeys(self._division(queue).units.values()), *below]

    def unit_of(self, uid: PodUid) -> PlacedUnit | None:
        """Return the `PlacedUnit` that contains a pod, or None if the pod is not running in a tenant queue."""
        charge = self._ledger.charges.get(uid)
        return self._division(charge.queue).units.get(uid) if charge else None

    def is_borrowed(self, uid: PodUid, at: TenantQueue) -> bool:
        return uid in self._division(at).borrowed

    def special_minimums(self, queue: TenantQueue) -> Sequence[PlacedUnit]:
        """Return the required members of the gangs in *queue* that get special treatment as preemption victims.

        A gang that runs below its minimum size is preempted early. A member with a unique role, such as a driver, is
        preempted after the rest of its gang.
        """
        return self._division(queue).minimums if self._groups.is_on else ()

    def owners(self, queue: TenantQueue) -> dict[PodUid, PodUid]:
        """Map each running, ungrouped pod of a queue to its controller, if that is another pod of the queue."""
        division = self._division(queue)
        return {uid: owner for uid, owner in division.owners.items() if uid in division.units}

    def is_below_minimum(self, unit: PlacedUnit) -> bool:
        """Return True if *unit* has the members of a gang that runs below its minimum size, and so makes no progress.

        The gang's running members in all tenant queues are counted. The result is False for a gang that has succeeded
        members or child groups.
        """
        if (gang := unit.incomplete_gang) is None:
            return False
        charges = filter(None, map(self._ledger.charges.get, gang.placed))
        return sum(charge.stage is ChargeStage.RUNNING for charge in charges) < gang.spec.min_count

    def has_excess_minimum(self, queue: TenantQueue, group: Group) -> bool:
        """Return True if a running gang's required members exceed the queue's guarantee, so the whole gang borrows.

        Return False if they request neither a resource guaranteed to this queue nor a device guaranteed to any queue.
        """
        borrowed = self._division(queue).borrowed
        unit = next((found for uid in group.placed if (found := borrowed.get(uid)) and found.is_minimum), None)
        return unit is not None and not _is_outside(unit.demand, queue.guarantee, self._tree.root.guarantee)

    def charge_changed(self, old: Charge | None, new: Charge | None) -> None:
        if not self._divisions:
            return
        old = old if old is not None and old.stage is ChargeStage.RUNNING else None
        new = new if new is not None and new.stage is ChargeStage.RUNNING else None
        if old is not None and new is not None and self._update(old, new):
            return
        if old is not None:
            self._remove(old)
        if new:
            for queue in new.queue.path:
                self._divisions.pop(queue, None)

    def _known_unit(self, charge: Charge) -> PlacedUnit | None:
        division = self._divisions.get(charge.queue)
        return None if division is None else division.units[charge.info.uid]

    def _update(self, old: Charge, new: Charge) -> bool:
        """Replace a running pod's *old* record with the *new* one in the cached list of guaranteed and borrowing pods.

        Return False, and change nothing, if the pod is not cached or the update might affect which pods borrow. The
        caller must then invalidate the cache.
        """
        unit = self._known_unit(old)
        before = old.info.pod.metadata
        after = new.info.pod.metadata
        if unit is None or old[1:] != new[1:] or _importance(old) != _importance(new):
            return False
        if before.labels != after.labels or before.annotations != after.annotations:  # they may name a group
            return False
        if before.controller_uid != after.controller_uid:
            return False
        unit.pods = tuple(new.info if pod is old.info else pod for pod in unit.pods)
        return True

    def _remove(self, charge: Charge) -> None:
        """Remove a pod from the cached guaranteed/borrowing splits of its queue and the queue's ancestors.

        A split is invalidated if the pod was within guarantee there, or if the removal changes how its gang is divided,
        because other pods may then become covered. Otherwise the split stays valid without the pod.
        """
        uid = charge.info.uid
        unit = self._known_unit(charge)
        if unit and unit.minimum and (roles := unit.minimum.optional_roles):
            roles[role := role_of(charge)] -= 1
            if roles[role] <= 1:  # a remaining member's role may have become unique
                unit = None
        may_affect_gang = unit is None or unit.is_minimum or len(unit.pods) > 1
        for queue in charge.queue.path:
            division = self._divisions.get(queue)
            if may_affect_gang or division is None or division.borrowed.pop(uid, None) is None:
                self._divisions.pop(queue, None)
            else:
                division.units.pop(uid, None)

    def _division(self, queue: TenantQueue) -> _Division:
        known = self._divisions.get(queue)
        if known is None or known.epoch not in (None, self._groups.epoch):
            known = self._divisions[queue] = self._divide(queue)
        return known

    def _divide(self, queue: TenantQueue) -> _Division:
        below = [self._division(child) for child in queue.children.values()]
        single, grouped = self._running(queue)
        units = [_unit([charge]) for charge in single]
        units += (unit for whole, members in grouped.items() for unit in self._units_of_group(whole, members))
        left_over = dict.fromkeys(unit for child in below for unit in child.borrowed.values())
        covered = [load for child in below for load in child.covered]
        given = UsageTotal(covered)
        contested = self._tree.root.guarantee
        borrowed: dict[PlacedUnit, None] = {}

        def cover(unit: PlacedUnit) -> None:
            covered.extend(unit.loads)
            for load in unit.loads:
                given.count(load, 1)

        for unit in sorted(chain(units, left_over), key=_order):
            minimum = unit.minimum if unit.minimum in borrowed else None
            is_eligible = minimum is None or _is_outside(minimum.demand, queue.guarantee, contested)
            if is_eligible and is_covered(
                unit.demand, queue.guarantee, given.amounts, given.growth(unit.loads), contested
            ):
                cover(unit)
                if minimum is not None:
                    del borrowed[minimum]
                    cover(minimum)
            else:
                borrowed[unit] = None
        epoch = self._groups.epoch if grouped or any(child.epoch is not None for child in below) else None
        minimums = [unit for unit in units if unit.incomplete_gang or unit.preempted_last]
        by_uid = _by_uid(units)
        controllers = ((charge.info.uid, charge.info.pod.metadata.controller_uid) for charge in single)
        owners = {uid: PodUid(owner) for uid, owner in controllers if owner and owner in by_uid}
        return _Division(epoch, by_uid, covered, _by_uid(borrowed), minimums, owners)

    def _running(self, queue: TenantQueue) -> tuple[list[Charge], dict[Group, dict[Group, list[Charge]]]]:
        """Return a queue's running pods: the ungrouped ones, and the others keyed by outermost gang, then by group."""
        single = []
        grouped: dict[Group, dict[Group, list[Charge]]] = {}
        for charge in self._ledger.charges_in(queue):
            if charge.stage is not ChargeStage.RUNNING:
                continue
            group = self._groups.of(charge.info.pod) if self._groups.is_on else None
            if group is None:
                single.append(charge)
            else:
                grouped.setdefault(self._whole(group), {}).setdefault(group, []).append(charge)
        return single, grouped

    def _whole(self, group: Group) -> Group:
        """Return the outermost ancestor group that is scheduled or disrupted as a whole, or else *group* itself."""
        tied = (
            ancestor
            for ancestor in reversed(self._groups.ancestry(group))
            if ancestor.spec.is_gang or ancestor.spec.disrupts_all
        )
        return next(tied, group)

    def _units_of_group(self, whole: Group, members: dict[Group, list[Charge]]) -> Iterator[PlacedUnit]:
        needed = []
        optional = []
        for group, charges in members.items():
            if any(ancestor.spec.disrupts_all for ancestor in self._groups.ancestry(group)):
                count = len(charges)
            else:
                count = group.spec.min_count if group.spec.is_gang or group is not whole else 0
            of_minimum, units = divide_gang(group, sorted(charges, key=_importance), count)
            needed += of_minimum
            optional += units
        priority = whole.spec.order_priority if self._groups.has_classes else None
        minimum = _unit(sorted(needed, key=_importance), priority) if needed else None
        if minimum is not None:
            minimum.is_minimum = True
            if interruption := self._groups.failures.interruptions.get(whole.job_key):  # a restarted gang keeps its age
                minimum.importance = (*minimum.importance[:2], interruption.first_start_s, *minimum.importance[3:])
            spare = [charge for unit in optional for charge in unit]
            minimum.optional_roles = Counter(map(role_of, spare))
            minimum.preempted_last = preempted_last(needed, spare) if spare else ()
            if not (spare or whole.children or whole.succeeded) and len(needed) < whole.spec.min_count:
                minimum.incomplete_gang = whole
            yield minimum
        yield from (_unit(sorted(unit, key=_importance), priority, minimum) for unit in optional)


def _order(unit: PlacedUnit) -> tuple[Any, ...]:
    """Return the sort key for assigning a guarantee.

    The key follows `Importance`, with two exceptions. A gang's optional members never precede its required ones. And at
    equal priority, a job without devices comes last, unless it has optional members.
    """
    position = unit.importance if unit.minimum is None else max(unit.importance, unit.minimum.importance)
    is_last = not (unit.minimum or unit.optional_roles or any(map(is_device, unit.demand)))
    return position[:2], is_last, position, unit.minimum is not None, unit.importance


def _unit(charges: list[Charge], priority: int | None = None, minimum: PlacedUnit | None = None) -> PlacedUnit:
    """Combine running pods into one `PlacedUnit`, which a guarantee covers either entirely or not at all.

    The first pod determines its rank for the guarantee; *priority* overrides that pod's priority. For optional gang
    members, *minimum* has the gang's required members.
    """
    loads = [charge.load for charge in charges]
    pods = tuple(charge.info for charge in charges)
    return PlacedUnit(charges[0].queue, pods, loads, demand_of(loads), _importance(charges[0], priority), minimum)


def _by_uid(units: Iterable[PlacedUnit]) -> dict[PodUid, PlacedUnit]:
    return {pod.uid: unit for unit in units for pod in unit.pods}


def _importance(charge: Charge, priority: int | None = None) -> Importance:
    info = charge.info
    meta = info.pod.metadata
    priority = info.priority if priority is None else priority
    return not is_unpreemptable(meta), -priority, info.scheduled_at_s, meta.creation_timestamp or "", info.key
