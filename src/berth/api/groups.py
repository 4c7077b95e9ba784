"""The APIs of pod groups: ``scheduling.k8s.io`` in all served versions, and the custom resource of Coscheduling.

The scheduler does not read Workloads: a PodGroup has a copy of its template.

Source: k8s staging/src/k8s.io/api/scheduling; kubernetes-sigs/scheduler-plugins apis/scheduling/v1alpha1.
"""

from typing import Final

import msgspec

from berth.api.meta import ApiStruct, Condition, ObjectMeta, OwnerReference
from berth.api.pod import PodResourceClaim, PodResourceClaimStatus, PodSchedulingGroup

GROUP_LABEL: Final = "scheduling.x-k8s.io/pod-group"
STARTED_PHASES: Final = ("Running", "Finished", "Failed")  # of the custom resource


class GangPolicy(ApiStruct, frozen=True):
    min_count: int = 0
    min_group_count: int = 0  # of a CompositePodGroup


class SchedulingPolicy(ApiStruct, frozen=True):
    """How the pods of a group are scheduled: as a gang if ``gang`` is set, otherwise by the policy ``basic``."""

    gang: GangPolicy | None = None


class TopologyConstraint(ApiStruct, frozen=True):
    key: str = ""


class SchedulingConstraints(ApiStruct, frozen=True):
    topology: tuple[TopologyConstraint, ...] = ()


class DisruptionMode(ApiStruct, frozen=True):
    """How the pods of a group are preempted: together if ``all`` is set, otherwise one by one."""

    all: ApiStruct | None = None


class WorkloadReference(ApiStruct, frozen=True):
    workload_name: str = ""


class PodGroupSpec(ApiStruct, frozen=True):
    parent_composite_pod_group_name: str | None = None
    workload_ref: WorkloadReference | None = None
    scheduling_policy: SchedulingPolicy = SchedulingPolicy()
    scheduling_constraints: SchedulingConstraints | None = None
    resource_claims: tuple[PodResourceClaim, ...] = ()
    disruption_mode: DisruptionMode | str | None = None  # in v1alpha2, "Pod" or "PodGroup"
    priority: int | None = None
    preemption_policy: str | None = None


class PodGroupStatus(ApiStruct, frozen=True):
    conditions: tuple[Condition, ...] = ()
    resource_claim_statuses: tuple[PodResourceClaimStatus, ...] = ()


class PodGroup(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: PodGroupSpec = PodGroupSpec()
    status: PodGroupStatus = PodGroupStatus()


class CompositePodGroup(PodGroup, frozen=True):
    """A group of groups. It has no claims."""


class CustomPodGroupSpec(ApiStruct, frozen=True):
    min_member: int = 0
    min_resources: dict[str, str | int] = {}
    schedule_timeout_seconds: int | None = None


class CustomPodGroupStatus(ApiStruct, frozen=True):
    phase: str = ""
    schedule_start_time: str | None = None
    conditions: tuple[Condition, ...] = ()


class CustomPodGroup(ApiStruct, frozen=True):
    """A PodGroup of ``scheduling.x-k8s.io``."""

    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: CustomPodGroupSpec = msgspec.field(default_factory=CustomPodGroupSpec)
    status: CustomPodGroupStatus = CustomPodGroupStatus()


class PriorityClass(ApiStruct, frozen=True):
    """A PriorityClass. The API server writes its value into pods, but not into custom resources."""

    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    value: int = 0
    preemption_policy: str | None = None
    global_default: bool = False


class _GroupNames(ApiStruct, frozen=True):
    """The labels or annotations that name a pod's group."""

    group: str = msgspec.field(default="", name="scheduling.x-k8s.io/pod-group")
    kube_batch: str = msgspec.field(default="", name="scheduling.k8s.io/group-name")
    volcano: str = msgspec.field(default="", name="scheduling.volcano.sh/group-name")
    workload: str = msgspec.field(default="", name="kueue.x-k8s.io/workload")
    pod_set: str = msgspec.field(default="", name="kueue.x-k8s.io/podset")
    gang: str = msgspec.field(default="", name="berth.dev/gang")

    def get(self, key: str) -> str:
        return str(getattr(self, self.__struct_fields__[self.__struct_encode_fields__.index(key)]))


class SucceededMeta(ApiStruct, frozen=True):
    """The metadata of a `SucceededPod`."""

    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    deletion_timestamp: str | None = None
    labels: _GroupNames = _GroupNames()
    annotations: _GroupNames = _GroupNames()
    owner_references: tuple[OwnerReference, ...] = ()


class _SucceededSpec(ApiStruct, frozen=True):
    scheduling_group: PodSchedulingGroup | None = None


class SucceededPod(ApiStruct, frozen=True):
    """A pod that has succeeded.

    Only its name, owners and group are kept, because a cluster may have very many such pods.
    """

    metadata: SucceededMeta = SucceededMeta()
    spec: _SucceededSpec = _SucceededSpec()
