"""`Promises`: follows the room and the quota that are set aside for waiting pods.

Events say who has a hold, and on which nodes. Nothing says how a gang is divided among them. So an excuse assumes the
most that each node may keep, and an objection the least.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from testkit.stories.judge.room import Promise, Waiting, is_surely_due, waiting_units
from testkit.stories.judge.snapshot import GPU, Amounts, Pod, Snapshot, total
from testkit.stories.judge.units import fits

_ROOM: Final = re.compile(r"[Rr]oom is held for it on (.*?) since")
_QUOTA: Final = re.compile(r"Quota of the queue (\S+) is held for it")
_REVIEW_S: Final = 1.0  # Berth ends the hold of a deleted pod within this time
_KEPT_S: Final = 300.0  # the manual's limit for the room of a lost member


@dataclass(eq=False)
class Hold:
    """What is held for the *unit* of a pod or a gang: the limit of the queue *at*, or else room on *nodes*.

    Attributes:
        since_s: the time since which it is held there.
        unsure: those of the *nodes* that may or may not be held, because the event names only the first few.
    """

    unit: Waiting
    at: str
    nodes: Sequence[str]
    since_s: float
    unsure: Sequence[str]

    @property
    def members(self) -> list[Pod]:
        """The waiting pods from which Berth chooses those that it holds for."""
        group = self.unit.first.group
        return [pod for pod in group.members if not pod.node] if group else self.unit.pods


class Promises:
    """Knows of holds, of the room of lost members, of allocated devices, and of nominations."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._held: dict[tuple[str, str], tuple[str, float]] = {}  # nodes and start, by owner and `Hold.at`
        self._missed_s: dict[str, float] = {}  # since when the owner of a hold is known to be gone
        self._lost: list[tuple[float, Pod]] = []  # members, with the time of their loss

    def hold_began(self, snapshot: Snapshot, pod: Pod, note: str) -> None:
        """A queue has one hold of each kind, so an earlier one ends."""
        at = found[1] if (found := _QUOTA.match(note)) else ""
        rivals = {each.owner for each in snapshot.pods.values() if at or each.queue == pod.queue}
        self._held = {key: each for key, each in self._held.items() if key[1] != at or key[0] not in rivals}
        self._held[pod.owner, at] = "", self._clock()
        if not at:
            self.attempt_failed(pod.owner, note)

    def attempt_failed(self, owner: str, note: str) -> None:
        """The event of each failure names the nodes that are held now."""
        if (owner, "") not in self._held:
            return
        if not (found := _ROOM.search(note)):
            del self._held[owner, ""]
        elif found[1] != self._held[owner, ""][0]:
            self._held[owner, ""] = found[1], self._clock()

    def holds_ended(self, pod: Pod) -> None:
        self._held = {key: each for key, each in self._held.items() if key[0] != pod.owner}

    def hold_given_up(self, pod: Pod, note: str) -> None:
        """Held room and held quota end apart, each with its own event."""
        ended = pod.owner, note.startswith("Quota")
        self._held = {key: each for key, each in self._held.items() if (key[0], bool(key[1])) != ended}

    def member_lost(self, pod: Pod) -> None:
        self._lost.append((self._clock(), pod))

    def leader_died(self) -> None:
        self._held.clear()
        self._lost.clear()

    def has_ending_hold(self, snapshot: Snapshot) -> bool:
        """Say whether the owner of a hold has just been deleted."""
        gone = {owner for owner, _ in self._held} - {pod.owner for pod in snapshot.pods.values()}
        now_s = self._clock()
        return now_s <= max((self._missed_s.setdefault(owner, now_s) + _REVIEW_S for owner in gone), default=0.0)

    def holds(self, snapshot: Snapshot) -> Iterator[Hold]:
        units = list(waiting_units(snapshot)) if self._held else []
        for (owner, at), (named, since_s) in self._held.items():
            if unit := next((each for each in units if each.first.owner == owner), None):
                listed, _, more = named.removesuffix(" more").partition(" and ")
                sure = [name for name in listed.split(", ") if name in snapshot.nodes]
                others = [name for name in snapshot.nodes if name not in sure] if more or not (named or at) else []
                yield Hold(unit, at, sure + others, since_s, others if more and int(more) < len(others) else [])

    def behind_hold(self, snapshot: Snapshot, unit: Waiting) -> Waiting:
        """Return a unit with the demand of the older job for which its queue holds room."""
        first = unit.first
        for hold in self.holds(snapshot):
            is_own_room = not hold.at and hold.unit.first.queue == first.queue
            is_younger = max(pod.created for pod in unit.pods) >= min(pod.created for pod in hold.members)
            if is_own_room and is_younger and _keeps_out(snapshot, hold, unit):
                return replace(unit, older=total(hold.unit.pods) | hold.unit.min_resources)
        return unit

    def against(self, snapshot: Snapshot, unit: Waiting, *, with_nominated: bool = True) -> list[Promise]:
        """Return the most that may be set aside for others, and that a unit may not use."""
        unit = self.behind_hold(snapshot, unit)
        promised = [_most_of(snapshot, it) for it in self.holds(snapshot) if _keeps_out(snapshot, it, unit)]
        for pod in snapshot.pods.values():
            if pod.node or pod.owner == unit.first.owner:
                continue
            if with_nominated and pod.nominated:
                promised.append(Promise("nomination", {pod.nominated: pod.demand}, _in_path(snapshot, pod)))
            elif pod.devices:
                devices = {pod.devices[0][0]: Amounts({GPU: len(pod.devices)})}
                promised.append(Promise("allocated claim", devices, _in_path(snapshot, pod)))
        for lost_s, pod in self._lost:
            group = snapshot.groups.get(pod.group.key) if pod.group else None
            if group and group.is_short and group is not unit.first.group and self._clock() < lost_s + _KEPT_S:
                promised.append(Promise("room kept for a lost member", {pod.node: pod.demand}, {}))
        return promised


