"""Plays a case of `hack.bench.quota_peers` on an API server, as the kubelets and as the controller of the jobs.

A job that loses a pod loses all, and starts again from its beginning. A single pod is replaced at once, as by a
Deployment; a gang once its old pods are gone, as by a Job.
"""

from __future__ import annotations

import asyncio
import itertools
import math
import statistics
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any, Final

import aiohttp
from hack.bench.drain import ALL_PODS, MeasurementError, request, version_now, watch
from hack.bench.quota_cases import Case, Job
from testkit.live.quotas import GPU, a_team_pod
from testkit.servers.client import PATCHES, collection_path

from berth.api.json_objects import JsonObject

GRACE_S: Final = 1
_CREATORS: Final = 8


@dataclass(eq=False)
class Run:
    """The course of one job."""

    job: Job
    name: str
    namespace: str
    arrived_s: float = math.inf
    first_start_s: float = math.inf
    ended_s: float = math.inf
    spans: list[tuple[float, float]] = field(default_factory=list)  # in which it ran; all but a last one were lost
    evictions: int = 0
    evicted_pods: int = 0


@dataclass(eq=False)
class _Pod:
    path: str
    is_lost: asyncio.Event  # of all pods of one start of a job
    is_bound: asyncio.Event = field(default_factory=asyncio.Event)
    is_running: asyncio.Event = field(default_factory=asyncio.Event)
    is_leaving: asyncio.Event = field(default_factory=asyncio.Event)


class Play:
    """One case. *dressed* adds to a job's pod what its scheduler needs, and *namespaces* are those of the teams."""

    def __init__(
        self,
        session: aiohttp.ClientSession,
        case: Case,
        namespaces: Mapping[str, str],
        dressed: Callable[[JsonObject, Run], JsonObject],
    ) -> None:
        self.runs = [Run(job, f"job-{number}", namespaces[job.team]) for number, job in enumerate(case.jobs)]
        self._session = session
        self._case = case
        self._dressed = dressed
        self._pods: dict[tuple[str, str], _Pod] = {}
        self._turns = asyncio.Semaphore(_CREATORS)
        self._tasks: list[asyncio.Task[None]] = []
        self._group = asyncio.TaskGroup()

    async def play(self) -> dict[str, float]:
        """Play until all jobs that fit a node have ended, or the case's patience has. Return the figures."""
        version = await version_now(self._session, ALL_PODS)
        fitting = [run for run in self.runs if run.job.gpus <= max(self._case.nodes)]
        limit_s = max(job.at_s for job in self._case.jobs) + self._case.patience_s
        try:
            async with self._group:
                self._start(self._follow(version))
                start_s = time.monotonic()
                lives = {run: self._start(self._live(run, start_s + run.job.at_s)) for run in self.runs}
                await asyncio.wait([lives[run] for run in fitting], timeout=limit_s)
                for task in self._tasks:
                    task.cancel()
        except* MeasurementError as errors:
            raise MeasurementError(errors.exceptions[0]) from errors
        return figures_of(self._case, fitting, time.monotonic())

    def _start(self, work: Any) -> asyncio.Task[None]:
        self._tasks.append(self._group.create_task(work))
        return self._tasks[-1]

    async def _follow(self, version: str) -> None:
        while True:
            async for event in watch(self._session, ALL_PODS, {"resourceVersion": version}):
                if event.get("type") not in ("ADDED", "MODIFIED", "DELETED"):
                    raise MeasurementError(f"the watch of pods failed: {event}")
                meta = event["object"]["metadata"]
                version = meta["resourceVersion"]
                if pod := self._pods.get((meta["namespace"], meta["name"])):
                    if event["object"]["spec"].get("nodeName") and not pod.is_bound.is_set():
                        pod.is_bound.set()
                        self._start(self._as_kubelet(pod))
                    if event["type"] == "DELETED" or "deletionTimestamp" in meta:
                        pod.is_leaving.set()
                        pod.is_lost.set()

    async def _as_kubelet(self, pod: _Pod) -> None:
        await self._set_phase(pod, "Running")
        pod.is_running.set()
        await pod.is_leaving.wait()
        await asyncio.sleep(GRACE_S)
        await self._set_phase(pod, "Failed")
        await self._write("DELETE", f"{pod.path}?gracePeriodSeconds=0")

    async def _live(self, run: Run, at_s: float) -> None:
        await asyncio.sleep(at_s - time.monotonic())
        for attempt in itertools.count():
            is_lost = asyncio.Event()
            async with self._turns:
                names = (f"{run.name}-{attempt}-{number}" for number in range(run.job.pods))
                pods = await asyncio.gather(*(self._create(run, name, is_lost) for name in names))
            run.arrived_s = min(run.arrived_s, time.monotonic())
            running = self._start(self._run(run, pods))
            await asyncio.wait([running, self._start(is_lost.wait())], return_when=asyncio.FIRST_COMPLETED)
            if running.done():
                await asyncio.gather(*(self._set_phase(pod, "Succeeded") for pod in pods))
                return
            running.cancel()
            bound = sum(pod.is_bound.is_set() for pod in pods)
            run.evictions += bound > 0
            run.evicted_pods += bound
            if len(pods) > 1:
                await asyncio.gather(*(self._write("DELETE", pod.path) for pod in pods))
                await asyncio.sleep(1.5 * GRACE_S)

    async def _run(self, run: Run, pods: Sequence[_Pod]) -> None:
        for pod in pods:
            await pod.is_running.wait()
        start_s = time.monotonic()
        run.first_start_s = min(run.first_start_s, start_s)
        try:
            await asyncio.sleep(run.job.run_s)
            run.ended_s = time.monotonic()
        finally:
            run.spans.append((start_s, min(run.ended_s, time.monotonic())))

    async def _create(self, run: Run, name: str, is_lost: asyncio.Event) -> _Pod:
        asked = {GPU: str(run.job.gpus), **({"cpu": run.job.cpu} if run.job.cpu else {})}
        body = a_team_pod(run.namespace, name, asked, terminationGracePeriodSeconds=GRACE_S, restartPolicy="Never")
        pod = self._pods[run.namespace, name] = _Pod(f"{collection_path(body)}/{name}", is_lost)
        await request(self._session, "POST", collection_path(body), json=self._dressed(body, run))
        return pod

    async def _set_phase(self, pod: _Pod, phase: str) -> None:
        headers = {"Content-Type": PATCHES["merge"]}
        await self._write("PATCH", f"{pod.path}/status", json={"status": {"phase": phase}}, headers=headers)

    async def _write(self, method: str, path: str, **options: Any) -> None:
        """Change a pod, unless it is gone."""
        async with self._session.request(method, path, **options) as answer:
            if not answer.ok and answer.status != HTTPStatus.NOT_FOUND:
                raise MeasurementError(f"{method} {path}: {answer.status} {await answer.text()}")


