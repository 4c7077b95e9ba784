"""Summarizes the status of a custom resource that has no pods, such as a RayJob or a SparkApplication."""

from typing import Any, Final

from berth.api.json_objects import JsonObject
from berth.tools.explain.formatting import quoted

_STATES: Final = ("jobDeploymentStatus", "jobStatus", "state", "phase", "terminalState", "reason", "message")
_WITH_SELECTOR: Final = (
    "It has spec.clusterSelector, and KubeRay starts no such RayJob while it creates Volcano's PodGroups. "
    "Give it a rayClusterSpec, or submit the job with the command ray job submit."
)
_SUCCEEDED: Final = {"Complete", "Completed", "Succeeded", "COMPLETED"}  # conditions, and the states of Ray and Spark
WORKLOADS: Final = ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job")


def state_of(owner: JsonObject) -> str:
    """Summarize a custom resource's status in sentences. The object is untrusted, so any field may have any type."""
    spec = _mapping(owner.get("spec"))
    status = _mapping(owner.get("status"))
    fields = status | _mapping(status.get("applicationState"))  # Spark's
    facts = [f"{name} {quoted(fields[name])}" for name in _STATES if fields.get(name) and isinstance(fields[name], str)]
    facts += (f"the condition {quoted(each)}" for each in _true_conditions(status))
    sentences = [f"Its status has {', '.join(facts)}." if facts else "Its operator has written no state."]
    awaits_ray_cluster = owner["kind"] == "RayJob" and spec.get("clusterSelector") and not status.get("jobStatus")
    if spec.get("suspend"):
        sentences.insert(0, "It is suspended, so it creates no pods: spec.suspend is true.")
    elif awaits_ray_cluster:
        sentences.append(_WITH_SELECTOR)
    return " ".join(sentences)


def wants_pods(job: JsonObject) -> bool:
    """Return False if a job of any kind is suspended, has succeeded, or is being deleted."""
    spec = _mapping(job.get("spec"))
    is_suspended = spec.get("suspend") or _mapping(spec.get("runPolicy")).get("suspend")  # the second is Kubeflow's
    return not (is_suspended or job["metadata"].get("deletionTimestamp") or _SUCCEEDED & _states(job))


def has_failed(job: JsonObject) -> bool:
    """Return True if a job has ended as Failed. Spark's FAILED does not count, because it also follows a rejection."""
    return "Failed" in _states(job)


def _states(job: JsonObject) -> set[str]:
    status = _mapping(job.get("status"))
    states = status.get("jobDeploymentStatus"), _mapping(status.get("applicationState")).get("state")
    return {*_true_conditions(status), *map(str, states)}


def _true_conditions(status: JsonObject) -> list[str]:
    conditions = status.get("conditions")
    known = map(_mapping, conditions if isinstance(conditions, list) else ())
    return [str(each.get("type")) for each in known if each.get("status") == "True"]


def _mapping(value: Any) -> JsonObject:
    return value if isinstance(value, dict) else {}
