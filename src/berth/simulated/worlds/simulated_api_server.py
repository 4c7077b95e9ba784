"""The in-process API server of a simulated cluster. It shares its storage and admission code with `berth sandbox`.

Unlike in the sandbox, stored objects keep `apiVersion` and `kind`, any kind is served without a CRD, and UIDs are
derived from names, so that runs are reproducible.
"""

import re
from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from hashlib import blake2b
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, items, merge_patch, replaced, rfc3339, section, without, without_nulls
from berth.api.quantity import QuantityError
from berth.api.selectors import SelectorError
from berth.simulated.apiserver.kinds.catalogue import built_in
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.apiserver.kinds.fields import message_of
from berth.simulated.apiserver.kinds.normalization import MismatchError, conformed, without_empty_fields
from berth.simulated.apiserver.kinds.served_resources import ResourceTable, ServedResource
from berth.simulated.apiserver.storage.admission import DefaultAdmission
from berth.simulated.apiserver.storage.object_registry import ObjectRegistry
from berth.simulated.apiserver.storage.pod_writes import PodWrites
from berth.simulated.apiserver.storage.store import Change, Collection, Entry, Key, Store, encode, stamp
from berth.simulated.controllers.state import Id, controller_of
from berth.simulated.worlds.snapshot import InputError, title_of

ROLLED_OUT: Final = frozenset({"Deployment", "ReplicaSet", "StatefulSet", "DaemonSet"})
OBJECT_FAULTS: Final = (StatusError, SelectorError, QuantityError, msgspec.ValidationError)


def key_in_store(obj: JsonObject) -> Key:
    return obj["metadata"].get("namespace", ""), obj["metadata"].get("name", "")


def kind_name(resource: ServedResource) -> str:
    """Return the name to look up a kind by: ``Pod`` for a built-in kind, ``KIND.GROUP`` for a custom one."""
    return resource.built_in_kind or f"{resource.kind}.{resource.group}"


def plural_of(manifest: JsonObject) -> str:
    """The manifest's field `plural`, or else the regular plural of its kind."""
    stem = re.sub(r"(?<=[^aeiou])y$", "ie", re.sub(r"(s|x|ch|sh)$", r"\1e", manifest["kind"].lower()))
    return str(manifest.get("plural", f"{stem}s"))


@contextmanager
def naming(obj: JsonObject, places: Mapping[str, str] | None = None) -> Iterator[None]:
    """Re-raise API and validation errors as an `InputError` that names *obj*, and its file and line from *places*."""
    try:
        yield
    except OBJECT_FAULTS as error:
        cause = error.__cause__
        text = f"{cause.place}: {cause}, got {cause.value!r:.80}" if isinstance(cause, MismatchError) else str(error)
        raise InputError(": ".join(filter(None, ((places or {}).get(title_of(obj)), title_of(obj), text)))) from error


class _LazyCollection(Collection):
    def __init__(self, before_lookup: Callable[[Key], None]) -> None:
        super().__init__(history=1)
        self._before_lookup = before_lookup

    def get(self, key: Key) -> Entry | None:
        self._before_lookup(key)
        return super().get(key)


class _TypedStore(Store):
    def make_lazy(self, resource: ServedResource, before_lookup: Callable[[Key], None]) -> None:
        self._collections[resource.collection] = _LazyCollection(before_lookup)

    def put(self, resource: ServedResource, key: Key, obj: JsonObject) -> Entry:
        if "kind" not in obj:
            obj = {"apiVersion": resource.api_version, "kind": resource.kind, **obj}
        return super().put(resource, key, obj)

    def _entry(self, obj: JsonObject) -> Entry:
        """Build a store entry without encoding the object, because a simulation has no HTTP clients."""
        return Entry(stamp(obj, self.version), b"", self.version)


class _WhatIfAdmission(DefaultAdmission):
    def __init__(self, store: Store, table: ResourceTable, now: Callable[[], str], minor: str) -> None:
        super().__init__(store, table, now, minor)
        self.member_patches: dict[Id, JsonObject] = {}

    def create(self, resource: ServedResource, key: Key, obj: JsonObject) -> JsonObject:
        if self.member_patches and resource.built_in_kind == "Pod":
            group = section(section(obj, "spec"), "schedulingGroup").get("podGroupName", "")
            if patch := self.member_patches.get(Id("PodGroup", key[0], group)):
                obj["spec"] = merge_patch(obj["spec"], patch)
        return super().create(resource, key, obj)

    def _set_priority(self, resource: ServedResource, name: str, spec: JsonObject) -> None:
        """Set the priority from the class, unless the spec has one: a simulation may use a value without a class."""
        if spec.get("priority") is None:
            super()._set_priority(resource, name, spec)


