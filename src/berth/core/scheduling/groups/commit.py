"""Applies the result of a pod group's scheduling cycle: starts bindings, reports failures and requeues the group.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``submitPodGroupAlgorithmResult``.
"""

import math
from typing import Final

from msgspec.structs import replace

from berth.api.meta import PodKey
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import Form, GroupKey
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.message_formatting import name_of
from berth.core.framework.group_interface import as_one_reason, scheduled_in, without_counts
from berth.core.framework.interface import EXTENDER
from berth.core.framework.preemption.eligibility import DISABLED, PAUSED, UNDELETABLE
from berth.core.framework.status import Code, Status, unschedulable
from berth.core.log_lines import schedule_one_podgroup as log_lines
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry, Retry
from berth.core.scheduling.batch_hooks import BatchHooks
from berth.core.scheduling.binding_cycle import Bindings
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.groups.group_binding import GroupBinding
from berth.core.scheduling.groups.group_reports import GroupReports
from berth.core.search.condition_reasons import INVALID_GROUP, WAITING_FOR_GROUP, ConditionReason
from berth.core.search.failure import Failure
from berth.core.search.gangs.cycle_types import (
    GREEDY,
    GROUP_UNSCHEDULABLE,
    NO_MERGED_PLACEMENTS,
    NO_PLACEMENTS,
    Cause,
    Decision,
    RootDecision,
)

_INVALID: Final = ("mixed", "invalid")  # kinds of causes that only a change of the group removes


