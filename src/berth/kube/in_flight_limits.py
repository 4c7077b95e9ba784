"""Limits API calls in flight so that slow ones delay only calls of their own group.

A group is one operation on the objects of one workload, such as binding the pods of a Deployment. A call is slow if it
takes longer than `SLOW_AFTER_S` or is retried. A slow call gives back its slot in the caller's semaphore, so other
groups go on at full speed. While a group has slow calls, its new calls bypass the semaphore too. Instead, all slow
groups share `SLOW_AT_ONCE` calls equally. This bounds memory, and connections over HTTP/1.1. Over HTTP/2,
`RequestSlots` lets fewer run at once.

It does not protect the lease. Priority and fairness may give the account only a dozen seats, and calls fill these
before any is known to be slow. Renewals need another priority level: accounts in kube-system have one, and the chart's
`flowSchema.enabled` gives it to others.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Final, Self

SLOW_AFTER_S: Final = 0.25  # many times what a write takes on a healthy API server
SLOW_AT_ONCE: Final = 128  # keeps up the default 50 writes a second while each takes 2.5 s, if the server has seats


def group_of(path: str) -> str:
    """The group of a call, from its path: the object's name without the suffix that its controller generated.

    Examples of such names: ``web-7d4b9c-x2x1z``, ``db-0``.
    """
    subresource = ""
    if path.endswith(("/binding", "/status")):
        path, _, subresource = path.rpartition("/")
    parent, _, name = path.rpartition("/")
    stem = (name.rpartition("-")[0] or name).rstrip("0123456789-")
    return f"{parent}/{stem}/{subresource}"


def do_nothing() -> None:
    """Do nothing. This is the default for the callback `step_aside`."""


class _Group:
    """The running and waiting calls of one group.

    Args:
        name: see `group_of`.
        slow_groups: the names of all groups with slow calls. Shared; each group adds and removes itself.
        slow_at_once: the number of calls that these groups share.
    """

    __slots__ = ("_slow", "_slow_at_once", "_slow_groups", "_waiting", "callers", "name", "under_way")

    def __init__(self, name: str, slow_groups: set[str], slow_at_once: int) -> None:
        self.callers = 0
        self.under_way = 0
        self.name = name
        self._slow_groups = slow_groups
        self._slow_at_once = slow_at_once
        self._slow = 0
        self._waiting: deque[asyncio.Future[None]] = deque()

    @property
    def is_slow(self) -> bool:
        """True if calls of this group are slow, or wait for slow ones."""
        return self._slow > 0 or bool(self._waiting)

    @property
    def has_waiting(self) -> bool:
        """True if calls of this group wait for slow ones."""
        return bool(self._waiting)

    def count_slow(self, change: int) -> None:
        """Count a call that became slow (1), or a slow call that ended (-1)."""
        self._slow += change
        self.changed()

    def changed(self) -> None:
        """Start waiting calls, up to this group's share."""
        share = max(1, self._slow_at_once // max(1, len(self._slow_groups)))
        while self._waiting and self.under_way < share:
            waiter = self._waiting.popleft()
            if not waiter.done():
                waiter.set_result(None)
                self.under_way += 1
        if self.is_slow:
            self._slow_groups.add(self.name)
        else:
            self._slow_groups.discard(self.name)

    async def share(self) -> None:
        """Wait for a slot in this group's share, and take it."""
        waiter = asyncio.get_running_loop().create_future()
        self._waiting.append(waiter)
        self.changed()
        try:
            await waiter
        except asyncio.CancelledError:
            if not waiter.cancelled():
                self.under_way -= 1
            raise


class GatedCall:
    """One call, as an async context: entering waits for a slot. Make all retries of the call inside it.

    Attributes:
        is_slow: True if the call takes long, or is retried.
        is_aside: True if the call, or its group, is slow.
    """

    __slots__ = ("_gate", "_group", "_is_under_way", "_slot", "_slots", "_step_aside", "is_aside", "is_slow")

    def __init__(self, gate: CallGate, group: _Group, slots: asyncio.Semaphore, step_aside: Callable[[], None]) -> None:
        self.is_aside = False
        self._is_under_way = False
        self.is_slow = False
        self._gate = gate
        self._group = group
        self._slots = slots
        self._step_aside = step_aside
        self._slot: asyncio.Semaphore | None = None

    async def __aenter__(self) -> Self:
        group = self._group
        group.callers += 1
        try:
            if not group.is_slow:
                await self._slots.acquire()
                self._slot = self._slots
            if group.is_slow:
                self._release_slot()
                await group.share()
            else:
                group.under_way += 1
        except BaseException:
            self._end()
            raise
        self._is_under_way = True
        return self

    async def __aexit__(self, *fault: object) -> None:
        self._gate.unwatch(self)
        self._end()

    def sent(self) -> None:
        """Start the clock that finds slow calls. Retries do not restart it."""
        if self not in self._gate.watched:
            self._gate.watch(self)

    def slow(self) -> None:
        """Mark the call as slow: it takes long, or will be retried after a backoff."""
        if not self.is_slow:
            self.is_slow = True
            self._group.count_slow(1)
            self._release_slot()

    def _release_slot(self) -> None:
        if not self.is_aside:
            self.is_aside = True
            self._step_aside()
        if self._slot is not None:
            self._slot.release()
            self._slot = None

    def _end(self) -> None:
        group = self._group
        if self._slot is not None:
            self._slot.release()
        group.callers -= 1
        group.under_way -= self._is_under_way
        if self.is_slow:
            group.count_slow(-1)
        elif group.is_slow:
            group.changed()
        if not group.callers:
            self._gate.forget(group)


class CallGate:
    """Admits API calls, and keeps slow ones from holding up those of other workloads.

    Attributes:
        watched: running calls that are not slow yet, with the loop time at which they will be; oldest first.
    """

    def __init__(self, slow_at_once: int = SLOW_AT_ONCE) -> None:
        self._slow_at_once = slow_at_once
        self.watched: dict[GatedCall, float] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._groups: dict[str, _Group] = {}
        self._slow_groups: set[str] = set()

    def __len__(self) -> int:
        """The number of groups with running or waiting calls."""
        return len(self._groups)

    def call(self, path: str, slots: asyncio.Semaphore, step_aside: Callable[[], None] = do_nothing) -> GatedCall:
        """Make the context for a call; enter it at once.

        Args:
            path: the request's path.
            slots: bounds the calls that are not slow.
            step_aside: called once, when the call becomes slow or has to wait for slow calls of its group.
        """
        name = group_of(path)
        group = self._groups.get(name)
        if group is None:
            group = self._groups[name] = _Group(name, self._slow_groups, self._slow_at_once)
        return GatedCall(self, group, slots, step_aside)

    def is_crowded(self, path: str) -> bool:
        """True if calls of the same group as *path* already wait for slow ones."""
        group = self._groups.get(group_of(path))
        return group is not None and group.has_waiting

    def forget(self, group: _Group) -> None:
        """Drop a group without calls."""
        del self._groups[group.name]

    def watch(self, call: GatedCall) -> None:
        """Mark *call* as slow if it is still running after `SLOW_AFTER_S`."""
        loop = asyncio.get_running_loop()
        self.watched[call] = due_s = loop.time() + SLOW_AFTER_S
        if self._timer is None:
            self._timer = loop.call_at(due_s, self._mark_slow_calls, loop)

    def unwatch(self, call: GatedCall) -> None:
        """Forget a call that has ended. After the last one, the timer would wake an idle process for nothing."""
        self.watched.pop(call, None)
        if self._timer is not None and not self.watched:
            self._timer.cancel()
            self._timer = None

    def _mark_slow_calls(self, loop: asyncio.AbstractEventLoop) -> None:
        """Mark calls as slow whose time is up. One timer serves all calls."""
        while self.watched:
            call, due_s = next(iter(self.watched.items()))
            if due_s > loop.time():
                self._timer = loop.call_at(due_s, self._mark_slow_calls, loop)
                return
            del self.watched[call]
            call.slow()
        self._timer = None
