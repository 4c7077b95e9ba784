"""Runs the body of a command, and turns expected errors into a message and an exit code."""

import gc
import logging
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from berth.core.config.field_errors import ConfigError
from berth.kube.errors import KubeError
from berth.process.runtime.garbage_collection import COLLECT_AFTER
from berth.simulated.worlds.snapshot import InputError

# The answer of a command has the messages and errors that these would log.
QUIET_LOGGERS: Final = ("berth.core.log_lines", "berth.core.batch.quotas", "berth.core.plugins.network_topology")
_BROKEN_PIPE: Final = 141  # the exit code that shells expect after SIGPIPE


def exit_code_of(command: Callable[[], int]) -> int:
    """Run *command*. For bad input or exhausted memory, print the error and return 1."""
    gc.set_threshold(*COLLECT_AFTER)
    for name in QUIET_LOGGERS:
        logging.getLogger(name).addHandler(logging.NullHandler())
    with suppress(MemoryError):  # the message below needs the memory that the traceback's frames hold
        return _run(command)
    print("Error: out of memory; give the command more memory, or a smaller input", file=sys.stderr)
    return 1


def _run(command: Callable[[], int]) -> int:
    try:
        code = command()
        sys.stdout.flush()
    except (InputError, ConfigError, KubeError) as error:
        text = "".join(each if each.isprintable() or each == "\n" else repr(each)[1:-1] for each in str(error))
        print(f"Error: {text}", file=sys.stderr)
        return 1
    except BrokenPipeError:  # as with `| head`; the interpreter would flush again at its end
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return _BROKEN_PIPE
    return code
