"""Caches the latest version of each watched API object other than pods and nodes, and reports its changes.

Source: the informer listers of client-go.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple, Protocol

import msgspec

from berth.api.dra import ResourceClaim
from berth.api.meta import ObjectMeta
from berth.api.storage import PersistentVolume, PersistentVolumeClaim
from berth.core.cluster.change_feed import Change, Feed

_Awaited = PersistentVolume | PersistentVolumeClaim | ResourceClaim


class ApiObject(Protocol):
    """Any API object, which is anything with metadata."""

    @property
    def metadata(self) -> ObjectMeta:
        """The object's name, namespace and resource version."""


class Kind[K: ApiObject](msgspec.Struct, frozen=True):
    """Describes an API resource that the scheduler can watch: its path, its type, and which objects to watch.

    Attributes:
        name: such as ``PersistentVolumeClaim``.
        type: the struct to decode into.
        group_version: such as ``v1`` or ``apps/v1``.
        plural: the name of the resource in paths.
        event_resource: its name in cluster events. Empty if plugins cannot register for it.
        field_selector: limits the watched objects.
        may_come_later: True if the resource may be installed later, so that discovery is retried until it is served.
        namespace: the only namespace that is watched; empty for all.
        object_name: the only name that is watched; empty for all.
        if_forbidden: a message about what stops working without permission to read this kind. If empty, the permission
            is required, and the pods that need the kind wait for it.
        may_be_stale: True if no pod waits while the watch of this kind is interrupted.
        older_versions: group versions with the same fields, newest first, for servers that lack *group_version*.
    """

    name: str
    type: type[K]
    group_version: str
    plural: str
    event_resource: str = ""
    field_selector: str = ""
    may_come_later: bool = False
    namespace: str = ""
    object_name: str = ""
    if_forbidden: str = ""
    may_be_stale: bool = False
    older_versions: tuple[str, ...] = ()

    @property
    def group_versions(self) -> tuple[str, ...]:
        return self.group_version, *self.older_versions

    def as_served(self, serves: Callable[[str, str], bool]) -> Kind[K] | None:
        """Return this kind in the newest version for which *serves* accepts the group version and the plural."""
        version = next((each for each in self.group_versions if serves(each, self.plural)), None)
        return None if version is None else msgspec.structs.replace(self, group_version=version)

    @property
    def path(self) -> str:
        """The API path that lists the objects of all namespaces."""
        return f"/{'apis' if '/' in self.group_version else 'api'}/{self.group_version}/{self.plural}"

    @property
    def watched_path(self) -> str:
        """The API path that lists the objects of the watched namespaces."""
        if not self.namespace:
            return self.path
        return f"{self.path.removesuffix(self.plural)}namespaces/{self.namespace}/{self.plural}"


class Follow(NamedTuple):
    """A plugin's request to register the event handler *changed* for a resource kind or another event *source*.

    The handler gets an add event for every existing object, and then each later change.
    """

    source: Kind[Any] | Feed
    changed: Change


class _Store(msgspec.Struct):
    feed: Feed
    by_namespace: dict[str, dict[str, Any]] = msgspec.field(default_factory=dict)
    version: int = 0


class Objects:
    """All objects by kind, namespace and name.

    Attributes:
        released: assumptions that ended without a watch event: the kind, the assumed object, and the stored one or
            None. The scheduler drains this queue to requeue unschedulable pods.
    """

    def __init__(self) -> None:
        self.released: deque[tuple[Kind[Any], Any, Any]] = deque()
        self._stores: dict[str, _Store] = {}

    def get[K: ApiObject](self, kind: Kind[K], name: str, namespace: str = "") -> K | None:
        found: K | None = self._store(kind).by_namespace.get(namespace, {}).get(name)
        return found

    def list[K: ApiObject](self, kind: Kind[K], namespace: str | None = None) -> Iterator[K]:
        """The objects of one namespace or of all, each namespace in the order of arrival."""
        store = self._store(kind)
        if namespace is not None:
            yield from store.by_namespace.get(namespace, {}).values()
            return
        for objects in store.by_namespace.values():
            yield from objects.values()

    def version(self, kind: Kind[Any]) -> int:
        """A counter that grows with every change of an object of this kind."""
        return self._store(kind).version

    def put[K: ApiObject](self, kind: Kind[K], obj: K) -> K | None:
        """Record a new or changed object. Returns its previous version.

        Raises:
            Exception: an event handler failed. The object is still stored, and all other handlers were called.
        """
        store = self._store(kind)
        objects = store.by_namespace.setdefault(obj.metadata.namespace, {})
        old: K | None = objects.get(obj.metadata.name)
        objects[obj.metadata.name] = obj
        self._changed(store, old, obj)
        return old

    def remove[K: ApiObject](self, kind: Kind[K], name: str, namespace: str = "") -> K | None:
        """Remove an object. Returns its last version, or None if it was unknown.

        Raises:
            Exception: an event handler failed. The object is still removed, and all other handlers were called.
        """
        store = self._store(kind)
        objects = store.by_namespace.get(namespace, {})
        old: K | None = objects.pop(name, None)
        if old is not None:
            if not objects:  # the namespace may be gone for good
                del store.by_namespace[namespace]
            self._changed(store, old, None)
        return old

    def feed(self, kind: Kind[Any]) -> Feed:
        return self._store(kind).feed

    def _store(self, kind: Kind[Any]) -> _Store:
        store = self._stores.get(kind.name)
        if store is None:
            store = self._stores[kind.name] = _Store(Feed(lambda: self.list(kind)))
        return store

    @staticmethod
    def _changed(store: _Store, old: Any, new: Any) -> None:
        store.version += 1
        store.feed.publish(old, new)


class ObjectWaits:
    """Wakes up a pod's binding when a PersistentVolume, PVC or ResourceClaim that it waits for changes.

    The cache owns the callbacks, because an in-flight binding continues after a reload has replaced its plugin.

    Claims are named by ``namespace/name``, and volumes by name.
    """

    def __init__(self, *feeds: Feed) -> None:
        self._wakers: dict[str, list[Callable[[], None]]] = {}
        for feed in feeds:
            feed.follow(self._changed)

    @contextmanager
    def waking(self, wake: Callable[[], None], keys: Iterable[str]) -> Iterator[None]:
        """Within the block, call *wake* whenever one of the volumes or claims in *keys* changes.

        A key is a PersistentVolume's name, or a claim's ``namespace/name``.
        """
        distinct = frozenset(keys)
        for key in distinct:
            self._wakers.setdefault(key, []).append(wake)
        try:
            yield
        finally:
            for key in distinct:
                self._wakers[key].remove(wake)
                if not self._wakers[key]:
                    del self._wakers[key]

    def _changed(self, old: _Awaited | None, new: _Awaited | None) -> None:
        changed = new or old
        if self._wakers and changed is not None:
            for wake in [wake for key in _keys(changed) for wake in self._wakers.get(key, ())]:
                wake()


def _keys(changed: _Awaited) -> Iterator[str]:
    if not isinstance(changed, PersistentVolume):
        yield changed.key
        return
    yield changed.metadata.name
    if claim := changed.spec.claim_ref:  # a claim does not know the name of its new volume in advance
        yield f"{claim.namespace}/{claim.name}"
