"""The controllers of a `FailureStage`. They differ in how they replace a lost pod, and none runs out of retries."""

import math
from collections import Counter
from dataclasses import dataclass, field
from typing import ClassVar, Final

from testkit.failures.stage import GRACE_S, HOUR_S, NODE_GPUS, FailureStage, Member
from testkit.operators.orders import GROUP, a_pod_group, pod_spec
from testkit.operators.stage import text_of

from berth.api.json_objects import JsonObject, merge_patch

_NOTICED_S: Final = 20  # the other ranks exit this long after one is lost
_FIRST_PAUSE_S: Final = 10  # of Kubernetes' Job controller
_LONGEST_PAUSE_S: Final = 600
_LOSSES: Final = "batch.kubernetes.io/job-index-failure-count"
_IGNORED_LOSSES: Final = "batch.kubernetes.io/job-index-ignored-failure-count"
_RESTART_ATTEMPT: Final = "jobset.sigs.k8s.io/restart-attempt"

IGNORES_EVICTIONS: Final = {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]}
MISSING_VOLUME: Final = {"spec": {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "missing"}}]}}


@dataclass(eq=False)
class Run:
    """A time in which all pods of a job work.

    Attributes:
        pending_since_s: when the last of these pods was created.
        lost_s: the time that a failure or a preemption has wasted, because no checkpoint covers it.
    """

    start_s: float
    pending_since_s: float
    lost_s: float = 0.0
    end_s: float = math.inf
    has_failed: bool = False
    is_preempted: bool = False


