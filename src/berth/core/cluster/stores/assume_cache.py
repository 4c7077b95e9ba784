"""`AssumeCache`: the objects of one kind, overlaid with the scheduler's changes that the watch has not confirmed.

A plugin assumes a change when it reserves an object for a pod, so that the next pod does not get the same object. It
also assumes a version that it has just written. An assumption ends with a later version, or with `restore`.

Source: k8s pkg/scheduler/util/assumecache/assume_cache.go.
"""

from collections.abc import Iterator

from berth.api.number_parsing import is_older
from berth.core.cluster.change_feed import Feed
from berth.core.cluster.stores.objects import ApiObject, Kind, Objects

_Key = tuple[str, str]


class AssumeError(Exception):
    """A change cannot be assumed, because the object was deleted or has changed meanwhile."""


class AssumeCache[K: ApiObject]:
    """A view of the API objects of one kind that includes the scheduler's changes before the watch confirms them.

    Such a change is *assumed*, as when a volume is chosen for a pod. `get`, `list` and `feed` prefer the assumed
    version of an object to the watched one.
    """

    def __init__(self, objects: Objects, kind: Kind[K]) -> None:
        self._objects = objects
        self._kind = kind
        self._assumed: dict[_Key, K] = {}
        self.feed = Feed(self.list)
        objects.feed(kind).follow(self._on_watch_event)

    def get(self, name: str, namespace: str = "") -> K | None:
        assumed = self._assumed.get((namespace, name))
        return self._objects.get(self._kind, name, namespace) if assumed is None else assumed

    def assumption(self, obj: K) -> K | None:
        """Return the scheduler's version of *obj* that the watch has not confirmed yet, or None if there is none."""
        return self._assumed.get(_key(obj))

    def assumptions(self) -> tuple[K, ...]:
        return tuple(self._assumed.values())

    def list(self) -> Iterator[K]:
        for stored in self._objects.list(self._kind):
            yield self._assumed.get(_key(stored), stored)

    def assume(self, changed: K) -> None:
        """Show *changed* in place of the watched object, until a newer version arrives or `restore` is called.

        Raises:
            AssumeError: the watched object has a newer resource version than *changed*, or does not exist.
        """
        key = _key(changed)
        stored = self._objects.get(self._kind, key[1], key[0])
        name = "/".join(part for part in key if part)
        if stored is None:
            raise AssumeError(f'could not find object "{name}"')
        known = stored.metadata.resource_version
        wanted = changed.metadata.resource_version
        if known != wanted and not is_older(known, wanted):
            raise AssumeError(f'"{name}" is out of sync (stored: {known}, assume: {wanted})')
        before = self._assumed.get(key, stored)
        self._assumed[key] = changed
        self.feed.publish(before, changed)

    def restore(self, changed: K) -> None:
        """Go back from the assumed version *changed* to the stored object.

        Does nothing if *changed* is no longer the assumed version.
        """
        key = _key(changed)
        if self._assumed.get(key) is changed:
            del self._assumed[key]
            stored = self._objects.get(self._kind, key[1], key[0])
            self.feed.publish(changed, stored)
            self._objects.released.append((self._kind, changed, stored))

    def _on_watch_event(self, old: K | None, new: K | None) -> None:
        stored = new if new is not None else old
        if stored is None:
            return
        assumed = self._assumed.get(_key(stored))
        if assumed is not None:
            if new is not None and not _ends(assumed, old, new):
                return
            del self._assumed[_key(stored)]
        self.feed.publish(old if assumed is None else assumed, new)


def _ends(assumed: ApiObject, old: ApiObject | None, new: ApiObject) -> bool:
    """Return True if *new* is later than the assumption, or if a restore of etcd has taken the object back."""
    version = new.metadata.resource_version
    if old is not None and is_older(version, old.metadata.resource_version):
        return True
    return version != assumed.metadata.resource_version and not is_older(version, assumed.metadata.resource_version)


def _key(obj: ApiObject) -> _Key:
    return obj.metadata.namespace, obj.metadata.name
