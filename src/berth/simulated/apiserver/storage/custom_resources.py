"""Keeps the resource table in sync with the CustomResourceDefinitions.

Supports names, versions, scope, the status subresource and printer columns. Schemas are stored, but not enforced.

Source: k8s apiextensions-apiserver/pkg/apiserver/customresource_handler.go.
"""

from typing import Final

from berth.api.json_objects import JsonObject, items, section, with_condition
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.object_registry import ObjectRegistry
from berth.simulated.apiserver.storage.store import Entry

_ESTABLISHED: Final = "Established"


class CustomResources:
    """Serves the kinds that the CustomResourceDefinitions in a registry define.

    Args:
        registry: holds the definitions and the resource table.
    """

    def __init__(self, registry: ObjectRegistry) -> None:
        self._registry = registry
        self._definitions = registry.table.served("apiextensions.k8s.io", "v1", "customresourcedefinitions")
        self._served: dict[str, list[ServedResource]] = {}  # by name of the definition
        registry.store.collection(self._definitions).subscribe(self._sync)

    def _sync(self) -> None:
        entries = {entry.obj["metadata"]["name"]: entry for entry in self._collection_entries()}
        for name in set(self._served) - set(entries):
            self._drop(name)
        for name, entry in entries.items():
            wanted = resources_of(entry.obj)
            if wanted != self._served.get(name, []):
                self._drop(name, keep_objects=True)
                for resource in wanted:
                    self._registry.table.add(resource)
                self._served[name] = wanted
            self._accept(name, entry.obj)

    def _collection_entries(self) -> list[Entry]:
        return self._registry.store.collection(self._definitions).entries()

    def _drop(self, name: str, *, keep_objects: bool = False) -> None:
        for resource in self._served.pop(name, []):
            if not keep_objects:
                for entry in self._registry.store.collection(resource).entries():
                    metadata = entry.obj["metadata"]
                    self._registry.store.remove(resource, (metadata.get("namespace", ""), metadata["name"]))
            self._registry.table.remove(resource)

    def _accept(self, name: str, definition: JsonObject) -> None:
        status = section(definition, "status")
        if any(each["type"] == _ESTABLISHED for each in items(status, "conditions")):
            return
        now = self._registry.now()
        conditions: list[JsonObject] = []
        for kind, reason, message in (
            ("NamesAccepted", "NoConflicts", "no conflicts found"),
            (_ESTABLISHED, "InitialNamesAccepted", "the initial names have been accepted"),
        ):
            condition = {"type": kind, "status": "True", "reason": reason, "message": message}
            conditions = with_condition(conditions, condition, now)
        spec = definition["spec"]
        stored = [version["name"] for version in spec["versions"] if version.get("storage")]
        accepted = {"conditions": conditions, "acceptedNames": spec["names"], "storedVersions": stored}
        self._registry.replace(self._definitions, ("", name), {**definition, "status": accepted})


def resources_of(definition: JsonObject) -> list[ServedResource]:
    """Return the resources that a CustomResourceDefinition defines, one for each served version."""
    spec = definition["spec"]
    names = spec["names"]
    return [
        ServedResource(
            group=spec["group"],
            version=version["name"],
            kind=names["kind"],
            plural=names["plural"],
            singular_name=names.get("singular", ""),
            list_kind_name=names.get("listKind", ""),
            namespaced=spec["scope"] == "Namespaced",
            short_names=tuple(items(names, "shortNames")),
            categories=tuple(items(names, "categories")),
            subresources=("status",) if "status" in section(version, "subresources") else (),
            generation=True,
            unconditional_update=False,
            typed_items=True,
            printer_columns=tuple(items(version, "additionalPrinterColumns")),
        )
        for version in spec["versions"]
        if version.get("served")
    ]
