"""The usual causes of Pending as small clusters, each with the sentence that a user must get."""

from typing import Any, NamedTuple

from testkit.live.manifests import REQUIRED, a_node, a_pod, a_taint, keep_apart_from, required_node_affinity
from testkit.live.volume_claims import BOUND, a_claim, a_class, a_pod_with, a_volume

from berth.api.json_objects import JsonObject, replaced

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"


class PendingCause(NamedTuple):
    """*remedy* is a part of one of the remedies."""

    objects: list[JsonObject]
    pod: JsonObject
    kind: str
    sentence: str
    remedy: str


def nodes(count: int, zones: str = "", **fields: Any) -> list[JsonObject]:
    """node-01, node-02 and so on. *zones* has a letter for each."""
    labels = fields.pop("labels", {})
    return [
        a_node(f"node-{i + 1:02}", labels=labels | ({ZONE: zones[i]} if zones else {}), **fields) for i in range(count)
    ]


def running(app: str, *numbers: int, kind: str = "ReplicaSet", **fields: Any) -> list[JsonObject]:
    """Pods of one controller, on the nodes with these *numbers*."""
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": app, "uid": f"uid-of-{app}", "controller": True}
    pods = (
        a_pod(f"{app}-{index}", labels={"app": app}, nodeName=f"node-{number:02}", **fields)
        for index, number in enumerate(numbers, 1)
    )
    return [replaced(each, ("metadata", "ownerReferences"), [owner]) for each in pods]


def pinned_to(name: str) -> JsonObject:
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]}
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}


def _volume_in_zone_b() -> list[JsonObject]:
    affinity = {"required": required_node_affinity(ZONE, "b")["nodeAffinity"][REQUIRED]}
    volume = a_volume("pv-1", "", "", nodeAffinity=affinity, claimRef={"namespace": "default", "name": "data"})
    claim = replaced(a_claim("data", ""), ("spec", "volumeName"), "pv-1")
    return [volume, replaced(claim, ("metadata", "annotations"), dict(BOUND))]


_DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"
_SIX = range(1, 7)
_EXAMPLE = [
    *nodes(6, cpu="3750m"),
    *running("shipper", *_SIX, kind="DaemonSet", cpu="200m"),
    *running("web", *_SIX, *_SIX, *_SIX, cpu="600m"),
]
_EVENLY = {
    "maxSkew": 1,
    "topologyKey": ZONE,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"app": "web"}},
}

CAUSES = {
    "free room in pieces": PendingCause(
        _EXAMPLE,
        a_pod("stuck", cpu="2"),
        "pieces",
        "No node has 2 CPU free, although the nodes together do. "
        "The most that one node has free is 1.75 CPU, on all 6 nodes; 10.5 CPU are free in total.",
        "lower the CPU request from 2 to 1.75",
    ),
    "larger than any node": PendingCause(
        _EXAMPLE[:12],
        a_pod("stuck", cpu="4"),
        "too-large",
        "It requests 4 CPU, but the largest node has only 3.55 CPU left after its DaemonSets.",
        "lower the CPU request from 4 to 3.55",
    ),
    "taint": PendingCause(
        [*nodes(14, taints=[a_taint("workergroup", "a100")]), a_node("small", cpu="1")],
        a_pod("stuck", cpu="4"),
        "taint",
        "14 nodes have enough free resources, but have the taint workergroup=a100, which the pod does not tolerate.",
        "tolerate the taint workergroup=a100",
    ),
    "label that no node has": PendingCause(
        [*nodes(3, labels={"disktype": "ssd"}), a_node("slow", labels={"disktype": "hdd"})],
        a_pod("stuck", nodeSelector={"disktype": "SSD"}),
        "label",
        "No node has the label disktype=SSD; 3 nodes have disktype=ssd.",
        "disktype=ssd",
    ),
    "spread": PendingCause(
        [*nodes(4, "abcc"), *running("web", 1, 1, 2, 2, cpu="1"), *running("batch", 3, 4, cpu="4")],
        a_pod("stuck", cpu="1", labels={"app": "web"}, topologySpreadConstraints=[_EVENLY]),
        "spread",
        "Its spread constraint allows only zone c, but no node there has 1 CPU free. "
        "Zone a has 2 pods with app=web and zone c has none, so another pod in zone a would exceed maxSkew 1.",
        "add one more node like node-03",
    ),
    "anti-affinity": PendingCause(
        [*nodes(3), *running("etcd", 1, 2, 3, affinity=keep_apart_from("etcd", HOST))],
        a_pod("stuck", labels={"app": "etcd"}, affinity=keep_apart_from("etcd", HOST)),
        "anti-affinity",
        "All 3 nodes already run a pod with app=etcd, which its anti-affinity forbids.",
        "add one more node",
    ),
    "host port": PendingCause(
        [*nodes(3), *running("exporter", 1, 2, 3, kind="DaemonSet", host_port=9100)],
        a_pod("stuck", host_port=9100),
        "port",
        "Host port 9100 is taken on all 3 nodes, by pods of exporter.",
        "host port from 9100 to 9101",
    ),
    "volume in a full zone": PendingCause(
        [*nodes(3, "abb"), *_volume_in_zone_b(), *running("batch", 2, 3, cpu="3250m")],
        a_pod_with("stuck", "data", cpu="1"),
        "volume",
        "Its volume pv-1 is in zone b, but no node there has 1 CPU free (0.75 at most).",
        "lower the CPU request from 1 to 0.75",
    ),
    "missing claim": PendingCause(
        [*nodes(1), replaced(a_class("late-binding"), ("metadata", "annotations"), {_DEFAULT_CLASS: "true"})],
        a_pod_with("stuck", "data"),
        "claim",
        'Its claim "data" does not exist. '
        "A claim normally comes with the chart of its workload, or from a StatefulSet.",
        "create the empty claim",
    ),
    "pod limit": PendingCause(
        [*nodes(3, pods=2), *running("web", 1, 1, 2, 2, 3, 3)],
        a_pod("stuck", cpu="1"),
        "pod-limit",
        "All 3 nodes have reached the kubelet's limit of 2 pods.",
        "add one more node",
    ),
    "pinned": PendingCause(
        [*nodes(4), *running("web", 4, 4, cpu="2")],
        a_pod("stuck", cpu="1", affinity=pinned_to("node-04")),
        "pinned",
        "It may only run on node-04, which has no CPU free, and the pod requests 1 CPU.",
        "raise the priority above 0",
    ),
    "gate": PendingCause(
        nodes(1),
        a_pod("stuck", schedulingGates=[{"name": "example.com/quota"}]),
        "gate",
        "It is held back on purpose by the gate example.com/quota; whoever set it must remove it.",
        "remove the gate",
    ),
    "no scheduler": PendingCause(
        nodes(1),
        a_pod("stuck", schedulerName="my-sched"),
        "no-scheduler",
        'Nobody schedules it: no scheduler here is called "my-sched".',
        "schedulerName",
    ),
}
