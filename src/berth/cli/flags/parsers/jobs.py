"""The flags of `berth jobs`."""

from argparse import ArgumentParser

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import SOURCES_HELP, add_world_options
from berth.cli.terminal.command_name import called


def jobs_parser() -> ArgumentParser:
    parser = FlagParser(
        prog=called("jobs"),
        example="--queue vision",
        description="List running and waiting jobs, with the queue position and the cause of each wait, and mark "
        "those that another queue could evict. Nothing is written to the cluster.",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("sources", nargs="*", metavar="SOURCE", help=f"{SOURCES_HELP}; default: live")
    add("-A", "--all-namespaces", action="store_true", help="the jobs of all namespaces")
    add(
        "--queue",
        default="",
        metavar="NAME",
        help="list the jobs of this queue and its descendants, in all namespaces unless you pass -n",
    )
    add("-o", "--output", choices=("text", "json", "yaml"), default="text", help="json and yaml name the pods too")
    add_world_options(parser)
    return parser
