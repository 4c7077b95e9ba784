"""`make e2e` tells the scenarios whether it has created their cluster, because some would harm a user's own."""

import argparse
import subprocess

import pytest
from e2e import __main__ as command


@pytest.mark.parametrize(("cluster", "is_created"), [("nodes", True), ("kind", True), ("current", False)])
def test_only_a_created_cluster_has_the_archive_of_the_image(cluster, is_created, monkeypatch, tmp_path):
    environments = []

    def record(arguments, env, **_):
        environments.append(env)
        return subprocess.CompletedProcess(arguments, 0)

    monkeypatch.delenv("IMAGE_ARCHIVE", raising=False)
    monkeypatch.setattr(command.subprocess, "run", record)
    monkeypatch.setattr(command.signal, "signal", lambda *_: None)
    monkeypatch.setattr(command, "require", lambda *_: None)
    monkeypatch.setattr(command, "build_nodes", lambda _: {})
    monkeypatch.setattr(command.image, "works", lambda _: True)
    monkeypatch.setattr(command.image, "build", lambda *_: None)
    monkeypatch.setattr(command.image, "ROOT", tmp_path)
    options = argparse.Namespace(cluster=cluster, k8s="", image="berth:1", shell=False, manual=True, with_model=False)

    assert command.run(options, [], tmp_path) == 0
    assert ["IMAGE_ARCHIVE" in each for each in environments] == [is_created]
