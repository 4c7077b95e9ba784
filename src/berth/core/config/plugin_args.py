"""The arguments of the in-tree plugins: one struct for each ``<Plugin>Args`` kind.

``config.defaults`` fills in defaults that depend on a gate or on other fields. ``config.validation_args`` checks the
values, so plugins can trust them. The docstrings of the fields become the documentation.

Source: k8s staging/src/k8s.io/kube-scheduler/config/v1/types_pluginargs.go.
"""

from typing import Annotated, Final

import msgspec

from berth.api.affinity import NodeAffinity
from berth.api.durations import Duration
from berth.api.pod import TopologySpreadConstraint

Int32 = Annotated[int, msgspec.Meta(ge=-(2**31), le=2**31 - 1)]
Int64 = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]


class ArgsStruct(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The base of all argument structs. They are immutable, and their fields have camel-case names in files."""


class UtilizationShapePoint(ArgsStruct, frozen=True):
    """One point of the piecewise linear function from utilization (0..100) to score (0..10)."""

    utilization: Int32 = 0
    """Utilization in percent."""
    score: Int32 = 0
    """Score at this utilization."""


class ResourceSpec(ArgsStruct, frozen=True):
    """A resource and its weight in a score. The weight 0 stands for the default, 1."""

    name: str = ""
    """Name of the resource, such as `cpu`."""
    weight: Int64 = 0
    """Share of the resource in the score, from 1 to 100. 0 counts as 1."""


CPU_AND_MEMORY = (ResourceSpec(name="cpu", weight=1), ResourceSpec(name="memory", weight=1))
"""The resources that are scored by default."""


class RequestedToCapacityRatioParam(ArgsStruct, frozen=True):
    """The score of the strategy RequestedToCapacityRatio, by utilization."""

    shape: tuple[UtilizationShapePoint, ...] = ()
    """Points of a line from utilization to score, in the order of their utilization."""


class ScoringStrategy(ArgsStruct, frozen=True):
    """The scoring of NodeResourcesFit."""

    type: str = ""
    """`LeastAllocated` prefers empty nodes, `MostAllocated` full ones, and `RequestedToCapacityRatio` follows a line
    of your own."""
    resources: tuple[ResourceSpec, ...] = ()
    """Resources that count."""
    requested_to_capacity_ratio: RequestedToCapacityRatioParam | None = None
    """The line for `RequestedToCapacityRatio`. Not allowed with the other types."""


REFUSAL_FILTER: Final = "KubeletRefusals"
NEED_REFUSAL_FILTER: Final = ("CapacityScheduling", "DevicePacking")  # each of these adds it to its profile
MODEL_FILTER: Final = "CapacitySchedulingModels"  # the plugin that a `modelLabel` adds to each profile


class CapacitySchedulingArgs(ArgsStruct, frozen=True):
    """The arguments of CapacityScheduling. They must be equal in all profiles."""

    queues_from: str = "ElasticQuota"
    """`ElasticQuota` reads the objects of kubernetes-sigs/scheduler-plugins, `Volcano` the Queues of Volcano."""
    strict: bool = False
    """As in scheduler-plugins, cpu, memory and ephemeral storage are 0 if a quota's list omits them, and a queue
    borrows only while the total usage stays within the sum of all guarantees."""
    half_life: Duration = Duration.of_seconds(4 * 3600)
    """Half-life of historical usage in the fair order of queues and namespaces. 0s: only the queues' current usage
    counts, and there is no fair sharing between namespaces."""
    group_priority_preempts: bool = True
    """A Volcano PodGroup may preempt jobs of its own queue by its `priorityClassName`. If false, that class only
    orders the pending groups."""
    interrupted_gangs_preempt: bool = False
    """After a failure, a gang may evict later and much smaller jobs of its queue and priority."""
    model_label: str = ""
    """The node label that tells GPU models apart. Quotas can then name one model as `RESOURCE.model.VALUE`."""
    max_reclaim_grace_period: Duration = Duration.of_seconds(600)
    """Longest termination grace period of a pod whose resources another queue reclaims. Whole seconds, at least 1s."""


class NetworkTopologyArgs(ArgsStruct, frozen=True):
    """The arguments of NetworkTopology."""

    levels: tuple[str, ...] = ()
    """Node labels, from the widest level to the narrowest. Without any, Volcano's HyperNodes give the levels."""


class CoschedulingArgs(ArgsStruct, frozen=True):
    """The arguments of Coscheduling, as kubernetes-sigs/scheduler-plugins defines them."""

    permit_waiting_time_seconds: Int64 = 60
    """Time limit for retrying the bindings of a group without `scheduleTimeoutSeconds`. 0 counts as 60."""
    pod_group_backoff_seconds: Int64 = 0
    """Least time between a failed attempt of a group and its next one."""
    pod_group_reject_percentage: Int32 = 10
    """No effect, because no member occupies resources while it waits for the others."""


class DefaultPreemptionArgs(ArgsStruct, frozen=True):
    """The number of nodes that preemption examines: the larger of a percentage and an absolute number."""

    min_candidate_nodes_percentage: Int32 = 10
    """Share of the nodes to examine at least, in percent."""
    min_candidate_nodes_absolute: Int32 = 100
    """Number of nodes to examine at least. With both arguments at their defaults, Berth examines all nodes."""


class DynamicResourcesArgs(ArgsStruct, frozen=True):
    """The time limits of DynamicResources. A limit is None if its feature is off."""

    filter_timeout: Duration | None = None
    """Time limit of the search for devices on one node. 0: no limit."""
    binding_timeout: Duration | None = None
    """Longest wait of a pod until its devices are ready. At least one second."""


class InterPodAffinityArgs(ArgsStruct, frozen=True):
    """The settings for how the affinity terms of existing pods count in the score of InterPodAffinity."""

    hard_pod_affinity_weight: Int32 = 1
    """Weight of required affinity terms of running pods in the score."""
    ignore_preferred_terms_of_existing_pods: bool = False
    """Pods without preferred affinity terms of their own get no scores."""


class NodeAffinityArgs(ArgsStruct, frozen=True):
    """A node affinity that each pod of the profile must meet in addition to its own."""

    added_affinity: NodeAffinity | None = None
    """A node affinity that each pod of the profile has in addition to its own."""


class NodeResourcesBalancedAllocationArgs(ArgsStruct, frozen=True):
    """The resources whose balance is scored."""

    resources: tuple[ResourceSpec, ...] = ()
    """Resources whose use is balanced. Their weight must be 1."""


class NodeResourcesFitArgs(ArgsStruct, frozen=True):
    """Extended resources that the filter ignores, and the scoring strategy."""

    ignored_resources: tuple[str, ...] = ()
    """Extended resources that a node need not have."""
    ignored_resource_groups: tuple[str, ...] = ()
    """The same for all resources of a group, such as `example.com`."""
    scoring_strategy: ScoringStrategy = ScoringStrategy(type="LeastAllocated", resources=CPU_AND_MEMORY)
    """Strategy for scoring nodes."""


class PodTopologySpreadArgs(ArgsStruct, frozen=True):
    """The spread constraints for pods that have none: built-in ones (``System``), or those given here (``List``)."""

    default_constraints: tuple[TopologySpreadConstraint, ...] = ()
    """Constraints for pods without their own. They have no `labelSelector`. Only with `defaultingType: List`."""
    defaulting_type: str = "System"
    """`System` uses the built-in constraints, `List` those in `defaultConstraints`."""


class VolumeBindingArgs(ArgsStruct, frozen=True):
    """The time to wait for volumes, and the score by storage utilization. The shape is None if scoring is off."""

    bind_timeout_seconds: Int64 = 600
    """Longest wait of a pod until its volumes are bound."""
    shape: tuple[UtilizationShapePoint, ...] | None = None
    """Points of a line from the utilization of storage to a score."""


ARGS_BY_PLUGIN: dict[str, type[ArgsStruct]] = {
    "CapacityScheduling": CapacitySchedulingArgs,
    "Coscheduling": CoschedulingArgs,
    "DefaultPreemption": DefaultPreemptionArgs,
    "DynamicResources": DynamicResourcesArgs,
    "InterPodAffinity": InterPodAffinityArgs,
    "NetworkTopology": NetworkTopologyArgs,
    "NodeAffinity": NodeAffinityArgs,
    "NodeResourcesBalancedAllocation": NodeResourcesBalancedAllocationArgs,
    "NodeResourcesFit": NodeResourcesFitArgs,
    "PodTopologySpread": PodTopologySpreadArgs,
    "VolumeBinding": VolumeBindingArgs,
}
"""The struct of each plugin that takes arguments; the kind is its class name."""
