"""Fills in the defaults of a decoded configuration. ``config.validation`` checks the result.

Source: k8s pkg/scheduler/apis/config/v1/defaults.go and default_plugins.go.
"""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import fields, replace

from berth.api.durations import Duration
from berth.core.config.features import FeatureGates
from berth.core.config.plugin_args import (
    ARGS_BY_PLUGIN,
    CPU_AND_MEMORY,
    DynamicResourcesArgs,
    NodeResourcesBalancedAllocationArgs,
    NodeResourcesFitArgs,
    ResourceSpec,
    UtilizationShapePoint,
    VolumeBindingArgs,
)
from berth.core.config.types import (
    DEFAULT_SCHEDULER_NAME,
    MULTI_POINT,
    ClientConnection,
    ConfigStruct,
    Extender,
    KubeSchedulerConfiguration,
    KubeSchedulerProfile,
    LeaderElection,
    PluginConfig,
    PluginEntry,
    PluginSet,
)
from berth.core.config.versions import VersionRow

CAPACITY_SHAPE = (UtilizationShapePoint(utilization=0, score=10), UtilizationShapePoint(utilization=100, score=0))
"""The default score of storage utilization: emptier is better."""
FILTER_TIMEOUT = Duration.of_seconds(10)
BINDING_TIMEOUT = Duration.of_seconds(600)
EXTENDER_TIMEOUT = Duration.of_seconds(5)


def set_defaults(
    given: KubeSchedulerConfiguration, document: Mapping[str, Any], row: VersionRow, gates: FeatureGates
) -> KubeSchedulerConfiguration:
    """Fill in the defaults that depend on the version, on gates, or on other fields.

    *given* was decoded from *document*. Only the document shows if a field was absent or set to its zero value.
    """
    profiles = given.profiles or (KubeSchedulerProfile(),)
    match document.get("profiles"):
        case [{"schedulerName": str()}] | [_, _, *_]:
            pass  # only a single profile without a name gets the default name
        case _:
            profiles = (replace(profiles[0], scheduler_name=DEFAULT_SCHEDULER_NAME),)
    if document.get("enableContentionProfiling") is None:
        given = replace(given, enable_contention_profiling=given.enable_profiling)
    if given.percentage_of_placements_to_score is None and _scores_some_placements(row, gates):
        given = replace(given, percentage_of_placements_to_score=0)
    return replace(
        given,
        leader_election=_zeros_defaulted(given.leader_election, LeaderElection()),
        client_connection=_zeros_defaulted(given.client_connection, ClientConnection()),
        profiles=tuple(_default_profile(profile, row, gates) for profile in profiles),
    )


def apply_extenders(config: KubeSchedulerConfiguration) -> KubeSchedulerConfiguration:
    """Fill in the extenders' timeouts, and let NodeResourcesFit ignore their resources.

    As in kube-scheduler, this comes after the validation.

    Source: k8s pkg/scheduler/scheduler.go, ``buildExtenders``.
    """
    ignored = tuple(each.name for e in config.extenders for each in e.managed_resources if each.ignored_by_scheduler)

    def ignoring(entry: PluginConfig) -> PluginConfig:
        is_changed = ignored and isinstance(entry.args, NodeResourcesFitArgs)
        return replace(entry, args=replace(entry.args, ignored_resources=ignored)) if is_changed else entry

    return replace(
        config,
        extenders=tuple(_zeros_defaulted(each, Extender(http_timeout=EXTENDER_TIMEOUT)) for each in config.extenders),
        profiles=tuple(
            replace(each, plugin_config=tuple(map(ignoring, each.plugin_config))) for each in config.profiles
        ),
    )


def merge_plugin_sets(defaults: PluginSet, custom: PluginSet) -> PluginSet:
    """The plugins of one extension point: the defaults that are not disabled, then the added ones.

    If a default is named again, it is replaced in place. If it is also disabled, it counts as added. If it is named
    several times, the last entry replaces it and the others count as added, so that building the profile fails. The
    disabled list stays, because the expansion of multiPoint needs it.
    """
    # A written configuration has the default's entries already.
    disabled = PluginSet(disabled=(*custom.disabled, *(it for it in defaults.disabled if it not in custom.disabled)))
    last = {plugin.name: index for index, plugin in enumerate(custom.enabled)}
    kept = [plugin for plugin in defaults.enabled if not disabled.disables(plugin.name)]
    used = {last[plugin.name] for plugin in kept if plugin.name in last}
    merged = [custom.enabled[last[plugin.name]] if plugin.name in last else plugin for plugin in kept]
    added = [plugin for index, plugin in enumerate(custom.enabled) if index not in used]
    return PluginSet(enabled=(*merged, *added), disabled=disabled.disabled)


