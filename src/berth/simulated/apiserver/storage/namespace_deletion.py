"""Deletes terminating namespaces, like the namespace controller.

A namespace is removed after its last object. Objects with finalizers delay that.

Source: k8s pkg/controller/namespace/deletion/namespaced_resources_deleter.go.
"""

from collections.abc import Callable

from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.object_registry import DeleteOptions, ObjectRegistry


class NamespaceReaper:
    """Empties and removes the namespaces of a registry that are marked as deleted."""

    def __init__(self, registry: ObjectRegistry) -> None:
        self._registry = registry
        self._namespaces = registry.table.served("", "v1", "namespaces")
        self._waiting: dict[str, list[Callable[[], None]]] = {}  # unsubscribe functions, by namespace
        self._busy = False
        registry.store.collection(self._namespaces).subscribe(self._reap)

    def _reap(self) -> None:
        # Each deletion calls this method again.
        if self._busy:
            return
        self._busy = True
        try:
            for entry in self._registry.store.collection(self._namespaces).entries():
                if "deletionTimestamp" in entry.obj["metadata"]:
                    self._empty(entry.obj["metadata"]["name"])
        finally:
            self._busy = False

    def _empty(self, name: str) -> None:
        left = [resource for resource in self._stored_kinds() if self._delete_all(resource, name)]
        for end in self._waiting.pop(name, []):
            end()
        if left:
            store = self._registry.store
            self._waiting[name] = [store.collection(resource).subscribe(self._reap) for resource in left]
        else:
            self._registry.store.remove(self._namespaces, ("", name))

    def _stored_kinds(self) -> list[ServedResource]:
        kinds = {resource.collection: resource for resource in self._registry.table if resource.namespaced}
        return list(kinds.values())

    def _delete_all(self, resource: ServedResource, namespace: str) -> bool:
        """Delete a namespace's objects of one kind. Return True if some of them remain."""
        collection = self._registry.store.collection(resource)
        for entry in collection.entries(namespace):
            metadata = entry.obj["metadata"]
            if "deletionTimestamp" not in metadata:
                self._registry.delete(resource, (namespace, metadata["name"]), DeleteOptions())
        return bool(collection.entries(namespace))
