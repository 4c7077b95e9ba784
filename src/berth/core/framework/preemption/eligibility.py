"""The reasons why a pod or a group must not preempt yet, or not at all.

Source: k8s pkg/scheduler/framework/plugins/defaultpreemption/default_preemption.go, ``PodEligibleToPreemptOthers``.
"""

from collections.abc import Collection
from typing import Final

from berth.api.meta import Condition
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import PreemptionPolicy, Preemptor
from berth.core.framework.preemption.victim_units import evictable

DISRUPTION_TARGET: Final = "DisruptionTarget"
PREEMPTION_BY_SCHEDULER: Final = "PreemptionByScheduler"

NEVER: Final = "Never"
DISABLED: Final = "not eligible, because the configuration turns preemption off."
FUTILE: Final = (
    "not eligible for now, because another scheduler has twice taken the resources of the evicted pods, "
    "which Berth could not reserve; see berth doctor."
)
PAUSED: Final = "not eligible for now, because it has evicted pods three times or more without starting."
# The victims may belong to other tenants, so this message does not quote the API server, which names them.
UNDELETABLE: Final = "not eligible for now, because the API server refuses to delete the victims; see Berth's log."
LATE_REPORT: Final = "not eligible for now, because it has just evicted pods, and the report of a node may be outdated."


def why_forbidden(cluster: Cluster, pods: Collection[PodInfo], policies: Collection[str | None]) -> str:
    """Return the reason if a `preemptionPolicy` or the configuration forbids a pod or a group to preempt."""
    if NEVER in policies:
        return "not eligible due to preemptionPolicy=Never."
    return "" if all(cluster.preemptions.is_enabled_for(pod.pod) for pod in pods) else DISABLED


def why_stopped(cluster: Cluster, pods: Collection[PodInfo], now_s: float) -> str:
    """Return a message if *pods* may not preempt because their earlier preemptions did not help, or else ""."""
    backoff = cluster.preemption_backoff
    if any(backoff.is_futile(pod.pod, now_s) for pod in pods):
        return FUTILE
    return PAUSED if any(backoff.is_paused(pod.uid) for pod in pods) else ""


def block_if_undeletable(cluster: Cluster, preemptors: Collection[PodInfo], victims: Collection[PodInfo]) -> bool:
    """Register *preemptors* for a retry if the API server refuses to delete one of *victims*, and then return True.

    A dry run registers nothing.
    """
    if cluster.preemptions.undeletable.isdisjoint(victim.uid for victim in victims):
        return False
    if not cluster.is_dry_run:
        cluster.preemptions.block(preemptors)
    return True


def is_blocked(cluster: Cluster, preemptors: Collection[PodInfo]) -> bool:
    """Return True if *preemptors* have chosen a victim that the API server refuses to delete."""
    return any(preemptor.uid in cluster.preemptions.blocked for preemptor in preemptors)


def terminating_victims(cluster: ClusterView, node_name: str, preemptor: Preemptor) -> tuple[PodInfo, ...]:
    """Return the preempted pods on a node that *preemptor* must wait for before it evicts others."""
    return evictable(cluster, preemptor, preempted_on(cluster, node_name))


def preempted_on(cluster: ClusterView, node_name: str) -> list[PodInfo]:
    """Return the preempted pods that are terminating on a node, except those considered stuck."""
    row = cluster.table.row_of(node_name)
    there = () if row is None else cluster.table.pods(row).values()
    return [pod for pod in there if _is_preempted(pod.pod) and pod.uid not in cluster.preemptions.stuck]


def needs_devices_of_victims(cluster: Cluster, pod: PodInfo) -> bool:
    """Return whether *pod* requests DRA devices, and preemption can free such devices for it."""
    if not cluster.evictions_free_devices(pod.pod):
        return False
    return bool(pod.pod.spec.resource_claims or cluster.device_classes.backed(pod.asked))


def awaits_devices(cluster: Cluster, pod: PodInfo, node_names: Collection[str]) -> bool:
    """Return whether *pod* must wait for the claims of deleted victims to be deallocated on the nominated nodes.

    A controller releases a claim a moment after its last pod. Meanwhile the preemptor must not evict further pods.
    """
    if not (node_names and needs_devices_of_victims(cluster, pod)):
        return False
    return not cluster.device_claims.nodes_of_abandoned(cluster.placed).isdisjoint(node_names)


def awaits_reports(cluster: Cluster, pods: Collection[PodInfo]) -> bool:
    """Return whether any of *pods* preempted so recently that per-node objects that plugins read may be stale."""
    return any(pod.uid in cluster.preemption_backoff.awaiting_reports for pod in pods)


def obstacle_text(cluster: Cluster, policy: PreemptionPolicy, preemptor: Preemptor) -> str:
    """Return the policy's explanation of why preemption failed, or "".

    If there is one, and this is not a dry run, also register the preemptor for a retry when the obstacle ends.
    """
    obstacle = policy.explain_failure(preemptor)
    if obstacle.text and not cluster.is_dry_run:
        cluster.preemptions.unserved.update(member.uid for member in preemptor.members)
        cluster.preemptions.retry_at_s = min(cluster.preemptions.retry_at_s, obstacle.until_s)
    return obstacle.text


def _is_preempted(pod: Pod) -> bool:
    """Return whether *pod* is terminating because a scheduler preempted it."""
    return pod.metadata.deletion_timestamp is not None and preemption_condition(pod) is not None


def new_preemption_condition(victim: Pod, scheduler_name: str, cause: str) -> Condition:
    """Build the DisruptionTarget condition that marks *victim* as preempted."""
    return Condition(
        type=DISRUPTION_TARGET,
        status="True",
        reason=PREEMPTION_BY_SCHEDULER,
        message=f"{scheduler_name}: {cause}",
        observed_generation=victim.metadata.generation,
    )


def preemption_condition(pod: Pod) -> Condition | None:
    """Return the condition that a scheduler gives a victim before it deletes it."""
    targets = (condition for condition in pod.status.conditions if condition.type == DISRUPTION_TARGET)
    first = next(targets, None)
    return first if first and (first.status, first.reason) == ("True", PREEMPTION_BY_SCHEDULER) else None
