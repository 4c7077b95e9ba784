"""Builds a program that gives the scores of scheduler-plugins' NodeResourceTopologyMatch to `hack.suites.numa`.

It stands on an older Kubernetes than the control plane, so it shares no compiled package with it. CI does not build it.
To move the pins, edit the versions in go-MINOR.mod, and run ``go mod tidy -modfile=go-MINOR.mod`` here.
"""

from pathlib import Path

from e2e import gobuild

HERE = Path(__file__).resolve().parent
PROGRAM = "numa-scores"


def ensure() -> Path:
    """The program, built first if it is missing or out of date.

    Raises:
        AssetsError: no Go, or a build that failed.
    """
    product = gobuild.Programs(
        name="scheduler-plugins' NUMA scores",
        home=HERE,
        minor=gobuild.minors(HERE)[-1],
        command=("go", "build"),
        packages=("./cmd/...",),
        binaries=(PROGRAM,),
    )
    return gobuild.ensure(product) / PROGRAM
