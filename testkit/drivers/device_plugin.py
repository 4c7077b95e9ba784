"""Drives the plugin DynamicResources for one pod, with an in-memory writer and scripted waits."""

import asyncio
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any

import msgspec
from testkit.builders.devices import a_device_class, a_pod_with, a_slice
from testkit.builders.objects import a_cluster, a_handle, rows_of, started
from testkit.builders.storage import with_objects
from testkit.fakes.plugins import NoStatuses

from berth.api.dra import DeviceRequestAllocationResult, ResourceClaim
from berth.api.node import Node
from berth.api.pod import ExtraResources, Pod, PodExtendedResourceClaimStatus
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM
from berth.core.cluster.table.node_view import NodeView
from berth.core.config.plugin_args import DynamicResourcesArgs
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.handle import WriteConflictError, WriteError
from berth.core.framework.status import SUCCESS, Status
from berth.core.plugins.dynamic_resources.plugin import DynamicResources
from berth.testing.builders import a_node

Event = Callable[["DevicePluginDriver"], None]
NOW_S = 1_782_864_000.0  # 2026-07-01T00:00:00Z
NOW = "2026-07-01T00:00:00Z"


@dataclass(eq=False)
class ScriptedWait:
    """A wait that runs one scripted step per turn. It times out when no steps are left."""

    scene: DevicePluginDriver
    timeout_s: float
    woken: int = 0

    def wake(self) -> None:
        self.woken += 1

    async def pause(self, at_most_s: float) -> bool:
        assert at_most_s > 0
        if not self.scene.story:
            return False
        await asyncio.sleep(0)
        self.scene.story.pop(0)(self.scene)
        return True


