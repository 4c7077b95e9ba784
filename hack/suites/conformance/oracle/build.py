"""Builds the oracle, which evaluates questions with kube-scheduler's own code, with the pins of the control plane."""

from pathlib import Path

from e2e import gobuild
from e2e.controlplane import build as control_plane

HERE = Path(__file__).resolve().parent
PROGRAM = "oracle"


def ensure(minor: str) -> Path:
    """The program, built first if it is missing or out of date.

    Raises:
        AssetsError: bad input, no Go, or a build that failed.
    """
    reached = [each for each in gobuild.minors(control_plane.HERE) if each <= minor]
    tags = ",".join(f"since{each.replace('.', '')}" for each in reached)
    product = gobuild.Programs(
        name="the oracle",
        home=HERE,
        pins_home=control_plane.HERE,
        minor=minor,
        command=("go", "build", f"-tags={tags}"),
        packages=(f"./cmd/{PROGRAM}",),
        binaries=(PROGRAM,),
    )
    return gobuild.ensure(product) / PROGRAM
