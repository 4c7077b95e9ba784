"""The example of docs/quotas.md works as written: in a sandbox, with a running scheduler and with kubectl."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import pytest
from docs.parts.markdown import DOCS

from berth.cli.main import main

PAGE = (DOCS / "quotas.md").read_text("utf-8")
EXAMPLE = DOCS.parent / "examples" / "quotas"
STORY = PAGE.partition("## Two teams")[2].partition("## Rules")[0]
FLAT, TREE = re.findall(r"```yaml\n(.*?)```", PAGE.partition("## Coming from Volcano")[0], re.DOTALL)
DEADLINE_S = 120


def steps():
    """Each command of the example, with the output that the page shows for it."""
    for kind, block in re.findall(r"```(sh|console)\n(.*?)```", STORY, re.DOTALL):
        for step in block.splitlines() if kind == "sh" else re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
            command, _, shown = step.partition("\n")
            yield shlex.split(command.replace("kubectl why", "berth explain --time=10m")), shown


def matches(shown, output):
    """An ellipsis stands for any text. Which of the equal workers waits is left open."""
    pattern = re.sub(r"train\\-\d", r"train-\\d", re.escape(shown).replace("…", ".*"))
    return re.search(pattern, output) is not None


def start(words, stack):
    command = [sys.executable, "-m", "berth", *(each for each in words[1:] if each != "&")]
    process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
    stack.callback(process.kill)
    return process


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_the_example_runs_as_the_page_shows(tmp_path, monkeypatch, capsys):
    if not shutil.which("kubectl"):
        (pytest.fail if os.environ.get("CI") else pytest.skip)("no kubectl on the PATH")

    def output_of(words):
        if words[0] == "kubectl":
            return subprocess.check_output([*words, f"--cache-dir={tmp_path / 'cache'}"], text=True)
        assert main(words[1:]) == 0
        return capsys.readouterr().out

    shutil.copytree(EXAMPLE, tmp_path / "examples" / "quotas")
    monkeypatch.chdir(tmp_path)
    compared = 0
    with ExitStack() as stack:
        for words, shown in steps():
            if words[0] == "export":
                monkeypatch.setenv(*words[1].replace("$PWD", str(tmp_path)).split("="))
            elif words[1] == "sandbox":
                assert start(words, stack).stdout.readline().startswith("API server at")
            elif words[-1] == "&":
                start(words, stack)
            else:
                end_s = time.monotonic() + DEADLINE_S
                while not matches(shown, output := output_of(words)):
                    assert time.monotonic() < end_s, output
                    time.sleep(0.5)
                compared += bool(shown)
    assert compared == 4


def test_the_page_shows_the_quota_of_the_example():
    assert FLAT in (EXAMPLE / "teams.yaml").read_text("utf-8")


def test_the_tree_has_no_bad_value(tmp_path: Path, capsys):
    (tmp_path / "tree.yaml").write_text(TREE, "utf-8")
    assert main(["queues", str(EXAMPLE / "nodes.yaml"), str(tmp_path / "tree.yaml"), "-n", "default"]) == 0
    text = capsys.readouterr().out
    assert re.search(r"^research .* 8 .* 12 .*\n  vision .* 4 ", text, re.MULTILINE)
    assert "vision lets its pods run for 10 min" in text
    assert "Bad object" not in text
