"""Pushes the images and the chart of ``dist`` to the registry that they name: ``make publish``.

It builds nothing, so the registry gets the same images as the release page. It prints the image's name and digest.
"""

import gzip
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from e2e import helm, image
from hack.release.build import DIST

_LOOPBACK = ("localhost", "127.0.0.1")


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, stdout=sys.stderr)


def push_images(name: str, archives: list[Path], *, needs_tls: bool) -> str:
    """Push the images of all processors under one *name*. Returns the digest of their list."""
    with tempfile.TemporaryDirectory() as folder:
        buildah = ("buildah", f"--root={folder}/store", f"--runroot={folder}/run", "--storage-driver=vfs", "manifest")
        digest = Path(folder) / "digest"
        run(*buildah, "create", "berth")
        for archive in archives:
            plain = Path(folder) / archive.stem  # not every version of buildah reads a compressed one
            plain.write_bytes(gzip.decompress(archive.read_bytes()))
            run(*buildah, "add", "berth", f"docker-archive:{plain}")
        options = ("--all", "--rm", f"--tls-verify={needs_tls}", f"--digestfile={digest}")
        run(*buildah, "push", *options, "berth", f"docker://{name}")
        return digest.read_text("utf-8").strip()


def publish(folder: Path) -> None:
    version = image.version()
    archives = sorted(folder.glob(f"berth-{version}-image*.tar.gz"))
    name = (folder / "images.txt").read_text("utf-8").strip() if archives else ""
    registry = name.rpartition("/")[0]
    if not registry:
        sys.exit(
            f"{folder} has no image of {version} for a registry. First run: make release REGISTRY=example.com/team"
        )
    needs_tls = registry.split("/")[0].split(":")[0] not in _LOOPBACK
    digest = push_images(name, archives, needs_tls=needs_tls)
    chart = folder / f"berth-{version}.tgz"  # last, so that no chart names a missing image
    run(helm.find(), "push", chart, f"oci://{registry}/charts", f"--plain-http={not needs_tls}")
    print(f"image={name.rpartition(':')[0]}")
    print(f"digest={digest}")


if __name__ == "__main__":
    if not shutil.which("buildah"):
        sys.exit("make publish needs buildah on PATH.")
    publish(DIST)
