"""The shell commands that make changes with kubectl.

Patches name only the changed fields, because a source may lack the others. All texts from a cluster are quoted.
"""

import json
import shlex
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from berth.api.json_objects import JsonObject, items, replaced, section, without
from berth.controllers.state import controller_of
from berth.plugins.node_unschedulable import CORDON
from berth.repairs.changes import Change, changed_pod
from berth.repairs.edits import CONTAINER_LISTS, as_written, pod_spec, with_spec
from berth.worlds.world_server import key_in_store

Lookup = Callable[[str, str, str], JsonObject | None]  # by kind, namespace and name
_Pair = tuple[JsonObject, JsonObject]  # an object before and after

_MUTABLE: Final = ("tolerations", "schedulingGates")
_JOB_LABELS: Final = ("controller-uid", "batch.kubernetes.io/controller-uid")
_OWNERS: Final = {"Pod": ("ReplicaSet", "StatefulSet", "DaemonSet", "Job"), "ReplicaSet": ("Deployment",)}
_REPLACE: Final = "kubectl replace --force -f -  # deletes first; keep a copy, in case the new object is refused"
_NEW_NODE: Final = "# add a real node with these properties; the next lines are for test clusters without kubelets"


def commands_for(members: Sequence[JsonObject], changes: Sequence[Change], get: Lookup) -> list[str]:
    """The cluster is changed first, and the waiting *members* last."""
    created = [obj for change in changes for obj in change.created]
    lines = [_NEW_NODE] if any(each["kind"] == "Node" for each in created) else []
    lines += [f"printf %s {shlex.quote(_json(each))} | kubectl create -f -" for each in created]
    edited: dict[str, _Pair] = {}
    for obj, edit in (each for change in changes for each in change.edits):
        stored = get(obj["kind"], *key_in_store(obj)) or next((it for it in created if _named(it) == _named(obj)), obj)
        old, new = edited.get(_named(obj), (stored, stored))
        edited[_named(obj)] = old, edit(new)
    immutable = []
    for old, new in edited.values():
        if old["kind"] == "Node":
            lines += _of_node(old, new)
        elif old["kind"] == "Pod":
            lines.append(f"kubectl patch {_named(old)} --subresource resize {_patch(old, new)}")
        elif old["kind"] != "ResourceClaim" or not controller_of(old):
            immutable.append((old, new))
    return [*lines, *_of_members(members, changes, get, immutable)]


def _of_node(old: JsonObject, new: JsonObject) -> Iterator[str]:
    name, spec = old["metadata"]["name"], section(new, "spec")
    if section(old, "spec").get("unschedulable") and not spec.get("unschedulable"):
        yield f"kubectl uncordon {_operands(name)}"
    for taint in items(section(old, "spec"), "taints"):
        if taint not in items(spec, "taints") and taint["key"] != CORDON.key:
            yield "kubectl taint node " + _operands(name, f"{taint['key']}:{taint['effect']}-")
    before, after = section(old["metadata"], "labels"), section(new["metadata"], "labels")
    for key in before | after:
        if before.get(key) != after.get(key):
            label = f"{key}={after[key]}" if key in after else f"{key}-"
            yield f"kubectl label --overwrite node {_operands(name, label)}"


def _operands(*words: str) -> str:
    """A file may have a name that looks like a flag."""
    return "-- " * any(each.startswith("-") for each in words) + shlex.join(words)


def _of_members(members: Sequence[JsonObject], changes: Sequence[Change], get: Lookup, anew: list[_Pair]) -> list[str]:
    """A pod is patched if the API allows it. Otherwise its workload is changed, or it is created *anew*."""
    lines, deleted = list[str](), list[JsonObject]()
    restarts = any(old["kind"] == "ResourceClaimTemplate" for old, _ in anew)
    for old in members:
        new, owner = changed_pod(old, changes), controller_of(old)
        if not restarts and without(old["spec"], *_MUTABLE) == without(new["spec"], *_MUTABLE):
            lines += [f"kubectl patch {_named(old)} {_patch(old, new)}"] if old != new else []
        elif owner is None:
            anew.append((old, as_written(new)))
        elif old == new and owner["kind"] != "Job":  # a Job counts a deleted pod as failed
            deleted.append(old)
        elif (workload := _changed_workload(old, changes, get)) is None:
            maker = _json(f"{owner['kind']} {owner['name']}")
            patch = f"change {maker} so that it makes its pods with this patch: {_operations(old, new)}"
            lines.append(f"# {patch}" if old != new else f"# create {maker} again")
        elif workload[0]["kind"] == "Job":
            anew.append((workload[0], _without_job_uid(workload[1])))
        else:
            lines.append(f"kubectl patch {_named(workload[0])} {_patch(*workload)}")
            deleted += _stuck_replica_set(old, members, get) if workload[0]["kind"] == "Deployment" else [old]
    # A StatefulSet uses the same names again, and kubectl may then wait for the new pods to go.
    lines += [f"kubectl delete {_named(*deleted)} --ignore-not-found --wait=false"] if deleted else []
    return [*([_replacement(anew)] if anew else []), *dict.fromkeys(lines)]


