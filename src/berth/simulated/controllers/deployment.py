"""Deployments: one ReplicaSet per version of the pod template, and rollouts from the old sets to the new one.

If a Deployment is scaled during a rollout, only its new set grows or shrinks. kube-controller-manager scales all sets
in proportion. The end result is the same.

Source: k8s pkg/controller/deployment/{sync,rolling,recreate,progress}.go, util/deployment_util.go.
"""

from datetime import datetime
from typing import Final

from berth.api.json_objects import JsonObject, items, parse_time, replaced, rfc3339, section, without
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import claimed, is_terminating, phase
from berth.simulated.controllers.revisions import share, template_hash
from berth.simulated.controllers.state import ControllerCache

_HASH: Final = "pod-template-hash"
_REVISION: Final = "deployment.kubernetes.io/revision"
_DESIRED: Final = "deployment.kubernetes.io/desired-replicas"
_MAX: Final = "deployment.kubernetes.io/max-replicas"
_NOT_COPIED: Final = ("kubectl.kubernetes.io/last-applied-configuration", _REVISION)


def reconcile(deployment: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Take the next step of scaling or of a rollout, and update the status."""
    plan = Plan("Deployment", deployment, state, now)
    sets = claimed(plan, "ReplicaSet")
    new = next((each for each in sets if _template_of(each) == deployment["spec"]["template"]), None)
    conditions = items(section(deployment, "status"), "conditions")
    if not is_terminating(deployment):
        conditions = _step(plan, new, [each for each in sets if each is not new], conditions)
    plan.set_status(_status(plan, new, sets, conditions))
    return plan


def _template_of(replica_set: JsonObject) -> JsonObject:
    """The pod template of a ReplicaSet without the label `pod-template-hash`."""
    template: JsonObject = replica_set["spec"]["template"]
    labels = section(section(template, "metadata"), "labels")
    return replaced(template, ("metadata", "labels"), without(labels, _HASH))


def _step(plan: Plan, new: JsonObject | None, old: list[JsonObject], conditions: list[JsonObject]) -> list[JsonObject]:
    """Take one step of the rollout. Returns the conditions with an updated `Progressing`."""
    spec = plan.obj["spec"]
    if spec.get("paused"):
        _scale_latest(plan, [new, *old] if new else old)
        return _with(conditions, plan.now, "Progressing", "Unknown", "DeploymentPaused", "Deployment is paused")
    if spec["strategy"]["type"] == "Recreate" and not _have_gone(plan, old):
        return conditions
    if new is None:
        name = _create_set(plan, old)
        text = f'Created new replica set "{name}"'
        return _with(conditions, plan.now, "Progressing", "True", "NewReplicaSetCreated", text)
    if not _number(plan, new, old):
        _roll(plan, new, old)
        if _is_complete(plan, new, old):
            _forget_oldest(plan, old)
    return _progressing(plan, new, old, conditions)


def _have_gone(plan: Plan, old: list[JsonObject]) -> bool:
    """Scale the old sets to zero. True once all of their pods have ended."""
    for each in old:
        _scale(plan, each, 0)
    pods = [pod for each in old for _, pod in plan.state.dependents(each["metadata"]["uid"])]
    return all(phase(pod) in ("Succeeded", "Failed") for pod in pods)


def _create_set(plan: Plan, old: list[JsonObject]) -> str:
    metadata = plan.obj["metadata"]
    spec = plan.obj["spec"]
    label = {_HASH: template_hash(spec["template"])}
    labels = {**section(section(spec["template"], "metadata"), "labels"), **label}
    name = f"{metadata['name']}-{label[_HASH]}"
    replicas = _allowed_replicas(plan, 0, sum(each["spec"]["replicas"] for each in old))
    replica_set = {
        "metadata": {
            "name": name,
            "namespace": metadata["namespace"],
            "labels": labels,
            "annotations": _annotations(plan, _next_revision(old)),
            "ownerReferences": [plan.owner_reference()],
        },
        "spec": {
            "replicas": replicas,
            "selector": replaced(spec["selector"], ("matchLabels",), section(spec["selector"], "matchLabels") | label),
            "template": replaced(spec["template"], ("metadata", "labels"), labels),
        },
    }
    if spec.get("minReadySeconds"):
        replica_set["spec"]["minReadySeconds"] = spec["minReadySeconds"]
    plan.create("ReplicaSet", replica_set)
    if replicas:
        plan.report("ScalingReplicaSet", f"Scaled up replica set {name} from 0 to {replicas}")
    return name


def _annotations(plan: Plan, revision: int) -> JsonObject:
    """The annotations of a ReplicaSet: the Deployment's own, the revision, and the desired and maximum replicas."""
    wanted = plan.obj["spec"]["replicas"]
    counts = {_DESIRED: str(wanted), _MAX: str(wanted + _bounds(plan.obj)[0])}
    own = without(section(plan.obj["metadata"], "annotations"), *_NOT_COPIED)
    return {**own, _REVISION: str(revision), **counts}


def _revision(obj: JsonObject) -> int:
    return int(section(obj["metadata"], "annotations").get(_REVISION) or 0)


def _next_revision(old: list[JsonObject]) -> int:
    return max(map(_revision, old), default=0) + 1


def _number(plan: Plan, new: JsonObject, old: list[JsonObject]) -> bool:
    """Give the new set the highest revision, also after a rollback. True if its revision changed."""
    revision = max(_revision(new), _next_revision(old))
    if _revision(plan.obj) != revision:
        plan.update("Deployment", replaced(plan.obj, ("metadata", "annotations", _REVISION), str(revision)))
    wanted = _annotations(plan, revision)
    if section(new["metadata"], "annotations") == wanted:
        return False
    plan.update("ReplicaSet", replaced(new, ("metadata", "annotations"), wanted))
    return True


def _scale(plan: Plan, replica_set: JsonObject, replicas: int) -> None:
    before = replica_set["spec"]["replicas"]
    name = replica_set["metadata"]["name"]
    if replicas == before:
        return
    plan.update("ReplicaSet", replaced(replica_set, ("spec", "replicas"), replicas))
    direction = "up" if replicas > before else "down"
    plan.report("ScalingReplicaSet", f"Scaled {direction} replica set {name} from {before} to {replicas}")


def _scale_latest(plan: Plan, sets: list[JsonObject]) -> None:
    """Scale a paused Deployment by resizing the latest of its sets that has pods."""
    if sets:
        latest = max(sets, key=lambda each: (each["spec"]["replicas"] > 0, _revision(each)))
        others = sum(each["spec"]["replicas"] for each in sets if each is not latest)
        _scale(plan, latest, max(plan.obj["spec"]["replicas"] - others, 0))


def _allowed_replicas(plan: Plan, current: int, total: int) -> int:
    """The replicas that the new set may have, given its *current* ones and the *total* of all sets."""
    wanted = plan.obj["spec"]["replicas"]
    return int(min(wanted, current + max(wanted + _bounds(plan.obj)[0] - total, 0)))


def _roll(plan: Plan, new: JsonObject, old: list[JsonObject]) -> None:
    """Scale the new set up as `maxSurge` permits. If it cannot grow, scale the old sets down by `maxUnavailable`."""
    wanted = plan.obj["spec"]["replicas"]
    current = new["spec"]["replicas"]
    missing = _bounds(plan.obj)[1]
    total = sum(each["spec"]["replicas"] for each in (new, *old))
    target = _allowed_replicas(plan, current, total)
    if target != current:
        _scale(plan, new, target)
        return
    # Delete unavailable old pods first. The status of a set that was just scaled down still counts its deleted pods, so
    # consider its spec as well.
    spare = total - (wanted - missing) - (current - _count(new, "availableReplicas"))
    left = sum(_count(each, "availableReplicas") for each in (new, *old)) - (wanted - missing)
    for each in old:
        replicas = each["spec"]["replicas"]
        broken = max(min(replicas - _count(each, "availableReplicas"), spare), 0)
        healthy = max(min(replicas - broken, spare - broken, left), 0)
        spare = spare - broken - healthy
        left = left - healthy
        _scale(plan, each, replicas - broken - healthy)


def _bounds(deployment: JsonObject) -> tuple[int, int]:
    """`maxSurge` and `maxUnavailable` as numbers of pods."""
    spec = deployment["spec"]
    if spec["strategy"]["type"] == "Recreate":
        return 0, 0
    rolling = section(spec["strategy"], "rollingUpdate")
    surge = share(rolling.get("maxSurge", 0), spec["replicas"], up=True)
    missing = share(rolling.get("maxUnavailable", 0), spec["replicas"], up=False)
    return (surge, missing) if surge or missing else (0, 1)


def _forget_oldest(plan: Plan, old: list[JsonObject]) -> None:
    """Delete the oldest ReplicaSets beyond `revisionHistoryLimit`."""
    kept = plan.obj["spec"]["revisionHistoryLimit"]
    for each in sorted((each for each in old if not is_terminating(each)), key=_revision)[: max(len(old) - kept, 0)]:
        plan.delete("ReplicaSet", each)


def _count(replica_set: JsonObject, name: str) -> int:
    return section(replica_set, "status").get(name) or 0


def _is_complete(plan: Plan, new: JsonObject, old: list[JsonObject]) -> bool:
    wanted = plan.obj["spec"]["replicas"]
    left = any(_count(each, "replicas") or each["spec"]["replicas"] for each in old)
    return not left and _count(new, "replicas") == _count(new, "availableReplicas") == wanted


def _progressing(plan: Plan, new: JsonObject, old: list[JsonObject], conditions: list[JsonObject]) -> list[JsonObject]:
    now = plan.now
    name = new["metadata"]["name"]
    last = next((each for each in conditions if each["type"] == "Progressing"), {})
    if _is_complete(plan, new, old):
        text = f'ReplicaSet "{name}" has successfully progressed.'
        return _with(conditions, now, "Progressing", "True", "NewReplicaSetAvailable", text)
    before = section(plan.obj, "status")
    counts = _counts(new, [new, *old])
    finished = last.get("reason") == "NewReplicaSetAvailable"
    moved = any(counts[each] > (before.get(each) or 0) for each in ("updatedReplicas", "readyReplicas"))
    if not last or (moved and (not finished or any(_count(each, "replicas") for each in old))):
        text = f'ReplicaSet "{name}" is progressing.'
        others = [each for each in conditions if each["type"] != "Progressing"]
        return _with(others, now, "Progressing", "True", "ReplicaSetUpdated", text)
    if finished:  # no deadline for a finished rollout that was scaled or lost a pod
        return conditions
    left_s = plan.obj["spec"]["progressDeadlineSeconds"] - (now - parse_time(last["lastUpdateTime"])).total_seconds()
    if left_s > 0:
        plan.requeue(left_s)
        return conditions
    text = f'ReplicaSet "{name}" has timed out progressing.'
    return _with(conditions, now, "Progressing", "False", "ProgressDeadlineExceeded", text)


def _with(
    conditions: list[JsonObject], now: datetime, kind: str, status: str, reason: str, message: str
) -> list[JsonObject]:
    old = next((each for each in conditions if each["type"] == kind), {})
    if (old.get("status"), old.get("reason")) == (status, reason):
        return conditions
    moment = rfc3339(now)
    fresh = {
        "type": kind,
        "status": status,
        "reason": reason,
        "message": message,
        "lastUpdateTime": moment,
        "lastTransitionTime": old["lastTransitionTime"] if old.get("status") == status else moment,
    }
    return [*(each for each in conditions if each["type"] != kind), fresh]


def _counts(new: JsonObject | None, sets: list[JsonObject]) -> JsonObject:
    available = sum(_count(each, "availableReplicas") for each in sets)
    return {
        "replicas": sum(_count(each, "replicas") for each in sets),
        "updatedReplicas": _count(new, "replicas") if new else 0,
        "readyReplicas": sum(_count(each, "readyReplicas") for each in sets),
        "availableReplicas": available,
        "terminatingReplicas": sum(_count(each, "terminatingReplicas") for each in sets),
        "unavailableReplicas": max(sum(each["spec"]["replicas"] for each in sets) - available, 0),
    }


def _status(plan: Plan, new: JsonObject | None, sets: list[JsonObject], conditions: list[JsonObject]) -> JsonObject:
    counts = _counts(new, sets)
    if counts["availableReplicas"] >= plan.obj["spec"]["replicas"] - _bounds(plan.obj)[1]:
        word = ("True", "MinimumReplicasAvailable", "Deployment has minimum availability.")
    else:
        word = ("False", "MinimumReplicasUnavailable", "Deployment does not have minimum availability.")
    conditions = sorted(_with(conditions, plan.now, "Available", *word), key=lambda each: str(each["type"]))
    return {"observedGeneration": plan.obj["metadata"]["generation"], **counts, "conditions": conditions}
