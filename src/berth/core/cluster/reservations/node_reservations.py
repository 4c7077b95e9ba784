"""Stores the reservations of node resources for gangs and pods.

A reservation consists of virtual pods that are nominated to nodes. The filters therefore count it like any nomination,
and it applies again if a lost node returns.

For the scheduling attempt of a job that may use a reservation, the scheduler *opens* the reservation: it removes the
nominations, so that the resources look free. The scheduling queue closes them after each event. A step
within an attempt uses `NodeReservations.opening`, which closes only what that step has opened.
"""

from abc import abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Final

import msgspec

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.backfill import allows_backfill
from berth.core.cluster.reservations.nominations import Nominations
from berth.core.cluster.reservations.preemptions import Preemptions
from berth.core.cluster.reservations.virtual_pods import as_bypassed
from berth.core.cluster.reservations.wait_cause_messages import WaitCause

RECOVERY_RESERVATION_S: Final = 300.0  # from the last loss; a Job backs off for minutes before it replaces a failed pod

Precedence = tuple[float, ...]
"""A sort key for jobs that compete for the same resources or quota. The lower key wins."""


def precedence_of(group: Group) -> Precedence:
    """Return the sort key with which a partially bound or restarting gang competes for reserved resources.

    The lower key wins. Partially bound gangs come first, oldest first, because their bound members waste resources
    while they wait. Restarting gangs follow. Reservations for long-waiting jobs that have not started sort after both.
    """
    return 0, group.is_restarting, *group.age


class NodeReservation(msgspec.Struct, eq=False, kw_only=True):
    """The node resources that are reserved for one gang or pod. Each kind of reservation is a subclass.

    Attributes:
        owner: the key of the group, job or pod that the resources are reserved for.
        owner_name: the owner's namespace and name.
        until_s: the time at which the reservation expires unless it is renewed.
        members: the owner's pending pods, each with its planned node. Only starvation reservations set this.
        blocking_pods: the running pods that must finish before the members can start.
        told: the keys of the pods and groups that have been notified that this reservation blocks them.
    """

    owner: str
    owner_name: str
    precedence: Precedence
    until_s: float
    virtual_pods: list[PodInfo] = []
    members: Sequence[PodInfo] = ()
    blocking_pods: Sequence[PodInfo] = ()
    told: set[str] = set()

    @property
    def next_end_s(self) -> float:
        return self.until_s

    @property
    def may_be_needless(self) -> bool:
        """True if the resources are reserved for a gang's restart, but the gang has no pending pod and may be finished.

        Such a reservation must not make another job preempt pods in another tenant queue.
        """
        return False

    @abstractmethod
    def cause(self, namespace: str) -> WaitCause:
        """Return the wait cause to report to a pod in *namespace* that this reservation blocks."""

    @abstractmethod
    def explain(self, namespace: str) -> str:
        """Return a message for a blocked pod in *namespace*: whom the resources are reserved for, and until when."""

    @abstractmethod
    def ending(self) -> str:
        """Return the part of a message that says when the reservation expires and how to get around it."""

    def is_for(self, pod: PodInfo) -> bool:
        """Return True if *pod* is the reservation's owner, or a member of the owning gang."""
        return pod.key == self.owner

    @property
    def node_names(self) -> list[str]:
        """The names of the reserved nodes, one for each pod that resources are reserved for, so a name may repeat."""
        return [each.pod.status.nominated_node_name for each in self.virtual_pods]


