"""Extracts the shell commands from the manual's pages, for the tests that run them."""

import re
import textwrap
from pathlib import Path

DOCS = Path(__file__).parents[1] / "docs"


def section(page: str, heading: str) -> str:
    """The text below a second-level heading, without its subsections."""
    _, text = (DOCS / page).read_text("utf-8").split(f"\n## {heading}\n")
    return re.split(r"^##+ ", text, flags=re.MULTILINE)[0]


def blocks(text: str) -> list[str]:
    """The shell blocks of *text*, including the indented ones of a list."""
    return [textwrap.dedent(block) for block in re.findall(r"^ *```sh\n(.*?)^ *```", text, re.MULTILINE | re.DOTALL)]


def emergency_scripts(heading: str) -> list[str]:
    """The shell blocks of a step of the emergency page. The first takes the step, and the last undoes it."""
    return blocks(section("operate/emergency.md", heading))
