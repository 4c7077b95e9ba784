"""Counts the crashes of gangs, to find those that are in a crash loop.

While such a gang is stopped, it has neither its old nodes nor its queue position, and must not preempt or reclaim.
No story lasts the day after which the gang may preempt again.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from testkit.stories.judge.snapshot import Group, Pod, Snapshot

# The manual states these thresholds.
_STARTUP_S: Final = 600.0
_STABLE_S: Final = 7200.0
_CRASHES_AT_STARTUP: Final = 4
_CRASHES_AFTER_WORK: Final = 10
_SAME_INCIDENT_S: Final = 360.0  # once a gang has worked, at most one crash counts in this period


@dataclass
class _History:
    started_s: float | None = None  # None while the gang is stopped
    has_failed_member: bool = False
    is_evicted: bool = False
    has_worked: bool = False
    has_just_crashed: bool = False
    crashes: int = 0
    counted_s: float = -math.inf

    @property
    def is_looping(self) -> bool:
        threshold = _CRASHES_AFTER_WORK if self.has_worked else _CRASHES_AT_STARTUP
        return self.started_s is None and self.has_just_crashed and self.crashes >= threshold

    def stop(self, now_s: float) -> None:
        if self.started_s is not None:
            duration_s = now_s - self.started_s
            self.has_just_crashed = self.has_failed_member and not self.is_evicted
            self.has_worked |= duration_s >= _STARTUP_S
            self.started_s = None
            is_same_incident = self.has_worked and now_s < self.counted_s + _SAME_INCIDENT_S
            if duration_s >= _STABLE_S:
                self.crashes = 0
            elif self.has_just_crashed and not is_same_incident:
                self.crashes += 1
                self.counted_s = now_s


class CrashLoops:
    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._histories: dict[str, _History] = {}  # by the key of the group

    def gang_is_whole(self, group: Group) -> None:
        history = self._histories.setdefault(group.key, _History())
        history.is_evicted = False
        if history.started_s is None:
            history.started_s = self._clock()
            history.has_failed_member = False

    def member_preempted(self, group: Group) -> None:
        if history := self._histories.get(group.key):
            history.is_evicted = True
            if not group.running:
                history.stop(self._clock())

    def leader_died(self) -> None:
        self._histories.clear()

    def changed(self, after: Snapshot, lost: Sequence[Pod]) -> None:
        """Record the *lost* members. A pod has failed if it disappears without having been terminating."""
        self._histories = {key: history for key, history in self._histories.items() if key in after.groups}
        for pod in lost:
            if history := self._histories.get(pod.group.key):
                is_deleted = pod.is_leaving or pod.uid in after.pods
                history.has_failed_member |= not is_deleted or bool(pod.replica_size)
                history.is_evicted |= is_deleted and pod.node in after.nodes and after.nodes[pod.node].is_cordoned
        for key in {pod.group.key for pod in lost} & self._histories.keys():
            if not after.groups[key].running:
                self._histories[key].stop(self._clock())

    def describe(self, snapshot: Snapshot) -> None:
        for key, group in snapshot.groups.items():
            group.is_crash_looping = key in self._histories and self._histories[key].is_looping
