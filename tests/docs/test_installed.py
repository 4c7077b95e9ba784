"""The guides work as a reader meets them: in a checkout, with a wheel in an environment of its own."""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack

import pytest
from hack.pages.parts.markdown import DOCS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

DEADLINE_S = 120


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    folder = tmp_path_factory.mktemp("checkout")
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(DOCS.parent / name, folder)
    for name in ("src", "examples"):
        shutil.copytree(DOCS.parent / name, folder / name, ignore=shutil.ignore_patterns("__pycache__"))
    return folder


@pytest.fixture(scope="module")
def installed(checkout, tmp_path_factory):
    """The folder with the commands. pip builds the wheel, as uv and pipx do."""
    folder = tmp_path_factory.mktemp("installed")
    subprocess.run([sys.executable, "-m", "venv", folder], check=True)
    subprocess.run([folder / "bin" / "pip", "install", "--quiet", "--no-compile", checkout], check=True)
    return folder / "bin"


@pytest.fixture(autouse=True)
def reader(checkout, installed, envtest_assets, tmp_path, monkeypatch):
    monkeypatch.chdir(checkout)
    monkeypatch.setenv("PATH", os.pathsep.join([str(installed), str(envtest_assets), os.environ["PATH"]]))
    monkeypatch.setenv("KUBECACHEDIR", str(tmp_path / "cache"))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-cluster"))
    monkeypatch.delenv("PYTHONPATH", raising=False)
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)


def between(page, first, last):
    return (DOCS / page).read_text("utf-8").partition(first)[2].partition(last)[0]


def test_the_plugin_tutorial(tmp_path):
    text = between("plugins/tutorial.md", "## Write and test it", "## Install it in a cluster")
    commands, shown = (re.findall(rf"^```{kind}\n(.*?)^```", text, re.MULTILINE | re.DOTALL) for kind in ("sh", "text"))
    commands[0] = commands[0].rstrip() + " >hint\nsed -e '1,/^Test it/d' -e '/^Run it/,$d' hint | sh -e\n"
    log = tmp_path / "output"
    script = ["bash", "-ec", f"exec >{shlex.quote(str(log))}\n{''.join(commands)}wait"]
    with subprocess.Popen(script, start_new_session=True) as shell:
        try:
            assert shell.wait() == 0, log.read_text("utf-8")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    for each in ["3 passed", *shown]:
        assert each.removesuffix("…\n") in log.read_text("utf-8")


def steps(text):
    """Each command of a guide, with the output that the page shows for it."""
    for kind, block in re.findall(r"```(sh|console)\n(.*?)```", text, re.DOTALL):
        for step in block.splitlines() if kind == "sh" else re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
            command, _, shown = step.partition("\n")
            yield shlex.split(command.replace("kubectl why", "kubectl why --time=10m")), shown


def matches(shown, output):
    """An ellipsis stands for any text. Which of the equal workers waits is left open."""
    pattern = re.sub(r"train\\-\d", r"train-\\d", re.escape(shown).replace("…", ".*"))
    return re.search(pattern, output) is not None


def start(words, stack):
    process = stack.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE, text=True))
    stack.callback(process.kill)
    return process


def test_the_example_of_two_teams(checkout, monkeypatch):
    compared = 0
    with ExitStack() as stack:
        for words, shown in steps((checkout / "examples" / "quotas" / "README.md").read_text("utf-8")):
            if words[0] == "export":
                monkeypatch.setenv(*words[1].replace("$PWD", str(checkout)).split("="))
            elif words[1] == "sandbox":
                assert start(words, stack).stdout.readline().startswith("API server at")
            elif words[-1] == "&":
                start(words[:-1], stack)
            else:
                end_s = time.monotonic() + DEADLINE_S
                while not matches(shown, output := subprocess.check_output(words, text=True)):
                    assert time.monotonic() < end_s, output
                    time.sleep(0.5)
                compared += bool(shown)
    assert compared == 4


def test_the_examples_of_the_readme():
    examples = list(steps(between("../README.md", "## Try it", "## Write a plugin")))
    assert len(examples) == 2
    for words, shown in examples:
        assert matches(shown, subprocess.check_output(words, text=True))
