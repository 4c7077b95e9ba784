"""`FailureStage`: the core with the guide's settings, kubelets, and nodes that fail. It plays days in virtual time."""

import heapq
import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Final, Protocol

from testkit.drivers.core_driver import CoreDriver
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import a_gpu_node, quantities
from testkit.operators.stage import guide_config, text_of
from testkit.operators.virtual_stage import Core

from berth.api.json_objects import JsonObject, items, merge_patch, section
from berth.core.messages.core_events import CoreEvent
from berth.testing.world_api import ObjectKey, key_of

HOUR_S: Final = 3600
NODE_GPUS: Final = 8
RACK: Final = "example.com/rack"
GRACE_S: Final = 30  # each pod uses all of it

_READY_S: Final = 3  # from the binding
_UNREACHABLE_S: Final = 50  # Kubernetes' time until it taints a silent node
_TOLERATED_S: Final = 300  # the default toleration of that taint
_LEAST_STEP_S: Final = 0.25  # time moves on even if a timer is overdue
_LONGEST_STEP_S: Final = 1800  # the core's periodic retries would take most of the CPU time


def failure_config(*, preempts: bool) -> JsonObject:
    """The guide's configuration. Unless it *preempts*, the setting is left out, since older releases refuse it."""
    config = guide_config()
    args = next(it["args"] for it in config["profiles"][0]["pluginConfig"] if it["name"] == "CapacityScheduling")
    if not preempts:
        del args["interruptedGangsPreempt"]
    return config


class Owner(Protocol):
    name: str
    gpus: int
    image_at_s: float

    def member_ready(self) -> None: ...

    def member_gone(self, member: Member) -> None: ...

    def stop(self, *, is_preempted: bool = False) -> None: ...


@dataclass(eq=False)
class Member:
    """A pod that has not ended."""

    owner: Owner
    rank: int
    key: ObjectKey
    node: str = ""
    is_ready: bool = False
    is_leaving: bool = False
    is_disrupted: bool = False


