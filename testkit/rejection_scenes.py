"""Small clusters in which the scheduler rejects a pod, and the view of a tenant who has only the pod's message."""

from functools import cache

from msgspec.structs import replace
from testkit.fakes.numa_kubelet import PLUGIN as NUMA
from testkit.fakes.numa_kubelet import a_report
from testkit.gpu_teams import queue
from testkit.live.manifests import a_node, a_pod, a_taint, keep_apart_from, near
from testkit.live.pod_groups import VolcanoGroups, members
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, quota_profile
from testkit.worlds import a_workload, world_of

from berth.api.json_objects import merge_patch
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import an_object
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.remedies.search import SearchOptions

HEADER = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
REFUSED = (
    *("nodes", "podgroups", "queues", "elasticquotas", "persistentvolumeclaims", "persistentvolumes", "storageclasses"),
    *("resourceclaims", "resourceclaimtemplates", "deviceclasses"),
)
HOSTNAME = "kubernetes.io/hostname"
VOLCANO = VolcanoGroups()
NODE = a_node("n1", cpu="4", labels={"zone": "a", "topology.kubernetes.io/zone": "a"})
MINE = a_pod("mine")
BUSY = a_pod("busy", cpu="4", nodeName="n1")
GPU_NODE = a_gpu_node("n1", 8)
APP = {"app": "web"}
WEB = a_pod("web", labels=APP, nodeName="n1")
SPREAD = {
    "maxSkew": 1,
    "topologyKey": HOSTNAME,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": APP},
}
IN_ONE_RACK = {"mode": "hard", "highestTierAllowed": 1}


def with_plugins(*names, **settings):
    return {"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": each} for each in names]}}}], **settings}


def with_quotas(*plugins, **args):
    return {"profiles": [quota_profile(*plugins, **args)]}


def in_queue(name, gpus):
    annotations = {"scheduling.volcano.sh/queue-name": name}
    return merge_patch(a_team_pod("default", "mine", gpus), {"metadata": {"annotations": annotations}})


def with_racks():
    config = with_plugins("CapacityScheduling", "VolcanoGangs", "NetworkTopology")
    config["profiles"][0]["pluginConfig"] = [{"name": "NetworkTopology", "args": {"levels": ["rack"]}}]
    return config


