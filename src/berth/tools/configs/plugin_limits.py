"""`ProcessLimits`: interrupts a plugin that blocks the main thread too long, or takes too much memory."""

import asyncio
import faulthandler
import math
import os
import resource
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import nullcontext, suppress
from functools import cache
from itertools import takewhile
from pathlib import Path
from types import FrameType
from typing import Any, Final

from berth.core.extending.guard import BrokenOff
from berth.core.framework.user_plugin_messages import Limits

STUCK_S: Final = 15.0  # the default duration of the lease: after it, this replica no longer leads anyway
_START_S: Final = 30.0  # for `__init__`, as for the imports of a reload
_ALARM_EVERY_S: Final = 0.01  # the alarm repeats, because a plugin may catch the exception
# For this long after a timeout, a plugin gets a tenth of its time, but at least four times its slowest answer.
_PROBATION_S: Final = 60.0
# With this, a plugin that has used up its memory can still answer ordinary pods. Much less would starve other threads.
_LEAST_BYTES: Final = 32 << 20
# The kernel's limit also counts the stacks of threads, 8 MiB each, which stay almost unused. A model's library starts a
# thread for each core. With the default limit, this is enough for 192 cores, and stays far below the chart's 4Gi.
_FOR_STACKS_BYTES: Final = 1280 << 20
_CONTAINER_LIMITS: Final = ("/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes")
_USABLE_SHARE: Final = 0.9  # of the container's limit; the rest is for files and for the kernel
_NOISE_BYTES: Final = 1 << 20  # Python's allocator grows by this much, whichever code fills it
# An exception at an arbitrary line of these modules would damage state that others use.
_UNINTERRUPTED: Final = (
    "berth.core.cluster.",
    "berth.core.batch.quotas.",
    "importlib._bootstrap",
    "asyncio.base_events",
)

_watchdogs: set[asyncio.Task[None]] = set()


class ProcessLimits(Limits):
    """The time and memory limits of one plugin. 0 turns a limit off. Outside of the main thread, nothing is limited."""

    def __init__(self, timeout_s: float, memory_bytes: int) -> None:
        self._timeout_s = timeout_s if timeout_s > 0 else math.inf
        self._memory = _MemoryLimit(memory_bytes) if memory_bytes > 0 and _statm() is not None else None
        self._longest_s = 0.0
        self._probation_ends_s = 0.0

    def call(self, work: Callable[[], Any]) -> Any:
        if threading.current_thread() is not threading.main_thread():
            return work()
        if not _watchdogs and self._timeout_s < math.inf:
            _arm_watchdog(self._timeout_s)
        if self._memory is None:
            return self._call_in_time(work)
        with self._memory:
            return self._call_in_time(work)

    def call_at_start(self, work: Callable[[], Any]) -> Any:
        if threading.current_thread() is not threading.main_thread():
            return work()
        if self._memory is not None:
            self._memory.leaked_bytes = 0  # the new code may have fixed the leak
        with self._memory or nullcontext():
            return _Alarm(max(self._timeout_s, _START_S)).call(work) if self._timeout_s < math.inf else work()

    def check_thread(self, cpu_s: float) -> None:
        if cpu_s > (limit_s := self._limit_s()):
            self._start_probation()
            raise BrokenOff(f"kept the processor busy for more than {limit_s:g}s")

    def _start_probation(self) -> None:
        """Shorten the plugin's time limit for a while, after a timeout.

        That period is never prolonged, so a call that is only slow gets the full time again.
        """
        if (now_s := time.monotonic()) >= self._probation_ends_s:
            self._probation_ends_s = now_s + _PROBATION_S

    def _limit_s(self) -> float:
        """The time limit for the next call.

        It is shorter after a timeout, because all pods wait during each further timeout.
        """
        if time.monotonic() >= self._probation_ends_s:
            return self._timeout_s
        return min(self._timeout_s, round(max(self._timeout_s / 10, 4 * self._longest_s), 3))

    def _call_in_time(self, work: Callable[[], Any]) -> Any:
        if self._timeout_s == math.inf:
            return work()
        start_s = time.monotonic()
        alarm = _Alarm(self._limit_s())
        try:
            result = alarm.call(work)
        finally:
            if alarm.has_broken_off:
                self._start_probation()
        if alarm.has_broken_off:  # the plugin caught it, so its answer may be incomplete
            raise alarm.exception()
        self._longest_s = max(self._longest_s, time.monotonic() - start_s)
        return result


class _Alarm:
    """A timer that interrupts a plugin by raising `BrokenOff` from a signal handler.

    That ends loops, sleeps, blocking sockets and regular expressions.
    """

    def __init__(self, limit_s: float) -> None:
        self._limit_s = limit_s
        self._has_rung = False
        self.has_broken_off = False

    def exception(self) -> BrokenOff:
        return BrokenOff(f"gave no answer within {self._limit_s:g}s")

    def call(self, work: Callable[[], Any]) -> Any:
        tracer = sys.gettrace()
        handler = signal.signal(signal.SIGALRM, self._ring)
        timer = signal.setitimer(signal.ITIMER_REAL, self._limit_s, _ALARM_EVERY_S)
        try:
            return work()
        finally:
            signal.setitimer(signal.ITIMER_REAL, *timer)
            signal.signal(signal.SIGALRM, handler or _ignore)  # by default, a late signal would end the process
            if self.has_broken_off:
                sys.settrace(tracer)

    def _ring(self, _number: int, top: FrameType | None) -> None:
        if not self._has_rung:  # the whole process may have been paused, so the plugin gets another moment
            self._has_rung = True
            return
        stack = (frame for frame, _ in traceback.walk_stack(top))
        frames = list(takewhile(lambda frame: frame.f_globals is not globals(), stack))
        modules = [str(frame.f_globals.get("__name__")) for frame in frames]
        if "bdb" in modules:  # `breakpoint()` waits for a person
            signal.setitimer(signal.ITIMER_REAL, 0)
            return
        if modules in ([], ["signal"]) or any(name.startswith(_UNINTERRUPTED) for name in modules):
            return
        if self.has_broken_off:  # a bare `except` has caught it; raise again inside of that clause
            sys.settrace(_ignore)
            for frame in frames:
                frame.f_trace = self._trace
        self.has_broken_off = True
        raise self.exception()

    def _trace(self, _frame: FrameType, event: str, _value: object) -> Any:
        if event == "line":
            raise self.exception()
        return self._trace


