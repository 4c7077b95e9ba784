"""`Transitions`: decides whether a pod or group goes to the active, backoff or unschedulable queue.

On its way to an attempt, a pod must pass the PreEnqueue plugins, and then joins its group if it has one.

Source: k8s pkg/scheduler/backend/queue/scheduling_queue.go, ``moveToActiveQ`` and ``requeuePodWithQueueingStrategy``.
"""

from collections.abc import Callable, Hashable, Mapping
from typing import Final

from berth.api.meta import PodKey
from berth.api.pod import Pod
from berth.core.cluster.jobs.groups import Groups
from berth.core.framework.interface import ListingPlugin
from berth.core.framework.profile import Profile
from berth.core.framework.protocol_check import implements
from berth.core.framework.run import guarded
from berth.core.framework.user_plugin_messages import FAULT_IN_PRE_ENQUEUE
from berth.core.messages.queue_observer import QueueObserver
from berth.core.queueing.batch_hooks import Departure
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.queueing.groups.pending_groups import PendingGroups
from berth.core.queueing.heap import KeyedHeap
from berth.core.queueing.order import Rank, rank_of
from berth.core.queueing.pending_reports import ReportKind, Reports
from berth.core.queueing.pre_enqueue import run_pre_enqueue
from berth.core.queueing.queueing_hints import Strategy
from berth.core.queueing.sub_queues import ACTIVE, BACKOFF, UNSCHEDULABLE, SubQueues
from berth.core.queueing.unschedulable import PluginId

GROUP_CHANGED: Final = "PodGroupChange"  # the label of a move after a change of a group or of its members
_QUOTA_REACHED: Final = "QuotaReached"

_RETRY_INTERVAL_S: Final = 0.26  # with a burst of one extra attempt, at most five attempts per second
_BURST: Final = 1  # extra attempts, so that the event that follows a single failure is never delayed
_PARTIALLY_BOUND_BURST: Final = 4  # such a gang wastes its nodes, so single pods should not overtake it


