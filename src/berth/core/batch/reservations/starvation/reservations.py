"""Stores the reservations of long-waiting jobs, and the virtual (in-memory) pods that occupy the reserved resources.

Each tenant queue has at most one node reservation per GPU model. All pods without a queue share one.

A pod may backfill reserved resources if it finishes before the pods that block the owner. A scheduling cycle reads no
clock, so each virtual pod carries the remaining backfill window. The window shrinks in steps, ahead of time: with 800
seconds left, it is 700 seconds for the next 100 seconds.

The module `access` decides which other jobs may use a reservation.
"""

import math
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Final

from berth.api.meta import PodUid
from berth.core.batch.reservations.bypass_policy import BypassPolicy
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.message_formatting import name_for, pod_name_for, some_names, time_text
from berth.core.cluster.reservations.node_reservations import NodeReservation, NodeReservations
from berth.core.cluster.reservations.virtual_pods import ReservationKind, virtual_pod_for
from berth.core.cluster.reservations.wait_cause_messages import WaitCause, WaitKind
from berth.core.cluster.table.changelog import Mark
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry

_STEP_SHARE: Final = 1 / 8  # of the time left; each step replaces all virtual pods, about 50 times for an hour
_LEAST_STEP_S: Final = 1.0  # the shortest period of `StarvationReservations.sync`


class StarvationReservation(NodeReservation, eq=False, kw_only=True):
    """Node resources or quota reserved for one long-waiting pod or gang (the owner), so that it cannot starve.

    The *blocking pods* are the running pods that must finish before the owner can start. In-memory (virtual) pods
    occupy the reserved node resources. A quota reservation has none.

    Attributes:
        place: the tenant queue, or queue and GPU models, that the reservation is stored under. Each has at most one.
        tenant_queue: the name of the owner's tenant queue, or an empty string.
        since_s: the start of the reservation.
        bypass_policy: decides which other jobs may use the reservation.
        is_within_guarantee: the queue's guarantee covers the members.
        is_for_fair_share: the reserved node was chosen to raise the queue's share; see `underserved_queues`.
        waiting: all pending pods of the owner, including those beyond a gang's minimum.
        fewest_blocking: the lowest number of blocking pods so far. A new minimum counts as progress.
        backfill_until_s: pods that finish by then may backfill. None if no blocking pod has a known deadline.
        step_at_s: the time by which the longest run time that is allowed for backfill must be lowered again.
        largest: the largest request for each resource among the members.
        mark: the position in the node change log up to which no member fitted on an unreserved node.
        early_search_s: the last time at which such a node caused the reserved nodes to be chosen again early.
        early_search_blocking: *fewest_blocking* at that time. Reset when a search changes the number of blocking pods.
    """

    entry: QueueEntry
    place: Hashable
    tenant_queue: str
    since_s: float
    bypass_policy: BypassPolicy
    is_within_guarantee: bool = False
    is_for_fair_share: bool = False
    waiting: frozenset[PodUid] = frozenset()
    fewest_blocking: float = math.inf
    backfill_until_s: float | None = None
    step_at_s: float = math.inf
    largest: Mapping[str, int] = {}
    mark: Mark | None = None
    early_search_s: float = -math.inf
    early_search_blocking: float = math.inf

    def is_for(self, pod: PodInfo) -> bool:
        return pod.uid in self.waiting

    @property
    def owner_job(self) -> Group | PodInfo:
        return self.entry.root if isinstance(self.entry, GroupEntry) else self.entry.info

    def explain(self, namespace: str) -> str:
        return f"{self.cause(namespace).clause}, {self.ending()}"

    def ending(self) -> str:
        text = f"until that starts, or until {time_text(self.until_s)} if no pod ends there"
        if self.step_at_s == math.inf or self.backfill_until_s is None:
            return f"{text}. A pod of higher priority may use it"
        backfill_pod = (
            f"a pod whose activeDeadlineSeconds and grace period end well before {time_text(self.backfill_until_s)}"
        )
        return f"{text}. A pod of higher priority may use it, and so may {backfill_pod}"

    def cause(self, namespace: str) -> WaitCause:
        return WaitCause(WaitKind.STARVATION_RESERVATION, name_for(self.owner_job, namespace))

    def own_cause(self) -> WaitCause:
        """Return the explanation for the owner's status message: its reserved nodes, and how many pods must finish."""
        place = f"on {some_names(self.node_names)} since {time_text(math.floor(self.since_s))}"
        return WaitCause(
            WaitKind.OWN_RESERVATION, detail=f"{place}, where it awaits the end of {len(self.blocking_pods)} pod(s)"
        )

    def given_up_text(self) -> str:
        if not self.blocking_pods:
            return "quota is no longer reserved for it, because it has found no nodes"
        namespace = (self.members or self.entry.members)[0].pod.metadata.namespace
        nodes = some_names(pod.pod.spec.node_name for pod in self.blocking_pods)
        pods = some_names(pod_name_for(pod, namespace) for pod in self.blocking_pods)
        subject = "resources are" if self.virtual_pods else "quota is"
        reason = f"{len(self.blocking_pods)} pod(s) on {nodes} did not end: {pods}"
        return f"{subject} no longer reserved for it, because {reason}"


