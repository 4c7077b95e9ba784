"""Describes a preemption that lets a pod fit, and why the pod may still have to wait."""

from typing import Final

from berth.api.pod import Pod
from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.dry_runs import DryRunResult, DryRunScheduler
from berth.core.framework.preemption.eligibility import FUTILE, PAUSED, UNDELETABLE
from berth.core.framework.preemption.victim_wait import victim_wait_clause, victim_wait_end_s, victim_wait_in
from berth.tools.explain.batch import quota_facts
from berth.tools.explain.document import (
    Because,
    Preemption,
)
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.explain.nodes.filter_rejections import Obstacle

_AWAIT_VICTIMS: Final = "wait, and tell a cluster admin if it has not started a few minutes after that time"
_CLEAR_VICTIMS: Final = "ask a cluster admin to check the node of those pods, whose kubelet has not stopped them"
_DELETION_REFUSED: Final = UNDELETABLE.removesuffix(".")  # the message of a gang may continue after it
# The scheduler's message does not tell an emergency stop from a missing permission or another admission rule.
_EVICTIONS_STOPPED: Final = Obstacle(
    Because("preemption"),
    "it would fit after a preemption, but the API server does not let Berth delete the victims",
    "ask a cluster admin whether the emergency stop of evictions is in force; Berth's log has the refusal",
)
_STUCK_AFTER_S: Final = 60.0  # from the end of a grace period; a kubelet needs less to clean up


def of_blocked_preemption(pod: Pod, attempt: DryRunResult) -> Obstacle | None:
    """Return why a pod may not evict its victims, if the attempt or the pod's last message says so."""

    def applies(reason: str) -> bool:
        return reason in attempt.status.message or bool(attempt.victims and reason in last_message(pod))

    if attempt.victims and FUTILE in last_message(pod):
        clause = "it has stopped evicting, because another scheduler has twice taken the freed resources"
        remedy = "see berth doctor for what placeholders do not keep; then create the pod again, or wait 30 minutes"
    elif applies(PAUSED):
        clause = "it has paused evicting, because three or more rounds of evictions have not let it start"
        remedy = "find out which pods take the freed resources; it evicts again within 30 minutes"
    elif applies(UNDELETABLE):
        return _EVICTIONS_STOPPED
    else:
        return None
    return Obstacle(Because("preemption"), clause, remedy)


def of_refused_deletion(*messages: str) -> Obstacle | None:
    """Return the cause if one of the scheduler's *messages* says that the API server refuses to delete the victims."""
    return _EVICTIONS_STOPPED if any(_DELETION_REFUSED in message for message in messages) else None


def of_reported_victims(pod: Pod, now_s: float) -> Obstacle | None:
    """Return the wait for terminating victims that a nominated pod's last scheduling message reports, if any."""
    clause = victim_wait_in(last_message(pod)) if pod.status.nominated_node_name else ""
    return _of_victim_wait(clause, now_s) if clause else None


def _of_victim_wait(clause: str, now_s: float, more: tuple[str, ...] = ()) -> Obstacle:
    """Quote the scheduler's *clause* about terminating victims, unless their time has long passed."""
    end_s = victim_wait_end_s(clause)
    if now_s < end_s + _STUCK_AFTER_S:
        return Obstacle(Because("preemption"), clause, _AWAIT_VICTIMS, more=more)
    stuck = f"it waits for pods that are stuck terminating: their grace period ended at {time_text(end_s)}"
    return Obstacle(Because("preemption"), stuck, _CLEAR_VICTIMS, more=more)


def of_victims(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult, preemption: Preemption) -> Obstacle:
    """Describe the preemption that lets the pod fit. Once all victims are terminating, say how long they may take."""
    clause = f"it fits after a preemption: {preemption.text}"
    more = tuple(filter(None, [quota_facts.reclaim_success(dry_runs, pod, attempt)]))
    if any(each.pod.metadata.deletion_timestamp is None for each in attempt.victims):
        return Obstacle(Because("preemption"), clause, "wait until the victims have terminated", more=more)
    victim_wait = victim_wait_clause(dry_runs.cluster, attempt.victims, dry_runs.now_s)
    return _of_victim_wait(victim_wait, dry_runs.now_s, (clause, *more))
