"""StatefulSets: numbered pods with their own claims; created, replaced and deleted in order.

Source: k8s pkg/controller/statefulset/{stateful_set_control,stateful_set_utils}.go.
"""

from datetime import datetime
from typing import Final

from berth.api.json_objects import JsonObject, items, section
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import availability, claimed, is_terminating, phase, ready_since
from berth.simulated.controllers.revisions import REVISION_HASH, forget_oldest, latest_revisions, template_in
from berth.simulated.controllers.state import ControllerCache

_POD_NAME: Final = "statefulset.kubernetes.io/pod-name"
_POD_INDEX: Final = "apps.kubernetes.io/pod-index"


def reconcile(stateful_set: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Create, replace or delete the next pods, and update the status."""
    plan = Plan("StatefulSet", stateful_set, state, now)
    pods = {_number(pod): pod for pod in claimed(plan, "Pod")}
    if is_terminating(stateful_set):
        return plan
    revisions = latest_revisions(plan)
    by_name = {each["metadata"]["name"]: each for each in revisions}
    status = _status(plan, pods, by_name)
    plan.set_status(status)
    is_available = availability(plan)
    first = section(stateful_set["spec"], "ordinals").get("start") or 0
    wanted = range(first, first + stateful_set["spec"]["replicas"])
    healthy = {number for number, pod in pods.items() if is_available(pod) and not is_terminating(pod)}
    if _fill(plan, wanted, pods, healthy, by_name, status) and _shrink(plan, wanted, pods):
        _replace_outdated(plan, wanted, pods, healthy, status["updateRevision"])
    forget_oldest(plan, revisions, [status["currentRevision"], *map(_revision, pods.values())])
    return plan


def _number(pod: JsonObject) -> int:
    return int(pod["metadata"]["name"].rpartition("-")[2])


def _revision(pod: JsonObject) -> str:
    return str(section(pod["metadata"], "labels").get(REVISION_HASH, ""))


def _in_order(plan: Plan) -> bool:
    return bool(plan.obj["spec"].get("podManagementPolicy") != "Parallel")


def _status(plan: Plan, pods: dict[int, JsonObject], revisions: dict[str, JsonObject]) -> JsonObject:
    """The status: the current and the update revision, and the number of pods of each."""
    latest = list(revisions)[-1]
    kept = [_revision(pod) for pod in pods.values()]
    ready = sum(ready_since(pod) is not None for pod in pods.values())
    current = section(plan.obj, "status").get("currentRevision")
    if current not in revisions or kept.count(latest) == ready == plan.obj["spec"]["replicas"]:
        current = latest
    return {
        "observedGeneration": plan.obj["metadata"]["generation"],
        "replicas": len(pods),
        "readyReplicas": ready,
        "availableReplicas": sum(map(availability(plan), pods.values())),
        "currentReplicas": kept.count(current),
        "updatedReplicas": kept.count(latest),
        "currentRevision": current,
        "updateRevision": latest,
        "collisionCount": 0,
    }


def _fill(
    plan: Plan,
    wanted: range,
    pods: dict[int, JsonObject],
    healthy: set[int],
    revisions: dict[str, JsonObject],
    status: JsonObject,
) -> bool:
    """Create the missing pods, or with `OrderedReady` only the next one. Return False while that one is awaited."""
    for number in wanted:
        pod = pods.get(number)
        if pod is None:
            is_old = number < wanted.start + _partition(plan)
            revision = revisions[status["currentRevision" if is_old else "updateRevision"]]
            _create(plan, number, revision)
        elif phase(pod) in ("Succeeded", "Failed") and not is_terminating(pod):
            plan.delete("Pod", pod)
        if number not in healthy and _in_order(plan):
            return False
    return True


def _create(plan: Plan, number: int, revision: JsonObject) -> None:
    metadata = plan.obj["metadata"]
    spec = plan.obj["spec"]
    name = f"{metadata['name']}-{number}"
    labels = {REVISION_HASH: revision["metadata"]["name"], _POD_NAME: name, _POD_INDEX: str(number)}
    pod = plan.new_pod(name, template_in(revision), labels=labels)
    volumes = []
    for template in items(spec, "volumeClaimTemplates"):
        about = template["metadata"]
        claim = f"{about['name']}-{name}"
        volumes.append({"name": about["name"], "persistentVolumeClaim": {"claimName": claim}})
        if plan.state.get("PersistentVolumeClaim", metadata["namespace"], claim) is None:
            own = {**section(about, "labels"), **section(spec["selector"], "matchLabels")}
            kept = {"name": claim, "namespace": metadata["namespace"], "labels": own}
            plan.create("PersistentVolumeClaim", {"metadata": {**about, **kept}, "spec": template["spec"]})
            plan.report(
                "SuccessfulCreate", f"Create Claim {claim} Pod {name} in StatefulSet {metadata['name']} success"
            )
    taken = {volume["name"] for volume in volumes}
    others = [volume for volume in items(pod["spec"], "volumes") if volume["name"] not in taken]
    pod["spec"] = {**pod["spec"], "hostname": name, "volumes": [*others, *volumes]}
    if spec.get("serviceName"):
        pod["spec"]["subdomain"] = spec["serviceName"]
    plan.create("Pod", pod)
    plan.report("SuccessfulCreate", f"Create Pod {name} in StatefulSet {metadata['name']} successful")


def _shrink(plan: Plan, wanted: range, pods: dict[int, JsonObject]) -> bool:
    """Delete surplus pods; with `OrderedReady`, only the last one. True if there were none."""
    spare = sorted(set(pods) - set(wanted), reverse=True)
    for number in spare:
        if not is_terminating(pods[number]):
            _delete(plan, pods[number])
            if section(plan.obj["spec"], "persistentVolumeClaimRetentionPolicy").get("whenScaled") == "Delete":
                _delete_claims(plan, pods[number])
        if _in_order(plan):
            break
    return not spare


def _delete_claims(plan: Plan, pod: JsonObject) -> None:
    for template in items(plan.obj["spec"], "volumeClaimTemplates"):
        name = f"{template['metadata']['name']}-{pod['metadata']['name']}"
        claim = plan.state.get("PersistentVolumeClaim", pod["metadata"]["namespace"], name)
        if claim is not None:
            plan.delete("PersistentVolumeClaim", claim)


def _delete(plan: Plan, pod: JsonObject) -> None:
    plan.delete("Pod", pod)
    text = f"Delete Pod {pod['metadata']['name']} in StatefulSet {plan.obj['metadata']['name']} successful"
    plan.report("SuccessfulDelete", text)


def _partition(plan: Plan) -> int:
    """The rolling update's `partition`: pods with lower numbers keep their old revision."""
    rolling = section(section(plan.obj["spec"], "updateStrategy"), "rollingUpdate")
    return int(rolling.get("partition") or 0)


def _replace_outdated(plan: Plan, wanted: range, pods: dict[int, JsonObject], healthy: set[int], revision: str) -> None:
    """Delete the last outdated pod, once all pods after it are updated and healthy."""
    if section(plan.obj["spec"], "updateStrategy").get("type") == "OnDelete":
        return
    for number in reversed(wanted[_partition(plan) :]):
        if number in pods and _revision(pods[number]) != revision and not is_terminating(pods[number]):
            _delete(plan, pods[number])
            return
        if number not in healthy:
            return
