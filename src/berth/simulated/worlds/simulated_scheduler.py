"""`SimulatedScheduler`: the scheduler of a simulated cluster. Its writes go only to the embedded API server."""

import math
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from itertools import count
from operator import itemgetter
from typing import Final

from msgspec.structs import replace

from berth.api.usage_history import SavedHistory
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.cache import Cluster
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.config.effective import EffectiveConfig
from berth.core.config.types import HeldRoomSettings
from berth.core.extending.plugin_results import SKIP
from berth.core.extending.plugin_warnings import adapters_of, late_post_filters
from berth.core.framework.user_plugin_messages import NOT_RUN, TIMER
from berth.core.messages.core_events import Answered, CoreEvent, HistoryLoaded
from berth.core.messages.instructions import CallPlugin, Write
from berth.core.messages.metrics_observer import Observer
from berth.core.plugins.gang_plugins import GANG_PLUGINS
from berth.core.registry import IN_TREE
from berth.core.scheduler import Scheduler, SchedulerSettings, request_rules
from berth.core.scheduling.exports_for_tools import RECOVERY_RESERVATION_S
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.store import Entry
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.core_link import SimulatedInformers, answer_write
from berth.simulated.worlds.pod_lifecycle import CallTimer
from berth.simulated.worlds.running_pods import RunningPod
from berth.simulated.worlds.simulated_api_server import OBJECT_FAULTS, SimulatedApiServer, naming
from berth.simulated.worlds.snapshot import DEFAULT_NOW_S, WITHOUT_DATA

_NO_VERBS: Final = dict.fromkeys(("filter_verb", "preempt_verb", "prioritize_verb", "bind_verb"), "")
_NO_PLUGIN: Final = (
    "The {}s of {} have no effect: no profile enables {}. "
    "The result is valid for such a scheduler. If yours enables that plugin, pass its configuration with --config."
)
_MAY_DIFFER: Final = ", so it may decide otherwise in a cluster."
_UNDATED: Final = "Its clock begins on 2026-01-01, unless a manifest has a creationTimestamp."
_BOUND: Final = 0  # the `queue_order` of a pod with a node
_STOPWATCH_STEP_S: Final = 2**-17  # about one step of a search for devices; its multiples are exact
_LONGEST_BINDING_S: Final = 901.0  # the limit of a wait in Permit
_MAX_GROUP_RETRY_DELAY_S: Final = 120.0  # the longest pause between two attempts of a pod group
_PLUGIN_REQUEUE_DELAY_S: Final = 2.0  # a user plugin may requeue its pods only in the next second


def limits_of(effective: EffectiveConfig) -> Iterator[str]:
    """Yield a sentence for each part of the configuration that a simulation leaves out."""
    yield from effective.notes
    if effective.config.extenders:
        yield "Extenders were not asked. They may reject more nodes, or prefer others."


def notes_on_plugins(scheduler: Scheduler, start_s: float) -> Iterator[str]:
    """Yield notes about user plugins: the methods and timers that were not simulated, errors, and warnings."""
    for adapter in adapters_of(scheduler.profiles.values()):
        start = f"The plugin {adapter.name}"
        if adapter.depends_on_run:
            yield f"{start}{WITHOUT_DATA} its run{_MAY_DIFFER} A timer can be simulated."
        if timers := adapter.timers_without_data():
            why = "That has failed." if TIMER in adapter.faults else "berth simulate --play-timers calls it."
            yield f"{start}{WITHOUT_DATA} its timer {' and '.join(timers)}{_MAY_DIFFER} {why}"
        if timers := adapter.skipped_timers():
            why = "A simulation skips the time in which no pod can start."
            yield f"{start} missed calls of its timer {' and '.join(timers)}{_MAY_DIFFER} {why}"
        if adapter.knows_the_date and start_s == DEFAULT_NOW_S:
            yield f"{start} may depend on the date. {_UNDATED}"
        if methods := adapter.waiting_methods():
            yield f"{start} ran without its {' and '.join(methods)}{_MAY_DIFFER}"
        for point, (times, message) in adapter.faults.items():
            yield f"{start} failed {'once' if times == 1 else f'{times} times'} in {point}, last with {message}."
        yield from (f"{start}: {clause}." for clause in adapter.warnings)
    for spec in scheduler.config.profiles:
        for clause in late_post_filters(spec, scheduler.profiles[spec.scheduler_name]):
            yield f"{clause[0].upper()}{clause[1:]}."


