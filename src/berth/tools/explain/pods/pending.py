"""Diagnoses a pod without a node, from a dry run of its scheduling cycle. Start reading at `diagnose_pending`."""

from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.batch.reclaim.reclaim_messages import NOT_RECLAIMABLE
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.config.plugin_args import REFUSAL_FILTER
from berth.core.dry_runs import DryRunResult, DryRunScheduler
from berth.core.plugins.dynamic_resources.claims import COLLIDED
from berth.tools.explain.batch import quota_facts
from berth.tools.explain.batch.group_causes import (
    OWN_RESERVATION_CAUSE,
    of_group,
    with_idle_devices,
    with_own_reservation,
)
from berth.tools.explain.batch.leader_causes import LeaderCauses
from berth.tools.explain.batch.outranking_pods import with_outranking_pods
from berth.tools.explain.batch.reclaim_causes import reclaim_cause
from berth.tools.explain.batch.spec_mistakes import spec_mistake
from berth.tools.explain.cause_kinds import is_too_full
from berth.tools.explain.cause_order import ranked
from berth.tools.explain.diagnosis import Diagnosis, with_evidence
from berth.tools.explain.facts import pod_facts
from berth.tools.explain.facts.node_scores import choice_text
from berth.tools.explain.formatting import (
    Viewer,
    counted,
    duration_text,
)
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.explain.messages.rare_rejections import ON_COLLISION
from berth.tools.explain.nodes.main_rejection import survey_of
from berth.tools.explain.nodes.placeholder_causes import of_placeholders
from berth.tools.explain.nodes.reported_rejections import (
    failed_binding,
)
from berth.tools.explain.nodes.spread_wait import (
    with_advice_to_wait,
)
from berth.tools.explain.nodes.terminating_pods import with_terminating_pods
from berth.tools.explain.nodes.timed_waits import with_deferral, with_reported_deferral
from berth.tools.explain.pods.before_filters import (
    of_attempt,
    of_awaited_volume,
    of_gate,
    of_whole_pod,
    without_profile,
)
from berth.tools.explain.pods.bound import with_scores
from berth.tools.explain.pods.states import waits
from berth.tools.explain.pods.unchecked_rules import (
    has_reason_of_skipped_plugin,
    of_last_attempt,
    of_unchecked_rule,
    of_unseen_wait,
)
from berth.tools.explain.pods.victims import of_blocked_preemption, of_refused_deletion, of_reported_victims, of_victims

_PROMPT_S: Final = 5.0  # a scheduler that runs and is not swamped has tried a new pod by then
_VICTIMS_MAY_RETURN: Final = (
    "A victim has another schedulerName. Unless a placeholder reserves the node, a separate kube-scheduler "
    "may put each replacement on the same node."
)


