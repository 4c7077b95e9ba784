"""Validates a pod group's required topology, and decides whether to pack the group into few topology domains.

Members with a preferred anti-affinity or a ``ScheduleAnyway`` constraint prefer to spread. They are packed only if the
gang asks for that, or if they only spread by hostname.
"""

from collections.abc import Callable, Sequence
from itertools import chain
from typing import Final

import numpy as np

from berth.core.cluster.columns import Rows
from berth.core.cluster.jobs.expected_growth import may_grow
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.jobs.segments import Segment, limits_of, segments_of
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.topology.ranks import HOSTNAME, has_devices, spread_keys
from berth.core.cluster.topology.tree import Level, NetworkTree
from berth.core.framework.group_interface import Domains
from berth.core.framework.profile import Profile
from berth.core.search.gangs.cycle_types import Leaf
from berth.core.search.gangs.fit_upper_bounds import FitUpperBounds
from berth.core.search.gangs.group_search import GroupSearch
from berth.core.search.gangs.topology_packing import TopologyPacking

_NO_TREE: Final = NetworkTree(fault="the profile lacks the plugin NetworkTopology (in the chart: topology.enabled)")


def tree_of(profile: Profile) -> NetworkTree:
    return _NO_TREE if profile.topology_plugin is None else profile.topology_plugin.tree()


def checked_segments(search: GroupSearch, leaf: Leaf) -> list[Segment]:
    """Return a group's segments (subgroups). Raises `TopologyError` if a required topology cannot be enforced."""
    profile = search.finder.profile
    if profile.scheduler_name in search.cluster.attached(ProfileOwners).of_kube_scheduler:
        return []
    group = leaf.group
    segments = [] if group.form is Form.COMPOSITE else segments_of(group, leaf.members)
    of_segments = {limit: None for each in segments for limit in each.limits}
    if limits := [*limits_of(group, chain(leaf.members, group.scheduled_members())), *of_segments]:
        tree_of(profile).narrowest(limits)
    return segments


def packing_for(
    search: GroupSearch,
    leaf: Leaf,
    segments: Sequence[Segment],
    bounds: Callable[[], FitUpperBounds],
    around: Rows | None,
) -> TopologyPacking | None:
    """Return the `TopologyPacking` that proposes nodes in few racks, or None if the group is placed by score alone.

    *segments* are the subgroups of the group *leaf*. *bounds* returns how many members fit on each node. *around* has
    the nodes proposed for the parent group, if any, to which the group should stay close.
    """
    if levels := levels_for(search, leaf, has_segments=bool(segments)):
        grows = may_grow(search.cluster.objects, leaf.group, leaf.members)
        return TopologyPacking(search, levels, leaf, bounds, around, may_grow=grows)
    return None


def levels_for(search: GroupSearch, leaf: Leaf, *, has_segments: bool) -> Sequence[Level]:
    """Return the topology levels on which a group should span few domains, or none if it is not to be packed.

    A group is packed if it has segments, asks for a topology, or requests devices without preferring to spread. A job
    of a single pod is packed only if it may grow.
    """
    group = leaf.group
    if search.finder.profile.topology_plugin is None or not leaf.members:
        return ()
    is_alone = len(leaf.members) == 1 and not (group.scheduled or group.spec.parent)
    if is_alone and not may_grow(search.cluster.objects, group, leaf.members):
        return ()
    samples = [members[0] for members in search.specs(leaf)]
    asks_for_topology = has_segments or group.spec.topology.wants_closeness or group.spec.topology_key
    packs_devices = any(map(has_devices, samples)) and not any(spread_keys(each) - {HOSTNAME} for each in samples)
    is_packed = asks_for_topology or packs_devices or limits_of(group, leaf.members)
    return tree_of(search.finder.profile).shared_levels if is_packed else ()


def domains_of(search: GroupSearch, root: Group, leaves: Sequence[Leaf], needed: int) -> Domains | None:
    """Return the topology domains, such as racks, among which preemption must choose one for the whole group.

    Return None if the group *root* need not run within a single domain.
    """
    profile = search.finder.profile
    members = [pod for leaf in leaves for pod in (*leaf.members, *leaf.group.scheduled_members())]
    if profile.topology_plugin and (level := profile.topology_plugin.required_level(root, members)):
        return Domains(level.name, level.codes, needed)
    key = root.spec.topology_key
    if key and any(profile.traits[each.name].keeps_topology_key for each in profile.placement_generate):
        return Domains(key, search.cluster.table.label(key).codes.astype(np.intp), needed)
    return None


def segment_domains_of(profile: Profile, leaves: Sequence[Leaf]) -> Domains | None:
    """Return the topology domains, such as racks, among which preemption must choose one for a gang's subgroup.

    The subgroup is the first in the PodGroups *leaves* that must run within one domain and has no scheduled member yet.
    Return None if there is no such subgroup, or the profile has no topology plugin.
    """
    if not profile.topology_plugin:
        return None
    for leaf in leaves:
        for each in segments_of(leaf.group, leaf.members):
            if not each.scheduled and (level := tree_of(profile).narrowest(each.limits)):
                return Domains(level.name, level.codes, each.needed)
    return None
