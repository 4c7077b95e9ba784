"""Namespaces, services and the owners of pods. Pod affinity, topology spread and VolcanoGangs read them."""

import msgspec

from berth.api.meta import ApiStruct, ObjectMeta
from berth.api.selectors import LabelSelector


class Namespace(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)


class PlainSelectorSpec(ApiStruct, frozen=True):
    """The spec of a Service or ReplicationController; a selector of None selects nothing."""

    selector: dict[str, str] | None = None


class Service(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: PlainSelectorSpec = msgspec.field(default_factory=PlainSelectorSpec)


class ReplicationController(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: PlainSelectorSpec = msgspec.field(default_factory=PlainSelectorSpec)


class SelectorSpec(ApiStruct, frozen=True):
    """The spec of a `ReplicaSet` or `StatefulSet`."""

    selector: LabelSelector | None = None
    replicas: int = 1

    @property
    def pods_at_once(self) -> int:
        return self.replicas


class ReplicaSet(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: SelectorSpec = msgspec.field(default_factory=SelectorSpec)


class StatefulSetSpec(SelectorSpec, frozen=True):
    pod_management_policy: str = ""  # the API server sets it, but older recordings lack it


class StatefulSet(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: StatefulSetSpec = msgspec.field(default_factory=StatefulSetSpec)


class PodConditionPattern(ApiStruct, frozen=True):
    type: str = ""
    status: str = "True"


class PodFailureRule(ApiStruct, frozen=True):
    """A rule of a Job's `podFailurePolicy`. A rule without conditions is about exit codes."""

    action: str = ""
    on_pod_conditions: tuple[PodConditionPattern, ...] = ()


class PodFailurePolicy(ApiStruct, frozen=True):
    rules: tuple[PodFailureRule, ...] = ()


class JobSpec(ApiStruct, frozen=True):
    parallelism: int = 1
    completions: int | None = None
    suspend: bool = False
    active_deadline_seconds: int | None = None
    backoff_limit: int | None = None  # the API server always sets it, but the dumps of 0.10.0 lack it
    backoff_limit_per_index: int | None = None
    pod_failure_policy: PodFailurePolicy | None = None

    @property
    def pods_at_once(self) -> int:
        return self.parallelism if self.completions is None else min(self.parallelism, self.completions)


class JobCondition(ApiStruct, frozen=True):
    type: str = ""
    status: str = ""


class JobStatus(ApiStruct, frozen=True):
    start_time: str | None = None  # the Job controller resets it when a suspended Job is resumed
    failed: int = 0
    conditions: tuple[JobCondition, ...] = ()


class Job(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: JobSpec = JobSpec()
    status: JobStatus = JobStatus()

    @property
    def replaces_pods(self) -> bool:
        has_failed = any(
            it.type in ("FailureTarget", "Failed") and it.status == "True" for it in self.status.conditions
        )
        return not (has_failed or self.spec.suspend or self.metadata.deletion_timestamp)


class DaemonSet(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
