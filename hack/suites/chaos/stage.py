"""The environment of one chaos suite: a cluster, a scheduler behind a proxy, and the oracle."""

import random
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from http.client import HTTPException
from pathlib import Path
from types import MappingProxyType
from typing import Any, NamedTuple, Self

from hack.suites.chaos.faults import FaultPlan
from hack.suites.chaos.liveness import check_liveness
from hack.suites.chaos.oracle import Oracle
from hack.suites.chaos.proxy import ChaosProxy
from hack.suites.chaos.workload import some_nodes
from testkit.live.device_claims import wipe
from testkit.live.scene import ALONE, FAST, Scene
from testkit.servers.client import NODES, PODS, ApiError, collection_path, object_path
from testkit.servers.clusters import Cluster
from testkit.servers.scheduler import COMMAND, LEADING, SYNCED, SchedulerError, SchedulerProcess

from berth.api.json_objects import JsonObject

GRACE_S = 30.0  # the lag of a watch that was refused repeatedly
LIVE_WITHIN_S = 25.0  # the longest backoff of a pod and of a watch, plus a margin
START_S = 60.0
_PAUSE_S = 0.05
_UNEXPECTED = re.compile(r"Traceback \(most recent call last\)|likely a bug|never awaited|was destroyed")


class Figures(NamedTuple):
    """The counts and violations of a suite."""

    pods: int
    bindings: int
    faults: int
    recovered_s: float
    violations: list[str]
    took: Mapping[str, float] = MappingProxyType({})
    counted: Mapping[str, int] = MappingProxyType({})


