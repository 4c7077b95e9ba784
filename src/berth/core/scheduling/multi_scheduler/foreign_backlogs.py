"""Detects which of another scheduler's pods may still have the allocation of a device in that scheduler's backlog.

kube-scheduler's writes queue in one line behind its rate limit of 50 a second. After a burst of 15,000 pods, a decision
stays invisible for 5 minutes. A pod with a ResourceClaim queues up to four times: for its nomination, the claim's
finalizer, the allocation and the binding. No fixed timeout covers that, so Berth watches the line instead.

A scheduler shows a *backlog* if it writes without a pause, and its first write for a pod comes 5 s or more after the
pod's arrival. A late write after a pause shows nothing: the pod may have waited in Permit, or in a batch scheduler's
queue. Later writes have no known start, because the pod may have waited for a volume or for free resources. They show a
backlog only if none is prompt. A scheduler that is down, idle or prompt thus has no backlog.

A pod is *overtaken* once its scheduler has written a result for a pod of no higher priority that was queued after the
pod's last visible change. The scheduler takes pods by priority and then by age, so it has no write left for that pod.

A scheduler that keeps rewriting the messages of its unschedulable pods looks as if it had a backlog. That backlog is
only one pass over those pods, because each rejection was queued after the pod's previous one. Such rewrites overtake
any priority if they come in quick succession. kube-scheduler waits for each rejection to be written, so its line is
short then. With SchedulerAsyncAPICalls it does not wait, and reaches all priorities soon.

The profiles of one kube-scheduler share the line, and nothing shows which names belong to one process. A backlog under
any name therefore counts, until the pods under that name have overtaken the pod in question.
"""

import math
from collections import deque
from collections.abc import Callable, Iterator
from typing import Final

import msgspec

from berth.api.dra import FINALIZER, ResourceClaim
from berth.api.meta import Condition, PodUid
from berth.api.number_parsing import is_older
from berth.api.pod import Pod
from berth.core.cluster.stores.device_claims import names_of_claims
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import LONGEST_PAUSE_S, LONGEST_WAIT_S

_LATE_S: Final = 5.0  # the fixed waits cover a shorter line, even if a pod has to pass it four times
# A scheduler queues a pod's next write when the last one has returned. A pod that arrives meanwhile gets ahead.
_NEXT_WRITE_S: Final = 5.0

_ClaimKey = tuple[str, str]  # namespace and name


class _Pending(msgspec.Struct):
    """A pending pod of another scheduler.

    Attributes:
        rejected_s: the last visible rejection of the pod, or else its arrival.
        changed_s: the last visible change of the pod's scheduling state or of its claims.
        is_written: True once the pod's scheduler has written anything for the pod.
        rejected_after_s: if the last change was a rejection, the earliest time at which that can have been decided.
    """

    pod: Pod
    arrival_s: float
    rejected_s: float
    changed_s: float
    is_written: bool
    rejected_after_s: float = -math.inf


class _Line(msgspec.Struct):
    """The observations from the writes under one scheduler name.

    Attributes:
        backlog_s: when a write last showed a backlog.
        resumed_s: the first write after the last pause.
        prompt_s: the last prompt write.
        rejected_s: the last rejection of any pod.
        recent: the time of each write of the last `LONGEST_WAIT_S`, with its pod's priority and queueing time.
        reached_s: by priority, the latest queueing time of the earlier writes. The delay lets requests finish that
            have left the line, but are held up, for example by a webhook.
    """

    backlog_s: float = -math.inf
    resumed_s: float = -math.inf
    prompt_s: float = -math.inf
    written_s: float = -math.inf
    rejected_s: float = -math.inf
    recent: deque[tuple[float, float, float]] = msgspec.field(default_factory=deque)
    reached_s: dict[float, float] = {}

    def record(self, pending: _Pending, now_s: float, freed_s: float, *, is_rejection: bool) -> None:
        is_prompt = now_s < pending.changed_s + _LATE_S
        if is_prompt:
            self.prompt_s = now_s
        if now_s > self.written_s + LONGEST_PAUSE_S:
            self.resumed_s = now_s
        is_busy = now_s >= max(self.resumed_s, self.prompt_s, freed_s) + _LATE_S
        is_late = not (is_prompt or pending.is_written) and now_s >= self.resumed_s + LONGEST_PAUSE_S
        if is_busy or is_late:
            self.backlog_s = now_s
        self.written_s = now_s
        self._advance(pending, now_s, is_rejection=is_rejection)

    def _advance(self, pending: _Pending, now_s: float, *, is_rejection: bool) -> None:
        queued_s = pending.rejected_s if is_rejection else pending.arrival_s
        is_quick_rewrite = is_rejection and pending.is_written and now_s <= self.rejected_s + LONGEST_PAUSE_S
        if is_rejection:
            self.rejected_s = now_s
        self.recent.append((now_s, -math.inf if is_quick_rewrite else pending.pod.priority, queued_s))
        while self.recent[0][0] <= now_s - LONGEST_WAIT_S:
            _, priority, queued_s = self.recent.popleft()
            self.reached_s[priority] = max(queued_s, self.reached_s.get(priority, queued_s))

    def has_overtaken(self, pod: Pod, changed_s: float) -> bool:
        reached_s = (queued_s for priority, queued_s in self.reached_s.items() if priority <= pod.priority)
        return max(reached_s, default=-math.inf) > changed_s + _NEXT_WRITE_S


