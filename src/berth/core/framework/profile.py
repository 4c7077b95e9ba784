"""`Profile`: the plugins of one scheduler name, in order at each extension point.

The expansion of ``multiPoint`` and all checks follow upstream, so that a configuration file means the same to both.

Source: k8s pkg/scheduler/framework/runtime/framework.go, ``NewFramework``.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

import msgspec

from berth.core.cluster.jobs.group_specs import Form
from berth.core.config.features import Behaviours
from berth.core.config.field_errors import no_such_plugin, plugin_type
from berth.core.config.types import MULTI_POINT, KubeSchedulerProfile, PluginEntry, PluginSet
from berth.core.framework.group_interface import (
    AllocatorPlugin,
    GangPlugin,
    PlacementFeasiblePlugin,
    PlacementGeneratePlugin,
    PlacementScorePlugin,
    PodGroupPostFilterPlugin,
    PrePlacePlugin,
    QuotaPlugin,
    TopologyPlugin,
)
from berth.core.framework.handle import Handle
from berth.core.framework.interface import (
    BackgroundPlugin,
    BindPlugin,
    ComparingPlugin,
    FilterPlugin,
    FrameworkPlugin,
    PermitPlugin,
    PostBindPlugin,
    PostFilterPlugin,
    PreBindPlugin,
    PreEnqueuePlugin,
    PreFilterPlugin,
    PreScorePlugin,
    QueueSortPlugin,
    ReservePlugin,
    Scope,
    ScoreNormalizer,
    ScorePlugin,
    SignPlugin,
)
from berth.core.framework.protocol_check import implements
from berth.core.framework.traits import Checks, Traits, traits_of

PluginFactory = Callable[[Any, Handle], FrameworkPlugin]
"""Builds a plugin from its decoded arguments, or from None. Raises ValueError for bad arguments."""
PluginRegistry = Mapping[str, PluginFactory]

ALL: Final = "*"
MAX_TOTAL_SCORE: Final = 2**63 - 1
MAX_SCORE: Final = 100

# Upstream checks the points in this order, which decides the error message.
POINTS: Final[Mapping[str, type]] = {
    "preFilter": PreFilterPlugin,
    "filter": FilterPlugin,
    "postFilter": PostFilterPlugin,
    "reserve": ReservePlugin,
    "preScore": PreScorePlugin,
    "score": ScorePlugin,
    "preBind": PreBindPlugin,
    "bind": BindPlugin,
    "postBind": PostBindPlugin,
    "permit": PermitPlugin,
    "preEnqueue": PreEnqueuePlugin,
    "queueSort": QueueSortPlugin,
}
GROUP_POINTS: Final[Mapping[str, type]] = {
    "placementGenerate": PlacementGeneratePlugin,
    "placementScore": PlacementScorePlugin,
    "placementFeasible": PlacementFeasiblePlugin,
    "podGroupPostFilter": PodGroupPostFilterPlugin,
}


class ProfileError(ValueError):
    """A profile that cannot be built: an unknown plugin, a plugin at the wrong point, or invalid arguments."""


class Profile(msgspec.Struct, frozen=True, kw_only=True):
    """The plugins of one scheduler name.

    Attributes:
        scheduler_name: the name that pods ask for in ``spec.schedulerName``.
        percentage_of_nodes_to_score: overrides the global value, unless it is None.
        behaviours: those of the version that the plugins were built for.
        plugins: every plugin by name, in the order of configuration.
        traits: the traits of every plugin, by its name.
        weights: score plugin -> weight.
        placement_weights: placement score plugin -> weight.
        normalizers: score plugin -> itself, for those that rescale their raw scores.
        filter_for: the name of the enabled filter for each rule. Where several share a rule, it is the last one.
        gang_plugins: the plugin that enforces the minimum of groups, for each form that has one.
        quota_plugin: the plugin that enforces the limits of quotas, if there is one.
        topology_plugin: the plugin that knows the network, if any. It replaces the generator for topology keys.
    """

    scheduler_name: str
    percentage_of_nodes_to_score: int | None
    behaviours: Behaviours
    plugins: Mapping[str, FrameworkPlugin]
    traits: Mapping[str, Traits]
    weights: Mapping[str, int]
    placement_weights: Mapping[str, int]
    normalizers: Mapping[str, ScoreNormalizer]
    queue_sort: QueueSortPlugin
    pre_enqueue: tuple[PreEnqueuePlugin, ...]
    pre_filter: tuple[PreFilterPlugin, ...]
    filter: tuple[FilterPlugin, ...]
    post_filter: tuple[PostFilterPlugin, ...]
    pre_score: tuple[PreScorePlugin, ...]
    score: tuple[ScorePlugin, ...]
    reserve: tuple[ReservePlugin, ...]
    permit: tuple[PermitPlugin, ...]
    pre_bind: tuple[PreBindPlugin, ...]
    bind: tuple[BindPlugin, ...]
    post_bind: tuple[PostBindPlugin, ...]
    placement_generate: tuple[PlacementGeneratePlugin, ...]
    placement_feasible: tuple[PlacementFeasiblePlugin, ...]
    placement_score: tuple[PlacementScorePlugin, ...]
    pod_group_post_filter: tuple[PodGroupPostFilterPlugin, ...]
    pre_place: tuple[PrePlacePlugin, ...]
    allocators: tuple[AllocatorPlugin, ...]
    background: tuple[BackgroundPlugin, ...]
    comparing: Mapping[str, ComparingPlugin]
    filter_for: Mapping[Checks, str]
    gang_plugins: Mapping[Form, GangPlugin]
    quota_plugin: QuotaPlugin | None = None
    topology_plugin: TopologyPlugin | None = None

    def checking(self, *rules: Checks) -> frozenset[str]:
        """Return the names of the plugins that enforce one of *rules*, at PreFilter or at Filter."""
        return frozenset(name for name, traits in self.traits.items() if traits.checks in rules)

    def report_readers(self) -> frozenset[str]:
        """Return the names of the plugins that read per-node objects, and so may reject a node based on stale data."""
        return frozenset(name for name, traits in self.traits.items() if traits.reads_node_reports)

    def skipped_in_what_ifs(self) -> frozenset[str]:
        """Return the names of the plugins that may reject a pod which a search for victims or reservations accepts."""
        return frozenset(name for name, traits in self.traits.items() if traits.skips_what_ifs)

    def signers(self) -> tuple[SignPlugin, ...] | None:
        """Return the plugins whose results are cached by a pod's signature, or None if one of them cannot sign."""
        plugins = {p.name: p for p in (*self.pre_filter, *self.filter, *self.pre_score, *self.score)}
        cached = [plugin for plugin in plugins.values() if not _reads_cluster(plugin)]
        signers = tuple(plugin for plugin in cached if implements(plugin, SignPlugin))
        return signers if len(signers) == len(cached) else None


