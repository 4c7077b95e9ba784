"""`berth shadow`: watches kube-scheduler at work, and reports where Berth would have decided differently."""

import argparse
import asyncio
import math
import signal
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stdout
from functools import partial
from typing import Final

from msgspec.structs import replace

from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.connection_flags import connection_of
from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.parsers.shadow import DIFFERS, shadow_parser
from berth.cli.terminal.progress_line import step_line
from berth.core.config.effective import EffectiveConfig
from berth.core.config.versions import unserved_version
from berth.core.extending.plugin_warnings import adapters_of
from berth.kube.discovery import server_version
from berth.kube.errors import TransportError
from berth.kube.session import ApiSession
from berth.process.runtime.garbage_collection import freeze_first_lists
from berth.process.shadow.timers import PluginTimers
from berth.process.shadow.watches import Watches
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.copies.copy_configs import config_for
from berth.tools.copies.options import DEFAULT_CONFIG
from berth.tools.explain.formatting import counted, sentence
from berth.tools.reports.terminal import encoded, safe
from berth.tools.shadow.report_text import report_text, summary, why_inconclusive
from berth.tools.shadow.results import ShadowReport
from berth.tools.shadow.shadow import Shadow
from berth.tools.shadow.tolerance import excesses

_MOST_CONFIGS: Final = 2  # the running scheduler's, and one to preview
_SLICE_S: Final = 0.05  # of comparisons; then the watches are read, so that the arrival times of events stay true
_BUSY_PAUSE_S: Final = 0.005  # lets the watches drain between two slices
_IDLE_PAUSE_S: Final = 0.2  # short enough for Ctrl-C to feel immediate
_TRIM_EVERY_S: Final = 1.0  # trimming visits all waiting decisions
_LOG_EVERY_S: Final = 60.0  # a line of progress for the log of a Job
_AFTER_SIGNAL_S: Final = 20.0  # for the last comparisons; the kubelet kills a pod 30 s after SIGTERM


def shadow(arguments: Sequence[str]) -> int:
    """Run `berth shadow`, and return the exit code."""
    parser = shadow_parser()
    args = parser.parse_args(arguments)
    if len(args.config) > _MOST_CONFIGS:
        parser.error(f"--config: want at most {_MOST_CONFIGS} configurations, got {len(args.config)}")
    return exit_code_of(partial(_run, args))


def _run(args: argparse.Namespace) -> int:
    with redirect_stdout(sys.stderr):  # a plugin's prints must not end up in the report
        report = asyncio.run(_connect(args))
    if args.output != "text":
        print(encoded(report, args.output))
    elif report.total.conclusive or report.inconclusive:
        print(*map(safe, report_text(report)), sep="\n")
    if reasons := excesses(report, args.tolerance):
        sys.stdout.flush()  # a log that has both streams shows the reasons after the report
        print(*reasons, sep="\n", file=sys.stderr)
        return DIFFERS
    if report.inconclusive or not report.total.conclusive:
        raise InputError(why_inconclusive(report))
    return 0


async def _connect(args: argparse.Namespace) -> ShadowReport:
    rules = rules_of(args)
    async with connection_of(args).session() as session:
        try:
            version = (await server_version(session)).release
            configs = [config_for(rules, Snapshot(version=version), file) for file in args.config or [DEFAULT_CONFIG]]
            report = await _Run(args, session, configs).report()
        except TransportError as error:
            raise InputError(f"API server {session.server}: {error}") from error
    if unserved_version(args.emulated_version, version):
        unserved = f"Kubernetes {version}. Berth acted as {configs[0].row.minor}."
        report = replace(report, unsupported=(unserved, *report.unsupported))
    warnings = dict.fromkeys(sentence(warning) for config in configs for warning in config.warnings)
    return replace(report, notes=(*report.notes, *warnings))


