"""Groups potential victims into *units*, which are evicted or reprieved as a whole, and runs the dry run on units.

All pods under the topmost group with the disruption mode ``all`` form one unit, across nodes. If the policy has
`VictimRules`, so does a gang without spare members: 4 pods with a minimum of 4 are one unit. Any other pod is its own
unit.

A member has the priority of its root group. It keeps its own in a third-party PodGroup, and in the disruption mode
``Pod`` of Kubernetes 1.36.

Source: k8s pkg/scheduler/framework/preemption/types.go and util.go.
"""

from collections.abc import Callable, Collection, Sequence
from functools import cache, partial
from itertools import compress
from typing import Final, NamedTuple

import msgspec
import numpy as np

from berth.api.meta import PodUid
from berth.core.cluster.cache import Cluster
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.columns import Amounts, Indices, Mask, Rows, distinct
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_kinds import POD_GROUP_V1ALPHA2
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.pods import NOT_STARTED, PodInfo
from berth.core.cluster.reservations.victim_policy import PlacedPods, Preemptor, VictimRanks, VictimRules
from berth.core.framework.interface import NodeStatuses, WhatIfFilters
from berth.core.framework.preemption.dry_run import Budgets, DryRun, remove_all, select_victims
from berth.core.framework.preemption.pods_by_priority import RankedPods, Ranking

_NONE: Final = -1


class Membership(NamedTuple):
    """The facts about a pod's group that matter when the pod is evicted.

    Attributes:
        level: 0 for a single pod, 1 for a member, 2 if the unit is a composite group.
        whole: the group that is evicted together with the pod.
        gang: the group that breaks if it loses more than ``spare`` members.
    """

    priority: int
    level: int = 0
    whole: Group | None = None
    gang: Group | None = None
    spare: int = 0


def membership(groups: Groups, pod: PodInfo) -> Membership:
    return _membership(groups, groups.of(pod.pod), pod.priority)


def _membership(groups: Groups, group: Group | None, own_priority: int) -> Membership:
    if group is None or group.object is None:
        return Membership(own_priority)
    ancestry = [group] if groups.root(group) is group else [each for each in groups.ancestry(group) if each.object]
    priority = ancestry[-1].spec.priority or 0
    if whole := next((each for each in reversed(ancestry) if each.spec.disrupts_all), None):
        return Membership(priority, 2 if whole.form is Form.COMPOSITE else 1, whole, whole)
    if group.form.is_custom or group.kind is POD_GROUP_V1ALPHA2:
        priority = own_priority  # in these APIs, members may differ from their group
    if group.spec.is_gang and not group.missing:
        return Membership(priority, 1, None, group, group.scheduled + len(group.succeeded) - group.spec.min_count)
    return Membership(priority, 1)


def falling_with(groups: Groups, gang: Group) -> Group:
    """Return the highest group that falls below its minimum when *gang* does."""
    for parent in groups.ancestry(gang)[1:]:
        if not parent.spec.is_gang or len(parent.children) > parent.spec.min_count:
            break
        gang = parent
    return gang


def _as_whole(groups: Groups, member: Membership, pod: PodInfo) -> Membership:
    """Return *member* with `whole` set if evicting *pod* would leave its gang below the minimum.

    A pod that is already terminating causes no further evictions.
    """
    if member.whole or member.gang is None or member.spare > 0 or pod.pod.metadata.deletion_timestamp:
        return member
    return member._replace(whole=falling_with(groups, member.gang))


def members_of(groups: Groups, whole: Group) -> list[PodInfo]:
    members = (placed.info for leaf in groups.leaves(whole) for placed in leaf.placed.values())
    return sorted(members, key=lambda pod: pod.key)


def group_priorities(cluster: Cluster) -> Callable[[PodInfo], int] | None:
    """Return a function for the priority that a pod has as a victim, or None if each pod has its own."""
    groups = cluster.groups
    if not (groups.kinds and any(not group.form.is_custom for group in groups.placed)):
        return None  # the members of custom groups keep their own
    of_group = cache(partial(_membership, groups))

    def priority_of(pod: PodInfo) -> int:
        group = groups.of(pod.pod)
        return pod.priority if group is None else of_group(group, pod.priority).priority

    return priority_of


