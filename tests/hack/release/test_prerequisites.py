"""The first seconds of `make release-check`, on a PATH whose programs only note their arguments."""

import os
import subprocess
import sys

import pytest
from e2e.image import ROOT
from hack.release import prerequisites

OF_THE_RUNNER = {
    **dict.fromkeys(("buildah", "docker", "google-chrome", "kubectl"), ""),
    "git": "echo f713d47",
    "go": 'echo "go $*"',
    "java": """echo 'openjdk version "17.0.13"' >&2""",
    "kind": "echo kind v0.99.0 go1.27.5 linux/amd64",
    "sudo": 'echo "sudo $*"',
}
LACKING = dict.fromkeys(("callgrind_control", "prometheus", "promtool", "valgrind", "zsh"), "")


@pytest.fixture
def machine(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("CHROMIUM", raising=False)
    monkeypatch.setattr(os, "geteuid", lambda: 1001)
    monkeypatch.setattr(prerequisites, "_BINFMT", tmp_path)

    def with_programs(programs):
        for name, script in programs.items():
            (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
            (tmp_path / name).chmod(0o755)

    return with_programs


def test_the_workflow_installs_what_the_check_misses(machine, capfd):
    machine(OF_THE_RUNNER | {"kind": "echo kind v0.25.0 go1.23.3 linux/amd64"})
    of_apt, of_kind = prerequisites.faults("", [])
    prerequisites.install("")
    _update, with_apt, with_go = capfd.readouterr().out.splitlines()
    assert of_apt.endswith("--no-install-recommends prometheus valgrind zsh")
    assert with_apt == "sudo apt-get install --yes --no-install-recommends prometheus valgrind zsh"
    assert of_kind.endswith(f"Run: {with_go}")


@pytest.mark.parametrize(
    ("changed", "base", "platforms", "fault"),
    [
        ({"java": """echo 'openjdk version "1.8.0_432"' >&2"""}, "", [], "Java 17"),
        ({"git": "exit 1"}, "", [], "git fetch --unshallow"),
        ({"docker": "exit 1"}, "", [], "`docker info` fails"),
        ({}, "debian", [], "mmdebstrap"),
        ({}, "", ["linux/amd64", "linux/arm64"], "needs an emulator"),
    ],
    ids=["an old Java", "a shallow clone", "no engine", "a base from Debian", "another processor"],
)
def test_a_fault_is_named(changed, base, platforms, fault, machine):
    machine(OF_THE_RUNNER | LACKING)
    assert list(prerequisites.faults("", [])) == []
    machine(changed)
    (found,) = prerequisites.faults(base, platforms)
    assert fault in found


def test_root_needs_the_tools_for_its_own_nodes(machine, monkeypatch):
    machine(OF_THE_RUNNER | LACKING)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert prerequisites.packages("") == ["iproute2", "mmdebstrap", "procps"]


def test_the_module_needs_no_package():
    command = [sys.executable, "-S", "-m", "hack.release.prerequisites", "--help"]
    assert "--install" in subprocess.check_output(command, cwd=ROOT, env={}, text=True)
