"""An API server in memory, in virtual time: pods and nodes that are listed and watched, bindings, events and leases."""

import asyncio
import copy
import json
from collections import defaultdict
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any
from urllib.parse import parse_qs

import msgspec
from testkit.builders.kube import a_bookmark, in_chunks

from berth.api.node import Node
from berth.api.pod import Pod
from berth.kube.errors import ApiError, ConflictError, KubeError, NotFoundError, TransportError
from berth.kube.transport import JSON, MaySend

PODS = "/api/v1/pods"
NODES = "/api/v1/nodes"
NAMESPACES = "/api/v1/namespaces"
DAEMON_SETS = "/apis/apps/v1/daemonsets"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
EVENTS = "/apis/events.k8s.io/v1/namespaces/default/events"
LEASE_EVENTS = "/api/v1/namespaces/kube-system/events"
BINDING = "/binding"
_DISCOVERY = {  # by path: the kind that must be served, and the answer
    "/api/v1": (NAMESPACES, {"resources": [{"name": "namespaces"}]}),
    "/apis": (DAEMON_SETS, {"groups": [{"versions": [{"groupVersion": "apps/v1"}]}]}),
    "/apis/apps/v1": (DAEMON_SETS, {"resources": [{"name": "daemonsets"}]}),
}


class ClusterApi:
    """An in-memory API server with injectable errors and delays.

    Attributes:
        fault: returns the error for a request (method, path), or None. The method of a watch is ``WATCH``.
        takes_s: the duration of a binding.
        hangs: returns the additional duration of a request (method, path).
        asked: method and path of each request, in order.
        bodies: the request bodies, by method and path.
        lists: the paths of the full lists, in order.
        sends_bookmarks: False for a server without the watch cache.
        notifies_progress: True if etcd keeps telling the watch cache its revision, which kubeadm turns on.
        replay_s: the delay of each event that a new watch has missed.
    """

    def __init__(self) -> None:
        self.fault: Callable[[str, str], KubeError | None] = lambda _method, _path: None
        self.takes_s = 0.001
        self.hangs: Callable[[str, str], float] = lambda _method, _path: 0.0
        self.asked: list[tuple[str, str]] = []
        self.bodies: defaultdict[tuple[str, str], list[Any]] = defaultdict(list)
        self.lists: list[str] = []
        self.sends_bookmarks = True
        self.notifies_progress = False
        self.replay_s = 0.001
        self.outages = 0
        self._listeners: list[Callable[[], None]] = []
        self.lease: dict[str, Any] | None = None
        self._objects: dict[str, dict[str, dict[str, Any]]] = {PODS: {}, NODES: {}}
        self._watches: dict[str, list[asyncio.Queue[bytes | KubeError]]] = {PODS: [], NODES: []}
        self._history = defaultdict[str, list[tuple[int, bytes]]](list)  # watch events, with their versions
        self._version = 0
        self._read_at = defaultdict[str, int](int)  # by path: the revision of the last consistent read

    # -- what a test does and sees --------------------------------------------------------------------------------

    def add(self, *objects: Pod | Node) -> None:
        """Make objects appear."""
        for obj in objects:
            path = PODS if obj.metadata.namespace else NODES
            self._store(path, "ADDED", msgspec.to_builtins(obj))

    def serve_namespaces(self) -> None:
        """Serve a third kind, without objects."""
        self._objects[NAMESPACES] = {}
        self._watches[NAMESPACES] = []

    def serve_daemon_sets(self) -> None:
        """Serve DaemonSets too, without objects."""
        self._objects[DAEMON_SETS] = {}
        self._watches[DAEMON_SETS] = []

    def placements(self) -> dict[str, str]:
        """The nodes of the pods that have one, by the pods' names."""
        pods = self._objects[PODS].values()
        return {pod["metadata"]["name"]: node for pod in pods if (node := pod["spec"].get("nodeName"))}

    def names(self) -> set[str]:
        return {*self._objects[PODS]}

    def notes(self, reason: str) -> list[str]:
        """The notes of the events with this reason."""
        return [event["note"] for event in self.bodies["POST", EVENTS] if event["reason"] == reason]

    def hold_lease(self, identity: str) -> None:
        """Give the lease to another holder."""
        spec = {"holderIdentity": identity, "leaseDurationSeconds": 15, "leaseTransitions": 1}
        self._store_lease({"metadata": {"name": "kube-scheduler"}, "spec": spec})

    def end_watches(self, path: str, error: KubeError | None = None) -> None:
        """End each watch of *path* before its time, properly or with an *error*."""
        for lines in self._watches[path]:
            lines.put_nowait(error or b"")

    def lose_connection(self, *, is_outage: bool = False) -> None:
        """End all watches, as a session does if it has lost its connection."""
        self.outages += is_outage
        for listener in self._listeners:
            listener()
        for path in self._watches:
            self.end_watches(path, TransportError("connection reset", may_be_applied=True))

    def snapshot(self) -> Callable[[], None]:
        """Return a function that restores the present objects and versions."""
        saved = copy.deepcopy((self._objects, self._history, self._version))

        def restore() -> None:
            self._objects, self._history, self._version = saved

        return restore

    def was_asked(self, method: str, path: str) -> bool:
        return (method, path) in self.asked

    # -- the client's side ----------------------------------------------------------------------------------------

    def request_slots(self) -> int:
        return 68

    async def request(
        self,
        method: str,
        path: str,
        body: bytes | None = None,
        *,
        content_type: str = JSON,
        accept: str = "",
        timeout_s: float | None = None,
        may_send: MaySend = None,
    ) -> bytes:
        del content_type, accept, timeout_s, may_send
        path = path.partition("?")[0]
        content = None if body is None else json.loads(body)
        self.asked.append((method, path))
        self.bodies[method, path].append(content)
        await asyncio.sleep((self.takes_s if path.endswith(BINDING) else 0.001) + self.hangs(method, path))
        fault = self.fault(method, path)
        if fault is not None:
            raise fault
        return json.dumps(self._answer(method, path, content)).encode()

    @asynccontextmanager
    async def stream(self, path: str, *, idle_timeout_s: float) -> AsyncIterator[AsyncIterator[bytes]]:
        path, _mark, text = path.partition("?")
        query = {name: value for name, (value,) in parse_qs(text).items()}
        if "watch" not in query:
            yield in_chunks(await self._page(path, is_short=query.get("limit") == "1"))
            return
        self.asked.append(("WATCH", path))
        await asyncio.sleep(0.001 + self.hangs("WATCH", path))
        fault = self.fault("WATCH", path)
        if fault is not None:
            raise fault
        lines: asyncio.Queue[bytes | KubeError] = asyncio.Queue()
        self._watches[path].append(lines)
        first_version = int(query["resourceVersion"])
        missed = [line for version, line in self._history[path] if version > first_version]
        timer = asyncio.create_task(self._end_on_time(path, lines, first_version, int(query["timeoutSeconds"])))
        try:
            yield _each(missed, lines, self.replay_s, idle_timeout_s)
        finally:
            timer.cancel()
            self._watches[path].remove(lines)

    def subscribe(self, listener: Callable[[], None]) -> None:
        self._listeners.append(listener)

    def unsubscribe(self, listener: Callable[[], None]) -> None:
        self._listeners.remove(listener)

    async def _page(self, path: str, *, is_short: bool) -> bytes:
        body = await self.request("GET", path)
        self._read_at[path] = self._version
        if not is_short:
            self.lists.append(path)
            return body
        page = json.loads(body)
        if len(page["items"]) > 1:
            page["metadata"]["continue"] = "more"
        return json.dumps({**page, "items": page["items"][:1]}).encode()

    def _cached_version(self, path: str) -> int:
        if self.notifies_progress:
            self._version += 1  # somebody has renewed a lease
            return self._version
        return max([self._read_at[path], *(version for version, _ in self._history[path][-1:])])

    async def _end_on_time(
        self, path: str, lines: asyncio.Queue[bytes | KubeError], first_version: int, timeout_s: int
    ) -> None:
        """Send a bookmark each minute, and two seconds before the end, if the cache has passed *first_version*."""
        left_s = timeout_s
        while left_s > 2:
            step_s = min(60, left_s - 2)
            await asyncio.sleep(step_s)
            left_s -= step_s
            if self.sends_bookmarks and (version := self._cached_version(path)) > first_version:
                lines.put_nowait(a_bookmark(version))
        await asyncio.sleep(left_s)
        lines.put_nowait(b"")

    # -- the server's side ----------------------------------------------------------------------------------------

    def _answer(self, method: str, path: str, content: Any) -> Any:
        if method == "GET" and path in self._objects:
            items = [*self._objects[path].values()]
            return {"metadata": {"resourceVersion": str(self._version)}, "items": items}
        kind, discovery = _DISCOVERY.get(path, ("", None))
        if kind in self._objects:
            return discovery
        if path.startswith(LEASES):
            return self._answer_for_lease(method, content)
        if path.endswith(BINDING):
            pod = self._objects[PODS][content["metadata"]["name"]]
            if pod["spec"].get("nodeName"):
                raise ConflictError(409, "Conflict", f"pod {content['metadata']['name']} is already assigned")
            self._store(PODS, "MODIFIED", {**pod, "spec": {**pod["spec"], "nodeName": content["target"]["name"]}})
        name = path.rpartition("/")[2]
        if method == "GET" and name in self._objects[PODS]:
            return self._objects[PODS][name]
        if method == "DELETE":
            self._remove(name)
        return {}

    def _remove(self, name: str) -> None:
        pod = self._objects[PODS].pop(name, None)
        if pod is None:
            raise NotFoundError(404, "NotFound", f'pods "{name}" not found')
        self._tell(PODS, "DELETED", self._with_next_version(pod))

    def _with_next_version(self, obj: dict[str, Any]) -> dict[str, Any]:
        self._version += 1
        return {**obj, "metadata": {**obj["metadata"], "resourceVersion": str(self._version)}}

    def _store(self, path: str, event: str, obj: dict[str, Any]) -> None:
        obj = self._with_next_version(obj)
        self._objects[path][obj["metadata"]["name"]] = obj
        self._tell(path, event, obj)

    def _tell(self, path: str, event: str, obj: dict[str, Any]) -> None:
        line = json.dumps({"type": event, "object": obj}).encode() + b"\n"
        self._history[path].append((self._version, line))
        for lines in self._watches[path]:
            lines.put_nowait(line)

    def _answer_for_lease(self, method: str, content: Any) -> Any:
        if method == "POST":
            return self._store_lease(content)
        if self.lease is None:
            raise NotFoundError(404, "NotFound", "no lease")
        if method == "PUT":
            if content["metadata"]["resourceVersion"] != self.lease["metadata"]["resourceVersion"]:
                raise ConflictError(409, "Conflict", "the lease has changed")
            return self._store_lease(content)
        return self.lease

    def _store_lease(self, lease: dict[str, Any]) -> dict[str, Any]:
        self._version += 1
        self.lease = {**lease, "metadata": {**lease["metadata"], "resourceVersion": str(self._version)}}
        return self.lease


async def _next(lines: asyncio.Queue[bytes | KubeError], idle_timeout_s: float) -> bytes | KubeError:
    try:
        async with asyncio.timeout(idle_timeout_s):
            return await lines.get()
    except TimeoutError:
        return TransportError(f"nothing came for {idle_timeout_s:g} s", may_be_applied=True)


async def _each(
    missed: list[bytes], lines: asyncio.Queue[bytes | KubeError], replay_s: float, idle_timeout_s: float
) -> AsyncIterator[bytes]:
    for line in missed:
        await asyncio.sleep(replay_s)  # so that the client can act before it has read them all
        yield line
    while line := await _next(lines, idle_timeout_s):
        if isinstance(line, KubeError):
            raise line
        yield line


def refusing(error: ApiError, *requests: tuple[str, str]) -> Callable[[str, str], KubeError | None]:
    """Make a `fault` function that refuses these requests, given as method and path."""
    return lambda method, path: error if (method, path) in requests else None
