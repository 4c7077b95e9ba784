"""Drives a `Scheduler` by events, in the role of informers, API server and clock."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Self

from msgspec.structs import replace
from testkit.builders.config import features_of, row_of
from testkit.fakes.plugins import Filter

from berth.api.meta import PodKey
from berth.api.node import Node
from berth.api.pod import Pod
from berth.cluster import kinds
from berth.cluster.cache import Cluster
from berth.cluster.objects import Kind
from berth.config.types import KubeSchedulerConfiguration, KubeSchedulerProfile, PluginEntry, PluginSet
from berth.framework.events import ClusterEvent
from berth.framework.handle import Handle
from berth.framework.interface import Plugin
from berth.framework.profile import PluginRegistry
from berth.plugins.registry import IN_TREE
from berth.queueing.queue import SchedulingQueue
from berth.scheduling.binding_cycle import Placement
from berth.scheduling.core_events import (
    Answered,
    ConfigProposed,
    CoreEvent,
    ObjectDeleted,
    ObjectUpdated,
    Reconfigured,
    ReconfigureStep,
    ScheduleOne,
    Tick,
    WriteResult,
)
from berth.scheduling.instructions import (
    BindPod,
    CancelWrite,
    Instruction,
    PatchPodStatus,
    RecordEvent,
    Write,
    WriteRequest,
)
from berth.scheduling.scheduler import Scheduler
from berth.testing.builders import a_node

DEFAULT = "default-scheduler"
GONE = "2030-01-01T00:00:00Z"


@dataclass(frozen=True)
class Report:
    """The event and the status patch of a failed attempt. *reason* is empty if there was no patch."""

    pod: Pod
    controller: str
    message: str
    reason: str = ""
    nominated_node_name: str | None = None


class World:
    """A scheduler and its surroundings.

    Attributes:
        instructions: the instructions for the last event.
        unanswered: the open writes by id.
        listed: the pods of the informer.
        on_move: called before the queue gets a cluster event.
    """

    def __init__(self, scheduler: Scheduler, closed: set[str] | None = None) -> None:
        self.scheduler, self.parts = scheduler, scheduler._parts
        self.cluster, self.queue = self.parts.cluster, self.parts.queue
        self.bindings = scheduler._bindings.running
        self.closed = set() if closed is None else closed
        self.instructions: Sequence[Instruction] = ()
        self.unanswered: dict[int, WriteRequest] = {}
        self.patches_sent: list[PatchPodStatus] = []
        self.listed: dict[PodKey, Pod] = {}
        self.nodes: dict[str, Node] = {}
        self.now_s, self.versions = 1000.0, 0
        self.on_move: Callable[[], object] = lambda: None
        self._labels: list[str] = []
        vars(self.queue)["move_all_to_active_or_backoff_queue"] = self._move

    def _move(self, event: ClusterEvent, *arguments: Any) -> None:
        self._labels.append(event.label)
        self.on_move()
        SchedulingQueue.move_all_to_active_or_backoff_queue(self.queue, event, *arguments)

    def send(self, event: CoreEvent) -> None:
        self.instructions = self.scheduler.handle(event, self.now_s)
        for each in self.instructions:
            if isinstance(each, CancelWrite):
                self.unanswered.pop(each.id, None)  # a call of a plugin is not listed
            elif isinstance(each, Write):
                if each.id:
                    self.unanswered[each.id] = each.request
                if isinstance(each.request, PatchPodStatus):
                    self.patches_sent.append(each.request)

    def tick(self, after_s: float = 0.0) -> None:
        self.now_s += after_s
        self.send(Tick())

    def propose(self, config: KubeSchedulerConfiguration, registry: PluginRegistry = IN_TREE) -> None:
        self.send(ConfigProposed(config, registry))
        self.finish_steps()

    def reconfigure(self, config: KubeSchedulerConfiguration, registry: PluginRegistry = IN_TREE) -> None:
        self.propose(config, registry)
        self.send(Reconfigured())
        self.finish_steps()

    def finish_steps(self) -> None:
        while self.scheduler.is_reconfiguring:
            self.send(ReconfigureStep())

    # -- informers ------------------------------------------------------------------------------------------------

    def put(self, kind: Kind[Any], obj: object) -> None:
        self.send(ObjectUpdated(kind, obj))

    def remove(self, kind: Kind[Any], obj: object) -> None:
        self.send(ObjectDeleted(kind, obj))

    def add(self, *pods: Pod) -> Self:
        """Show pods as they are. A pod of the same name with another uid is deleted first."""
        for pod in pods:
            if self.listed.get(pod.key, pod).uid != pod.uid:
                self.delete(self.listed[pod.key])
            self.listed[pod.key] = pod
            self.put(kinds.POD, pod)
        return self

    def update(self, new: Pod) -> Pod:
        """Show a pod with a new resource version, and return it."""
        self.versions += 1
        new = replace(new, metadata=replace(new.metadata, resource_version=str(self.versions)))
        self.add(new)
        return new

    def bind(self, pod: Pod, node_name: str) -> Pod:
        return self.update(replace(pod, spec=replace(pod.spec, node_name=node_name)))

    def terminate(self, pod: Pod) -> Pod:
        return self.update(replace(pod, metadata=replace(pod.metadata, deletion_timestamp=GONE)))

    def delete(self, pod: Pod) -> Self:
        self.listed.pop(pod.key, None)
        self.remove(kinds.POD, pod)
        return self

    def set_node(self, node: Node) -> None:
        self.nodes[node.metadata.name] = node
        self.put(kinds.NODE, node)

    def remove_node(self, name: str) -> None:
        self.remove(kinds.NODE, self.nodes.pop(name))

    # -- attempts -------------------------------------------------------------------------------------------------

    def next(self) -> Placement | Report | Sequence[Instruction] | None:
        """Run one attempt. Returns its placement, its report, or else its instructions. None if there is no work."""
        if not self.scheduler.has_work:
            return None
        before = set(self.bindings)
        self.send(ScheduleOne())
        return next(iter(self.bindings - before), None) or self.report() or self.instructions

    def report(self) -> Report | None:
        """The failure that the last instructions report."""
        match self.instructions:
            case [RecordEvent(reason="FailedScheduling") as event, Write(_, PatchPodStatus() as patch), *_]:
                assert patch.condition is not None
                assert (patch.pod, patch.condition.message) == (event.regarding, event.note)
                return Report(
                    patch.pod, event.controller, event.note, patch.condition.reason, patch.nominated_node_name
                )
            case [RecordEvent(Pod() as pod, reason="FailedScheduling") as event, *_]:
                return Report(pod, event.controller, event.note)
        return None

    def bound(self) -> Placement:
        """Run an attempt that must find a node."""
        outcome = self.next()
        assert isinstance(outcome, Placement), outcome
        return outcome

    def reported(self) -> Report:
        """Run an attempt that must fail."""
        outcome = self.next()
        assert isinstance(outcome, Report), outcome
        return outcome

    def assumed(self, pod: Pod) -> Placement:
        placement = self.add(pod).bound()
        assert placement.info.uid == pod.uid
        return placement

    def placed(self, pod: Pod) -> Self:
        self.assumed(pod)
        return self

    def rejected(self, *pods: Pod) -> None:
        """Show new pods that fit nowhere, and have them wait for an event."""
        before, everywhere = set(self.closed), set(self.nodes)
        self.close(everywhere)
        for pod in pods:
            self.add(pod).reported()
            assert self.place(pod) == "U"
        self.close(before)
        self.quiet()

    def close(self, names: Iterable[str]) -> None:
        """Let these nodes, and no others, fit no pod."""
        names = set(names)
        for name in names ^ self.closed:
            self.cluster.set_node(self.nodes[name])  # invalidates cached filter results
        self.closed.clear()
        self.closed.update(names)

    # -- the API server -------------------------------------------------------------------------------------------

    def answer(self, write_id: int, result: WriteResult = WriteResult.OK, message: str = "") -> None:
        del self.unanswered[write_id]
        self.send(Answered(write_id, result, message))

    def succeed(self, placement: Placement) -> None:
        self.answer(self._binding_id(placement))

    def fail(self, placement: Placement) -> Report | None:
        self.answer(self._binding_id(placement), WriteResult.FAILED, "broken")
        return self.report()

    def accept_writes(self) -> list[WriteRequest]:
        """Answer all writes but bindings, also the ones that follow from the answers. Returns them."""
        accepted = []
        while ids := [write_id for write_id, request in self.unanswered.items() if not isinstance(request, BindPod)]:
            accepted.append(self.unanswered[ids[0]])
            self.answer(ids[0])
        return accepted

    def _binding_id(self, placement: Placement) -> int:
        wanted = BindPod(placement.info.pod, placement.node_name)
        return next(write_id for write_id, request in self.unanswered.items() if request == wanted)

    # -- state ----------------------------------------------------------------------------------------------------

    def place(self, pod: Pod) -> str:
        """The pod's queue: A (active), B (backoff), E (error backoff), U (unschedulable), F (in flight), or none.

        If the pod is in the cache, `+assumed` or `+bound` follows.
        """
        found = [
            name
            for name, place in (
                ("A", self.queue._active),
                ("B", self.queue._backoff._rejected),
                ("E", self.queue._backoff._failed),
                ("U", self.queue._unschedulable),
            )
            if pod.key in place
        ]
        if pod.uid in self.queue.in_flight:
            found.append("F")
        placed = self.cluster.placed(pod.uid)
        if placed is not None:
            found.append(f"{'assumed' if placed.assumed else 'bound'} on {placed.node_name}")
        self.cluster.validate()
        return ", ".join(found)

    def quiet(self) -> Self:
        self._labels = []
        return self

    def labels(self) -> list[str]:
        """The cluster events that the queue got since the last call, or since `quiet`."""
        labels, self._labels = self._labels, []
        return labels


def a_scheduler(
    profiles: Mapping[str, Sequence[Plugin | str]],
    *,
    minor: str = "1.37",
    gates: Mapping[str, bool] | None = None,
    pre_bind: bool = True,
    **options: Any,
) -> Scheduler:
    """A scheduler whose profiles have these plugins, or in-tree plugins of these names, at all their points.

    PrioritySort is added, and DefaultBinder if no plugin binds. A plugin with an attribute `handle` gets the handle.
    """
    registry, configs = dict(IN_TREE), []
    for scheduler_name, plugins in profiles.items():
        registry |= {plugin.name: partial(_given, plugin) for plugin in plugins if not isinstance(plugin, str)}
        names = [plugin if isinstance(plugin, str) else plugin.name for plugin in plugins]
        names += ["PrioritySort"] + ([] if any(hasattr(plugin, "bind") for plugin in plugins) else ["DefaultBinder"])
        sets = {
            "multiPoint": PluginSet(tuple(map(PluginEntry, names))),
            "preBind": PluginSet(disabled=() if pre_bind else (PluginEntry("*"),)),
        }
        configs.append(KubeSchedulerProfile(scheduler_name, plugins=sets))
    config, row = KubeSchedulerConfiguration(profiles=tuple(configs)), row_of(minor)
    return Scheduler(config, row, features_of(row, gates), registry=registry, **options)


def _given(plugin: Plugin, _args: object, handle: Handle) -> Plugin:
    if hasattr(plugin, "handle"):
        plugin.handle = handle
    return plugin


def a_world(
    *plugins: Plugin | str,
    nodes: Iterable[str | Node] = ("n1",),
    closed: Iterable[str] = (),
    others: Mapping[str, Sequence[Plugin]] | None = None,
    cluster: Cluster | None = None,
    **options: Any,
) -> World:
    """A world whose default profile has *plugins*, and a filter ``F`` that rejects the *closed* nodes.

    *others* are further profiles, and *options* go to `a_scheduler`. Pods are not popped during their backoff.
    """
    cluster, shut = cluster or Cluster(), set(closed)
    profiles = {DEFAULT: (*plugins, Filter("F", cluster, lambda name, _pod: name in shut)), **(others or {})}
    world = World(a_scheduler(profiles, gates={"SchedulerPopFromBackoffQ": False}, cluster=cluster, **options), shut)
    for node in nodes:
        world.set_node(a_node(node) if isinstance(node, str) else node)
    return world.quiet()