class FailureStage(Core):
    """The nodes n0, n1 and so on, and a queue for each team, with its guarantee in nodes.

    Attributes:
        victims: the owner of each pod that the scheduler has evicted.
    """

    def __init__(
        self, config: JsonObject, nodes: int, guarantees: Mapping[str, int], rack_size: int = 16, node_prefix: str = "n"
    ) -> None:
        self.victims: list[Owner] = []
        self.numbers = count()
        self._members: dict[ObjectKey, Member] = {}
        self._timers: list[tuple[float, int, Callable[[], object]]] = []
        self._dead: set[str] = set()
        super().__init__(config=config)
        racks = {f"{node_prefix}{number}": f"r{number // rack_size}" for number in range(nodes)}
        self.nodes = {name: a_gpu_node(name, NODE_GPUS, labels={RACK: rack}) for name, rack in racks.items()}
        self.put(*self.nodes.values())
        for team, guarantee in guarantees.items():
            self.set_queue(team, deserved=quantities(guarantee * NODE_GPUS))

    def set_queue(self, team: str, annotations: Mapping[str, str] | None = None, **spec) -> None:
        self.put(VolcanoGroups().queue(team, {"berth.dev/namespaces": team, **(annotations or {})}, **spec))

    def send(self, event: CoreEvent) -> None:
        """Keep no trace, which would be long."""
        CoreDriver.send(self, event)

    def after(self, seconds: float, action: Callable[..., object], *arguments: object) -> None:
        heapq.heappush(self._timers, (self.now_s + seconds, next(self.numbers), partial(action, *arguments)))

    def play(self, seconds: float, until: Callable[[], bool] = bool) -> None:
        end_s = self.now_s + seconds
        while True:
            while self._timers and self._timers[0][0] <= self.now_s:
                heapq.heappop(self._timers)[-1]()
            self.deliver_all()
            self.tick()
            self._come_to_rest()
            self.requests.clear()
            if self.now_s >= end_s or until():
                return
            core_s = max(self.scheduler.next_timer_s, self.now_s + _LEAST_STEP_S)
            own_s = self._timers[0][0] if self._timers else math.inf
            self.now_s = min(end_s, core_s, own_s, self.now_s + _LONGEST_STEP_S)

    # -- pods -----------------------------------------------------------------------------------------------------

    def create(self, obj: JsonObject) -> None:
        self.put(merge_patch(obj, {"metadata": {"creationTimestamp": text_of(self.now_s)}}))

    def add_member(self, owner: Owner, rank: int, pod: JsonObject) -> Member:
        member = Member(owner, rank, key_of(pod))
        self._members[member.key] = member
        self.create(pod)
        return member

    def terminate(self, pod: JsonObject) -> None:
        """The scheduler deletes a victim."""
        member = self._members.get(key_of(pod))
        if member and not member.is_leaving:
            self.victims.append(member.owner)
            member.is_disrupted = True
            member.owner.stop(is_preempted=True)
            self.evict(member, reason="")

    def evict(self, member: Member, reason: str = "EvictionByEvictionAPI") -> None:
        """Without a *reason*, it is a plain deletion."""
        if member.is_leaving:
            return
        member.is_leaving = True
        if reason:
            member.is_disrupted = True
            self._set_status(member, {"type": "DisruptionTarget", "reason": reason})
        metadata = {"deletionTimestamp": text_of(self.now_s + GRACE_S), "deletionGracePeriodSeconds": GRACE_S}
        self._store.patch(member.key, {"metadata": metadata})
        member.owner.stop()
        self.after(GRACE_S if member.node else 0, self._end_if_reachable, member)

    def crash(self, member: Member) -> None:
        if not member.is_leaving:
            member.owner.stop()
            self._end_if_reachable(member)

    def end(self, member: Member, phase: str = "Failed") -> None:
        if self._members.pop(member.key, None):
            member.is_leaving = True
            self._store.patch(member.key, {"status": {"phase": phase}})
            self.after(60, self._store.delete, member.key)
            member.owner.member_gone(member)

    def _end_if_reachable(self, member: Member) -> None:
        if member.node not in self._dead:
            self.end(member)

    def _changed(self, key: ObjectKey, obj: JsonObject, is_gone: bool) -> None:
        super()._changed(key, obj, is_gone)
        member = self._members.get(key)
        if member and not member.node and "nodeName" in obj["spec"]:
            member.node = obj["spec"]["nodeName"]
            self.after(max(_READY_S, member.owner.image_at_s - self.now_s), self._start, member)

    def _start(self, member: Member) -> None:
        if not member.is_leaving and member.node not in self._dead:
            self._set_status(member, {"type": "Ready"}, phase="Running", startTime=text_of(self.now_s))
            member.is_ready = True
            member.owner.member_ready()

    def _set_status(self, member: Member, condition: JsonObject, **fields: str) -> None:
        old = items(section(self._store.get(member.key), "status"), "conditions")
        new = {**condition, "status": "True", "lastTransitionTime": text_of(self.now_s)}
        self._store.patch(member.key, {"status": {"conditions": [*old, new], **fields}})

    # -- nodes ----------------------------------------------------------------------------------------------------

    def drain(self, node: str) -> None:
        self._patch_node(node, {"spec": {"unschedulable": True}})
        for member in self._members_on(node):
            self.evict(member)

    def lose_gpu(self, node: str) -> None:
        self._patch_node(node, {"status": {"allocatable": quantities(NODE_GPUS - 1)}})
        if members := self._members_on(node):
            self.crash(members[0])

    def kill(self, node: str, cleared_after_s: float = 900) -> None:
        """Silence a kubelet. Its pods stay until an administrator clears the node."""
        self._dead.add(node)
        for member in self._members_on(node):
            member.owner.stop()
        taints = [{"key": "node.kubernetes.io/unreachable", "effect": it} for it in ("NoSchedule", "NoExecute")]
        self.after(_UNREACHABLE_S, self._patch_node, node, {"spec": {"taints": taints}})
        self.after(min(_UNREACHABLE_S + _TOLERATED_S, cleared_after_s), self._evict_by_taint, node)
        self.after(cleared_after_s, self._clear, node)

    def vanish(self, node: str) -> None:
        """Stop a spot machine without notice. Its Node stays ready until Kubernetes notices the silence."""
        self.kill(node, cleared_after_s=_UNREACHABLE_S + 60)
        status = {"conditions": [{"type": "Ready", "status": "Unknown"}]}
        self.after(_UNREACHABLE_S, self._patch_node, node, {"status": status})

    def shut_down(self, node: str) -> None:
        """Shut a node down gracefully, as a cloud does with a spot node. Nobody cordons it, or deletes its pods."""
        taint = {"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}
        status = {"conditions": [{"type": "Ready", "status": "False"}]}
        self._patch_node(node, {"spec": {"taints": [taint]}, "status": status})
        for member in self._members_on(node):
            member.is_disrupted = True  # only the Job controller sees the condition, which comes with the final phase
            self.crash(member)

    def repair(self, node: str) -> None:
        self._dead.discard(node)
        self._store.put(key_of(self.nodes[node]), self.nodes[node])

    def _evict_by_taint(self, node: str) -> None:
        for member in self._members_on(node):
            self.evict(member, "DeletionByTaintManager")

    def _clear(self, node: str) -> None:
        for member in self._members_on(node):
            self.end(member)

    def _patch_node(self, node: str, patch: JsonObject) -> None:
        self._store.patch(key_of(self.nodes[node]), patch)

    def _members_on(self, node: str) -> list[Member]:
        return [member for member in self._members.values() if member.node == node]
