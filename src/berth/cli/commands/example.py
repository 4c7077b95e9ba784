"""`berth example`: prints the files of the example cluster."""

from collections.abc import Sequence

from berth.cli.flags.parsers.example import example_parser
from berth.cli.terminal.command_name import called
from berth.tools.sources.example import EXAMPLE, EXAMPLE_FILES, EXAMPLE_FOLDER


def example(arguments: Sequence[str]) -> int:
    """Run `berth example`, and return the exit code."""
    if file := example_parser().parse_args(arguments).file:
        print((EXAMPLE_FOLDER / file).read_text("utf-8"), end="")
        return 0
    for name, content in EXAMPLE_FILES.items():
        print(f"{name:14}{content}")
    print(f"\nThe source '{EXAMPLE}' reads the first two: {called('explain')} indexer {EXAMPLE}")
    print(f"To save a file: {called('example')} pack.yaml > pack.yaml")
    return 0
