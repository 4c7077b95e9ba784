"""Detects when a pod is blocked only by terminating pods, or by the old pods of its own rollout."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import REPLICA_SET
from berth.core.dry_runs import DryRunResult, DryRunScheduler
from berth.tools.explain.facts.placed_pod_summary import PlacedPodSummary
from berth.tools.explain.formatting import Viewer, workload_of
from berth.tools.explain.nodes.filter_rejections import Obstacle

MOST_PODS_READ: Final = 20_000  # scheduling pauses during the scan

_MOST_HIDDEN: Final = 200  # for the same reason
_REVISION: Final = "deployment.kubernetes.io/revision"
_VERSIONS: Final = {"ReplicaSet": "pod-template-hash", "DaemonSet": "controller-revision-hash"}  # labels, by owner


def with_terminating_pods(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle, viewer: Viewer) -> Obstacle:
    """Reword the cause *obstacle* if the pod would fit without the terminating pods, or without its rollout's old pods.

    The check is skipped for a member of a pod group, for a pod that is too large for all nodes, and in a cluster with
    over 20,000 scheduled pods. Call this function within `DryRunScheduler.asking`.
    """
    cluster = dry_runs.cluster
    if obstacle.because.exceeds_nodes or cluster.group_of(pod):
        return obstacle
    if len(cluster.placed_pods()) > MOST_PODS_READ:
        return obstacle
    terminating = cluster.attached(PlacedPodSummary).terminating()
    if _fits_without(dry_runs, pod, terminating):
        more = "it fits once the terminating pods are gone"
        if len(terminating) == 1:
            more = f"it fits once {viewer.pod(terminating[0].pod, pod.metadata.namespace)} has finished terminating"
        advice = "wait, or find out why terminating pods do not end"
        return replace(obstacle, advice=advice, more=(more, *obstacle.more))
    if _fits_without(dry_runs, pod, _old_pods(cluster, pod)):
        clause = f"the rollout waits for its own old pods: {obstacle.clause}"
        advice = "let it take an old pod down first, with maxUnavailable"
        return replace(obstacle, clause=clause, advice=advice, blames="old-pods")
    return obstacle


def _fits_without(dry_runs: DryRunScheduler, pod: Pod, others: Sequence[PodInfo]) -> bool:
    hidden = _on_known_nodes(dry_runs.cluster, others)[:_MOST_HIDDEN]
    return bool(hidden and attempt_without(dry_runs, pod, hidden).node_name)


def attempt_without(dry_runs: DryRunScheduler, pod: Pod, others: Sequence[PodInfo]) -> DryRunResult:
    """Try the pod, without preemption, as if the *others* had left their nodes. They still count for quotas."""
    with dry_runs.suppose(without=_on_known_nodes(dry_runs.cluster, others)):
        return dry_runs.attempt(pod, preempt=False)


def _on_known_nodes(cluster: ClusterView, pods: Sequence[PodInfo]) -> list[PodInfo]:
    return [each for each in pods if cluster.node(each.pod.spec.node_name)]


def _old_pods(cluster: ClusterView, pod: Pod) -> list[PodInfo]:
    meta = pod.metadata
    label = next((_VERSIONS.get(each.kind, "") for each in meta.owner_references if each.controller), "")
    if label not in meta.labels:
        return []
    version = meta.labels[label]
    workload = workload_of(pod)
    in_namespace = (each.info for each in cluster.placed_pods() if each.info.pod.metadata.namespace == meta.namespace)
    others = (each for each in in_namespace if each.pod.metadata.labels.get(label, version) != version)
    return [each for each in others if workload_of(each.pod) == workload and _is_older(cluster, each.pod, pod)]


def _is_older(cluster: ClusterView, other: Pod, pod: Pod) -> bool:
    """Return True if *other* is of an older revision than *pod*. If a revision is unknown, compare creation times."""
    revisions = _revision(cluster, other), _revision(cluster, pod)
    if all(revisions):
        return revisions[0] < revisions[1]
    return (other.metadata.creation_timestamp or "") <= (pod.metadata.creation_timestamp or "")


def _revision(cluster: ClusterView, pod: Pod) -> int:
    name = next((each.name for each in pod.metadata.owner_references if each.controller), "")
    owner = cluster.objects.get(REPLICA_SET, name, pod.metadata.namespace)
    text = owner.metadata.annotations.get(_REVISION, "") if owner else ""
    return int(text) if text.isdecimal() else 0
