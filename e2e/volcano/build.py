"""The builds of Volcano's controller manager and scheduler, for ``hack.suites.volcano`` and ``hack.bench.batch``.

CI builds neither.
"""

from __future__ import annotations

import dataclasses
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
SCHEDULER = dataclasses.replace(MANAGER, name="Volcano's scheduler", program="scheduler", family="volcano-scheduler")