def with_claim(**spec):
    """Return a claim, and the pod that uses it."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **spec}
    meta = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}} if "volumeName" in spec else {}
    claim = an_object("v1", "PersistentVolumeClaim", "data", namespace="default", metadata=meta, spec=spec)
    return claim, a_pod("mine", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])


def with_volume(labels=None, **spec):
    """Return a volume, its claim, and the pod that uses it."""
    reference = {"namespace": "default", "name": "data"}
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "claimRef": reference, **spec}
    spec["csi"] = {"driver": "disks.example.com", "volumeHandle": "disk"}
    volume = an_object("v1", "PersistentVolume", "disk", metadata={"labels": labels or {}}, spec=spec)
    return volume, *with_claim(volumeName="disk")


def a_gang(size, minimum, cpu="1", **spec):
    return VOLCANO.group("mine", minimum, **spec), *members(VOLCANO, "mine", size, cpu=cpu)


def a_class(provisioner):
    fields = {"provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer"}
    return an_object("storage.k8s.io/v1", "StorageClass", "disks", **fields)


ON_ANOTHER_NODE = {
    "required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": ["n2"]}]}]}
}
NO_ATTACHMENTS = an_object(
    "storage.k8s.io/v1",
    "CSINode",
    "n1",
    spec={"drivers": [{"name": "disks.example.com", "nodeID": "n1", "allocatable": {"count": 0}}]},
)
DISK = [{"name": "disk", "iscsi": {"targetPortal": "portal", "iqn": "iqn.2001-04.com.example:disk", "lun": 0}}]
DEVICE_CLASS = an_object("resource.k8s.io/v1", "DeviceClass", "gpu", spec={})
DEVICE_CLAIM = an_object(
    "resource.k8s.io/v1",
    "ResourceClaim",
    "gpu",
    namespace="default",
    spec={"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu"}}]}},
)
WITH_DEVICE = a_pod("mine", resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}])
ANNOTATED_JOB = merge_patch(
    a_workload("Job", "mine", parallelism=2),
    {"metadata": {"annotations": {"scheduling.volcano.sh/group-min-member": "2"}}},
)
RESTARTS_ALL = MINE["spec"]["containers"][0] | {
    "restartPolicy": "Never",
    "restartPolicyRules": [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [1]}}],
}
RACKS = [a_node(f"n{number}", labels={"rack": f"r{number}"}) for number in (1, 2)]
VOLCANO_QUOTAS = with_quotas(queuesFrom="Volcano")
GPU_HOG = a_team_pod("other", "busy", 8, nodeName="n1")

# A scene has the scheduler's configuration, and objects among which the pods with the name "mine" stay pending.
SCENES = {
    "no nodes": ({}, MINE),
    "full": ({}, NODE, BUSY, a_pod("mine", cpu="1")),
    "full, without preemption": ({"preemption": False}, NODE, BUSY, a_pod("mine", cpu="1")),
    "too large": ({}, NODE, a_pod("mine", cpu="8")),
    "no free GPU": ({}, GPU_NODE, GPU_HOG, a_team_pod("default", "mine", 1)),
    "pod limit": ({}, a_node("n1", pods=1), WEB, MINE),
    "taint": ({}, a_node("n1", taints=[a_taint("pool")]), MINE),
    "cordon": ({}, merge_patch(NODE, {"spec": {"unschedulable": True}}), MINE),
    "selector": ({}, NODE, a_pod("mine", nodeSelector={"zone": "b"})),
    "host port": ({}, NODE, a_pod("web", host_port=80, nodeName="n1"), a_pod("mine", host_port=80)),
    "affinity": ({}, NODE, a_pod("mine", affinity=near("web"))),
    "anti-affinity": ({}, NODE, WEB, a_pod("mine", affinity=keep_apart_from("web", "zone"))),
    "another pod's anti-affinity": (
        {},
        NODE,
        a_pod("shy", nodeName="n1", affinity=keep_apart_from("web", "zone")),
        a_pod("mine", labels=APP),
    ),
    "spread": ({}, NODE, WEB, a_pod("mine", labels=APP, topologySpreadConstraints=[SPREAD | {"minDomains": 2}])),
    "missing feature": ({}, NODE, a_pod("mine", containers=[RESTARTS_ALL])),
    "unbound claim": ({}, NODE, *with_claim()),
    "no volume": ({}, NODE, a_class("kubernetes.io/no-provisioner"), *with_claim(storageClassName="disks")),
    "volume on another node": ({}, NODE, *with_volume(nodeAffinity=ON_ANOTHER_NODE)),
    "volume in another zone": ({}, NODE, *with_volume({"topology.kubernetes.io/zone": "b"})),
    "volume limit": ({}, NODE, NO_ATTACHMENTS, *with_volume()),
    "disk in use": ({}, NODE, a_pod("web", volumes=DISK, nodeName="n1"), a_pod("mine", volumes=DISK)),
    "no device": ({}, NODE, DEVICE_CLASS, DEVICE_CLAIM, WITH_DEVICE),
    "no DeviceClass": ({}, NODE, DEVICE_CLAIM, WITH_DEVICE),
    "NUMA": (
        with_plugins(NUMA),
        GPU_NODE,
        a_report("n1", {GPU: [(4, 4, 2)] * 2}, topologyManagerPolicy="single-numa-node"),
        a_team_pod("default", "mine", 3),
    ),
    "at the limit": (
        with_quotas(),
        GPU_NODE,
        a_quota("default", limit=2),
        a_team_pod("default", "busy", 2, nodeName="n1"),
        a_team_pod("default", "mine", 1),
    ),
    "beyond the limit": (with_quotas(), GPU_NODE, a_quota("default", limit=2), a_team_pod("default", "mine", 4)),
    "beyond all guarantees": (
        with_quotas(strict=True),
        GPU_NODE,
        a_quota("default", 2),
        a_team_pod("default", "mine", 4),
    ),
    "reserved for other queues": (
        VOLCANO_QUOTAS,
        GPU_NODE,
        queue("a"),
        queue("b", guarantee={"resource": {GPU: "6"}}),
        in_queue("a", 4),
    ),
    "missing queue": (VOLCANO_QUOTAS, GPU_NODE, queue("a"), in_queue("b", 1)),
    "beyond the guarantee": (
        with_quotas(),
        GPU_NODE,
        a_quota("other", 8),
        a_quota("default", 1),
        GPU_HOG,
        a_team_pod("default", "mine", 2),
    ),
    "gang beyond the guarantee": (
        with_quotas("VolcanoGangs"),
        NODE,
        a_quota("other", {"cpu": "4"}),
        a_quota("default", {"cpu": "1"}),
        a_team_pod("other", "busy", {"cpu": "3"}, nodeName="n1"),
        *a_gang(2, 2),
    ),
    "within the guarantee": (
        with_quotas(),
        GPU_NODE,
        a_quota("other", 8),
        a_quota("default", 2),
        GPU_HOG,
        a_team_pod("default", "mine", 2),
    ),
    "gang without members": (with_plugins("VolcanoGangs"), NODE, *a_gang(1, 2)),
    "gang without PodGroup": (with_plugins("VolcanoGangs"), NODE, *members(VOLCANO, "mine", 1)),
    "Job without PodGroup": (with_plugins("VolcanoGangs"), NODE, ANNOTATED_JOB),
    "gang that does not fit": (
        with_plugins("VolcanoGangs"),
        NODE,
        a_pod("busy", cpu="3", nodeName="n1"),
        *a_gang(2, 2),
    ),
    "gang too large for a rack": (
        with_racks(),
        *RACKS,
        a_quota("default"),
        *a_gang(2, 2, "3", networkTopology=IN_ONE_RACK),
    ),
    "gang without NetworkTopology": (with_plugins("VolcanoGangs"), *RACKS, *a_gang(2, 2, networkTopology=IN_ONE_RACK)),
    "autoscaler at the limit": (
        with_quotas(),
        NODE,
        a_quota("default", limit=8),
        a_team_pod("default", "first", 8),
        a_team_pod("default", "mine", 8),
    ),
    "eviction delay": ({"autoscaler": {"evictionDelay": "600s"}}, NODE, BUSY, a_pod("mine", cpu="1", priority=9)),
    "preemption": ({}, NODE, BUSY, a_pod("mine", cpu="1", priority=9)),
    "reclaim": (
        with_quotas(),
        GPU_NODE,
        a_quota("other", 0),
        a_quota("default", 8),
        GPU_HOG,
        a_team_pod("default", "mine", 2),
    ),
}


def first_attempts(config, *objects):
    """Return a cluster after the scheduler's first attempts, and the first of its pending pods."""
    world = world_of(*objects, config=HEADER | config)
    world.run(2)
    return world, next(pod for pod in world.waiting() if pod.metadata.name.startswith("mine"))


@cache
def attempted(scene):
    return first_attempts(*SCENES[scene])


def with_only_pods(world, pod):
    """Return the cluster of a user who may read only pods, and so depends on their messages, and the pending pod."""
    snapshot = world.snapshot()
    pods = [each for each in snapshot.objects if each["kind"] == "Pod" and each["metadata"]["namespace"] == "default"]
    copy = SimulatedCluster(replace(snapshot, objects=pods, refused=dict.fromkeys(REFUSED, ())), world.effective)
    return copy, copy.pod(pod.key)


def answer(world, pod):
    return CopyAnswers(world, "copy", SearchOptions(time_s=0)).explained(pod)
