"""An ordinary `berth run` does not load the large packages that only some features need."""

import subprocess
import sys

import pytest

OPTIONAL = {
    "aiohttp",  # extenders, the sandbox
    "cel_expr_python",  # selectors of devices
    "cryptography",  # a child process makes the certificate
    "jsonpatch",
    "kopf",
    "kubernetes",
    "re2",
    "rich",
    "berth.simulated.apiserver",
    "berth.tools.explain",
    "berth.core.extending",
    "berth.tools.records",
    "berth.tools.remedies",
    "berth.simulated.sandbox",
    "berth.simulated.worlds",
}

START = """
import sys

import berth.cli.commands.run
from berth.process.runtime.serving.serving_certificates import make_pair

make_pair("127.0.0.1")
print(*sys.modules)
"""


@pytest.mark.slow
def test_no_optional_package_is_imported() -> None:
    run = subprocess.run([sys.executable, "-c", START], capture_output=True, text=True, check=True)
    imported = set(run.stdout.split())
    assert "berth.process.runtime.process" in imported
    assert not imported & OPTIONAL
