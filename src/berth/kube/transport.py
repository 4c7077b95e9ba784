"""The interface of HTTP transports, which carry requests and streams to the API server.

A transport owns its connections and uses one set of credentials. It returns every HTTP status as it came; only a
missing response is an error. The session prefers `curl_transport`, which needs less CPU, to `aiohttp_transport`, which
works everywhere.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Collection
from contextlib import asynccontextmanager
from typing import NamedTuple, Protocol, TypeAlias

from berth.kube.errors import TransportError

JSON = "application/json"
JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"

CONNECT_TIMEOUT_S = 10.0  # enough for three lost SYN packets
FIRST_ERROR_STATUS = 300  # redirects are not followed
DROPPED = "the request was dropped before it was sent"
_LAST_PART = 0.1  # of an idle timeout; for a watch that is over a second, which suffices for a TLS handshake

MaySend: TypeAlias = Callable[[], bool] | None
"""Is asked at the last moment before a request's body leaves. If it returns False, the request is dropped."""


class HttpResponse(NamedTuple):
    """A response: the HTTP status, the whole body, and the Retry-After header, if any."""

    status: int
    body: bytes
    retry_after: str | None


class StreamConnection(Protocol):
    """A connection for one stream after the other. A stream is a response whose body is read while it arrives.

    Attributes:
        is_idle: True if the last body was read to its end, so that another stream may begin.
    """

    is_idle: bool

    async def begin(self, path: str, idle_timeout_s: float) -> HttpResponse:
        """Send a GET, and return the response without its body, whatever the status. Connects if necessary.

        Args:
            path: path and query, percent-encoded.
            idle_timeout_s: the longest time without any data.

        Raises:
            TransportError: no response came.
        """

    async def read(self) -> bytes:
        """Return the next chunk of the body, of any size. It is empty once the server has ended the body properly.

        Raises:
            TransportError: the stream broke, or `close` was called. If nothing came in time, its cause is a
                `TimeoutError`.
        """

    def close(self) -> None:
        """Close the connection, and wake its reader."""


class Transport(Protocol):
    """Carries requests and streams."""

    @property
    def stream_connections(self) -> Collection[StreamConnection]:
        """The connections for streams that have not been closed."""

    async def exchange(
        self,
        method: str,
        path: str,
        body: bytes | None,
        *,
        content_type: str,
        accept: str,
        timeout_s: float,
        may_send: MaySend = None,
    ) -> HttpResponse:
        """Send one request, once, and return its whole answer, whatever its status.

        Args:
            method: in capitals.
            path: path and query, percent-encoded.
            body: sent as it is.
            content_type: of *body*.
            accept: instead of JSON, where not empty.
            timeout_s: from the call to the last byte of the answer.
            may_send: see `MaySend`.

        Raises:
            TransportError: no complete answer came; it says whether the request may have reached the server.
        """

    def stream_connection(self) -> StreamConnection:
        """Make a new connection for streams."""

    def authorize(self, authorization: str) -> None:
        """Use this Authorization header from the next request on; none if it is empty."""

    async def close(self) -> None:
        """Close all connections. Running requests and streams end with a `TransportError`."""


def base_headers(user_agent: str, authorization: str, *, accepts_gzip: bool = False) -> dict[str, str]:
    """The default headers of every request, without those for impersonation."""
    encoding = "gzip" if accepts_gzip else "identity"
    headers = {"Accept": JSON, "Accept-Encoding": encoding, "Content-Type": JSON, "User-Agent": user_agent}
    if authorization:
        headers["Authorization"] = authorization
    return headers


def no_answer(method: str, path: str, reason: str, *, may_be_applied: bool) -> TransportError:
    """The error for a request without a response. The query is left out, so that it does not reach the log."""
    return TransportError(f"{method} {path.partition('?')[0]}: {reason}", may_be_applied=may_be_applied)


@asynccontextmanager
async def idle_timeout(timeout_s: float) -> AsyncIterator[None]:
    """Limit a wait for data, like `asyncio.timeout`. Data that has come during a stall of this process is still read.

    After a stall, timers fire before the sockets are read. So a late timer only starts the last part of the wait.
    """
    loop = asyncio.get_running_loop()
    last_part_s = _LAST_PART * timeout_s
    async with asyncio.timeout(None) as limit:
        timer = loop.call_later(timeout_s - last_part_s, lambda: limit.reschedule(loop.time() + last_part_s))
        try:
            yield
        finally:
            timer.cancel()
