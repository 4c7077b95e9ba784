"""The code and the commands of ``docs/plugins`` and ``examples/plugins`` work as written."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from e2e import helm
from hack.pages.parts.markdown import CHART, DOCS

from berth.core.extending.plugin_class import METHODS

PAGES = {page.name: page.read_text("utf-8") for page in sorted((DOCS / "plugins").glob("*.md"))}
IN_ITS_FOLDER = "import os\ndef pytest_runtest_setup(item): os.chdir(item.path.parent)\n"
EXAMPLES = DOCS.parent / "examples" / "plugins"


@pytest.mark.slow
def test_the_tests_of_the_examples_pass(tmp_path: Path) -> None:
    copy = shutil.copytree(EXAMPLES, tmp_path / "plugins", ignore=shutil.ignore_patterns("slowdown"))  # needs a model
    (copy / "conftest.py").write_text(IN_ITS_FOLDER, "utf-8")
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "berth.pytest_plugin", "-Werror"]
    done = subprocess.run([*command, "--tb=short"], cwd=copy, capture_output=True, text=True, check=False)
    count = sum(file.read_text("utf-8").count("\ndef test_") for file in copy.glob("*/test_*.py"))
    assert f"= {count} passed in " in done.stdout, done.stdout + done.stderr


def test_the_readme_lists_each_example() -> None:
    listed = re.findall(r"^\| \[(\w+)\]", (EXAMPLES / "README.md").read_text("utf-8"), re.MULTILINE)
    assert set(listed) == {file.parent.name for file in EXAMPLES.glob("*/*.py")}


@pytest.mark.slow
def test_the_command_in_the_readme_shows_the_plugin_at_work() -> None:
    (command,) = re.findall(r"^berth .*", (EXAMPLES / "README.md").read_text("utf-8"), re.MULTILINE)
    printed = subprocess.check_output([sys.executable, "-m", *command.split()], cwd=DOCS.parent, text=True)
    assert "The plugin TwoPerNode rejects all 6 nodes" in printed


@pytest.mark.slow
def test_the_chart_accepts_the_values_of_the_examples() -> None:
    files = EXAMPLES.glob("*/values.yaml")
    rendered = [helm.render(CHART, "berth", "kube-system", f"--values={each}") for each in files]
    assert any("licences" in text for text in rendered)


def test_the_overview_has_each_method_with_its_parameters() -> None:
    calls = [f"`{name}({', '.join(parameters)})`" for name, (_, *parameters) in METHODS.items()]
    assert [call for call in calls if call not in PAGES["points.md"]] == []
