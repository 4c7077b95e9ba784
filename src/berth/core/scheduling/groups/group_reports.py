"""Writes the conditions and events that tell users why a pod group is pending.

A built-in PodGroup gets a condition and events. A PodGroup that is a custom resource, such as Volcano's, gets only
events, because another controller owns its status.

The condition becomes True only after the minimum number of members is bound. True is final, so setting it earlier would
hide a rejected binding. Messages do not count attempts, because each attempt would then cause a write and an event.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``updatePodGroupCondition``.
"""

import math
import re
from collections.abc import Sequence
from operator import attrgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api import volcano
from berth.api.groups import PodGroup
from berth.api.json_objects import rfc3339_at
from berth.api.meta import Condition, ObjectMeta, PodUid
from berth.api.pod import Pod
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import Form, GroupKey
from berth.core.cluster.jobs.group_wait import GroupWait
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.message_formatting import name_of
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.reservations.wait_cause_messages import (
    RESERVED_FOR_RUNNING_JOB,
    cause_in,
    with_sentence,
    without_cause,
)
from berth.core.framework.status import Status, unschedulable
from berth.core.log_lines import schedule_one_podgroup as log_lines
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import NO_ANSWER, PatchObject, PatchPodStatus, Write
from berth.core.queueing.batch_hooks import Departure
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.groups.pending_groups import PendingGroups
from berth.core.queueing.pending_reports import ReportKind
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import TimedWait
from berth.core.scheduling.failures import failed_scheduling
from berth.core.scheduling.group_events import FEW_MEMBERS, record_event, record_reservation_event
from berth.core.search.condition_reasons import UNSCHEDULABLE, WAITING_FOR_GROUP, WAITING_FOR_WATCH
from berth.core.search.failure import Failure
from berth.core.search.gangs.cycle_types import Cause

_PAUSE_S: Final = 1.0  # between two reports of the same kind of cause; users read no faster
_PAUSE_PER_GROUP_S: Final = 0.2  # if many groups wait, each freed pod changes the numbers of all
_CHECK_S: Final = 10.0  # between two cheap checks of an idle report; also the longest pause between messages
# After failed writes of a condition; a missing permission is seldom granted sooner.
_LONGEST_BACKOFF_S: Final = 300.0
_RENEW_S: Final = 1800.0  # API servers keep an event for an hour
_MAX_TEXT: Final = 4000  # characters; two such texts fit into a condition
_MAX_INCOMPLETE_SIZE: Final = 16  # a larger gang is incomplete while it is created, and writes would delay its start
# Per member, between updates of a large group; more writes would use up the API rate limit.
_UPDATE_PER_MEMBER_S: Final = 1.0
_UPDATE_S: Final = 0.2  # per new message for a member, over all groups; most of the rate limit is left for bindings
_UPDATE_CREDIT_S: Final = 100 * _UPDATE_S  # so a burst of 100 messages is not delayed
_NUMBER: Final = re.compile(r"\d+")
_UNSCHEDULABLE: Final = unschedulable()
_INCOMPLETE: Final = Condition(type="PodScheduled", status="False", reason=WAITING_FOR_GROUP.name)
_NO_CONDITION: Final = Condition()
_SCHEDULED: Final = Condition(status="True", reason="Scheduled")


