"""Builds programs from published Go modules into the user's cache, once, and finds them there from then on.

Beside the binaries lies a stamp of what they were made from; while it matches, nothing is built. Builds of the same
folder wait for each other, and a folder appears complete or not at all. The ``build.py`` of each folder says
what its product is.
"""

import contextlib
import dataclasses
import fcntl
import hashlib
import json
import os
import platform
import posixpath
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Protocol

BUILD_FLAGS = ("-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false")  # the linker would drop debugging data
# The compiler collects its garbage less often, unless it gets large. That saves time, and does not change the programs.
COMPILER_MEMORY = {"GOGC": "400", "GOMEMLIMIT": "2GiB"}
STAMP = "stamp.json"
VERSION_PACKAGE = "k8s.io/component-base/version"
MACHINES = {"x86_64": "amd64", "AMD64": "amd64", "aarch64": "arm64", "arm64": "arm64"}
NO_GO = 3  # exit code: something has to be built and there is no Go
TOOLCHAIN = "go1.27.5"  # for pins that need a newer Go than the machine has; Go fetches it as a module


class AssetsError(Exception):
    """The assets cannot be had; the text says why, ``exit_code`` is that of the command."""

    def __init__(self, message: str, exit_code: int) -> None:
        super().__init__(message)
        self.exit_code = exit_code


class Product(Protocol):
    """Some programs of one version, for one platform."""

    @property
    def title(self) -> str:
        """The name in messages."""

    @property
    def folder(self) -> Path:
        """The folder of the binaries."""

    @property
    def platform(self) -> str:
        """Such as ``linux-amd64``."""

    @property
    def binaries(self) -> tuple[str, ...]:
        """The names of all files that the build writes."""

    @property
    def home(self) -> Path:
        """The folder with the pins, in which Go is run."""

    @property
    def pins(self) -> Path:
        """The go.mod of the build."""

    def stamp(self, go: str | None = None) -> dict[str, str]:
        """The expected stamp of the folder. Without *go* any compiler will do."""

    def build_command(self, target: Path) -> list[str]:
        """The command that writes every binary into *target*; run in ``home``."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Programs:
    """A ``Product`` of Kubernetes' module beside the control plane, with the pins of one minor in ``home``."""

    name: str
    home: Path
    minor: str
    command: tuple[str, ...]  # such as ("go", "build")
    packages: tuple[str, ...]
    binaries: tuple[str, ...]
    pins_home: Path | None = None  # another folder whose pins are used

    @property
    def pins(self) -> Path:
        return pins_file(self.pins_home or self.home, self.minor)

    @property
    def kubernetes(self) -> str:
        """The version, such as ``1.37.2``."""
        return pinned(self.pins, "k8s.io/kubernetes")

    @property
    def title(self) -> str:
        return f"{self.name} of Kubernetes {self.kubernetes}"

    @property
    def platform(self) -> str:
        return this_platform()

    @property
    def folder(self) -> Path:
        return cache_folder(self.home.name) / f"{self.kubernetes}-{self.platform}"

    def stamp(self, go: str | None = None) -> dict[str, str]:
        files = [self.pins, self.pins.with_suffix(".sum"), *sorted(self.home.glob("cmd/*/*.go"))]
        return {"sources": sources_hash(self.home, files)} | ({"go": go} if go else {})

    def build_command(self, target: Path) -> list[str]:
        flags = [*BUILD_FLAGS, f"-modfile={os.path.relpath(self.pins, self.home)}", *version_flags(self.kubernetes)]
        return [*self.command, *flags, "-o", f"{target}/", *self.packages]


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class ModuleProgram:
    """A ``Product`` with one program from the folder ``parent`` of another project's module, pinned in ``home``."""

    name: str
    home: Path
    module: str
    program: str
    version_variable: str  # the linker sets it to the module's version
    family: str = ""  # its folder in the cache, if not named as ``home``; two programs cannot share one
    parent: str = "cmd"  # ".." if the module's root is the program

    @property
    def pins(self) -> Path:
        return self.home / "go.mod"

    @property
    def version(self) -> str:
        """The version of the module, such as ``0.17.8``."""
        return pinned(self.pins, self.module)

    @property
    def title(self) -> str:
        return f"{self.name} {self.version}"

    @property
    def platform(self) -> str:
        return this_platform()

    @property
    def folder(self) -> Path:
        return cache_folder(self.family or self.home.name) / f"{self.version}-{self.platform}"

    @property
    def binaries(self) -> tuple[str, ...]:
        return (self.program,)

    def stamp(self, go: str | None = None) -> dict[str, str]:
        return {"sources": sources_hash(self.home, [self.pins, self.home / "go.sum"])} | ({"go": go} if go else {})

    def build_command(self, target: Path) -> list[str]:
        linker = f"-s -w -X {self.version_variable}=v{self.version}"
        return [
            "go",
            "build",
            *BUILD_FLAGS,
            "-ldflags",
            linker,
            "-o",
            f"{target}/",
            posixpath.normpath(posixpath.join(self.module, self.parent, self.program)),
        ]

    def ensure(self) -> Path:
        """The program, built first if it is missing or out of date.

        Raises:
            AssetsError: no Go, or a build that failed.
        """
        return ensure(self) / self.program

    def sources(self) -> Path:
        """The module's folder in Go's cache, which also has its manifests.

        Raises:
            AssetsError: Go cannot fetch the module.
        """
        command = ["go", "mod", "download", "-json", self.module]
        environment = go_environment(self.pins)
        done = subprocess.run(command, cwd=self.home, env=environment, capture_output=True, text=True, check=False)
        if done.returncode:
            raise AssetsError(f"go mod download: {done.stderr.strip() or done.stdout.strip()}", exit_code=1)
        return Path(json.loads(done.stdout)["Dir"])


