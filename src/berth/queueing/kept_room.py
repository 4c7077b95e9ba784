"""`KeptRoom`: keeps the room of a lost member for its replacement, while a running gang is below its minimum.

The room is the nomination of a stand-in: a copy of the lost pod without a scheduler name. So it counts only against
pods of equal or lower priority, and it counts again if a lost node returns.
"""

import math
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.pod import Pod, PodStatus
from berth.cluster.cache import PlacedPod
from berth.cluster.groups import Group, GroupKey
from berth.cluster.nominations import Nominations
from berth.cluster.pods import PodInfo

KEPT_S: Final = 300.0


class _Room(msgspec.Struct):
    group: Group
    until_s: float
    stand_ins: list[PodInfo]
    size: int  # the most members that the group had at a loss; members and stand-ins together stay within it


class KeptRoom:
    """The stand-ins of all groups.

    Attributes:
        freed: stand-ins that have gone. The queue takes them out, and wakes pods.
    """

    def __init__(self, nominations: Nominations) -> None:
        self._nominations = nominations
        self._rooms: dict[GroupKey, _Room] = {}  # the next to end is first
        self._opened: list[_Room] = []
        self.freed: list[Pod] = []

    @property
    def next_end_s(self) -> float:
        return next(iter(self._rooms.values())).until_s if self._rooms else math.inf

    def keep(self, group: Group, lost: PlacedPod, now_s: float) -> bool:
        """False if the group has no claim to the room."""
        pod = lost.info.pod
        if not _wanted(group) or any(each.reason == "PreemptionByScheduler" for each in pod.status.conditions):
            return False
        copy = Pod(
            metadata=replace(pod.metadata, uid=f"kept-{pod.uid}", deletion_timestamp=None),
            spec=replace(pod.spec, node_name="", scheduler_name="", scheduling_group=None),
            status=PodStatus(nominated_node_name=lost.node_name),
        )
        before = self._rooms.pop(group.key, None)
        size = max(len(group.placed) + 1, before.size if before else 0)
        room = self._rooms[group.key] = _Room(group, now_s + KEPT_S, before.stand_ins if before else [], size)
        room.stand_ins.append(PodInfo(copy, lost.info.rules))
        self._nominations.add(room.stand_ins[-1])
        return True

    def used(self, key: GroupKey, node_name: str) -> None:
        """Remove one stand-in from the node of a new member."""
        if room := self._rooms.get(key):
            nodes = [each.pod.status.nominated_node_name for each in room.stand_ins]
            if node_name in nodes:
                self._free(room.stand_ins.pop(nodes.index(node_name)))

    def group_changed(self, key: GroupKey) -> None:
        if room := self._rooms.get(key):
            self._shrink(room, min(_wanted(room.group), max(0, room.size - room.group.scheduled)))

    def expire(self, now_s: float) -> None:
        while self.next_end_s <= now_s:
            self._shrink(next(iter(self._rooms.values())), 0)

    def open_for(self, incumbents: Sequence[Group], priority: int) -> None:
        """Until `close`, free the room of these groups, and of younger ones that have no higher *priority*."""
        own, age = set(incumbents), min(group.age for group in incumbents)
        for room in self._rooms.values():
            if room.group in own or (room.group.age > age and all(it.priority <= priority for it in room.stand_ins)):
                self._opened.append(room)
                for each in room.stand_ins:
                    self._nominations.delete(each.uid)

    def close(self) -> None:
        while self._opened:
            for each in self._opened.pop().stand_ins:
                self._nominations.add(each)

    def _shrink(self, room: _Room, count: int) -> None:
        while len(room.stand_ins) > count:
            self._free(room.stand_ins.pop())
        if not room.stand_ins:
            del self._rooms[room.group.key]

    def _free(self, stand_in: PodInfo) -> None:
        self._nominations.delete(stand_in.uid)
        self.freed.append(stand_in.on(stand_in.pod.status.nominated_node_name).pod)


def _wanted(group: Group) -> int:
    return group.missing if group.spec.is_elastic and group.runs and group.is_incumbent else 0
