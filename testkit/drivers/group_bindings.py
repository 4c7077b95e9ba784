"""A core with pod groups, whose bindings the test answers one by one. The watch shows each write at once."""

from typing import Any, Self

import msgspec
from msgspec.structs import replace
from testkit.builders.groups import a_group, members_of
from testkit.drivers.core_driver import name_in
from testkit.drivers.scheduler_core import DEFAULT, DrivenCluster, parts_with

from berth.api.groups import PodGroupStatus
from berth.api.meta import Condition
from berth.core.cluster.jobs.group_kinds import COMPOSITE_POD_GROUP, POD_GROUP
from berth.core.framework.interface import FrameworkPlugin
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.instructions import PatchObject, Write, WriteRequest
from berth.testing.builders import a_node

_GATES = ("GenericWorkload", "TopologyAwareWorkloadScheduling", "CompositePodGroup", "DRAWorkloadResourceClaims")


def _is_of_group(request: WriteRequest) -> bool:
    return isinstance(request, PatchObject) and request.kind in (POD_GROUP, COMPOSITE_POD_GROUP)


class HeldGroupBindings(DrivenCluster):
    """Each node has one CPU.

    Attributes:
        conditions: all that were sent for groups, in order.
        status_result: the answer to these writes.
    """

    def __init__(self, *plugins: FrameworkPlugin | str, nodes: int = 4, **options: Any) -> None:
        profile = ("NodeResourcesFit", "GangScheduling", *plugins)
        super().__init__(parts_with({DEFAULT: profile}, gates=dict.fromkeys(_GATES, True), **options))
        self.holds = lambda request: not _is_of_group(request)
        self.conditions: list[Condition] = []
        self.status_result = WriteResult.OK
        for number in range(nodes):
            self.set_node(a_node(f"n{number}", cpu="1", labels={"name": f"n{number}"}))

    def gang(self, min_count: int | None, size: int, name: str = "g", **fields: Any) -> Self:
        self.put(POD_GROUP, a_group(name, min_count, **fields))
        return self.add(*members_of(name, size, cpu="1")).run()

    def run(self, seconds: float = 0.0) -> Self:
        return self.settle(seconds)

    def apply(self, write: Write) -> Answered:
        """Store the status of a group. All other writes are held."""
        request = write.request
        assert isinstance(request, PatchObject)
        status = msgspec.convert(request.patch["status"], PodGroupStatus)
        self.conditions += status.conditions
        stored = self.cluster.objects.get(request.kind, request.metadata.name, "default")
        if stored and self.status_result is WriteResult.OK:
            self.put(request.kind, replace(stored, status=status))
        return Answered(write.id, self.status_result)

    @property
    def sent(self) -> list[str]:
        """The pods whose bindings wait for an answer."""
        return [each.pod.metadata.name for each in self.open_bindings().values()]

    @property
    def held(self) -> list[str]:
        return sorted(each.info.pod.metadata.name for each in self.cluster.placed_pods() if each.assumed)

    def answer_bindings(self, *refused: str) -> Self:
        for write_id, each in self.open_bindings().items():
            if each.pod.metadata.name in refused:
                self.answer(write_id, WriteResult.REFUSED, "denied")
            else:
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
        return [event.note for event in self.recorded if name_in(event) == name]
