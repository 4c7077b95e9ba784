"""Loads a `Snapshot` into the simulated API server, and reports the objects that pods refer to but that are missing."""

from collections.abc import Iterator
from itertools import filterfalse
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, items, parse_time, replaced, section
from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.short_lists import short_list
from berth.api.storage import BIND_COMPLETED
from berth.simulated.apiserver.kinds.kind_defaults import COMPLETE
from berth.simulated.apiserver.storage.bootstrap import create_system_objects
from berth.simulated.controllers.disruption_budget import covers
from berth.simulated.controllers.pods import is_active, ready_since
from berth.simulated.controllers.state import Id, controller_of
from berth.simulated.controllers.volumes import class_name_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.generated_claims import device_claim_names
from berth.simulated.worlds.lazy_pod_cache import LazyPodCache
from berth.simulated.worlds.pod_lifecycle import in_phase
from berth.simulated.worlds.quick_checks import is_well_formed
from berth.simulated.worlds.running_pods import RunningPod, in_source_order
from berth.simulated.worlds.simulated_api_server import ROLLED_OUT, SimulatedApiServer, naming
from berth.simulated.worlds.snapshot import Snapshot
from berth.simulated.worlds.workloads import SIMULATED_WORKLOADS

_STRUCTS: Final[dict[str, type[Pod | Node]]] = {"Pod": Pod, "Node": Node}
_THE_DEFAULT: Final = "for claims that name none, so these get no volume"
_END_YEAR: Final = 3000  # virtual time may repeatedly advance by a deletion's delay, and Python's dates end in 9999
# The order in which manifests are applied. Dependencies come before their users. Unlisted kinds have rank 1.
_ORDER: Final = {
    **dict.fromkeys(("Namespace", "PriorityClass", "StorageClass", "ResourceClaimTemplate"), 0),
    **dict.fromkeys(("Pod", *SIMULATED_WORKLOADS), 3),
    "DaemonSet": 2,
    "PodDisruptionBudget": 4,  # so it counts its pods only once
}


def load_existing(server: SimulatedApiServer, snapshot: Snapshot) -> list[JsonObject]:
    """Store the snapshot's objects that have a UID, and return the other manifests in the order to apply them.

    A second version of a stored apps/v1 workload is also returned if its spec differs, so that it acts as an update.
    """
    create_system_objects(server.registry)
    manifests = []
    for obj in in_source_order(snapshot.objects, snapshot.running):
        if isinstance(obj, RunningPod):
            server.ranks.setdefault(obj.pod.metadata.uid, len(server.ranks))
            continue
        old = server.stored(obj) if obj["kind"] in ROLLED_OUT else None
        with naming(obj, snapshot.places):
            is_new = not obj["metadata"].get("uid")
            is_update = not is_new and old and old.get("spec") != _completed(server, obj).get("spec")
            if is_new or is_update:
                manifests.append(_kept_bound(obj))
            else:
                _add_implied(server, server.put(_completed(server, obj)))
    server.absent_owners = {key: uid for key, uid in server.absent_owners.items() if uid not in server.ranks}
    return in_order_to_apply(manifests)


def complete_budgets(server: SimulatedApiServer, lazy_pods: LazyPodCache, snapshot: Snapshot) -> None:
    for budget in filterfalse(_has_minimum, server.all("PodDisruptionBudget")):
        with naming(budget, snapshot.places):
            lazy_pods.store_covered(budget)
            _complete_budget(server, budget)


def _has_minimum(budget: JsonObject) -> bool:
    return not budget["spec"].keys().isdisjoint(("minAvailable", "maxUnavailable"))


def _kept_bound(manifest: JsonObject) -> JsonObject:
    """Mark a claim as bound if its status says so, because applying a manifest drops the status.

    Such a claim may differ from its volume, for example during a resize, so it could not bind again.
    """
    if manifest["kind"] != "PersistentVolumeClaim" or section(manifest, "status").get("phase") != "Bound":
        return manifest
    if not section(manifest, "spec").get("volumeName"):
        return manifest
    return replaced(manifest, ("metadata", "annotations", BIND_COMPLETED), "yes")


def checked_placeholders(server: SimulatedApiServer, snapshot: Snapshot) -> Iterator[Pod]:
    """Validate and yield the gated placeholder pods that Berth created. A pod without a UID loses its status."""
    for obj in snapshot.placeholders:
        with naming(obj, snapshot.places):
            pod = decoded(_completed(server, obj if obj["metadata"].get("uid") else {**obj, "status": {}}), Pod)
        yield pod


def in_order_to_apply(manifests: list[JsonObject]) -> list[JsonObject]:
    return sorted(manifests, key=lambda each: _ORDER.get(each["kind"], 1))


def _completed(server: SimulatedApiServer, obj: JsonObject) -> JsonObject:
    """Validate an exported object, and fill in the defaults that the simulation needs.

    Full validation is slow, so the numerous pods and nodes get it only if they fail a quick check.
    """
    kind = server.resource_of(obj).built_in_kind
    if kind not in _STRUCTS or not _is_well_formed(obj, _STRUCTS[kind]):
        obj = server.checked(obj)
    if kind in ROLLED_OUT:  # a trimmed export lacks the defaults, and adding them later would look like a new template
        COMPLETE[kind](obj)
    if kind != "Pod":
        return obj
    if (text := obj["metadata"].get("deletionTimestamp")) and not _is_supported_time(text):
        rule = f"want a valid time before the year {_END_YEAR}"
        raise msgspec.ValidationError(f"metadata.deletionTimestamp: {rule}, got {text!r}")
    if obj["spec"].get("nodeName") and not section(obj, "status").get("phase"):
        return in_phase(obj, "Running", server.registry.now())
    return obj


