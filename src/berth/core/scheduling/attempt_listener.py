"""`AttemptListener`: tells held room, the backlog, the marks and the other schedulers' watch how each attempt goes."""

from berth.core.queueing.backlog import Kind
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.groups.group_entries import GroupEntry
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.attempt import Attempt
from berth.core.scheduling.backlog_kinds import kind_of_gang, kind_of_pod
from berth.core.scheduling.beside.other_schedulers import OtherSchedulers
from berth.core.scheduling.eviction_delay import EvictionDelay
from berth.core.scheduling.failures import Failure
from berth.core.scheduling.groups.decision import RootDecision
from berth.core.scheduling.holding.on_nodes import RoomHolding
from berth.core.scheduling.marking import mark_of_pod
from berth.core.scheduling.reports.ignored_groups import warn_of_ignored_groups


class AttemptListener:
    """The one object that `Attempts` tells of its steps. A failure comes back with the remarks that explain it."""

    def __init__(self, parts: Parts, holding: RoomHolding, others: OtherSchedulers) -> None:
        self._parts = parts
        self._queue = parts.queue
        self._holding = holding
        self._others = others
        self.eviction_delay = EvictionDelay(parts)

    def begins(self, attempt: Attempt) -> None:
        """Follow the start of each run of an attempt."""
        entry = attempt.entry
        if not attempt.has_waited:
            warn_of_ignored_groups(self._parts, entry)
        if entry.room_wait is not None and not entry.is_group:  # a group's room is opened when it gets its members
            self._queue.held_room.open_for(entry)

    def placed(self, entry: QueueEntry) -> None:
        if entry.room_wait is not None:
            self._holding.release(entry)
        entry.room_wait = entry.quota_wait = entry.marked_since_s = None
        for pod in entry.members if self._queue.marks else ():
            self._queue.marks.remove(pod.uid)
        self._queue.backlog.leave(entry.uid)
        self._queue.over_quota.due_pods.note_start(entry.info)

    def pod_failed(self, entry: QueueEntry, failure: Failure) -> Failure:
        failure = self._holding.pod_failed(entry, self.eviction_delay.of_pod(entry, failure))
        if remark := self._file(entry, kind_of_pod(self._parts, entry, failure)):
            failure = failure.with_remark(remark)
        if not (failure.is_preempting or entry.pod.spec.node_name):
            self._others.attempt_failed(entry)
        if entry.pod.spec.node_name or not failure.status.rejected:
            return failure
        return failure.marked(mark_of_pod(self._parts, failure.of(entry.info)))

    def group_failed(self, entry: GroupEntry, decision: RootDecision) -> RootDecision:
        decision = self._holding.group_failed(entry, decision)
        if remark := self._file(entry, kind_of_gang(self._parts, entry, decision)):
            decision = decision.with_remark(remark)
        if decision.nominations is None:
            self._others.attempt_failed(entry)
        return decision

    def _file(self, entry: QueueEntry, kind: Kind | None) -> str:
        """Put a failed entry into the backlog. Returns a remark if it sleeps there."""
        has_timer = self._queue.held_room.of(entry.key) is not None or self.eviction_delay.lasts(entry)
        self._queue.backlog.file(entry, kind, may_sleep=not has_timer)
        if (ahead := entry.behind) is None:
            return ""
        name = f"PodGroup {ahead.root.name}" if isinstance(ahead, GroupEntry) else f"pod {ahead.pod.metadata.name}"
        return f"it waits behind the older {name}, which is no larger"

    def returned(self, entry: QueueEntry) -> None:
        """Follow the return of a failed entry to the queue."""
        self._holding.plan_attempt(entry)
        self.eviction_delay.plan_attempt(entry)
