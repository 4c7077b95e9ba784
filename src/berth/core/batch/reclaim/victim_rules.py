"""Validates a preemptor's victims as a set, for the quota rules that cannot be checked pod by pod.

For example, a gang may be able to spare any one worker but not two, and the victims together must free enough quota.
"""

import math
from collections import Counter
from collections.abc import Collection
from contextlib import AbstractContextManager
from functools import reduce

from berth.core.batch.quotas.quotas import Demand, TenantQueue, Unit, quotas_of
from berth.core.batch.quotas.usage_ledger import Charge
from berth.core.batch.reclaim.gang_victims import RunningGang
from berth.core.batch.reclaim.shortfall import QuotaShortfall, shortfall_of
from berth.core.batch.reclaim.victim_substitution import VictimSubstitution, exceeded
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Mask
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import BrokenGang, Pods
from berth.core.cluster.reservations.virtual_pods import is_for_lost_member
from berth.core.framework.preemption.victim_units import falling_with, members_of, membership


class QuotaRules:
    """The gang and quota constraints on the set of victims of one pending job (*unit*). It implements `VictimRules`.

    Attributes:
        guaranteed_levels: the queues, among the job's own and its ancestors, whose guarantee already covers the job.
        levels: the queues from whose siblings the job may reclaim, which can require victims inside those queues too.
    """

    def __init__(self, cluster: Cluster, unit: Unit, is_conditional: Mask, now_s: float) -> None:
        self._cluster = cluster
        self._quotas = quotas_of(cluster)
        self._queue = unit.queue
        self._now_s = now_s
        self.is_conditional = is_conditional
        self.guaranteed_levels = self._quotas.guarantees.guaranteed_levels(unit)
        self._for_limits = shortfall_of(cluster, unit)
        own_victims = self._quotas.victims.preemptible_loads(unit)
        self._levels_after_preemption = (
            self._quotas.guarantees.guaranteed_levels(unit, own_victims) if own_victims else self.guaranteed_levels
        )
        self.levels = self._quotas.victims.reclaim_levels_without(unit, own_victims)
        if self.levels != self.guaranteed_levels and self._quotas.limits.over_limit(unit) and not self._for_limits:
            self.levels = self.guaranteed_levels  # the job is over a limit only until earlier victims terminate
        # A search places members on trial, which changes the usage, so all shortfalls are computed in advance.
        self._for_guarantees = {
            level: shortfall_of(cluster, unit, self._guarantees_to_respect(level))
            for level in self.levels
            if level not in self.guaranteed_levels
        }
        self._leaving = list(filter(None, map(self._quotas.charge_of, cluster.preemptions.leaving)))
        self._gangs: dict[tuple[Group, TenantQueue | None], RunningGang] = {}
        self._broken: dict[tuple[Group, TenantQueue | None], BrokenGang] = {}
        self._substitutions: dict[TenantQueue, VictimSubstitution] = {}

    def _guarantees_to_respect(self, level: TenantQueue) -> list[tuple[TenantQueue, Demand]]:
        """Return the (queue, guarantee) pairs that bound the usage if the preemptor reclaims from a sibling of *level*.

        *level* is the preemptor's queue or an ancestor. A job may reclaim only if it ends up within guarantee, so each
        listed queue must be within the paired amounts once the victims are gone and the job runs.
        """
        lowest, *higher = self.levels[: self.levels.index(level) + 1]
        guarantees = [(lowest, self._with_awaited_replacements(lowest))]
        guarantees += [(each, each.spec.guarantee) for each in higher if each in self._levels_after_preemption]
        if level not in self._levels_after_preemption:
            guarantees.append((level, level.guarantee_for(lowest)))
        return guarantees

    def _with_awaited_replacements(self, level: TenantQueue) -> Demand:
        """Return the guarantee of *level*, plus the quota that the job's own queue reserves for lost gang members.

        Those replacements may never come, so the job evicts no pod of its own queue for their sake. If they do come,
        that pod merely borrows.
        """
        if level is not self._queue:
            return level.guarantee
        awaited = Counter[str]()
        for pod in self._quotas.nominated.pods(level):
            if is_for_lost_member(pod.pod) and (charge := self._quotas.unit_of([pod])):
                awaited.update(charge.demand)
        return {name: amount + awaited[name] for name, amount in level.guarantee.items()}

    @property
    def needs_victims_inside_ancestor(self) -> bool:
        """True if an ancestor's guarantee covers the preemptor only after it has reclaimed inside that ancestor.

        For example, a department uses 12 of its 16 guaranteed GPUs. A job of 8 must take 4 from another team of the
        department in order to reclaim from other departments.
        """
        return any(level not in self._levels_after_preemption for level in self.levels)

    def is_freely_reclaimable(self, branch: TenantQueue) -> bool:
        """Return True if the preemptor may evict any borrowing pod in the queue subtree *branch* without more checks.

        Two conditions must hold. The preemptor is within guarantee even without other victims. And no earlier
        preemption is evicting a pod of the subtree that is within guarantee, because borrowing pods would take over
        that part of the guarantee.
        """
        leaving = [charge for charge in self._leaving if branch in charge.queue.path]
        return self.is_guaranteed_against(branch) and self._are_borrowed(leaving, branch)

    def is_guaranteed_against(self, queue: TenantQueue) -> bool:
        return self._quotas.branches(self._queue, queue)[0] in self.guaranteed_levels

    def _are_borrowed(self, charges: Collection[Charge], level: TenantQueue) -> bool:
        return all(self._quotas.coverage.is_borrowed(charge.info.uid, level) for charge in charges)

    def _gang(self, group: Group, queue: TenantQueue | None) -> RunningGang:
        if (group, queue) not in self._gangs:
            self._gangs[group, queue] = RunningGang(self._cluster, group, queue)
        return self._gangs[group, queue]

    def _new_victims(self, victims: Pods) -> list[Charge]:
        uids = (pod.uid for pod in victims if pod.uid not in self._cluster.preemptions.leaving)
        return list(filter(None, map(self._quotas.charge_of, uids)))

    # -- `VictimRules` --------------------------------------------------------------------------------------------

    def unit_of(self, pod: PodInfo) -> tuple[Pods, int]:
        groups = self._cluster.groups
        if (group := groups.of(pod.pod)) is None:
            return (pod,), 0
        if whole := membership(groups, pod).whole:
            return members_of(groups, whole), 0
        return self._gang(group, self._quotas.queue_of(pod.pod)).units.get(pod.uid, ((pod,), len(group.placed)))

    def broken(self, victims: Pods) -> list[BrokenGang]:
        groups = self._cluster.groups
        lost: dict[tuple[Group, TenantQueue | None], list[PodInfo]] = {}
        for pod in victims:
            if group := groups.of(pod.pod):
                key = group, self._quotas.queue_of(pod.pod)
                if pod.uid in self._gang(*key).units:
                    lost.setdefault(key, []).append(pod)
        falling = dict.fromkeys(
            (falling_with(groups, group), queue)
            for (group, queue), pods in lost.items()
            if self._gang(group, queue).breaks_without(pods)
        )
        return [self._broken_gang(whole, queue) for whole, queue in falling]

    def _broken_gang(self, whole: Group, queue: TenantQueue | None) -> BrokenGang:
        groups = self._cluster.groups
        if (whole, queue) not in self._broken:
            self._broken[whole, queue] = BrokenGang(
                [pod for leaf in groups.leaves(whole) for pod in self._gang(leaf, queue).needed],
                [pod for pod in members_of(groups, whole) if self._quotas.queue_of(pod.pod) is queue],
            )
        return self._broken[whole, queue]

    def is_divided(self, members: Pods) -> bool:
        return len({self._quotas.queue_of(member.pod) for member in members}) > 1

    def allows(self, victims: Pods) -> bool:
        """Return True if the preemptor may take this set of *victims* from other queues.

        In each other queue, either all victims must be borrowing, or the queue must keep as much of its guarantee
        through its remaining pods; see `VictimSubstitution`. Pods that earlier preemptions chose, and that are not
        terminating yet, count as victims too. Victims in the preemptor's own queue are not checked.
        """
        return all(
            self._are_borrowed(charges, level) or self._substitution(level).covers(charges)
            for level, charges in self._losses(victims).items()
        )

    def cuts_guarantee(self, victims: Pods) -> bool:
        for level, charges in self._losses(victims).items():
            if names := exceeded(level):
                left = level.use.without([charge.load for charge in charges]).amounts
                if any(left.get(name, 0) < level.guarantee[name] for name in names):
                    return True
        return False

    def highest_priority(self, victims: Pods) -> float:
        running = (charge.info for charge in self._new_victims(victims))
        return max((self._quotas.priority_of(pod.pod) for pod in running), default=-math.inf)

    def covered_among(self, victims: Pods) -> list[PodInfo]:
        """Return the running *victims* in other queues that a guarantee covers."""
        pods = {pod.uid: pod for pod in victims}
        return [
            pods[charge.info.uid]
            for charge in self._new_victims(victims)
            if charge.queue is not self._queue
            and not self._are_borrowed([charge], self._quotas.branches(self._queue, charge.queue)[1])
        ]

    def _losses(self, victims: Pods) -> dict[TenantQueue, list[Charge]]:
        """Return the pods that each other queue or subtree with *victims* would lose, with those of earlier victims."""
        lost: dict[TenantQueue, list[Charge]] = {}
        for charge in self._new_victims(victims):
            for level in charge.queue.path:
                if level not in self._queue.path:
                    lost.setdefault(level, []).append(charge)
        for level, charges in lost.items():
            charges.extend(charge for charge in self._leaving if level in charge.queue.path)
        return lost

    def _substitution(self, level: TenantQueue) -> VictimSubstitution:
        if level not in self._substitutions:
            self._substitutions[level] = VictimSubstitution(self._cluster, level, self._now_s)
        return self._substitutions[level]

    def shortfall(self, victims: Pods) -> QuotaShortfall:
        """Return the quota that the preemptor must still free after *victims* are preempted.

        The job must fit its limits. If some victims are in other queues, it must also end up within the guarantee that
        entitles it to preempt them.
        """
        if self._for_guarantees:
            victim_queues = {charge.queue for charge in self._new_victims(victims)} - {self._queue}
            levels = {self._quotas.branches(self._queue, queue)[0] for queue in victim_queues}
            if shortfalls := [shortfall for level, shortfall in self._for_guarantees.items() if level in levels]:
                return reduce(QuotaShortfall.merged, shortfalls).without(victims)
        return self._for_limits.without(victims)

    def without_limits(self) -> AbstractContextManager[None]:
        return self._quotas.limits.without_limits()
