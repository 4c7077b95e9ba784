"""A local copy of one kind of object, kept equal to the API server's by list and watch.

A `Reflector` lists in pages and then watches, with bookmarks. If the watch breaks, it resumes at the same version. If
the server no longer has that version (410), it lists again and delivers only the differences to its copy.

After an interruption, the copy is stale until it is proven fresh (see `berth.kube.freshness`). The reflector also lists
again after an outage of the session, because etcd may have been restored meanwhile. Versions can then repeat with other
contents, so that list compares whole objects.

A kind that becomes forbidden or absent does not count as stale, because waiting cannot help, and the last copy is the
best there is (see `berth.kube.refusal`). A kind without any copy is *missing*, unless it is absent, or optional and
forbidden.

Objects are decoded from the watch's bytes into a msgspec type. If an object cannot be decoded, it is reported and left
out. If the handler raises, the error is reported. The store keeps the object even then.
"""

import asyncio
import contextlib
import logging
import math
from collections.abc import AsyncIterator, Callable
from functools import partial
from typing import Protocol
from urllib.parse import quote, urlencode

import msgspec

from berth.api.number_parsing import is_older
from berth.kube.clock import SYSTEM_CLOCK, Backoff, Clock
from berth.kube.errors import (
    ApiError,
    ForbiddenError,
    GoneError,
    KubeError,
    NotFoundError,
    ServerError,
    StreamMovedError,
    TooManyRequestsError,
    TransportError,
    UnauthorizedError,
)
from berth.kube.freshness import Freshness
from berth.kube.json_repair import TOO_DEEP
from berth.kube.list_pages import LIST_TIMEOUT_S, ListPages
from berth.kube.list_watch_json import (
    UNREADABLE,
    Decoders,
    LineSplitter,
    ListMeta,
    ObjectList,
    PartialMetadata,
    decode_again,
    decode_raw_event,
    decode_raw_page,
    error_of,
    partial_metadata,
)
from berth.kube.refusal import Refusal
from berth.kube.session import Api

_LOG = logging.getLogger(__name__)

PAGE_LIMIT = 500  # objects of the first page, as in client-go
_LATE_S = 30.0  # a stream is frozen if its end is this late; silence proves nothing, because a kind may be quiet
_REOPEN_S = 1.0  # a routine renewal that takes longer is an interruption
_SETTLE_STEP_S = 0.1  # etcd serves new watchers at this interval
_SETTLE_STEPS = 2  # two sleeps, so that the loop reads the stream in between even if the process has stalled
_ON_TIME = 0.98  # the share of its timeout that a watch must last; the server's clock may run a little faster
_YIELD_AFTER_LINES = 64  # lines handled in one go before other tasks get the loop
_SHORT_WATCH_S = 1.0  # a server sends what we missed, or its rejection, within this time; a longer watch has worked
_BACKOFF_FIRST_S = 0.4  # short, because pods wait meanwhile
_BACKOFF_CAP_S = 10.0  # for attempts that are costly or hopeless
_QUICK_FIRST_S = 0.1  # for cheap attempts while the server is away or starting
_QUICK_CAP_S = 1.0  # so that scheduling resumes soon after a long outage
_CONNECTION_LOST = "the connection to the API server was lost"
_INITIALIZING = "storage is (re)initializing"  # the server fills its cache: for a new CRD, and after its start
_INITIALIZING_S = 30.0  # that takes a moment, or seconds in a large cluster; after this time it is a problem


class _RestoredError(GoneError):
    """The server has lost versions that it had sent. Unlike an expired version, that deserves a warning."""


class Metadata(Protocol):
    """The part of an object's `metadata` that a reflector reads."""

    @property
    def name(self) -> str: ...

    @property
    def namespace(self) -> str: ...

    @property
    def uid(self) -> str: ...

    @property
    def resource_version(self) -> str: ...


class KubeObject(Protocol):
    """Anything with `metadata`."""

    @property
    def metadata(self) -> Metadata: ...


type Key = tuple[str, str]  # namespace (empty for cluster-wide objects), name


