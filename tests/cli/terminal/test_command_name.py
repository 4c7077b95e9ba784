"""Printed commands start in the way in which Berth itself was called."""

import sys
from pathlib import Path

import pytest

from berth.cli.terminal.command_name import typed


@pytest.mark.parametrize(
    ("called", "on_path", "expected"),
    [
        ("bin/berth", False, "bin/berth demo 'a b'"),
        ("{here}/bin/berth", False, "bin/berth demo 'a b'"),
        ("{here}/bin/berth", True, "berth demo 'a b'"),
        ("{here}/berth/__main__.py", True, "bin/python -m berth demo 'a b'"),
    ],
)
def test_printed_commands_work_in_the_users_shell(
    called: str, on_path: bool, expected: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "bin" / "berth"
    program.parent.mkdir()
    program.write_text("", encoding="utf-8")
    program.chmod(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(program.parent) if on_path else "")
    monkeypatch.setattr(sys, "argv", [called.format(here=tmp_path)])
    monkeypatch.setattr(sys, "executable", str(tmp_path / "bin" / "python"))
    assert typed("demo", "a b") == expected
