"""`berth queues`: lists the tenant queues with their guarantees, usage and next jobs. The command is read-only."""

import asyncio
from argparse import Namespace
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.cli.api_session import open_session
from berth.cli.cluster_copy_config import schedulers_with_gangs, schedulers_with_quotas, with_assumed_plugins
from berth.cli.exit_codes import exit_code_of
from berth.cli.leader_options import leader_of, without_leader
from berth.cli.leader_query import may_ask_leader
from berth.cli.parsers.queues import queues_parser
from berth.cli.source_options import config_of_copy, read_sources
from berth.cli.terminal_output import print_answer, screen_width
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.process.runtime.garbage_collection import paused_collector
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.explain.formatting import listed
from berth.tools.explain.queues import QUEUES_VERSION, Queues, describe_queues
from berth.tools.explain.released_phrases import explains_missing_leader
from berth.tools.reports.queues_text import queues_text
from berth.tools.reports.terminal import encoded
from berth.tools.sources.leader import NoLeaderError

_NO_OBJECTS: Final = "No source has an ElasticQuota, or a Queue of Volcano."


def queues(arguments: Sequence[str]) -> int:
    args = queues_parser().parse_intermixed_args(arguments)
    with paused_collector():
        return exit_code_of(lambda: _run(args))


def _run(args: Namespace) -> int:
    try:
        found = asyncio.run(_from_leader(args)) if may_ask_leader(args, args.sources) else _from_copy(args)
    except NoLeaderError as error:
        found = _from_copy(args, without_leader(args, error))
    if args.output in ("json", "yaml"):
        print(encoded(found, args.output))
    else:
        print_answer(queues_text(found, wide=args.output == "wide", width=screen_width()))
    return 0


async def _from_leader(args: Namespace) -> Queues:
    async with open_session(args) as session:
        leader = await leader_of(args, session)
        told = await leader.read("/queues", Queues)
    if told.version != QUEUES_VERSION:
        raise NoLeaderError(f"{leader.name} answers in version {told.version}, and this release reads {QUEUES_VERSION}")
    return replace(told, source=f"the leader {leader.name}")


def world_with_quotas(args: Namespace, snapshot: Snapshot) -> SimulatedCluster:
    """Make a copy of a cluster. If no configuration is known, it gets the one that its queues call for."""
    if len(args.config) > 1:
        raise InputError(f"--config: want one, got {len(args.config)}; berth simulate compares configurations")
    if not args.config:
        names = {DEFAULT_SCHEDULER_NAME, *schedulers_with_quotas(snapshot), *schedulers_with_gangs(snapshot)}
        snapshot = with_assumed_plugins(snapshot, names)
    return SimulatedCluster(snapshot, config_of_copy(args, snapshot))


def _from_copy(args: Namespace, remark: str = "") -> Queues:
    snapshot = read_sources(args, args.sources, lazy_running_pods=True)
    source = snapshot.origin if explains_missing_leader(snapshot.origin) else snapshot.origin + remark
    world = world_with_quotas(args, snapshot)
    dry_runs = world.scheduler.dry_runs()
    found = describe_queues(dry_runs, dry_runs.ranked_queues())
    reader = quotas_of(world.cluster).reader
    plurals = [each.kind.plural for each in READERS.values() if reader in (None, each)]
    if not found.queues and (refused := [each for each in plurals if each in snapshot.refused]):
        raise InputError(f"found no queue, but you may not list {listed(refused)} in the whole cluster")
    notes = found.notes if args.config or world.source.config is not None else (_NO_OBJECTS,)
    return replace(found, notes=(*notes, *world.notes), source=source)
