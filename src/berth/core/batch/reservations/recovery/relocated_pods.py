"""Reserves a node for the replacement of a pod within guarantee that a reclaim has evicted; see `reclaim.relocation`.

The reservation counts against the queue's quota. Otherwise other pods of the queue would seem to be within its
guarantee, and would reclaim. Once a pending pod of the same controller exists, the reservation becomes its nomination.
"""

import math
from collections.abc import Sequence
from typing import Final

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.jobs.group import is_of_job
from berth.core.cluster.pod_deadlines import grace_period_s
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.message_formatting import name_for, time_text
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.reservations.virtual_pods import ReservationKind, virtual_pod_for
from berth.core.cluster.reservations.wait_cause_messages import WaitCause, WaitKind
from berth.core.scheduling.core_state import CoreState

# After the end of the evicted pod.
_REPLACED_BY_JOB_WITHIN_S: Final = 660.0  # the Job controller backs off for up to ten minutes
_REPLACED_WITHIN_S: Final = 60.0  # a ReplicaSet reacts at once, unless its controller is restarting


class _KeptPlace(NodeReservation, eq=False, kw_only=True):
    """The place of one replacement. The *owner* is the uid of the *evicted* pod's controller."""

    evicted: PodInfo

    def is_for(self, pod: PodInfo) -> bool:
        return pod.pod.metadata.controller_uid == self.owner

    def cause(self, namespace: str) -> WaitCause:
        return WaitCause(WaitKind.RELOCATION, name_for(self.evicted, namespace))

    def explain(self, namespace: str) -> str:
        return f"{self.cause(namespace).clause} {self.ending()}"

    def ending(self) -> str:
        return f"until {time_text(self.until_s)} at the latest"


class RelocatedPods:
    """Creates the reservations for replacements, hands them over, and lets them expire.

    Attributes:
        next_end_s: the time at which `expire` has work.
    """

    def __init__(self, core: CoreState) -> None:
        self._core = core
        self._cluster = core.cluster
        self._places: dict[PodUid, _KeptPlace] = {}  # by the uid of the evicted pod
        self._arrived: list[Pod] = []
        self._follows_pods = False
        self.next_end_s = math.inf

    def keep(self, relocated: Sequence[PodInfo]) -> None:
        """Reserve the node in the `spec.nodeName` of each of the *relocated* pods, which are about to be evicted."""
        if relocated and not self._follows_pods:  # most clusters never relocate, and need not pay for each pod event
            self._follows_pods = True
            self._cluster.pod_feed.follow(self._pod_changed)
        for pod in relocated:
            self._release(pod.uid)  # after a refused eviction, the pod is chosen again
            grace_s = min(grace_period_s(pod.pod), self._cluster.preemptions.max_reclaim_grace_s)
            within_s = _REPLACED_BY_JOB_WITHIN_S if is_of_job(pod.pod) else _REPLACED_WITHIN_S
            place = self._places[pod.uid] = _KeptPlace(
                owner=pod.pod.metadata.controller_uid or "",
                owner_name=pod.key,
                precedence=(),  # before all started gangs
                until_s=self._core.tasks.now_s + grace_s + within_s,
                evicted=pod,
            )
            virtual_pod = virtual_pod_for(pod, pod.pod.spec.node_name, ReservationKind.RELOCATED)
            self._cluster.reservations.add(place, virtual_pod)
            self.next_end_s = min(self.next_end_s, place.until_s)

    def _pod_changed(self, _old: None, pod: Pod) -> None:
        if self._places and not pod.spec.node_name:
            self._arrived.append(pod)

    def hand_over(self) -> bool:
        """Nominate each replacement that this event has brought to its reserved node. Return True if there was one."""
        arrived = self._arrived
        self._arrived = []
        return any([self._hand_over_to(pod) for pod in arrived])  # noqa: C419 - every pod must be handled

    def _hand_over_to(self, pod: Pod) -> bool:
        entry = self._core.queue.get(pod.key)
        if entry is None or pod.spec.scheduling_gates or self._cluster.nominations.node_of(entry.uid):
            return False
        place = next((place for place in self._places.values() if place.is_for(entry.info)), None)
        if place is None:
            return False
        self._cluster.nominations.add(entry.info, place.node_names[0])
        self._release(place.evicted.uid)
        self._core.queue.activate([entry.pod])  # the reservation may have kept its queue at the limit
        return True

    def expire(self) -> None:
        for uid, place in list(self._places.items()):
            if place.until_s <= self._core.tasks.now_s:
                self._release(uid)

    def _release(self, uid: PodUid) -> None:
        if place := self._places.pop(uid, None):
            self._cluster.reservations.shrink(place, 0)
            self.next_end_s = min((other.until_s for other in self._places.values()), default=math.inf)