@dataclass
class DevicePluginDriver:
    """The cluster, the API server's objects, and the recorded writes."""

    cluster: Cluster
    pod: Pod = field(default_factory=lambda: a_pod_with("claim"))
    minor: str = "1.37"
    gates: dict[str, bool] = field(default_factory=dict)
    args: DynamicResourcesArgs | None = None
    stopwatch: Callable[[], float] | None = None
    refuses: str = "nothing"
    conflicts: int = 0
    story: list[Event] = field(default_factory=list)
    done: list[tuple[str, Any]] = field(default_factory=list)
    counted: list[tuple[str, str]] = field(default_factory=list)
    waits: list[ScriptedWait] = field(default_factory=list)
    elsewhere: ResourceClaim | None = None
    pending: list[Callable[[], Coroutine[Any, Any, None]]] = field(default_factory=list)
    state: CycleState = field(default_factory=CycleState)
    plugin: DynamicResources = field(init=False)

    def __post_init__(self) -> None:
        handle = a_handle(
            self.cluster,
            minor=self.minor,
            gates=self.gates,
            claim_writer=self,
            clock=lambda: NOW_S,
            stopwatch=self.stopwatch,
        )
        self.plugin = started(DynamicResources, self.args, handle)

    # the plugin's dependencies

    async def create(self, claim: ResourceClaim) -> ResourceClaim:
        made = f"{claim.metadata.generate_name}x1"
        meta = msgspec.structs.replace(claim.metadata, name=made, uid=f"uid-of-{made}", resource_version="10")
        return self._write("create", msgspec.structs.replace(claim, metadata=meta))

    async def update_finalizers(self, before: ResourceClaim, after: ResourceClaim) -> ResourceClaim:
        return self._write("finalizers", _next_version(before, after))

    async def update_status(self, before: ResourceClaim, after: ResourceClaim) -> ResourceClaim:
        if self.conflicts:
            self.conflicts -= 1
            if self.elsewhere is not None:
                version = str(int(before.metadata.resource_version) + 1)
                meta = msgspec.structs.replace(self.elsewhere.metadata, resource_version=version)
                _show(self, msgspec.structs.replace(self.elsewhere, metadata=meta))
            raise WriteConflictError("the object has been modified")
        return self._write("status", _next_version(before, after))

    async def release(self, claim: ResourceClaim, consumer_uid: str) -> None:
        self._write("release", claim)
        assert consumer_uid == self.pod.uid

    async def delete(self, claim: ResourceClaim) -> None:
        self._write("delete", claim)

    async def write_extended_claim_status(self, pod: Pod, status: PodExtendedResourceClaimStatus) -> None:
        assert pod.uid == self.pod.uid
        self._write("pod", status)

    async def write_extra_resources(self, pod: Pod, extra: ExtraResources) -> None:
        assert pod.uid == self.pod.uid
        self._write("extra", extra)

    def wait(self, timeout_s: float) -> ScriptedWait:
        self.waits.append(ScriptedWait(self, timeout_s))
        return self.waits[-1]

    def later(self, write: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self.pending.append(write)

    def record_event(self, pod: Pod, reason: str, action: str, note: str) -> None:
        assert pod.uid == self.pod.uid
        self.done.append(("event", (reason, action, note)))

    def count_wait(self, pod: Pod, device: DeviceRequestAllocationResult, status: str, _seconds: float) -> None:
        assert pod.uid == self.pod.uid
        self.counted.append((device.device, status))

    def _write[T](self, operation: str, thing: T) -> T:
        if self.refuses in (
            operation,
            f"{operation} of {thing.metadata.name}" if isinstance(thing, ResourceClaim) else "",
        ):
            raise WriteError("refused")
        self.done.append((operation, thing))
        return thing

    # test actions

    @property
    def info(self) -> Any:
        return self.cluster.info(self.pod)

    def pre_filter(self) -> Status:
        self.state = CycleState()
        return self.plugin.pre_filter(self.state, self.info).status

    def filter_reasons(self, *names: str) -> dict[str, str]:
        """Run PreFilter and Filter. Returns the reason for each node; empty if the node fits."""
        assert self.pre_filter() == SUCCESS
        rows = rows_of(self.cluster, names or None)
        codes = self.plugin.filter(self.state, self.info, NodeView(rows)).tolist()
        reasons = [self.plugin.rejection(code).message if code else "" for code in codes]
        return dict(zip([self.cluster.table.name(row) for row in rows.tolist()], reasons, strict=True))

    def scores(self) -> dict[str, int]:
        rows = rows_of(self.cluster)
        raw = self.plugin.score(self.state, self.info, rows)
        normal = self.plugin.normalize(self.state, self.info, raw).tolist()
        return dict(zip([self.cluster.table.name(row) for row in rows.tolist()], normal, strict=True))

    def reserve(self, node: str = "n1") -> Status:
        self.filter_reasons()
        return self.plugin.reserve(self.state, self.info, node)

    def unreserve(self, node: str = "n1") -> None:
        self.plugin.unreserve(self.state, self.info, node)

    def pre_bind_pre_flight(self, node: str = "n1") -> Status:
        return self.plugin.pre_bind_pre_flight(self.state, self.info, node)

    async def pre_bind(self, *story: Event, node: str = "n1") -> Status:
        self.story = list(story)
        return await self.plugin.pre_bind(self.state, self.info, node)

    def post_filter(self) -> tuple[str, ...]:
        return self.plugin.post_filter(self.state, self.info, NoStatuses()).status.reasons

    async def catch_up(self) -> list[tuple[str, Any]]:
        """Perform the deferred writes, and return them."""
        self.done.clear()
        while self.pending:
            await self.pending.pop(0)()
        return self.done

    def claim(self, name: str = "claim") -> ResourceClaim:
        """The claim as it is known."""
        found = self.cluster.device_claims.get(name, "default")
        assert found is not None
        return found

    def operations(self) -> list[str]:
        """The names of the recorded writes and events, in order."""
        return [operation for operation, _ in self.done]


def shows(claim: ResourceClaim) -> Event:
    """A step that adds or updates a claim."""
    return lambda scene: _show(scene, claim)


def _show(scene: DevicePluginDriver, claim: ResourceClaim) -> None:
    scene.cluster.objects.put(RESOURCE_CLAIM, claim)


def goes(name: str) -> Event:
    """A step that deletes a claim."""

    def happen(scene: DevicePluginDriver) -> None:
        scene.cluster.objects.remove(RESOURCE_CLAIM, name, "default")

    return happen


def a_scene(*objects: Any, nodes: tuple[Node, ...] = (), **fields: Any) -> DevicePluginDriver:
    """Two nodes. The first has two devices, both of the class ``gpu``."""
    cluster = a_cluster(nodes or (a_node("n1"), a_node("n2")), minor=fields.get("minor", "1.37"))
    devices = a_slice("slice", "gpu-0", "gpu-1", on="n1")
    return DevicePluginDriver(with_objects(cluster, a_device_class("gpu"), devices, *objects), **fields)


def _next_version(before: ResourceClaim, after: ResourceClaim) -> ResourceClaim:
    version = str(int(before.metadata.resource_version) + 1)
    return msgspec.structs.replace(after, metadata=msgspec.structs.replace(after.metadata, resource_version=version))
