"""`GroupMembers`: the queued pods that have passed PreEnqueue, and now wait with their group."""

from collections.abc import Iterable, Iterator
from itertools import chain, count

from berth.api.meta import PodKey
from berth.core.cluster.groups import Group, GroupKey
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.heap import KeyedHeap
from berth.core.queueing.order import member_order, member_priority_order


class GroupMembers:
    """The waiting members, by group. Each member keeps its own entry, which has the counts for its backoff."""

    def __init__(self) -> None:
        self._by_group: dict[GroupKey, KeyedHeap[PodKey, QueueEntry]] = {}
        self._changes = count(1)
        self.group_of: dict[PodKey, GroupKey] = {}
        self.versions: dict[GroupKey, int] = {}  # changes if a member comes or goes

    def __iter__(self) -> Iterator[QueueEntry]:
        return chain.from_iterable(self._by_group.values())

    def get(self, key: PodKey) -> QueueEntry | None:
        group = self.group_of.get(key)
        return None if group is None else self._by_group[group].get(key)

    def add(self, group: GroupKey, member: QueueEntry) -> None:
        self.group_of[member.key] = group
        self.versions[group] = next(self._changes)
        self._by_group.setdefault(group, KeyedHeap()).put(member.key, member, member_priority_order(member))

    def remove(self, key: PodKey) -> QueueEntry | None:
        group = self.group_of.pop(key)
        member = self._by_group[group].remove(key)
        self.versions[group] = next(self._changes)
        if not self._by_group[group]:
            del self._by_group[group], self.versions[group]
        return member

    def counts(self, tree: Iterable[Group]) -> dict[GroupKey, int]:
        return {group.key: len(self._by_group[group.key]) for group in tree if group.key in self._by_group}

    def first(self, tree: Iterable[Group]) -> QueueEntry | None:
        """Return a member of the tree that has the highest priority."""
        heads = (self._by_group[group.key].peek() for group in tree if group.key in self._by_group)
        return min(filter(None, heads), key=member_order, default=None)

    def in_order(self, tree: Iterable[Group]) -> list[QueueEntry]:
        return sorted((each for group in tree for each in self._by_group.get(group.key, ())), key=member_order)
