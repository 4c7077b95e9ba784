"""The flags of `berth operator`."""

import argparse
from typing import Final

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.terminal.command_name import called

API_NAMES: Final = ("coscheduling", "volcano")


def operator_parser() -> argparse.ArgumentParser:
    parser = FlagParser(
        prog=called("operator"),
        example="--api volcano",
        description="Write the status of custom PodGroups and of Volcano's Queues. It can create Volcano's PodGroups.",
    )
    parser.add_argument(
        "--api",
        action="append",
        choices=API_NAMES,
        help="coscheduling (default) is scheduling.x-k8s.io, volcano is scheduling.volcano.sh; may be repeated",
    )
    parser.add_argument(
        "--groups-for-owners",
        action="store_true",
        help="create Volcano's PodGroups for Jobs and StatefulSets with group-min-member; adds --api volcano",
    )
    parser.add_argument(
        "--wait-for-resource-quotas",
        action="store_true",
        help="keep a Volcano PodGroup without pods Pending until it fits the ResourceQuotas; adds --api volcano",
    )
    parser.add_argument(
        "--unready-file",
        default="",
        metavar="FILE",
        help="create this file while a required permission has been denied for a minute",
    )
    parser.add_argument("--kubeconfig", default="", metavar="FILE", help="default: the service account of the pod")
    parser.add_argument("-v", "--v", type=int, default=0, metavar="LEVEL", help="verbosity; 2 logs each write")
    return parser
