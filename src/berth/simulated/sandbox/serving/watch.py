"""Streams the changes of a collection to watchers, as chunked responses.

A watcher is a position in the log. After a change, it writes all events since its position at once. Watchers share the
encoded lines. If a reader falls behind the log, it loses its connection, as with kube-apiserver.

Source: k8s apiserver/pkg/storage/cacher/cache_watcher.go, apiserver/pkg/endpoints/handlers/watch.go.
"""

import asyncio
from collections.abc import Callable
from typing import Final

import msgspec
from aiohttp import web

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.fields import message_of
from berth.simulated.apiserver.kinds.normalization import zero
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.store import (
    Change,
    Collection,
    Entry,
    ExpiredError,
    Store,
    encode,
    encode_entry,
    entry_of,
    watch_line,
)

_INITIAL_EVENTS_END: Final = {"k8s.io/initial-events-end": "true"}
_BATCH: Final = 2_000  # changes turned into one write


class WatchOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The parameters of a watch request.

    Attributes:
        namespace: only objects of this namespace; None for all.
        matches: only objects for which this holds; None for all.
        version: the version that the reader has seen; None to begin with the current state.
        bookmarks: `allowWatchBookmarks`.
        announce_end: whether a bookmark ends the initial events (`sendInitialEvents`).
        initial: whether the current objects are sent first.
        timeout_s: when the server ends the stream.
        bookmark_every_s: how often a bookmark is sent.
    """

    namespace: str | None = None
    matches: Callable[[JsonObject], bool] | None = None
    version: int | None = None
    bookmarks: bool = False
    announce_end: bool = False
    initial: bool = False
    timeout_s: float
    bookmark_every_s: float


class Encoder:
    """Encodes watch events. Subclasses produce tables or metadata only."""

    def __init__(self, resource: ServedResource) -> None:
        self.resource = resource

    def change(self, change: Change, kind: str, entry: Entry | None) -> bytes:
        """Encode *change* as a watch event of the type *kind*.

        If *entry* is given, the event shows it instead of the new state.
        """
        return change.line(self.resource, kind, entry)

    def added(self, entry: Entry) -> bytes:
        """Encode an object that exists at the start of the watch as an ADDED event."""
        return watch_line("ADDED", encode_entry(self.resource, entry))

    def bookmark(self, version: int, annotations: JsonObject | None = None) -> bytes:
        """Encode a BOOKMARK event."""
        known = message_of(self.resource)
        empty = zero(known) if known is not None else {}
        body = encode({**empty, "metadata": self.bookmark_metadata(version, annotations)})
        return watch_line("BOOKMARK", self.resource.head + body[1:])

    def bookmark_metadata(self, version: int, annotations: JsonObject | None) -> JsonObject:
        metadata: JsonObject = {"resourceVersion": str(version)}
        return {**metadata, "annotations": annotations} if annotations else metadata


class Watcher:
    """One watch request: a client's position in the change log of a collection.

    A reader that asks for a version which is no longer kept gets an error event, as from kube-apiserver.
    """

    def __init__(self, store: Store, resource: ServedResource, options: WatchOptions, encoder: Encoder) -> None:
        self._store = store
        self._collection: Collection = store.collection(resource)
        self._options = options
        self._encoder = encoder
        self._changed = asyncio.Event()
        self._stopped = False
        self._seen = store.version
        self._position = self._collection.end()
        self._refusal: errors.StatusError | None = None
        if options.version is not None and not options.initial:
            self._seen = options.version
            try:
                self._position = self._collection.position_after(options.version)
            except ExpiredError as error:
                self._refusal = errors.expired(str(error))

    def first_lines(self) -> bytes:
        """Return the events for the objects that exist already, if the client has asked for them."""
        options = self._options
        if not options.initial:
            return b""
        entries = self._collection.entries(options.namespace)
        if options.matches is not None:
            entries = [entry for entry in entries if options.matches(entry.obj)]
        lines = [self._encoder.added(entry) for entry in entries]
        if options.announce_end:
            lines.append(self._encoder.bookmark(self._seen, _INITIAL_EVENTS_END))
        return b"".join(lines)

    def next_lines(self) -> bytes:
        """Return the events since the last call. The result is empty if nothing has changed.

        Raises:
            ExpiredError: the reader fell behind.
        """
        changes = self._collection.changes_from(self._position)[:_BATCH]
        self._position += len(changes)
        if changes:
            self._seen = changes[-1].version
        return b"".join(filter(None, map(self._line, changes)))

    def caught_up(self) -> bool:
        return self._position == self._collection.end()

    def bookmark_line(self) -> bytes:
        """Encode a bookmark at the newest resource version. The client must have got all earlier events."""
        self._seen = self._store.version
        return self._encoder.bookmark(self._seen)

    def _line(self, change: Change) -> bytes | None:
        options = self._options
        if options.namespace is not None and change.key[0] != options.namespace:
            return None
        if options.matches is None:
            return self._encoder.change(change, change.kind, None)
        before = change.previous is not None and options.matches(change.previous.obj)
        if change.kind == "DELETED":
            return self._encoder.change(change, "DELETED", None) if before else None
        after = options.matches(change.entry.obj)
        if after:
            return self._encoder.change(change, "MODIFIED" if before else "ADDED", None)
        if before and change.previous is not None:
            return self._encoder.change(change, "DELETED", entry_of(change.previous.obj, change.version))
        return None

    def stop(self) -> None:
        """End the stream soon, as on shutdown."""
        self._stopped = True
        self._changed.set()

    async def stream(self, response: web.StreamResponse) -> None:
        """Write events to *response* until the watch times out, the client falls behind, or `stop` is called."""
        end_watching = self._collection.subscribe(self._changed.set)
        try:
            await self._run(response)
        except ExpiredError:
            return  # the connection ends here; the reader lists again
        finally:
            end_watching()

    async def _run(self, response: web.StreamResponse) -> None:
        loop = asyncio.get_running_loop()
        end = loop.time() + self._options.timeout_s
        next_bookmark = loop.time() + self._options.bookmark_every_s
        if self._refusal is not None:
            await response.write(watch_line("ERROR", encode(self._refusal.status())))
            return
        if lines := self.first_lines():
            await response.write(lines)
        while not self._stopped and loop.time() < end:
            self._changed.clear()
            if lines := self.next_lines():
                await response.write(lines)
            if not self.caught_up():
                continue
            if self._options.bookmarks and loop.time() >= next_bookmark:
                await response.write(self.bookmark_line())
                next_bookmark = loop.time() + self._options.bookmark_every_s
            await _wait(self._changed, min(end, next_bookmark) - loop.time())


async def _wait(event: asyncio.Event, timeout_s: float) -> None:
    try:
        async with asyncio.timeout(max(timeout_s, 0)):
            await event.wait()
    except TimeoutError:
        return
