"""The manual has every command and flag, and the commands of the guides in docs/ask work as written."""

import re
import shlex
from argparse import SUPPRESS

import pytest
from hack.pages.parts.commands import PARSERS
from hack.pages.parts.markdown import DOCS

from berth.cli.flags.flag_table import FLAGS
from berth.cli.main import COMMANDS, main

REFERENCE = (DOCS / "reference" / "commands.md").read_text("utf-8")
GUIDE_PAGES = sorted(page for folder in ("tools", "troubleshooting") for page in (DOCS / folder).glob("*.md"))
GUIDES = "\n".join(page.read_text("utf-8") for page in GUIDE_PAGES)


def test_every_command_has_a_section():
    assert sorted(re.findall(r"^## berth (\S+)$", REFERENCE, re.MULTILINE)) == sorted(COMMANDS)


def test_every_flag_of_the_help_is_named():
    flags = {f"--{name}" for name in FLAGS}
    shown = (action for make in PARSERS.values() for action in make()._actions if action.help != SUPPRESS)
    flags.update(word for action in shown for word in action.option_strings if "=" not in word)
    assert flags - set(re.findall(r"(?<=[`/])-[\w-]+", REFERENCE)) == {"-h"}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("line", re.findall(r"^(?:\$ )?((?:berth|kubectl why) [^>\n]*)", GUIDES, re.MULTILINE))
def test_a_command_of_a_guide_is_well_formed(line):
    _, command, *words = shlex.split(line.replace("kubectl why", "berth explain"), comments=True)
    assert PARSERS[command]().parse_known_intermixed_args(words)[1] == []


@pytest.mark.slow
def test_the_guide_on_pending_pods_shows_the_real_answer(capsys, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    assert main(["explain", "indexer", "example", "--namespace=default"]) == 0
    assert f"$ kubectl why indexer example\n{capsys.readouterr().out}```" in GUIDES
