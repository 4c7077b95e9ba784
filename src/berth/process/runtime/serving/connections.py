"""The connections of the HTTPS server, with limits that protect the scheduler from unauthenticated clients.

h11 parses and writes HTTP/1.1. This module limits the number of connections, the size of a request, the time for each
step, and the lines in the log.

httptools would have no limits and accept malformed requests. ``http.server`` would need a thread per connection.
"""

import asyncio
import contextlib
import logging
import socket
import ssl
import time
from http import HTTPStatus
from typing import Final, Protocol, cast
from wsgiref.handlers import format_date_time

import h11

from berth.api.log_record import V5
from berth.process.runtime.logs import RepeatedWarnings
from berth.process.runtime.serving.messages import PageHandler, Request, Response

_LOG = logging.getLogger(__name__)

MOST_CONNECTIONS: Final = 128  # far more than probes and scrapers need; bounds the memory that strangers can take
_HANDSHAKE_S: Final = 10.0  # enough for a slow network, and frees the slots of silent clients
_REQUEST_S: Final = 10.0
"""From the end of the handshake to the first request."""
_ANSWER_S: Final = 60.0
"""From a request until the client has read the response."""
_IDLE_S: Final = 90.0  # longer than usual scrape intervals, so that scrapers keep their connection
_CLOSING_S: Final = 5.0  # for running requests at a stop; well within a pod's grace period
_RETRY_ACCEPT_S: Final = 1.0  # after an error such as too many open files, which an immediate retry would meet again
_FLUSH_S: Final = 0.1  # lets the last responses leave before their connections are closed
_MOST_HEAD_BYTES: Final = 128 << 10  # a caller token names all groups of its user, and a directory may have 1000
"""The limit for a request's first line and headers together."""
_MOST_BYTES: Final = 16 << 10
"""The limit for a request's body, and for one read."""
_MOST_HEADERS: Final = 64  # several times what browsers and proxies send
_SHOWN: Final = 100
"""Characters of a path that are logged."""


class HasContext(Protocol):
    """Provides the TLS context for new connections."""

    @property
    def context(self) -> ssl.SSLContext:
        """The current context. It is replaced if certificates change."""


class _MalformedError(Exception):
    """A request breaks a rule that h11 does not check."""


class Connections:
    """Accepts connections. If there are too many, closes the one that has been idle longest.

    Args:
        answer: returns the response to a request.
    """

    def __init__(self, answer: PageHandler) -> None:
        self.answer = answer
        self._sockets: dict[Connection, socket.socket] = {}
        """In order of their last request, the oldest first."""
        self.warnings = RepeatedWarnings(_LOG)
        self.is_closing = False

    async def accept(self, listener: socket.socket, tls: HasContext) -> None:
        """Accept connections until cancelled."""
        listener.setblocking(False)
        loop = asyncio.get_running_loop()
        async with asyncio.TaskGroup() as handshakes:
            while True:
                try:
                    accepted, _ = await loop.sock_accept(listener)
                except OSError as error:  # no more file descriptors, or the client has closed already
                    self.warnings.failed("a connection cannot be accepted", error)
                    await asyncio.sleep(_RETRY_ACCEPT_S)
                    continue
                if len(self._sockets) >= MOST_CONNECTIONS:
                    self._end_one()
                handshakes.create_task(self._open(accepted, tls.context))
                await asyncio.sleep(0)  # let other work run between connections

    async def close(self) -> None:
        """Close all connections. Running requests have some seconds to finish."""
        self.is_closing = True
        answering = [connection.task for connection in self._sockets if connection.answering and connection.task]
        for connection in [*self._sockets]:
            if not connection.answering:
                self._end(connection)
        if answering:
            await asyncio.wait(answering, timeout=_CLOSING_S)
            await asyncio.sleep(_FLUSH_S)
        for connection in [*self._sockets]:
            self._end(connection)
        await asyncio.sleep(0)  # the transports close in the next loop iteration

    def touch(self, connection: Connection) -> None:
        """Record a request on *connection*, for the order by idle time."""
        accepted = self._sockets.pop(connection, None)
        if accepted is not None:  # else it is being closed
            self._sockets[connection] = accepted

    def forget(self, connection: Connection) -> None:
        """Remove *connection*, which has ended."""
        self._sockets.pop(connection, None)

    async def _open(self, accepted: socket.socket, tls: ssl.SSLContext) -> None:
        connection = Connection(self)
        self._sockets[connection] = accepted
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                lambda: connection,
                accepted,
                ssl=tls,
                ssl_handshake_timeout=_HANDSHAKE_S,
                ssl_shutdown_timeout=_CLOSING_S,
            )
        except OSError as error:
            self.forget(connection)
            _release(error)
            if isinstance(error, ssl.SSLCertVerificationError):
                self.warnings.failed("client certificate rejected", error.verify_message)
            else:
                _LOG.log(V5, "TLS handshake failed: %s", error)

    def _end_one(self) -> None:
        """Close the connection that has been idle longest. Those with a running request come last."""
        silent = (connection for connection in self._sockets if not connection.answering)
        self._end(next(silent, next(iter(self._sockets))))

    def _end(self, connection: Connection) -> None:
        """Close *connection* at once, also during a request."""
        accepted = self._sockets.pop(connection)
        if connection.transport is not None and not connection.transport.is_closing():
            connection.transport.abort()
        else:  # in the opening or closing handshake; Debian 12's Python cannot abort the latter
            with contextlib.suppress(OSError):  # it may be closed already
                accepted.shutdown(socket.SHUT_RDWR)


