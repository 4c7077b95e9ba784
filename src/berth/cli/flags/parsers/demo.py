"""The flags of `berth demo`."""

import argparse
from pathlib import Path

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.terminal.command_name import called


def demo_parser() -> argparse.ArgumentParser:
    parser = FlagParser(
        prog=called("demo"),
        example="--kubeconfig demo.kubeconfig",
        description="Schedule some pods in a sandbox cluster, and ask why one waits.",
    )
    parser.add_argument(
        "--kubeconfig",
        type=Path,
        metavar="FILE",
        help="where to write the kubeconfig (default: a new temporary folder)",
    )
    parser.add_argument("--keep", action="store_true", help="leave the cluster running until Ctrl-C")
    return parser
