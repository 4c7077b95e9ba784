"""Builds all files of a release into ``dist``: ``make release``. Fails if the package or the image does not work."""

import argparse
import gzip
import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from e2e import helm, image

ROOT = image.ROOT
DIST = ROOT / "dist"
TOOLS = Path(sys.executable).parent
MANIFESTS = ("replacement", "second-scheduler")
# For a wheel, uv takes the first Python on PATH, even one for which a dependency has no build.
INSTALLING = "\nTo install the commands: `uv tool install --python 3.14 kube_berth-{version}-py3-none-any.whl`\n"


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, cwd=ROOT)


def python_package() -> None:
    """Build the package, and run the demo with it in a new environment."""
    run(TOOLS / "uv", "build", "--quiet", f"--out-dir={DIST}")
    (DIST / ".gitignore").unlink(missing_ok=True)
    (wheel,) = DIST.glob("*.whl")
    environment = ROOT / "build" / "release"
    run(TOOLS / "uv", "venv", "--quiet", "--clear", f"--python={sys.executable}", environment)
    run(TOOLS / "uv", "pip", "install", "--quiet", "--compile-bytecode", f"--python={environment}", wheel)
    run(environment / "bin" / "berth", "--version")
    run(environment / "bin" / "berth", "demo")


def contents() -> None:
    """List the image's Python packages in CycloneDX's format."""
    options = ("--pyproject=pyproject.toml", "--output-reproducible", f"--output-file={DIST / 'sbom.json'}")
    run(TOOLS / "cyclonedx-py", "requirements", "requirements.lock", *options)


def image_name(version: str, registry: str) -> str:
    return f"{registry}/berth:{version}".removeprefix("/")


def cluster_files(version: str, registry: str, folder: Path) -> None:
    """Write the chart, the plain manifests and the list of their images. All name the image in *registry*."""
    with tempfile.TemporaryDirectory() as temporary:
        chart = shutil.copytree(ROOT / "charts" / "berth", Path(temporary) / "berth")
        values = chart / "values.yaml"
        values.write_text(_replaced(values, 'image:\n  registry: ""', f'image:\n  registry: "{registry}"'), "utf-8")
        run(helm.find(), "package", chart, f"--destination={folder}")
    images = set()
    for name in MANIFESTS:
        local, published = (f'image: "{image_name(version, each)}"' for each in ("", registry))
        text = _replaced(ROOT / "deploy" / name / "berth.yaml", local, published)
        images |= set(re.findall(r'^ *image: "?([^"\s]+)', text, re.MULTILINE))
        (folder / f"berth-{version}-{name}.yaml").write_text(text, "utf-8")
    (folder / "images.txt").write_text("".join(f"{each}\n" for each in sorted(images)), "utf-8")


def _replaced(file: Path, old: str, new: str) -> str:
    text = file.read_text("utf-8")
    if old not in text:
        sys.exit(f"{file.name}: cannot name the published image, because {old!r} is missing")
    return text.replace(old, new)


def _registry(text: str) -> str:
    if not re.fullmatch(r"([a-z0-9][a-z0-9.:-]*(/[a-z0-9][a-z0-9._-]*)*)?", text):
        raise argparse.ArgumentTypeError(f"want a host and any path in lower case, as example.com/team, got {text!r}")
    return text


def image_archive(version: str, registry: str, platform: str, base: str) -> None:
    """Build the image for *platform*, and compress it for clusters that reach no registry."""
    archive = DIST / f"berth-{version}-image{platform.removeprefix('linux').replace('/', '-')}.tar"
    image.build(image_name(version, registry), platform, base, archive)
    with archive.open("rb") as plain, gzip.open(f"{archive}.gz", "wb", compresslevel=6) as packed:
        shutil.copyfileobj(plain, packed)
    archive.unlink()


def notes(version: str) -> str:
    """What the changelog says of *version*; empty if it does not name it."""
    text = (ROOT / "CHANGELOG.md").read_text("utf-8")
    found = re.search(rf"^## {re.escape(version)} .*?\n(.*?)(?=^## |\Z)", text, re.MULTILINE | re.DOTALL)
    return found[1].strip() + "\n" if found else ""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--platform", action="append", help="of an image; may be given more than once")
    parser.add_argument("--base", default="", help="the image's base, as in `make image`")
    parser.add_argument("--registry", type=_registry, default="", help="the one that will have the image")
    options = parser.parse_args()
    version = image.version()
    shutil.rmtree(DIST, ignore_errors=True)
    DIST.mkdir()
    python_package()
    contents()
    cluster_files(version, options.registry, DIST)
    (DIST / "notes.md").write_text(notes(version) + INSTALLING.format(version=version), "utf-8")
    for platform in options.platform or [""]:
        image_archive(version, options.registry, platform, options.base)
    sums = [f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in sorted(DIST.iterdir())]
    (DIST / "SHA256SUMS").write_text("".join(sums), "utf-8")
    for file in sorted(DIST.iterdir()):
        print(f"{file.stat().st_size / 1e6:8.1f} MB  {file.relative_to(ROOT)}")


if __name__ == "__main__":
    main()
