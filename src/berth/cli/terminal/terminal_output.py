"""Prints an answer. On a terminal it is wrapped and highlighted; a pipe gets the plain lines.

The layout follows from the text. Its first line is the result, a line of one to three words without indent is a
heading, and a line that begins with ``$`` is a command. A long line goes on below its last column.
"""

import math
import os
import re
import shutil
import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from rich.console import Console
    from rich.text import Text

WIDEST: Final = 120  # longer lines are hard to follow
_NARROWEST_COLUMN: Final = 30  # with fewer characters, a column has about three words to a line
_COMMAND: Final = re.compile(r" +[$#] ")  # a wrapped comment could end up outside its quotes
_HEADING: Final = re.compile(r"[A-Z]\w*( \w+){0,2}")
_LABEL: Final = re.compile(r"^ {0,2}[A-Z][a-z]+( \S+){0,3}(?=  )")
_QUOTE: Final = re.compile(r"(?<!\w)'.*'(?!\w)")
_GAP: Final = re.compile(r"^ *| {2,}")


def screen_width() -> float:
    """Return the number of characters that a line may have. A pipe takes any."""
    return min(shutil.get_terminal_size().columns, WIDEST) if sys.stdout.isatty() else math.inf


def print_answer(text: str) -> None:
    if not sys.stdout.isatty():
        print(text)
        return
    from rich.console import Console  # noqa: PLC0415 - rich is slow to import

    console = Console(color_system=None if os.environ.get("NO_COLOR") else "auto")
    for line in drawn(text, console):
        console.print(line, soft_wrap=True)


def drawn(text: str, console: Console) -> Iterator[Text]:
    """Yield the lines for a console. Commands are never broken, so that they can be copied."""
    from rich.text import Text  # noqa: PLC0415 - the same

    width = min(console.width, WIDEST)
    for number, plain in enumerate(text.split("\n")):
        if _COMMAND.match(plain):
            yield Text(plain, "cyan")
            continue
        line = Text(plain, "bold" if number == 0 else "bold green" if _HEADING.fullmatch(plain) else "")
        line.highlight_regex(_LABEL.pattern, "bold")
        line.highlight_regex(_QUOTE.pattern, "not bold yellow")
        if line.cell_len <= width:
            yield line
            continue
        indent = max((gap.end() for gap in _GAP.finditer(plain) if gap.end() <= width - _NARROWEST_COLUMN), default=0)
        for index, part in enumerate(line[indent:].wrap(console, width - indent, overflow="fold")):
            part.rstrip()
            yield Text.assemble(" " * indent if index else line[:indent], part)