def _reads_cluster(plugin: FrameworkPlugin) -> bool:
    return (implements(plugin, FilterPlugin) or implements(plugin, ScorePlugin)) and plugin.scope is Scope.CLUSTER


def build_profile(config: KubeSchedulerProfile, registry: PluginRegistry, handle: Handle) -> Profile:
    """Build the plugins of a defaulted profile, and order them at each extension point.

    Raises:
        ProfileError: the profile cannot be built. The text is upstream's.
    """
    sets = _plugin_sets(config)
    plugins = _instantiate(sets.values(), config.args_by_plugin(), registry, handle)
    traits = {name: traits_of(plugin) for name, plugin in plugins.items()}
    at = {point: _expand(point, sets, plugins, traits, handle) for point in (*POINTS, *GROUP_POINTS)}
    _check_counts(config.scheduler_name, at, handle.behaviours)
    quota_plugin = next((each for each in at["preEnqueue"] if traits[each.name].quotas), None)
    if quota_plugin is not None:
        at |= _post_filters(at, traits, quota_plugin)
    topology_plugin = _topology_plugin(plugins, traits)
    if topology_plugin is not None:
        other_generators = (p for p in at["placementGenerate"] if not traits[p.name].keeps_topology_key)
        at["placementGenerate"] = (topology_plugin, *other_generators)
    return Profile(
        scheduler_name=config.scheduler_name,
        percentage_of_nodes_to_score=config.percentage_of_nodes_to_score,
        behaviours=handle.behaviours,
        plugins=plugins,
        traits=traits,
        weights=_weights("score", sets, plugins, traits, at["score"]),
        placement_weights=_weights("placementScore", sets, plugins, traits, at["placementScore"]),
        normalizers={p.name: p for p in at["score"] if implements(p, ScoreNormalizer)},
        queue_sort=at["queueSort"][0],
        pre_enqueue=at["preEnqueue"],
        pre_filter=at["preFilter"],
        filter=at["filter"],
        post_filter=at["postFilter"],
        pre_score=at["preScore"],
        score=at["score"],
        reserve=at["reserve"],
        permit=at["permit"],
        pre_bind=at["preBind"],
        bind=at["bind"],
        post_bind=at["postBind"],
        placement_generate=at["placementGenerate"],
        placement_feasible=at["placementFeasible"],
        placement_score=at["placementScore"],
        pod_group_post_filter=at["podGroupPostFilter"],
        pre_place=_pre_place_plugins(plugins, quota_plugin),
        allocators=tuple(p for p in at["filter"] if implements(p, AllocatorPlugin)),
        background=tuple(p for p in plugins.values() if implements(p, BackgroundPlugin)),
        comparing={name: p for name, p in plugins.items() if implements(p, ComparingPlugin)},
        filter_for={traits[p.name].checks: p.name for p in at["filter"]},
        gang_plugins=_gang_plugins(plugins),
        quota_plugin=quota_plugin,
        topology_plugin=topology_plugin,
    )


