"""Builds the container image with docker, podman or buildah: ``make image``. Needs no package but Python itself."""

import argparse
import hashlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parent.parent
DEBIAN = "debian"
_SUITE = "forky"  # the first release of Debian with Python 3.14
PIP_PACKAGES = "ca-certificates,python3-pip,python3.14"
RUN_TIME_PACKAGES = "base-files,ca-certificates,libc6,libgcc-s1,libssl3t64,libstdc++6,netbase,tzdata"


class Engine(NamedTuple):
    """The arguments with which a program builds images, and writes one to a file."""

    build: str
    save: str


_PUSH = "push --quiet {image} docker-archive:{file}:{image}"
ENGINES = {
    "docker": Engine("build", "save --output={file} {image}"),
    "podman": Engine("build", _PUSH),
    # Other isolations need rights that containers often lack.
    "buildah": Engine("build --layers --isolation=chroot", _PUSH),
}


def version() -> str:
    """Of Berth, read without importing it."""
    text = (ROOT / "src/berth/__init__.py").read_text("utf-8")
    (found,) = re.findall(r'^__version__ = "(.+)"$', text, re.MULTILINE)
    return str(found)


def works(engine: str) -> bool:
    """True if the engine is installed and answers."""
    if not shutil.which(engine):
        return False
    return subprocess.run([engine, "info"], capture_output=True, check=False).returncode == 0


def working_engine() -> str:
    """The first engine that works.

    Raises:
        SystemExit: there is none.
    """
    for name in ENGINES:
        if works(name):
            return name
    sys.exit("Building the image needs docker with a running engine, podman or buildah.")


def run(*command: str) -> str:
    """Run *command* where its errors are seen; returns its output."""
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def _import(engine: str, file: Path, image: str) -> None:
    """Make an image of a root file system."""
    if engine != "buildah":
        run(engine, "import", str(file), image)
        return
    container = run("buildah", "from", "scratch")
    run("buildah", "add", "--quiet", container, str(file), "/")
    run("buildah", "commit", "--quiet", "--rm", container, image)


def debian_bases(engine: str, architecture: str) -> dict[str, str]:
    """Images like the two public bases, made from Debian's packages by mmdebstrap.

    The one with pip trusts the authorities that this machine trusts, because its pip may have to pass the same proxy.
    For the same reason, an expired package index is accepted only if this machine's apt accepts it.
    """
    trusted = "/etc/ssl/certs/ca-certificates.crt"
    like_distroless = (
        'rm -rf "$1/usr/share/man" "$1/usr/share/perl5"; '
        f'cat "$1"/usr/share/ca-certificates/mozilla/*.crt > "$1{trusted}"'
    )
    hooks = f"--customize-hook=upload {trusted} {trusted}", '--customize-hook=ln -sf python3.14 "$1/usr/bin/python3"'
    recipes = {
        "PACKAGES": ("--variant=minbase", f"--include={PIP_PACKAGES}", *hooks),
        "BASE": ("--variant=extract", f"--include={RUN_TIME_PACKAGES}", f"--extract-hook={like_distroless}"),
    }
    of_apt = [f"--aptopt={line}" for line in run("apt-config", "dump", "Acquire::Check-Valid-Until").splitlines()]
    images = {}
    for name, recipe in recipes.items():
        command = ["mmdebstrap", "--quiet", f"--architectures={architecture}", *of_apt, *recipe, _SUITE]
        digest = hashlib.sha256(shlex.join(command).encode()).hexdigest()[:12]
        images[name] = f"localhost/berth-{name.lower()}:{architecture}-{digest}"
        if not run(engine, "images", "--quiet", "--filter", f"reference={images[name]}"):
            with tempfile.TemporaryDirectory() as folder:
                file = Path(folder) / "root.tar"
                run(*command, str(file))
                _import(engine, file, images[name])
    return images


def build(
    image: str,
    platform: str,
    base: str,
    archive: Path | None,
    more: Sequence[str] = (),
    source: Path = ROOT,
) -> None:
    """Build *image* from the checkout *source*, and write it to *archive*, if that is given.

    Empty strings stand for the defaults.
    """
    engine = working_engine()
    arguments = {"VERSION": version()}
    if base == DEBIAN:
        arguments |= debian_bases(engine, platform.removeprefix("linux/") or run("dpkg", "--print-architecture"))
    elif base:
        arguments["BASE"] = base
    command = [engine, *shlex.split(ENGINES[engine].build), f"--tag={image}", *more]
    command += [f"--build-arg={name}={value}" for name, value in arguments.items()]
    if platform:
        command.append(f"--platform={platform}")
    subprocess.run([*command, str(source)], check=True)
    if archive:
        archive.parent.mkdir(parents=True, exist_ok=True)
        archive.unlink(missing_ok=True)
        run(engine, *(word.format(file=archive, image=image) for word in shlex.split(ENGINES[engine].save)))
    print(f"built {image}" + (f" and wrote {archive}" if archive else ""))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--image", default=f"berth:{version()}", help="its name and tag (default: those in the chart)")
    parser.add_argument("--platform", default="", help="such as linux/arm64 (default: that of this machine)")
    parser.add_argument(
        "--base", default="", help=f"another base image; '{DEBIAN}' makes one where no image registry is reachable"
    )
    parser.add_argument("--archive", type=Path, help="write this file, too, for 'ctr images import'")
    options, more = parser.parse_known_args()
    build(options.image, options.platform, options.base, options.archive, more)


if __name__ == "__main__":
    main()