def cache_folder(name: str) -> Path:
    """The folder of one family of products in the user's cache."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "berth" / name


def this_platform() -> str:
    """The platform of this machine, as in ``linux-amd64``."""
    return f"{platform.system().lower()}-{MACHINES.get(platform.machine(), platform.machine())}"


def minors(home: Path) -> list[str]:
    """The Kubernetes minors that are pinned in *home*, oldest first."""
    return sorted(path.stem.removeprefix("go-") for path in home.glob("go-*.mod"))


def pins_file(home: Path, minor: str) -> Path:
    """The go.mod of one Kubernetes minor.

    Raises:
        AssetsError: there are no pins for *minor*.
    """
    if minor not in minors(home):
        raise AssetsError(f"no Kubernetes {minor} here: want one of {', '.join(minors(home))}", exit_code=2)
    return home / f"go-{minor}.mod"


def pinned(pins: Path, module: str) -> str:
    """The version, without its v, in which the go.mod *pins* requires *module*.

    Raises:
        AssetsError: it does not.
    """
    found = re.search(rf"^\s*(?:require )?{re.escape(module)} v(\S+)", pins.read_text(encoding="utf-8"), re.MULTILINE)
    if found is None:
        raise AssetsError(f"the pins do not require {module}", exit_code=2)
    return found[1]


def sources_hash(home: Path, files: Iterable[Path]) -> str:
    """SHA-256 of the flags and of some files, with their paths from *home*."""
    digest = hashlib.sha256(" ".join(BUILD_FLAGS).encode())
    for path in files:
        digest.update(f"\n{os.path.relpath(path, home)}\n".encode())
        digest.update(path.read_bytes())
    return digest.hexdigest()


def version_flags(kubernetes: str) -> list[str]:
    """The linker's flags that tell programs of Kubernetes their version, such as ``1.37.2``, and leave symbols out."""
    major, minor, _ = kubernetes.split(".", 2)
    values = {"gitVersion": f"v{kubernetes}", "gitMajor": major, "gitMinor": minor}
    texts = ["-s", "-w", *(f"-X {VERSION_PACKAGE}.{key}={value}" for key, value in values.items())]
    return ["-ldflags", " ".join(texts)]