class _Report(msgspec.Struct, eq=False):
    """The desired and the last published status of one group. A group that is recreated gets a new report."""

    group: Group
    uid: str
    profile: str
    wait: TimedWait
    cause: Cause | None = None
    condition: Condition | None = None  # without type and time
    written: Condition | None = None  # the watch may not show it yet
    write_at_s: float = 0.0
    backoff_s: float = _PAUSE_S
    warning: str = ""  # the message of the last warning event
    warned_at_s: float = -math.inf
    volcano_event_at_s: float = -math.inf
    reported: dict[PodUid, tuple[str, str | None]] = {}  # the last message and nomination of each pending member
    reported_at_s: float = -math.inf  # the last time at which all members got their present messages

    def may_skip(self, uid: PodUid, message: str, nominated: str | None, now_s: float) -> bool:
        """Return True if the status update for a pending gang member can be skipped, to save API writes.

        That is so if the gang has more than 16 pending members, and the member's nomination and message are as last
        reported, apart from numbers in the message. All members are still updated periodically: every 100 s for a gang
        of 100.
        """
        size = len(self.group.pending)
        last = self.reported.get(uid)
        if now_s >= self.reported_at_s + size * _UPDATE_PER_MEMBER_S:
            self.reported_at_s = now_s
        if last is None or size <= FEW_MEMBERS or now_s == self.reported_at_s:
            return False
        return last[1] == nominated and (last[0] == message or _NUMBER.split(last[0]) == _NUMBER.split(message))


