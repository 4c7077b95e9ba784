"""Installs Spark from the package pyspark into the user's cache, once. It needs Java 17 or newer on PATH."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from e2e.gobuild import AssetsError, cache_folder, locked, say
from testkit.servers.controlplane import LOOPBACK, ControlPlane

PIN: Final = Path(__file__).with_name("spark-requirements.txt")


def version() -> str:
    return PIN.read_text(encoding="utf-8").strip().removeprefix("pyspark==")


def spark_home() -> Path:
    """Return the folder that has ``bin/spark-submit``.

    Raises:
        AssetsError: there is no Java, or pip has failed.
    """
    if shutil.which("java") is None:
        raise AssetsError(f"Spark {version()} needs Java 17 or newer on PATH", exit_code=1)
    folder = cache_folder("spark") / version()
    with locked(folder):
        if not folder.exists():
            say(f"installing Spark {version()}: once, for some minutes; it stays in {folder}")
            with tempfile.TemporaryDirectory(dir=folder.parent) as scratch:
                target = Path(scratch, "packages")
                pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--no-compile"]
                if subprocess.run([*pip, f"--target={target}", f"pyspark=={version()}"], check=False).returncode:
                    raise AssetsError(f"pip could not install pyspark {version()}", exit_code=1)
                target.rename(folder)
    return folder / "pyspark"


def spark_environment(plane: ControlPlane) -> dict[str, str]:
    """Return the variables with which spark-submit uses the *plane*'s API server and folder, and listens on loopback.

    Raises:
        AssetsError: Spark cannot be installed.
    """
    return {
        "KUBECONFIG": str(plane.admin_kubeconfig),
        "KUBERNETES_SERVICE_HOST": LOOPBACK,
        "KUBERNETES_SERVICE_PORT": plane.server.rpartition(":")[2],
        "SPARK_HOME": str(spark_home()),
        "SPARK_LOCAL_IP": LOOPBACK,
        "SPARK_LOCAL_DIRS": str(plane.folder),
    }
