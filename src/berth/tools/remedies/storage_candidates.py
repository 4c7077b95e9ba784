"""Candidate remedies for missing or unbound PVCs: correct a name or class, create a PVC, or create or free a volume."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from berth.api.json_objects import JsonObject, items, replaced, section, without
from berth.api.quantity import value
from berth.core.cluster.table.volumes import claims_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.facts.claim_facts import NO_PROVISIONER
from berth.tools.explain.formatting import counted, listed, plural
from berth.tools.explain.kinds import RemedyKind
from berth.tools.explain.references.pod_references import lost_hosts_of
from berth.tools.explain.spelling import difference, is_typo
from berth.tools.remedies.changes import OPERATOR, YOU, Candidate, Change, pod_candidate
from berth.tools.remedies.closest_nodes import Rejection, waiting_members
from berth.tools.remedies.edits import has_had_volume, pod_spec, with_spec
from berth.tools.remedies.workload import Workload

_CLAIM: Final = "PersistentVolumeClaim"
_CLAIM_SIZE: Final = "1Gi"
DEFAULT_CLASS: Final = "storageclass.kubernetes.io/is-default-class"
_OF_BINDING: Final = ("pv.kubernetes.io/", "volume.kubernetes.io/")  # annotations that a new claim lacks
_MOST_VOLUMES: Final = 8  # free ones, as candidates for one claim; each costs a trial


def storage_candidates(world: SimulatedCluster, workload: Workload, rejection: Rejection) -> Iterator[Candidate]:
    namespace = rejection.pod.pod.metadata.namespace
    pods = waiting_members(rejection.dry_runs, rejection.pod.pod)
    named = {use.name for pod in pods for use in claims_of(pod, pod.spec.volumes) if not use.is_ephemeral}
    claims = {name: world.get(_CLAIM, namespace, name) for name in sorted(named)}
    if missing := [name for name, claim in claims.items() if claim is None]:
        yield from _claim_typos(world, namespace, missing)
        for name in ("", *(each["metadata"]["name"] for each in world.all("StorageClass"))):
            yield Candidate("claim", "claim", partial(_new_claims, namespace, missing, name), rank=bool(name))
    unbound = (each for each in claims.values() if each and not has_had_volume(each))
    if released := [candidate for each in unbound for candidate in _released_volumes(world, each)]:
        yield from released  # with any other volume, the pod would start without its data
    elif unserved := [each for each in claims.values() if each and _has_no_provisioner(world, each)]:
        yield from _other_classes(world, workload, unserved)
        most = workload.lacking if _templates_of(workload, unserved) else 1
        yield Candidate("volume", "volume", partial(_new_volumes, world, unserved), most)
    existing = [each for each in claims.values() if each]
    yield from _lost_volumes(world, list(filter(has_had_volume, existing)))
    for claim in (each for each in existing if not has_had_volume(each)):
        yield from _taken_volume(world, workload, claim)


def _class_of(claim: JsonObject) -> str:
    annotated = section(claim["metadata"], "annotations").get("volume.beta.kubernetes.io/storage-class")
    return annotated or claim["spec"].get("storageClassName") or ""


def _size_of(claim: JsonObject) -> str:
    return str(section(section(claim["spec"], "resources"), "requests").get("storage", _CLAIM_SIZE))


def _has_no_provisioner(world: SimulatedCluster, claim: JsonObject) -> bool:
    """Return True if the PVC is unbound, is not being deleted, and has no StorageClass that provisions volumes.

    Such a PVC can be replaced without losing data.
    """
    storage_class = world.get("StorageClass", "", _class_of(claim)) or {}
    is_unbound = not claim["spec"].get("volumeName") and "deletionTimestamp" not in claim["metadata"]
    return is_unbound and storage_class.get("provisioner", NO_PROVISIONER) == NO_PROVISIONER


def _claim_typos(world: SimulatedCluster, namespace: str, missing: Sequence[str]) -> Iterator[Candidate]:
    names = [each["metadata"]["name"] for each in world.all(_CLAIM) if each["metadata"]["namespace"] == namespace]
    for old in missing:
        for new in (each for each in names if is_typo(old, each)):
            text = f"correct the claim's name {old} to {new}"
            edit = partial(_with_claim_name, old, new)
            yield pod_candidate("typo", f"claim {old}", text, edit, {"from": old, "to": new}, difference(old, new))


def _with_claim_name(old: str, new: str, obj: JsonObject) -> JsonObject:
    path = "persistentVolumeClaim", "claimName"
    volumes = items(pod_spec(obj), "volumes")
    renamed = [
        replaced(volume, path, new) if section(volume, path[0]).get(path[1]) == old else volume for volume in volumes
    ]
    return with_spec(obj, {"volumes": renamed or None})


def _new_claims(namespace: str, names: Sequence[str], storage_class: str, _size: int) -> Change:
    """Return the change that creates the missing claims. An empty *storage_class* stands for the default class."""
    spec: JsonObject = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": _CLAIM_SIZE}}}
    spec |= {"storageClassName": storage_class} if storage_class else {}
    head = {"apiVersion": "v1", "kind": _CLAIM}
    claims = tuple({**head, "metadata": {"name": name, "namespace": namespace}, "spec": spec} for name in names)
    text = f"create the empty {plural(len(names), 'claim')} {', '.join(names)}, for example with {_CLAIM_SIZE}"
    text += f" of the class {storage_class}" if storage_class else ""
    data = {"claims": list(names), **({"storageClassName": storage_class} if storage_class else {})}
    return Change(text, YOU, {"claim": len(names)}, data, created=claims)


def _other_classes(world: SimulatedCluster, workload: Workload, claims: Sequence[JsonObject]) -> Iterator[Candidate]:
    """Yield candidate remedies that change unbound PVCs to an existing StorageClass, or to match a free volume."""
    old = _class_of(claims[0])
    alike = [each for each in claims if _class_of(each) == old]
    exists = world.get("StorageClass", "", old) is not None
    if not exists:
        for each in world.all("StorageClass"):
            new = each["metadata"]["name"]
            is_default = section(each["metadata"], "annotations").get(DEFAULT_CLASS) == "true"
            words = f"from the StorageClass {old} to {new}" if old else f"to the StorageClass {new}"
            kind: RemedyKind = "typo" if is_typo(old, new) else "class"
            change = _changed_claims(world, workload, alike, kind, words, {"storageClassName": new})
            yield Candidate(kind, "class", partial(_constant, change), rank=0 if is_default else difference(old, new))
    free = [each for each in world.all("PersistentVolume") if not each["spec"].get("claimRef")]
    for volume in free[:_MOST_VOLUMES]:
        if patches := _as_offered(claims[0], volume):
            words = f"to what the volume {volume['metadata']['name']} has: {listed(patches)}"
            fields = {name: content for each in patches.values() for name, content in each.items()}
            change = _changed_claims(world, workload, claims[:1], "class", words, fields)
            yield Candidate("class", "class", partial(_constant, change), rank=len(patches))


def _constant(change: Change, _size: int) -> Change:
    return change


def _as_offered(claim: JsonObject, volume: JsonObject) -> dict[str, JsonObject]:
    """Return the patches of the PVC's spec that would make it match *volume*, keyed by a description of each."""
    patches = dict[str, JsonObject]()
    modes = items(volume["spec"], "accessModes")
    capacity = str(section(volume["spec"], "capacity").get("storage", 0))
    if (name := _class_of(volume)) != _class_of(claim):
        patches[f"the class {name}" if name else "no class"] = {"storageClassName": name}
    if not set(modes).issuperset(items(claim["spec"], "accessModes")):
        patches[listed(modes)] = {"accessModes": modes}
    if value(capacity) < value(_size_of(claim)):
        patches[capacity] = {"resources": {"requests": {"storage": capacity}}}
    selector = section(claim["spec"], "selector")
    labels = section(volume["metadata"], "labels")
    wanted = section(selector, "matchLabels")
    if meant := {key: labels[key] for key, text in wanted.items() if key in labels and is_typo(text, labels[key])}:
        words = listed(f"{key}={text}" for key, text in meant.items())
        patches[f"the label {words}"] = {"selector": {**selector, "matchLabels": wanted | meant}}
    return patches


