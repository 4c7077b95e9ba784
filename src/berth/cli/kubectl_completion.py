"""`kubectl_complete-berth` and `kubectl_complete-why`: kubectl calls them with the words typed so far.

They print one candidate per line, and then a directive for the shell.
"""

import asyncio
import re
import sys
from argparse import ArgumentError, ArgumentParser
from collections.abc import Sequence
from typing import Final
from urllib.parse import quote

import msgspec

from berth.api.json_objects import JsonObject, items
from berth.cli.flags.connection_flags import connection_of
from berth.cli.flags.parsers.explain import OUTPUTS, explain_parser
from berth.cli.flags.shared_flags import add_cluster_options
from berth.cli.main import COMMANDS
from berth.kube.errors import KubeError
from berth.simulated.worlds.snapshot import InputError
from berth.tools.sources.connection import Connection

_FILES = ":0"
_ERROR = ":1"
_NO_FILES = ":4"
_TIMEOUT_S: Final = 5.0  # the user's shell is blocked meanwhile


def complete_berth() -> None:
    command, *words = sys.argv[1:] or [""]
    if not words:
        print(*(each for each in COMMANDS if each.startswith(command)), _NO_FILES, sep="\n")
    else:
        print(*(_completions(words) if command == "explain" else [_FILES]), sep="\n")


def complete_why() -> None:
    print(*_completions(sys.argv[1:] or [""]), sep="\n")


def _completions(words: Sequence[str]) -> list[str]:
    try:
        candidates = _candidates(words[:-1], words[-1])
    except ArgumentError, InputError, KubeError, msgspec.MsgspecError:  # a message would spoil the user's line
        return [_ERROR]
    matching = sorted({each for each in candidates if each.startswith(words[-1]) and each.isprintable()})
    return [*matching, _NO_FILES] if matching else [_FILES]


def _candidates(before: Sequence[str], word: str) -> Sequence[str]:
    flag = before[-1] if before and before[-1].startswith("-") and "=" not in before[-1] else ""
    if word.startswith("-"):
        return re.findall(r"--[a-z][a-z-]+", explain_parser().format_help())
    if flag in ("-o", "--output"):
        return OUTPUTS
    parser = ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    add_cluster_options(parser)
    parser.set_defaults(request_timeout=_TIMEOUT_S)
    args, _ = parser.parse_known_args(before[:-1] if flag else before)
    connection = connection_of(args)
    if flag:
        return asyncio.run(_names(connection, "/api/v1/namespaces")) if flag in ("-n", "--namespace") else ()
    namespace = quote(connection.namespace(), safe="")
    return asyncio.run(_names(connection, f"/api/v1/namespaces/{namespace}/pods?fieldSelector=status.phase%3DPending"))


async def _names(connection: Connection, path: str) -> list[str]:
    async with connection.session(is_attended=False) as session:
        listed = msgspec.json.decode(await session.request("GET", path), type=JsonObject)
    return [each["metadata"]["name"] for each in items(listed, "items")]
