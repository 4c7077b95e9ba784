"""The flags of `berth explain`."""

from argparse import ArgumentParser
from typing import Final

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import SOURCES_HELP, add_remedy_options, add_world_options
from berth.cli.terminal.command_name import called

OUTPUTS: Final = ("text", "wide", "json", "yaml", "html")


def explain_parser() -> ArgumentParser:
    parser = FlagParser(
        prog=called("explain"),
        usage="%(prog)s [POD | KIND/NAME] [SOURCE...] [flags]",
        example="deploy/web --namespace shop",
        description="Say why a pod waits and what would help, or why its node was chosen. "
        "Without a pod, group the waiting pods by cause. Nothing is written to the cluster.",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("words", nargs="*", metavar="SOURCE", help=f"{SOURCES_HELP}; default: live")
    add("-A", "--all-namespaces", action="store_true", help="the waiting pods of all namespaces")
    add("-l", "--selector", default="", help="the waiting pods with these labels, such as app=web")
    add(
        "-f",
        "--filename",
        action="append",
        default=[],
        metavar="FILE",
        help="pods or workloads that are not created yet",
    )
    add(
        "-o", "--output", choices=OUTPUTS, default="text", help="wide adds commands, raw scores and a row for each node"
    )
    add_remedy_options(parser)
    add_world_options(parser)
    return parser
