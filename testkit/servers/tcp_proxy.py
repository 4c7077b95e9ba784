"""A proxy that passes bytes on, as a load balancer before an API server does. It can cut or freeze connections."""

import asyncio
import contextlib
import random
import time
from collections import Counter
from collections.abc import Callable
from typing import Self
from urllib.parse import urlsplit

from testkit.servers.controlplane import LOOPBACK, free_ports
from testkit.servers.loop_thread import LoopThread, accept_waiting_connections

_READ_BYTES = 1 << 16  # the size of asyncio's buffer


class TcpProxy:
    """A proxy for the server on loopback with the URL *upstream*, on a thread of its own; a context manager.

    It does not end TLS, so clients see the server's certificate, and can use HTTP/2.

    Attributes:
        dead_share: the share of new connections that are accepted, but get no answer.
        refuses: if True, new connections are closed at once.
        delay_s: of all data from the server.
    """

    def __init__(self, upstream: str) -> None:
        self._upstream = urlsplit(upstream)
        (self._port,) = free_ports(1)
        self.url = f"{self._upstream.scheme}://{LOOPBACK}:{self._port}"
        self._thread = LoopThread("tcp-proxy")
        self._used_at_s: dict[asyncio.StreamWriter, float] = {}  # by the connection to the client
        self._passed_bytes = Counter[asyncio.StreamWriter]()
        self._frozen: set[asyncio.StreamWriter] = set()
        self._first_bytes: dict[asyncio.StreamWriter, bytes] = {}
        self._blocked_mark: bytes | None = None
        self._chance = random.Random(0)
        self.dead_share = 0.0
        self.refuses = False
        self.delay_s = 0.0

    def __enter__(self) -> Self:
        self._thread.start()
        self._server = self._thread.call(asyncio.start_server(self._serve, LOOPBACK, self._port))
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._thread.call(accept_waiting_connections())
        self._thread.loop.call_soon_threadsafe(self._server.close)
        self._thread.stop()

    def cut_idle(self, idle_s: float) -> int:
        """Close the connections that have been silent for *idle_s*, and return their number."""
        return self._thread.call(self._cut_unused_since(time.monotonic() - idle_s))

    def freeze_all(self) -> int:
        """Let the open connections pass nothing more, not even their end, and return their number. New ones work."""
        self._frozen = set(self._used_at_s)
        return len(self._frozen)

    def freeze_busiest(self, cause_traffic: Callable[[], object]) -> None:
        """Freeze the connection that passes most bytes during a call. TLS hides what a connection is for."""
        self._frozen.add(self._busiest(cause_traffic))

    def move_busiest(self, cause_traffic: Callable[[], object], upstream: str) -> None:
        """Cut that connection instead, and lead new ones to *upstream*."""
        client = self._busiest(cause_traffic)
        self.lead_to(upstream)
        self._thread.loop.call_soon_threadsafe(client.transport.abort)

    def lead_to(self, upstream: str) -> None:
        """Lead new connections to another server. The open ones stay."""
        self._upstream = urlsplit(upstream)

    def block(self, mark: bytes) -> None:
        """Let the open and the new connections pass nothing if their first bytes have *mark*. For plain HTTP."""
        self._blocked_mark = mark

    def _busiest(self, cause_traffic: Callable[[], object]) -> asyncio.StreamWriter:
        self._passed_bytes.clear()
        cause_traffic()
        ((client, _),) = self._passed_bytes.copy().most_common(1)
        return client

    async def _cut_unused_since(self, since_s: float) -> int:
        idle = [client for client, used_at_s in self._used_at_s.items() if used_at_s <= since_s]
        for client in idle:
            client.transport.abort()
        return len(idle)

    async def _serve(self, from_client: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        async def relay(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
            late: asyncio.Task[None] | None = None
            with contextlib.closing(target), contextlib.suppress(ConnectionError):
                while chunk := await source.read(_READ_BYTES):
                    first_bytes = self._first_bytes.setdefault(client, chunk)
                    if self._blocked_mark is not None and self._blocked_mark in first_bytes:
                        self._frozen.add(client)
                    if client not in self._frozen:
                        self._used_at_s[client] = time.monotonic()
                        self._passed_bytes[client] += len(chunk)
                        if target is client and (self.delay_s or late):
                            late = asyncio.create_task(_write_later(target, chunk, self.delay_s, late))
                        else:
                            target.write(chunk)
                        await target.drain()
                if late:
                    await late
                if target is client and client in self._frozen:
                    await asyncio.Event().wait()  # until the proxy stops

        # asyncio logs an error for a handler that ends as cancelled.
        with contextlib.closing(client), contextlib.suppress(ConnectionError, asyncio.CancelledError):
            if self._chance.random() < self.dead_share:
                await from_client.read()
            elif not self.refuses:
                from_server, server = await asyncio.open_connection(LOOPBACK, self._upstream.port)
                await asyncio.gather(relay(from_client, server), relay(from_server, client))
        self._used_at_s.pop(client, None)
        self._first_bytes.pop(client, None)


async def _write_later(
    target: asyncio.StreamWriter, chunk: bytes, delay_s: float, earlier: asyncio.Task[None] | None
) -> None:
    await asyncio.sleep(delay_s)
    if earlier:
        await earlier
    if not target.is_closing():
        target.write(chunk)