class SimulatedApiServer:
    """An API server in memory. A rejected write raises `StatusError`.

    Attributes:
        now_s: the virtual time.
        changes: the watch events that `SimulatedCluster` has not delivered yet.
        ranks: a sequence number for each UID in the order of creation, including deleted objects.
        absent_owners: the UIDs of controllers that loaded objects refer to, but that the snapshot lacks.
        member_patches: merge patches for the specs of new pods, by their built-in PodGroup.
        notes: caveats to show to the user. If a note says why a workload cannot create pods, its value is the
            workload's UID. Otherwise the value is empty.
    """

    def __init__(self, minor: str, now_s: float) -> None:
        self.now_s = now_s
        self.changes: deque[tuple[ServedResource, Change]] = deque()
        self.ranks: dict[str, int] = {}
        self.absent_owners: dict[Id, str] = {}
        self.notes: dict[str, str] = {}
        self.store = _TypedStore(history=1)
        table = built_in(minor, pod_groups=True)
        self.store.observe(self._changed)
        admission = _WhatIfAdmission(self.store, table, lambda: rfc3339(self.clock()), minor)
        self.member_patches = admission.member_patches
        self.registry = ObjectRegistry(self.store, table, admission, clock=self.clock, draw=self._draw)
        self.pod_writes = PodWrites(self.registry)
        self.resources = {kind_name(each): each for each in reversed(list(table))}
        self._by_group = {(each.group, each.kind): each for each in reversed(list(table))}
        self._draws: Counter[str] = Counter()
        self._drawn: list[str] = []

    def clock(self) -> datetime:
        return datetime.fromtimestamp(self.now_s, UTC)

    def note(self, text: str, lacks_pods: JsonObject | None = None) -> None:
        self.notes[text] = lacks_pods["metadata"]["uid"] if lacks_pods else ""

    def resource_of(self, obj: JsonObject) -> ServedResource:
        group, _, version = obj["apiVersion"].rpartition("/")
        resource = self._by_group.get((group, obj["kind"]))
        if resource is None:
            resource = ServedResource(
                group=group,
                version=version,
                kind=obj["kind"],
                plural=plural_of(obj),
                namespaced="namespace" in obj["metadata"],
                typed_items=True,
            )
            self.registry.table.add(resource)
            self._by_group[group, resource.kind] = self.resources[kind_name(resource)] = resource
        return resource

    def get(self, kind: str, namespace: str, name: str) -> JsonObject | None:
        entry = self.store.collection(self.resources[kind]).get((namespace, name)) if kind in self.resources else None
        return None if entry is None else entry.obj

    def stored(self, obj: JsonObject) -> JsonObject | None:
        """Return the stored object with the kind and name of *obj*, or None."""
        return self.get(kind_name(self.resource_of(obj)), *key_in_store(obj))

    def entries(self, resource: ServedResource) -> list[Entry]:
        """Return the store's entries of a resource, in the order of their arrival."""
        return sorted(self.store.collection(resource).entries(), key=self.rank_of)

    def rank_of(self, entry: Entry) -> int:
        return self.ranks[entry.obj["metadata"]["uid"]]

    def all(self, kind: str) -> list[JsonObject]:
        return [each.obj for each in self.entries(self.resources[kind])] if kind in self.resources else []

    def put(self, obj: JsonObject) -> JsonObject:
        """Store an object without validation or admission. Only its UID, creation time and versions are filled in."""
        resource = self.resource_of(obj)
        key = key_in_store(obj)
        old = self.stored(obj)
        meta = dict(obj["metadata"])
        before = old["metadata"] if old else {}
        meta["uid"] = meta.get("uid") or before.get("uid") or self.registry.new_uid(resource, key)
        if not meta.get("creationTimestamp"):
            meta["creationTimestamp"] = before.get("creationTimestamp") or self.registry.now()
        if old and before["uid"] != meta["uid"]:
            self.store.remove(resource, key)
        elif old and resource.generation:
            meta["generation"] = before["generation"] + (old.get("spec") != obj.get("spec"))
        if resource.generation:
            meta.setdefault("generation", 1)
        return self.store.put(resource, key, {**obj, "metadata": meta}).obj

    def before_pod_lookup(self, store_pod: Callable[[Key], None]) -> None:
        """Call *store_pod* whenever a pod is read or written by name. No pod may be stored yet."""
        self.store.make_lazy(self.resources["Pod"], store_pod)

    def store_existing(self, obj: JsonObject) -> JsonObject:
        """Store an object that the cluster had from the start, without a watch event."""
        stored = self.put(obj)
        self.changes.pop()
        self.note_owner(stored)
        return stored

    def note_owner(self, obj: JsonObject) -> None:
        if owner := controller_of(obj):
            self.absent_owners[Id(owner["kind"], obj["metadata"].get("namespace", ""), owner["name"])] = owner["uid"]

    def remove(self, obj: JsonObject) -> None:
        resource = self.resource_of(obj)
        key = key_in_store(obj)
        self.registry.get(resource, key)
        self.store.remove(resource, key)

    def checked(self, obj: JsonObject) -> JsonObject:
        """Return a copy of *obj* with checked types and canonical quantities. Unknown fields get a note."""
        resource = self.resource_of(obj)
        text = encode(without(obj, "apiVersion", "kind"))
        copy = msgspec.json.decode(text)
        body, unknown = conformed(resource, without_nulls(copy) if b"null" in text else copy)
        if known := message_of(resource):
            body = without_empty_fields(known, body)
        if unknown and not obj["metadata"].get("uid"):
            self.note(f"{title_of(obj)}: unknown fields are ignored: {', '.join(unknown)}.")
        if obj["kind"] == "Pod" and (body.get("spec") or {}).get("workloadRef"):
            self.note("Pods with spec.workloadRef are placed one by one: Berth lacks the Workload API of 1.35.")
        return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **body}

    def apply(self, manifest: JsonObject) -> JsonObject:
        """Create or update an object, with admission. A pod of the same name is replaced."""
        resource = self.resource_of(manifest)
        new = self.checked(manifest)
        namespace = (new["metadata"].get("namespace") or "default") if resource.namespaced else ""
        key = namespace, new["metadata"].get("name", "")
        old = self.get(kind_name(resource), *key)
        self.add_namespace(namespace)
        if old is None:
            return self._create(resource, key, new)
        if resource.built_in_kind == "Pod":
            self.store.remove(resource, key)
            return self._create(resource, key, new)
        merged = self.checked(merge_patch(old, replaced(manifest, ("metadata", "uid"), old["metadata"]["uid"])))
        merged["metadata"]["resourceVersion"] = old["metadata"]["resourceVersion"]
        if resource.built_in_kind in ROLLED_OUT and items(pod_spec := new["spec"]["template"]["spec"], "containers"):
            merged["spec"]["template"]["spec"] = pod_spec  # a merge would keep fields that the manifest has removed
        updated = self.registry.update(resource, key, merged).obj
        return self.put({**updated, "status": merged["status"]}) if resource.status_on_create else updated

    def _create(self, resource: ServedResource, key: Key, new: JsonObject) -> JsonObject:
        """Create an object. An apps/v1 workload gets the UID that existing objects' owner references give it."""
        uid = self.absent_owners.get(Id(resource.kind, *key))
        is_absent_owner = uid is not None and uid not in self.ranks
        if not is_absent_owner or resource.built_in_kind not in ROLLED_OUT:
            return self.registry.create(resource, key[0], new).obj
        admitted = self.registry.create(resource, key[0], new, dry_run=True).obj
        return self.put(replaced(admitted, ("metadata", "uid"), uid))

    def add_namespace(self, name: str) -> None:
        if name and self.get("Namespace", "", name) is None:
            self.registry.create(self.resources["Namespace"], "", {"metadata": {"name": name}})

    @contextmanager
    def trial(self) -> Iterator[None]:
        """Restore the notes and the generator of names and UIDs after the block. The caller restores the objects."""
        drawn = len(self._drawn)
        ranks = len(self.ranks)
        notes = dict(self.notes)
        try:
            yield
        finally:
            self._draws.subtract(self._drawn[drawn:])
            del self._drawn[drawn:]
            while len(self.ranks) > ranks:
                self.ranks.popitem()
            self.notes = notes

    def _draw(self, name: str) -> int:
        self._draws[name] += 1
        self._drawn.append(name)
        return int.from_bytes(blake2b(f"{name}/{self._draws[name]}".encode(), digest_size=16).digest())

    def _changed(self, resource: ServedResource, change: Change) -> None:
        self.ranks.setdefault(change.entry.obj["metadata"]["uid"], len(self.ranks))
        self.changes.append((resource, change))
