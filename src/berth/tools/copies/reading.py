"""Reads the sources of a command into one snapshot."""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from berth.core.cluster.stores.objects import Kind
from berth.core.config.field_errors import ConfigError
from berth.kube.discovery import server_version
from berth.kube.errors import TransportError
from berth.kube.session import ApiSession
from berth.simulated.controllers.state import Id
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.copies.copy_configs import loadable_facts, watched_by_plugins
from berth.tools.copies.installed_config import installed_facts
from berth.tools.copies.options import LIVE, CopyOptions
from berth.tools.records.input_budget import InputBudget
from berth.tools.records.lines import Header
from berth.tools.records.recording_files import is_recording
from berth.tools.simulate.table_jobs import is_from_table
from berth.tools.sources.example import is_example
from berth.tools.sources.files import joined, read_example, read_source
from berth.tools.sources.installations import installations_in, read_installation_objects
from berth.tools.sources.leader import SYSTEM, NoLeaderError
from berth.tools.sources.live import read_live
from berth.tools.sources.metrics import with_pod_metrics
from berth.tools.sources.recorded import scheduler_facts
from berth.tools.sources.table_rows import NO_TITLES
from berth.tools.sources.usage_history import with_usage_history
from berth.tools.sources.warned_jobs import with_warned_jobs


def read_sources(
    options: CopyOptions,
    pod: str = "",
    more_kinds: Sequence[Kind[Any]] = (),
    *,
    lazy_running_pods: bool = False,
    asked: Id | None = None,
    with_metrics: bool = False,
    columns: Mapping[str, str] = NO_TITLES,
    budget: InputBudget | None = None,
) -> Snapshot:
    """Read and merge the sources. See `read_moment` for *pod*.

    A live cluster also gives the objects of *more_kinds*. *lazy_running_pods* is for commands that rarely need the
    manifests of running pods; see `Snapshot.running`. *columns* has the titles that ``--column`` gives for tables of
    jobs. A command that reads further files passes the *budget* that they all share.
    """
    namespace = options.connection.namespace()
    budget = budget or InputBudget(options.limits)

    async def read_cluster() -> Snapshot:
        async with options.connection.session() as session:
            lists = _read_cluster(options, session, more_kinds, asked, lazy_running_pods=lazy_running_pods)
            return await (with_pod_metrics(session, lists) if with_metrics else lists)

    def read(name: str) -> Snapshot:
        if name == LIVE:
            return asyncio.run(read_cluster())
        if is_example(name):
            return read_example(namespace)
        return read_source(name, namespace, options.at, budget, pod, columns, lazy_running_pods=lazy_running_pods)

    sources = [read(name) for name in options.sources]
    if options.at and not any(is_recording(Path(name)) for name in options.sources):
        raise InputError(f"--at {options.at}: want a recording among the sources")
    snapshot = joined(sources, budget.limits, lazy_running_pods=lazy_running_pods)
    if snapshot.config is None and not options.rules.config_files and LIVE not in options.sources:
        snapshot = _with_config_of_files(options, snapshot)
    if columns and not any(map(is_from_table, snapshot.objects)):
        raise InputError("--column: want a table of jobs or the output of sacct among the sources")
    return snapshot if options.seed is None else replace(snapshot, seed=options.seed)


def with_operators_warnings(options: CopyOptions, snapshot: Snapshot, namespace: str, name: str = "") -> Snapshot:
    """Apply `with_warned_jobs` if the *snapshot* is from a live cluster. Files already have all that they can give."""

    async def read() -> Snapshot:
        async with options.connection.session() as session:
            return await with_warned_jobs(session, snapshot, namespace, name)

    return asyncio.run(read()) if LIVE in options.sources else snapshot


def _with_config_of_files(options: CopyOptions, snapshot: Snapshot) -> Snapshot:
    """Give the files' *snapshot* the configuration of the Berth whose Deployment and ConfigMap are among them."""
    facts = installed_facts(options, snapshot.objects, snapshot.version)
    snapshot = replace(snapshot, notes=(*snapshot.notes, *facts.notes))
    if facts.config is None:
        return snapshot
    origin = f"{snapshot.origin}, for {facts.origin}"
    return replace(snapshot, config=facts.config, gates=facts.gates, origin=origin, deployment=facts.deployment)


async def _read_cluster(
    options: CopyOptions,
    session: ApiSession,
    more_kinds: Sequence[Kind[Any]],
    asked: Id | None,
    *,
    lazy_running_pods: bool,
) -> Snapshot:
    try:
        facts, kinds = await _leaders_facts(options, session)
        listed = await read_live(
            session,
            (*kinds, *more_kinds, *watched_by_plugins(options.rules)),
            lazy_running_pods=lazy_running_pods,
            asked=asked,
        )
        listed = await with_usage_history(
            session, listed, (options.leader.namespace, SYSTEM), options.leader.scheduler_name
        )
    except TransportError as error:
        raise InputError(f"API server {session.server}: {error}") from error
    if facts.config is None:
        return replace(listed.without_leader(facts.origin), notes=(*facts.notes, *listed.notes))
    origin = f"{listed.origin}, for {facts.origin}"
    facts = replace(facts, events=listed.events, refused=listed.refused, skipped=listed.skipped, kueue=listed.kueue)
    facts = replace(facts, notes=(*facts.notes, *listed.notes), gaps=listed.gaps, running=listed.running)
    return replace(facts, objects=listed.objects, now_s=listed.now_s, origin=origin, pasts=listed.pasts)


async def _leaders_facts(options: CopyOptions, session: ApiSession) -> tuple[Snapshot, Sequence[Kind[Any]]]:
    """Return the running Berth's configuration and watched kinds. The origin says why the leader was not used."""
    if options.rules.config_files:
        return Snapshot(), ()
    try:
        leader = await options.leader.find_for_copy(session)
        header = await leader.read("/dump?only=header", Header)
    except NoLeaderError as error:
        facts, kinds = await _deployments_facts(options, session)
        return facts.without_leader(options.leader.remark(error)), kinds
    try:
        facts, kinds = loadable_facts(options.rules, scheduler_facts(header, leader.name))
    except ConfigError as error:
        reason = " ".join(str(error).split())
        remark = f" (without the leader's configuration, which may need --plugin-dir: {reason})"
        return Snapshot().without_leader(remark), ()
    return replace(facts, leader=facts.origin), kinds


async def _deployments_facts(options: CopyOptions, session: ApiSession) -> tuple[Snapshot, Sequence[Kind[Any]]]:
    """Return the configuration and watched kinds that the chart's objects give, if the user may read them."""
    namespace = options.leader.namespace
    objects = await read_installation_objects(session, namespace)
    if not any(installations_in(objects, namespace)):
        return Snapshot(), ()
    facts = installed_facts(options, objects, (await server_version(session)).release)
    return (facts, ()) if facts.config is None else loadable_facts(options.rules, facts)
