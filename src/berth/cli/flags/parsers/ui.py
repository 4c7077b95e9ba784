"""The flags of `berth ui`."""

from argparse import ArgumentParser

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import SOURCES_HELP, add_remedy_options, add_world_options
from berth.cli.terminal.command_name import called


def ui_parser() -> ArgumentParser:
    parser = FlagParser(
        prog=called("ui"),
        example="example",
        usage="%(prog)s [SOURCE ...] [flags]",
        description="Show waiting pods, nodes and decisions in a browser. Nothing is written to the cluster.",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("sources", nargs="*", metavar="SOURCE", help=f"{SOURCES_HELP}; default: live")
    add("--port", type=int, default=0, metavar="NUMBER", help="port on 127.0.0.1; default: a free one")
    add_remedy_options(parser)
    add_world_options(parser)
    parser.set_defaults(output="html")  # the answers are worded as for a saved page
    return parser
