"""`Reporter`: sends the queue's `Reports`, one for each `ScheduleOne`."""

from collections.abc import Callable, Mapping
from typing import Any

from berth.api.meta import Condition, PodKey
from berth.api.pod import Pod
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.reports import ReportKind
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.failures import failed_scheduling
from berth.core.scheduling.groups.group_reports import GroupReports
from berth.core.scheduling.instructions import PatchPodStatus, RecordEvent, Write
from berth.core.scheduling.marking import REFUSED_BY_PLUGIN, WAITING_FOR_QUOTA, Mark
from berth.core.scheduling.reports.quota_status import QuotaStatus


class Reporter:
    """Passes each report to the function that words and sends it."""

    def __init__(self, parts: Parts, groups: GroupReports, quotas: QuotaStatus) -> None:
        self._parts = parts
        self._tasks = parts.tasks
        self._senders: Mapping[ReportKind, Callable[[Any], None]] = {
            ReportKind.GATED: self._gated,
            ReportKind.GROUP_LEFT_BACKLOG: groups.left_backlog,
            ReportKind.GROUP_NOT_ADMITTED: groups.not_admitted,
            ReportKind.GROUP_RUNS: groups.found_running,
            ReportKind.KEPT_OUT: groups.kept_out,
            ReportKind.NOMINATION_GIVEN_UP: self._nomination_given_up,
            ReportKind.OVER_QUOTA: self._over_quota,
            ReportKind.QUOTA_FAULT: quotas.report_fault,
            ReportKind.QUOTA_USE: quotas.write_use,
        }

    def send_next(self) -> None:
        kind, subject = self._parts.queue.reports.pop()
        self._senders[kind](subject)

    def _nomination_given_up(self, subject: tuple[Pod, str]) -> None:
        pod, note = subject
        self._tasks.emit(RecordEvent(pod, "Warning", "NominationGivenUp", "Preempting", note, pod.spec.scheduler_name))
        self._tasks.emit(Write(0, PatchPodStatus(pod, nominated_node_name="", urgent=True)))

    def _gated(self, entry: QueueEntry) -> None:
        """Tell a pod why a user's plugin gates it. A scheduling gate has a condition of its own."""
        pod = entry.pod
        if entry.gate_message and self._parts.queue.get(entry.key) is entry and not pod.spec.scheduling_gates:
            self._parts.queue.marks.remove(pod.uid)
            if self._parts.profiles.config.report_plugin_refusals:
                self._tell(pod, REFUSED_BY_PLUGIN, f"{entry.gating_plugin}: {entry.gate_message}")

    def _over_quota(self, key: PodKey) -> None:
        if refusal := self._parts.queue.over_quota.take_news(key):
            self._tell(refusal.pods[0].pod, WAITING_FOR_QUOTA, refusal.message())

    def _tell(self, pod: Pod, mark: Mark, message: str) -> None:
        condition = Condition(
            type="PodScheduled",
            status="False",
            reason=mark.reason,
            message=message,
            observed_generation=pod.metadata.generation,
        )
        self._parts.cluster.nominations.delete(pod.uid)  # it has preempted, but cannot use the room now
        self._tasks.emit(failed_scheduling(pod, message))
        self._tasks.emit(Write(0, PatchPodStatus(pod, condition, nominated_node_name="")))
