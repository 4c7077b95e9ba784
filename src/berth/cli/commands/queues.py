"""`berth queues`: lists the tenant queues with their guarantees, usage and next jobs. The command is read-only."""

import asyncio
from argparse import Namespace
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.parsers.queues import queues_parser
from berth.cli.terminal.terminal_output import print_answer, screen_width
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.batch.quotas.quotas import quotas_of
from berth.process.runtime.garbage_collection import paused_collector
from berth.simulated.worlds.snapshot import InputError
from berth.tools.copies.copy_configs import world_with_quotas
from berth.tools.copies.options import CopyOptions
from berth.tools.copies.reading import read_sources
from berth.tools.explain.batch.queues import QUEUES_VERSION, Queues, describe_queues
from berth.tools.explain.formatting import listed
from berth.tools.reports.queues_text import queues_text
from berth.tools.reports.terminal import encoded
from berth.tools.sources.leader import NoLeaderError

_NO_OBJECTS: Final = "No source has an ElasticQuota, or a Queue of Volcano."


def queues(arguments: Sequence[str]) -> int:
    args = queues_parser().parse_intermixed_args(arguments)
    with paused_collector():
        return exit_code_of(lambda: _run(args))


def _run(args: Namespace) -> int:
    options = copy_options(args, args.sources)
    try:
        found = asyncio.run(_from_leader(options)) if options.may_ask_leader else _from_copy(options)
    except NoLeaderError as error:
        found = _from_copy(options, options.leader.remark(error))
    if args.output in ("json", "yaml"):
        print(encoded(found, args.output))
    else:
        print_answer(queues_text(found, wide=args.output == "wide", width=screen_width()))
    return 0


async def _from_leader(options: CopyOptions) -> Queues:
    async with options.connection.session() as session:
        leader = await options.leader.find(session)
        told = await leader.read("/queues", Queues)
    if told.version != QUEUES_VERSION:
        raise NoLeaderError(f"{leader.name} answers in version {told.version}, and this release reads {QUEUES_VERSION}")
    return replace(told, source=f"the leader {leader.name}")


def _from_copy(options: CopyOptions, remark: str = "") -> Queues:
    snapshot = read_sources(options, lazy_running_pods=True)
    source = snapshot.without_leader(remark).origin
    world = world_with_quotas(options.rules, snapshot)
    dry_runs = world.scheduler.dry_runs()
    found = describe_queues(dry_runs, dry_runs.ranked_queues())
    reader = quotas_of(world.cluster).reader
    plurals = [each.kind.plural for each in READERS.values() if reader in (None, each)]
    if not found.queues and (refused := [each for each in plurals if each in snapshot.refused]):
        raise InputError(f"found no queue, but you may not list {listed(refused)} in the whole cluster")
    notes = found.notes if options.rules.config_files or world.source.config is not None else (_NO_OBJECTS,)
    return replace(found, notes=(*notes, *world.notes), source=source)
