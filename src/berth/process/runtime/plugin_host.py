"""`PluginHost`: runs the code of users' plugins that may wait, beside the scheduling cycles."""

import asyncio
import ctypes
import sys
import threading
import time
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator
from concurrent.futures import Future
from contextvars import Context
from functools import partial
from inspect import iscoroutinefunction
from pathlib import Path
from typing import Any, Final
from weakref import WeakValueDictionary

import msgspec

from berth.core.extending.api_client import BACKGROUND, ApiError, Background
from berth.core.extending.guard import BrokenOff
from berth.core.framework.user_plugin_messages import BackgroundCall, Limits
from berth.core.messages.core_events import Answered, CoreEvent
from berth.core.messages.instructions import CallPlugin
from berth.kube import errors

Request = Callable[[str, str, bytes | None, str], Awaitable[bytes]]
"""Takes method, path, body and content type."""

_MOST_THREADS: Final = 1024  # many calls may wait at once, but each thread takes memory for its stack
_FIRST_POLL_S: Final = 0.01  # so about 100 threads of one workload start per second
_LATER_POLL_S: Final = 0.25  # for a thread that has begun to wait; rare, because there may be a thousand of them
_BUSY_SHARE: Final = 0.1  # of the processor's time; a thread below it is waiting


class PluginHost:
    """Runs the calls of users' plugins that may wait, in tasks or threads. *take* passes an event to the core."""

    def __init__(self, request: Request, take: Callable[[CoreEvent], None]) -> None:
        self._request = request
        self._take = take
        self._starting: WeakValueDictionary[object, asyncio.Lock] = WeakValueDictionary()
        self._threads = asyncio.Semaphore(_MOST_THREADS)

    async def answer(self, instruction: CallPlugin) -> Answered:
        """Run a plugin's call, and return an event with its result or its exception."""
        call = instruction.call
        run = self._in_task if iscoroutinefunction(call.work) else self._in_thread
        task = asyncio.create_task(run(call))
        try:
            await asyncio.wait([task], timeout=call.timeout_s)  # does not rely on the plugin to accept a cancellation
            result = task.result() if task.done() else BrokenOff(f"gave no answer within {call.timeout_s:g}s")
            return Answered(instruction.id, object=result)
        finally:
            task.cancel()

    def _background(self, *, is_thread: bool) -> Background:
        """Build the functions through which a plugin sends requests and events.

        They run in a new context, so that the work they cause does not count as the plugin's.
        """
        loop = asyncio.get_running_loop()

        def start(*request: Any) -> Any:
            return loop.create_task(self._send(*request), context=Context())

        def block(*request: Any) -> Any:
            return Context().run(asyncio.run_coroutine_threadsafe, self._send(*request), loop).result()

        def notify(event: CoreEvent) -> None:
            loop.call_soon_threadsafe(self._take, event, context=Context())

        return Background(block if is_thread else start, notify, is_thread)

    async def _send(self, method: str, path: str, body: bytes | None, content_type: str) -> Any:
        try:
            answer = await self._request(method, path, body, content_type)
        except errors.ApiError as fault:
            raise ApiError(fault.status, fault.message) from None
        except errors.KubeError as fault:
            raise ApiError(0, str(fault)) from None
        return msgspec.json.decode(answer) if answer else None

    async def _in_task(self, call: BackgroundCall) -> Any:
        BACKGROUND.set(self._background(is_thread=False))
        try:
            return await _in_limited_steps(call.work(), call.limits)
        except asyncio.CancelledError as fault:
            return fault.with_traceback(None)  # its frames refer to it, and would keep a replaced plugin in memory
        except BaseException as fault:  # noqa: BLE001 - `sys.exit` in a task would end the event loop
            return fault

    async def _in_thread(self, call: BackgroundCall) -> Any:
        """Run a plugin's call in a thread of its own.

        The next thread of a workload starts only when this one waits, because many busy threads would starve the main
        thread.
        """
        thread = _PluginThread(call.work, self._background(is_thread=True))
        try:
            async with self._starting.setdefault((call.limits, call.workload), asyncio.Lock()):
                ended = await self._start(thread)
                while await self._is_busy(thread, ended, call, _FIRST_POLL_S):
                    pass
            while not ended.done():
                await self._is_busy(thread, ended, call, _LATER_POLL_S)
            return ended.result()
        except BrokenOff as fault:
            return fault
        finally:
            thread.break_off()

    async def _start(self, thread: _PluginThread) -> asyncio.Future[Any]:
        await self._threads.acquire()
        ended = asyncio.wrap_future(thread.result)
        ended.add_done_callback(lambda _: self._threads.release())
        try:
            thread.start()
        except RuntimeError as fault:  # the system allows no more threads
            thread.result.set_result(fault)
        return ended

    @staticmethod
    async def _is_busy(thread: _PluginThread, ended: asyncio.Future[Any], call: BackgroundCall, for_s: float) -> bool:
        """Watch a thread for *for_s* seconds, and return True if it is still computing.

        Raises `BrokenOff` if it has computed too long.
        """
        before_s = thread.cpu_s()
        await asyncio.wait([ended], timeout=for_s)
        if ended.done():
            return False
        is_runnable = for_s == _FIRST_POLL_S and thread.is_runnable()
        used_s = thread.cpu_s()
        is_busy = is_runnable or used_s - before_s > _BUSY_SHARE * for_s
        if call.timeout_s is None and not is_busy:
            thread.excused_s = used_s  # `run` may add up any time over its life
        call.limits.check_thread(used_s - thread.excused_s)
        return is_busy


