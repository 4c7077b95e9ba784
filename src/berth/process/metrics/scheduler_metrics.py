"""Metrics of the core: attempts, the queue, plugins and preemption.

To add one, declare it in one of the ``Families`` classes here. Add a method to `Observer`, call that in the core, and
implement it in `SchedulerMetrics`. Then run ``make reference``.

Source: k8s pkg/scheduler/metrics/metrics.go.
"""

import random
import time
from collections.abc import Callable, Iterable, Mapping
from functools import cached_property, lru_cache
from typing import Final

from berth.core.batch.quotas.quotas import Quotas
from berth.core.cluster.jobs.groups import Groups
from berth.core.config.features import FeatureGates
from berth.core.config.versions import VersionRow
from berth.core.framework.status import Code
from berth.core.framework.timing import PluginTimer
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduler import SchedulerCounts
from berth.core.scheduling.exports_for_tools import AUDIT_LABELS
from berth.process.metrics import buckets
from berth.process.metrics.group_metrics import GroupFamilies, ShortGangMetrics, VictimSearchFamilies
from berth.process.metrics.instruments import Counter, Gauge, MetricRegistry, Stability
from berth.process.metrics.quota_metrics import QuotaMetrics
from berth.process.metrics.versioned import VersionedRegistry

SAMPLED_SHARE: Final = 0.1
"""The share of the cycles in which each plugin is timed."""

_MOST_PLUGIN_LISTS: Final = 256  # a profile has four, and a few more for the plugins that some pods skip
_MANY_ATTEMPTS: Final = 15  # as upstream, all higher numbers share one label value
_ATTEMPTS: Final = tuple(str(attempts) for attempts in range(_MANY_ATTEMPTS))
_RESIZE_GATE: Final = "InPlacePodVerticalScalingSchedulerPreemption"
_PLACEMENT: Final = "initial_placement"  # the values of the label "operation"
_RESIZE: Final = "pod_resize"
_BETA = Stability.BETA
_STABLE = Stability.STABLE


def _if_on(registry: VersionedRegistry, row: VersionRow, is_on: bool) -> VersionedRegistry:
    """Return *registry* for the metrics of a feature that is on, and otherwise one that nobody reads."""
    return registry if is_on else VersionedRegistry(MetricRegistry(), row.metrics)


def _preemptor_labels(preemptor: str) -> tuple[str, str]:
    """Return the kind of entity and the operation of a *preemptor*. ``resize`` is a running pod that grows."""
    return ("pod", _RESIZE) if preemptor == "resize" else (preemptor, _PLACEMENT)


