"""The two clusters on which ``hack.bench.full`` plays its scene: the core alone, and a real API server."""

import contextlib
import gc
import itertools
import json
import queue
import subprocess
import tempfile
import time
from collections import deque
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from http import HTTPStatus
from pathlib import Path
from typing import Final, NamedTuple, Protocol

from hack.bench.batch import stored_writes
from hack.bench.drain import MeasurementError
from hack.bench.full_jobs import GRACE_S
from hack.bench.full_plugins import config_with
from testkit.live.background import Watch
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.controlplane import ControlPlane
from testkit.servers.usage import usage_of

from berth.api.json_objects import JsonObject, merge_patch, rfc3339
from berth.contrib.device_packing import DevicePacking
from berth.core.config.effective import ConfigLoader
from berth.core.config.options import RunOptions
from berth.core.extending.plugin_class import describe
from berth.core.messages.core_events import Answered, CoreEvent, ScheduleOne, Tick
from berth.core.messages.instructions import CallPlugin, DeletePod, RecordEvent, Write
from berth.core.messages.metrics_observer import Observer
from berth.core.registry import IN_TREE
from berth.core.scheduler import Scheduler
from berth.simulated.worlds.core_link import SimulatedInformers
from berth.testing.world_api import ObjectKey, ObjectStore, key_of
from berth.v1 import Plugin

_FIRST_S: Final = 1_800_000_000.0
_TICK_S: Final = 1e-5  # of the stopwatch at each reading, if work takes no time; searches need it to move
_YOUNG_OBJECTS: Final = 100_000  # before the garbage collector runs, as in Berth's process


class Cost(NamedTuple):
    """The work of a scheduler so far. Only the core counts its attempts."""

    cpu_s: float
    writes: int
    attempts: int | None = None


class MeasuredCluster(Protocol):
    """An API server with a scheduler. *on_pod* gets each new version of a pod that has a node."""

    on_pod: Callable[[JsonObject], None]

    def now_s(self) -> float: ...

    def create(self, obj: JsonObject, age_s: float = 0.0) -> None:
        """A real API server ignores the age."""

    def set_status(self, obj: JsonObject, status: JsonObject) -> None: ...

    def delete(self, obj: JsonObject) -> None: ...

    def start_scheduler(self) -> None:
        """Start it, in place of one that runs."""

    def run(self, at_most_s: float) -> None:
        """Let time pass. This returns early after a call of *on_pod*."""

    def cost(self) -> Cost: ...


def time_text(at_s: float) -> str:
    return rfc3339(datetime.fromtimestamp(at_s, UTC))


class CoreAlone(Observer):
    """The core with an API server that answers at once. Each event counts as a write; the process merges some.

    If work *takes_time*, the clock moves by the core's CPU time. Otherwise a run can be repeated exactly.
    """

    def __init__(self, *, takes_time: bool, plugins: Sequence[type[Plugin]] = ()) -> None:
        self._plugins = plugins
        self.on_pod: Callable[[JsonObject], None] = lambda _pod: None
        self.stopwatch = time.thread_time if takes_time else itertools.count(0.0, _TICK_S).__next__
        self._takes_time = takes_time
        self._now_s = _FIRST_S
        self._store = ObjectStore(self._changed, self.now_s)
        self._shown: dict[ObjectKey, JsonObject] = {}
        self._events = deque[CoreEvent]()
        self._on_nodes = deque[JsonObject]()
        self._scheduler: Scheduler | None = None
        self._cpu_s = 0.0
        self._writes = 0
        self._attempts = 0

    def now_s(self) -> float:
        return self._now_s

    def cost(self) -> Cost:
        return Cost(self._cpu_s, self._writes, self._attempts)

    def algorithm_finished(self, *_facts: object) -> None:
        self._attempts += 1

    def group_attempt_finished(self, *_facts: object) -> None:
        self._attempts += 1

    def create(self, obj: JsonObject, age_s: float = 0.0) -> None:
        created = {"metadata": {"creationTimestamp": time_text(self._now_s - age_s)}}
        self._store.put(key_of(obj), merge_patch(obj, created))

    def set_status(self, obj: JsonObject, status: JsonObject) -> None:
        if (key := key_of(obj)) in self._store.objects:
            self._store.patch(key, {"status": status})

    def delete(self, obj: JsonObject) -> None:
        if (key := key_of(obj)) in self._store.objects:
            self._store.delete(key)

    def start_scheduler(self) -> None:
        plugins = {plugin.__name__: describe(plugin) for plugin in (DevicePacking, *self._plugins)}
        with tempfile.TemporaryDirectory() as folder:
            config = Path(folder, "scheduler.yaml")
            config.write_text(json.dumps(config_with(self._plugins)), encoding="utf-8")
            loaded = ConfigLoader(RunOptions(config=str(config)), IN_TREE, lambda _: plugins).for_server(None)
        self._scheduler = Scheduler(loaded.config, loaded.features, registry={**IN_TREE, **plugins}, observer=self)
        self._informers = SimulatedInformers(self._scheduler)
        self._events.clear()
        for key in sorted(self._shown, key=lambda key: (key.plural == "pods", key.namespace)):
            self._watch(key, None, self._shown[key])
        if self._takes_time:
            gc.freeze()
            gc.set_threshold(_YOUNG_OBJECTS)

    def run(self, at_most_s: float) -> None:
        end_s = self._now_s + at_most_s
        scheduler = self._scheduler
        while scheduler and self._now_s < end_s and not self._on_nodes:
            if self._events:
                self._handle(scheduler, self._events.popleft())
            elif scheduler.wake_at_s <= self._now_s:
                self._handle(scheduler, Tick())
            elif scheduler.has_work:
                self._handle(scheduler, ScheduleOne())
            else:
                self._now_s = min(end_s, scheduler.wake_at_s)
        while self._on_nodes:
            self.on_pod(self._on_nodes.popleft())

    def _handle(self, scheduler: Scheduler, event: CoreEvent) -> None:
        start_s = time.thread_time()
        instructions = scheduler.handle(event, self._now_s)
        spent_s = time.thread_time() - start_s
        self._cpu_s += spent_s
        self._now_s += spent_s * self._takes_time
        for instruction in instructions:
            if isinstance(instruction, RecordEvent):
                self._writes += 1
            elif isinstance(instruction, CallPlugin):
                self._events.append(Answered(instruction.id, object=instruction.call.work()))
            elif isinstance(instruction, Write):
                answer = self._write(instruction)
                self._events.extend([answer] * bool(instruction.id))

    def _write(self, write: Write) -> Answered:
        """A patch that changes nothing is not counted, because the process does not send it."""
        changes = len(self._events)
        if not isinstance(write.request, DeletePod):
            answer = self._store.write(write)
        else:
            answer = Answered(write.id)
            if (key := key_of(write.request.pod)) in self._store.objects:
                self._store.patch(key, {"metadata": {"deletionTimestamp": time_text(self._now_s + GRACE_S)}})
        self._writes += len(self._events) > changes
        return answer

    def _changed(self, key: ObjectKey, obj: JsonObject, is_gone: bool) -> None:
        old = self._shown.get(key)
        if is_gone:
            del self._shown[key]
        else:
            self._shown[key] = obj
        if self._scheduler is not None:
            self._watch(key, old, None if is_gone else obj)
            if key.plural == "pods" and not is_gone and obj["spec"].get("nodeName"):
                self._on_nodes.append(obj)

    def _watch(self, key: ObjectKey, old: JsonObject | None, new: JsonObject | None) -> None:
        self._events.extend(self._informers.events(key.group_version.rpartition("/")[0], key.plural, old, new))


