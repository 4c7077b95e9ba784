"""Stores the scheduling attempts that are suspended, and decides when each one resumes.

A cycle suspends its attempt by raising `MustWait`. The pods stay in flight, without a node. Attempts that wait for the
same thing share a wait list, which is sorted like the scheduling queue:

- `Unanswered` waits for an extender's response. If the extender is busy, the attempt joins its wait list.
- `Unfinished` waits for a plugin's slow work, which runs in time slices.
- `NeedsTimeSlice` waits until the namespace gets a time slice.

A *time slice* is a short period in which the scheduling loop does the slow work of one namespace. Plugin work is
interrupted after 1 ms (`SLICE_S`), but a step or a cycle that has begun may take longer. The scheduling queue then gets
the same time: if a time slice took 5 ms, the queue gets 5 ms. So time slices take at most half of the time while other
pods wait, and all of it otherwise. Namespaces within their `TimeBudgets` go first, ordered by their tenant's fair-share
score, and then by the least *debt*, which measures their recent slow work.

A large gang is placed in chunks, and waits for a time slice between them; see `chunked_placement`. Its placed members
keep their resources. Meanwhile, neither the head of the queue nor a suspended attempt runs if it could take resources
or quota that the remaining members need. After a slow chunk, time slices pause briefly even if the queue is empty, so
that the process can read its watches and send its requests.
"""

import logging
from collections import deque
from collections.abc import Awaitable, Hashable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple, cast

from berth.api.meta import PodKey
from berth.core.cluster.pods import PodInfo
from berth.core.config.types import Extender
from berth.core.framework.must_wait import MustWait, Progress, Unfinished
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.order import FairShareRank, Order
from berth.core.scheduling.attempt import Attempt, NeedsTimeSlice
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.extenders.extenders import Extenders
from berth.core.scheduling.resizes import waiting_version
from berth.core.scheduling.waiting.held_pods import wait_until_fresh
from berth.core.scheduling.waiting.namespace_cpu_budgets import QUICK_S, SLICE_S, TimeBudgets
from berth.core.search.gangs.chunk_interleaving import RemainingMembers, endangers
from berth.core.search.nodes.extender_queries import Unanswered

_LOG = logging.getLogger(__name__)

_MAX_ACTIVE_LISTS: Final = 4  # the wait lists per namespace whose work is interleaved; started work takes memory
_PAUSE_SHARE: Final = 1 / 6  # of a chunk's duration; about 0.1 s, in which a new pod can arrive and be bound
_MIN_SWEEP: Final = 16  # fewer deleted pods are not worth a scan of all wait lists


class _Waiter(NamedTuple):
    """A suspended attempt, with the steps of plugin work that must finish before its cycle runs again."""

    attempt: Attempt
    steps: Iterator[None]


class _WaitList:
    """The suspended attempts that wait for the same thing, such as one extender, in scheduling queue order.

    A gang keeps its queue timestamp when it fails, so a few unschedulable gangs could keep a slow extender busy
    forever. A gang that has failed is therefore noted in the set *failed*, and once lets the longest-waiting attempt of
    the same tenant and priority go first.
    """

    def __init__(self, order: Order) -> None:
        self.order = order
        self.waiters: dict[PodKey, _Waiter] = {}
        self.failed: set[PodKey] = set()

    def first(self) -> _Waiter:
        if len(self.waiters) == 1:  # to rank a gang, the order would read all its members
            return next(iter(self.waiters.values()))
        return self.waiters[cast("QueueEntry", self.order.peek()).key]

    def pop(self) -> Attempt:
        entry = self.first().attempt.entry if len(self.waiters) == 1 else cast("QueueEntry", self.order.pop())
        if entry.key in self.failed and len(self.waiters) > 1:
            self.failed.remove(entry.key)
            self.order.add(entry)
            entry = self._longest_waiting_peer(entry)
            self.order.remove(entry.key)
        return self.waiters.pop(entry.key).attempt

    def _longest_waiting_peer(self, entry: QueueEntry) -> QueueEntry:
        tenant = self.order.tenant_of(entry)
        entries = (waiter.attempt.entry for waiter in self.waiters.values())
        same_priority = (other for other in entries if other.sort_info.priority == entry.sort_info.priority)
        return next(other for other in same_priority if self.order.tenant_of(other) == tenant)


