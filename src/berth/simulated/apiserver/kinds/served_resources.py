"""The resources that the embedded API server serves: names, scope, verbs and life-cycle traits.

There is one `ServedResource` per group, version and kind. `object_registry` and `admission` act on its attributes.
"""

from collections.abc import Callable, Iterable, Iterator

import msgspec

from berth.api.json_objects import JsonObject
from berth.core.config.releases import DEFAULT_MINOR

ALL_VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")
STATUS_VERBS = ("get", "patch", "update")


class ServedResource(msgspec.Struct, frozen=True, kw_only=True):
    """One kind at one API version.

    Attributes:
        group: API group; empty for the core group.
        minor: the version of Kubernetes whose fields a built-in kind has.
        collection: name of the store's collection; two resources with the same `collection` show the same objects.
        generation: whether `metadata.generation` counts changes of the specification.
        subresources: names below an object, `status` and `scale` among them.
        status_on_create: whether a created object keeps the status it came with.
        returns_deleted: whether DELETE answers with the object instead of a Status.
        unconditional_update: whether PUT may leave out `metadata.resourceVersion`.
        create_on_update: whether PUT creates a missing object.
        graceful: whether DELETE waits for the node to stop the object (pods).
        to_stored, from_stored: conversion to and from the form in `collection`; None when this is that form.
        singular_name, list_kind_name: override the names derived from `kind`.
        printer_columns: the `additionalPrinterColumns` of a custom resource.
        typed_items: whether the items of a list carry `kind` and `apiVersion` (custom resources do).
        head: JSON prefix with `kind` and `apiVersion`, to put before an encoded body.
        qualified: plural and group as error messages print them.
    """

    group: str = ""
    version: str = "v1"
    kind: str
    plural: str
    minor: str = DEFAULT_MINOR
    namespaced: bool = True
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    subresources: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ALL_VERBS
    generation: bool = False
    status_on_create: bool = False
    returns_deleted: bool = False
    unconditional_update: bool = True
    create_on_update: bool = False
    graceful: bool = False
    typed_items: bool = False
    collection: str = ""
    singular_name: str = ""
    list_kind_name: str = ""
    printer_columns: tuple[JsonObject, ...] = ()
    to_stored: Callable[[JsonObject], JsonObject] | None = None
    from_stored: Callable[[JsonObject], JsonObject] | None = None
    head: bytes = b""
    qualified: str = ""

    def __post_init__(self) -> None:
        head = f'{{"kind":"{self.kind}","apiVersion":"{self.api_version}",'
        msgspec.structs.force_setattr(self, "head", head.encode())
        msgspec.structs.force_setattr(self, "qualified", f"{self.plural}.{self.group}" if self.group else self.plural)
        if not self.collection:
            msgspec.structs.force_setattr(self, "collection", self.qualified)

    @property
    def api_version(self) -> str:
        """The `apiVersion` of the objects: `version` for the core group, `group/version` for the others."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def built_in_kind(self) -> str:
        """The name of the kind if it is built in.

        It is empty for a custom resource, which may have the name of a built-in kind.
        """
        return "" if self.typed_items else self.kind

    @property
    def base_path(self) -> str:
        """The URL path of the group version."""
        return f"/apis/{self.api_version}" if self.group else f"/api/{self.version}"

    @property
    def singular(self) -> str:
        """The name for one object on the command line."""
        return self.singular_name or self.kind.lower()

    @property
    def list_kind(self) -> str:
        return self.list_kind_name or self.kind + "List"

    @property
    def has_status(self) -> bool:
        return "status" in self.subresources


class ResourceTable:
    """The served resources, found by group, version and plural.

    Grows when a custom resource is defined and shrinks when its definition is removed.
    """

    def __init__(self, resources: Iterable[ServedResource]) -> None:
        self._by_path: dict[tuple[str, str, str], ServedResource] = {}
        for resource in resources:
            self.add(resource)

    def add(self, resource: ServedResource) -> None:
        """Serve *resource*, in place of any resource with the same group, version and plural."""
        self._by_path[(resource.group, resource.version, resource.plural)] = resource

    def remove(self, resource: ServedResource) -> None:
        """Stop serving *resource*, if it is served."""
        self._by_path.pop((resource.group, resource.version, resource.plural), None)

    def find(self, group: str, version: str, plural: str) -> ServedResource | None:
        return self._by_path.get((group, version, plural))

    def served(self, group: str, version: str, plural: str) -> ServedResource:
        """Look up a resource that must be served.

        Raises:
            LookupError: it is not served.
        """
        resource = self.find(group, version, plural)
        if resource is None:
            raise LookupError(f"{plural}.{version}.{group or 'core'} is not served")
        return resource

    def __iter__(self) -> Iterator[ServedResource]:
        return iter(list(self._by_path.values()))
