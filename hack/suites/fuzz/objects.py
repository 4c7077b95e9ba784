"""Builds objects of each kind that the scheduler watches, with one or two odd fields."""

from collections.abc import Callable
from typing import Any, Final

from hack.suites.fuzz.author import Author
from testkit.live.manifests import IMAGE, REQUIRED, a_pod, keep_apart_from
from testkit.live.pod_groups import BuiltInGroups, CustomGroups

from berth.api.json_objects import JsonObject

NAMESPACE: Final = "hostile"
FAR_AWAY: Final = "far-away"
"""A node for odd pods with a `nodeName`. No other pod runs there."""

PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
GROUP_EVERY: Final = 40
GROUP_OBJECTS: Final = 8
"""Of every 40 numbers, the first 8 are a PodGroup and its members."""

DRIVER: Final = "odd.example.com"


def _object(version: str, kind: str, author: Author, *, namespaced: bool = False, **rest: Any) -> JsonObject:
    metadata: JsonObject = {"name": author.name, "labels": author.labels(1000)}
    metadata["annotations"] = {author.key(): author.text(10_000)}
    if namespaced:
        metadata["namespace"] = NAMESPACE
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **rest}


# -- pods --------------------------------------------------------------------------------------------------------------


def _affinity_term(author: Author) -> JsonObject:
    return {"labelSelector": author.selector(30), "topologyKey": author.one_of("zone", author.key())}


def _node_affinity(author: Author) -> JsonObject:
    terms = author.some(300, author.node_term)
    preferences = author.some(100, lambda i: {"weight": i % 100 + 1, "preference": author.node_term()})
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}, PREFERRED: preferences}}}


def _pod_affinity(author: Author) -> JsonObject:
    kind = author.one_of("podAffinity", "podAntiAffinity")
    preferences = author.some(300, lambda _: {"weight": 1, "podAffinityTerm": _affinity_term(author)})
    return {"affinity": {kind: {REQUIRED: author.some(300, lambda _: _affinity_term(author)), PREFERRED: preferences}}}


def _spread(author: Author) -> JsonObject:
    def constraint(i: int) -> JsonObject:
        return {
            "maxSkew": author.one_of(1, 2**31 - 1),
            "topologyKey": author.one_of("zone", "kubernetes.io/hostname", author.key(i)),
            "whenUnsatisfiable": author.one_of("DoNotSchedule", "ScheduleAnyway"),
            "labelSelector": author.selector(30),
        }

    found = {(each["topologyKey"], each["whenUnsatisfiable"]): each for each in author.some(300, constraint)}
    return {"topologySpreadConstraints": [*found.values()]}


def _tolerations(author: Author) -> JsonObject:
    return {"tolerations": author.some(10_000, lambda i: {"key": author.key(i), "operator": "Exists"})}


def _ports(author: Author) -> JsonObject:
    def port(i: int) -> JsonObject:
        return {"containerPort": i + 1, "hostPort": i + 1, "hostIP": f"127.0.{i // 256}.{i % 256}"}

    return {"containers": [{"name": "main", "image": IMAGE, "ports": author.some(3000, port)}]}


def _containers(author: Author) -> JsonObject:
    def container(i: int) -> JsonObject:
        asked = {"cpu": author.small_quantity(), "memory": author.quantity(), f"example.com/{i}": "1"}
        limits = {f"example.com/{i}": "1"}
        return {"name": f"c{i}", "image": IMAGE, "resources": {"requests": asked, "limits": limits}}

    return {"containers": author.some(300, container)}


def _claims(author: Author) -> JsonObject:
    claims = author.some(30, lambda i: {"name": f"c{i}", "resourceClaimName": f"odd-{author.chance.randrange(2000)}"})
    volumes = author.some(
        100, lambda i: {"name": f"v{i}", "persistentVolumeClaim": {"claimName": f"{author.name}-{i}"}}
    )
    return author.one_of({"resourceClaims": claims}, {"volumes": volumes})


_WISHES: Final = (
    lambda author: {"nodeSelector": author.labels(20_000)},
    *(_node_affinity, _pod_affinity, _spread, _tolerations, _ports, _containers, _claims),
)


def _pod(author: Author) -> JsonObject:
    spec: JsonObject = {"containers": [{"name": "main", "image": IMAGE}], **author.one_of(*_WISHES)(author)}
    where = author.one_of({}, {}, {"nodeName": FAR_AWAY}, {"nodeName": FAR_AWAY, "schedulerName": "nobody"})
    return _object("v1", "Pod", author, namespaced=True, spec=spec | where)


