"""``--history``: replays exported pods and Jobs, by turning their timestamps into arrival and run time annotations.

The replay starts at the creation of the oldest finished pod or Job. If that was at 08:00, a pod that was created at
09:00 and ran from 09:30 to 11:30 arrives after 1 hour, and runs for 2 hours. A finished Job is itself replayed only if
the export has none of its pods.
"""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, parse_time, replaced, rfc3339_at, section, without
from berth.simulated.controllers.pods import belongs_to_node, phase
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.simulated_api_server import ROLLED_OUT
from berth.simulated.worlds.snapshot import InputError, Snapshot, title_of
from berth.simulated.worlds.time_annotations import ARRIVES_AFTER, RUNS_FOR
from berth.tools.explain.formatting import listed
from berth.tools.simulate.history_dependencies import HistoryDependencies
from berth.tools.simulate.history_gangs import HistoryGangs, pod_group_for
from berth.tools.simulate.table_jobs import is_from_table

_COPIED_METADATA: Final = ("name", "namespace", "labels", "annotations")
_PHASES: Final = ("Pending", "Running", "Succeeded", "Failed", "Unknown")
_UID_LABELS: Final = ("controller-uid", "batch.kubernetes.io/controller-uid")


def as_history(snapshot: Snapshot, *, groups_for_owners: bool = False) -> Snapshot:
    """Return a snapshot in which the exported pods and Jobs are new manifests that replay their recorded history.

    Annotations give each one its original arrival time and run time. *groups_for_owners* says that the simulation
    itself creates the PodGroups of Jobs with Volcano's min-member annotation. Raises `InputError` if the snapshot has
    no finished pod or Job, except that a CSV file of jobs is returned unchanged.
    """
    created_s, runs_s, owners, unknown = _past_times(snapshot)
    if any(map(is_from_table, snapshot.objects)):
        if runs_s:
            raise InputError("--history: want exported pods or a table of jobs, got both; a table needs no --history")
        return snapshot
    if not runs_s:
        raise InputError(
            "--history: want finished pods or Jobs, as from kubectl get -o yaml, but the sources have none. "
            "If the cluster has deleted them, give a CSV file with the columns arrival, run time, cpu and memory"
        )
    start_s = min(created_s[uid] for uid in runs_s)
    arrivals_s = {uid: at_s - start_s for uid, at_s in created_s.items() if at_s >= start_s}
    sources = [*snapshot.objects, *_missing_pod_groups(snapshot, owners)]
    dependencies = HistoryDependencies(sources, groups_for_owners=groups_for_owners)
    gangs = HistoryGangs(sources)
    objects = []
    for obj in sources:
        uid = obj["metadata"].get("uid")
        with _reading(obj, snapshot):
            if uid in arrivals_s:
                objects.append(dependencies.drop_missing(_manifest(obj, arrivals_s[uid], runs_s.get(uid)), obj))
            else:
                is_job_with_exported_pods = uid and _is_job(obj) and uid in owners
                if not is_job_with_exported_pods:
                    objects += _reset_for_replay(obj, arrivals_s)
            if obj["kind"] == "Pod":
                gangs.count(objects[-1])
    objects = [gangs.with_reachable_minimum(dependencies.reset_group_status(obj)) for obj in objects]
    notes = [f"The history begins at {rfc3339_at(start_s)}."]
    notes += [f"--history left out what has no start or no end: {listed(unknown)}."] if unknown else []
    notes += dependencies.notes()
    notes += gangs.notes()
    return replace(
        snapshot, objects=[*dependencies.added(), *objects], notes=(*snapshot.notes, *notes), begins_s=start_s
    )


def _missing_pod_groups(snapshot: Snapshot, owner_uids: set[str | None]) -> Iterator[JsonObject]:
    """Yield the PodGroups that Jobs ask for with a gang annotation, but that the export lacks.

    Only Jobs whose UID is in *owner_uids* count. These are the Jobs whose pods were exported.
    """
    exported = {obj["metadata"].get("name") for obj in snapshot.objects if obj["kind"] == "PodGroup"}
    for job in filter(_is_job, snapshot.objects):
        with _reading(job, snapshot):
            group = pod_group_for(job) if job["metadata"].get("uid", "") in owner_uids else None
        if group and group["metadata"]["name"] not in exported:
            yield group


def past_schedulers(snapshot: Snapshot) -> set[str]:
    """Return the `schedulerName` values of the exported bound pods, and of the exported Jobs with a succeeded pod."""
    exported = [each for each in snapshot.objects if each["metadata"].get("uid")]
    specs = [each["spec"] for each in exported if each["kind"] == "Pod" and section(each, "spec").get("nodeName")]
    jobs = (each for each in exported if _is_job(each) and section(each, "status").get("succeeded"))
    specs += (section(section(section(each, "spec"), "template"), "spec") for each in jobs)
    return {str(name) for each in specs if (name := each.get("schedulerName"))}


def _past_times(snapshot: Snapshot) -> tuple[dict[str, float], dict[str, float], set[str | None], list[str]]:
    """Return creation times by UID, run times by UID, the pods' controller UIDs, and the objects that lack times."""
    exported = [each for each in snapshot.objects if each["metadata"].get("uid")]
    owners = set()
    created_s = {}
    runs_s = {}
    unknown = []
    for obj in sorted(exported, key=lambda each: each["kind"] != "Pod"):
        uid = obj["metadata"]["uid"]
        with _reading(obj, snapshot):
            _check_kind(obj)
            if obj["kind"] == "Pod" and not belongs_to_node(obj):
                owners.add((controller_of(obj) or {}).get("uid"))
                times = _pod_times(obj)
            elif _is_job(obj) and uid not in owners:
                if (times := _job_times(obj)) is None:
                    continue
            else:
                continue
            if times is not None and not all(times):
                unknown.append(title_of(obj))
                continue
            created_s[uid] = _seconds(obj["metadata"].get("creationTimestamp"))
            if times is not None:
                runs_s[uid] = max(_seconds(times[1]) - _seconds(times[0]), 0) / _waves(obj)
    return created_s, runs_s, owners, unknown


