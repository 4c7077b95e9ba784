"""A `World` with pod groups, in which bindings succeed and time passes."""

from collections import Counter
from typing import Any

from testkit.builders.config import a_document, decoded, features_of, row_of
from testkit.builders.groups import a_group, members_of
from testkit.drivers.scheduler_core import World

from berth.api.pod import Pod
from berth.cluster.group_kinds import POD_GROUP
from berth.queueing.entries import QueueEntry
from berth.queueing.queue import SchedulingQueue
from berth.scheduling.core_events import ScheduleOne
from berth.scheduling.instructions import BindPod
from berth.scheduling.scheduler import Scheduler
from berth.testing.builders import a_node

_GATES = {"GenericWorkload": True, "TopologyAwareWorkloadScheduling": True, "CompositePodGroup": True}


class QueuedGroups(World):
    """The default profile, and one node with *cpus*. `attempts` counts the pops by the name of the group or pod."""

    def __init__(self, cpus: int) -> None:
        row = row_of("1.37")
        super().__init__(Scheduler(decoded(a_document(), gates=_GATES), row, features_of(row, _GATES)))
        assert self.queue.groups
        self.groups, self.attempts = self.queue.groups, Counter[str]()
        vars(self.queue)["pop"] = self._pop
        self.set_node(a_node("n1", cpu=str(cpus)))

    def _pop(self) -> QueueEntry | None:
        if entry := SchedulingQueue.pop(self.queue):
            self.attempts[entry.key.rpartition("/")[2]] += 1
        return entry

    def gang(self, name: str, min_count: int, members: int, *, on: str = "", **fields: Any) -> list[Pod]:
        """Add a PodGroup with these *fields*, and members of one CPU that never preempt."""
        self.put(POD_GROUP, a_group(name, min_count, **fields))
        spec = {"preemption_policy": "Never"} if "priority" in fields else {}
        pods = members_of(name, members, cpu="1", on=on, priority=fields.get("priority"), spec=spec)
        self.add(*pods)
        return pods

    def run(self, for_s: float = 0.0) -> set[str]:
        """Returns the names of the pods that were bound."""
        bound, end_s = set(), self.now_s + for_s
        while True:
            if self.unanswered:
                write_id, request = next(iter(self.unanswered.items()))
                self.answer(write_id)
                if isinstance(request, BindPod):
                    bound.add(self.bind(request.pod, request.node_name).metadata.name)
            elif self.scheduler.has_work:
                self.send(ScheduleOne())
            elif self.now_s < end_s:
                self.now_s = max(self.now_s, min(self.scheduler.wake_at_s, end_s))
                self.tick()
            else:
                return bound
