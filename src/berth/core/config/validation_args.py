"""Validates the arguments of in-tree plugins, and reports every error.

Source: k8s pkg/scheduler/apis/config/validation/validation_pluginargs.go.
"""

from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Any

from msgspec import to_builtins

from berth.api.durations import Duration
from berth.api.node_selectors import compile_node_selector, compile_term, is_empty_term
from berth.api.pod import TopologySpreadConstraint
from berth.api.selectors import label_key_fault
from berth.core.config.bounds import out_of_bounds
from berth.core.config.defaults import binding_conditions
from berth.core.config.features import Features
from berth.core.config.field_errors import Fault, duplicate, forbidden, invalid, not_supported, other, required
from berth.core.config.plugin_args import (
    ARGS_BY_PLUGIN,
    CapacitySchedulingArgs,
    CoschedulingArgs,
    DefaultPreemptionArgs,
    DynamicResourcesArgs,
    InterPodAffinityArgs,
    NetworkTopologyArgs,
    NodeAffinityArgs,
    NodeResourcesBalancedAllocationArgs,
    NodeResourcesFitArgs,
    PodTopologySpreadArgs,
    ScoringStrategy,
    UtilizationShapePoint,
    VolumeBindingArgs,
)

STRATEGIES = ("LeastAllocated", "MostAllocated", "RequestedToCapacityRatio")
DEFAULTING_TYPES = ("System", "List")
ACTIONS = ("DoNotSchedule", "ScheduleAnyway")
QUEUE_SOURCES = ("ElasticQuota", "Volcano")
MAX_RESOURCE_WEIGHT = 100


def validate_args(plugin: str, args: Any, path: str, features: Features) -> list[Fault]:
    """Return all errors of a plugin's *args*, located at *path*. Arguments of unknown plugins are not checked."""
    wanted = ARGS_BY_PLUGIN.get(plugin)
    if wanted is not None and not isinstance(args, wanted):
        return [invalid(path, type(args).__name__, f"has to match plugin name: want {wanted.__name__}")]
    if (check := _CHECKS.get(type(args))) is not None:
        return check(args, path)
    if (gated := _GATED_CHECKS.get(type(args))) is not None:
        return gated(args, path, features)
    return []


def _capacity_scheduling(args: CapacitySchedulingArgs, path: str) -> list[Fault]:
    faults = []
    if args.queues_from not in QUEUE_SOURCES:
        faults.append(not_supported(f"{path}.queuesFrom", args.queues_from, QUEUE_SOURCES))
    if args.half_life.ns < 0:
        faults.append(invalid(f"{path}.halfLife", str(args.half_life), "must not be negative"))
    if args.model_label and (fault := label_key_fault(args.model_label)):
        faults.append(invalid(f"{path}.modelLabel", args.model_label, fault))
    cap = args.max_reclaim_grace_period
    if cap.seconds < 1:
        rule = "must be at least 1s, because a grace period of 0 force-deletes a pod"
        faults.append(invalid(f"{path}.maxReclaimGracePeriod", str(cap), rule))
    elif not cap.seconds.is_integer():
        faults.append(invalid(f"{path}.maxReclaimGracePeriod", str(cap), "must be a whole number of seconds"))
    return faults


def _network_topology(args: NetworkTopologyArgs, path: str) -> list[Fault]:
    faults = []
    for index, key in enumerate(args.levels):
        if fault := label_key_fault(key):
            faults.append(invalid(f"{path}.levels[{index}]", key, fault))
        elif key in args.levels[:index]:
            faults.append(duplicate(f"{path}.levels[{index}]", key))
    return faults


def _default_preemption(args: DefaultPreemptionArgs, path: str) -> list[Fault]:
    faults = out_of_bounds(args, path)
    if args.min_candidate_nodes_percentage == 0 and args.min_candidate_nodes_absolute == 0:
        percentage = "minCandidateNodesPercentage"
        absolute = "minCandidateNodesAbsolute"
        same_time = "cannot be zero at the same time as"
        faults.append(invalid(f"{path}.{percentage}", 0, f"{same_time} {absolute}"))
        faults.append(invalid(f"{path}.{absolute}", 0, f"{same_time} {percentage}"))
    return faults


