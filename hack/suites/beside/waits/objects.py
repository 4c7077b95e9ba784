"""The pools, pods and workloads of the scenes, as JSON."""

from typing import Any, NamedTuple

from testkit.live.manifests import a_node, a_pod, a_taint

from berth.api.json_objects import JsonObject

OWN = "own-"
FOREIGN = "foreign-"
ZONE = "topology.kubernetes.io/zone"
LOW = {"priorityClassName": "low"}
HIGH = {"priorityClassName": "high"}
CRITICAL = {"priorityClassName": "system-cluster-critical"}
PRIORITY_CLASSES = [
    {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": value}
    for name, value in (("low", -10), ("high", 1000))
]
_NUM_ZONES = 3


class Pool(NamedTuple):
    """Equal nodes. A dedicated pool has a taint that keeps other pods away."""

    name: str
    num_nodes: int
    cpus: int
    is_dedicated: bool = False

    def node_names(self) -> list[str]:
        return [f"{self.name}-{number}" for number in range(self.num_nodes)]

    def nodes(self) -> list[JsonObject]:
        taints = [a_taint("pool", self.name)] if self.is_dedicated else []
        nodes = []
        for name in self.node_names():
            labels = {"pool": self.name, ZONE: zone_of(name)}
            node = a_node(name, cpu=str(self.cpus), memory="128Gi", labels=labels, taints=taints)
            node["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
            nodes.append(node)
        return nodes

    @property
    def tolerated(self) -> JsonObject:
        """The fields of a pod that may also use this pool."""
        return {"tolerations": [{"key": "pool", "value": self.name}]}

    @property
    def required(self) -> JsonObject:
        """The fields of a pod that may use only this pool."""
        return {"nodeSelector": {"pool": self.name}, **self.tolerated}


def zone_of(node_name: str) -> str:
    return f"zone-{int(node_name.rpartition('-')[2]) % _NUM_ZONES}"


def a_task(number: int, cpu: str, **fields: Any) -> JsonObject:
    """Return a foreign pod with a label of its own, as CI systems and Spark create them."""
    return a_pod(f"{FOREIGN}{number}", cpu=cpu, labels={"app": "batch", "task": str(number)}, **fields)


def a_replica(number: int, cpu: str, app: str = "batch", **fields: Any) -> JsonObject:
    """Return a foreign pod that equals the others of its *app*."""
    return a_pod(f"{FOREIGN}{number}", cpu=cpu, labels={"app": app}, **fields)


def a_workload(kind: str, pod: JsonObject, **spec: Any) -> JsonObject:
    """Return a workload that is named after *pod*, and has it as its template. A CronJob runs each minute."""
    name = pod["metadata"]["name"]
    metadata = {"labels": {"app": name}, "annotations": pod["metadata"].get("annotations", {})}
    head = {"kind": kind, "metadata": {"name": name, "namespace": "default"}}
    if kind not in {"Job", "CronJob"}:
        spec |= {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": metadata, "spec": pod["spec"]}}
        return {"apiVersion": "apps/v1", **head, "spec": spec}
    spec["template"] = {"metadata": metadata, "spec": {**pod["spec"], "restartPolicy": "Never"}}
    if kind == "CronJob":
        spec = {"schedule": "* * * * *", "jobTemplate": {"spec": spec}}
    return {"apiVersion": "batch/v1", **head, "spec": spec}
