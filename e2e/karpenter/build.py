"""The build of Karpenter with its kwok provider, for ``hack.suites.karpenter``. CI does not build it."""

from pathlib import Path

from e2e.gobuild import ModuleProgram

MODULE = "sigs.k8s.io/karpenter"
KARPENTER = ModuleProgram(
    name="Karpenter",
    home=Path(__file__).resolve().parent,
    module=MODULE,
    program="kwok",
    parent="",
    version_variable=f"{MODULE}/pkg/operator.Version",
)
