"""Builds the scheduler of kubernetes-sigs/scheduler-plugins, with which `hack.bench.groups` compares Berth.

A second program gives the scores of its NodeResourceTopologyMatch to `hack.suites.numa`.

It stands on an older Kubernetes than the control plane, so it shares no compiled package with it. CI does not build it.
To move the pins, edit the versions in go-MINOR.mod, and run ``go mod tidy -modfile=go-MINOR.mod`` here.
"""

from pathlib import Path

from e2e import gobuild

HERE = Path(__file__).resolve().parent
PROGRAM = "coscheduling"


def ensure(program: str = PROGRAM) -> Path:
    """A program of the folder cmd, built first if it is missing or out of date.

    Raises:
        AssetsError: no Go, or a build that failed.
    """
    product = gobuild.Programs(
        name="scheduler-plugins' scheduler",
        home=HERE,
        minor=gobuild.minors(HERE)[-1],
        command=("go", "build"),
        packages=("./cmd/...",),
        binaries=(PROGRAM, "numa-scores"),
    )
    return gobuild.ensure(product) / program