def _ignore(*_arguments: object) -> None:
    return None


class _Size:
    """One measure of the process's memory, and the part of it that the plugin has kept."""

    def __init__(self) -> None:
        self.total_bytes = 0
        self.kept_bytes = 0

    def follow(self, total_bytes: int, *, is_by_plugin: bool) -> None:
        growth_bytes = total_bytes - self.total_bytes
        self.total_bytes = total_bytes
        if (
            is_by_plugin and growth_bytes > _NOISE_BYTES
        ) or growth_bytes < 0:  # freed memory may have been the plugin's
            self.kept_bytes = max(0, self.kept_bytes + growth_bytes)


class _MemoryLimit:
    """A ``with`` block that raises `MemoryError` if the plugin has reserved and used more memory than it may keep.

    So that no single call can use up the container's memory, the kernel also limits what the block can reserve.
    """

    def __init__(self, most_bytes: int) -> None:
        self._most_bytes = most_bytes
        self.leaked_bytes = 0  # kept by calls that began above the limit
        self._used = _Size()
        self._reserved = _Size()
        self._container_bytes = _container_limit_bytes()
        self._note = f"(--plugin-memory allows {most_bytes >> 20}Mi)"
        self._usual = resource.getrlimit(resource.RLIMIT_DATA)

    @property
    def _kept_bytes(self) -> int:
        """Threads reserve stacks that they do not use, and a plugin may fill what it has reserved at its import."""
        return min(self._used.kept_bytes, self._reserved.kept_bytes)

    def __enter__(self) -> None:
        self._measure(is_by_plugin=False)
        soft, hard = self._usual
        has_memory_left = self._kept_bytes < self._most_bytes
        if has_memory_left:
            self.leaked_bytes = 0
        elif self.leaked_bytes >= self._most_bytes:
            raise MemoryError(f"the plugin leaks, and is not called until it is reloaded {self._note}")
        left_bytes = max(self._most_bytes - self._kept_bytes, min(self._most_bytes, _LEAST_BYTES))
        stacks_bytes = _FOR_STACKS_BYTES if has_memory_left else 0
        unused_bytes = self._container_bytes * _USABLE_SHARE - self._used.total_bytes
        limit = self._reserved.total_bytes + int(max(left_bytes, min(left_bytes + stacks_bytes, unused_bytes)))
        resource.setrlimit(resource.RLIMIT_DATA, (limit if soft == resource.RLIM_INFINITY else min(limit, soft), hard))

    def __exit__(self, _type: object, fault: BaseException | None, _traceback: object) -> None:
        resource.setrlimit(resource.RLIMIT_DATA, self._usual)
        before_bytes = self._kept_bytes
        self._measure(is_by_plugin=True)
        if before_bytes >= self._most_bytes:
            self.leaked_bytes += self._kept_bytes - before_bytes
        if isinstance(fault, MemoryError):
            fault.add_note(self._note)
        elif self._kept_bytes > max(before_bytes, self._most_bytes):
            raise MemoryError(f"the plugin has kept {self._kept_bytes >> 20}Mi {self._note}")

    def _measure(self, *, is_by_plugin: bool) -> None:
        pages = os.pread(_statm() or 0, 128, 0).split()
        resident_pages = int(pages[1]) - int(pages[2])  # without files
        self._used.follow(resident_pages * resource.getpagesize(), is_by_plugin=is_by_plugin)
        self._reserved.follow(int(pages[5]) * resource.getpagesize(), is_by_plugin=is_by_plugin)


def _container_limit_bytes() -> float:
    for path in _CONTAINER_LIMITS:
        with suppress(OSError, ValueError):  # the other version of cgroups, or "max"
            return int(Path(path).read_text("ascii"))
    return math.inf


@cache
def _statm() -> int | None:
    """The file descriptor of ``/proc/self/statm``, which has the memory use of this process.

    None on other systems than Linux.
    """
    try:
        return os.open("/proc/self/statm", os.O_RDONLY)
    except OSError:
        return None


def _arm_watchdog(timeout_s: float) -> None:
    """Start a timer that writes all stacks and exits if the event loop stays blocked, so another replica can lead."""
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:  # a command that only checks the configuration
        return
    faulthandler.dump_traceback_later(max(STUCK_S, 2 * timeout_s), exit=True, file=2)
    task = loop.create_task(asyncio.sleep(1))
    task.add_done_callback(_disarm_watchdog)
    _watchdogs.add(task)


def _disarm_watchdog(task: asyncio.Task[None]) -> None:
    faulthandler.cancel_dump_traceback_later()
    _watchdogs.remove(task)