class StarvationReservations:
    """Stores the node resources that are reserved for long-waiting jobs, so that smaller jobs cannot starve them."""

    def __init__(self, reservations: NodeReservations, clock: Callable[[], float]) -> None:
        self._reservations = reservations
        self._clock = clock
        self._by_place: dict[Hashable, StarvationReservation] = {}
        self._by_owner: dict[str, StarvationReservation] = {}

    def __len__(self) -> int:
        return len(self._by_owner)

    def __iter__(self) -> Iterator[StarvationReservation]:
        return iter(self._by_owner.values())

    def of(self, key: str) -> StarvationReservation | None:
        """Return the reservation owned by the pod or root group with this *key*."""
        return self._by_owner.get(key)

    def at(self, place: Hashable) -> StarvationReservation | None:
        return self._by_place.get(place)

    def in_queue(self, tenant_queue: str) -> list[StarvationReservation]:
        return [reservation for reservation in self if reservation.tenant_queue == tenant_queue]

    def put(
        self,
        reservation: StarvationReservation,
        members: Sequence[PodInfo],
        backfill_until_s: float | None,
        *,
        is_within_guarantee: bool,
    ) -> None:
        """Reserve resources for *members*, each on the node in its `spec.node_name`.

        Another job's reservation for the same tenant queue and GPU model is released. Other pods may use the resources
        if they are sure to finish by *backfill_until_s*, unless that is None. *is_within_guarantee* tells whether the
        queue's guaranteed quota covers *members*. If it does not, other queues may use the resources for their
        guarantees.
        """
        if (other := self._by_place.get(reservation.place)) is not None and other is not reservation:
            self.release(other.owner)
        self._by_place[reservation.place] = reservation
        self._by_owner[reservation.owner] = reservation
        reservation.waiting = frozenset(member.uid for member in reservation.entry.members)
        before = [(member.uid, _node_and_spec(member)) for member in reservation.members]
        has_same_access = (backfill_until_s, is_within_guarantee) == (
            reservation.backfill_until_s,
            reservation.is_within_guarantee,
        )
        if has_same_access and [(member.uid, _node_and_spec(member)) for member in members] == before:
            return
        extends_backfill = backfill_until_s is not None and (
            reservation.backfill_until_s is None or backfill_until_s > reservation.backfill_until_s
        )
        self._free_all_but(
            reservation, () if extends_backfill or is_within_guarantee < reservation.is_within_guarantee else members
        )
        reservation.members = members
        reservation.is_within_guarantee = is_within_guarantee
        reservation.backfill_until_s = backfill_until_s
        self._nominate(reservation)

    def _free_all_but(self, reservation: StarvationReservation, members: Sequence[PodInfo]) -> None:
        """Release the part of a reservation that its new *members* do not need, and requeue the pods that it blocked.

        The resources of an old member stay reserved if one of *members* has the same node and pod spec.
        """
        staying = Counter(map(_node_and_spec, members))
        for index, member in reversed(list(enumerate(reservation.members))):
            staying[_node_and_spec(member)] -= 1
            if staying[_node_and_spec(member)] < 0:
                self._reservations.free(reservation, index)

    def release(self, key: str) -> None:
        if (reservation := self._by_owner.pop(key, None)) is not None:
            del self._by_place[reservation.place]
            self._reservations.shrink(reservation, 0)

    @property
    def sync_at_s(self) -> float:
        return min((reservation.step_at_s - _LEAST_STEP_S for reservation in self), default=math.inf)

    def sync(self) -> None:
        """Shrink each reservation's backfill window as the expected start of the waiting job approaches.

        The backfill window is the longest time that another pod may run on the reserved resources.
        """
        for reservation in self:
            if reservation.step_at_s <= self._clock() + _LEAST_STEP_S:
                self._nominate(reservation)

    def _nominate(self, reservation: StarvationReservation) -> None:
        now_s = self._clock()
        left_s = 0.0 if reservation.backfill_until_s is None else reservation.backfill_until_s - now_s
        step_s = max(_LEAST_STEP_S, left_s * _STEP_SHARE)
        backfill_window_s = int(left_s - step_s) if left_s >= step_s + 1 else None
        reservation.step_at_s = math.inf if backfill_window_s is None else now_s + step_s
        purpose = (
            ReservationKind.STARVED_WITHIN_GUARANTEE
            if reservation.is_within_guarantee
            else ReservationKind.STARVED_BORROWER
        )
        self._reservations.replace(
            reservation,
            [
                virtual_pod_for(member, member.pod.spec.node_name, purpose, backfill_window_s)
                for member in reservation.members
            ],
        )


def _node_and_spec(member: PodInfo) -> tuple[str, bytes]:
    return member.pod.spec.node_name, member.spec_template
