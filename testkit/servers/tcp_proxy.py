"""A proxy that passes bytes on and cuts idle connections, as a load balancer before an API server does."""

from __future__ import annotations

import asyncio
import contextlib
import time
from typing import Self
from urllib.parse import urlsplit

from testkit.servers.controlplane import LOOPBACK, free_ports
from testkit.servers.loop_thread import LoopThread

_READ_BYTES = 1 << 16  # the size of asyncio's buffer


class TcpProxy:
    """A proxy for the server on loopback with the URL *upstream*, on a thread of its own; a context manager.

    It does not end TLS, so clients see the server's certificate, and can use HTTP/2.
    """

    def __init__(self, upstream: str) -> None:
        self._upstream = urlsplit(upstream)
        (self._port,) = free_ports(1)
        self.url = f"{self._upstream.scheme}://{LOOPBACK}:{self._port}"
        self._thread = LoopThread("tcp-proxy")
        self._used_at_s: dict[asyncio.StreamWriter, float] = {}  # by the connection to the client

    def __enter__(self) -> Self:
        self._thread.start()
        self._server = self._thread.call(asyncio.start_server(self._serve, LOOPBACK, self._port))
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._thread.loop.call_soon_threadsafe(self._server.close)
        self._thread.stop()

    def cut_idle(self, idle_s: float) -> int:
        """Close the connections that have been silent for *idle_s*, and return their number."""
        return self._thread.call(self._cut_unused_since(time.monotonic() - idle_s))

    async def _cut_unused_since(self, since_s: float) -> int:
        idle = [client for client, used_at_s in self._used_at_s.items() if used_at_s <= since_s]
        for client in idle:
            client.transport.abort()
        return len(idle)

    async def _serve(self, from_client: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        async def relay(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
            with contextlib.closing(target), contextlib.suppress(ConnectionError):
                while chunk := await source.read(_READ_BYTES):
                    self._used_at_s[client] = time.monotonic()
                    target.write(chunk)
                    await target.drain()

        # asyncio logs an error for a handler that ends as cancelled.
        with contextlib.closing(client), contextlib.suppress(ConnectionError, asyncio.CancelledError):
            from_server, server = await asyncio.open_connection(LOOPBACK, self._upstream.port)
            await asyncio.gather(relay(from_client, server), relay(from_server, client))
        self._used_at_s.pop(client, None)
