"""`Traits`: the facts that a plugin declares about itself, so that the core need not know it by name.

A plugin with traits has the class or instance attribute ``traits``. A profile collects them when it is built.
"""

import enum
from typing import Final, Protocol, runtime_checkable

import msgspec

from berth.core.cluster.jobs.group_specs import Form
from berth.core.config.plugin_args import CapacitySchedulingArgs
from berth.core.framework.interface import FrameworkPlugin
from berth.core.framework.protocol_check import implements


class Checks(enum.Enum):
    """The kind of constraint that a filter enforces. The core uses it, for example, to bound how many members fit."""

    OTHER = enum.auto()  # the core assumes nothing
    NODE = enum.auto()  # the node's name, labels or cordon
    MODEL = enum.auto()  # the GPU model that this cycle tries
    TAINTS = enum.auto()
    RESOURCES = enum.auto()
    HOST_PORTS = enum.auto()
    DEVICES = enum.auto()  # a search on each node, which can take seconds
    POD_AFFINITY = enum.auto()
    SPREAD = enum.auto()
    REFUSALS = enum.auto()  # the node is excluded for the pod's job, because its kubelet has rejected pods


SPEC_CHECKS: Final = (Checks.NODE, Checks.MODEL, Checks.TAINTS, Checks.RESOURCES, Checks.HOST_PORTS, Checks.REFUSALS)
"""The rules that give the same result for a job's pods with equal specs. More pods never lift their rejections."""

RESOURCE_CHECKS: Final = (*SPEC_CHECKS, Checks.DEVICES)
"""The checks that depend on a node's own properties and free resources, and not on pods on other nodes."""


class Traits(msgspec.Struct, frozen=True, kw_only=True):
    """The facts about one plugin that its methods do not show.

    Attributes:
        is_users: the plugin is written against `berth.v1`. Its code may have side effects.
        is_bundled: the plugin is written against `berth.v1`, but ships with Berth.
        points: the only extension points where the plugin runs. If None, it runs wherever it has the methods.
        idle_points: the points where a configuration may enable the plugin, although only upstream's has work there.
        implied_points: the points where the plugin runs as soon as a profile has it, whatever their lists say.
        checks: the rule that its Filter enforces.
        needs_raw_json: the plugin reads fields that Berth's types leave out.
        reads_node_reports: it watches an object for each node, which may lag behind the pods there.
        skips_what_ifs: it accepts every node while `Cluster.is_what_if` is set.
        caches_scores: the plugin keeps its own cache of scores, so the core must not keep one.
        scores_preferences: its score stands for preferences that are written in pods.
        after_preferences: it scores only the nodes that the `scores_preferences` plugins together rank highest.
        default_weight: its score weight, unless the configuration sets one.
        preempts: its PostFilter only looks for victims, as that of DefaultPreemption does.
        for_resizes: the plugin also runs for the deferred resize of a bound pod. All others are left out then.
        admits_resizes: a profile with this plugin at Filter and Bind queues deferred resizes.
        gang_forms: the forms of pod groups whose minimum the plugin enforces. It is then a `GangPlugin`.
        group_backoff_s: the least backoff of such a group after a failed attempt.
        patience_s: the time for which rejected members of such a group keep their nodes. 0 means the core's default.
        keeps_topology_key: each placement that the plugin generates lies in one domain of the group's topology key.
        can_estimate: its placement score ignores which node each pod gets, and more pods never lower it. The plugin
            is then also asked before the placements are tried, with pods that have no node.
        quotas: the plugin turns quotas on for the cluster, with these settings, and enforces their limits.
    """

    is_users: bool = False
    is_bundled: bool = False
    points: tuple[str, ...] | None = None
    idle_points: tuple[str, ...] = ()
    implied_points: tuple[str, ...] = ()
    checks: Checks = Checks.OTHER
    needs_raw_json: bool = False
    reads_node_reports: bool = False
    skips_what_ifs: bool = False
    caches_scores: bool = False
    scores_preferences: bool = False
    after_preferences: bool = False
    default_weight: int = 1
    preempts: bool = False
    for_resizes: bool = False
    admits_resizes: bool = False
    gang_forms: tuple[Form, ...] = ()
    group_backoff_s: int = 0
    patience_s: int = 0
    keeps_topology_key: bool = False
    can_estimate: bool = False
    quotas: CapacitySchedulingArgs | None = None

    @property
    def only_delays(self) -> bool:
        """True if the plugin is known to do nothing but reject nodes for some minutes, as DaemonSetRoom does."""
        return self.is_bundled and self.skips_what_ifs


@runtime_checkable
class PluginWithTraits(FrameworkPlugin, Protocol):
    """A plugin whose traits differ from the defaults."""

    traits: Traits


def traits_of(plugin: FrameworkPlugin) -> Traits:
    """Return the traits that *plugin* declares, or the defaults. This is slow; a cycle reads `Profile.traits`."""
    return plugin.traits if implements(plugin, PluginWithTraits) else Traits()
