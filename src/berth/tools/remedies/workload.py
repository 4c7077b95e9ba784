"""The workload of a pending pod, and the simulation of how its controller reacts to a remedy."""

from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import Final

from berth.api.json_objects import JsonObject, replaced, section
from berth.api.meta import PodKey
from berth.api.pod import Pod
from berth.simulated.controllers.pods import is_active
from berth.simulated.controllers.revisions import REVISION_HASH
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_api_server import ROLLED_OUT, key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.remedies.changes import Change, changed_pod, deleted_pods
from berth.tools.remedies.templates import changed_workload, with_injected_containers, workload_with_template

_MOST_ROLLED_OUT: Final = 50  # pods; a larger rollout would use up the time of the search


class Workload:
    """The pods that a remedy must get scheduled: a pod group, all pods of one controller, or a single pod.

    The attributes describe the state before any change.

    Attributes:
        members: the pod, then the other pending members of its group.
        replicas: the other pending pods of its workload, of any revision, except nominated pods. A group has none.
        alike: the replicas with the same direct controller, such as the same ReplicaSet.
        running: the workload's pods that are bound to nodes. It is empty for a group.
        manifest: the object with the pod template. None if unknown, or for a group, whose pods are changed one by one.
        lacking: the number of pods without a node, including those that a StatefulSet has yet to create.
    """

    def __init__(self, world: SimulatedCluster, members: Sequence[Pod]) -> None:
        self._world = world
        self._keys = dict.fromkeys(each.key for each in members)
        self.members = list(map(self._stored, members))
        is_group = world.cluster.group_of(members[0]) is not None
        self._owner = None if is_group else controller_of(self.members[0])
        self.manifest = None if is_group else workload_with_template(self.members[0], world.get)
        others = (each for each in self._waiting() if each.key not in self._keys)
        self.replicas = [self._stored(each) for each in others if not each.status.nominated_node_name]
        self.alike = [each for each in self.replicas if controller_of(each) == self._owner]
        self.running = self._running()
        self.lacking = max(self.count_lacking(), len(members))
        self._is_unapplied = False

    def count_as_running(self, pods: Sequence[JsonObject]) -> None:
        """Set the pods that run before an unapplied file changes the workload. A new template restarts all of them."""
        self.running = list(pods)
        self._is_unapplied = True

    def _stored(self, pod: Pod) -> JsonObject:
        return self._world.get("Pod", pod.metadata.namespace, pod.metadata.name) or {}

    def _controllers(self) -> set[str]:
        """Return the UIDs of the pods' controllers. For a Deployment, these are the ReplicaSets of all revisions."""
        owners = {self._owner["uid"]} if self._owner else set()
        return owners | {each["metadata"]["uid"] for each in self._replica_sets()}

    def _replica_sets(self) -> list[JsonObject]:
        if self.manifest is None or self.manifest["kind"] != "Deployment":
            return []
        return self._world.controlled_by([self.manifest["metadata"]["uid"]], "ReplicaSet")

    def _pods(self) -> list[JsonObject]:
        return self._world.controlled_by(self._controllers(), "Pod")

    def _waiting(self) -> list[Pod]:
        """Return the pending members, then the workload's other pending pods in the order of their arrival."""
        keys = dict.fromkeys((*self._keys, *(PodKey("/".join(key_in_store(each))) for each in self._pods())))
        pods = filter(None, map(self._world.cluster.unscheduled.get, keys))
        return [pod for pod in pods if pod.metadata.deletion_timestamp is None]

    def _running(self) -> list[JsonObject]:
        return [each for each in self._pods() if each["spec"].get("nodeName") and is_active(each)]

    def running_now(self) -> list[Pod]:
        """Return the workload's pods that have a node at this moment."""
        return [decoded(each, Pod) for each in self._running()]

    def waiting_uids(self) -> set[str]:
        """Return the UIDs of the workload's pods that are currently pending in the simulated cluster."""
        return {each.uid for each in self._waiting()}

    def count_lacking(self) -> int:
        """Count the pods that lack a node at this moment, also those that a StatefulSet has yet to create."""
        waiting = len(self._waiting())
        if not waiting:
            return 0
        if self.manifest and self.manifest["kind"] == "StatefulSet":
            return max(waiting, int(self.manifest["spec"].get("replicas", 1)) - len(self._running()))
        return waiting

    @property
    def has_rollouts(self) -> bool:
        return self.manifest is not None and self.manifest["kind"] in ROLLED_OUT

    @property
    def is_too_large(self) -> bool:
        """True if the rollout has too many pods to be simulated. Changes are then tried on the waiting pods only."""
        return self.has_rollouts and len(self.running) + self.lacking > _MOST_ROLLED_OUT

    def restarted_by(self, changes: Iterable[Change]) -> list[JsonObject] | None:
        """Return the running pods that restart because a remedy's *changes* edit the pod template and start a rollout.

        Returns None if the changes do not edit the template, or the template is unknown. Pods of an older revision do
        not count, because an earlier rollout is meant to replace them anyway.
        """
        if self.manifest is None or not any(each.of_pod and not each.renews for each in changes):
            return None
        return self._up_to_date

    @cached_property
    def _up_to_date(self) -> list[JsonObject]:
        def revision(pod: JsonObject) -> object:
            return controller_of(pod), section(pod["metadata"], "labels").get(REVISION_HASH)

        manifest = self.manifest or {}
        strategy = section(section(manifest, "spec"), "updateStrategy").get("type")
        replaces = self.has_rollouts and manifest["kind"] != "ReplicaSet" and strategy != "OnDelete"
        current = (each for each in self.running if self._is_unapplied or revision(each) == revision(self.members[0]))
        return list(current) if replaces else []

    def change(self, changes: Sequence[Change]) -> None:
        """Apply the *changes* to the simulated workload as the remedy's commands would, and requeue its pods."""
        world = self._world
        waiting = [*self.members, *self.replicas]
        simulates_rollout = self.has_rollouts and not self.is_too_large
        pair = changed_workload(waiting[0], changes, world.get) if simulates_rollout else None
        if pair is None:
            for each in waiting:
                world.put(changed_pod(each, changes))
            return
        old, new = pair
        for each in waiting:
            world.put(each)
        for each in (*self._replica_sets(), old):
            self._trigger_reconcile(each)
        if old["spec"]["template"] == new["spec"]["template"] and not any(each.renews for each in changes):
            world.put(new)
            return
        world.put(with_injected_containers(new, changed_pod(waiting[0], changes)))
        if new["kind"] != "Deployment":
            for each in (*waiting, *deleted_pods(changes)):
                world.delete(each)

    def _trigger_reconcile(self, workload: JsonObject) -> None:
        """Make the simulated controller act on *workload*. It ignores an existing workload until the spec changes."""
        stored = self._world.get(workload["kind"], *key_in_store(workload)) or workload
        later_s = section(stored, "spec").get("minReadySeconds", 0) + 1
        self._world.put(replaced(stored, ("spec", "minReadySeconds"), later_s))
        self._world.put(stored)
