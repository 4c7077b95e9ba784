"""Runs tests with the lowest versions that pyproject.toml allows: ``make lowest``. Arguments replace the tests."""

import subprocess
import sys
from pathlib import Path

from e2e.image import ROOT
from e2e.released import tools_for_tests

UV = Path(sys.executable).with_name("uv")
ENVIRONMENT = ROOT / "build" / "lowest"
TESTS = (
    "tests/api",
    "tests/cli/commands/test_demo.py",
    "tests/cli/commands/test_dump.py",
    "tests/core/cluster",
    "tests/core/plugins/dynamic_resources/test_cel.py",
    "tests/kube",
    "tests/process/metrics",
    "tests/process/operator",
    "tests/process/runtime/serving",
    "tests/released/test_stored_files.py",
    "tests/simulated/apiserver/storage/test_patches.py",
)
"""Those of the code that is closest to the dependencies."""
# Berth imports many modules only at their first use, which no test above may reach.
_IMPORT_ALL = """
import berth, importlib, pkgutil
for module in pkgutil.walk_packages(berth.__path__, "berth."):
    if not module.name.endswith("__main__"):
        importlib.import_module(module.name)
"""


def main() -> None:
    python = ENVIRONMENT / "bin" / "python"
    wheels = ["--only-binary=:all:", "--no-binary=kube-berth"]
    install = [UV, "pip", "install", f"--python={python}", "--resolution=lowest-direct", *wheels]
    pytest = [python, "-m", "pytest", "--quiet", "-m", "not (slow or real or browser or timed)"]
    steps = {
        "making the environment": [UV, "venv", "--quiet", "--clear", f"--python={sys.executable}", ENVIRONMENT],
        "installing the lowest versions": [*install, "--editable=.", *tools_for_tests(ROOT)],
        "importing all modules": [python, "-c", _IMPORT_ALL],
        "testing": [*pytest, *(sys.argv[1:] or TESTS)],
    }
    for step, command in steps.items():
        if subprocess.run(command, cwd=ROOT, check=False).returncode:
            sys.exit(f"lowest: {step} failed. If a package is too old, raise its version in pyproject.toml.")


if __name__ == "__main__":
    main()
