"""`BlockedByReservation`: finds the pending pods and groups that another job's reservation may be blocking.

Reserved resources look free to users, so they need an explanation. For example, a gang loses a member with 8 GPUs, and
the node is reserved for the replacement. If another gang is rejected meanwhile, a report is queued within a second.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

import numpy as np

from berth.api.quantity import QuantityError
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation, NodeReservations
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.table.slots import matches_node_constraints, slots_on_nodes
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.pending_reports import ReportKind, Reports

_REPORT_AFTER_S: Final = 1.0  # by then, a gang that is merely finishing pod by pod has no reservation left

_Requests = tuple[tuple[str, int], ...]


class _Index(NamedTuple):
    """A cached list of the virtual pods, which occupy reserved node resources in the scheduler's cache.

    Each is paired with its reservation, and *rows* has the index of its node in the node table. *key* is the version of
    the reservations and nodes from which the list was built. Every failed attempt reads the list, but few attempts
    invalidate it.
    """

    key: object
    rows: Rows
    virtual_pods: Sequence[tuple[NodeReservation, PodInfo]]


def _excuse_none(_reservation: NodeReservation) -> bool:
    return False


class BlockedByReservation:
    """Collects the jobs that may be blocked by resources reserved for others, to tell their users at `report_at_s`."""

    def __init__(self, reservations: NodeReservations, reports: Reports, clock: Callable[[], float]) -> None:
        self._reservations = reservations
        self._reports = reports
        self._clock = clock
        self._index = _Index(None, np.zeros(0, dtype=np.intp), ())
        self._with_free_key: object = None
        self._with_free: dict[_Requests, list[int]] = {}
        self._rejected: dict[str, QueueEntry] = {}
        self._not_retried: dict[str, QueueEntry] = {}
        self._outdated: dict[str, QueueEntry] = {}
        self._notified: dict[NodeReservation, dict[str, QueueEntry]] = {}  # their messages name the reservation
        self.report_at_s = math.inf

    def note(self, entry: QueueEntry, *, has_failed: bool = True) -> None:
        """Schedule a check of whether a reservation blocks a pending pod or group, so that its status can say so.

        Nothing happens if no node resources are reserved. *has_failed* is False if the job had no new scheduling
        attempt. The check is then skipped if all reservations are for starving jobs, and none is of another kind, such
        as for the replacement of a lost gang member.
        """
        if self._reservations:
            (self._rejected if has_failed else self._not_retried)[entry.key] = entry
            self.report_at_s = min(self.report_at_s, self._clock() + _REPORT_AFTER_S)

    def report_when_ended(self, reservation: NodeReservation, entry: QueueEntry) -> None:
        """Update the status message of *entry* when *reservation* ends, because the message names it."""
        self._notified.setdefault(reservation, {})[entry.key] = entry

    def on_reservations_ended(self) -> None:
        """Schedule status updates for the jobs whose message blames reserved resources that have been released."""
        for reservation in [reservation for reservation in self._notified if not reservation.virtual_pods]:
            for entry in self._notified.pop(reservation).values():
                self.report_again(entry)

    def report_again(self, entry: QueueEntry) -> None:
        """Schedule a status update for a pod or group whose message may be stale, even if no reservation is left."""
        self._outdated[entry.key] = entry
        self.report_at_s = min(self.report_at_s, self._clock() + _REPORT_AFTER_S)

    def fire_timer(self) -> None:
        if self.report_at_s <= self._clock():
            if not all(reservation.members for reservation in self._reservations):
                self._rejected |= self._not_retried
            for key, entry in (self._outdated | (self._rejected if self._reservations else {})).items():
                self._reports.add(ReportKind.BLOCKED_BY_RESERVATION, key, entry)
            self._rejected = {}
            self._not_retried = {}
            self._outdated = {}
            self.report_at_s = math.inf

    def blocking_reservation(
        self, cluster: Cluster, pods: Sequence[PodInfo], excused: Callable[[NodeReservation], object] = _excuse_none
    ) -> NodeReservation | None:
        """Return another job's reservation on a node that one of *pods* could otherwise use, or None.

        Only requests, node affinity and taints are checked. For each pod, the reservation that ends first is preferred.
        Reservations for which *excused* returns a true value are skipped.
        """
        self._refresh_index(cluster.table)
        with cluster.groups.together(pods):
            return self._first_blocking(cluster.table, _samples(pods), excused)

    def with_free_resources_for(self, table: NodeTable, pods: Sequence[PodInfo]) -> set[NodeReservation]:
        """Return the reservations on nodes that have enough free resources for at least one of *pods*."""
        self._refresh_index(table)
        virtual_pods = self._index.virtual_pods
        return {virtual_pods[at][0] for pod in _samples(pods) for at in self._with_free_resources(table, pod)}

    def _refresh_index(self, table: NodeTable) -> None:
        if self._index.key != (key := (self._reservations.version, table.membership)):
            self._index = _index_of(key, self._reservations, table)

    def _first_blocking(
        self, table: NodeTable, pods: Iterable[PodInfo], excused: Callable[[NodeReservation], object]
    ) -> NodeReservation | None:
        for pod in pods:
            for index in self._with_free_resources(table, pod):
                reservation, virtual_pod = self._index.virtual_pods[index]
                if reservation.is_for(pod) or excused(reservation):
                    continue
                is_blocked = self._reservations.counts(virtual_pod.pod, against=pod.pod)
                if is_blocked and matches_node_constraints(table, self._index.rows.item(index), pod):
                    return reservation
        return None

    def _with_free_resources(self, table: NodeTable, pod: PodInfo) -> list[int]:
        """Return the positions in the index of the virtual pods whose nodes have enough free resources for *pod*.

        One finished pod causes many failed attempts and reports, so equal requests share the result.
        """
        try:
            requests = tuple(each for each in pod.asked.items() if each[1])
        except QuantityError:  # its attempt has reported that
            return []
        if self._with_free_key != (key := (self._index.key, table.mark())):
            self._with_free_key = key
            self._with_free = {}
        if requests not in self._with_free:
            self._with_free[requests] = np.flatnonzero(slots_on_nodes(table, self._index.rows, dict(requests))).tolist()
        return self._with_free[requests]


def _samples(pods: Sequence[PodInfo]) -> Iterable[PodInfo]:
    return {pod.spec_template: pod for pod in pods}.values()


def _index_of(key: object, reservations: NodeReservations, table: NodeTable) -> _Index:
    rows = []
    virtual_pods = []
    for reservation in sorted(reservations, key=lambda reservation: reservation.next_end_s):
        for name, virtual_pod in zip(reservation.node_names, reservation.virtual_pods, strict=True):
            if (row := table.row_of(name)) is not None:
                rows.append(row)
                virtual_pods.append((reservation, virtual_pod))
    return _Index(key, np.array(rows, dtype=np.intp), virtual_pods)
