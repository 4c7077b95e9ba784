"""Copies this Python, with the libraries that it needs, into a folder that the image lays over its distroless base.

Runs on Debian while the image is built. The distroless images with a Python of their own have only Debian's version.
"""

import re
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

IN_BASE = frozenset({"libc6", "libgcc-s1", "libssl3t64", "libstdc++6"})
"""The Debian packages that the base has. The image keeps the base's versions of them."""
UNUSED = (
    *("__pycache__", "site-packages", "config-*", "ensurepip", "pydoc_data", "test", "_test*", "sitecustomize.py"),
    *("idlelib", "tkinter", "turtledemo", "_tkinter.*", "_curses*", "readline.*", "_dbm.*", "_gdbm.*"),
)


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def inside(root: Path, path: Path) -> Path:
    """Return the place of the absolute *path* below *root*, and create its folder."""
    target = root / path.relative_to("/")
    target.parent.mkdir(parents=True, exist_ok=True)
    return target


def libraries_of(programs: list[Path]) -> set[Path]:
    """Return the shared libraries of the *programs*. The folders are resolved, because /lib is a link on Debian."""
    found = map(Path, re.findall(r"=> (/\S+)", output_of("ldd", *programs)))
    return {path.parent.resolve() / path.name for path in found}


def copy_library(root: Path, library: Path) -> None:
    """Copy a library, with its package's licence and the record by which scanners find its vulnerabilities."""
    if not library.is_relative_to("/usr/local"):  # a libpython there belongs to no package
        package = output_of("dpkg-query", "--search", library.resolve()).partition(":")[0]
        if package in IN_BASE:
            return
        status = output_of("dpkg-query", "--status", package)
        inside(root, Path("/var/lib/dpkg/status.d", package)).write_text(status, "utf-8")
        licence = Path("/usr/share/doc", package, "copyright")
        shutil.copy(licence, inside(root, licence))
    shutil.copy(library, inside(root, library))


def main(root: Path) -> None:
    program = Path(sys.executable).resolve()
    shutil.copy(program, inside(root, program))
    inside(root, Path("/usr/bin/python3")).symlink_to(program)
    standard_library = Path(sysconfig.get_path("stdlib"))
    copy = shutil.copytree(standard_library, inside(root, standard_library), ignore=shutil.ignore_patterns(*UNUSED))
    for library in libraries_of([program, *Path(copy).rglob("*.so")]):
        copy_library(root, library)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
