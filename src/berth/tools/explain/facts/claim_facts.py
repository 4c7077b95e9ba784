"""Describes the state of a pod's PersistentVolumeClaims and ResourceClaims, and why a claim is unusable.

Objects of a kind that no enabled plugin reads are not reported as missing.
"""

import shlex
from collections.abc import Iterator
from itertools import islice
from typing import Final

from berth.api.pod import Pod
from berth.api.quantity import value
from berth.api.selectors import compile_label_selector
from berth.api.storage import (
    SELECTED_NODE,
    STORAGE,
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME, STORAGE_CLASS
from berth.core.cluster.table.volumes import claims_of
from berth.core.dry_runs import DryRunScheduler
from berth.core.plugins.dynamic_resources.cel import is_unsupported
from berth.core.plugins.dynamic_resources.claims import generated_names
from berth.core.plugins.helpers.csi_migration import BY_NAME
from berth.tools.explain.document import Fact
from berth.tools.explain.formatting import Viewer, counted, existing_text, listed

MISSING: Final = "does not exist"
ON_NO_CLASS: Final = "provide a volume, or name a StorageClass"

NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
_RETAIN: Final = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
_MOST_READ: Final = 1000  # volumes or claims; scheduling pauses during the scan
_MOST_PODS_READ: Final = 20_000  # for the same reason


def volume_claims(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Iterator[tuple[Fact, str]]:
    """Yield (state, advice) for each PVC of the pod. The advice is empty unless the PVC keeps the pod off all nodes.

    A missing PVC is not reported if both VolumeBinding and VolumeRestrictions are disabled.
    """
    cluster = dry_runs.cluster
    namespace = pod.metadata.namespace
    knows_volumes = is_enabled(dry_runs, "VolumeBinding")
    for name in dict.fromkeys(use.name for use in claims_of(pod, pod.spec.volumes)):
        claim = cluster.assumed_claims.get(name, namespace)
        if claim is None:
            if knows_volumes or is_enabled(dry_runs, "VolumeRestrictions"):
                yield Fact(name, MISSING), "create the claim"
        elif claim.metadata.deletion_timestamp is not None:
            text, advice = _being_deleted(cluster, claim, pod)
            yield Fact(name, text), advice
        elif knows_volumes:
            text, advice = _state_of(cluster, claim, viewer)
            yield Fact(name, text, is_bound=claim.is_bound and not advice), advice
        else:
            text = f"bound to {claim.spec.volume_name}" if claim.is_bound else "not bound"
            yield Fact(name, text, is_bound=claim.is_bound), ""


def _being_deleted(cluster: ClusterView, claim: PersistentVolumeClaim, pod: Pod) -> tuple[str, str]:
    """Return the description and advice for a terminating PVC.

    The PVC remains while a scheduled pod uses it. Afterwards the reclaim policy Delete destroys its volume, so the
    advice protects the data first.
    """
    users = listed(each.metadata.name for each in users_of(cluster, pod, claim.metadata.name))
    text = f"is being deleted, and stays only while {users} uses it" if users else "is being deleted"
    if not (name := claim.spec.volume_name):
        return text, "recreate the claim when it is gone"
    then = f"{f'end {users}, ' if users else ''}recreate the claim with volumeName: {name}"
    then += ", and have the volume's spec.claimRef.uid removed"
    volume = cluster.assumed_volumes.get(name)
    if volume and volume.spec.persistent_volume_reclaim_policy == "Retain":
        return text, f"its volume keeps the data, so {then}"
    command = f"kubectl patch pv {shlex.quote(name)} -p '{_RETAIN}'"
    return text, f"first run {command}, or its data is destroyed with the claim; only then {then}"


def users_of(cluster: ClusterView, pod: Pod, claim: str) -> Iterator[Pod]:
    """Yield the other scheduled pods in the namespace of *pod* that use the PVC named *claim*.

    Only the cluster's first 20,000 scheduled pods are checked, because scheduling pauses during the scan.
    """
    namespace = pod.metadata.namespace
    for other in (each.info.pod for each in islice(cluster.placed_pods(), _MOST_PODS_READ)):
        is_peer = other.metadata.namespace == namespace and other.uid != pod.uid
        if is_peer and any(use.name == claim for use in claims_of(other, other.spec.volumes)):
            yield other


def is_enabled(dry_runs: DryRunScheduler, plugin: str) -> bool:
    return any(plugin in each.plugins for each in dry_runs.profiles.values())


def _state_of(cluster: ClusterView, claim: PersistentVolumeClaim, viewer: Viewer) -> tuple[str, str]:
    volume = claim.spec.volume_name
    storage_class = cluster.objects.get(STORAGE_CLASS, claim.class_name)
    if volume and cluster.assumed_volumes.get(volume) is None:
        return f"names the volume {volume}, which {MISSING}", "restore the volume; a new claim would be empty"
    if claim.status.phase == "Lost":
        text = f"is Lost: its volume {volume} belongs to another claim"
        return text, "use that claim, or set the volume's reclaim policy to Retain before you change its spec.claimRef"
    if claim.is_bound:
        return f"bound to {volume}", ""
    delays_binding = storage_class and storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
    if delays_binding and not volume:
        return f"not bound, waits for its {'volume' if SELECTED_NODE in claim.metadata.annotations else 'pod'}", ""
    return _why_unbound(cluster, claim, storage_class, viewer)


def _why_unbound(
    cluster: ClusterView, claim: PersistentVolumeClaim, storage_class: StorageClass | None, viewer: Viewer
) -> tuple[str, str]:
    """Return the description and advice for a PVC that should be bound before its pod is scheduled, but is not."""
    if storage_class and _provisions(storage_class) and not claim.spec.volume_name:
        why, advice = _no_volume_from(storage_class)
        return f"is not bound: {why}", advice
    unsuitable = unsuitable_volume(cluster, claim, viewer)
    if claim.spec.volume_name:
        return _of_named_volume(cluster, claim, unsuitable)
    if storage_class or has_static_volumes(cluster, claim.class_name):
        return f"is not bound to a volume{unsuitable and f': {unsuitable}'}", "provide a volume that matches the claim"
    return _without_storage_class(cluster, claim, unsuitable, viewer)


def _of_named_volume(cluster: ClusterView, claim: PersistentVolumeClaim, unsuitable: str) -> tuple[str, str]:
    """Return the description and advice for an unbound PVC with ``volumeName``, to which no other volume can bind.

    *unsuitable* is the result of `unsuitable_volume`.
    """
    name = claim.spec.volume_name
    volume = cluster.objects.get(PERSISTENT_VOLUME, name)
    if volume is None or not unsuitable:
        advice = f"if this lasts, make the claim match the volume {name}, or recreate it without volumeName"
        return "is not bound to a volume", advice
    text = f"is not bound to a volume: {unsuitable}"
    earlier = volume.spec.claim_ref
    is_own = earlier and f"{earlier.namespace}/{earlier.name}" == claim.key
    if volume.status.phase == "Released":
        field = "claimRef.uid" if is_own else "claimRef"
        return text, f"if the data on {name} is meant for this claim, have its spec.{field} removed"
    if earlier and not is_own:
        return text, "recreate the claim without volumeName, or with the name of a free volume"
    fields = _fields_to_match(volume, claim)
    advice = "recreate the claim with " + listed(f"{field}: {content}" for field, content in fields.items())
    if list(fields) == ["accessModes"]:
        modes = listed(each for each in claim.spec.access_modes if each not in volume.spec.access_modes)
        advice = f"add {modes} to the accessModes of the volume {name}, if its storage supports that; or else {advice}"
    return f"is not bound: {unsuitable}" if "storageClassName" in fields else text, advice


def _fields_to_match(volume: PersistentVolume, claim: PersistentVolumeClaim) -> dict[str, str]:
    """Return the fields in which the PVC must change to match *volume*, with their new values in YAML."""
    has = volume.spec
    wants = claim.spec
    fields = {}
    if volume.class_name != claim.class_name:
        fields["storageClassName"] = f'"{volume.class_name}"'
    if value(size := has.capacity.get(STORAGE, "0")) < value(wants.resources.requests.get(STORAGE, "0")):
        fields["resources.requests.storage"] = str(size)
    if not set(wants.access_modes) <= set(has.access_modes):
        fields["accessModes"] = f"[{', '.join(has.access_modes)}]"
    if (mode := has.volume_mode or "Filesystem") != (wants.volume_mode or "Filesystem"):
        fields["volumeMode"] = mode
    return fields


def has_static_volumes(cluster: ClusterView, class_name: str) -> bool:
    """Return True if a volume has this class. Statically provisioned volumes need no StorageClass object."""
    volumes = islice(cluster.objects.list(PERSISTENT_VOLUME), _MOST_READ)
    return bool(class_name) and any(each.class_name == class_name for each in volumes)


def _without_storage_class(
    cluster: ClusterView, claim: PersistentVolumeClaim, unsuitable: str, viewer: Viewer
) -> tuple[str, str]:
    """Return the description and advice for an unbound PVC that names a missing StorageClass, or none."""
    if claim.class_name:
        return f'is not bound, and its StorageClass "{claim.class_name}" {MISSING}', "create the StorageClass"
    classes = cluster.objects.list(STORAGE_CLASS) if viewer.may_list(STORAGE_CLASS, "") else ()
    hint = unsuitable or existing_text([each.metadata.name for each in classes])
    return f"is not bound to a volume, and names no StorageClass{hint and f' ({hint})'}", ON_NO_CLASS


def _provisions(storage_class: StorageClass) -> bool:
    return storage_class.provisioner != NO_PROVISIONER


def _no_volume_from(storage_class: StorageClass | None) -> tuple[str, str]:
    """Return a clause that names who has not provisioned a claim's volume, and the advice."""
    if storage_class is None:
        return "no volume was made for it", "check that the provisioner runs, and read its log"
    if in_tree := BY_NAME.get(storage_class.provisioner):  # Kubernetes delegates the work to a separate CSI driver
        advice = "install that CSI driver, or check that it runs and read its log"
        return f"the CSI driver {in_tree.csi_driver} has made no volume for it", advice
    advice = "check that this provisioner runs, and read its log"
    return f"the provisioner {storage_class.provisioner} has made no volume for it", advice


def no_provisioner(cluster: ClusterView, claim: PersistentVolumeClaim) -> str:
    """Return a clause if the claim's StorageClass creates no volumes, or else an empty string."""
    storage_class = cluster.objects.get(STORAGE_CLASS, claim.class_name)
    if storage_class is None or _provisions(storage_class):
        return ""
    return f'the StorageClass "{claim.class_name}" has no provisioner, so an admin must create a volume for each claim'


def awaited_volume(cluster: ClusterView, pod: Pod) -> tuple[Fact, str] | None:
    """Return (state, advice) for the pod's first claim that has a selected node but no volume yet, or None."""
    for use in claims_of(pod, pod.spec.volumes):
        claim = cluster.assumed_claims.get(use.name, pod.metadata.namespace)
        if claim is None or claim.spec.volume_name:
            continue
        if SELECTED_NODE in claim.metadata.annotations:
            why, advice = _no_volume_from(cluster.objects.get(STORAGE_CLASS, claim.class_name))
            return Fact(use.name, f"is not bound: a node was chosen, but {why}"), f"if this lasts, {advice}"
    return None


def unsuitable_volume(cluster: ClusterView, claim: PersistentVolumeClaim, viewer: Viewer) -> str:
    """Describe why the most similar PersistentVolume cannot bind to the PVC, as in "the volume a has only 5Gi of 10Gi".

    The candidates are the volume that the claim names, or else the unbound volumes, among the cluster's first 1000.
    Return "" if a candidate matches, if there is none, or if the user (*viewer*) may not see nodes.
    """
    volumes = islice(cluster.objects.list(PERSISTENT_VOLUME), _MOST_READ if viewer.sees_nodes else 0)
    if claim.spec.volume_name:
        candidates = [each for each in volumes if each.metadata.name == claim.spec.volume_name]
    else:
        candidates = [each for each in volumes if each.status.phase != "Bound"]
    if not candidates:
        return ""
    mismatches = {each.metadata.name: list(_mismatches(each, claim)) for each in candidates}
    closest = min(mismatches, key=lambda name: (len(mismatches[name]), name))
    return f"the volume {closest} {listed(mismatches[closest])}" if mismatches[closest] else ""


def _mismatches(volume: PersistentVolume, claim: PersistentVolumeClaim) -> Iterator[str]:
    has = volume.spec
    wants = claim.spec
    reference = volume.spec.claim_ref
    if volume.status.phase == "Released":
        yield "is Released, and still has the claimRef of an earlier claim"
    elif reference and f"{reference.namespace}/{reference.name}" != claim.key:
        yield "belongs to another claim"
    if volume.class_name != claim.class_name:
        yield f'has the StorageClass "{volume.class_name}" instead of "{claim.class_name}"'
    size = has.capacity.get(STORAGE, "0")
    wanted = wants.resources.requests.get(STORAGE, "0")
    if value(size) < value(wanted):
        yield f"has only {size} of {wanted}"
    if modes := [each for each in wants.access_modes if each not in has.access_modes]:
        yield f"lacks the access mode {listed(modes)}"
    if (has.volume_mode or "Filesystem") != (wants.volume_mode or "Filesystem"):
        yield "has another volumeMode"
    selector = None if wants.volume_name else wants.selector  # Kubernetes ignores it for a named volume
    if selector and not compile_label_selector(selector).matches(volume.metadata.labels):
        yield "does not match the claim's selector"


def device_claims(dry_runs: DryRunScheduler, pod: Pod) -> Iterator[tuple[Fact, str]]:
    """Yield (state, advice) for each ResourceClaim of the pod. The advice is empty unless the claim does not exist.

    Nothing is yielded if no profile enables the plugin DynamicResources.
    """
    generated = generated_names(pod)
    if not is_enabled(dry_runs, "DynamicResources"):
        return
    for entry in pod.spec.resource_claims:
        name = entry.resource_claim_name or generated.get(entry.name)
        if name is None:
            if entry.name not in generated:
                text = f'is not yet made from the template "{entry.resource_claim_template_name}"'
                yield Fact(entry.name, text), "create the ResourceClaimTemplate, if it is missing"
        elif (claim := dry_runs.cluster.device_claims.get(name, pod.metadata.namespace)) is None:
            yield Fact(name, MISSING), "create the ResourceClaim"
        elif allocation := claim.status.allocation:
            yield Fact(name, f"allocated, {counted(len(allocation.devices.results), 'device')}"), ""
        else:
            yield Fact(name, "not allocated, waits for its pod"), ""


def advice_on_selector(error: str) -> str:
    """Return advice if the *error* of an attempt is about a device selector that Berth cannot run, or else ""."""
    if not is_unsupported(error):
        return ""
    lack = "if the API server accepts it, it is valid, and Berth lacks a feature that it needs"
    return f"correct the selector; {lack}, so write it in a simpler way, or send the pod to kube-scheduler"
