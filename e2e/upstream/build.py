"""Builds the reference's end-to-end suite, ``e2e.test``, from its published Go module, once per version.

It is the suite of the same version as the control plane's, unchanged. Called by the command of this folder.
"""

from pathlib import Path

from e2e import gobuild

HERE = Path(__file__).resolve().parent
PROGRAM = "e2e.test"
PACKAGE = "k8s.io/kubernetes/test/e2e"


def suite(minor: str) -> gobuild.Programs:
    return gobuild.Programs(
        name="the end-to-end suite",
        home=HERE,
        minor=minor,
        command=("go", "test", "-c", "-vet=off"),
        packages=(PACKAGE,),
        binaries=(PROGRAM,),
    )


def ensure(minor: str) -> Path:
    """The program, built first if it is missing or out of date.

    Raises:
        AssetsError: bad input, no Go, or a build that failed.
    """
    return gobuild.ensure(suite(minor)) / PROGRAM