def _dynamic_resources(args: DynamicResourcesArgs, path: str, features: Features) -> list[Fault]:
    faults = []
    if (timeout := args.filter_timeout) is not None:
        here = f"{path}.filterTimeout"
        if not features.enabled("DRASchedulerFilterTimeout"):
            faults.append(forbidden(here, "DRASchedulingFilterTimeout feature gate is disabled"))
        elif timeout < Duration():
            faults.append(invalid(here, timeout, "must be zero or positive"))
    if (timeout := args.binding_timeout) is not None:
        here = f"{path}.bindingTimeout"
        if not binding_conditions(features.gates):
            disabled = "DRADeviceBindingConditions or DRAResourceClaimDeviceStatus feature gate is disabled"
            faults.append(forbidden(here, disabled))
        elif timeout < Duration.of_seconds(1):
            faults.append(invalid(here, timeout, "must be at least 1 second"))
    return faults


def _node_affinity(args: NodeAffinityArgs, path: str) -> list[Fault]:
    affinity = args.added_affinity
    if affinity is None:
        return []
    faults = []
    if (selector := affinity.required_during_scheduling_ignored_during_execution) is not None:
        here = f"{path}.addedAffinity.requiredDuringSchedulingIgnoredDuringExecution"
        faults += [other(f"{here}.{fault.path}", fault.rule) for fault in compile_node_selector(selector).faults]
    here = f"{path}.addedAffinity.preferredDuringSchedulingIgnoredDuringExecution"
    for index, preferred in enumerate(affinity.preferred_during_scheduling_ignored_during_execution or ()):
        if preferred.weight and not is_empty_term(preferred.preference):
            fault = compile_term(preferred.preference, f"[{index}]").fault
            faults += [other(f"{here}{fault.path}", fault.rule)] if fault is not None else []
    return faults


def _balanced_allocation(args: NodeResourcesBalancedAllocationArgs, path: str) -> list[Fault]:
    faults = []
    seen: set[str] = set()
    for index, resource in enumerate(args.resources):
        here = f"{path}.resources[{index}]"
        if resource.weight != 1:
            faults.append(invalid(f"{here}.weight", resource.weight, "must be 1"))
        if resource.name in seen:
            faults.append(duplicate(f"{here}.name", resource.name))
        seen.add(resource.name)
    return faults


def _fit(args: NodeResourcesFitArgs, path: str, features: Features) -> list[Fault]:
    faults = []
    for index, name in enumerate(args.ignored_resources):
        if fault := label_key_fault(name):
            faults.append(invalid(f"{path}.ignoredResources[{index}]", name, fault))
    for index, name in enumerate(args.ignored_resource_groups):
        here = f"{path}.ignoredResourceGroups[{index}]"
        if "/" in name:
            faults.append(invalid(here, name, "resource group name can't contain '/'"))
        elif fault := label_key_fault(name):
            faults.append(invalid(here, name, fault))
    return faults + _scoring_strategy(args.scoring_strategy, f"{path}.scoringStrategy", features)


def _scoring_strategy(strategy: ScoringStrategy, path: str, features: Features) -> list[Fault]:
    faults = []
    if strategy.type not in STRATEGIES:
        faults.append(not_supported(f"{path}.type", strategy.type, STRATEGIES))
    for index, resource in enumerate(strategy.resources):
        if not 1 <= resource.weight <= MAX_RESOURCE_WEIGHT:
            detail = f"resource weight of {resource.name} not in valid range (0, {MAX_RESOURCE_WEIGHT}]"
            faults.append(invalid(f"{path}.resources[{index}].weight", resource.weight, detail))
    ratio = strategy.requested_to_capacity_ratio
    here = f"{path}.requestedToCapacityRatio"
    if ratio is not None and not features.behaviours.ratio_only_with_its_strategy:
        faults += _shape(ratio.shape, f"{path}.shape")
    elif strategy.type == "RequestedToCapacityRatio":
        if ratio is None:
            faults.append(required(here, "must be specified when type is RequestedToCapacityRatio"))
        else:
            faults += _shape(ratio.shape, f"{here}.shape")
    elif ratio is not None:
        faults.append(forbidden(here, "must be nil when type is not RequestedToCapacityRatio"))
    return faults


