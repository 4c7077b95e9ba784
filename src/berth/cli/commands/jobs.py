"""`berth jobs`: lists running and waiting jobs. Nothing is written to the cluster."""

from argparse import Namespace
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import copy_options, offline_sources
from berth.cli.flags.parsers.jobs import jobs_parser
from berth.cli.terminal.command_name import called
from berth.cli.terminal.terminal_output import print_answer, screen_width
from berth.process.runtime.garbage_collection import paused_collector
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.answers.jobs_without_pods import jobs_without_pods_in
from berth.tools.answers.single_namespace_source import read_own_namespace
from berth.tools.copies.copy_configs import world_with_quotas
from berth.tools.copies.options import CopyOptions
from berth.tools.copies.reading import read_sources, with_operators_warnings
from berth.tools.explain.batch.jobs import Jobs
from berth.tools.explain.formatting import listed
from berth.tools.reports.jobs_text import jobs_text
from berth.tools.reports.terminal import encoded
from berth.tools.simulate.world_jobs import jobs_in_copy
from berth.tools.sources.live import ListsForbiddenError
from berth.tools.sources.warned_jobs import EVENTS

_ONE_NAMESPACE: Final = (
    "You may not list all nodes and pods. So only one namespace was read, "
    "and it is unknown which queue a job is in, its position there, and whether it borrows."
)
_NO_EVENTS: Final = "You may not list events, so a job that cannot create its pods may be missing from this list."


def jobs(arguments: Sequence[str]) -> int:
    args = jobs_parser().parse_intermixed_args(arguments)
    with paused_collector():
        return exit_code_of(lambda: _run(args))


def _run(args: Namespace) -> int:
    is_everywhere = args.all_namespaces or (args.queue and not args.namespace)
    options = copy_options(args, args.sources)
    own_namespace = options.connection.namespace()
    namespace = "" if is_everywhere else own_namespace
    snapshot = _read(options, own_namespace)
    has_nodes = "nodes" not in snapshot.refused
    if args.queue and not has_nodes:
        raise InputError(f"--queue {args.queue}: you need permission to list all nodes and pods; without it, use -n")
    lists_jobs_without_pods = not args.queue  # only a job's pods tell its queue
    if lists_jobs_without_pods:
        snapshot = with_operators_warnings(options, snapshot, namespace if has_nodes else own_namespace)
    world = world_with_quotas(options.rules, snapshot)
    found = _listed(world, namespace, args.queue)
    if lists_jobs_without_pods:
        found = replace(found, without_pods=tuple(jobs_without_pods_in(world, namespace)))
    notes = [*found.notes, *world.notes] if has_nodes else [_ONE_NAMESPACE]
    if not (found.jobs or found.without_pods or is_everywhere) and has_nodes:
        notes.insert(0, f'Only the namespace "{own_namespace}" is shown. For all, add -A.')
    if EVENTS in snapshot.refused:
        notes.append(_NO_EVENTS)
    found = replace(found, notes=tuple(notes), source=snapshot.origin)
    if args.output == "text":
        if snapshot.leader and len(args.sources) <= 1:  # the JSON keeps the released text
            found = replace(found, source=f"the API server, with the configuration of the leader {snapshot.leader}")
        print_answer(
            jobs_text(
                found,
                with_namespaces=bool(is_everywhere),
                width=screen_width(),
                why=called("why"),
                sources=offline_sources(args, args.sources),
            )
        )
    else:
        print(encoded(found, args.output))
    return 0


def _read(options: CopyOptions, namespace: str) -> Snapshot:
    try:
        return read_sources(options, lazy_running_pods=True)
    except ListsForbiddenError:
        if len(options.sources) > 1:
            raise
    snapshot = read_own_namespace(options.connection, namespace)
    # A queue would seem to have no other namespaces, and the cluster no other queues.
    return replace(snapshot, objects=[each for each in snapshot.objects if each["kind"] != "ElasticQuota"])


def _listed(world: SimulatedCluster, namespace: str, queue_name: str) -> Jobs:
    quotas = world.scheduler.dry_runs().quotas
    if queue_name and quotas.get(queue_name) is None:
        known = listed((each.name for each in quotas), "or")
        raise InputError(f"--queue: want {known or 'a cluster with queues'}, got {queue_name!r}")

    def is_wanted(pod: Pod) -> bool:
        queue = quotas.queue_of(pod) if queue_name else None
        is_in_queue = not queue_name or any(each.name == queue_name for each in (queue.path if queue else ()))
        return is_in_queue and namespace in ("", pod.metadata.namespace)

    return jobs_in_copy(world, world.now_s, is_wanted)
