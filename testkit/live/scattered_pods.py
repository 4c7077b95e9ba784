"""`ScatteredPods`: a namespace whose own nodes have their free room in pieces. It needs controllers and kubelets."""

from collections import Counter
from collections.abc import Callable

from testkit.live.manifests import a_node, a_pod
from testkit.live.matching import quantity
from testkit.servers.client import NODES, ApiClient
from testkit.worlds import a_workload

from berth.api.json_objects import JsonObject, items, merge_patch

NODE_MILLI = 4000
_DEADLINE_S = 120


def serves(pod: JsonObject) -> bool:
    conditions = {each["type"]: each["status"] for each in items(pod["status"], "conditions")}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


class ScatteredPods:
    """One budget covers all workloads, and allows one disruption.

    Attributes:
        size: the number of their pods.
    """

    def __init__(self, api: ApiClient, name: str, nodes: int) -> None:
        self.api = api
        self.name = name
        self.size = 0
        self.pods_path = f"/api/v1/namespaces/{name}/pods"
        self.budget_path = f"/apis/policy/v1/namespaces/{name}/poddisruptionbudgets/all"
        api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        for number in range(nodes):
            api.create(a_node(f"{name}-{number}", cpu=f"{NODE_MILLI}m", labels={"pool": name}))

    def create(self, obj: JsonObject) -> JsonObject:
        return self.api.create(merge_patch(obj, {"metadata": {"namespace": self.name}}))

    def start(self, *workloads: tuple[str, str, int, int], **pod_spec: object) -> None:
        """Each is kind, name, replicas and milli-cores. Returns when the budget has counted them all."""
        for kind, name, replicas, milli in workloads:
            spec = {"podManagementPolicy": "Parallel", "serviceName": name} if kind == "StatefulSet" else {}
            pod = {"nodeSelector": {"pool": self.name}, **pod_spec}
            self.create(a_workload(kind, name, cpu=f"{milli}m", pod=pod, replicas=replicas, **spec))
            self.size += replicas
        self.wait(lambda pods: sum(map(serves, pods)) == self.size)
        budget = {"maxUnavailable": 1, "selector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]}}
        self.create(
            {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "all"}, "spec": budget}
        )
        self.api.wait_for(self.budget_path, lambda it: it["status"]["disruptionsAllowed"] == 1, deadline_s=_DEADLINE_S)

    def until_schedulable(self, node_number: int) -> None:
        """Returns when the scheduler knows a node. Pods that come earlier would all go to the other nodes."""
        self.create(a_pod("probe", nodeSelector={"kubernetes.io/hostname": f"{self.name}-{node_number}"}))
        self.wait(lambda pods: all(map(serves, pods)))
        self.api.delete(f"{self.pods_path}/probe")
        self.wait(lambda pods: not pods)

    def too_large(self, name: str, by_milli: int) -> JsonObject:
        """A manifest of a pod that asks for more than any node has free."""
        used = Counter[str]()
        for pod in filter(serves, self.pods()):
            cpu = pod["spec"]["containers"][0]["resources"]["requests"]["cpu"]
            used[pod["spec"]["nodeName"]] += int(1000 * quantity(cpu))
        milli = min(NODE_MILLI - min(used.values()) + by_milli, NODE_MILLI)
        return a_pod(name, cpu=f"{milli}m", nodeSelector={"pool": self.name})

    def pods(self) -> list[JsonObject]:
        return self.api.items(self.pods_path)

    def node_of(self, name: str) -> str:
        return str(self.api.get(f"{self.pods_path}/{name}")["spec"].get("nodeName", ""))

    def wait(self, accept: Callable[[list[JsonObject]], bool]) -> None:
        self.api.wait_for(self.pods_path, lambda it: accept(items(it, "items")), deadline_s=_DEADLINE_S, pause_s=0.2)

    def held(self) -> list[str]:
        """The nodes with any trace of a hold."""
        nodes = self.api.items(NODES, {"labelSelector": f"pool={self.name}"})
        traces = {it["metadata"]["name"]: f"{it.get('spec')} {it['metadata'].get('annotations')}" for it in nodes}
        return [name for name, text in traces.items() if "held-for" in text or "held-by" in text]

    def remove(self) -> None:
        self.api.delete(self.budget_path)
        for plural in ("deployments", "replicasets", "statefulsets"):
            self.api.delete(f"/apis/apps/v1/namespaces/{self.name}/{plural}")
        self.api.delete(self.pods_path)
        self.api.delete(NODES, params={"labelSelector": f"pool={self.name}"})