class SchedulerFamilies:
    """The metrics of scheduling attempts, searches, events, preemption, and the cache."""

    def __init__(self, registry: MetricRegistry, row: VersionRow, gates: FeatureGates) -> None:
        versioned = VersionedRegistry(registry, row.metrics)
        self._attempts(registry, versioned)
        self._preemption(registry, _if_on(versioned, row, gates.enabled("SchedulerAsyncPreemption")))
        self._resizes(_if_on(versioned, row, gates.enabled(_RESIZE_GATE)))
        self._binding_conditions(_if_on(versioned, row, gates.enabled("DRADeviceBindingConditions")))
        self.event_duration = registry.histogram(
            "scheduler_event_handling_duration_seconds",
            "Time in seconds to process an event of the API server, by the event.",
            buckets.EXTENSION_POINT,
            ("event",),
        )
        self.work = versioned.gauge("scheduler_goroutines", "Running tasks, by their kind.", ("operation",))
        self.claims_created = _if_on(versioned, row, gates.enabled("DRAExtendedResource")).counter(
            row.metrics.resourceclaim_creates,
            "ResourceClaims created for extended resources of pods, by their result.",
            ("status", "admin_access", "owner_api_group", "owner_api_kind"),
        )
        self.audits = registry.counter(
            "berth_self_audits_total", "Comparisons of the scheduler's cache with the API objects."
        )
        self.audit_differences = registry.counter(
            "berth_self_audit_differences_total",
            "Cache inconsistencies that self-audits found and corrected, by kind.",
            ("kind",),
        )
        for label in AUDIT_LABELS:  # Prometheus sees no increase in a series that starts at 1
            self.audit_differences[label,].inc(0)
        self.extender_duration = registry.histogram(
            "berth_extender_duration_seconds",
            "Duration of extender calls in seconds. The result is success, error or no_answer.",
            buckets.ATTEMPT,
            ("extender", "verb", "result"),
        )
        self.cache_size = registry.gauge(
            "scheduler_cache_size", "Nodes, pods and assumed pods in the scheduler's cache.", ("type",)
        )
        self.placeholders = registry.gauge(
            "berth_placeholders",
            "Placeholder pods that reserve node resources, by reason: preempting, contested, passed_over or binding.",
            ("reason",),
        )
        self.placeholders_refused = registry.counter(
            "berth_placeholders_refused_total",
            "Placeholders that the API server rejected or mutated, or did not accept in time.",
        )
        self.refused_by_kubelet = registry.counter(
            "berth_pods_refused_by_kubelet_total",
            "Bound pods of Berth's profiles that failed before their kubelet admitted them, as with OutOfcpu.",
        )
        self.preempted_pods = registry.counter(
            "berth_preempted_pods_total",
            "Pods that Berth has deleted by preemption or reclaim.",
        )
        self.preemption_pauses = registry.counter(
            "berth_preemption_pauses_total",
            "Times that a gang or a pod of a queue had to pause, because it kept evicting without starting.",
        )
        self.relaxed_bindings = registry.counter(
            "berth_spread_relaxed_bindings_total",
            "Pods that were bound with their hard topology spread relaxed, after berth.dev/relax-spread-after.",
        )
        self.device_collisions = registry.counter(
            "berth_device_collisions_total",
            "Times that a device, its capacity or a shared counter was allocated twice, with multiple schedulers.",
        )

    def _attempts(self, registry: MetricRegistry, versioned: VersionedRegistry) -> None:
        self.attempts = registry.counter(
            "scheduler_schedule_attempts_total",
            "Attempts to schedule pods, by their result.",
            ("result", "profile"),
            _STABLE,
        )
        self.attempt_duration = registry.histogram(
            "scheduler_scheduling_attempt_duration_seconds",
            "Time in seconds of an attempt, until the pod is bound or the attempt has failed.",
            buckets.ATTEMPT,
            ("result", "profile"),
            _STABLE,
        )
        self.algorithm_duration = versioned.histogram(
            "scheduler_scheduling_algorithm_duration_seconds",
            "Time in seconds of the search for a node.",
            buckets.ATTEMPT,
        )
        self.sli = registry.histogram(
            "scheduler_pod_scheduling_sli_duration_seconds",
            "Time in seconds from when a pod can first be tried until it is bound, by the number of attempts.",
            buckets.SLI,
            ("attempts",),
            _BETA,
        )
        self.attempts_per_pod = registry.histogram(
            "scheduler_pod_scheduling_attempts",
            "Number of attempts until a pod is bound.",
            buckets.ATTEMPTS,
            stability=_STABLE,
        )
        self.after_flush = versioned.counter(
            "scheduler_pod_scheduled_after_flush_total",
            "Pods bound in an attempt that only the longest waiting time has caused, not an event.",
        )

    def _preemption(self, registry: MetricRegistry, background: VersionedRegistry) -> None:
        self.preemption_victims = registry.histogram(
            "scheduler_preemption_victims",
            "Number of pods that a preemption evicts.",
            buckets.VICTIMS,
            stability=_STABLE,
        )
        self.preemption_attempts = registry.counter(
            "scheduler_preemption_attempts_total",
            "Pods for which preemption was tried.",
            stability=_STABLE,
        )
        self.preemption_executions = background.counter(
            "scheduler_preemption_goroutines_execution_total",
            "Preemptions carried out in the background, by their result.",
            ("result", "operation"),
        )
        self.preemption_duration = background.histogram(
            "scheduler_preemption_goroutines_duration_seconds",
            "Time in seconds of a preemption carried out in the background.",
            buckets.SLI,
            ("result",),
        )

    def _binding_conditions(self, registry: VersionedRegistry) -> None:
        self.awaited_devices = registry.counter(
            "scheduler_dra_bindingconditions_allocations_total",
            "Devices whose binding conditions a pod has waited for. The status is success, failure, timeout or error.",
            ("profile", "driver", "status"),
        )
        self.device_wait = registry.histogram(
            "scheduler_dra_bindingconditions_wait_duration_seconds",
            "Time in seconds that a pod waited for binding conditions, once for each of its devices.",
            buckets.DEVICE_WAIT,
            ("profile", "driver", "status"),
        )

    def _resizes(self, registry: VersionedRegistry) -> None:
        self.resize_duration = registry.histogram(
            "scheduler_resize_scheduling_algorithm_duration_seconds",
            "Time in seconds to check a deferred resize.",
            buckets.ATTEMPT,
        )
        self.resize_attempts = registry.counter(
            "scheduler_resize_preemption_attempts_total", "Resizes for which preemption was tried."
        )
        self.resize_victims = registry.histogram(
            "scheduler_resize_preemption_victims", "Number of pods that a resize evicts.", buckets.VICTIMS
        )


