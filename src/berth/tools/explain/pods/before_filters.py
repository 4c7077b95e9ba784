"""Describes the causes that concern no single node: an unknown scheduler, a gate, a claim, or an error."""

from typing import Final

from berth.api.pod import Pod
from berth.core.cluster.cluster_view import ClusterView
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.core.dry_runs import DryRunResult, DryRunScheduler
from berth.core.framework.status import Status
from berth.tools.explain.document import (
    Because,
    Fact,
)
from berth.tools.explain.facts import claim_facts
from berth.tools.explain.facts.scheduler_name_policy import is_sent, reachable_profiles, senders
from berth.tools.explain.formatting import (
    Viewer,
    listed,
    quoted,
    workload_of,
)
from berth.tools.explain.messages.last_attempt import advice_on_plugin, last_message
from berth.tools.explain.messages.rare_rejections import NOT_OWNED, rare_rejection
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.reported_rejections import failed_binding, has_scheduler_error
from berth.tools.explain.nodes.terminating_pods import MOST_PODS_READ
from berth.tools.explain.nodes.timed_waits import with_reported_deferral
from berth.tools.explain.pods.unchecked_rules import of_scheduler_error

_CLAIM_PLUGINS: Final = ("VolumeRestrictions", "NodeVolumeLimits", "VolumeBinding", "VolumeZone", "DynamicResources")
GATES: Final = "SchedulingGates"


