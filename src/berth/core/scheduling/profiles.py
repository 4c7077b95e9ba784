"""Builds the scheduling profiles, replaces them on a reload, and subscribes their plugins to object changes."""

from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, Protocol, runtime_checkable

from msgspec.structs import replace

from berth.core.cluster.cache import Cluster
from berth.core.cluster.change_feed import Change, Feed
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.config.field_errors import ConfigError, Fault, other, refuse
from berth.core.config.plugin_args import MODEL_FILTER, NEED_REFUSAL_FILTER, REFUSAL_FILTER, CapacitySchedulingArgs
from berth.core.config.types import KubeSchedulerConfiguration, KubeSchedulerProfile, PluginEntry
from berth.core.framework.handle import Handle
from berth.core.framework.interface import FrameworkPlugin, Lookups
from berth.core.framework.profile import PluginFactory, PluginRegistry, Profile, ProfileError, build_profile
from berth.core.framework.protocol_check import implements
from berth.core.messages.metrics_observer import Observer
from berth.core.search.nodes.find_nodes import NodeFinder


class Proposal(NamedTuple):
    """A reloaded configuration whose profiles are built, but not active yet."""

    config: KubeSchedulerConfiguration
    registry: PluginRegistry
    finders: dict[str, NodeFinder]


class Profiles:
    """The active scheduling profiles, and the old and new ones that coexist with them during a reload.

    Attributes:
        config: the active configuration.
        by_name: the active profiles by scheduler name.
        finders: by scheduler name, the `NodeFinder` that filters and scores nodes and caches the results.
        retiring: replaced profiles that may still be binding pods.
        proposal: the next configuration, if one is prepared.
    """

    def __init__(
        self,
        config: KubeSchedulerConfiguration,
        handle: Handle,
        registry: PluginRegistry,
        seed: int,
        observer: Observer,
    ) -> None:
        self._handle = handle
        self._registry = registry
        self._seed = seed
        self._observer = observer
        self._subscriptions = Subscriptions(handle.cluster)
        self.config = config
        self.by_name = build_profiles(config, handle, registry)
        self.finders = {name: self._new_finder(profile, config) for name, profile in self.by_name.items()}
        self.retiring: list[Profile] = []
        self.proposal: Proposal | None = None
        self._subscriptions.update(self.plugins_in_use())

    def propose(self, config: KubeSchedulerConfiguration, registry: PluginRegistry) -> Generator[None]:
        """Build the profiles of a reloaded *config*, and store them in `proposal` until `accept` activates them.

        The generator yields often, so that scheduling can continue between its steps. Within a profile, a plugin with
        unchanged code and arguments is reused. An unchanged profile keeps its cached filter and score results, unless
        the global `percentageOfNodesToScore` has changed.

        Raises:
            ConfigError: a profile cannot be built.
        """
        finders = {}
        may_reuse = config.percentage_of_nodes_to_score == self.config.percentage_of_nodes_to_score
        for index, spec in enumerate(config.profiles):
            name = spec.scheduler_name
            factories = {**registry, **self._reusable_plugins(spec, registry)}
            profile = _build(config, index, self._handle, factories)
            yield
            is_same = may_reuse and profile == self.by_name.get(name)
            finders[name] = self.finders[name] if is_same else self._new_finder(profile, config)
        self.proposal = Proposal(config, registry, finders)
        yield from self._subscriptions.add_in_steps(self.plugins_in_use())

    def withdraw(self) -> None:
        self.proposal = None
        self._subscriptions.keep_only(self.plugins_in_use())

    def accept(self) -> None:
        """Activate the configuration that `propose` has prepared."""
        if self.proposal is None:
            raise RuntimeError("no configuration is proposed")
        self.config, self._registry, self.finders = self.proposal
        old = self.by_name
        self.by_name = {name: finder.profile for name, finder in self.finders.items()}
        self.retiring += [profile for name, profile in old.items() if profile is not self.by_name.get(name)]
        self.proposal = None

    def retire(self, binding: Iterable[Profile]) -> None:
        """Drop the profiles that a reload has replaced, except those in *binding*, which binding cycles still use."""
        needed = set(map(id, binding))
        self.retiring = [profile for profile in self.retiring if id(profile) in needed]
        self._subscriptions.keep_only(self.plugins_in_use())

    def in_use(self) -> list[Profile]:
        """Return the profiles that need watch events: active, replaced but still binding, or prepared by a reload."""
        proposed = [finder.profile for finder in self.proposal.finders.values()] if self.proposal else []
        return [*self.by_name.values(), *self.retiring, *proposed]

    def plugins_in_use(self) -> list[FrameworkPlugin]:
        return list({id(plugin): plugin for profile in self.in_use() for plugin in profile.plugins.values()}.values())

    def kinds(self) -> tuple[Kind[Any], ...]:
        plugins = self.plugins_in_use()
        return tuple(dict.fromkeys(kind for each in plugins if implements(each, Lookups) for kind in each.kinds()))

    def _reusable_plugins(self, new: KubeSchedulerProfile, registry: PluginRegistry) -> PluginRegistry:
        old = next((each for each in self.config.profiles if each.scheduler_name == new.scheduler_name), None)
        if old is None:
            return {}
        old_args = old.args_by_plugin()
        new_args = new.args_by_plugin()
        return {
            name: _factory_of(plugin)
            for name, plugin in self.by_name[old.scheduler_name].plugins.items()
            if self._registry[name] == registry.get(name) and old_args.get(name) == new_args.get(name)
        }

    def _new_finder(self, profile: Profile, config: KubeSchedulerConfiguration) -> NodeFinder:
        points = {
            "PreFilter": profile.pre_filter,
            "Filter": profile.filter,
            "PreScore": profile.pre_score,
            "Score": profile.score,
        }
        names = {point: [plugin.name for plugin in plugins] for point, plugins in points.items()}
        self._observer.plugins_known(profile.scheduler_name, names)
        return NodeFinder(
            profile,
            self._handle.cluster,
            percentage_of_nodes_to_score=config.percentage_of_nodes_to_score,
            seed=self._seed,
            observer=self._observer,
            keeps_nominations=not self._handle.behaviours.nomination_ends_without_post_filter,
        )


