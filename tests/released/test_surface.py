"""The record of the public surface, beside the code."""

import subprocess
import sys

import pytest
from hack.release import surface


@pytest.fixture(scope="module")
def current():
    """Compute the surface in a subprocess, because the commands that it runs configure logging.

    The subprocess imports and parses the whole source, so the garbage collector would take a third of its time.
    """
    code = "import gc; gc.disable(); from hack.release.surface import current; print(*current(), sep='\\n')"
    found = subprocess.run([sys.executable, "-c", code], cwd=surface.ROOT, stdout=subprocess.PIPE, check=True)
    return set(found.stdout.decode().splitlines())


def test_nothing_in_the_record_is_gone(current):
    gone = sorted(surface.recorded() - current - surface.BROKEN.keys())
    assert not gone, "Users rely on these. Bring them back, and keep their lines:\n" + "\n".join(gone)


def test_each_broken_promise_is_seen_as_broken_and_stated_in_the_manual(current):
    page = (surface.ROOT / "CHANGELOG.md").read_text("utf-8")
    section = page.partition("broke these promises")[2].partition("\n#")[0]
    assert surface.BROKEN.keys() <= surface.recorded() - current
    assert [name for name in surface.BROKEN.values() if f"`{name}`" not in section] == []


def test_all_that_is_public_is_in_the_record(current):
    new = sorted(current - surface.recorded())
    assert not new, "To add these for good, run: .venv/bin/python -m hack.release.surface\n" + "\n".join(new)


def test_the_command_only_adds_lines(tmp_path, monkeypatch):
    record = tmp_path / "surface.txt"
    record.write_text("route /kept\nflag run --gone\n")
    monkeypatch.setattr(surface, "RECORD", record)
    monkeypatch.setattr(surface, "current", lambda: {"route /kept", "metric new"})
    surface.main()
    assert record.read_text() == "flag run --gone\nmetric new\nroute /kept\n"


def test_only_an_optional_parameter_at_the_end_keeps_the_lines_of_a_function():
    def lines(function):
        return set(surface._signature("f", function))

    old = lines(lambda _a, _b=1: None)
    assert old < lines(lambda _a, _b=1, _c=2, *, _d=3: None)
    for other in (lambda _a, _c, _b=1: None, lambda _a, _c=2, _b=1: None, lambda _a, _b=2: None, lambda _x, _b=1: None):
        assert not old <= lines(other)
