import json
import math
import re
from functools import partial

import pytest
from rich.console import Console
from testkit.live.manifests import a_pod

from berth.cli.main import main

ROOM = {"cpu": "4", "memory": "8Gi", "pods": "110"}
NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}, "status": {"allocatable": ROOM}}
LAST_STEPS = {
    "size pod.json --node cpu=4,memory=8Gi": "Trying ",
    "simulate node.json pod.json --runs 3": "default, run 3 of 3: 0s simulated, 0 waiting",
    "simulate node.json --until-full pod.json": "Filling the cluster: 4 placed",
    "simulate node.json --room-for cpu=1": "Searching for moves, for up to 60 s",
    "explain large node.json large.json": "Trying what would help",
}


@pytest.fixture
def shown(tmp_path, monkeypatch, capsys):
    """Runs a command, and returns the text on its standard error."""
    for name, obj in {"node": NODE, "pod": a_pod("p", cpu="1"), "large": a_pod("large", cpu="5")}.items():
        (tmp_path / f"{name}.json").write_text(json.dumps(obj))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("berth.cli.terminal.status_line.Console", partial(Console, force_terminal=True, _environ={}))

    def run(command, *, is_terminal=True, quiet_s=0):
        monkeypatch.setattr("sys.stderr.isatty", lambda: is_terminal)
        monkeypatch.setattr("berth.cli.terminal.status_line._QUIET_S", quiet_s)
        assert main([*command.split(), "-n", "default"]) == 0
        return capsys.readouterr().err

    return run


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(("command", "step"), LAST_STEPS.items())
def test_long_work_shows_its_step_only_on_a_terminal_and_without_json(shown, command, step):
    assert step in shown(command)
    assert shown(command, is_terminal=False) == ""
    assert "\x1b" not in shown(f"{command} -o json")


def test_short_work_shows_no_text(shown):
    assert not re.sub(r"\x1b\[[\d?]*\w", "", shown("simulate node.json pod.json", quiet_s=math.inf)).strip()
