"""The flags that choose the running scheduler."""

import os
from argparse import ArgumentParser, Namespace

from berth.tools.sources.leader import SYSTEM
from berth.tools.sources.leader_choice import LeaderChoice


def add_leader_options(parser: ArgumentParser) -> None:
    add = parser.add_argument_group("the running Berth").add_argument
    add(
        "--leader-namespace",
        default=os.environ.get("BERTH_LEADER_NAMESPACE") or SYSTEM,
        metavar="NAME",
        help=f"the namespace of Berth's pods. Default: $BERTH_LEADER_NAMESPACE, then {SYSTEM}",
    )
    add(
        "--scheduler-name",
        default="",
        metavar="NAME",
        help="a profile name, to choose among several Berth installations",
    )
    add("--no-leader", action="store_true", help="do not ask the leader; talk to the API server only")


def leader_choice_of(args: Namespace) -> LeaderChoice:
    return LeaderChoice(args.leader_namespace, args.scheduler_name, args.no_leader)
