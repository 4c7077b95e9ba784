"""Installs Spark from the package pyspark into the user's cache, once. It needs Java 17 or newer on PATH."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from e2e.gobuild import AssetsError, cache_folder, locked, say

VERSION: Final = "4.0.1"


def spark_home() -> Path:
    """Return the folder that has ``bin/spark-submit``.

    Raises:
        AssetsError: there is no Java, or pip has failed.
    """
    if shutil.which("java") is None:
        raise AssetsError(f"Spark {VERSION} needs Java 17 or newer on PATH", exit_code=1)
    folder = cache_folder("spark") / VERSION
    with locked(folder):
        if not folder.exists():
            say(f"installing Spark {VERSION}: once, for some minutes; it stays in {folder}")
            with tempfile.TemporaryDirectory(dir=folder.parent) as scratch:
                target = Path(scratch, "packages")
                pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--no-compile"]
                if subprocess.run([*pip, f"--target={target}", f"pyspark=={VERSION}"], check=False).returncode:
                    raise AssetsError(f"pip could not install pyspark {VERSION}", exit_code=1)
                target.rename(folder)
    return folder / "pyspark"
