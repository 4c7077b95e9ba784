"""Diagnoses a pod from what its real scheduler has reported, if a dry run is impossible or knows less."""

from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.cluster.reservations.wait_cause_messages import WaitKind
from berth.core.dry_runs import DryRunResult, DryRunScheduler
from berth.core.framework.status import Status
from berth.tools.explain.batch import quota_facts
from berth.tools.explain.batch.group_causes import OWN_RESERVATION_CAUSE
from berth.tools.explain.batch.leader_causes import MAY_BE_OLD, LeaderCauses
from berth.tools.explain.cause_kinds import is_too_full, may_pass
from berth.tools.explain.cause_order import ranked
from berth.tools.explain.diagnosis import Diagnosis, with_evidence
from berth.tools.explain.document import (
    Because,
)
from berth.tools.explain.facts import pod_facts
from berth.tools.explain.formatting import (
    SEES_ALL,
    Viewer,
)
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.messages.last_attempt import advice_on_plugin, last_message
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.reported_rejections import (
    described_rejections,
    failed_binding,
    unbound_claim,
)
from berth.tools.explain.nodes.spread_wait import (
    soft_spread_name,
    with_reported_advice_to_wait,
    with_spread_wait,
)
from berth.tools.explain.nodes.timed_waits import with_reported_deferral
from berth.tools.explain.pods.before_filters import (
    GATES,
    claims_of_pod,
    of_awaited_volume,
    of_gate,
    of_scheduling_gates,
    without_profile,
)
from berth.tools.explain.pods.states import NOT_STARTED_YET, about, diagnose_ended, waits
from berth.tools.explain.pods.unchecked_rules import of_last_attempt
from berth.tools.explain.pods.victims import of_refused_deletion, of_reported_victims

# The dry run lacks objects or plugins.
_NOT_EVALUATED: Final[tuple[CauseKind, ...]] = ("last-attempt", "other-scheduler")
_NOT_TRIED: Final = "The leader judges no nodes for a pod of this size. A copy of the cluster does: use --no-leader."
# DynamicResources holds such a pod back in PreEnqueue, which leaves no message.
_ON_SILENT_CLAIMS: Final = "check that its ResourceClaims or their templates exist, and that this scheduler runs"
_REJECTED_EARLIER: Final = "But its scheduler has rejected it, and only the running one knows whether that still holds."


