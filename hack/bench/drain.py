"""Measures throughput: creates pending pods, starts a scheduler, and watches until all pods are done.

The pods are created first, so that their creation does not limit the rate. The clock starts with the scheduler's first
write to a pod, which is a binding or an eviction. It is read at the last pod, and again at the last event, because a
scheduler may write its events after its bindings. Watches on the API server tell both moments.
"""

import asyncio
import json
import ssl
import time
from asyncio.subprocess import Process
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import aiohttp
from hack.bench.workload import Done, Workload
from testkit.servers.client import ApiClient, collection_path
from testkit.servers.controlplane import ControlPlane
from testkit.servers.usage import Usage, usage_of

CREATORS = 24  # requests in flight while the cluster is filled
KILL_AFTER_S = 10.0
LOG_TAIL_LINES = 15
ALL_PODS = "/api/v1/pods"
ALL_EVENTS = "/apis/events.k8s.io/v1/events"
QUIET_S = 2.0  # without an event, after which none is expected: Berth holds events back for at most a second


class MeasurementError(Exception):
    """The scheduler exited or did not finish. The message has the end of its log."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Measurement:
    pods_per_s: float  # from the first write to the last pod
    pods_per_s_since_start: float  # from the start of the process to the last
    cpu_ms_per_pod: float  # of the scheduler and its children, from the first write to the last pod
    rss_mib: float  # at the last pod
    pods_per_s_with_events: float = 0.0  # from the first write to the last event
    cpu_ms_per_pod_with_events: float = 0.0
    events: int = 0
    start_s: float = 0.0  # from the start of the process to the first write
    start_cpu_s: float = 0.0
    servers_cpu_ms_per_pod: float = 0.0  # of the API server and etcd; it shows the speed of the machine in this run


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """The API server, credentials and timeout of a measurement."""

    server: str
    token: str
    ca_file: Path
    process_group: int  # for the scheduler
    timeout_s: float
    server_pids: tuple[int, ...] = ()

    @classmethod
    def of(cls, plane: ControlPlane, timeout_s: float = 0.0) -> Self:
        return cls(
            server=plane.server,
            token=plane.token_of("admin"),
            ca_file=plane.ca_file,
            process_group=plane.process_group,
            timeout_s=timeout_s,
            server_pids=tuple(plane.pids.values()),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Mark:
    """A time, and the resource usage of the scheduler and of the servers at that time."""

    at_s: float
    usage: Usage
    servers_cpu_s: float


class Drain:
    """Watches the measured pods and all events, from the start of a scheduler to the last of them.

    Args:
        session: requests to the API server.
        workload: defines the measured pods, and when they are done.
        process: the scheduler, just started.
        server_pids: the API server and etcd.
    """

    def __init__(
        self, session: aiohttp.ClientSession, workload: Workload, process: Process, server_pids: Sequence[int]
    ) -> None:
        self._session = session
        self._workload = workload
        self._process = process
        self._server_pids = server_pids
        self._seen: set[str] = set()
        self._start_s = time.monotonic()
        self._first = self._last = self._mark()
        self._has_written = False
        self._events = 0
        self._last_event_s = 0.0
        # A watch of the bound pods alone spares both sides the events of all others.
        self._selector = {"fieldSelector": "spec.nodeName!="} if workload.done is Done.BOUND else {}

    async def run(self, version: str, timeout_s: float) -> Measurement:
        """Follows the pods from resource version *version* on.

        Raises:
            MeasurementError: the scheduler ended, or was not done in time.
        """
        watch = asyncio.ensure_future(self._follow(version))
        end = asyncio.ensure_future(self._process.wait())
        try:
            await asyncio.wait({watch, end}, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
            if watch.done():
                watch.result()
                return self._measurement()
        finally:
            watch.cancel()
            end.cancel()
            await asyncio.gather(watch, end, return_exceptions=True)
        how = f"not done after {timeout_s} s" if not end.done() or end.cancelled() else f"ended with {end.result()}"
        raise MeasurementError(f"{how}, with {len(self._seen)} of {self._workload.pods} pods dealt with")

    async def _follow(self, version: str) -> None:
        """Watch until all pods are done and the events have ceased."""
        counting = asyncio.ensure_future(self._count_events(version))
        try:
            await self._watch(version)
            while (left_s := self._end_s() + QUIET_S - time.monotonic()) > 0:  # noqa: ASYNC110 - awaits silence
                await asyncio.sleep(left_s)
            if counting.done():
                counting.result()
        finally:
            counting.cancel()
            await asyncio.gather(counting, return_exceptions=True)

    async def _count_events(self, version: str) -> None:
        while True:
            async for change in watch(self._session, ALL_EVENTS, {"resourceVersion": version}):
                if change.get("type") not in ("ADDED", "MODIFIED", "DELETED"):
                    raise MeasurementError(f"the watch of events failed: {change}")
                version = change["object"]["metadata"]["resourceVersion"]
                if change["type"] != "DELETED":
                    self._events += 1
                    self._last_event_s = time.monotonic()

    def _end_s(self) -> float:
        return max(self._last.at_s, self._last_event_s)

    async def _watch(self, version: str) -> None:
        """Watch until all pods are done. If the watch ends early, a list fills the gap."""
        while not self.is_complete():
            async for event in watch(self._session, ALL_PODS, {"resourceVersion": version} | self._selector):
                if not self._has_written:
                    self._has_written = True
                    self._first = self._mark()
                if event["type"] in ("ADDED", "MODIFIED"):
                    self._note(event["object"])
                if self.is_complete():
                    return
            listed = await request(self._session, "GET", ALL_PODS, params=self._selector)
            for pod in listed["items"]:
                self._note(pod)
            version = listed["metadata"]["resourceVersion"]

    def is_complete(self) -> bool:
        """Say whether all measured pods are done. Their events may still follow."""
        return len(self._seen) >= self._workload.pods

    def _note(self, pod: dict[str, Any]) -> None:
        name = pod["metadata"]["name"]
        if name in self._seen or not self._workload.is_measured(name) or not self._workload.is_done(pod):
            return
        self._seen.add(name)
        if self.is_complete():
            self._last = self._mark()

    def _mark(self) -> Mark:
        servers_cpu_s = sum(usage_of(each).cpu_s for each in self._server_pids)
        return Mark(at_s=time.monotonic(), usage=usage_of(self._process.pid), servers_cpu_s=servers_cpu_s)

    def _measurement(self) -> Measurement:
        pods = self._workload.pods
        first = self._first
        last = self._last
        return Measurement(
            pods_per_s=pods / (last.at_s - first.at_s),
            pods_per_s_since_start=pods / (last.at_s - self._start_s),
            cpu_ms_per_pod=(last.usage.cpu_s - first.usage.cpu_s) * 1000 / pods,
            rss_mib=last.usage.rss_kib / 1024,
            pods_per_s_with_events=pods / (self._end_s() - first.at_s),
            cpu_ms_per_pod_with_events=(self._mark().usage.cpu_s - first.usage.cpu_s) * 1000 / pods,
            events=self._events,
            start_s=first.at_s - self._start_s,
            start_cpu_s=first.usage.cpu_s,
            servers_cpu_ms_per_pod=(last.servers_cpu_s - first.servers_cpu_s) * 1000 / pods,
        )


async def measure(workload: Workload, command: Sequence[str], target: Target, log: Path) -> Measurement:
    """Runs *command* on a freshly filled cluster and takes its figures; its output goes to *log*.

    Raises:
        MeasurementError: the command ended, or was not done after the target's timeout.
    """
    await asyncio.to_thread(ApiClient(target.server, target.token, ca_file=target.ca_file).wipe)
    async with open_session(target) as session:
        await fill(session, workload)
        version = await version_now(session, ALL_PODS)
        async with running(command, target, log) as process:
            return await Drain(session, workload, process, target.server_pids).run(version, target.timeout_s)


@asynccontextmanager
async def running(command: Sequence[str], target: Target, log: Path) -> AsyncIterator[Process]:
    """A scheduler process, until the block ends; its output goes to *log*.

    Raises:
        MeasurementError: the block raised it. The end of the log is added.
    """
    with log.open("wb") as output:
        process = await asyncio.create_subprocess_exec(
            *command,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            process_group=target.process_group,
        )
    try:
        yield process
    except MeasurementError as error:
        raise MeasurementError(f"{command[0]}: {error}\n{_tail(log)}") from error
    finally:
        await _end(process)


def _tail(log: Path) -> str:
    return "\n".join(log.read_text(encoding="utf-8", errors="replace").splitlines()[-LOG_TAIL_LINES:])


def open_session(target: Target) -> aiohttp.ClientSession:
    """Requests to the API server with the administrator's rights."""
    connector = aiohttp.TCPConnector(ssl=ssl.create_default_context(cafile=target.ca_file), limit=CREATORS + 1)
    return aiohttp.ClientSession(
        target.server,
        headers={"Authorization": f"Bearer {target.token}", "Content-Type": "application/json"},
        connector=connector,
        timeout=aiohttp.ClientTimeout(total=None),  # a watch takes as long as the measurement
    )


