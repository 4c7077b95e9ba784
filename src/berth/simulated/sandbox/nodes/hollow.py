"""Hollow nodes: Node objects without machines, and one simulated kubelet for all of them.

The kubelet reports bound pods as running, and removes terminating pods. It works through a `KubeletAccess`, so it
serves both the embedded API server and a real one. Tests replace `sleep` and `clock` to avoid waiting.
"""

import asyncio
import logging
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Mapping
from contextlib import aclosing
from datetime import datetime, timedelta
from typing import Any, Final, Protocol

import msgspec

from berth.api.json_objects import JsonObject, items, parse_time, rfc3339, rfc3339_micro, section
from berth.core.config.releases import DEFAULT_MINOR
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.sandbox.clock_and_random import utc_now
from berth.simulated.sandbox.nodes.statuses import finished_status, running_status

_LOG = logging.getLogger(__name__)

ZONES: Final = ("zone-a", "zone-b", "zone-c")
REGION: Final = "sandbox"
NODE_RESOURCES: Final = {"cpu": "8", "memory": "32Gi", "ephemeral-storage": "100Gi", "pods": "110"}
_NODES: Final = "/api/v1/nodes"
_LEASES: Final = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
_LEASE_S: Final = 40  # the kubelet's default duration of a node's lease
_RETRY_S: Final = 1.0  # a restarted API server is found soon, without a busy loop


class HollowNode(msgspec.Struct, frozen=True, kw_only=True):
    """The description of a node to register.

    Attributes:
        resources: capacity by resource name; extended resources such as `example.com/gpu` go here.
        taints: as in `spec.taints`.
    """

    name: str
    zone: str = ZONES[0]
    resources: Mapping[str, str] = msgspec.field(default_factory=lambda: NODE_RESOURCES)
    labels: Mapping[str, str] = msgspec.field(default_factory=dict)
    taints: tuple[JsonObject, ...] = ()

    def manifest(self, now: str, kubelet_version: str, address: str) -> JsonObject:
        """Build the Node object to register.

        Args:
            now: when its conditions began.
            kubelet_version: such as `v1.37.0`.
            address: its internal IP.
        """
        labels = {
            "kubernetes.io/hostname": self.name,
            "kubernetes.io/os": "linux",
            "kubernetes.io/arch": "amd64",
            "topology.kubernetes.io/zone": self.zone,
            "topology.kubernetes.io/region": REGION,
            **self.labels,
        }
        spec: JsonObject = {"taints": list(self.taints)} if self.taints else {}
        return {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": self.name, "labels": labels, "annotations": {"berth.dev/hollow": "true"}},
            "spec": spec,
            "status": {
                "capacity": dict(self.resources),
                "allocatable": dict(self.resources),
                "conditions": _node_conditions(now),
                "addresses": [
                    {"type": "InternalIP", "address": address},
                    {"type": "Hostname", "address": self.name},
                ],
                "nodeInfo": _node_info(self.name, kubelet_version),
            },
        }


def zoned_nodes(
    count: int, *, zones: tuple[str, ...] = ZONES, prefix: str = "node", resources: Mapping[str, str] = NODE_RESOURCES
) -> list[HollowNode]:
    """Describe *count* equal nodes, spread over *zones*. Their names end in zero-padded numbers."""
    digits = len(str(count - 1))
    return [
        HollowNode(name=f"{prefix}-{index:0{digits}d}", zone=zones[index % len(zones)], resources=resources)
        for index in range(count)
    ]


