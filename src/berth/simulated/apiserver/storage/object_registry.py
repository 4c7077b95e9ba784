"""Creates, updates and deletes objects, like kube-apiserver's generic registry.

It sets the server's metadata, checks resource versions, separates status from spec, and counts generations. Deletions
honour finalizers and grace periods. An `Admission` supplies defaults and validation. Not thread-safe.
"""

from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Final, Protocol
from uuid import UUID

import msgspec

from berth.api.json_objects import JsonObject, items, parse_time, replaced, rfc3339, section, without
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.served_resources import ResourceTable, ServedResource
from berth.simulated.apiserver.storage.store import Entry, Key, Store, encode, entry_of

_SUFFIX_LETTERS: Final = "bcdfghjklmnpqrstvwxz2456789"
_SUFFIX_LENGTH: Final = 5  # as kube-apiserver appends to a `generateName`
_MAX_GENERATED_BASE: Final = 63 - _SUFFIX_LENGTH
_SERVER_FIELDS: Final = ("uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation")
_FINALIZERS: Final = {"Foreground": "foregroundDeletion", "Orphan": "orphan"}
_KEPT_NAMESPACES: Final = frozenset({"default", "kube-system", "kube-public"})
_NOT_ON_CREATE: Final = (*_SERVER_FIELDS, "managedFields", "selfLink", "resourceVersion")
_NOT_COUNTED: Final = frozenset({"apiVersion", "kind", "metadata", "status"})
_GENERATION_STAYS: Final = frozenset({"PriorityClass"})
_OMITTED_IF_EMPTY: Final = frozenset({"labels", "annotations", "finalizers", "ownerReferences", "generateName"})
# Kinds whose metadata cannot be written through the status subresource; "" stands for custom resources.
_STATUS_KEEPS_METADATA: Final = frozenset(
    {
        "",
        "CompositePodGroup",
        "CustomResourceDefinition",
        "DeviceTaintRule",
        "PodGroup",
        "ResourceClaim",
        "VolumeAttachment",
    }
)


class Admission(Protocol):
    """The interface through which the registry gets the defaults and the validation of each kind."""

    def create(self, resource: ServedResource, key: Key, obj: JsonObject) -> JsonObject:
        """Fill in the defaults of a new object, validate it, and return it. *obj* may be changed in place.

        Raises:
            StatusError: the object breaks a rule.
        """
        ...

    def update(self, resource: ServedResource, old: JsonObject, new: JsonObject, subresource: str) -> JsonObject:
        """Validate the change of an object from *old*, and return the object to store.

        Neither version may be changed in place.

        Raises:
            StatusError: the change breaks a rule.
        """
        ...


class Preconditions(msgspec.Struct, frozen=True):
    """The uid and resource version that the stored object must have. None matches any."""

    uid: str | None = None
    version: str | None = None


class DeleteOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The options of a DELETE request.

    Attributes:
        grace_s: the grace period of a pod; None for the pod's own.
        preconditions: the expected uid and resourceVersion.
        policy: `propagationPolicy`: `Background`, `Foreground` or `Orphan`; empty for the kind's default.
        dry_run: True to change nothing.
    """

    grace_s: int | None = None
    preconditions: Preconditions = msgspec.field(default_factory=Preconditions)
    policy: str = ""
    dry_run: bool = False


class Deletion(msgspec.Struct, frozen=True):
    """The result of a deletion: the object's last state, and whether it is removed or still terminating."""

    entry: Entry
    gone: bool


