"""The code and the commands of ``docs/plugins`` and ``examples/plugins`` work as written."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from docs.parts.markdown import CHART, DOCS
from e2e import helm

from berth.core.extending.plugin_class import METHODS

PAGES = {page.name: page.read_text("utf-8") for page in sorted((DOCS / "plugins").glob("*.md"))}
FILE = re.compile(r'^```\w+ title="(.+?)"\n(.*?)^```', re.MULTILINE | re.DOTALL)
IN_ITS_FOLDER = "import os\ndef pytest_runtest_setup(item): os.chdir(item.path.parent)\n"
EXAMPLES = DOCS.parent / "examples" / "plugins"


@pytest.mark.slow
def test_the_tests_of_the_examples_pass(tmp_path: Path) -> None:
    copy = shutil.copytree(EXAMPLES, tmp_path / "plugins")
    (copy / "conftest.py").write_text(IN_ITS_FOLDER, "utf-8")
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "berth.pytest_plugin", "-Werror"]
    done = subprocess.run([*command, "--tb=short"], cwd=copy, capture_output=True, text=True, check=False)
    count = sum(file.read_text("utf-8").count("\ndef test_") for file in EXAMPLES.glob("*/test_*.py"))
    assert f"= {count} passed in " in done.stdout, done.stdout + done.stderr


def test_a_file_on_a_page_equals_the_example() -> None:
    shown = dict(FILE.findall("".join(PAGES.values())))
    assert shown
    assert shown == {name: (DOCS.parent / name).read_text("utf-8") for name in shown}


def test_the_readme_lists_each_example() -> None:
    listed = re.findall(r"^\| \[(\w+)\]", (EXAMPLES / "README.md").read_text("utf-8"), re.MULTILINE)
    assert set(listed) == {file.parent.name for file in EXAMPLES.glob("*/*.py")}


def test_the_command_in_the_readme_shows_the_plugin_at_work() -> None:
    (command,) = re.findall(r"^berth .*", (EXAMPLES / "README.md").read_text("utf-8"), re.MULTILINE)
    printed = subprocess.check_output([sys.executable, "-m", *command.split()], cwd=DOCS.parent, text=True)
    assert "The plugin TwoPerNode rejects all 6 nodes" in printed


def test_the_chart_accepts_the_values_of_the_examples() -> None:
    files = EXAMPLES.glob("*/values.yaml")
    rendered = [helm.render(CHART, "berth", "kube-system", f"--values={each}") for each in files]
    assert any("licences" in text for text in rendered)


def test_the_overview_has_each_method_with_its_parameters() -> None:
    calls = [f"`{name}({', '.join(parameters)})`" for name, (_, *parameters) in METHODS.items()]
    assert [call for call in calls if call not in PAGES["points.md"]] == []


def test_the_tutorial_works_in_the_sandbox(tmp_path: Path, envtest_assets: Path) -> None:
    text = PAGES["tutorial.md"].partition("## Write and test it")[2].partition("## Install it in a cluster")[0]
    commands, shown = (re.findall(rf"^```{kind}\n(.*?)^```", text, re.MULTILINE | re.DOTALL) for kind in ("sh", "text"))
    commands[0] = commands[0].rstrip() + " >hint\nsed -e '1,/^Test it/d' -e '/^Run it/,$d' hint | sh -e\n"
    path = os.pathsep.join(map(str, (Path(sys.executable).parent, envtest_assets, os.environ["PATH"])))
    environment = os.environ | {"PATH": path, "HOME": str(tmp_path)}
    log = tmp_path / "output"
    script = ["bash", "-ec", f"exec >{log.name}\n{''.join(commands)}wait"]
    with subprocess.Popen(script, cwd=tmp_path, env=environment, start_new_session=True) as shell:
        try:
            assert shell.wait() == 0, log.read_text("utf-8")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    for each in ["3 passed", *shown]:
        assert each.removesuffix("…\n") in log.read_text("utf-8")
