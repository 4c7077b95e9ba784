"""The flags of `berth example`."""

from argparse import ArgumentParser

from berth.cli.flags.flag_parser import FlagParser
from berth.cli.terminal.command_name import called
from berth.tools.sources.example import EXAMPLE_FILES


def example_parser() -> ArgumentParser:
    parser = FlagParser(
        prog=called("example"), example="now.yaml", description="Print a file of the example cluster, or list them."
    )
    parser.add_argument("file", nargs="?", choices=EXAMPLE_FILES, metavar="FILE", help=", ".join(EXAMPLE_FILES))
    return parser
