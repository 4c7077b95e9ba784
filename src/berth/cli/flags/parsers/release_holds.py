"""The flags of `berth release-holds`."""

from argparse import ArgumentParser
from typing import Final

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import add_cluster_options
from berth.cli.terminal.command_name import called

PLACEHOLDERS: Final = "placeholders"
MOVES: Final = "moves"


def release_holds_parser() -> ArgumentParser:
    description = (
        "Remove Berth's placeholder pods, and the taints of berth move. "
        "Use it if a scheduler or move was killed, or if all replicas are stopped."
    )
    parser = FlagParser(prog=called("release-holds"), example="berth", description=description)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="only those of these scheduler names or taint values; default: all")
    add(
        "--only",
        action="append",
        choices=[PLACEHOLDERS, MOVES],
        help="remove only this kind; repeatable",
    )
    add_cluster_options(parser)
    return parser