def without_profile(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Obstacle:
    name = pod.spec.scheduler_name
    if pod.spec.scheduling_gates:
        return of_scheduling_gates(pod)
    if last_message(pod):
        return with_reported_deferral(_of_unknown_rules(dry_runs, pod), last_message(pod), dry_runs.now_s)
    policies = senders(dry_runs.cluster, pod)
    causes = tuple(policy.clause for policy in policies)
    known = reachable_profiles(dry_runs, pod) or dict.fromkeys(policy.profile for policy in policies)
    way_out = f"set spec.schedulerName to {listed(known, 'or')}"
    if was_sent := is_sent(dry_runs.cluster, pod):
        way_out = listed([*(policy.undoing for policy in policies), "create the pod again without schedulerName"])
    if _may_run(dry_runs.cluster, name):
        clause = f'it is left to the scheduler "{name}", whose rules are not known here'
        advice = f"check that this scheduler runs, or {way_out}"
        return Obstacle(Because("other-scheduler", subject=name), clause, advice, more=causes)
    if namesake := _pod_named_like(dry_runs.cluster, name, viewer):
        clause = f'the scheduler "{name}" seems to run as {namesake.key}, but has tried no pod'
        advice = f"read the log of that pod, to see whether it leads and has this profile; or {way_out}"
        return Obstacle(Because("other-scheduler", subject=name), clause, advice, more=causes)
    clause = f'nobody schedules it: no scheduler here is called "{name}"'
    advice = f"start Berth with that profile, or {way_out}" if was_sent else f"{way_out}, or start that scheduler"
    return Obstacle(Because("no-scheduler", subject=name), clause, advice, more=causes)


def _of_unknown_rules(dry_runs: DryRunScheduler, pod: Pod) -> Obstacle:
    """Describe the last attempt of a scheduler without a profile. Only some outcomes mean that it found no node."""
    name = pod.spec.scheduler_name
    message = last_message(pod)
    if failure := failed_binding(message):
        return failure
    if has_scheduler_error(pod):
        return of_scheduler_error(dry_runs, pod)
    reasons = {each.reason for each in pod.status.conditions if each.type == "PodScheduled"}
    outcome = "has found no node for it" if reasons <= {"", "Unschedulable"} else "holds it back"
    clause = f'the scheduler "{name}" {outcome}, by rules that are not known here'
    advice = "name that scheduler's configuration with --config"
    return Obstacle(Because("other-scheduler", subject=name), clause, advice, more=(f"it reports {quoted(message)}",))


def _pod_named_like(cluster: ClusterView, scheduler_name: str, viewer: Viewer) -> Pod | None:
    """Return a bound pod whose workload has the scheduler's name. No API says which pod runs a scheduler."""
    names = (scheduler_name, f"{scheduler_name}-scheduler")
    pods = (each.info.pod for each in cluster.placed_pods())
    namesakes = (each for each in pods if each.metadata.name.startswith(scheduler_name) and workload_of(each) in names)
    return next((each for each in namesakes if viewer.sees_namespace(each.metadata.namespace)), None)


def _may_run(cluster: ClusterView, scheduler_name: str) -> bool:
    """Return True if a scheduler of this name may be running, because it has placed or rejected some pod.

    The result is always True for the default scheduler, and if the cluster has too many pods to scan.
    """
    placed = cluster.placed_pods()
    pending = cluster.unscheduled.values()
    if scheduler_name == DEFAULT_SCHEDULER_NAME or len(placed) + len(pending) > MOST_PODS_READ:
        return True
    return any(each.info.pod.spec.scheduler_name == scheduler_name for each in placed) or any(
        each.spec.scheduler_name == scheduler_name and last_message(each) for each in pending
    )


def of_gate(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult, viewer: Viewer) -> Obstacle:
    if pod.uid in dry_runs.cluster.preemptions.gated:
        return Obstacle(
            Because("preemption"), "other pods are being evicted for it", "wait until the victims have terminated"
        )
    if attempt.gated_by != GATES:
        return of_whole_pod(dry_runs, pod, attempt.status.by(attempt.gated_by), viewer)
    return of_scheduling_gates(pod)


def of_scheduling_gates(pod: Pod) -> Obstacle:
    names = listed(gate.name for gate in pod.spec.scheduling_gates)
    noun, pronoun = ("gate", "it") if len(pod.spec.scheduling_gates) == 1 else ("gates", "them")
    clause = f"it is held back on purpose by the {noun} {names}; whoever set {pronoun} must remove {pronoun}"
    return Obstacle(Because("gate", subject=names), clause, f"remove the {noun} {names}")


def of_whole_pod(dry_runs: DryRunScheduler, pod: Pod, status: Status, viewer: Viewer) -> Obstacle:
    """Describe the *status* with which a plugin rejects the pod for all nodes, for example because a PVC is missing."""
    claims = claim_facts.device_claims(dry_runs, pod)
    if "Volume" in status.plugin:
        claims = claim_facts.volume_claims(dry_runs, pod, viewer)
    if status.plugin in _CLAIM_PLUGINS and NOT_OWNED not in status.message:
        for fact, advice in claims:
            if advice:
                return Obstacle(Because("claim", subject=fact.name), f'its claim "{fact.name}" {fact.text}', advice)
    if not status.rejected:
        return of_attempt(dry_runs, status)
    if rare := rare_rejection(status.message, status.plugin):
        more = (f"the plugin {status.plugin} reports {quoted(status.message)}",)
        clause = rare.cause.format(nodes="all nodes")
        return Obstacle(Because("plugin", subject=status.plugin), clause, rare.advice, more=more)
    clause = f"the plugin {status.plugin or 'of PreFilter'} holds it back, whatever the node: {status.message}"
    return Obstacle(
        Because("plugin", subject=status.plugin),
        clause,
        advice_on_plugin(status.message, "remove this reason; more nodes do not help"),
        quote=status.message,
    )


def of_awaited_volume(dry_runs: DryRunScheduler, pod: Pod) -> Obstacle | None:
    awaited = claim_facts.awaited_volume(dry_runs.cluster, pod)
    if awaited is None:
        return None
    claim, advice = awaited
    return Obstacle(Because("claim", subject=claim.name), f'its claim "{claim.name}" {claim.text}', advice)


def claims_of_pod(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> tuple[Fact, ...]:
    claims = *claim_facts.volume_claims(dry_runs, pod, viewer), *claim_facts.device_claims(dry_runs, pod)
    return tuple(fact for fact, _ in claims)


def of_attempt(dry_runs: DryRunScheduler, status: Status) -> Obstacle:
    if not len(dry_runs.cluster.table):
        return Obstacle(Because("no-nodes"), "the cluster has no nodes", "add a node")
    rare = rare_rejection(status.message, status.plugin)
    usual = rare.advice if rare else "correct the object or plugin that it names"
    advice = claim_facts.advice_on_selector(status.message) or usual
    return Obstacle(Because("error"), f"its attempt fails: {status.message}", advice, quote=status.message)