# -- nodes and what pods are counted by --------------------------------------------------------------------------------


def _node(author: Author) -> JsonObject:
    taints = author.some(3000, lambda i: {"key": author.key(i), "value": "x", "effect": "NoSchedule"})
    images = author.some(1000, lambda i: {"names": [f"{author.name}/{i}"], "sizeBytes": 2**62})
    amounts = {
        "cpu": author.quantity(),
        "memory": author.quantity(),
        "pods": "110",
        "example.com/x": author.small_quantity(),
    }
    return _object(
        "v1",
        "Node",
        author,
        spec={"taints": taints},
        status={"allocatable": amounts, "capacity": amounts, "images": images},
    )


def _namespace(author: Author) -> JsonObject:
    return _object("v1", "Namespace", author)


def _service(author: Author) -> JsonObject:
    spec = {"selector": author.labels(3000), "clusterIP": "None"}
    return _object("v1", "Service", author, namespaced=True, spec=spec)


def _workload(version: str, kind: str) -> Callable[[Author], JsonObject]:
    def make(author: Author) -> JsonObject:
        labels = author.labels(1000)
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": IMAGE}]}}
        selector = labels if kind == "ReplicationController" else {"matchLabels": labels}
        spec = {"replicas": 0, "selector": selector, "template": template}
        return _object(version, kind, author, namespaced=True, spec=spec)

    return make


def _budget(author: Author) -> JsonObject:
    spec = {"minAvailable": author.one_of(0, 2**31 - 1, "100%"), "selector": author.selector()}
    return _object("policy/v1", "PodDisruptionBudget", author, namespaced=True, spec=spec)


# -- storage -----------------------------------------------------------------------------------------------------------


def _volume(author: Author) -> JsonObject:
    spec = {
        "capacity": {"storage": author.quantity()},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": author.one_of("", author.name),
        "csi": {"driver": DRIVER, "volumeHandle": author.name},
        "nodeAffinity": {"required": {"nodeSelectorTerms": author.some(100, author.node_term)}},
    }
    return _object("v1", "PersistentVolume", author, spec=spec)


def _volume_claim(author: Author) -> JsonObject:
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": author.quantity()}},
        "selector": author.selector(),
        "storageClassName": author.one_of("", author.name),
    }
    return _object("v1", "PersistentVolumeClaim", author, namespaced=True, spec=spec)


def _storage_class(author: Author) -> JsonObject:
    def term(i: int) -> JsonObject:
        return {"matchLabelExpressions": [{"key": author.key(i), "values": author.some(1000, str)}]}

    topologies = author.some(30, term)
    return _object("storage.k8s.io/v1", "StorageClass", author, provisioner=DRIVER, allowedTopologies=topologies)


def _csi_node(author: Author) -> JsonObject:
    def driver(i: int) -> JsonObject:
        count = author.one_of(0, 1, 2**31 - 1)
        return {"name": f"d{i}.example.com", "nodeID": "x", "allocatable": {"count": count}}

    return _object(
        "storage.k8s.io/v1", "CSINode", author, spec={"drivers": author.one_of(None, author.some(300, driver))}
    )


def _csi_driver(author: Author) -> JsonObject:
    return _object("storage.k8s.io/v1", "CSIDriver", author, spec={"storageCapacity": True})


def _csi_capacity(author: Author) -> JsonObject:
    return _object(
        "storage.k8s.io/v1",
        "CSIStorageCapacity",
        author,
        namespaced=True,
        storageClassName=author.name,
        nodeTopology=author.selector(),
        capacity=author.quantity(),
        maximumVolumeSize=author.quantity(),
    )


def _attachment(author: Author) -> JsonObject:
    spec = {"attacher": DRIVER, "nodeName": FAR_AWAY, "source": {"persistentVolumeName": author.name}}
    return _object("storage.k8s.io/v1", "VolumeAttachment", author, spec=spec)


# -- devices -----------------------------------------------------------------------------------------------------------


def _parameters(author: Author) -> JsonObject:
    return {"opaque": {"driver": DRIVER, "parameters": {"x": author.nested(4000)}}}