class NodeReservations:
    """All reservations of node resources. Each consists of in-memory (virtual) pods that are nominated to nodes.

    Attributes:
        version: increases when a virtual pod is added or freed.
        opened: the reservations whose nominations are removed at present.
        freed: released virtual pods. The scheduling queue drains this list and requeues the pods that may fit.
    """

    def __init__(self, nominations: Nominations, preemptions: Preemptions) -> None:
        self._nominations = nominations
        self._preemptions = preemptions
        self._reservations: dict[NodeReservation, None] = {}
        self._by_virtual_pod: dict[PodUid, NodeReservation] = {}
        self._bypassed_pods: list[PodInfo] = []
        self.version = 0
        self.opened: list[NodeReservation] = []
        self.freed: list[Pod] = []

    def __len__(self) -> int:
        return len(self._reservations)

    def __iter__(self) -> Iterator[NodeReservation]:
        return iter(self._reservations)

    def virtual_pods(self) -> Iterator[PodInfo]:
        return (virtual_pod for reservation in self._reservations for virtual_pod in reservation.virtual_pods)

    def of(self, virtual_pod: Pod) -> NodeReservation | None:
        return self._by_virtual_pod.get(virtual_pod.uid)

    def on(self, node_names: Iterable[str]) -> list[NodeReservation]:
        """Return the reservations on any of the nodes, except those that the current scheduling attempt may use."""
        uids = (pod.uid for name in node_names for pod in self._nominations.pods_on(name))
        return list(dict.fromkeys(self._by_virtual_pod[uid] for uid in uids if uid in self._by_virtual_pod))

    def counts(self, virtual_pod: Pod, *, against: Pod) -> bool:
        """Return True if the pending pod *against* must treat the resources of a reservation as used.

        *virtual_pod* is the in-memory pod that represents the reservation on a node. The result is False if the
        preemption policy lets *against* ignore it, or if *against* will finish before the resources are needed.
        """
        policy = self._preemptions.policy
        return policy.nomination_counts(virtual_pod, against) and not allows_backfill(virtual_pod, against)

    def add(self, reservation: NodeReservation, virtual_pod: PodInfo) -> None:
        self.version += 1
        self._reservations[reservation] = None
        self._by_virtual_pod[virtual_pod.uid] = reservation
        reservation.virtual_pods.append(virtual_pod)
        self._nominations.add(virtual_pod)

    def replace(self, reservation: NodeReservation, virtual_pods: Sequence[PodInfo]) -> None:
        """Replace the in-memory pods that occupy a reservation's resources, without requeueing any pending pod."""
        while reservation.virtual_pods:
            self._remove(reservation, -1)
        for each in virtual_pods:
            self.add(reservation, each)

    def free(self, reservation: NodeReservation, index: int = -1) -> None:
        """Release one pod's share of a reservation, so that the pending pods that it blocked are requeued.

        *index* selects the share in `reservation.virtual_pods`. The reservation ends with its last share.
        """
        self.version += 1
        virtual_pod = self._remove(reservation, index)
        self.freed.append(virtual_pod.on(virtual_pod.pod.status.nominated_node_name).pod)
        if not reservation.virtual_pods:
            del self._reservations[reservation]

    def _remove(self, reservation: NodeReservation, index: int) -> PodInfo:
        virtual_pod = reservation.virtual_pods.pop(index)
        self._by_virtual_pod.pop(virtual_pod.uid, None)
        self._nominations.delete(virtual_pod.uid)
        return virtual_pod

    def shrink(self, reservation: NodeReservation, count: int) -> None:
        while len(reservation.virtual_pods) > count:
            self.free(reservation)

    def open(self, reservation: NodeReservation) -> None:
        """Make a reservation's resources look free to the filters, until it is closed."""
        self.opened.append(reservation)
        for each in reservation.virtual_pods:
            self._nominations.delete(each.uid)

    def allow_bypass(self, reservations: Iterable[NodeReservation]) -> None:
        """Let pods that are within their queue's guaranteed quota use the reserved resources, until they are closed.

        Those pods still prefer unreserved resources. A reservation that `open` has lifted entirely stays lifted.
        """
        for reservation in reservations:
            if reservation not in self.opened:
                self.open(reservation)
                for virtual_pod in map(as_bypassed, reservation.virtual_pods):
                    self._bypassed_pods.append(virtual_pod)
                    self._nominations.add(virtual_pod)

    @contextmanager
    def opening(self, reservations: Iterable[NodeReservation] = ()) -> Iterator[None]:
        """Open *reservations* for the `with` block. On exit, close these and those that the block has opened.

        A reservation that was open before stays open.
        """
        before = len(self.opened), len(self._bypassed_pods)
        try:
            for reservation in reservations:
                self.open(reservation)
            yield
        finally:
            self._close_after(*before)

    def close(self) -> None:
        """Enforce again all reservations that `open` or `allow_bypass` have lifted."""
        self._close_after(0, 0)

    def _close_after(self, num_opened: int, num_bypassed: int) -> None:
        while len(self._bypassed_pods) > num_bypassed:
            self._nominations.delete(self._bypassed_pods.pop().uid)
        staying = set(self.opened[:num_opened]) if len(self.opened) > num_opened else ()
        while len(self.opened) > num_opened:
            if (reservation := self.opened.pop()) not in staying:
                for each in reservation.virtual_pods:
                    self._nominations.add(each)
