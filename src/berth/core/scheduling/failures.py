"""Requeues a pod after a failed attempt, and reports the failure in an event and the PodScheduled condition.

Scheduling cycles, binding cycles and evictions all need this code, so it has its own module to avoid import cycles.

Source: k8s pkg/scheduler/schedule_one.go, ``handleSchedulingFailure``.
"""

import logging

from berth.api.pod import Pod
from berth.core.framework.status import unschedulable
from berth.core.log_lines import schedule_one as log_lines
from berth.core.messages.instructions import NO_ANSWER, RecordEvent, Write
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.queue import QueueError
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.resizes import waiting_version
from berth.core.scheduling.wakeups import full_nodes
from berth.core.search.condition_reasons import REFUSED_BY_PLUGIN, WAITING_FOR_GROUP, ConditionReason, Rejected
from berth.core.search.failure import Failure

_LOG = logging.getLogger(__name__)


def failed_scheduling(pod: Pod, message: str) -> RecordEvent:
    return RecordEvent(pod, "Warning", "FailedScheduling", "Scheduling", message, pod.spec.scheduler_name)


def handle_failure(core: CoreState, entry: QueueEntry, failure: Failure) -> None:
    """Requeue a pod whose attempt failed, emit a FailedScheduling event, and patch its PodScheduled condition.

    A pod that was deleted or bound meanwhile is not requeued, and a deleted pod is not patched. A failed in-place
    resize gets no patch either, because the pod stays scheduled. Nothing is done if the pod was recreated under the
    same name, its profile was removed, or its resize is over.
    """
    pod = entry.pod
    newest = core.cluster.newest(entry.pod)
    if requeue(core, entry, failure):
        core.cluster.nominations.add(entry.info, failure.nominated_node_name)
        if failure.fit_error and not entry.is_resize:
            core.queue.groups.blocked_by_reservation.note(entry)
    elif entry.is_resize:  # the resize has ended
        return
    elif newest is not None:
        if not newest.spec.node_name:  # its profile was removed
            return
        log_lines.pod_has_node(pod, newest.spec.node_name)
    elif successor := core.cluster.unscheduled.get(entry.key):
        log_lines.pod_recreated(pod, pod.uid, successor.uid)
        return
    else:
        log_lines.pod_vanished(pod)
    core.tasks.emit(failed_scheduling(newest or pod, failure.status.message))
    # Do not patch a deleted pod, because a bound pod may have its name by now. A pod in a resize stays scheduled.
    if newest is not None and not entry.is_resize:
        follows_generation = core.features.behaviours.condition_follows_generation
        core.tasks.emit(Write(NO_ANSWER, failure.patch(newest, follows_generation=follows_generation)))


def requeue(core: CoreState, entry: QueueEntry, failure: Failure) -> bool:
    """End a failed attempt, and return the newest version of the pod to the scheduling queue.

    Returns False, without requeueing, if the pod no longer needs scheduling or its profile was removed.
    """
    pending = waiting_version(core, entry.pod)
    if pending is None or entry.profile not in core.profiles.by_name:
        core.queue.done(entry.uid)
        return False
    fit_error = failure.fit_error
    entry.update(entry.info.next(pending))
    entry.unschedulable_plugins = set(fit_error.unschedulable_plugins if fit_error else ())
    entry.pending_plugins = set(fit_error.pending_plugins if fit_error else ())
    pod = entry.pod
    has_node = failure.nominated_node_name or pod.status.nominated_node_name or entry.is_resize
    entry.full_nodes = (
        full_nodes(core, entry, fit_error, failure.skipped_filters) if fit_error and not has_node else None
    )
    try:
        core.queue.add_unschedulable_if_not_present(entry)
    except QueueError as fault:  # the pod was forgotten during its binding, and an update has queued it again
        _LOG.warning("an attempt failed: %s", fault)
    return True


def report_gated(core: CoreState, pod: Pod, reason: ConditionReason, message: str) -> None:
    """Report in an event and a condition why a gated pod gets no scheduling attempt, and clear its nomination."""
    core.cluster.nominations.delete(pod.uid)  # a gated pod cannot use the resources that it preempted for
    core.tasks.emit(failed_scheduling(pod, message))
    core.tasks.emit(Write(NO_ANSWER, Failure(unschedulable(message), rejection=reason).patch(pod)))


def reason_by_pre_filter(core: CoreState, rejected: Rejected) -> ConditionReason | None:
    """Return the PodScheduled reason for a PreFilter rejection by a user-written plugin or a gang plugin.

    Returns None if the default reason applies, as it does to any other rejection and to a pod that is preempting.
    """
    fit_error = rejected.fit_error
    profile = core.profiles.by_name.get(rejected.pod.pod.spec.scheduler_name)
    if fit_error is None or fit_error.nodes is not None or profile is None or rejected.is_nominated:
        return None
    traits = profile.traits.get(fit_error.absent.plugin)
    if traits and traits.is_users and core.profiles.config.report_plugin_refusals:
        return REFUSED_BY_PLUGIN
    return WAITING_FOR_GROUP if traits and traits.gang_forms else None