class GroupCommits:
    """Starts the bindings of placed members, and reports the members that failed."""

    def __init__(self, core: CoreState, bindings: Bindings, hooks: BatchHooks) -> None:
        self._hooks = hooks
        self._core = core
        self._bindings = bindings
        self._groups = core.cluster.groups
        self.reports = GroupReports(core, core.queue.groups, self._groups)
        self._running: dict[GroupBinding, None] = {}
        self._awaiting: dict[PodKey, GroupBinding] = {}  # bindings that expect more chunks, by queue entry

    def add_chunk(self, entry: GroupEntry, decision: RootDecision, start_s: float) -> None:
        """Add the members that one cycle has assumed to the `GroupBinding` of the group's current attempt.

        A large gang is placed in several cycles, one chunk of members each. No member is bound before `end_chunks`.
        """
        if entry.key not in self._awaiting:
            binding = GroupBinding(self._core, self._bindings, self.reports, self._groups, entry)
            self._awaiting[entry.key] = binding
            self._running[binding] = None
            binding.add(decision, start_s)
            self._core.tasks.start(self._bind(binding))
        else:
            self._awaiting[entry.key].add(decision, start_s)

    def end_chunks(self, entry: QueueEntry, lack: str) -> None:
        """Declare that the current attempt of a gang will place no more members, so that the placed ones can be bound.

        A large gang is placed in several scheduling cycles, one chunk of members each. If the placed members are fewer
        than the gang's minimum, they are requeued instead, and their failure message gives the text *lack* as the
        reason.
        """
        if binding := self._awaiting.pop(entry.key, None):
            binding.close(lack)

    def submit(self, entry: GroupEntry, decision: RootDecision, start_s: float, victim_wait: str) -> None:
        """Finish a group's attempt: start binding the placed members, and report and requeue the others.

        The placed members must be assumed, and must have passed Reserve. *start_s* is the stopwatch reading at the
        start of the attempt. The clause *victim_wait*, if any, is appended to the messages of the nominated members.
        """
        core = self._core
        observer = self._core.observer
        algorithm_s = observer.stopwatch() - start_s
        if decision.assignments:
            self.add_chunk(entry, decision, start_s)
        self.end_chunks(entry, decision.cause.sentence if decision.cause else decision.status.message)
        for key, status in decision.composites.items():
            if group := self._groups.get(GroupKey(key)):
                self._report(
                    group, entry.profile, status, None if status.ok else _with_wait_cause(decision, decision.cause)
                )
        failures = [each for leaf in decision.leaves if leaf.leaf.members for each in self._failures(decision, leaf)]
        for _, member, failure in failures:
            core.cluster.nominations.add(member, failure.nominated_node_name)
            observer.attempt_finished(failure.result, entry.profile, algorithm_s / len(entry.members))
        if failures:
            core.tasks.start(self._report_members(failures, victim_wait))
        core.queue.group_attempts.finish(entry, _retry(decision), decision.rejecting_plugins)
        attempt_s = observer.stopwatch() - start_s
        observer.group_attempt_finished(_result(decision), entry.profile, algorithm_s, attempt_s, entry.root.entity)

    @property
    def is_sending(self) -> bool:
        return any(binding.is_sending for binding in self._running)

    def stop(self) -> None:
        self._awaiting.clear()
        for binding in self._running:
            binding.stop()

    async def _bind(self, binding: GroupBinding) -> None:
        try:
            await binding.run()
        finally:
            del self._running[binding]

    async def _report_members(self, failures: list[tuple[Group, PodInfo, Failure]], victim_wait: str) -> None:
        """Write the conditions and events of the members that were not scheduled.

        This is a separate task so that the group's own report is sent first, not behind the writes for a thousand
        members.
        """
        for group, member, failure in failures:
            awaits_victims = victim_wait and failure.nominated_node_name
            self.reports.member_failed(
                group, member.pod, failure.with_remark(victim_wait) if awaits_victims else failure
            )

    def _failures(self, root: RootDecision, decision: Decision) -> list[tuple[Group, PodInfo, Failure]]:
        """Report one PodGroup's result, and return its failed members with their PodScheduled reasons and messages."""
        failures = self._end_leaf(root, decision)
        if root.stated:  # omit the details, since each change would cost one write per member
            failures = [(group, member, failure.with_remark(root.stated.clause)) for group, member, failure in failures]
        leaf = decision.leaf
        rejected = [
            failure.of(member)._replace(fit_error=decision.failures.get(member.uid, failure).fit_error)
            for _, member, failure in failures
            if failure.status.rejected
        ]
        if not rejected:
            return failures
        missing = 0 if root.status.ok and decision.status.ok else leaf.missing
        placed = decision.cause.placed if decision.cause else 0
        reasons = self._hooks.reasons_of_members(
            leaf.group, rejected, missing, placed, self._group_level_reason(root, decision)
        )
        return [
            (group, member, failure.with_reason(reasons.get(member.uid, failure.rejection)))
            for group, member, failure in failures
        ]

    def _group_level_reason(self, root: RootDecision, decision: Decision) -> ConditionReason | None:
        """Return the PodScheduled reason for the members of a group that is incomplete or invalid, or else None.

        More nodes cannot help such a group, so its members must not look Unschedulable to an autoscaler. This applies
        only if the cause is certain, and the group is defined by a custom resource or was rejected by the topology
        plugin.
        """
        cause = decision.cause or root.cause
        plugin = self._core.profiles.by_name[decision.leaf.members[0].pod.spec.scheduler_name].topology_plugin
        has_own_rules = decision.leaf.group.form.is_custom or (plugin and plugin.name == root.status.plugin)
        if cause is None or not has_own_rules or not cause.is_proven:
            return None
        if cause.kind == "quorum" or root.status.code is Code.PENDING:
            return WAITING_FOR_GROUP
        is_invalid = cause.kind in _INVALID or root.status.code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE
        return INVALID_GROUP if is_invalid else None

    def _end_leaf(self, root: RootDecision, decision: Decision) -> list[tuple[Group, PodInfo, Failure]]:
        """Log and report the result of one PodGroup. Returns its failed members."""
        group = decision.leaf.group
        members = decision.leaf.members
        status = root.status if decision.status.ok else decision.status
        if status.ok:
            log_lines.scheduled(name_of(group), len(decision.assignments), len(decision.failures))
            if decision.method != GREEDY:
                log_lines.looked_ahead(name_of(group), decision.method)
        elif status.rejected:
            log_lines.no_fit(name_of(group), len(members), status.message, preempts=root.nominations is not None)
        else:
            log_lines.attempt_failed(name_of(group), len(members), status.message)
        cause = decision.cause if status.ok else decision.cause or root.cause
        shown = without_counts(status) if _better_cause(decision) else status
        self._report(group, members[0].pod.spec.scheduler_name, shown, _with_wait_cause(root, cause))
        failures = failed_members(root, decision)
        is_named = self._core.features.behaviours.group_messages_name_objects and not group.form.is_custom
        if not (is_named and status.rejected) or {NO_PLACEMENTS, NO_MERGED_PLACEMENTS}.intersection(status.reasons):
            return failures
        reported = _pointing_to_group(decision, cause)
        return [
            (group, member, failure if member.uid in decision.failures else replace(failure, status=reported))
            for _, member, failure in failures
        ]

    def _report(self, group: Group, profile: str, status: Status, cause: Cause | None) -> None:
        if cause is None and status.ok:
            self.reports.placed(group)
            return
        cause = cause or Cause("room" if status.rejected else "error", status.message)
        self.reports.waits(group, profile, cause, status, is_late=status.ok or group.runs or not group.missing)


