"""`berth run`: the scheduler."""

import asyncio
import atexit
import logging
import os
import sys
import threading
from collections.abc import Sequence
from typing import Final

# If NumPy is first imported at the end of a long chain of imports, CPython maps and unmaps a chunk of its frame stack
# up to 2000 times.
import numpy as np  # noqa: F401 - imported early on purpose

from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags
from berth.core.config.options import ignored_flags
from berth.kube.errors import KubeError
from berth.process.runtime.app import run as run_scheduler
from berth.process.runtime.batching_loop import BatchingLoop
from berth.process.runtime.logs import configure
from berth.process.runtime.start_errors import StartError

_LOG = logging.getLogger(__name__)

_THREADS_END_WITHIN_S: Final = 3.0  # enough to finish a file, and far below a pod's grace period


def run(arguments: Sequence[str]) -> int:
    """Schedule pods until SIGTERM or SIGINT; returns the exit code."""
    try:
        options = parse_flags(arguments, "berth run")
    except EarlyExit as early:
        return early.report()
    log = configure(options)
    for line in ignored_flags(options):
        _LOG.warning("%s", line)
    earlier_threads = set(threading.enumerate())
    code = 1
    with asyncio.Runner(loop_factory=BatchingLoop) as runner:
        try:
            code = runner.run(run_scheduler(options, log))
        except (StartError, KubeError) as fault:
            print(f"Error: {fault}", file=sys.stderr)
        finally:
            _exit_despite(set(threading.enumerate()) - earlier_threads, code)
    return code


def _exit_despite(threads: set[threading.Thread], code: int) -> None:
    """Exit soon, even if one of *threads* hangs. Python would wait forever for the thread pools of plugins."""
    bug = sys.exception()  # Python would print it only after that wait

    def exit_if_one_hangs() -> None:
        if names := sorted(thread.name for thread in threads if thread.is_alive()):
            _LOG.warning("exiting although these threads still run: %s", ", ".join(names), exc_info=bug)
            os._exit(code)

    timer = threading.Timer(_THREADS_END_WITHIN_S, exit_if_one_hangs)
    timer.daemon = True
    timer.start()
    atexit.register(timer.cancel)  # Python's wait is over then, and the handlers of plugins may take their time
