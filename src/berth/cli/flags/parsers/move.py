"""The flags of `berth move`."""

from argparse import ArgumentParser

from berth.cli.flags.duration_flags import seconds
from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import add_world_options
from berth.cli.terminal.command_name import called


def move_parser() -> ArgumentParser:
    description = "Carry out a plan from 'berth simulate'. It taints nodes and evicts pods, with your permissions."
    parser = FlagParser(
        prog=called("move"),
        example="plan.yaml --dry-run",
        usage="%(prog)s PLAN | --release [flags]",
        description=description,
    )
    add = parser.add_argument
    add("plan", nargs="?", metavar="PLAN", help="a file, or - with --yes or --dry-run")
    add("-y", "--yes", action="store_true", help="do not ask for confirmation")
    add("--dry-run", action="store_true", help="check the plan and permissions, print the requests, and change nothing")
    add(
        "--timeout",
        type=seconds,
        default=600.0,
        metavar="TIME",
        help="timeout of each wait and retry; default: 10m",
    )
    add("--release", action="store_true", help="only remove the taints that a killed run has left: all, or PLAN's")
    add("--held-for", default="", metavar="VALUE", help="with --release: only the taints that have this value")
    add_world_options(parser)
    return parser
