"""Sends writes to the API server, with a rate limit, safe retries, and in order for each pod.

Status patches are queued and return a future at once. Patches of one pod are sent one after the other, and waiting ones
are merged. A binding drops the waiting patch of its pod, and no patch overtakes it.
"""

import asyncio
import enum
from collections.abc import Callable
from functools import partial

import msgspec

from berth.kube.clock import SYSTEM_CLOCK, Backoff, Clock, second_time
from berth.kube.errors import (
    ConflictError,
    KubeError,
    NotFoundError,
    ServerError,
    TooManyRequestsError,
    TransportError,
)
from berth.kube.post_binding import BindingChecks, BindingMeta, BindOutcome, PostBinding
from berth.kube.rate_limit import TokenBucket, Waited
from berth.kube.request_limiter import SLOW_AFTER_S, Call, Lane, RequestLimiter, do_nothing
from berth.kube.session import Api
from berth.kube.status_patch import KnownStatus, StatusChange, apply_change, patch_body
from berth.kube.transport import JSON, STRATEGIC_MERGE_PATCH, MaySend

_MAX_TRIES = 4  # enough for a transient error; after that, the caller decides
_BACKOFF_FIRST_S = 0.01  # a conflict is usually over at once
_BACKOFF_FACTOR = 5.0  # so that the few tries span a third of a second
_BACKOFF_CAP_S = 5.0  # a safeguard; the tries end before it is reached
_BACKOFF_JITTER = 0.1  # so that writes that failed together are not retried together


class PatchResult(enum.Enum):
    """The result of a status patch."""

    WRITTEN = "written"
    NO_EFFECT = "no effect"  # the status is as wanted already: nothing was sent
    SUPERSEDED = "superseded"  # a newer patch or a binding of the pod took its place before it was sent
    SKIPPED = "skipped"  # the pod is being bound: nothing was sent
    GONE = "gone"  # there is no such pod any more
    FAILED = "failed"


class PatchOutcome(msgspec.Struct, frozen=True):
    """The outcome of one status patch; `error` says why it is GONE or FAILED."""

    result: PatchResult
    error: KubeError | None = None


class _Metadata(msgspec.Struct):
    uid: str = ""


class _Object(msgspec.Struct):
    metadata: _Metadata


class _Patch(msgspec.Struct, eq=False):
    """A status patch that has not been sent yet."""

    known: KnownStatus
    change: StatusChange
    done: asyncio.Future[PatchOutcome]


class _PodWrites(msgspec.Struct, eq=False):
    """The writes of one pod: at most one that is running, and one patch that waits for it."""

    path: str
    waiting: _Patch | None = None
    task: asyncio.Task[None] | None = None  # sends patches while there are any
    urgent: bool = False  # the task skips the queue of ordinary status patches
    sending: bool = False  # the task has had its turn: a patch is under way
    binding: bool = False


