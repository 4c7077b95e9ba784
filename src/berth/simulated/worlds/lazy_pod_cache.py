"""Gives the API server and the controllers each lazily loaded running pod at the moment when they first look for it.

Building and storing the manifests of 100 000 pods takes several seconds, and a trial reads only a few of them: the
victims of a preemption, or the pods of one workload. The scheduler has all pods from the start.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import NamedTuple

from berth.api.json_objects import JsonObject, section
from berth.simulated.apiserver.storage.store import Key, encode
from berth.simulated.controllers.selectors import selector_of
from berth.simulated.controllers.state import ControllerCache, Id, orphans_key
from berth.simulated.worlds.running_pods import RunningPod
from berth.simulated.worlds.simulated_api_server import SimulatedApiServer


class _Index(NamedTuple):
    by_uid: dict[str, Key]
    by_owner: dict[str, list[Key]]
    by_namespace: dict[str, list[Key]]


class LazyPodCache(ControllerCache):
    """The controllers' cache of a simulated cluster. Storing a pod causes no watch event, so no trial rolls it back.

    Attributes:
        unstored: the running pods that neither *server* nor this cache has yet.
    """

    def __init__(self, server: SimulatedApiServer, running: Iterable[RunningPod]) -> None:
        super().__init__()
        self._server = server
        self.unstored = {(each.pod.metadata.namespace, each.pod.metadata.name): each for each in running}
        self._covered: set[tuple[str, bytes]] = set()  # the namespaces and selectors whose pods are stored
        if self.unstored:
            server.before_pod_lookup(self._store)

    def find(self, uid: str) -> Id | None:
        if self.unstored and (key := self._index.by_uid.get(uid)):
            self._store(key)
        return super().find(uid)

    def dependents(self, uid: str) -> list[tuple[Id, JsonObject]]:
        for key in self._index.by_owner.pop(uid, ()):
            self._store(key)
        return super().dependents(uid)

    def candidates(self, kind: str, obj: JsonObject) -> Iterator[JsonObject]:
        if kind == "PodDisruptionBudget":
            self.store_covered(obj)
        return super().candidates(kind, obj)

    def store_covered(self, budget: JsonObject) -> None:
        """Store the pods that a PodDisruptionBudget selects."""
        namespace = budget["metadata"]["namespace"]
        selection = namespace, encode(section(budget, "spec").get("selector"))
        if not self.unstored or selection in self._covered:
            return
        selector = selector_of(budget)
        for key in self._index.by_namespace.get(namespace, ()):
            if (running := self.unstored.get(key)) and selector.matches(running.pod.metadata.labels):
                self._store(key)
        self._covered.add(selection)

    def store_all(self) -> None:
        for key in list(self.unstored):
            self._store(key)

    def _store(self, key: Key) -> None:
        if running := self.unstored.pop(key, None):
            self.put("Pod", self._server.store_existing(running.manifest()))
            self.changes -= 1  # generated names depend on this count, and reading a pod must not alter them

    @cached_property
    def _index(self) -> _Index:
        index = _Index({}, defaultdict(list), defaultdict(list))
        for key, running in self.unstored.items():
            meta = running.pod.metadata
            index.by_uid[meta.uid] = key
            index.by_namespace[meta.namespace].append(key)
            for owner in meta.owner_references:
                index.by_owner[owner.uid].append(key)
            if not meta.owner_references:
                index.by_owner[orphans_key("Pod", meta.namespace)].append(key)
        return index
