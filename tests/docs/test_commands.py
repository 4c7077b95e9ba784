"""The manual has every command, the help has every flag, and the commands of the guides work as written."""

import re
import shlex
from argparse import _SubParsersAction

import pytest
from hack.pages.parts.commands import PARSERS
from hack.pages.parts.markdown import DOCS

from berth.cli.flags.flag_table import FLAGS
from berth.cli.main import COMMANDS, main

REFERENCE = (DOCS / "reference" / "commands.md").read_text("utf-8")
GUIDE_PAGES = sorted(page for folder in ("tools", "troubleshooting") for page in (DOCS / folder).glob("*.md"))
GUIDES = "\n".join(page.read_text("utf-8") for page in GUIDE_PAGES)


def test_every_command_is_listed():
    assert set(re.findall(r"^(?:## |- `)berth ([\w-]+)", REFERENCE, re.MULTILINE)) == set(COMMANDS)


def test_the_help_describes_every_flag():
    """The manual refers to the help, and lists few flags itself."""
    parsers = [make() for make in PARSERS.values()]
    nested = [action for parser in parsers for action in parser._actions if isinstance(action, _SubParsersAction)]
    parsers += [parser for action in nested for parser in action.choices.values()]
    helps = {(parser.prog, *action.option_strings): action.help for parser in parsers for action in parser._actions}
    helps |= {("berth run", name): flag.help for name, flag in FLAGS.items()}
    assert [(command, names) for (command, *names), text in helps.items() if names and not text] == []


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
