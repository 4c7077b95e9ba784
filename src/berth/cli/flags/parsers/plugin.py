"""The flags of `berth plugin`."""

import argparse
import keyword
import re
from collections.abc import Callable
from functools import partial
from typing import Final

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.flag_table import FLAGS
from berth.cli.terminal.command_name import called

RUN_FLAGS: Final = ("config", "plugin", "plugin-dir")


def plugin_parser(is_taken: Callable[[str], bool] = lambda _: False) -> argparse.ArgumentParser:
    """Build the parser. The caller supplies *is_taken*, so that printing the help does not import the plugins."""
    parser = FlagParser(
        prog=called("plugin"), example="new FastDisk", description="Start a plugin, or list the available ones."
    )
    commands = parser.add_subparsers(dest="command", required=True)
    new = commands.add_parser("new", help="write a plugin, its tests and its configuration into the current folder")
    new.add_argument("name", type=partial(_class_name, is_taken), help="name of the plugin's class, such as FastDisk")
    listed = commands.add_parser("list", help="import and list the plugins that are not kube-scheduler's")
    for flag in (FLAGS[name] for name in RUN_FLAGS):
        listed.add_argument(f"--{flag.name}", action="append", default=[], metavar=flag.kind.word, help=flag.help)
    return parser


def _class_name(is_taken: Callable[[str], bool], name: str) -> str:
    if not re.fullmatch(r"[A-Z][A-Za-z0-9]*", name) or keyword.iskeyword(name):
        raise argparse.ArgumentTypeError(f"must be letters and digits with a capital first, as FastDisk, got {name!r}")
    if is_taken(name):
        raise argparse.ArgumentTypeError(f"the name {name} is taken")
    return name