def evictable(cluster: ClusterView, preemptor: Preemptor, pods: Sequence[PodInfo]) -> tuple[PodInfo, ...]:
    """Return those of a few *pods* that the cluster's policy lets *preemptor* evict."""
    policy = cluster.preemptions.policy
    placed = PlacedPods.of(pods, policy.facts)
    if cluster.groups.is_on:
        placed.priorities[:] = [membership(cluster.groups, pod).priority for pod in pods]
    return tuple(compress(pods, policy.rank_victims(preemptor, placed).may_evict.tolist()))


def whole_units(cluster: Cluster, victims: Sequence[PodInfo]) -> tuple[PodInfo, ...]:
    """Return the victims, and the other members of their groups with the disruption mode ``all``."""
    groups = cluster.groups
    if not groups.is_on:
        return tuple(victims)
    found: dict[PodUid, PodInfo] = {}
    for victim in victims:
        if victim.uid not in found:
            whole = membership(groups, victim).whole
            found.update((pod.uid, pod) for pod in (members_of(groups, whole) if whole else (victim,)))
    return tuple(found.values())


class VictimUnits(msgspec.Struct, frozen=True, eq=False):
    """The pods of all nodes that a preemptor may evict. The arrays have the shape (pods,).

    Attributes:
        ranked: the pods, with the ranks and start times of their units. On a node, a unit's pods are adjacent.
        memberships: the `Membership` of each family of similar pods.
        importance: smaller for units that cost more to evict. Start times of single pods are not included.
        wholes: the number of the pod's `Membership.whole`, or -1.
        is_head: True for the first pod of a unit on each node.
    """

    ranked: RankedPods
    memberships: Sequence[Membership]
    importance: Indices
    wholes: Indices
    is_head: Mask

    def count_in_unit(self, pods: Indices) -> Amounts:
        """Count how many of *pods* belong to each victim unit, across all nodes.

        The result is indexed by pod. A unit's first pod on each node has the count, and its other pods have 0.
        """
        counts = np.bincount(pods, minlength=len(self.wholes))
        by_whole = np.bincount(self.wholes[pods] + 1, minlength=len(self.memberships) + 1)
        return np.where(self.wholes == _NONE, counts, by_whole[self.wholes + 1] * self.is_head)


