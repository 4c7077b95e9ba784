"""Places a top-level group, by recursing through its composite groups and their placements down to each PodGroup.

For example, a composite group needs both its children, and 6 pods fit. The first child has 5 members and a minimum of
2; the second needs 3. In the first run, the first child places 5 pods and the second fails. In the next run, the second
child goes first and each places only its minimum, so both fit.

A group's status is a success only if it reaches its minimum and places a new member.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``podGroupSchedulingRecursiveAlgorithm``.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from typing import Final

from msgspec.structs import replace

from berth.api.volcano import task_of
from berth.core.cluster.columns import Rows
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import GroupKey
from berth.core.cluster.jobs.needed_members import devices_of, unplaced_by_task
from berth.core.cluster.jobs.segments import Segment, segments_of, with_merged_subgroups
from berth.core.cluster.jobs.subgroup_minimums import required_members
from berth.core.cluster.topology.constraints import TopologyError
from berth.core.framework.profile import Profile
from berth.core.framework.status import SUCCESS, Code, Status, error, unresolvable, unschedulable
from berth.core.search.gangs.cycle_types import GROUP_UNSCHEDULABLE, Cause, Decision, Leaf, RootDecision
from berth.core.search.gangs.failure_messages import cause_of_bounds, unproven
from berth.core.search.gangs.fit_upper_bounds import by_spec
from berth.core.search.gangs.group_search import FEW_STEPS, GroupSearch
from berth.core.search.gangs.group_tree import Subtree, overruled, subtree_of
from berth.core.search.gangs.placements import PlacementSearch
from berth.core.search.gangs.segment_search import SegmentSearch
from berth.core.search.gangs.topology_packing import TopologyPacking
from berth.core.search.gangs.topology_requirements import checked_segments, packing_for, tree_of

_FURTHER_RUNS: Final = 2  # each may walk the whole tree again, and all share one budget


def place_root(search: GroupSearch, root: Group, leaves: Sequence[Leaf], rows: Rows | None = None) -> RootDecision:
    """Place the group *root* and its descendants on the given nodes, or all nodes. On success, members stay assumed."""
    rows = search.cluster.table.live_rows() if rows is None else rows
    tree = subtree_of(search.cluster.groups, root, {leaf.group.key: leaf for leaf in leaves})
    try:
        segments = {each: checked_segments(search, each.whole) for each in tree.walk()}
    except TopologyError as fault:
        return _topology_rejection(search.finder.profile, tree, str(fault))
    run = _Run(search, segments, Counter())
    decision = run.place(tree, rows)
    for _ in range(_FURTHER_RUNS):
        if decision.status.code is not Code.UNSCHEDULABLE or not run.crowded or search.is_spent:
            break
        run = _Run(search, segments, run.first + run.crowded)
        if (other := run.place(tree, rows)).status.ok:
            return other
    return replace(decision, preface=()) if search.greedy.profile.behaviours.group_messages_name_objects else decision


class _Run:
    """One attempt to place a tree of groups, depth first. The first run uses kube-scheduler's order.

    Attributes:
        crowded: counts the groups that failed in this run while a sibling had taken resources.
        first: the sum of `crowded` over earlier runs. If it is not empty, these groups are placed first, and each group
            places only its minimum.
    """

    def __init__(
        self, search: GroupSearch, segments: Mapping[Subtree, Sequence[Segment]], first: Counter[GroupKey]
    ) -> None:
        self._search = search
        self._segments = segments
        self.first = first
        self.crowded = Counter[GroupKey]()

    def place(self, tree: Subtree, rows: Rows, around: Rows | None = None) -> RootDecision:
        """Place a subtree of groups on the nodes in *rows*, close to *around*, the nodes proposed for its parent."""
        search = self._search
        has_nothing_to_place = not tree.missing and (self.first or not tree.whole.members)
        if has_nothing_to_place and not tree.is_composite:
            return tree.untried()
        profile = search.finder.profile
        segments = self._segments[tree]
        if not (tree.is_composite or profile.topology_plugin or profile.placement_generate):
            return self._place_members(tree, segments, None, rows)
        bounds = cache(partial(search.bounds, tree.whole, rows, with_devices=profile.topology_plugin is not None))
        packing = packing_for(search, tree.whole, segments, bounds, around)
        place = partial(self._place_children, tree, packing)
        if not tree.is_composite:
            place = partial(self._place_members, tree, segments, packing)
        if profile.placement_generate and len(tree.whole.members) >= search.needed(tree.whole):
            closest = partial(packing.best_of, segments=segments) if packing else None
            return PlacementSearch(search, tree, place, bounds, closest).decide(rows)
        return place(rows)

    def _place_members(
        self, tree: Subtree, segments: Sequence[Segment], packing: TopologyPacking | None, rows: Rows
    ) -> RootDecision:
        def place(leaf: Leaf) -> Decision:
            own = segments if leaf is tree.whole or not segments else segments_of(leaf.group, leaf.members)
            decision = self._place_leaf(leaf, own, packing, rows)
            if _may_fit_in_another_order(decision) and any(each.is_subgroup_without_topology for each in own):
                return self._across_subgroups(leaf, decision, packing, rows)
            return decision

        decision = place(tree.whole.with_needed_members() if self.first else by_tasks(tree.whole))
        has_chosen_workers = tree.group.unplaced_job_tasks or _has_role_minimums(tree.whole)
        if decision.status.code is Code.UNSCHEDULABLE and has_chosen_workers:
            decision = self._with_other_workers(tree.whole, decision, place)
        return RootDecision(decision.status, (replace(decision, leaf=tree.whole),))

    def _place_leaf(
        self, leaf: Leaf, segments: Sequence[Segment], packing: TopologyPacking | None, rows: Rows
    ) -> Decision:
        search = self._search
        if segments:
            return SegmentSearch(search, tree_of(search.finder.profile), leaf, segments, packing).place(rows)
        if packing:
            return search.refusal(leaf, rows) or search.fit(packing.for_whole(leaf, rows), rows)
        return search.place(leaf, rows)

    def _across_subgroups(self, leaf: Leaf, failed: Decision, packing: TopologyPacking | None, rows: Rows) -> Decision:
        """Search for the needed subgroups together, after they did not fit one after another.

        For example, a replica of CPU workers has taken the CPUs of the only GPU node. The subgroups still start whole,
        because all needed members must fit. A failure says nothing about other subgroups, so the *failed* decision is
        returned if the PodGroup has any.
        """
        needed = _only_needed(leaf)
        segments = with_merged_subgroups(segments_of(leaf.group, needed.members))
        decision = self._place_leaf(needed, segments, packing, rows)
        is_conclusive = decision.status.ok or len(needed.members) == len(leaf.members)
        return replace(decision, leaf=leaf) if is_conclusive else failed

    def _with_other_workers(self, whole: Leaf, failed: Decision, place: Callable[[Leaf], Decision]) -> Decision:
        """Retry a gang with any of its workers, after the workers chosen for its minimum did not fit.

        The chosen ones may need a node pool that has no nodes. *whole* is the PodGroup with all its members, and
        *place* tries a set of members. The new decision is returned if it meets each `minSubGroups`, or if a later
        cycle continues it. For a Ray cluster, it must also place the head and at least as many devices as the first
        choice had. Otherwise the *failed* decision is returned.
        """
        tasks = whole.group.unplaced_job_tasks
        needed = [member for member in whole.members if task_of(member.pod.metadata) in tasks]
        workers = [member for member in whole.members if task_of(member.pod.metadata) not in tasks]
        if len(by_spec(workers)) <= 1 or len(failed.leaf.members) in (len(needed), len(whole.members)):
            return failed  # there is no other choice
        mark = self._search.trial.mark()
        other = place(replace(whole, members=(*needed, *workers)))
        placed = [each.member for each in other.assignments]
        has_tasks = {task_of(member.pod.metadata) for member in placed}.issuperset(tasks)
        is_chunk = self._search.greedy.paused_on is not None  # the next cycle goes on with the rest
        if other.status.ok and is_chunk:
            return other
        has_subgroups = required_members(whole.group, ()).shortfall is None  # the placed members count as scheduled
        has_devices = not tasks or devices_of(placed) >= devices_of(failed.leaf.members)
        if other.status.ok and has_tasks and has_devices and has_subgroups:
            return other
        self._search.trial.undo_to(mark)
        return replace(failed, limiting_plugins=failed.limiting_plugins | other.rejecting_plugins)

    def _place_children(self, tree: Subtree, packing: TopologyPacking | None, rows: Rows) -> RootDecision:
        search = self._search
        mark = self._search.trial.mark()
        if not (tree.missing or tree.whole.members):
            return tree.untried()
        rejection = self._rejection_by_bounds(tree, rows)
        if rejection and len(tree.whole.members) > FEW_STEPS:
            return rejection
        status, tried = self._try_children(tree, rows, packing.area(rows) if packing else None)
        all_children = [*tried.values(), *(child.untried() for child in tree.children if child not in tried)]
        composites = {key: each for child in all_children for key, each in child.composites.items()}
        leaves = tuple(leaf for child in all_children for leaf in child.leaves)
        decision = RootDecision(SUCCESS, leaves, {tree.group.key: SUCCESS, **composites})
        if (status := search.greedy.final(status, len(decision.assignments))).ok:
            return decision
        search.trial.undo_to(mark)
        if not status.rejected:
            return overruled(decision, status, None)
        cause = _cause_of_children(tree, tried)
        is_crowded = bool(decision.assignments) and not rejection
        if is_crowded:
            self.crowded.update(child.group.key for child, each in tried.items() if not each.status.ok)
        if cause.is_proven and not rejection:
            may_have_missed_a_fit = is_crowded or search.greedy.must_end or not decision.is_proven
            if may_have_missed_a_fit:
                cause = unproven(cause)
        if search.greedy.profile.behaviours.group_messages_name_objects:
            inherited = unschedulable(f'ancestor composite pod group "{tree.group.name}" is unschedulable')
            decision = overruled(decision, inherited.by(status.plugin), cause)
            decision = replace(decision, status=status, composites={**decision.composites, tree.group.key: status})
        return overruled(decision, status, cause, rejection.rejecting_plugins if rejection else frozenset())

    def _rejection_by_bounds(self, tree: Subtree, rows: Rows) -> RootDecision | None:
        """Return a failed decision if the bounds show that the children cannot fit together."""
        needed = self._search.needed(tree.whole)
        if len(tree.whole.members) < needed:
            return None
        bounds = self._search.bounds(tree.whole, rows)
        if (most := bounds.most([rows]).item()) >= needed:
            return None
        cause = cause_of_bounds(tree.whole, bounds, most)
        return overruled(tree.untried(), unschedulable(GROUP_UNSCHEDULABLE), cause, bounds.plugins)

    def _try_children(
        self, tree: Subtree, rows: Rows, around: Rows | None
    ) -> tuple[Status, dict[Subtree, RootDecision]]:
        """Place the children in turn. Return the last answer of PlacementFeasible, and each child's decision."""
        greedy = self._search.greedy
        tried = dict[Subtree, RootDecision]()
        feasible = partial(greedy.feasible, Leaf(tree.group, (), 0, tree.group.spec.min_count))
        remaining = sum(child.missing > 0 for child in tree.children)
        complete = len(tree.children) - remaining
        failed = 0
        status = feasible(complete, remaining, failed)
        start = greedy.position()
        mark = self._search.trial.mark()
        for child in sorted(tree.children, key=lambda each: -self.first[each.group.key]):
            if status.code is Code.WAIT and self._search.trial.mark() > mark and greedy.pauses(start, rows):
                return SUCCESS, tried
            has_enough = status.ok and self.first and tree.missing
            if has_enough or greedy.must_end or not (status.ok or status.code is Code.WAIT):
                break
            tried[child] = self.place(child, rows, around)
            self._search.spend(1)
            if greedy.paused_on is not None:
                return SUCCESS, tried
            if (own := tried[child].status).code is Code.ERROR:
                is_named = greedy.profile.behaviours.group_messages_name_objects
                parent_name, child_name = (f' "{each.group.name}"' if is_named else "" for each in (tree, child))
                text = f"composite pod group{parent_name} evaluation failed due to child{child_name} error"
                return error(f"{text}: {own.message}"), tried
            if child.missing:
                complete = complete + own.ok
                remaining = remaining - 1
                failed = failed + (not own.ok)
                status = feasible(complete, remaining, failed)
        return status, tried


