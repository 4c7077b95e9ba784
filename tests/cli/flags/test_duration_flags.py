"""The duration flags of all commands share one grammar, and those of `berth run` keep Go's."""

from argparse import Action, ArgumentError, ArgumentParser, _SubParsersAction
from collections.abc import Iterator
from importlib import import_module

import pytest

from berth.api.durations import Duration
from berth.cli.flags.flag_kinds import DURATION, HELD_ROOM
from berth.cli.flags.flag_table import FLAGS
from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags
from berth.cli.main import COMMANDS, main

SECONDS = {
    "1d": 86_400,
    "1.5d": 129_600,
    "2d1h30m": 178_200,
    "3650d": 315_360_000,
    "100000h": 360_000_000,
    "90": 90,
    "0.5": 0.5,
    "+1m30s": 90,
    "250ms": 0.25,
}
ERRORS = {
    "soon": "want a duration such as 30s or 5m, got 'soon'",
    "1d1": "want a duration such as 30s or 5m, got '1d1'",
    "1h1d": "want a duration such as 30s or 5m, got '1h1d'",
    "3650d1s": "want a duration from 0s to 3650d, such as 90s, 1h30m or 2d, got '3650d1s'",
}


def actions_of(parser: ArgumentParser) -> Iterator[Action]:
    for action in parser._actions:
        yield action
        if isinstance(action, _SubParsersAction):
            for each in action.choices.values():
                yield from actions_of(each)


def duration_flags() -> Iterator[tuple[str, ArgumentParser, Action]]:
    """Find the flags by the placeholder in their help. `--at` takes a time of day."""
    for command in sorted(COMMANDS.keys() - {"run", "doctor"}):
        module = command.replace("-", "_")
        parser = getattr(import_module(f"berth.cli.flags.parsers.{module}"), f"{module}_parser")()
        for action in actions_of(parser):
            if action.metavar in ("TIME", "DURATION", "NAME=DURATION") and action.dest != "at":
                yield f"{command} {action.option_strings[0]}", parser, action


DURATION_FLAGS = {name: (parser, action) for name, parser, action in duration_flags()}


def test_the_search_finds_flags_of_each_form() -> None:
    expected = {"simulate --ready-after", "shadow --for", "move --timeout", "size --held-room", "ui --eviction-delay"}
    assert expected <= DURATION_FLAGS.keys()


@pytest.mark.parametrize("flag", DURATION_FLAGS)
def test_each_flag_has_the_same_grammar(flag: str) -> None:
    parser, action = DURATION_FLAGS[flag]
    name = "giveUpAfter=" if action.metavar == "NAME=DURATION" else ""
    for text, expected_s in SECONDS.items():
        value = parser._get_value(action, name + text)
        assert (Duration.parse(value.removeprefix(name)).seconds if isinstance(value, str) else value) == expected_s
    for text, message in ERRORS.items():
        with pytest.raises(ArgumentError) as refusal:
            parser._get_value(action, name + text)
        assert refusal.value.message == message


def test_a_simulation_takes_days_for_the_flags_that_it_shares_with_run(capsys: pytest.CaptureFixture[str]) -> None:
    flags = ["--cluster-grows", "--autoscaler-patience=1d", "--eviction-delay=90", "--plugin-timeout=1d"]
    assert (
        main(["simulate", "example", "--ready-after=1d", "--held-room=forPodsAfter=1d, giveUpAfter=2d,", *flags]) == 0
    )
    assert main(["simulate", "example", "--held-room=giveUpAfter=0d"]) == 1
    assert 'heldRoom.giveUpAfter: Invalid value: "0s"' in capsys.readouterr().err


@pytest.mark.parametrize("flag", [name for name, each in FLAGS.items() if each.kind in (DURATION, HELD_ROOM)])
def test_run_keeps_the_grammar_of_go(flag: str) -> None:
    name = "giveUpAfter=" if FLAGS[flag].kind is HELD_ROOM else ""
    for text, problem in (("1d", 'unknown unit "d"'), ("90", "missing unit")):
        with pytest.raises(EarlyExit) as refusal:
            parse_flags([f"--{flag}={name}{text}"])
        assert problem in str(refusal.value.__cause__)
