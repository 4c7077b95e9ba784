"""Answers ``--help`` and ``--version`` from a command's flags alone, without importing the command."""

from collections.abc import Sequence
from importlib import import_module

from berth.cli.flags.parsers.doctor import parse_doctor_flags
from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags


def print_help_or_version(module: str, arguments: Sequence[str]) -> int | None:
    """Parse the arguments of the command in *module*, and print the help, the version or a usage error.

    Return the exit code, or None if the command must run after all, as with ``--version=false``.

    Raises:
        SystemExit: argparse has printed the help or an error.
    """
    try:
        if module == "run":
            parse_flags(arguments, "berth run")
        elif module == "doctor":
            parse_doctor_flags(arguments)
        else:
            getattr(import_module(f"berth.cli.flags.parsers.{module}"), f"{module}_parser")().parse_known_args(
                arguments
            )
    except EarlyExit as early:
        return early.report()
    return None
