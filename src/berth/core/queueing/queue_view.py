"""`QueueView`: what code outside the core may ask of the scheduling queue."""

import math
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.framework.events import ClusterEvent
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.queue import BACKOFF, UNSCHEDULABLE, SchedulingQueue


class Place(NamedTuple):
    """Where a pod waits in the scheduling queue.

    Attributes:
        name: the sub-queue, or "gated".
        entry: the entry that gets the attempts, which is its group's if the pod waits with a group.
        latest_retry_s: the time of the next attempt if no event comes earlier. Infinity if no timer is set.
    """

    name: str
    entry: QueueEntry
    latest_retry_s: float = math.inf


class QueueView:
    """Answers questions about the scheduling queue, and offers no way to change it."""

    def __init__(self, queue: SchedulingQueue, cluster: Cluster) -> None:
        self._queue = queue
        self._cluster = cluster

    def __iter__(self) -> Iterator[QueueEntry]:
        return iter(self._queue.sub_queues)

    def unschedulable(self) -> list[QueueEntry]:
        return list(self._queue.sub_queues.unschedulable)

    def get(self, pod: Pod) -> QueueEntry | None:
        """Return the pod's own entry, also if the pod waits with its group."""
        return self._queue.get(pod.key)

    def job_of(self, pod: Pod) -> QueueEntry | None:
        """Return the entry of the group with which the pod waits, or else the pod's own entry."""
        return self._queue.groups.entry_of(pod) or self.get(pod)

    def is_parked(self, entry: QueueEntry) -> bool:
        return self._queue.is_parked(entry)

    def is_in_flight(self, pod: Pod) -> bool:
        return self._queue.is_in_flight(pod.uid)

    def events_of(self, profile_name: str, plugins: set[str]) -> Iterable[ClusterEvent]:
        """Return the cluster events that may requeue a pod that these *plugins* have rejected."""
        return self._queue.hints.events_of(profile_name, plugins)

    def place_of(self, pod: Pod, flush_period_s: float) -> Place | None:
        """Return where a pod waits, or None if it is not queued.

        Unschedulable pods without an event are requeued only at multiples of *flush_period_s*.
        """
        queue = self._queue
        futile = queue.batch_retries.futile
        if (entry := self.get(pod)) is None:
            return None
        if entry.gated:
            return Place("gated", entry)
        name = queue.place_of(pod.key)
        if name == BACKOFF:
            return Place(name, entry, entry.backoff_expiration_s + 1)
        if name == UNSCHEDULABLE:
            return Place(name, entry, (futile.latest_retry_s(entry) // flush_period_s + 1) * flush_period_s)
        group = self._cluster.group_of(pod)
        if group and (of_group := queue.groups.get(self._cluster.groups.root(group).key)):
            name, latest_s = queue.group_place(of_group)
            may_be_skipped = latest_s == futile.next_check_s(of_group)
            return Place(name, of_group, futile.latest_retry_s(of_group) if may_be_skipped else latest_s)
        return Place(name, entry)
