"""Checks for storage mistakes where the obvious fix, such as a new PVC, would not help or would lack the old data."""

import shlex
from collections.abc import Iterator, Sequence
from functools import partial

from berth.api.json_objects import JsonObject, items, replaced, section, without
from berth.api.node import Node
from berth.simulated.controllers.state import controller_of
from berth.simulated.controllers.volumes import class_name_of
from berth.simulated.worlds.core_link import decoded
from berth.tools.explain.cause_sentences import NOT_STARTED
from berth.tools.explain.facts.claim_facts import NO_PROVISIONER, users_of
from berth.tools.explain.facts.taints import condition_text
from berth.tools.explain.formatting import listed
from berth.tools.explain.messages.component_messages import STARTING
from berth.tools.explain.messages.events import Event, Events
from berth.tools.remedies.changes import OPERATOR, Candidate, Change
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.storage_candidates import DEFAULT_CLASS
from berth.tools.remedies.templates import workload_with_template

_CLAIM = "PersistentVolumeClaim"
_ATTACHED_ELSEWHERE = ("Multi-Attach", "Waiting for detach")  # the wording depends on the version of Kubernetes


def _claim_names(case: Case) -> list[str]:
    return [each.persistent_volume_claim.claim_name for each in case.pod.spec.volumes if each.persistent_volume_claim]


def _missing_claims(case: Case) -> list[str]:
    namespace = case.pod.metadata.namespace
    are_known = namespace in case.world.source.refused.get("persistentvolumeclaims", [namespace])
    return [each for each in _claim_names(case) if are_known and not case.world.get(_CLAIM, namespace, each)]


def data_of_a_deleted_claim(case: Case) -> Iterator[Mistake]:
    """Find the PersistentVolume of a PVC that the pod needs but that was deleted, and suggest a new PVC for it."""
    namespace = case.pod.metadata.namespace
    for name in _missing_claims(case):
        for volume in case.world.all("PersistentVolume"):
            last = section(volume["spec"], "claimRef")
            is_left = last.get("uid") and section(volume, "status").get("phase") != "Bound"  # else the claim exists
            if is_left and (last.get("namespace"), last.get("name")) == (namespace, name):
                change = _with_old_data(volume, namespace, name)
                clause = f'its claim "{name}" does not exist, but the volume {volume["metadata"]["name"]} has its data'
                candidate = Candidate("claim", "claim", partial(_constant, change))
                yield Mistake(clause, change.text, (candidate,), is_prior=True)


def _with_old_data(volume: JsonObject, namespace: str, name: str) -> Change:
    has = volume["spec"]
    own = volume["metadata"]["name"]
    spec = {
        "accessModes": items(has, "accessModes"),
        "resources": {"requests": section(has, "capacity")},
        "storageClassName": has.get("storageClassName") or "",
        "volumeMode": has.get("volumeMode") or "Filesystem",
        "volumeName": own,
    }
    claim = {"apiVersion": "v1", "kind": _CLAIM, "metadata": {"name": name, "namespace": namespace}, "spec": spec}
    free = partial(replaced, path=("spec", "claimRef"), value=without(has["claimRef"], "uid", "resourceVersion"))
    text = f"create the claim {name} for the volume {own}, with its old data"
    data = {"claims": [name], "volumes": [own]}
    return Change(text, OPERATOR, {"claim": 1}, data, edits=((volume, free),), created=(claim,))


def _constant(change: Change, _size: int) -> Change:
    return change


def claim_in_another_namespace(case: Case) -> Iterator[Mistake]:
    for name in _missing_claims(case):
        claims = (each["metadata"] for each in case.world.all(_CLAIM))
        if others := sorted(each["namespace"] for each in claims if each["name"] == name):
            clause = f'its claim "{name}" does not exist in its namespace, but there is one in {listed(others)}'
            advice = "if that one has its data, run the pod in that namespace, because a new claim here would be empty"
            yield Mistake(clause, advice)


def no_default_class(case: Case) -> Iterator[Mistake]:
    """Detect a PVC without a class in a cluster whose only StorageClass is not the default.

    Making that class the default is enough, because Kubernetes assigns it to pending PVCs retroactively. Nothing is
    reported if the class cannot provision volumes, or if any PersistentVolume is not bound.
    """
    world = case.world
    classes = list(world.all("StorageClass"))
    has_free_volume = any(section(volume, "status").get("phase") != "Bound" for volume in world.all("PersistentVolume"))
    has_single_dynamic_class = len(classes) == 1 and classes[0].get("provisioner") != NO_PROVISIONER
    if not has_single_dynamic_class or has_free_volume:
        return
    meta = classes[0]["metadata"]
    for name in _claim_names(case):
        claim = world.get(_CLAIM, case.pod.metadata.namespace, name)
        needs_default_class = (
            claim and not class_name_of(claim) and claim["spec"].keys().isdisjoint(("storageClassName", "volumeName"))
        )
        if needs_default_class and section(meta, "annotations").get(DEFAULT_CLASS) != "true":
            words = "kubectl", "annotate", f"storageclass/{meta['name']}", f"{DEFAULT_CLASS}=true", "--overwrite"
            clause = f'its claim "{name}" names no StorageClass, and none is the default'
            yield Mistake(clause, f"make {meta['name']} the default StorageClass", command=shlex.join(words))