@contextmanager
def _reading(obj: JsonObject, snapshot: Snapshot) -> Iterator[None]:
    """Re-raise errors from reading the unvalidated *obj* as an `InputError` that names the object and its file."""
    try:
        yield
    except (ValueError, TypeError, AttributeError, KeyError) as error:
        rule = str(error) if isinstance(error, ValueError) else f"want it as kubectl exports it, got {error!r}"
        parts = snapshot.places.get(title_of(obj)), title_of(obj), rule
        raise InputError(": ".join(filter(None, parts))) from error


def _check_kind(obj: JsonObject) -> None:
    """Raise `ValueError` for a pod with a wrong kind or apiVersion, which the replay would silently omit."""
    spec = obj.get("spec")
    has_containers = isinstance(spec, dict) and "containers" in spec
    looks_like_pod = has_containers and "." not in obj["apiVersion"]
    if looks_like_pod and (obj["apiVersion"], obj["kind"]) != ("v1", "Pod"):
        raise ValueError(f"want the kind Pod of v1 for containers, got {obj['kind']!r} of {obj['apiVersion']!r}")


def _is_job(obj: JsonObject) -> bool:
    return (obj["apiVersion"], obj["kind"]) == ("batch/v1", "Job")


def _seconds(timestamp: object) -> float:
    try:
        return parse_time(str(timestamp)).timestamp()
    except ValueError:
        raise ValueError(f"want a timestamp such as 2026-01-01T08:00:00Z, got {timestamp!r:.80}") from None


def _pod_times(pod: JsonObject) -> tuple[object, object] | None:
    """Return a pod's start and end timestamps, either of which may be None. Return None if it has not finished."""
    if phase(pod) not in _PHASES:
        raise ValueError(f"status.phase: want one of {', '.join(_PHASES)}, got {phase(pod)!r:.80}")
    if phase(pod) not in ("Succeeded", "Failed"):
        return None
    status = pod["status"]
    containers = (*items(status, "initContainerStatuses"), *items(status, "containerStatuses"))
    ends = (section(section(each, "state"), "terminated").get("finishedAt") for each in containers)
    return status.get("startTime"), max(filter(None, ends), key=_seconds, default=None)


def _job_times(job: JsonObject) -> tuple[object, object] | None:
    status = section(job, "status")
    for each in items(status, "conditions"):
        if each.get("type") in ("Complete", "Failed") and each.get("status") == "True":
            return status.get("startTime"), status.get("completionTime") or each.get("lastTransitionTime")
    return (status.get("startTime"), status["completionTime"]) if status.get("completionTime") else None


def _waves(obj: JsonObject) -> int:
    """Return how many successive batches of pods a Job needs: 3 for 10 completions with a parallelism of 4."""
    spec = obj["spec"]
    return math.ceil((spec.get("completions") or 1) / (spec.get("parallelism") or 1))


def _manifest(obj: JsonObject, arrives_after_s: float, runs_for_s: float | None) -> JsonObject:
    times = {ARRIVES_AFTER: f"{arrives_after_s:.3f}s"}
    if runs_for_s is not None:
        times[RUNS_FOR] = f"{runs_for_s:.3f}s"
    meta = {name: obj["metadata"][name] for name in _COPIED_METADATA if name in obj["metadata"]}
    meta["annotations"] = section(meta, "annotations") | times
    spec = without(obj["spec"], "nodeName", "ephemeralContainers", "selector", "manualSelector")
    owner = controller_of(obj)
    if obj["kind"] == "Job":
        labels = without(section(section(spec["template"], "metadata"), "labels"), *_UID_LABELS)
        spec = replaced(spec, ("template", "metadata", "labels"), labels)
    elif owner:
        # The simulation deletes an apps/v1 workload when the run time of one of its pods ends.
        would_delete_owner = runs_for_s is not None and owner["kind"] in ROLLED_OUT
        if not would_delete_owner:
            meta["ownerReferences"] = [owner]
    return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": meta, "spec": spec}


def _reset_for_replay(obj: JsonObject, arrivals_s: dict[str, float]) -> Iterator[JsonObject]:
    """Yield the exported object *obj* in the state that it needs at the start of a ``--history`` replay.

    The keys of *arrivals_s* are the UIDs of the replayed pods and Jobs. A ResourceClaim is omitted if a replayed pod
    generates it, and deallocated if only replayed pods use it. A terminating namespace becomes active, so that its pods
    can be created. Other objects are unchanged.
    """
    if obj["kind"] == "Namespace" and "deletionTimestamp" in obj["metadata"]:
        yield {**obj, "metadata": without(obj["metadata"], "deletionTimestamp"), "status": {"phase": "Active"}}
    elif obj["kind"] != "ResourceClaim":
        yield obj
    elif (controller_of(obj) or {}).get("uid") not in arrivals_s:
        consumers = items(section(obj, "status"), "reservedFor")
        yield {**obj, "status": {}} if consumers and all(each.get("uid") in arrivals_s for each in consumers) else obj
