"""Decides whether a pod's controller is known to replace the pod after an eviction, instead of failing.

For example, a Job with `backoffLimit: 6` has 5 failures. It survives one more eviction, but not two, unless its
`podFailurePolicy` ignores evictions.

Source: k8s pkg/controller/job/pod_failure_policy.go.
"""

import math
from typing import Final

from berth.api.pod import Pod
from berth.api.workloads import Job, PodFailureRule
from berth.core.cluster.jobs.group_kinds import owner_of
from berth.core.cluster.stores.objects import Objects

FAILURE_COUNT_ANNOTATION: Final = "batch.kubernetes.io/job-index-failure-count"


def survivable_evictions(objects: Objects, pod: Pod) -> float:
    """Return how many evictions of pods like *pod* its controller is known to survive, which may be infinity.

    Only ReplicaSets and Jobs are known. The result is 0 for any other controller, and for a Job that is not cached.
    """
    owner = owner_of(objects, pod.metadata)
    if isinstance(owner, Job):
        return _of_job(owner, pod)
    references = (each for each in pod.metadata.owner_references if each.controller)
    is_of_replica_set = any((each.api_version, each.kind) == ("apps/v1", "ReplicaSet") for each in references)
    return math.inf if is_of_replica_set and not (owner and owner.metadata.deletion_timestamp) else 0


def _of_job(job: Job, pod: Pod) -> float:
    spec = job.spec
    if not job.replaces_pods or spec.active_deadline_seconds is not None:  # a restart may miss the deadline
        return 0
    # The first rule that matches decides. Nobody knows the exit code with which the pod will answer SIGTERM.
    actions = set()
    for rule in spec.pod_failure_policy.rules if spec.pod_failure_policy else ():
        actions.add(rule.action)
        if _matches_every_eviction(rule):
            break
    else:
        actions.add("Count")
    if actions == {"Ignore"}:
        return math.inf
    return _failures_left(job, pod) if actions <= {"Ignore", "Count"} else 0


def _matches_every_eviction(rule: PodFailureRule) -> bool:
    return any((each.type, each.status) == ("DisruptionTarget", "True") for each in rule.on_pod_conditions)


def _failures_left(job: Job, pod: Pod) -> int:
    per_index = job.spec.backoff_limit_per_index
    failures = pod.metadata.annotations.get(FAILURE_COUNT_ANNOTATION, "0")
    if per_index is not None and not (failures.isdecimal() and int(failures) < per_index):
        return 0
    return max(0, (job.spec.backoff_limit or 0) - job.status.failed)
