"""The long steps of `make release-check`."""

import re

import pytest
import yaml
from e2e.image import ROOT
from hack.release import steps


def test_a_second_run_resumes_with_the_failed_step_and_always_builds(tmp_path, monkeypatch, capfd):
    mended = tmp_path / "mended"
    commands = ["echo first", f"test -e {mended}", "echo last"]
    monkeypatch.setattr(steps, "BUILD", commands[-1])

    def outputs():
        return [line for line in capfd.readouterr().out.splitlines() if " " not in line]

    with pytest.raises(SystemExit, match="FAILED   test -e"):
        steps.run_steps(commands, tmp_path / "commit")
    assert outputs() == ["first"]
    mended.touch()
    for record, expected in ("commit", ["last"]), ("commit", ["last"]), ("another", ["first", "last"]):
        steps.run_steps(commands, tmp_path / record)
        assert outputs() == expected


def test_each_target_exists():
    targets = re.findall(r"^([a-z0-9-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE)
    used = {step.split()[1] for part in steps.PARTS.values() for step in part if step.startswith("make ")}
    assert used <= set(targets)


def test_the_workflow_installs_the_prerequisites_and_runs_every_part():
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yaml").read_text("utf-8"))["jobs"]
    scripts = ["\n".join(step.get("run", "") for step in jobs[name]["steps"]) for name in ("release-check", "release")]
    parts = [re.search(r"prerequisites --install.*\nmake release-check PART=(\S+)", each)[1] for each in scripts]
    assert parts[0] == "${{"
    assert [*jobs["release-check"]["strategy"]["matrix"]["part"], parts[1]] == list(steps.PARTS)