def _stuck_replica_set(pod: JsonObject, members: Sequence[JsonObject], get: Lookup) -> list[JsonObject]:
    """A rolling update replaces a few pods and waits for them, but a gang starts only when all are replaced.

    So the old ReplicaSet must go, unless it has a pod that is no waiting member.
    """
    owner = controller_of(pod) or {}
    found = get("ReplicaSet", pod["metadata"]["namespace"], owner["name"])
    waiting = sum(controller_of(each) == owner for each in members)
    return [found] if found and len(members) > 1 and waiting >= found["spec"].get("replicas", 1) else []


def _changed_workload(pod: JsonObject, changes: Sequence[Change], get: Lookup) -> _Pair | None:
    """None if the template is unknown, belongs to an operator, or lacks a changed part because a webhook adds it."""
    old = pod
    while (owner := controller_of(old)) and owner["kind"] != "CronJob":
        found = get(owner["kind"], pod["metadata"]["namespace"], owner["name"])
        if found is None or owner["kind"] not in _OWNERS.get(old["kind"], ()):
            return None
        old = found
    before, after, template = pod["spec"], changed_pod(pod, changes)["spec"], pod_spec(old)
    if not template.get("containers"):
        return None
    new = with_spec(changed_pod(old, changes), {"priority": None})
    for field in CONTAINER_LISTS:
        containers = {each["name"]: each for each in items(template, field)}
        for was, now in zip(items(before, field), items(after, field), strict=True):
            if was != now and now["name"] not in containers:
                return None
            for name in (name for name in ("resources", "ports") if was.get(name) != now.get(name)):
                containers[now["name"]] = {**containers[now["name"]], name: now[name]}
        new = with_spec(new, {field: list(containers.values())}) if containers else new
    changed = (name for name in without(before, "priority") if before[name] != after.get(name))
    return (old, new) if all(template.get(name) != pod_spec(new).get(name) for name in changed) else None


def _without_job_uid(job: JsonObject) -> JsonObject:
    """The API server derives a new Job's selector from its uid."""
    if job["spec"].get("manualSelector"):
        return job
    labels = without(section(section(job["spec"]["template"], "metadata"), "labels"), *_JOB_LABELS)
    return replaced(
        {**job, "spec": without(job["spec"], "selector")}, ("spec", "template", "metadata", "labels"), labels
    )


def _replacement(pairs: Sequence[_Pair]) -> str:
    """All objects are deleted before the first is created. Otherwise a group could be bound with old members."""
    by_patch = defaultdict[str, list[JsonObject]](list)
    for old, new in pairs:
        by_patch[_patch(old, new)].append(old)
    reads = [
        f"kubectl get {_named(*objects)} -o json | kubectl patch --local -f - {patch} -o json"
        for patch, objects in by_patch.items()
    ]
    return f"{reads[0] if len(reads) == 1 else '(' + '; '.join(reads) + ')'} | {_REPLACE}"


def _named(*objects: JsonObject) -> str:
    """Objects of one namespace."""
    kinds = {"PodGroup": "podgroup.scheduling.k8s.io"}  # a custom resource has the same name
    names = dict.fromkeys(f"{kinds.get(it['kind'], it['kind'].lower())}/{it['metadata']['name']}" for it in objects)
    return shlex.join([*names, "-n", objects[0]["metadata"].get("namespace", "")])


def _patch(old: JsonObject, new: JsonObject) -> str:
    return f"--type json -p {shlex.quote(_operations(old, new))}"


def _operations(old: JsonObject, new: JsonObject) -> str:
    return _json(list(_differences("/spec", old["spec"], new["spec"])))


def _differences(path: str, old: Any, new: Any) -> Iterator[JsonObject]:
    """A JSON patch that a person can read: it has no moves."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for name in sorted(old | new):
            below = f"{path}/{name.replace('~', '~0').replace('/', '~1')}"
            yield from _differences(below, old.get(name), new.get(name))
    elif isinstance(old, list) and isinstance(new, list) and 0 < len(old) <= len(new):
        for index, each in enumerate(old):
            yield from _differences(f"{path}/{index}", each, new[index])
        yield from ({"op": "add", "path": f"{path}/-", "value": each} for each in new[len(old) :])
    elif new is None:
        yield {"op": "remove", "path": path}
    else:
        yield {"op": "add" if old is None else "replace", "path": path, "value": new}


def _json(value: Any) -> str:
    """Only printable ASCII, so that no text can end a comment or reach the terminal as an escape."""
    return json.dumps(value, separators=(",", ":"))
