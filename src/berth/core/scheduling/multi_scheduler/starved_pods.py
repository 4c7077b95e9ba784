"""Finds Berth's pods that another scheduler starves, and chooses the nodes for their placeholders.

Berth yields when both schedulers want the same freed resources (a *slot*), so the other scheduler would get every slot.
For example, 10 nodes are full, and both schedulers have pending pods. The first slot goes to the other scheduler, which
makes Berth's pod a *loser*. Berth puts a placeholder on the node where a pod is likely to finish next. Berth's pod gets
that slot, and the following slot goes to the other scheduler again.

An *urgent* pod has a higher priority than a pending foreign pod. It must not lose even once, because it would then
preempt the winner. So it gets placeholders on several nodes from the start, for as long as the foreign pod is pending.

A gang or a large pod needs several pods to finish, and relies on a starvation reservation. The reservation gets
placeholders once a foreign pod of no higher priority is bound to one of its nodes. Autoscaled clusters are excepted:
Cluster Autoscaler would add nodes for both the placeholders and the members.

A placeholder can block all remaining resources of a busy node. So it is withdrawn for a foreign pod that would leave
enough for Berth's pod.
"""

import math
from collections import defaultdict, deque
from collections.abc import Iterator
from itertools import chain, islice
from typing import Final, NamedTuple

import msgspec
import numpy as np

from berth.api.meta import PodUid
from berth.core.cluster.columns import RowSet
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.foreign_pods import ForeignPods, has_valid_requests
from berth.core.scheduling.multi_scheduler.placeholder_nodes import PlaceholderNodes
from berth.core.search.nodes.single_node_check import free_on, lacks

# Applies to single pods and to reservations separately; refreshing this many placeholders takes 13 s.
_MOST_SLOTS: Final = 128
_MOST_OF_NAMESPACE: Final = 32  # placeholders of single pods, so that one tenant cannot take all
# Placeholders per urgent pod, at three writes each; one moves to another node when a pod terminates there.
_MOST_OF_URGENT: Final = 8
# A pod keeps its node for this time, or for as long as it has waited. With a fixed time, long jobs would starve it.
_LEAST_PATIENCE_S: Final = 60.0
# After a loss, a placeholder exists for this long even if no foreign pod is pending yet.
_MORE_TO_COME_S: Final = 3.0
_RECENT_S: Final = 11.0  # a requeued pod is tried within its longest backoff
_MOST_RECENT: Final = 8  # foreign bindings; each failed attempt checks all, and one loss is enough
_EXAMINED_AT_ONCE: Final = 4  # urgent pods per sync; each takes a few milliseconds


class _Binding(NamedTuple):
    pod: PodInfo
    time_s: float


class _Slot(msgspec.Struct, eq=False):
    """A node on which a pending pod expects to fit once a running pod finishes.

    Attributes:
        blocking: the running pod that is expected to finish. Another pod on its node may free the resources instead.
        rows: all nodes on which the pending pod might fit once other pods finish.
        lost_s: when the pod last lost resources to a pod of another scheduler.
        until_s: when the pod stops waiting for this node.
    """

    pod: PodInfo
    blocking: PodInfo
    rows: RowSet
    lost_s: float = 0.0
    until_s: float = math.inf

    @property
    def node_name(self) -> str:
        return self.blocking.pod.spec.node_name


