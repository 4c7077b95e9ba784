"""`OperatorStage`: a cluster as in the guide for GPUs, in which a scene plays the users and the kubelets."""

import math
from abc import ABC, abstractmethod
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import yaml
from testkit.live.quotas import a_gpu_node
from testkit.operators.orders import GPU, VOLCANO, Order, pod_spec

from berth.api.json_objects import JsonObject, items, merge_patch, parse_time, rfc3339, section

TEAMS: Final = ("vision", "speech")
PATIENCE_S: Final = 90.0  # a Job backs off before it replaces a pod, and a grace period may be a minute
QUIET_S: Final = 4.0  # a wrong binding or eviction shows within about a second
BACKING_OFF: Final = "CrashLoopBackOff"
GUIDE: Final = Path(__file__).parents[2] / "examples/gpus/scheduler.yaml"


def guide_config() -> JsonObject:
    return yaml.safe_load(GUIDE.read_text(encoding="utf-8"))


def scene_config() -> JsonObject:
    """The guide's configuration, but a scene need not wait a minute for held room."""
    return guide_config() | {"heldRoom": {"forGangsAfter": "2s"}}


def is_ready(pod: JsonObject) -> bool:
    conditions = items(section(pod, "status"), "conditions")
    return not is_terminating(pod) and any((it["type"], it["status"]) == ("Ready", "True") for it in conditions)


def is_terminating(pod: JsonObject) -> bool:
    return "deletionTimestamp" in pod["metadata"]


def is_bound(pod: JsonObject) -> bool:
    return "nodeName" in pod["spec"] and not is_terminating(pod)


def has_ended(pod: JsonObject) -> bool:
    return section(pod, "status").get("phase") in ("Succeeded", "Failed")


def is_backing_off(pod: JsonObject) -> bool:
    statuses = items(section(pod, "status"), "containerStatuses")
    return any(section(section(status, "state"), "waiting").get("reason") == BACKING_OFF for status in statuses)


def gpus_of(pod: JsonObject) -> int:
    return sum(
        int(section(section(container, "resources"), "limits").get(GPU, 0)) for container in pod["spec"]["containers"]
    )


class OperatorJob(ABC):
    """A job of an operator, as its user sees and changes it."""

    def __init__(self, stage: OperatorStage, order: Order) -> None:
        self.stage = stage
        self.order = order

    def pods(self) -> list[JsonObject]:
        return [pod for pod in self.stage.pods_of(self.order.name) if not has_ended(pod)]

    def workers(self) -> list[JsonObject]:
        return sorted(filter(gpus_of, self.pods()), key=lambda pod: pod["metadata"]["name"])

    def works(self) -> bool:
        return sum(map(is_ready, self.pods())) >= self.order.size

    def gpus(self) -> int:
        return sum(gpus_of(pod) for pod in self.pods() if is_bound(pod))

    def uids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods()}

    def work(self) -> None:  # noqa: B027 - a real operator needs no help
        """Do what the operator would do now."""

    @abstractmethod
    def change(self, order: Order) -> None:
        """Change the number of workers, or their template."""

    @abstractmethod
    def suspend(self, *, is_suspended: bool) -> None: ...

    @abstractmethod
    def finish(self) -> None:
        """Let the job succeed, or delete a service."""


