"""The commands in the documentation work as written."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from berth.cli.flags.parsers.config import config_parser
from berth.cli.flags.scheduler_flags import parse_flags

ROOT = Path(__file__).parents[2]
PAGES = (
    *("README.md", "CONTRIBUTING.md", "deploy/second-scheduler/README.md", "charts/berth/README.md"),
    *(
        str(page.relative_to(ROOT))
        for kind in ("start", "operate", "tools", "troubleshooting")
        for page in sorted((ROOT / "docs" / kind).glob("*.md"))
    ),
)
BLOCK = re.compile(r"^```sh\n(.*?)^```|^    (.*?)$", re.MULTILINE | re.DOTALL)
SHOWN = [
    (page, line)
    for page in PAGES
    for fenced, indented in BLOCK.findall((ROOT / page).read_text("utf-8"))
    for line in (fenced or indented).splitlines()
]
TARGETS = set(re.findall(r"^([a-z0-9-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE))


def commands(program: str) -> list[list[str]]:
    """The arguments of every documented command that runs *program*."""
    lines = [shlex.split(line, comments=True) for _, line in SHOWN if line.split()[:1] == [program]]
    assert lines, f"no page runs {program}"
    return [words[1:] for words in lines]


def test_every_target_of_make_exists() -> None:
    assert {words[0] for words in commands("make")} <= TARGETS


def test_the_scheduler_knows_every_flag() -> None:
    for words in commands("berth"):
        if words[0] == "config":
            config_parser().parse_args(words[1:])
        elif words[0] == "run":
            parse_flags(words[1:])
        elif words[0].startswith("-"):
            parse_flags(words)


README = (ROOT / "README.md").read_text("utf-8")


@pytest.mark.slow
@pytest.mark.parametrize(("command", "shown"), re.findall(r"^\$ (.+)\n([^`]+)\n```", README, re.MULTILINE))
def test_the_examples_of_the_readme_print_what_it_shows(command, shown):
    program, *arguments = command.replace("kubectl why", "kubectl-why").split()
    command_line = [Path(sys.executable).with_name(program), *arguments]
    assert (
        shown.removesuffix(" …")
        in subprocess.run(command_line, cwd=ROOT, capture_output=True, text=True, check=False).stdout
    )


def test_the_plugin_of_the_readme_is_the_tested_example():
    assert (ROOT / "examples/plugins/batch_on_spot/batch_on_spot.py").read_text("utf-8") in README
