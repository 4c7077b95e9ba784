"""`Process` runs the informers, the election and the core, and drains them when it is asked to stop.

Source: k8s cmd/kube-scheduler/app/server.go, ``Run``.
"""

import asyncio
import contextlib
import logging
import socket
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.stores.quota_kinds import DEFAULT_CLASSES, ELASTIC_QUOTA, VOLCANO_QUEUE
from berth.core.config.effective import EffectiveConfig
from berth.core.config.options import RunOptions
from berth.core.config.versions import unserved_version
from berth.core.dry_runs import DryRunScheduler
from berth.core.scheduler import Scheduler, SchedulerSettings
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.dispatcher import Dispatcher
from berth.kube.event_recorder import EventRecorder
from berth.kube.leases import LeadershipLostError
from berth.kube.request_limiter import RequestLimiter
from berth.kube.session import Api
from berth.process.metrics.client_metrics import ClientMetrics
from berth.process.metrics.config_metrics import ConfigMetrics
from berth.process.metrics.gpu_metrics import GpuMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.pod_resources import PodResources, shown_rules
from berth.process.metrics.process_metrics import register_build, register_registrations, register_tasks
from berth.process.metrics.scheduler_metrics import SchedulerMetrics
from berth.process.runtime.api_writes import ApiWrites
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.clock_steps import SteadyClock
from berth.process.runtime.failing_watches import report_failing_watches
from berth.process.runtime.ignored_objects import LeftOut
from berth.process.runtime.informers import Informers
from berth.process.runtime.interrupted_bindings import InterruptedBindings
from berth.process.runtime.leadership import Leadership
from berth.process.runtime.namespace_list_writer import NamespaceListWriter
from berth.process.runtime.rate_limit_warnings import Slowdowns
from berth.process.runtime.reload import Reloader
from berth.process.runtime.scheduler_loop import SchedulerLoop
from berth.process.runtime.unsupported_claims import report_unread_claims
from berth.process.runtime.usage_history_store import UsageHistoryStore
from berth.tools.configs.config_files import ConfigFiles
from berth.tools.configs.config_loading import registry_of

if TYPE_CHECKING:
    from berth.process.runtime.recent_decisions import RecentDecisions

_LOG = logging.getLogger(__name__)

_BUSY: Final = 8  # if this many pods wait for writes, events are delayed a moment
_DRAIN_S: Final = 5.0  # for the last writes and events, which normally take milliseconds
_GROUP_DRAIN_S: Final = 20.0  # for begun groups; with `_DRAIN_S`, it stays within a pod's default grace period