def victim_units(
    cluster: Cluster,
    ranking: Ranking,
    answer: VictimRanks,
    spared: Collection[Group] = (),
    *,
    protected: Collection[PodUid] = (),
) -> VictimUnits:
    """Group the potential victims in a policy's *answer* into units, excluding *spared* groups and *protected* pods.

    With `VictimRules`, terminating members of spared groups are included. A preempting group then counts on the
    resources of its own terminating members, instead of evicting other pods.
    """
    groups = cluster.groups
    ranked = ranking.evictable(answer, cluster.table.live_rows(), {*cluster.preemptions.stuck, *protected})
    pods = ranked.pods.by_family()
    of_group = cache(partial(_membership, groups))
    owners = [groups.of(sample.pod) for sample in pods.samples]
    found = [of_group(owner, sample.priority) for owner, sample in zip(owners, pods.samples, strict=True)]
    if answer.rules:
        found = [_as_whole(groups, member, sample) for member, sample in zip(found, pods.samples, strict=True)]

    # A group that is one unit has its members' highest rank and earliest start. Index 0 is for all other pods.
    numbers = _numbered([each.whole for each in found])
    wholes = numbers[pods.classes]
    sizes = np.bincount(wholes + 1, minlength=len(found) + 1)
    sizes[0] = 1
    whole_starts_us = np.full(len(sizes), NOT_STARTED)
    np.minimum.at(whole_starts_us, wholes + 1, ranked.starts_us)
    whole_ranks = np.full(len(sizes), np.iinfo(np.int64).min)
    np.maximum.at(whole_ranks, wholes + 1, ranked.ranks)
    starts_us = np.where(wholes == _NONE, ranked.starts_us, whole_starts_us[wholes + 1])
    ranks = np.where(wholes == _NONE, ranked.ranks, whole_ranks[wholes + 1])

    is_complete = cache(partial(_is_complete, cluster, answer.rules))
    allowed = []
    tie_breakers = []  # among equal ranks: gangs that would break, then groups, then larger and older ones
    for each, owner, sample, at in zip(found, owners, pods.samples, (numbers + 1).tolist(), strict=True):
        size = sizes.item(at)
        is_terminating = answer.rules is not None and sample.pod.metadata.deletion_timestamp is not None
        allowed.append((is_terminating or owner not in spared) and is_complete(each.whole, size))
        age = (whole_starts_us.item(at), each.whole.key) if each.whole else (NOT_STARTED, "")
        tie_breakers.append((each.gang is None or each.spare > 0, -each.level, -size, age))
    position_of = {key: position for position, key in enumerate(sorted(set(tie_breakers)))}
    positions = np.array([position_of[key] for key in tie_breakers], dtype=np.intp)[pods.classes]
    levels = distinct(-ranks)
    importance = np.searchsorted(levels, -ranks) * len(position_of) + positions

    order = np.flatnonzero(np.array(allowed, dtype=np.bool_)[pods.classes])
    order = order[np.argsort((pods.nodes * len(levels) * len(position_of) + importance)[order], kind="stable")]
    reordered = RankedPods(ranked.rows, ranked.pods, ranks, starts_us).take(order)
    wholes = wholes[order]
    begins_node = np.diff(reordered.pods.nodes, prepend=_NONE) != 0
    is_head = (wholes == _NONE) | (np.diff(wholes, prepend=_NONE) != 0) | begins_node
    return VictimUnits(reordered, found, importance[order], wholes, is_head)


def _numbered(groups: Sequence[Group | None]) -> Indices:
    numbers: dict[Group | None, int] = {None: _NONE}
    return np.array([numbers.setdefault(group, len(numbers) - 1) for group in groups], dtype=np.intp)


def _is_complete(cluster: Cluster, rules: VictimRules | None, whole: Group | None, num_ranked: int) -> bool:
    """Return whether all members of *whole* may be evicted. One protected member protects the whole unit."""
    groups = cluster.groups
    if whole is None or num_ranked == sum(len(leaf.placed) for leaf in groups.leaves(whole)):
        return True
    members = members_of(groups, whole)
    if rules and not whole.spec.disrupts_all and rules.is_divided(members):
        return True  # the rules check each tenant queue's members separately
    on_nodes = (pod for pod in members if cluster.node(pod.pod.spec.node_name))
    on_nodes = (pod for pod in on_nodes if whole.spec.disrupts_all or not pod.pod.metadata.deletion_timestamp)
    return num_ranked == sum(pod.uid not in cluster.preemptions.stuck for pod in on_nodes)


class UnitDryRun(DryRun, frozen=True, eq=False):
    """A preemption dry run in which a node's cost includes group members that must be evicted from other nodes.

    ``violating`` has each unit's number of PDB violations, at the index of the unit's first pod on each node.
    """

    units: VictimUnits
    violating: Amounts

    def violations(self) -> Amounts:
        sums = np.bincount(self.ranked.pods.nodes, self.violating * self.is_victim, len(self.ranked.rows))
        return sums.astype(np.int64)

    def sizes(self, victims: Indices) -> Amounts:
        return self.units.count_in_unit(np.arange(len(self.is_victim)))[victims]

    def broken_gangs(self) -> Amounts:
        pods = self.ranked.pods
        memberships = self.units.memberships
        gangs = _numbered([each.gang for each in memberships])[pods.by_family().classes]
        runs = pods.weights(lambda pod: pod.pod.metadata.deletion_timestamp is None, by_family=True) > 0
        hit = np.flatnonzero(self.is_victim & runs & (gangs != _NONE))
        pairs = pods.nodes[hit] * len(memberships) + gangs[hit]
        _, firsts, lost = np.unique(pairs, return_index=True, return_counts=True)
        spare = np.array([each.spare for each in memberships])[pods.by_family().classes[hit[firsts]]]
        return np.bincount(pods.nodes[hit[firsts][lost > spare]], minlength=len(self.ranked.rows))