class ObjectRegistry:
    """The objects of one embedded API server.

    Args:
        store: holds the objects.
        table: the served kinds.
        admission: defaults and rules of single kinds.
        clock: the time; a plain function so that tests can set it.
        draw: returns 128 bits for a uid or a generated name. It gets kind, namespace and name in one text.
    """

    def __init__(
        self,
        store: Store,
        table: ResourceTable,
        admission: Admission,
        *,
        clock: Callable[[], datetime],
        draw: Callable[[str], int],
    ) -> None:
        self.store = store
        self.table = table
        self.clock = clock
        self._admission = admission
        self._draw = draw

    def now(self) -> str:
        """The current time, in RFC 3339 format."""
        return rfc3339(self.clock())

    def new_uid(self, resource: ServedResource, key: Key) -> str:
        return str(UUID(int=self._draw("/".join((resource.qualified, *key))), version=4))

    def new_name(self, resource: ServedResource, namespace: str, base: str) -> str:
        """Generate a name from a `generateName` that no object has yet."""
        while True:
            drawn = self._draw(f"{resource.qualified}/{namespace}/{base}").to_bytes(16)[:_SUFFIX_LENGTH]
            name = base[:_MAX_GENERATED_BASE] + "".join(_SUFFIX_LETTERS[each % len(_SUFFIX_LETTERS)] for each in drawn)
            if self.store.collection(resource).get((namespace, name)) is None:
                return name

    def get(self, resource: ServedResource, key: Key) -> Entry:
        """The object at *key*.

        Raises:
            StatusError: 404.
        """
        entry = self.store.collection(resource).get(key)
        if entry is None:
            raise errors.not_found(resource, key[1])
        return entry

    def create(self, resource: ServedResource, namespace: str, obj: JsonObject, *, dry_run: bool = False) -> Entry:
        """Store a new object.

        Args:
            resource: the kind.
            namespace: empty for cluster-scoped objects.
            obj: the object in its stored form, owned by this call from now on.
            dry_run: True to store nothing.

        Raises:
            StatusError: 409 if the name is taken; 404, 403, 422 if it breaks a rule.
        """
        metadata = _without_empties(without(section(obj, "metadata"), *_NOT_ON_CREATE))
        obj["metadata"] = metadata
        self._name(resource, namespace, metadata)
        metadata["uid"] = self.new_uid(resource, (namespace, metadata["name"]))
        metadata["creationTimestamp"] = self.now()
        if resource.generation:
            metadata["generation"] = 1
        if resource.has_status and not resource.status_on_create:
            obj.pop("status", None)
        key = (namespace, metadata["name"])
        obj = self._admission.create(resource, key, obj)
        if (taken := self.store.collection(resource).get(key)) is not None:
            raise errors.already_exists(resource, key[1], leaving="deletionTimestamp" in taken.obj["metadata"])
        return self._shown(obj) if dry_run else self.store.put(resource, key, obj)

    def _name(self, resource: ServedResource, namespace: str, metadata: JsonObject) -> None:
        if not metadata.get("name"):
            base = metadata.get("generateName")
            if not base:
                raise errors.invalid(
                    resource, "", [errors.required("metadata.name", "name or generateName is required")]
                )
            metadata["name"] = self.new_name(resource, namespace, base)
        if namespace:
            metadata["namespace"] = namespace
        else:
            metadata.pop("namespace", None)

    def update(
        self, resource: ServedResource, key: Key, new: JsonObject, *, subresource: str = "", dry_run: bool = False
    ) -> Entry:
        """Replace an object, unless the writer's resource version is outdated.

        Args:
            resource: the kind.
            key: namespace and name.
            new: the desired object, in its stored form. It may share parts with the stored object.
            subresource: `status` to change only that; empty for all but the status.
            dry_run: True to store nothing.

        Returns:
            The stored entry, which is the old one if nothing differs. If the update removed the last finalizer of a
            terminating object, its last state.

        Raises:
            StatusError: 404, 409 if the version or uid differs, 422 if the change is invalid.
        """
        entry = self.get(resource, key)
        self._check_version(resource, entry.obj, new)
        new = self._merged(resource, entry.obj, new, subresource)
        new = self._admission.update(resource, entry.obj, new, subresource)
        new = self._counted(resource, entry.obj, new)
        if new == entry.obj:
            return entry
        if dry_run:
            return self._shown(new)
        if _only_waits_for_finalizers(new):
            gone = self.store.remove(resource, key)
            return entry_of(new, gone.version)
        return self.store.put(resource, key, new)

    def replace(self, resource: ServedResource, key: Key, obj: JsonObject) -> Entry:
        """Store a state that the server itself computed, without checks."""
        return self.store.put(resource, key, obj)

    def _check_version(self, resource: ServedResource, old: JsonObject, new: JsonObject) -> None:
        metadata = section(new, "metadata")
        stored = old["metadata"]
        name = stored["name"]
        version = metadata.get("resourceVersion")
        if not version and not resource.unconditional_update:
            detail = "must be specified for an update"
            fault = errors.invalid_value("metadata.resourceVersion", 0, detail)
            raise errors.invalid(resource, name, [fault], named=resource.plural)
        if uid := metadata.get("uid"):
            check_storage_preconditions(resource, old, {"uid": uid})
        if version and version != stored["resourceVersion"]:
            raise errors.stale(resource, name)

    def _merged(self, resource: ServedResource, old: JsonObject, new: JsonObject, subresource: str) -> JsonObject:
        stored = old["metadata"]
        if subresource == "resize":
            new = {**old, "spec": _resized(old["spec"], section(new, "spec"))}
        elif subresource == "status":
            metadata = stored if resource.built_in_kind in _STATUS_KEEPS_METADATA else section(new, "metadata")
            if resource.built_in_kind == "Deployment":
                metadata = {**metadata, "labels": section(stored, "labels")}
            status = new.get("status")
            new = {**old, "metadata": {**metadata, "ownerReferences": items(stored, "ownerReferences")}}
            if status is not None:
                new["status"] = status
        elif resource.has_status:
            new = without(new, "status")
            if "status" in old:
                new["status"] = old["status"]
        metadata = _without_empties(without(section(new, "metadata"), "managedFields", "selfLink", *_SERVER_FIELDS))
        for name in (*_SERVER_FIELDS, "resourceVersion", "name", "namespace", "generateName"):
            if name in stored:
                metadata[name] = stored[name]
        return {**new, "metadata": metadata}

    def _counted(self, resource: ServedResource, old: JsonObject, new: JsonObject) -> JsonObject:
        if not resource.generation or resource.built_in_kind in _GENERATION_STAYS:
            return new
        changed = any(new.get(name) != old.get(name) for name in {*new, *old} - _NOT_COUNTED)
        return _next_generation(new) if changed else new

    def delete(self, resource: ServedResource, key: Key, options: DeleteOptions) -> Deletion:
        """Delete an object. If it has finalizers or a grace period, only set its deletionTimestamp.

        Raises:
            StatusError: 404, 409 if a precondition is not met.

        Source:
            k8s apiserver/pkg/registry/rest/delete.go, `BeforeDelete`; pkg/registry/core/pod/strategy.go,
            `CheckGracefulDelete`.
        """
        entry = self.get(resource, key)
        self.check_preconditions(resource, entry.obj, options.preconditions)
        if resource.built_in_kind == "Namespace":
            return self._delete_namespace(resource, entry, dry_run=options.dry_run)
        marked = self._marked(resource, _with_policy_finalizer(resource, entry.obj, options.policy), options)
        if marked is not entry.obj:
            entry = self._shown(marked) if options.dry_run else self.store.put(resource, key, marked)
        metadata = marked["metadata"]
        if metadata.get("finalizers") or metadata.get("deletionGracePeriodSeconds"):
            return Deletion(entry, gone=False)
        if not options.dry_run:
            entry = self.store.remove(resource, key)
        return Deletion(entry, gone=True)

    def _delete_namespace(self, resource: ServedResource, entry: Entry, *, dry_run: bool) -> Deletion:
        metadata = entry.obj["metadata"]
        name = metadata["name"]
        if name in _KEPT_NAMESPACES:
            raise errors.forbidden(resource, name, "this namespace may not be deleted")
        if dry_run or "deletionTimestamp" in metadata:
            return Deletion(entry, gone=False)
        metadata = {**metadata, "deletionTimestamp": self.now()}
        marked = {**entry.obj, "metadata": metadata, "status": {**entry.obj["status"], "phase": "Terminating"}}
        return Deletion(self.store.put(resource, ("", name), marked), gone=False)

    @staticmethod
    def check_preconditions(resource: ServedResource, obj: JsonObject, wanted: Preconditions) -> None:
        """Reject a deletion if the uid or resource version is not the expected one.

        Raises:
            StatusError: 409.
        """
        metadata = obj["metadata"]
        if wanted.uid is not None and wanted.uid != metadata["uid"]:
            why = (
                f"the UID in the precondition ({wanted.uid}) does not match the UID in record ({metadata['uid']}). "
                "The object might have been deleted and then recreated"
            )
            raise errors.conflict(resource, metadata["name"], why, named=resource.kind)
        if wanted.version is not None and wanted.version != metadata["resourceVersion"]:
            why = (
                f"the ResourceVersion in the precondition ({wanted.version}) does not match the ResourceVersion "
                f"in record ({metadata['resourceVersion']}). The object might have been modified"
            )
            raise errors.conflict(resource, metadata["name"], why, named=resource.kind)

    def _marked(self, resource: ServedResource, obj: JsonObject, options: DeleteOptions) -> JsonObject:
        """Return the object with a deletionTimestamp, or unchanged if it needs none.

        A pod gets one even if it is removed at once. Watchers then see an update and a deletion.
        """
        metadata = obj["metadata"]
        if resource.graceful:
            return self._marked_with_grace(obj, options.grace_s)
        if not metadata.get("finalizers") or "deletionTimestamp" in metadata:
            return obj
        return self._mark(obj, 0)

    def _marked_with_grace(self, obj: JsonObject, asked_s: int | None) -> JsonObject:
        metadata = obj["metadata"]
        if "deletionTimestamp" not in metadata:
            return self._mark(obj, _grace(obj, asked_s))
        kept_s = metadata.get("deletionGracePeriodSeconds", 0)
        if kept_s == 0 or asked_s is None or asked_s >= kept_s:
            return obj
        asked_s = 1 if asked_s < 0 else asked_s
        started = parse_time(metadata["deletionTimestamp"]) - timedelta(seconds=kept_s)
        due = started + timedelta(seconds=asked_s)
        now = self.clock()
        if due < now:
            due = now
            asked_s = min(asked_s, 1)
        metadata = {**metadata, "deletionTimestamp": rfc3339(due), "deletionGracePeriodSeconds": asked_s}
        return {**obj, "metadata": metadata}

    def _mark(self, obj: JsonObject, grace_s: int) -> JsonObject:
        due = self.clock() + timedelta(seconds=grace_s)
        metadata = {
            **obj["metadata"],
            "deletionTimestamp": rfc3339(due),
            "deletionGracePeriodSeconds": grace_s,
        }
        marked = {**obj, "metadata": metadata}
        return _next_generation(marked) if metadata.get("generation") else marked

    def _shown(self, obj: JsonObject) -> Entry:
        """Make the entry that a dry run returns. The entry is not stored, and keeps its resource version."""
        return Entry(obj, encode(obj), 0)