class Handler[T: KubeObject](Protocol):
    """Receives changes, one at a time, in the order of the server."""

    def updated(self, obj: T) -> None:
        """Handle a new or changed object. If its name had another UID before, `deleted` was called first."""

    def deleted(self, obj: T) -> None:
        """Handle an object that is gone or left the selector. After a missed deletion, *obj* is its last state."""


class ListWatch[T: KubeObject](msgspec.Struct, frozen=True, kw_only=True):
    """The objects to list and watch.

    Attributes:
        path: of the collection, such as `/api/v1/pods`.
        kind: the msgspec type of one object.
        field_selector: as the API takes it, such as `status.phase!=Succeeded`.
        label_selector: likewise, such as `app=web`.
        is_optional: if True, a missing permission ends the wait for the first list. The list is still repeated.
    """

    path: str
    kind: type[T]
    field_selector: str = ""
    label_selector: str = ""
    is_optional: bool = False

    def list_path(self, limit: int, token: str) -> str:
        """Path and query of one page; *limit* 0 asks for everything at once."""
        query = self._selectors()
        if limit:
            query["limit"] = str(limit)
        if token:
            query["continue"] = token
        return self.path + "?" + urlencode(query, quote_via=quote) if query else self.path

    def watch_path(self, resource_version: str, timeout_s: int) -> str:
        """Path and query of a watch from *resource_version* on."""
        query = {
            "watch": "1",
            "allowWatchBookmarks": "true",
            "resourceVersion": resource_version,
            "timeoutSeconds": str(timeout_s),
            **self._selectors(),
        }
        return self.path + "?" + urlencode(query, quote_via=quote)

    def _selectors(self) -> dict[str, str]:
        selectors = {"fieldSelector": self.field_selector, "labelSelector": self.label_selector}
        return {name: text for name, text in selectors.items() if text}


type LeftOut = Callable[[str, str, Exception], None]
type Problem = Callable[[str, KubeError], None]
type Recovery = Callable[[str], None]


