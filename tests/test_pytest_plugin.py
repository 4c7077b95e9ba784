"""pytest finds the plugin by its entry point."""

import subprocess
import sys
from pathlib import Path

import pytest

TESTS = """
import sys
import pytest

def node(name):
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}}

pytestmark = pytest.mark.world(node("a"), now="no time")

def test_the_scheduler_is_not_imported_yet():
    assert {name for name in sys.modules if name.startswith("berth")} == {"berth", "berth.pytest_plugin"}

@pytest.mark.world(node("b"), now="2030-01-01")
def test_marks_are_merged(world):
    assert set(world.place(node("web") | {"kind": "Pod"}).refused) == {"a", "b"}
"""


@pytest.mark.slow
def test_the_fixture_imports_the_scheduler_only_when_it_is_used(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(TESTS, "utf-8")
    command = [
        sys.executable,
        "-m",
        "pytest",
        "--strict-markers",
        "--assert=plain",  # or pytest would compile all of Berth again
        "--disable-plugin-autoload",
        "-p",
        "berth",
        "-Werror",
    ]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "2 passed" in done.stdout, done.stdout + done.stderr