class RealServer:
    """A scheduler's *command* on a control plane. Its process and the watch end with the *stack*."""

    def __init__(self, plane: ControlPlane, command: Sequence[str], stack: contextlib.ExitStack) -> None:
        self.on_pod: Callable[[JsonObject], None] = lambda _pod: None
        self._api = plane.client()
        self._etcd = ApiClient(plane.etcd_url)
        self._command = command
        self._log = Path(plane.folder, "scheduler.log")
        self._stack = stack
        self._process: subprocess.Popen[bytes] | None = None
        self._on_nodes = queue.SimpleQueue[JsonObject]()
        self._own_writes = 0
        self._earlier_cpu_s = 0.0

    def now_s(self) -> float:
        return time.time()

    def cost(self) -> Cost:
        """Raises `MeasurementError` if the scheduler has ended."""
        if self._process and self._process.poll() is not None:
            raise MeasurementError(f"the scheduler has ended: {self._log.read_text(errors='replace')[-2000:]}")
        cpu_s = usage_of(self._process.pid).cpu_s if self._process else 0.0
        return Cost(self._earlier_cpu_s + cpu_s, stored_writes(self._etcd) - self._own_writes)

    def create(self, obj: JsonObject, age_s: float = 0.0) -> None:
        del age_s
        self._api.create(obj)
        self._own_writes += 1

    def set_status(self, obj: JsonObject, status: JsonObject) -> None:
        self._unless_gone(lambda: self._api.patch(f"{object_path(obj)}/status", {"status": status}), 1)

    def delete(self, obj: JsonObject) -> None:
        self._unless_gone(
            lambda: self._api.delete(object_path(obj)), 2 if obj["kind"] == "Pod" else 1
        )  # mark and delete

    def _unless_gone(self, request: Callable[[], object], writes: int) -> None:
        try:
            request()
        except ApiError as error:
            if error.status != HTTPStatus.NOT_FOUND:
                raise
        else:
            self._own_writes += writes

    def start_scheduler(self) -> None:
        if self._process is None:
            self._stack.enter_context(Watch(self._api, "/api/v1/pods", self._follow))
        else:
            self._earlier_cpu_s = self.cost().cpu_s
            self._process.kill()
        with self._log.open("ab") as log:
            self._process = self._stack.enter_context(subprocess.Popen(self._command, stdout=log, stderr=log))
        self._stack.callback(self._process.kill)

    def _follow(self, pod: JsonObject, is_gone: bool) -> None:
        if not is_gone and pod["spec"].get("nodeName"):
            self._on_nodes.put(pod)

    def run(self, at_most_s: float) -> None:
        with contextlib.suppress(queue.Empty):
            self.on_pod(self._on_nodes.get(timeout=at_most_s))