class Reflector[T: KubeObject]:
    """Keeps `store` equal to the API server's objects, and calls the handler for every change.

    Attributes:
        store: the last known object by (namespace, name); read it, never write to it.
        interruption_reason: why a list or watch last failed or ended early.
        has_listed: True once the handler has received a whole list.
    """

    def __init__(
        self,
        session: Api,
        resource: ListWatch[T],
        handler: Handler[T],
        *,
        clock: Clock = SYSTEM_CLOCK,
        on_left_out: LeftOut | None = None,
        on_problem: Problem | None = None,
        on_recovery: Recovery | None = None,
        on_freshness: Callable[[], None] = lambda: None,
        page_limit: int = PAGE_LIMIT,
    ) -> None:
        """Make a reflector. It starts with `run`.

        Args:
            session: the API server.
            resource: the objects to list and watch.
            handler: receives the changes.
            clock: for backoff and jitter.
            on_left_out: called for each object that could not be decoded or that made a handler raise. Gets the path
                of the collection, the namespace and name if known, and the error. If not given, the object is logged.
            on_problem: called with the name and the error of each failed list or watch. If not given, it is logged.
                A server that fills its cache is no problem, unless that takes long. Neither is a single 410.
            on_recovery: called with the name of a list or watch that works again.
            on_freshness: called at once when `is_fresh`, `is_stale` or `is_missing` may have changed.
            page_limit: the most objects of a list's first page.
        """
        self.store: dict[Key, T] = {}
        self.interruption_reason = ""
        self._session = session
        self._resource = resource
        self._handler = handler
        self._clock = clock
        self._on_left_out = on_left_out or _log_left_out
        self._on_problem = on_problem or self._log_problem
        self._on_recovery = on_recovery
        self._on_freshness = on_freshness
        self._freshness = Freshness(self._freshness_changed)
        self._failing: set[str] = set()  # the lists and watches that did not work when last tried
        self._initializing_since_s: float | None = None  # reset when a watch works
        self._page_limit = page_limit
        self._backoff = Backoff(initial_s=_BACKOFF_FIRST_S, cap_s=_BACKOFF_CAP_S, clock=clock)
        self._quick_backoff = Backoff(initial_s=_QUICK_FIRST_S, cap_s=_QUICK_CAP_S, clock=clock)
        self._was_gone = False  # True if the last error was a 410, and no watch has worked since
        self._resource_version = ""  # where to watch from; empty when a list is due
        self.has_listed = False
        self._is_dispensable = False  # True if the last error says that no list is to be expected
        self._outages = 0  # the session's count of outages when the last list began
        self._lost_connections = 0
        self._bookmarks = 0
        self._heard_s = 0.0  # when the running watch opened, or last delivered something
        self._reopen_s = _REOPEN_S  # grows while the server is slow; otherwise each renewal would time out
        self._is_settled = False  # True once the running watch has had time for its replay
        self._refusal = Refusal(session, clock, on_freshness)
        self._synced = asyncio.Event()
        self._decode = self._wanted_decode = Decoders(resource.kind)
        self._compares_contents = False  # True if the next list must compare objects, and not only their versions
        self._interrupt: asyncio.Timeout | None = None
        self._pause: asyncio.Timeout | None = None  # ends the running backoff
        self._attempt: asyncio.Timeout | None = None  # ends the running watch
        self._failing_since_s = math.inf

    @property
    def failing_for_s(self) -> float:
        """The time for which each attempt to watch has failed. It is 0 once the store is fresh."""
        return max(0.0, self._clock.monotonic() - self._failing_since_s)

    @property
    def is_fresh(self) -> bool:
        """True if the store is known to follow the server."""
        return self._freshness.is_fresh

    @property
    def is_stale(self) -> bool:
        """True if the store was listed, may lack changes, and waiting can help."""
        return self.has_listed and not self.is_fresh and not self._refusal.is_final

    @property
    def is_missing(self) -> bool:
        return not (self.has_listed or self._is_dispensable)

    def retry_now(self) -> None:
        """End the backoff, because the server is known to answer again. A refused kind counts as stale again."""
        self._backoff.reset()
        if self.has_listed:
            self._refusal.doubt()
        _expire(self._pause)

    def decode_with(self, decoders: Decoders[T]) -> None:
        """Switch to other *decoders*: list again, and deliver each object that they read differently."""
        self._wanted_decode = decoders
        self._synced.clear()
        _expire(self._interrupt)

    async def wait_synced(self) -> None:
        """Wait until the handler has received the whole first list, or an optional one is forbidden."""
        await self._synced.wait()

    async def clear(self) -> None:
        """Report all objects as deleted, and end `wait_synced`. Call it after `run` has ended."""
        for count, key in enumerate(list(self.store), 1):
            self._drop(key)
            if count % _YIELD_AFTER_LINES == 0:
                await asyncio.sleep(0)
        self._synced.set()

    async def run(self) -> None:
        """List and watch until cancelled. All errors are retried."""
        self._session.subscribe(self._connection_lost)
        try:
            await self._run_with_wanted_decoders()
        finally:
            self._session.unsubscribe(self._connection_lost)

    def _connection_lost(self) -> None:
        self._lost_connections += 1
        self._note_interruption(_CONNECTION_LOST)
        _expire(self._attempt)  # it could otherwise open on the next connection, without a new revision

    async def _run_with_wanted_decoders(self) -> None:
        while True:
            if self._decode is not self._wanted_decode:
                self._decode = self._wanted_decode
                self._resource_version = ""
                self._compares_contents = True
                self._note_interruption("the objects are read again for another configuration")
            try:
                async with asyncio.timeout(None) as self._interrupt:
                    await self._list_and_watch()
            except TimeoutError:
                if self._decode is self._wanted_decode:
                    raise
            finally:
                self._interrupt = None

    async def _list_and_watch(self) -> None:
        while True:
            watching = bool(self._resource_version)
            try:
                if not watching:
                    await self._list()
                    self._report_recovery("list")
                else:
                    await self._follow()
            except KubeError as error:
                self._note_interruption(str(error))
                self._report_problem("watch" if watching else "list", error)
                is_absent = isinstance(error, NotFoundError)  # although the discovery has shown the kind
                await self._refusal.note_error(error, was_served=self.has_listed or is_absent)
                is_optional = self._resource.is_optional and isinstance(error, ForbiddenError)
                self._is_dispensable = self._refusal.is_final and (is_optional or is_absent)
                if self._is_dispensable and is_optional:
                    self._synced.set()
                self._on_freshness()
                await self._recover_from(error, was_watching=watching)

    def _report_problem(self, verb: str, error: KubeError) -> None:
        what = f"{verb} {self._resource.path}"
        if isinstance(error, GoneError) and not self._was_gone and not isinstance(error, _RestoredError):
            _LOG.info("%s: listing again: %s", what, error)
            return
        if _is_initializing(error):
            if self._initializing_since_s is None:
                self._initializing_since_s = self._clock.monotonic()
                _LOG.info("%s: waiting for the API server to fill its cache", what)
            if self._clock.monotonic() - self._initializing_since_s < _INITIALIZING_S:
                return
        self._failing.add(what)
        self._on_problem(what, error)

    def _note_interruption(self, reason: str, *, may_resume: bool = False) -> None:
        self.interruption_reason = reason
        self._freshness.interrupt(may_resume=may_resume)

    def _freshness_changed(self) -> None:
        if self.is_fresh:
            self._failing_since_s = math.inf
            self._report_recovery("watch")
        self._on_freshness()

    def _watch_worked(self) -> None:
        self._backoff.reset()
        self._quick_backoff.reset()
        self._initializing_since_s = None
        self._was_gone = False

    def _report_recovery(self, verb: str) -> None:
        """Report that a list or watch works again, if a problem was reported."""
        if self._failing and (what := f"{verb} {self._resource.path}") in self._failing:
            self._failing.discard(what)
            if self._on_recovery is not None:
                self._on_recovery(what)

    async def _recover_from(self, error: KubeError, *, was_watching: bool) -> None:
        """Choose between a new watch and a new list, and back off. After a single 410, the list begins at once."""
        is_first_gone = isinstance(error, GoneError) and not self._was_gone
        self._was_gone = isinstance(error, GoneError)
        self._compares_contents |= isinstance(error, _RestoredError)
        if isinstance(error, ApiError) and not isinstance(error, _KEEPS_POSITION):
            self._resource_version = ""
        if not is_first_gone:
            is_quick = self._may_pass_soon(error, was_watching=was_watching)
            await self._back_off(self._quick_backoff if is_quick else self._backoff, error.retry_after_s)

    def _may_pass_soon(self, error: KubeError, *, was_watching: bool) -> bool:
        """True if frequent attempts are worth their load. Lists would burden a server that is in trouble."""
        if isinstance(error, ForbiddenError | NotFoundError):
            return not self._refusal.is_final
        if isinstance(error, ServerError | TooManyRequestsError):
            return was_watching or _is_initializing(error)
        return isinstance(error, TransportError)

    async def _back_off(self, backoff: Backoff, at_least_s: float | None = None) -> None:
        """Wait before the next attempt, at most until `retry_now` is called."""
        self._failing_since_s = min(self._failing_since_s, self._clock.monotonic())
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(None) as self._pause:
                    await backoff.wait(at_least_s)
        finally:
            self._pause = None

    # -- list ---------------------------------------------------------------------------------------------------

    async def _list(self) -> None:
        """Read all pages, and deliver the differences to the store.

        Success does not reset the backoff. Otherwise a server that rejects every watch would be listed without a break.
        """
        lost_connections = self._lost_connections
        seen: set[Key] = set()
        try:
            meta = await self._take_pages(self._page_limit, seen)
        except GoneError:  # the continue token has expired: list without pages. Objects delivered so far stay valid
            seen.clear()
            meta = await self._take_pages(0, seen)
        for key in [key for key in self.store if key not in seen]:
            self._drop(key)
        self._resource_version = meta.resource_version
        self._compares_contents = False
        self._freshness.note_list(meta.resource_version if lost_connections == self._lost_connections else "")
        if not self.has_listed:
            self._refusal.note_success()
            self.has_listed = True
            if self._freshness.revision:
                self._freshness.confirm()
            else:
                self._on_freshness()
        if self._decode is self._wanted_decode:
            self._synced.set()

    async def _take_pages(self, limit: int, seen: set[Key]) -> ListMeta:
        report = partial(self._report_problem, "list")
        path_of = self._resource.list_path
        async with ListPages(self._session, path_of, limit, clock=self._clock, on_retry=report) as pages:
            first_page = await pages.next("")
            self._compares_contents |= self._outages != self._session.outages
            self._outages = self._session.outages
            meta = await self._take_page(first_page, seen)
            while meta.continue_:
                meta = await self._take_page(await pages.next(meta.continue_), seen)
        return meta

    async def _take_page(self, body: bytes, seen: set[Key]) -> ListMeta:
        try:
            page = self._decode.page(body)
        except UNREADABLE:
            page = self._salvage_page(body, seen)
        for count, obj in enumerate(page.items or (), 1):
            meta = obj.metadata
            seen.add((meta.namespace, meta.name))
            self._take(obj)
            if count % _YIELD_AFTER_LINES == 0:
                await asyncio.sleep(0)
        return page.metadata

    def _salvage_page(self, body: bytes, seen: set[Key]) -> ObjectList[T]:
        """Decode a page object by object. Malformed objects are left out, or keep their last known state."""
        raw = self._raw_page(body)
        items: list[T] = []
        for item in raw.items or ():
            try:
                items.append(self._read(item))
            except UNREADABLE as error:
                meta = partial_metadata(item)
                self._leave_out(meta, error)
                seen.add((meta.namespace, meta.name))
        return ObjectList(raw.metadata, items)

    def _raw_page(self, body: bytes) -> ObjectList[msgspec.Raw]:
        try:
            return decode_again(decode_raw_page, body)
        except UNREADABLE as error:
            raise TransportError(f"list {self._resource.path}: no list: {error}", may_be_applied=False) from error

    def _read(self, raw: msgspec.Raw) -> T:
        if TOO_DEEP in bytes(raw):
            raise msgspec.ValidationError("some value is nested too deep")
        return self._decode.object(raw)

    # -- watch --------------------------------------------------------------------------------------------------

    async def _follow(self) -> None:
        """Read the revision if the store is not fresh. Then watch once, or make the caller list again."""
        has_worked = self.is_fresh
        try:
            async with asyncio.timeout(None) as self._attempt:
                if not self.is_fresh and not self._freshness.revision:
                    await self._read_revision()
                if self._needs_list():
                    self._resource_version = ""
                    return
                has_worked = await self._watch()
        except TimeoutError as error:
            if self.failing_for_s:  # report the lost connection only if earlier attempts have failed too
                raise TransportError(_CONNECTION_LOST, may_be_applied=False) from error
        finally:
            self._attempt = None
        if not has_worked:
            await self._back_off(self._quick_backoff)

    def _needs_list(self) -> bool:
        if self._outages != self._session.outages:
            return True
        if self._refusal.is_final or self._freshness.has_reached(self._resource_version):
            return False
        return self._freshness.needs_list(fits_one_page=len(self.store) <= self._page_limit)

    async def _read_revision(self) -> None:
        """Read the revision that the store has to reach, with a list of at most one object.

        If that list is complete and equals the store, the store has reached the revision.

        Raises:
            _RestoredError: the revision is older than ours. A watch would stay silent until the server has caught up.
        """
        lost_connections = self._lost_connections
        async with self._session.stream(self._resource.list_path(1, ""), idle_timeout_s=LIST_TIMEOUT_S) as chunks:
            page = self._raw_page(b"".join([chunk async for chunk in chunks]))
        if lost_connections != self._lost_connections:
            raise TransportError(_CONNECTION_LOST, may_be_applied=False)
        revision = page.metadata.resource_version
        if is_older(revision, self._resource_version):
            text = f"the server is at {revision}, which lies before {self._resource_version}"
            raise _RestoredError(410, "Expired", text)
        self._freshness.revision = revision
        if self._equals_store(page):
            self._resource_version = revision

    def _equals_store(self, page: ObjectList[msgspec.Raw]) -> bool:
        items = page.items or ()
        if page.metadata.continue_ or len(items) != len(self.store):
            return False
        listed = {(meta.uid, meta.resource_version) for meta in map(partial_metadata, items)}
        return listed == {(obj.metadata.uid, obj.metadata.resource_version) for obj in self.store.values()}

    async def _watch(self) -> bool:
        """Watch until the stream ends, is cut or falls silent. False if it ended at once without events.

        A watch that breaks after it has been open for a while is no failure, because proxies cut streams. If the server
        is away, the next attempt fails, and is reported.
        """
        started_from = self._resource_version
        bookmarks = self._bookmarks
        timeout_s = self._freshness.watch_timeout_s(self._clock.chance())
        silence_s = timeout_s + _LATE_S
        stream = self._session.stream(self._resource.watch_path(started_from, timeout_s), idle_timeout_s=silence_s)
        asked_s = self._clock.monotonic()
        opened_s = math.inf
        cut: TransportError | None = None
        try:
            async with asyncio.timeout(self._reopen_s if self.is_fresh else None) as opening, stream as chunks:
                opening.reschedule(None)
                opened_s = self._heard_s = self._clock.monotonic()
                self._reopen_s = max(_REOPEN_S, 2 * (opened_s - asked_s))
                await self._take_stream(chunks)
        except TimeoutError:
            self._note_interruption("the API server is slow to renew the watch", may_resume=True)
            return True
        except StreamMovedError:  # no interruption: with `--goaway-chance`, a burst can get a GOAWAY each second
            return True
        except TransportError as error:
            if self._clock.monotonic() - opened_s < _SHORT_WATCH_S:
                raise
            cut = error
        finally:
            if self._clock.monotonic() - opened_s >= _SHORT_WATCH_S or self._resource_version != started_from:
                self._watch_worked()
        now_s = self._clock.monotonic()
        is_on_time = cut is None and now_s - asked_s >= timeout_s * _ON_TIME
        has_worked = is_on_time or now_s - opened_s >= _SHORT_WATCH_S
        has_timed_out = now_s - self._heard_s >= silence_s * _ON_TIME
        if has_worked:
            has_missed_bookmark = has_timed_out or (is_on_time and bookmarks == self._bookmarks)
            self._freshness.note_watch_ended(has_missed_bookmark=has_missed_bookmark)
        if not is_on_time:
            reason = "the server ended the watch early, as it does if a client reads too slowly"
            was_idle = now_s - self._heard_s >= _SHORT_WATCH_S and not has_timed_out
            self._note_interruption(str(cut or reason), may_resume=was_idle)
        return has_worked or self._resource_version != started_from

    async def _take_stream(self, chunks: AsyncIterator[bytes]) -> None:
        started_from = self._resource_version
        self._refusal.note_success()
        self._is_settled = False
        settling = asyncio.create_task(self._settle(started_from))
        lines = 0
        splitter = LineSplitter()
        try:
            async for chunk in chunks:
                for line in splitter.feed(chunk):
                    self._take_line(line)
                    lines += 1
                    if lines % _YIELD_AFTER_LINES == 0:
                        await asyncio.sleep(0)
                self._heard_s = self._clock.monotonic()
                if not self._freshness.is_fresh and self._is_settled:
                    self._freshness.check(started_from, self._resource_version)
        finally:
            settling.cancel()

    async def _settle(self, started_from: str) -> None:
        """Give a new watch time for its replay or its rejection, and then look for a proof."""
        if self.is_fresh:
            return
        for _ in range(_SETTLE_STEPS):
            await asyncio.sleep(_SETTLE_STEP_S)
        self._is_settled = True
        self._freshness.check(started_from, self._resource_version)

    def _take_line(self, line: bytes) -> None:
        try:
            event = self._decode.event(line)
        except UNREADABLE:
            self._take_odd_line(line)
            return
        if not self._take_change(event.type, event.object):
            self._take_odd_line(line)

    def _take_change(self, kind: str, obj: T) -> bool:
        """Apply an ADDED, MODIFIED or DELETED event. False for other types."""
        if kind == "MODIFIED" or kind == "ADDED":  # noqa: PLR1714 - cheaper than a membership test, and hot
            self._resource_version = obj.metadata.resource_version
            self._take(obj)
        elif kind == "DELETED":
            self._resource_version = obj.metadata.resource_version
            self._take_deletion(obj)
        else:
            return False
        return True

    def _take_odd_line(self, line: bytes) -> None:
        """Handle a line that the fast path could not: a bookmark, an error, or an object that needs repair."""
        try:
            event = decode_again(decode_raw_event, line)
        except UNREADABLE as no_event:
            self._leave_out(PartialMetadata(), no_event)
            return
        if event.type == "ERROR":
            raise error_of(event.object)
        meta = partial_metadata(event.object)
        if event.type == "BOOKMARK":
            self._take_bookmark(meta.resource_version)
            return
        self._resource_version = meta.resource_version or self._resource_version
        try:
            if not self._take_change(event.type, self._read(event.object)):
                self._leave_out(meta, ValueError(f"unknown watch event type {event.type!r}"))
        except UNREADABLE as error:
            self._leave_out(meta, error)
            key = (meta.namespace, meta.name)
            if event.type == "DELETED" and key in self.store:
                self._drop(key)

    def _take_bookmark(self, resource_version: str) -> None:
        """Move on to *resource_version*. If it is older than ours, etcd was restored."""
        if is_older(resource_version, self._resource_version):
            raise _RestoredError(410, "Expired", f"bookmark {resource_version} lies before {self._resource_version}")
        self._freshness.note_bookmark()
        self._resource_version = resource_version or self._resource_version
        self._bookmarks += 1

    # -- store --------------------------------------------------------------------------------------------------

    def _take(self, obj: T) -> None:
        """Put *obj* into the store, and call the handler if it changed."""
        meta = obj.metadata
        key = (meta.namespace, meta.name)
        old = self.store.get(key)
        if old is not None:
            if old.metadata.uid != meta.uid:
                self._drop(key)
            elif old.metadata.resource_version == meta.resource_version and (not self._compares_contents or old == obj):
                return
        self.store[key] = obj
        self._notify(self._handler.updated, obj)

    def _take_deletion(self, obj: T) -> None:
        """Remove *obj*, unless the stored object of this name has another uid."""
        meta = obj.metadata
        key = (meta.namespace, meta.name)
        old = self.store.get(key)
        if old is None or old.metadata.uid != meta.uid:
            return
        del self.store[key]
        self._notify(self._handler.deleted, obj)

    def _drop(self, key: Key) -> None:
        """Remove an object whose deletion was missed."""
        self._notify(self._handler.deleted, self.store.pop(key))

    def _notify(self, call: Callable[[T], None], obj: T) -> None:
        try:
            call(obj)
        except Exception as error:  # noqa: BLE001 - one bad object must not stop the others
            self._leave_out(obj.metadata, error)

    def _leave_out(self, meta: Metadata, error: Exception) -> None:
        name = f"{meta.namespace}/{meta.name}" if meta.namespace else meta.name
        self._on_left_out(self._resource.path, name, error)

    def _log_problem(self, what: str, error: KubeError) -> None:
        _LOG.warning("%s: %s", what, error)


# After these the position in the stream is still good; after any other answer the list is read again.
_KEEPS_POSITION = (ServerError, TooManyRequestsError, UnauthorizedError, ForbiddenError, NotFoundError)


def _is_initializing(error: KubeError) -> bool:
    return isinstance(error, TooManyRequestsError) and _INITIALIZING in error.message


def _expire(timeout: asyncio.Timeout | None) -> None:
    if timeout is not None and not timeout.expired():
        timeout.reschedule(0)


def _log_left_out(path: str, name: str, error: Exception) -> None:
    _LOG.warning("%s: %.300s is left out: %.300s", path, name, error)