def diagnose_pending(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Diagnosis:
    # A cluster copy cannot see that a device was allocated twice, and the usual remedies would give the device away.
    if COLLIDED in last_message(pod):
        obstacle = of_last_attempt(dry_runs, pod, "its scheduler reports", ON_COLLISION)
        return replace(waits(pod, obstacle), message=last_message(pod))
    if delayed := of_unseen_wait(dry_runs, pod):
        return delayed
    if placeholder_cause := of_placeholders(dry_runs, pod, viewer):
        return replace(waits(pod, placeholder_cause), message=last_message(pod))
    if pod.spec.scheduler_name not in dry_runs.profiles:
        return waits(pod, without_profile(dry_runs, pod, viewer))
    return _tried(dry_runs, pod, viewer)


def _tried(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Diagnosis:
    if not len(dry_runs.cluster.table) and last_attempt.counts_nodes(last_message(pod)):
        advice = "add the nodes to the sources, or to the cluster"
        return waits(pod, of_last_attempt(dry_runs, pod, "no node is known here, and its scheduler reports", advice))
    attempt = dry_runs.attempt(pod)
    if attempt.node_name:
        return _fitting(dry_runs, pod, attempt, viewer)
    found = _not_fitting(dry_runs, pod, attempt, viewer)
    stated = LeaderCauses(dry_runs, viewer)
    entry = dry_runs.queue.job_of(pod)
    leader_cause = stated.present(pod, attempt)
    is_over_limit = found.because.kind == "quota-limit"
    if leader_cause and is_over_limit and dry_runs.quota_set_aside(pod, attempt):
        found = with_evidence(found, leader_cause.clause)  # the limit would block the pod even without the reservation
        leader_cause = None
    mistake = spec_mistake(dry_runs, pod, leader_cause.because if leader_cause else found.because, viewer)
    only_lacks_resources = not mistake and is_too_full(found.because)
    if entry and only_lacks_resources and (too_large := dry_runs.too_large(entry)):
        return ranked(found, place=stated.worded(pod, too_large))
    kubelet_rejection = None
    if not (leader_cause or attempt.victims):
        kubelet_rejection = dry_runs.cluster.attached(KubeletRejections).cause(dry_runs.info(pod))
    if kubelet_rejection and found.because.subject == REFUSAL_FILTER:
        return replace(waits(pod, stated.worded(pod, kubelet_rejection)), message=found.message, nodes=found.nodes)
    if kubelet_rejection and not mistake:
        found = ranked(found, place=stated.worded(pod, kubelet_rejection))
    place = stated.behind_older_job(pod) if entry and dry_runs.queue.is_parked(entry) else None
    has_own_reservation = entry and dry_runs.starvation_reservations.of(entry.key)
    if has_own_reservation and not leader_cause:
        place = stated.worded(pod, OWN_RESERVATION_CAUSE)
    return ranked(found, mistake=mistake, leader_cause=leader_cause, place=place)


def _fitting(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult, viewer: Viewer) -> Diagnosis:
    obstacle = of_awaited_volume(dry_runs, pod) or failed_binding(last_message(pod))
    if obstacle := obstacle or of_unchecked_rule(dry_runs, pod, attempt):
        return replace(waits(pod, obstacle), message=last_message(pod))
    found = with_scores(dry_runs, pod, attempt.node_name, viewer)
    node = viewer.nodes([attempt.node_name])
    text = f"fits on {counted(attempt.fits, 'node')}, and would go to {node}{choice_text(found.scores, is_past=False)}"
    if attempt.assignments:
        text = f"fits with its group, and would go to {node}."
    elif attempt.fits == 1:
        text = f"fits, and would go to {node}."
    return replace(found, predicate=text, node=found.node if viewer.sees_nodes else "")


def if_neglected(found: Diagnosis, pod: Pod, now_s: float) -> Diagnosis:
    """Add "check that the scheduler runs" to the diagnosis *found* of a pod that fits but was never attempted.

    Pods younger than 5 seconds are exempt. So are pods with `spec.schedulingGroup`, which may wait for their group.
    """
    age_s = pod_facts.age_s(pod, now_s)
    was_attempted = pod.status.conditions or pod.status.nominated_node_name
    is_delay_normal = age_s < _PROMPT_S or pod.spec.scheduling_group
    if was_attempted or is_delay_normal:
        return found
    text = f'fits, but the scheduler "{pod.spec.scheduler_name}" has reported no attempt in {duration_text(age_s)}'
    return replace(found, predicate=f"{text}; check that it runs.")


def _not_fitting(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult, viewer: Viewer) -> Diagnosis:
    if has_reason_of_skipped_plugin(dry_runs, pod) and (unchecked := of_unchecked_rule(dry_runs, pod, attempt)):
        return replace(waits(pod, unchecked), message=last_message(pod))
    if rejection := quota_facts.rejection_in(dry_runs, pod, attempt):
        message = rejection.message() if attempt.gated_by else attempt.status.message
        # Victims use quota until they are gone, so a higher limit is no remedy for a pod that waits for them.
        obstacle = of_reported_victims(pod, dry_runs.now_s) or quota_facts.of_rejection(dry_runs, pod, rejection)
        if refused := of_refused_deletion(last_message(pod)):  # a pod at the limit may preempt in its own queue
            obstacle = replace(refused, more=(obstacle.clause,))
        return replace(waits(pod, with_idle_devices(dry_runs, pod, obstacle)), message=message)
    return _rejected(dry_runs, pod, attempt, viewer)


def _rejected(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult, viewer: Viewer) -> Diagnosis:
    survey = survey_of(dry_runs, pod, viewer)
    verdicts = survey.verdicts
    no_reclaim = quota_facts.reclaim_failure(dry_runs, pod, attempt)
    preemption = pod_facts.preemption(attempt, pod, viewer, no_reclaim)
    if attempt.gated_by:
        obstacle = of_gate(dry_runs, pod, attempt, viewer)
        obstacle = with_reported_deferral(obstacle, attempt.status.message, dry_runs.now_s)
    elif blocked := of_blocked_preemption(pod, attempt):
        obstacle = blocked
    elif attempt.victims and preemption:
        obstacle = of_victims(dry_runs, pod, attempt, preemption)
    else:
        alone = of_whole_pod(dry_runs, pod, verdicts.of_pod[0], viewer) if verdicts.of_pod else survey.cause()
        alone = with_deferral(alone, verdicts, dry_runs.now_s) if alone else None
        alone = with_advice_to_wait(alone, dry_runs, verdicts) if alone else None
        obstacle = of_group(dry_runs, pod, attempt.cause, alone) or of_attempt(dry_runs, attempt.status)
        obstacle = quota_facts.with_gpu_supply(dry_runs, pod, obstacle, viewer)
        is_eviction_relevant = not obstacle.blames_cordon and not (
            preemption and preemption.refusal == "no-eviction-helps"
        )
        if NOT_RECLAIMABLE in no_reclaim and is_too_full(obstacle.because):
            obstacle = quota_facts.with_unreclaimable(dry_runs, pod, obstacle, viewer)
        elif no_reclaim not in obstacle.quote and is_eviction_relevant:
            cause = reclaim_cause(dry_runs, pod, no_reclaim, obstacle.because)
            obstacle = replace(obstacle, more=(*obstacle.more, cause))
        obstacle = with_own_reservation(dry_runs, pod, obstacle, viewer)
    obstacle = with_idle_devices(dry_runs, pod, obstacle)
    message = "" if attempt.gated_by else attempt.status.message
    if attempt.nominated and not viewer.sees_nodes:
        message = message.replace(f"node {attempt.nominated},", "a node,")
    nodes = survey.node_kinds()  # before any pod is hidden, which would outdate the verdicts
    if no_reclaim:
        obstacle = with_outranking_pods(dry_runs, pod, obstacle, viewer)
    if not (attempt.gated_by or attempt.victims):
        obstacle = with_terminating_pods(dry_runs, pod, obstacle, viewer)
    found = replace(waits(pod, obstacle), message=message, nodes=nodes, preemption=preemption)
    is_mixed = any(each.pod.spec.scheduler_name != pod.spec.scheduler_name for each in attempt.victims)
    return replace(found, limits=(_VICTIMS_MAY_RETURN,)) if is_mixed else found