class StarvedPods:
    """Tracks Berth's pods that lose, or may lose, freed resources to another scheduler. Falsy if there are none."""

    def __init__(self, core: CoreState, foreign: ForeignPods) -> None:
        self._core = core
        self._cluster = core.cluster
        self._table = core.cluster.table
        self._foreign = foreign
        self._nodes = PlaceholderNodes(core)
        self._losers: dict[PodUid, _Slot] = {}
        self._urgent: dict[PodUid, list[_Slot]] = {}
        self._failed: dict[PodUid, PodInfo] = {}  # the highest-priority pods that found no node
        self._unexamined: dict[PodUid, PodInfo] = {}  # those of them that may have become urgent
        self._reservations: list[NodeReservation] = []
        self._recent: deque[_Binding] = deque(maxlen=_MOST_RECENT)
        self._unbindable: deque[PodUid] = deque(maxlen=_MOST_SLOTS)

    def __bool__(self) -> bool:
        return bool(self._losers or self._urgent or self._unexamined or self._reservations)

    @property
    def has_work(self) -> bool:
        """True if Berth must keep polling for pods that another scheduler starves, which can happen without events."""
        return bool(self._unexamined or (self._foreign and self))

    def wanted(self) -> list[tuple[PodInfo, str]]:
        """Return the (pod, node name) pairs for which to reserve resources, so that no other scheduler starves the pod.

        The caller reserves them with gated placeholder pods. That is needed only while another scheduler has pending
        pods, and for a few seconds after it has taken resources that Berth's pod waited for.
        """
        if not self:
            return []
        now_s = self._core.tasks.now_s
        lowest = min((each.sample.priority for each in self._foreign.waiting()), default=math.inf)
        self._sync(lowest)
        is_contested = lowest < math.inf
        pods = defaultdict[str, list[PodInfo]](list)
        blocking = defaultdict[str, list[PodInfo]](list)
        for slot in self._slots():
            if (is_contested or now_s < slot.lost_s + _MORE_TO_COME_S) and not self._has_node(slot.pod):
                pods[slot.node_name].append(slot.pod)
                blocking[slot.node_name] += self._blocking_pods(slot)
        if is_contested:
            members = (each for reservation in self._reservations for each in reservation.members)
            for pod in islice(members, _MOST_SLOTS):
                pods[pod.pod.spec.node_name].append(pod)
        for pod in (each for reservation in self._reservations for each in reservation.blocking_pods):
            blocking[pod.pod.spec.node_name].append(pod)
        opened = self._foreign.needlessly_blocked(pods, blocking)
        return [(pod, name) for name, there in pods.items() if name not in opened for pod in there]

    # -- changes ----------------------------------------------------------------------------------------------------

    def pod_ended(self, pod: PodInfo) -> None:
        self._nodes.last_owner = pod.pod.metadata.controller_uid

    def foreign_pod_waits(self, priority: int) -> None:
        """Queue a starvation check for Berth's unschedulable pods that outrank another scheduler's new pending pod."""
        self._unexamined |= {uid: pod for uid, pod in self._failed.items() if pod.priority > priority}

    def foreign_pod_bound(self, pod: PodInfo) -> None:
        """Remember that another scheduler bound *pod*, to recognize Berth's pods that fail soon afterwards as starved.

        Berth may have reserved the node for a long-waiting job of at least the same priority. Placeholder pods then
        show that reservation to the other scheduler, unless the cluster autoscales.
        """
        self._recent.append(_Binding(pod, self._core.tasks.now_s))
        if self._core.profiles.config.cluster_grows:
            return
        for reservation in self._core.queue.reservations:
            is_on_its_nodes = reservation not in self._reservations and pod.pod.spec.node_name in reservation.node_names
            if is_on_its_nodes and reservation.members and reservation.members[0].priority >= pod.priority:
                self._reservations.append(reservation)

    def own_pod_bound(self, pod: PodInfo) -> None:
        """Stop reserving resources for a pod that another scheduler was starving, because Berth has bound *pod*.

        The two schedulers take turns at using freed resources, and this binding was Berth's turn. If *pod* was starved
        itself, its own reservation ends. Otherwise the reservation of one starved pod ends, if *pod* has taken the
        resources that were reserved for it.
        """
        if self._losers.pop(pod.uid, None):
            return
        for uid, slot in self._losers.items():
            if slot.node_name == pod.pod.spec.node_name and self._nodes.has_taken_resources(pod, slot.pod):
                del self._losers[uid]
                return

    def binding_failed(self, uid: PodUid) -> None:
        """Stop reserving resources for a pod that another scheduler was starving, because the pod's binding failed.

        The pod gets no placeholder pods after later attempts either. An admission webhook may reject every binding of
        the pod, and its placeholders would then block resources that it can never use.
        """
        if any([self._losers.pop(uid, None), self._urgent.pop(uid, None)]):
            self._unbindable.append(uid)

    def attempt_failed(self, pod: PodInfo, waits_since_s: float) -> bool:
        """Record that *pod*, which has been pending since *waits_since_s*, found no node.

        Return True if another scheduler has just taken the resources that the pod needed, and a node was chosen to
        reserve for it. The caller must then create a placeholder pod there.
        """
        if not has_valid_requests(pod) or pod.uid in self._unbindable:
            return False
        self._failed[pod.uid] = pod
        if self._foreign:
            self._unexamined[pod.uid] = pod
        if len(self._failed) > _MOST_SLOTS:
            least = min(
                self._failed.values(), key=lambda each: (self._cluster.pending(each.pod) is not None, each.priority)
            )
            del self._failed[least.uid]
            self._unexamined.pop(least.uid, None)
        return self._handle_loss(pod, waits_since_s)

    def pod_terminates(self, ending: PodInfo) -> bool:
        """Move a starved pod's reservation to the node of the terminating pod *ending*, if it would fit there.

        A starved pod is one that loses freed resources to another scheduler, and its reservation is a placeholder pod.
        The starved pod with the highest priority is chosen. Nothing moves if the node is already reserved for a pod of
        at least that priority, and a reservation that already waits for a terminating pod stays. Return True if a
        reservation moved.
        """
        name = ending.pod.spec.node_name
        row = self._table.row_of(name)
        if row is None:
            return False
        free = free_on(self._table, row, without=[ending])
        slots = [each for each in self._slots() if row in each.rows and not lacks(self._cluster, free, each.pod)]
        if not slots:
            return False
        priority = max(each.pod.priority for each in slots)
        if any(each.node_name == name and each.pod.priority >= priority for each in self._slots()):
            return False
        movable = [each for each in slots if each.blocking.pod.metadata.deletion_timestamp is None]
        slot = max(movable, key=lambda each: each.pod.priority, default=None)
        if slot is None or not self._nodes.fits_without(slot.pod, ending):
            return False
        slot.blocking = ending
        return True

    # -- choosing nodes ---------------------------------------------------------------------------------------------

    def _handle_loss(self, pod: PodInfo, waits_since_s: float) -> bool:
        """Choose a node to reserve for *pod* if another scheduler has just taken its resources. Return True if chosen.

        Only bindings since *waits_since_s*, of pods with no higher priority, count. Each such binding lets one more of
        Berth's pods reserve a node. A pod that already has a node chooses again only if it has been starved the
        longest, and no part of what it lacks is free on that node yet.
        """
        if (loser := self._losers.get(pod.uid)) and not self._nodes.lacks_only_resources(pod, loser.node_name):
            del self._losers[pod.uid]
            loser = None
        if not self._recent:
            return False
        if loser:
            is_longest_starved = pod.uid == next(iter(self._losers))
            if not is_longest_starved or self._is_partly_free(loser):
                return False
        now_s = self._core.tasks.now_s
        since_s = max(waits_since_s, now_s - _RECENT_S, loser.lost_s + 1e-6 if loser else 0.0)
        winners = (each for each in self._recent if each.time_s >= since_s and each.pod.priority <= pod.priority)
        taken = next((each for each in winners if self._nodes.has_taken_resources(each.pod, pod)), None)
        if taken is None or not self._allowance(pod) or not self._nodes.fits_without(pod, taken.pod):
            return False
        if loser is None:
            self._recent.remove(taken)
        if (rows := self._nodes.full_rows(pod)) is None:
            return False
        likeliest = self._nodes.likeliest(pod, rows, self._taken_nodes(pod))[:1]
        blocking = next((each for each in likeliest if self._nodes.fits_without(pod, each)), taken.pod)
        until_s = now_s + max(_LEAST_PATIENCE_S, now_s - waits_since_s)
        self._losers[pod.uid] = _Slot(pod, blocking, RowSet.of(rows), now_s, until_s)
        return True

    def _sync(self, lowest: float) -> None:
        """Drop expired starvation records, and choose nodes to reserve for a few of Berth's unschedulable pods.

        A pod qualifies if its priority exceeds *lowest*, the lowest priority among other schedulers' pending pods.
        """
        now_s = self._core.tasks.now_s
        self._losers = {
            uid: each for uid, each in self._losers.items() if now_s < each.until_s and self._waits(each.pod)
        }
        self._reservations = [reservation for reservation in self._reservations if reservation.virtual_pods]
        self._failed = {uid: pod for uid, pod in self._failed.items() if self._cluster.pending(pod.pod)}
        urgent = {uid for uid, pod in self._failed.items() if pod.priority > lowest and self._waits(pod)}
        self._urgent = {uid: slots for uid, slots in self._urgent.items() if uid in urgent}
        self._unexamined = {uid: pod for uid, pod in self._unexamined.items() if uid in urgent}
        for pod in sorted(self._unexamined.values(), key=lambda each: -each.priority)[:_EXAMINED_AT_ONCE]:
            del self._unexamined[pod.uid]
            if not self._has_node(pod):
                self._examine(pod)

    def _examine(self, pod: PodInfo) -> None:
        """Choose nodes to reserve for *pod* among those that another scheduler could give to a lower-priority pod."""
        if (rows := self._nodes.full_rows(pod)) is None:
            return
        before = {each.node_name for each in self._urgent.pop(pod.uid, ())}
        current_rows = np.array(
            [row for row in map(self._table.row_of, sorted(before)) if row is not None], dtype=np.intp
        )
        # Prefer the pod's current nodes, because each change costs writes.
        candidates = chain(
            self._nodes.likeliest(pod, current_rows),
            self._nodes.likeliest(pod, np.setdiff1d(rows, current_rows), self._taken_nodes(pod)),
        )
        lower = self._foreign.below(pod.priority)
        wanted = (each for each in candidates if self._foreign.could_replace(lower, each))
        tried = islice(wanted, min(_MOST_OF_URGENT, self._allowance(pod)))
        full = RowSet.of(rows)
        if slots := [_Slot(pod, each, full) for each in tried if self._nodes.fits_without(pod, each)]:
            self._urgent[pod.uid] = slots

    def _slots(self) -> Iterator[_Slot]:
        return chain(self._losers.values(), *self._urgent.values())

    def _taken_nodes(self, pod: PodInfo) -> set[str]:
        return {
            each.node_name for each in self._slots() if each.pod.uid != pod.uid and each.pod.priority >= pod.priority
        }

    def _allowance(self, pod: PodInfo) -> int:
        """Return on how many nodes *pod* may reserve resources, so that another scheduler does not take them.

        Such reservations are capped per cluster and per namespace. Only those of other pods with at least the same
        priority count towards the caps.
        """
        counted = (each.pod for each in self._slots() if each.pod.uid != pod.uid and each.pod.priority >= pod.priority)
        namespaces = [each.pod.metadata.namespace for each in counted]
        of_namespace = namespaces.count(pod.pod.metadata.namespace)
        return max(0, min(_MOST_SLOTS - len(namespaces), _MOST_OF_NAMESPACE - of_namespace))

    def _blocking_pods(self, slot: _Slot) -> list[PodInfo]:
        """Return the running pod that must finish before a starved pod fits on its chosen node, or an empty list.

        If the pod recorded in *slot* is gone, pick another one on that node.
        """
        row = self._table.row_of(slot.node_name)
        if row is None or slot.blocking.uid in self._table.pods(row):
            return [slot.blocking]
        return self._nodes.likeliest(slot.pod, np.array([row], dtype=np.intp))

    def _waits(self, pod: PodInfo) -> bool:
        pending = self._cluster.pending(pod.pod)
        entry = self._core.queue.get(pod.key)
        if pending is None or (entry is not None and entry.gated):
            return False
        return not (pending.metadata.deletion_timestamp or self._foreign.is_foreign(pending))

    def _has_node(self, pod: PodInfo) -> bool:
        return self._cluster.is_assumed(pod.uid) or self._cluster.nominations.node_of(pod.uid) is not None

    def _is_partly_free(self, loser: _Slot) -> bool:
        """Return True if the node reserved for a starved pod has part of a lacking resource free, like 1 of 4 GPUs."""
        row = self._table.row_of(loser.node_name)
        lacking = {} if row is None else lacks(self._cluster, free_on(self._table, row), loser.pod)
        return any(amount < loser.pod.asked.get(name, 1) for name, amount in lacking.items())
