"""Detects the Helm chart's admission policies that change a pod's `schedulerName` from the default to Berth.

Such a policy would undo the advice to use the default scheduler. The policy objects are not loaded, so they are
inferred from a namespace label, and from the annotations that they add to pods.
"""

from typing import Final, NamedTuple

from berth.api.pod import Pod
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.core.dry_runs import DryRunScheduler

NAMESPACE_LABEL: Final = "berth.dev/scheduler"
CLAIM_PODS_ANNOTATION: Final = "berth.dev/claim-pods"
SENT_TO_ANNOTATION: Final = "berth.dev/sent-to"
_OWN_POD_LABEL: Final = "berth.dev/own-pod"
_CRITICAL_CLASSES: Final = ("system-cluster-critical", "system-node-critical")


class SchedulerNamePolicy(NamedTuple):
    """An admission policy that sets `schedulerName` to *profile*, with a description and how to disable it."""

    profile: str
    clause: str
    undoing: str


def senders(cluster: ClusterView, pod: Pod) -> list[SchedulerNamePolicy]:
    """Return the admission policies that would replace the default scheduler name in this pod."""
    found = []
    if profile := pod.metadata.annotations.get(SENT_TO_ANNOTATION):
        clause = f"a queue names its namespace, so new pods that request devices or can preempt go to {profile}"
        found.append(SchedulerNamePolicy(profile, clause, "turn off quotas.protectNamespaces in Berth's chart"))
    if _is_exempt(pod):
        return found
    namespace = cluster.objects.get(NAMESPACE, pod.metadata.namespace)
    if namespace and (profile := namespace.metadata.labels.get(NAMESPACE_LABEL)):
        clause = f"the label {NAMESPACE_LABEL}={profile} of its namespace replaces {DEFAULT_SCHEDULER_NAME} in new pods"
        found.append(SchedulerNamePolicy(profile, clause, f"remove the label {NAMESPACE_LABEL} from its namespace"))
    if pod.spec.resource_claims and (profile := pod.metadata.annotations.get(CLAIM_PODS_ANNOTATION)):
        clause = f"the chart value claimPods.enabled sends new pods with a ResourceClaim to {profile}"
        found.append(SchedulerNamePolicy(profile, clause, "turn off claimPods.enabled in Berth's chart"))
    return [sender for sender in found if sender.profile != DEFAULT_SCHEDULER_NAME]


def is_sent(cluster: ClusterView, pod: Pod) -> bool:
    """Return True if the pod's `schedulerName` is one that an admission policy of the Helm chart would set for it."""
    return any(sender.profile == pod.spec.scheduler_name for sender in senders(cluster, pod))


def reachable_profiles(dry_runs: DryRunScheduler, pod: Pod) -> list[str]:
    """Return the known scheduler names that this pod could use without an admission policy overwriting them."""
    is_covered = bool(senders(dry_runs.cluster, pod))
    return [name for name in dry_runs.profiles if not (is_covered and name == DEFAULT_SCHEDULER_NAME)]


def _is_exempt(pod: Pod) -> bool:
    is_critical = pod.metadata.namespace == "kube-system" and pod.spec.priority_class_name in _CRITICAL_CLASSES
    return is_critical or pod.metadata.is_of_daemon_set or _OWN_POD_LABEL in pod.metadata.labels
