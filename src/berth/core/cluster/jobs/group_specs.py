"""Converts the objects of the supported pod group APIs to one common `GroupSpec`."""

import enum
from typing import Final, NewType

import msgspec
from msgspec.structs import replace

from berth.api.groups import CustomPodGroup, DisruptionMode, PodGroup, PriorityClass
from berth.api.job_operators import RAY
from berth.api.json_objects import parse_time
from berth.api.meta import ObjectMeta
from berth.api.pod import PodResourceClaim
from berth.api.volcano import VolcanoPodGroup, has_late_members_elsewhere
from berth.core.cluster.topology.constraints import NO_TOPOLOGY, Topology, topology_of

GroupKey = NewType("GroupKey", str)  # "form:namespace/name", so it is never the key of a pod

ELASTIC_ANNOTATION: Final = "berth.dev/elastic"
_SCHEDULED_CONDITIONS: Final = ("PodGroupScheduled", "PodGroupInitiallyScheduled")
# Volcano's job controller repeats each resource under its names in a ResourceQuota. No node has those.
_QUOTA_PREFIXES: Final = ("requests.", "limits.", "count/")
_HIGHEST_USER_PRIORITY: Final = 1_000_000_000  # the pods of the system stay ahead of every group


class Form(enum.StrEnum):
    """The API that defines a pod group. `CUSTOM` is the coscheduling PodGroup of scheduler-plugins."""

    BUILT_IN = "podgroup"
    COMPOSITE = "compositepodgroup"
    CUSTOM = "coscheduling"
    VOLCANO = "volcano"
    KUEUE = "kueue"

    @property
    def is_custom(self) -> bool:
        """True if a CRD defines the group (coscheduling, Volcano or Kueue), and False for Kubernetes' built-in APIs.

        The members of such a group keep their own priority, and the scheduler writes no condition to the group.
        """
        return self not in (Form.BUILT_IN, Form.COMPOSITE)


def group_key(form: Form, namespace: str, name: str) -> GroupKey:
    return GroupKey(form + f":{namespace}/{name}")  # formatting an enum takes several times as long


class GroupSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The scheduling requirements of a pod group, independent of the API that defines it.

    Attributes:
        min_count: the minimum number of members, or of children for a composite group. 1 for the basic policy.
        priority: None for custom resources, whose pods keep their own priority.
        class_preempts: False if `priority_class` has `preemptionPolicy: Never`.
        order_priority: the value of `priority_class`, which orders pending groups. It affects preemption only within a
            tenant queue, because no admission control restricts who may use the class.
        disrupts_all: the members can only be preempted together.
        topology_key: the node label in a built-in group's topology constraint.
        topology: the topology constraints from Berth's annotations and Volcano's fields.
        task_minimums: how many of the `min_count` members must belong to each task (Volcano's `minTaskMember`).
        owner_kind: the kind of the owner of a Volcano PodGroup, or "".
        dropped: the fields that are set on the object but that Berth ignores.
        is_elastic: False if `berth.dev/elastic: "false"` selects kube-scheduler's rules for a running group.
        has_late_members_elsewhere: an annotation declares that members created later, such as Spark's executors, run on
            other nodes than those that match the driver.
        is_cleared: KubeRay has cleared the minimum for a suspension or a retry, and has yet to restore it.
        created_s: the creation time, in seconds since 1970.
    """

    min_count: int = 1
    is_gang: bool = False
    priority: int | None = None
    priority_class: str = ""
    order_priority: int | None = None
    class_preempts: bool = True
    preemption_policy: str | None = None
    disrupts_all: bool = False
    topology_key: str = ""
    topology: Topology = NO_TOPOLOGY
    parent: GroupKey | None = None
    workload: str = ""
    resource_claims: tuple[PodResourceClaim, ...] = ()
    min_resources: dict[str, str] = {}
    task_minimums: dict[str, int] = {}
    owner_kind: str = ""
    dropped: tuple[str, ...] = ()
    timeout_s: int | None = None
    is_elastic: bool = True
    has_late_members_elsewhere: bool = False
    is_cleared: bool = False
    created_s: float = 0.0

    @property
    def is_plain(self) -> bool:
        """True if the group has no gang policy, all-or-nothing preemption, topology constraint, parent or claim."""
        has_topology = self.topology_key or self.topology != NO_TOPOLOGY
        return not (self.is_gang or self.disrupts_all or has_topology or self.parent or self.resource_claims)


def has_scheduled_condition(obj: PodGroup | CustomPodGroup) -> bool:
    return any(each.type in _SCHEDULED_CONDITIONS and each.status == "True" for each in obj.status.conditions)


def built_in_spec(obj: PodGroup, *, has_parents: bool) -> GroupSpec:
    meta = obj.metadata
    spec = obj.spec
    gang = spec.scheduling_policy.gang
    mode = spec.disruption_mode
    parent = spec.parent_composite_pod_group_name
    topology = spec.scheduling_constraints.topology if spec.scheduling_constraints else ()
    return GroupSpec(
        min_count=max(1, gang.min_count, gang.min_group_count) if gang else 1,
        is_gang=gang is not None,
        priority=spec.priority or 0,
        preemption_policy=spec.preemption_policy,
        disrupts_all=mode.all is not None if isinstance(mode, DisruptionMode) else mode == "PodGroup",
        topology_key=topology[0].key if topology else "",
        topology=topology_of(meta.annotations),
        parent=group_key(Form.COMPOSITE, meta.namespace, parent) if parent and has_parents else None,
        workload=spec.workload_ref.workload_name if spec.workload_ref else "",
        resource_claims=spec.resource_claims,
        is_elastic=_is_elastic(meta),
        created_s=_created_s(meta),
    )


def gang_spec(meta: ObjectMeta, min_count: int) -> GroupSpec:
    """Return the spec of a gang that has nothing but a minimum and annotations."""
    return GroupSpec(
        min_count=max(1, min_count),
        is_gang=True,
        topology=topology_of(meta.annotations),
        is_elastic=_is_elastic(meta),
        created_s=_created_s(meta),
    )


def custom_spec(obj: CustomPodGroup) -> GroupSpec:
    return GroupSpec(
        min_count=max(1, obj.spec.min_member),
        is_gang=True,
        min_resources={name: str(amount) for name, amount in obj.spec.min_resources.items()},
        topology=topology_of(obj.metadata.annotations),
        timeout_s=obj.spec.schedule_timeout_seconds,
        is_elastic=_is_elastic(obj.metadata),
        created_s=_created_s(obj.metadata),
    )


def volcano_spec(obj: VolcanoPodGroup) -> GroupSpec:
    spec = obj.spec
    tasks = {name: count for name, count in spec.min_task_member.items() if count > 0}
    resources = spec.min_resources or {}
    policies = spec.sub_group_policy or ()
    dropped = {
        "spec.topologyAffinity": spec.topology_affinity,
        "spec.subGroupPolicy[].topologyAffinity": any(each.topology_affinity for each in policies),
        "spec.subGroupPolicy[] without matchLabelKeys": not all(each.match_label_keys for each in policies),
    }
    return GroupSpec(
        min_count=max(1, spec.min_member),
        is_gang=True,
        min_resources={
            name: str(quantity) for name, quantity in resources.items() if not name.startswith(_QUOTA_PREFIXES)
        },
        priority_class=spec.priority_class_name,
        topology=topology_of(obj.metadata.annotations, spec.network_topology, policies),
        task_minimums=tasks if sum(tasks.values()) <= spec.min_member else {},  # Volcano ignores them otherwise
        owner_kind=next((owner.kind for owner in obj.metadata.owner_references), ""),
        dropped=tuple(field for field, value in dropped.items() if value),
        is_elastic=_is_elastic(obj.metadata),
        has_late_members_elsewhere=has_late_members_elsewhere(obj.metadata),
        created_s=_created_s(obj.metadata),
    )


def with_last_minimum(spec: GroupSpec, obj: object, last: GroupSpec) -> GroupSpec:
    """Return the *spec* of the PodGroup *obj*, with the minimum of its *last* spec if KubeRay has cleared the minimum.

    KubeRay sets `minMember` to 0 when it suspends a RayJob or a RayCluster, or retries a RayJob. It restores the field
    before it creates the next pods. But these can arrive before the restored PodGroup, and would then start one by one.

    The last minimum is unknown to a new leader, and too low if the job was enlarged. The pods therefore wait for the
    restored PodGroup at first; see `quorum`. The last minimum applies only if that PodGroup does not come.
    """
    if isinstance(obj, VolcanoPodGroup) and spec.owner_kind in RAY.roles.group_owners and not obj.spec.min_member:
        return replace(spec, min_count=last.min_count, min_resources=last.min_resources, is_cleared=True)
    return spec


def with_priority_class(spec: GroupSpec, found: PriorityClass | None) -> GroupSpec:
    """Return a PodGroup's *spec* with the priority and preemption policy of its PriorityClass *found*.

    The priority is capped at 1,000,000,000, so that system pods stay ahead. If *found* is None,
    `spec.priorityClassName` is added to the fields that are reported as ignored.
    """
    if found is None:
        return replace(spec, dropped=(*spec.dropped, "spec.priorityClassName (no such PriorityClass)"))
    priority = min(found.value, _HIGHEST_USER_PRIORITY)
    return replace(spec, order_priority=priority, class_preempts=found.preemption_policy != "Never")


def _is_elastic(meta: ObjectMeta) -> bool:
    return meta.annotations.get(ELASTIC_ANNOTATION) != "false"


def _created_s(meta: ObjectMeta) -> float:
    return parse_time(meta.creation_timestamp).timestamp() if meta.creation_timestamp else 0.0
