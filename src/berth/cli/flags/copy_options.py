"""Converts the flags of `add_world_options` and `add_scheduler_options` to typed options."""

from argparse import Namespace
from collections.abc import Sequence

from berth.cli.flags.connection_flags import connection_of
from berth.cli.flags.leader_flags import leader_choice_of
from berth.cli.flags.limit_flag import limit_flags, limits_of
from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags
from berth.core.config.options import RunOptions
from berth.simulated.worlds.snapshot import InputError
from berth.tools.copies.options import LIVE, CopyOptions, Rules


def copy_options(args: Namespace, sources: Sequence[str] = (), plugin_timeout: str = "") -> CopyOptions:
    """Without *sources*, the copy is of the live cluster. Call this once, so that the user logs in once."""
    return CopyOptions(
        tuple(sources) or (LIVE,),
        connection_of(args),
        leader_choice_of(args),
        rules_of(args, plugin_timeout),
        limits_of(args),
        args.at,
        args.seed,
        _parsed,
    )


def rules_of(args: Namespace, plugin_timeout: str = "") -> Rules:
    """Parse the scheduler's flags as `berth run` does. Raises `InputError`."""
    values = {
        "emulated-version": [args.emulated_version],
        "feature-gates": args.feature_gates,
        "held-room": args.held_room,
        "cluster-grows": ["true"] * args.cluster_grows,
        "autoscaler-patience": [args.autoscaler_patience],
        "eviction-delay": [args.eviction_delay],
        "plugin": args.plugin,
        "plugin-dir": [args.plugin_dir],
        "plugin-timeout": [plugin_timeout],
    }
    flags = _parsed([f"--{flag}={each}" for flag, given in values.items() for each in given if each])
    return Rules(tuple(args.config), flags)


def _parsed(arguments: Sequence[str]) -> RunOptions:
    try:
        return parse_flags(arguments)
    except EarlyExit as error:
        raise InputError(str(error.__cause__)) from error


def offline_sources(args: Namespace, sources: Sequence[str], new_files: Sequence[str] = ()) -> tuple[str, ...]:
    """Return the arguments with which another command reads the same files, or none for a live cluster."""
    if not sources or LIVE in sources:
        return ()
    flags = [f"--config={each}" for each in args.config] + ([f"--at={args.at}"] if args.at else [])
    return *sources, *new_files, *flags, *limit_flags(args)
