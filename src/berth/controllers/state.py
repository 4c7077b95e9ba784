"""The objects of a cluster, indexed by name, kind and owner.

Objects are decoded JSON without `kind` and `apiVersion`. Treat them as read-only.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from berth.api.json_objects import JsonObject, items


class Id(NamedTuple):
    """The key of an object. The namespace is empty for cluster-scoped objects."""

    kind: str
    namespace: str
    name: str


def id_of(kind: str, obj: JsonObject) -> Id:
    return Id(kind, obj["metadata"].get("namespace", ""), obj["metadata"]["name"])


class ControllerCache:
    """The objects of one cluster.

    Attributes:
        changes: the number of changes so far.
    """

    def __init__(self) -> None:
        self.changes = 0
        self._kinds: dict[str, dict[str, dict[str, JsonObject]]] = defaultdict(lambda: defaultdict(dict))
        self._ids: dict[str, Id] = {}  # by uid
        self._dependents: dict[str, dict[Id, None]] = defaultdict(dict)  # by the owner's uid, or "kind/namespace"

    def put(self, kind: str, obj: JsonObject) -> None:
        """Add or replace an object."""
        self.remove(kind, obj)
        key = id_of(kind, obj)
        self._kinds[kind][key.namespace][key.name] = obj
        self._ids[obj["metadata"]["uid"]] = key
        for uid in _owner_uids(key, obj):
            self._dependents[uid][key] = None

    def remove(self, kind: str, obj: JsonObject) -> None:
        """Remove an object, if it is known."""
        self.changes += 1
        key = id_of(kind, obj)
        old = self._kinds[kind][key.namespace].pop(key.name, None)
        if old is None:
            return
        self._ids.pop(old["metadata"]["uid"], None)
        for uid in _owner_uids(key, old):
            self._dependents[uid].pop(key, None)
            if not self._dependents[uid]:
                del self._dependents[uid]

    def get(self, kind: str, namespace: str, name: str) -> JsonObject | None:
        """The object of that name; None if there is none."""
        return self._kinds[kind].get(namespace, {}).get(name)

    def all(self, kind: str) -> Iterator[JsonObject]:
        return (obj for named in self._kinds[kind].values() for obj in named.values())

    def in_namespace(self, kind: str, namespace: str) -> Iterator[JsonObject]:
        return iter(self._kinds[kind].get(namespace, {}).values())

    def find(self, uid: str) -> Id | None:
        """The key of the object with this uid; None if there is none."""
        return self._ids.get(uid)

    def dependents(self, uid: str) -> list[tuple[Id, JsonObject]]:
        """The objects with an owner of this uid."""
        return [(key, self._kinds[key.kind][key.namespace][key.name]) for key in self._dependents.get(uid, ())]

    def orphans(self, kind: str, namespace: str) -> list[JsonObject]:
        return [obj for _, obj in self.dependents(f"{kind}/{namespace}")]


def _owner_uids(key: Id, obj: JsonObject) -> list[str]:
    return [owner["uid"] for owner in items(obj["metadata"], "ownerReferences")] or [f"{key.kind}/{key.namespace}"]


def controller_of(obj: JsonObject) -> JsonObject | None:
    """The owner reference to the object's controller; None if it has none."""
    return next((owner for owner in items(obj["metadata"], "ownerReferences") if owner.get("controller")), None)
