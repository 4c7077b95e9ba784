"""`berth run`: from a command line to a running scheduler.

The start has five steps: flags and configuration, credentials, the serving port, the API server's version, the
scheduler itself. The version decides which kube-scheduler to follow. If waiting cannot help, the start ends with one
line (`StartError`). If the API server is not up yet or rejects us, the start waits and serves the health pages.

If an upgrade of the cluster calls for other rules, or the machine's clock was set, all stops as for a signal, and
starts again in the same process.

Source: k8s cmd/kube-scheduler/app/server.go, ``Setup`` and ``Run``.
"""

import asyncio
import logging
import os
import resource
import signal
from collections.abc import Awaitable, Callable
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Final

from berth.core.config.effective import ConfigLoader, EffectiveConfig
from berth.core.config.encode import encode_config, to_yaml
from berth.core.config.field_errors import ConfigError
from berth.core.config.options import RunOptions, read_metric_labels
from berth.core.config.redaction import redacted
from berth.core.config.types import KubeSchedulerConfiguration
from berth.core.log_lines import configfile
from berth.kube.caller_tokens import CallerAccount
from berth.kube.clock import SYSTEM_CLOCK, Backoff
from berth.kube.credentials import CredentialKeeper, CredentialSource, choose_source
from berth.kube.discovery import ServerVersion, server_version
from berth.kube.errors import CredentialsError, CredentialsPendingError, KubeError
from berth.kube.leases import lease_path
from berth.kube.session import ApiSession
from berth.process.metrics.auth_metrics import AuthMetrics
from berth.process.metrics.client_metrics import ClientMetrics
from berth.process.metrics.exposition import Exposer
from berth.process.metrics.health_metrics import HealthMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.process_metrics import ProcessUsage, register_start
from berth.process.runtime.asyncio_tasks import end, run_together, unless
from berth.process.runtime.batching_loop import batching, pause_for_s
from berth.process.runtime.clock_steps import StepHistory
from berth.process.runtime.garbage_collection import collect_all
from berth.process.runtime.logs import LogControl, RepeatedWarnings
from berth.process.runtime.process import Process
from berth.process.runtime.serving.endpoints import Endpoints
from berth.process.runtime.serving.health import HealthEndpoint, scheduler_endpoints
from berth.process.runtime.serving.messages import PageHandler, Request, Response
from berth.process.runtime.serving.pages import PageSources, ProcessStatus, health_pages, scheduler_pages
from berth.process.runtime.start_errors import ServingError, StartError
from berth.process.runtime.upgrades import NextStart, UpgradeWatch
from berth.tools.configs.config_files import ConfigFiles
from berth.tools.configs.config_loading import check_buildable, check_extenders, load_config
from berth.tools.configs.config_warnings import config_warnings

_LOG = logging.getLogger(__name__)

_BACKOFF_FIRST_S: Final = 0.2  # short, because an API server that starts beside us answers soon
_BACKOFF_CAP_S: Final = 2.0  # short, because the request is cheap and pods are waiting
_ON_SIGUSR2: Final = "SIGUSR2 has no effect; to see the cache, run berth dump"  # kube-scheduler logs its cache


async def run(options: RunOptions, log: LogControl) -> int:
    """Schedule until SIGTERM or SIGINT. A second signal ends the process at once.

    Returns the exit code, as upstream: 0 if leader election is on, else 1.

    Raises:
        StartError: the process cannot start.
        LeadershipLostError: another replica leads now.
    """
    stop = _stop_on_signals()
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, _LOG.info, _ON_SIGUSR2)
    _allow_open_files()
    files = ConfigFiles(options)
    if files.can_change:
        asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, files.requested.set)
    try:
        loader = load_config(options)
        effective = loader.provisional()
        check_extenders(loader, effective)
    except ConfigError as fault:
        raise StartError(str(fault)) from fault
    try:
        if options.write_config_to:
            _write_config(options.write_config_to, await _config_without_waiting(options, loader))
            return 0
        version = None
        clock_steps = StepHistory()
        while next_start := await _App(options, log, stop, loader, files, clock_steps).run(version):
            version = next_start.version
            loader = next_start.loader
            collect_all()
    except ConfigError as fault:
        raise StartError(str(loader.locate(fault))) from fault
    except (CredentialsError, ServingError) as fault:
        raise StartError(str(fault)) from fault
    return 0 if effective.config.leader_election.leader_elect else 1


def _stop_on_signals() -> asyncio.Event:
    stop = asyncio.Event()

    def on_signal() -> None:
        if stop.is_set():
            _LOG.warning("asked to stop again: ending at once")
            os._exit(1)
        stop.set()

    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, on_signal)
    return stop


