"""The scenarios of `hack.bench.groups`. Each starts on an empty cluster, and returns its figures by title."""

from __future__ import annotations

import asyncio
import math
import random
import re
import statistics
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Final

import aiohttp
from hack.bench.drain import MeasurementError, request, watch
from hack.bench.run import rate_lost
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import GroupForm, members, refusal_of_bindings
from testkit.live.pod_stream import names
from testkit.servers.client import PODS, collection_path

from berth.api.json_objects import JsonObject

Figures = dict[str, float]
"""Infinity means that the scheduler did not finish within `PATIENCE_S`, and NaN that it lacks the metric."""

DEVICE: Final = "example.com/gpu"
PATIENCE_S: Final = 180.0
_CREATORS: Final = 8
_BOUND_ONLY: Final = {"fieldSelector": "spec.nodeName!="}


class GroupBench:
    """Creates objects, and notes when a watch shows pods bound. *port* is the scheduler's."""

    def __init__(self, session: aiohttp.ClientSession, form: GroupForm, port: int) -> None:
        self.form = form
        self._session = session
        self._port = port
        self.bound_at_s: dict[str, float] = {}
        self._bound: dict[str, asyncio.Event] = defaultdict(asyncio.Event)

    async def follow(self) -> None:
        """Runs until it is cancelled. Each watch begins with the existing pods, so none is missed."""
        while True:
            async for event in watch(self._session, PODS, _BOUND_ONLY):
                if event["type"] == "ADDED":
                    name = event["object"]["metadata"]["name"]
                    self.bound_at_s.setdefault(name, time.monotonic())
                    self._bound[name].set()

    async def create(self, objects: Iterable[JsonObject]) -> None:
        left = iter(objects)

        async def creator() -> None:
            for each in left:
                await request(self._session, "POST", collection_path(each), json=each)

        await asyncio.gather(*(creator() for _ in range(_CREATORS)))

    async def create_gang(self, name: str, size: int, **spec: Any) -> list[JsonObject]:
        """Each member needs one device."""
        pods = [_with_devices(pod) for pod in members(self.form, name, size, **spec)]
        await self.create([self.form.group(name, size)])
        await self.create(pods)
        return pods

    async def delete(self, pods: list[JsonObject]) -> None:
        paths = [f"{PODS}/{name}?gracePeriodSeconds=0" for name in names(pods)]
        await asyncio.gather(*(request(self._session, "DELETE", path) for path in paths))

    async def bound(self, pods: list[JsonObject]) -> float:
        """Wait for all, and return the time of the last binding."""
        try:
            async with asyncio.timeout(PATIENCE_S):
                for name in names(pods):
                    await self._bound[name].wait()
        except TimeoutError:
            return math.inf
        return max(self.bound_at_s[name] for name in names(pods))

    async def place(self, pods: list[JsonObject]) -> float:
        """Create pods, and return the seconds until all are bound."""
        start_s = time.monotonic()
        await self.create(pods)
        return await self.bound(pods) - start_s

    async def catch_up(self, name: str) -> None:
        """Wait until the scheduler has seen all nodes and pods so far. Leaves a full node of this name."""
        await self.create([a_node(name, pods=1)])
        if math.isinf(await self.place([a_pod(name, nodeSelector=_on(name))])):
            raise MeasurementError(f"no pod was bound within {PATIENCE_S:g} s")

    async def samples(self, series: str, *, of_scheduler: bool) -> list[float]:
        """The values of the series that match a regular expression, from the scheduler or the API server."""
        server = f"https://127.0.0.1:{self._port}" if of_scheduler else ""
        async with self._session.get(f"{server}/metrics", ssl=False, raise_for_status=True) as answer:
            return [float(value) for value in re.findall(rf"^{series} (\S+)$", await answer.text(), re.MULTILINE)]


async def freed_room(bench: GroupBench, gangs: int = 9, wait_s: float = 44.0, spread_s: float = 19.0) -> Figures:
    """Gangs of 3 wait with room for 2, each for its own node. Then they get room, at times spread over a backoff."""
    nodes = [f"n{i}" for i in range(gangs)]
    blockers = [_with_devices(a_pod(f"blocker-{node}", nodeName=node), 2) for node in nodes]
    await bench.create([*(_device_node(node, 4) for node in nodes), *blockers])
    await bench.catch_up("blocked")
    waiting = [await bench.create_gang(f"gang-{node}", 3, nodeSelector=_on(node)) for node in nodes]

    async def free(i: int) -> float:
        await asyncio.sleep(wait_s + spread_s * i / gangs)
        if early := bench.bound_at_s.keys() & names(waiting[i]):
            raise MeasurementError(f"bound without room for their gang: {sorted(early)}")
        start_s = time.monotonic()
        await bench.delete([blockers[i]])
        return await bench.bound(waiting[i]) - start_s

    took_s = await asyncio.gather(*map(free, range(gangs)))
    return {"room freed to gang bound, median s": statistics.median(took_s), "the same, worst s": max(took_s)}


