"""Builds and validates the tree of CompositePodGroups and PodGroups that one search places."""

from collections.abc import Iterator, Mapping, Sequence

import msgspec
from msgspec.structs import replace

from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import Form, GroupKey
from berth.core.cluster.jobs.groups import Groups
from berth.core.config.features import Behaviours
from berth.core.framework.group_interface import PodGroupInfo
from berth.core.framework.status import SUCCESS, Code, Status, error
from berth.core.search.gangs.cycle_types import Cause, Decision, Leaf, RootDecision


class Subtree(msgspec.Struct, frozen=True, eq=False):
    """A PodGroup, or a CompositePodGroup with its descendants, as the input of a search for nodes.

    Attributes:
        whole: all members as if they were in one PodGroup. Its minimum is the least that could satisfy the subtree.
    """

    whole: Leaf
    children: tuple[Subtree, ...] = ()

    @property
    def group(self) -> Group:
        return self.whole.group

    @property
    def is_composite(self) -> bool:
        return self.group.form is Form.COMPOSITE

    @property
    def missing(self) -> int:
        """The least number of further members that the group needs to reach its minimum."""
        return self.whole.missing

    def walk(self) -> Iterator[Subtree]:
        yield self
        for child in self.children:
            yield from child.walk()

    def info(self) -> PodGroupInfo:
        scheduled = (pod for each in self.walk() for pod in each.group.scheduled_members())
        return PodGroupInfo(model=self.group, scheduled=tuple(scheduled), pending=self.whole.members)

    def untried(self, status: Status = SUCCESS, cause: Cause | None = None) -> RootDecision:
        """Return a decision that places no member, with *status* and *cause* for this group and its descendants."""
        leaves = tuple(Decision(each.whole, status, cause=cause) for each in self.walk() if not each.is_composite)
        return RootDecision(status, leaves, {each.group.key: status for each in self.walk() if each.is_composite})


def subtree_of(groups: Groups, group: Group, leaves: Mapping[GroupKey, Leaf]) -> Subtree:
    if group.form is not Form.COMPOSITE:
        return Subtree(leaves[group.key])
    children = tuple(subtree_of(groups, child, leaves) for child in groups.children(group))
    members = tuple(member for child in children for member in child.whole.members)
    scheduled = sum(child.whole.scheduled for child in children)
    wanted = group.spec.min_count
    missing = sum(sorted(child.missing for child in children)[:wanted]) + max(0, wanted - len(children))
    return Subtree(Leaf(group, members, scheduled, scheduled + missing), children)


def overruled(
    decision: RootDecision, status: Status, cause: Cause | None, plugins: frozenset[str] = frozenset()
) -> RootDecision:
    """Return *decision* turned into a failure with *status* and *cause*, for all groups in its tree.

    A group with a rejection of its own keeps that status, unless *status* is an error.

    *plugins* are reported as limiting each PodGroup, together with the plugins that rejected it in *decision*.
    """

    def changed(own: Status) -> Status:
        return status if own.ok or own is decision.status or status.code is Code.ERROR else own

    plugins |= decision.rejecting_plugins
    leaves = (
        replace(leaf, status=changed(leaf.status), cause=cause, limiting_plugins=plugins) for leaf in decision.leaves
    )
    return RootDecision(status, tuple(leaves), {key: changed(own) for key, own in decision.composites.items()})


def invalid_tree(groups: Groups, root: Group, leaves: Sequence[Leaf], behaviours: Behaviours) -> RootDecision | None:
    """Return a failed decision if the tree of groups breaks a rule, else None.

    The API server cannot check these rules, because it sees one object at a time.
    """
    sentence = _broken_rule(groups, root)
    if not sentence and behaviours.child_groups_must_suit_parents:
        sentence = next(_conflicts(groups, root), "")
    return failed_tree(groups, root, leaves, error(sentence), Cause("invalid", sentence)) if sentence else None


def failed_tree(groups: Groups, root: Group, leaves: Sequence[Leaf], status: Status, cause: Cause) -> RootDecision:
    """Return a decision in which each group of the tree has *status*."""
    related = (*groups.ancestry(root), *groups.tree(root))
    composites: dict[str, Status] = {each.key: status for each in related if each.form is Form.COMPOSITE}
    return RootDecision(status, tuple(Decision(leaf, status, cause=cause) for leaf in leaves), composites)


def _broken_rule(groups: Groups, root: Group) -> str:
    if groups.is_malformed(root):
        ancestry = groups.ancestry(root)
        is_cycle = ancestry[-1].spec.parent in [each.key for each in ancestry]
        rule = "forms a cycle" if is_cycle else f"makes more than {groups.max_depth} levels"
        return f"spec.parentCompositePodGroupName {rule}: {', '.join(each.name for each in ancestry)}"
    if mismatched := next((each for each in groups.tree(root) if each.spec.workload != root.spec.workload), None):
        values = f'{mismatched.name} has "{mismatched.spec.workload}", but {root.name} has "{root.spec.workload}"'
        return f"spec.workloadRef must name one Workload in all groups: {values}"
    return ""


def _conflicts(groups: Groups, root: Group) -> Iterator[str]:
    """Yield kube-scheduler's message for each setting of a group that conflicts with its parent or the root."""
    same = "all pod groups in a hierarchy should have the same"
    policy = root.spec.preemption_policy
    for parent in groups.tree(root):
        for child in groups.children(parent):
            spec = child.spec
            key = f'"{child.entity_key}"'
            if spec.priority != root.spec.priority:
                values = f'{spec.priority} ({key}) and {root.spec.priority} ("{root.entity_key}")'
                yield f"{same} priority as the root pod group's priority, got {values}"
            if policy and spec.preemption_policy not in (None, policy):
                yield f"{same} preemption policy, got {spec.preemption_policy} ({key}) and {policy}"
            if parent.spec.is_gang and not spec.is_gang:
                yield f'gang parent "{parent.entity_key}" cannot have basic child {key}'
            if parent.spec.disrupts_all and not spec.disrupts_all:
                modes = f"All disruption mode cannot have child {key} with Single disruption mode"
                yield f'parent "{parent.entity_key}" with {modes}'
