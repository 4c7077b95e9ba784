"""Posts Kubernetes events in the background.

`EventRecorder.event` puts an occurrence into a bounded queue, and workers post it. A second occurrence turns the event
into a series. Further ones are counted and sent periodically. If the queue is full, events are dropped, so that they
never delay scheduling.

Unlike in client-go, a note with other words is another event. A parked job gets no further attempt, so its only
event would keep a past cause.

Source: k8s client-go tools/events, event_broadcaster.go and event_recorder.go.
"""

import asyncio
import logging
import re
import uuid
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

import msgspec

from berth.api.meta import ObjectReference
from berth.kube.clock import SYSTEM_CLOCK, Clock, micro_time, second_time
from berth.kube.errors import (
    AlreadyExistsError,
    KubeError,
    NotFoundError,
    ServerError,
    TooManyRequestsError,
    TransportError,
)
from berth.kube.rate_limit import TokenBucket
from berth.kube.request_limiter import Lane, RequestLimiter, do_nothing
from berth.kube.session import Api
from berth.kube.transport import STRATEGIC_MERGE_PATCH

_LOG = logging.getLogger(__name__)

QUEUE_LIMIT = 10_000  # mass preemption causes several thousand events within seconds
PILED_UP = 2_000  # from this queue length on, events no longer yield to other writes
NEARLY_FULL = 8_000  # from this queue length on, extra workers help even beside other writes
NOTE_LIMIT_BYTES = 1024  # the API server's limit
_NOTE_END = b" ..."
_NAME_LIMIT = 253  # characters; the API server's limit
_WORKERS = 8  # events in flight; beside 32 bindings, they take a fifth of the server's time
_EXTRA_WORKERS = 32  # then events are written faster than bindings cause them
_YIELD_S = 0.05  # between checks whether urgent writes still wait
_LONGEST_YIELD_S = 1.0  # so that events go on under constant load
_MAX_TRIES = 12  # as in client-go
_RETRY_S = 10.0  # as in client-go
_RETRY_JITTER = 0.25  # as in client-go
_WARN_EVERY_S = 60.0  # drops come by the thousand, and must not flood the log
_RESEND_S = 30 * 60.0  # as in client-go; this keeps a series from expiring in the API server
_FINISH_S = 6 * 60.0  # without a repetition, after which a series ends; as in client-go
_WORD = re.compile(r"\b[^\W\d]+\b")  # without digits, so no count, quantity or time


class _Occurrence(NamedTuple):
    """One call of `event`, as it waits in the queue."""

    regarding: ObjectReference
    type: str
    reason: str
    action: str
    note: str
    controller: str
    may_repeat: bool
    at_ns: int


class _Meta(msgspec.Struct):
    name: str
    namespace: str


class _Series(msgspec.Struct, rename="camel"):
    count: int
    last_observed_time: str


class _Event(msgspec.Struct, rename="camel", omit_defaults=True):
    api_version: str
    kind: str
    metadata: _Meta
    event_time: str
    reporting_controller: str
    reporting_instance: str
    action: str
    reason: str
    regarding: ObjectReference
    note: str
    type: str
    series: _Series | None = None


class _Source(msgspec.Struct):
    component: str


class _CoreEvent(msgspec.Struct, rename="camel"):
    api_version: str
    kind: str
    metadata: _Meta
    involved_object: ObjectReference
    reason: str
    message: str
    source: _Source
    reporting_component: str
    first_timestamp: str
    last_timestamp: str
    count: int
    type: str


class _PostedEvent(msgspec.Struct):
    """A posted event that may still repeat."""

    event: _Event
    last_ns: int


class _Job(msgspec.Struct):
    """One event to write: posted when it is new, patched when it became a series."""

    event: _Event | _CoreEvent
    is_patch: bool = False
    tries: int = 0


type _Key = tuple[str, str, str, str, ObjectReference, int]

_encode = msgspec.json.Encoder().encode


def cut_note(note: str) -> str:
    """Shorten *note* to the API's limit of 1024 bytes, and mark the cut with ` ...`."""
    raw = note.encode("utf-8", "replace")
    if len(raw) <= NOTE_LIMIT_BYTES:
        return note
    return (raw[: NOTE_LIMIT_BYTES - len(_NOTE_END)].decode("utf-8", "ignore").encode() + _NOTE_END).decode()


