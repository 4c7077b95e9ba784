"""A scheduler in its `SchedulerLoop`, with an API server in memory, in virtual time."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from testkit.builders.objects import a_cluster
from testkit.drivers.scheduler_core import DEFAULT, DrivenCluster, parts_with
from testkit.fakes.plugins import Answer, said
from testkit.fakes.scripted_api import ScriptedApi
from testkit.fakes.virtual_time import loop_clock

from berth.api.meta import ObjectReference
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FrameworkPlugin
from berth.core.framework.status import SUCCESS, Status
from berth.core.messages.core_events import CoreEvent, ScheduleOne
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduling.plugin_writes import PluginWrites
from berth.kube.clock import Clock
from berth.kube.dispatcher import Dispatcher
from berth.kube.event_recorder import EventRecorder
from berth.process.runtime.api_writes import ApiWrites
from berth.process.runtime.interrupted_bindings import InterruptedBindings
from berth.process.runtime.scheduler_loop import SchedulerLoop
from berth.testing.builders import a_node


class BindingCyclePlugin:
    """A plugin for all extension points after the choice of a node. It records its calls.

    Args:
        name: its name.
        diary: the list of calls; plugins may share it.
        ahead: its status at PreBindPreFlight.
        pre_bind: its status at PreBind.
        bind: what it says at Bind.
        takes_s: how long it takes at PreBind.
        binds_s: how long it takes at Bind.
    """

    def __init__(
        self,
        name: str = "Step",
        diary: list[str] | None = None,
        *,
        ahead: Answer = SUCCESS,
        pre_bind: Answer = SUCCESS,
        bind: Answer = SUCCESS,
        takes_s: float = 0.0,
        binds_s: float = 0.0,
    ) -> None:
        self.name = name
        self.diary = [] if diary is None else diary
        self.ahead = ahead
        self.at_pre_bind = pre_bind
        self.at_bind = bind
        self.takes_s = takes_s
        self.binds_s = binds_s
        self.handle: Any = None

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state, pod, node_name
        return SUCCESS

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        del state, pod, node_name
        self.diary.append(f"{self.name} unreserves")

    def pre_bind_pre_flight(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state, pod, node_name
        self.diary.append(f"{self.name} looks ahead")
        return said(self.ahead)

    async def pre_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state, pod, node_name
        await self.handle.writer.wait(self.takes_s).pause(self.takes_s)
        self.diary.append(f"{self.name} prepares")
        return said(self.at_pre_bind)

    async def bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state
        await self.handle.writer.wait(self.binds_s).pause(self.binds_s)
        self.diary.append(f"{self.name} binds {pod.key} to {node_name}")
        return said(self.at_bind)

    def post_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        del state, pod, node_name
        self.diary.append(f"{self.name} hears of it")


class HeardEvents(EventRecorder):
    """Keeps events instead of posting them."""

    def __init__(self) -> None:
        super().__init__(ScriptedApi(), hostname="here", qps=-1, burst=0)
        self.heard: list[tuple[str, str, str, str]] = []  # type, reason, action, note

    def event(
        self,
        regarding: ObjectReference,
        event_type: str,
        reason: str,
        action: str,
        note: str,
        *,
        controller: str,
        may_repeat: bool = True,
    ) -> None:
        del regarding, controller, may_repeat
        self.heard.append((event_type, reason, action, note))


class Notes(Observer):
    """Records the calls for metrics."""

    def __init__(self) -> None:
        self.stopwatch = asyncio.get_running_loop().time
        self.ran: list[tuple[str, str]] = []
        self.seconds: dict[str, float] = {}
        self.waits: list[tuple[str, float]] = []
        self.ends: list[str] = []
        self.evictions: list[bool] = []
        self.claims: list[bool] = []
        self.events: list[str] = []
        self.cycles = 0
        self.bugs: list[Exception] = []  # raised after the next bindings

    def extension_point_ran(self, point: str, status: str, profile: str, seconds: float) -> None:
        assert profile == DEFAULT
        self.ran.append((point, status))
        self.seconds[point] = seconds

    def event_handled(self, event: str, _seconds: float) -> None:
        self.events.append(event)

    def permit_waited(self, status: str, seconds: float) -> None:
        self.waits.append((status, round(seconds, 3)))

    def algorithm_finished(self, _seconds: float) -> None:
        self.cycles += 1

    def pod_scheduled(self, *_figures: Any, **_flags: Any) -> None:
        if self.bugs:
            raise self.bugs.pop(0)
        self.ends.append("scheduled")

    def attempt_finished(self, result: str, _profile: str, _seconds: float) -> None:
        self.ends.append(result)

    def preemption_executed(self, ok: bool, _seconds: float, _preemptor: str = "pod") -> None:
        self.evictions.append(ok)

    def claim_created(self, ok: bool) -> None:
        self.claims.append(ok)


class _LoopWithEarlyTimers(SchedulerLoop):
    """Fires timers also before `run`, for tests that start each attempt themselves."""

    _has_started = False

    def take(self, event: CoreEvent) -> None:
        super().take(event)
        if not self._has_started and self._scheduler.wake_at_s < self._tick_at_s:
            self._set_timer()

    async def run(self) -> None:
        self._has_started = True
        await super().run()


class SchedulerInLoop(DrivenCluster):
    """A world whose instructions are performed. Timers run; attempts run on `attempt`, or within `loop.run`.

    It must be made on a running event loop. The default cluster has one large node. *options* go to `parts_with`.
    """

    def __init__(
        self,
        *plugins: FrameworkPlugin | str,
        cluster: Cluster | None = None,
        api: ScriptedApi | None = None,
        clock: Clock | None = None,
        **options: Any,
    ) -> None:
        self.notes = Notes()
        self.recorder = HeardEvents()
        self.api = api or ScriptedApi()
        self.is_leader = True
        options = {"observer": self.notes, "cluster": cluster or a_cluster([a_node()]), **options}
        super().__init__(parts_with({DEFAULT: plugins}, **options))
        dispatcher = Dispatcher(self.api, qps=-1, burst=0, clock=loop_clock())
        interrupted = InterruptedBindings(self.scheduler)
        writes = ApiWrites(dispatcher, self.recorder, lambda: self.is_leader, interrupted)
        self.loop = _LoopWithEarlyTimers(self.scheduler, writes, interrupted, clock or loop_clock())
        self.writer = PluginWrites(self.parts.tasks, self.notes, self.parts.cluster)
        self.loop._tick()

    def send(self, event: CoreEvent) -> None:
        self.loop.take(event)

    def attempt(self, *new: Pod) -> None:
        assert self.add(*new).scheduler.has_work
        self.send(ScheduleOne())

    async def finish(self) -> None:
        """Wait for all bindings and evictions."""
        self.tick()
        await self.loop.drain()

    async def attempt_and_finish(self, *new: Pod) -> None:
        self.attempt(*new)
        await self.finish()

    async def in_core[T](self, coroutine: Coroutine[Any, Any, T]) -> T | None:
        """Run a coroutine as a plugin's would run."""
        task = self.parts.tasks.start(coroutine)
        self.tick()
        while not task.is_done:  # noqa: ASYNC110 - the core's tasks know no asyncio
            await asyncio.sleep(0.01)
        return await task

    async def patches(self) -> list[Any]:
        """Wait until all patches are sent, and return the statuses in them."""
        await asyncio.sleep(1)
        return [sent.body["status"] for sent in self.api.sent if sent.method == "PATCH"]

    def scheduled(self) -> list[str]:
        """The keys of the pods that have the event Scheduled."""
        return [note.split()[2] for _, reason, _, note in self.recorder.heard if reason == "Scheduled"]

    @property
    def last_note(self) -> str:
        return self.recorder.heard[-1][3]


class WriterInCore:
    """Has the coroutines of `PluginWrites`, and runs each as a task of the core."""

    def __init__(self, api: ScriptedApi, *, leads: bool = True) -> None:
        self.world = SchedulerInLoop(api=api)
        self.world.is_leader = leads

    def __getattr__(self, name: str) -> Callable[..., Any]:
        return lambda *arguments: self.world.in_core(getattr(self.world.writer, name)(*arguments))
