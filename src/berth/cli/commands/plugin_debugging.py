"""Lets an author watch users' plugins in `berth simulate`: their timers, their log lines and their prints."""

import asyncio
import logging
import sys
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from inspect import iscoroutinefunction

from msgspec.structs import replace

from berth.cli.exit_codes import QUIET_LOGGERS
from berth.cli.flags.parsers.simulate import DEBUG_LEVEL
from berth.core.extending.plugin_class import NO_LIMITS
from berth.core.messages.core_events import CoreEvent
from berth.core.messages.instructions import CallPlugin
from berth.kube.errors import KubeError
from berth.process.runtime.plugin_host import PluginHost
from berth.simulated.worlds.pod_lifecycle import CallTimer


@contextmanager
def watching_plugins(options: Namespace) -> Iterator[CallTimer | None]:
    """Send prints and log lines to the standard error. Yields the function that calls a timer, if that is wanted."""
    with ExitStack() as undo:
        undo.enter_context(redirect_stdout(sys.stderr))
        if options.plugin or options.plugin_dir or options.verbosity:
            _show_log_lines(logging.DEBUG if options.verbosity >= DEBUG_LEVEL else logging.INFO, undo)
        runner = undo.enter_context(asyncio.Runner()) if options.play_timers else None
        yield _TimerCalls(runner) if runner else None


def _show_log_lines(level: int, undo: ExitStack) -> None:
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(logging.Formatter("%(levelname)s %(name)s: %(message)s"))
    handler.addFilter(lambda record: not record.name.startswith(QUIET_LOGGERS))
    undo.callback(setattr, logging, "lastResort", logging.lastResort)
    logging.lastResort = handler  # a handler of the root would turn off a plugin's own `basicConfig`
    for logger, wanted in (
        (logging.getLogger(), level),
        *((logging.getLogger(name), logging.WARNING) for name in ("berth", "asyncio")),
    ):
        undo.callback(logger.setLevel, logger.level)
        logger.setLevel(wanted)


class _TimerCalls:
    """Calls timers as a scheduler does, but one at a time, while virtual time stands still."""

    def __init__(self, runner: asyncio.Runner) -> None:
        self._runner = runner  # one loop for all calls, because a plugin may keep its connections
        self._notices: list[CoreEvent] = []
        self._host = PluginHost(_refuse_request, self._notices.append)

    def __call__(self, instruction: CallPlugin) -> list[CoreEvent]:
        if iscoroutinefunction(instruction.call.work):  # the limits' watchdog needs a loop that keeps running
            instruction = replace(instruction, call=replace(instruction.call, limits=NO_LIMITS))
        answer = self._runner.run(self._host.answer(instruction))
        events = [*self._notices, answer]
        self._notices.clear()
        return events


async def _refuse_request(method: str, path: str, _body: bytes | None, _content_type: str) -> bytes:
    raise KubeError(f"{method} {path}: a simulation serves no self.api; read objects through a Watch")
