"""Connects the core to asyncio: sends it events with the time, and performs its instructions.

Source: k8s pkg/scheduler/scheduler.go, ``Run``.
"""

import asyncio
import logging
import math
from collections.abc import Awaitable, Callable
from functools import cached_property, partial
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final

from berth.core.cluster.stores.objects import Kind
from berth.core.messages.core_events import (
    Answered,
    ConfigEvent,
    CoreEvent,
    Delayed,
    KindsStale,
    ReconfigureStep,
    ScheduleOne,
    Stopping,
    Tick,
    WriteResult,
)
from berth.core.messages.instructions import (
    NO_ANSWER,
    CallExtender,
    CallPlugin,
    CancelWrite,
    Instruction,
    PatchPodStatus,
    RecordEvent,
    Write,
)
from berth.core.scheduler import Scheduler
from berth.kube.clock import Clock
from berth.process.runtime.api_writes import ApiWrites
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.garbage_collection import freeze_if_grown
from berth.process.runtime.interrupted_bindings import InterruptedBindings

if TYPE_CHECKING:
    from berth.process.runtime.extenders.extender_client import ExtenderClient

_LOG = logging.getLogger(__name__)

BURST_S: Final = 0.01  # cycles keep I/O waiting for this long; in a row they need less CPU, as its caches are warm
_SHORTEST_SLEEP_S: Final = 1e-6  # seconds since 1970 are no finer as floats
_DRAIN_POLL_S: Final = 0.01  # adds no noticeable delay to the end of the process
_EXTENDER_CLIENT: Final = "berth.process.runtime.extenders.extender_client"


