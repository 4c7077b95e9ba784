"""Fetches the pages of one list, two at a time.

An API server needs longer to encode a page as JSON than Berth needs to read it, and it uses one core per request. A
page begins with the token of the next one. So the next request can start while this page is still arriving.

For each page, the server also walks through all objects that follow. With pages of one size, its work would grow with
the square of the list's length. So each page is a little longer than the one before: 500, 550, 600 objects and so on.

A later page that is rejected or truncated is requested again. A new list would add load, and might never reach its end.

Berth uses no streaming lists (``WatchListClient``), unlike kube-scheduler from 1.35 on. For 20,000 pods on Kubernetes
1.37, pages cost the API server less CPU and memory than a stream.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Final, Self

from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.errors import KubeError
from berth.kube.list_watch_json import early_token
from berth.kube.read_retries import retried
from berth.kube.session import Api

LIST_TIMEOUT_S: Final = 60.0  # the API server's own limit for a request
_RETRY_LIMIT_S: Final = 300.0  # for one page; after that time its continue token may have expired anyway
_PAGES_AT_ONCE: Final = 2  # unread ones; with these the server keeps ahead of the reader, and more only take memory
_PAGES_TO_DOUBLE: Final = 10  # 150 000 pods then take 69 pages, of which the longest has some 30 MB


class ListPages:
    """The pages of one list, as an async context. Leaving it ends the running requests.

    Args:
        session: the API server.
        path_of: returns path and query of a page, given its limit and its continue token. The first token is empty.
        limit: the most objects of the first page; 0 for all.
        clock: for the wait before a page is asked for again.
        on_retry: gets the error of each such page.
    """

    def __init__(
        self,
        session: Api,
        path_of: Callable[[int, str], str],
        limit: int,
        *,
        clock: Clock = SYSTEM_CLOCK,
        on_retry: Callable[[KubeError], None] | None = None,
    ) -> None:
        self._session = session
        self._path_of = path_of
        self._first_limit = limit
        self._clock = clock
        self._on_retry = on_retry
        self._pages_read = 0
        self._unread: deque[asyncio.Task[bytes]] = deque()
        self._slots = asyncio.Semaphore(_PAGES_AT_ONCE)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._end_requests()

    async def next(self, token: str) -> bytes:
        """Return the next page. *token* is that of the page before, which custom resources have only at their end.

        Raises:
            KubeError: the request for this page failed, and another attempt makes no sense.
        """
        if self._first_limit and not token:  # nothing is lost yet, so the caller's growing backoff is better
            return await self._read(token)
        return await retried(lambda _: self._read(token), _RETRY_LIMIT_S, clock=self._clock, on_retry=self._on_retry)

    async def _read(self, token: str) -> bytes:
        if not self._unread:
            self._start(token)
        try:
            body = await self._unread[0]
        except KubeError:
            await self._end_requests()  # another attempt starts the later pages again
            raise
        self._unread.popleft()
        self._pages_read += 1
        self._slots.release()
        return body

    async def _end_requests(self) -> None:
        for request in self._unread:
            request.cancel()
        await asyncio.gather(*self._unread, return_exceptions=True)
        self._unread.clear()
        self._slots = asyncio.Semaphore(_PAGES_AT_ONCE)

    def _start(self, token: str) -> None:
        number = self._pages_read + len(self._unread)
        limit = self._first_limit + self._first_limit * number // _PAGES_TO_DOUBLE
        self._unread.append(asyncio.create_task(self._fetch(self._path_of(limit, token))))

    async def _fetch(self, path: str) -> bytes:
        await self._slots.acquire()
        async with self._session.stream(path, idle_timeout_s=LIST_TIMEOUT_S) as chunks:
            head = await anext(chunks, b"")
            if following := early_token(head):
                self._start(following)
            return b"".join([head, *[chunk async for chunk in chunks]])
