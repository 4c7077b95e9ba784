"""`PassedOver`: finds the pods that have lost freed room to another scheduler, and a node on which each waits for more.

Berth does not race, so the other scheduler would get every slot. Say that ten nodes are full, and that each side has a
waiting pod. The first slot goes to the other side. Berth then chooses the node on which a pod is likely to end next,
and a placeholder keeps the next slot there. Berth's pod gets that slot, and the following one goes to the other side.

A gang or a large pod needs the room of several pods. Held room gathers that, and gets placeholders after a first loss.

The placeholder for the next slot lasts for a limited time, and gives way to the pods of DaemonSets.
"""

import zlib
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

import msgspec
import numpy as np

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.columns import Rows, RowSet
from berth.core.cluster.pod_ends import latest_end_s, may_end
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.status import Code
from berth.core.framework.unfinished import MustWait, Progress
from berth.core.queueing.rooms.held_room import Hold
from berth.core.scheduling.asking.verdicts import QuestionFinders
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.beside.foreign_pods import ForeignPods, has_valid_requests
from berth.core.scheduling.beside.one_node import amounts_of, as_if, free_on, lacks
from berth.core.scheduling.nodes.diagnosis import FitError
from berth.core.scheduling.nodes.filters import CycleError
from berth.core.scheduling.nodes.find_nodes import Found, Outcome

_MOST_PODS: Final = 128  # with a placeholder, of single pods and of held room each; so many are refreshed in 13 s
_MOST_OF_NAMESPACE: Final = 32  # of the single pods, so that one tenant cannot take all
# A pod keeps its node for this time, or for as long as it has waited. With a fixed time, long jobs would starve it.
_LEAST_PATIENCE_S: Final = 60.0
_MORE_TO_COME_S: Final = 3.0  # after a loss, the placeholder does not wait for the other side's next pod to show up
_RECENT_S: Final = 11.0  # a pod that freed room has woken is tried within its longest backoff
_MOST_RECENT: Final = 8  # each failed attempt looks at all of them, and one loss is enough
_MOST_COMPARED: Final = 64  # nodes; the pods of so many are read within some milliseconds


class _Binding(NamedTuple):
    pod: PodInfo
    time_s: float


class _Loser(msgspec.Struct):
    """A pod that was passed over. It waits for the end of the pod *awaited*, or of any other on that node.

    Attributes:
        rows: the nodes on which it lacks only room.
    """

    pod: PodInfo
    awaited: PodInfo
    rows: RowSet
    lost_s: float
    until_s: float

    @property
    def node_name(self) -> str:
        return self.awaited.pod.spec.node_name


