"""Decides how the network concerns a group: whether its limits can be honoured, and whether it is placed close.

Members with a preferred anti-affinity or a ``ScheduleAnyway`` constraint prefer to spread. They are placed close only
if the gang asks for that.
"""

from collections.abc import Callable, Sequence
from itertools import chain
from typing import Final

import numpy as np

from berth.core.cluster.columns import Rows
from berth.core.cluster.groups import Form, Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.topology.ranks import has_devices
from berth.core.cluster.topology.segments import Segment, limits_of, segments_of
from berth.core.cluster.topology.tree import NetworkTree
from berth.core.framework.group_interface import Domains
from berth.core.framework.profile import Profile
from berth.core.scheduling.groups.bounds import Bounds
from berth.core.scheduling.groups.closeness import Closeness
from berth.core.scheduling.groups.decision import Leaf
from berth.core.scheduling.groups.group_search import GroupSearch

_NO_TREE: Final = NetworkTree(fault="the profile lacks the plugin NetworkTopology (in the chart: topology.enabled)")


def tree_of(profile: Profile) -> NetworkTree:
    return _NO_TREE if profile.topology_plugin is None else profile.topology_plugin.tree()


def checked_segments(profile: Profile, leaf: Leaf) -> list[Segment]:
    """Return the segments of a group. Raises `TopologyError` unless all its hard limits can be honoured."""
    group = leaf.group
    segments = [] if group.form is Form.COMPOSITE else segments_of(group, leaf.members)
    of_segments = {each.rule.limit: None for each in segments if each.rule and each.rule.limit}
    if limits := [*limits_of(group, chain(leaf.members, group.scheduled_members())), *of_segments]:
        tree_of(profile).narrowest(limits)
    return segments


def closeness_for(
    search: GroupSearch, leaf: Leaf, segments: Sequence[Segment], bounds: Callable[[], Bounds], around: Rows | None
) -> Closeness | None:
    """Return the proposals for a group that has a limit or devices. A job of one pod goes by its scores instead."""
    group = leaf.group
    if search.finder.profile.topology_plugin is None or not leaf.members:
        return None
    if len(leaf.members) == 1 and not (group.scheduled or group.spec.parent):
        return None
    samples = [members[0] for members in search.specs(leaf)]
    asks = group.spec.topology.wants_closeness or group.spec.topology_key or segments or limits_of(group, leaf.members)
    if not (asks or (any(map(has_devices, samples)) and not any(map(_wants_distance, samples)))):
        return None
    levels = tree_of(search.finder.profile).shared_levels
    return Closeness(search, levels, leaf, bounds, around) if levels else None


def domains_of(search: GroupSearch, root: Group, leaves: Sequence[Leaf], needed: int) -> Domains | None:
    """Return the hard limit of a whole tree of groups, for the search of victims."""
    profile = search.finder.profile
    members = [pod for leaf in leaves for pod in (*leaf.members, *leaf.group.scheduled_members())]
    if profile.topology_plugin and (level := profile.topology_plugin.required_level(root, members)):
        return Domains(level.name, level.codes, needed)
    key = root.spec.topology_key
    if key and any(profile.traits[each.name].keeps_topology_key for each in profile.placement_generate):
        return Domains(key, search.cluster.table.label(key).codes.astype(np.intp), needed)
    return None


def segment_domains_of(profile: Profile, leaves: Sequence[Leaf]) -> Domains | None:
    """Return the hard limit of the first segment that has one, and that has not started."""
    for leaf in leaves if profile.topology_plugin else ():
        for each in segments_of(leaf.group, leaf.members):
            limit = each.rule.limit if each.rule and not each.scheduled else None
            if limit and (level := tree_of(profile).narrowest([limit])):
                return Domains(level.name, level.codes, each.needed)
    return None


def _wants_distance(member: PodInfo) -> bool:
    """Say whether a member prefers to be spread. Its group is then placed close only if it asks for that."""
    is_soft = (each.when_unsatisfiable == "ScheduleAnyway" for each in member.pod.spec.topology_spread_constraints)
    return bool(member.affinity_terms.preferred_anti) or any(is_soft)
