"""Completes an export for `berth size`, with the replicas not yet created and the objects that pods refer to.

For example, a StatefulSet has 3 replicas, but its first pod is pending, so the other two do not exist. It is then
simulated as a new workload, with the injected sidecars of its existing pod.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from berth.api.json_objects import JsonObject, items, replaced, section, without, without_nulls
from berth.simulated.controllers.pods import is_active
from berth.simulated.controllers.state import Id, controller_of
from berth.simulated.controllers.volumes import class_name_of
from berth.simulated.worlds.workloads import has_template
from berth.tools.explain.formatting import listed
from berth.tools.remedies.commands import without_job_uid
from berth.tools.remedies.edits import CONTAINER_LISTS, pod_spec
from berth.tools.remedies.templates import with_injected_containers

_CLAIM: Final = "PersistentVolumeClaim"
_WORKLOADS: Final = ("Deployment", "ReplicaSet", "StatefulSet", "Job")
_CLASSES: Final = {"priorityClassName": "PriorityClass", "runtimeClassName": "RuntimeClass"}


def with_wanted_pods(objects: Sequence[JsonObject]) -> tuple[list[JsonObject], list[str]]:
    """Make each exported workload that has too few pods recreate all of them from its template.

    The workload's exported pods and ReplicaSets are dropped. Returns the resulting objects, and notes for the user.
    """
    owners = {
        uid: without_nulls(each) for each in objects if (uid := each["metadata"].get("uid")) and is_of(each, _WORKLOADS)
    }

    def top_of(obj: JsonObject) -> str:
        for kind in ("Pod", "ReplicaSet"):
            if obj["kind"] == kind:
                obj = owners.get((controller_of(obj) or {}).get("uid", ""), obj)
        return str(obj["metadata"].get("uid", ""))

    pods = defaultdict[str, list[JsonObject]](list)
    for each in objects:
        if each["kind"] == "Pod" and is_active(each):
            pods[top_of(each)].append({"spec": {}, **without_nulls(each)})
    incomplete = {
        uid: owner for uid, owner in owners.items() if top_of(owner) == uid and len(pods[uid]) < _wanted(owner)
    }
    recreated = {uid: _as_new_workload(each, pods[uid]) for uid, each in incomplete.items() if has_template(each)}
    remaining = (each for each in objects if top_of(each) not in recreated or each["metadata"].get("uid") in recreated)
    notes = []
    for has_one, effect in ((True, "All are counted"), (False, "The others are not counted, for lack of a template")):
        if names := [
            f"{each['metadata']['name']} ({len(pods[uid])} of {_wanted(each)})"
            for uid, each in incomplete.items()
            if (uid in recreated) == has_one
        ]:
            notes.append(f"The sources have only some pods of {listed(names)}. {effect}.")
    return [recreated.get(each["metadata"].get("uid"), each) for each in remaining], notes


def is_of(obj: JsonObject, kinds: Sequence[str]) -> bool:
    """Tell whether an object has one of these built-in *kinds*. The fields of a custom kind may have any type."""
    return obj["kind"] in kinds and obj["apiVersion"] in ("v1", "apps/v1", "batch/v1")


def _wanted(workload: JsonObject) -> int:
    spec = section(workload, "spec")
    if "deletionTimestamp" in workload["metadata"]:
        return 0
    if workload["kind"] != "Job":
        return int(spec.get("replicas", int(has_template(workload))))
    status = section(workload, "status")
    has_ended = any(
        each.get("type") != "Suspended" and each.get("status") == "True" for each in items(status, "conditions")
    )
    succeeded = status.get("succeeded", 0)
    creates_no_more_pods = has_ended or spec.get("suspend") or (succeeded and spec.get("completions") is None)
    if creates_no_more_pods:
        return 0
    parallelism = spec.get("parallelism", 1)
    return int(min(parallelism, spec.get("completions", parallelism + succeeded) - succeeded))


def _as_new_workload(workload: JsonObject, pods: Sequence[JsonObject]) -> JsonObject:
    meta = {name: value for name, value in workload["metadata"].items() if name in ("name", "namespace", "labels")}
    new = {**without(workload, "status"), "metadata": meta, "spec": without(workload["spec"], "paused")}
    if workload["kind"] == "Job":
        counts = dict.fromkeys(("parallelism", "completions"), _wanted(workload))
        new = without_job_uid({**new, "spec": new["spec"] | counts})
    for pod in pods[-1:]:
        new = with_injected_containers(new, pod)
        for field in (each for each in CONTAINER_LISTS if each in pod_spec(new)):
            admitted = {each.get("name"): section(each, "resources") for each in items(pod["spec"], field)}
            containers = [
                container | {"resources": container.get("resources") or admitted.get(container.get("name"), {})}
                for container in pod_spec(new)[field]
            ]
            new = replaced(new, ("spec", "template", "spec", field), containers)  # a LimitRange may have set them
    return new


def missing_objects(objects: Sequence[JsonObject]) -> list[Id]:
    """Return the claims and classes that pods, templates or claims name, and that are not among the objects."""
    known = {
        Id(
            obj["kind"],
            obj["metadata"].get("namespace", "") if obj["kind"] == _CLAIM else "",
            obj["metadata"].get("name", ""),
        )
        for obj in objects
    }
    pods = (section(each, "spec") for each in objects if each["kind"] == "Pod" and each["metadata"].get("uid"))
    known.update(Id("PriorityClass", "", each.get("priorityClassName", "")) for each in pods)  # a pod shows its value
    named = (
        key for each in objects if is_of(each, ("Pod", _CLAIM, "DaemonSet", *_WORKLOADS)) for key in _named_by(each)
    )
    return [key for key in dict.fromkeys(named) if key.name and key not in known and not _is_built_in(key)]


def _is_built_in(key: Id) -> bool:
    return key.kind == "PriorityClass" and key.name.startswith("system-")


def _named_by(obj: JsonObject) -> Iterator[Id]:
    has_pods = obj["kind"] == "Pod" or (has_template(obj) and not obj["metadata"].get("uid"))
    spec = pod_spec(obj) if has_pods else {}
    templates = items(section(obj, "spec"), "volumeClaimTemplates")
    own = {section(each, "metadata").get("name") for each in templates}
    claims = [obj] if obj["kind"] == _CLAIM else [*templates]
    for volume in (each for each in items(spec, "volumes") if each.get("name") not in own):
        claims.append(section(section(volume, "ephemeral"), "volumeClaimTemplate"))
        name = section(volume, "persistentVolumeClaim").get("claimName", "")
        yield Id(_CLAIM, obj["metadata"].get("namespace", ""), name)
    yield from (Id("StorageClass", "", class_name_of(each)) for each in claims if each)
    yield from (Id(kind, "", spec.get(field) or "") for field, kind in _CLASSES.items())
