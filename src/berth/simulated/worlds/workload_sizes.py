"""Counts the pods that manifests would create, and refuses too many before a simulation creates the first.

The manifests are unvalidated. A count that is no integer is ignored here, because the simulated API server rejects it.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from berth.api.json_objects import JsonObject
from berth.simulated.controllers.daemon_set import selected_nodes
from berth.simulated.worlds.input_limits import LimitName
from berth.simulated.worlds.simulated_api_server import SimulatedApiServer, naming
from berth.simulated.worlds.snapshot import InputError, Snapshot, title_of
from berth.simulated.worlds.time_annotations import ARRIVES_AFTER, RUNS_FOR, time_annotations

_WITH_REPLICAS: Final = frozenset(("apps/v1", kind) for kind in ("Deployment", "ReplicaSet", "StatefulSet"))
_DAEMON_SET: Final = "apps/v1", "DaemonSet"
_JOB: Final = "batch/v1", "Job"


def check_pods(snapshot: Snapshot) -> None:
    """Raise `InputError` if the new workloads that arrive at the same time want too many pods."""
    by_arrival = Counter[str]()
    for workload in _workloads(snapshot):
        meta = workload["metadata"]
        if not (meta.get("uid") or meta.get("ownerReferences")):
            arrival = str(dict(time_annotations(workload)).get(ARRIVES_AFTER))
            by_arrival[arrival] += pods_at_once(workload)
            _check(snapshot, "pods", by_arrival[arrival], workload)


def check_daemon_pods(server: SimulatedApiServer, snapshot: Snapshot) -> None:
    """Raise `InputError` if the new DaemonSets of files want too many pods on the nodes of files."""
    of_files = [
        obj for obj in snapshot.objects if obj["kind"] in ("Node", "DaemonSet") and title_of(obj) in snapshot.places
    ]
    nodes = [obj for obj in of_files if (obj["apiVersion"], obj["kind"]) == ("v1", "Node")]
    new = [
        obj for obj in of_files if (obj["apiVersion"], obj["kind"]) == _DAEMON_SET and not obj["metadata"].get("uid")
    ]
    if len(new) * len(nodes) <= snapshot.limits.pods:
        return

    def checked(obj: JsonObject) -> JsonObject:
        with naming(obj, snapshot.places):
            return server.checked(obj)

    nodes = list(map(checked, nodes))
    total = 0
    for workload in map(checked, new):
        with naming(workload, snapshot.places):
            total += len(selected_nodes(workload, nodes))
        _check(snapshot, "pods", total, workload)


def check_completions(snapshot: Snapshot, *, all_jobs_end: bool) -> None:
    """Raise `InputError` if the Jobs would run too many pods. Only Jobs whose pods end get beyond their first pods."""
    total = 0
    for job in _workloads(snapshot):
        is_bounded = job["kind"] != "Job" or "activeDeadlineSeconds" in job["spec"] or _has_failed(job)
        if not is_bounded and (all_jobs_end or RUNS_FOR in dict(time_annotations(job))):
            total += max(0, _count(job["spec"], "completions", 0) - _count(job.get("status"), "succeeded", 0))
            _check(snapshot, "completions", total, job)


def pods_at_once(workload: JsonObject) -> int:
    """Return the number of pods that a workload wants at its start. A DaemonSet counts as one."""
    spec = workload["spec"]
    if workload["kind"] != "Job":
        return _count(spec, "replicas", 1)
    parallelism = _count(spec, "parallelism", 1)
    return min(parallelism, _count(spec, "completions", parallelism))


def _workloads(snapshot: Snapshot) -> Iterator[JsonObject]:
    """Yield the workloads of files that are not suspended. Of several with one name, the last updates the others."""
    kinds = {*_WITH_REPLICAS, _JOB}
    found = (obj for obj in snapshot.objects if (obj["apiVersion"], obj["kind"]) in kinds)
    latest = {(title_of(obj), obj["metadata"].get("name") or id(obj)): obj for obj in found}
    for (title, _), obj in latest.items():
        if title in snapshot.places and isinstance(spec := obj.get("spec"), dict) and spec.get("suspend") is not True:
            yield obj


def _has_failed(job: JsonObject) -> bool:
    match job.get("status"):
        case {"conditions": [*conditions]} if job["metadata"].get("uid"):
            return any(isinstance(each, dict) and each.get("type") == "Failed" for each in conditions)
    return False


def _count(part: object, field: str, default: int) -> int:
    value = part.get(field) if isinstance(part, dict) else None
    return max(0, value) if isinstance(value, int) else default


def _check(snapshot: Snapshot, name: LimitName, amount: int, workload: JsonObject) -> None:
    if excess := snapshot.limits.excess(name, amount):
        title = title_of(workload)
        raise InputError(f"{snapshot.places[title]}: with {title}, {excess}")