class PassedOver:
    """The pods that have lost room to another scheduler. The object is false if there are none."""

    def __init__(self, parts: Parts, foreign: ForeignPods) -> None:
        self._parts = parts
        self._cluster = parts.cluster
        self._table = parts.cluster.table
        self._foreign = foreign
        self._finders = QuestionFinders(parts)
        self._losers: dict[PodUid, _Loser] = {}
        self._holds: list[Hold] = []
        self._recent: deque[_Binding] = deque(maxlen=_MOST_RECENT)
        self._unbindable: deque[PodUid] = deque(maxlen=_MOST_PODS)
        self._last_owner: str | None = None  # the controller of the pod that has ended last

    def __bool__(self) -> bool:
        return bool(self._losers or self._holds)

    def wanted(self) -> list[tuple[PodInfo, str]]:
        """Return the pods that need a placeholder, each with its node. No pod does while no foreign pod waits."""
        now_s = self._parts.tasks.now_s
        self._losers = {uid: it for uid, it in self._losers.items() if now_s < it.until_s and self._waits(it.pod)}
        self._holds = [each for each in self._holds if self._parts.queue.held_room.of(each.owner) is each]
        is_contested = bool(self and self._foreign.waiting())
        singles = [it for it in self._losers.values() if is_contested or now_s < it.lost_s + _MORE_TO_COME_S]
        members = islice((pod for hold in self._holds for pod in hold.members), _MOST_PODS if is_contested else 0)
        wanted = [*((it.pod, it.node_name) for it in singles), *((it, it.pod.spec.node_name) for it in members)]
        # A daemon can run on no other node, and after a rollout the room was its own.
        for_daemons = set(filter(self._foreign.awaited_by_daemon, {name for _, name in wanted}))
        return [(pod, name) for pod, name in wanted if name not in for_daemons]

    def pod_ended(self, pod: PodInfo) -> None:
        self._last_owner = pod.pod.metadata.controller_uid

    def foreign_pod_bound(self, pod: PodInfo) -> None:
        """Remember a binding, because the attempt of the pod that it has passed over is still to come."""
        self._recent.append(_Binding(pod, self._parts.tasks.now_s))
        for hold in self._parts.queue.held_room:
            is_on_its_nodes = hold not in self._holds and pod.pod.spec.node_name in hold.node_names
            if is_on_its_nodes and hold.members[0].priority >= pod.priority:
                self._holds.append(hold)

    def own_pod_bound(self, uid: PodUid, node_name: str) -> None:
        """End the wait of a bound pod, or else of one that waited on its node. The next slot is the other side's."""
        there = (each for each, loser in self._losers.items() if loser.node_name == node_name)
        self._losers.pop(uid if uid in self._losers else next(there, uid), None)

    def binding_failed(self, uid: PodUid) -> None:
        """Keep no more room for a pod that got room and was not bound, since admission may refuse it for ever."""
        if self._losers.pop(uid, None):
            self._unbindable.append(uid)

    def attempt_failed(self, pod: PodInfo, waits_since_s: float) -> bool:
        """Find out whether a pod that found no node was passed over. Returns True if it has got a node to wait on.

        Each binding gives one more pod a node. The first of these pods also chooses its node again after each loss,
        unless room has begun to gather there.
        """
        if (loser := self._losers.get(pod.uid)) and not self._lacks_only_room(pod, loser.node_name):
            del self._losers[pod.uid]
            loser = None
        if not self._recent or (loser and (pod.uid != next(iter(self._losers)) or self._gathers_room(loser))):
            return False
        now_s = self._parts.tasks.now_s
        since_s = max(waits_since_s, now_s - _RECENT_S, loser.lost_s + 1e-6 if loser else 0.0)
        taken = next((it for it in self._recent if it.time_s >= since_s and self._took_room(it.pod, pod)), None)
        if taken is None or not self._may_wait(pod) or not self._fits_without(pod, taken.pod):
            return False
        if loser is None:
            self._recent.remove(taken)
        outcome = self._search(pod)
        if not isinstance(outcome, FitError) or outcome.nodes is None:
            return False
        rows = outcome.nodes.rows_of(Code.UNSCHEDULABLE)
        awaited = min(self._next_to_end(pod, rows), key=lambda each: each[0], default=((), taken.pod))[1]
        awaited = awaited if self._fits_without(pod, awaited) else taken.pod
        until_s = now_s + max(_LEAST_PATIENCE_S, now_s - waits_since_s)
        self._losers[pod.uid] = _Loser(pod, awaited, RowSet.of(rows), now_s, until_s)
        return True

    def pod_terminates(self, ending: PodInfo) -> bool:
        """Give the node of a terminating pod to a pod that waits for a running one. Returns True if there was one."""
        name = ending.pod.spec.node_name
        row = self._table.row_of(name)
        if row is None or any(each.node_name == name for each in self._losers.values()):
            return False
        free = free_on(self._table, row, without=[ending])
        for loser in self._losers.values():
            is_waiting_long = loser.awaited.pod.metadata.deletion_timestamp is None
            if is_waiting_long and row in loser.rows and not lacks(self._cluster, free, loser.pod):
                loser.awaited = ending if self._fits_without(loser.pod, ending) else loser.awaited
                return loser.awaited is ending
        return False

    def _waits(self, pod: PodInfo) -> bool:
        pending = self._cluster.pending(pod.pod)
        entry = self._parts.queue.get(pod.key)
        if pending is None or (entry is not None and entry.gated):
            return False
        return not (pending.metadata.deletion_timestamp or self._foreign.is_foreign(pending))

    def _gathers_room(self, loser: _Loser) -> bool:
        """Say whether a part of what the pod lacks is free on its node already."""
        row = self._table.row_of(loser.node_name)
        lacking = {} if row is None else lacks(self._cluster, free_on(self._table, row), loser.pod)
        return any(amount < loser.pod.asked.get(name, 1) for name, amount in lacking.items())

    def _may_wait(self, pod: PodInfo) -> bool:
        if pod.uid in self._unbindable:
            return False
        namespaces = [each.pod.pod.metadata.namespace for uid, each in self._losers.items() if uid != pod.uid]
        return len(namespaces) < _MOST_PODS and namespaces.count(pod.pod.metadata.namespace) < _MOST_OF_NAMESPACE

    def _took_room(self, foreign: PodInfo, pod: PodInfo) -> bool:
        """Say whether *pod* has no lower priority than a *foreign* pod, and lacks no more than that pod has taken."""
        row = self._table.row_of(foreign.pod.spec.node_name)
        if row is None or foreign.uid not in self._table.pods(row):
            return False
        if pod.priority < foreign.priority or not has_valid_requests(pod):
            return False
        return _frees(foreign, lacks(self._cluster, free_on(self._table, row), pod))

    def _lacks_only_room(self, pod: PodInfo, node_name: str) -> bool:
        """Say whether the end of one pod, or of all that end by themselves, would still let *pod* onto a node."""
        if (row := self._table.row_of(node_name)) is None:
            return False
        rows = np.array([row], dtype=np.intp)
        if any(self._fits_without(pod, each) for _, each in self._next_to_end(pod, rows)):
            return True
        ending = [each for each in self._table.pods(row).values() if may_end(each.pod)]
        return bool(ending) and isinstance(self._search(pod, ending, rows), Found)

    def _next_to_end(self, pod: PodInfo, rows: Rows) -> Iterator[tuple[tuple[object, ...], PodInfo]]:
        """Yield for each node a pod whose end would make room for *pod*, with a key that is least for the likeliest.

        Nodes on which no other pod waits come first. Then come known ends, pods that may end, and many and old pods.
        """
        now_s = self._parts.tasks.now_s
        taken = {each.node_name for uid, each in self._losers.items() if uid != pod.uid}
        for row in np.roll(rows, zlib.crc32(pod.uid.encode()))[:_MOST_COMPARED].tolist():  # each pod begins elsewhere
            lacking = lacks(self._cluster, free_on(self._table, row), pod)
            ends = sorted(
                (latest_end_s(it.pod, now_s), not self._may_end(it.pod), _age(it.pod), it.uid)
                for it in self._table.pods(row).values()
                if _frees(it, lacking)
            )
            if ends:
                key = self._table.name(row) in taken, *ends[0][:2], -len(ends), ends[0][2], row
                yield key, self._table.pods(row)[ends[0][3]]

    def _may_end(self, pod: Pod) -> bool:
        """Say whether a pod ends by itself, or belongs to a workload that is just being replaced or scaled down."""
        return may_end(pod) or pod.metadata.controller_uid == self._last_owner

    def _fits_without(self, pod: PodInfo, other: PodInfo) -> bool:
        """Say whether *pod* would pass all filters on the node of an *other* pod, if that were gone."""
        row = self._table.row_of(other.pod.spec.node_name)
        present = None if row is None else self._table.pods(row).get(other.uid)
        return present is not None and isinstance(self._search(pod, [present], np.array([row], dtype=np.intp)), Found)

    def _search(self, pod: PodInfo, gone: Sequence[PodInfo] = (), within: Rows | None = None) -> Outcome | None:
        finder = self._finders.of(pod.pod.spec.scheduler_name)
        try:
            with as_if(self._cluster, gone):
                return finder.schedule(CycleState(progress=Progress((), {})), pod, 0, within=within)
        except (CycleError, MustWait):  # without a reason to think that the pod fits, no room is kept for it
            return None


def _age(pod: Pod) -> tuple[str, int, str]:
    """Return a key that is least for the oldest pod. The time has whole seconds, so numbered names break ties."""
    meta = pod.metadata
    return meta.creation_timestamp or "", len(meta.name), meta.name


def _frees(pod: PodInfo, lacking: dict[str, int]) -> bool:
    """Say whether something is *lacking*, and the end of *pod* would free all of it."""
    taken = amounts_of(pod.taken)
    return bool(lacking) and all(taken.get(name, 0) >= amount for name, amount in lacking.items())
