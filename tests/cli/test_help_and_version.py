"""The help and the version are printed without importing NumPy, which all of the scheduler core imports."""

import subprocess
import sys
from argparse import ArgumentParser
from importlib import import_module

import pytest

from berth.cli.flags.parsers.operator import API_NAMES
from berth.cli.help_and_version import print_help_or_version
from berth.cli.main import COMMANDS, main
from berth.process.operator.kopf_operator import APIS

RUN_EACH = """
import sys
from berth.cli.main import main

for line in sys.argv[1:]:
    try:
        code = main(line.split())
    except SystemExit as ended:
        code = ended.code
    assert code == 0, line
    assert "numpy" not in sys.modules, line
"""


def subcommands():
    for command in sorted(COMMANDS.keys() - {"run", "doctor"}):  # these two take kube-scheduler's flags
        module = command.replace("-", "_")
        parser = getattr(import_module(f"berth.cli.flags.parsers.{module}"), f"{module}_parser")()
        for choices in (each.choices for each in parser._actions if isinstance(each.choices, dict)):
            yield from (f"{command} {name}" for name, each in choices.items() if isinstance(each, ArgumentParser))


@pytest.mark.slow
def test_no_help_and_no_version_imports_numpy():
    commands = [*COMMANDS, "why", *subcommands()]
    assert {"config diff", "plugin new"} <= set(commands)
    lines = ["version", "--version", "run --version=raw", "--help", "why web -n shop -h", "help size"]
    lines += [f"{each} --help" for each in commands]
    done = subprocess.run([sys.executable, "-c", RUN_EACH, *lines], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("line", [["version"], ["--version"], ["run", "-v", "2", "--version"]])
def test_the_version_begins_like_that_of_kube_scheduler(line, capsys):
    assert main(line) == 0
    assert capsys.readouterr().out.startswith("Kubernetes v1.")


def test_help_takes_the_name_of_a_command(capsys):
    with pytest.raises(SystemExit, match="0"):
        main(["help", "size"])
    assert capsys.readouterr().out.startswith("usage: berth size")


@pytest.mark.parametrize(
    ("module", "words"), [("run", ["--version=false"]), ("run", ["--config", "--help"]), ("jobs", ["--", "--help"])]
)
def test_the_command_runs_if_the_word_asks_for_neither(module, words, capsys):
    assert print_help_or_version(module, words) is None
    assert capsys.readouterr() == ("", "")


def test_the_flag_of_the_operator_offers_all_its_apis():
    assert tuple(APIS) == API_NAMES
