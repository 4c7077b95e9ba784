"""The build of Kueue's manager, for ``hack.suites.kueue``.

It stands on the modules that its release was tested with, so it shares few compiled packages with the control plane.
CI does not build it.
"""

from pathlib import Path

from e2e.gobuild import ModuleProgram

MODULE = "sigs.k8s.io/kueue"
MANAGER = ModuleProgram(
    name="Kueue",
    home=Path(__file__).resolve().parent,
    module=MODULE,
    program="kueue",
    version_variable=f"{MODULE}/pkg/version.GitVersion",
)
