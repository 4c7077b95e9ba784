"""`Restarts`: says which gangs may be restarting whole, and until when they keep their room.

A JobSet restarts by deleting all its pods, and creating them again. Until the new pods exist, that looks like the end
of a job. So all times are short. A gang whose member has succeeded or was preempted does not count as restarting.

A replica of a LeaderWorkerSet loses its PodGroup before its pods end, and an update gives it another one. So a run is
known by `Group.job_key`, and a replica's run outlasts its PodGroups while they have pods.
"""

import math
from collections.abc import Sequence
from typing import Final

import msgspec

from berth.api.meta import ObjectMeta
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.group_kinds import JOB, owner_of
from berth.core.cluster.groups import Group, GroupKey, is_of_job
from berth.core.cluster.kueue_gangs import has_ended
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.heap import KeyedHeap

_CREATED_WITHIN_S: Final = 10.0  # after the last old pod; controllers create the new ones at once
REPLACED_BY_JOB_WITHIN_S: Final = 25.0  # a Job waits 10 s after one lost pod, and 20 s after two
_TRIED_WITHIN_S: Final = 10.0  # further time for new pods that exist; it is the longest backoff by default
_ENDED_WITHIN_S: Final = 290.0  # after the first old pod; a checkpoint takes minutes, and all ends within five
_ENDED_WITHIN_S_BY_OLD_RULES: Final = 45.0
_CLEARED_WITHIN_S: Final = 1800.0  # if new pods wait for one on a dead node; tools and people mostly clear it by then
_WITHOUT_OBJECT_S: Final = 2.0  # the pods of a deleted job mostly take longer to end, so it delays nobody
_LOSSES: Final = "batch.kubernetes.io/job-index-failure-count", "batch.kubernetes.io/job-index-ignored-failure-count"
_FIRST_PAUSE_S: Final = 10.0  # of the Job controller; it doubles with each loss of an index
_LONGEST_PAUSE_S: Final = 600.0
_STEADY_PAUSES: Final = 3  # a run is also short unless it lasts this many times as long as the pause after it
_STEADY_S: Final = 600.0  # beside a run of this length, a restart wastes little
_MOST_SHORT_RUNS: Final = 3  # in a row; a job that fails more often is broken, and must queue again


class Run(msgspec.Struct):
    """The time from one start of a gang to the next.

    Attributes:
        size: the gang's minimum, or the size of a replica.
        short_runs: how many runs in a row have stopped early.
        stopped_s: the first time at which no member was running.
        is_drained: a member has left a cordoned node, so the run is not short by its own fault.
        is_empty: since its stop, all old pods have gone.
        is_final: no restart is expected.
        created_within_s: the new pods must exist so soon after the last old one.
        paused_after: the lost pod after which its Job pauses for so long.
        awaits_until_s: they must exist by then.
    """

    size: int
    started_s: float
    is_replica: bool
    short_runs: int = 0
    stopped_s: float = math.inf
    is_drained: bool = False
    is_empty: bool = False
    is_final: bool = False
    created_within_s: float = _CREATED_WITHIN_S
    paused_after: ObjectMeta | None = None
    awaits_until_s: float = math.inf

    @property
    def has_stopped(self) -> bool:
        return self.stopped_s < math.inf

    @property
    def until_s(self) -> float:
        return self.awaits_until_s + _TRIED_WITHIN_S

    @property
    def is_in_a_loop(self) -> bool:
        return self.short_runs > _MOST_SHORT_RUNS


