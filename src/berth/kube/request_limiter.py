"""Limits the writes in flight, so that a webhook that hangs for some of them delays no others.

A *call* is one write with its retries. It is *slow* if it takes longer than `SLOW_AFTER_S`, and otherwise *fast*. A
*workload* is the objects whose names differ only in a generated suffix, such as the pods of one Deployment.

An HTTP/2 connection has about 68 *slots*: the streams that the watches and the lease do not need. A call shows that it
hangs only after it has taken a slot. So the fewer slots are free, the fewer calls may take one:

- While more than 16 are free, any call may. Namespaces take turns, and one without a running call goes first.
- The next 8 are a reserve for a workload that has no running call, or whose last call was fast. A slow namespace with
  running calls leaves 4 of them to others.
- The last 8 are a reserve for *trials*: the first call of a namespace that is not known to be slow, the newest first.
  One trial runs at a time. If it hangs, the waiting namespaces that came before it count as slow too, so that a burst
  from 200 of them costs only a few trials. A namespace whose last call was fast needs no trial for 4 of these slots.

Each operation, such as binding or deleting, is judged separately. Status messages and events only inform users, so
they never take the last 8 slots. Each of the two also has a small limit of its own (see `Lane`), which includes the
same two reserves, with 2 slots each.

A healthy namespace can still wait for hanging calls if it begins amid a burst of new slow namespaces. So can a healthy
workload in a slow namespace, if slow workloads have taken the first reserve, and so can a message.

Priority and fairness may give the account only a dozen seats, which hanging calls then fill. The lease needs another
priority level: accounts in kube-system have one, and the chart's `flowSchema.enabled` gives it to others.
"""

import asyncio
import enum
import math
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable
from itertools import chain, count
from typing import Any, Final, Self

SLOW_AFTER_S: Final = 0.25  # many times what a write takes on a healthy API server
TRIAL_S: Final = 0.5  # within the second that a pod may wait; the 8 slots then last for a burst of 4 s
SLOW_MESSAGES: Final = 18  # the limit of a lane of messages while one of them is slow; more would delay the bindings
_RESERVES: Final = 2  # one for workloads, and one for trials
_RESERVE: Final = 8  # slots in each reserve; more would cost throughput if the whole server is slow
_MESSAGE_RESERVE: Final = 2  # the same within the limit of a lane of messages


class Lane(enum.Enum):
    """The purpose of a call. The value is the most calls in flight."""

    SCHEDULING = math.inf  # bindings, evictions, claims, and the status writes that scheduling waits for
    STATUS = SLOW_MESSAGES
    EVENTS = 42  # events must be able to keep up with 32 parallel bindings


def do_nothing() -> None:
    """Do nothing. This is the default for the callback `step_aside`."""


def group_names(path: str) -> tuple[str, str]:
    """Name the operation at *path* in its namespace, and in its workload, as for the pods ``web-7d4b9c-x2x1z``."""
    subresource = ""
    if path.endswith(("/binding", "/status", "/eviction")):
        path, _, subresource = path.rpartition("/")
    parent, _, name = path.rpartition("/")
    stem = (name.rpartition("-")[0] or name).rstrip("0123456789-")
    return f"{parent} {subresource}", f"{parent} {subresource} {stem}"


class _Group[T]:
    """The calls of one workload or namespace in one lane. *waiting* has its calls or workloads, in turn."""

    __slots__ = ("calls", "is_slow", "name", "number", "running", "waiting")

    def __init__(self, name: str, number: int) -> None:
        self.name = name
        self.number = number  # a group that began later has a higher one
        self.calls = 0  # the group is forgotten with the last one
        self.running = 0
        self.is_slow: bool | None = None  # None until a call has shown it
        self.waiting: OrderedDict[T, None] = OrderedDict()


type _Workload = _Group[Call]
type _Namespace = _Group[_Workload]


