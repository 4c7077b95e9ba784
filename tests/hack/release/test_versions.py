"""Checks that each version stands in one place, or is the same in all, and that foreign parts are pinned."""

import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
import yaml

from berth import __version__

ROOT = Path(__file__).parents[3]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
PYTHON = (ROOT / ".python-version").read_text("utf-8").strip()


def test_the_chart_has_the_version_of_berth() -> None:
    chart = yaml.safe_load((ROOT / "charts" / "berth" / "Chart.yaml").read_text("utf-8"))
    assert (chart["version"], chart["appVersion"]) == (__version__, __version__)


def test_the_examples_build_on_the_image_of_this_version():
    text = "".join(path.read_text("utf-8") for path in (ROOT / "examples").rglob("Dockerfile"))
    assert set(re.findall(r"\bberth:(\S+)", text)) == {__version__}


def test_the_package_the_makefile_and_the_images_name_the_same_python():
    assert re.fullmatch(rf">={PYTHON},<3\.\d+", PROJECT["requires-python"])
    assert re.findall(r"Python :: (3\.\d+)", " ".join(PROJECT["classifiers"])) == [PYTHON]
    assert f"\nPYTHON_VERSION := {PYTHON}\n" in (ROOT / "Makefile").read_text("utf-8")
    for path in (ROOT / "Dockerfile", ROOT / "e2e/image.py", *(ROOT / "examples").rglob("Dockerfile")):
        assert set(re.findall(r"python:?(3\.\d+)", path.read_text("utf-8"))) == {PYTHON}, path


@pytest.mark.parametrize(
    "page", ["README.md", "docs/start/quick.md", "docs/reference/versions.md", "docs/plugins/tutorial.md"]
)
def test_the_pages_name_the_python_of_the_package(page):
    assert set(re.findall(r"[Pp]ython[ :]?(3\.\d+)", (ROOT / page).read_text("utf-8"))) == {PYTHON}


CHOICES = {
    "python3 if it is supported": ({"python3": PYTHON, f"python{PYTHON}": PYTHON}, "python3"),
    "another if python3 is too new": ({"python3": "3.99", f"python{PYTHON}": PYTHON}, f"python{PYTHON}"),
    "another if python3 is too old": ({"python3": "3.9", f"python{PYTHON}": PYTHON}, f"python{PYTHON}"),
}


@pytest.mark.parametrize(("installed", "chosen"), CHOICES.values(), ids=CHOICES)
def test_make_chooses_a_python_that_suits(installed, chosen, tmp_path):
    for name, version in installed.items():
        pretend = f"import sys; sys.version_info = ({version.replace('.', ', ')})"
        (tmp_path / name).write_text(f'#!/bin/sh\nexec "{sys.executable}" -S -c "{pretend}; $2"\n')
        (tmp_path / name).chmod(0o755)
    command = [shutil.which("make"), "--dry-run", "image"]
    done = subprocess.run(command, cwd=ROOT, env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=True)
    assert done.stdout.split()[0] == chosen


def test_the_public_base_images_are_pinned_by_digest() -> None:
    bases = re.findall(r"^ARG (?:PACKAGES|BASE)=(.+)$", (ROOT / "Dockerfile").read_text("utf-8"), re.MULTILINE)
    assert len(bases) == 2
    assert [each for each in bases if not re.search(r"@sha256:[0-9a-f]{64}$", each)] == []


def test_workflows_pin_actions_by_commit_and_give_no_rights_by_default() -> None:
    workflows = sorted((ROOT / ".github" / "workflows").glob("*.yaml"))
    assert workflows
    for path in workflows:
        text = path.read_text("utf-8")
        assert [each for each in re.findall(r"uses: ([^.]\S+)", text) if not re.search(r"@[0-9a-f]{40}$", each)] == []
        assert yaml.safe_load(text)["permissions"] == {}, path


def test_a_tag_publishes_only_after_all_checks() -> None:
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yaml").read_text("utf-8"))["jobs"]
    assert jobs["checks"]["uses"] == "./.github/workflows/checks.yaml"
    assert {name: job.get("needs") for name, job in jobs.items()} == {
        "checks": None,
        "release-check": None,
        "release": ["checks", "release-check"],
        "package-index": "release",
    }
    commands = [step["run"].split()[:3] for step in jobs["release"]["steps"] if step.get("run", "").startswith("make")]
    assert [commands[0][1], commands[1][2]] == ["release-check", "publish"]
