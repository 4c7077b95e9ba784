"""Runs the timers of users' plugins for `berth shadow`. All other instructions of a scheduler are dropped."""

import asyncio
import time

from berth.core.framework.user_plugin_messages import NOT_RUN, TIMER
from berth.core.messages.core_events import Answered, CoreEvent, Tick
from berth.core.messages.instructions import CallPlugin
from berth.core.scheduler import Scheduler
from berth.kube.errors import KubeError
from berth.kube.session import Api
from berth.process.runtime.plugin_host import PluginHost


class PluginTimers:
    """Advances a scheduler's clock. If *is_playing*, it also calls the timers, which may only read the API server."""

    def __init__(self, session: Api, scheduler: Scheduler, *, is_playing: bool) -> None:
        self._session = session
        self._scheduler = scheduler
        self._host = PluginHost(self._read, self._handle) if is_playing else None
        self._calls: set[asyncio.Task[None]] = set()
        self._clock_offset_s = time.time() - time.monotonic()  # the scheduler's time must never decrease

    def tick(self) -> None:
        self._handle(Tick())

    def cancel(self) -> None:
        for call in self._calls:
            call.cancel()

    def _handle(self, event: CoreEvent) -> None:
        for instruction in self._scheduler.handle(event, self._clock_offset_s + time.monotonic()):
            if not isinstance(instruction, CallPlugin) or instruction.call.point != TIMER:
                continue
            if self._host is None:
                self._handle(Answered(instruction.id, object=NOT_RUN))
            else:
                call = asyncio.create_task(self._call(self._host, instruction))
                self._calls.add(call)
                call.add_done_callback(self._calls.discard)

    async def _call(self, host: PluginHost, instruction: CallPlugin) -> None:
        self._handle(await host.answer(instruction))

    async def _read(self, method: str, path: str, _body: bytes | None, _content_type: str) -> bytes:
        if method != "GET":
            raise KubeError(f"{method} {path}: berth shadow lets plugins only read")
        return await self._session.request(method, path)