def _device_claim(author: Author) -> JsonObject:
    def request(i: int) -> JsonObject:
        selectors = [{"cel": {"expression": author.expression()}} for _ in range(author.one_of(1, 2))]
        return {"name": f"r{i}", "exactly": {"deviceClassName": "any", "selectors": selectors}}

    devices = {"requests": author.some(30, request), "config": [_parameters(author)]}
    return _object("resource.k8s.io/v1", "ResourceClaim", author, namespaced=True, spec={"devices": devices})


def _device_class(author: Author) -> JsonObject:
    spec = {"selectors": [{"cel": {"expression": author.expression()}}], "config": [_parameters(author)]}
    return _object("resource.k8s.io/v1", "DeviceClass", author, spec=spec)


def _slice(author: Author) -> JsonObject:
    def device(i: int) -> JsonObject:
        attributes = dict(author.some(16, lambda n: (f"a{n}", {"string": "a" * (author.many(64))})))
        capacity = dict(author.some(16, lambda n: (f"c{n}", {"value": author.quantity()})))
        return {"name": f"d{i}", "attributes": attributes, "capacity": capacity}

    pool = {"name": author.name, "generation": author.one_of(1, 2**62), "resourceSliceCount": 1}
    spec = {"driver": DRIVER, "pool": pool, "allNodes": True, "devices": author.some(128, device)}
    return _object("resource.k8s.io/v1", "ResourceSlice", author, spec=spec)


# -- pod groups --------------------------------------------------------------------------------------------------------


def _group_or_member(author: Author, built_in: BuiltInGroups) -> JsonObject:
    """The forms take turns. The PodGroup is written, and deleted, at any place among its members."""
    turn, place = divmod(author.number, GROUP_EVERY)
    name = f"group-{turn}"
    form = CustomGroups() if turn % 2 else built_in
    if place != turn // 2 % GROUP_OBJECTS:
        member = _pod(author) if author.chance.random() < 0.3 else _competing_member(author, name)
        return form.join(member, name)
    min_count = author.one_of(1, 2, 4, GROUP_OBJECTS - 1, 2**31 - 1)
    if isinstance(form, BuiltInGroups):
        key = author.one_of("", "zone", "kubernetes.io/hostname", author.key())
        group = form.group(name, author.one_of(min_count, min_count, None), topology_key=key)
    else:
        amounts = author.one_of(
            {}, {"cpu": author.quantity()}, dict(author.some(3000, lambda i: (author.key(i), author.one_of(0, -1, 1))))
        )
        timeout_s = author.one_of(0, -1, 1, 2**31 - 1)
        group = form.group(name, min_count, minResources=amounts, scheduleTimeoutSeconds=timeout_s)
    group["metadata"] |= {"namespace": NAMESPACE, "annotations": {author.key(): author.text(10_000)}}
    return group


def _competing_member(author: Author, group: str) -> JsonObject:
    """Members differ in size and exclude each other, which makes the search for a placement long."""
    apart = keep_apart_from(group, author.one_of("zone", "kubernetes.io/hostname"))
    spec: JsonObject = {} if author.plain else {"affinity": apart, "cpu": str(author.chance.randint(1, 40))}
    pod = a_pod(author.name, labels={"app": group}, **spec)
    pod["metadata"]["namespace"] = NAMESPACE
    return pod


KINDS: Final[dict[str, Callable[[Author], JsonObject]]] = {
    "Pod": _pod,
    "Node": _node,
    "Namespace": _namespace,
    "Service": _service,
    "ReplicationController": _workload("v1", "ReplicationController"),
    "ReplicaSet": _workload("apps/v1", "ReplicaSet"),
    "StatefulSet": _workload("apps/v1", "StatefulSet"),
    "PodDisruptionBudget": _budget,
    "PersistentVolume": _volume,
    "PersistentVolumeClaim": _volume_claim,
    "StorageClass": _storage_class,
    "CSINode": _csi_node,
    "CSIDriver": _csi_driver,
    "CSIStorageCapacity": _csi_capacity,
    "VolumeAttachment": _attachment,
    "ResourceClaim": _device_claim,
    "DeviceClass": _device_class,
    "ResourceSlice": _slice,
}


def written_by(author: Author, built_in: BuiltInGroups) -> JsonObject:
    """Build the author's object. Outside of groups, every second one is a pod."""
    if author.number % GROUP_EVERY < GROUP_OBJECTS:
        return _group_or_member(author, built_in)
    kind = author.one_of("Pod", author.one_of(*KINDS))
    return KINDS[kind](author)