class _Queue:
    """The running and waiting calls of one lane."""

    def __init__(self, lane: Lane) -> None:
        self.lane = lane
        self.running = 0
        self.overdue = 0  # running calls that have become slow
        self.groups: dict[str, _Group[Any]] = {}
        self.waiting: OrderedDict[_Namespace, None] = OrderedDict()
        self.trial: Call | None = None
        self._trial_number = 0
        self._numbers = count()

    def join(self, name: str) -> _Group[Any]:
        group = self.groups.get(name)
        if group is None:
            group = self.groups[name] = _Group(name, next(self._numbers))
        group.calls += 1
        return group

    def add(self, call: Call) -> None:
        call.workload.waiting[call] = None
        call.workload.waiting.move_to_end(call, last=not call.is_slow)  # a retry does not queue again
        call.namespace.waiting[call.workload] = None
        self.waiting[call.namespace] = None

    def remove(self, call: Call) -> None:
        del call.workload.waiting[call]
        if not call.workload.waiting:
            del call.namespace.waiting[call.workload]
        if not call.namespace.waiting:
            del self.waiting[call.namespace]

    def pop(self, reserves: float) -> Call | None:
        """Remove the call that gets the next slot, if any may. *reserves* is the free slots, counted in reserves."""
        namespaces: Iterable[_Namespace] = ()
        if reserves > 1:
            namespaces = chain((each for each in self.waiting if not each.running), self.waiting)
            if reserves <= 1 + 1 / 2 and self.overdue:
                namespaces = (each for each in namespaces if not (each.is_slow and each.running))
        elif reserves > 1 / 2 and self.overdue:
            namespaces = (each for each in self.waiting if each.is_slow is False)
        for namespace in namespaces:
            for workload in namespace.waiting:
                if reserves > _RESERVES or not workload.running or workload.is_slow is False:
                    return self._pop_from(namespace, workload)
        if reserves > 0 and self.trial is None:
            for namespace in reversed(self.waiting):
                if not namespace.running and not namespace.is_slow:
                    self._trial_number = next(self._numbers)
                    self.trial = self._pop_from(namespace, next(iter(namespace.waiting)))
                    return self.trial
        return None

    def _pop_from(self, namespace: _Namespace, workload: _Workload) -> Call:
        self.waiting.move_to_end(namespace)
        namespace.waiting.move_to_end(workload)
        call = next(iter(workload.waiting))
        self.remove(call)
        return call

    def note_overdue(self, call: Call) -> None:
        self.overdue += 1
        if call is self.trial:
            self.trial = None
            for namespace in self.waiting:
                if namespace.is_slow is None and namespace.number < self._trial_number:
                    namespace.is_slow = True
        if self.overdue == 1:  # later calls step aside when they begin to wait
            for namespace in self.waiting:
                for waiting in chain.from_iterable(workload.waiting for workload in namespace.waiting):
                    waiting.step_aside()


class RequestLimiter:
    """Shares the slots of one connection. *slots* returns their number; the default fits beside 20 watches."""

    def __init__(self, slots: Callable[[], int] = lambda: 68) -> None:
        self._slots = slots
        self._queues = {lane: _Queue(lane) for lane in Lane}
        self.running = 0

    def call(self, path: str, lane: Lane, step_aside: Callable[[], None] = do_nothing) -> Call:
        """Make the context for a write to *path*; enter it at once. See `Call.is_aside` for *step_aside*."""
        return Call(self, self._queues[lane], path, step_aside)

    def is_crowded(self, path: str, lane: Lane) -> bool:
        """True if a call of the same workload as *path* already waits for slow ones."""
        workload = self._queues[lane].groups.get(group_names(path)[1])
        return workload is not None and any(call.is_aside for call in workload.waiting)

    def free_reserves(self, queue: _Queue) -> float:
        """The slots that are free for a lane, as a multiple of the size of a reserve."""
        if not queue.running:  # each lane always has one slot, from the streams that the session sets aside
            return math.inf
        reserves = (self._slots() - self.running) / _RESERVE
        if queue.lane is Lane.SCHEDULING:
            return reserves
        limit = SLOW_MESSAGES if queue.overdue else queue.lane.value
        return min(reserves, (limit - queue.running) / _MESSAGE_RESERVE) if reserves > 1 else 0

    def admit(self) -> None:
        """Give the free slots to waiting calls, first in the lane that has no slow calls and the fewest slots."""
        queues = [queue for queue in self._queues.values() if queue.waiting]
        if len(queues) > 1:
            queues.sort(key=lambda each: (each.overdue > 0, each.running))
        for queue in queues:
            while queue.waiting and (call := queue.pop(self.free_reserves(queue))):
                call.take_slot()