def check_storage_preconditions(resource: ServedResource, obj: JsonObject, wanted: JsonObject) -> None:
    """Reject a write if the uid or resource version is not the expected one.

    Args:
        resource: the kind.
        obj: the stored object.
        wanted: metadata with the expected `uid` and `resourceVersion`; both are optional.

    Raises:
        StatusError: 409.
    """
    stored = obj["metadata"]
    for name, title in (("uid", "UID"), ("resourceVersion", "ResourceVersion")):
        value = wanted.get(name)
        if value and value != stored[name]:
            path = "/".join(filter(None, (resource.plural, stored.get("namespace"), stored["name"])))
            why = (
                f"StorageError: invalid object, Code: 4, Key: /registry/{path}, ResourceVersion: 0, "
                f"AdditionalErrorMsg: Precondition failed: {title} in precondition: {value}, "
                f"{title} in object meta: {stored[name]}"
            )
            raise errors.conflict(resource, stored["name"], why)


def _with_policy_finalizer(resource: ServedResource, obj: JsonObject, policy: str) -> JsonObject:
    """Add the finalizer `foregroundDeletion` or `orphan` to an object, if its propagation policy needs one."""
    policy = policy or ("Orphan" if resource.built_in_kind == "Job" else "")
    stored = items(obj["metadata"], "finalizers")
    wanted = [name for name in stored if not policy or name not in _FINALIZERS.values()]
    if policy in _FINALIZERS:
        wanted.append(_FINALIZERS[policy])
    return obj if wanted == stored else replaced(obj, ("metadata", "finalizers"), wanted)