class Process:
    """The running scheduler.

    Attributes:
        unserved_version: the version of the API server *server* if Berth has no rules for it, or else empty.

    Raises:
        ConfigError: a profile cannot be built.
    """

    def __init__(
        self,
        options: RunOptions,
        effective: EffectiveConfig,
        registry: MetricRegistry,
        client_metrics: ClientMetrics,
        session: Api,
        clock: Clock = SYSTEM_CLOCK,
        *,
        files: ConfigFiles,
        server: str = "",
    ) -> None:
        config = effective.config
        row = effective.row
        features = effective.features
        metrics = SchedulerMetrics(row, features.gates, registry, clock.monotonic)
        register_build(registry, row, features.gates)
        register_tasks(registry)
        register_registrations(registry)
        self.started_s = clock.wall_ns() / 1e9
        self.scheduler = Scheduler(
            config, features, _settings(options, clock), registry=registry_of(effective), observer=metrics
        )
        metrics.watch_counts(self.scheduler.counts)
        metrics.watch_quotas(self.scheduler.dry_runs().quotas)
        metrics.watch_groups(self.scheduler.dry_runs().cluster.groups)
        qps = config.client_connection.qps
        burst = config.client_connection.burst
        self._client_metrics = client_metrics
        self._slowdowns = Slowdowns(clock)
        limiter = RequestLimiter(session.request_slots)
        self._dispatcher = Dispatcher(
            session, qps=qps, burst=burst, clock=clock, waited=self._write_waited, limiter=limiter
        )
        self._recorder = EventRecorder(
            session,
            hostname=socket.gethostname(),
            qps=qps,
            burst=burst,
            clock=clock,
            busy=self._is_busy,
            limiter=limiter,
        )
        self._has_election = config.leader_election.leader_elect
        self.leadership = Leadership(
            config, session, self._recorder, client_metrics, clock, self._schedule, self._catch_up
        )
        self.leadership.slowed = lambda: self._slowdowns.latest
        self.decisions = _recent_decisions(clock) if options.ui else None
        interrupted = InterruptedBindings(self.scheduler)
        on_event = None if self.decisions is None else self.decisions.take
        self._writes = ApiWrites(self._dispatcher, self._recorder, self.leadership.is_certain, interrupted, on_event)
        self.steady_clock = SteadyClock(clock)
        self._loop = SchedulerLoop(self.scheduler, self._writes, interrupted, self.steady_clock.clock)
        self._past_use = UsageHistoryStore(session, self.scheduler, self._loop.take, self._may_save_usage, clock)
        left_out = LeftOut(client_metrics.left_out, clock.monotonic)
        self.informers = Informers(session, self.scheduler, self._loop.take, self._set_stale, left_out, clock)
        self._namespace_list = NamespaceListWriter(session, self.scheduler, self._may_list_namespaces, clock)
        client_metrics.watch_informers(
            lambda: self.informers.failing_for_s(self.informers.stale), self.scheduler.pods_held_by_stale_kinds
        )
        self.pod_resources = PodResources(
            self.informers.pods.store.values, self.leadership.is_leader, shown_rules(features)
        )
        self.gpus = GpuMetrics(registry, self._questions_if_leading, clock)
        self._options = options
        self._minor = row.minor
        self.unserved_version = unserved_version(options.emulated_version, server)
        self._clock = clock
        self._files = files
        self._config_metrics = ConfigMetrics(registry, files.digest)
        self._follow_config()
        self._recording: contextlib.AbstractAsyncContextManager[None] = contextlib.nullcontext()
        if options.record:
            from berth.process.runtime.recording import Recording  # noqa: PLC0415 - most processes record nothing

            self._recording = Recording(
                self.scheduler, row.minor, options, registry, clock, lambda: self.unserved_version
            )

    @property
    def is_in_a_hurry(self) -> bool:
        """True while scheduling waits for the first lists, an extender or a user's plugin."""
        return not self.informers.synced or self._loop.calls_under_way > 0

    @property
    def is_ready(self) -> bool:
        """False while a required kind is missing, so that a rollout keeps the replicas that have it."""
        return self.informers.synced and not self.informers.missing_required()

    def _set_stale(self, kinds: frozenset[Kind[Any]]) -> None:
        self._loop.set_stale(kinds)
        self._namespace_list.wake_if_idle()

    def _may_list_namespaces(self) -> bool:
        sources = ELASTIC_QUOTA, VOLCANO_QUEUE, DEFAULT_CLASSES
        return self.leadership.is_leader() and self.informers.has_listed(sources)

    def _may_save_usage(self) -> bool:
        return self.leadership.is_certain() and self.informers.has_listed(self.scheduler.dry_runs().quotas.usage_kinds)

    def _questions_if_leading(self) -> DryRunScheduler | None:
        return self.scheduler.dry_runs() if self.leadership.is_leader() and self.informers.synced else None

    def version_changed(self, server: str) -> None:
        """Take note of another version of the API server. The rules stay."""
        self.unserved_version = unserved_version(self._options.emulated_version, server)
        self.informers.discover_again()

    async def run(self, stop: asyncio.Event, others: Sequence[asyncio.Task[None]] = ()) -> None:
        """Run until *stop* is set or a task ends. The tasks in *others* are watched and cancelled like our own.

        Raises:
            LeadershipLostError: another replica leads now.
        """
        works = [self._recorder.run(), self.informers.run(), self._namespace_list.run()]
        works.append(report_unread_claims(self.scheduler, self.informers, self._writes, self._clock))
        works.append(report_failing_watches(self.informers, self.leadership.is_leader, self._clock))
        if period_s := self._options.self_audit_period.seconds:
            works.append(self.informers.audit(period_s))
        if self._files.can_change:
            works.append(self._reload())
        background = [*others, *map(asyncio.create_task, works)]
        leading = asyncio.create_task(self._lead())
        stopping = asyncio.create_task(stop.wait())
        try:
            await asyncio.wait([leading, *background, stopping], return_when=asyncio.FIRST_COMPLETED)
            if stop.is_set():
                _LOG.info("stopping")
                await self._drain()
        finally:
            await end(leading)
            await end(stopping, *background)
            await self._dispatcher.close()
        _raise_fault((leading, *background), stopping=stop.is_set())

    async def _drain(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_GROUP_DRAIN_S):
                await self._loop.finish_groups(has_successor=self._has_election)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_DRAIN_S):
                await self._loop.drain()
                await self._recorder.drain()
        await self._past_use.save()

    async def _lead(self) -> None:
        if not self.scheduler.config.delay_cache_until_active:
            await self.informers.sync_nodes_and_pods()
        await self.leadership.run()

    async def _catch_up(self) -> None:
        if not self.scheduler.config.delay_cache_until_active:  # otherwise only the leader lists
            await self.informers.catch_up()

    async def _schedule(self) -> None:
        await self.informers.sync()
        self._namespace_list.wake()
        async with self._past_use.kept(), self._recording:
            await self._loop.run()

    async def _reload(self) -> None:
        while not await self._files.poll():
            pass
        await Reloader(
            options=self._options,
            minor=self._minor,
            files=self._files,
            scheduler=self.scheduler,
            loop=self._loop,
            informers=self.informers,
            leadership=self.leadership,
            metrics=self._config_metrics,
            clock=self._clock,
            swapped=self._follow_config,
        ).run()

    def _follow_config(self) -> None:
        connection = self.scheduler.config.client_connection
        self._dispatcher.set_rate(connection.qps, connection.burst)
        self._recorder.set_rate(connection.qps, connection.burst)
        self._slowdowns.set_rate(connection.qps, connection.burst)
        self._namespace_list.wake()

    def _write_waited(self, method: str, seconds: float) -> None:
        self._client_metrics.request_waited(method, seconds)
        self._slowdowns.waited(seconds)

    def _is_busy(self) -> bool:
        return self._dispatcher.backlog >= _BUSY


def _recent_decisions(clock: Clock) -> RecentDecisions:
    from berth.process.runtime.recent_decisions import RecentDecisions  # noqa: PLC0415 - most processes serve no web page

    return RecentDecisions(clock)


def _settings(options: RunOptions, clock: Clock) -> SchedulerSettings:
    return SchedulerSettings(
        seed=clock.wall_ns(),
        max_in_unschedulable_s=options.pod_max_in_unschedulable_pods_duration.seconds,
        victim_patience_s=options.victim_patience.seconds,
        shares_nodes=True,
        placeholder_namespace=options.placeholder_namespace,
    )


def _raise_fault(ended: Sequence[asyncio.Task[None]], *, stopping: bool) -> None:
    """Raise the error of the task that ended the process. While the process is *stopping*, a lost lease is no error."""
    for task in ended:
        fault = None if task.cancelled() else task.exception()
        if fault is not None and not (stopping and isinstance(fault, LeadershipLostError)):
            raise fault
    if not stopping:
        raise RuntimeError("a part of the scheduler that should run as long as the process ended by itself")
