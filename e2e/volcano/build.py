"""Defines the builds of Volcano's programs and end-to-end suites. CI builds none of them."""

import dataclasses
from pathlib import Path

from e2e.gobuild import BUILD_FLAGS, ModuleProgram

MODULE = "volcano.sh/volcano"
MANAGER = ModuleProgram(
    name="Volcano",
    home=Path(__file__).resolve().parent,
    module=MODULE,
    program="controller-manager",
    version_variable=f"{MODULE}/pkg/version.Version",
)
SCHEDULER = dataclasses.replace(MANAGER, name="Volcano's scheduler", program="scheduler", family="volcano-scheduler")
WEBHOOK = dataclasses.replace(MANAGER, name="Volcano's webhooks", program="webhook-manager", family="volcano-webhook")


class SuiteProgram(ModuleProgram):
    """The test binary of the package ``parent``."""

    def build_command(self, target: Path) -> list[str]:
        package = f"{self.module}/{self.parent}"
        return ["go", "test", "-c", "-vet=off", *BUILD_FLAGS, "-ldflags=-s -w", "-o", f"{target}/", package]


# The slowest suites come first, so that concurrent suites finish at about the same time.
SUITES = {
    name: SuiteProgram(
        name=f"Volcano's suite {name}",
        home=MANAGER.home,
        module=MODULE,
        program=f"{name}.test",
        version_variable="",
        family=f"volcano-{name}",
        parent=f"test/e2e/{name}",
    )
    for name in ("schedulingaction", "jobseq", "hypernode", "jobp", "schedulingbase")
}
