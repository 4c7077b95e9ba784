"""An API server that answers at once. It lists a workload, confirms each binding in the watch, and counts events.

It stores and checks nothing. Its objects have the fields that a real one adds, because the scheduler has to read them.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any
from urllib.parse import parse_qs, urlsplit

from hack.bench.workload import Workload
from msgspec.json import decode, encode

Json = dict[str, Any]

VERSION = {"major": "1", "minor": "37", "gitVersion": "v1.37.0"}
SERVED = {
    "v1": "pods nodes namespaces services replicationcontrollers persistentvolumes persistentvolumeclaims",
    "apps/v1": "replicasets statefulsets daemonsets",
    "scheduling.k8s.io/v1": "priorityclasses",
    "policy/v1": "poddisruptionbudgets",
    "storage.k8s.io/v1": "storageclasses csinodes csidrivers csistoragecapacities volumeattachments",
    "resource.k8s.io/v1": "resourceclaims resourceslices deviceclasses devicetaintrules",
}
OTHER_LISTS = {
    "Namespace": "/api/v1/namespaces",
    "Service": "/api/v1/services",
    "ReplicaSet": "/apis/apps/v1/replicasets",
    "DaemonSet": "/apis/apps/v1/daemonsets",
}
CREATED = "2026-01-01T00:00:00Z"
POD_DEFAULTS = {
    "restartPolicy": "Always",
    "dnsPolicy": "ClusterFirst",
    "securityContext": {},
    "schedulerName": "default-scheduler",
    "priority": 0,
    "preemptionPolicy": "PreemptLowerPriority",
    "enableServiceLinks": True,
}
TOLERATIONS = [
    {"key": f"node.kubernetes.io/{state}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
    for state in ("not-ready", "unreachable")
]
SCHEDULED = {"type": "PodScheduled", "status": "True", "lastProbeTime": None, "lastTransitionTime": CREATED}
SUCCESS = encode({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201})


class InstantApi:
    """Serves one workload to one scheduler. Implements `hack.bench.instant_http.Api`.

    The workload's last *held_back* pods do not exist until `create_pods` is called.

    Attributes:
        bound: the number of bindings.
        events: the number of events.
        has_begun: set at the first binding.
        has_ended: set once each pod has its binding and its event.
    """

    def __init__(self, workload: Workload, held_back: int = 0) -> None:
        self.bound = 0
        self.events = 0
        self.has_begun = asyncio.Event()
        self.has_ended = asyncio.Event()
        self._pods = workload.pods
        self._version = 0
        pending = self._stored(workload.pod_bodies())
        self._pending = {decode(pod)["metadata"]["name"]: pod for pod in pending}
        listed = len(pending) - held_back
        self._held_back = deque(pending[listed:])
        self._has_new_event = asyncio.Event()
        self._lists = {
            "/api/v1/nodes": self._stored(workload.node_bodies()),
            "/api/v1/pods": self._stored(workload.initial_pod_bodies()) + pending[:listed],
        }
        for kind, path in OTHER_LISTS.items():
            self._lists[path] = self._stored(encode(obj).decode() for obj in workload.objects if obj["kind"] == kind)
        self._list_version = self._version
        self._unwatched: list[bytes] = []  # confirmations from before the watch of pods began
        self._confirm: Callable[[bytes], None] = self._unwatched.append

    def create_pods(self, count: int) -> None:
        """Send some of the pods that were held back in the watch."""
        for _ in range(count):
            self._version += 1
            pod = decode(self._held_back.popleft())
            pod["metadata"]["resourceVersion"] = str(self._version)
            self._confirm(encode({"type": "ADDED", "object": pod}) + b"\n")

    async def all_scheduled(self) -> None:
        """Wait until each pod that exists has its binding and its event."""
        while min(self.bound, self.events) < self._pods - len(self._held_back):
            self._has_new_event.clear()
            await self._has_new_event.wait()

    def answer(self, path: str, body: bytes) -> tuple[int, bytes]:
        if path.endswith("/binding"):
            self._bind(decode(body))
            return 201, SUCCESS
        if path.endswith("/events"):
            self.events += 1
            self._has_new_event.set()
            if self.events >= self._pods and not self._pending:
                self.has_ended.set()
            return 201, body
        return 200, self._read(path)

    def watch(self, path: str, send: Callable[[bytes], None]) -> None:
        if urlsplit(path).path == "/api/v1/pods":
            self._confirm = send
            for line in self._unwatched:
                send(line)
            self._unwatched.clear()

    def end_watch(self, path: str) -> None:
        if urlsplit(path).path == "/api/v1/pods":
            self._confirm = self._unwatched.append

    def _bind(self, binding: Json) -> None:
        self.has_begun.set()
        self.bound += 1
        self._version += 1
        pod = decode(self._pending.pop(binding["metadata"]["name"]))
        pod["metadata"]["resourceVersion"] = str(self._version)
        pod["spec"]["nodeName"] = binding["target"]["name"]
        pod["status"]["conditions"] = [SCHEDULED]
        self._confirm(encode({"type": "MODIFIED", "object": pod}) + b"\n")

    def _read(self, path: str) -> bytes:
        url = urlsplit(path)
        if url.path == "/version":
            return encode(VERSION)
        if url.path == "/apis":
            return encode({"groups": [{"versions": [{"groupVersion": name} for name in SERVED]}]})
        if served := SERVED.get(url.path.removeprefix("/api/").removeprefix("/apis/")):
            return encode({"resources": [{"name": name} for name in served.split()]})
        items = self._lists.get(url.path, [])
        query = parse_qs(url.query)
        start = int(query.get("continue", [0])[0])
        end = start + int(query.get("limit", [len(items)])[0])
        metadata = {"resourceVersion": str(self._list_version), "continue": str(end) if end < len(items) else ""}
        return b'{"metadata":%b,"items":[%b]}' % (encode(metadata), b",".join(items[start:end]))

    def _stored(self, bodies: Iterable[str]) -> list[bytes]:
        """The objects as an API server returns them. All get the first one's managed fields: only their size counts."""
        stored = []
        managed = None
        for body in bodies:
            self._version += 1
            obj = decode(body)
            managed = managed or [{"manager": "bench", "operation": "Update", "fieldsV1": _field_set(obj)}]
            obj["metadata"] |= {
                "uid": f"00000000-0000-4000-8000-{self._version:012d}",
                "resourceVersion": str(self._version),
                "creationTimestamp": CREATED,
                "managedFields": managed,
            }
            if obj["kind"] == "Pod":
                obj["spec"] |= {**POD_DEFAULTS, "tolerations": obj["spec"].get("tolerations", []) + TOLERATIONS}
                obj["status"] = {"phase": "Pending", "qosClass": "Burstable"}
            stored.append(encode(obj))
        return stored


def _field_set(value: object) -> Json:
    """The names of all fields in *value*, in the form of `managedFields`."""
    if isinstance(value, dict):
        return {f"f:{name}": _field_set(each) for name, each in value.items()}
    if isinstance(value, list):
        named = [each for each in value if isinstance(each, dict) and "name" in each]
        return {f'k:{{"name":"{each["name"]}"}}': {".": {}, **_field_set(each)} for each in named}
    return {}