def dry_run_by_node(
    cluster: Cluster,
    ranking: Ranking,
    ranks: VictimRanks,
    statuses: NodeStatuses,
    budgets: Budgets,
    rows: Rows,
    protected: Collection[PodUid] = (),
) -> DryRun:
    """Find the victims for one pod on each node in *rows*. A faster path applies if no pod group is running."""
    if cluster.groups.placed:
        return select_units(victim_units(cluster, ranking, ranks, protected=protected), statuses, budgets, rows)
    ranked = ranking.evictable(ranks, rows, {*cluster.preemptions.stuck, *protected})
    return select_victims(ranked, statuses, budgets.covering(ranked.pods, ranked.ranks))


def select_units(units: VictimUnits, statuses: NodeStatuses, budgets: Budgets, rows: Rows) -> UnitDryRun:
    """Do the dry run of `select_victims` on the nodes in *rows*, but reprieve whole units.

    The filters see only the changes on their own node.
    """
    ranked = units.ranked
    violating = _violating(units, budgets)
    what_if, nodes, rejected = remove_all(ranked, statuses, np.searchsorted(ranked.rows, rows))
    violates_budget = (violating > 0)[units.is_head][np.cumsum(units.is_head) - 1]
    is_victim = np.zeros(len(ranked.pods), dtype=np.bool_)
    if what_if is not None and len(nodes):
        order = np.argsort(2 * ranked.pods.nodes + ~violates_budget, kind="stable")
        _reprieve(what_if, units, order[np.isin(ranked.pods.nodes[order], nodes, kind="table")], is_victim)
    helps = ranked.count(is_victim)[nodes] > 0
    return UnitDryRun(ranked, is_victim, violates_budget, rejected, nodes[helps], nodes[~helps], units, violating)


def _reprieve(what_if: WhatIfFilters, units: VictimUnits, order: Indices, is_victim: Mask) -> None:
    """Put the pods back in *order*, one unit per node and step, and mark the victims."""
    nodes = units.ranked.pods.nodes
    steps = sums_by_node(nodes[order], units.is_head[order].astype(np.int64))
    for step in range(1, int(steps.max()) + 1):
        pods = order[steps == step]
        is_head = units.is_head[pods]
        what_if.move(pods, 1)
        victims = pods[what_if.run(nodes[pods[is_head]], again=True)[np.cumsum(is_head) - 1] != 0]
        what_if.move(victims, -1)
        is_victim[victims] = True


def _violating(units: VictimUnits, budgets: Budgets) -> Amounts:
    """Count the pods of each unit that exceed a budget, if all earlier units of the node are evicted too.

    The result is indexed by pod. A unit's first pod on each node has the count, and its other pods have 0.
    """
    pods = units.ranked.pods
    violating = np.zeros(len(pods), dtype=np.int64)
    for allowed, covered in budgets.covering(pods, units.ranked.ranks):
        counts = units.count_in_unit(covered)
        heads = np.flatnonzero(counts)
        excess = sums_by_node(pods.nodes[heads], counts[heads]) - allowed
        violating[heads] = np.maximum(violating[heads], np.minimum(excess, counts[heads]))
    return violating


def sums_by_node(nodes: Indices, amounts: Amounts) -> Amounts:
    """Return the running sums of *amounts*, which start again on each node. The *nodes* ascend."""
    sums = np.cumsum(amounts)
    return sums - np.maximum.accumulate(np.where(np.diff(nodes, prepend=_NONE), sums - amounts, 0))
