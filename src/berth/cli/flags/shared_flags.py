"""The groups of flags that several commands share."""

from argparse import ArgumentParser
from collections.abc import Callable
from typing import Final

from berth.cli.flags.connection_flags import add_connection_flags
from berth.cli.flags.duration_flags import go_duration, named_go_durations, seconds
from berth.cli.flags.flag_parser import CONNECTION
from berth.cli.flags.leader_flags import add_leader_options
from berth.cli.flags.limit_flag import add_limit_flag
from berth.tools.copies.options import DEFAULT_CONFIG, LIVE
from berth.tools.explain.remedy import SEARCH_TIME_S
from berth.tools.remedies.disruption_prices import PRICE_LIST
from berth.tools.sources.example import EXAMPLE

SOURCES_HELP: Final = f"files, folders, dumps, recordings, -, {EXAMPLE} or {LIVE}"


def add_cluster_options(parser: ArgumentParser) -> None:
    add = parser.add_argument_group(CONNECTION).add_argument
    add("-n", "--namespace", default="", metavar="NAME", help="namespace for names and manifests that have none")
    add_connection_flags(add)
    add("--request-timeout", type=seconds, default=0.0, metavar="TIME", help="timeout of each request, such as 10s")


def add_world_options(parser: ArgumentParser) -> None:
    add_limit_flag(parser)
    add_cluster_options(parser)
    add_leader_options(parser)
    add = add_scheduler_options(parser)
    add("--seed", type=int, metavar="NUMBER", help="random seed that breaks ties between nodes with equal scores")
    add("--at", default="", metavar="TIME", help="the moment in a recording, such as 10:31:07; default: its end")


def add_scheduler_options(parser: ArgumentParser) -> Callable[..., object]:
    """Add the flags that `rules_of` reads. Return the function that adds another flag to their group."""
    add = parser.add_argument_group("the scheduler").add_argument
    add(
        "--config",
        action="append",
        default=[],
        metavar="FILE",
        help=f"the scheduler's configuration, or '{DEFAULT_CONFIG}'",
    )
    add("--emulated-version", metavar="VERSION", help="Kubernetes version to emulate; default: that of the source")
    add("--feature-gates", action="append", default=[], metavar="NAME=BOOL", help="turn a feature gate on or off")
    add(
        "--held-room",
        action="append",
        default=[],
        type=named_go_durations,
        metavar="NAME=DURATION",
        help="override a reservation setting (heldRoom), as in forGangsAfter=0s",
    )
    add("--cluster-grows", action="store_true", help="decide as if a node autoscaler added nodes")
    add(
        "--autoscaler-patience",
        type=go_duration,
        default="",
        metavar="DURATION",
        help="how long a gang waits for new nodes before it backs off",
    )
    add(
        "--eviction-delay",
        type=go_duration,
        default="",
        metavar="DURATION",
        help="how long a pod waits for a new node before it preempts others",
    )
    add("--plugin", action="append", default=[], metavar="MODULE:CLASS", help="load this plugin")
    add("--plugin-dir", default="", metavar="FOLDER", help="load the plugins in this folder's Python files")
    return add


def add_remedy_options(parser: ArgumentParser) -> None:
    add = parser.add_argument_group("what would help").add_argument
    prices = (f"  {f'{name}={price}':16} {meaning}" for name, (price, meaning) in PRICE_LIST.items())
    parser.add_argument_group("default prices", "\n".join(prices))
    add(
        "--price",
        action="append",
        default=[],
        metavar="NAME=NUMBER",
        help="change one of the prices below, by which remedies are ranked",
    )
    add("--all", action="store_true", help="keep searching after a good remedy, and show the cheapest of every kind")
    add("--deep", action="store_true", help="also try three changes together")
    add(
        "--time",
        type=seconds,
        default=SEARCH_TIME_S,
        metavar="TIME",
        help="timeout of the search, and of verifying each remedy; default: 10s",
    )
