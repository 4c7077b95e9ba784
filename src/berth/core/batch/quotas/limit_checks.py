"""Decides whether a pending job exceeds a limit. `limits` turns the result into a rejection with a message.

There are three kinds of limit: those of the job's queue and its ancestors, the sum of all guarantees in `strict` mode,
and the idle resources that other queues set aside with Volcano's `guarantee.resource`.

For example, with a limit of 16 GPUs and 6 in use, a job of 12 is rejected. A terminating pod still occupies its node,
so it counts as usage until it is gone or stuck (see `usage_ledger`).
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager

from berth.api.meta import PodUid
from berth.api.quotas import CLASS_RESOURCE_SUFFIX, model_in
from berth.api.requests import PODS
from berth.core.batch.quotas.guarantee_checks import GuaranteeChecks
from berth.core.batch.quotas.queue_sync import Reserves
from berth.core.batch.quotas.tenant_queues import TenantQueues
from berth.core.batch.quotas.tree import TenantQueue
from berth.core.batch.quotas.usage_ledger import Charge, UsageLedger
from berth.core.batch.quotas.usage_totals import ChargeStage, Demand, QuotaRequest, demand_of
from berth.core.batch.quotas.value_types import Excess, Rule, Unit
from berth.core.cluster.cache import Cluster


class LimitChecks:
    """Compares pending jobs with the limits.

    Attributes:
        are_checked: False inside the context `without_limits`.
    """

    def __init__(
        self, cache: Cluster, queues: TenantQueues, ledger: UsageLedger, reserves: Reserves, guarantees: GuaranteeChecks
    ) -> None:
        self._cache = cache
        self._queues = queues
        self._ledger = ledger
        self._reserves = reserves
        self._guarantees = guarantees
        self.are_checked = True

    def is_allowed(self, unit: Unit | None) -> bool:
        if unit is None:
            return False
        if self.excess_without(unit, []) and self.excess_without(unit, self._ignorable_nominations(unit)):
            return False
        return not self.over_total(unit) or self._guarantees.is_within_guarantee(unit)

    def over_limit(self, unit: Unit, without: Iterable[PodUid] = ()) -> Excess | None:
        """Return the first quota limit that the pending pod or gang *unit* would exceed, or None if it fits all limits.

        The check covers the job's queue, its ancestors, and what other queues reserve with `guarantee.resource`. It
        always passes inside `without_limits`. *without* are bound or assumed pods to count as gone.

        Nominated pods count as usage, unless the job could preempt them. A job that is itself nominated need not leave
        quota for other nominated pods. Otherwise two such jobs would wait for each other after a limit is lowered.
        """
        if not self.are_checked:
            return None
        gone = self._queues.placed_among(without) if without else []
        excess = self.excess_without(unit, gone)
        if excess is not None and (ignored := self._ignorable_nominations(unit)):
            excess = self.excess_without(unit, gone + ignored)
        return excess or self._over_limit_by_nominated_claim(unit, gone)

    def exceeded_by_placed(self, uid: PodUid) -> Excess | None:
        """Return the first limit that a bound or assumed pod exceeds together with the other placed pods, or None."""
        for charge in self._queues.placed_among([uid]):
            for queue in charge.queue.path:
                others = queue.placed.without([charge.load])
                if excess := _excess(queue, others.amounts, others.growth([charge.load])):
                    return excess
        return None

    def excess_without(self, unit: Unit, gone: list[Charge]) -> Excess | None:
        for queue in unit.queue.path:
            if queue.spec.limit and (excess := _excess(queue, *self._booked_with(unit, queue, gone))):
                return excess
        return self._over_reserves(unit, gone) if self._reserves else None

    def _over_limit_by_nominated_claim(self, unit: Unit, gone: list[Charge]) -> Excess | None:
        """Return the limit that the job *unit* would exceed through a ResourceClaim shared with a nominated pod.

        A shared claim counts once, and is already charged for the nominated pod. The normal limit check therefore sees
        no added devices, and would let the job start while that pod's victims still use the quota. This check adds the
        job to the usage of bound and assumed pods only, minus the pods in *gone*. It returns None if the job fits.
        """
        loads = self._queues.uncounted(unit) if any(load.claims for load in unit.loads) else []
        for queue in unit.queue.path:
            if loads and queue.spec.limit and queue.placed is not queue.booked:
                placed = queue.placed.without([charge.load for charge in gone if queue in charge.queue.path])
                if excess := _excess(queue, placed.amounts, placed.growth(loads)):
                    return excess
        return None

    @contextmanager
    def without_limits(self) -> Iterator[None]:
        """Disable limit checks during a preemption dry run, whose victims are checked against the limits separately."""
        were_checked = self.are_checked
        self.are_checked = False
        try:
            yield
        finally:
            self.are_checked = were_checked

    def crowds_out(self, starting: Unit, unit: Unit, others: Sequence[Unit]) -> bool:
        for level in set(unit.queue.path).intersection(starting.queue.path):
            used = Counter(level.booked.amounts)
            for other in (unit, starting, *others):
                if level in other.queue.path:
                    used.update(other.demand)
            if any(used[name] > limit for name, limit in level.spec.limit.items() if unit.demand.get(name)):
                return True
        return False

    def outranked(self, unit: Unit) -> list[Charge]:
        """Return the quota records of the nominated pods whose nodes and quota the pending job *unit* may take.

        A nominated pod qualifies if it has a lower priority in the job's own queue, or if it is in another queue and
        the job could reclaim it once it ran. Only pods under the job's top-level queue are considered, because other
        pods share no limit with the job.
        """
        nominations = self._competing_nominations(unit)
        levels = self._guarantees.guaranteed_levels(unit) if nominations and unit.queue.path[1:] else ()
        return [charge for charge, other in nominations if self._outranks(unit, levels, other)]

    def _ignorable_nominations(self, unit: Unit) -> list[Charge]:
        """Return the nominated pods that a job's limit check may ignore.

        Normally these are the pods that the job could preempt, by priority or by reclaiming its guarantee. A gang that
        is itself nominated ignores every nominated pod that could not preempt the gang.
        """
        if not (self._queues.gang and self._queues.gang.nominated.issuperset(pod.uid for pod in unit.pods)):
            return self.outranked(unit)
        nominations = self._competing_nominations(unit)
        return [
            charge
            for charge, other in nominations
            if not self._outranks(other, self._guarantees.guaranteed_levels(other), unit)
        ]

    def _competing_nominations(self, unit: Unit) -> list[tuple[Charge, Unit]]:
        """Return the nominated pods under the same top-level tenant queue as the pending job *unit*.

        Each pod is returned in two forms: its quota usage record, and a one-pod job to pass to quota checks.
        """
        top = unit.queue.path[-1]
        if top.booked is top.placed:
            return []
        charges = filter(None, (self._ledger.charges.get(pod.uid) for pod in self._cache.nominations.pods()))
        return [
            (charge, Unit(charge.queue, (charge.info,), [charge.load], demand_of([charge.load]), {}))
            for charge in charges
            if charge.stage is ChargeStage.NOMINATED and top in charge.queue.path
        ]

    def _outranks(self, unit: Unit, guaranteed_levels: Sequence[TenantQueue], other: Unit) -> bool:
        if other.queue is unit.queue:
            return self._queues.priority_of(other.pods[0].pod) < self._queues.priority_of(unit.pods[0].pod)
        return self._guarantees.could_reclaim(guaranteed_levels, other)

    def over_total(self, unit: Unit, without: Iterable[PodUid] = ()) -> Excess | None:
        """Return the excess if a job would take the usage of all queues above the sum of all guarantees, or else None.

        Only `strict` mode has this cap, as scheduler-plugins does. A preemptor is exempt while it chooses victims, and
        when it takes their place; see `_replaces_victims`. *without* are bound or assumed pods to count as gone.
        """
        if not self._queues.strict or self._replaces_victims(unit):
            return None
        used, added = self._booked_with(unit, self._queues.root, self._queues.placed_among(without))
        for name, total in self.total_guarantees(added):
            if used.get(name, 0) + added[name] > total:
                return Excess(self._queues.root, name, used.get(name, 0), added[name], total, Rule.TOTAL)
        return None

    def is_above_minimum(self, unit: Unit) -> bool:
        group = self._cache.group_of(unit.pods[0].pod)
        return group is not None and not group.missing

    def _replaces_victims(self, unit: Unit) -> bool:
        """Return True if a preemptor is exempt from `strict` mode, which caps total usage at the sum of all guarantees.

        The total may have exceeded that sum before the job preempted. So the job is exempt while it chooses victims,
        and once it is nominated and the victims in its own queue have terminated. A nomination does not exempt members
        above a gang's minimum, because several of them could start on one nomination.
        """
        if not self.are_checked:  # a preemption dry run, whose victims are checked against the bound afterwards
            return True
        is_nominated = all(self._cache.nominations.node_of(pod.uid) for pod in unit.pods)
        is_gang_nominated = self._queues.gang is not None and bool(
            self._queues.gang.nominated
        )  # its search suspends the nominations
        if self.is_above_minimum(unit) or not (is_nominated or is_gang_nominated):
            return False
        preemptions = self._cache.preemptions
        return not any(
            charge.info.uid in preemptions.leaving
            or (charge.stage is ChargeStage.TERMINATING and charge.info.uid not in preemptions.stuck)
            for charge in self._ledger.charges_in(unit.queue)
            if self._queues.priority_of(charge.info.pod) < self._queues.priority_of(unit.pods[0].pod)
        )

    def total_guarantees(self, names: Iterable[str]) -> Iterator[tuple[str, int]]:
        """Yield (resource, sum of all queues' guarantees) for each of the resources *names*.

        In `strict` mode, which follows scheduler-plugins' CapacityScheduling, all queues together may use at most this
        sum. A resource that no queue is guaranteed has the sum 0. Such a resource is skipped instead if
        scheduler-plugins would not limit it: `pods`, a DeviceClass, a GPU model, or a GPU resource that is guaranteed
        per model.
        """
        for name in names:
            is_unknown_upstream = name == PODS or name.endswith(CLASS_RESOURCE_SUFFIX)
            is_unknown_upstream |= bool(self._queues.models and model_in(name)) or name in self._queues.models.divided
            if name in self._queues.root.guarantee or not is_unknown_upstream:
                yield name, self._queues.root.guarantee.get(name, 0)

    def reserved_bounds(self, unit: Unit) -> Iterator[tuple[TenantQueue, str, int, int]]:
        """Yield the extra limits that keep a borrowing job (*unit*) from using resources that other queues reserve.

        Volcano's `guarantee.resource` reserves resources even while they are idle. Each item is (ancestor or root
        queue, resource, bound, usage by pods without a queue). The bound is the ancestor's limit, or the cluster's
        size, minus the idle reserves: 32 GPUs with 8 reserved and idle give 24.

        Nothing is yielded for a job within its guarantee. DRA devices are reserved only within an ancestor's limit,
        because their cluster-wide total is not computed.
        """
        if not self._reserves or self._guarantees.is_within_guarantee(unit):
            return
        for at in (*unit.queue.path[1:], self._queues.root):
            growth = at.booked.growth(self._queues.uncounted(unit))
            bounds = self._queues.allocatable() if at is self._queues.root else at.spec.limit
            for name in filter(bounds.__contains__, unit.demand):
                own_usage = unit.queue.booked.amounts.get(name, 0) + growth.get(name, 0)
                if own_usage <= unit.queue.spec.reserved.get(name, 0):
                    continue  # the job takes only the reserve of its own queue
                if idle := self._reserves.idle_with(unit.queue, name, growth.get(name, 0), at):
                    of_others = 0 if at.path else self._queues.requested(name) - at.placed.amounts.get(name, 0)
                    yield at, name, bounds[name] - idle, max(0, of_others)

    def _over_reserves(self, unit: Unit, gone: list[Charge]) -> Excess | None:
        for at, name, limit, of_others in self.reserved_bounds(unit):
            booked, added = self._booked_with(unit, at, gone)
            used = booked.get(name, 0) + of_others
            if name in added and used + added[name] > limit:
                return Excess(at, name, used, added[name], max(0, limit), Rule.RESERVED)
        return None

    def _booked_with(self, unit: Unit, queue: TenantQueue, gone: list[Charge]) -> tuple[Demand, Demand]:
        """Return the usage of *queue* without the job *unit*, and what that job would add, for a limit check.

        The usage includes bound, assumed, terminating and nominated pods, except those in *gone*, which count as
        evicted. If all the job's pods are already nominated, assumed or bound, other nominated pods are left out.
        Otherwise two nominated jobs would wait for each other after a limit is lowered.
        """
        uncounted = self._queues.uncounted(unit)
        if not gone and len(uncounted) == len(unit.loads):
            return queue.booked.amounts, queue.booked.growth(uncounted)
        charges = self._ledger.charges
        counted = (charge for charge in gone if uncounted or charge.stage is not ChargeStage.NOMINATED)
        leaving = [charge.load for charge in counted if queue is self._queues.root or queue in charge.queue.path]
        nominated = [
            each.load for pod in unit.pods if (each := charges.get(pod.uid)) and each.stage is ChargeStage.NOMINATED
        ]
        usage = queue.booked.without(leaving + nominated) if uncounted else queue.placed.without(leaving)
        asked = (
            QuotaRequest(charge.load.own, load.claims)  # a nominated pod's charge has all DRA alternatives
            for pod, load in zip(unit.pods, unit.loads, strict=True)
            if (charge := charges.get(pod.uid)) and charge.stage is ChargeStage.NOMINATED
        )
        return usage.amounts, usage.growth([*uncounted, *asked])


def _excess(queue: TenantQueue, used: Demand, added: Demand) -> Excess | None:
    limit = queue.spec.limit
    for name, asked in added.items():
        if name in limit and used.get(name, 0) + asked > limit[name]:
            return Excess(queue, name, used.get(name, 0), asked, limit[name])
    return None
