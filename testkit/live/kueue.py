"""Kueue's objects as JSON: those that users write, and the Workloads and pods as its manager leaves them."""

from collections.abc import Mapping
from typing import Any

from testkit.live.quotas import GPU, a_team_pod

from berth.api.json_objects import JsonObject, merge_patch

API_VERSION = "kueue.x-k8s.io/v1beta2"
QUEUE_LABEL = "kueue.x-k8s.io/queue-name"
FLAVOR = "any"
KUEUE_PROFILE = {"plugins": {"multiPoint": {"enabled": [{"name": "KueueGangs"}]}}}


def a_flavor() -> JsonObject:
    return _object("ResourceFlavor", {"name": FLAVOR}, {})


def a_cluster_queue(name: str, gpus: int, *, borrows: int | None = None, **spec: Any) -> JsonObject:
    """A queue for all namespaces, with a quota only for GPUs."""
    quota = {"name": GPU, "nominalQuota": str(gpus), **({} if borrows is None else {"borrowingLimit": str(borrows)})}
    group = {"coveredResources": [GPU], "flavors": [{"name": FLAVOR, "resources": [quota]}]}
    return _object("ClusterQueue", {"name": name}, {"namespaceSelector": {}, "resourceGroups": [group], **spec})


def a_local_queue(name: str, cluster_queue: str, namespace: str = "default", **spec: Any) -> JsonObject:
    return _object("LocalQueue", {"name": name, "namespace": namespace}, {"clusterQueue": cluster_queue, **spec})


def a_queued_job(name: str, queue: str, pods: int = 1, namespace: str = "default", **spec: Any) -> JsonObject:
    """A Job whose pods need one GPU each."""
    template = {"spec": a_team_pod(namespace, name, restartPolicy="Never")["spec"]}
    metadata = {"name": name, "namespace": namespace, "labels": {QUEUE_LABEL: queue}}
    spec = {"parallelism": pods, "completions": pods, "suspend": True, "template": template, **spec}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}


def in_queue(pod: JsonObject, queue: str, group: str = "", size: int = 1) -> JsonObject:
    """The pod with the label of a queue, and as one of *size* pods of Kueue's pod *group* if that is given."""
    pod = merge_patch(pod, {"metadata": {"labels": {QUEUE_LABEL: queue}}})
    labels = {"kueue.x-k8s.io/pod-group-name": group}
    annotations = {"kueue.x-k8s.io/pod-group-total-count": str(size)}
    return merge_patch(pod, {"metadata": {"labels": labels, "annotations": annotations}}) if group else pod


def a_kueue_workload(name: str, pod_sets: Mapping[str, int], queue: str = "main", **status: Any) -> JsonObject:
    sets = [{"name": each, "count": count, "template": {"metadata": {}}} for each, count in pod_sets.items()]
    spec = {"active": True, "priority": 0, "queueName": queue, "podSets": sets}
    return _object("Workload", {"name": name, "namespace": "default"}, spec) | {"status": status}


def admission(counts: Mapping[str, int]) -> JsonObject:
    """The status of a Workload that is admitted with these numbers of pods."""
    assignments = [{"name": name, "count": count} for name, count in counts.items()]
    conditions = [a_condition("QuotaReserved", "True"), a_condition("Admitted", "True")]
    return {"admission": {"clusterQueue": "team", "podSetAssignments": assignments}, "conditions": conditions}


def a_condition(name: str, status: str, message: str = "", reason: str = "") -> JsonObject:
    return {"type": name, "status": status, "reason": reason or name, "message": message}


def admitted_pod(pod: JsonObject, workload: str, pod_set: str = "main") -> JsonObject:
    marks = {"labels": {"kueue.x-k8s.io/podset": pod_set}, "annotations": {"kueue.x-k8s.io/workload": workload}}
    return merge_patch(pod, {"metadata": marks})


def _object(kind: str, metadata: JsonObject, spec: JsonObject) -> JsonObject:
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}
