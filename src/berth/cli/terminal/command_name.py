"""Prints commands in the form in which Berth itself was called, so that users can copy them."""

import shlex
import shutil
import sys
from pathlib import Path


def called(command: str) -> str:
    """The name of a command in its usage text."""
    names = {"kubectl-why": "kubectl why", "kubectl-berth": f"kubectl berth {command}"}
    return names.get(Path(sys.argv[0]).name, f"berth {command}")


def typed(*words: str) -> str:
    """A Berth command with these arguments, ready to copy into the user's shell."""
    program = Path(sys.argv[0])
    found = shutil.which("berth")
    if program.name.startswith("kubectl-"):
        return shlex.join(["kubectl", "berth", *words])
    if program.name == "__main__.py":
        return shlex.join([_short(Path(sys.executable)), "-m", "berth", *words])
    if found is not None and program.exists() and program.samefile(found):
        return shlex.join(["berth", *words])
    return shlex.join([_short(program), *words])


def _short(path: Path) -> str:
    here = Path.cwd()
    return str(path.relative_to(here) if path.is_relative_to(here) else path)
