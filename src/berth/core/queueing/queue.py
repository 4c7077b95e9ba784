"""`SchedulingQueue`: the queue for the pending pods and pod groups of all of Berth's profiles.

An entry is a single pod or a whole group. It is added, popped for a scheduling attempt, and is *in flight* until the
attempt ends. After a failure, it waits for a cluster event or a timer. Between events, an entry is in exactly one
state:

- In the active, backoff or unschedulable queue. An unschedulable entry may be *parked* behind an older pending job, and
  then ignores cluster events and timers.
- In flight.
- In `PendingGroups`: a pod that waits with its group, or a group with too few members.

Only the queue moves entries. It delegates to these classes:

- `SubQueues` stores the active, backoff and unschedulable queues.
- `Order` chooses the next active entry.
- `Transitions` chooses the sub-queue for an entry, and runs PreEnqueue.
- `StaleKinds` says which entries are *held*, because they need a kind whose objects may be outdated.
- `RequeueOnEvent` asks the queueing hints which entries an event may help.

These classes serve only gangs and quotas:

- `BatchRetries` avoids retries that would fail again.
- `PendingGroups` collects group members until a group has enough.
- `NodeReservations` tracks reserved node resources, such as those of a gang's lost members.
- `QueueHooks` connect quotas, fair sharing and reservations.
- `GroupAttempts` starts and ends the attempt of a group.

Source: k8s pkg/scheduler/backend/queue/scheduling_queue.go.
"""

import logging
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final

from berth.api.meta import PodKey, PodUid
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.jobs.needed_members import needed_of_tree
from berth.core.cluster.jobs.seniority import job_queued_at_s
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.objects import Kind
from berth.core.config.features import Behaviours
from berth.core.framework.events import (
    ASSIGNED_POD_DELETE,
    Action,
    ClusterEvent,
    Resource,
)
from berth.core.framework.interface import UsersPlugin
from berth.core.framework.profile import Profile
from berth.core.framework.protocol_check import implements
from berth.core.log_lines import scheduling_queue
from berth.core.messages.queue_observer import QueueObserver
from berth.core.queueing.batch_hooks import Departure, NoHooks, QueueHooks
from berth.core.queueing.batch_retries.retries import BatchRetries
from berth.core.queueing.cluster_events import detect_pod_changes, is_edited
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_attempts import GroupAttempts
from berth.core.queueing.group_entries import GroupEntry, Retry
from berth.core.queueing.groups.pending_groups import PendingGroups
from berth.core.queueing.in_flight import InFlight
from berth.core.queueing.order import FairShareRank, Order, sort_key_of
from berth.core.queueing.pending_reports import Reports
from berth.core.queueing.queue_settings import QueueSettings
from berth.core.queueing.queueing_hints import QueueingHints, Strategy, collect_hints
from berth.core.queueing.requeue_on_event import RequeueOnEvent
from berth.core.queueing.stale_kinds import StaleKinds
from berth.core.queueing.sub_queues import ACTIVE, ATTEMPT_FAILED, BACKOFF, GATED, UNSCHEDULABLE, SubQueues
from berth.core.queueing.transitions import Transitions

__all__ = ["ACTIVE", "BACKOFF", "UNSCHEDULABLE", "QueueError", "SchedulingQueue"]

_LOG = logging.getLogger(__name__)

_RECONFIGURED: Final = ClusterEvent(Resource.WILDCARD, Action.ALL, "Reconfigured")
_BACKOFF_COMPLETE: Final = "BackoffComplete"
_BACKLOG_MOVED: Final = "BacklogMoved"
_AWAITS_DATA: Final = "PluginData"
_STALE_KIND: Final = "StaleKind"


class QueueError(Exception):
    """A pod was put back after a failed attempt, but a pod of the same name is already queued."""