def diagnose_untried(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Diagnosis:
    """Explain a pod without a dry run, from its last scheduling message and its state in the scheduling queue.

    The running scheduler uses this for a pod that is too expensive to evaluate, because scheduling pauses meanwhile.
    """
    cluster = dry_runs.cluster
    message = last_message(pod)
    if placed := cluster.placed(pod.uid):
        text = f"{'is being bound' if placed.assumed else 'went'} to {placed.node_name}."
        found = about(pod, "binding" if placed.assumed else "bound", text)
        return replace(found, node=placed.node_name, limits=(_NOT_TRIED,), is_untried=True)
    if ended := diagnose_ended(pod, is_placed=False):
        return ended
    clause = f"its last attempt ended with: {message}" if message else "no attempt is reported yet"
    obstacle = Obstacle(Because("not-tried"), clause, "explain it on a copy of the cluster")
    if pod.spec.scheduler_name not in dry_runs.profiles:
        obstacle = without_profile(dry_runs, pod, viewer)
    elif (entry := dry_runs.queue.get(pod)) and entry.gating_plugin == GATES:
        obstacle = of_gate(dry_runs, pod, DryRunResult(Status(), gated_by=GATES), viewer)
    return replace(
        waits(pod, obstacle),
        message=message,
        queue=pod_facts.queue_place(dry_runs, pod),
        group=pod_facts.group(cluster, pod),
        nomination=pod_facts.nomination(cluster, pod, viewer, dry_runs.now_s),
        limits=(_NOT_TRIED,),
        is_untried=True,
    )


def diagnose_by_status(dry_runs: DryRunScheduler, pod: Pod, now_s: float, stated: LeaderCauses) -> Diagnosis:
    """Explain a pod from its status and claims alone, when objects that a dry run needs, such as nodes, are unknown.

    *stated* looks up the messages that the real scheduler has left on pods and PodGroups.
    """
    message = stated.message_of(pod)
    name = pod.spec.scheduler_name
    if ended := diagnose_ended(pod, is_placed=bool(pod.spec.node_name)):
        return ended
    if node := pod.spec.node_name:
        text = f"went to {node}. {NOT_STARTED_YET}" if pod.status.phase == "Pending" else f"went to {node}."
        return with_spread_wait(replace(about(pod, "bound", text), node=node), dry_runs, pod, now_s)
    clause = f'the scheduler "{name}" has reported no attempt'
    advice = _ON_SILENT_CLAIMS if pod.spec.resource_claims else "check that this scheduler runs"
    obstacle = Obstacle(Because("not-tried", subject=name), clause, advice)
    if pod.spec.scheduling_gates:
        obstacle = of_scheduling_gates(pod)
    elif awaited := of_awaited_volume(dry_runs, pod):
        obstacle = awaited
    elif preemption := of_reported_victims(pod, now_s) or of_refused_deletion(message, *stated.reports_about(pod)):
        obstacle = preemption
    elif failure := failed_binding(message) or unbound_claim(dry_runs.cluster, dry_runs.info(pod), message):
        obstacle = failure
    elif described := described_rejections(dry_runs.info(pod), message, soft_spread_name(dry_runs, pod)):
        obstacle = with_reported_deferral(described, message, now_s)
        obstacle = with_reported_advice_to_wait(obstacle, dry_runs, pod, now_s)
    elif message:
        advice = (
            last_attempt.advice_on_unseen_wait(pod)
            or advice_on_plugin(message)
            or last_attempt.advice_on(message, is_daemon=pod.metadata.is_of_daemon_set)
            or last_attempt.advice_on_gang(message)
            or "show this to a cluster admin"
        )
        obstacle = of_last_attempt(dry_runs, pod, "its scheduler reports", advice, message)
        obstacle = with_reported_deferral(obstacle, message, now_s)
        if any(map(last_attempt.blames_unreclaimable, stated.reports_about(pod))):
            obstacle = quota_facts.with_unreclaimable(dry_runs, pod, obstacle, SEES_ALL)
    claims = claims_of_pod(dry_runs, pod, SEES_ALL)
    found = with_spread_wait(waits(pod, obstacle), dry_runs, pod, now_s)
    return replace(found, message=message, claims=claims, gates=pod_facts.gates(pod, now_s))


def with_reported_cause(found: Diagnosis, pod: Pod, stated: LeaderCauses) -> Diagnosis:
    """Correct the diagnosis *found*, from a simulated cluster copy, with the cause that the real scheduler reported.

    The copy lacks the scheduler's reservations, so a pod may seem to fit on a node that is reserved for another job.
    *stated* reads the real cause from the pod's last scheduling message. If the nodes are too full even without
    reservations, that usually remains the main cause. Bound, ended and nominated pods keep their explanation.
    """
    if found.state not in ("waiting", "fits") or pod.status.nominated_node_name:
        return found
    kind = found.because.kind
    cause = None if kind not in _NOT_EVALUATED and stated.has_ended(pod) else stated.read(pod)
    is_lasting = found.finding is not None and found.finding.is_lasting
    overrides_dry_run = cause and not is_lasting and _overrides_dry_run(found.because, cause.kind)
    if overrides_dry_run and (obstacle := stated.obstacle(pod)):
        quoting = [found.finding.clause] if found.finding and kind == "last-attempt" else []
        facts = {
            name: getattr(found, name) for name in ("quota", "group", "claims", "limits", "routine_limits", "quotes")
        }
        bare = replace(about(pod, "waiting", ""), message=last_message(pod), **facts)
        return ranked(bare, leader_cause=replace(obstacle, more=(*obstacle.more, MAY_BE_OLD, *quoting)))
    if found.state == "fits" and last_message(pod):
        return replace(found, predicate=f"{found.predicate} {_REJECTED_EARLIER}")
    adds_evidence = (
        cause
        and cause.kind in (WaitKind.QUOTA_RESERVATION, WaitKind.TOO_LARGE)
        and may_pass(found.because)
        and not is_lasting
    )
    if cause and adds_evidence:
        return with_evidence(found, f"at its last attempt, its scheduler said that {stated.worded(pod, cause).clause}")
    return ranked(
        found, place=stated.worded(pod, OWN_RESERVATION_CAUSE) if stated.is_next(pod) else stated.behind_older_job(pod)
    )


def _overrides_dry_run(because: Because, stated: WaitKind) -> bool:
    """Return True if the cause *stated* by the real scheduler should replace *because*, which a simulation found.

    The real scheduler wins if the simulation could not evaluate the pod, or finds that it fits, possibly after a
    preemption: a reservation unknown to the simulation may block the pod. A crash loop always wins, and a quota
    reservation also wins over full nodes. A stated "too large" wins only if the pod could not be evaluated.
    """
    if because.kind in _NOT_EVALUATED or stated is WaitKind.CRASH_LOOP:
        return True
    if stated is WaitKind.TOO_LARGE:  # the dry run has seen the current nodes, and the message may be stale
        return False
    is_checked_first = stated is WaitKind.QUOTA_RESERVATION and is_too_full(because)
    return is_checked_first or because.is_any("fits", "preemption")