def _is_supported_time(time_text: str) -> bool:
    try:
        return parse_time(time_text).year < _END_YEAR
    except ValueError:
        return False


def _is_well_formed(obj: JsonObject, struct: type[Pod | Node]) -> bool:
    try:
        typed = msgspec.convert(obj, struct)
    except msgspec.ValidationError:
        return False
    has_parts = "spec" in obj and (struct is Pod or "status" in obj)
    return has_parts and "deletionTimestamp" not in obj["metadata"] and is_well_formed(typed)


def _add_implied(server: SimulatedApiServer, obj: JsonObject) -> None:
    """Create the missing namespace and PriorityClass that *obj* refers to, and record its controller's UID."""
    namespace = obj["metadata"].get("namespace", "")
    server.add_namespace(namespace)
    server.note_owner(obj)
    spec = section(obj, "spec") if obj["kind"] == "Pod" else {}
    if (name := spec.get("priorityClassName")) and server.get("PriorityClass", "", name) is None:
        head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}}
        policy = spec.get("preemptionPolicy") or "PreemptLowerPriority"
        server.put({**head, "value": spec.get("priority") or 0, "preemptionPolicy": policy})


def _complete_budget(server: SimulatedApiServer, budget: JsonObject) -> None:
    """Derive ``minAvailable`` for a budget from a dump, which has only the number of allowed disruptions."""
    entries = server.store.collection(server.resources["Pod"]).entries(budget["metadata"]["namespace"])
    pods = filter(covers(budget), (each.obj for each in entries))
    healthy = sum(is_active(pod) and ready_since(pod) is not None for pod in pods)
    budget = replaced(budget, ("spec", "minAvailable"), max(healthy - budget["status"]["disruptionsAllowed"], 0))
    server.put(replaced(budget, ("status", "observedGeneration"), 0))


def note_gaps(server: SimulatedApiServer, snapshot: Snapshot) -> None:
    """Add notes for the user that list the missing objects that active pods refer to, such as nodes and PVCs."""
    missing: dict[str, dict[str, None]] = {}
    for pod in filter(is_active, server.all("Pod")):
        for key in _dependencies(server, pod):
            if server.get(*key) is None:
                missing.setdefault(key.kind, {})["/".join(filter(None, key[1:]))] = None
    if snapshot.has_unread_devices:
        missing.pop("ResourceClaim", None)
    for kind, names in missing.items():
        effect = ", so new nodes lack these pods" if kind == "DaemonSet" else ""
        server.note(f"No source has the {kind} {short_list(list(names))}{effect}.")


def _dependencies(server: SimulatedApiServer, pod: JsonObject) -> Iterator[Id]:
    namespace = pod["metadata"]["namespace"]
    spec = pod["spec"]
    if spec.get("nodeName"):
        yield Id("Node", "", spec["nodeName"])
    if (owner := controller_of(pod)) and owner["kind"] == "DaemonSet":
        yield Id("DaemonSet", namespace, owner["name"])
    if group := section(spec, "schedulingGroup").get("podGroupName"):
        yield Id("PodGroup", namespace, group)
    if "resourceClaims" in spec:
        yield from (Id("ResourceClaim", namespace, name) for name in device_claim_names(pod))
    for volume in items(spec, "volumes"):
        if name := section(volume, "persistentVolumeClaim").get("claimName"):
            yield Id("PersistentVolumeClaim", namespace, name)
            claim = server.get("PersistentVolumeClaim", namespace, name) or {}
            if bound := section(claim, "spec").get("volumeName"):
                yield Id("PersistentVolume", "", bound)
            elif storage_class := class_name_of(claim):
                yield Id("StorageClass", "", storage_class)
            else:
                needs_default_class = claim and claim["spec"].get("storageClassName") is None
                if needs_default_class and not server.all("StorageClass"):
                    yield Id("StorageClass", "", _THE_DEFAULT)


def gates_in_use(snapshot: Snapshot) -> dict[str, bool]:
    """Return the PodGroup feature gates that the snapshot's objects and fields require, each set to True."""
    names = set()
    for obj in snapshot.objects:
        if not isinstance(spec := obj.get("spec"), dict):
            continue
        is_group = obj["apiVersion"].startswith("scheduling.k8s.io/") and obj["kind"].endswith("PodGroup")
        is_member = obj["kind"] == "Pod" and "schedulingGroup" in spec
        if is_group or is_member:
            names |= {"GenericWorkload", "GangScheduling"}
        if obj["kind"] == "CompositePodGroup" and is_group:
            names |= {"CompositePodGroup", "TopologyAwareWorkloadScheduling"}
        if is_group and spec.get("schedulingConstraints"):
            names.add("TopologyAwareWorkloadScheduling")
        if is_group and spec.get("resourceClaims"):
            names.add("DRAWorkloadResourceClaims")
    return dict.fromkeys(sorted(names), True)
