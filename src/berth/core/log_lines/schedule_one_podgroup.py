"""Log lines about the attempts of groups. *group* is ``namespace/name``.

Source: k8s pkg/scheduler/schedule_one_podgroup.go.
"""

import logging

from berth.api.log_record import V2, V3, Keyed, ObjectRef, ref, write

_LOG = logging.getLogger(__name__)


def attempt_begins(group: str, kind: str) -> None:
    if _LOG.isEnabledFor(V3):
        pairs = {"podGroupType": kind, "podGroup": ObjectRef.of_key(group)}
        write(_LOG, V3, "Attempting to schedule pod group", pairs)


def scheduled(group: str, num_placed: int, num_failed: int) -> None:
    if _LOG.isEnabledFor(V2):
        pairs = {"podGroup": ObjectRef.of_key(group), "scheduledPods": num_placed, "unschedulablePods": num_failed}
        write(_LOG, V2, "Successfully scheduled a pod group", pairs)


def looked_ahead(group: str, method: str) -> None:
    """Log that the fallback search has placed a group. kube-scheduler has no such line."""
    if _LOG.isEnabledFor(V2):
        write(_LOG, V2, "Pod group fits after looking ahead", {"podGroup": ObjectRef.of_key(group), "method": method})


def no_gang_plugin(profile: str) -> None:
    message = (
        "GenericWorkload is enabled, but GangScheduling plugin is not set. "
        "Gang scheduling using PodGroups may not work as expected."
    )
    write(_LOG, logging.ERROR, message, {"profile": profile})


def no_fit(group: str, num_pods: int, error: str, *, preempts: bool) -> None:
    if _LOG.isEnabledFor(V2):
        message = "Pod group is waiting for preemption" if preempts else "Unable to schedule a pod group"
        write(_LOG, V2, message, {"podGroup": ObjectRef.of_key(group), "unschedulablePods": num_pods, "err": error})


def attempt_failed(group: str, num_pods: int, error: str) -> None:
    pairs = {"err": error, "podGroup": ObjectRef.of_key(group), "errorPods": num_pods}
    write(_LOG, logging.ERROR, "Error scheduling pod group", pairs)


def waits(group: str, cause: str, sentence: str) -> None:
    """Log why a group waits. kube-scheduler has no such line."""
    if _LOG.isEnabledFor(V2):
        write(_LOG, V2, "Pod group waits", {"podGroup": ObjectRef.of_key(group), "cause": cause, "missing": sentence})


def blocked_by_group_reservation(pod: Keyed, group: str, note: str) -> None:
    """Log that a pod is blocked by the reservation of a group. kube-scheduler has no such line."""
    if _LOG.isEnabledFor(V2):
        pairs = {"pod": ref(pod), "keptFor": ObjectRef.of_key(group), "note": note}
        write(_LOG, V2, "Resources are reserved for a pod group", pairs)


def starvation_reservation_changed(pod: Keyed, reason: str, note: str) -> None:
    """Log that a starvation reservation was created or abandoned. kube-scheduler has no such line."""
    if _LOG.isEnabledFor(V2):
        write(_LOG, V2, "Starvation reservation has changed", {"pod": ref(pod), "reason": reason, "note": note})


def group_ignored(pod: Keyed, note: str) -> None:
    """Log that a pod is scheduled without regard to its group. kube-scheduler has no such line."""
    write(_LOG, logging.WARNING, "Pod group is ignored", {"pod": ref(pod), "note": note})


def status_not_written(group: str, error: str) -> None:
    write(_LOG, logging.ERROR, "Failed to update PodGroup status", {"err": error, "podGroup": ObjectRef.of_key(group)})