def is_built(product: Product, go: str | None = None) -> bool:
    """True if the folder holds the product, complete and built by *go* (by any compiler if None)."""
    try:
        found = json.loads((product.folder / STAMP).read_text(encoding="utf-8"))
    except FileNotFoundError, ValueError:
        return False
    want = product.stamp(go)
    same = isinstance(found, dict) and {key: found.get(key) for key in want} == want
    return same and all((product.folder / name).is_file() for name in product.binaries)


def ensure(product: Product) -> Path:
    """The folder with the product's binaries, built first if they are missing or out of date.

    Raises:
        AssetsError: there is no Go, or the build failed.
    """
    if shutil.which("go") is None:
        if is_built(product):
            return product.folder
        raise AssetsError(f"{product.title} has to be built and there is no Go on PATH", exit_code=NO_GO)
    environment = go_environment(product.pins)
    go = _go_version(product.home, environment)
    with locked(product.folder):
        if not is_built(product, go):
            _build(product, go, environment)
    return product.folder


def go_environment(pins: Path) -> dict[str, str]:
    """The environment for Go with the go.mod *pins*. It names a toolchain if the machine's Go is too old for them.

    Go does not switch by itself, because it chooses the toolchain before it reads ``-modfile``.

    Raises:
        AssetsError: Go does not run.
    """
    environment = dict(os.environ)
    wanted = re.search(r"^go (1\.[\d.]+)", pins.read_text(encoding="utf-8"), re.MULTILINE)
    if wanted and _numbers(_go_version(pins.parent, environment)) < _numbers(wanted[1]):
        environment["GOTOOLCHAIN"] = max(TOOLCHAIN, f"go{wanted[1]}", key=_numbers)
    return environment


def _numbers(go_version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", go_version)[:3]]


def _go_version(home: Path, environment: dict[str, str]) -> str:
    command = ["go", "env", "GOVERSION"]
    done = subprocess.run(command, cwd=home, env=environment, capture_output=True, text=True, check=False)
    if done.returncode:
        raise AssetsError(f"go env: {done.stderr.strip()}", exit_code=1)
    return done.stdout.strip()


@contextlib.contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Lets one process at a time build *folder*; a second one waits, then finds it built."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with (folder.parent / f".{folder.name}.lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say(f"waiting for another build of {folder.name}")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _build(product: Product, go: str, environment: dict[str, str]) -> None:
    """Builds beside the folder and renames, so that the folder is never incomplete. Called with the lock held."""
    say(f"building {product.title} with {go}: once, for up to 25 minutes; it stays in {product.folder}")
    started = time.monotonic()
    folder = product.folder
    system, _, machine = product.platform.partition("-")
    environment = COMPILER_MEMORY | environment | {"CGO_ENABLED": "0", "GOOS": system, "GOARCH": machine}
    for leftover in folder.parent.glob(f".{folder.name}.new-*"):  # of a build that was killed
        shutil.rmtree(leftover)
    with tempfile.TemporaryDirectory(prefix=f".{folder.name}.new-", dir=folder.parent) as scratch:
        target = Path(scratch) / "bin"
        target.mkdir()
        command = product.build_command(target)
        done = subprocess.run(command, cwd=product.home, env=environment, stdout=sys.stderr, check=False)
        if done.returncode:
            raise AssetsError(f"{' '.join(command[:2])} ended with {done.returncode}", exit_code=1)
        (target / STAMP).write_text(json.dumps(product.stamp(go), indent=2) + "\n", encoding="utf-8")
        if folder.exists():
            folder.rename(Path(scratch) / "old")
        target.rename(folder)
    say(f"built in {time.monotonic() - started:.0f} s")


def say(text: str) -> None:
    """Tells of progress, on stderr."""
    print(f"build: {text}", file=sys.stderr, flush=True)