class Dispatcher:
    """Sends all writes of the scheduler, except events and leases."""

    def __init__(
        self,
        session: Api,
        *,
        qps: float,
        burst: int,
        clock: Clock = SYSTEM_CLOCK,
        waited: Waited = lambda _method, _seconds: None,
        limiter: RequestLimiter | None = None,
    ) -> None:
        """Make a dispatcher for *session*.

        Args:
            session: the API server.
            qps: writes per second on average; negative for no limit (`clientConnection.qps`).
            burst: writes at once (`clientConnection.burst`).
            clock: for pacing, backoff and time stamps.
            waited: called with the seconds that *qps* held each write back.
            limiter: pass one if others write through *session* too.
        """
        self._session = session
        self._clock = clock
        self._pace = TokenBucket(qps, burst, clock=clock, waited=waited)
        self._limiter = limiter or RequestLimiter()
        self._by_pod: dict[str, _PodWrites] = {}

    def set_rate(self, qps: float, burst: int) -> None:
        self._pace.set_rate(qps, burst)

    @property
    def backlog(self) -> int:
        """The number of pods with a running or waiting binding or status patch."""
        return len(self._by_pod)

    async def close(self) -> None:
        """Give up all patches that are queued or under way; their futures are cancelled."""
        tasks = [writes.task for writes in self._by_pod.values() if writes.task is not None]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def bind_pod(
        self,
        namespace: str,
        name: str,
        uid: str,
        node: str,
        checks: BindingChecks,
        step_aside: Callable[[], None] = do_nothing,
        annotations: dict[str, str] | None = None,
    ) -> BindOutcome:
        """Bind a pod. A running status patch of the pod ends first; a waiting one is dropped.

        *step_aside* is called if the binding becomes slow. If an answer was lost and the server is unreachable, this
        retries until cancelled.
        """
        writes = self._by_pod.get(uid)
        if writes is None:
            writes = self._by_pod[uid] = _PodWrites("")
        writes.binding = True
        try:
            _drop_waiting(writes)
            if writes.task is not None:
                if not writes.sending:
                    writes.task.cancel()  # it only queues for its turn, and has nothing to send any more
                _, slow = await asyncio.wait([writes.task], timeout=SLOW_AFTER_S)
                if slow:
                    step_aside()
                    await asyncio.wait(slow)
            path = f"/api/v1/namespaces/{namespace}/pods/{name}"
            pod = BindingMeta(name, namespace, uid, annotations or None)
            async with self._limiter.call(path + "/binding", Lane.SCHEDULING, step_aside) as call:
                return await PostBinding(self._session, self._pace, self._clock, call, path, pod, node, checks).run()
        finally:
            writes.binding = False
            if writes.task is None:
                self._by_pod.pop(uid, None)

    def patch_status(
        self, namespace: str, name: str, uid: str, known: KnownStatus, change: StatusChange, *, urgent: bool = False
    ) -> asyncio.Future[PatchOutcome]:
        """Queue a change of a pod's status. The future never raises, and need not be awaited.

        The patch is the difference to *known*, the newest known status. Set *urgent* if scheduling waits for the patch:
        it then goes before patches that only inform users.

        Source: k8s pkg/scheduler/backend/api_dispatcher, call_queue.go (merging and relevance of calls).
        """
        done: asyncio.Future[PatchOutcome] = asyncio.get_running_loop().create_future()
        writes = self._by_pod.get(uid)
        if writes is None:
            writes = self._by_pod[uid] = _PodWrites(f"/api/v1/namespaces/{namespace}/pods/{name}/status")
        if writes.binding:
            done.set_result(PatchOutcome(PatchResult.SKIPPED))
            return done
        if writes.waiting is not None:
            change = change.over(writes.waiting.change)
            _drop_waiting(writes)
        writes.waiting = _Patch(known, change, done)
        if writes.task is not None and urgent and not (writes.urgent or writes.sending):
            writes.task.cancel()  # a new task replaces it, in the queue for urgent writes
            writes.task = None
        if writes.task is None:
            writes.urgent = urgent
            self._start(uid, writes)
        return done

    async def delete_pod(
        self, namespace: str, name: str, uid: str, may_send: MaySend = None, *, grace_period_s: int | None = None
    ) -> bool:
        """Delete the pod with this uid, by default with its own grace period. False if it is gone already.

        Raises:
            ApiError: the server rejects the request, or does not say whether this pod is there.
            TransportError: the server cannot be reached.
        """
        grace = {} if grace_period_s is None else {"gracePeriodSeconds": grace_period_s}
        body = msgspec.json.encode(
            {"kind": "DeleteOptions", "apiVersion": "v1", "preconditions": {"uid": uid}, **grace}
        )
        path = f"/api/v1/namespaces/{namespace}/pods/{name}"
        try:
            await self.write("DELETE", path, body, may_send=may_send)
        except NotFoundError:
            return False
        except ConflictError:  # another pod has the name by now, or the pod was changed at the same moment
            if await self._exists(path, uid):
                raise
            return False
        return True

    async def _exists(self, path: str, uid: str) -> bool:
        try:
            found = _decode_object(await self._session.request("GET", path))
        except NotFoundError:
            return False
        return found.metadata.uid == uid

    async def write(
        self,
        method: str,
        path: str,
        body: bytes | None,
        *,
        content_type: str = JSON,
        step_aside: Callable[[], None] = do_nothing,
        can_wait: bool = False,
        may_send: MaySend = None,
    ) -> bytes:
        """Send an idempotent write at the allowed rate, with up to four attempts, and return the response body.

        Args:
            method: `PUT`, `PATCH` or `DELETE`; `POST` only if sending it twice does no harm.
            path: percent-encoded.
            body: of the request.
            content_type: of *body*.
            step_aside: called if this write becomes slow.
            can_wait: True if it queues with the status patches that only inform users.
            may_send: see `MaySend`.

        Raises:
            ApiError: the server rejected the request, or the last attempt failed too.
            TransportError: the last attempt did not reach the server either.
        """
        async with self._limiter.call(path, Lane.STATUS if can_wait else Lane.SCHEDULING, step_aside) as call:
            return await self._write(call, method, path, body, content_type, may_send=may_send)

    async def _write(
        self,
        call: Call,
        method: str,
        path: str,
        body: bytes | None,
        content_type: str,
        *,
        retry_conflict: bool = False,
        may_send: MaySend = None,
    ) -> bytes:
        """Send a write with retries, as `write` describes.

        With *retry_conflict*, a 409 is retried too: for patches without a resourceVersion.
        """
        backoff = Backoff(
            initial_s=_BACKOFF_FIRST_S,
            cap_s=_BACKOFF_CAP_S,
            factor=_BACKOFF_FACTOR,
            jitter=_BACKOFF_JITTER,
            clock=self._clock,
        )
        tries = 1
        while True:
            await self._pace.acquire(method, aside=call.yields_rate)
            call.sent()
            try:
                return await self._session.request(method, path, body, content_type=content_type, may_send=may_send)
            except (TransportError, ServerError, TooManyRequestsError, ConflictError) as error:
                if tries >= _MAX_TRIES or (isinstance(error, ConflictError) and not retry_conflict):
                    raise
                tries += 1
                await call.pause(backoff.wait(error.retry_after_s))

    # -- patches ------------------------------------------------------------------------------------------------

    def _start(self, uid: str, writes: _PodWrites) -> None:
        writes.task = asyncio.create_task(self._send_patches(writes))
        writes.task.add_done_callback(partial(self._sent_patches, uid, writes))

    async def _send_patches(self, writes: _PodWrites) -> None:
        """Send the waiting patches of one pod until there are no more."""
        async with self._limiter.call(writes.path, Lane.SCHEDULING if writes.urgent else Lane.STATUS) as call:
            writes.sending = True
            while (patch := writes.waiting) is not None:
                writes.waiting = None
                await self._send_patch(call, writes, patch)

    def _sent_patches(self, uid: str, writes: _PodWrites, task: asyncio.Task[None]) -> None:
        """Clean up after the task that sent a pod's patches, even if it was cancelled before it began."""
        if writes.task is not task:
            return
        writes.task = None
        writes.sending = False
        if writes.waiting is not None:
            if not task.cancelled():  # a patch was queued just as the task ended
                self._start(uid, writes)
                return
            writes.waiting.done.cancel()
            writes.waiting = None
        if not writes.binding:
            self._by_pod.pop(uid, None)

    async def _send_patch(self, call: Call, writes: _PodWrites, patch: _Patch) -> None:
        """Send one patch and settle its future."""
        now = second_time(self._clock.wall_ns())
        after = apply_change(patch.known, patch.change, now)
        try:
            outcome = _NO_EFFECT if after is None else await self._write_status(call, writes, patch, after)
        except BaseException:
            patch.done.cancel()
            raise
        if outcome.result is PatchResult.WRITTEN and writes.waiting is not None:
            # The waiting patch was based on the status before this write.
            waiting = writes.waiting
            waiting.known = apply_change(waiting.known, patch.change, now) or waiting.known
        if not patch.done.done():
            patch.done.set_result(outcome)

    async def _write_status(self, call: Call, writes: _PodWrites, patch: _Patch, after: KnownStatus) -> PatchOutcome:
        try:
            await self._write(
                call,
                "PATCH",
                writes.path,
                patch_body(patch.known, after),
                STRATEGIC_MERGE_PATCH,
                retry_conflict=True,
                may_send=patch.change.may_send,
            )
        except NotFoundError as error:
            return PatchOutcome(PatchResult.GONE, error)
        except KubeError as error:
            return PatchOutcome(PatchResult.FAILED, error)
        return _WRITTEN


def _drop_waiting(writes: _PodWrites) -> None:
    """Drop the waiting patch, and set its outcome to superseded."""
    if writes.waiting is not None:
        if not writes.waiting.done.done():
            writes.waiting.done.set_result(PatchOutcome(PatchResult.SUPERSEDED))
        writes.waiting = None


_decode_object = msgspec.json.Decoder(_Object).decode
_WRITTEN = PatchOutcome(PatchResult.WRITTEN)
_NO_EFFECT = PatchOutcome(PatchResult.NO_EFFECT)