def by_tasks(leaf: Leaf) -> Leaf:
    """Restrict a PodGroup to the members that it needs, while one of its tasks is below the task's own minimum.

    A task is a role in the job, such as master or worker. The returned leaf requires all these members, so that extra
    workers cannot make up for a missing master. Subgroups of one pod with a `minSubGroups` are treated like tasks.
    """
    return _only_needed(leaf) if unplaced_by_task(leaf.group) or _has_role_minimums(leaf) else leaf


def _only_needed(leaf: Leaf) -> Leaf:
    """Return the PodGroup with only the members that it needs, all of which must then fit."""
    needed = leaf.with_needed_members()
    # A member that is gated or backs off is not in the leaf. Without it, the others must not make up the minimum.
    absent = unplaced_by_task(leaf.group) - Counter(task_of(member.pod.metadata) for member in needed.members)
    return replace(needed, min_count=max(leaf.min_count, leaf.scheduled + len(needed.members) + absent.total()))


def _has_role_minimums(leaf: Leaf) -> bool:
    """Return True if the PodGroup must start with subgroups that are no segments, so that no search counts them."""
    topology = leaf.group.spec.topology
    has_minimums = any(rule not in topology.segment_rules for rule in topology.subgroup_minimums)
    return has_minimums and bool(required_members(leaf.group, leaf.members).members)