def failed_members(root: RootDecision, decision: Decision) -> list[tuple[Group, PodInfo, Failure]]:
    """Return the members of one PodGroup that get a ``FailedScheduling`` event, with their messages and nominations."""
    group = decision.leaf.group
    members = decision.leaf.members
    status = root.status if decision.status.ok else decision.status
    fitting = {assignment.member.uid for assignment in decision.assignments}
    nominations = root.nominations
    failures = []
    before = decision.before_post_filter
    cause = _better_cause(decision) if status.rejected and nominations is None else None
    limit = _hard_limit(decision) if nominations is None else None
    shared = (decision.cause or root.cause) if group.form.is_custom and status.rejected else None
    lowest = _lowest_priority(group) if decision.failures and not nominations else math.inf
    for member in members:
        own = decision.failures.get(member.uid)
        if own is not None and (status.code is not Code.ERROR or own.status.code is Code.ERROR):
            reported = _with_rejection(own.status, group, member) if status.rejected and not nominations else own.status
            reported = _as_latecomer(reported, group) if reported.rejected and member.priority > lowest else reported
            reported = _with_cause(reported, limit if nominations else _for_rejected_member(shared, decision) or limit)
        elif status.ok:  # it is being bound, or is left for the next attempt
            continue
        elif shared:
            reported = Status(status.code, (f"{GROUP_UNSCHEDULABLE}; {shared.sentence}",), status.plugin)
        elif member.uid in fitting and status.rejected and nominations is None:
            reported = _with_cause(unschedulable(*root.preface, as_one_reason(status)), cause)
        elif member.uid in fitting or not status.rejected or not (before and before.rejected):
            reported = _with_cause(status, cause)
        else:
            reported = _with_cause(before, cause)
        failures.append((group, member, Failure(reported, nominated_node_name=(nominations or {}).get(member.uid, ""))))
    return failures


def _for_rejected_member(shared: Cause | None, decision: Decision) -> Cause | None:
    """Return what a member with a rejection of its own must also learn of its group's cause, *shared*.

    For a group of one pod, the cause repeats that rejection, and adds at most the reason why it cannot preempt.
    """
    leaf = decision.leaf
    if shared is None or len(leaf.members) > 1 or leaf.missing > 1:
        return shared
    return replace(shared, sentence=shared.remark) if shared.remark else None


def _with_wait_cause(root: RootDecision, cause: Cause | None) -> Cause | None:
    """Append to a pod group's failure *cause* any further reason why it waits, such as a quota or a reservation."""
    return replace(cause, sentence=f"{cause.sentence}; {root.stated.full_clause}") if cause and root.stated else cause


