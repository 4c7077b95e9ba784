"""Generates a busy cluster from a seed, as `kubectl get` would export it.

Nodes and services are those of the realistic workload. Each tenth node has GPUs, which gangs in Volcano's Queues fill.
About 3 % of the pods wait: gangs for GPUs, and services that are too large or select no node.
"""

import random
import uuid
from collections.abc import Iterator
from itertools import count

from hack.bench.realistic import NAMESPACES, POOL, Json, node_of, pod_of
from hack.bench.why import running_status, workloads_of
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU

from berth.api.json_objects import merge_patch, rfc3339_at
from berth.api.quantity import nano_value

WAITING_POD = "team-0", "mistyped"
"""The namespace and name of a pod whose node selector matches no node."""
GPUS_PER_NODE = 8
QUEUES = 4
_NOW_S = 1_790_000_000
_MONTH_S = 30 * 86400
_WAITING_SERVICES = 0.02  # of all pods
_WAITING_MEMBERS = 0.01
_GROUPS = VolcanoGroups()


class GeneratedCluster:
    """Has *nodes* nodes and about *pods* pods in `objects`. An owner comes before the objects that it owns."""

    def __init__(self, nodes: int, pods: int, seed: int) -> None:
        self.objects: list[Json] = []
        self._chance = random.Random(seed)
        self._applications = count(seed * pods)
        self._free_nano: dict[str, int] = {}  # of the nodes without GPUs
        self._gpu_nodes: list[str] = []
        self._pods = 0
        for index in range(NAMESPACES):
            self._add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"team-{index}"}})
        for index in range(nodes):
            self._add_node(index)
        self._add_gpu_jobs(waiting=round(pods * _WAITING_MEMBERS))
        self._add_waiting_services(round(pods * _WAITING_SERVICES))
        while self._pods < pods:
            self._add_service(min(pods - self._pods, self._replicas()))

    def _add(self, obj: Json, owner: Json | None = None) -> Json:
        meta = {
            **obj["metadata"],
            "uid": str(uuid.UUID(int=self._chance.getrandbits(128))),
            "creationTimestamp": rfc3339_at(_NOW_S - self._chance.randrange(_MONTH_S)),
        }
        if owner:
            names = {key: owner["metadata"][key] for key in ("name", "uid")}
            head = {"apiVersion": owner["apiVersion"], "kind": owner["kind"]}
            meta["ownerReferences"] = [{**head, **names, "controller": True}]
        self.objects.append({**obj, "metadata": meta})
        return self.objects[-1]

    def _add_node(self, index: int) -> None:
        node = node_of(index)
        name = node["metadata"]["name"]
        if index % 10 == 0:
            size = {"cpu": "96", "memory": "768Gi", GPU: str(GPUS_PER_NODE)}
            taints = [{"key": GPU, "effect": "NoSchedule"}]
            node = merge_patch(node, {"spec": {"taints": taints}, "status": {"capacity": size, "allocatable": size}})
            self._gpu_nodes.append(name)
        else:
            self._free_nano[name] = nano_value(node["status"]["allocatable"]["cpu"])
        self._add(node)

    def _add_pod(self, template: Json, name: str, owner: Json, node: str) -> None:
        pod = self._add(merge_patch(template, {"metadata": {"name": name}, "spec": {"nodeName": node or None}}), owner)
        pod["status"] = running_status(pod) if node else {"phase": "Pending"}
        self._pods += 1

    def _replicas(self) -> int:
        return 1 + min(int(self._chance.expovariate(1 / 12)), len(self._free_nano) // 3)  # each gets another node

    def _add_owners(self, template: Json, replicas: int) -> Json:
        """Add the Deployment and the ReplicaSet of a service, and return the ReplicaSet."""
        deployment, replica_set = (merge_patch(it, {"spec": {"replicas": replicas}}) for it in workloads_of(template))
        return self._add(replica_set, self._add(deployment))

    def _add_service(self, replicas: int) -> None:
        template = pod_of("", next(self._applications))
        owner = self._add_owners(template, replicas)
        asked_nano = sum(nano_value(it["resources"]["requests"]["cpu"]) for it in template["spec"]["containers"])
        feasible = [name for name, free_nano in self._free_nano.items() if free_nano >= asked_nano]
        nodes = self._chance.sample(feasible, min(replicas, len(feasible)))
        for index in range(replicas):
            node = nodes[index] if index < len(nodes) else ""
            if node:
                self._free_nano[node] -= asked_nano
            self._add_pod(template, f"{owner['metadata']['name']}-{index}", owner, node)

    def _add_waiting_services(self, pods: int) -> None:
        namespace, name = WAITING_POD
        mistyped = {"spec": {"nodeSelector": {POOL: "none"}}}
        template = merge_patch(pod_of("", next(self._applications)), {**mistyped, "metadata": {"namespace": namespace}})
        self._add_pod(template, name, self._add_owners(template, 1), "")
        for number in range(pods // 3):
            application = next(self._applications)
            template = pod_of("", application, 40_000) if number % 2 else merge_patch(pod_of("", application), mistyped)
            owner = self._add_owners(template, 3)
            for index in range(3):
                self._add_pod(template, f"{owner['metadata']['name']}-{index}", owner, "")

    def _add_gpu_jobs(self, waiting: int) -> None:
        """Fill each GPU node with a gang, and add gangs of four whole nodes with *waiting* members in all."""
        deserved = {GPU: str(GPUS_PER_NODE * len(self._gpu_nodes) // QUEUES)}
        for index in range(QUEUES):
            self._add(_GROUPS.queue(f"team-{index}", deserved=deserved))
        for number, node in enumerate(self._gpu_nodes):
            members = self._chance.choice((1, 2, 4, 8))
            self._add_gang(f"running-{number}", GPUS_PER_NODE // members, [node] * members)
        for number in range(waiting // 4):
            self._add_gang(f"waiting-{number}", GPUS_PER_NODE, [""] * 4)

    def _add_gang(self, name: str, gpus: int, nodes: list[str]) -> None:
        team = f"team-{self._chance.randrange(QUEUES)}"
        in_team = {"metadata": {"namespace": team}}
        resources = {"requests": {"cpu": str(8 * gpus), GPU: str(gpus)}, "limits": {GPU: str(gpus)}}
        container = {"name": "main", "image": "images.example.com/train:v1", "resources": resources, "volumeMounts": []}
        spec = {"containers": [container], "restartPolicy": "Never", "schedulerName": "volcano"}
        spec["tolerations"] = [{"key": GPU, "operator": "Exists"}]
        template = _GROUPS.join({**in_team, "spec": spec}, name)
        self._add(merge_patch(_GROUPS.group(name, len(nodes), queue=team), in_team))
        job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": team}}
        owner = self._add({**job, "spec": {"parallelism": len(nodes), "completions": len(nodes), "template": template}})
        for index, node in enumerate(nodes):
            self._add_pod({"apiVersion": "v1", "kind": "Pod", **template}, f"{name}-{index}", owner, node)


def job_table(jobs: int, gpus: int, seed: int) -> Iterator[str]:
    """Yield the lines of a table of past jobs, which keep about 80 % of so many *gpus* busy."""
    chance = random.Random(seed)
    shapes = (1, 1), (1, 1), (1, 2), (1, 4), (1, 8), (2, 8)  # the members, and the GPUs of each
    run_s = 3600
    gap_s = sum(members * each for members, each in shapes) / len(shapes) * run_s / (0.8 * gpus)
    arrival_s = 0.0
    yield "arrival,run time,members,gpu,team\n"
    for _ in range(jobs):
        arrival_s += chance.expovariate(1 / gap_s)
        members, each = chance.choice(shapes)
        takes_s = 60 + chance.expovariate(1 / run_s)
        yield f"{arrival_s:.0f}s,{takes_s:.0f}s,{members},{each},team-{chance.randrange(QUEUES)}\n"
