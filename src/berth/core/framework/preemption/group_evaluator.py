"""`GroupEvaluator`: finds the nodes and the victims for a whole group of pods.

Members never preempt one by one, even in 1.36: they could evict pods for a gang that never starts. While its victims
terminate, a group waits. It plans again only if it has lost a node; the old victims cost nothing in that plan.

Source: k8s pkg/scheduler/framework/preemption/podgrouppreemption.go.
"""

from collections.abc import Callable, Sequence
from contextlib import nullcontext
from typing import Final

from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import PreemptionPolicy, Preemptor, Proposal, VictimRanks
from berth.core.framework.group_interface import GroupPostFilterResult, UnfitGroup, as_one_reason
from berth.core.framework.handle import Handle
from berth.core.framework.preemption.dry_run import Budgets
from berth.core.framework.preemption.eligibility import (
    DISABLED,
    LATE_REPORT,
    UNDELETABLE,
    awaits_devices,
    awaits_reports,
    block_if_undeletable,
    is_blocked,
    obstacle_text,
    terminating_victims,
    why_forbidden,
    why_stopped,
)
from berth.core.framework.preemption.group_victims import VictimSearch, plan_for
from berth.core.framework.preemption.pods_by_priority import Ranking
from berth.core.framework.preemption.victim_choice import OVER_LIMIT, VictimChoice
from berth.core.framework.preemption.victim_plans import VictimPlan, proposal_of
from berth.core.framework.preemption.victim_units import group_priorities, victim_units, whole_units
from berth.core.framework.status import Code, Status, unresolvable, unschedulable

_ONGOING: Final = Status(Code.SUCCESS, ("ongoing preemption on nominated nodes",))
_NO_VICTIMS: Final = "No preemption victims found for incoming preemptor"


