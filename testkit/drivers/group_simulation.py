"""Runs the core with both forms of pod groups in virtual time. Tests see JSON objects and events, as users do."""

from typing import Any, Final

import msgspec
from testkit.builders.config import decoded, with_profile
from testkit.drivers.core_driver import CoreDriver, name_in, parts_of
from testkit.drivers.scheduler_core import GONE
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups

from berth.api.json_objects import JsonObject, items, merge_patch, section
from berth.core.cluster.jobs.group_kinds import SUCCEEDED_POD
from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.core.config.types import KubeSchedulerConfiguration
from berth.core.framework.profile import PluginRegistry
from berth.core.messages.core_events import (
    Answered,
    ConfigProposed,
    CoreEvent,
    ObjectDeleted,
    ObjectUpdated,
    Reconfigured,
    ReconfigureStep,
    WriteResult,
)
from berth.core.messages.instructions import BindPod, DeletePod, PatchPodStatus, Write
from berth.core.registry import IN_TREE
from berth.core.scheduling.core_state import CoreState
from berth.testing.world_api import ObjectKey, ObjectStore, key_of
from berth.v1 import Object

REFUSAL: Final = "this pod may not run"


class GroupSimulation(CoreDriver):
    """A `CoreDriver` that stores JSON objects of all kinds. Its watches are late.

    *config* has top-level fields of the configuration, and *profile* those of its only profile.

    Attributes:
        failing: the result of each binding of these pods, by name.
        evicted: the names of the victims. They stay terminating until the test deletes them.
        trace: all instructions, with their times.
    """

    registry: PluginRegistry = IN_TREE

    def __init__(
        self,
        minor: str = "1.37",
        *gates: str,
        disabled: tuple[str, ...] = (),
        config: JsonObject | None = None,
        **profile: Any,
    ) -> None:
        self.built_in = BuiltInGroups(minor)
        self.failing: dict[str, WriteResult] = {}
        self.evicted: list[str] = []
        self.trace: list[tuple[float, object]] = []
        self._document = {**with_profile(**{**COSCHEDULING_PROFILE, **profile}), **(config or {})}
        self._gates = dict.fromkeys(self.built_in.gates(*gates), True) | dict.fromkeys(disabled, False)
        self._store = ObjectStore(self._changed, lambda: self.now_s)
        super().__init__(self._new_parts())
        self.late_watches = True
        self._list_objects()

    def restart(self) -> None:
        """Replace the scheduler. Its open writes are lost."""
        self.start(self._new_parts())
        self._list_objects()

    def reload(self, **fields: Any) -> None:
        """Replace top-level fields of the configuration. The kinds to watch must stay the same."""
        self._document |= fields
        for event in (ConfigProposed(self._config(), self.registry), Reconfigured()):
            self.send(event)
            while self.scheduler.is_reconfiguring:
                self.send(ReconfigureStep())

    def _config(self) -> KubeSchedulerConfiguration:
        return decoded(self._document, minor=self.built_in.minor, gates=self._gates)

    def _new_parts(self) -> CoreState:
        return parts_of(self._config(), minor=self.built_in.minor, gates=self._gates)

    def _list_objects(self) -> None:
        kinds: tuple[Kind[Any], ...] = (POD, NODE, *self.scheduler.kinds)
        self._informers: dict[Kind[Any], dict[tuple[str, str], Any]] = {kind: {} for kind in kinds}
        for key, obj in sorted(self._store.objects.items(), key=lambda item: item[0].name):
            self._changed(key, obj, False)
        self.deliver_all()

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
        self.settle(seconds)

    def send(self, event: CoreEvent) -> None:
        super().send(event)
        self.trace += [(self.now_s, instruction) for instruction in self.instructions]

    @property
    def binding_requests(self) -> list[tuple[float, str]]:
        """The time and the pod's name of each binding in `trace`."""
        requests = ((at_s, each.request) for at_s, each in self.trace if isinstance(each, Write))
        return [(at_s, request.pod.metadata.name) for at_s, request in requests if isinstance(request, BindPod)]

    @property
    def notes(self) -> dict[str, str]:
        """The latest event for each name of a pod or a group."""
        return {name_in(event): event.note for event in self.recorded}

    def apply(self, write: Write) -> Answered:
        request = write.request
        if not isinstance(request, BindPod | DeletePod | PatchPodStatus):
            return self._store.write(write)
        name = request.pod.metadata.name
        pod = self._store.objects.get(key_of(request.pod))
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
                store[key.namespace, key.name] = new = (
                    Object(obj) if kind.type is Object else msgspec.convert(obj, kind.type)
                )
                self.watch(ObjectUpdated(kind, new))
            elif (old := store.pop((key.namespace, key.name), None)) is not None:
                self.watch(ObjectDeleted(kind, old))