class Transitions:
    """Moves entries between the sub-queues and `PendingGroups`. A *label* names the cause of a move, for metrics.

    Attributes:
        listing_plugins: the PreEnqueue plugins that can list the pods that they gate.
    """

    def __init__(
        self,
        sub_queues: SubQueues,
        pending_groups: PendingGroups,
        groups: Groups,
        reports: Reports,
        clock: Callable[[], float],
        observer: QueueObserver,
    ) -> None:
        self._sub_queues = sub_queues
        self._pending_groups = pending_groups
        self._groups = groups
        self._reports = reports
        self._clock = clock
        self._observer = observer
        self._profiles: Mapping[str, Profile] = {}
        self.listing_plugins: dict[PluginId, ListingPlugin] = {}
        self.retry_limiter = GroupRetryLimiter(clock, sub_queues)

    def use(self, profiles: Mapping[str, Profile]) -> None:
        self._profiles = profiles
        self.listing_plugins = {
            (name, plugin.name): plugin
            for name, profile in profiles.items()
            for plugin in profile.pre_enqueue
            if implements(plugin, ListingPlugin)
        }

    def requeue(self, entry: QueueEntry, strategy: Strategy, label: str) -> str:
        """Requeue a pod or group as the queueing hints advise, and return the name of the intended sub-queue.

        The result is `ACTIVE` also if a delay sends the entry to the backoff queue instead, or if a pod joins its
        group's pending members. If PreEnqueue gates the pod, the result is `UNSCHEDULABLE`.
        """
        if strategy is Strategy.SKIP:
            self.to_unschedulable(entry, label, as_wanted=True)
            return UNSCHEDULABLE
        if strategy is Strategy.AFTER_BACKOFF and self._sub_queues.backoff.is_backing_off(entry):
            return self._to_backoff(entry, label)
        return ACTIVE if self.to_active(entry, label, as_wanted=strategy is Strategy.IMMEDIATELY) else UNSCHEDULABLE

    def to_active(self, entry: QueueEntry, label: str, *, from_backoff: bool = False, as_wanted: bool = False) -> bool:
        """Run PreEnqueue, and move a pod or group to the active queue. Return False if a plugin gates it.

        A delayed entry goes to the backoff queue instead, and a group member joins its group's pending members. A gated
        pod goes to the unschedulable queue, unless it is already in the active or backoff queue.

        *from_backoff* means that the entry leaves the backoff queue. If entries may be popped from that queue,
        PreEnqueue ran when the entry entered it, and is not repeated. For *label* and *as_wanted*, see `SubQueues`.
        """
        has_passed = from_backoff and self._sub_queues.settings.pop_from_backoff_q  # PreEnqueue ran before backoff
        if not (has_passed or self.try_pre_enqueue(entry)):
            if self._sub_queues.place_of(entry.key) not in (ACTIVE, BACKOFF):
                self.to_unschedulable(entry, label)
            return False
        if entry.initial_attempt_timestamp_s is None:
            entry.initial_attempt_timestamp_s = self._clock()
        if isinstance(entry, GroupEntry):
            self.retry_limiter.delay_woken(entry)
        elif self._groups.is_on and self.try_join_group(entry):
            return True
        self._sub_queues.to_active(entry, label, as_wanted=as_wanted)
        return True

    def _to_backoff(self, entry: QueueEntry, label: str) -> str:
        if self._sub_queues.settings.pop_from_backoff_q and not self.try_pre_enqueue(entry):
            self.to_unschedulable(entry, label)
            return UNSCHEDULABLE
        if entry.delayed_until_s > self._clock():  # the end of a short delay must not end the backoff
            entry.delayed_until_s = max(entry.delayed_until_s, self._sub_queues.backoff.expiration_s(entry))
        self._sub_queues.to_backoff(entry, label)
        return BACKOFF

    def to_unschedulable(self, entry: QueueEntry, label: str, *, as_wanted: bool = False) -> None:
        if entry.gated:  # it may have lost its rejecting plugins, so its next attempt must not be skipped
            entry.shortage = None
        has_profile = entry.profile in self._profiles
        is_listed = (entry.profile, entry.gating_plugin) in self.listing_plugins
        self._sub_queues.to_unschedulable(
            entry, label, has_profile=has_profile, is_listed=is_listed, as_wanted=as_wanted
        )

    def admit_again(self, entry: QueueEntry, label: str) -> None:
        """Take a pod out of the queue and add it again, so that PreEnqueue reruns and it joins its current group."""
        self.remove(entry.key)
        self.to_active(entry, label)

    def try_join_group(self, entry: QueueEntry) -> bool:
        """Move a pod to its group's pending members. Return False if the pod is scheduled on its own."""
        group = self._pending_groups.group_for(entry)
        if group is None:
            return False
        self.remove(entry.key)
        self._sub_queues.forget_rejection(entry)
        self._sub_queues.report_left(entry.uid, Departure.SET_ASIDE)
        self._pending_groups.join(group, entry)
        return True

    def apply_group_changes(self) -> None:
        """Requeue the pods that have changed groups, and update the entries of groups whose members have changed."""
        while self._groups.moved:
            if entry := self.entry_of(self._groups.moved.pop().key):
                self.admit_again(entry, GROUP_CHANGED)
        self._pending_groups.apply_changes()
        for entry in self._pending_groups.recounted:
            self._apply_recount(entry)
        self._pending_groups.recounted.clear()

    def _apply_recount(self, entry: GroupEntry) -> None:
        """Enqueue, remove or requeue a group, after its pending members have been recounted."""
        place = self._sub_queues.place_of(entry.key)
        if not entry.is_admitted:
            self._sub_queues.remove(entry.key)
            self._sub_queues.forget_rejection(entry)
            self._sub_queues.report_left(entry.uid, Departure.SET_ASIDE)
        elif place == ACTIVE:
            self._sub_queues.reposition(entry)
        elif not place or (place == UNSCHEDULABLE and entry.has_changed):
            self.to_active(entry, GROUP_CHANGED)

    def entry_of(self, key: PodKey) -> QueueEntry | None:
        """Return the entry of a queued pod, also if the pod waits with its group."""
        return self._sub_queues.get(key) or self._pending_groups.members.get(key)

    def group_of(self, pod: Pod) -> GroupEntry | None:
        """Return the entry of the group with which a pod waits."""
        return self._pending_groups.entry_of(pod)

    def remove(self, key: PodKey) -> QueueEntry | None:
        """Remove a pod from its group's pending members or from its sub-queue, and return its entry."""
        return self._pending_groups.leave(key) or self._sub_queues.remove(key)

    def try_pre_enqueue(self, entry: QueueEntry) -> bool:
        """Run the PreEnqueue plugins for a pod, store in *entry* which one gates it, and return True if none does.

        A group always passes, because each of its members has passed.
        """
        if entry.is_group:
            return True
        profile = self._profiles.get(entry.profile)
        plugins = profile.pre_enqueue if profile else ()
        if profile and entry.is_resize:
            plugins = tuple(each for each in plugins if profile.traits[each.name].for_resizes)
        status = run_pre_enqueue(plugins, entry, self._observer)
        if entry.gate_message or not status.ok:
            traits = profile.traits.get(status.plugin) if profile else None
            is_rejection = status.rejected and not status.message.startswith(FAULT_IN_PRE_ENQUEUE)
            message = status.message if is_rejection and traits and traits.is_users else ""
            if message and message != entry.gate_message:
                self._reports.add(ReportKind.GATED, entry.uid, entry, pods=entry.members)
            entry.gate_message = message
        if profile and profile.quota_plugin and entry.gating_plugin == profile.quota_plugin.name:
            self._sub_queues.forget_rejection(entry)  # or each event for the earlier plugins would look at the pod
            entry.unschedulable_plugins = {entry.gating_plugin}
            self._sub_queues.count_rejected(entry, 1)
        return not entry.gating_plugin

    def is_rejected_by_quota(self, entry: QueueEntry) -> bool:
        profile = self._profiles.get(entry.profile)
        return bool(profile and profile.quota_plugin and profile.quota_plugin.name in entry.rejecting_plugins)

    def gate_if_over_quota(self, entry: QueueEntry) -> bool:
        """Gate a popped pod if its tenant queue has reached its limit meanwhile, and return True if so.

        This does not count as a scheduling attempt.
        """
        profile = self._profiles.get(entry.profile)
        plugin = profile.quota_plugin if profile else None
        if plugin is None or guarded(plugin.pre_enqueue, entry.info).ok or self.try_pre_enqueue(entry):
            return False
        self.to_unschedulable(entry, _QUOTA_REACHED)
        return True