class GroupEvaluator:
    """Implements PodGroupPostFilter for a preempting plugin: chooses nodes and victims, but evicts nothing."""

    def __init__(
        self, handle: Handle, policy: Callable[[], PreemptionPolicy], ranking: Ranking, clock: Callable[[], float]
    ) -> None:
        self._handle = handle
        self._cluster = handle.cluster
        self._policy = policy
        self._ranking = ranking
        self._clock = clock

    def preempt(self, group: UnfitGroup) -> GroupPostFilterResult:
        """Choose nodes and victims for *group*, or say why no eviction helps."""
        if self._policy() in group.failed_policies:
            return GroupPostFilterResult(unschedulable())
        group.failed_policies.append(self._policy())
        if why_not := self._why_not_eligible(group):
            remark = f"preemption: {why_not}" if why_not == DISABLED else ""  # tenants cannot read the configuration
            result = GroupPostFilterResult(unschedulable(why_not), remark=remark)
        elif (
            (terminating := self._terminating_victims(group)) or self._awaits_devices_or_quota(group)
        ) and not self._has_lost_a_node(group):
            result = GroupPostFilterResult(_ONGOING, group.nominated, terminating, is_ongoing=True)
        elif group.is_rejected_by_report and awaits_reports(self._cluster, group.members):
            status = _ONGOING if group.nominated else unschedulable(LATE_REPORT)
            result = GroupPostFilterResult(
                status, group.nominated, is_ongoing=status.ok, remark=f"preemption: {LATE_REPORT}"
            )
        elif reason := why_stopped(self._cluster, group.members, self._clock()):
            result = GroupPostFilterResult(unschedulable(reason), remark=f"preemption: {reason}")
        else:
            result = self._plan(group, terminating)
            lacks_other_victims = result.status.rejected and is_blocked(self._cluster, group.members)
            if lacks_other_victims or block_if_undeletable(self._cluster, group.members, result.victims):
                result = GroupPostFilterResult(unschedulable(UNDELETABLE), remark=f"preemption: {UNDELETABLE}")
        status = result.status
        if self._handle.behaviours.preemption_success_message:
            return result._replace(status=Status(status.code, (as_one_reason(status, "pod group preemption: "),)))
        return result._replace(status=Status(status.code, () if status.ok else status.reasons))

    def _why_not_eligible(self, group: UnfitGroup) -> str:
        policies = [member.pod.spec.preemption_policy for member in group.members]
        if not group.root.form.is_custom and self._handle.gates.enabled("PodGroupPreemptionPolicy"):
            policies = [group.root.spec.preemption_policy]
        if reason := why_forbidden(self._cluster, group.members, policies):
            return reason
        now_s = self._clock()
        if self._cluster.groups.failures.is_crash_looping(group.root, now_s):
            return "not eligible due to a crash loop."
        if any(self._cluster.preemption_backoff.must_wait(member.pod, now_s) for member in group.members):
            return "not eligible for now, because the API server refused to bind a member."
        return ""

    def _terminating_victims(self, group: UnfitGroup) -> tuple[PodInfo, ...]:
        """Return the victims that the group waits for. After a restart, only those on nominated nodes are known."""
        if group.round is not None:
            return group.round.victims_left(self._cluster)
        preemptor = Preemptor.of_group(group.members, group.priority)
        names = dict.fromkeys(group.nominated.values())
        return tuple(pod for name in names for pod in terminating_victims(self._cluster, name, preemptor))

    def _awaits_devices_or_quota(self, group: UnfitGroup) -> bool:
        """Return whether a group waits for its victims' devices, or for quota that terminating victims still use."""
        if awaits_devices(self._cluster, group.members[0], group.nominated.values()):
            return True
        nominated = [member for member in group.members if member.uid in group.nominated]
        return self._cluster.preemptions.policy.awaits_quota(nominated)

    def _has_lost_a_node(self, group: UnfitGroup) -> bool:
        """Return whether a member could not use its planned node, even if all victims were gone."""
        planned = {} if group.round is None else group.round.nodes
        for member in group.members:
            name = group.nominated.get(member.uid)
            if name is None:
                if member.uid in planned:
                    return True
                continue
            may_differ = group.round is None or group.round.has_changed(self._cluster, member.uid)
            if may_differ and group.is_ruled_out(member, name):
                return True
        return False

    def _plan(self, group: UnfitGroup, terminating: Sequence[PodInfo]) -> GroupPostFilterResult:
        self._ranking.catch_up(group.progress)
        failures = []
        for members in group.member_subsets(self._policy().served):
            result = self._plan_for(group, members, terminating)
            if result.status.ok:
                return result
            failures.append(result)
        return failures[0]

    def _plan_for(
        self, group: UnfitGroup, members: Sequence[PodInfo], terminating: Sequence[PodInfo]
    ) -> GroupPostFilterResult:
        preemptor = Preemptor.of_group(members, group.priority, self._clock())
        preemptor = preemptor._replace(is_placed_close=group.is_placed_close)
        pods = self._ranking.placed_pods(group_priorities(self._cluster))
        plan = self._proposal(group, self._policy().rank_victims(preemptor, pods), terminating)
        if isinstance(plan, Proposal):
            planned = {member.uid for member in plan.members}
            placed = [member for member in members if member.uid in planned]
            if placed and not self._policy().stays_eligible(members, placed):
                return self._plan_for(group, placed, terminating)
            return _found(plan, whole_units(self._cluster, plan.victims))
        if text := obstacle_text(self._cluster, self._policy(), preemptor):
            return GroupPostFilterResult(Status(plan.code, (*plan.reasons, text)), remark=text)
        return GroupPostFilterResult(plan)

    def _proposal(self, group: UnfitGroup, ranks: VictimRanks, terminating: Sequence[PodInfo]) -> Proposal | Status:
        def propose(offered: VictimRanks) -> Proposal | None:
            found = self._best(group, offered, terminating)
            return proposal_of(found) if isinstance(found, VictimPlan) else None

        plan = self._best(group, ranks, terminating)
        return proposal_of(plan) if isinstance(plan, VictimPlan) else ranks.last_resort(propose) or plan

    def _best(self, group: UnfitGroup, ranks: VictimRanks, terminating: Sequence[PodInfo]) -> VictimPlan | Status:
        if (rules := ranks.rules) is None:
            return self._search(group, ranks, terminating, None)
        if not ranks.may_evict.any() and not rules.shortfall(()):  # a `VictimChoice` would count the pods of every PDB
            return self._without_victims()
        budgets = Budgets(self._handle)
        choice = VictimChoice(
            self._cluster, self._ranking, ranks, rules, budgets, frozenset(group.leaves), group.protected
        )
        failures = []

        def search(offered: VictimRanks) -> VictimPlan | None:
            if choice.is_over_limit and (fit := group.place(self._cluster.table.live_rows())).status.ok:
                return choice.completed(plan_for(group, choice.allowed, fit.members, ()))
            if isinstance(found := self._search(group, offered, terminating, choice), VictimPlan):
                return found
            failures.append(found)
            return None

        with rules.without_limits() if choice.is_over_limit else nullcontext():
            return choice.best(search) or next(iter(failures), unschedulable(OVER_LIMIT))

    def _search(
        self, group: UnfitGroup, ranks: VictimRanks, terminating: Sequence[PodInfo], choice: VictimChoice | None
    ) -> VictimPlan | Status:
        cluster = self._cluster
        units = victim_units(cluster, self._ranking, ranks, frozenset(group.leaves), protected=group.protected)
        if not len(units.ranked.pods):
            return self._without_victims()
        rows = map(cluster.table.row_of, (*group.nominated.values(), *(pod.pod.spec.node_name for pod in terminating)))
        preferred = (row for row in rows if row is not None)
        return VictimSearch(cluster, group, units, Budgets(self._handle), preferred, choice).search()

    def _without_victims(self) -> Status:
        rejection = unresolvable if self._handle.behaviours.group_without_victims_is_unresolvable else unschedulable
        return rejection(_NO_VICTIMS)


def _found(plan: Proposal, victims: tuple[PodInfo, ...]) -> GroupPostFilterResult:
    return GroupPostFilterResult(
        Status(Code.SUCCESS, (f"found a placement for podgroup, preempting {len(victims)} victims",)),
        {member.uid: member.pod.spec.node_name for member in plan.members},
        victims,
        violations=plan.violations,
        disruptions=plan.disruptions,
        relocated=plan.relocated,
    )
