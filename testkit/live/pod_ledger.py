"""What became of each pod, judged only by the order of the API server's events. Times are noted, and decide nothing."""

import enum
from collections import Counter

import msgspec
from testkit.live.matching import quantity
from testkit.live.scene import condition_of

from berth.api.json_objects import JsonObject
from berth.api.placeholders import DEFAULT_NAMESPACE


class LifecycleStep(enum.Enum):
    """A step in the life of a pod to which a kubelet or a controller responds."""

    ADMITTED = enum.auto()
    REFUSED = enum.auto()
    TOLD_TO_STOP = enum.auto()
    EVICTED = enum.auto()


class Life(msgspec.Struct):
    """The life of one pod so far.

    Attributes:
        was_placed: it was created with a node, so no scheduler has bound it.
        was_unschedulable: its scheduler has found no node for it at least once.
        was_refused: its binding overfilled a node.
        left_s: when it ended or was deleted.
    """

    name: str
    uid: str
    cpu_milli: int
    created_s: float
    was_placed: bool
    was_unschedulable: bool = False
    is_stopping: bool = False
    node: str = ""
    bound_s: float | None = None
    left_s: float | None = None
    was_refused: bool = False

    @property
    def is_pending(self) -> bool:
        return self.bound_s is None and self.left_s is None


class PodLedger:
    """Follows pods and the CPUs of their nodes. A pod has its room from its binding until it ends or is gone.

    Attributes:
        cpu_milli_by_node: the sizes of the nodes that differ from *node_cpu_milli*.
        lives: by the pod's name.
        all_lives: also those whose name a later pod has taken, as in a StatefulSet.
        running: the node of each pod that has room.
        refused: the pods whose binding overfilled a node. They get no room.
        evicted: the pods that a scheduler has preempted.
        admitted_s, gone_s: by the pod's name.
        placeholders: the uids of those that exist.
        num_placeholders: of all that were made.
    """

    def __init__(self, node_cpu_milli: int) -> None:
        self._node_cpu_milli = node_cpu_milli
        self._used_milli = Counter[str]()
        self.cpu_milli_by_node: dict[str, int] = {}
        self.lives: dict[str, Life] = {}
        self.all_lives: list[Life] = []
        self.running: dict[str, str] = {}
        self.refused: list[str] = []
        self.evicted: list[str] = []
        self.admitted_s: dict[str, float] = {}
        self.gone_s: dict[str, float] = {}
        self.placeholders: set[str] = set()
        self.num_placeholders = 0

    def note(self, pod: JsonObject, is_gone: bool, now_s: float) -> list[LifecycleStep]:
        """Take the next version of a pod, and return the steps that it has made."""
        meta = pod["metadata"]
        if meta["namespace"] == DEFAULT_NAMESPACE:
            self._note_placeholder(meta["uid"], is_gone)
            return []
        life = self._life_of(pod, now_s)
        steps = []
        if (condition_of(pod, "PodScheduled") or {}).get("reason") == "Unschedulable":
            life.was_unschedulable = True
        if not life.node and (node := pod["spec"].get("nodeName")):
            steps.append(self._bind(life, node, now_s))
        if not life.is_stopping and (is_gone or "deletionTimestamp" in meta):
            life.is_stopping = True
            if meta.get("deletionGracePeriodSeconds") and not is_gone:
                steps.append(LifecycleStep.TOLD_TO_STOP)
            if (condition_of(pod, "DisruptionTarget") or {}).get("reason") == "PreemptionByScheduler":
                self.evicted.append(life.name)
                steps.append(LifecycleStep.EVICTED)
        if life.left_s is None and (is_gone or pod["status"].get("phase") in {"Succeeded", "Failed"}):
            life.left_s = now_s
            if self.running.pop(life.name, None):
                self._used_milli[life.node] -= life.cpu_milli
        if is_gone:
            self.gone_s[life.name] = now_s
        return steps

    def is_bound(self, name: str) -> bool:
        return name in self.admitted_s or name in self.refused

    def was_tried(self, name: str) -> bool:
        """Say whether a scheduler has bound the pod, or has found no node for it."""
        return self.is_bound(name) or (name in self.lives and self.lives[name].was_unschedulable)

    def _life_of(self, pod: JsonObject, now_s: float) -> Life:
        name = pod["metadata"]["name"]
        uid = pod["metadata"]["uid"]
        if name not in self.lives or self.lives[name].uid != uid:
            requests = pod["spec"]["containers"][0]["resources"].get("requests", {})
            cpu_milli = int(quantity(requests.get("cpu", 0)) * 1000)
            life = Life(name, uid, cpu_milli, now_s, was_placed=bool(pod["spec"].get("nodeName")))
            self.all_lives.append(life)
            self.lives[name] = life
        return self.lives[name]

    def _bind(self, life: Life, node: str, now_s: float) -> LifecycleStep:
        life.node = node
        life.bound_s = now_s
        if self._used_milli[node] + life.cpu_milli > self.cpu_milli_by_node.get(node, self._node_cpu_milli):
            life.was_refused = True
            self.refused.append(life.name)
            return LifecycleStep.REFUSED
        self._used_milli[node] += life.cpu_milli
        self.admitted_s[life.name] = now_s
        self.running[life.name] = node
        return LifecycleStep.ADMITTED

    def _note_placeholder(self, uid: str, is_gone: bool) -> None:
        self.num_placeholders += uid not in self.placeholders
        self.placeholders.add(uid)
        if is_gone:
            self.placeholders.remove(uid)
