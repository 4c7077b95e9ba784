"""The flags of `berth simulate`."""

from argparse import ArgumentParser, ArgumentTypeError
from functools import partial
from typing import Final, get_args

from berth.cli.flags.duration_flags import go_duration, seconds
from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import SOURCES_HELP, add_world_options
from berth.cli.flags.table_options import add_table_options
from berth.cli.terminal.command_name import called
from berth.tools.remedies.moves.move_plan import MAX_MOVES, MAX_PODS
from berth.tools.simulate.flag_values import MAX_COPIES, NewNodes, Order

OUTPUTS: Final = ("text", "wide", "json", "yaml", "html", "svg", "report")
WAITS: Final = 3  # exit code; 1 is for bad input, and 2 for bad flags
_MAX_COUNT: Final = 150_000  # the pods of the largest cluster that Kubernetes supports
DEBUG_LEVEL: Final = 10  # of -v, as for berth run
MAX_EMPTIED_NODES: Final = MAX_MOVES  # each needs a move


def simulate_parser() -> ArgumentParser:
    description = (
        "Schedule pods on a copy of a cluster, in virtual time. Nothing is written to the cluster. "
        "Repeat --config to compare configurations."
    )
    parser = FlagParser(
        prog=called("simulate"),
        example="live --drain node-03",
        usage="%(prog)s SOURCE... [flags]",
        description=description,
    )
    parser.add_argument("sources", nargs="*", metavar="SOURCE", help=f"{SOURCES_HELP}; later ones add to it")
    add = parser.add_argument_group("changes; each may be repeated").add_argument
    for flag, form, text in (
        ("--set", "KIND/NAME:FIELD=VALUE", "change objects, as in 'pod/web-*:cpu=500m'"),
        ("--remove", "KIND/NAME", "remove a workload with its pods, or let a node fail"),
        ("--drain", "NODE", "cordon nodes, and evict their pods as disruption budgets allow"),
    ):
        add(flag, action="append", default=[], metavar=form, help=text)
    like = "add nodes like NODE, or like most nodes; their names are new-1, new-2 and so on"
    add("--add-nodes", action="append", default=[], type=_new_nodes, metavar="[NODE=]COUNT", help=like)
    add = parser.add_argument_group("order and time").add_argument
    add("--anew", action="store_true", help="place all pods again, except for static pods and those of DaemonSets")
    orders = f"submit pods one by one, in this order: {', '.join(get_args(Order))}"
    add("--order", choices=get_args(Order), metavar="ORDER", help=orders)
    add(
        "--until",
        type=seconds,
        metavar="TIME",
        help="end after this time; default: when nothing happens any more",
    )
    add(
        "--job-takes",
        type=seconds,
        metavar="TIME",
        help="the run time of a Job's pod; default: it never finishes",
    )
    add(
        "--ready-after", type=seconds, default=0.0, metavar="TIME", help="the time that a placed pod needs to get ready"
    )
    add(
        "--nodes-after", type=seconds, default=0.0, metavar="TIME", help="delay before the added nodes join the cluster"
    )
    add("--history", action="store_true", help="simulate exported pods and Jobs, by their timestamps")
    drop = "drop a pod, or its Job, that has waited this long; 0 drops it when it is first unschedulable"
    add("--wait-at-most", type=seconds, metavar="TIME", help=drop)
    add = parser.add_argument_group("results").add_argument
    add("--runs", type=_count, default=1, metavar="COUNT", help="try this many seeds, and count where pods wait")
    copies = "count how many more pods fit: like that of FILE, or like those of the cluster"
    add("--until-full", nargs="?", const="", metavar="FILE", help=copies)
    add(
        "--max-pods",
        type=_count,
        default=MAX_COPIES,
        metavar="COUNT",
        help=f"most pods that --until-full adds; default: {MAX_COPIES}",
    )
    add(
        "--fail-if-waiting",
        action="store_true",
        help=f"exit with {WAITS} if any run leaves a pod waiting, dropped or not created, "
        "or a workload is not simulated",
    )
    add("--allow-unplayed", action="store_true", help="let --fail-if-waiting ignore workloads that are not simulated")
    add("--strict-kinds", action="store_true", help="let --fail-if-waiting fail for each new object of an unknown kind")
    add(
        "--no-pods-from",
        action="append",
        default=[],
        metavar="KIND.GROUP",
        help="objects of this unknown kind create no pods, so --fail-if-waiting ignores them; may be repeated",
    )
    add("-o", "--output", default="", metavar="FORMAT", help=", ".join(OUTPUTS))
    add_table_options(parser)
    _add_plan_options(parser)
    add_world_options(parser)
    _add_debugging_options(parser)
    return parser


def _count(text: str) -> int:
    if not (text.isdecimal() and 1 <= int(text) <= _MAX_COUNT):
        raise ArgumentTypeError(f"want a number from 1 to {_MAX_COUNT}, got {text!r}")
    return int(text)


def _new_nodes(text: str) -> NewNodes:
    like, _, count = text.rpartition("=")
    return NewNodes(_count(count), like.removeprefix("node/"))


def _add_debugging_options(parser: ArgumentParser) -> None:
    add = parser.add_argument_group("your plugins").add_argument
    add(
        "--play-timers",
        action="store_true",
        help="call the plugins' timers in virtual time; these may send real requests",
    )
    add(
        "--plugin-timeout",
        type=go_duration,
        default="",
        metavar="DURATION",
        help="timeout of one plugin call; 0 for no limit",
    )
    add("-v", type=int, default=0, metavar="LEVEL", dest="verbosity", help=f"from {DEBUG_LEVEL} on, show debug lines")


def _add_plan_options(parser: ArgumentParser) -> None:
    group = parser.add_argument_group("planning pod moves; -o plan.yaml saves the plan")
    add = group.add_mutually_exclusive_group().add_argument
    room = "find the moves that make room for this pod or its gang, or COUNT pods like it"
    add("--make-room", default="", metavar="POD[=COUNT]", help=room)
    size = "find the moves that make room for pods of this size, such as cpu=32,nvidia.com/gpu=8"
    add("--room-for", default="", metavar="REQUESTS", help=size)
    empty = "find the moves that empty nodes: as many as possible, or COUNT"
    add(
        "--empty-nodes",
        nargs="?",
        const=MAX_EMPTIED_NODES,
        type=partial(_up_to, MAX_EMPTIED_NODES),
        metavar="COUNT",
        help=empty,
    )
    add = group.add_argument
    take = "plan for this many pods; default: the fewest that need a move, and 1 for --room-for"
    add("--take", type=partial(_up_to, MAX_PODS), metavar="COUNT", help=take)
    most = f"maximum number of moves in a plan; default: {MAX_MOVES}"
    add("--max-moves", type=partial(_up_to, MAX_MOVES), metavar="COUNT", help=most)
    add("--time", type=seconds, default=60.0, metavar="TIME", help="timeout of the search for moves; default: 1m")


def _up_to(most: int, text: str) -> int:
    if not (text.isdecimal() and 1 <= float(text) <= most):
        raise ArgumentTypeError(f"want a number from 1 to {most}, got {text!r}")
    return int(text)
