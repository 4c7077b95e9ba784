"""The files that cannot import the pinned versions name the same ones."""

import pytest
from e2e import gobuild
from e2e.controlplane import build as controlplane
from e2e.image import ROOT
from e2e.nodes import build as nodes
from e2e.pin import KIND_VERSION


@pytest.mark.parametrize("minor", controlplane.minors())
def test_the_nodes_of_each_version_have_the_pinned_kind(minor):
    assert gobuild.pinned(nodes.programs(minor).pins, nodes.KIND) == KIND_VERSION


def test_the_workflow_installs_the_pinned_kind():
    assert f"go install {nodes.KIND}@v{KIND_VERSION} " in (ROOT / ".github/workflows/checks.yaml").read_text("utf-8")


def test_make_builds_the_control_plane_that_pytest_looks_for():
    assert f"K8S ?= {controlplane.DEFAULT_MINOR}" in (ROOT / "Makefile").read_text("utf-8").splitlines()
