"""Writes go-MINOR.mod and go-MINOR.sum in ``upstream/`` and ``nodes/``. Run it after ``controlplane/pin.py``:

    python3 -m e2e.pin 1.38

Both start from the control plane's pins, so their builds find most packages compiled. Needs Go and its module proxy.
"""

import argparse
import shutil
import subprocess
from pathlib import Path

from e2e import gobuild
from e2e.controlplane import build as controlplane
from e2e.nodes import build as nodes
from e2e.upstream import build as upstream

KIND_VERSION = "0.34.0"


def extend(pins: Path, home: Path, *wanted: str) -> None:
    """Copy *pins* to *home*, and add the modules that ``go get`` needs for *wanted*."""
    text = pins.read_text(encoding="utf-8").replace("module controlplane", f"module {home.name}", 1)
    (home / pins.name).write_text(text, encoding="utf-8")
    shutil.copy(pins.with_suffix(".sum"), home)
    command = ["go", "get", f"-modfile={pins.name}", *wanted]
    subprocess.run(command, cwd=home, env=gobuild.go_environment(pins), check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("minor", help="of Kubernetes, such as 1.38")
    pins = gobuild.pins_file(controlplane.HERE, parser.parse_args().minor)
    version = gobuild.pinned(pins, "k8s.io/kubernetes")
    extend(pins, upstream.HERE, "-t", f"{upstream.PACKAGE}@v{version}")
    extend(pins, nodes.HERE, *(f"{each}@v{version}" for each in nodes.OF_KUBERNETES), f"{nodes.KIND}@v{KIND_VERSION}")


if __name__ == "__main__":
    main()