def _node_conditions(now: str) -> list[JsonObject]:
    healthy = (
        ("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
        ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
        ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
        ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
    )
    return [
        {
            "type": kind,
            "status": status,
            "reason": reason,
            "message": message,
            "lastHeartbeatTime": now,
            "lastTransitionTime": now,
        }
        for kind, status, reason, message in healthy
    ]


def _node_info(name: str, kubelet_version: str) -> JsonObject:
    return {
        "architecture": "amd64",
        "bootID": name,
        "containerRuntimeVersion": "hollow://1.0",
        "kernelVersion": "hollow",
        "kubeProxyVersion": "",
        "kubeletVersion": kubelet_version,
        "machineID": name,
        "operatingSystem": "linux",
        "osImage": "Hollow Linux",
        "systemUUID": name,
    }


class KubeletAccess(Protocol):
    """The API calls of a hollow kubelet. Paths and bodies are those of the HTTP API."""

    async def request(self, method: str, path: str, body: JsonObject | None = None) -> JsonObject:
        """Perform one API request. A PATCH is a strategic merge patch.

        Raises:
            StatusError: the server rejected the request.
        """
        ...

    def watch_pods(self) -> AsyncGenerator[tuple[str, JsonObject]]:
        """Yield all bound pods and then their changes, as pairs of the type of change and the pod."""
        ...


class Pace(msgspec.Struct, frozen=True, kw_only=True):
    """The delays of hollow nodes.

    Attributes:
        start_s: from binding to running.
        stop_s: from deletion to removal, in addition to preStop sleeps. The pod's grace period limits it.
        job_s: from running to success, for pods of Jobs; None lets them run forever, as all other pods do.
        heartbeat_s: between updates of each node's lease and allocatable resources; None for no updates.
    """

    start_s: float = 0.0
    stop_s: float = 0.0
    job_s: float | None = None
    heartbeat_s: float | None = None


class HollowKubelet:
    """The kubelets of all hollow nodes.

    Args:
        access: the API server.
        pace: the delays.
        kubelet_version: what the nodes report.
        clock: the time that statuses carry.
        sleep: how to wait.
    """

    def __init__(
        self,
        access: KubeletAccess,
        *,
        pace: Pace | None = None,
        kubelet_version: str = f"v{DEFAULT_MINOR}.0",
        clock: Callable[[], datetime] = utc_now,
        sleep: Callable[[float], Awaitable[None]] = asyncio.sleep,
    ) -> None:
        self._access = access
        self._pace = pace or Pace()
        self._version = kubelet_version
        self._clock = clock
        self._sleep = sleep
        self._addresses: dict[str, str] = {}  # of the registered nodes
        self._pods = 0  # pods that got an address so far
        self._tasks: dict[tuple[str, str], asyncio.Task[None]] = {}  # by (pod uid, action)

    async def register(self, nodes: Iterable[HollowNode]) -> None:
        """Create the Node objects. A node that exists already is left as it is.

        Raises:
            StatusError: the server rejected the request for another reason.
        """
        for node in nodes:
            number = len(self._addresses)
            address = f"10.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}"
            manifest = node.manifest(rfc3339(self._clock()), self._version, address)
            try:
                await self._access.request("POST", _NODES, manifest)
            except StatusError as error:
                if error.reason != "AlreadyExists":
                    raise
            self._addresses[node.name] = address

    async def run(self) -> None:
        """Simulate the kubelets until cancelled."""
        beat = asyncio.create_task(self._beat()) if self._pace.heartbeat_s else None
        try:
            while True:
                try:
                    async with aclosing(self._access.watch_pods()) as changes:
                        async for kind, pod in changes:
                            self._see(kind, pod)
                except (StatusError, OSError) as error:
                    _LOG.warning("the hollow kubelet lost its watch and begins again", extra={"reason": str(error)})
                    await self._sleep(_RETRY_S)
        finally:
            doomed = [*self._tasks.values(), *([beat] if beat else [])]
            for task in doomed:
                task.cancel()
            await asyncio.gather(*doomed, return_exceptions=True)

    def _see(self, kind: str, pod: JsonObject) -> None:
        metadata = pod["metadata"]
        uid = metadata["uid"]
        if kind == "DELETED":
            for name in ("start", "stop"):
                if task := self._tasks.pop((uid, name), None):
                    task.cancel()
        elif "deletionTimestamp" in metadata:
            # With a grace period of zero, the pod is already removed or waits only for finalizers.
            if metadata.get("deletionGracePeriodSeconds"):
                self._begin((uid, "stop"), self._stop, pod)
        elif section(pod, "status").get("phase") == "Pending":
            self._begin((uid, "start"), self._start, pod)

    def _begin(self, name: tuple[str, str], work: Callable[[JsonObject], Awaitable[None]], pod: JsonObject) -> None:
        if name in self._tasks:
            return
        task = self._tasks[name] = asyncio.create_task(self._guarded(work, pod))
        task.add_done_callback(lambda done: self._tasks.pop(name, None) if self._tasks.get(name) is done else None)

    async def _guarded(self, work: Callable[[Any], Awaitable[None]], subject: Any) -> None:
        try:
            await work(subject)
        except (StatusError, OSError) as error:
            if getattr(error, "reason", "") not in ("NotFound", "Conflict"):
                _LOG.warning("a hollow node could not report", extra={"reason": str(error)})

    async def _start(self, pod: JsonObject) -> None:
        await self._sleep(self._pace.start_s)
        self._pods += 1
        number = self._pods
        address = f"10.{128 + (number >> 16 & 127)}.{number >> 8 & 255}.{number & 255}"
        host = self._addresses.get(pod["spec"]["nodeName"], "10.0.0.0")
        status = running_status(pod, rfc3339(self._clock()), address, host)
        await self._report(pod, status)
        if self._pace.job_s is not None and _is_of_a_job(pod):
            await self._sleep(self._pace.job_s)
            await self._report(pod, finished_status(pod, rfc3339(self._clock())))

    async def _report(self, pod: JsonObject, status: JsonObject) -> None:
        await self._access.request("PATCH", f"{_path(pod)}/status", {"status": status, **_uid_precondition(pod)})

    async def _stop(self, pod: JsonObject) -> None:
        metadata = pod["metadata"]
        left = parse_time(metadata["deletionTimestamp"]) - self._clock()
        await self._sleep(min(self._pace.stop_s + pre_stop_s(pod), max(left, timedelta()).total_seconds()))
        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": metadata["uid"]}}
        await self._access.request("DELETE", _path(pod), options)

    async def _beat(self) -> None:
        period_s = self._pace.heartbeat_s or 0.0
        while True:
            for name in list(self._addresses):
                await self._guarded(self._renew, name)
                await self._guarded(self._update_allocatable, name)
            await self._sleep(period_s)

    async def _renew(self, node_name: str) -> None:
        renewed = {"spec": {"holderIdentity": node_name, "renewTime": rfc3339_micro(self._clock())}}
        try:
            await self._access.request("PATCH", f"{_LEASES}/{node_name}", renewed)
        except StatusError as error:
            if error.reason != "NotFound":
                raise
            lease = {
                "apiVersion": "coordination.k8s.io/v1",
                "kind": "Lease",
                "metadata": {"name": node_name},
                "spec": {**renewed["spec"], "leaseDurationSeconds": _LEASE_S},
            }
            await self._access.request("POST", _LEASES, lease)

    async def _update_allocatable(self, node_name: str) -> None:
        """Update the node's allocatable resources after a change of its capacity."""
        path = f"{_NODES}/{node_name}"
        changes = allocatable_patch(section(await self._access.request("GET", path), "status"))
        if changes:
            await self._access.request("PATCH", f"{path}/status", {"status": {"allocatable": changes}})


def allocatable_patch(status: JsonObject) -> JsonObject:
    """Build a patch for `allocatable`, so that it lists the same resources as `capacity`.

    A null removes a resource. Resources that are in both keep their quantities.

    Source:
        k8s pkg/kubelet/nodestatus/setters.go, `MachineInfo`, which copies capacity to allocatable.
    """
    capacity = section(status, "capacity")
    allocatable = section(status, "allocatable")
    added = {name: quantity for name, quantity in capacity.items() if name not in allocatable}
    return added | dict.fromkeys(name for name in allocatable if name not in capacity)


def pre_stop_s(pod: JsonObject) -> float:
    """The longest preStop sleep of the pod's containers. The hooks run in parallel."""
    hooks = [section(section(container, "lifecycle"), "preStop") for container in pod["spec"]["containers"]]
    return max((float(section(hook, "sleep").get("seconds") or 0) for hook in hooks), default=0.0)


def _is_of_a_job(pod: JsonObject) -> bool:
    return any(owner["kind"] == "Job" for owner in items(pod["metadata"], "ownerReferences"))


def _path(pod: JsonObject) -> str:
    metadata = pod["metadata"]
    return f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}"


def _uid_precondition(pod: JsonObject) -> JsonObject:
    """Make the part of a patch that names the pod's uid, so that the patch fails on a recreated pod."""
    return {"metadata": {"uid": pod["metadata"]["uid"]}}
