"""The objects of a cluster, indexed by name, kind and owner.

Objects are decoded JSON without `kind` and `apiVersion`. Treat them as read-only.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from berth.api.json_objects import JsonObject, items, section

Label = tuple[str, str] | None  # every pod has None


class Id(NamedTuple):
    """The key of an object. The namespace is empty for cluster-scoped objects."""

    kind: str
    namespace: str
    name: str


def id_of(kind: str, obj: JsonObject) -> Id:
    return Id(kind, obj["metadata"].get("namespace", ""), obj["metadata"]["name"])


def full_kind(obj: JsonObject) -> str:
    """Return the kind of an object or owner reference, followed by the API group if that contains a dot.

    For example, the result is ``Job`` for batch/v1, and ``RayCluster.ray.io`` for a custom resource.
    """
    group = obj.get("apiVersion", "").rpartition("/")[0]
    return f"{obj.get('kind')}.{group}" if "." in group else str(obj.get("kind", ""))


class ControllerCache:
    """The objects of one cluster.

    Attributes:
        changes: the number of changes so far.
    """

    def __init__(self) -> None:
        self.changes = 0
        self._kinds: dict[str, dict[tuple[str, str], JsonObject]] = defaultdict(dict)
        self._ids: dict[str, Id] = {}  # by uid
        self._dependents: dict[str, dict[Id, None]] = defaultdict(dict)  # by the owner's uid, or `orphans_key`
        self._labelled: dict[tuple[str, str, Label], dict[str, JsonObject]] = {}  # by kind and namespace, then name

    def put(self, kind: str, obj: JsonObject) -> None:
        """Add or replace an object."""
        self.remove(kind, obj)
        key = id_of(kind, obj)
        self._kinds[kind][key[1:]] = obj
        self._ids[obj["metadata"]["uid"]] = key
        for uid in _owner_uids(key, obj):
            self._dependents[uid][key] = None
        for label in _labels(kind, obj):
            self._labelled.setdefault((kind, key.namespace, label), {})[key.name] = obj

    def remove(self, kind: str, obj: JsonObject) -> None:
        """Remove an object, if it is known."""
        self.changes += 1
        key = id_of(kind, obj)
        old = self._kinds[kind].pop(key[1:], None)
        if old is None:
            return
        self._ids.pop(old["metadata"]["uid"], None)
        for uid in _owner_uids(key, old):
            self._dependents[uid].pop(key, None)
            if not self._dependents[uid]:
                del self._dependents[uid]
        for label in _labels(kind, old):
            named = self._labelled[kind, key.namespace, label]
            del named[key.name]
            if not named:
                del self._labelled[kind, key.namespace, label]

    def get(self, kind: str, namespace: str, name: str) -> JsonObject | None:
        """The object of that name; None if there is none."""
        return self._kinds[kind].get((namespace, name))

    def all(self, kind: str) -> Iterator[JsonObject]:
        return iter(self._kinds[kind].values())

    def candidates(self, kind: str, obj: JsonObject) -> Iterator[JsonObject]:
        """Yield the pods that a budget *obj* may cover, or the budgets that may cover a pod *obj*."""
        other = "PodDisruptionBudget" if kind == "Pod" else "Pod"
        for label in _labels(kind, obj) if self._kinds[other] else ():
            yield from self._labelled.get((other, obj["metadata"]["namespace"], label), {}).values()

    def find(self, uid: str) -> Id | None:
        """The key of the object with this uid; None if there is none."""
        return self._ids.get(uid)

    def dependents(self, uid: str) -> list[tuple[Id, JsonObject]]:
        """The objects with an owner of this uid."""
        return [(key, self._kinds[key.kind][key[1:]]) for key in self._dependents.get(uid, ())]

    def orphans(self, kind: str, namespace: str) -> list[JsonObject]:
        return [obj for _, obj in self.dependents(orphans_key(kind, namespace))]


def _labels(kind: str, obj: JsonObject) -> tuple[Label, ...]:
    """Return the labels by which an object is indexed: all of a pod's, or one that a budget's selector requires."""
    if kind == "Pod":
        return None, *section(obj["metadata"], "labels").items()
    if kind == "PodDisruptionBudget":
        return (min(section(section(section(obj, "spec"), "selector"), "matchLabels").items(), default=None),)
    return ()


def _owner_uids(key: Id, obj: JsonObject) -> list[str]:
    return [owner["uid"] for owner in items(obj["metadata"], "ownerReferences")] or [orphans_key(*key[:2])]


def orphans_key(kind: str, namespace: str) -> str:
    """Return the key that takes the place of an owner's UID for the objects without an owner."""
    return f"{kind}/{namespace}"


def controller_of(obj: JsonObject) -> JsonObject | None:
    """The owner reference to the object's controller; None if it has none."""
    return next((owner for owner in items(obj["metadata"], "ownerReferences") if owner.get("controller")), None)
