"""Runs the core's coroutines, such as binding cycles and evictions, without an event loop.

The core does no I/O, so a coroutine emits an instruction, such as an API write, and awaits a `Future` that a later
event resolves. It can also await a timer or another task. Coroutines run only in `Tasks.run`, at the end of
`Scheduler.handle`, and never in the middle of an event or a scheduling cycle.
"""

import logging
import math
from collections import deque
from collections.abc import Coroutine, Generator
from itertools import count
from typing import Any

from berth.core.framework.user_plugin_messages import BackgroundCall
from berth.core.messages.core_events import Answered
from berth.core.messages.extender_calls import ExtenderCall
from berth.core.messages.instructions import (
    CallExtender,
    CallPlugin,
    CancelWrite,
    Instruction,
    Write,
    WriteRequest,
)
from berth.core.queueing.heap import KeyedHeap

_LOG = logging.getLogger(__name__)


class _Cancelled(BaseException):
    """Thrown into a coroutine to cancel it. It is not an `Exception`, which the wrappers of plugins would catch."""


class Future[T]:
    """The eventual result of a request, timer or task. At most one task may await it, and only `Tasks` resolves it."""

    result: T
    error: Exception | None = None
    is_done = False
    waiter: Task[Any] | None = None
    write_id = 0
    is_slow = False

    def __await__(self) -> Generator[Future[T], None, T]:
        if not self.is_done:
            yield self
        if self.error is not None:
            raise self.error
        return self.result


class Task[T](Future[T | None]):
    """A running coroutine. If it is cancelled, its result is None."""

    awaited: Future[Any] | None = None
    is_cancelled = False

    def __init__(self, coroutine: Coroutine[Any, Any, T], *, is_binding: bool) -> None:
        self.coroutine = coroutine
        self.is_binding = is_binding

    @property
    def awaits_write(self) -> bool:
        """True if the task awaits an API write or an extender call, rather than a timer, a task or a user's plugin."""
        return self.awaited is not None and bool(self.awaited.write_id) and not self.awaited.is_slow


class Tasks:
    """Runs the core's coroutines and timers, and collects the I/O instructions that the current event produces.

    Attributes:
        now_s: the time of the current event, in seconds since 1970.
        events: the number of events and dry runs so far.
        binding_writes: the ids of the requests that binding cycles await, for the limit on parallel bindings. Calls to
            user-written plugins are excluded.
    """

    def __init__(self) -> None:
        self.now_s = 0.0
        self.events = 0
        self.binding_writes: set[int] = set()
        self._instructions: list[Instruction] = []
        self._ready: deque[Task[Any]] = deque()
        self._unanswered: dict[int, Future[Answered]] = {}
        self._timers: KeyedHeap[Future[None], tuple[float, Future[None]]] = KeyedHeap()
        self._ids = count(1)

    def clock(self) -> float:
        return self.now_s

    def start[T](self, coroutine: Coroutine[Any, Any, T], *, is_binding: bool = False) -> Task[T]:
        task = Task(coroutine, is_binding=is_binding)
        self._ready.append(task)
        return task

    def cancel(self, task: Task[Any]) -> None:
        """Cancel a task at its current `await`, together with the request that it awaits, if any."""
        task.is_cancelled = True
        awaited = task.awaited
        if awaited is not None and not awaited.is_done:
            awaited.waiter = None
            task.awaited = None
            self._ready.append(task)
            if self._unanswered.pop(awaited.write_id, None):
                self.binding_writes.discard(awaited.write_id)
                self.emit(CancelWrite(awaited.write_id))

    def emit(self, instruction: Instruction) -> None:
        self._instructions.append(instruction)

    def write(self, request: WriteRequest) -> Future[Answered]:
        return self._request(Write(next(self._ids), request))

    def call_extender(self, call: ExtenderCall) -> Future[Answered]:
        return self._request(CallExtender(next(self._ids), call))

    def call_plugin(self, call: BackgroundCall) -> Future[Answered]:
        """Request a call of a user-written plugin outside the scheduling loop, and return the future of its result.

        The call may take minutes, so it does not count towards the limit on parallel bindings.
        """
        future = self._request(CallPlugin(next(self._ids), call))
        future.is_slow = True
        return future

    def answered(self, answer: Answered) -> None:
        self.binding_writes.discard(answer.id)
        if future := self._unanswered.pop(answer.id, None):
            self.resolve(future, answer)

    def sleep_until(self, time_s: float) -> Future[None]:
        timer: Future[None] = Future()
        self._timers.put(timer, (time_s, timer), time_s)
        return timer

    @property
    def next_timer_s(self) -> float:
        first = self._timers.peek()
        return math.inf if first is None else first[0]

    def fire_timers(self) -> None:
        while (first := self._timers.peek()) is not None and first[0] <= self.now_s:
            self.fire(first[1])

    def fire(self, timer: Future[None]) -> None:
        """Resolve a timer immediately, even if it has not expired."""
        self._timers.remove(timer)
        self.resolve(timer, None)

    def resolve[T](self, future: Future[T], result: T) -> None:
        future.is_done = True
        future.result = result
        if future.waiter is not None:
            self._ready.append(future.waiter)
            future.waiter = None

    def run(self) -> None:
        """Run the ready tasks until each one has finished or is blocked."""
        while self._ready:
            self._step(self._ready.popleft())

    def take_instructions(self) -> list[Instruction]:
        instructions = self._instructions
        self._instructions = []
        return instructions

    def _request(self, instruction: Write | CallExtender | CallPlugin) -> Future[Answered]:
        future = self._unanswered[instruction.id] = Future()
        future.write_id = instruction.id
        self.emit(instruction)
        return future

    def _step(self, task: Task[Any]) -> None:
        task.awaited = None
        try:
            awaited = task.coroutine.throw(_Cancelled) if task.is_cancelled else task.coroutine.send(None)
            while not isinstance(awaited, Future):
                awaited = task.coroutine.throw(TypeError("a plugin may await only the calls of its handle"))
        except StopIteration as end:
            self.resolve(task, end.value)
        except _Cancelled:
            self.resolve(task, None)
        except Exception as fault:  # noqa: BLE001 - one pod must not stop the others
            if task.waiter is None:
                _LOG.exception("a background task failed")
            task.error = fault
            self.resolve(task, None)
        else:
            task.awaited = awaited
            awaited.waiter = task
            if task.is_binding and awaited.write_id and not awaited.is_slow:
                self.binding_writes.add(awaited.write_id)


class TimedWait:
    """A wait with a time limit, which `wake` can end early. Implements `berth.core.framework.handle.Wait`."""

    def __init__(self, tasks: Tasks, timeout_s: float) -> None:
        self._tasks = tasks
        self._end_s = tasks.now_s + timeout_s
        self._is_woken = False
        self._timer: Future[None] = Future()

    def wake(self) -> None:
        self._is_woken = True
        self._tasks.fire(self._timer)

    async def pause(self, at_most_s: float) -> bool:
        tasks = self._tasks
        if not self._is_woken and tasks.now_s < self._end_s:
            self._timer = tasks.sleep_until(min(tasks.now_s + at_most_s, self._end_s))
            await self._timer
        self._is_woken = False
        return tasks.now_s < self._end_s