class Call:
    """One write with its retries, as an async context that waits for a slot and holds it.

    Attributes:
        is_slow: True if the call has taken long, or has paused.
        is_aside: True if the call or its workload is slow, or if it has had to wait for slow calls. The caller's
            *step_aside* has then been called, once, so that the caller can go on with other work.
    """

    def __init__(self, limiter: RequestLimiter, queue: _Queue, path: str, step_aside: Callable[[], None]) -> None:
        self.is_slow = False
        self.is_aside = False
        namespace, workload = group_names(path)
        self.namespace: _Namespace = queue.join(namespace)
        self.workload: _Workload = queue.join(workload)
        self._limiter = limiter
        self._queue = queue
        self._step_aside = step_aside
        self._has_slot = False
        self._is_overdue = False
        self._turn: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None

    async def __aenter__(self) -> Self:
        try:
            await self._wait_for_slot()
        except BaseException:
            await self.__aexit__()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        for group in (self.namespace, self.workload):
            if self._timer is not None and not self.is_slow:
                group.is_slow = False
            group.calls -= 1
            if not group.calls:
                del self._queue.groups[group.name]
        if self._has_slot:
            self._release_slot()
        elif self in self.workload.waiting:
            self._queue.remove(self)

    @property
    def yields_rate(self) -> bool:
        """True if other writes go first at the rate limit."""
        return bool(self.workload.is_slow) or self._queue.lane is not Lane.SCHEDULING

    def sent(self) -> None:
        """Start the clock that finds slow calls. The wait for the rate limit must be over."""
        if self._timer is None:
            after_s = TRIAL_S if self is self._queue.trial else SLOW_AFTER_S
            self._timer = asyncio.get_running_loop().call_later(after_s, self._become_overdue)

    async def pause(self, wait: Awaitable[None]) -> None:
        """Give the slot to others during *wait*, such as a backoff. The call then counts as slow."""
        self._become_slow()
        self._release_slot()
        await wait
        await self._wait_for_slot()

    def step_aside(self) -> None:
        if not self.is_aside:
            self.is_aside = True
            self._step_aside()

    def take_slot(self) -> None:
        self._count_slot(1)
        if self._turn is not None and not self._turn.done():
            self._turn.set_result(None)

    async def _wait_for_slot(self) -> None:
        queue = self._queue
        if not queue.waiting and self._limiter.free_reserves(queue) > _RESERVES:  # the usual case, for less CPU
            self._count_slot(1)
        else:
            queue.add(self)
            self._limiter.admit()
        if self.workload.is_slow or (queue.overdue and not self._has_slot):
            self.step_aside()
        if not self._has_slot:
            self._turn = asyncio.get_running_loop().create_future()
            await self._turn

    def _release_slot(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self is self._queue.trial:
            self._queue.trial = None
        self._queue.overdue -= self._is_overdue
        self._is_overdue = False
        self._count_slot(-1)
        self._limiter.admit()

    def _count_slot(self, change: int) -> None:
        self._has_slot = change > 0
        for holder in (self._limiter, self._queue, self.namespace, self.workload):
            holder.running += change

    def _become_overdue(self) -> None:
        self._is_overdue = True
        self._become_slow()
        self._queue.note_overdue(self)
        self._limiter.admit()

    def _become_slow(self) -> None:
        self.is_slow = True
        self.namespace.is_slow = True
        self.workload.is_slow = True
        self.step_aside()
