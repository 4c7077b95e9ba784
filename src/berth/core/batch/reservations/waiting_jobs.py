"""`WaitingJobs`: what batch scheduling remembers of each pending pod or gang between its attempts.

A job has one `WaitingJobState`, which is created when the first component stores something. `WaitingJobs.end` drops it
when the job gets its nodes or has left the scheduling queue.
"""

import math
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any, NamedTuple, Self

import msgspec

from berth.api.meta import PodUid
from berth.core.batch.reservations.bypass_policy import BypassPolicy
from berth.core.cluster.gpu_model_in_cycle import ModelsOfPods
from berth.core.cluster.jobs.seniority import waits_since_s
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.queue import SchedulingQueue


class StarvationWait(msgspec.Struct):
    """The timers and search state of a pending job that may get a node or quota reservation.

    Attributes:
        since_s: the time since which the job is pending.
        bypass_policy: decides which other jobs may use the job's latest reservation.
        search_at_s: the earliest time of the next search for nodes or quota to reserve.
        wake_at_s: when the reservation should next be created or renewed. A job that waits for nodes is then requeued
            without an event.
        first_reserved_s: the start of the job's first reservation.
        fair_share_until_s: the end of the time in which the job may reserve nodes to raise its queue's share.
        awaited_for_share: the blocking pods of the latest such reservation.
        is_searching: the search was deferred, and a background task is preparing it.
        has_paused: that task has finished, so the search is not deferred again.
        model: the GPU model of the latest reservation. It is searched first, to keep the accumulated resources.
        places: the keys of the reservations that the job last competed for: a tenant queue, or a queue and GPU models.
            Each key allows one reservation.
        behind: a cache of the reservations in the job's namespace whose owners rank before the job, each identified by
            its `BypassPolicy`.
    """

    since_s: float
    bypass_policy: BypassPolicy | None = None
    search_at_s: float = 0.0
    wake_at_s: float = 0.0
    first_reserved_s: float = math.inf
    fair_share_until_s: float = math.inf
    awaited_for_share: Sequence[PodUid] = ()
    is_searching: bool = False
    has_paused: bool = False
    model: str | None = None
    places: Sequence[Hashable] = ()
    behind: set[BypassPolicy] = set()

    @classmethod
    def of(cls, pods: Sequence[PodInfo], now_s: float) -> Self:
        return cls(waits_since_s(pods, now_s))


class NamedReservation(NamedTuple):
    """Identifies a reservation, which may have ended, by its owner's key and its start time."""

    owner: str
    since_s: float


class WaitingJobState(msgspec.Struct, eq=False):
    """The batch state of one pending pod or gang.

    Attributes:
        for_nodes, for_quota: the timers of the job's reservations of each kind. None until it may get one.
        named: the node reservation that the job's status message mentions.
        last_searches: the inputs and the result of the latest search for nodes to reserve, by who has searched.
        allowed_models: the GPU models that the quota allowed at the last check. None unless models have applied.
        tried_models: the options of the last attempt, each with the GPU model of every pod.
        asks_for_nodes_since_s: the start of the delay before the job may preempt. None unless it asks for a scale-up.
        checked_as_colleague_s: when a dry run last asked whether a failing gang blocks the job.
        evicts_again_at_s: when the job may carry out a new preemption, after one that did not let it start.
        relocates_at_s: the time from which the job's next attempt may relocate pods. Infinity unless the job is within
            its guarantee, and finds no victims.
        has_tried_to_relocate: an attempt has searched for pods to relocate, in vain.
        yielded_to: the jobs that the gang's optional members let go first, each with its number of attempts by then.
    """

    entry: QueueEntry
    for_nodes: StarvationWait | None = None
    for_quota: StarvationWait | None = None
    named: NamedReservation | None = None
    last_searches: dict[object, tuple[object, Any]] = {}
    allowed_models: set[str] | None = None
    tried_models: dict[str, ModelsOfPods] = {}
    asks_for_nodes_since_s: float | None = None
    checked_as_colleague_s: float = 0.0
    evicts_again_at_s: float | None = None
    relocates_at_s: float = math.inf
    has_tried_to_relocate: bool = False
    yielded_to: dict[tuple[PodUid, int], int] = {}


class WaitingJobs:
    """Owns the state of all waiting jobs. *release_nodes* ends the node reservation of the job with a given key.

    Attributes:
        states: by the uid of the job's queue entry.
        departed: the uids of the jobs that have stopped waiting for resources during this event. Some are only gated.
    """

    def __init__(self, queue: SchedulingQueue, release_nodes: Callable[[str], None]) -> None:
        self._queue = queue
        self._release_nodes = release_nodes
        self.states: dict[PodUid, WaitingJobState] = {}
        self.departed: list[PodUid] = []

    def __iter__(self) -> Iterator[WaitingJobState]:
        return iter(self.states.values())

    def get(self, entry: QueueEntry) -> WaitingJobState:
        """Return a job's state. If it has none, the result is a blank state that is not stored."""
        state = self.states.get(entry.uid)
        return state if state and state.entry is entry else WaitingJobState(entry)

    def track(self, entry: QueueEntry) -> WaitingJobState:
        """Return a job's state, and store it if it is new. A dry run must not call this with a copy of an entry."""
        state = self.states[entry.uid] = self.get(entry)
        return state

    def end(self, entry: QueueEntry) -> None:
        """Forget everything about a job's wait, and release the nodes that are reserved for it."""
        self.states.pop(entry.uid, None)
        self._release_nodes(entry.key)

    def end_departed(self) -> None:
        """End the wait of each job that has left the scheduling queue during this event."""
        while self.departed:
            if (state := self.states.get(self.departed.pop())) and self.has_left(state.entry):
                self.end(state.entry)

    def has_left(self, entry: QueueEntry) -> bool:
        queued = self._queue.groups.get(entry.key) if entry.is_group else self._queue.get(entry.key)
        return not ((queued and queued.uid == entry.uid) or self._queue.is_in_flight(entry.uid))
