"""kubectl, nodes and controllers for the embedded API server."""

import os
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from e2e.gobuild import cache_folder
from testkit.sandbox.components import in_background
from testkit.sandbox.fixtures import api, server
from testkit.sandbox.kubectl import Kubectl

from berth.simulated.sandbox.api_server import EmbeddedApiServer
from berth.simulated.sandbox.controller_manager import ControllerManager
from berth.simulated.sandbox.kubeconfig import write_kubeconfig
from berth.simulated.sandbox.nodes.direct_store_access import DirectAccess
from berth.simulated.sandbox.nodes.hollow import HollowKubelet, Pace, zoned_nodes

__all__ = ["api", "server"]

BUILT = cache_folder("envtest")


def find_kubectls() -> dict[str, str]:
    """The path of each kubectl, by a name for test ids."""
    built = sorted(BUILT.glob("*/kubectl"))
    found = {"built": str(built[-1]) if built else None, "installed": shutil.which("kubectl")}
    return {name: path for name, path in found.items() if path}


@pytest.fixture(params=find_kubectls() or {"none": ""})
async def kubectl(request: pytest.FixtureRequest, server: EmbeddedApiServer, tmp_path: Path) -> Kubectl:
    program = find_kubectls().get(request.param)
    if program is None:
        reason = f"no kubectl on the path or below {BUILT}"
        if os.environ.get("CI"):
            pytest.fail(reason)
        pytest.skip(reason)
    config = tmp_path / "config"
    write_kubeconfig(config, server.url)
    return Kubectl(program, config)


@pytest.fixture
async def nodes(server: EmbeddedApiServer) -> AsyncIterator[None]:
    kubelet = HollowKubelet(DirectAccess(server.registry), pace=Pace(stop_s=0.01, job_s=0.01))
    await kubelet.register(zoned_nodes(2))
    async with in_background(kubelet.run()):
        yield


@pytest.fixture
async def controllers(server: EmbeddedApiServer, nodes: None) -> AsyncIterator[None]:  # noqa: ARG001 - order matters
    async with in_background(ControllerManager(server.registry).run()):
        yield
