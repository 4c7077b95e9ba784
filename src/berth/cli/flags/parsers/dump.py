"""The flags of `berth dump`."""

import argparse

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import SOURCES_HELP, add_world_options
from berth.cli.terminal.command_name import called


def dump_parser() -> argparse.ArgumentParser:
    parser = FlagParser(
        prog=called("dump"),
        example="-o now.jsonl.zst",
        description="Write the cluster's scheduling state to one file, without secrets. The other commands read it.",
    )
    add = parser.add_argument
    add("sources", nargs="*", metavar="SOURCE", help=f"{SOURCES_HELP}; default: live")
    add("-o", "--output", default="-", metavar="FILE", help="such as now.jsonl.zst; default: the standard output")
    add("--hide-names", action="store_true", help="replace all but well-known texts, and check that the decisions stay")
    add_world_options(parser)
    return parser