def figures_of(case: Case, runs: Sequence[Run], now_s: float) -> dict[str, float]:
    waits = sorted(run.first_start_s - run.arrived_s if run.spans else math.inf for run in runs if run.job.is_watched)
    start_s = min(run.arrived_s for run in runs)
    last_s = max(run.ended_s for run in runs)
    end_s = min(last_s, now_s)
    room = sum(case.nodes) * (end_s - start_s)
    used = sum(run.job.size * (until_s - since_s) for run in runs for since_s, until_s in run.spans)
    lost = (run.job.size * (until_s - since_s) for run in runs for since_s, until_s in _lost_spans(run))
    return {
        "wait median s": statistics.median(waits),
        "wait p95 s": waits[math.ceil(0.95 * len(waits)) - 1],
        "off ideal %": 100 * _lack_gpu_s(case, runs, end_s) / room,
        "use %": 100 * used / room,
        "pods evicted": sum(run.evicted_pods for run in runs),
        "GPU s lost": sum(lost),
        "evicted twice": sum(run.evictions > 1 for run in runs),
        "makespan s": last_s - start_s,
    }


def _lost_spans(run: Run) -> list[tuple[float, float]]:
    return run.spans[:-1] if math.isfinite(run.ended_s) else run.spans[: run.evictions]


def _lack_gpu_s(case: Case, runs: Sequence[Run], end_s: float) -> float:
    """Sum, over time, what the teams have less than in the `ideal_division`."""
    times = {end_s, *(run.arrived_s for run in runs), *(at_s for run in runs for span in run.spans for at_s in span)}
    total = 0.0
    for since_s, until_s in itertools.pairwise(sorted(each for each in times if each <= end_s)):
        wanted = Counter[str]()
        used = Counter[str]()
        for run in runs:
            wanted[run.job.team] += run.job.size * (run.arrived_s <= since_s < run.ended_s)
            used[run.job.team] += run.job.size * any(first <= since_s < last for first, last in run.spans)
        total += (ideal_division(case.guarantees, wanted) - used).total() * (until_s - since_s)
    return total


def ideal_division(guarantees: Mapping[str, int], wanted: Counter[str]) -> Counter[str]:
    """Give each team what it wants of its guarantee, and each further GPU to the team that borrows least."""
    given = wanted & Counter(guarantees)
    while given.total() < sum(guarantees.values()) and (hungry := wanted - given):
        given[min(hungry, key=lambda team: given[team] - guarantees[team])] += 1
    return given
