"""Runs Kubernetes' own components and hollow kubelets on an API server."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from pathlib import Path

from berth.simulated.sandbox.nodes.hollow import HollowKubelet, KubeletAccess, Pace, zoned_nodes


@asynccontextmanager
async def component(program: Path, config: Path, *flags: str) -> AsyncIterator[None]:
    """Run one of Kubernetes' components on the cluster of a kubeconfig."""
    log = config.with_name(f"{program.name}.log")
    with log.open("wb") as output:
        process = await asyncio.create_subprocess_exec(
            program,
            f"--kubeconfig={config}",
            f"--authentication-kubeconfig={config}",
            f"--authorization-kubeconfig={config}",
            "--secure-port=0",
            *flags,
            stdout=output,
            stderr=output,
        )
        try:
            yield
            assert process.returncode is None, log.read_text()[-3000:]
        finally:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()


@asynccontextmanager
async def kubelet_on(access: KubeletAccess, count: int, *, job_s: float | None = None) -> AsyncIterator[None]:
    kubelet = HollowKubelet(access, pace=Pace(stop_s=0.01, job_s=job_s))
    await kubelet.register(zoned_nodes(count, resources={"cpu": "2", "memory": "4Gi", "pods": "10"}))
    async with in_background(kubelet.run()):
        yield


@asynccontextmanager
async def in_background(work: Coroutine[None, None, None]) -> AsyncIterator[None]:
    """Run *work* until the block ends. If it fails, its error is raised then."""
    task = asyncio.create_task(work)
    try:
        yield
    finally:
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