def _allow_open_files() -> None:
    """Raise the soft limit on open files to the hard limit, as Go's runtime does."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    except (OSError, ValueError) as fault:  # macOS may reject a limit that it calls infinite
        _LOG.info("the limit on open files stays as it is: %s", fault)


def _write_config(path: str, effective: EffectiveConfig) -> None:
    """Write the configuration, if it is valid."""
    check_buildable(effective)
    try:
        Path(path).write_text(to_yaml(effective.config, with_secrets=True), encoding="utf-8")
    except OSError as fault:
        raise StartError(f"--write-config-to {path}: {fault.strerror}") from fault


def _config_for(loader: ConfigLoader, server: str | None) -> EffectiveConfig:
    """The configuration for an API server's version. Logs its warnings."""
    try:
        effective = loader.for_server(server)
    except ConfigError as fault:  # its errors have their places already
        raise StartError(str(fault)) from fault
    for line in effective.warnings:
        _LOG.warning("%s", line)
    return effective


def _choose_config(
    options: RunOptions, loader: ConfigLoader, session: ApiSession, server: ServerVersion
) -> EffectiveConfig:
    """Choose the configuration for the API server's version, and log it."""
    effective = _config_for(loader, server.release)
    seen = server.git_version
    _LOG.info("API server %s is version %s; deciding as Kubernetes %s", session.server, seen, effective.row.minor)
    configfile.flags(options.shown)
    configfile.configuration(lambda: to_yaml(effective.config))
    return effective


async def _config_without_waiting(options: RunOptions, loader: ConfigLoader) -> EffectiveConfig:
    """The configuration for the API server's version; for the default version if no server can be asked."""
    try:
        source = choose_source(loader.provisional().config.client_connection.kubeconfig, master=options.master)
        async with ApiSession(await CredentialKeeper.open(source), server=options.master) as session:
            return _choose_config(options, loader, session, await server_version(session))
    except KubeError as fault:
        effective = _config_for(loader, None)
        _LOG.warning("deciding as Kubernetes %s, because no API server can be asked: %s", effective.row.minor, fault)
        return effective


async def _version_on_new_connection(keeper: CredentialKeeper, master: str) -> ServerVersion:
    async with ApiSession(keeper, server=master) as session:
        return await server_version(session)


def _registry(options: RunOptions) -> MetricRegistry:
    allowed = options.allow_metric_labels
    manifest = options.allow_metric_labels_manifest
    try:
        allowed = read_metric_labels(manifest) if manifest else allowed
    except ConfigError as fault:
        raise StartError(str(fault)) from fault
    return MetricRegistry(
        disabled=frozenset(options.disabled_metrics),
        allowed_labels=allowed,
        show_hidden=bool(options.show_hidden_metrics_for_version),
    )


def _serve_query_pages(endpoints: Endpoints, process: Process, minor: str) -> None:
    """Serve the pages for explain, dump and the web page.

    The first authorized request imports their code, in a thread so that scheduling goes on.
    """
    answer: PageHandler | None = None

    async def page(request: Request) -> Response:
        nonlocal answer
        if answer is None:
            module = await asyncio.to_thread(import_module, "berth.process.runtime.serving.query_pages")
            answer = answer or module.QueryPages(process, endpoints.authorizer, minor).answer
        return await answer(request)

    endpoints.show({"/explain/*": page, "/queues": page, "/dump": page, "/ui/*": page})
    process.leadership.contact = lambda holder: endpoints.contact(holder, process.scheduler.profiles)