class SchedulingQueue:
    """Queues pending pods and groups, and updates their nominations in *cluster*. *clock* returns Unix seconds.

    Attributes:
        is_reconsidering: True from `reconfigure` until all entries have been passed to `reconsider`.
    """

    def __init__(
        self,
        profiles: Mapping[str, Profile],
        *,
        clock: Callable[[], float],
        behaviours: Behaviours,
        cluster: Cluster,
        settings: QueueSettings,
        observer: QueueObserver,
    ) -> None:
        groups = cluster.groups
        self._clock = clock
        self._behaviours = behaviours
        self._nominations = cluster.nominations
        self._cluster_groups = groups
        self._observer = observer
        self.in_flight = InFlight(observer)
        self.stale = StaleKinds(cluster)
        self.reports = Reports(self.stale)
        self.reservations = cluster.reservations
        self._hooks: QueueHooks = NoHooks()
        self._without_data: dict[QueueEntry, None] = {}  # until the plugins of their profile have data
        self._held: dict[QueueEntry, Sequence[PodInfo]] = {}  # until a kind is fresh; with the victims that need it
        self.on_data_awaited: Callable[[], None] = lambda: None
        self.sub_queues = SubQueues(settings, sort_key_of(profiles), clock, observer)
        self._parked = self.sub_queues.unschedulable.parked
        self.groups = PendingGroups(cluster, self.reservations, self.reports, clock, self.get)
        self.transitions = Transitions(self.sub_queues, self.groups, groups, self.reports, clock, observer)
        self.batch_retries = BatchRetries(
            cluster, self.sub_queues, self.transitions, self.reservations, self.in_flight, clock
        )
        self.waking = RequeueOnEvent(
            self.sub_queues, self.transitions, self.groups, self.batch_retries, self.in_flight, behaviours
        )
        self.group_attempts = GroupAttempts(
            self.sub_queues, self.transitions, self.waking, self.groups, self.in_flight, clock
        )
        self._use(profiles, settings)
        self._cycle = 0
        self._resizes: dict[PodKey, PodUid] = {}  # the bound pods that were added; some may have left
        self._popped_before_swap: set[PodUid] = set()
        self.is_reconsidering = False
        unscheduled_pod = Resource(behaviours.unscheduled_pod_event_resource)
        self._add_label = ClusterEvent(unscheduled_pod, Action.ADD).label
        self._update_label = ClusterEvent(unscheduled_pod, Action.UPDATE).label

    def use_hooks(self, hooks: QueueHooks) -> None:
        self._hooks = hooks
        self.sub_queues.use_hooks(hooks)
        self.groups.use_hooks(hooks)
        self.batch_retries.use_hooks(hooks)

    # -- changes in the cluster -----------------------------------------------------------------------------------

    def add(self, info: PodInfo, label: str = "") -> None:
        """Queue a new pod. It replaces a queued pod of the same name.

        *label* overrides the name of the event under which the metrics count the pod's arrival.
        """
        entry = QueueEntry(info.key, (info,), self._clock())
        entry.job_since_s = job_queued_at_s(self._cluster_groups, info.pod)
        stale = self.get(info.key)
        if stale is not None:
            self.sub_queues.report_left(stale.uid, Departure.SET_ASIDE)
        if entry.is_resize:
            self._resizes[info.key] = info.uid
            label = "AssignedPodResize" if self._behaviours.resize_has_own_add_event else label
        if self.transitions.to_active(entry, label or self._add_label):
            self._nominations.add(info)
        if stale is not None:
            self.sub_queues.count_rejected(entry if self.get(info.key) is stale else stale, -1)

    def update(self, old: Pod, new: PodInfo) -> None:
        """Handle an update of a pending pod, and requeue the pod if the update may make it schedulable."""
        events = detect_pod_changes(old, new.pod, self._behaviours, new.rules, own=True)
        if new.uid in self.in_flight:
            for event in events:
                self.in_flight.record(event, old, new.pod)
            return
        entry = self.get(new.key)
        if entry is None:
            self.add(new, self._update_label)
            return
        entry.update(new)
        self._nominations.update(old, new)
        place = self.sub_queues.place_of(entry.key)
        if self.groups.must_rejoin(old, entry):
            self.transitions.admit_again(entry, self._update_label)
        elif self.is_parked(entry) and is_edited(old, new.pod):
            self.unpark(entry)
        elif place == UNSCHEDULABLE:
            if self.waking.wake_by_own_update(entry, events, old) == self._update_label:
                self._nominations.add(entry.info)
        elif place:
            self.sub_queues.reposition(entry)

    def replace(self, pod: Pod) -> PodInfo | None:
        """Store a new version of a queued pod, keeping its queue position. Return None if the pod is not queued."""
        entry = self.get(pod.key)
        if entry is None or entry.uid != pod.uid:
            return None
        entry.update(entry.info.next(pod))
        if entry.key in self.sub_queues.unschedulable:  # its keys may have changed
            self.transitions.to_unschedulable(entry, self._update_label)
        return entry.info

    def delete(self, pod: Pod) -> None:
        self._nominations.delete(pod.uid)
        self.sub_queues.report_left(pod.uid, Departure.DELETED)
        key = pod.key
        if self._resizes:
            self._resizes.pop(key, None)
        was_unschedulable = self.sub_queues.place_of(key) == UNSCHEDULABLE
        entry = self.transitions.remove(key)
        if entry is not None and (was_unschedulable or self._behaviours.unschedulable_gauge_drops_on_any_delete):
            self.sub_queues.count_rejected(entry, -1)

    def move_all_to_active_or_backoff_queue(
        self, event: ClusterEvent, old: Any, new: Any, pre_check: Callable[[PodInfo], bool] | None = None
    ) -> None:
        """Requeue the unschedulable pods and groups that a cluster *event* may make schedulable.

        *old* and *new* are the changed object before and after the event. If *pre_check* is given, a pod must also pass
        this test, and a group must have a member that passes it.
        """
        self.batch_retries.sweep.note_event(old, new)
        self.waking.wake_for(event, old, new, (lambda entry: any(map(pre_check, entry.members))) if pre_check else None)

    def settle(self) -> None:
        """Apply pending group changes, and requeue the jobs that released reservations may help.

        The core calls this after each event.
        """
        reservations = self.reservations
        if reservations.opened:
            reservations.close()
        if self._cluster_groups.is_on:
            self.transitions.apply_group_changes()
        if reservations.freed:
            self.groups.blocked_by_reservation.on_reservations_ended()
        while freed := reservations.freed or self._cluster_groups.releasing:
            self.move_all_to_active_or_backoff_queue(ASSIGNED_POD_DELETE, freed.pop(), None)

    # -- the start of an attempt ----------------------------------------------------------------------------------

    def pop(self) -> QueueEntry | None:
        """Remove and return the next pod or group to schedule, or None.

        None does not mean that the queue is empty. To keep each call short, the method also returns None after it has
        requeued batch jobs, or has put back an entry that cannot be tried. The caller pops again while `has_work`.

        For a plain pod, this is `SubQueues.pop` followed by `_start_pod`. The other steps serve batch jobs and user
        plugins.

        A returned entry is in flight until `done`, `add_unschedulable_if_not_present` or `GroupAttempts.finish`.
        """
        if self.batch_retries.check_before_pop():
            return None  # the caller may look at the next entry before it is taken
        if self.sub_queues.is_order_outdated:
            self._refresh_submission_times()
        while (entry := self.sub_queues.pop()) is not None:
            if self.batch_retries.put_back_if_resources_taken(entry) or self._put_back_if_not_ready(entry):
                return None
            if isinstance(entry, GroupEntry):
                return entry if self.group_attempts.start(entry) else None
            if entry.uid not in self.in_flight:
                return entry if self._start_pod(entry) else None
            _LOG.error("the same pod is tracked in multiple places in the scheduler: %s", entry.key)
            self.sub_queues.count_rejected(entry, -1)
        return None

    def _refresh_submission_times(self) -> None:
        """Recompute the queue timestamp that each queued pod or group inherits from its job.

        After a restart, the scheduler may see pods before the Jobs and tenant queues that determine this timestamp.
        """
        for entry in list(self.sub_queues):
            if isinstance(entry, GroupEntry):
                entry.job_since_s = self.groups.job_since_s(entry.root, entry.info)
                continue
            old_position_s = entry.since_s
            entry.job_since_s = job_queued_at_s(self._cluster_groups, entry.pod)
            if entry.gated and entry.since_s != old_position_s:  # the pods at a queue's limit are sorted when gated
                self.transitions.admit_again(entry, self._update_label)

    def _put_back_if_not_ready(self, entry: QueueEntry) -> bool:
        """Make a popped entry unschedulable if its data is missing or stale, or `may_pop` rejects it. True if so."""
        if self.stale.since_s and self.stale.needed_by(self._pods_of(entry)):
            self._held[entry] = ()
            self.park(entry)  # or each cluster event would requeue it
            self.transitions.to_unschedulable(entry, _STALE_KIND)
            return True
        if self._has_background_plugins and self._awaits_data(entry.profile):
            self._without_data[entry] = None
            self.on_data_awaited()
            self.transitions.to_unschedulable(entry, _AWAITS_DATA)
            return True
        self._hooks.popped()
        if not self._hooks.may_pop(entry):
            self.transitions.to_unschedulable(entry, _BACKLOG_MOVED)
            return True
        return False

    def _awaits_data(self, profile_name: str) -> bool:
        profile = self.profiles.get(profile_name)
        if profile is None or not profile.background:
            return False
        return any(each.awaits_data and not self.stale.includes_any(each.kinds()) for each in profile.background)

    def on_plugin_data(self) -> None:
        """Activate the entries that were waiting for their profile's plugins to load data, if it has arrived."""
        for entry in [entry for entry in self._without_data if not self._awaits_data(entry.profile)]:
            del self._without_data[entry]
            if self.sub_queues.unschedulable.get(entry.key) is entry:
                self.transitions.to_active(entry, _AWAITS_DATA)

    def hold_preemptor(self, entry: QueueEntry, victims: Sequence[PodInfo]) -> None:
        """Retry a requeued pod or group as soon as no stale kind keeps it from evicting *victims*."""
        self._held[entry] = victims

    def set_stale(self, kinds: Iterable[Kind[Any]]) -> None:
        self.stale.replace(kinds, self._clock())
        self.review_held()

    def review_held(self) -> None:
        """Activate the held entries that need no stale kind, in their old positions. Forget those that have left."""
        for entry, victims in list(self._held.items()):
            has_left = self.sub_queues.get(entry.key) is not entry and entry.uid not in self.in_flight
            pods = () if has_left else self._pods_of(entry)
            if not (pods and self.stale.needed_by(pods, victims)):
                del self._held[entry]
                self.activate(pod.pod for pod in pods[:1])
        self.reports.resume()

    def held_pods(self) -> Iterator[tuple[Sequence[PodInfo], Sequence[PodInfo]]]:
        """Yield the pods and the victims of each queued entry that a stale kind may keep from its next attempt."""
        held = (entry for entry in self._held if self.sub_queues.get(entry.key) is entry)
        for entry in chain(held, self.sub_queues.active.values(), self.sub_queues.backoff):
            yield self._pods_of(entry), self._held.get(entry, ())
        for pods in self.reports.deferred_pods():
            yield [pod for pod in pods if self.place_of(pod.key)], ()

    def _pods_of(self, entry: QueueEntry) -> Sequence[PodInfo]:
        return [each.info for each in self.groups.members_of(entry)] if isinstance(entry, GroupEntry) else entry.members

    def _start_pod(self, entry: QueueEntry) -> bool:
        if self.is_reconsidering and not (entry.profile in self.profiles and self.transitions.try_pre_enqueue(entry)):
            self.transitions.to_unschedulable(entry, _RECONFIGURED.label)
            return False
        if self.transitions.gate_if_over_quota(entry):
            return False
        if self._cluster_groups.is_on and self.transitions.try_join_group(entry):
            return False
        entry.attempts += 1
        entry.shortage = None
        self._cycle += 1
        self.sub_queues.count_rejected(entry, -1)
        self.in_flight.start(entry.uid)
        return True

    def pause(self, uid: PodUid) -> None:
        """Mark the scheduling attempt of the pod or group *uid* as suspended, until `resume` is called.

        No cluster events are recorded for it meanwhile, because the attempt will restart with the current cluster
        state. Metrics count the entry as active.
        """
        self.in_flight.done(uid)
        self.in_flight.paused.add(uid)

    def resume(self, uid: PodUid) -> None:
        if uid in self.in_flight.paused:
            self.in_flight.paused.remove(uid)
            self.in_flight.start(uid)

    # -- the end of an attempt ------------------------------------------------------------------------------------

    def done(self, uid: PodUid) -> None:
        """End an attempt without a failure. A second call has no effect."""
        if uid in self.in_flight:
            self.sub_queues.report_left(uid, Departure.DONE)
        if self._cluster_groups.is_on and (group := self.groups.get(uid)):
            self.group_attempts.finish(group, Retry.AT_ONCE)
        self.in_flight.done(uid)

    def add_unschedulable_if_not_present(self, entry: QueueEntry) -> None:
        """Take back a pod after a failed attempt. The caller has set its rejecting plugins.

        Raises:
            QueueError: its key is queued already.
        """
        try:
            if place := self.place_of(entry.key):
                name = place if place == UNSCHEDULABLE else f"the {place}"
                raise QueueError(f"Pod {entry.key} is already present in {name} queue")
            is_error = not entry.rejecting_plugins
            self.sub_queues.note_failure(entry, is_error=is_error)
            strategy = Strategy.AFTER_BACKOFF if is_error else self.waking.missed_in_flight(entry)
            place = self.transitions.requeue(entry, strategy, ATTEMPT_FAILED)
            scheduling_queue.returned(entry, place, self._cycle, strategy.value, entry.rejecting_plugins)
        finally:
            self.in_flight.done(entry.uid)

    # -- activation and delays ------------------------------------------------------------------------------------

    def activate(self, pods: Iterable[Pod]) -> None:
        """Make pods or their groups active, even during a backoff. An entry in flight is retried if it fails."""
        for pod in pods:
            self.waking.activate(pod)

    def delay(self, entry: QueueEntry, until_s: float) -> None:
        """Postpone an entry's next attempt to *until_s*. If requeued earlier, it waits in the backoff queue."""
        self.sub_queues.delay(entry, until_s)

    def wake_at(self, entry: QueueEntry, time_s: float) -> None:
        """Set a timer to retry an unschedulable entry at *time_s*, unless it is requeued earlier."""
        if self._clock() < time_s < self.sub_queues.timer_s(entry.key) and self.sub_queues.unschedulable.get(entry.key):
            self.sub_queues.set_timer(entry, time_s)

    def park(self, entry: QueueEntry) -> None:
        """Make a pod or group whose attempt is failing ignore cluster events and timers, until `unpark`."""
        self._parked.add(entry.uid)

    def is_parked(self, entry: QueueEntry) -> bool:
        return entry.uid in self._parked

    def unpark(self, entry: QueueEntry) -> None:
        """Resume the retries of a pod or group that `park` suspended, and activate it if it is still unschedulable.

        This does nothing if its retries were not suspended.
        """
        if self.is_parked(entry):
            self._parked.remove(entry.uid)
            if self.sub_queues.unschedulable.get(entry.key) is entry:
                self.transitions.to_active(entry, _BACKLOG_MOVED)

    def end_backoffs(self, event: ClusterEvent) -> None:
        """Move all entries from backoff to active, because *event* has removed the cause of their failure."""
        self._end_backoffs(list(self.sub_queues.backoff), event.label)

    def flush_backoff_completed(self) -> None:
        self._end_backoffs(self.sub_queues.backoff.pop_completed(), _BACKOFF_COMPLETE)

    def _end_backoffs(self, entries: Iterable[QueueEntry], label: str) -> None:
        for entry in entries:
            self.sub_queues.remove(entry.key)
            self.transitions.to_active(entry, label, from_backoff=True)

    def flush_unschedulable_leftover(self) -> None:
        """Requeue the entries that have waited too long for an event."""
        self.waking.wake_leftovers(self._clock())

    @property
    def next_timer_s(self) -> float:
        """The time at which `fire_timers` has work."""
        return min(self.sub_queues.next_timer_s, self.groups.next_timer_s, self.batch_retries.throttle.next_timer_s)

    def fire_timers(self) -> None:
        """Release the entries whose delay or timed wait has ended, and do the timed work for groups."""
        self.groups.fire_timers()
        self.batch_retries.throttle.fire_timer()
        while (entry := self.sub_queues.timed_out()) is not None:
            if not self.batch_retries.futile.skip_timer(entry):
                self.sub_queues.pop_timed_out()
                self.transitions.to_active(entry, _BACKOFF_COMPLETE)

    # -- profiles -------------------------------------------------------------------------------------------------

    def reconfigure(self, profiles: Mapping[str, Profile], settings: QueueSettings) -> None:
        """Use other profiles. Entries keep their attempts and backoff; pass each pod to `reconsider` afterwards."""
        self._use(profiles, settings)
        self.sub_queues.reconfigure(settings, sort_key_of(profiles))
        self.is_reconsidering = True
        self._popped_before_swap = set(self.in_flight)
        self.in_flight.record(_RECONFIGURED, None, None)  # a removed plugin may still reject a pod, and has no hints

    def reconsider(self, entry: QueueEntry) -> None:
        """Re-evaluate a queued pod after the scheduler's profiles have changed.

        An unschedulable pod is requeued, because the plugin that rejected it may be gone. Other pods run through the
        new PreEnqueue plugins, and are gated if one rejects them.
        """
        place = self.sub_queues.place_of(entry.key)
        if place == UNSCHEDULABLE:
            self.transitions.requeue(entry, Strategy.AFTER_BACKOFF, _RECONFIGURED.label)
        elif self.groups.members.get(entry.key) or (place == ACTIVE and self.groups.group_for(entry)):
            self.transitions.admit_again(entry, _RECONFIGURED.label)
        elif not self.transitions.try_pre_enqueue(entry):
            self.transitions.to_unschedulable(entry, _RECONFIGURED.label)

    def recheck_suspended(self, entry: QueueEntry) -> bool:
        """Return whether a pod's suspended scheduling attempt may resume.

        It may not if the pod's tenant queue has reached its limit meanwhile, or if a profile change makes PreEnqueue
        reject the pod. The pod is then moved to the unschedulable queue. The result is also False if the pod's profile
        was removed.
        """
        entry.clear_rejection()  # the pop has taken its plugins out of the gauge
        if entry.uid not in self._popped_before_swap:
            return not self.transitions.gate_if_over_quota(entry)
        self._popped_before_swap.remove(entry.uid)
        if entry.profile not in self.profiles:
            return False
        if not self.transitions.try_pre_enqueue(entry):
            self.transitions.to_unschedulable(entry, _RECONFIGURED.label)
        return not entry.gated

    def _use(self, profiles: Mapping[str, Profile], settings: QueueSettings) -> None:
        hints = {
            name: collect_hints(
                profile.plugins.values(), self._behaviours, pod_groups=settings.pod_groups, extenders=settings.extenders
            )
            for name, profile in profiles.items()
        }
        self.profiles = profiles
        self._has_background_plugins = any(profile.background for profile in profiles.values())
        self.stale.use(profiles)
        queue_sort = next(iter(profiles.values())).queue_sort
        self.users_sort = queue_sort if implements(queue_sort, UsersPlugin) else None
        self.settings = settings
        self.hints = QueueingHints(hints, self._observer)
        self.groups.profiles = profiles
        self.transitions.use(profiles)
        self.waking.use(self.hints)

    # -- queries --------------------------------------------------------------------------------------------------

    def has_work(self) -> bool:
        """Return True if `pop` has work: a pod or group is ready, or freed resources may help a rejected one."""
        return self.sub_queues.can_pop() or bool(self.batch_retries.on_release.candidates)

    def is_in_flight(self, uid: PodUid) -> bool:
        return uid in self.in_flight

    def waits_for_nodes(self, entry: QueueEntry) -> bool:
        return entry.uid in self.in_flight or (self.sub_queues.get(entry.key) is entry and not entry.gated)

    def get(self, key: PodKey) -> QueueEntry | None:
        """Return the entry of a queued pod, also if the pod waits with its group. A pod in flight is not queued."""
        return self.transitions.entry_of(key)

    def entries(self) -> Iterator[QueueEntry]:
        """Return the entries of all queued pods."""
        return chain((each for each in self.sub_queues if not each.is_group), self.groups.members)

    def place_of(self, key: PodKey) -> str:
        """Return the name of a pod's sub-queue, or "". A pod that waits with its group counts as active."""
        return ACTIVE if self.groups.members.get(key) else self.sub_queues.place_of(key)

    def group_place(self, entry: GroupEntry) -> tuple[str, float]:
        """Return the metric label for a group's state in the queue, and the time by which it will be retried."""
        return self.sub_queues.group_place(entry)

    def new_order(self) -> Order:
        """Return an empty priority queue that sorts like the active queue, for choosing among suspended attempts.

        The caller must replace it when `order_key` changes, because the sorting rules have changed then.
        """
        return self.sub_queues.new_order()

    @property
    def order_key(self) -> Hashable:
        return self.sub_queues.order_key

    def fair_share_score(self, entry: QueueEntry) -> FairShareRank:
        return self.sub_queues.order.fair_share_score(entry)

    def next_pods(self) -> Sequence[PodInfo]:
        """Return the pods that the next attempt would try."""
        entry = self.sub_queues.order.peek()
        return self._pods_of(entry) if entry else ()

    def needed_pods(self, entry: QueueEntry) -> Sequence[PodInfo]:
        """Return the pods that must fit for *entry* to start: the single pod, or a group's required members."""
        if not isinstance(entry, GroupEntry):
            return entry.members
        return needed_of_tree(self.groups.members_by_group(entry))

    def counts(self) -> dict[str, int]:
        """Return the number of single pods in each sub-queue, excluding deferred resizes."""
        sub_queues = self.sub_queues
        others = Counter(sub_queues.place_of(each.key) for each in self.groups) + self.resize_counts()
        gated = sub_queues.unschedulable.gated_count
        return {
            ACTIVE: len(sub_queues.active) + len(self.in_flight.paused) - others[ACTIVE],
            BACKOFF: len(sub_queues.backoff) - others[BACKOFF],
            UNSCHEDULABLE: len(sub_queues.unschedulable) - gated - others[UNSCHEDULABLE],
            GATED: gated - others[GATED],
        }

    def resize_counts(self) -> Counter[str]:
        """Return the number of deferred in-place resizes in each sub-queue."""
        self._resizes = {key: uid for key, uid in self._resizes.items() if self.get(key) or uid in self.in_flight}
        entries = (each for each in map(self.get, self._resizes) if each and each.is_resize)
        return Counter(GATED if each.gated else self.place_of(each.key) for each in entries)

    def group_counts(self) -> tuple[Counter[str], Counter[str]]:
        """Return two counters for metrics: the pending group members, and the pod groups, by the group's queue state.

        Pods whose PodGroup object does not exist count as ``incomplete``, and their group is not counted.
        """
        members = Counter({"incomplete": 0, "pending": 0} if self._cluster_groups.is_on else {})
        groups = Counter[str]()
        for entry in self.groups:
            size = self.groups.size_of(entry)
            place, _ = self.group_place(entry)
            members[place if entry.root.object else "incomplete"] += size
            if entry.root.object and size:
                groups[place] += 1
        return members, groups
