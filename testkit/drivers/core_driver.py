"""The driver of the core for tests and benchmarks: it sends events, keeps virtual time, and follows instructions."""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import count
from typing import Final, Self

from testkit.builders.config import a_document, decoded, features_of, row_of

from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.config.types import KubeSchedulerConfiguration
from berth.core.framework.profile import PluginRegistry
from berth.core.messages.core_events import Answered, CoreEvent, ScheduleOne, Tick, WriteResult
from berth.core.messages.extender_calls import ExtenderCall
from berth.core.messages.instructions import (
    BindPod,
    CallExtender,
    CallPlugin,
    CancelWrite,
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
from berth.core.scheduling.core_state import CoreState, SchedulerSettings, assemble, request_rules

_MOST_STEPS: Final = 20_000  # at one instant; no test needs as many, so more mean an endless loop
_LEAST_TICK_S: Final = 1e-6  # time moves on even if a timer is overdue


def parts_of(
    config: KubeSchedulerConfiguration | None = None,
    *,
    minor: str = "1.37",
    gates: Mapping[str, bool] | None = None,
    settings: SchedulerSettings | None = None,
    registry: PluginRegistry = IN_TREE,
    observer: Observer | None = None,
    cluster: Cluster | None = None,
) -> CoreState:
    """Assemble the parts of a scheduler. Without *config*, it has the default profile."""
    row = row_of(minor)
    features = features_of(row, gates)
    return assemble(
        config or decoded(a_document(), minor=minor, gates=gates),
        features,
        settings or SchedulerSettings(),
        registry,
        observer or Observer(),
        cluster or Cluster(request_rules(features)),
    )


class CoreDriver(ABC):
    """A scheduler, and the writes and watch events on their way between it and an API server.

    A test takes single steps (`schedule_one`, `perform`, `answer`, `deliver`, `tick`), or lets `settle` take them all.
    A subclass stores the API server's objects: it implements `apply`, and calls `watch` for each change.

    Attributes:
        holds: a switch. `settle` leaves a write open if this function returns True for it.
        late_watches: a switch. If True, watch events wait for `deliver`, so they come after the answer to a write.
        after_event: called each time the core has handled an event.
        instructions: the instructions for the last event.
        requests: all writes that the core has asked for.
        recorded: all Kubernetes events that the core has recorded.
        unanswered: the open writes whose answer the core waits for, by id.
        calls: the open calls of extenders, by id.
        cycles: the number of `ScheduleOne` events from `schedule_one`.
    """

    def __init__(self, parts: CoreState) -> None:
        self.holds: Callable[[WriteRequest], bool] = lambda _request: False
        self.late_watches = False
        self.after_event: Callable[[], None] = lambda: None
        self.now_s = 1000.0
        self.instructions: Sequence[Instruction] = ()
        self.requests: list[WriteRequest] = []
        self.recorded: list[RecordEvent] = []
        self.cycles = 0
        self._spare_keys = count(-1, -1)  # for the writes that have the id 0
        self.start(parts)

    def start(self, parts: CoreState) -> None:
        """Start a scheduler with these parts. What was on its way to or from an earlier scheduler is lost."""
        self.parts = parts
        self.cluster = parts.cluster
        self.queue = parts.queue
        self.scheduler = Scheduler.of(parts)
        self.unanswered: dict[int, WriteRequest] = {}
        self.calls: dict[int, ExtenderCall] = {}
        self._open_writes: dict[int, Write] = {}
        self._watch_events: deque[CoreEvent] = deque()

    @abstractmethod
    def apply(self, write: Write) -> Answered:
        """Change the stored objects as the API server would, and return its answer."""

    def send(self, event: CoreEvent) -> None:
        """Let the core handle an event, and take note of its instructions."""
        self.instructions = self.scheduler.handle(event, self.now_s)
        for instruction in self.instructions:
            self._take(instruction)
        self.after_event()

    def _take(self, instruction: Instruction) -> None:
        match instruction:
            case Write(write_id, request):
                self.requests.append(request)
                self._open_writes[write_id or next(self._spare_keys)] = instruction
                if write_id:
                    self.unanswered[write_id] = request
            case CancelWrite(write_id):
                self._close(write_id)
            case RecordEvent():
                self.recorded.append(instruction)
            case CallExtender(call_id, call):
                self.calls[call_id] = call
            case CallPlugin():
                pass  # a test that expects the call finds it in `instructions`
            case _:
                raise TypeError(f"the driver does not know {instruction}")

    def _close(self, key: int) -> None:
        self._open_writes.pop(key, None)
        self.unanswered.pop(key, None)

    # -- single steps ---------------------------------------------------------------------------------------------

    def tick(self, after_s: float = 0.0) -> None:
        self.now_s += after_s
        self.send(Tick())

    def schedule_one(self) -> None:
        """Run one scheduling cycle, if one is due."""
        if self.scheduler.has_work:
            self.cycles += 1
            self.send(ScheduleOne())

    def watch(self, event: CoreEvent) -> None:
        """Tell the core about a changed object: at once, or on `deliver` if watches are late."""
        if self.late_watches:
            self._watch_events.append(event)
        else:
            self.send(event)

    def deliver(self) -> None:
        """Send the oldest late watch event, if there is one."""
        if self._watch_events:
            self.send(self._watch_events.popleft())

    def deliver_all(self) -> None:
        while self._watch_events:
            self.deliver()

    def perform(self, index: int = 0) -> None:
        """Apply and answer the open write at *index*, if any is open. The writes for one pod keep their order."""
        if self._open_writes:
            pods = [_uid_of_pod(write.request) for write in self._open_writes.values()]
            self._perform(list(self._open_writes)[pods.index(pods[index % len(pods)])])

    def _perform(self, key: int) -> None:
        answer = self.apply(self._open_writes.pop(key))
        if self.unanswered.pop(key, None):  # the watch event may have made the core cancel the write
            self.send(answer)

    def answer(self, write_id: int, result: WriteResult = WriteResult.OK, message: str = "") -> None:
        """Answer an open write without applying it."""
        assert write_id in self.unanswered
        self._close(write_id)
        self.send(Answered(write_id, result, message))

    # -- all steps ------------------------------------------------------------------------------------------------

    def settle(self, seconds: float = 0.0) -> Self:
        """Take all steps that are due now and within *seconds*. Watch events, writes and cycles take no time."""
        end_s = self.now_s + seconds
        self._come_to_rest()
        while self.scheduler.wake_at_s <= end_s:
            self.now_s = max(self.now_s + _LEAST_TICK_S, self.scheduler.wake_at_s)
            self.tick()
            self._come_to_rest()
        self.now_s = max(self.now_s, end_s)
        return self

    def _come_to_rest(self) -> None:
        for _ in range(_MOST_STEPS):
            due = (key for key, write in self._open_writes.items() if not self.holds(write.request))
            if self._watch_events:
                self.deliver()
            elif key := next(due, None):
                self._perform(key)
            elif self.scheduler.has_work:
                self.schedule_one()
            else:
                return
        raise AssertionError(f"the scheduler does not come to rest: {self.requests[-3:]}")


def name_in(event: RecordEvent) -> str:
    """Return the name of the pod or group that an event is about."""
    return event.regarding.metadata.name if isinstance(event.regarding, Pod) else event.regarding.name


def _uid_of_pod(request: WriteRequest) -> str:
    return request.pod.uid if isinstance(request, BindPod | DeletePod | PatchPodStatus) else ""
