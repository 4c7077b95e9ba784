"""`Restarts`: says which gangs may be restarting whole, and until when they keep their room.

A JobSet restarts by deleting all its pods, and creating them again. Until the new pods exist, that looks like the end
of a job. So all times are short. A gang whose member has succeeded or was evicted does not count as restarting.
"""

import math
from itertools import takewhile
from typing import Final

import msgspec

from berth.api.pod import Pod
from berth.core.cluster.groups import Group, GroupKey
from berth.core.cluster.kueue_gangs import has_ended

_CREATED_WITHIN_S: Final = 10.0  # after the last old pod; controllers create the new ones at once
_TRIED_WITHIN_S: Final = 10.0  # further time for new pods that exist; it is the longest backoff by default
_ENDED_WITHIN_S: Final = 45.0  # after the first old pod; more than the default grace period
_WITHOUT_OBJECT_S: Final = 2.0  # the pods of a deleted job mostly take longer to end, so it delays nobody
_STEADY_S: Final = 600.0  # beside a run of this length, a restart wastes little
_MOST_SHORT_RUNS: Final = 3  # in a row; a job that fails more often is broken, and must queue again


class Run(msgspec.Struct):
    """The time from one start of a gang to the next.

    Attributes:
        size: the gang's minimum.
        short_runs: how many runs in a row have stopped early.
        has_stopped: at some time, no member was running.
        is_final: no restart is expected.
        awaits_until_s: the new pods must exist by then.
    """

    size: int
    started_s: float
    short_runs: int = 0
    has_stopped: bool = False
    is_final: bool = False
    awaits_until_s: float = math.inf

    @property
    def until_s(self) -> float:
        return self.awaits_until_s + _TRIED_WITHIN_S


class Restarts:
    """The last run of each gang. It outlasts the PodGroup for a moment, since that may be created again."""

    def __init__(self) -> None:
        self._runs: dict[GroupKey, Run] = {}
        self._forget_at_s: dict[GroupKey, float] = {}  # the runs without a PodGroup; the next one is first

    @property
    def next_end_s(self) -> float:
        return next(iter(self._forget_at_s.values()), math.inf)

    def of(self, key: GroupKey) -> Run | None:
        """Return the run of a gang that may be restarting."""
        run = self._runs.get(key)
        return run if run and not run.is_final and (run.has_stopped or key in self._forget_at_s) else None

    def may_follow(self, key: GroupKey) -> bool:
        """Say whether a gang would keep its room if it restarted."""
        return key in self._runs and not self._runs[key].is_final

    def note_loss(self, group: Group, now_s: float, *, is_final: bool) -> None:
        if run := self._runs.get(group.key):
            run.is_final |= is_final
            self.follow(group.key, group, now_s)

    def follow(self, key: GroupKey, group: Group | None, now_s: float) -> None:
        """Follow a change of a group. It is None once it has neither an object nor members."""
        run = self._runs.get(key)
        if run and self._forget_at_s.get(key, math.inf) <= now_s:
            run.is_final = True
        if group is None or group.object is None or group.object.metadata.deletion_timestamp:
            if run:
                self._forget_at_s.setdefault(key, now_s + _WITHOUT_OBJECT_S)
        else:
            self._forget_at_s.pop(key, None)
            if group.spec.min_count == 1 or not group.spec.is_elastic:
                self._runs.pop(key, None)
                return
            if group.bound >= group.spec.min_count:
                started_s = run.started_s if run and not run.has_stopped else now_s
                run = self._runs[key] = Run(group.spec.min_count, started_s, run.short_runs if run else 0)
        if run and group:
            run.is_final |= bool(group.succeeded) or has_ended(group.object)
            if not group.bound:
                _follow_stop(run, group, now_s)

    def expire(self, now_s: float) -> list[GroupKey]:
        """Forget the gangs whose PodGroup has not come back, and return them."""
        keys = list(takewhile(lambda key: self._forget_at_s[key] <= now_s, self._forget_at_s))
        for key in keys:
            del self._forget_at_s[key], self._runs[key]
        return keys


def _follow_stop(run: Run, group: Group, now_s: float) -> None:
    if not run.has_stopped:
        run.has_stopped = True
        run.short_runs = run.short_runs + 1 if now_s - run.started_s < _STEADY_S else 0
        run.is_final |= run.short_runs > _MOST_SHORT_RUNS
        run.is_final |= any(is_disrupted(placed.info.pod) for placed in group.placed.values())
    terminating = len(group.placed) - group.scheduled
    if terminating < run.size:  # until then, the old pods keep the room themselves
        run.awaits_until_s = min(run.awaits_until_s, now_s + (_ENDED_WITHIN_S if terminating else _CREATED_WITHIN_S))
    run.is_final |= run.until_s <= now_s


def is_disrupted(pod: Pod) -> bool:
    return any(
        condition.type == "DisruptionTarget" and condition.status == "True" for condition in pod.status.conditions
    )
