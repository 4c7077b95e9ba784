"""Resolves the tenant queue of a pod.

A bound or assumed pod is pinned to the queue that admitted it. Otherwise a tenant could escape limits and reclaim by
editing or deleting the PodGroup. The binding records that queue in an annotation, so the pin survives a scheduler
failover. Editing the annotation can move a pod only to a queue to which its namespace may submit.

A pod that names no queue joins the queue that lists its namespace, or the alphabetically first of several.
"""

from collections.abc import Callable, Hashable, Mapping
from typing import Any

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.volcano import ADMITTED_ANNOTATION
from berth.core.batch.quotas.queue_spec import Reader
from berth.core.batch.quotas.tree import QueueTree, TenantQueue
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.stores.objects import Objects


def link_key(namespace: str, name: str) -> Hashable:
    """Return the index key under which `PodIndex` lists the pods of the PodGroup *name*.

    The PodGroup names its pods' tenant queue, so those pods are recounted when it changes. The key has three elements,
    so it cannot collide with a ResourceClaim's (namespace, name) key.
    """
    return "link", namespace, name


def namespace_key(namespace: str) -> Hashable:
    return "namespace", namespace


class PodIndex[T]:
    """A reverse index from objects, such as queues, PodGroups and claims, to the pods whose quota depends on them."""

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


