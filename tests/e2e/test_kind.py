"""`make kind`, with programs that only note their arguments."""

import pytest
from e2e import kind


@pytest.fixture
def tool(tmp_path, monkeypatch):
    def write(name, script=""):
        (tmp_path / name).write_text(f'#!/bin/sh\necho "{name} $*" >>"{tmp_path}/calls"\n{script}\n')
        (tmp_path / name).chmod(0o755)

    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("IMAGE_ARCHIVE", "image.tar")
    for name in kind.TOOLS:
        write(name)
    return write


@pytest.mark.usefixtures("tool")
def test_all_missing_tools_are_named_before_anything_runs(tmp_path):
    (tmp_path / "kind").unlink()
    (tmp_path / "helm").unlink()
    with pytest.raises(SystemExit, match="on PATH: kind, helm"):
        kind.main()
    assert not (tmp_path / "calls").exists()


@pytest.mark.parametrize(("name", "text"), [("docker", "a running Docker engine"), ("helm", "This failed: helm ")])
def test_a_failure_is_named(tool, name, text):
    tool(name, "exit 1")
    with pytest.raises(SystemExit, match=text):
        kind.main()


@pytest.mark.parametrize("is_repeated", [False, True])
def test_only_its_own_cluster_is_created_or_changed(tool, tmp_path, is_repeated):
    tool("kind", "echo berth-e2e" + "; echo berth" * is_repeated)
    tool("kubectl", "echo deployment.apps/berth" * is_repeated)
    kind.main()
    calls = (tmp_path / "calls").read_text()
    assert ("create cluster" not in calls, "rollout restart" in calls) == (is_repeated, is_repeated)
    assert all("context kind-berth " in call for call in calls.splitlines() if call.startswith(("kubectl", "helm")))
