"""`berth release-holds`: removes the placeholders and taints that a killed scheduler or move has left."""

import asyncio
import sys
from argparse import Namespace
from collections.abc import Awaitable, Callable, Collection, Sequence
from functools import partial
from typing import Final, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject, items, section
from berth.api.move_taints import MOVE_TAINT_KEY
from berth.api.node import Taint
from berth.api.placeholders import FOR_SCHEDULER
from berth.api.pod import Pod
from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.connection_flags import connection_of
from berth.cli.flags.parsers.release_holds import MOVES, PLACEHOLDERS, release_holds_parser
from berth.kube.discovery import server_version
from berth.kube.errors import ApiError, ConflictError, KubeError, NotFoundError
from berth.kube.session import Api
from berth.simulated.worlds.snapshot import InputError
from berth.tools.doctor.placeholders_and_taints import described, move_taints_by_node, placeholders
from berth.tools.mover.move_requests import HOLDER, NODES, TRANSIENT, MoveClient, MoveRequest, patiently
from berth.tools.reports.terminal import safe


class _Removal(NamedTuple):
    """The removal of one placeholder or taint, and the line that reports it."""

    run: Callable[[], Awaitable[object]]
    line: str


def release_holds(arguments: Sequence[str]) -> int:
    """Run `berth release-holds`, and return the exit code."""
    options = release_holds_parser().parse_args(arguments)
    return exit_code_of(lambda: asyncio.run(_release_all(options)))


async def _release_all(options: Namespace) -> int:
    kinds = [kind for kind in _KINDS if kind in (options.only or _KINDS)]
    async with connection_of(options).session() as session:
        await server_version(session)  # without a cluster, this fails at once
        outcomes = []
        for kind in kinds:
            outcomes += await _release(session, kind, options.names)
    if not outcomes:
        print("There is no placeholder to remove." if kinds == ["placeholders"] else "No node is held.")
    return 0 if all(outcomes) else 1


async def _release(session: Api, kind: str, names: Collection[str]) -> list[bool]:
    """Remove the placeholders or taints of one *kind*, and print each result.

    The returned list has False for each error, and True for each removal that succeeded.
    """
    outcomes = []
    try:
        for run, line in await _KINDS[kind](session, names):
            try:
                await run()
            except TRANSIENT:  # each further removal would be tried for as long
                raise
            except ApiError as refusal:
                print(safe(f"Error: {kind}: {refusal}"), file=sys.stderr)
                outcomes.append(False)
            else:
                print(safe(line), flush=True)
                outcomes.append(True)
    except (KubeError, InputError) as error:
        print(safe(f"Error: {kind}: {error}"), file=sys.stderr)
        outcomes.append(False)
    return outcomes


async def _of_placeholders(session: Api, names: Collection[str]) -> list[_Removal]:
    return [
        _Removal(partial(patiently, partial(_delete, session, pod)), f"{described(pod)} is deleted")
        for pod in await placeholders(session)
        if not names or pod.metadata.annotations.get(FOR_SCHEDULER) in names
    ]


async def _delete(session: Api, pod: Pod) -> None:
    path = f"/api/v1/namespaces/{pod.metadata.namespace}/pods/{pod.metadata.name}"
    try:
        await session.request("DELETE", path, msgspec.json.encode({"preconditions": {"uid": pod.uid}}))
    except NotFoundError, ConflictError:  # it has gone meanwhile; after a conflict, another pod has its name
        return


async def _of_moves(session: Api, values: Collection[str]) -> list[_Removal]:
    return [
        _Removal(partial(_untaint, session, name, taint), f"the hold for {taint.value} is off {name}")
        for name, taints in (await move_taints_by_node(session)).items()
        for taint in taints
        if not values or taint.value in values
    ]


async def _untaint(session: Api, name: str, taint: Taint) -> None:
    try:
        await MoveClient(session).change(f"{NODES}/{name}", lambda node: _without(node, taint) if node else None)
    except NotFoundError:  # the taint has gone with its node
        return


def _without(node: JsonObject, taint: Taint) -> MoveRequest | None:
    """Return the patch that takes *taint* off this version of a node. A move's annotation goes with its last taint."""
    taints = items(section(node, "spec"), "taints")
    kept = [each for each in taints if (each["key"], each.get("value", "")) != (taint.key, taint.value)]
    if kept == taints:
        return None
    metadata = {"resourceVersion": node["metadata"]["resourceVersion"]}
    if not any(each["key"] == MOVE_TAINT_KEY for each in kept):
        metadata["annotations"] = {HOLDER: None}
    return MoveRequest("PATCH", f"{NODES}/{node['metadata']['name']}", {"metadata": metadata, "spec": {"taints": kept}})


_KINDS: Final = {PLACEHOLDERS: _of_placeholders, MOVES: _of_moves}
