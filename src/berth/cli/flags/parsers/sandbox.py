"""The flags of `berth sandbox`."""

import argparse
from pathlib import Path

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.terminal.command_name import called
from berth.core.config.options import MAX_PORT
from berth.core.config.releases import DEFAULT_MINOR, MINORS


def sandbox_parser() -> argparse.ArgumentParser:
    parser = FlagParser(
        prog=called("sandbox"),
        example="--nodes 10",
        description="Run an API server with simulated nodes, on which no container runs.",
    )
    parser.add_argument("--nodes", type=_count, default=50, help="number of simulated nodes (default: %(default)s)")
    parser.add_argument("--port", type=_port, default=0, help="the API server's port on loopback (default: a free one)")
    parser.add_argument(
        "--kubernetes", choices=MINORS, default=DEFAULT_MINOR, help="Kubernetes version (default: %(default)s)"
    )
    parser.add_argument("--pod-groups", action="store_true", help="serve the PodGroups of scheduling.k8s.io")
    parser.add_argument("--tls", action="store_true", help="serve HTTPS")
    parser.add_argument(
        "--kubeconfig",
        type=Path,
        metavar="FILE",
        default=Path(".berth/kubeconfig"),
        help="where to write the kubeconfig (default: %(default)s)",
    )
    return parser


def _count(text: str) -> int:
    number = int(text)
    if number < 0:
        raise argparse.ArgumentTypeError(f"must not be negative, got {number}")
    return number


def _port(text: str) -> int:
    number = int(text)
    if not 0 <= number <= MAX_PORT:
        raise argparse.ArgumentTypeError(f"must be between 0 and {MAX_PORT}, got {number}")
    return number