def _templates_of(workload: Workload, claims: Sequence[JsonObject]) -> set[str]:
    """Return the names of the StatefulSet's `volumeClaimTemplates` that generated the PVCs in *claims*."""
    pod_name = workload.members[0]["metadata"]["name"]
    names = {each["metadata"]["name"] for each in claims}
    templates = items(section(workload.manifest or {}, "spec"), "volumeClaimTemplates")
    return {name for each in templates if f"{(name := each['metadata']['name'])}-{pod_name}" in names}


def _changed_claims(
    world: SimulatedCluster,
    workload: Workload,
    claims: Sequence[JsonObject],
    kind: RemedyKind,
    words: str,
    fields: JsonObject,
) -> Change:
    def edit(claim: JsonObject) -> JsonObject:
        return {**claim, "spec": claim["spec"] | fields}

    def of_workload(stateful_set: JsonObject) -> JsonObject:
        old = stateful_set["spec"]["volumeClaimTemplates"]
        new = [edit(each) if each["metadata"]["name"] in templates else each for each in old]
        return replaced(stateful_set, ("spec", "volumeClaimTemplates"), new)

    templates = _templates_of(workload, claims)
    namespace = claims[0]["metadata"]["namespace"]
    of_replicas = (f"{name}-{pod['metadata']['name']}" for name in sorted(templates) for pod in workload.replicas)
    others = [found for name in of_replicas if (found := world.get(_CLAIM, namespace, name))]
    edited = [*claims, *(each for each in others if _has_no_provisioner(world, each))]
    names = sorted(templates) or [each["metadata"]["name"] for each in claims]
    return Change(
        f"switch the claim{' template' * bool(templates)} {listed(names)} {words}",
        YOU,
        {kind: 1},
        {"claims": [each["metadata"]["name"] for each in edited], **fields},
        edits=tuple((each, edit) for each in edited),
        of_workload=of_workload if templates else None,
    )


