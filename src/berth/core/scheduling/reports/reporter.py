"""Sends the events and status updates that the scheduling queue has collected, one report per `ScheduleOne` event."""

from berth.api.pod import Pod
from berth.core.messages.instructions import NO_ANSWER, PatchPodStatus, RecordEvent, Write
from berth.core.queueing.batch_hooks import Departure
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.pending_reports import ReportKind, Senders
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.failures import report_gated
from berth.core.scheduling.groups.group_reports import GroupReports
from berth.core.search.condition_reasons import REFUSED_BY_PLUGIN


class Reporter:
    """Sends the events and status updates that the scheduling queue has collected, such as why a pod is gated.

    Each kind of report has a function that sends it. *further* adds the functions for kinds that other packages define.
    """

    def __init__(self, core: CoreState, groups: GroupReports, further: Senders) -> None:
        self._core = core
        self._tasks = core.tasks
        self._senders: Senders = {
            ReportKind.GATED: self._gated,
            ReportKind.WAITING_GROUP_GONE: groups.report_again,
            ReportKind.GROUP_NOT_ADMITTED: groups.not_admitted,
            ReportKind.GROUP_RUNS: groups.found_running,
            ReportKind.BLOCKED_BY_RESERVATION: groups.blocked_by_reservation,
            ReportKind.NOMINATION_GIVEN_UP: self._nomination_given_up,
            **further,
        }

    def send_next(self) -> None:
        if report := self._core.queue.reports.pop():
            kind, subject = report
            self._senders[kind](subject)

    def _nomination_given_up(self, subject: tuple[Pod, str]) -> None:
        pod, note = subject
        self._tasks.emit(RecordEvent(pod, "Warning", "NominationGivenUp", "Preempting", note, pod.spec.scheduler_name))
        self._tasks.emit(Write(NO_ANSWER, PatchPodStatus(pod, nominated_node_name="", urgent=True)))

    def _gated(self, entry: QueueEntry) -> None:
        """Tell the user why a user-written PreEnqueue plugin gates a pod, if the configuration enables such reports.

        A pod with `schedulingGates` is skipped, because it already has a condition that explains the wait.
        """
        pod = entry.pod
        if entry.gate_message and self._core.queue.get(entry.key) is entry and not pod.spec.scheduling_gates:
            self._core.queue.sub_queues.report_left(pod.uid, Departure.DONE)
            if self._core.profiles.config.report_plugin_refusals:
                report_gated(self._core, pod, REFUSED_BY_PLUGIN, f"{entry.gating_plugin}: {entry.gate_message}")
