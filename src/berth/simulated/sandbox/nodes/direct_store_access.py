"""`DirectAccess`: the `hollow.KubeletAccess` of the sandbox. It reads the store's log without any encoding."""

import asyncio
from collections.abc import AsyncGenerator

from berth.api.json_objects import JsonObject, section, without
from berth.simulated.apiserver.kinds.fields import message_of
from berth.simulated.apiserver.kinds.normalization import conformed
from berth.simulated.apiserver.kinds.routes import Route, resolve
from berth.simulated.apiserver.storage import strategic_merge
from berth.simulated.apiserver.storage.object_registry import DeleteOptions, ObjectRegistry, Preconditions
from berth.simulated.apiserver.storage.store import ExpiredError


class DirectAccess:
    """A hollow kubelet's access to an API server in the same process. It calls the registry directly."""

    def __init__(self, registry: ObjectRegistry) -> None:
        self._registry = registry
        self._pods = registry.table.served("", "v1", "pods")

    async def request(self, method: str, path: str, body: JsonObject | None = None) -> JsonObject:
        """Perform one API request on the registry.

        Raises:
            StatusError: the request was rejected.
            ValueError: a kubelet does not use this path or method.
        """
        route = resolve(self._registry.table, path)
        if route is None:
            raise ValueError(f"no resource is served at {path}")
        return self._do(method, route, body or {})

    def _do(self, method: str, route: Route, body: JsonObject) -> JsonObject:
        registry = self._registry
        resource = route.resource
        key = (route.namespace, route.name)
        if method == "GET":
            return registry.get(resource, key).obj
        if method == "POST":
            obj, _ = conformed(resource, without(body, "kind", "apiVersion"))
            return registry.create(resource, route.namespace, obj).obj
        if method == "PATCH":
            stored = registry.get(resource, key).obj
            merged, _ = conformed(resource, strategic_merge.merge(stored, body, message_of(resource)), stored)
            return registry.update(resource, key, merged, subresource=route.subresource).obj
        if method == "DELETE":
            uid = section(body, "preconditions").get("uid")
            options = DeleteOptions(grace_s=body.get("gracePeriodSeconds"), preconditions=Preconditions(uid=uid))
            return registry.delete(resource, key, options).entry.obj
        raise ValueError(f"a kubelet does no {method}")

    async def watch_pods(self) -> AsyncGenerator[tuple[str, JsonObject]]:
        """Yield all bound pods, and then their changes."""
        collection = self._registry.store.collection(self._pods)
        changed = asyncio.Event()
        end_watching = collection.subscribe(changed.set)
        try:
            position = collection.end()
            for entry in collection.entries():
                if entry.obj["spec"].get("nodeName"):
                    yield "ADDED", entry.obj
            while True:
                changed.clear()
                changes = collection.changes_from(position)
                position += len(changes)
                for change in changes:
                    if change.entry.obj["spec"].get("nodeName"):
                        yield change.kind, change.entry.obj
                await changed.wait()
        except ExpiredError:
            return
        finally:
            end_watching()
