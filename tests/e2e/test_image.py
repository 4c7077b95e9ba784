"""The commands that build the image."""

import pytest
from e2e import image


@pytest.mark.parametrize("engine", image.ENGINES)
def test_the_path_of_the_archive_stays_one_argument(engine, tmp_path, monkeypatch):
    program = tmp_path / engine
    program.write_text('#!/bin/sh\nprintf "%s\\n" "$@" >"$0.arguments"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    archive = tmp_path / "team's work" / "berth.tar"
    image.build("berth:1", "", "", archive)
    assert any(str(archive) in line for line in program.with_suffix(".arguments").read_text().splitlines())