class ForeignBacklogs:
    """Follows other schedulers' writes for their pending pods, to tell a pod in a backlog from one that is stuck."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._pending: dict[PodUid, _Pending] = {}
        self._users: dict[_ClaimKey, set[PodUid]] = {}  # the pending pods of each ResourceClaim
        self._lines: dict[str, _Line] = {}  # by scheduler name
        self._newest_version = ""
        self._listed_s = -math.inf  # pods that came in one list have no known order, however long the list took

    # -- changes ----------------------------------------------------------------------------------------------------

    def pod_waits(self, pod: Pod) -> None:
        """Track another scheduler's added or updated pending pod. A gated pod arrives when its last gate is removed."""
        now_s = self._clock()
        if is_older(pod.metadata.resource_version, self._newest_version):  # a watch delivers the versions in order
            self._listed_s = now_s
        else:
            self._newest_version = pod.metadata.resource_version
        if pod.spec.scheduling_gates or pod.metadata.deletion_timestamp:
            self.pod_left(pod.uid)
            return
        pending = self.pod_left(pod.uid) or _Pending(pod, now_s, now_s, now_s, is_written=any(_written_state(pod)))
        before = pending.pod
        pending.pod = pod
        self._pending[pod.uid] = pending
        for key in _claim_keys(pod):
            self._users.setdefault(key, set()).add(pod.uid)
        if _written_state(pod) != _written_state(before):
            changed_s = pending.changed_s
            condition, nominated = _written_state(pod)
            # After a failed binding, the next attempt can begin long before the error is visible.
            is_rejection = condition is not None and condition.reason != "SchedulerError"
            self.record_write(pod.uid, is_rejection=is_rejection and condition != _written_state(before)[0])
            if condition and condition.reason == "Unschedulable" and not nominated:
                pending.rejected_after_s = changed_s
        elif names_of_claims(pod) != names_of_claims(before):
            self.record_change(pod.uid)

    def claim_changed(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        if new is None or (old is not None and _progress(old) == _progress(new)):
            return
        meta = new.metadata
        is_write = old is not None and _progress(new) > _progress(old)
        owners = (PodUid(each.uid) for each in meta.owner_references)  # no pod names its claim for extended resources
        for uid in sorted({*self._users.get((meta.namespace, meta.name), ()), *owners}):
            if is_write:
                self.record_write(uid)
            else:
                self.record_change(uid)

    def record_write(self, uid: PodUid, freed_s: float = -math.inf, *, is_rejection: bool = False) -> None:
        """Record that another scheduler has written to one of its pending pods or to a claim of that pod.

        For a binding, *freed_s* is when resources last became free on the node. On a full cluster, a scheduler binds an
        old pod whenever another ends, which shows no backlog.
        """
        if pending := self._pending.get(uid):
            line = self._lines.setdefault(pending.pod.spec.scheduler_name, _Line())
            line.record(pending, self._clock(), freed_s, is_rejection=is_rejection)
            if is_rejection:
                pending.rejected_s = self._clock()
            pending.is_written = True
            self.record_change(uid)

    def record_change(self, uid: PodUid) -> None:
        """Record a change after which another scheduler may queue a write for a pending pod, such as a bound volume."""
        if pending := self._pending.get(uid):
            pending.changed_s = self._clock()
            pending.rejected_after_s = -math.inf

    def pod_left(self, uid: PodUid) -> _Pending | None:
        if known := self._pending.pop(uid, None):
            for key in set(_claim_keys(known.pod)):
                self._users[key].remove(uid)
                if not self._users[key]:
                    del self._users[key]
        return known

    # -- queries ----------------------------------------------------------------------------------------------------

    def exist(self) -> bool:
        return any(self._with_backlog())

    def may_hide_write_for(self, uid: PodUid, requeued_s: float) -> bool:
        """Return True if a write for another scheduler's pending pod may still be in a backlog.

        *requeued_s* is the time of the last change that may have made an unschedulable pod fit. The result is False if
        the pod was rejected after that time. It is also False from `LONGEST_WAIT_S` after the pod was overtaken, or
        after the last sign of a backlog.
        """
        pending = self._pending.get(uid)
        if pending is None or pending.rejected_after_s > requeued_s:
            return False
        pod = pending.pod
        condition, nominated = _written_state(pod)
        changed_s = max(pending.changed_s, self._listed_s, requeued_s if condition and not nominated else -math.inf)
        own = self._lines.get(pod.spec.scheduler_name)
        if own and own.has_overtaken(pod, changed_s):
            return False
        return any(not line.has_overtaken(pod, changed_s) for line in self._with_backlog())

    def _with_backlog(self) -> Iterator[_Line]:
        return (line for line in self._lines.values() if self._clock() < line.backlog_s + LONGEST_WAIT_S)


def _written_state(pod: Pod) -> tuple[Condition | None, str]:
    """Return what a scheduler writes to a pending pod: the condition of a failed attempt, and the nominated node."""
    failures = (each for each in pod.status.conditions if each.type == "PodScheduled")
    return next((each for each in failures if each.reason != "SchedulingGated"), None), pod.status.nominated_node_name


def _progress(claim: ResourceClaim) -> int:
    """Return how many of its two writes to a claim a scheduler has made: the finalizer and the allocation."""
    return (FINALIZER in claim.metadata.finalizers) + (claim.status.allocation is not None)


def _claim_keys(pod: Pod) -> Iterator[_ClaimKey]:
    return ((pod.metadata.namespace, name) for name in names_of_claims(pod))
