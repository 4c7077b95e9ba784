"""Makes and tracks the TCP sockets of aiohttp's connection pool.

asyncio closes TLS connections late, and aiohttp forgets abandoned ones. Tracking the sockets lets a transport wait
until all are closed.
"""

import asyncio
import socket
import sys
from contextlib import suppress
from typing import Any
from weakref import WeakSet

_PROBE_AFTER_S = 10  # with the next two, a vanished server is noticed within 25 s
_PROBE_EVERY_S = 5
_PROBES = 3
_UNACKNOWLEDGED_MS = 25_000  # the same limit for sent data, which keepalive probes do not cover
_POLL_S = 0.005  # the loop needs only a few turns to close a socket


class Sockets:
    """The open sockets of one transport. `open` serves as aiohttp's `socket_factory`."""

    def __init__(self) -> None:
        self._made: WeakSet[socket.socket] = WeakSet()

    def open(self, address: Any) -> socket.socket:
        """Make a TCP socket for an address from `socket.getaddrinfo`."""
        family, kind, protocol, _, _ = address
        return self.adopt(socket.socket(family, kind, protocol))

    def adopt(self, sock: socket.socket) -> socket.socket:
        """Track *sock*, and turn its keepalive probes on.

        The probes detect a vanished server within half a minute. A watch only reads, so without them it would wait for
        ever.
        """
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        if sys.platform == "linux":
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, _PROBE_AFTER_S)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, _PROBE_EVERY_S)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, _PROBES)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _UNACKNOWLEDGED_MS)
        self._made.add(sock)
        return sock

    def left(self) -> int:
        """The number of open sockets."""
        return sum(sock.fileno() >= 0 for sock in self._made)

    async def cut(self, timeout_s: float) -> None:
        """Shut down all open sockets, and wait until the event loop has closed them.

        Raises:
            TimeoutError: the loop did not close all of it in time.
        """
        for sock in self._made:
            if sock.fileno() >= 0:
                with suppress(OSError):  # the other side was faster
                    sock.shutdown(socket.SHUT_RDWR)
        async with asyncio.timeout(timeout_s):
            while self.left():  # noqa: ASYNC110 - asyncio has no event for the end of an abandoned connection
                await asyncio.sleep(_POLL_S)
