"""`ClusterApi` with every kind that a scheduler asks for."""

from collections.abc import Iterable
from typing import Any

from testkit.fakes.cluster_api import PODS, ClusterApi

from berth.api.json_objects import JsonObject
from berth.core.cluster.stores.objects import Kind
from berth.kube.errors import KubeError


class AllKindsApi(ClusterApi):
    """Serves the kinds given to `serve`, except succeeded pods, because it knows no field selectors."""

    def __init__(self) -> None:
        super().__init__()
        self._resources: dict[str, list[str]] = {}  # by group version

    def serve(self, kinds: Iterable[Kind[Any]]) -> None:
        for kind in kinds:
            if kind.path != PODS:
                self._resources.setdefault(kind.group_version, []).append(kind.plural)
                self._objects.setdefault(kind.path, {})
                self._watches.setdefault(kind.path, [])

    def put(self, kind: Kind[Any], name: str, namespace: str = "", **fields: Any) -> None:
        metadata = {"name": name, "namespace": namespace, "uid": name, **fields.pop("metadata", {})}
        self._store(kind.path, "ADDED", {"metadata": metadata, **fields})

    def break_kind(self, kind: Kind[Any], error: KubeError) -> None:
        """Answer each list and watch of *kind* with *error*, until `repair`."""
        self.fault = lambda _method, path: error if path == kind.path else None
        self.end_watches(kind.path)

    def repair(self) -> None:
        self.fault = lambda _method, _path: None

    def writes_to(self, part: str) -> list[JsonObject]:
        """The bodies of the writes whose path has this *part*."""
        sent = (bodies for (method, path), bodies in self.bodies.items() if method != "GET" and part in path)
        return [body for bodies in sent for body in bodies]

    def _answer(self, method: str, path: str, content: Any) -> Any:
        if path == "/apis":
            return {"groups": [{"versions": [{"groupVersion": version}]} for version in self._resources]}
        if plurals := self._resources.get(path.removeprefix("/apis/").removeprefix("/api/")):
            return {"resources": [{"name": plural} for plural in plurals]}
        return super()._answer(method, path, content)