def _may_fit_in_another_order(decision: Decision) -> bool:
    is_proven = decision.cause is not None and decision.cause.is_proven
    return decision.status.code is Code.UNSCHEDULABLE and bool(decision.assignments) and not is_proven


def _topology_rejection(profile: Profile, tree: Subtree, sentence: str) -> RootDecision:
    """Return the failure for a group whose required topology cannot be enforced in the current network topology."""
    status = unresolvable(f"{GROUP_UNSCHEDULABLE}: {sentence}")
    plugin = profile.topology_plugin
    return tree.untried(status.by(plugin.name) if plugin else status, Cause("topology", sentence))


def _cause_of_children(tree: Subtree, tried: Mapping[Subtree, RootDecision]) -> Cause:
    complete = sum(not child.missing or (child in tried and tried[child].status.ok) for child in tree.children)
    wanted = tree.group.spec.min_count if tree.missing else len(tree.children)
    start = f"{complete} of {wanted} groups of {tree.group.name} fit"
    failed = [(child, each.cause) for child, each in tried.items() if each.cause and not each.status.ok]
    if not failed:
        return Cause("quorum", start)
    child, cause = min(failed, key=lambda each: (not each[0].missing, each[1].kind == "quorum"))
    placed = cause.placed + sum(len(each.assignments) for each in tried.values())
    return replace(cause, sentence=f"{start}; for {child.group.name}, {cause.sentence}", placed=placed)
