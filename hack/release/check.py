"""Checks that this commit can be released: ``make release-check``. Prints all checks, also those that it skips."""

import argparse
import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from e2e import earlier
from e2e.image import ROOT, version
from hack.release.build import notes
from hack.release.steps import PARTS, run_steps

TOOLS = Path(sys.executable).parent
TESTS = ("tests/hack/release", "tests/charts", "-m", "not real")  # a new machine has no control plane yet


class SkippedError(Exception):
    """A check cannot be made here; the text says why."""


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def changes() -> str:
    """The tree has no uncommitted changes."""
    return git("status", "--porcelain")


def tag() -> str:
    """The commit has the version's tag."""
    wanted = f"v{version()}"
    tags = git("tag", "--points-at=HEAD").split()
    return "" if wanted in tags else f"wanted {wanted}, found {tags}"


def changelog() -> str:
    """The changelog has the version, and no fragment is left."""
    left = len(list((ROOT / "news").glob("*.*.md")))
    if left:
        return f"{left} fragments are left in news/. Run `make prepare` with the next VERSION, and commit."
    return "" if notes(version()) else "CHANGELOG.md lacks this version"


def versions() -> str:
    """Lock, chart and manifests fit the version and pyproject.toml."""
    done = subprocess.run([TOOLS / "pytest", "--quiet", *TESTS], cwd=ROOT, capture_output=True, text=True, check=False)
    return done.stdout if done.returncode else ""


def advisories() -> str:
    """No locked package has a published vulnerability."""
    options = ("--requirement=requirements.lock", "--disable-pip", "--require-hashes", "--format=json")
    done = subprocess.run([TOOLS / "pip-audit", *options], cwd=ROOT, capture_output=True, text=True, check=False)
    if not done.stdout:
        return done.stderr
    packages = json.loads(done.stdout)["dependencies"]
    found = [f"{each['name']} {fault['id']}" for each in packages for fault in each.get("vulns", ())]
    unknown = [each["name"] for each in packages if "skip_reason" in each]
    if unknown and not found:
        raise SkippedError(f"this package index has no advisories for {len(unknown)} of {len(packages)} packages")
    return "\n".join(found)


def upgrade() -> str:
    """An upgrade from the last release loses no pod."""
    raise SkippedError(f"this needs a cluster: `make e2e` upgrades from {earlier.COMMIT}")


CHECKS: tuple[Callable[[], str], ...] = (changes, tag, changelog, versions, advisories, upgrade)
"""Each returns what is wrong; its docstring says what is right."""


def passes_quick_checks() -> bool:
    failed = False
    for check in CHECKS:
        try:
            fault = check()
        except SkippedError as reason:
            print(f"skipped  {check.__doc__} ({reason})")
            continue
        failed |= bool(fault)
        print(f"FAILED   {check.__doc__}\n{fault}" if fault else f"ok       {check.__doc__}")
    return not failed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--part", choices=PARTS, help="run only the long steps of this part")
    part = parser.parse_args().part
    if not passes_quick_checks():
        sys.exit(1)
    steps = PARTS[part] if part else [step for each in PARTS.values() for step in each]
    run_steps(steps, ROOT / "build" / "release-check" / git("rev-parse", "HEAD"))


if __name__ == "__main__":
    main()