class QueueFamilies:
    """The metrics of pending pods, of their moves between the queues, and of queueing hints."""

    def __init__(self, registry: MetricRegistry, row: VersionRow, gates: FeatureGates) -> None:
        versioned = VersionedRegistry(registry, row.metrics)
        self.pending = registry.gauge("scheduler_pending_pods", "Pending pods, by queue.", ("queue",), _STABLE)
        for queue in row.metrics.pending_pods_queues:
            _ = self.pending[queue,]
        self.held_back = registry.gauge(
            "berth_pods_held_back",
            "Pending pods that have a node, and so are in no queue, by what delays their binding: contested, "
            "other_scheduler, stale_watch, permit, pre_bind, gang or binding.",
            ("reason",),
        )
        self.incoming = registry.counter(
            "scheduler_queue_incoming_pods_total",
            "Pods that entered a queue, by the queue and the event.",
            ("queue", "event"),
            _STABLE,
        )
        self.unschedulable = versioned.gauge(
            "scheduler_unschedulable_pods",
            "Pending pods that a plugin has rejected. If several plugins have rejected a pod, it counts for each.",
            ("plugin", "profile"),
        )
        self.queued_entities = versioned.gauge(
            "scheduler_queued_entities", "Pods and pod groups in the queue.", ("queue", "entity", "operation")
        )
        self.incoming_entities = versioned.counter(
            "scheduler_queue_incoming_entities_total",
            "Pods and pod groups that entered a queue, by the queue and the event.",
            ("queue", "event", "entity"),
        )
        self._hints(registry, shown=gates.enabled("SchedulerQueueingHints"))

    def _hints(self, registry: MetricRegistry, *, shown: bool) -> None:
        self.hint_duration = registry.histogram(
            "scheduler_queueing_hint_execution_duration_seconds",
            "Time in seconds in which a plugin decides whether an event helps a waiting pod.",
            buckets.PLUGIN,
            ("plugin", "event", "hint"),
            hidden=not shown,
        )
        self.in_flight = registry.gauge(
            "scheduler_inflight_events",
            "Events kept for pods that are being scheduled meanwhile.",
            ("event",),
            hidden=not shown,
        )


class PluginFamilies:
    """The metrics of the calls and durations of extension points and plugins."""

    def __init__(self, registry: MetricRegistry, row: VersionRow) -> None:
        versioned = VersionedRegistry(registry, row.metrics)
        self.point_duration = registry.histogram(
            "scheduler_framework_extension_point_duration_seconds",
            "Time in seconds of all plugins of an extension point for one pod.",
            buckets.EXTENSION_POINT,
            ("extension_point", "status", "profile"),
            _STABLE,
        )
        self.duration = versioned.histogram(
            "scheduler_plugin_execution_duration_seconds",
            "Time in seconds of one plugin at one extension point, measured in a tenth of the attempts.",
            buckets.PLUGIN,
            ("plugin", "extension_point", "status"),
        )
        self.evaluations = versioned.counter(
            "scheduler_plugin_evaluation_total",
            "Pods that a plugin has evaluated; at Filter and Score, nodes.",
            ("plugin", "extension_point", "profile"),
        )
        self.faults = registry.counter(
            "berth_plugin_faults_total",
            "Errors in plugins written for berth.v1, by kind: exception, usage, timeout or memory.",
            ("plugin", "extension_point", "kind"),
        )
        self.suspended = registry.gauge(
            "berth_plugin_suspended", "1 while a plugin is suspended for some pods, after repeated errors.", ("plugin",)
        )
        self.data_age = registry.gauge(
            "berth_plugin_data_age_seconds",
            "Time since a plugin's timer had its last result, or since its start. Only the leader runs timers.",
            ("plugin", "timer"),
        )
        self.permit_wait = versioned.histogram(
            "scheduler_permit_wait_duration_seconds",
            "Time in seconds that pods waited at Permit, by the result.",
            buckets.ATTEMPT,
            ("result",),
        )


