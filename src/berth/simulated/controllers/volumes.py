"""PersistentVolumeClaims and PersistentVolumes: binds each claim to a matching volume, or provisions a simulated one.

Source: k8s pkg/controller/volume/persistentvolume/{pv_controller,index}.go.
"""

from datetime import datetime
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.quantity import value
from berth.api.selectors import LabelSelector, compile_label_selector
from berth.api.storage import LEGACY_CLASS, PROVISIONED_BY
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import is_terminating
from berth.simulated.controllers.state import ControllerCache

_SELECTED_NODE: Final = "volume.kubernetes.io/selected-node"
_BIND_COMPLETED: Final = "pv.kubernetes.io/bind-completed"
_BOUND_BY_CONTROLLER: Final = "pv.kubernetes.io/bound-by-controller"
_NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
_ZONE: Final = "topology.kubernetes.io/zone"


def reconcile_claim(claim: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Bind a claim to a volume. If none matches, provision one."""
    plan = Plan("PersistentVolumeClaim", claim, state, now)
    if section(claim, "status").get("phase") == "Bound" or is_terminating(claim):
        return plan
    name = claim["spec"].get("volumeName")
    storage_class = _storage_class(plan)
    waits = section(claim["metadata"], "annotations").get(_SELECTED_NODE) is None and (
        (storage_class or {}).get("volumeBindingMode") == "WaitForFirstConsumer"
    )
    if name:
        volume = state.get("PersistentVolume", "", name)
        volume = volume if volume is not None and _may_take(volume, claim) else None
    else:
        volume = next((each for each in state.all("PersistentVolume") if _names(each, claim)), None)
        if volume is None and not waits:
            volume = _smallest_fit(plan)
    if volume is not None:
        _bind(plan, volume)
    elif not name and not waits and storage_class is not None and storage_class["provisioner"] != _NO_PROVISIONER:
        _provision(plan, storage_class)
    return plan


def reconcile_volume(volume: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Update the phase of a volume. After its claim is deleted, delete it if its reclaim policy says so."""
    plan = Plan("PersistentVolume", volume, state, now)
    reference = section(volume["spec"], "claimRef")
    claim = state.get("PersistentVolumeClaim", reference.get("namespace", ""), reference.get("name", ""))
    if not reference:
        phase = "Available"
    elif claim is not None and reference.get("uid") in (None, "", claim["metadata"]["uid"]):
        phase = "Bound" if claim["spec"].get("volumeName") == volume["metadata"]["name"] else "Available"
    elif not reference.get("uid"):
        phase = "Available"
    else:
        phase = "Released"
        if volume["spec"].get("persistentVolumeReclaimPolicy") == "Delete" and not is_terminating(volume):
            plan.delete("PersistentVolume", volume)
    plan.set_status({**section(volume, "status"), "phase": phase})
    return plan


def class_name_of(obj: JsonObject) -> str:
    """The storage class of a claim or a volume, empty if it has none. An old annotation overrides the field."""
    annotations = section(section(obj, "metadata"), "annotations")
    return annotations.get(LEGACY_CLASS, section(obj, "spec").get("storageClassName")) or ""


def _storage_class(plan: Plan) -> JsonObject | None:
    return plan.state.get("StorageClass", "", class_name_of(plan.obj))


def _names(volume: JsonObject, claim: JsonObject) -> bool:
    """True if the volume's `claimRef` names the claim."""
    reference = section(volume["spec"], "claimRef")
    own = claim["metadata"]
    same = (reference.get("namespace"), reference.get("name")) == (own["namespace"], own["name"])
    return same and reference.get("uid") in (None, "", own["uid"])


def _may_take(volume: JsonObject, claim: JsonObject) -> bool:
    """True if the claim can bind to the volume that it names. A volume that is reserved for it need not match."""
    if section(volume["spec"], "claimRef"):
        return _names(volume, claim)
    return _BIND_COMPLETED in section(claim["metadata"], "annotations") or _satisfies(volume, claim)


def _satisfies(volume: JsonObject, claim: JsonObject) -> bool:
    """True if the volume has the class, the modes and the size that the claim requests, and is not being deleted."""
    has = volume["spec"]
    wants = claim["spec"]
    return (
        not is_terminating(volume)
        and class_name_of(volume) == class_name_of(claim)
        and (has.get("volumeMode") or "Filesystem") == (wants.get("volumeMode") or "Filesystem")
        and set(items(wants, "accessModes")) <= set(items(has, "accessModes"))
        and _size(section(has, "capacity")) >= _size(section(section(wants, "resources"), "requests"))
    )


def _smallest_fit(plan: Plan) -> JsonObject | None:
    spec = plan.obj["spec"]
    selector = msgspec.convert(spec.get("selector") or {}, LabelSelector)
    matches = compile_label_selector(selector).matches
    fits = [
        volume
        for volume in plan.state.all("PersistentVolume")
        if not section(volume["spec"], "claimRef")
        and _satisfies(volume, plan.obj)
        and matches(section(volume["metadata"], "labels"))
    ]
    return min(fits, key=lambda volume: _size(volume["spec"]["capacity"]), default=None)


def _size(resources: JsonObject) -> int:
    return value(str(resources.get("storage", "0")))


def _bind(plan: Plan, volume: JsonObject) -> None:
    claim = plan.obj
    name = volume["metadata"]["name"]
    marks = {_BIND_COMPLETED: "yes"}
    if not _names(volume, claim):
        own = {field: claim["metadata"][field] for field in ("namespace", "name", "uid", "resourceVersion")}
        reference = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **own}
        marks[_BOUND_BY_CONTROLLER] = "yes"
        marked = replaced(volume, ("metadata", "annotations", _BOUND_BY_CONTROLLER), "yes")
        plan.update("PersistentVolume", replaced(marked, ("spec", "claimRef"), reference))
    elif not volume["spec"]["claimRef"].get("uid"):
        plan.update("PersistentVolume", replaced(volume, ("spec", "claimRef", "uid"), claim["metadata"]["uid"]))
    annotations = {**section(claim["metadata"], "annotations"), **marks}
    bound = replaced(replaced(claim, ("spec", "volumeName"), name), ("metadata", "annotations"), annotations)
    plan.update("PersistentVolumeClaim", bound)
    granted = {"accessModes": volume["spec"]["accessModes"], "capacity": volume["spec"]["capacity"]}
    plan.update_status("PersistentVolumeClaim", {**bound, "status": {"phase": "Bound", **granted}})


