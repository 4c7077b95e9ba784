"""The build of Volcano's controller manager, for ``suites.volcano``. CI does not build it."""

from __future__ import annotations

from pathlib import Path

from e2e.gobuild import ModuleProgram

MODULE = "volcano.sh/volcano"
MANAGER = ModuleProgram(
    name="Volcano",
    home=Path(__file__).resolve().parent,
    module=MODULE,
    program="controller-manager",
    version_variable=f"{MODULE}/pkg/version.Version",
)
