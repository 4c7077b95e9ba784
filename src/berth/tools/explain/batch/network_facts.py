"""Explains a gang's required topology, such as "all members in one rack", and finds the domains closest to fitting."""

from collections.abc import Iterable
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

import numpy as np

from berth.api.pod import Pod
from berth.api.topology import READ_ANNOTATIONS
from berth.core.cluster.columns import ABSENT, Amounts
from berth.core.cluster.ignored_topology_requests import ignored_topology_warnings
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.segments import Segment, limits_of, segments_of
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.topology.constraints import Limit, TopologyError
from berth.core.cluster.topology.tree import Level, NetworkTree, narrowest_of, rows_of
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.profile import Profile
from berth.core.scheduling.exports_for_tools import shape_of
from berth.tools.explain.formatting import domain_noun
from berth.tools.explain.messages.last_attempt import ENABLE_TOPOLOGY

_MOST_NOTES: Final = 10  # a team that migrated from another scheduler has the same annotation on every job


class HardLimits(NamedTuple):
    """The topology levels, such as rack or zone, that a gang requires. None means no requirement.

    The whole gang must fit in one domain of the level *of_gang*. *segment* is the gang's first pending subgroup that
    has a requirement of its own, and must fit in one domain of *of_segment*.
    """

    tree: NetworkTree = NetworkTree()
    of_gang: Level | None = None
    of_segment: Level | None = None
    segment: Segment | None = None

    @property
    def narrowest(self) -> Level | None:
        return narrowest_of((self.of_gang, self.of_segment))


def rack_level(profiles: Iterable[Profile]) -> Level | None:
    """Return the topology level that reports call "rack": usually the narrowest whose domains contain several nodes.

    The level comes from the first profile that has one. Return None if no profile has.
    """
    trees = (each.topology_plugin.tree() for each in profiles if each.topology_plugin)
    return next((each.shared_levels[-1] for each in trees if each.shared_levels), None)


def hard_limits(dry_runs: DryRunScheduler, pod: Pod) -> HardLimits:
    """Return the required topology of the pod's gang. The result is empty if there is none, or if it is invalid."""
    profile = dry_runs.profiles.get(pod.spec.scheduler_name)
    group = dry_runs.cluster.group_of(pod)
    if profile and profile.topology_plugin and group:
        tree = profile.topology_plugin.tree()
        with suppress(TopologyError):  # `advice_on_limits` reports the error
            limits, segments = _requirements(dry_runs, group)
            keys = (tree.named(each.spec.topology_key) for each in dry_runs.cluster.groups.ancestry(group))
            of_gang = narrowest_of((tree.narrowest(limits), *keys))
            first = next(iter(segments), None)
            return HardLimits(tree, of_gang, tree.narrowest(first.limits) if first else None, first)
    return HardLimits()


def network_notes(dry_runs: DryRunScheduler, pods: Iterable[Pod]) -> list[str]:
    """Return warnings about an incomplete network topology, and about topology requests of *pods* that are ignored."""
    trees = [each.topology_plugin.tree() for each in dry_runs.profiles.values() if each.topology_plugin]
    unread: dict[str, str] = {}
    for pod in {each.metadata.controller_uid or each.uid: each for each in pods}.values():
        if _is_for_kube_scheduler(dry_runs, pod):
            for key in sorted(pod.metadata.annotations.keys() & READ_ANNOTATIONS):
                note = f"The annotation {key} has no effect with kube-scheduler"
                unread.setdefault(note, f"{pod.key}: {note}.")
        elif trees or dry_runs.cluster.group_of(pod):
            keys = () if dry_runs.cluster.group_of(pod) else pod.metadata.annotations.keys() & READ_ANNOTATIONS
            alone = (f"The annotation {key} has no effect, because the pod is in no group" for key in sorted(keys))
            for note in (*ignored_topology_warnings(dry_runs.cluster, pod), *alone):
                unread.setdefault(note, f"{pod.key}: {note}.")
    of_trees = dict.fromkeys(f"{note}." for tree in trees for note in tree.notes)  # profiles often share their levels
    return [*of_trees, *islice(unread.values(), _MOST_NOTES)]


