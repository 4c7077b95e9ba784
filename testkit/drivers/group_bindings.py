"""A core with pod groups, whose bindings the test answers one by one. The watch shows each write at once."""

from __future__ import annotations

from typing import Any, Self

import msgspec
from msgspec.structs import replace
from testkit.builders.groups import a_group, members_of
from testkit.drivers.scheduler_core import DEFAULT, World, a_scheduler

from berth.api.groups import PodGroupStatus
from berth.api.meta import Condition, ObjectReference, PodKey
from berth.api.pod import Pod
from berth.cluster.group_kinds import COMPOSITE_POD_GROUP, POD_GROUP
from berth.framework.interface import Plugin
from berth.scheduling.core_events import CoreEvent, ScheduleOne, WriteResult
from berth.scheduling.instructions import BindPod, PatchObject, RecordEvent
from berth.testing.builders import a_node

_GATES = ("GenericWorkload", "TopologyAwareWorkloadScheduling", "CompositePodGroup", "DRAWorkloadResourceClaims")


class BindingWorld(World):
    """Each node has one CPU.

    Attributes:
        conditions: all that were sent for groups, in order.
        status_result: the answer to these writes.
    """

    def __init__(self, *plugins: Plugin | str, nodes: int = 4, **options: Any) -> None:
        profile = ("NodeResourcesFit", "GangScheduling", *plugins)
        super().__init__(a_scheduler({DEFAULT: profile}, gates=dict.fromkeys(_GATES, True), **options))
        self.events: list[RecordEvent] = []
        self.conditions: list[Condition] = []
        self.status_result = WriteResult.OK
        for number in range(nodes):
            self.set_node(a_node(f"n{number}", cpu="1", labels={"name": f"n{number}"}))

    def send(self, event: CoreEvent) -> None:
        super().send(event)
        self.events += [each for each in self.instructions if isinstance(each, RecordEvent)]

    def gang(self, min_count: int | None, size: int, name: str = "g", **fields: Any) -> Self:
        self.put(POD_GROUP, a_group(name, min_count, **fields))
        return self.add(*members_of(name, size, cpu="1")).run()

    def run(self, seconds: float = 0.0) -> Self:
        end_s = self.now_s + seconds
        while True:
            while self._answer_condition() or self.scheduler.has_work:
                if self.scheduler.has_work:
                    self.send(ScheduleOne())
            if self.now_s >= end_s:
                return self
            self.tick(max(1e-6, min(end_s, self.scheduler.wake_at_s) - self.now_s))

    def _answer_condition(self) -> bool:
        for write_id, each in self.unanswered.items():
            if isinstance(each, PatchObject) and each.kind in (POD_GROUP, COMPOSITE_POD_GROUP):
                status = msgspec.convert(each.patch["status"], PodGroupStatus)
                self.conditions += status.conditions
                stored = self.cluster.objects.get(each.kind, each.metadata.name, "default")
                if stored and self.status_result is WriteResult.OK:
                    self.put(each.kind, replace(stored, status=status))
                self.answer(write_id, self.status_result)
                return True
        return False

    def pod(self, name: str) -> Pod:
        return self.listed[PodKey(f"default/{name}")]

    @property
    def sent(self) -> list[str]:
        """The pods whose bindings wait for an answer."""
        return [each.pod.metadata.name for each in self.unanswered.values() if isinstance(each, BindPod)]

    @property
    def held(self) -> list[str]:
        return sorted(each.info.pod.metadata.name for each in self.cluster.placed_pods() if each.assumed)

    def answer_bindings(self, *refused: str) -> Self:
        for write_id, each in list(self.unanswered.items()):
            if isinstance(each, BindPod) and each.pod.metadata.name in refused:
                self.answer(write_id, WriteResult.REFUSED, "denied")
            elif isinstance(each, BindPod):
                self.answer(write_id)
                self.update(each.pod)
        return self.run()

    def allow(self, *names: str) -> Self:
        """End the wait of these pods in the Permit plugin ``P``."""
        for name in names:
            self.parts.waiting[self.pod(name).uid].allow("P")
        self.tick()
        return self.run()

    def notes(self, name: str = "g") -> list[str]:
        """The events of a group or a pod."""
        named = ((it.regarding, it.note) for it in self.events)
        return [note for it, note in named if (it if isinstance(it, ObjectReference) else it.metadata).name == name]
