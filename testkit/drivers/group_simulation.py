"""Runs the core with both forms of pod groups in virtual time. Tests see JSON objects and events, as users do."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Any, Final

import msgspec
from testkit.builders.config import decoded, features_of, row_of, with_profile
from testkit.drivers.scheduler_core import GONE
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups

from berth.api.json_objects import JsonObject, items, merge_patch, section
from berth.cluster.group_kinds import SUCCEEDED_POD
from berth.cluster.kinds import NODE, POD
from berth.cluster.objects import Kind
from berth.scheduling.core_events import (
    Answered,
    CoreEvent,
    ObjectDeleted,
    ObjectUpdated,
    ScheduleOne,
    Tick,
    WriteResult,
)
from berth.scheduling.instructions import BindPod, CancelWrite, DeletePod, PatchPodStatus, RecordEvent, Write
from berth.scheduling.scheduler import Scheduler
from berth.testing.world_api import ObjectKey, ObjectStore, key_of

REFUSAL: Final = "this pod may not run"
_MOST_STEPS: Final = 20_000  # at one instant


class GroupSimulation:
    """A scheduler, its API server, and the watch events and writes on their way between them.

    Attributes:
        failing: the result of each binding of these pods, by name.
        binding_requests: time and pod name.
        evicted: the names of the victims. They stay terminating until the test deletes them.
        notes: the latest event for each name of a pod or a group.
        trace: all instructions, with their times.
        cycles: the number of `ScheduleOne` events.
        after_event: called each time the core has handled an event.
    """

    def __init__(self, minor: str = "1.37", *gates: str, **profile: Any) -> None:
        self._profile = {**COSCHEDULING_PROFILE, **profile}
        self.built_in, self._gates = BuiltInGroups(minor), gates
        self.now_s, self.cycles = 1000.0, 0
        self.failing: dict[str, WriteResult] = {}
        self.binding_requests: list[tuple[float, str]] = []
        self.evicted: list[str] = []
        self.notes: dict[str, str] = {}
        self.trace: list[tuple[float, object]] = []
        self.after_event: Callable[[], None] = lambda: None
        self._store = ObjectStore(self._changed, lambda: self.now_s)
        self.restart()

    def restart(self) -> None:
        """Replace the scheduler. Its open writes are lost."""
        minor, gates = self.built_in.minor, dict.fromkeys(self.built_in.gates(*self._gates), True)
        config = decoded(with_profile(**self._profile), minor=minor, gates=gates)
        self.scheduler = Scheduler(config, row_of(minor), features_of(row_of(minor), gates))
        self.watch_events: deque[CoreEvent] = deque()
        self.writes: list[Write] = []
        kinds: tuple[Kind[Any], ...] = (POD, NODE, *self.scheduler.kinds)
        self._informers: dict[Kind[Any], dict[tuple[str, str], Any]] = {kind: {} for kind in kinds}
        for key, obj in sorted(self._store.objects.items(), key=lambda item: item[0].name):
            self._changed(key, obj, False)
        while self.watch_events:
            self.deliver()

    # -- users ----------------------------------------------------------------------------------------------------

    def put(self, *objects: JsonObject) -> None:
        """Create objects, or merge them into the existing ones. The scheduler does not run."""
        for each in objects:
            key = key_of(each)
            self._store.put(key, merge_patch(self._store.objects.get(key, {}), each))

    def delete(self, *objects: JsonObject) -> None:
        for key in map(key_of, objects):
            if key in self._store.objects:
                self._store.delete(key)

    def listed(self, plural: str) -> dict[str, JsonObject]:
        return {key.name: obj for key, obj in self._store.objects.items() if key.plural == plural}

    def bound(self, prefix: str = "") -> dict[str, str]:
        """The nodes of the pods whose names begin with *prefix*."""
        pods = self.listed("pods").items()
        return {name: node for name, pod in pods if name.startswith(prefix) and (node := pod["spec"].get("nodeName"))}

    def described(self, group: str) -> str:
        """The messages that `kubectl describe podgroup` shows: conditions and the latest event."""
        conditions = items(section(self.listed("podgroups")[group], "status"), "conditions")
        return "\n".join([*(each.get("message", "") for each in conditions), self.notes.get(group, "")])

    def audit(self) -> list[object]:
        """The differences between the core and its informers."""
        stores = self._informers.items()
        return [each for kind, store in stores for each in self.scheduler.differences(kind, store) if each]

    # -- the scheduler --------------------------------------------------------------------------------------------

    def run(self, seconds: float = 0.0) -> None:
        """Let time pass. Watches and writes take none."""
        end_s = self.now_s + seconds
        self._settle()
        while self.scheduler.wake_at_s <= end_s:
            self.now_s = max(self.now_s + 1e-6, self.scheduler.wake_at_s)
            self._send(Tick())
            self._settle()
        self.now_s = max(self.now_s, end_s)

    def deliver(self) -> None:
        if self.watch_events:
            self._send(self.watch_events.popleft())

    def decide(self) -> None:
        if self.scheduler.has_work:
            self.cycles += 1
            self._send(ScheduleOne())

    def perform(self, index: int = 0) -> None:
        """Perform and answer one of the open writes, if there are any. The writes for one pod keep their order."""
        if self.writes:
            pods = [getattr(getattr(write.request, "pod", None), "uid", "") for write in self.writes]
            answer = self._answer(self.writes.pop(pods.index(pods[index % len(pods)])))
            if answer.id:
                self._send(answer)

    def _settle(self) -> None:
        for _ in range(_MOST_STEPS):
            if self.watch_events:
                self.deliver()
            elif self.writes:
                self.perform()
            elif self.scheduler.has_work:
                self.decide()
            else:
                return
        raise AssertionError(f"the scheduler does not come to rest: {self.trace[-3:]}")

    def _send(self, event: CoreEvent) -> None:
        for each in self.scheduler.handle(event, self.now_s):
            self.trace.append((self.now_s, each))
            if isinstance(each, Write):
                self.writes.append(each)
                if isinstance(each.request, BindPod):
                    self.binding_requests.append((self.now_s, each.request.pod.metadata.name))
            elif isinstance(each, CancelWrite):
                self.writes = [write for write in self.writes if write.id != each.id]
            else:
                assert isinstance(each, RecordEvent), each
                regarding: Any = getattr(each.regarding, "metadata", each.regarding)
                self.notes[regarding.name] = each.note
        self.after_event()

    def _answer(self, write: Write) -> Answered:
        request = write.request
        if not isinstance(request, BindPod | DeletePod | PatchPodStatus):
            return self._store.write(write)
        name, pod = request.pod.metadata.name, self._store.objects.get(key_of(request.pod))
        if pod is None:
            return Answered(write.id, WriteResult.GONE, "not found")
        if isinstance(request, DeletePod):
            self.evicted.append(name)
            self.put(merge_patch(pod, {"metadata": {"deletionTimestamp": GONE}}))
            return Answered(write.id)
        if isinstance(request, BindPod):
            assert not pod["spec"].get("nodeName"), f"{name} is bound twice"
            if name in self.failing or "deletionTimestamp" in pod["metadata"]:
                return Answered(write.id, self.failing.get(name, WriteResult.CONFLICT), REFUSAL, REFUSAL)
        return self._store.write(write)

    def _changed(self, key: ObjectKey, obj: JsonObject, is_gone: bool) -> None:
        phase = section(obj, "status").get("phase")
        unselected = {POD: phase in ("Succeeded", "Failed"), SUCCEEDED_POD: phase != "Succeeded"}
        for kind, store in self._informers.items():
            if (kind.group_version, kind.plural) != (key.group_version, key.plural):
                continue
            if not (is_gone or unselected.get(kind)):
                store[key.namespace, key.name] = new = msgspec.convert(obj, kind.type)
                self.watch_events.append(ObjectUpdated(kind, new))
            elif (old := store.pop((key.namespace, key.name), None)) is not None:
                self.watch_events.append(ObjectDeleted(kind, old))