def slots_for(dry_runs: DryRunScheduler, pod: Pod) -> Amounts:
    """Return, for each node, an upper bound on how many more copies of *pod* fit there.

    The bound considers resources, taints, node affinity and host ports. The array is indexed like the node table.
    """
    table = dry_runs.cluster.table
    with dry_runs.asking():
        profile = dry_runs.profiles[pod.spec.scheduler_name]
        shape = shape_of(profile, table, [dry_runs.info(pod).on("")], table.live_rows())
    slots: Amounts = np.minimum(shape.slots, table.allowed_pods)
    return slots


def topology_scores(dry_runs: DryRunScheduler, pod: Pod) -> Amounts | None:
    """Score each node by how close its topology domains, such as its rack, come to fitting the pod's gang.

    The result is indexed like the node table. Higher is closer, and -1 marks nodes that the gang may not use. Return
    None if the gang has no required topology.
    """
    limits = hard_limits(dry_runs, pod)
    group = dry_runs.cluster.group_of(pod)
    if limits.narrowest is None or group is None:
        return None
    slots = slots_for(dry_runs, pod)
    scores = np.zeros_like(slots)
    is_allowed = limits.narrowest.codes != ABSENT
    segment = limits.segment or Segment("", None)
    if level := limits.of_gang:
        scores += _by_domain(level, slots) * segment.needed
    if level := limits.of_segment:
        scores += _by_domain(level, slots) % segment.needed
    for level, placed in ((limits.of_gang, group.scheduled_members()), (limits.of_segment, segment.scheduled)):
        if level and len(used := rows_of(dry_runs.cluster.table, placed)):
            is_allowed &= np.isin(level.codes, level.codes[used])
    return np.where(is_allowed, scores, -1)


def advice_on_limits(dry_runs: DryRunScheduler, pod: Pod, group: Group) -> str:
    """Return advice if the gang's required topology, such as "one rack", is invalid or cannot be enforced, or else "".

    For example, the gang may name an unknown level, or the plugin NetworkTopology may be disabled.
    """
    plugin = dry_runs.profiles[pod.spec.scheduler_name].topology_plugin
    try:
        limits, segments = ([], []) if _is_for_kube_scheduler(dry_runs, pod) else _requirements(dry_runs, group)
    except TopologyError:
        return "correct that field or annotation"
    if not (limits := [*limits, *(limit for each in segments for limit in each.limits)]):
        return ""
    if plugin is None:
        return ENABLE_TOPOLOGY
    if (tree := plugin.tree()).fault:
        has_objects = "no HyperNode exists" not in tree.fault
        return "have the HyperNodes corrected" if has_objects else "have the levels set (in the chart: topology.levels)"
    try:
        tree.narrowest(limits)
    except TopologyError:
        return "name one of these levels"
    return ""


def advice_on_resources(dry_runs: DryRunScheduler, pod: Pod) -> str:
    """Return advice for a gang that fits in no domain of its required topology, or "" if it requires none."""
    level = hard_limits(dry_runs, pod).narrowest
    return f"make room in that {domain_noun(level.name)}, add nodes to it, or widen the limit" if level else ""


def _requirements(dry_runs: DryRunScheduler, group: Group) -> tuple[list[Limit], list[Segment]]:
    """Return the topology requirements of a group and its ancestors, and the pending subgroups that have their own.

    Raises:
        TopologyError: a requirement is invalid.
    """
    waiting = list(map(dry_runs.info, group.waiting()))
    members = *waiting, *group.scheduled_members()
    limits = [limit for each in dry_runs.cluster.groups.ancestry(group) for limit in limits_of(each, members)]
    return limits, [each for each in segments_of(group, waiting) if each.limits]


def _is_for_kube_scheduler(dry_runs: DryRunScheduler, pod: Pod) -> bool:
    return dry_runs.cluster.attached(ProfileOwners).is_for_kube_scheduler(pod)


def _by_domain(level: Level, slots: Amounts) -> Amounts:
    return np.bincount(level.codes, slots).astype(np.int64)[level.codes]
