"""Resolves controller references in a simulated cluster, such as from a pod to its ReplicaSet and Deployment."""

from collections.abc import Sequence

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.simulated.controllers.pods import belongs_to_node
from berth.simulated.controllers.state import Id, controller_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.jobs import direct_owner
from berth.tools.explain.facts.job_names import Owner


class Owners:
    """A cache of each object's chain of controllers. It is valid until a workload is added or removed."""

    def __init__(self, world: SimulatedCluster) -> None:
        self._world = world
        self._chains = dict[Id, list[Id]]()

    def above(self, obj: JsonObject) -> list[Id]:
        """Return the object's chain of controllers, nearest first. The last one may be missing from the cluster."""
        owner = controller_of(obj)
        return self._chain(Id(owner["kind"], obj["metadata"].get("namespace", ""), owner["name"])) if owner else []

    def _chain(self, key: Id) -> list[Id]:
        if key.kind == "Node":
            return []
        if key not in self._chains:
            self._chains[key] = [key]  # ends a cycle of owners
            if stored := self._world.get(*key):
                self._chains[key] = [key, *self.above(stored)]
        return self._chains[key]

    def workload(self, pod: Pod) -> str:
        """Return ``namespace/name`` of the pod's topmost controller, such as its Deployment, or else of the pod."""
        return f"{pod.metadata.namespace}/{self.top(pod)[1]}"

    def of_gang(self, members: Sequence[Pod], group: str) -> str:
        """Return a gang's display name: the workload that owns all *members*, or *group* if their workloads differ."""
        workloads = set(map(self.workload, members))
        return workloads.pop() if len(workloads) == 1 else group

    def top(self, pod: Pod) -> Owner:
        """Return the kind and name of the pod's topmost controller, or of the pod itself if it has no controller."""
        owner = next((each for each in pod.metadata.owner_references if each.controller), None)
        chain = self._chain(Id(owner.kind, pod.metadata.namespace, owner.name)) if owner else []
        if len(chain) == 1 and chain[0].kind == "ReplicaSet":  # its Deployment may be in no source
            return direct_owner(pod)
        return (chain[-1].kind, chain[-1].name) if chain else ("Pod", pod.metadata.name)

    def can_move(self, pod: Pod) -> bool:
        return not belongs_to_node(self._manifest(pod))

    def _manifest(self, pod: Pod) -> JsonObject:
        return self._world.get("Pod", pod.metadata.namespace, pod.metadata.name) or {"metadata": {}}
