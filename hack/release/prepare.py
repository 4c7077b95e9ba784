"""Sets the next version, and makes the changelog of the fragments in ``news``: ``make prepare VERSION=1.2.3``.

The changelog keeps no history. Of the previous release, only the upgrade steps stay.
"""

import re
import subprocess
import sys
from pathlib import Path

from e2e import image

ROOT = image.ROOT
FORM = re.compile(r"\d+\.\d+\.\d+")
PLACES = {
    "src/berth/__init__.py": r'^(__version__ = ")[^"]+',
    "charts/berth/Chart.yaml": r"^((?:version|appVersion): )\S+",
    "examples/plugins/slowdown/Dockerfile": r"^(ARG BERTH=berth:)\S+",
}
"""The version's own place, and the files that have to repeat it."""
IMAGE_TAG = r"(berth:|image\.tag=)\d[\w.]*\d"
"""The version in the commands of a page."""
_RELEASE = re.compile(r"^## (?P<version>\d\S+) .*?(?=^## )", re.MULTILINE | re.DOTALL)
_STEPS = re.compile(r"^### (?:Changed|Removed)[^\n]*\n+(.*?)\n*(?=^### |\Z)", re.MULTILINE | re.DOTALL)
_EARLIER_STEPS = "<!-- earlier steps -->\n"


def pages() -> list[Path]:
    """All pages whose commands may name the image."""
    below = (page for folder in ("docs", "deploy", "charts", "e2e") for page in sorted((ROOT / folder).rglob("*.md")))
    return [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *below]


def numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def with_steps_only(changelog: str) -> str:
    """Return *changelog* without its release, whose changes and removals join the steps of earlier releases."""
    release = _RELEASE.search(changelog)
    if release is None or _EARLIER_STEPS not in changelog:
        sys.exit(f"CHANGELOG.md needs a heading such as '## 1.2.3 (DATE)', and below it {_EARLIER_STEPS.strip()}")
    steps = "\n".join(_STEPS.findall(release[0]))
    section = f"\n### Before {release['version']}\n\n{steps}\n" if steps else ""
    return changelog.replace(release[0], "").replace(_EARLIER_STEPS, _EARLIER_STEPS + section)


def main() -> None:
    version = sys.argv[1] if len(sys.argv) > 1 else ""
    if not FORM.fullmatch(version):
        sys.exit(f"{version!r} is not a version such as 1.2.3")
    if numbers(version) <= numbers(image.version()):
        sys.exit(f"{version} is not after {image.version()}: an upgrade to it would keep the old image")
    changelog = ROOT / "CHANGELOG.md"
    changelog.write_text(with_steps_only(changelog.read_text("utf-8")), "utf-8")
    places = {ROOT / name: place for name, place in PLACES.items()} | dict.fromkeys(pages(), IMAGE_TAG)
    for path, place in places.items():
        text = path.read_text("utf-8")
        path.write_text(re.sub(place, rf"\g<1>{version}", text, flags=re.MULTILINE), "utf-8")
    subprocess.run([sys.executable, "-m", "hack.manifests"], check=True, cwd=ROOT)
    towncrier = Path(sys.executable).parent / "towncrier"
    subprocess.run([towncrier, "build", "--yes", f"--version={version}"], check=True, cwd=ROOT)


if __name__ == "__main__":
    main()
