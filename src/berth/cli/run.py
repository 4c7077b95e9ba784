"""`berth run`: the scheduler."""

import asyncio
import logging
import sys
from collections.abc import Sequence

# If NumPy is first imported at the end of a long chain of imports, CPython maps and unmaps a chunk of its frame stack
# up to 2000 times.
import numpy as np  # noqa: F401 - imported early on purpose

from berth.cli.flags import EarlyExit, parse_flags
from berth.core.config.options import ignored_flags
from berth.kube.errors import KubeError
from berth.process.runtime.app import run as run_scheduler
from berth.process.runtime.batching_loop import BatchingLoop
from berth.process.runtime.logs import configure
from berth.process.runtime.start_errors import StartError

_LOG = logging.getLogger(__name__)


def run(arguments: Sequence[str]) -> int:
    """Schedule pods until SIGTERM or SIGINT; returns the exit code."""
    try:
        options = parse_flags(arguments, "berth run")
    except EarlyExit as early:
        sys.stdout.write(early.stdout)
        sys.stderr.write(early.stderr)
        return early.code
    log = configure(options)
    for line in ignored_flags(options):
        _LOG.warning("%s", line)
    try:
        with asyncio.Runner(loop_factory=BatchingLoop) as runner:
            return runner.run(run_scheduler(options, log))
    except (StartError, KubeError) as fault:
        print(f"Error: {fault}", file=sys.stderr)
        return 1
