"""`berth move`: executes a plan of pod moves, or removes the taints that a killed run left behind."""

import asyncio
import json
import signal
import sys
from argparse import Namespace
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items
from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.parsers.move import move_parser
from berth.cli.terminal.command_name import called
from berth.kube.discovery import server_version
from berth.kube.read_retries import retry_limit
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.tools.copies.copy_configs import config_of_copy
from berth.tools.copies.reading import read_sources
from berth.tools.explain.formatting import counted
from berth.tools.mover.move_requests import NODES, MoveClient, MoveRequest, holder_of, releasing
from berth.tools.mover.plan_run import PlanRun, prove, require_complete, works
from berth.tools.remedies.moves.emptying_check import working_part
from berth.tools.remedies.moves.move_plan import MAX_PLAN_BYTES, MovePlan, held_for, parse_plan
from berth.tools.remedies.moves.plan_dry_run import PlanError, goal_of, is_same_pod
from berth.tools.reports.plan_text import plan_lines
from berth.tools.reports.terminal import safe
from berth.tools.sources.connection import Connection

_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT)


def move(arguments: Sequence[str]) -> int:
    """Run `berth move`, and return the exit code."""
    parser = move_parser()
    options = parser.parse_args(arguments)
    if not (options.plan or options.release):
        parser.error("want PLAN or --release")
    if options.held_for and not options.release:
        parser.error("--held-for needs --release")
    return exit_code_of(partial(_move, options))


def _move(options: Namespace) -> int:
    plan = _read_plan(options.plan) if options.plan else None
    copy = copy_options(options)
    if plan is None or options.release:
        asyncio.run(_release(options, copy.connection, plan))
        return 0
    with retry_limit(options.timeout):
        snapshot = require_complete(read_sources(copy))
    world = SimulatedCluster(snapshot, config_of_copy(copy.rules, snapshot))
    try:
        if verified := _verified(world, plan):
            asyncio.run(_carry_out(options, copy.connection, verified, world, snapshot.origin))
            return 0
    except PlanError as error:
        raise InputError(f"{options.plan} does not fit the cluster as it is: {error}. Make a new plan.") from error
    _say("No move is needed." if plan.empties else f"No move is needed: there is room for {goal_of(plan)}.")
    for name in (each["metadata"]["name"] for each in world.all("Node") if _is_left_by(plan, each)):
        _say(f"{name} is still held. If its run was killed, use {called('move')} --release.")
    return 0


def _verified(world: SimulatedCluster, plan: MovePlan) -> MovePlan | None:
    """Verify a plan against the current cluster. Return the part that still works, or None if no move is needed."""
    if not plan.empties:
        return None if works(world, replace(plan, nodes=(), moves=())) else prove(world, plan)
    if not any(is_same_pod(world.get("Pod", each.namespace, each.name), each) for each in plan.moves):
        return None
    plan, left = working_part(world, plan, with_budgets=False)
    for name, reason in left.items():
        _say(f"{name} is left out: {reason}")
    if not plan.moves:
        raise PlanError("none of its moves would empty a node")
    return plan


def _read_plan(name: str) -> MovePlan:
    if name == "-":
        return parse_plan(sys.stdin.buffer.read(MAX_PLAN_BYTES + 1), "the standard input")
    try:
        with Path(name).open("rb") as file:
            return parse_plan(file.read(MAX_PLAN_BYTES + 1), name)
    except OSError as error:
        raise InputError(f"{name}: {error.strerror}") from error


async def _carry_out(
    options: Namespace, connection: Connection, plan: MovePlan, world: SimulatedCluster, origin: str
) -> None:
    async with connection.session() as session:
        run = PlanRun(session, plan, world, options.timeout, _say)
        requests = await run.dry_run()
        for line in (f"Plan for {goal_of(plan)}:", *plan_lines(world, plan), *world.notes, f"Source: {origin}."):
            _say(line)
        if not _is_approved(options, f"Evict {counted(len(plan.moves), 'pod')} at {session.server}?", requests):
            return

        def stop(*_: object) -> None:
            run.must_stop = True

        handlers = {it: signal.signal(it, stop) for it in _SIGNALS if signal.getsignal(it) != signal.SIG_IGN}
        try:
            await run.carry_out()
        finally:
            for number, handler in handlers.items():
                signal.signal(number, handler)
            for name, error in run.still_tainted.items():
                print(safe(f"{name} may still be held: {error}. Use {called('move')} --release."), file=sys.stderr)
        if run.still_tainted:
            raise InputError("the moves are done, but a hold is left")


def _is_left_by(plan: MovePlan | None, node: JsonObject) -> bool:
    if plan is None:
        return held_for(node) is not None
    return held_for(node) == plan.hold.value and node["metadata"]["name"] in plan.nodes


async def _release(options: Namespace, connection: Connection, plan: MovePlan | None) -> None:
    async with connection.session() as session:
        with retry_limit(options.timeout):
            await server_version(session)  # without a cluster, this fails at once
        client = MoveClient(session, options.timeout)
        nodes = [each for each in items(await client.get(NODES) or {}, "items") if _is_left_by(plan, each)]
        nodes = [each for each in nodes if options.held_for in ("", held_for(each))]
        for node in nodes:
            _say(f"{node['metadata']['name']} is held for {held_for(node)}, by {holder_of(node) or 'an unknown run'}")
        question = f"Take off {counted(len(nodes), 'hold')} at {session.server}?"
        if not nodes:
            goal = "this plan" if plan else options.held_for
            _say(f"No node is held{goal and f' for {goal}'}.")
        elif _is_approved(options, question, list(map(releasing, nodes))):
            for node in nodes:
                await client.release(node["metadata"]["name"], holder_of(node))
                _say(f"removed the taint from {node['metadata']['name']}")


def _is_approved(options: Namespace, question: str, requests: Sequence[MoveRequest]) -> bool:
    """Ask the user for approval, and raise `InputError` without it.

    A dry run prints the requests, and returns False.
    """
    if options.dry_run:
        for method, path, body in requests:
            _say(f"{method} {path} {json.dumps(body)}")
        return False
    if not options.yes:
        if not sys.stdin.isatty():
            raise InputError("there is no terminal to ask on; give --yes. Nothing was changed.")
        print(f"{safe(question)} [y/N] ", end="", flush=True)
        if sys.stdin.readline().strip().lower() not in ("y", "yes"):
            raise InputError("the answer was not yes. Nothing was changed.")
    return True


def _say(line: str) -> None:
    print(safe(line), flush=True)