def _shape(shape: Sequence[UtilizationShapePoint], path: str) -> list[Fault]:
    if not shape:
        return [required(path, "at least one point must be specified")]
    faults = []
    for index, point in enumerate(shape):
        faults += out_of_bounds(point, f"{path}[{index}]")
    for index, (before, point) in enumerate(pairwise(shape), start=1):
        if point.utilization <= before.utilization:
            detail = "values must be sorted in increasing order"
            faults.append(invalid(f"{path}[{index}].utilization", point.utilization, detail))
            break  # later points would be compared with an invalid one
    return faults


def _topology_spread(args: PodTopologySpreadArgs, path: str) -> list[Fault]:
    faults = []
    if args.defaulting_type not in DEFAULTING_TYPES:
        faults.append(not_supported(f"{path}.defaultingType", args.defaulting_type, DEFAULTING_TYPES))
    elif args.defaulting_type == "System" and args.default_constraints:
        detail = "when .defaultConstraints are not empty"
        faults.append(invalid(f"{path}.defaultingType", args.defaulting_type, detail))
    seen: set[tuple[str, str]] = set()
    for index, constraint in enumerate(args.default_constraints):
        here = f"{path}.defaultConstraints[{index}]"
        faults += _spread_constraint(constraint, here)
        pair = (constraint.topology_key, constraint.when_unsatisfiable)
        if pair in seen:
            faults.append(duplicate(here, f"{{{pair[0]}, {pair[1]}}}"))
        seen.add(pair)
    return faults


def _spread_constraint(constraint: TopologySpreadConstraint, path: str) -> list[Fault]:
    faults = out_of_bounds(constraint, path)
    key = constraint.topology_key
    action = constraint.when_unsatisfiable
    if not key:
        faults.append(required(f"{path}.topologyKey", "can not be empty"))
    elif fault := label_key_fault(key):
        faults.append(invalid(f"{path}.topologyKey", key, fault))
    if not action:
        faults.append(required(f"{path}.whenUnsatisfiable", "can not be empty"))
    elif action not in ACTIONS:
        faults.append(not_supported(f"{path}.whenUnsatisfiable", action, ACTIONS))
    if constraint.label_selector is not None:
        detail = "constraint must not define a selector, as they deduced for each pod"
        faults.append(forbidden(f"{path}.labelSelector", detail))
    return faults


def _volume_binding(args: VolumeBindingArgs, path: str, features: Features) -> list[Fault]:
    faults = out_of_bounds(args, path)
    if features.enabled("StorageCapacityScoring"):
        faults += _shape(args.shape or (), f"{path}.shape")
    elif args.shape is not None:
        detail = "unexpected field `shape`, remove it or turn on the feature gate StorageCapacityScoring"
        faults.append(invalid(f"{path}.shape", [to_builtins(point) for point in args.shape], detail))
    return faults


_CHECKS: dict[type, Callable[[Any, str], list[Fault]]] = {
    CapacitySchedulingArgs: _capacity_scheduling,
    CoschedulingArgs: out_of_bounds,
    DefaultPreemptionArgs: _default_preemption,
    InterPodAffinityArgs: out_of_bounds,
    NetworkTopologyArgs: _network_topology,
    NodeAffinityArgs: _node_affinity,
    NodeResourcesBalancedAllocationArgs: _balanced_allocation,
    PodTopologySpreadArgs: _topology_spread,
}
_GATED_CHECKS: dict[type, Callable[[Any, str, Features], list[Fault]]] = {
    DynamicResourcesArgs: _dynamic_resources,
    NodeResourcesFitArgs: _fit,
    VolumeBindingArgs: _volume_binding,
}
