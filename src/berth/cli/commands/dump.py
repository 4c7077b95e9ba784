"""`berth dump`: writes the scheduler's view of a cluster to one file, without secrets."""

import argparse
import asyncio
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.parsers.dump import dump_parser
from berth.contrib import PLUGINS
from berth.core.config.effective import EffectiveConfig
from berth.core.config.field_errors import ConfigError
from berth.core.config.load import ConfigFile
from berth.core.registry import IN_TREE
from berth.process.runtime.garbage_collection import paused_collector
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.copies.assumed_config import assumed_scheduler, server_of, version_notes, with_assumed_plugins
from berth.tools.copies.copy_configs import config_for
from berth.tools.copies.options import CopyOptions, Rules
from berth.tools.copies.reading import read_sources
from berth.tools.copies.signs_of_berth import schedulers_with_quotas
from berth.tools.explain.formatting import counted, listed
from berth.tools.records.capture import capture, recorded_config
from berth.tools.records.config_variants import configs_without
from berth.tools.records.dumps import dump_lines
from berth.tools.records.encoding import LineEncoder
from berth.tools.records.hidden_names import HiddenDump
from berth.tools.records.lines import Header, Line
from berth.tools.records.recording_files import RecordingError, RecordingFile, compress, open_private
from berth.tools.reports.terminal import safe
from berth.tools.sources.leader import NoLeaderError
from berth.tools.sources.recorded import scheduler_facts

_NAMED: Final = 10  # renamed pods that are listed; more would bury the other notes


def dump(arguments: Sequence[str]) -> int:
    """Run `berth dump`, and return the exit code."""
    parser = dump_parser()
    args = parser.parse_intermixed_args(arguments)
    if args.output == "-" and sys.stdout.isatty():
        parser.error("a dump is compressed: want -o FILE, or a pipe")
    with paused_collector() as on_loaded:
        return exit_code_of(partial(_run, args, on_loaded))


def _run(args: argparse.Namespace, on_loaded: Callable[[], None]) -> int:
    options = copy_options(args, args.sources)
    rules = options.rules
    snapshot = read_sources(options, lazy_running_pods=True, with_metrics=True)
    state, origin = asyncio.run(_from_leader(options)) if options.is_about_leader else ([], snapshot.origin)
    assumed = "" if state or args.config else assumed_scheduler(snapshot)
    if assumed:
        snapshot = with_assumed_plugins(snapshot, schedulers_with_quotas(snapshot))
    snapshot = replace(snapshot, assumed_scheduler=assumed)
    lines = list(
        dump_lines(state, snapshot.objects, snapshot.metrics.objects) if state else _from_world(rules, snapshot)
    )
    notes = [f"The dump is from {origin}.", *snapshot.notes]
    notes += [f"The dump lacks the pods' real use: {snapshot.metrics.error}."] * bool(snapshot.metrics.error)
    notes += version_notes(config_for(rules, snapshot), snapshot, args.emulated_version)
    if args.hide_names:
        on_loaded()  # the check builds copies of the cluster, and discards them
        hidden, keys, left_out = _hide(rules, lines)
        if left_out:
            notes.append(
                f"The dump leaves out your own plugins, which do not load or decide alike here with hidden names: "
                f"{listed(left_out)}."
            )
        notes.append(f"Names are hidden. The decision is the same for {counted(len(keys), 'waiting pod')}.")
        notes += [f"  {key} is now {hidden.rename(key)}" for key in keys[:_NAMED]]
        lines = [hidden.data]
    _write(args.output, compress(b"".join(lines)))
    print(*map(safe, notes), sep="\n", file=sys.stderr)
    return 0


def _hide(rules: Rules, lines: Sequence[bytes]) -> tuple[HiddenDump, list[str], list[str]]:
    """Return the hidden dump, the keys of the checked pods, and the users' plugins that the dump leaves out.

    A plugin may parse an argument, or have a label's key in its code, and the leader's plugins may not be at hand.
    The dump then has none of the users' plugins, and the check covers the rest of the configuration.
    """
    header = RecordingFile("the dump", lines[0]).header()
    own = sorted(ConfigFile("the dump", header.config).enabled_names().difference(IN_TREE, PLUGINS))
    try:
        return *_checked(rules, lines), []
    except ConfigError, RecordingError:
        if not own:
            raise
    plain, with_defaults = (
        [LineEncoder().encode(replace(header, config=each)), *lines[1:]] for each in configs_without(header.config, own)
    )
    try:
        return *_checked(rules, plain), own
    except ConfigError:
        return *_checked(rules, with_defaults), own


def _checked(rules: Rules, lines: Sequence[bytes]) -> tuple[HiddenDump, list[str]]:
    config_of = partial(_recorded_config, rules)
    hidden = HiddenDump(lines, config_of(RecordingFile("the dump", lines[0]).header()).user_plugins)
    return hidden, hidden.check(config_of)


def _recorded_config(rules: Rules, header: Header) -> EffectiveConfig:
    """Load the configuration in a dump's *header*, as its reader will. The file of ``--config`` has the real names."""
    return config_for(replace(rules, config_files=()), scheduler_facts(header, "the dump"))


async def _from_leader(options: CopyOptions) -> tuple[list[Line], str]:
    """Return the leader's state and the name of its origin. The state is empty if the leader cannot be asked."""
    async with options.connection.session() as session:
        try:
            leader = await options.leader.find(session)
            return [line for _, line in RecordingFile(leader.name, await leader.dump()).lines()], leader.name
        except NoLeaderError as error:
            return [], f"the API server{options.leader.remark(error)}"


def _from_world(rules: Rules, snapshot: Snapshot) -> Iterator[bytes]:
    effective = config_for(rules, snapshot)
    world = SimulatedCluster(snapshot, effective)
    header, *state = capture(
        world.scheduler, effective.row.minor, world.now_s, server=server_of(snapshot, rules.flags.emulated_version)
    )
    config = recorded_config(effective.config, effective.row.minor, effective.features.gates)
    header = replace(header, config=config)  # the copy's configuration lacks the extenders' verbs
    header = replace(header, assumed_scheduler=snapshot.assumed_scheduler)
    return dump_lines((header, *state), world.all_but_pods(), snapshot.metrics.objects)


def _write(name: str, data: bytes) -> None:
    if name == "-":
        sys.stdout.buffer.write(data)
        return
    try:
        with open_private(name, "wb") as file:
            file.write(data)
    except OSError as error:
        raise InputError(f"-o {name}: {error.strerror}") from error