class OperatorStage(ABC):
    """The objects of one scene.

    Attributes:
        image_s: the time from a pod's binding until it is ready.
    """

    def __init__(self) -> None:
        self.image_s = 0.0
        self.jobs: list[OperatorJob] = []
        self._ready_at_s: dict[str, float] = {}  # by uid
        self._pods: dict[str, list[JsonObject]] = {}  # by the first word of their names

    # -- the API server and the schedulers ------------------------------------------------------------------------

    @property
    @abstractmethod
    def now_s(self) -> float: ...

    @abstractmethod
    def listed(self, plural: str) -> list[JsonObject]:
        """Return the pods or the PodGroups of all teams."""

    @abstractmethod
    def create(self, obj: JsonObject) -> None: ...

    @abstractmethod
    def delete(self, obj: JsonObject, *, at_once: bool = False) -> None:
        """Delete an object, if it exists. A bound pod takes its grace period."""

    @abstractmethod
    def set_status(self, pod: JsonObject, status: JsonObject) -> None: ...

    @abstractmethod
    def pause(self, until_s: float) -> None:
        """Let some time pass. Nothing is due before *until_s*, unless an object changes."""

    @abstractmethod
    def job_for(self, order: Order) -> OperatorJob: ...

    @abstractmethod
    def change_leader(self) -> None: ...

    @abstractmethod
    def add_foreign_pod(self, pod: JsonObject, node_name: str) -> None:
        """Let kube-scheduler place a pod on a node."""

    # -- users ----------------------------------------------------------------------------------------------------

    def add_nodes(self, cpus: tuple[int, ...] = (4,), gpu_nodes: int = 2) -> None:
        """Add a node without a taint for each number of *cpus*, and tainted ones with 8 GPUs."""
        for number, offered in enumerate(cpus):
            self.create(a_gpu_node(f"cpu-{number}", {"cpu": offered}, labels={"example.com/rack": "z"}))
        for number in range(gpu_nodes):
            node = a_gpu_node(f"gpu-{number}", labels={"example.com/rack": "a"})
            self.create(merge_patch(node, {"spec": {"taints": [{"key": GPU, "effect": "NoSchedule"}]}}))

    def add_queues(self, **guarantees: int) -> None:
        for team, gpus in guarantees.items():
            metadata = {"name": team, "annotations": {"berth.dev/namespaces": team}}
            spec = {"deserved": {GPU: str(gpus)}}
            self.create({"apiVersion": VOLCANO, "kind": "Queue", "metadata": metadata, "spec": spec})

    def submit(self, order: Order) -> OperatorJob:
        self.jobs.append(self.job_for(order))
        return self.jobs[-1]

    def a_pod(self, name: str, cpus: float = 1, gpus: int = 0, team: str = "vision") -> JsonObject:
        metadata = {"name": name, "namespace": team}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec(cpus, gpus)}

    def add_pod(self, name: str, cpus: float = 1, gpus: int = 0, team: str = "vision") -> None:
        self.create(self.a_pod(name, cpus, gpus, team))

    def pods_of(self, name: str) -> list[JsonObject]:
        """Return the pods of a job, or a single pod, as of the last step."""
        return self._pods.get(name, [])

    def runs(self, name: str) -> bool:
        return any(map(is_ready, self.pods_of(name)))

    def waits(self, name: str) -> bool:
        return bool(self.pods_of(name)) and not any(map(is_bound, self.pods_of(name)))

    def remove(self, name: str) -> None:
        self.until(lambda: bool(self.pods_of(name)), f"{name} exists")
        for pod in self.pods_of(name):
            self.delete(pod, at_once=True)
        self.until(lambda: not self.pods_of(name), f"{name} is gone")

    def end(self, pod: JsonObject, phase: str) -> None:
        self.set_status(pod, {"phase": phase, "conditions": with_readiness(pod, "False", self.now_s)})

    # -- time -----------------------------------------------------------------------------------------------------

    def until(self, is_so: Callable[[], bool], what: str) -> None:
        end_s = self.now_s + PATIENCE_S
        self.look()
        while not is_so():
            assert self.now_s < end_s, f"after {PATIENCE_S:g} s, it is not true that {what}\n{self.summary()}"
            self.step(end_s)

    def stays(self, is_so: Callable[[], bool], what: str, seconds: float = QUIET_S) -> None:
        end_s = self.now_s + seconds
        self.look()
        while True:
            assert is_so(), f"it does not stay true that {what}\n{self.summary()}"
            if self.now_s >= end_s:
                return
            self.step(end_s)

    def sleep(self, seconds: float) -> None:
        """Let time pass, while the kubelets, the operators and the scheduler work."""
        end_s = self.now_s + seconds
        self.look()
        while self.now_s < end_s:
            self.step(end_s)

    def step(self, latest_s: float) -> None:
        """Let the kubelets and the played operators act, and then the scheduler."""
        due_s = self._play_kubelets()
        self.look()
        for job in self.jobs:
            job.work()
        self.pause(min(due_s, latest_s))
        self.look()

    def look(self) -> None:
        self._pods = {}
        for pod in self.listed("pods"):
            self._pods.setdefault(pod["metadata"]["name"].partition("-")[0], []).append(pod)

    def _play_kubelets(self) -> float:
        """Start and remove the pods whose time has come. Returns the next such time."""
        times_s = []
        for pod in (pod for pods in self._pods.values() for pod in pods if "nodeName" in pod["spec"]):
            if is_terminating(pod):
                times_s.append(parse_time(pod["metadata"]["deletionTimestamp"]).timestamp())
                if times_s[-1] <= self.now_s:
                    if not has_ended(pod):
                        self.end(pod, "Failed")
                    self.delete(pod, at_once=True)
            elif not (is_ready(pod) or has_ended(pod) or is_backing_off(pod)):
                times_s.append(self._ready_at_s.setdefault(pod["metadata"]["uid"], self.now_s + self.image_s))
                if times_s[-1] <= self.now_s:
                    status = {"phase": "Running", "startTime": text_of(self.now_s)}
                    self.set_status(pod, status | {"conditions": with_readiness(pod, "True", self.now_s)})
        return min((at_s for at_s in times_s if at_s > self.now_s), default=math.inf)

    def summary(self) -> str:
        def state_of(pod: JsonObject) -> str:
            status = section(pod, "status")
            message = " ".join(condition.get("message", "") for condition in items(status, "conditions"))
            ending = "terminating" if is_terminating(pod) else status.get("phase", "")
            return f"    {pod['metadata']['name']}: {pod['spec'].get('nodeName') or message} {ending}"

        return "\n".join(map(state_of, self.listed("pods")))


def text_of(time_s: float) -> str:
    return rfc3339(datetime.fromtimestamp(time_s, UTC))


def with_readiness(pod: JsonObject, status: str, now_s: float) -> list[JsonObject]:
    others = [condition for condition in items(section(pod, "status"), "conditions") if condition["type"] != "Ready"]
    return [*others, {"type": "Ready", "status": status, "lastTransitionTime": text_of(now_s)}]
