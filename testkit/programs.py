"""Finds the programs that a machine lacks, and names their Debian packages. Needs no package but Python itself."""

import os
import shutil
import sys
from collections.abc import Iterable
from typing import Final

_BROWSERS: Final = ("chromium", "chromium-browser", "google-chrome")
_PACKAGES: Final = {
    "callgrind_control": "valgrind",
    "dockerd": "docker.io",
    "go": "golang-go",
    "ip": "iproute2",
    "java": "default-jre-headless",
    "pgrep": "procps",
    "promtool": "prometheus",
}
"""The packages whose names differ from those of their programs."""


def browser() -> str | None:
    """Return the program that the variable CHROMIUM names, or else a Chromium on PATH."""
    return os.environ.get("CHROMIUM") or next(filter(None, map(shutil.which, _BROWSERS)), None)


def missing_packages(programs: Iterable[str]) -> list[str]:
    """Return the package of each program that is not on PATH."""
    return sorted({_PACKAGES.get(name, name) for name in programs if not shutil.which(name)})


def require(*programs: str) -> None:
    """End with the command that installs *programs*, if one is missing."""
    if missing := " ".join(missing_packages(programs)):
        sys.exit(f"Some programs are missing. On Debian, run: apt-get install --no-install-recommends {missing}")
