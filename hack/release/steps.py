"""Runs the long steps of ``make release-check``, and remembers those that a commit has passed."""

import shlex
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from e2e.image import ROOT
from hack.release.prerequisites import cluster

BUILD: Final = "make release"
"""This step always runs, because its files depend on variables such as REGISTRY."""

PARTS: Final = {
    "tests": (
        "make envtest",
        "make fresh-clone",
        "make lowest",
        "make timed",
        "make fuzz",
        "make soak",
        "make seeds",
        "make test-slow MARKS=repeated",
    ),
    "kubernetes": (
        "make envtest",
        "make compat",
        "make shadow ARGS=--restart",
        "make shadow ARGS='--nodes 50 --seconds 20 --rate 15 --fault all'",
        "make shadow ARGS='--nodes 300 --seconds 20 --rate 15 --fault all'",
        "make e2e-upstream ARGS='--quick --scheduler berth'",
        f"make e2e ARGS=--manual CLUSTER={cluster()}",
    ),
    "integrations": ("make envtest", "make operators", "make e2e-volcano"),
    "decisions": (
        "make stories SEED=230 ARGS='--seeds 100'",
        ".venv/bin/python -m hack.suites.digests --may-differ",
        "make bench ARGS=instructions",
        "make bench ARGS='scorecard --seeds 1-20'",
    ),
    "artifacts": (BUILD,),
}
"""The workflow gives each part a machine of its own, so no part may rely on another."""


def run_steps(steps: Iterable[str], record: Path) -> None:
    """Run each step that the file *record* does not list, and add it if it passes. Exit at the first failure."""
    record.parent.mkdir(parents=True, exist_ok=True)
    record.touch()
    for step in dict.fromkeys(steps):
        if step in record.read_text("utf-8").splitlines():
            print(f"passed   {step} (in an earlier run)", flush=True)
            continue
        print(f"running  {step}", flush=True)
        started_s = time.monotonic()
        if subprocess.run(shlex.split(step), cwd=ROOT, check=False).returncode:
            sys.exit(f"FAILED   {step}\nOn the same commit, `make release-check` resumes with this step.")
        print(f"ok       {step} ({(time.monotonic() - started_s) / 60:.0f} min)", flush=True)
        if step != BUILD:
            with record.open("a", encoding="utf-8") as file:
                print(step, file=file)
