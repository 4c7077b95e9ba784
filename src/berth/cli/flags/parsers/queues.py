"""The flags of `berth queues`."""

from argparse import ArgumentParser

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import SOURCES_HELP, add_world_options
from berth.cli.terminal.command_name import called


def queues_parser() -> ArgumentParser:
    parser = FlagParser(
        prog=called("queues"),
        example="-o wide",
        description="Show each queue's guarantee, usage and borrowed resources, and which queue is served first. "
        "Nothing is written to the cluster.",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("sources", nargs="*", metavar="SOURCE", help=f"{SOURCES_HELP}; default: live")
    outputs = ("text", "wide", "json", "yaml")
    add("-o", "--output", choices=outputs, default="text", help="wide adds each queue's weight and object")
    add_world_options(parser)
    return parser