def default_args(args: Any, row: VersionRow, gates: FeatureGates) -> Any:
    """Fill in the defaults of *args*. Arguments of out-of-tree plugins stay as they are."""
    if isinstance(args, NodeResourcesFitArgs):
        strategy = args.scoring_strategy
        return replace(args, scoring_strategy=replace(strategy, resources=_default_resources(strategy.resources)))
    if isinstance(args, NodeResourcesBalancedAllocationArgs):
        return replace(args, resources=_default_resources(args.resources))
    if isinstance(args, VolumeBindingArgs) and args.shape in (None, ()) and gates.enabled("StorageCapacityScoring"):
        return replace(args, shape=CAPACITY_SHAPE)
    if isinstance(args, DynamicResourcesArgs):
        return _default_timeouts(args, row, gates)
    return args


def binding_conditions(gates: FeatureGates) -> bool:
    """Tell whether the gates switch on binding conditions of devices. Their timeout applies only then."""
    return gates.enabled("DRADeviceBindingConditions") and gates.enabled("DRAResourceClaimDeviceStatus")


def _scores_some_placements(row: VersionRow, gates: FeatureGates) -> bool:
    return "percentageOfPlacementsToScore" not in row.unknown_fields and gates.enabled(
        "TopologyAwareWorkloadScheduling"
    )


def _default_profile(given: KubeSchedulerProfile, row: VersionRow, gates: FeatureGates) -> KubeSchedulerProfile:
    profile = replace(given, plugins=_merged_plugins(given.plugins, row, gates))
    missing = (ARGS_BY_PLUGIN.keys() & profile.enabled_names()) - given.args_by_plugin().keys()
    entries = (*given.plugin_config, *(PluginConfig(name, ARGS_BY_PLUGIN[name]()) for name in sorted(missing)))
    defaulted = tuple(replace(each, args=default_args(each.args, row, gates)) for each in entries)
    return replace(profile, plugin_config=defaulted)


def _merged_plugins(custom: Mapping[str, PluginSet], row: VersionRow, gates: FeatureGates) -> dict[str, PluginSet]:
    listed = tuple(PluginEntry(name=name, weight=weight) for name, weight in row.default_multi_point(gates))
    defaults = {MULTI_POINT: PluginSet(enabled=listed)}
    if row.behaviours.preemption_reserves_for_groups and not gates.enabled("GenericWorkload"):
        defaults["reserve"] = PluginSet(disabled=(PluginEntry(name="DefaultPreemption"),))
    return {
        point: merge_plugin_sets(defaults.get(point, PluginSet()), custom.get(point, PluginSet()))
        for point in row.extension_points
    }


def _default_resources(resources: tuple[ResourceSpec, ...]) -> tuple[ResourceSpec, ...]:
    return tuple(replace(spec, weight=spec.weight or 1) for spec in resources) or CPU_AND_MEMORY


def _default_timeouts(args: DynamicResourcesArgs, row: VersionRow, gates: FeatureGates) -> DynamicResourcesArgs:
    if args.filter_timeout is None and gates.enabled("DRASchedulerFilterTimeout"):
        args = replace(args, filter_timeout=FILTER_TIMEOUT)
    if args.binding_timeout is None and binding_conditions(gates) and "bindingTimeout" not in row.unknown_fields:
        args = replace(args, binding_timeout=BINDING_TIMEOUT)
    return args


def _zeros_defaulted[S: ConfigStruct](given: S, defaults: S) -> S:
    """Replace empty strings, zero numbers and zero durations by their defaults. Booleans stay."""
    changes = {}
    for field in fields(given):
        value = getattr(given, field.name)
        if not isinstance(value, bool) and value in ("", 0, Duration()):
            changes[field.name] = getattr(defaults, field.name)
    return replace(given, **changes)