class SchedulerLoop:
    """Drives the core in a running process. Nothing else there calls `Scheduler.handle`.

    Attributes:
        calls_under_way: the number of unanswered calls of extenders and of users' plugins.
    """

    def __init__(self, scheduler: Scheduler, writes: ApiWrites, interrupted: InterruptedBindings, clock: Clock) -> None:
        self.calls_under_way = 0
        self._scheduler = scheduler
        self._writes = writes
        self._interrupted = interrupted
        self._clock = clock  # its wall time must not jump, or backoffs would change their length
        self._may_have_work = asyncio.Event()
        self._requests: dict[int, asyncio.Task[None]] = {}
        self._extenders: ExtenderClient | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._tick_at_s = math.inf
        self._is_paused = False
        self._is_draining = False
        self._has_ended = False
        if scheduler.config.extenders:  # now, so that the import delays no pod after a takeover
            import_module(_EXTENDER_CLIENT)

    def take(self, event: CoreEvent) -> None:
        """Pass an event to the core. Raises if the core does."""
        self._may_have_work.set()  # `run` looks once for all events that arrive together
        for instruction in self._scheduler.handle(event, self._clock.wall_ns() / 1e9):
            self._perform(instruction)

    async def run(self) -> None:
        """Schedule until cancelled. Then cancel all requests, and start no more."""
        try:
            self._tick()
            while True:
                await self._may_have_work.wait()
                self._burst()
                if self._scheduler.wake_at_s < self._tick_at_s:
                    self._set_timer()
                if self._may_have_work.is_set():  # otherwise the wait lets other tasks run
                    await asyncio.sleep(0)
        finally:
            self._has_ended = True
            if self._timer is not None:
                self._timer.cancel()
            await end(*self._requests.values())
            if self._extenders is not None:
                await self._extenders.close()

    def set_stale(self, kinds: frozenset[Kind[Any]]) -> None:
        """From this call on, hold the pods that need one of *kinds*, whose watches may have missed changes."""
        self._take_or_log(KindsStale(kinds))
        self._is_paused = self._scheduler.stale.holds_all_pods  # cheaper than to hold each queued pod
        self._interrupted.hold_for_stale_kinds()

    async def finish_groups(self, *, has_successor: bool = False) -> None:
        """Start no more scheduling cycles, and wait for the groups whose first binding has been sent."""
        self._is_draining = True
        self._take_or_log(Stopping(has_successor))
        while self._scheduler.is_binding_group and not self._has_ended:
            await self._clock.sleep(_DRAIN_POLL_S)

    async def drain(self) -> None:
        """Start no more scheduling cycles, and wait until bindings, evictions and placeholders have ended."""
        self._is_draining = True
        scheduler = self._scheduler
        while (any(scheduler.counts().running.values()) or scheduler.has_placeholders) and not self._has_ended:
            await self._clock.sleep(_DRAIN_POLL_S)

    async def _extender_client(self) -> ExtenderClient:
        if self._extenders is None:  # after a reload, importing aiohttp would stop the event loop for 0.1 s or more
            module = await asyncio.to_thread(import_module, _EXTENDER_CLIENT)
            self._extenders = self._extenders or module.ExtenderClient(self._writes.is_leader)
        return self._extenders

    async def reconfigure(self, event: ConfigEvent) -> None:
        """Pass *event* and all steps that follow from it. Cycles and I/O go on in between. Raises if the core does."""
        end_s = self._clock.monotonic() + BURST_S
        self.take(event)
        while self._scheduler.is_reconfiguring:
            if self._clock.monotonic() >= end_s:
                freeze_if_grown()
                await asyncio.sleep(0)
                end_s = self._clock.monotonic() + BURST_S
            self.take(ReconfigureStep())

    def _burst(self) -> None:
        end_s = self._clock.monotonic() + BURST_S
        while self._scheduler.has_work and not self._is_draining and not self._is_paused:
            self._take_or_log(ScheduleOne())
            if self._clock.monotonic() >= end_s:
                return
        self._may_have_work.clear()

    def _tick(self) -> None:
        self._tick_at_s = math.inf
        self._take_or_log(Tick())
        self._interrupted.forget_finished()

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        # A tick without work only advances the core's time, for dry runs, dumps and historical usage.
        self._tick_at_s = min(self._scheduler.wake_at_s, self._scheduler.now_s // 1 + 1)
        delay_s = max(self._tick_at_s - self._clock.wall_ns() / 1e9, _SHORTEST_SLEEP_S)
        self._timer = asyncio.get_running_loop().call_later(delay_s, self._tick)

    def _take_or_log(self, event: CoreEvent) -> None:
        try:
            self.take(event)
        except Exception:  # noqa: BLE001 - one pod must not stop the others
            _LOG.exception("a step of the scheduling loop failed unexpectedly")

    def _perform(self, instruction: Instruction) -> None:
        if self._has_ended:
            return
        match instruction:
            case RecordEvent():
                self._writes.record_event(instruction)
            case CancelWrite():
                self._requests.pop(instruction.id).cancel()
            case Write(write_id, PatchPodStatus() as patch) if write_id == NO_ANSWER:  # too many for a task each
                self._writes.queue_patch(patch)
            case _:
                self._requests[instruction.id] = asyncio.create_task(self._answer(instruction))

    @cached_property
    def _call_plugin(self) -> Callable[[CallPlugin], Awaitable[Answered]]:
        from berth.process.runtime.plugin_host import PluginHost  # noqa: PLC0415 - most processes have no users' plugins

        return PluginHost(self._writes.request, self._take_or_log).answer

    async def _call(self, instruction: CallExtender | CallPlugin) -> Answered:
        self.calls_under_way += 1
        try:
            if isinstance(instruction, CallPlugin):
                return await self._call_plugin(instruction)
            return await (await self._extender_client()).answer(instruction)
        finally:
            self.calls_under_way -= 1

    async def _answer(self, instruction: Write | CallExtender | CallPlugin) -> None:
        try:
            if isinstance(instruction, Write):
                answer = await self._writes.send(instruction, partial(self._take_or_log, Delayed(instruction.id)))
            else:
                answer = await self._call(instruction)
        except Exception as fault:  # noqa: BLE001 - without an answer, the pod would wait forever
            _LOG.exception("a background task failed")
            message = f"{type(fault).__name__}: {fault}"
            answer = Answered(instruction.id, WriteResult.FAILED, message, message)
        self._requests.pop(instruction.id, None)
        self._take_or_log(answer)
