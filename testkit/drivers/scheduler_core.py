"""A `CoreDriver` that stores pods and nodes as typed objects, with the steps and checks that tests share."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from functools import partial
from typing import Any, Self

from msgspec.structs import replace
from testkit.drivers.core_driver import CoreDriver, parts_of
from testkit.fakes.plugins import Filter

from berth.api.meta import PodKey
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.objects import Kind
from berth.core.config.types import KubeSchedulerConfiguration, KubeSchedulerProfile, PluginEntry, PluginSet
from berth.core.framework.handle import Handle
from berth.core.framework.interface import FrameworkPlugin
from berth.core.framework.profile import PluginRegistry
from berth.core.messages.core_events import (
    Answered,
    ConfigProposed,
    ObjectDeleted,
    ObjectUpdated,
    Reconfigured,
    ReconfigureStep,
    WriteResult,
)
from berth.core.messages.instructions import (
    BindPod,
    DeletePod,
    Instruction,
    PatchPodStatus,
    RecordEvent,
    Write,
    WriteRequest,
)
from berth.core.messages.metrics_observer import Observer
from berth.core.registry import IN_TREE
from berth.core.scheduler import Scheduler
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.core_state import CoreState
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


class EventLabels(Observer):
    """Keeps the labels of the cluster events that the queue has got, and calls *on_event* after each."""

    def __init__(self) -> None:
        self.labels: list[str] = []
        self.on_event: Callable[[], object] = lambda: None

    def event_handled(self, event: str, _seconds: float) -> None:
        if not event.startswith(("UnscheduledPod", "UnschedulablePod")):  # these change only the pod's own entry
            self.labels.append(event)
            self.on_event()


class DrivenCluster(CoreDriver):
    """A scheduler with the pods and nodes of its API server. Evicted pods terminate until the test deletes them.

    Attributes:
        listed: the pods, by key.
        nodes: the nodes, by name.
        closed: the nodes that the filter of `a_world` rejects.
        on_move: called after the queue has got a cluster event. Like `labels`, it needs the observer `EventLabels`.
    """

    def __init__(self, parts: CoreState, closed: set[str] | None = None) -> None:
        super().__init__(parts)
        self.closed = set() if closed is None else closed
        self.listed: dict[PodKey, Pod] = {}
        self.nodes: dict[str, Node] = {}
        self.versions = 0
        self.on_move: Callable[[], object] = lambda: None
        if isinstance(self.parts.observer, EventLabels):
            self.parts.observer.on_event = lambda: self.on_move()  # noqa: PLW0108 - tests replace `on_move`

    @property
    def bindings(self) -> AbstractSet[AssumedPod]:
        return self.scheduler.placements

    @property
    def patches_sent(self) -> list[PatchPodStatus]:
        return [request for request in self.requests if isinstance(request, PatchPodStatus)]

    def pod(self, name: str) -> Pod:
        return self.listed[PodKey(f"default/{name}")]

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
        self.watch(ObjectUpdated(kind, obj))

    def remove(self, kind: Kind[Any], obj: object) -> None:
        self.watch(ObjectDeleted(kind, obj))

    def add(self, *pods: Pod) -> Self:
        """Send pods to the scheduler unchanged. A pod of the same name with another uid is deleted first."""
        for pod in pods:
            if self.listed.get(pod.key, pod).uid != pod.uid:
                self.delete(self.listed[pod.key])
            self.listed[pod.key] = pod
            self.put(kinds.POD, pod)
        return self

    def update(self, new: Pod) -> Pod:
        """Send a pod to the scheduler with a new resource version, and return that version of the pod."""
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

    def next(self) -> AssumedPod | Report | Sequence[Instruction] | None:
        """Run one attempt. Returns its placement, its report, or else its instructions. None if there is no work."""
        if not self.scheduler.has_work:
            return None
        before = set(self.bindings)
        self.schedule_one()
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

    def bound(self) -> AssumedPod:
        """Run an attempt that must find a node."""
        outcome = self.next()
        assert isinstance(outcome, AssumedPod), outcome
        return outcome

    def reported(self) -> Report:
        """Run an attempt that must fail."""
        outcome = self.next()
        assert isinstance(outcome, Report), outcome
        return outcome

    def assumed(self, pod: Pod) -> AssumedPod:
        placement = self.add(pod).bound()
        assert placement.info.uid == pod.uid
        return placement

    def placed(self, pod: Pod) -> Self:
        self.assumed(pod)
        return self

    def rejected(self, *pods: Pod) -> None:
        """Add pods and let their attempts fail, so that they wait as unschedulable."""
        before = set(self.closed)
        everywhere = set(self.nodes)
        self.close(everywhere)
        for pod in pods:
            self.add(pod).reported()
            assert self.place(pod) == "U"
        self.close(before)
        self.quiet()

    def close(self, names: Iterable[str]) -> None:
        """Make the filter reject all pods on these nodes, and only on these."""
        names = set(names)
        for name in names ^ self.closed:
            self.cluster.set_node(self.nodes[name])  # invalidates cached filter results
        self.closed.clear()
        self.closed.update(names)

    # -- the API server -------------------------------------------------------------------------------------------

    def apply(self, write: Write) -> Answered:
        """Apply writes of pods. Writes of other objects succeed without an effect."""
        match write.request:
            case BindPod(pod) | DeletePod(pod) | PatchPodStatus(pod) if pod.key not in self.listed:
                return Answered(write.id, WriteResult.GONE)
            case BindPod(pod, node_name):
                self.bind(self.listed[pod.key], node_name)
            case DeletePod(pod):
                self.terminate(self.listed[pod.key])
            case PatchPodStatus(pod, condition, nominated):
                status = self.listed[pod.key].status
                if condition is not None:
                    status = replace(status, conditions=(condition,))
                if nominated is not None:
                    status = replace(status, nominated_node_name=nominated)
                self.update(replace(self.listed[pod.key], status=status))
        return Answered(write.id)

    def open_bindings(self) -> dict[int, BindPod]:
        """The bindings that wait for an answer, by id."""
        return {write_id: request for write_id, request in self.unanswered.items() if isinstance(request, BindPod)}

    def evicted(self) -> list[str]:
        """The names in all requests to delete a pod."""
        return [request.pod.metadata.name for request in self.requests if isinstance(request, DeletePod)]

    def succeed(self, placement: AssumedPod) -> None:
        self.answer(self._binding_id(placement))

    def fail(self, placement: AssumedPod) -> Report | None:
        self.answer(self._binding_id(placement), WriteResult.FAILED, "broken")
        return self.report()

    def accept_writes(self) -> list[WriteRequest]:
        """Answer all writes but bindings, also the ones that follow from the answers. Returns them."""
        accepted = []
        while ids := [write_id for write_id, request in self.unanswered.items() if not isinstance(request, BindPod)]:
            accepted.append(self.unanswered[ids[0]])
            self.answer(ids[0])
        return accepted

    def _binding_id(self, placement: AssumedPod) -> int:
        wanted = BindPod(placement.info.pod, placement.node_name)
        return next(write_id for write_id, request in self.unanswered.items() if request == wanted)

    # -- state ----------------------------------------------------------------------------------------------------

    def place(self, pod: Pod) -> str:
        """The pod's queue: A (active), B (backoff), E (error backoff), U (unschedulable), F (in flight), or none.

        A member that waits with its group has none. If the pod is in the cache, its state and node follow.
        """
        found = []
        entry = self.queue.get(pod.key)
        place = self.queue.place_of(pod.key)
        if place == "backoff":
            found.append("B" if entry and entry.rejecting_plugins else "E")
        elif place == "unschedulable":
            found.append("U")
        elif place == "active" and not self.queue.groups.members.get(pod.key):
            found.append("A")
        if self.queue.is_in_flight(pod.uid):
            found.append("F")
        placed = self.cluster.placed(pod.uid)
        if placed is not None:
            found.append(f"{'assumed' if placed.assumed else 'bound'} on {placed.node_name}")
        self.cluster.validate()
        return ", ".join(found)

    def quiet(self) -> Self:
        if isinstance(self.parts.observer, EventLabels):
            self.parts.observer.labels.clear()
        return self

    def labels(self) -> list[str]:
        """The cluster events that the queue got since the last call, or since `quiet`."""
        assert isinstance(self.parts.observer, EventLabels)
        labels = self.parts.observer.labels.copy()
        self.quiet()
        return labels


def parts_with(
    profiles: Mapping[str, Sequence[FrameworkPlugin | str]], *, pre_bind: bool = True, **options: Any
) -> CoreState:
    """Assemble a scheduler whose profiles have these plugins, or in-tree plugins of these names, at all their points.

    PrioritySort is added, and DefaultBinder if no plugin binds. A plugin with an attribute `handle` gets the handle.
    """
    registry = dict(IN_TREE)
    configs = []
    for scheduler_name, plugins in profiles.items():
        registry |= {plugin.name: partial(_given, plugin) for plugin in plugins if not isinstance(plugin, str)}
        names = [plugin if isinstance(plugin, str) else plugin.name for plugin in plugins]
        names += ["PrioritySort"] + ([] if any(hasattr(plugin, "bind") for plugin in plugins) else ["DefaultBinder"])
        sets = {
            "multiPoint": PluginSet(tuple(map(PluginEntry, names))),
            "preFilter": PluginSet(),  # some plugins add another one there
            "preBind": PluginSet(disabled=() if pre_bind else (PluginEntry("*"),)),
        }
        configs.append(KubeSchedulerProfile(scheduler_name, plugins=sets))
    options.setdefault("observer", EventLabels())
    return parts_of(KubeSchedulerConfiguration(profiles=tuple(configs)), registry=registry, **options)


def a_scheduler(profiles: Mapping[str, Sequence[FrameworkPlugin | str]], **options: Any) -> Scheduler:
    return Scheduler.of(parts_with(profiles, **options))


def _given(plugin: FrameworkPlugin, _args: object, handle: Handle) -> FrameworkPlugin:
    if hasattr(plugin, "handle"):
        plugin.handle = handle
    return plugin


def a_world(
    *plugins: FrameworkPlugin | str,
    nodes: Iterable[str | Node] = ("n1",),
    closed: Iterable[str] = (),
    others: Mapping[str, Sequence[FrameworkPlugin]] | None = None,
    cluster: Cluster | None = None,
    **options: Any,
) -> DrivenCluster:
    """A world whose default profile has *plugins*, and a filter ``F`` that rejects the *closed* nodes.

    *others* are further profiles, and *options* go to `parts_with`. Pods are not popped during their backoff.
    """
    cluster = cluster or Cluster()
    shut = set(closed)
    profiles = {DEFAULT: (*plugins, Filter("F", cluster, lambda name, _pod: name in shut)), **(others or {})}
    world = DrivenCluster(
        parts_with(profiles, gates={"SchedulerPopFromBackoffQ": False}, cluster=cluster, **options), shut
    )
    for node in nodes:
        world.set_node(a_node(node) if isinstance(node, str) else node)
    return world.quiet()