class Restarts:
    """The last run of each gang. It outlasts the PodGroup for a moment, since that may be created again."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._groups = cluster.groups
        self._runs: dict[GroupKey, Run] = {}
        self._to_forget: KeyedHeap[GroupKey, tuple[float, GroupKey]] = KeyedHeap()  # the runs without a PodGroup

    @property
    def next_end_s(self) -> float:
        first = self._to_forget.peek()
        return first[0] if first else math.inf

    def of(self, key: GroupKey) -> Run | None:
        """Return the run of a gang that may be restarting."""
        run = self._runs.get(key)
        return run if run and not run.is_final and (run.has_stopped or key in self._to_forget) else None

    def may_follow(self, key: GroupKey) -> bool:
        """Say whether a gang would keep its room if it restarted."""
        return key in self._runs and not self._runs[key].is_final

    def end(self, key: GroupKey) -> None:
        if run := self._runs.get(key):
            run.is_final = True

    def member_lost(self, key: GroupKey, pod: Pod) -> None:
        if (run := self._runs.get(key)) is None:
            return
        self._note_cause(run, pod)
        run.is_final |= not self._groups.expects_restarts
        has_failed = is_disrupted(pod) or pod.metadata.deletion_timestamp is None
        if has_failed and is_of_job(pod) and self._groups.has_job_rules:
            run.created_within_s = max(run.created_within_s, after_pause_s(pod))
            run.paused_after = pod.metadata

    def _note_cause(self, run: Run, old: Pod) -> None:
        if is_disrupted(old) or is_preempted(old):
            run.is_final |= is_preempted(old) or not self._groups.has_job_rules
            node = self._cluster.node(old.spec.node_name)
            run.is_drained |= node is not None and node.spec.unschedulable

    def last_run(self, key: GroupKey) -> Run | None:
        return self._runs.get(key)

    def follow(self, key: GroupKey, groups: Sequence[Group], now_s: float) -> None:
        """Follow a change of a job. Its *groups* are those that have an object or members, the newest last."""
        run = self._runs.get(key)
        if run and (forget := self._to_forget.get(key)) and forget[0] <= now_s:
            run.is_final = True
        if groups and _has_object(groups[-1]):
            self._to_forget.remove(key)
            run = self._follow_start(key, groups[-1], now_s)
        elif run and run.is_replica and any(group.placed for group in groups):
            self._to_forget.remove(key)
        elif run and key not in self._to_forget:
            at_s = now_s + (_CREATED_WITHIN_S if run.is_replica else _WITHOUT_OBJECT_S)
            self._to_forget.put(key, (at_s, key), at_s)
        if run and groups:
            newest = groups[-1]
            run.is_final |= bool(newest.succeeded) or has_ended(newest.object)
            if not newest.bound or (run.is_replica and not _has_object(newest)):
                self._follow_stop(run, newest, old_pods(groups), now_s)

    def _follow_start(self, key: GroupKey, group: Group, now_s: float) -> Run | None:
        run = self._runs.get(key)
        size = max(group.spec.min_count, group.job.size if group.job else 0)
        is_replica = key != group.key
        # A replica's size is unknown while all its pods terminate.
        if not group.spec.is_elastic or (size == 1 and not is_replica):
            self._runs.pop(key, None)
        elif group.bound >= size > 1:
            started_s = run.started_s if run and not run.has_stopped else now_s
            self._runs[key] = Run(size, started_s, is_replica, run.short_runs if run else 0)
        return self._runs.get(key)

    def _follow_stop(self, run: Run, group: Group, old: Sequence[PodInfo], now_s: float) -> None:
        if not run.has_stopped:
            run.stopped_s = now_s
            for member in old:
                self._note_cause(run, member.pod)
            is_short = now_s - run.started_s < max(_STEADY_S, _STEADY_PAUSES * run.created_within_s)
            run.short_runs = run.short_runs + (not run.is_drained) if is_short else 0
            run.is_final |= run.is_in_a_loop
        if run.paused_after and self._cluster.objects.version(JOB):  # an old role may not let Berth read Jobs
            job = owner_of(self._cluster.objects, run.paused_after)
            if job is None or not job.replaces_pods:
                run.created_within_s = REPLACED_BY_JOB_WITHIN_S
        if not (old or run.is_empty):
            run.is_empty = True
            if now_s < run.awaits_until_s and run.created_within_s > REPLACED_BY_JOB_WITHIN_S:
                run.awaits_until_s = now_s + run.created_within_s
        is_returning = group.pending and self._groups.interruption_of(group) and now_s < run.awaits_until_s
        if old and is_returning and len(group.pending) < run.size:
            run.awaits_until_s = run.stopped_s + _CLEARED_WITHIN_S
        elif len(old) < run.size:  # until then, the old pods keep the room themselves
            ended_within_s = _ENDED_WITHIN_S if self._groups.has_job_rules else _ENDED_WITHIN_S_BY_OLD_RULES
            run.awaits_until_s = min(run.awaits_until_s, now_s + (ended_within_s if old else run.created_within_s))
        run.is_final |= run.until_s <= now_s

    def expire(self, now_s: float) -> list[GroupKey]:
        """Forget the gangs whose PodGroup has not come back, and return them."""
        keys = []
        while (first := self._to_forget.peek()) and first[0] <= now_s:
            self._to_forget.pop()
            del self._runs[first[1]]
            keys.append(first[1])
        return keys


def old_pods(groups: Sequence[Group]) -> list[PodInfo]:
    """Return the pods of a job that are about to go: the terminating ones, and those of a replica's former PodGroup."""
    return [
        placed.info
        for group in groups
        for placed in group.placed.values()
        if placed.info.pod.metadata.deletion_timestamp
        or (group.job_key != group.key and not (group is groups[-1] and _has_object(group)))
    ]


def _has_object(group: Group) -> bool:
    return group.object is not None and not group.object.metadata.deletion_timestamp


def after_pause_s(lost: Pod) -> float:
    """Return the time within which a Job replaces a failed pod. Only with `backoffLimitPerIndex` is its pause known."""
    counts = (lost.metadata.annotations.get(name, "")[:2] for name in _LOSSES)
    losses = sum(int(text) for text in counts if text.isdecimal())
    return min(_FIRST_PAUSE_S * 2.0**losses, _LONGEST_PAUSE_S) + REPLACED_BY_JOB_WITHIN_S - _FIRST_PAUSE_S


def is_preempted(pod: Pod) -> bool:
    return any(condition.reason == "PreemptionByScheduler" for condition in pod.status.conditions)


def is_disrupted(pod: Pod) -> bool:
    return any(
        condition.type == "DisruptionTarget" and condition.status == "True" for condition in pod.status.conditions
    )
