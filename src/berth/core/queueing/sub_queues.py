"""`SubQueues`: the active, backoff and unschedulable queues. Each contains both single pods and pod groups.

An entry is *active* if it is ready for an attempt. It is in *backoff* while it waits for a time, and *unschedulable*
while it waits for an event or is gated. This class only carries out moves; `Transitions` decides on them.

Source: k8s pkg/scheduler/backend/queue/scheduling_queue.go.
"""

import math
from collections.abc import Callable, Hashable, Iterator
from itertools import chain
from typing import Final

from berth.api.meta import PodKey, PodUid
from berth.core.log_lines import scheduling_queue
from berth.core.messages.queue_observer import QueueObserver
from berth.core.queueing.backoff import BackoffQueue
from berth.core.queueing.batch_hooks import Departure, NoHooks, QueueHooks
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.queueing.heap import KeyedHeap
from berth.core.queueing.order import Order, QueueSortOrder, SortKey
from berth.core.queueing.queue_settings import QueueSettings
from berth.core.queueing.retry_order import RetryOrder
from berth.core.queueing.unschedulable import UnschedulableEntries

# These names are also the labels in metrics.
ACTIVE: Final = "active"
BACKOFF: Final = "backoff"
UNSCHEDULABLE: Final = "unschedulable"
GATED: Final = "gated"

ATTEMPT_FAILED: Final = "ScheduleAttemptFailure"  # the label of the move after a failed attempt