class WaitingAttempts:
    """Stores the scheduling attempts that wait for an extender or a time slice, and picks the next one to resume.

    Attributes:
        wait_lists: the wait lists, keyed by what their attempts wait for. No list is empty.
        answered: the attempts that are ready to resume, usually because their extender calls have returned.
        budgets: the CPU time that each namespace has left for slow attempts.
    """

    def __init__(self, core: CoreState, extenders: Extenders, budgets: TimeBudgets) -> None:
        self._core = core
        self._queue = core.queue
        self._observer = core.observer
        self._extenders = extenders
        self.budgets = budgets
        self.wait_lists: dict[Hashable, _WaitList] = {}
        self.answered = deque[Attempt]()
        self._busy_extenders: dict[Extender, None] = {}  # the keys of the wait lists for extenders
        self._by_namespace: dict[str, deque[Hashable]] = {}  # the keys of the other wait lists, by namespace
        self._remaining_members: dict[PodKey, RemainingMembers] = {}  # for each gang that is between two chunks
        self._blocked_by_gangs: list[Attempt] = []  # ready to resume, but could take what these gangs need
        self._next_slice_s = 0.0
        self._is_pausing = False
        self._order_key = core.queue.order_key
        self._adds_until_sweep = _MIN_SWEEP

    def suspend_if_slow(self, attempt: Attempt) -> None:
        """Raise `NeedsTimeSlice` if a new attempt could stall other pods, so that it waits for a time slice.

        That applies if the pod, or a member of the gang, has a very large spec. It also applies to a gang whose
        namespace has recently used too much scheduler time.
        """
        for pod in attempt.entry.members:
            if pod.is_large:
                raise NeedsTimeSlice
        if attempt.entry.is_group and self.budgets.is_used_up(attempt.namespace):
            raise NeedsTimeSlice

    def add(self, attempt: Attempt, wait: MustWait) -> None:
        """Suspend an attempt until it gets what it waits for: an extender's response, plugin work or a time slice."""
        attempt.was_suspended = True
        if attempt.rest is not None:
            self._remaining_members[attempt.entry.key] = attempt.rest
        match wait:
            case Unanswered():
                attempt.progress = Progress((), {})
                self._wait_for_extenders(attempt, wait)
            case Unfinished():
                attempt.progress = Progress((), attempt.progress.kept)
                self._wait_for_slice(attempt, wait.key, wait.steps)
            case _:
                self._wait_for_slice(attempt, (NeedsTimeSlice, attempt.namespace), iter(()))

    def has_work(self) -> bool:
        """Return True if a suspended attempt or the head of the scheduling queue can make progress now."""
        if (self.answered or self._busy_extenders) and self._has_answer():
            return True
        if self._extenders.calls_under_way and not self.wait_lists.keys() >= self._extenders.answering_soon():
            # Preserve the order of pods while a response is imminent, unless the extender already has a wait list.
            return False
        if self._is_pausing or not self._by_namespace:
            return self._queue.has_work() and not self._queue_must_wait()
        return True

    def _has_answer(self) -> bool:
        """Return True if a suspended attempt is ready to resume, or waits for an extender that has become free."""
        return bool(self.answered) or any(map(self._extenders.is_free, self._busy_extenders))

    def goes_next(self) -> bool:
        """Return True if a suspended attempt should run before the head of the scheduling queue."""
        if not (self.wait_lists or self.answered):
            return False
        if self._has_answer():
            return True
        if self._is_pausing or not self._by_namespace:
            return False
        return self._observer.stopwatch() >= self._next_slice_s or not self._queue.has_work() or self._queue_must_wait()

    def _queue_must_wait(self) -> bool:
        """Return True if the head of the queue could take resources or quota that a partly placed gang still needs."""
        return bool(self._remaining_members) and self._endangers(self._queue.next_pods())

    def _endangers(self, pods: Sequence[PodInfo]) -> bool:
        return endangers(self._core.cluster, pods, list(self._remaining_members.values()))

    def resume(self) -> Attempt | None:
        """Remove and return the next scheduling attempt that can continue after waiting for an extender or CPU time.

        Returns None if a plugin's slow work for that attempt is still unfinished, or if the attempt must wait for a
        stale kind or a partly placed gang. Call this only if `goes_next` is True.
        """
        self._sync_order_with_queue()
        extender = next(filter(self._extenders.is_free, self._busy_extenders), None)
        attempt: Attempt | None
        if self.answered:
            attempt = self.answered.pop()  # last in, first out, so that one attempt's queries stay consecutive
        elif extender is not None:
            attempt = self._pop(extender)
            if extender not in self.wait_lists:
                del self._busy_extenders[extender]
        else:
            attempt = self._take_slice()
        if attempt is None:
            return None
        if self._queue.stale.since_s and self._queue.stale.needed_by(attempt.entry.members):
            self._core.tasks.start(self._await_fresh(attempt))
            return None
        if self._remaining_members and not attempt.has_chunks and self._endangers(attempt.entry.members):
            self._blocked_by_gangs.append(attempt)
            return None
        attempt.run_start_s = self._observer.stopwatch()
        self._remaining_members.pop(attempt.entry.key, None)
        return attempt

    async def _await_fresh(self, attempt: Attempt) -> None:
        attempt.consultation = None  # the extenders have answered for an outdated cluster
        self._queue.pause(attempt.entry.uid)
        await wait_until_fresh(self._core, attempt.entry.members)
        self._queue.resume(attempt.entry.uid)
        self.answered.append(attempt)

    def run_ended(self, attempt: Attempt) -> None:
        """Charge the scheduling cycle that *attempt* has just run to its namespace's budget of scheduler time.

        A cycle is charged only if it took more than 20 ms, or ran in the time that is set aside for slow work. Other
        attempts may have been held back until a large gang was completely placed. They become ready if no such gang is
        left.
        """
        self._charge(attempt)
        while self._blocked_by_gangs and not self._remaining_members:
            self.answered.append(self._blocked_by_gangs.pop())

    def note_rejection(self, attempt: Attempt) -> None:
        """Record that a resumed scheduling attempt has failed, which can change which suspended attempt resumes next.

        For example, an unschedulable gang must not keep a slow extender busy while other pods wait for it.
        """
        if attempt.line is not None and (wait_list := self.wait_lists.get(attempt.line)):
            wait_list.order.note_rejection(attempt.entry)
            if attempt.entry.is_group and attempt.line in self._busy_extenders:
                wait_list.failed.add(attempt.entry.key)

    def _charge(self, attempt: Attempt) -> None:
        spent_s = self._observer.stopwatch() - attempt.run_start_s
        if attempt.has_time_slice:
            attempt.has_time_slice = False
            self._end_slice(attempt.namespace, spent_s, is_chunk=attempt.has_chunks)
            if attempt.entry.key in self._remaining_members and spent_s > QUICK_S:
                self._is_pausing = True
                self._core.tasks.start(self._end_pause(attempt.run_start_s))
        elif spent_s > QUICK_S:
            self.budgets.charge(attempt.namespace, spent_s)

    # -- calls ----------------------------------------------------------------------------------------------------

    def _wait_for_extenders(self, attempt: Attempt, wait: Unanswered) -> None:
        calls, busy = self._extenders.ask(attempt, wait.calls)
        if calls or busy is None:
            self._core.tasks.start(self._await(attempt, calls))
            return
        if attempt.consultation is not None and not attempt.consultation.has_answers:
            attempt.consultation.forget()  # thousands may wait, so they keep neither nodes nor events
            self._queue.pause(attempt.entry.uid)
        self._busy_extenders[busy] = None
        self._enqueue(busy, _Waiter(attempt, iter(())))

    async def _await(self, attempt: Attempt, calls: Iterable[Awaitable[None]]) -> None:
        for call in calls:
            await call
        self.answered.append(attempt)

    # -- time slices ----------------------------------------------------------------------------------------------

    def _wait_for_slice(self, attempt: Attempt, key: Hashable, steps: Iterator[None]) -> None:
        self._queue.pause(attempt.entry.uid)  # no in-flight events are needed, because the cycle restarts
        if key not in self.wait_lists:
            self._by_namespace.setdefault(attempt.namespace, deque()).append(key)
        self._enqueue(key, _Waiter(attempt, steps))

    def _take_slice(self) -> Attempt | None:
        """Give a few milliseconds of CPU time to a suspended scheduling attempt of the namespace that is next.

        Remove and return the attempt if its slow plugin work is done or its pod needs no node. Otherwise return None.
        """
        start_s = self._observer.stopwatch()
        namespace, *others = self._by_namespace
        if others:
            namespace = min(self._by_namespace, key=self._time_slice_rank)
        keys = self._by_namespace.pop(namespace)
        key = keys.popleft()
        first = self.wait_lists[key].first()
        is_done = self._is_gone(first.attempt) or self._work(first)
        attempt = self._pop(key) if is_done else None
        if key in self.wait_lists:
            keys.insert(len(keys) if is_done else _MAX_ACTIVE_LISTS - 1, key)
        if keys:
            self._by_namespace[namespace] = keys
        self._end_slice(namespace, self._observer.stopwatch() - start_s)
        if attempt is not None:
            attempt.has_time_slice = True
        return attempt

    def _time_slice_rank(self, namespace: str) -> tuple[bool, FairShareRank, float]:
        """Return the sort key of a namespace. The namespace with the lowest key gets the next time slice."""
        debt_s = self.budgets.debt_s(namespace)
        if self.budgets.is_used_up(namespace):
            return True, (), debt_s
        return (
            False,
            self._queue.fair_share_score(self.wait_lists[self._by_namespace[namespace][0]].first().attempt.entry),
            debt_s,
        )

    def _work(self, waiter: _Waiter) -> bool:
        """Run the pending plugin work of a suspended attempt for one time slice. Returns True if the work has ended."""
        end_s = self._observer.stopwatch() + SLICE_S
        try:
            return all(self._observer.stopwatch() < end_s for _ in waiter.steps)
        except Exception:  # noqa: BLE001 - the pod must not stay in flight
            _LOG.exception("pod %s: the work of a plugin raised an unexpected exception", waiter.attempt.entry.key)
            return True

    def _end_slice(self, namespace: str, spent_s: float, *, is_chunk: bool = False) -> None:
        self._next_slice_s = self._observer.stopwatch() + self.budgets.charge(namespace, spent_s, is_chunk=is_chunk)

    async def _end_pause(self, start_s: float) -> None:
        """Sleep briefly after a chunk of a large gang was placed, and then let slow scheduling attempts continue.

        The pause is proportional to the time since the work on that chunk began at *start_s*. This task runs after the
        chunk's other tasks, so that time includes starting the binding cycles.
        """
        tasks = self._core.tasks
        await tasks.sleep_until(tasks.now_s + (self._observer.stopwatch() - start_s) * (1 + _PAUSE_SHARE))
        self._is_pausing = False

    # -- wait lists -----------------------------------------------------------------------------------------------

    def _enqueue(self, key: Hashable, waiter: _Waiter) -> None:
        self._sync_order_with_queue()
        entry = waiter.attempt.entry
        if key not in self.wait_lists:
            self.wait_lists[key] = _WaitList(self._queue.new_order())
        wait_list = self.wait_lists[key]
        if replaced := wait_list.waiters.get(entry.key):  # its pod was deleted, and created again under the same name
            self._drop(wait_list, replaced.attempt)
        wait_list.waiters[entry.key] = waiter
        wait_list.order.add(entry)
        waiter.attempt.line = key
        self._adds_until_sweep -= 1
        if not self._adds_until_sweep:
            self._sweep()

    def _pop(self, key: Hashable) -> Attempt:
        wait_list = self.wait_lists[key]
        attempt = wait_list.pop()
        if not wait_list.waiters:
            del self.wait_lists[key]
        self._queue.resume(attempt.entry.uid)
        return attempt

    def _drop(self, wait_list: _WaitList, attempt: Attempt) -> None:
        entry = attempt.entry
        del wait_list.waiters[entry.key]
        wait_list.order.remove(entry.key)
        self._queue.resume(entry.uid)
        self._queue.done(entry.uid)

    def _sync_order_with_queue(self) -> None:
        """Sort the wait lists again if a reload has replaced the QueueSort plugin, or quotas were turned on or off."""
        if self._order_key != self._queue.order_key:
            self._order_key = self._queue.order_key
            for wait_list in self.wait_lists.values():
                wait_list.order = self._queue.new_order()
                for waiter in wait_list.waiters.values():
                    wait_list.order.add(waiter.attempt.entry)

    def _is_gone(self, attempt: Attempt) -> bool:
        """Return True if the attempt's pod is deleted or bound. A group may have other members left."""
        return waiting_version(self._core, attempt.entry.pod) is None

    def _sweep(self) -> None:
        """Drop the suspended attempts of single pods that are deleted or bound, which could otherwise linger."""
        for wait_list in self.wait_lists.values():
            for attempt, _ in list(wait_list.waiters.values()):
                if self._is_gone(attempt) and not attempt.entry.is_group:
                    self._drop(wait_list, attempt)
        for key in [key for key, wait_list in self.wait_lists.items() if not wait_list.waiters]:
            del self.wait_lists[key]
        self._busy_extenders = {key: None for key in self._busy_extenders if key in self.wait_lists}
        left = {name: deque(key for key in keys if key in self.wait_lists) for name, keys in self._by_namespace.items()}
        self._by_namespace = {name: keys for name, keys in left.items() if keys}
        self._adds_until_sweep = max(_MIN_SWEEP, sum(len(wait_list.waiters) for wait_list in self.wait_lists.values()))