def disk_on_another_node(case: Case) -> Iterator[Mistake]:
    """Detect a bound pod that cannot start because its ReadWriteOnce volume is attached to another node.

    The Multi-Attach event may have expired, so VolumeAttachments and the other users of the PVC are checked too.
    """
    world = case.world
    pod = case.pod
    if pod.status.phase != "Pending" or not _claim_names(case):
        return
    warnings = [
        event
        for event in Events(world.source.events).about_pod(pod)
        if event.is_warning and event.reason != "FailedScheduling"
    ]
    has_attach_event = any(words in each.message for each in warnings for words in _ATTACHED_ELSEWHERE)
    if not has_attach_event and not _may_await_volume(case.obj, warnings):
        return
    for name in _claim_names(case):
        claim = section(world.get(_CLAIM, pod.metadata.namespace, name) or {}, "spec")
        attached = _nodes_with(case, claim.get("volumeName", ""))
        is_elsewhere = has_attach_event or _may_be_attached_elsewhere(case, claim, attached)
        if "ReadWriteOnce" not in items(claim, "accessModes") or not is_elsewhere:
            continue
        others = (each for each in users_of(world.cluster, pod, name) if each.spec.node_name != pod.spec.node_name)
        if holder := min(others, key=lambda each: each.status.phase != "Running", default=None):
            manifest = world.get("Pod", holder.metadata.namespace, holder.metadata.name) or {}
            used = f"the pod {holder.metadata.name} has it on {holder.spec.node_name}"
            cause, advice = _attach_conflict_advice(case, manifest)
            clause = f'{cause}the volume of its claim "{name}" can be on only one node, and {used}'
            yield Mistake(clause, advice, is_prior=True, because=NOT_STARTED)
        elif attached and pod.spec.node_name not in attached:
            clause = f'the volume of its claim "{name}" is still attached to {listed(attached)}, where no pod uses it'
            advice = (
                "if this lasts, read the log of the volume's driver; detach it by force only if that machine is off"
            )
            yield Mistake(clause, advice, is_prior=True, because=NOT_STARTED)


def _may_be_attached_elsewhere(case: Case, claim: JsonObject, attached_nodes: Sequence[str]) -> bool:
    if case.pod.spec.node_name in attached_nodes:
        return False
    return bool(attached_nodes) or _is_attachable(case, claim)


def _may_await_volume(pod: JsonObject, warnings: Sequence[Event]) -> bool:
    """Return True if the pod may be waiting for a volume: no container has started, and all warnings are timeouts."""
    status = section(pod, "status")
    states = [
        section(each, "state")
        for field in ("initContainerStatuses", "containerStatuses")
        for each in items(status, field)
    ]
    has_begun = any(section(each, "waiting").get("reason") not in STARTING for each in states)
    return bool(states) and not has_begun and all("timed out waiting" in each.message for each in warnings)


def _nodes_with(case: Case, volume: str) -> list[str]:
    attachments = (each for each in case.world.all("VolumeAttachment") if section(each, "status").get("attached"))
    specs = (section(each, "spec") for each in attachments)
    return [each.get("nodeName", "") for each in specs if section(each, "source").get("persistentVolumeName") == volume]


def _is_attachable(case: Case, claim: JsonObject) -> bool:
    """Return True if a PVC's CSI driver attaches volumes. Other drivers allow mounts on several nodes in any mode."""
    volume = case.world.get("PersistentVolume", "", claim.get("volumeName", "")) or {}
    driver = case.world.get("CSIDriver", "", section(section(volume, "spec"), "csi").get("driver", ""))
    return driver is not None and bool(section(driver, "spec").get("attachRequired", True))


def _attach_conflict_advice(case: Case, holder: JsonObject) -> tuple[str, str]:
    """Return the texts for a pod whose ReadWriteOnce volume is in use by the pod *holder* on another node.

    The first text is a prefix for the cause. It is empty unless a rollout waits for its own old pod. The second text is
    the advice, which never involves modifying the volume.
    """
    world = case.world
    node = world.get("Node", "", holder["spec"]["nodeName"])
    if node and condition_text(decoded(node, Node), ("Ready",)):
        danger = "two writers would corrupt the data"
        return "", f"bring that node back; force the old pod off only when the machine is surely off, or {danger}"
    if "deletionTimestamp" in holder["metadata"]:
        return "", "wait until that pod has ended"
    workload = workload_with_template(case.obj, world.get)
    if workload is None or workload != workload_with_template(holder, world.get):
        return "", "run both pods on one node, or end that pod"
    if controller_of(holder) == controller_of(case.obj) or workload["spec"].get("replicas", 1) > 1:
        return "", "run only one replica, or use a StatefulSet, which gives each replica a volume of its own"
    advice = "set the Deployment's maxUnavailable to 1, or its strategy to Recreate; meanwhile no pod runs"
    return "its rollout waits for its own old pod: ", advice