def placed_ahead(snapshot: Snapshot, unit: Waiting, nodes: Mapping[str, str]) -> list[Promise]:
    """Return the room of others that have their *nodes*, by uid, but are not bound yet."""
    pods = (pod for pod in snapshot.pods.values() if pod.uid in nodes and not pod.node)
    others = (pod for pod in pods if pod.owner != unit.first.owner)
    return [Promise("placed", {nodes[pod.uid]: pod.demand}, _in_path(snapshot, pod)) for pod in others]


def _in_path(snapshot: Snapshot, pod: Pod) -> dict[str, Amounts]:
    """The empty name stands for the whole cluster, in which reserves count."""
    return dict.fromkeys(("", *(queue.name for queue in snapshot.path(pod.queue))), pod.demand)


def _keeps_out(snapshot: Snapshot, hold: Hold, unit: Waiting) -> bool:
    """A hold yields to a higher priority. If it would only borrow, it also yields to the guarantee of another queue."""
    holder = hold.unit.first
    first = unit.first
    if first.owner == holder.owner or first.priority > holder.priority:
        return False
    if not (first.queue and holder.queue) or first.queue == holder.queue:
        return True
    own = snapshot.path(holder.queue)[0]
    least = Amounts({name: min(pod.demand[name] for pod in hold.members) for name in holder.demand})
    may_be_due = fits(least, total(snapshot.below(own, snapshot.running)), own.guarantee)
    return may_be_due or not all(is_surely_due(snapshot, unit, level) for level in snapshot.path(first.queue))


def _most_of(snapshot: Snapshot, hold: Hold) -> Promise:
    demand = hold.unit.demand
    if hold.unit.first.runs_with_others:  # Berth may hold for any of the waiting members
        for pod in hold.members:
            demand = demand | pod.demand
    if hold.at:
        return Promise("held quota", {}, {hold.at: demand})
    return Promise("held room", {name: demand & snapshot.nodes[name].offered for name in hold.nodes}, {})
