"""Builders for the queue's tests: pods, scripted plugins, and a queue with a manual clock."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace
from testkit.builders.config import row_of
from testkit.fakes.plugins import profile_of

from berth.api.meta import ObjectMeta, PodKey, PodUid
from berth.api.pod import Container, Pod, PodSchedulingGate, PodSpec, PodStatus, ResourceRequirements, Toleration
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.nominations import Nominations
from berth.core.config.features import Behaviours
from berth.core.framework.events import Action, ClusterEvent, Hint, HintFn, Registration, Resource
from berth.core.framework.interface import PreEnqueuePlugin
from berth.core.framework.profile import Profile
from berth.core.framework.status import SUCCESS, Code, Status, unresolvable
from berth.core.messages.queue_observer import QueueObserver
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.in_flight import InFlight, RecordedEvent
from berth.core.queueing.queue import SchedulingQueue
from berth.core.queueing.queue_settings import QueueSettings
from berth.core.queueing.queueing_hints import PluginHint

NEWEST = row_of("1.37").behaviours
OLDEST = row_of("1.36.3").behaviours  # the last release whose flush skips gated pods
BOTH = {"1.36": OLDEST, "1.37": NEWEST}

NODE_ADD = ClusterEvent(Resource.NODE, Action.ADD)
POD_ADD = ClusterEvent(Resource.ASSIGNED_POD, Action.ADD)
PV_ADD = ClusterEvent(Resource.PERSISTENT_VOLUME, Action.ADD)
PV_UPDATE = ClusterEvent(Resource.PERSISTENT_VOLUME, Action.UPDATE)
PVC_ADD = ClusterEvent(Resource.PERSISTENT_VOLUME_CLAIM, Action.ADD)
CSI_NODE_UPDATE = ClusterEvent(Resource.CSI_NODE, Action.UPDATE)
ANY = ClusterEvent(Resource.WILDCARD, Action.ALL)


def make_pod(
    name: str = "p",
    *,
    namespace: str = "default",
    uid: str = "",
    priority: int | None = None,
    labels: Mapping[str, str] | None = None,
    annotations: Mapping[str, str] | None = None,
    node_name: str = "",
    nominated: str = "",
    gates: Iterable[str] = (),
    tolerations: int = 0,
    requests: Mapping[str, str] | None = None,
    scheduler_name: str = "default-scheduler",
    status: PodStatus | None = None,
) -> Pod:
    return Pod(
        metadata=ObjectMeta(
            name=name,
            namespace=namespace,
            uid=uid or f"uid-{name}",
            labels=dict(labels or {}),
            annotations=dict(annotations or {}),
        ),
        spec=PodSpec(
            node_name=node_name,
            priority=priority,
            scheduler_name=scheduler_name,
            scheduling_gates=tuple(PodSchedulingGate(name=gate) for gate in gates),
            tolerations=tuple(Toleration(key=f"k{i}") for i in range(tolerations)),
            containers=(Container(name="c", resources=ResourceRequirements(requests=dict(requests or {}))),),
        ),
        status=status or PodStatus(nominated_node_name=nominated),
    )


def make_entry(pod: Pod | None = None, **fields: Any) -> QueueEntry:
    info = PodInfo(pod or make_pod())
    return QueueEntry(info.key, (info,), **{"timestamp_s": 0.0, **fields})


def by_priority(info: PodInfo, timestamp_s: float) -> tuple[int, float]:
    return (-info.priority, timestamp_s)


@dataclass
class ManualClock:
    """A wall clock that the test advances."""

    now_s: float = 1000.0

    def __call__(self) -> float:
        return self.now_s

    def advance(self, seconds: float) -> None:
        self.now_s += seconds


@dataclass
class ScriptedHint:
    """A hint that returns a given result, and counts its calls."""

    answer: Hint | Exception = Hint.QUEUE
    calls: int = 0

    def __call__(self, _pod: PodInfo, _old: Any, _new: Any) -> Hint:
        self.calls += 1
        if isinstance(self.answer, Exception):
            raise self.answer
        return self.answer


class GatePlugin:
    """Gates the given pods."""

    def __init__(self, name: str, held: Iterable[str] = (), status: Status | None = None) -> None:
        self.name = name
        self.held = set(held)
        self.status = status or unresolvable("held back")
        self.calls = 0

    def pre_enqueue(self, pod: PodInfo) -> Status:
        self.calls += 1
        return self.status if pod.pod.metadata.name in self.held else SUCCESS


class LabelGatePlugin:
    """Gates pods while they have a certain label."""

    def __init__(self, name: str, label: str) -> None:
        self.name = name
        self._label = label

    def pre_enqueue(self, pod: PodInfo) -> Status:
        return unresolvable("held back") if self._label in pod.pod.metadata.labels else SUCCESS


class HoldingGatePlugin:
    """Gates the given pods, and can list them."""

    def __init__(self, name: str, held: AbstractSet[PodUid]) -> None:
        self.name = name
        self._held = held

    def pre_enqueue(self, pod: PodInfo) -> Status:
        return unresolvable("held back") if pod.uid in self._held else SUCCESS

    def gated_pods(self) -> AbstractSet[PodUid]:
        return self._held


class Ledger(QueueObserver):
    """An observer that adds everything up."""

    def __init__(self) -> None:
        self.queued: Counter[tuple[str, str]] = Counter()
        self.as_wanted: Counter[tuple[str, str]] = Counter()
        self.unschedulable: Counter[tuple[str, str]] = Counter()
        self.in_flight: Counter[str] = Counter()
        self.hints: list[tuple[str, str, str]] = []
        self.pre_enqueue: list[tuple[str, str, str]] = []

    def pod_queued(self, queue: str, event: str, *, as_wanted: bool) -> None:
        self.queued[str(queue), event] += 1
        self.as_wanted[str(queue), event] += as_wanted

    def unschedulable_changed(self, plugin: str, profile: str, delta: int) -> None:
        self.unschedulable[plugin, profile] += delta

    def in_flight_changed(self, event: str, delta: int) -> None:
        self.in_flight[event] += delta

    def hint_ran(self, plugin: str, event: str, hint: str, duration_s: float) -> None:
        assert duration_s >= 0
        self.hints.append((plugin, event, hint))

    def pre_enqueue_plugin_ran(self, profile: str, plugin: str, code: Code, duration_s: float) -> None:
        assert duration_s >= 0
        self.pre_enqueue.append((profile, plugin, code.label))

    def pre_enqueue_ran(self, profile: str, duration_s: float) -> None:
        assert profile
        assert duration_s >= 0

    def rejected(self, plugin: str) -> int:
        return sum(count for (name, _), count in self.unschedulable.items() if name == plugin)


def waiter(
    plugin: str, event: ClusterEvent, hint: HintFn | None = None, by_template: bool = False, by_spec: bool = False
) -> PluginHint:
    return plugin, Registration(event, hint, by_template=by_template, by_spec=by_spec)


class Registering(GatePlugin):
    """A plugin with exactly one registration, in all versions."""

    def __init__(self, name: str, only: Registration) -> None:
        super().__init__(name)
        self._only = only

    def events_to_register(self) -> list[Registration]:
        return []

    def further_events(self) -> list[Registration]:
        return [self._only]


def make_profile(hints: Iterable[PluginHint], pre_enqueue: Iterable[PreEnqueuePlugin] = ()) -> Profile:
    plugins = {str(number): Registering(*hint) for number, hint in enumerate(hints)}
    return replace(profile_of(), plugins=plugins, pre_enqueue=tuple(pre_enqueue))


def in_flight_listing(in_flight: InFlight) -> list[str | RecordedEvent]:
    """The uids of the pods in flight and the events that are kept, in their order."""
    pods = [((first, 0), uid) for uid, first in in_flight._first_event.items()]
    events = [
        ((at, 1), event) for at, event in enumerate(in_flight._events, in_flight._offset) if at >= in_flight._head
    ]
    items: list[tuple[tuple[int, int], str | RecordedEvent]] = [*pods, *events]
    return [item for _, item in sorted(items, key=lambda pair: pair[0])]


def registration(event: ClusterEvent, hint: HintFn | None = None) -> Registration:
    return Registration(event, hint)


@dataclass
class QueueWithClock:
    """A queue with its clock, the API server's pods, and its recorded metrics."""

    queue: SchedulingQueue
    clock: ManualClock
    ledger: Ledger
    listed: dict[PodKey, Pod] = field(default_factory=dict)

    def add(self, *pods: Pod) -> None:
        for pod in pods:
            self.listed[pod.key] = pod
            self.queue.add(PodInfo(pod))

    def update(self, old: Pod, new: Pod) -> None:
        self.listed[new.key] = new
        self.queue.update(old, PodInfo(new))

    def pop(self) -> QueueEntry:
        entry = self.queue.pop()
        assert entry is not None
        return entry

    @property
    def nominations(self) -> Nominations:
        return self.queue._nominations

    def pop_specific(self, pod: Pod) -> QueueEntry | None:
        """Activate a pod, and pop."""
        self.queue.activate([pod])
        return self.queue.pop()

    def popped(self) -> list[str]:
        names = []
        while (entry := self.queue.pop()) is not None:
            names.append(entry.pod.metadata.name)
        return names

    def fail(self, entry: QueueEntry, *unschedulable: str, pending: Iterable[str] = ()) -> None:
        entry.unschedulable_plugins = set(unschedulable)
        entry.pending_plugins = set(pending)
        self.queue.add_unschedulable_if_not_present(entry)

    def reject(self, pod: Pod, *unschedulable: str, pending: Iterable[str] = ()) -> QueueEntry:
        """Add, pop and reject *pod*, which must be the next one."""
        self.add(pod)
        entry = self.pop()
        assert entry.uid == pod.uid
        self.fail(entry, *unschedulable, pending=pending)
        return entry

    def place(self, pod: Pod) -> str:
        """The pod's queue: A (active), B (backoff), E (error backoff), U (unschedulable), F (in flight), or none."""
        found = [
            name
            for name, place in (
                ("A", self.queue.sub_queues.active),
                ("B", self.queue.sub_queues.backoff._rejected),
                ("E", self.queue.sub_queues.backoff._failed),
                ("U", self.queue.sub_queues.unschedulable),
            )
            if pod.key in place
        ]
        if pod.uid in self.queue.in_flight:
            found.append("F")
        assert len(found) < 2, f"{pod.key} is in {found}"
        return found[0] if found else ""


def make_world(
    *waiters: PluginHint,
    pre_enqueue: Iterable[PreEnqueuePlugin] = (),
    profiles: Mapping[str, Profile] | None = None,
    behaviours: Behaviours = NEWEST,
    settings: QueueSettings | None = None,
    start_s: float = 1000.0,
    make_queue: Callable[..., SchedulingQueue] = SchedulingQueue,
) -> QueueWithClock:
    clock = ManualClock(start_s)
    ledger = Ledger()
    listed: dict[PodKey, Pod] = {}
    profile = make_profile(waiters, pre_enqueue)
    cluster = Cluster()
    queue = make_queue(
        profiles or {"default-scheduler": profile},
        clock=clock,
        behaviours=behaviours,
        cluster=cluster,
        settings=settings or QueueSettings(),
        observer=ledger,
    )
    return QueueWithClock(queue, clock, ledger, listed)