class _StepCounter(Observer):
    """An observer whose stopwatch advances by a fixed amount at each reading.

    The scheduler's time-limited searches therefore still time out, and do so at the same point on every machine.
    """

    def __init__(self) -> None:
        self.stopwatch = partial(next, count(0.0, _STOPWATCH_STEP_S))


class SimulatedScheduler:
    """A `Scheduler` connected to the embedded API server. Raises `ConfigError` if a profile cannot be built.

    Attributes:
        answers: the results of the scheduler's writes and plugin calls, to deliver after the pending watch events.
    """

    def __init__(
        self,
        server: SimulatedApiServer,
        effective: EffectiveConfig,
        seed: int,
        observer: Observer | None,
        call_timer: CallTimer | None = None,
    ) -> None:
        self._call_timer = call_timer
        self._server = server
        self._has_user_plugins = bool(effective.user_plugins)
        config = effective.config
        self.cluster = Cluster(request_rules(effective.features))
        self.cluster.attached(KubeletRejections).is_on = False  # an undone trial removes pods that have not started
        owners = self.cluster.attached(ProfileOwners)
        owners.assumed = effective.assumed_profiles
        owners.of_kube_scheduler = effective.profiles_of_kube_scheduler
        owners.admitted = effective.admitted_pods
        self.scheduler = Scheduler(
            replace(config, extenders=tuple(replace(each, **_NO_VERBS) for each in config.extenders)),
            effective.features,
            SchedulerSettings(seed=seed),
            registry={**IN_TREE, **effective.user_plugins},
            observer=observer or _StepCounter(),
            cluster=self.cluster,
        )
        self.answers: deque[CoreEvent] = deque()
        self._informers = SimulatedInformers(self.scheduler)

    def load(
        self, places: Mapping[str, str], usage_history: SavedHistory | None, running: Iterable[RunningPod] = ()
    ) -> None:
        """Send all objects to the scheduler. Pending pods come last, so that no event has to requeue them."""
        server = self._server
        pods = self._server.resources["Pod"]
        for resource in server.resources.values():
            if resource is not pods:
                for entry in server.entries(resource):
                    self._load_entry(resource, entry, places)
        ordered: list[tuple[int, int, Entry | RunningPod]]
        ordered = [(queue_order(each), server.rank_of(each), each) for each in server.store.collection(pods).entries()]
        ordered += ((_BOUND, server.ranks[each.pod.metadata.uid], each) for each in running)
        for _, _, pod in sorted(ordered, key=itemgetter(0, 1)):
            if isinstance(pod, RunningPod):
                self._load_running(pod, places)
            else:
                self._load_entry(pods, pod, places)
        if usage_history is not None:
            self.handle(HistoryLoaded(usage_history))
        self._note_missing_plugins()

    def _load_entry(self, resource: ServedResource, entry: Entry, places: Mapping[str, str]) -> None:
        with naming(entry.obj, places):
            self.inform(resource, None, entry)

    def _load_running(self, running: RunningPod, places: Mapping[str, str]) -> None:
        try:
            self.handle(self._informers.event_of(running))
        except OBJECT_FAULTS:
            with naming(running.manifest(), places):  # only an error needs the manifest
                raise

    def _note_missing_plugins(self) -> None:
        server = self._server
        enabled = {name for profile in self.scheduler.config.profiles for name in profile.enabled_names()}
        for form, row in CUSTOM_FORMS.items():
            if not row.asks_for_gang:
                continue
            has_members = any(row.name_in(pod.metadata) for pod in self.cluster.unscheduled.values())
            is_in_use = has_members or server.all(row.kind.name)
            if is_in_use and GANG_PLUGINS[form] not in enabled:
                server.note(_NO_PLUGIN.format(*row.kind.name.split(".", 1), GANG_PLUGINS[form]))
        for name, reader in READERS.items():
            if server.all(reader.kind.name) and reader is not quotas_of(self.cluster).reader:
                plugin = f"CapacityScheduling with queuesFrom: {name}"
                server.note(_NO_PLUGIN.format(*reader.kind.name.split(".", 1), plugin))

    def inform(self, resource: ServedResource, old: Entry | None, new: Entry | None) -> None:
        for event in self._informers.events(
            resource.group, resource.plural, old.obj if old else None, new.obj if new else None
        ):
            self.handle(event)

    def handle(self, event: CoreEvent) -> None:
        for instruction in self.scheduler.handle(event, self._server.now_s):
            match instruction:
                case Write():
                    self.answers.append(answer_write(self._server, instruction))
                case CallPlugin(call_id, call) if call.point == TIMER:
                    not_run = Answered(call_id, object=NOT_RUN)
                    self.answers += self._call_timer(instruction) if self._call_timer else [not_run]
                case CallPlugin(call_id, call):
                    self.answers.append(Answered(call_id, object=SKIP if call.point == "Bind" else None))

    @property
    def has_tasks(self) -> bool:
        """True while a binding or a preemption is under way."""
        return any(self.scheduler.running.values())

    def next_decision_s(self, progress_s: float) -> float:
        """Return the next time at which a scheduler timer may let a pending pod start, or infinity.

        For example, a starvation reservation begins or expires, or a victim reaches its minimum run time. Gangs are
        retried forever, so the scheduler's general timers count only for a while after *progress_s*, the time of the
        last pod event. Idle days then cost nothing to simulate.
        """
        now_s = self._server.now_s
        settings = self.scheduler.config.held_room or HeldRoomSettings()
        reserve_after = max(settings.for_gangs_after, settings.for_pods(with_quotas=True))
        is_recent = (
            now_s < progress_s + reserve_after.seconds + settings.give_up_after.seconds + _MAX_GROUP_RETRY_DELAY_S
        )
        dry_runs = self.scheduler.dry_runs()
        reservation_ends_s = (reservation.until_s for reservation in dry_runs.starvation_reservations)
        ends_s = (self.cluster.preemptions.retry_at_s, *reservation_ends_s, *dry_runs.throttle_expiries_s())
        timer_s = self.scheduler.next_timer_s if is_recent else math.inf
        return min((timer_s, *(each for each in ends_s if each > now_s)))

    def has_timed_rejections(self) -> bool:
        """Return True if a pod is gated or rejected by a plugin whose verdict may change with time alone."""
        return self._has_timed_user_rejections() or self._has_spread_waits()

    def _has_spread_waits(self) -> bool:
        """Return True if a pod has yet to be retried at the end of its `berth.dev/relax-spread-after`."""
        retry_s = self.scheduler.next_deferred_s
        if retry_s == math.inf:
            return False
        dry_runs = self.scheduler.dry_runs()
        return any(retry_s <= dry_runs.spread_relaxes_at_s(pod) < math.inf for pod in dry_runs.waiting())

    def _has_timed_user_rejections(self) -> bool:
        names = {each.name for each in adapters_of(self.scheduler.profiles.values()) if each.changes_with_time}
        entries = self.scheduler.dry_runs().queue if names else ()
        return any(entry.gating_plugin in names or not names.isdisjoint(entry.rejecting_plugins) for entry in entries)

    def _awaits_data(self) -> bool:
        adapters = adapters_of(self.scheduler.profiles.values()) if self.cluster.unscheduled else ()
        return any(adapter.awaits_data for adapter in adapters)

    def patience_s(self) -> float:
        """Return how long to keep simulating after the last pod event, so that backoffs and bindings can finish."""
        if self.has_tasks or (self._call_timer and self._awaits_data()):
            return _LONGEST_BINDING_S
        if self.cluster.unscheduled and self.cluster.nominations:
            return RECOVERY_RESERVATION_S + _MAX_GROUP_RETRY_DELAY_S
        counts = self.scheduler.counts()
        backoff_s = self.scheduler.config.pod_max_backoff_seconds + 1.0
        if counts.groups.get("active") or counts.groups.get("backoff"):
            return _MAX_GROUP_RETRY_DELAY_S + backoff_s
        if counts.queue["active"] or counts.queue["backoff"]:
            return backoff_s
        return _PLUGIN_REQUEUE_DELAY_S if self._has_user_plugins and counts.queue["unschedulable"] else 0.0


def queue_order(pod: Entry) -> int:
    """Return a sort key that puts bound pods first, and the pods of DaemonSets next."""
    if pod.obj["spec"].get("nodeName"):
        return _BOUND
    return 1 if (controller_of(pod.obj) or {}).get("kind") == "DaemonSet" else 2