def _cause_of(note: str) -> int:
    """Return a hash of a note's words. It ignores their order, because the reasons of nodes are sorted by count."""
    return hash(frozenset(_WORD.findall(note)))


def event_name(regarding_name: str, at_ns: int) -> str:
    """Return an event's name: the object's name and the time in hexadecimal, or a UUID if that is too long."""
    name = f"{regarding_name}.{at_ns:x}"
    return name if len(name) <= _NAME_LIMIT else str(uuid.uuid4())


class EventRecorder:
    """Posts events in the background.

    Attributes:
        dropped: occurrences dropped because the queue was full, or because their namespace had too many slow events.
        failed: events given up because the server rejected them, or after twelve attempts.
        posted: events written for the first time.
    """

    def __init__(
        self,
        session: Api,
        *,
        hostname: str,
        qps: float,
        burst: int,
        clock: Clock = SYSTEM_CLOCK,
        busy: Callable[[], bool] = lambda: False,
        limiter: RequestLimiter | None = None,
    ) -> None:
        """Make a recorder; nothing is posted until `run`.

        Args:
            session: the API server.
            hostname: of this machine: the reporting instance is `<controller>-<hostname>`.
            qps: events per second in the long run, negative for no limit; events have a budget of their own.
            burst: events at once.
            clock: for pacing, retries, sweeps and time stamps.
            busy: True while more urgent writes wait. All workers but one then yield, unless events pile up.
            limiter: pass one if others write through *session* too.
        """
        self.dropped = 0
        self.failed = 0
        self.posted = 0
        self._session = session
        self._hostname = hostname
        self._pace = TokenBucket(qps, burst, clock=clock)
        self._clock = clock
        self._next_warning_s = clock.monotonic()
        self._busy = busy
        self._limiter = limiter or RequestLimiter()
        self._extra_workers = 0
        self._yielding = asyncio.Lock()
        self._tasks: asyncio.TaskGroup | None = None
        self._queue: asyncio.Queue[_Occurrence | _Job] = asyncio.Queue(QUEUE_LIMIT)
        self._held_back: dict[str, deque[_Job]] = {}  # by path: the events that wait for slow ones of their namespace
        self._num_held_back = 0
        self._retries: set[asyncio.Task[None]] = set()
        self._known: dict[_Key, _PostedEvent] = {}

    def set_rate(self, qps: float, burst: int) -> None:
        self._pace.set_rate(qps, burst)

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
        """Queue an event about *regarding*. Never blocks or fails.

        *note* is cut to 1024 bytes. *controller* is the reporting controller, such as the profile's scheduler name. If
        the event cannot occur again for this object, pass *may_repeat* False to save memory.
        """
        at_ns = self._clock.wall_ns()
        self._put(_Occurrence(regarding, event_type, reason, action, note, controller, may_repeat, at_ns))

    def core_event(
        self, regarding: ObjectReference, event_type: str, reason: str, message: str, *, component: str
    ) -> None:
        """Record a `core/v1` event, the older form in which leader election reports."""
        at_ns = self._clock.wall_ns()
        at = second_time(at_ns)
        event = _CoreEvent(
            api_version="v1",
            kind="Event",
            metadata=_meta(regarding, at_ns),
            involved_object=regarding,
            reason=reason,
            message=cut_note(message),
            source=_Source(component),
            reporting_component=component,
            first_timestamp=at,
            last_timestamp=at,
            count=1,
            type=event_type,
        )
        self._put(_Job(event))

    async def run(self) -> None:
        """Post events until cancelled. Pending retries are then dropped."""
        try:
            async with asyncio.TaskGroup() as tasks:
                self._tasks = tasks
                for number in range(_WORKERS):
                    tasks.create_task(self._work(yields=number > 0))
                tasks.create_task(self._sweep(_RESEND_S, self._resend_series))
                tasks.create_task(self._sweep(_FINISH_S, self._finish_idle))
        finally:
            for retry in self._retries:
                retry.cancel()

    async def drain(self) -> None:
        """Wait until everything that is queued now has been tried once; `run` has to be running."""
        await self._queue.join()

    def _put(self, item: _Occurrence | _Job) -> None:
        try:
            self._queue.put_nowait(item)
        except asyncio.QueueFull:
            self._drop("the queue is full")

    def _drop(self, reason: str) -> None:
        self.dropped += 1
        if (now_s := self._clock.monotonic()) >= self._next_warning_s:
            self._next_warning_s = now_s + _WARN_EVERY_S
            _LOG.warning("events are dropped, %d so far: %s", self.dropped, reason)

    # -- workers ------------------------------------------------------------------------------------------------

    async def _work(self, *, yields: bool) -> None:
        """Write one event after the other.

        If an event is slow, a new worker starts. This one ends once it has dealt with the held-back events.
        """
        is_replaced = False

        def replace() -> None:
            nonlocal is_replaced
            if self._tasks is not None and not is_replaced:
                self._tasks.create_task(self._work(yields=yields))
            is_replaced = True

        while not is_replaced:
            item = await self._queue.get()
            try:
                if yields and self._must_yield():
                    await self._yield_to_urgent_writes()
                await self._deliver(item, replace)
            finally:
                self._queue.task_done()

    def _needs_extra_workers(self) -> bool:
        """True if a long run of bindings would else lose events, or if the events have the server to themselves.

        Many answers then arrive together, which takes less CPU.
        """
        waiting = self._queue.qsize()
        return waiting >= NEARLY_FULL or (waiting > 0 and not self._busy())

    def _add_worker_if_needed(self) -> None:
        if self._extra_workers < _EXTRA_WORKERS and self._tasks is not None and self._needs_extra_workers():
            self._extra_workers += 1
            self._tasks.create_task(self._work_extra())

    async def _work_extra(self) -> None:
        try:
            while self._needs_extra_workers():
                item = self._queue.get_nowait()
                try:
                    await self._deliver(item, do_nothing)
                finally:
                    self._queue.task_done()
        finally:
            self._extra_workers -= 1

    async def _deliver(self, item: _Occurrence | _Job, on_slow: Callable[[], None]) -> None:
        """Write *item*, or hold it back if too many events of its namespace are slow.

        After a slow event, go on with the held-back ones. After a fast one, return them to the queue and its workers.
        """
        job = item if isinstance(item, _Job) else self._job_for(item)
        if job is None:
            return
        if self._limiter.is_crowded(path := _path(job.event), Lane.EVENTS):
            self._hold_back(job, path)
            return
        was_slow = await self._try(job, path, on_slow)
        while path in self._held_back:
            if was_slow or self._queue.full():
                was_slow = await self._try(self._take_held_back(path), path, on_slow)
            elif self._limiter.is_crowded(path, Lane.EVENTS):
                return  # an event that still waits for its turn comes here later
            else:
                self._queue.put_nowait(self._take_held_back(path))

    def _hold_back(self, job: _Job, path: str) -> None:
        """Keep an event back until the slow events of its namespace have been written.

        If more than `QUEUE_LIMIT` are kept, the namespace with the most loses its oldest.
        """
        self._held_back.setdefault(path, deque()).append(job)
        self._num_held_back += 1
        if self._num_held_back > QUEUE_LIMIT:
            lost = self._take_held_back(max(self._held_back, key=lambda each: len(self._held_back[each])))
            self._drop(f"too many wait for slow ones in the namespace {lost.event.metadata.namespace}")

    def _take_held_back(self, path: str) -> _Job:
        job = self._held_back[path].popleft()
        self._num_held_back -= 1
        if not self._held_back[path]:
            del self._held_back[path]
        return job

    def _must_yield(self) -> bool:
        return self._queue.qsize() < PILED_UP and self._busy()

    async def _yield_to_urgent_writes(self) -> None:
        end_s = self._clock.monotonic() + _LONGEST_YIELD_S
        async with self._yielding:  # one worker checks for all, because each check wakes the process
            while self._clock.monotonic() < end_s and self._must_yield():
                await self._clock.sleep(_YIELD_S)

    def _job_for(self, seen: _Occurrence) -> _Job | None:
        """The write for an occurrence: a new event, the start of a series, or None."""
        if not seen.may_repeat:
            return _Job(self._event_for(seen))
        key = (seen.type, seen.action, seen.reason, seen.controller, seen.regarding, _cause_of(seen.note))
        known = self._known.get(key)
        if known is None:
            event = self._event_for(seen)
            self._known[key] = _PostedEvent(event, seen.at_ns)
            return _Job(event)
        known.last_ns = seen.at_ns
        starts_series = known.event.series is None
        count = 2 if known.event.series is None else known.event.series.count + 1
        known.event.series = _Series(count, micro_time(seen.at_ns))
        return _Job(known.event, is_patch=True) if starts_series else None

    def _event_for(self, seen: _Occurrence) -> _Event:
        return _Event(
            api_version="events.k8s.io/v1",
            kind="Event",
            metadata=_meta(seen.regarding, seen.at_ns),
            event_time=micro_time(seen.at_ns),
            reporting_controller=seen.controller,
            reporting_instance=f"{seen.controller}-{self._hostname}",
            action=seen.action,
            reason=seen.reason,
            regarding=seen.regarding,
            note=cut_note(seen.note),
            type=seen.type,
        )

    async def _try(self, job: _Job, path: str, on_slow: Callable[[], None]) -> bool:
        """Write one event, and return True if that was slow. If it failed but may succeed later, queue it again."""
        job.tries += 1
        await self._pace.acquire()  # first, so that events take no slots while they wait for their rate
        call = self._limiter.call(path, Lane.EVENTS, on_slow)
        try:
            async with call:
                call.sent()
                await self._write(job, path)
            if not call.is_aside:  # a slow server gets no more requests
                self._add_worker_if_needed()
        except AlreadyExistsError:
            pass  # an earlier try was carried out and its answer lost
        except (TransportError, ServerError, TooManyRequestsError) as error:
            if job.tries >= _MAX_TRIES:
                self._give_up(job, error)
            else:
                task = asyncio.get_running_loop().create_task(self._retry_later(job, error))
                self._retries.add(task)
                task.add_done_callback(self._retries.discard)
        except KubeError as error:
            self._give_up(job, error)
        return call.is_slow

    async def _write(self, job: _Job, path: str) -> None:
        event = job.event
        if job.is_patch and isinstance(event, _Event):
            body = _encode({"series": event.series})
            try:
                await self._session.request(
                    "PATCH", f"{path}/{event.metadata.name}", body, content_type=STRATEGIC_MERGE_PATCH
                )
            except NotFoundError:
                job.is_patch = False  # the server has forgotten the event, or not seen it yet
            else:
                return
        await self._session.request("POST", path, _encode(event))
        self.posted += 1

    async def _retry_later(self, job: _Job, error: KubeError) -> None:
        delay_s = _RETRY_S * (1.0 + _RETRY_JITTER * self._clock.chance())
        await self._clock.sleep(max(delay_s, error.retry_after_s or 0.0))
        self._put(job)

    def _give_up(self, job: _Job, error: KubeError) -> None:
        self.failed += 1
        _LOG.warning("event %s is given up after %d tries: %s", job.event.metadata.name, job.tries, error)

    # -- sweeps -------------------------------------------------------------------------------------------------

    async def _sweep(self, interval_s: float, sweep: Callable[[], None]) -> None:
        while True:
            await self._clock.sleep(interval_s)
            sweep()

    def _resend_series(self) -> None:
        """Send the current counts of all series."""
        for known in self._known.values():
            if known.event.series is not None:
                self._put(_Job(known.event, is_patch=True))

    def _finish_idle(self) -> None:
        """Forget events that have not repeated for six minutes. A series is sent a last time."""
        idle_since_ns = self._clock.wall_ns() - int(_FINISH_S * 1e9)
        for key, known in list(self._known.items()):
            if known.last_ns < idle_since_ns:
                del self._known[key]
                if known.event.series is not None:
                    self._put(_Job(known.event, is_patch=True))


def _path(event: _Event | _CoreEvent) -> str:
    group = "/api/v1" if isinstance(event, _CoreEvent) else "/apis/events.k8s.io/v1"
    return f"{group}/namespaces/{event.metadata.namespace}/events"


def _meta(regarding: ObjectReference, at_ns: int) -> _Meta:
    return _Meta(name=event_name(regarding.name, at_ns), namespace=regarding.namespace or "default")
