"""A minimal API server for pods and nodes. The test decides when its watch events arrive."""

from collections.abc import Callable
from typing import Any

from msgspec.structs import replace
from testkit.drivers.scheduler_core import DrivenCluster
from testkit.generators.conflicting_pods import KINDS, named

from berth.api.meta import PodKey
from berth.api.node import Node
from berth.api.pod import Pod

GOING = "2030-01-01T00:00:00Z"


class Api:
    """The API server's objects, and the events that the scheduler has not received yet.

    Args:
        world: the scheduler that receives the events.
    """

    def __init__(self, world: DrivenCluster) -> None:
        self._world = world
        self.pods: dict[PodKey, Pod] = {}
        self.nodes: dict[str, Node] = {}
        self._outbox: list[Callable[[], object]] = []
        self._version = 0
        self._births = 0

    # -- what happens ---------------------------------------------------------------------------------------------

    def create_pod(self, kind: str, name: str, **fields: Any) -> None:
        """Create a pod, unless a pod of that name exists."""
        key = PodKey(f"default/{name}")
        if key not in self.pods:
            self._births += 1
            pod = self._stored(named(KINDS[kind], name, f"uid-{self._births}", **fields))
            self._outbox.append(lambda: self._world.add(pod))

    def change_pod(self, key: PodKey, change: Callable[[Pod], Pod]) -> None:
        """Change the pod of that name, if it exists."""
        if key in self.pods:
            pod = self._stored(change(self.pods[key]))
            self._outbox.append(lambda: self._world.add(pod))

    def mark_for_deletion(self, key: PodKey) -> None:
        """Make the pod terminating."""
        if key in self.pods and self.pods[key].metadata.deletion_timestamp is None:
            self.change_pod(key, lambda pod: replace(pod, metadata=replace(pod.metadata, deletion_timestamp=GOING)))

    def delete_pod(self, key: PodKey) -> None:
        """Remove the pod at once."""
        pod = self.pods.pop(key, None)
        if pod is not None:
            self._outbox.append(lambda: self._world.delete(pod))

    def bind(self, pod: Pod, node_name: str) -> bool:
        """Bind a pod, as the binding subresource does. Return False if the pod could not be bound."""
        stored = self.pods.get(pod.key)
        if stored is None or stored.uid != pod.uid or stored.spec.node_name or stored.metadata.deletion_timestamp:
            return False
        self.change_pod(pod.key, lambda old: _on(old, node_name))
        return True

    def nominate(self, pod: Pod, node_name: str) -> None:
        """Set a pod's nominated node, as a patch of its status does."""
        stored = self.pods.get(pod.key)
        if stored is not None and stored.uid == pod.uid and stored.status.nominated_node_name != node_name:
            self.change_pod(
                pod.key, lambda old: replace(old, status=replace(old.status, nominated_node_name=node_name))
            )

    def set_node(self, node: Node) -> None:
        self.nodes[node.metadata.name] = node
        self._outbox.append(lambda: self._world.set_node(node))

    def remove_node(self, name: str) -> None:
        if self.nodes.pop(name, None) is not None:
            self._outbox.append(lambda: self._world.remove_node(name))

    # -- what is shown --------------------------------------------------------------------------------------------

    def let_through(self, many: int | None = None) -> None:
        """Deliver the next events; all of them if None."""
        many = len(self._outbox) if many is None else many
        now = self._outbox[:many]
        self._outbox = self._outbox[many:]
        for show in now:
            show()

    def list_anew(self) -> None:
        """Drop the pending events, and deliver the current state, as a relist does."""
        self._outbox.clear()
        world = self._world
        for key in [key for key in world.listed if key not in self.pods]:
            world.delete(world.listed[key])
        world.add(*self.pods.values())
        for name in [name for name in world.nodes if name not in self.nodes]:
            world.remove_node(name)
        for node in self.nodes.values():
            if world.nodes.get(node.metadata.name) != node:
                world.set_node(node)

    def _stored(self, pod: Pod) -> Pod:
        self._version += 1
        pod = replace(pod, metadata=replace(pod.metadata, resource_version=str(self._version)))
        self.pods[pod.key] = pod
        return pod


def _on(pod: Pod, node_name: str) -> Pod:
    return replace(pod, spec=replace(pod.spec, node_name=node_name))