def _provision(plan: Plan, storage_class: JsonObject) -> None:
    """Create a volume. If the claim's pod already has a node, restrict the volume to that node's zone."""
    claim = plan.obj["metadata"]
    provisioner = storage_class["provisioner"]
    name = f"pvc-{claim['uid']}"
    spec: JsonObject = {
        "capacity": {"storage": section(plan.obj["spec"]["resources"], "requests")["storage"]},
        "accessModes": plan.obj["spec"]["accessModes"],
        "volumeMode": plan.obj["spec"].get("volumeMode") or "Filesystem",
        "storageClassName": storage_class["metadata"]["name"],
        "persistentVolumeReclaimPolicy": storage_class.get("reclaimPolicy") or "Delete",
        "claimRef": {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            **{field: claim[field] for field in ("namespace", "name", "uid")},
        },
        "hostPath": {"path": f"/hollow/{name}"},
    }
    node = plan.state.get("Node", "", section(claim, "annotations").get(_SELECTED_NODE, ""))
    zone = section(node["metadata"], "labels").get(_ZONE) if node is not None else None
    if zone:
        term = {"matchExpressions": [{"key": _ZONE, "operator": "In", "values": [zone]}]}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    metadata = {"name": name, "annotations": {PROVISIONED_BY: provisioner}}
    plan.create("PersistentVolume", {"metadata": metadata, "spec": spec})
    plan.report("ProvisioningSucceeded", f"Successfully provisioned volume {name}")
