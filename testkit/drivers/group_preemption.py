"""A scheduler with the default plugins and groups. Its victims terminate until the test ends them."""

from typing import Any

import msgspec
from msgspec.structs import replace
from testkit.builders.groups import a_group, a_member
from testkit.drivers.scheduler_core import World

from berth.api.affinity import Affinity
from berth.api.node import Node
from berth.api.pod import Pod
from berth.cluster.group_kinds import POD_GROUP
from berth.cluster.kinds import POD_DISRUPTION_BUDGET
from berth.scheduling.core_events import CoreEvent, ScheduleOne, WriteResult
from berth.scheduling.instructions import BindPod, DeletePod, PatchObject, PatchPodStatus, RecordEvent, Write
from berth.scheduling.scheduler import Scheduler
from berth.testing.builders import a_node, a_pod
from berth.testing.world_config import world_config

HIGH = 1000
ALL: dict[str, Any] = {"disruptionMode": {"all": {}}}
_GATES = ("GenericWorkload", "TopologyAwareWorkloadScheduling", "CompositePodGroup")


def nodes_of(*cpus: int, per_rack: int = 2) -> list[Node]:
    """The nodes n0, n1 and so on, in the racks r0, r1 and so on."""
    return [
        a_node(f"n{i}", cpu=str(cpu), labels={"host": f"n{i}", "rack": f"r{i // per_rack}"})
        for i, cpu in enumerate(cpus)
    ]


def loose(name: str, on: str, priority: int = 0, cpu: str = "1", **fields: Any) -> Pod:
    return a_pod(name, on=on, priority=priority, cpu=cpu, **fields)


class PreemptionWorld(World):
    """`deletions` has the names in all requests to delete a pod. They fail for the names in `undeletable`."""

    def __init__(self, nodes: list[Node], *pods: Pod, gates: tuple[str, ...] = ()) -> None:
        effective = world_config((), {}, None, None, dict.fromkeys((*_GATES, *gates), True))
        super().__init__(Scheduler(effective.config, effective.row, effective.features))
        self.writes, self.events = list[Write](), list[RecordEvent]()
        self.deletions, self.undeletable = list[str](), set[str]()
        self.conditions: list[dict[str, Any]] = []  # of the group g
        for node in nodes:
            self.set_node(node)
        self.add(*pods)

    def running(self, name: str, min_count: int, on: str, priority: int = 0, **spec: Any) -> None:
        """Add a gang with a member of one CPU on each of the nodes in *on*. Its pods have the priority 0."""
        self.put(POD_GROUP, a_group(name, min_count, priority=priority, **spec))
        for i, node in enumerate(on.split()):
            self.add(a_member(f"{name}-{i}", name, on=node, cpu="1", labels={"app": name}))

    def arrives(self, *cpus: int, min_count: int = 0, group: Any = None, **fields: Any) -> None:
        """Add the important gang g. *group* has fields of its spec."""
        self.put(POD_GROUP, a_group("g", min_count or len(cpus), priority=HIGH, **group or {}))
        self.add(*(a_member(f"g-{i}", cpu=str(cpu), priority=HIGH, **fields) for i, cpu in enumerate(cpus)))

    def send(self, event: CoreEvent) -> None:
        super().send(event)
        self.writes += [each for each in self.instructions if isinstance(each, Write)]
        self.events += [each for each in self.instructions if isinstance(each, RecordEvent)]

    def run(self, seconds: float = 0.75) -> list[str]:
        """Returns the sorted `deletions`."""
        for _ in range(1 + int(4 * seconds)):
            while self.writes or self.scheduler.has_work:
                if self.writes:
                    self._serve(self.writes.pop(0))
                else:
                    self.send(ScheduleOne())
            self.tick(0.25)
        self.cluster.validate()
        return sorted(self.deletions)

    def _serve(self, write: Write) -> None:
        request, result = write.request, WriteResult.OK
        if isinstance(request, BindPod | DeletePod | PatchPodStatus):
            pod = self.listed.get(request.pod.key)
            if pod is None:
                result = WriteResult.GONE
            elif isinstance(request, BindPod):
                self.bind(pod, request.node_name)
            elif isinstance(request, PatchPodStatus):
                self._patch(pod, request)
            else:
                self.deletions.append(pod.metadata.name)
                if pod.metadata.name in self.undeletable:
                    result = WriteResult.FAILED
                else:
                    self.terminate(pod)
        elif isinstance(request, PatchObject) and request.metadata.name == "g":
            self.conditions += request.patch["status"]["conditions"]
        if write.id in self.unanswered:
            self.answer(write.id, result)

    def _patch(self, pod: Pod, patch: PatchPodStatus) -> None:
        status = replace(pod.status, conditions=(patch.condition,)) if patch.condition else pod.status
        if patch.nominated_node_name is not None:
            status = replace(status, nominated_node_name=patch.nominated_node_name)
        self.update(replace(pod, status=status))

    def pod(self, name: str) -> Pod:
        return self.listed[a_pod(name).key]

    def end(self, *names: str) -> None:
        """Remove these pods, or else all terminating ones."""
        for pod in list(map(self.pod, names)) or [it for it in self.listed.values() if it.metadata.deletion_timestamp]:
            self.delete(pod)

    def _members(self) -> list[Pod]:
        return [pod for pod in self.listed.values() if pod.metadata.name.startswith("g-")]

    def nominated(self) -> list[str]:
        pending = (pod for pod in self._members() if not pod.spec.node_name)
        return sorted(filter(None, (pod.status.nominated_node_name for pod in pending)))

    def bound_to(self) -> list[str]:
        return sorted(filter(None, (pod.spec.node_name for pod in self._members())))

    def notes(self, reason: str) -> list[str]:
        return [event.note for event in self.events if event.reason == reason]

    def budget(self, app: str, allowed: int) -> None:
        document = {
            "metadata": {"name": app, "namespace": "default"},
            "spec": {"selector": {"matchLabels": {"app": app}}},
            "status": {"disruptionsAllowed": allowed},
        }
        self.put(POD_DISRUPTION_BUDGET, msgspec.convert(document, POD_DISRUPTION_BUDGET.type))

    def group_message(self) -> str:
        return str(self.conditions[-1]["message"])


def avoiding(app: str, key: str) -> dict[str, Affinity]:
    """Fields of a pod's spec."""
    term = {"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": key}
    document = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return {"affinity": msgspec.convert(document, Affinity)}