def _factory_of(plugin: FrameworkPlugin) -> PluginFactory:
    return lambda _args, _handle: plugin


def build_profiles(
    config: KubeSchedulerConfiguration, handle: Handle, registry: PluginRegistry
) -> Mapping[str, Profile]:
    """Build the profiles of *config*, and return them by scheduler name.

    Raises:
        ConfigError: some profiles cannot be built. The error lists each of them.
    """
    profiles = {}
    faults = list[Fault]()
    for index, spec in enumerate(config.profiles):
        try:
            profiles[spec.scheduler_name] = _build(config, index, handle, registry)
        except ConfigError as error:
            faults += error.faults
    refuse(faults)
    return profiles


def _build(config: KubeSchedulerConfiguration, index: int, handle: Handle, registry: PluginRegistry) -> Profile:
    spec = _with_kubelet_rejection_filter(_with_quotas(config, config.profiles[index]))
    try:
        return build_profile(spec, registry, handle)
    except ProfileError as fault:
        text = f"creating profile for scheduler name {spec.scheduler_name}: {fault}"
        raise ConfigError([other(f"profiles[{index}]", text)]) from fault


def _with_quotas(config: KubeSchedulerConfiguration, spec: KubeSchedulerProfile) -> KubeSchedulerProfile:
    """Add the quota plugins to a profile if any profile enables CapacityScheduling.

    Otherwise a tenant could evade its limit by choosing another `schedulerName`.
    """
    enabled = (
        plugin for each in config.profiles for plugin in each.plugin_config if plugin.name in each.enabled_names()
    )
    quotas = next((each for each in enabled if isinstance(each.args, CapacitySchedulingArgs)), None)
    if quotas is None:
        return spec
    if quotas.name not in spec.enabled_names():
        spec = replace(_with_pre_filter(spec, quotas.name), plugin_config=(*spec.plugin_config, quotas))
    if quotas.args.model_label and MODEL_FILTER not in spec.enabled_names():
        spec = _with_pre_filter(spec, MODEL_FILTER)
    return spec


def _with_kubelet_rejection_filter(spec: KubeSchedulerProfile) -> KubeSchedulerProfile:
    """Add the plugin that avoids nodes whose kubelet rejects pods, if the profile uses quotas or device packing.

    Any other profile could be one of kube-scheduler's, and must make the same decisions as kube-scheduler.
    """
    names = spec.enabled_names()
    is_needed = any(name in names for name in NEED_REFUSAL_FILTER)
    return _with_pre_filter(spec, REFUSAL_FILTER) if is_needed and REFUSAL_FILTER not in names else spec


def _with_pre_filter(spec: KubeSchedulerProfile, name: str) -> KubeSchedulerProfile:
    own = spec.plugins["preFilter"]
    return replace(
        spec, plugins={**spec.plugins, "preFilter": replace(own, enabled=(*own.enabled, PluginEntry(name=name)))}
    )


@runtime_checkable
class FollowingPlugin(Protocol):
    """A plugin that maintains an index of API objects from their change events.

    The framework subscribes and unsubscribes the plugin, so its constructor must not subscribe to anything.
    """

    def follows(self) -> Sequence[Follow]:
        """Return the kinds or change feeds to subscribe to, each with its handler. Called once, before any cycle."""


@runtime_checkable
class WarmingPlugin(Protocol):
    """A plugin that builds its index of API objects lazily, but can also build it before the first cycle."""

    def warm_up(self) -> Iterator[None]:
        """Index the existing objects, so that the first cycle is not long. Yield after each short step."""


class Subscriptions:
    """Tracks the plugins' subscriptions to object changes, so that a removed plugin can be unsubscribed."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._by_plugin: dict[FollowingPlugin, list[tuple[Feed, Change]]] = {}

    def update(self, plugins: Iterable[object]) -> None:
        """Subscribe each of *plugins* to object changes unless it is subscribed, and unsubscribe all other plugins."""
        plugins = list(plugins)
        for _ in self.add_in_steps(plugins):
            pass
        self.keep_only(plugins)

    def add_in_steps(self, plugins: Iterable[object]) -> Iterator[None]:
        """Subscribe each new plugin to object changes, and feed it the existing objects. Yields after each object."""
        for plugin in plugins:
            if not implements(plugin, FollowingPlugin) or plugin in self._by_plugin:
                continue
            subscribed = self._by_plugin[plugin] = []
            for source, changed in plugin.follows():
                feed = source if isinstance(source, Feed) else self._cluster.objects.feed(source)
                yield from feed.follow_in_steps(changed)
                subscribed.append((feed, changed))
            if implements(plugin, WarmingPlugin):
                yield from plugin.warm_up()

    def keep_only(self, plugins: Iterable[object]) -> None:
        wanted = set(map(id, plugins))
        for plugin in [each for each in self._by_plugin if id(each) not in wanted]:
            for feed, changed in self._by_plugin.pop(plugin):
                feed.unfollow(changed)
