"""Looks up pod groups by key, and walks the trees that CompositePodGroups form."""

from collections.abc import Iterator
from operator import attrgetter

from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import (
    Form,
    GroupKey,
)


class GroupTrees:
    """The base class of `Groups` that stores the groups, and only reads them.

    Attributes:
        placed: the groups that have a placed member, in no fixed order. The PodGroups of finished jobs may be far more.
        max_depth: the number of levels that a valid tree may have.
    """

    def __init__(self) -> None:
        self._groups: dict[GroupKey, Group] = {}
        self.placed = set[Group]()
        self.max_depth = 1

    def __iter__(self) -> Iterator[Group]:
        return iter(self._groups.values())

    def get(self, key: GroupKey) -> Group | None:
        return self._groups.get(key)

    def placed_by_arrival(self) -> list[Group]:
        return sorted(self.placed, key=attrgetter("arrival"))

    def ancestry(self, group: Group) -> list[Group]:
        """Return the group and its ancestors, bottom up. The list stops at a cycle or after `max_depth + 1` groups."""
        ancestry = [group]
        while key := ancestry[-1].spec.parent:
            if len(ancestry) > self.max_depth or self._groups[key] in ancestry:
                break
            ancestry.append(self._groups[key])
        return ancestry

    def root(self, group: Group) -> Group:
        """Return the topmost composite group above *group*, or *group* itself if it has no parent.

        *group* is also returned if its ancestors form a cycle, or if the tree is deeper than `max_depth`.
        """
        if group.spec.parent is None:
            return group
        ancestry = self.ancestry(group)
        return group if ancestry[-1].spec.parent or len(ancestry) > self.max_depth else ancestry[-1]

    def is_malformed(self, root: Group) -> bool:
        """Return True if a tree of groups is invalid, because its parent references form a cycle or nest too deeply.

        *root* is a result of the method `root`, which has a parent only in that case.
        """
        return root.spec.parent is not None

    def children(self, group: Group) -> list[Group]:
        """Return the child groups of a composite group, by creation time and then by name.

        The list is empty if the children would exceed `max_depth`, or if the parent references form a cycle.
        """
        if not group.children:
            return []
        ancestry = self.ancestry(group)
        if ancestry[-1].spec.parent or len(ancestry) >= self.max_depth:
            return []
        return sorted(map(self._groups.__getitem__, group.children), key=attrgetter("spec.created_s", "name", "key"))

    def tree(self, root: Group) -> list[Group]:
        """The group and all below it, each parent before its children."""
        found = [root]
        for child in self.children(root):
            found += self.tree(child)
        return found

    def has_more_below(self, group: Group, limit: int) -> bool:
        """Return True if a composite group has more than *limit* descendant groups, without counting them all."""
        found = [group]
        for each in found:
            if len(found) + len(each.children) > limit + 1:
                return True
            found.extend(self.children(each))
        return False

    def leaves(self, root: Group) -> list[Group]:
        return [group for group in self.tree(root) if group.form is not Form.COMPOSITE]