class Stage:
    """The environment of a chaos suite; a context manager.

    Args:
        cluster: with nothing in it.
        folder: for logs and configurations.
        seed: for all random choices.

    Attributes:
        chance: for the suite's own draws.
        plan: the faults of the scheduler's requests.
        broken: the violations that the suite itself found.
        took: recovery times after faults, in seconds.
    """

    def __init__(self, cluster: Cluster, folder: Path, seed: int) -> None:
        self.cluster = cluster
        self.api = cluster.api
        self.folder = folder
        self.chance = random.Random(seed)
        self.seed = seed
        self.plan = FaultPlan(seed)
        self.scene = Scene(cluster, folder)
        self.created: dict[str, JsonObject] = {}
        self.broken: list[str] = []
        self.took: dict[str, float] = {}
        self._proxies: list[ChaosProxy] = []
        self._stack = ExitStack()

    def __enter__(self) -> Self:
        self.proxy = self.add_proxy(self.plan)
        self.oracle = self._stack.enter_context(Oracle(self.api, GRACE_S))
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.scene.close()
        self._stack.close()

    def add_proxy(self, plan: FaultPlan) -> ChaosProxy:
        """Start a proxy for another client."""
        proxy = self._stack.enter_context(ChaosProxy(self.api.server, plan))
        self._proxies.append(proxy)
        return proxy

    # -- schedulers -----------------------------------------------------------------------------------------------

    def start(
        self,
        *,
        proxy: ChaosProxy | None = None,
        token: str | None = None,
        config: Mapping[str, Any] = ALONE,
        command: Sequence[str] = (),
        flags: Sequence[str] = ("--secure-port=0",),
    ) -> SchedulerProcess:
        """Start a scheduler behind a proxy, by default the first."""
        name = f"berth-{len(self.scene.schedulers)}"
        kubeconfig = (proxy or self.proxy).kubeconfig(self.folder / f"{name}.kubeconfig", token or self.api.token)
        connection = {**FAST, "kubeconfig": str(kubeconfig)}
        scheduler = SchedulerProcess(
            self.folder,
            *flags,
            config={"clientConnection": connection, **config},
            name=name,
            command=command or (str(COMMAND),),
        ).start()
        self.scene.schedulers.append(scheduler)
        return scheduler

    def start_until_synced(self) -> SchedulerProcess:
        """Start a scheduler. Restart it, as a kubelet would, until its caches have synced."""
        until = time.monotonic() + START_S
        while time.monotonic() < until:
            scheduler = self.start()
            while scheduler.is_running and time.monotonic() < until:
                if SYNCED in scheduler.log_text():
                    return scheduler
                time.sleep(_PAUSE_S)
        raise SchedulerError(f"no scheduler was in sync within {START_S:g} s\n{scheduler.log_tail()}")

    def kill_leader(self) -> None:
        """Kill the replica that leads. Raises `SchedulerError` unless another one runs, and can take over."""
        running = [each for each in self.scene.schedulers if each.is_running]
        leaders = [each for each in running if LEADING in each.log_text()]
        if len(leaders) != 1 or running == leaders:
            logs = "\n".join(each.log_tail() for each in self.scene.schedulers)
            raise SchedulerError(f"want a leader and a standby, got {len(leaders)} of {len(running)} leading\n{logs}")
        leaders[0].kill()
        self.plan.note("killed")

    # -- what users do ----------------------------------------------------------------------------------------------

    def create_nodes(self, count: int = 15) -> None:
        """Create the nodes."""
        self.create_with_retry(some_nodes(count))

    def create_with_retry(self, objects: Iterable[JsonObject], every_s: float = 0.0) -> None:
        """Create objects, and retry on errors."""
        for obj in objects:
            while not self._create(obj):
                time.sleep(_PAUSE_S)
            time.sleep(every_s)

    def delete(self, path: str) -> None:
        """Delete an object, and retry on errors. A missing object counts as deleted."""
        while True:
            try:
                self.api.delete(path)
            except ApiError as refused:
                if refused.reason == "NotFound":
                    return
            except OSError, HTTPException:
                time.sleep(_PAUSE_S)
            else:
                return

    def wait_bound(self, share: float, deadline_s: float = 60.0) -> None:
        """Wait until this share of the created pods is bound."""
        wanted = share * len(self.created)

        def enough() -> bool:
            try:
                return len(self.scene.placements()) >= wanted
            except OSError, HTTPException, ApiError:
                return False

        self.scene.until(f"{share:.0%} of {len(self.created)} pods are bound", enough, deadline_s)

    def _create(self, obj: JsonObject) -> bool:
        try:
            self.api.create(obj)
        except ApiError as refused:
            if refused.reason != "AlreadyExists":
                return False
        except OSError, HTTPException:
            return False
        if obj["kind"] == "Pod":
            self.created[object_path(obj)] = obj
        return True

    # -- the end ----------------------------------------------------------------------------------------------------

    def finish(self) -> Figures:
        """End all faults, and check the result."""
        for proxy in self._proxies:
            proxy.plan.heal()
        if not any(scheduler.is_running for scheduler in self.scene.schedulers):
            self.broken.append(f"no scheduler runs any more\n{self.scene.schedulers[-1].log_tail()}")
        verdict = check_liveness(self.oracle, LIVE_WITHIN_S)
        self.broken += [f"{text} for {verdict.took_s:.1f} s after the last fault" for text in verdict.waiting]
        self.oracle.judge.wait_no_longer(float("inf"))
        for scheduler in self.scene.schedulers:
            self.broken += [f"{scheduler.name} logged {text!r}" for text in _UNEXPECTED.findall(scheduler.log_text())]
        return Figures(
            pods=len(self.created),
            bindings=self.oracle.judge.bindings,
            faults=sum(proxy.plan.counts.total() for proxy in self._proxies),
            recovered_s=verdict.took_s,
            violations=[*self.oracle.violations, *self.broken],
            took=self.took,
        )

    def clear(self) -> None:
        """Leave nothing for the next suite."""
        self.scene.close()
        self.api.wipe(sorted({*map(collection_path, self.created.values())} - {PODS}))  # of other namespaces
        wipe(self.api)
        self.api.wipe()


def path_of_node(name: str) -> str:
    return f"{NODES}/{name}"
