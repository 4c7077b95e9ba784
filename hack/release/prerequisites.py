"""Verifies that this machine has all that ``make release-check`` needs, before the first long step.

The release workflow installs from the same list. This module needs no package but Python itself.
"""

import argparse
import os
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from e2e import gobuild, image, released
from e2e.nodes.build import KIND
from e2e.pin import KIND_VERSION
from testkit.programs import browser, missing_packages

_PROGRAMS: Final = (
    *("git", "go"),  # earlier releases, control planes and operators
    "java",  # Spark
    *("prometheus", "promtool", "zsh"),  # the tests of alerts and of completions
    *("valgrind", "callgrind_control"),  # the count of instructions
    "buildah",  # `make publish`, and the image if no Docker engine runs
)
_FOR_OWN_NODES: Final = ("mmdebstrap", "ip", "pgrep")
_OLDEST_JAVA: Final = 17
_BINFMT: Final = Path("/proc/sys/fs/binfmt_misc")
_EMULATORS: Final = {"amd64": "qemu-x86_64", "arm64": "qemu-aarch64"}
_INSTALL_KIND: Final = ("go", "install", f"{KIND}@v{KIND_VERSION}")


def cluster() -> str:
    """Return the `CLUSTER` of the end-to-end tests. Nodes in Linux namespaces need root."""
    return "nodes" if os.geteuid() == 0 else "kind"


def packages(base: str) -> list[str]:
    """Return the Debian packages that this machine lacks. *base* is that of `make image`."""
    programs = list(_PROGRAMS)
    if not browser():
        programs.append("chromium")
    if cluster() == "nodes":
        programs += _FOR_OWN_NODES
    if base == image.DEBIAN:
        programs.append("mmdebstrap")
    return missing_packages(programs)


def faults(base: str, platforms: Sequence[str]) -> Iterator[str]:
    """Yield each missing prerequisite, with its remedy."""
    if missing := packages(base):
        yield f"Programs are missing. On Debian, run: apt-get install --no-install-recommends {' '.join(missing)}"
    if shutil.which("java") and _version("java", "-version") < [_OLDEST_JAVA]:
        yield f"Spark needs Java {_OLDEST_JAVA} or newer on PATH."
    if shutil.which("git") and not released.find(released.LAST):
        yield f"The history lacks the last release, {released.LAST}. Run: git fetch --unshallow"
    if cluster() == "kind":
        yield from _faults_of_kind()
    for each in platforms:
        architecture = each.removeprefix("linux/")
        is_native = architecture == gobuild.MACHINES.get(platform.machine())
        if not is_native and not (_BINFMT / _EMULATORS.get(architecture, f"qemu-{architecture}")).exists():
            yield f"The image for {each} needs an emulator. On Debian, run: apt-get install qemu-user-static"


def _faults_of_kind() -> Iterator[str]:
    if not image.works("docker"):
        yield "Without root, the end-to-end tests need a running Docker engine, but `docker info` fails."
    if not shutil.which("kubectl"):
        yield "Without root, the end-to-end tests need kubectl on PATH."
    if _lacks_kind():
        yield f"Without root, the end-to-end tests need kind {KIND_VERSION} or newer. Run: {' '.join(_INSTALL_KIND)}"


def _lacks_kind() -> bool:
    """The version of kind decides that of Kubernetes, and the manual's scenarios need a recent one."""
    return not shutil.which("kind") or _version("kind", "version") < list(map(int, KIND_VERSION.split(".")))


def _version(*command: str) -> list[int]:
    """Return the first version in the output of a command, which Java prints to stderr."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    found = re.search(r'(?<=[v"])\d+(\.\d+)*', done.stdout)
    return list(map(int, found[0].split("."))) if found else []


def install(base: str) -> None:
    """Install the missing packages with apt, and kind into Go's folder of programs."""
    if missing := packages(base):
        apt = ["apt-get"] if os.geteuid() == 0 else ["sudo", "apt-get"]
        subprocess.run([*apt, "update"], check=True)
        subprocess.run([*apt, "install", "--yes", "--no-install-recommends", *missing], check=True)
    if cluster() == "kind" and _lacks_kind():
        subprocess.run(_INSTALL_KIND, check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--install", action="store_true", help="install the missing programs instead")
    parser.add_argument("--base", default="", help="the image's base, as in `make image`")
    parser.add_argument("--platform", action="append", default=[], help="of an image; may be given more than once")
    options = parser.parse_args()
    if options.install:
        install(options.base)
    elif found := list(faults(options.base, options.platform)):
        sys.exit("\n".join(found))


if __name__ == "__main__":
    main()