def _grace(pod: JsonObject, asked_s: int | None) -> int:
    spec = section(pod, "spec")
    if not spec.get("nodeName") or section(pod, "status").get("phase") in ("Succeeded", "Failed"):
        return 0
    grace_s = spec.get("terminationGracePeriodSeconds", 0) if asked_s is None else asked_s
    return 1 if grace_s < 0 else int(grace_s)


def _without_empties(metadata: JsonObject) -> JsonObject:
    return {name: value for name, value in metadata.items() if value or name not in _OMITTED_IF_EMPTY}


def _resized(spec: JsonObject, wanted: JsonObject) -> JsonObject:
    """Copy the containers' resources, and nothing else, into a pod's spec."""
    resources = {each["name"]: each.get("resources", {}) for each in items(wanted, "containers")}
    return {
        **spec,
        "containers": [
            {**each, "resources": resources.get(each["name"], each.get("resources", {}))} for each in spec["containers"]
        ],
    }


def _next_generation(obj: JsonObject) -> JsonObject:
    return replaced(obj, ("metadata", "generation"), obj["metadata"].get("generation", 0) + 1)


def _only_waits_for_finalizers(obj: JsonObject) -> bool:
    metadata = obj["metadata"]
    return (
        "deletionTimestamp" in metadata
        and not metadata.get("finalizers")
        and not metadata.get("deletionGracePeriodSeconds")
    )