class GroupReports:
    """Publishes the conditions and events of pod groups and their members.

    Each pending group has one publishing task, so that its writes stay in order and rapid changes are coalesced.
    """

    def __init__(self, core: CoreState, pending_groups: PendingGroups, groups: Groups) -> None:
        self._core = core
        self._tasks = core.tasks
        self._pending_groups = pending_groups
        self._groups = groups
        self._reports: dict[GroupKey, _Report] = {}
        self._updates_charged_until_s = -math.inf
        self._last_update: tuple[str, float] | None = None

    def waits(
        self, group: Group, profile: str, cause: Cause, status: Status = _UNSCHEDULABLE, *, is_late: bool = False
    ) -> None:
        """Publish the *cause* for which a pod group is pending, in a warning event and in the group's condition.

        *status* has kube-scheduler's standard message, if any, which precedes the cause in the condition. Set *is_late*
        if only members beyond the group's minimum are pending. The condition then stays unchanged, as it does once it
        is True.
        """
        report = self._report(group, profile)
        if not is_late and report.condition is not _SCHEDULED:
            texts = dict.fromkeys(text[:_MAX_TEXT] for text in (status.message, cause.sentence) if text)
            reason = self._reason(group, cause, status)
            report.condition = Condition(status="False", reason=reason, message="; ".join(texts))
        self._set_cause(report, cause)

    def _reason(self, group: Group, cause: Cause, status: Status) -> str:
        is_composite = group.form is Form.COMPOSITE
        if cause.kind in ("invalid", "mixed") and self._core.features.behaviours.group_messages_name_objects:
            return "CompositePodGroupError" if is_composite else "PodGroupError"
        if is_composite and cause.kind == "invalid":
            return "Invalid"
        return "Unschedulable" if status.rejected else "SchedulerError"

    def placed(self, group: Group) -> None:
        """Clear a group's reported wait cause, because all members of the attempt have found a node."""
        if report := self._reports.get(group.key):
            self._set_cause(report, None)

    def bound(self, group: Group) -> None:
        """Clear a reported binding problem, because all placed members are bound. Other wait causes remain."""
        if (report := self._reports.get(group.key)) and report.cause and report.cause.kind == "bind":
            self._set_cause(report, None)

    def scheduled(self, group: Group, profile: str, num_bound: int, *, is_new: bool = False) -> None:
        """Set a pod group's condition to True, because its minimum number of members is bound.

        A Scheduled event is emitted too if the group has only just reached its minimum (*is_new*), or if its last event
        was a warning. A custom-resource group that starts immediately with one pod gets no event. The pod's event says
        the same, and a write costs as much as a scheduling cycle.
        """
        if num_bound == 1 and group.form.is_custom and group.key not in self._reports:
            return
        report = self._report(group, profile)
        if is_new or report.warning:
            noun = "groups" if group.form is Form.COMPOSITE else "members"
            note = f"{num_bound} {noun} are bound; the minimum is {group.spec.min_count}"
            record_event(self._tasks, group, profile, "Normal", "Scheduled", note)
        report.condition = _SCHEDULED
        report.warning = ""
        if group.form is Form.COMPOSITE:
            self._set_cause(report, None)
        report.wait.wake()

    def member_failed(self, group: Group, member: Pod, failure: Failure) -> None:
        """Update a failed member's PodScheduled condition, with an event if its message or nomination has changed.

        Updates that change only the message are rate-limited.
        """
        pod = self._core.cluster.pending(member)
        if pod is None:
            return
        report = self._report(group, pod.spec.scheduler_name)
        message, nominated = update = failure.status.message, failure.nominated_node_name
        shown = _condition_of(pod).reason
        has_other_reason = shown not in ("", failure.reason) and failure.status.rejected  # matters to autoscalers
        if not has_other_reason and report.may_skip(pod.uid, message, nominated, self._tasks.now_s):
            return
        last = report.reported.get(pod.uid, update)
        is_reworded = last != update and last[1] == nominated and failure.status.rejected and shown == failure.reason
        if is_reworded and not self._may_update_message(group.key):
            return
        is_changed = report.reported.get(pod.uid) != update
        report.reported[pod.uid] = update
        if is_changed:
            self._tasks.emit(failed_scheduling(pod, message))
        is_shown = any((each.reason, each.message) == (failure.reason, message) for each in pod.status.conditions)
        if is_changed or not is_shown or nominated not in (None, pod.status.nominated_node_name):
            self._tasks.emit(Write(NO_ANSWER, failure.patch(pod)))

    def _may_update_message(self, key: str) -> bool:
        """Return True if the rate limit allows rewriting the PodScheduled message of one pod, and count that write.

        *key* identifies the pod's group. Once one member is allowed, so are the other members at the same instant, to
        keep their messages consistent.
        """
        now_s = self._tasks.now_s
        if self._updates_charged_until_s > now_s + _UPDATE_CREDIT_S and self._last_update != (key, now_s):
            return False
        self._last_update = (key, now_s)
        self._updates_charged_until_s = max(self._updates_charged_until_s, now_s) + _UPDATE_S
        return True

    # -- without an attempt ---------------------------------------------------------------------------------------

    def find_unmarked(self) -> None:
        """Find Berth's built-in PodGroups that are running although their scheduled condition is not True.

        A status update is queued for each. The previous leader may have stopped between the bindings and the write of
        the condition.
        """
        with_members = {group for leaf in self._groups.placed for group in self._groups.ancestry(leaf)}
        for group in sorted(with_members, key=attrgetter("arrival")):
            if not group.form.is_custom and not _is_true(self._shown(group)) and self._runs(group):
                member = next((each for leaf in self._groups.leaves(group) for each in leaf.placed.values()), None)
                if member and (profile := member.info.pod.spec.scheduler_name) in self._core.profiles.by_name:
                    self._core.queue.reports.add(ReportKind.GROUP_RUNS, group.key, (group, profile))

    def found_running(self, subject: tuple[Group, str]) -> None:
        group, profile = subject
        if self._runs(group):
            report = self._report(group, profile)
            report.condition = _SCHEDULED
            report.wait.wake()

    def report_again(self, key: GroupKey) -> None:
        """Schedule a refresh of a pod group's condition and events, if the group's status is being tracked."""
        if report := self._reports.get(key):
            self._tasks.start(self._wake_later(report))

    async def _wake_later(self, report: _Report) -> None:
        """Refresh a report after a delay, which saves a write if the PodGroup is deleted just after its members."""
        await self._tasks.sleep_until(self._tasks.now_s + _CHECK_S / 2)
        report.wait.wake()

    def blocked_by_reservation(self, entry: QueueEntry) -> None:
        """Report to a pending pod or gang that another job's node reservation may be blocking it, and until when."""
        cluster = self._core.cluster
        pods = [each for each in entry.members if cluster.pending(each.pod) and not cluster.is_assumed(each.uid)]
        lacks_more = self._core.queue.is_parked(entry) or entry.fails_without_reservations()
        reservation = (
            None if lacks_more else self._pending_groups.blocked_by_reservation.blocking_reservation(cluster, pods)
        )
        self._update_reservation_messages(entry, pods, reservation if reservation and not reservation.members else None)
        if reservation is None or entry.uid in reservation.told:
            return
        reservation.told.add(entry.uid)
        first = pods[0].pod
        note = f"It may be waiting because {reservation.explain(first.metadata.namespace)}"
        log_lines.blocked_by_group_reservation(first, reservation.owner_name, note)
        # The condition of every member names the reservation. The event adds only the expiry, so one member is enough.
        record_reservation_event(self._tasks, self._groups.of(first), pods[:1], "Warning", "RoomKept", note)

    def _update_reservation_messages(
        self, entry: QueueEntry, pods: Sequence[PodInfo], reservation: NodeReservation | None
    ) -> None:
        """Update the PodScheduled messages of an unschedulable job's *pods* to name the reservation that blocks them.

        *reservation* keeps resources for another job that is already running. If it is None, the mention is removed. A
        message that names any other cause, such as a reservation for a waiting job, is left alone, because a new
        scheduling attempt updates it.
        """
        queue = self._core.queue
        if not pods or queue.sub_queues.unschedulable.awake.get(entry.key) is not entry:
            return
        cause = reservation.cause(entry.pod.metadata.namespace) if reservation else None
        if reservation:
            self._pending_groups.blocked_by_reservation.report_when_ended(reservation, entry)
        for pod in filter(None, (self._core.cluster.pending(each.pod) for each in pods)):
            condition = _condition_of(pod)
            old = cause_in(condition.message)
            if old == cause or not condition.message or (old and old.kind not in RESERVED_FOR_RUNNING_JOB):
                continue
            if self._tasks.now_s < entry.timestamp_s + _PAUSE_S:  # the watch may not show the last message yet
                self._pending_groups.blocked_by_reservation.report_again(entry)
                return
            if not self._may_update_message(entry.key):
                return
            message = without_cause(condition.message)
            message = with_sentence(message, cause.clause) if cause else message
            self._tasks.emit(Write(NO_ANSWER, PatchPodStatus(pod, replace(condition, message=message))))

    def _runs(self, group: Group) -> bool:
        return group.runs or sum(map(self._runs, self._groups.children(group))) >= group.spec.min_count

    def not_admitted(self, wait: GroupWait) -> None:
        """Report a group that cannot be tried yet, because it has too few members or its PodGroup is missing.

        The members are not marked Unschedulable, or autoscalers would add nodes that cannot help.
        """
        tree = self._groups.tree(wait.root)
        profiles = self._core.profiles.by_name
        names = (pod.spec.scheduler_name for group in tree for pod in group.pending.values())
        profile = next((name for name in names if name in profiles), None)
        if profile is None:
            return
        for group in tree:
            if group.pending or group in (wait.root, wait.group):
                self.waits(group, profile, Cause(wait.reason.value, wait.message), is_late=group.runs)
        update = wait.message if len(wait.pods) <= FEW_MEMBERS else wait.reason.value, None
        for pod in wait.pods:
            if self._core.cluster.nominations.node_of(pod.uid):  # it has preempted, but cannot start now
                self._core.cluster.nominations.delete(pod.uid)
                self._tasks.emit(Write(NO_ANSWER, PatchPodStatus(pod, nominated_node_name="", urgent=True)))
            self._core.queue.sub_queues.report_left(pod.uid, Departure.DONE)
            own = self._groups.of(pod) or wait.root
            shown = _condition_of(pod).reason
            reported = self._report(own, profile).reported
            # The pod may already show this reason with a message about its operator, which must be replaced.
            may_await_operator = own.takes_owned_pods and pod.uid not in reported
            may_be_outdated = shown != WAITING_FOR_GROUP.name or may_await_operator
            if may_be_outdated and self._needs_incomplete_condition(own, pod, shown):
                condition = replace(_INCOMPLETE, message=wait.message, observed_generation=pod.metadata.generation)
                self._tasks.emit(Write(NO_ANSWER, PatchPodStatus(pod, condition)))
            if reported.get(pod.uid) != update:
                reported[pod.uid] = update
                self._tasks.emit(failed_scheduling(pod, wait.message))

    def _needs_incomplete_condition(self, group: Group, member: Pod, shown: str) -> bool:
        """Return True if a member of an incomplete gang should get a condition with the reason `WAITING_FOR_GROUP`.

        kube-scheduler writes no condition in this case. Berth always writes one in an autoscaled cluster, or to
        replace `WAITING_FOR_WATCH`. Elsewhere it does so only for a custom-resource group or a pod in a tenant queue,
        and only if the gang is small or *shown*, the member's current PodScheduled reason, is Unschedulable.
        """
        if self._core.profiles.config.cluster_grows or shown == WAITING_FOR_WATCH.name:
            return True
        has_own_rules = group.form.is_custom or self._core.cluster.preemptions.policy.has_queue(member)
        return has_own_rules and (shown == UNSCHEDULABLE.name or len(group.pending) <= _MAX_INCOMPLETE_SIZE)

    # -- publishing -----------------------------------------------------------------------------------------------

    def _report(self, group: Group, profile: str) -> _Report:
        old = self._reports.get(group.key)
        if old is not None and self._is_current(old) and old.group is group:
            return old
        report = _Report(group, _uid(group), profile, TimedWait(self._tasks, math.inf))
        if self._is_current(report):  # a binding may outlive its group
            self._reports[group.key] = report
            if old is not None:
                old.wait.wake()
        self._tasks.start(self._publish(report))
        return report

    @property
    def _pause_s(self) -> float:
        return min(max(_PAUSE_S, _PAUSE_PER_GROUP_S * len(self._reports)), _CHECK_S)

    def _is_current(self, report: _Report) -> bool:
        return self._groups.get(report.group.key) is report.group and _uid(report.group) == report.uid

    def _set_cause(self, report: _Report, cause: Cause | None) -> None:
        old = report.cause
        report.cause = cause
        for each, delta in ((old, -1), (cause, 1)):
            if each is not None:
                self._core.observer.group_waits(each.kind, delta)
        if not cause:
            return
        is_new_kind = old is None or old.kind != cause.kind
        if is_new_kind or self._tasks.now_s >= report.warned_at_s + self._pause_s:
            report.wait.wake()

    async def _publish(self, report: _Report) -> None:
        group = report.group
        while self._reports.get(group.key) is report and self._is_current(report):
            report.reported = {uid: reported for uid, reported in report.reported.items() if uid in group.pending}
            is_over = self._notice_end(report)
            self._record_warning(report)
            if (condition := self._unwritten(report)) and self._tasks.now_s >= report.write_at_s:
                await self._write(report, condition)
            elif is_over and condition is None:
                break
            is_busy = condition or self._tasks.now_s < report.warned_at_s + self._pause_s
            await report.wait.pause(self._pause_s if is_busy else self._quiet_s(report))
        self._set_cause(report, None)
        if self._reports.get(group.key) is report:
            del self._reports[group.key]

    def _quiet_s(self, report: _Report) -> float:
        """Return the seconds to sleep before checking again whether a pod group's condition or event needs an update.

        For a PodGroup in the scheduling queue, the sleep lasts until its warning event must be renewed.
        """
        entry = self._pending_groups.get(report.group.key)
        if entry is None or report.group.children:  # the scheduling queue would not signal the group's removal
            return _CHECK_S
        entry.has_idle_report = True
        return max(_CHECK_S, report.warned_at_s + _RENEW_S - self._tasks.now_s)

    def _notice_end(self, report: _Report) -> bool:
        """Return True if a pod group has stopped waiting, so that its condition and events need no more updates.

        If the group was waiting and all its members were deleted, first set the message "0 of N members exist".
        """
        group = report.group
        if group.pending or (report.cause and group.is_partially_bound):
            return False
        if report.cause and any(leaf.pending for leaf in self._groups.leaves(self._groups.root(group))):
            return False
        if report.cause and not (group.form is Form.COMPOSITE or group.placed or group.succeeded):
            self.waits(group, report.profile, Cause("quorum", f"0 of {group.spec.min_count} members exist"))
        return True

    def _record_warning(self, report: _Report) -> None:
        cause = report.cause
        group = report.group
        now_s = self._tasks.now_s
        if cause and (cause.sentence != report.warning or now_s >= report.warned_at_s + _RENEW_S):
            report.warning = cause.sentence
            report.warned_at_s = now_s
            log_lines.waits(name_of(group), cause.kind, cause.sentence)
            record_event(self._tasks, group, report.profile, "Warning", "FailedScheduling", cause.sentence)
            # Volcano's clients watch for the reason Unschedulable. They need no further event when the text changes.
            is_volcano = group.form is Form.VOLCANO and report.profile == volcano.SCHEDULER_NAME
            if is_volcano and now_s >= report.volcano_event_at_s + _RENEW_S:
                report.volcano_event_at_s = now_s
                record_event(self._tasks, group, report.profile, "Warning", "Unschedulable", cause.sentence)

    def _unwritten(self, report: _Report) -> Condition | None:
        """Return the condition to write, or None if the group already shows it.

        A condition that is true is never replaced.
        """
        group = report.group
        new = report.condition
        if new is None or group.object is None or group.form.is_custom:
            return None
        shown = self._shown(group)
        old = report.written or shown or Condition()
        if _is_true(shown) or (old.status, old.reason, old.message) == (new.status, new.reason, new.message):
            return None
        now = rfc3339_at(self._tasks.now_s)
        return replace(
            new,
            type=self._condition_type(group),
            last_transition_time=old.last_transition_time if old.status == new.status else now,
            observed_generation=group.object.metadata.generation,
        )

    async def _write(self, report: _Report, condition: Condition) -> None:
        group = report.group
        fields = {**msgspec.to_builtins(condition), "message": condition.message}  # an empty one replaces the old
        patch = {"metadata": {"uid": report.uid}, "status": {"conditions": [fields]}}
        meta = ObjectMeta(name=group.name, namespace=group.namespace, uid=report.uid)
        answer = await self._tasks.write(
            PatchObject(group.kind, meta, patch, "status", strategic=True, only_informs=True)
        )
        if answer.result in (WriteResult.OK, WriteResult.GONE):
            report.written = condition
            report.backoff_s = _PAUSE_S
        elif self._is_current(report):
            log_lines.status_not_written(name_of(group), answer.error or answer.message)
            report.write_at_s = self._tasks.now_s + report.backoff_s
            report.backoff_s = min(2 * report.backoff_s, _LONGEST_BACKOFF_S)

    def _condition_type(self, group: Group) -> str:
        if group.form is Form.COMPOSITE:
            return "CompositePodGroupInitiallyScheduled"
        return self._core.features.behaviours.pod_group_condition

    def _shown(self, group: Group) -> Condition | None:
        conditions = group.object.status.conditions if isinstance(group.object, PodGroup) else ()
        wanted = self._condition_type(group)
        return next((each for each in conditions if each.type == wanted), None)


def _uid(group: Group) -> str:
    return group.object.metadata.uid if group.object else ""


def _condition_of(pod: Pod) -> Condition:
    return next((each for each in pod.status.conditions if each.type == "PodScheduled"), _NO_CONDITION)


def _is_true(condition: Condition | None) -> bool:
    return condition is not None and condition.status == "True"
