"""`World`: the real core with an API server in memory, in virtual time."""

import asyncio
import time
import warnings
import weakref
from collections import Counter, deque
from collections.abc import Iterable, Mapping
from datetime import UTC
from functools import partial
from inspect import iscoroutinefunction
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, parse_time
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.cluster.stores.kinds import POD
from berth.core.config.effective import EffectiveConfig
from berth.core.extending.adapter import LOST_SCORES, Adapter
from berth.core.extending.plugin_warnings import adapters_of
from berth.core.framework.user_plugin_messages import TIMER
from berth.core.messages.core_events import Answered, CoreEvent, ScheduleOne, Tick
from berth.core.messages.instructions import CallPlugin, CancelWrite, DeletePod, Instruction, Write
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduler import Scheduler, request_rules
from berth.process.runtime.plugin_host import PluginHost
from berth.simulated.worlds.core_link import SimulatedInformers
from berth.testing.stepped_loop import SteppedLoop
from berth.testing.world_api import AnyObject, ObjectKey, ObjectStore, WorldApi, key_of, manifest_of
from berth.testing.world_config import world_config
from berth.tools.configs.config_loading import registry_of
from berth.v1 import Plugin

_THREAD_POLL_S: Final = 0.001  # real time; a test waits about this long for each call in a thread
_SILENCE_S: Final = 10.0  # real time; after it, the server of a timer counts as hanging
_SHORTEST_STEP_S: Final = 1e-6  # seconds since 1970 are no finer as floats
_MOST_ATTEMPTS_AT_ONCE: Final = 20  # of one pod; a hint may requeue it after each failure


class PodOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """A pod's state, and its last attempt.

    Attributes:
        node: the node that it is bound to, or None.
        message: why the pod is pending. Empty if no attempt has failed, and no plugin has rejected the pod.
        nominated: its nominated node, or None.
        refused: the reason for each node that a filter rejected.
        scores: the weighted scores of the feasible nodes, by plugin and node.
    """

    node: str | None = None
    message: str = ""
    nominated: str | None = None
    refused: Mapping[str, str] = {}
    scores: Mapping[str, Mapping[str, int]] = {}


class _Recorder(Observer):
    wants_nodes = True

    def __init__(self) -> None:
        self.outcomes: dict[str, PodOutcome] = {}
        self.attempts: Counter[str] = Counter()
        self.faults: list[str] = []

    def nodes_evaluated(self, pod: Pod, reasons: Mapping[str, str], scores: Mapping[str, Mapping[str, int]]) -> None:
        self.outcomes[pod.key] = PodOutcome(refused=reasons, scores=scores)
        self.attempts[pod.key] += 1

    def plugin_failed(self, plugin: str, point: str, _kind: str, message: str, /) -> None:
        self.faults.append(f"{plugin} failed in {point}: {message}")