def _better_cause(decision: Decision) -> Cause | None:
    """Return the failure cause to show to users if kube-scheduler's standard message would mislead, or else None.

    The standard message counts the members placed by one greedy run, which stops at the first member that does not fit.
    The count misleads if Berth found a different count, or if the members have different requests. The standard message
    also omits rejections by a plugin or an extender, and causes that only Berth has, such as a size limit.
    """
    cause = decision.cause
    members = decision.leaf.members
    if cause is None or not decision.status.rejected:
        return None
    scheduled = scheduled_in(decision.status)
    is_mixed = any(each.asked != members[0].asked for each in members)
    differs = scheduled is not None and (scheduled != cause.placed or is_mixed)
    return cause if differs or cause.plugin or EXTENDER in decision.rejecting_plugins else _hard_limit(decision)


def _hard_limit(decision: Decision) -> Cause | None:
    """Return the group's failure cause if it is specific to Berth, and therefore missing from the members' messages.

    Such causes are a size limit, the required topology of a custom-resource group, and an obstacle to preemption.
    """
    cause = decision.cause
    kinds = ("size", "topology") if decision.leaf.group.form.is_custom else ("size",)
    cannot_preempt = cause is not None and any(text in cause.sentence for text in (PAUSED, DISABLED, UNDELETABLE))
    return cause if cause and (cause.kind in kinds or cannot_preempt) else None


def _pointing_to_group(decision: Decision, cause: Cause | None) -> Status:
    """Return the "parent pod group is unschedulable" status for a failed gang's members that fit or were not tried.

    The *cause* of the gang's failure is appended if no member was rejected individually. Otherwise a cause is appended
    only if kube-scheduler's standard message would mislead.
    """
    status = unschedulable(f'parent pod group "{decision.leaf.group.name}" is unschedulable')
    return _with_cause(status, _better_cause(decision) if decision.failures else cause)


def _with_cause(status: Status, cause: Cause | None) -> Status:
    if cause is None or cause.sentence in status.message:
        return status
    return Status(status.code, (f"{without_counts(status).message.removesuffix('.')}; {cause.sentence}",))


def _lowest_priority(group: Group) -> float:
    """Return the lowest priority of the placed members of a gang that has its minimum, or else infinity."""
    has_started = group.spec.is_gang and not group.missing
    return min((each.info.priority for each in group.placed.values() if has_started), default=math.inf)


def _as_latecomer(own: Status, group: Group) -> Status:
    """Append to a member's status why it cannot preempt the running, lower-priority members of its own gang.

    A typical case is a launcher that is created after its workers have reached the gang's minimum.
    """
    started = f"PodGroup {name_of(group)} reached its minimum of {group.spec.min_count} without this pod"
    advice = "members do not evict each other, whatever their priority; count this pod in the minimum"
    return Status(own.code, (f"{own.message} {started}, and {advice}",))


def _with_rejection(own: Status, group: Group, member: PodInfo) -> Status:
    """Append the text "PodGroup ... gets rejected due to ..." to *own*, the status of a rejected gang member.

    The Coscheduling plugin of scheduler-plugins writes the same text. So it is added only for that project's PodGroups,
    and only while the group is below its minimum.
    """
    if group.form is not Form.CUSTOM or not own.rejected or not group.missing:
        return own
    cause = f"Pod {member.pod.metadata.name} is unschedulable even after PostFilter"
    return unschedulable(f"{own.message} PodGroup {name_of(group)} gets rejected due to {cause}")


def _retry(decision: RootDecision) -> Retry:
    if decision.status.ok:
        return Retry.AT_ONCE
    if decision.cause and decision.cause.kind in _INVALID:
        return Retry.ON_CHANGE
    if not decision.status.rejected:
        return Retry.AFTER_ERROR
    return Retry.ON_EVENT if decision.is_proven else Retry.ON_EVENT_OR_TIMER


def _result(decision: RootDecision) -> str:
    """Return the value of the metrics' result label for a group's attempt."""
    if decision.status.rejected:
        return "unschedulable" if decision.nominations is None else "waiting_on_preemption"
    return "scheduled" if decision.status.ok else "error"
