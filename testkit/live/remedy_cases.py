"""Small clusters in which the pod `p` waits, with the texts of all their remedies. Moves are left out."""

from typing import Any, NamedTuple

from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.manifests import (
    a_node,
    a_pod,
    a_taint,
    affinity_term,
    keep_apart_from,
    required_node_affinity,
)
from testkit.live.pod_groups import GroupForm, members

from berth.api.json_objects import JsonObject
from berth.testing import an_object

HOST = "kubernetes.io/hostname"
WEB = {"app": "web"}


class RemedyCase(NamedTuple):
    """The first text is that of the cheapest remedy."""

    objects: list[JsonObject]
    texts: list[str]


def owned(pod: JsonObject, owner: str = "web") -> JsonObject:
    reference = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": owner, "uid": owner, "controller": True}
    return {**pod, "metadata": {**pod["metadata"], "ownerReferences": [reference]}}


def cordoned(name: str, **fields: Any) -> JsonObject:
    return {**a_node(name, **fields), "spec": {"unschedulable": True}}


def a_workload(kind: str, pod: JsonObject) -> JsonObject:
    """It is named `p`, and makes one pod."""
    template = {"metadata": {"labels": {"app": "p"}}, "spec": pod["spec"]}
    if kind == "Job":
        template["spec"] = {**pod["spec"], "restartPolicy": "Never"}
        return an_object("batch/v1", kind, "p", namespace="default", spec={"template": template})
    spec = {"selector": {"matchLabels": {"app": "p"}}, "template": template}
    return an_object("apps/v1", kind, "p", namespace="default", spec=spec)


def _pieces() -> list[JsonObject]:
    return [*map(a_node, "ab"), *(owned(a_pod(f"web-{each}", cpu="1500m", nodeName=each)) for each in "ab")]


