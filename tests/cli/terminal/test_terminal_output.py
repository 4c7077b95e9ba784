import sys

import pytest
from rich.console import Console

from berth.cli.terminal.terminal_output import drawn, print_answer

COMMAND = "  $ kubectl " + "word " * 40
ANSWER = f"web waits: {'a [red]cause[/red] ' * 9}\n\nWhat to do\n{COMMAND}\n\n  Note    {'some words ' * 20}"


@pytest.mark.parametrize("width", [20, 80, 120])
def test_only_commands_exceed_the_width_and_no_word_is_lost(width):
    lines = [line.plain for line in drawn(ANSWER, Console(width=width))]
    assert [line for line in lines if len(line) > width] == [COMMAND]
    assert " ".join(lines).split() == ANSWER.split()


def test_a_long_line_goes_on_below_its_column():
    assert list(drawn(ANSWER, Console(width=80)))[-1].plain.startswith(" " * 10 + "words")


@pytest.mark.parametrize(("is_terminal", "no_color"), [(True, ""), (True, "1"), (False, "")])
def test_only_a_terminal_without_no_color_gets_colours(capsys, monkeypatch, is_terminal, no_color):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    monkeypatch.setenv("NO_COLOR", no_color)
    monkeypatch.setenv("TERM", "xterm")
    print_answer(ANSWER)
    assert ("\x1b" in capsys.readouterr().out) == (is_terminal and not no_color)