async def fill(session: aiohttp.ClientSession, workload: Workload) -> None:
    for item in workload.objects:
        async with session.post(collection_path(item), json=item) as answer:
            if answer.status != 409:  # left from the previous round
                answer.raise_for_status()
    await _create(session, workload.node_bodies())
    await _create(session, workload.initial_pod_bodies())
    await _create(session, workload.pod_bodies())


async def _create(session: aiohttp.ClientSession, bodies: Iterable[str]) -> None:
    left = iter(bodies)

    async def creator() -> None:
        for body in left:  # shared between the creators: each takes the next one
            await request(session, "POST", collection_path(json.loads(body)), data=body)

    async with asyncio.TaskGroup() as group:
        for _ in range(CREATORS):
            group.create_task(creator())


async def request(session: aiohttp.ClientSession, method: str, path: str, **kwargs: Any) -> dict[str, Any]:
    """Send a request, and return the decoded response.

    Raises:
        MeasurementError: it refused.
    """
    async with session.request(method, path, **kwargs) as answer:
        text = await answer.text()
        if not answer.ok:
            raise MeasurementError(f"{method} {path}: {answer.status} {text[:400]}")
        decoded: dict[str, Any] = json.loads(text)
        return decoded


async def version_now(session: aiohttp.ClientSession, path: str) -> str:
    """The current resource version of a collection, to start a watch from."""
    version: str = (await request(session, "GET", path, params={"limit": "1"}))["metadata"]["resourceVersion"]
    return version


async def watch(session: aiohttp.ClientSession, path: str, params: Mapping[str, str]) -> AsyncIterator[dict[str, Any]]:
    """The events of a collection, until the API server ends the watch."""
    async with session.get(path, params={"watch": "1", **params}) as answer:
        rest = b""
        async for chunk in answer.content.iter_any():
            *lines, rest = (rest + chunk).split(b"\n")
            for line in lines:
                yield json.loads(line)


async def _end(process: Process) -> None:
    if process.returncode is not None:
        return
    process.terminate()
    try:
        await asyncio.wait_for(process.wait(), KILL_AFTER_S)
    except TimeoutError:
        process.kill()
        await process.wait()
