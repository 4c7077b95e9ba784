"""The flags of `berth config`."""

import argparse
from typing import Final

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.flag_table import FLAGS
from berth.cli.terminal.command_name import called

RUN_FLAGS: Final = (
    *("plugin", "plugin-dir", "feature-gates", "emulated-version", "held-room"),
    *("leader-elect", "leader-elect-resource-name", "leader-elect-resource-namespace"),
)


def config_parser() -> argparse.ArgumentParser:
    shared = FlagParser(add_help=False)
    for flag in (FLAGS[name] for name in RUN_FLAGS):
        shared.add_argument(f"--{flag.name}", action="append", default=[], metavar=flag.kind.word, help=flag.help)
    parser = FlagParser(
        prog=called("config"),
        example="check scheduler.yaml",
        description="Examine configuration files, without a cluster.",
    )
    commands = parser.add_subparsers(dest="command", required=True)
    about = "list errors, warnings, and what kube-scheduler would reject; exit 1 if there are errors"
    check = commands.add_parser("check", parents=[shared], help=about)
    check.add_argument("file")
    shown = commands.add_parser("show", parents=[shared], help="print the configuration with all defaults")
    shown.add_argument("file", nargs="?", default="", help="configuration file; default: the built-in configuration")
    shown.add_argument("--points", action="store_true", help="list the plugins of each extension point instead")
    diff = commands.add_parser("diff", parents=[shared], help="compare the effects of two files; exit 1 if they differ")
    diff.add_argument("old")
    diff.add_argument("new")
    return parser