async def makespan(bench: GroupBench, jobs: int = 60, mean_s: float = 2.0) -> Figures:
    """Jobs of 1 to 8 pods share 16 devices. A job runs from its last binding, and then its pods are deleted."""
    chance = random.Random(1)
    plan = [(chance.randint(1, 8), mean_s * chance.uniform(0.5, 1.5)) for _ in range(jobs)]
    await bench.create(_device_node(f"n{i}", 4) for i in range(4))
    await bench.catch_up("ready")

    async def run(pods: list[JsonObject], run_s: float) -> float:
        end_s = await bench.bound(pods) + run_s
        if math.isfinite(end_s):
            await asyncio.sleep(end_s - time.monotonic())
            await bench.delete(pods)
        return end_s

    start_s = time.monotonic()
    running = []
    for number, (size, run_s) in enumerate(plan):
        running.append(asyncio.create_task(run(await bench.create_gang(f"job-{number}", size), run_s)))
    took_s = max(await asyncio.gather(*running)) - start_s
    return {f"{jobs} jobs, makespan s": took_s, "the same / lower bound": took_s / _lower_bound_s(plan, 16)}


async def refused_binding(bench: GroupBench, seconds: float = 3.0) -> Figures:
    """Admission refuses the binding of one member of 4. The API server counts the requests."""
    refusals = r'apiserver_request_total\{code="4\d\d".*subresource="binding".*\}'
    await bench.create([*refusal_of_bindings("refused-3"), _device_node("n", 4)])
    await asyncio.sleep(3.0)  # the API server loads policies once a second
    before = sum(await bench.samples(refusals, of_scheduler=False))
    await bench.create_gang("refused", 4)
    await asyncio.sleep(seconds)
    count = sum(await bench.samples(refusals, of_scheduler=False)) - before
    if not count:
        raise MeasurementError("no binding was refused")
    return {f"refused bindings in {seconds:g} s": count}


async def singles(bench: GroupBench, count: int = 500, rounds: int = 40) -> Figures:
    """Single pods arrive, in turns with and without an older gang of 64 that has room for 8."""
    await bench.create(_device_node(f"n{i}", int(i < 8)) for i in range(100))
    rates: dict[bool, list[float]] = {False: [], True: []}
    for number in range(2 * rounds):
        is_behind = number % 4 in (1, 2)  # neither always goes first
        await bench.catch_up(f"round-{number}")
        gang = await bench.create_gang(f"large-{number}", 64) if is_behind else []
        await asyncio.sleep(1.0)
        pods = [a_pod(f"single-{number}-{i}", cpu="10m") for i in range(count)]
        rates[is_behind].append(count / await bench.place(pods))
        if is_behind and not rates[is_behind][-1]:  # a pod starves, and each round would take `PATIENCE_S`
            break
        await bench.delete(gang)
        await bench.delete(pods)
    alone = statistics.median(rates[False])
    behind = statistics.median(rates[True])
    lost, error = rate_lost(rates[False], rates[True])
    return {
        f"{count} single pods, pods/s": alone,
        "the same behind an unfit gang": behind,
        "rate lost, %": lost,
        "its standard error": error,
    }


async def held_room(bench: GroupBench) -> Figures:
    """A gang of 10 has room for 9. A single pod then needs one of these devices."""
    await bench.create([_device_node("n", 9)])
    await bench.catch_up("ready")
    await bench.create_gang("unfit", 10)
    await asyncio.sleep(2.0)
    return {"wait for room beside an unfit gang, s": await bench.place([_with_devices(a_pod("single"))])}


async def large_gang(bench: GroupBench, size: int = 1000, nodes: int = 5000) -> Figures:
    """The times count from the creation of the last member."""
    await bench.create(a_node(f"n{i}") for i in range(nodes))
    pods = members(bench.form, "large", size, cpu="1")
    await bench.create([bench.form.group("large", size)])
    await bench.create(pods[:-1])
    await bench.catch_up("ready")
    start_s = time.monotonic()
    await bench.create(pods[-1:])
    last_s = await bench.bound(pods)
    first_s = min(bench.bound_at_s.get(name, math.inf) for name in names(pods))
    decided_s = await bench.samples("scheduler_podgroup_scheduling_algorithm_duration_seconds_sum", of_scheduler=True)
    return {
        f"{size} members, {nodes} nodes: decided, s": sum(decided_s) or math.nan,
        "the same, first bound, s": first_s - start_s,
        "the same, all bound, s": last_s - start_s,
    }


SCENARIOS: Final[Mapping[str, Callable[[GroupBench], Awaitable[Figures]]]] = {
    "freed_room": freed_room,
    "makespan": makespan,
    "refused_binding": refused_binding,
    "singles": singles,
    "held_room": held_room,
    "large_gang": large_gang,
}


def _lower_bound_s(plan: Sequence[tuple[int, float]], devices: int) -> float:
    """No schedule is shorter than the longest job, or than all work on devices that are never idle."""
    return max(sum(size * run_s for size, run_s in plan) / devices, *(run_s for _, run_s in plan))


def _on(node: str) -> dict[str, str]:
    return {"kubernetes.io/hostname": node}


def _device_node(name: str, devices: int) -> JsonObject:
    node = a_node(name)
    node["status"] = {field: {**amounts, DEVICE: str(devices)} for field, amounts in node["status"].items()}
    return node


def _with_devices(pod: JsonObject, count: int = 1) -> JsonObject:
    pod["spec"]["containers"][0]["resources"] = {field: {DEVICE: str(count)} for field in ("requests", "limits")}
    return pod