class _Run:
    """Watches until the time is over or a signal arrives, and then compares the remaining decisions."""

    def __init__(self, args: argparse.Namespace, session: ApiSession, configs: Sequence[EffectiveConfig]) -> None:
        self._args = args
        self._shadow = Shadow(*configs, delay_s=args.delay)
        self._watches = Watches(session, self._shadow)
        with_plugins = (each for each in self._shadow.schedulers if adapters_of(each.profiles.values()))
        self._timers = [PluginTimers(session, each, is_playing=args.play_timers) for each in with_plugins]
        self._watch_until_s = math.inf
        self._compare_until_s = math.inf

    async def report(self) -> ShadowReport:
        shadow = self._shadow
        with step_line(self._args.output, "Listing the cluster") as show, ExitStack() as stack:
            async with self._watches.running():
                freeze_first_lists()
                start_cpu_s = time.process_time()
                stack.enter_context(self._handling_signals())
                await self._watch(show)
            await self._compare_rest(show)
        report = shadow.report()
        return replace(
            report,
            unsupported=(*report.unsupported, *self._watches.unsupported()),
            notes=(*report.notes, *self._timer_notes()),
            cpu_seconds=round(time.process_time() - start_cpu_s, 2),
            peak_mib=_peak_mib(),
        )

    async def _watch(self, show: Callable[[str], None]) -> None:
        shadow = self._shadow
        print(
            f"Watching {counted(shadow.num_nodes, 'node')}. Press Ctrl-C for the report.", file=sys.stderr, flush=True
        )
        trimmed_s = logged_s = time.monotonic()
        self._watch_until_s = min(self._watch_until_s, trimmed_s + (self._args.for_s or math.inf))
        while (now_s := time.monotonic()) < self._watch_until_s:
            self._watches.check_outage()
            for timers in self._timers:
                timers.tick()
            is_busy = self._compare_slice()
            if now_s >= trimmed_s + _TRIM_EVERY_S:
                trimmed_s = now_s
                shadow.trim(now_s)
                show(self._progress())
            if now_s >= logged_s + _LOG_EVERY_S and not sys.stderr.isatty():
                logged_s = now_s
                print(self._progress(), file=sys.stderr, flush=True)
            await asyncio.sleep(min(_BUSY_PAUSE_S if is_busy else _IDLE_PAUSE_S, self._watch_until_s - now_s))

    async def _compare_rest(self, show: Callable[[str], None]) -> None:
        self._shadow.stop(time.monotonic())
        while time.monotonic() < self._compare_until_s and self._compare_slice():
            show(f"Comparing the last {counted(self._shadow.num_waiting, 'decision')}. Press Ctrl-C to skip them")
            await asyncio.sleep(0)
        self._shadow.skip_rest()
        for timers in self._timers:
            timers.cancel()

    def _compare_slice(self) -> bool:
        """Compare due decisions for a short time. Return True if more may be due."""
        until_s = time.monotonic() + _SLICE_S
        while (now_s := time.monotonic()) < until_s:
            if not self._shadow.compare_next(now_s):
                return False
        return True

    def _progress(self) -> str:
        total = self._shadow.total
        waiting = f"{counted(self._shadow.num_waiting, 'decision')} to be compared after the delay"
        return f"{summary(total)} {waiting}" if total.conclusive or total.undecided or total.skipped else waiting

    @contextmanager
    def _handling_signals(self) -> Iterator[None]:
        previous = {number: signal.signal(number, self._interrupt) for number in (signal.SIGINT, signal.SIGTERM)}
        try:
            yield
        finally:
            for number, handler in previous.items():
                signal.signal(number, handler)

    def _interrupt(self, *_details: object) -> None:
        """End the watching. If it has already ended, end the comparisons."""
        now_s = time.monotonic()
        self._compare_until_s = now_s + (_AFTER_SIGNAL_S if now_s < self._watch_until_s else 0.0)
        self._watch_until_s = min(self._watch_until_s, now_s)

    def _timer_notes(self) -> Iterator[str]:
        adapters = (each for it in self._shadow.schedulers for each in adapters_of(it.profiles.values()))
        names = sorted({each.name for each in adapters if each.timers_without_data()})
        if names and not self._args.play_timers:
            yield f"The timers of {', '.join(names)} did not run, so their data is missing. Add --play-timers."


def _peak_mib() -> int:
    """Return the peak memory of this process, or 0 on a system that does not report it."""
    if sys.platform == "win32":
        return 0
    import resource  # noqa: PLC0415 - Windows lacks it

    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak // 2**20 if sys.platform == "darwin" else peak // 2**10