class QueueLookup:
    """Maps pods to tenant queues.

    Attributes:
        reader: the adapter for the configured quota API. None while quotas are disabled.
    """

    def __init__(
        self, objects: Objects, tree: QueueTree, owners_group_of: Callable[[Pod], str], profile_owners: ProfileOwners
    ) -> None:
        self.reader: Reader | None = None
        self._objects = objects
        self._owners_group_of = owners_group_of
        self._profile_owners = profile_owners
        self._tree = tree
        self._queues = tree.by_name
        self._cached: dict[str, tuple[Pod, TenantQueue | None]] = {}  # the results of `queue_of`, by UID
        self._cached_versions = -1, -1  # of the tree and of the PodGroups
        self._admitted: dict[PodUid, str] = {}  # the queues of placed pods
        self._namespace_defaults: dict[str, str] = {}  # by namespace: the queue of its pods that name none

    def leaf_of(self, pod: Pod) -> str:
        """Return the name of a pod's tenant queue, which need not exist, or an empty string if the pod has no queue."""
        return "" if self.ignores_queues(pod) else self._charged_leaf_of(pod)

    def _charged_leaf_of(self, pod: Pod) -> str:
        if self.reader is None:
            return ""
        if leaf := self._admitted.get(pod.uid):
            return leaf
        leaf = self.reader.leaf_of(pod, self._linked(pod))
        default = self._namespace_defaults.get(pod.metadata.namespace, "")
        if pod.spec.node_name and self.reader.link_kind is not None:
            return leaf if self._may_count_toward(leaf, pod) else default
        is_chosen = leaf and self.reader.needs_queue(leaf)  # naming `default` must not evade a limit
        return leaf if is_chosen or not default else default

    def ignores_queues(self, pod: Pod) -> bool:
        """Return True for a pod that really waits for kube-scheduler, in a copy of a cluster. Once bound, it counts."""
        owners = self._profile_owners
        return owners.is_for_kube_scheduler(pod) and pod.uid in owners.admitted and not pod.spec.node_name

    def keys_of(self, pod: Pod, leaf: str) -> tuple[Hashable, ...]:
        """Return the index keys of the objects that determine a pod's tenant queue: queues, its PodGroup and namespace.

        `PodIndex` lists the pod under each key, so that a change of one of these objects recounts the pod. *leaf* is
        the name of the pod's current queue. With ElasticQuotas, it is the only key.
        """
        if self.reader is None or self.reader.link_kind is None:
            return (leaf,)
        namespace = pod.metadata.namespace
        if pod.spec.node_name and pod.uid in self._admitted:  # a pod leaves `default` once its namespace has a queue
            return leaf, namespace_key(namespace)
        named = self.reader.leaf_of(pod, self._linked(pod))
        annotated = pod.metadata.annotations.get(ADMITTED_ANNOTATION, leaf)
        link = link_key(namespace, self.reader.link_of(pod) or self._owners_group_of(pod))
        return tuple(dict.fromkeys((leaf, named, annotated, link, namespace_key(namespace))))

    def _linked(self, pod: Pod) -> Any:
        reader = self.reader
        if reader is None or reader.link_kind is None:
            return None
        link = reader.link_of(pod) or self._owners_group_of(pod)
        return self._objects.get(reader.link_kind, link, pod.metadata.namespace) if link else None

    # -- placed pods ------------------------------------------------------------------------------------------------

    def admit(self, pod: Pod, *, is_assumed: bool) -> None:
        """Pin a bound or assumed pod to its tenant queue, so that later edits of its PodGroup cannot move it.

        An assumed pod (*is_assumed*) is pinned to its current queue. A bound pod is pinned to the queue that an
        annotation recorded at binding, or else to the queue that it names. A pod whose queue is still uncertain stays
        unpinned, because objects arrive in any order at startup. ElasticQuotas need no pin, because the namespace
        decides the queue.
        """
        reader = self.reader
        if reader is None or reader.link_kind is None or self._may_count_toward(self._admitted.get(pod.uid, ""), pod):
            return
        self.release(pod.uid)  # an administrator has deleted its queue, given it children, or moved the namespace
        if is_assumed:
            leaf = self.leaf_of(pod)
        elif not (leaf := pod.metadata.annotations.get(ADMITTED_ANNOTATION, "")):
            linked = self._linked(pod)
            leaf = reader.leaf_of(pod, linked) if linked or not reader.link_of(pod) else ""
            leaf = leaf if reader.needs_queue(leaf) else ""  # the namespace's default queue may arrive later
        if (parent := self._queues.get(leaf)) and parent.children:
            leaf = self._heir_of(parent, pod)
        if self._may_count_toward(leaf, pod):
            self._admitted[pod.uid] = leaf
            self._cached.pop(pod.uid, None)

    def _may_count_toward(self, leaf: str, pod: Pod) -> bool:
        """Return True if the pod's namespace may submit to the queue *leaf*, or could do so if the queue were open.

        Berth may not have placed the pod, and its owner writes the annotations. So the rules for pending pods apply: a
        parent takes no pods, and `default` takes none from a namespace that has another queue.
        """
        queue = self.queue_named(leaf, pod)
        if queue is None or queue.children or self.reader is None:
            return False
        return self.reader.needs_queue(leaf) or self._namespace_defaults.get(pod.metadata.namespace, leaf) == leaf

    def _heir_of(self, parent: TenantQueue, pod: Pod) -> str:
        """Return the queue below *parent* that takes over a bound pod, or an empty string if none may.

        A queue may get children while its pods run. They then stay under its limit, and can still be reclaimed.
        """
        heirs = [queue.name for queue in self._tree.below(parent) if self._may_count_toward(queue.name, pod)]
        default = self._namespace_defaults.get(pod.metadata.namespace, "")
        return default if default in heirs else min(heirs, default="")

    def release(self, uid: PodUid) -> None:
        self._admitted.pop(uid, None)
        self._cached.pop(uid, None)

    def release_all(self) -> None:
        self._admitted.clear()
        self.clear_cache()

    def annotations_for(self, pod: Pod) -> dict[str, str]:
        leaf = self._admitted.get(pod.uid)
        return {ADMITTED_ANNOTATION: leaf} if leaf else {}

    # -- queues -----------------------------------------------------------------------------------------------------

    def update_namespace_defaults(self) -> list[str]:
        """Recompute the default queue of each namespace, and return the namespaces whose default changed.

        A pod that names no queue joins the default queue of its namespace. That is the alphabetically first leaf queue
        whose namespace allowlist, set on the queue or on its ancestors, includes the namespace.
        """
        defaults: dict[str, str] = {}
        for name, queue in self._queues.items():
            lists = [level.spec.namespaces for level in queue.path if level.spec.namespaces is not None]
            if lists and not queue.children:
                for namespace in frozenset.intersection(*lists):
                    defaults[namespace] = min(name, defaults.get(namespace, name))
        changed = sorted({namespace for namespace, _ in defaults.items() ^ self._namespace_defaults.items()})
        self._namespace_defaults = defaults
        self.clear_cache()
        return changed

    def queue_named(self, leaf: str, pod: Pod) -> TenantQueue | None:
        """Return the queue *leaf*, if it exists and the pod may use it."""
        if (queue := self._queues.get(leaf)) is None:
            return None
        for level in queue.path:
            if level.spec.namespaces is not None and pod.metadata.namespace not in level.spec.namespaces:
                return None
        return queue

    def queue_of(self, pod: Pod) -> TenantQueue | None:
        if self.reader is None or not self._queues:
            return None
        link_kind = self.reader.link_kind
        versions = self._tree.all_changed_at, self._objects.version(link_kind) if link_kind else 0
        if self._cached_versions != versions:
            self._cached_versions = versions
            self._cached.clear()
        uid = pod.metadata.uid
        cached = self._cached.get(uid)
        if cached is None or cached[0] is not pod:
            cached = self._cached[uid] = pod, self.queue_named(self.leaf_of(pod), pod)
        return cached[1]

    def charged_queue_of(self, pod: Pod) -> TenantQueue | None:
        return self.queue_named(self._charged_leaf_of(pod), pod)

    def clear_cache(self) -> None:
        self._cached.clear()

    def refusal(self, pod: Pod) -> str:
        leaf = self.leaf_of(pod) if self._queues else ""
        queue = self._queues.get(leaf)
        if queue is None:
            return f"queue {leaf} does not exist" if leaf and self.reader and self.reader.needs_queue(leaf) else ""
        if queue.children:
            return f"queue {leaf} has child queues, and takes no pods itself"
        for level in queue.path:
            if level.spec.is_closed:
                return f"queue {level.name} is closed"
            if level.spec.namespaces is not None and pod.metadata.namespace not in level.spec.namespaces:
                return f"queue {level.name} does not allow the namespace {pod.metadata.namespace}"
        return ""