def _plugin_sets(config: KubeSchedulerProfile) -> defaultdict[str, PluginSet]:
    """Return the configured plugins of each extension point. A point that *config* omits has an empty set."""
    return defaultdict(PluginSet, {MULTI_POINT: PluginSet(), **config.plugins})  # multiPoint plugins are built first


def _instantiate(
    sets: Iterable[PluginSet], args: Mapping[str, Any], registry: PluginRegistry, handle: Handle
) -> dict[str, FrameworkPlugin]:
    names = dict.fromkeys(name for each in sets for name in each.enabled_names())
    plugins: dict[str, FrameworkPlugin] = {}
    for name in names:
        if name not in registry:
            continue  # `_expand` reports it, with the extension point
        try:
            plugins[name] = registry[name](args.get(name), handle)
        except ValueError as fault:
            raise ProfileError(f'initializing plugin "{name}": {fault}') from fault
    return plugins


def _expand(
    point: str,
    sets: Mapping[str, PluginSet],
    plugins: Mapping[str, FrameworkPlugin],
    traits: Mapping[str, Traits],
    handle: Handle,
) -> tuple[Any, ...]:
    """Return the plugins that run at *point*, in order, with those of ``multiPoint`` merged in."""
    excluded = handle.behaviours.plugins_without_pre_filter if point == "preFilter" else ()
    extending = {name for name in plugins if _extends(plugins[name], traits[name], point) and name not in excluded}
    own = sets[point]
    explicit: dict[str, FrameworkPlugin] = {}
    for entry in own.enabled:
        plugin = _existing(entry, plugins, point)
        if point in traits[entry.name].idle_points:
            continue
        if entry.name not in extending:
            raise ProfileError(f'plugin "{entry.name}" does not extend {plugin_type(point)} plugin')
        _add_once(explicit, entry.name, plugin, point)
    explicit |= {name: plugin for name, plugin in plugins.items() if point in traits[name].implied_points}
    disabled = {entry.name for entry in own.disabled}
    if ALL in disabled:
        return tuple(explicit.values())
    expanded: dict[str, FrameworkPlugin] = {}
    for entry in sets[MULTI_POINT].enabled:
        plugin = _existing(entry, plugins, point)
        if entry.name in extending and entry.name not in disabled:
            _add_once(expanded, entry.name, plugin, point)
    overrides = [plugin for name, plugin in explicit.items() if name in expanded]
    inherited = [plugin for name, plugin in expanded.items() if name not in explicit]
    additions = [plugin for name, plugin in explicit.items() if name not in expanded]
    return (*overrides, *inherited, *additions)


def _extends(plugin: FrameworkPlugin, traits: Traits, point: str) -> bool:
    if traits.points is not None:
        return point in traits.points
    return implements(plugin, POINTS.get(point) or GROUP_POINTS[point])


def _existing(entry: PluginEntry, plugins: Mapping[str, FrameworkPlugin], point: str) -> FrameworkPlugin:
    if entry.name not in plugins:
        raise ProfileError(no_such_plugin(point, entry.name))
    return plugins[entry.name]


def _add_once(to: dict[str, FrameworkPlugin], name: str, plugin: FrameworkPlugin, point: str) -> None:
    if name in to:
        raise ProfileError(f'plugin "{name}" already registered as "{plugin_type(point)}"')
    to[name] = plugin


