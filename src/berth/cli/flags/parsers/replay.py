"""The flags of `berth replay`."""

import argparse
from pathlib import Path
from typing import Final

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.limit_flag import add_limit_flag
from berth.cli.flags.shared_flags import add_scheduler_options
from berth.cli.terminal.command_name import called

NOT_EQUAL: Final = 3  # exit code; 1 is for bad input, and 2 for bad flags


def replay_parser() -> argparse.ArgumentParser:
    parser = FlagParser(
        prog=called("replay"),
        example="records",
        description="Replay the decisions that 'berth run --record' has recorded. Needs no cluster.",
        epilog=f"The exit code is {NOT_EQUAL} if a decision differs, or could not be repeated.",
    )
    parser.add_argument("recording", type=Path, metavar="RECORDING", help="the folder, or one of its files")
    parser.add_argument("--all", action="store_true", help="list all differences")
    parser.add_argument("--onward", action="store_true", help="simulate the time after the first difference")
    parser.add_argument(
        "-o", "--output", choices=("text", "json", "yaml"), default="text", help="output format; default: text"
    )
    add_limit_flag(parser)
    add_scheduler_options(parser)
    return parser