class _App:
    """Starts and stops the sessions, the HTTPS port, the scheduler and their background tasks."""

    def __init__(
        self,
        options: RunOptions,
        log: LogControl,
        stop: asyncio.Event,
        loader: ConfigLoader,
        files: ConfigFiles,
        clock_steps: StepHistory,
    ) -> None:
        self._options = options
        self._log = log
        self._stop = stop
        self._loader = loader
        self._files = files
        self._clock_steps = clock_steps
        self._registry = _registry(options)
        self._slis = MetricRegistry()
        self._client_metrics = ClientMetrics(self._registry)
        self._process: Process | None = None  # None until the API server's version is known

    async def run(self, version: ServerVersion | None) -> NextStart | None:
        """Run until `stop` is set, or until a restart is due. Asks for the *version* if it is None."""
        master = self._options.master
        source = choose_source(self._loader.provisional().config.client_connection.kubeconfig, master=master)
        keeper = await CredentialKeeper.open(source)
        async with ApiSession(keeper, server=master, observer=self._client_metrics) as session:
            ask_again = partial(_version_on_new_connection, keeper, master)
            return await self._serve_and_schedule(session, {source: keeper}, version, ask_again)

    async def _serve_and_schedule(
        self,
        session: ApiSession,
        keepers: dict[CredentialSource, CredentialKeeper],
        version: ServerVersion | None,
        ask_again: Callable[[], Awaitable[ServerVersion]],
    ) -> NextStart | None:
        """Serve the health pages at once. Schedule as soon as the API server responds, until `stop` is set."""
        effective = self._loader.provisional()
        election = effective.config.leader_election
        if election.leader_elect:
            session.judge_by_lease(lease_path(election.resource_namespace, election.resource_name))
        account = CallerAccount.of_lease(election.resource_namespace, election.resource_name)
        metrics = AuthMetrics(self._registry)
        endpoints = await Endpoints.open(self._options, keepers, caller_account=account, metrics=metrics)
        health = self._health(effective.config)
        if endpoints is not None:
            await endpoints.start(health_pages(health))
        following = [keeper.run() for keeper in keepers.values()] + ([endpoints.run()] if endpoints else [])
        background = asyncio.create_task(run_together(*following))
        try:
            version = version or await unless(self._stop, self._wait_for_version(session, effective))
            if version is None:
                _LOG.info("stopping")
                return None
            effective = _choose_config(self._options, self._loader, session, version)
            process = self._process = Process(
                self._options,
                effective,
                self._registry,
                self._client_metrics,
                session,
                files=self._files,
                server=version.release,
            )
            for line in config_warnings(self._loader, effective.config, process.scheduler.profiles):
                _LOG.warning("%s", line)
            if endpoints is not None:
                await endpoints.check()
                endpoints.show(self._pages(effective, process, health))
                _serve_query_pages(endpoints, process, effective.row.minor)
            watch = UpgradeWatch(
                options=self._options,
                version=version,
                row=effective.row,
                loader=self._loader,
                files=self._files,
                process=process,
                session=session,
                ask_again=ask_again,
                clock=SYSTEM_CLOCK,
                clock_steps=self._clock_steps,
            )
            with batching(lambda: 0.0 if process.is_in_a_hurry else pause_for_s(session.latency_s)):
                return await self._schedule(process, watch, background)
        finally:
            await end(background)
            if endpoints is not None:
                await endpoints.close()

    async def _schedule(
        self, process: Process, watch: UpgradeWatch, background: asyncio.Task[None]
    ) -> NextStart | None:
        ending = asyncio.Event()
        watching = asyncio.create_task(unless(self._stop, watch.next_start()))
        watching.add_done_callback(lambda _: ending.set())
        try:
            await process.run(ending, [background])
        finally:
            await end(watching)
        if self._stop.is_set():
            return None
        next_start = watching.result()
        if next_start is not None:
            _LOG.info("starting again, %s", next_start.purpose)
        return next_start

    async def _wait_for_version(self, session: ApiSession, effective: EffectiveConfig) -> ServerVersion:
        """Wait for the API server's version. Logs the reason for waiting.

        Raises:
            ConfigError: the configuration is invalid, so waiting is pointless.
        """
        server = f"API server {session.server}"
        credentials = "credentials"
        warnings = RepeatedWarnings(_LOG)
        backoff = Backoff(initial_s=_BACKOFF_FIRST_S, cap_s=_BACKOFF_CAP_S)
        is_checked = False
        while True:
            try:
                version = await server_version(session)
            except KubeError as fault:
                if not is_checked:
                    check_buildable(effective)
                    is_checked = True
                lacks_credentials = isinstance(fault, CredentialsPendingError)
                if not lacks_credentials:
                    warnings.recovered(credentials)
                warnings.failed(credentials if lacks_credentials else server, f"{fault}; waiting")
                await backoff.wait()
            else:
                warnings.recovered(credentials)
                warnings.recovered(server)
                return version

    def _health(self, config: KubeSchedulerConfiguration) -> tuple[HealthEndpoint, ...]:
        def election() -> str | None:
            return None if self._process is None else self._process.leadership.health_fault()

        return scheduler_endpoints(
            synced=lambda: self._process is not None and self._process.is_ready,
            stopping=self._stop.is_set,
            election=election if config.leader_election.leader_elect else None,
            metrics=HealthMetrics(self._slis),
        )

    def _pages(
        self, effective: EffectiveConfig, process: Process, health: tuple[HealthEndpoint, ...]
    ) -> dict[str, PageHandler]:
        """All pages, by path."""
        gates = effective.features.gates
        config = effective.config
        collector = ProcessUsage()
        started_s = collector.start_time_s() or process.started_s
        register_start(self._slis, started_s)
        return scheduler_pages(
            PageSources(
                health=health,
                metrics=Exposer(self._registry, collector, with_plugins=True, prepare=process.gpus.update),
                slis=Exposer(self._slis),
                resources=process.pod_resources,
                config=lambda: redacted(encode_config(process.scheduler.config)),
                status=ProcessStatus(
                    binary_version=effective.row.binary_minor,
                    emulation_version=effective.row.minor,
                    started_s=started_s,
                ),
                flags=self._options.shown,
                flagz=gates.enabled("ComponentFlagz"),
                statusz=gates.enabled("ComponentStatusz"),
                log=self._log if config.enable_profiling else None,
            )
        )