def _check_counts(scheduler_name: str, at: Mapping[str, tuple[FrameworkPlugin, ...]], behaviours: Behaviours) -> None:
    sorters = len(at["queueSort"])
    if sorters != 1:
        raise ProfileError(
            f'only one queue sort plugin required for profile with scheduler name "{scheduler_name}", but got {sorters}'
        )
    if not at["bind"]:
        raise ProfileError(f'at least one bind plugin is needed for profile with scheduler name "{scheduler_name}"')
    if len(at["placementGenerate"]) > 1 and not behaviours.placement_generators_combine:
        raise ProfileError(
            f'at most one placement generate plugin is allowed for profile with scheduler name "{scheduler_name}"; '
            f"disable all but one of {', '.join(plugin.name for plugin in at['placementGenerate'])}"
        )


def _post_filters(
    at: Mapping[str, tuple[FrameworkPlugin, ...]], traits: Mapping[str, Traits], quota_plugin: FrameworkPlugin
) -> dict[str, tuple[FrameworkPlugin, ...]]:
    """Return the plugins of both PostFilter points, with *quota_plugin* wherever it must reclaim."""
    for_pods = at["postFilter"]
    for_groups = at["podGroupPostFilter"]
    if any(traits[plugin.name].preempts and traits[plugin.name].is_users for plugin in for_pods):
        # A plugin with `protect` reclaims too, and the quota plugin would evict the pods that it has spared.
        for_pods = tuple(plugin for plugin in for_pods if plugin is not quota_plugin)
    if quota_plugin in for_pods and quota_plugin not in for_groups:
        for_groups += (quota_plugin,)  # profiles written for scheduler-plugins do not list this point
    return {"postFilter": for_pods, "podGroupPostFilter": for_groups}


def _topology_plugin(plugins: Mapping[str, FrameworkPlugin], traits: Mapping[str, Traits]) -> TopologyPlugin | None:
    """Return the plugin that knows the network, and so replaces the other placement generators for topology keys."""
    generators = (plugin for name, plugin in plugins.items() if traits[name].keeps_topology_key)
    return next((plugin for plugin in generators if implements(plugin, TopologyPlugin)), None)


def _pre_place_plugins(
    plugins: Mapping[str, FrameworkPlugin], quota_plugin: FrameworkPlugin | None
) -> tuple[PrePlacePlugin, ...]:
    # The quota plugin goes first, because quota is reserved only for a gang that this plugin has rejected.
    pre_place = (plugin for plugin in plugins.values() if implements(plugin, PrePlacePlugin))
    return tuple(sorted(pre_place, key=lambda plugin: plugin is not quota_plugin))


def _gang_plugins(plugins: Mapping[str, FrameworkPlugin]) -> dict[Form, GangPlugin]:
    gang_plugins = (plugin for plugin in plugins.values() if implements(plugin, GangPlugin))
    return {form: plugin for plugin in gang_plugins for form in plugin.traits.gang_forms}


def _weights(
    point: str,
    sets: Mapping[str, PluginSet],
    plugins: Mapping[str, FrameworkPlugin],
    traits: Mapping[str, Traits],
    scorers: tuple[FrameworkPlugin, ...],
) -> dict[str, int]:
    """Return the weight of each score plugin. As upstream, disabled plugins count towards the limit of the sum."""
    kind = "score" if point == "score" else "placement score"
    weights: dict[str, int] = {}
    total = 0
    for entry in (*sets[point].enabled, *sets[MULTI_POINT].enabled):
        if entry.name in weights or not _extends(plugins[entry.name], traits[entry.name], point):
            continue
        weights[entry.name] = entry.weight or traits[entry.name].default_weight
        headroom = MAX_TOTAL_SCORE - total
        # If the sum is negative, upstream's headroom overflows 64 bits and is negative, too.
        if weights[entry.name] * MAX_SCORE > (headroom if total >= 0 else headroom - 2**64):
            culprit = min(weights, key=weights.__getitem__) if total < 0 else entry.name
            raise ProfileError(
                f"{kind} plugins: total score of Score plugins could overflow; "
                f"{culprit} has the weight {weights[culprit]}"
            )
        total += weights[entry.name] * MAX_SCORE
    for plugin in scorers:
        if plugin.name not in weights:
            raise ProfileError(f'{kind} plugin "{plugin.name}" is not configured with weight')
    return weights
