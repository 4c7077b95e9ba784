"""Measures a running scheduler while pods arrive one by one: its CPU, and the time from creation to binding.

The first pod only shows that the scheduler is ready, and is not counted. The CPU includes the events.
"""

import asyncio
import dataclasses
import json
import statistics
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
from aiohttp import web
from hack.bench.drain import ALL_PODS, QUIET_S, MeasurementError, Target, fill, open_session, request, running, watch
from hack.bench.workload import Workload
from testkit.servers.client import collection_path
from testkit.servers.usage import usage_of


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Arrivals:
    cpu_ms_per_pod_with_events: float
    median_wait_ms: float
    longest_wait_ms: float


async def measure_arrivals(workload: Workload, command: Sequence[str], target: Target, log: Path) -> Arrivals:
    """Run *command* on an empty control plane, and create the pods at the workload's rate.

    Raises:
        MeasurementError: some pods were not bound after the target's timeout.
    """
    first, *others = workload.pod_bodies()
    async with open_session(target) as session:
        await fill(session, dataclasses.replace(workload, pods=0))
        async with running(command, target, log) as process:
            await _waits_s(session, [first], workload.arrivals_per_s, target.timeout_s)
            await asyncio.sleep(QUIET_S)
            before_s = usage_of(process.pid).cpu_s
            waits_s = await _waits_s(session, others, workload.arrivals_per_s, target.timeout_s)
            await asyncio.sleep(QUIET_S)
            return Arrivals(
                cpu_ms_per_pod_with_events=(usage_of(process.pid).cpu_s - before_s) * 1000 / len(others),
                median_wait_ms=statistics.median(waits_s) * 1000,
                longest_wait_ms=max(waits_s) * 1000,
            )


async def _waits_s(session: aiohttp.ClientSession, bodies: Sequence[str], per_s: int, timeout_s: float) -> list[float]:
    created_s: dict[str, float] = {}
    waits_s: list[float] = []

    async def create(number: int, body: str) -> None:
        pod = json.loads(body)
        await asyncio.sleep(number / per_s)
        created_s[pod["metadata"]["name"]] = time.monotonic()
        await request(session, "POST", collection_path(pod), data=body)

    async def follow() -> None:
        while True:
            async for event in watch(session, ALL_PODS, {"fieldSelector": "spec.nodeName!="}):
                if began_s := created_s.pop(event["object"]["metadata"]["name"], None):
                    waits_s.append(time.monotonic() - began_s)
                if len(waits_s) == len(bodies):
                    return

    try:
        async with asyncio.timeout(timeout_s):
            await asyncio.gather(follow(), *(create(number, body) for number, body in enumerate(bodies, 1)))
    except TimeoutError as error:
        raise MeasurementError(f"only {len(waits_s)} of {len(bodies)} pods were bound in {timeout_s} s") from error
    return waits_s


def extender_entry(port: int) -> dict[str, object]:
    verbs = {"filterVerb": "filter", "prioritizeVerb": "prioritize"}
    return {"urlPrefix": f"http://127.0.0.1:{port}", **verbs, "weight": 1, "nodeCacheCapable": True}


@asynccontextmanager
async def extender(port: int) -> AsyncIterator[None]:
    """Serve an extender that accepts all nodes, and gives them equal scores."""

    async def answer(call: web.BaseRequest) -> web.Response:
        names = (await call.json())["NodeNames"]
        scores = [{"Host": name, "Score": 1} for name in names]
        return web.json_response({"NodeNames": names} if call.path == "/filter" else scores)

    runner = web.ServerRunner(web.Server(answer))
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", port).start()
        yield
    finally:
        await runner.cleanup()
