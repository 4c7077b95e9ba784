"""`Routes`: finds the queue of a pod. A `PodIndex` finds the pods that the change of an object concerns."""

from collections.abc import Hashable, Mapping
from typing import Generic, TypeVar

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.objects import Objects
from berth.core.cluster.quotas.specs import Reader
from berth.core.cluster.quotas.tree import QueueTree, QuotaQueue

T = TypeVar("T")


def link_key(namespace: str, name: str) -> Hashable:
    """Return the key in a `PodIndex` for an object that names the queue of pods. It differs from that of a claim."""
    return "link", namespace, name


class PodIndex(Generic[T]):
    """Pods with a value each, filed under the things on which their queue or load depends."""

    def __init__(self) -> None:
        self._keys: dict[PodUid, tuple[Hashable, ...]] = {}
        self._pods: dict[Hashable, dict[PodUid, T]] = {}

    def put(self, uid: PodUid, keys: tuple[Hashable, ...], value: T) -> None:
        if self._keys.get(uid, keys) != keys:
            self.drop(uid)
        self._keys[uid] = keys
        for key in keys:
            self._pods.setdefault(key, {})[uid] = value

    def drop(self, uid: PodUid) -> None:
        for key in self._keys.pop(uid, ()):
            pods = self._pods[key]
            del pods[uid]
            if not pods:
                del self._pods[key]

    def under(self, key: Hashable) -> Mapping[PodUid, T]:
        return self._pods.get(key, {})


class Routes:
    """Leads from pods to the queues of a tree.

    Attributes:
        reader: None while quotas are switched off.
    """

    def __init__(self, objects: Objects, tree: QueueTree) -> None:
        self.reader: Reader | None = None
        self._objects = objects
        self._queues = tree.by_name

    def leaf_of(self, pod: Pod) -> str:
        """Return the name of the queue that a pod asks for. The queue may not exist."""
        reader = self.reader
        if reader is None:
            return ""
        if reader.link_kind is None or not (link := reader.link_of(pod)):
            return reader.leaf_of(pod, None)
        return reader.leaf_of(pod, self._objects.get(reader.link_kind, link, pod.metadata.namespace))

    def keys_of(self, pod: Pod, leaf: str) -> tuple[Hashable, ...]:
        """Return a pod's keys for a `PodIndex`. The key of a queue is its name."""
        link = self.reader.link_of(pod) if self.reader and self.reader.link_kind else ""
        return (leaf, link_key(pod.metadata.namespace, link)) if link else (leaf,)

    def queue_named(self, leaf: str, pod: Pod) -> QuotaQueue | None:
        """Return the queue *leaf*, if it exists and the pod may use it."""
        queue = self._queues.get(leaf)
        for each in queue.path if queue else ():
            if each.spec.namespaces is not None and pod.metadata.namespace not in each.spec.namespaces:
                return None
        return queue

    def queue_of(self, pod: Pod) -> QuotaQueue | None:
        return self.queue_named(self.leaf_of(pod), pod) if self._queues else None

    def refusal(self, pod: Pod) -> str:
        leaf = self.leaf_of(pod) if self._queues else ""
        queue = self._queues.get(leaf)
        if queue is None:
            return f"queue {leaf} does not exist" if leaf and self.reader and self.reader.needs_queue(leaf) else ""
        if queue.children:
            return f"queue {leaf} has child queues, and takes no pods itself"
        for each in queue.path:
            if each.spec.is_closed:
                return f"queue {each.name} is closed"
            if each.spec.namespaces is not None and pod.metadata.namespace not in each.spec.namespaces:
                return f"queue {each.name} does not allow the namespace {pod.metadata.namespace}"
        return ""