class SubQueues:
    """Stores each queued pod or group in exactly one sub-queue. A *label* names the cause of a move, for metrics.

    *as_wanted* is also for metrics, and says whether the queueing hints chose the target sub-queue.

    Attributes:
        make_order: if it is set, its order replaces that of the QueueSort plugin from the next `pop` on.
    """

    def __init__(
        self, settings: QueueSettings, sort_key: SortKey, clock: Callable[[], float], observer: QueueObserver
    ) -> None:
        self.settings = settings
        self._clock = clock
        self._observer = observer
        self.sort_key = sort_key
        self.make_order: Callable[[SortKey], Order] | None = None
        self._hooks: QueueHooks = NoHooks()
        self.active: dict[PodKey, QueueEntry] = {}
        self.backoff = BackoffQueue(settings, clock, sort_key)
        self.unschedulable = UnschedulableEntries()
        self._place_of: dict[PodKey, str] = {}
        self._timers: KeyedHeap[PodKey, tuple[float, QueueEntry]] = KeyedHeap()
        self._choose_order()

    def use_hooks(self, hooks: QueueHooks) -> None:
        self._hooks = hooks

    def reconfigure(self, settings: QueueSettings, sort_key: SortKey) -> None:
        self.settings = settings
        self.sort_key = sort_key
        self.order.use_sort_key(sort_key)
        self._retry_order.use_sort_key(sort_key)
        self.backoff.reconfigure(settings, sort_key)
        if self._made_by not in (None, self.make_order):
            self._choose_order()

    def _choose_order(self) -> None:
        """Recreate the policy that picks the next pod or group, and add all those that can be popped to it."""
        self._made_by = self.make_order
        self.order: Order = self.new_order() if self.make_order else QueueSortOrder(self.sort_key, self._peek_early)
        self._retry_order = RetryOrder(self.order.tenant_of, self.sort_key)
        for entry in chain(self.active.values(), self.backoff):
            self._add_to_orders(entry)

    def new_order(self) -> Order:
        """Return an empty `Order` of the configured kind that does not read the backoff queue."""
        return self.make_order(self.sort_key) if self.make_order else QueueSortOrder(self.sort_key, lambda: None)

    @property
    def is_order_outdated(self) -> bool:
        """True if the next `pop` rebuilds the order, as the first one does after quotas are turned on."""
        return self.make_order is not self._made_by

    @property
    def order_key(self) -> Hashable:
        return self.make_order, self.sort_key

    # -- queries --------------------------------------------------------------------------------------------------

    def __iter__(self) -> Iterator[QueueEntry]:
        return chain(self.active.values(), self.backoff, self.unschedulable)

    def place_of(self, key: PodKey) -> str:
        """Return the name of the sub-queue that contains an entry, or ""."""
        return self._place_of.get(key, "")

    def get(self, key: PodKey) -> QueueEntry | None:
        if key not in self._place_of:
            return None
        return self.active.get(key) or self.unschedulable.get(key) or self.backoff.get(key)

    def group_place(self, entry: GroupEntry) -> tuple[str, float]:
        """Return the metric label for a group's state in the queue, and the time by which it will be retried."""
        place = "pending" if entry.is_in_flight else self.place_of(entry.key) or GATED
        latest_s = self.timer_s(entry.key)
        if place == BACKOFF and latest_s == math.inf:
            latest_s = entry.backoff_expiration_s + 1  # the next flush
        return place, latest_s

    def can_pop(self) -> bool:
        return bool(self.active) or (self.settings.pop_from_backoff_q and self.backoff.has_poppable)

    def _peek_early(self) -> QueueEntry | None:
        return self.backoff.peek() if self.settings.pop_from_backoff_q else None

    # -- in -------------------------------------------------------------------------------------------------------

    def to_active(self, entry: QueueEntry, label: str, *, as_wanted: bool = False) -> None:
        """Make an entry active, or put it into backoff if it is delayed."""
        self.unschedulable.parked.discard(entry.uid)
        if entry.delayed_until_s and entry.delayed_until_s > self._clock():
            self.to_backoff(entry, label)
            return
        self._enter(entry.key, ACTIVE)
        self.active[entry.key] = entry
        self._add_to_orders(entry, is_requeued=entry.unschedulable_count > 0)
        self._announce(entry, ACTIVE, label, as_wanted=as_wanted)

    def to_backoff(self, entry: QueueEntry, label: str) -> None:
        """Put an entry into backoff, until its delay or its backoff ends."""
        self.unschedulable.parked.discard(entry.uid)
        self.remove(entry.key)
        if entry.delayed_until_s > self._clock():
            self.backoff.put_delayed(entry)
            self.set_timer(entry, entry.delayed_until_s)
        else:
            self.backoff.put(entry)
            self._add_to_orders(entry, is_requeued=True)
        self._place_of[entry.key] = BACKOFF
        self._announce(entry, BACKOFF, label, as_wanted=True)

    def to_unschedulable(
        self, entry: QueueEntry, label: str, *, has_profile: bool, is_listed: bool, as_wanted: bool
    ) -> None:
        """Move a pod or group to the unschedulable queue, where it waits for a cluster event.

        *has_profile* is False if its scheduler profile was removed. *is_listed* is True if the plugin that gates it can
        list the pods that it gates, so that events can skip them. *label* and *as_wanted* only affect metrics.
        """
        self._enter(entry.key, UNSCHEDULABLE)
        if entry.gated:
            self.report_left(entry.uid, Departure.SET_ASIDE)
        if self.unschedulable.put(entry, has_profile=has_profile, is_listed=is_listed):
            self._announce(entry, UNSCHEDULABLE, label, as_wanted=as_wanted)

    def delay(self, entry: QueueEntry, until_s: float) -> None:
        """Prevent any attempt for a pod or group before *until_s*. An existing delay is never shortened.

        If the entry could be popped at present, it moves to the backoff queue until then.
        """
        if until_s > max(entry.delayed_until_s, self._clock()):
            entry.delayed_until_s = until_s
            if entry.key in self.active or self.backoff.can_pop_early(entry.key):
                self.to_backoff(entry, ATTEMPT_FAILED)

    def reposition(self, entry: QueueEntry) -> None:
        """Re-sort a changed entry within the active or backoff queue."""
        if entry.key not in self.active:
            self.backoff.update(entry)
        self._add_to_orders(entry)

    def _add_to_orders(self, entry: QueueEntry, *, is_requeued: bool = False) -> None:
        """Make a pod or group a candidate for the next `pop`, if it is active or may leave its backoff early.

        *is_requeued* means that the entry has been unschedulable before. The `woken` hook is then called too.
        """
        if entry.key in self.active:
            self.order.add(entry)
        elif self.settings.pop_from_backoff_q and self.backoff.can_pop_early(entry.key):
            self.order.add_early(entry)
        else:
            return
        self._retry_order.enter(entry)
        if is_requeued:
            self.order.note_waking(entry)
            self._hooks.woken(entry)

    def _enter(self, key: PodKey, place: str) -> None:
        if self._place_of.get(key, place) != place:
            self.remove(key)
        self._place_of[key] = place

    def _announce(self, entry: QueueEntry, place: str, label: str, *, as_wanted: bool) -> None:
        if isinstance(entry, GroupEntry):
            self._observer.group_queued(place, label, entry.size, entry.root.entity)
            return
        self._observer.pod_queued(place, label, as_wanted=as_wanted)
        if place != UNSCHEDULABLE:
            scheduling_queue.entered(entry, place, label)
        elif entry.gated:
            scheduling_queue.gated(entry, label)

    # -- out ------------------------------------------------------------------------------------------------------

    def pop(self) -> QueueEntry | None:
        """Remove and return the next pod or group to schedule, or None. Its backoff may not have expired yet.

        If the next pod has failed before, the longest-waiting identical pod that is ready for a retry is returned in
        its place, so that identical pods get freed resources first come, first served.
        """
        if self.is_order_outdated:
            self._choose_order()
        entry = self.order.pop()
        if entry is None:
            return None
        if entry.key not in self.active:
            self._observer.pod_queued(ACTIVE, "PopFromBackoffQ", as_wanted=False)
        elif not entry.unschedulable_count:
            del self._place_of[entry.key]
            return self.active.pop(entry.key)
        return self.remove(self._swap_with_longest_waiting(entry).key)

    def _swap_with_longest_waiting(self, entry: QueueEntry) -> QueueEntry:
        """Return the longest-waiting pod equivalent to the popped *entry*, and give *entry* that pod's position."""
        oldest = self._retry_order.longest_waiting(entry)
        if oldest is not entry:
            place = self._place_of[oldest.key]
            self.remove(entry.key)
            entry.exchange_positions(oldest)
            self._place_of[entry.key] = place
            if place == ACTIVE:
                self.active[entry.key] = entry
            else:
                self.backoff.put(entry)
            self._add_to_orders(entry, is_requeued=True)
        return oldest

    def remove(self, key: PodKey) -> QueueEntry | None:
        place = self._place_of.pop(key, None)
        if place is None:
            return None
        self._retry_order.leave(key)
        if place != UNSCHEDULABLE:
            self.order.remove(key)
        if place == ACTIVE:
            return self.active.pop(key)
        self._timers.remove(key)
        return self.backoff.remove(key) if place == BACKOFF else self.unschedulable.remove(key)

    def report_left(self, uid: PodUid, departure: Departure) -> None:
        """Tell batch scheduling that a job has stopped waiting for resources, and end any suspension of its retries.

        The queue calls `QueueHooks.left` only here.
        """
        self.unschedulable.parked.discard(uid)
        self._hooks.left(uid, departure)

    # -- timers ---------------------------------------------------------------------------------------------------

    def set_timer(self, entry: QueueEntry, time_s: float) -> None:
        """Set the time at which `pop_timed_out` returns a delayed or unschedulable pod or group.

        Moving the job cancels the timer. A job whose retries are suspended behind an older job gets no timer.
        """
        if entry.uid not in self.unschedulable.parked:
            self._timers.put(entry.key, (time_s, entry), time_s)

    def timer_s(self, key: PodKey) -> float:
        timer = self._timers.get(key)
        return math.inf if timer is None else timer[0]

    @property
    def next_timer_s(self) -> float:
        first = self._timers.peek()
        return math.inf if first is None else first[0]

    def timed_out(self) -> QueueEntry | None:
        """Return an entry whose timer has expired."""
        first = self._timers.peek()
        return first[1] if first is not None and first[0] <= self._clock() else None

    def pop_timed_out(self) -> QueueEntry | None:
        entry = self.timed_out()
        return entry and self.remove(entry.key)

    # -- failures -------------------------------------------------------------------------------------------------

    def note_failure(self, entry: QueueEntry, *, is_error: bool) -> None:
        """Update the failure counts and metrics of a pod or group, before it returns to the queue after an attempt.

        *is_error* is True if the attempt ended in an error, and False if it found the pod or group unschedulable.
        """
        entry.note_failure(self._clock(), is_error=is_error)
        self.count_rejected(entry, 1)
        if not is_error:
            self.order.note_rejection(entry)

    def count_rejected(self, entry: QueueEntry, sign: int) -> None:
        """Add an entry's pods to the metric of unschedulable pods per plugin, or subtract them if *sign* is -1."""
        for plugin in entry.rejecting_plugins:
            self._observer.unschedulable_changed(plugin, entry.profile, sign * len(entry.members))

    def forget_rejection(self, entry: QueueEntry) -> None:
        self.count_rejected(entry, -1)
        entry.clear_rejection()
