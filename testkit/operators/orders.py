"""`Order`: a job as a user asks for it, and the templates of its pods. Real and played operators get the same."""

from collections.abc import Mapping
from typing import Final, Literal, NamedTuple

from berth.api.json_objects import JsonObject, merge_patch

GPU: Final = "nvidia.com/gpu"
GROUP: Final = "scheduling.k8s.io/group-name"
VOLCANO: Final = "scheduling.volcano.sh/v1beta1"
TOLERATION: Final = {"key": GPU, "operator": "Exists"}

Kind = Literal["RayJob", "RayCluster", "LeaderWorkerSet", "JobSet", "Spark"]


class Order(NamedTuple):
    """A job. The name of each of its pods begins with its *name* and a hyphen.

    Attributes:
        workers: with a leader, it counts as one. For Ray, these are replicas of so many *hosts*.
        cpus, gpus: of each worker. Those with GPUs tolerate the taint of GPU nodes.
        driver_cpus: of Ray's head, or Spark's driver.
        min_workers: makes Ray an autoscaled cluster.
        is_leader_first: the policy `LeaderReady`.
        requests_gpus: False if GPUs stand only under `limits`, as the manual writes them.
        annotations: of the workers.
    """

    kind: Kind
    name: str
    team: str = "vision"
    workers: int = 2
    cpus: int = 1
    gpus: int = 8
    driver_cpus: int = 2
    min_workers: int | None = None
    hosts: int = 1
    replicas: int = 1
    is_leader_first: bool = False
    requests_gpus: bool = False
    grace_s: int = 2
    annotations: Mapping[str, str] = {}

    @property
    def size(self) -> int:
        """The number of pods with which the job works."""
        workers = (self.workers if self.min_workers is None else self.min_workers) * self.hosts * self.replicas
        return workers + {"RayJob": 2, "RayCluster": 1, "Spark": 1}.get(self.kind, 0)

    def worker(self) -> JsonObject:
        spec = pod_spec(self.cpus, self.gpus, self.grace_s, requests_gpus=self.requests_gpus)
        return {"metadata": {"annotations": dict(self.annotations)}, "spec": spec}

    def driver(self) -> JsonObject:
        return {"metadata": {}, "spec": pod_spec(self.driver_cpus, 0, self.grace_s)}


def pod_spec(cpus: float, gpus: int, grace_s: int = 0, *, requests_gpus: bool = False) -> JsonObject:
    devices = {GPU: str(gpus)} if gpus else {}
    requests = {"cpu": f"{round(cpus * 1000)}m"} | (devices if requests_gpus else {})
    return {
        "schedulerName": "volcano",
        "terminationGracePeriodSeconds": grace_s,
        "tolerations": [TOLERATION] if gpus else [],
        "containers": [{"name": "main", "image": "app:1", "resources": {"requests": requests, "limits": devices}}],
    }


def a_pod_group(team: str, name: str, min_member: int, cpus: float = 0, gpus: int = 0) -> JsonObject:
    resources = ({"cpu": f"{round(cpus * 1000)}m"} if cpus else {}) | ({GPU: str(gpus)} if gpus else {})
    spec = {"minMember": min_member} | ({"minResources": resources} if resources else {})
    return {"apiVersion": VOLCANO, "kind": "PodGroup", "metadata": {"name": name, "namespace": team}, "spec": spec}


def of_kuberay(group: JsonObject, kind: str, name: str) -> JsonObject:
    """Give a PodGroup the RayCluster or RayJob as its owner, as KubeRay does."""
    owner = {"apiVersion": "ray.io/v1", "kind": kind, "name": name, "uid": f"{name}-{kind}", "controller": True}
    return merge_patch(group, {"metadata": {"ownerReferences": [owner]}})