class World:
    """A scheduler and its cluster. Each method returns when the scheduler is idle.

    Attributes:
        api: the API server as plugins see it.
        evicted: the names of the preempted pods.
        faults: one line for each plugin error, even if it failed no pod.
    """

    def __init__(self, effective: EffectiveConfig, objects: Iterable[AnyObject], start_s: float) -> None:
        self._recorder = _Recorder()
        self._events = deque[CoreEvent]()
        self._start_s = start_s
        cluster = Cluster(request_rules(effective.features))
        cluster.attached(KubeletRejections).is_on = False  # no kubelet starts the pods that a test deletes
        self._scheduler = Scheduler(
            effective.config,
            effective.features,
            registry=registry_of(effective),
            cluster=cluster,
            observer=self._recorder,
        )
        self._loop = loop = SteppedLoop()
        inform = partial(_inform, SimulatedInformers(self._scheduler), self._events, {})
        self._store = ObjectStore(inform, lambda: start_s + loop.elapsed_s)
        self.api: WorldApi = WorldApi(self._store)
        self.evicted: list[str] = []
        self.faults: list[str] = self._recorder.faults
        self._host = PluginHost(self.api, self._events.append)
        self._calls: dict[int, asyncio.Task[Answered]] = {}
        self._in_threads: set[int] = set()
        self._async_timers: list[asyncio.Task[Answered]] = []  # those that have just been called
        self._warned: set[str] = set()
        weakref.finalize(self, loop.end)  # so no part may refer to the world
        for each in objects:
            self._store.put(key_of(each), manifest_of(each))
        self._events.append(Tick())  # starts `run`, after the watches are filled
        self._settle()

    def place(self, pod: AnyObject) -> PodOutcome:
        """Create a pod, replacing one of its name, and let the scheduler try it."""
        profile = msgspec.convert(manifest_of(pod), Pod).spec.scheduler_name
        if profile not in self._scheduler.profiles:
            raise ValueError(f"the pod has the schedulerName {profile}: want {' or '.join(self._scheduler.profiles)}")
        if key_of(pod) in self._store.objects:
            self.delete(pod)
        self.update(pod)
        return self.outcome(pod)

    def outcome(self, pod: AnyObject) -> PodOutcome:
        """A pod's current state. Raises `ApiError` if it is gone."""
        stored = msgspec.convert(self._store.get(key_of(pod)), Pod)
        return replace(
            self._recorder.outcomes.get(stored.key, PodOutcome()),
            node=stored.spec.node_name or None,
            message=next((each.message for each in stored.status.conditions if each.type == "PodScheduled"), ""),
            nominated=stored.status.nominated_node_name or None,
        )

    def get(self, obj: AnyObject) -> dict[str, Any]:
        """An object's current manifest. Raises `ApiError` if it is gone."""
        return manifest_of(self._store.get(key_of(obj)))

    def update(self, *objects: AnyObject) -> None:
        """Create or replace objects, all before the next attempt. A bound pod keeps its node."""
        for each in objects:
            self._store.put(key_of(each), manifest_of(each))
        self._settle()

    def delete(self, *objects: AnyObject) -> None:
        """Delete the objects with these names."""
        for key in map(key_of, objects):
            self._store.delete(key)
            if key.plural == POD.plural:
                self._recorder.outcomes.pop(f"{key.namespace}/{key.name}", None)
        self._settle()

    def advance(self, seconds: float) -> None:
        """Let time pass for backoffs, timers, `not_before`, `permit` and `asyncio.sleep`."""
        loop = self._loop
        end_s = self._loop.elapsed_s + seconds
        self._settle()
        while loop.elapsed_s < end_s:
            next_s = min(loop.next_timer_s, self._scheduler.wake_at_s - self._start_s)
            loop.elapsed_s = min(end_s, max(next_s, loop.elapsed_s + _SHORTEST_STEP_S))
            self._events.append(Tick())
            self._settle()

    def plugin[P: Plugin](self, cls: type[P]) -> P:
        """The object of this class, from the first profile that has one."""
        for profile in self._scheduler.profiles.values():
            for each in profile.plugins.values():
                if isinstance(each, Adapter) and isinstance(each.plugin, cls):
                    return each.plugin
        raise ValueError(f"no profile enables {cls.__name__}")

    def _settle(self) -> None:
        attempts = self._recorder.attempts
        attempts.clear()
        while True:
            while self._events:
                for each in self._scheduler.handle(self._events.popleft(), self._start_s + self._loop.elapsed_s):
                    self._perform(each)
            self._run_calls()
            if not self._events:
                if not self._scheduler.has_work or max(attempts.values(), default=0) >= _MOST_ATTEMPTS_AT_ONCE:
                    break
                self._events.append(ScheduleOne())
        for adapter in adapters_of(self._scheduler.profiles.values()):
            if adapter.has_lost_scores and adapter.name not in self._warned:
                self._warned.add(adapter.name)
                warnings.warn(f"plugin {adapter.name}: {LOST_SCORES}", stacklevel=3)

    def _run_calls(self) -> None:
        """Run the background calls of plugins until all of them wait.

        Threads take no virtual time, so they are waited for. The exception is a plain `run`, which never ends.
        The requests of an async timer take none either.
        """
        self._loop.run_until_idle()
        while any(not self._calls[each].done() for each in self._in_threads & self._calls.keys()):
            time.sleep(_THREAD_POLL_S)
            self._loop.run_until_idle()
        self._in_threads.clear()
        while any(not each.done() for each in self._async_timers) and self._loop.await_sockets(_SILENCE_S):
            self._loop.run_until_idle()
        self._async_timers.clear()
        self._events += [self._calls.pop(each).result() for each, task in list(self._calls.items()) if task.done()]

    def _perform(self, instruction: Instruction) -> None:
        match instruction:
            case Write():
                self._events.append(self._store.write(instruction))
                if isinstance(instruction.request, DeletePod):
                    self.evicted.append(instruction.request.pod.metadata.name)
            case CallPlugin(call_id, call):
                self._calls[call_id] = self._loop.create_task(self._host.answer(instruction))
                if call.timeout_s is not None and not iscoroutinefunction(call.work):
                    self._in_threads.add(call_id)
                elif call.point == TIMER:
                    self._async_timers.append(self._calls[call_id])
            case CancelWrite() if instruction.id in self._calls:
                self._calls.pop(instruction.id).cancel()


def _inform(
    informers: SimulatedInformers,
    events: deque[CoreEvent],
    shown: dict[ObjectKey, JsonObject],
    key: ObjectKey,
    obj: JsonObject,
    is_gone: bool,
) -> None:
    old = shown.pop(key, None)
    if not is_gone:
        shown[key] = obj
    events += informers.events(key.group_version.rpartition("/")[0], key.plural, old, shown.get(key))


def a_world(
    *objects: AnyObject,
    plugins: Iterable[type[Plugin]] = (),
    args: Mapping[str, Any] | None = None,
    config: Mapping[str, Any] | Path | str | None = None,
    now: str = "2030-01-07T12:00:00Z",
    kubernetes: str | None = None,
    gates: Mapping[str, bool] | None = None,
) -> World:
    """A cluster with a scheduler that has all default plugins and yours.

    Args:
        objects: nodes, pods, and manifests of any kind.
        plugins: your classes. Without *config*, each is enabled at all its points, with weight 1. Default plugins
            that conflict with it are disabled.
        args: arguments by plugin name, if there is no *config*.
        config: a configuration file, or its fields. It may also enable installed plugins.
        now: the time at the start; the default is a Monday.
        kubernetes: a version such as `"1.36"`; the default is `"1.37"`.
        gates: feature gates. A method for placements turns on those that it needs.

    Raises:
        ValueError: a class is not a valid plugin.
        ConfigError: the arguments or the configuration are invalid.
    """
    start = parse_time(now)
    start_s = start.replace(tzinfo=start.tzinfo or UTC).timestamp()
    return World(world_config(plugins, args or {}, config, kubernetes, gates or {}), objects, start_s)