class _PluginThread(threading.Thread):
    """The thread of one call of a plugin.

    It is a daemon, because a blocked call must not delay the end of the process.
    """

    def __init__(self, work: Callable[[], Any], background: Background) -> None:
        super().__init__(name="plugin", daemon=True)
        self._work = work
        self._background = background
        self._cpu_clock: int | None = None
        self._is_working = False
        self.excused_s = 0.0
        self.result: Future[Any] = Future()

    def run(self) -> None:
        BACKGROUND.set(self._background)
        if sys.platform == "linux":
            self._cpu_clock = time.pthread_getcpuclockid(threading.get_ident())
        try:
            try:
                self._is_working = True
                result = self._work()
            finally:
                self._is_working = False
        except BaseException as fault:  # noqa: BLE001 - the guard reports it
            result = fault
        self.result.set_result(result)

    def cpu_s(self) -> float:
        """The CPU time that the thread has used. 0 if it is unknown, or the thread has just ended."""
        try:
            return 0.0 if self._cpu_clock is None else time.clock_gettime(self._cpu_clock)
        except OSError:
            return 0.0

    def is_runnable(self) -> bool:
        """True if the kernel reports the thread as running or ready to run.

        On a loaded machine, a busy thread may get no CPU time for a while.
        """
        try:
            return b") R " in Path(f"/proc/self/task/{self.native_id}/stat").read_bytes()
        except OSError:
            return False

    def break_off(self) -> None:
        """Raise `BrokenOff` in the thread, as soon as it runs Python code."""
        arguments = ctypes.c_ulong(self.ident or 0), ctypes.py_object(BrokenOff)
        interrupt = ctypes.pythonapi.PyThreadState_SetAsyncExc
        if self._is_working:
            interrupt(*arguments)


@types.coroutine
def _in_limited_steps(coroutine: Coroutine[Any, Any, Any], limits: Limits) -> Generator[Any, Any, Any]:
    """Await *coroutine*, and apply *limits* to each stretch between two waits, which blocks the main thread."""
    step: Callable[[], Any] = partial(coroutine.send, None)
    while True:
        try:
            awaited = limits.call(step)
        except StopIteration as end:
            return end.value
        try:
            step = partial(coroutine.send, (yield awaited))
        except BaseException as fault:  # noqa: BLE001 - passed on to the coroutine
            step = partial(coroutine.throw, fault)
