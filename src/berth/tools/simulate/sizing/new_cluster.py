"""Builds the hypothetical cluster that `berth size` simulates: identical nodes, classes and workloads."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, replaced, section, without
from berth.api.requests import EPHEMERAL_STORAGE, PODS
from berth.api.storage import OLD_REGION, OLD_ZONE, REGION, WAIT_FOR_FIRST_CONSUMER, ZONE
from berth.api.topology import GROUP_VERSION, HyperNode
from berth.core.config.plugin_args import NetworkTopologyArgs
from berth.core.config.releases import MINORS
from berth.core.config.types import KubeSchedulerConfiguration
from berth.simulated.controllers.pods import belongs_to_node, is_active
from berth.simulated.controllers.state import Id
from berth.simulated.controllers.volumes import class_name_of
from berth.simulated.worlds.simulated_api_server import SimulatedApiServer, naming
from berth.simulated.worlds.snapshot import Snapshot
from berth.simulated.worlds.workloads import SIMULATED_WORKLOADS, has_template
from berth.tools.explain.formatting import HOSTNAME, counted, listed
from berth.tools.remedies.edits import exact_text, pod_spec, with_field
from berth.tools.simulate.sizing.daemons import daemons_of_pods
from berth.tools.simulate.sizing.missing_objects import is_of, missing_objects, with_wanted_pods

USUAL_SIZE: Final = {PODS: 110, EPHEMERAL_STORAGE: 100 << 30}  # the kubelet's default, and a common boot disk
DEFAULT_CLASS: Final = "standard"

_USUAL_LABELS: Final = {
    "kubernetes.io/os": "linux",
    "kubernetes.io/arch": "amd64",
    "beta.kubernetes.io/os": "linux",
    "beta.kubernetes.io/arch": "amd64",
    "node.kubernetes.io/instance-type": "standard",
    REGION: "region",
    OLD_REGION: "region",
}
_NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
_IS_DEFAULT: Final = "storageclass.kubernetes.io/is-default-class"
_ONE_DOMAIN: Final = (
    "All nodes count as one rack. Gangs with a required topology may need more nodes in real racks: "
    "try these with berth simulate."
)
_EFFECTS: Final = {
    "PersistentVolumeClaim": "with a disk in one zone",
    "StorageClass": "with disks in one zone each",
    "PriorityClass": "with the priority 0",
    "RuntimeClass": "without overhead",
}
_CLAIMS: Final = re.compile(rb"PersistentVolumeClaim|volumeClaimTemplate")
_OF_NODES: Final = ("Node", "CSINode", "CSIStorageCapacity", "ResourceSlice", "VolumeAttachment")
ASSUMABLE: Final[Mapping[str, JsonObject]] = {
    "StorageClass": {
        "apiVersion": "storage.k8s.io/v1",
        "provisioner": "example.com/assumed",
        "volumeBindingMode": WAIT_FOR_FIRST_CONSUMER,
    },
    "PriorityClass": {"apiVersion": "scheduling.k8s.io/v1", "value": 0},
    "RuntimeClass": {"apiVersion": "node.k8s.io/v1", "handler": "assumed"},
    "PersistentVolumeClaim": {
        "apiVersion": "v1",
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    },
}


class NodeShape(msgspec.Struct, frozen=True):
    """The template for new nodes. Allocatable is *size* minus *reserved*, and *zones* are assigned round-robin."""

    size: Mapping[str, int]
    reserved: Mapping[str, int]
    labels: Mapping[str, str]
    zones: Sequence[str]

    @property
    def allocatable(self) -> dict[str, int]:
        return {name: amount - self.reserved.get(name, 0) for name, amount in self.size.items()}

    def node(self, name: str, zone: str) -> JsonObject:
        labels = {**_USUAL_LABELS, **self.labels, HOSTNAME: name, ZONE: zone, OLD_ZONE: zone}
        amounts = {resource: exact_text(resource, amount) for resource, amount in self.allocatable.items()}
        return {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name, "labels": labels},
            "status": {"capacity": amounts, "allocatable": amounts},
        }

    def nodes(self, count: int) -> list[JsonObject]:
        return [self.node(f"node-{index + 1}", self.zones[index % len(self.zones)]) for index in range(count)]


def without_nodes(snapshot: Snapshot, assumed: Sequence[Id], *, is_strict: bool = False) -> Snapshot:
    """Prepare a snapshot for sizing: remove its nodes, unbind its pods, and add defaults for missing PVCs and classes.

    *assumed* lists the objects that the user declared with ``--assume``, which are always added. With *is_strict*,
    other missing objects stay missing, so that the pods that need them are reported. There are two exceptions: objects
    that only the not yet created replicas of exported workloads need, and the RuntimeClasses of existing pods.
    """
    daemons, daemon_notes = daemons_of_pods(replace(snapshot, objects=list(_validated(snapshot))))
    wanted, replica_notes = with_wanted_pods(snapshot.objects)
    objects = [*_for_new_cluster(wanted), *daemons]
    added = [_assumed(each) for each in assumed]
    missing = missing_objects([*added, *objects])
    if is_strict:
        given = [*_for_new_cluster(snapshot.objects), *daemons]
        needed = missing_objects(given)
        # Only admission reads a RuntimeClass, and an existing pod has passed it.
        of_new = missing_objects([obj for obj in given if not obj["metadata"].get("uid")])
        missing = [key for key in missing if key not in (of_new if key.kind == "RuntimeClass" else needed)]
    added += map(_assumed, missing)
    notes = (*snapshot.notes, *daemon_notes, *replica_notes, *_notes_on_assumed(missing))
    classes = [each["metadata"] for each in objects if each["kind"] == "StorageClass"]
    has_default = any(section(each, "annotations").get(_IS_DEFAULT) == "true" for each in classes)
    # A needless class would change the generated pod names, and so the tie-breaks, from those of `berth simulate`.
    if not has_default and _CLAIMS.search(msgspec.json.encode([*added, *objects])):
        is_taken = any(each.get("name") == DEFAULT_CLASS for each in classes)
        added.append(_assumed(Id("StorageClass", "", "assumed-default" if is_taken else DEFAULT_CLASS)))
        added[-1]["metadata"]["annotations"] = {_IS_DEFAULT: "true"}
        objects = list(_with_classes_of_named_volumes(objects))
    if nodes := sum(each["kind"] == "Node" for each in snapshot.objects):
        notes += (f"The count ignores the input's {counted(nodes, 'node')}, and any volumes and devices there.",)
    return replace(snapshot, objects=[*added, *objects], notes=notes)


def in_one_domain(
    snapshot: Snapshot, shape: NodeShape, config: KubeSchedulerConfiguration
) -> tuple[Snapshot, NodeShape]:
    """Return the snapshot and the node template *shape*, changed so that all new nodes share one rack, block and so on.

    Gangs with a required topology need such domains, but `berth size` does not know their real sizes. Hosts and zones
    stay distinct.
    """
    profiles = [each for each in config.profiles if "NetworkTopology" in each.enabled_names()]
    args = (plugin.args for each in profiles for plugin in each.plugin_config)
    keys = [key for each in args if isinstance(each, NetworkTopologyArgs) for key in each.levels]
    labels = {key: "a" for key in keys if key not in (HOSTNAME, ZONE, OLD_ZONE)}
    objects = [each for each in snapshot.objects if each["kind"] != "HyperNode"]
    hyper_nodes = []
    for each in (obj for obj in snapshot.objects if obj["kind"] == "HyperNode"):
        with naming(each, snapshot.places):
            hyper_nodes.append(msgspec.convert({"spec": each.get("spec") or {}}, HyperNode).spec)
    tiers = {each.tier: each.tier_name for each in sorted(hyper_nodes, key=lambda spec: bool(spec.tier_name))}
    member = {"type": "Node", "selector": {"labelMatch": {}}}
    for tier, name in sorted(tiers.items()):
        spec = {"tier": tier, "tierName": name, "members": [member]}
        objects.append(
            {"apiVersion": GROUP_VERSION, "kind": "HyperNode", "metadata": {"name": f"all-{tier}"}, "spec": spec}
        )
        member = {"type": "HyperNode", "selector": {"exactMatch": {"name": f"all-{tier}"}}}
    notes = (_ONE_DOMAIN,) if profiles and (labels or tiers) else ()
    snapshot = replace(snapshot, objects=objects, notes=(*snapshot.notes, *notes))
    return snapshot, replace(shape, labels={**labels, **shape.labels})


def _validated(snapshot: Snapshot) -> Iterator[JsonObject]:
    """Yield validated copies of the snapshot's pods, workloads, nodes, PVCs, StorageClasses and RuntimeClasses.

    `berth size` reads their fields before any simulation starts, so a malformed object must raise `InputError` here.
    """
    server = SimulatedApiServer(MINORS[-1], snapshot.now_s)
    for obj in snapshot.objects:
        if obj["kind"] in (
            "Pod",
            "Node",
            "RuntimeClass",
            "StorageClass",
            "PersistentVolumeClaim",
            *SIMULATED_WORKLOADS,
        ):
            with naming(obj, snapshot.places):
                checked = server.checked(obj)
            yield checked


def _notes_on_assumed(missing: Sequence[Id]) -> Iterator[str]:
    for kind, effect in _EFFECTS.items():
        if names := ["/".join(filter(None, each[1:])) for each in missing if each.kind == kind]:
            yield f"The sources lack the {kind} {listed(names)}. It is assumed to exist, {effect}."


def _assumed(key: Id) -> JsonObject:
    namespace = {"namespace": key.namespace} if key.namespace else {}
    return {**ASSUMABLE[key.kind], "kind": key.kind, "metadata": {"name": key.name, **namespace}}


def _with_classes_of_named_volumes(objects: Sequence[JsonObject]) -> Iterator[JsonObject]:
    """Give each claim or template that names a volume, but no StorageClass, the class of that volume.

    The claim would otherwise get the assumed default class, and could not bind to a volume of another class.
    """
    # The simulation reports a malformed volume.
    volumes = (each for each in objects if each["kind"] == "PersistentVolume" and isinstance(each.get("spec"), dict))
    classes = {each["metadata"].get("name"): class_name_of(each) for each in volumes}

    def completed(claim: JsonObject) -> JsonObject:
        spec = section(claim, "spec")
        if (name := spec.get("volumeName")) and name in classes and spec.get("storageClassName") is None:
            return replaced(claim, ("spec", "storageClassName"), classes[name])
        return claim

    def with_completed_template(volume: JsonObject) -> JsonObject:
        template = section(section(volume, "ephemeral"), "volumeClaimTemplate")
        return replaced(volume, ("ephemeral", "volumeClaimTemplate"), completed(template)) if template else volume

    def with_completed_volumes(obj: JsonObject) -> JsonObject:
        old = items(pod_spec(obj), "volumes") if is_of(obj, ("Pod", *SIMULATED_WORKLOADS)) else []
        new = list(map(with_completed_template, old))
        return obj if new == old else with_field(obj, "volumes", new)

    for obj in map(with_completed_volumes, objects):
        is_stateful_set = (obj["apiVersion"], obj["kind"]) == ("apps/v1", "StatefulSet")
        if is_stateful_set and (templates := items(section(obj, "spec"), "volumeClaimTemplates")):
            yield replaced(obj, ("spec", "volumeClaimTemplates"), list(map(completed, templates)))
        else:
            yield completed(obj) if obj["kind"] == "PersistentVolumeClaim" else obj


def _for_new_cluster(objects: Sequence[JsonObject]) -> Iterator[JsonObject]:
    """Yield the objects as a new cluster would get them: pods are pending again, and DaemonSets and claims are new."""
    static = {"", *(each["metadata"].get("name") for each in objects if each.get("provisioner") == _NO_PROVISIONER)}
    for obj in objects:
        kind = obj["kind"]
        meta = obj["metadata"]
        is_of_old_nodes = kind == "PersistentVolume" or (kind == "DaemonSet" and not has_template(obj))
        stays_with_old_nodes = kind in _OF_NODES or (meta.get("uid") and is_of_old_nodes)
        is_daemon_pod = kind == "Pod" and belongs_to_node(obj)
        if stays_with_old_nodes or is_daemon_pod:
            continue
        is_new_pod = kind == "Pod" and not meta.get("uid")
        if is_new_pod and section(obj, "spec").get("nodeName"):
            yield {**obj, "spec": without(obj["spec"], "nodeName")}
        elif not meta.get("uid") or kind not in ("Pod", "DaemonSet", "PersistentVolumeClaim"):
            yield obj
        elif kind != "Pod":
            new_meta = {name: meta[name] for name in ("name", "namespace", "labels") if name in meta}
            spec = section(obj, "spec")
            is_static = spec.get("volumeName") and spec.get("storageClassName") in static  # its volume is left out
            spec = without(spec, "volumeName", *(("storageClassName", "selector") if is_static else ()))
            yield {**without(obj, "status"), "metadata": new_meta, "spec": spec}
        elif is_active(obj):
            yield {**obj, "spec": without(section(obj, "spec"), "nodeName"), "status": {"phase": "Pending"}}
