"""Installs a released commit beside the checkout: ``make released``. Needs no package but Python itself."""

import argparse
import fcntl
import shlex
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

from e2e.image import ROOT

LAST = "0de63bb"
"""The commit of the last release."""
_TEST_TOOLS = ("pytest", "hypothesis", "trustme")
"""How their names begin. The other tools of developers would double the size of an environment."""


def find(name: str) -> str:
    """Return the short hash of a commit, tag or branch, or "" if git or its history lacks it."""
    if not shutil.which("git"):
        return ""
    command = ["git", "rev-parse", "--verify", "--quiet", "--short=7", "--end-of-options", f"{name}^{{commit}}"]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def extract(commit: str, folder: Path) -> None:
    """Write the files of *commit* into *folder*."""
    files = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "--extract"], cwd=folder, input=files.stdout, check=True)


def tools_for_tests(tree: Path) -> list[str]:
    """Return the requirements that pytest has in a source tree."""
    project = tomllib.loads((tree / "pyproject.toml").read_text("utf-8"))["project"]
    return [tool for tool in project["optional-dependencies"]["dev"] if tool.startswith(_TEST_TOOLS)]


def make_environment(tree: Path) -> None:
    """Give a source tree a `.venv` that imports Berth and the tests' helpers from that tree."""
    environment = tree / ".venv"
    subprocess.run([sys.executable, "-m", "venv", environment], check=True)
    pip = (environment / "bin" / "python", "-I", "-m", "pip", "install", "--quiet", "--disable-pip-version-check")
    subprocess.run([*pip, "--no-compile", "--editable", tree, *tools_for_tests(tree)], check=True)
    (packages,) = environment.glob("lib/*/site-packages")
    (packages / "released_tree.pth").write_text(f"{tree}\n", "utf-8")


def install(commit: str) -> Path:
    """Install *commit* unless it is there, and return its folder. What a failed attempt has left is replaced."""
    tree = ROOT / "build" / "released" / commit
    stamp = tree / ".installed"
    tree.parent.mkdir(parents=True, exist_ok=True)
    with tree.with_name(f".{commit}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # An environment has its own path in its scripts, so it does not survive a move of the checkout.
        if stamp.exists() and stamp.read_text("utf-8") == str(tree) and (tree / ".venv/bin/python").exists():
            return tree
        print(f"installing {commit} into {tree.relative_to(ROOT)}: about a minute, once", file=sys.stderr)
        shutil.rmtree(tree, ignore_errors=True)
        tree.mkdir()
        extract(commit, tree)
        make_environment(tree)
        stamp.write_text(str(tree), "utf-8")
    return tree


def main(arguments: list[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit", nargs="?", default=LAST, help="a commit, tag or branch; default: the last release")
    name = parser.parse_args(arguments).commit
    commit = find(name)
    if not commit:
        sys.exit(f"released: git finds no commit {name!r} here. A shallow clone needs `git fetch --unshallow`.")
    try:
        print(install(commit) / ".venv" / "bin" / "berth")
    except subprocess.CalledProcessError as error:
        sys.exit(f"released: cannot install {commit}, because this failed: {shlex.join(map(str, error.cmd))}")
    except OSError as error:
        sys.exit(f"released: cannot install {commit}: {error}")


if __name__ == "__main__":
    main()
