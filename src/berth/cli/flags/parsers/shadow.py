"""The flags of `berth shadow`."""

import argparse
import math
from typing import Final

from berth.cli.flags.duration_flags import seconds
from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import add_cluster_options, add_scheduler_options
from berth.cli.terminal.command_name import called

DIFFERS: Final = 3  # exit code, as for `berth replay`
_ALL_PERCENT: Final = 100


def shadow_parser() -> argparse.ArgumentParser:
    parser = FlagParser(
        prog=called("shadow"),
        example="--for 1h",
        description="Compare the decisions of the running kube-scheduler with Berth's. Only reads.",
        epilog=(
            "The first --config describes the running scheduler. A second --config is previewed against the first. "
            f"The exit code is {DIFFERS} if more decisions differ than --tolerance allows, "
            "or if a pod was bound to a node that Berth rejects. Otherwise it is 1 if the run is inconclusive."
        ),
    )
    add = parser.add_argument
    add("--for", dest="for_s", type=_duration, metavar="TIME", help="how long to watch; default: until Ctrl-C")
    add("--delay", type=seconds, default=60.0, metavar="TIME", help="how long to wait for late bindings; default: 1m")
    add(
        "--tolerance",
        type=_percent,
        default=1.0,
        metavar="PERCENT",
        help="the share that may differ: of all decisions, of failed attempts, and of preemptions; default: 1",
    )
    add("-o", "--output", choices=("text", "json", "yaml"), default="text", help="output format; default: text")
    add_cluster_options(parser)
    add_scheduler_options(parser)(
        "--play-timers", action="store_true", help="call the plugins' timers; these may send real requests"
    )
    return parser


def _duration(text: str) -> float:
    if not (duration_s := seconds(text)):
        raise argparse.ArgumentTypeError(f"want a duration above 0, got {text!r}")
    return duration_s


def _percent(text: str) -> float:
    try:
        percent = float(text.removesuffix("%"))
    except ValueError:
        percent = math.nan
    if not 0 <= percent <= _ALL_PERCENT:
        raise argparse.ArgumentTypeError(f"want a percentage from 0 to 100, got {text!r}")
    return percent