def _released_volumes(world: SimulatedCluster, claim: JsonObject) -> Iterator[Candidate]:
    """Yield candidate remedies that bind the PVC to a Released PersistentVolume again.

    The volume's last claim must have had the same name, so that no pod gets another pod's data.
    """
    meta = claim["metadata"]
    for volume in world.all("PersistentVolume"):
        last = section(volume["spec"], "claimRef")
        is_own = (last.get("namespace"), last.get("name")) == (meta["namespace"], meta["name"])
        if is_own and last.get("uid") not in (None, meta["uid"]):
            name = volume["metadata"]["name"]
            text = f"give the released volume {name} back to the claim {meta['name']}, with its old data"
            edit = partial(replaced, path=("spec", "claimRef"), value=without(last, "uid", "resourceVersion"))
            change = Change(text, OPERATOR, {"volume": 1}, {"volumes": [name]}, edits=((volume, edit),))
            yield Candidate("volume", "volume", partial(_constant, change), rank=-1)


def _taken_volume(world: SimulatedCluster, workload: Workload, claim: JsonObject) -> Iterator[Candidate]:
    """Yield a candidate remedy that removes ``volumeName`` from a PVC if that volume belongs to another PVC.

    A PVC from a StatefulSet's template gets no candidate, because the template would name the volume again. Nor does a
    PVC that names a Released volume, because its author wants that volume's data.
    """
    meta = claim["metadata"]
    name = claim["spec"].get("volumeName", "")
    volume = world.get("PersistentVolume", "", name) or {}
    owner = section(section(volume, "spec"), "claimRef")
    is_own = (owner.get("namespace"), owner.get("name")) == (meta["namespace"], meta["name"])
    is_released = section(volume, "status").get("phase") == "Released"
    belongs_to_other_claim = owner and not is_own and not is_released
    if belongs_to_other_claim and not _templates_of(workload, [claim]):
        text = f"switch the claim {meta['name']} from the volume {name} to any empty one"
        change = Change(text, YOU, {"claim": 1}, {"claims": [meta["name"]], "from": name}, edits=((claim, _unbound),))
        yield Candidate("claim", f"volume of {meta['name']}", partial(_constant, change))