class Connection(asyncio.StreamReaderProtocol):
    """One client's HTTP connection. It is closed if the client takes too long to send or to read."""

    def __init__(self, connections: Connections) -> None:
        self._reader = asyncio.StreamReader(limit=_MOST_BYTES)
        super().__init__(self._reader)
        self._connections = connections
        self._http = h11.Connection(h11.SERVER, max_incomplete_event_size=_MOST_HEAD_BYTES)
        self.answering = False
        """True while a request waits for its response."""
        self.transport: asyncio.Transport | None = None
        """The transport, once the handshake is complete."""
        self.task: asyncio.Task[None] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Start reading requests; the handshake is complete."""
        super().connection_made(transport)
        self.transport = cast("asyncio.Transport", transport)
        self.task = asyncio.get_running_loop().create_task(self._serve_requests(self.transport))

    def connection_lost(self, exc: BaseException | None) -> None:
        """Cancel the running request, because the connection has ended."""
        super().connection_lost(cast("Exception | None", exc))
        self._connections.forget(self)
        if self.task is not None:
            self.task.cancel()
        self.transport = None
        self.task = None

    async def _serve_requests(self, transport: asyncio.Transport) -> None:
        """Answer one request after the other, until one side closes the connection."""
        writer = asyncio.StreamWriter(transport, self, self._reader, asyncio.get_running_loop())
        timeout_s = _REQUEST_S
        try:
            while await self._exchange(writer, timeout_s):
                self._http.start_next_cycle()
                timeout_s = _IDLE_S
        except TimeoutError, OSError:
            transport.abort()
        except (h11.RemoteProtocolError, _MalformedError) as error:
            _release(error)  # do not log its text: it quotes the request, which may contain a secret
            sender = transport.get_extra_info("peername") or ("a closed connection",)
            self._connections.warnings.failed("malformed request", f"from {sender[0]}")
            self._write(writer, Response("400\n", 400), is_last=True)
        transport.close()

    async def _exchange(self, writer: asyncio.StreamWriter, timeout_s: float) -> bool:
        """Read and answer the next request.

        Returns False if there was none, or if the connection must close after it.

        Raises:
            TimeoutError: a step took too long.
            h11.RemoteProtocolError, _MalformedError: the request is malformed.
        """
        async with asyncio.timeout(timeout_s):
            head = await self._next_event()
        if not isinstance(head, h11.Request):
            return False
        _check(head)
        self.answering = True
        self._connections.touch(self)
        try:
            async with asyncio.timeout(_ANSWER_S):
                # Only PUT requests need their body. If another request has one, it is not read and the connection ends.
                body = await self._body() if head.method == b"PUT" else b""
                request = _request(head, writer.get_extra_info("ssl_object"), body)
                response = await self._answer(request)
                has_ended = self._http.their_state is h11.DONE or isinstance(self._http.next_event(), h11.EndOfMessage)
                is_last = self._connections.is_closing or not has_ended
                self._write(writer, response, is_last=is_last, has_body=head.method != b"HEAD")
                await writer.drain()
        finally:
            self.answering = False
        return self._http.our_state is h11.DONE and not is_last

    async def _answer(self, request: Request) -> Response:
        try:
            return await self._connections.answer(request)
        except Exception:  # noqa: BLE001 - other pages must keep working
            _LOG.exception("page %r failed", request.path[:_SHOWN])
            return Response("500\n", 500)

    async def _next_event(self) -> object:
        while (event := self._http.next_event()) is h11.NEED_DATA:
            self._http.receive_data(await self._reader.read(_MOST_BYTES))
        return event

    async def _body(self) -> bytes:
        body = b""
        while isinstance(event := await self._next_event(), h11.Data):
            body += event.data
            if len(body) > _MOST_BYTES:
                raise _MalformedError
        return body

    def _write(self, writer: asyncio.StreamWriter, response: Response, *, is_last: bool, has_body: bool = True) -> None:
        body = response.body.encode() if isinstance(response.body, str) else response.body
        headers = {
            "Content-Type": response.content_type,
            "Content-Length": str(len(body)),
            "Date": format_date_time(time.time()),
            **response.headers,
        }
        if is_last:
            headers["Connection"] = "close"
        reason = HTTPStatus(response.status).phrase
        parts = [
            h11.Response(status_code=response.status, headers=[*headers.items()], reason=reason.encode()),
            *([h11.Data(data=body)] if has_body else []),
            h11.EndOfMessage(),
        ]
        if not writer.is_closing():  # else asyncio would log an error
            writer.write(b"".join(self._http.send(part) or b"" for part in parts))


def _request(head: h11.Request, tls: ssl.SSLObject | None, body: bytes) -> Request:
    try:
        return Request.of(head, tls, body)
    except ValueError:
        raise _MalformedError from None


def _check(head: h11.Request) -> None:
    """Reject requests that exceed the limits, have two conflicting lengths, use CONNECT, or are not HTTP/1.

    Raises:
        _MalformedError: the request is rejected.
    """
    if head.method == b"CONNECT" or not head.http_version.startswith(b"1."):
        raise _MalformedError
    names = [name for name, _ in head.headers]
    size = len(head.target) + sum(len(name) + len(value) for name, value in head.headers)
    if size > _MOST_HEAD_BYTES or len(names) > _MOST_HEADERS or {b"content-length", b"transfer-encoding"} <= {*names}:
        raise _MalformedError


def _release(error: BaseException | None) -> None:
    """Drop the tracebacks of *error* and its contexts.

    They refer to the whole connection, some 300 KiB, in a reference cycle that only the garbage collector would free.
    """
    while error is not None:
        error.__traceback__ = None
        error = error.__context__