class GroupRetryLimiter:
    """Rate-limits a pod group that keeps failing to about four attempts per second.

    A rejected group has no exponential backoff, because the resources that it needs would stay idle or go to other jobs
    meanwhile. Without any limit, each event in a busy cluster would cost an attempt, and two groups could requeue each
    other forever.

    Example: a group fails at 0.0 s and at 0.1 s. It is requeued at 0.2 s, and is delayed until 0.26 s.
    """

    def __init__(self, clock: Callable[[], float], sub_queues: SubQueues) -> None:
        self._clock = clock
        self._sub_queues = sub_queues
        self._by_tenant: dict[Hashable, tuple[Pod, float]] = {}  # last delayed group: a pod, and the delay's end
        self._delayed: KeyedHeap[PodKey, tuple[Rank, float]] = KeyedHeap()  # rank and end of the delay, by rank

    def note_attempt(self, entry: GroupEntry) -> None:
        """Count a group's attempt against its rate limit. Callers omit successful attempts that placed a new member."""
        entry.paced_until_s = max(entry.paced_until_s, self._clock()) + _RETRY_INTERVAL_S

    def delay_woken(self, entry: GroupEntry) -> None:
        """Postpone a requeued group's next attempt if the group exceeds its rate limit."""
        burst = _PARTIALLY_BOUND_BURST if entry.partially_bound_age else _BURST
        ready_s = entry.paced_until_s - burst * _RETRY_INTERVAL_S
        if ready_s > max(self._clock(), entry.delayed_until_s):
            entry.delayed_until_s = ready_s
            rank = rank_of(entry)
            self._delayed.put(entry.key, (rank, ready_s), rank)
            self._by_tenant[self._sub_queues.order.tenant_of(entry)] = entry.info.pod, ready_s

    def yields_until_s(self, entry: GroupEntry) -> float | None:
        """Return until when a popped group must wait so as not to overtake a rate-limited group, or None.

        The group waits for a rate-limited group that has a higher priority, or has the same priority and is an older
        partially bound gang. Unless it is partially bound itself, it also waits for one whose tenant comes first under
        fair sharing. A group that `has_yielded` does not wait again, because the other group may be requeued forever.
        """
        while (best := self._delayed.peek()) is not None and best[1] <= self._clock():
            self._delayed.pop()
        until_s = best[1] if best is not None and best[0] < rank_of(entry) else None
        if self._by_tenant and not (until_s or entry.has_yielded or entry.partially_bound_age):
            self._by_tenant = {tenant: each for tenant, each in self._by_tenant.items() if each[1] > self._clock()}
            ahead = (
                end_s for pod, end_s in self._by_tenant.values() if self._sub_queues.order.ranks_before(pod, entry)
            )
            until_s = max(ahead, default=None)
        return None if entry.has_yielded else until_s