def _lost_volumes(world: SimulatedCluster, claims: Sequence[JsonObject]) -> Iterator[Candidate]:
    """Yield a candidate remedy that replaces PVCs with empty ones, if the node of their volumes has left the cluster.

    The PersistentVolumes are kept, with the reclaim policy Retain.
    """
    hosts = {claim["metadata"]["name"]: _lost_host_of(world, claim) for claim in claims}
    gone = {name: host for name, host in hosts.items() if host}
    if not gone:
        return
    nodes = listed(dict.fromkeys(gone.values()))
    lost = [each for each in claims if each["metadata"]["name"] in gone]
    volumes = filter(None, (world.get("PersistentVolume", "", each["spec"]["volumeName"]) for each in lost))
    retain = partial(replaced, path=("spec", "persistentVolumeReclaimPolicy"), value="Retain")
    otherwise = f"give up its data: replace the claim {listed(gone)} by an empty one"
    change = Change(
        f"bring the node {nodes} back; only if it never returns, {otherwise}",
        YOU,
        {"claim": len(gone), "drastic": 1},
        {"claims": list(gone), "losesData": True},
        edits=(*((each, retain) for each in volumes if retain(each) != each), *((each, _unbound) for each in lost)),
    )
    yield Candidate("claim", "lost volume", partial(_constant, change))


def _lost_host_of(world: SimulatedCluster, claim: JsonObject) -> str:
    volume = world.cluster.assumed_volumes.get(claim["spec"].get("volumeName", ""))
    return listed(lost_hosts_of(world.cluster.table, volume), "or") if volume else ""


def _unbound(claim: JsonObject) -> JsonObject:
    annotations = section(claim["metadata"], "annotations")
    remaining = {key: text for key, text in annotations.items() if not key.startswith(_OF_BINDING)}
    return replaced({**claim, "spec": without(claim["spec"], "volumeName")}, ("metadata", "annotations"), remaining)


def _new_volumes(world: SimulatedCluster, claims: Sequence[JsonObject], size: int) -> Change:
    """Return the change that creates *size* volumes for each claim."""
    volumes = []
    for claim in claims:
        prefix = f"{claim['metadata']['namespace']}-{claim['metadata']['name']}"
        numbers = range(size + len(world.all("PersistentVolume")))
        names = [name for number in numbers if not world.get("PersistentVolume", "", name := f"{prefix}-{number}")]
        volumes += [_volume_for(claim, name) for name in names[:size]]
    like = listed(each["metadata"]["name"] for each in claims)
    purpose = f"to match the claim {like}" if size == 1 else f"one for each claim like {like}"
    text = f"create {counted(len(volumes), 'PersistentVolume')} by hand, {purpose}"
    data = {"volumes": [each["metadata"]["name"] for each in volumes]}
    return Change(text, OPERATOR, {"volume": len(volumes)}, data, created=tuple(volumes))


def _volume_for(claim: JsonObject, name: str) -> JsonObject:
    spec = {
        "capacity": {"storage": _size_of(claim)},
        "accessModes": items(claim["spec"], "accessModes"),
        "volumeMode": claim["spec"].get("volumeMode") or "Filesystem",
        "storageClassName": _class_of(claim),
        "hostPath": {"path": f"/mnt/{name}"},
    }
    labels = section(section(claim["spec"], "selector"), "matchLabels")
    metadata = {"name": name, **({"labels": labels} if labels else {})}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}