@dataclass(eq=False)
class IndexedJob:
    """An indexed Job, which is submitted at once. It saves its work every *checkpoint_s*.

    The job needs *resume_s* after each start. Its containers cannot start before the time *image_at_s*, and the
    *pod_patch* is merged into each of its pods.
    Its *annotations* stand on its PodGroup and its pods. With *crashes_after_s*, each run fails after that time.
    As with the manual's `podFailurePolicy`, `status.failed` does not count evicted pods.
    """

    controller: ClassVar[tuple[str, str] | None] = "batch/v1", "Job"
    stops_whole: ClassVar[bool] = True

    stage: FailureStage
    team: str
    name: str
    size: int = 1
    gpus: int = NODE_GPUS
    work_s: float = math.inf
    resume_s: float = 0
    annotations: dict[str, str] = field(default_factory=dict)
    crashes_after_s: float = math.inf
    checkpoint_s: float = HOUR_S
    image_at_s: float = 0
    pod_patch: JsonObject = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.members: list[Member] = []
        self.runs: list[Run] = []
        self._saved_s = 0.0
        self._last_pod_s = self.stage.now_s  # of its creation
        self._losses = Counter[int]()
        self._evictions = Counter[int]()
        self._failed_pods = 0
        self._was_suspended = False
        self._labels = {"job": self.name}
        self._owned: list[JsonObject] = []
        if self.controller:
            version, kind = self.controller
            spec = {"parallelism": self.size, "selector": {"matchLabels": {"job": self.name}}}
            if kind == "Job":
                spec["podFailurePolicy"] = IGNORES_EVICTIONS
            metadata = {"name": self.name, "namespace": self.team, "uid": self.name}
            self._owned.append({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})
        if self.size > 1:
            group = a_pod_group(self.team, self.name, self.size)
            self._owned.append(merge_patch(group, {"metadata": {"annotations": self.annotations}}))
        for obj in self._owned:
            self.stage.create(obj)
        self.start()

    def start(self) -> None:
        """Submit or resume the job. Like the Job controller, create the pods first and update the status afterwards."""
        self.create_pods()
        conditions = [{"type": "Suspended", "status": "False"}] if self._was_suspended else []
        self._set_status(startTime=text_of(self.stage.now_s), conditions=conditions)

    def suspend(self) -> None:
        self._was_suspended = True
        self.end_pods(has_succeeded=False)
        self._set_status(conditions=[{"type": "Suspended", "status": "True"}])

    def _set_status(self, **status: object) -> None:
        if self.controller == IndexedJob.controller:
            self.stage.put({**self._owned[0], "status": status})

    def works(self) -> bool:
        return bool(self.runs) and self.runs[-1].end_s == math.inf

    def useful_gpu_s(self) -> float:
        return self.size * self.gpus * (self._saved_s + self._unsaved_s())

    def pending_periods_s(self) -> list[tuple[float, float]]:
        """Return the periods in which all pods of the job existed, but did not work yet."""
        periods_s = [(run.pending_since_s, run.start_s) for run in self.runs]
        is_complete = sum(not member.is_leaving for member in self.members) == self.size
        if is_complete and not (self.runs and self.runs[-1].pending_since_s == self._last_pod_s):
            periods_s.append((self._last_pod_s, self.stage.now_s))
        return periods_s

    def returns_s(self) -> list[float]:
        """Return the time from each failure to the next start, or until now."""
        return [wait_s for run, wait_s in self._waits_s() if run.has_failed]

    def eviction_waits_s(self) -> list[float]:
        """Return the time from each preemption to the next start, or until now."""
        return [wait_s for run, wait_s in self._waits_s() if run.is_preempted]

    def _waits_s(self) -> list[tuple[Run, float]]:
        starts_s = [*(run.start_s for run in self.runs), self.stage.now_s][1:]
        return [(run, next_s - run.end_s) for run, next_s in zip(self.runs, starts_s, strict=True)]

    def create_pods(self) -> None:
        self._is_over = False
        for rank in range(self.size):
            self._create_pod(rank)

    def end_pods(self, *, has_succeeded: bool) -> None:
        """The PodGroup stays."""
        self._is_over = True
        if self.works():
            self._saved_s += self._unsaved_s()
            self.runs[-1].end_s = self.stage.now_s
        for member in list(self.members):
            if has_succeeded:
                self.stage.end(member, "Succeeded")
            else:
                self.stage.evict(member, reason="")

    def member_ready(self) -> None:
        if sum(member.is_ready and not member.is_leaving for member in self.members) == self.size:
            self.runs.append(Run(self.stage.now_s, self._last_pod_s))
            self.stage.after(self.resume_s + self.work_s - self._saved_s, self._finish, self.runs[-1])
            if self.crashes_after_s < math.inf:
                for member in self.members:
                    self.stage.after(self.crashes_after_s, self.stage.crash, member)

    def member_gone(self, member: Member) -> None:
        self.members.remove(member)
        if not self._is_over:
            self._failed_pods += not member.is_disrupted
            self._evictions[member.rank] += member.is_disrupted
            self._replace(member.rank)

    def stop(self, *, is_preempted: bool = False) -> None:
        if not self.works():
            return
        saved_s = self._unsaved_s() - self._unsaved_s() % self.checkpoint_s
        self._saved_s += saved_s
        self.runs[-1].lost_s = self.stage.now_s - self.runs[-1].start_s - saved_s
        self.runs[-1].end_s = self.stage.now_s
        self.runs[-1].has_failed = not is_preempted
        self.runs[-1].is_preempted = is_preempted
        for member in self.members if self.stops_whole else ():
            member.is_ready = False
            self.stage.after(_NOTICED_S + member.rank % 4, self.stage.crash, member)

    def _unsaved_s(self) -> float:
        return max(0, self.stage.now_s - self.runs[-1].start_s - self.resume_s) if self.works() else 0

    def _finish(self, run: Run) -> None:
        if run.end_s == math.inf:
            self.end_pods(has_succeeded=True)
            self.stage.after(60, self.stage.delete, *self._owned)

    def _replace(self, rank: int) -> None:
        self.stage.after(min(_FIRST_PAUSE_S << self._losses[rank], _LONGEST_PAUSE_S), self._create_pod, rank)
        self._losses[rank] += 1

    def _create_pod(self, rank: int) -> None:
        annotations = self.annotations | ({GROUP: self.name} if self.size > 1 else {})
        ignored = min(self._evictions[rank], self._losses[rank])
        metadata: JsonObject = {
            "name": f"{self.name}-{rank}-{next(self.stage.numbers)}",
            "namespace": self.team,
            "labels": dict(self._labels),
            "annotations": annotations | {_LOSSES: str(self._losses[rank] - ignored), _IGNORED_LOSSES: str(ignored)},
        }
        if self.controller:
            version, kind = self.controller
            owner = {"apiVersion": version, "kind": kind, "name": self.name, "uid": self.name, "controller": True}
            metadata["ownerReferences"] = [owner]
        spec = pod_spec(4 * self.gpus, self.gpus, GRACE_S, requests_gpus=True)
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
        self.members.append(self.stage.add_member(self, rank, merge_patch(pod, self.pod_patch)))
        self._last_pod_s = self.stage.now_s
        if self._failed_pods:  # the Job controller counts a failed pod once it has created the replacement
            self._set_status(failed=self._failed_pods)


class JobSet(IndexedJob):
    """Deletes all pods after a loss, and creates the new ones when the last has gone."""

    def create_pods(self) -> None:
        self._labels[_RESTART_ATTEMPT] = str(int(self._labels.get(_RESTART_ATTEMPT, -1)) + 1)
        super().create_pods()

    def _replace(self, _rank: int) -> None:
        for member in self.members:
            self.stage.after(1, self.stage.evict, member, "")
        if not self.members:
            self.stage.after(2, self.create_pods)


class PyTorchJob(IndexedJob):
    """Replaces only the lost pod."""

    controller = "kubeflow.org/v1", "PyTorchJob"
    stops_whole = False

    def _replace(self, rank: int) -> None:
        self.stage.after(1, self._create_pod, rank)


class Service(PyTorchJob):
    controller = "apps/v1", "ReplicaSet"


class Notebook(IndexedJob):
    controller = None

    def _replace(self, rank: int) -> None:
        pass
