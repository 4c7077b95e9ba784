"""Estimates whether Berth has seen all bindings that another scheduler had decided by a given time.

An idle kube-scheduler's binding is visible within tens of milliseconds. But if 8 nodes are added for 250 pending pods,
kube-scheduler assumes all pods at once, and then binds 50 per second, in the order of its decisions. A scheduler has
therefore *caught up* with a time when it writes the result for a pod that arrived later, or when its writes pause. New
pods can only shorten a wait, however many a tenant creates.

kube-scheduler writes a result for every pod that it tries. So while its results come late, a pod without one is
probably in the backlog, however slow the writes are, and a pause must be long compared with their measured rate. Pods
that are marked as unschedulable may instead be a queue, from which the scheduler starts a few each second. Only fast
writes show a backlog of such pods.

A slow API server increases the lag. Berth estimates that from the latency of its own writes.
"""

import math
from collections import Counter, deque
from collections.abc import Callable
from typing import Final

import msgspec

LONGEST_WAIT_S: Final = 30.0  # for a scheduler without a backlog; a webhook can hold a write for so long
BATCH_SCHEDULERS: Final = frozenset({"volcano", "yunikorn", "kai-scheduler"})
"""These schedulers ignore gated pods, and may leave the pods in their queues without a result."""

# The time for the other scheduler to see a change, and for Berth to see that scheduler's earlier decisions.
_LEAST_LAG_S: Final = 0.4
_LONGEST_LAG_S: Final = 5.0  # one stalled request must not stop all contested bindings
_LAG_PER_WRITE: Final = 4  # the other side needs a watch, a cycle and a write, and may get less CPU than Berth
_REMEMBERED_S: Final = 15.0  # a slow write counts for so long, since an overload rarely ends sooner
# Free resources count as declined after this many lags; fewer would misread a briefly busy scheduler.
_UNUSED_LAGS: Final = 2.5
_FAST_WRITES: Final = 3  # within one lag; 50 requests a second allow that even if each pod needs four
_FAST_BATCH_WRITES: Final = 10  # a queue of short jobs can start 20 pods a second
_PAUSE_PER_GAP: Final = 4  # a rate limit spaces the writes evenly, but some requests write no result
_LEAST_PAUSE_S: Final = 1.2  # the first writes of a burst pass the rate limit at once, and do not show its rate
LONGEST_PAUSE_S: Final = 2.5  # a scheduler with a backlog writes more often, even with a limit of one request a second
_ROUNDING_S: Final = 1e-6
_POLL_S: Final = 0.1  # a foreign pod on the node itself ends a wait at once
# The interval grows to this share of the time waited, since hundreds of pods may poll on a busy machine.
_POLL_SHARE: Final = 0.1
_LONGEST_POLL_S: Final = 3.0  # a wait of many minutes must still end soon after its cause


def pause_after(waited_s: float) -> float:
    """Return the polling interval in seconds for a binding that has waited *waited_s* for another scheduler."""
    return min(max(_POLL_S, _POLL_SHARE * waited_s), _LONGEST_POLL_S)


class _Writes(msgspec.Struct):
    """The times of a scheduler's last writes, and the arrival of the newest pod for which it has written a result."""

    num_for_fast: int
    times_s: deque[float] = msgspec.field(default_factory=lambda: deque(maxlen=_FAST_BATCH_WRITES))
    newest_arrival_s: float = 0.0

    def fast_until_s(self, lag_s: float) -> float:
        return self.times_s[-self.num_for_fast] + lag_s if len(self.times_s) >= self.num_for_fast else -math.inf

    def slow_until_s(self, lag_s: float) -> float:
        """Return when the scheduler's silence would be a pause, at the rate of its last writes."""
        if self.times_s[-1] <= self.newest_arrival_s + lag_s:  # the last result was prompt
            return self.times_s[-1] + lag_s
        gap_s = (self.times_s[-1] - self.times_s[0]) / (len(self.times_s) - 1) if len(self.times_s) > 1 else math.inf
        return self.times_s[-1] + max(lag_s, min(max(_LEAST_PAUSE_S, _PAUSE_PER_GAP * gap_s), LONGEST_PAUSE_S))


class ForeignSchedulerLag:
    """Estimates how long other schedulers' decisions take to become visible, from their writes and the API latency.

    Attributes:
        num_results: by scheduler name, how often that scheduler has bound a pod or marked a pod as unschedulable.
    """

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._writes: dict[str, _Writes] = {}  # by scheduler name
        self._measured_lag_s = 0.0
        self._measured_until_s = 0.0
        self.num_results = Counter[str]()

    @property
    def lag_s(self) -> float:
        """The estimated time until an idle scheduler's reaction to a change appears in Berth's watch."""
        return max(_LEAST_LAG_S, self._measured_lag_s if self._clock() < self._measured_until_s else 0.0)

    def own_write_took(self, seconds: float) -> None:
        """Update the lag estimate with the time that one of Berth's writes took to appear in its watch."""
        lag_s = min(_LAG_PER_WRITE * seconds, _LONGEST_LAG_S)
        if lag_s >= self.lag_s:
            self._measured_lag_s = lag_s
            self._measured_until_s = self._clock() + _REMEMBERED_S

    def record_decision(self, scheduler_name: str, arrival_s: float) -> None:
        """Record that a scheduler has bound, or marked as unschedulable, a pod that Berth first saw at *arrival_s*."""
        if scheduler_name not in self._writes:
            is_batch = scheduler_name in BATCH_SCHEDULERS
            self._writes[scheduler_name] = _Writes(_FAST_BATCH_WRITES if is_batch else _FAST_WRITES)
        writes = self._writes[scheduler_name]
        writes.times_s.append(self._clock())
        writes.newest_arrival_s = max(writes.newest_arrival_s, arrival_s)
        self.num_results[scheduler_name] += 1

    def behind_until_s(self, scheduler_name: str, time_s: float, *, is_tried: bool) -> float:
        """Return until when a scheduler's backlog may hide a binding that was decided by *time_s*, if no write follows.

        *is_tried* is True if the pod in question is marked as unschedulable. Other pods may also be behind the fast
        writes under another name, because the profiles of one kube-scheduler share a rate limit.
        """
        own = self._writes.get(scheduler_name)
        if own and own.newest_arrival_s > time_s:
            return -math.inf
        if is_tried or scheduler_name in BATCH_SCHEDULERS:
            return own.fast_until_s(self.lag_s) if own else -math.inf
        ends_s = [each.fast_until_s(self.lag_s) for each in self._writes.values() if each.newest_arrival_s <= time_s]
        return max([*ends_s, own.slow_until_s(self.lag_s) if own else -math.inf])

    def has_declined(self, scheduler_name: str, time_s: float) -> bool:
        """Return True if another scheduler has had enough time to use resources that became free at *time_s*.

        If the resources are still free, the caller can conclude that this scheduler's unschedulable pods will not take
        them.
        """
        behind_until_s = self.behind_until_s(scheduler_name, time_s, is_tried=True)
        return self._clock() >= max(time_s + _UNUSED_LAGS * self.lag_s, behind_until_s)

    def has_lag_elapsed(self, time_s: float) -> bool:
        return self._clock() + _ROUNDING_S >= time_s + self.lag_s