_SPREAD = {**affinity_term("web", "zone"), "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "matchLabelKeys": ["v"]}
_NEW = "add one more node like a"
_GPUS = [a_node("a"), a_device_class(), a_slice("a", "gpu-0", "gpu-1")]
_VOLUME = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/data"}}

CASES = {
    "pieces": RemedyCase(
        [*_pieces(), a_pod("p", cpu="3")],
        [
            "lower the CPU request from 3 to 2.5",
            "raise the priority above 0: one web pod is evicted, and finds another place",
            "lower web's CPU request from 1500m to 1000m, in its pod on a",
            "add one more node like a",
        ],
    ),
    "too large": RemedyCase(
        [a_node("a", memory="1000Mi"), a_pod("p", cpu="5", memory="2G")],
        [
            "request at most 4 CPU and 1000Mi memory",
            "add one more node like a, but with at least 5 CPU and 1908Mi memory",
        ],
    ),
    "taint": RemedyCase(
        [a_node("a", taints=[a_taint("team", "ml")]), a_pod("p")],
        ["tolerate the taint team=ml", "take the taint team=ml off a"],
    ),
    "selector": RemedyCase(
        [
            a_node("a", labels={"a.io/disk": "hdd"}),
            a_node("b", labels={"a.io/disk": "ssd"}),
            a_pod("p", nodeSelector={"a.io/disk": "SSD"}),
        ],
        [
            "correct a.io/disk=SSD to a.io/disk=ssd in the choice of nodes",
            "change the node selector a.io/disk from SSD to hdd",
            "put the label a.io/disk=SSD on a, if that hardware is really there",
            "drop the node selector a.io/disk=SSD",
        ],
    ),
    "node affinity": RemedyCase(
        [a_node("a"), a_pod("p", affinity=required_node_affinity(HOST, "gone"))],
        [f"allow {HOST}=a in the node affinity", "drop the required node affinity"],
    ),
    "spread": RemedyCase(
        [
            a_node("a", labels={"zone": "a"}),
            cordoned("b", labels={"zone": "b"}),
            a_pod("web", labels={**WEB, "v": "1"}, nodeName="a"),
            a_pod("p", labels={**WEB, "v": "1"}, topologySpreadConstraints=[_SPREAD]),
        ],
        [
            "uncordon b",
            "raise maxSkew of the spread over zone from 1 to 2",
            (
                "make the spread over zone a preference "
                "(ScheduleAnyway, or after a wait with the annotation berth.dev/relax-spread-after)"
            ),
            "add one more node like b",
        ],
    ),
    "anti-affinity": RemedyCase(
        [a_node("a"), a_pod("web", labels=WEB, nodeName="a"), a_pod("p", affinity=keep_apart_from("web", HOST))],
        ["make the anti-affinity to app=web a preference", _NEW],
    ),
    "port": RemedyCase(
        [a_node("a"), a_pod("web", host_port=80, nodeName="a"), a_pod("p", host_port=80)],
        [_NEW, "change the host port from 80 to 81", "drop the host port 80"],
    ),
    "gate": RemedyCase(
        [cordoned("a"), a_pod("p", schedulingGates=[{"name": "quota"}])],
        ["remove the gate quota, and uncordon a", f"remove the gate quota, and {_NEW}"],
    ),
    "scheduler": RemedyCase(
        [a_node("a"), a_pod("p", schedulerName="mine")], ["set schedulerName to default-scheduler"]
    ),
    "devices": RemedyCase(
        [*_GPUS, a_device_claim("gpus", count=4), a_pod_with("p", "gpus")],
        ["lower the device count from 4 to 2 in the ResourceClaim gpus"],
    ),
    "rival": RemedyCase(
        [cordoned("a"), a_pod("older", host_port=80, hostNetwork=True), a_pod("p", host_port=80, hostNetwork=True)],
        [
            "add 2 more nodes like a",
            (
                "uncordon a, and change the host port from 80 to 81"
                "; on the host network, also change the port on which the program listens"
            ),
        ],
    ),
}


def _urgent(*cpus: str, policy: str = "Never") -> list[JsonObject]:
    """Pending pods that a scheduler tries before `p`."""
    head = an_object("scheduling.k8s.io/v1", "PriorityClass", "priority-urgent", value=100, preemptionPolicy=policy)
    pods = (a_pod(f"urgent-{number}", cpu=cpu, priorityClassName="priority-urgent") for number, cpu in enumerate(cpus))
    return [head, *pods]


_LARGER = f"{_NEW}, but with 7 CPU"
_BESIDE_A_RIVAL = [
    "lower the CPU request from 3 to 2.5",
    "lower web's CPU request from 1500m to 1000m, in its pod on a",
    _LARGER,
]

WITH_COMPETITORS = {
    "rivals of new nodes": RemedyCase(
        [a_node("a"), a_pod("db", cpu="2", nodeName="a"), *_urgent("4", "4", "9"), a_pod("p", cpu="3")],
        ["lower the CPU request from 3 to 2", "lower db's CPU request from 2 to 1, in its pod on a", _LARGER],
    ),
    "rival of a victim": RemedyCase([*_pieces(), *_urgent("4"), a_pod("p", cpu="3")], _BESIDE_A_RIVAL),
    "rival of a rollout": RemedyCase(
        [*_pieces(), *_urgent("4"), a_workload("Deployment", a_pod("p", cpu="3"))], _BESIDE_A_RIVAL
    ),
    "rival of a resize": RemedyCase(
        [*_pieces(), *_urgent("2600m"), a_pod("p", cpu="3")],
        ["lower the CPU request from 3 to 2.5", f"{_NEW}, but with at least 5.6 CPU (other pods request 2.6)"],
    ),
    "rival of a cordon": RemedyCase(
        [cordoned("a"), cordoned("b"), *_urgent("3", policy="PreemptLowerPriority"), a_pod("p", cpu="3")],
        ["add 2 more nodes like a", "uncordon a, and lower the CPU request from 3 to 1"],
    ),
}

WITH_CONTROLLERS = {
    "claim": RemedyCase(
        [
            a_node("a"),
            an_object("v1", "PersistentVolume", "pv", spec=_VOLUME),
            a_pod("p", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
        ],
        ["create the empty claim data, for example with 1Gi"],
    ),
    "claim template": RemedyCase(
        [
            *_GPUS,
            {
                **a_device_claim("gpus"),
                "kind": "ResourceClaimTemplate",
                "spec": {"spec": a_device_claim("", count=4)["spec"]},
            },
            a_pod("p", resourceClaims=[{"name": "gpus", "resourceClaimTemplateName": "gpus"}]),
        ],
        ["lower the device count from 4 to 2 in the ResourceClaimTemplate gpus"],
    ),
    **{
        kind: RemedyCase([*_pieces(), a_workload(kind, a_pod("p", cpu="3"))], CASES["pieces"].texts)
        for kind in ("Deployment", "ReplicaSet", "StatefulSet", "Job")
    },
    "DaemonSet": RemedyCase(
        [a_node("a"), a_workload("DaemonSet", a_pod("p", cpu="5"))],
        ["lower the CPU request from 5 to 4"],
    ),
}


def gang_cases(form: GroupForm) -> dict[str, RemedyCase]:
    """In each case, one member alone would fit."""
    gang = [form.group("p", 3), *members(form, "p", 3, cpu="3")]
    web = [a_node("small", cpu="2"), owned(a_pod("web", cpu="1500m", nodeName="c"))]
    return {
        "gang and cordons": RemedyCase(
            [a_node("a"), cordoned("b"), cordoned("c"), *gang],
            [
                "uncordon b, c",
                "add 2 more nodes like a",
                "lower the CPU request from 3 to 1.333 in each member",
            ],
        ),
        "gang and a victim": RemedyCase(
            [*map(a_node, "abc"), *web, *gang],
            [
                "lower the CPU request from 3 to 2.5 in each member",
                "raise the priority above 0: one web pod is evicted, and finds another place",
                "lower web's CPU request from 1500m to 1000m, in its pod on c",
                _NEW,
            ],
        ),
    }