class SchedulerMetrics(Observer):
    """The observer that turns the core's reports into metrics.

    *stopwatch* returns seconds, and *chance* a number in [0, 1) for sampling.
    """

    def __init__(
        self,
        row: VersionRow,
        gates: FeatureGates,
        registry: MetricRegistry,
        stopwatch: Callable[[], float] = time.monotonic,
        chance: Callable[[], float] = random.random,
    ) -> None:
        self._registry = registry
        self.stopwatch = stopwatch
        self._chance = chance
        self._cycle = SchedulerFamilies(registry, row, gates)
        self._queue = QueueFamilies(registry, row, gates)
        self._versioned = VersionedRegistry(registry, row.metrics)
        self._searches: VictimSearchFamilies | None = None
        self._shows_resizes = row.metrics.resizes and gates.enabled(_RESIZE_GATE)
        if self._shows_resizes:
            self._searches = VictimSearchFamilies(self._versioned)
        if gates.enabled("GenericWorkload"):
            _ = self._groups
        self._plugins = PluginFamilies(registry, row)
        self._data_at_s: dict[tuple[str, str], float] = {}  # by plugin and timer
        registry.on_scrape(self._show_data_ages)
        self._evaluations = lru_cache(_MOST_PLUGIN_LISTS)(self._counters_of)
        self._quotas = QuotaMetrics(registry)
        self._short_gangs = ShortGangMetrics(registry)

    # -- attempts -------------------------------------------------------------------------------------------------

    def pod_scheduled(
        self, profile: str, attempts: int, sli_s: float, attempt_s: float, *, after_flush: bool = False
    ) -> None:
        self.attempt_finished("scheduled", profile, attempt_s)
        cycle = self._cycle
        label = _ATTEMPTS[attempts] if attempts < _MANY_ATTEMPTS else "15+"
        cycle.sli[label,].observe(sli_s)
        cycle.attempts_per_pod[()].observe(attempts)
        if after_flush:
            cycle.after_flush[()].inc()

    def attempt_finished(self, result: str, profile: str, seconds: float) -> None:
        self._cycle.attempts[result, profile].inc()
        self._cycle.attempt_duration[result, profile].observe(seconds)

    def algorithm_finished(self, seconds: float) -> None:
        self._cycle.algorithm_duration[()].observe(seconds)

    def resize_checked(self, seconds: float) -> None:
        self._cycle.resize_duration[()].observe(seconds)

    @cached_property
    def _groups(self) -> GroupFamilies:
        self._searches = self._searches or VictimSearchFamilies(self._versioned)
        return GroupFamilies(self._versioned)

    def group_attempt_finished(
        self, result: str, profile: str, algorithm_s: float, attempt_s: float, entity: str = "podgroup"
    ) -> None:
        self._groups.attempts[result, profile, entity].inc()
        self._groups.attempt_duration[result, profile, entity].observe(attempt_s)
        self._groups.algorithm_duration[profile, entity].observe(algorithm_s)

    def placements_generated(self, profile: str, count: int, entity: str = "podgroup") -> None:
        self._groups.placements[profile, entity].inc(count)

    def placement_evaluated(self, profile: str, fits: bool, seconds: float, entity: str = "podgroup") -> None:
        labels = "feasible" if fits else "infeasible", profile, entity
        self._groups.evaluations[labels].inc()
        self._groups.evaluation_duration[labels].observe(seconds)

    def group_waits(self, cause: str, delta: int) -> None:
        self._groups.waiting[cause,].value += delta

    def audited(self) -> None:
        self._cycle.audits[()].inc()

    def placeholder_refused(self) -> None:
        self._cycle.placeholders_refused[()].inc()

    def pod_refused_by_kubelet(self) -> None:
        self._cycle.refused_by_kubelet[()].inc()

    def pod_preempted(self) -> None:
        self._cycle.preempted_pods[()].inc()

    def spread_relaxed(self) -> None:
        self._cycle.relaxed_bindings[()].inc()

    def preemption_paused(self) -> None:
        self._cycle.preemption_pauses[()].inc()

    def devices_collided(self) -> None:
        self._cycle.device_collisions[()].inc()

    def audit_found(self, kind: str) -> None:
        self._cycle.audit_differences[kind,].inc()

    def extender_called(self, extender: str, verb: str, result: str, seconds: float) -> None:
        self._cycle.extender_duration[extender, verb, result].observe(seconds)

    def event_handled(self, event: str, seconds: float) -> None:
        self._cycle.event_duration[event,].observe(seconds)

    def watch_counts(self, counts: Callable[[], SchedulerCounts]) -> None:
        """Set the core's gauges at each scrape."""
        self._registry.on_scrape(lambda: self._set_gauges(counts()))

    def watch_groups(self, groups: Groups) -> None:
        """Look for gangs below their minimum at each scrape."""
        self._registry.on_scrape(lambda: self._short_gangs.refresh(groups))

    def _set_gauges(self, counts: SchedulerCounts) -> None:
        queues = {**counts.queue, **counts.members}
        _set_all(self._queue.pending, {it: counts.queue.get(it, 0) + counts.members.get(it, 0) for it in queues})
        _set_all(self._queue.held_back, counts.held_back)
        _set_all(self._cycle.cache_size, counts.cache)
        _set_all(self._cycle.placeholders, counts.placeholders)
        _set_all(self._cycle.work, counts.running)
        for queue in ("active", "backoff", "unschedulable", "gated"):
            self._queue.queued_entities[queue, "pod", _PLACEMENT].set(counts.queue.get(queue, 0))
            if self._shows_resizes:
                self._queue.queued_entities[queue, "pod", _RESIZE].set(counts.resizes.get(queue, 0))
            if counts.members:
                self._queue.queued_entities[queue, "podgroup", _PLACEMENT].set(counts.groups.get(queue, 0))

    # -- extension points and plugins -----------------------------------------------------------------------------

    def plugin_timer(self) -> PluginTimer | None:
        return self if self._chance() < SAMPLED_SHARE else None

    def extension_point_ran(self, point: str, status: str, profile: str, seconds: float) -> None:
        self._plugins.point_duration[point, status, profile].observe(seconds)

    def plugin_ran(self, plugin: str, point: str, status: str, seconds: float) -> None:
        self._plugins.duration[plugin, point, status].observe(seconds)

    def plugin_failed(self, plugin: str, point: str, kind: str, _message: str, /) -> None:
        self._plugins.faults[plugin, point, kind].inc()

    def plugin_has_data(self, plugin: str, timer: str, /) -> None:
        self._data_at_s[plugin, timer] = self.stopwatch()

    def plugin_removed(self, plugin: str, /) -> None:
        for key in [key for key in self._data_at_s if key[0] == plugin]:
            del self._data_at_s[key]
            self._plugins.data_age[key].set(0)

    def _show_data_ages(self) -> None:
        for key, at_s in self._data_at_s.items():
            self._plugins.data_age[key].set(self.stopwatch() - at_s)

    def plugin_suspended(self, plugin: str, is_suspended: bool) -> None:
        self._plugins.suspended[plugin,].set(int(is_suspended))

    def plugins_known(self, profile: str, names: Mapping[str, Iterable[str]]) -> None:
        """Export a count of 0 evaluations for each plugin in *names*, which lists the plugins by extension point."""
        for point, plugins in names.items():
            for plugin in plugins:
                _ = self._plugins.evaluations[plugin, point, profile]

    def plugins_evaluated(self, profile: str, point: str, names: Iterable[str], count: int) -> None:
        """Add *count* evaluations to each plugin in *names*.

        *count* is the number of nodes at Filter and Score, and 1 at other points.

        This includes nodes whose result was cached, and nodes that an earlier filter rejected.
        """
        for counter in self._evaluations(profile, point, tuple(names)):
            counter.value += count

    def _counters_of(self, profile: str, point: str, names: tuple[str, ...]) -> list[Counter]:
        return [self._plugins.evaluations[name, point, profile] for name in names]

    def claim_created(self, ok: bool) -> None:
        self._cycle.claims_created["success" if ok else "failure", "false", "", "Pod"].inc()

    def device_waited(self, profile: str, driver: str, status: str, seconds: float, has_conditions: bool) -> None:
        self._cycle.device_wait[profile, driver, status].observe(seconds)
        if has_conditions:
            self._cycle.awaited_devices[profile, driver, status].inc()

    def permit_waited(self, status: str, seconds: float) -> None:
        self._plugins.permit_wait[status,].observe(seconds)

    # -- preemption -----------------------------------------------------------------------------------------------

    def preemption_evaluated(self, preemptor: str, result: str, seconds: float) -> None:
        entity, operation = _preemptor_labels(preemptor)
        if operation == _RESIZE:
            self._cycle.resize_attempts[()].inc()
        elif entity == "pod":
            self._cycle.preemption_attempts[()].inc()
        else:
            self._groups.preemption_attempts[entity, result].inc()
        if self._searches is not None:
            self._searches.duration[entity, result, operation].observe(seconds)

    def victims_chosen(self, preemptor: str, victims: int, violations: int, disruptions: int) -> None:
        entity, operation = _preemptor_labels(preemptor)
        if operation == _RESIZE:
            self._cycle.resize_victims[()].observe(victims)
        elif entity == "pod":
            self._cycle.preemption_victims[()].observe(victims)
        else:
            self._groups.preemption_victims[entity,].observe(victims)
        if disruptions:
            self._groups.disruptions[entity, "podgroup"].observe(disruptions)
        if violations and self._searches is not None:
            self._searches.violations[entity, operation].value += violations

    def preemption_executed(self, ok: bool, seconds: float, preemptor: str = "pod") -> None:
        entity, operation = _preemptor_labels(preemptor)
        result = "success" if ok else "error"
        if self._searches is not None:
            self._searches.execution_duration[entity, result, operation].observe(seconds)
        self._cycle.preemption_executions[result, operation].inc()
        self._cycle.preemption_duration[result,].observe(seconds)

    # -- quotas ---------------------------------------------------------------------------------------------------

    def watch_quotas(self, quotas: Quotas) -> None:
        """Set the gauges of the teams' queues at each scrape."""
        self._registry.on_scrape(lambda: self._quotas.refresh(quotas))

    def pod_reclaimed(self, from_queue: str, to_queue: str) -> None:
        self._quotas.reclaimed(from_queue, to_queue)

    def work_destroyed(self, queue: str, resource: str, amount_s: float) -> None:
        self._quotas.destroyed(queue, resource, amount_s)

    def quota_waited(self, queue: str, was_within_guarantee: bool, seconds: float) -> None:
        self._quotas.waited(queue, was_within_guarantee, seconds)

    # -- the queue ------------------------------------------------------------------------------------------------

    def pod_queued(self, queue: str, event: str, *, as_wanted: bool) -> None:
        """Count a pod that entered the queue ``active``, ``backoff`` or ``unschedulable`` because of *event*.

        As in kube-scheduler, the entity counter omits pods whose queue was chosen by queueing hints.
        """
        self._queue.incoming[queue, event].value += 1
        if not as_wanted:
            self._queue.incoming_entities[queue, event, "pod"].value += 1

    def group_queued(self, queue: str, event: str, members: int, entity: str = "podgroup") -> None:
        self._queue.incoming[queue, event].value += members
        self._queue.incoming_entities[queue, event, entity].value += 1

    def unschedulable_changed(self, plugin: str, profile: str, delta: int) -> None:
        self._queue.unschedulable[plugin, profile].value += delta

    def in_flight_changed(self, event: str, delta: int) -> None:
        self._queue.in_flight[event,].value += delta

    def hint_ran(self, plugin: str, event: str, hint: str, duration_s: float) -> None:
        self._queue.hint_duration[plugin, event, hint].observe(duration_s)

    def pre_enqueue_plugin_ran(self, profile: str, plugin: str, code: Code, duration_s: float) -> None:
        _ = profile
        if self._chance() < SAMPLED_SHARE:
            self.plugin_ran(plugin, "PreEnqueue", code.label, duration_s)

    def pre_enqueue_ran(self, profile: str, duration_s: float) -> None:
        self.extension_point_ran("PreEnqueue", "Success", profile, duration_s)


def _set_all(gauges: Mapping[tuple[str, ...], Gauge], values: Mapping[str, int]) -> None:
    for label, value in values.items():
        gauges[label,].set(value)
