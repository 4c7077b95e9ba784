"""Estimates whether Berth has seen all bindings that another scheduler had decided by a given time.

An idle kube-scheduler's binding is visible within tens of milliseconds. But if 8 nodes are added for 250 pending pods,
kube-scheduler assumes all pods at once, and then binds 50 per second, in the order of its decisions. A scheduler has
therefore *caught up* with a time when it writes the result for a pod that arrived later, or when its writes pause. New
pods can only shorten a wait, however many a tenant creates.

A slow API server increases the lag. Berth estimates that from the latency of its own writes.
"""

from collections.abc import Callable
from typing import Final

import msgspec

LONGEST_WAIT_S: Final = 30.0  # for a scheduler without a backlog; a webhook can hold a write for so long
# The time for the other scheduler to see a change, and for Berth to see that scheduler's earlier decisions.
_LEAST_LAG_S: Final = 0.4
_LONGEST_LAG_S: Final = 5.0  # one stalled request must not stop all contested bindings
_LAG_PER_WRITE: Final = 4  # the other side needs a watch, a cycle and a write, and may get less CPU than Berth
_REMEMBERED_S: Final = 15.0  # a slow write counts for so long, since an overload rarely ends sooner
# Free resources count as declined after this many lags; fewer would misread a briefly busy scheduler.
UNUSED_LAGS: Final = 2.5
_ROUNDING_S: Final = 1e-6
_POLL_S: Final = 0.1  # a foreign pod on the node itself ends a wait at once
# The interval grows to this share of the time waited, since hundreds of pods may poll on a busy machine.
_POLL_SHARE: Final = 0.1
_LONGEST_POLL_S: Final = 3.0  # a wait of many minutes must still end soon after its cause


def pause_after(waited_s: float) -> float:
    """Return the polling interval in seconds for a binding that has waited *waited_s* for another scheduler."""
    return min(max(_POLL_S, _POLL_SHARE * waited_s), _LONGEST_POLL_S)


class _Writes(msgspec.Struct):
    """The time of a scheduler's last write, and the arrival of the newest pod for which it has written a result."""

    last_s: float = 0.0
    newest_arrival_s: float = 0.0


class ForeignSchedulerLag:
    """Estimates how long other schedulers' decisions take to become visible, from their writes and the API latency."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._writes: dict[str, _Writes] = {}  # by scheduler name
        self._measured_lag_s = 0.0
        self._measured_until_s = 0.0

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
        writes = self._writes.setdefault(scheduler_name, _Writes())
        writes.last_s = self._clock()
        writes.newest_arrival_s = max(writes.newest_arrival_s, arrival_s)

    def is_behind(self, scheduler_name: str, time_s: float) -> bool:
        """Return True if another scheduler seems to be still writing its results for pods that arrived before *time_s*.

        That is presumed if it has written a result just now, but none for a pod that arrived later. From 30 s after
        *time_s*, the result is always False; `ForeignBacklogs` covers longer delays.
        """
        writes = self._writes.get(scheduler_name)
        if writes is None or self._clock() >= time_s + LONGEST_WAIT_S:
            return False
        return writes.newest_arrival_s <= time_s and not self._has_lag_elapsed(writes.last_s)

    def has_caught_up(self, scheduler_name: str, time_s: float) -> bool:
        """Return True if all bindings that a scheduler had decided by *time_s* should be visible by now."""
        return self._has_lag_elapsed(time_s) and not self.is_behind(scheduler_name, time_s)

    def has_declined(self, scheduler_name: str, time_s: float) -> bool:
        """Return True if another scheduler has had enough time to use resources that became free at *time_s*.

        If the resources are still free, the caller can conclude that this scheduler's pending pods will not take them.
        """
        return self._clock() >= time_s + UNUSED_LAGS * self.lag_s and not self.is_behind(scheduler_name, time_s)

    def _has_lag_elapsed(self, time_s: float) -> bool:
        return self._clock() + _ROUNDING_S >= time_s + self.lag_s
