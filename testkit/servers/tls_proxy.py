"""A proxy that ends TLS, as an ingress does. So it decides the version of HTTP, and can cut single streams."""

import asyncio
import contextlib
import ssl
import struct
import time
from pathlib import Path
from typing import Self
from urllib.parse import urlsplit

from testkit.servers.controlplane import LOOPBACK, free_ports
from testkit.servers.loop_thread import LoopThread, accept_waiting_connections

from berth.simulated.sandbox.certificates import make_identity
from berth.simulated.sandbox.clock_and_random import utc_now
from berth.simulated.sandbox.kubeconfig import write_kubeconfig

_READ_BYTES = 1 << 16
_PREFACE_BYTES = 24  # with which a client begins HTTP/2
_FRAME_HEAD = struct.Struct("!3sBBI")  # length, type, flags, stream
_DATA, _HEADERS, _RST_STREAM = 0, 1, 3
_END_STREAM = 1
_CANCEL = (8).to_bytes(4)


class TlsProxy:
    """A proxy for the server on loopback with the URL *upstream*, on a thread of its own; a context manager.

    Each connection of a client has its own connection to the server, whose certificate is not verified.
    Both speak the same version of HTTP. Without *http2*, clients are offered only HTTP/1.1.
    """

    def __init__(self, upstream: str, *, http2: bool) -> None:
        self._upstream_port = urlsplit(upstream).port
        (self._port,) = free_ports(1)
        self._identity = make_identity(utc_now())
        self._thread = LoopThread("tls-proxy")
        self._connections: set[_Http2Connection] = set()
        self._handlers: set[asyncio.Task[object] | None] = set()  # the loop has only weak references
        self._to_clients = self._identity.ssl_context()
        self._to_clients.set_alpn_protocols(["h2", "http/1.1"] if http2 else ["http/1.1"])

    def __enter__(self) -> Self:
        self._thread.start()
        self._server = self._thread.call(asyncio.start_server(self._serve, LOOPBACK, self._port, ssl=self._to_clients))
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._thread.call(accept_waiting_connections())
        self._thread.loop.call_soon_threadsafe(self._server.close)
        self._thread.stop()

    def kubeconfig(self, path: Path, token: str) -> None:
        """Write credentials for clients of this proxy."""
        write_kubeconfig(path, f"https://{LOOPBACK}:{self._port}", token=token, ca_pem=self._identity.ca_pem)

    def cut_idle_streams(self, idle_s: float) -> int:
        """Reset the streams of HTTP/2 that have been silent for *idle_s*, and return their number."""
        return self._thread.call(self._cut_unused_since(time.monotonic() - idle_s))

    async def _cut_unused_since(self, since_s: float) -> int:
        return sum(connection.cut_unused_since(since_s) for connection in self._connections)

    async def _serve(self, from_client: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        self._handlers.add(asyncio.current_task())
        # asyncio logs an error for a handler that ends as cancelled.
        with contextlib.closing(client), contextlib.suppress(OSError, EOFError, asyncio.CancelledError):
            protocol = client.get_extra_info("ssl_object").selected_alpn_protocol() or "http/1.1"
            from_server, server = await asyncio.open_connection(LOOPBACK, self._upstream_port, ssl=_trusting(protocol))
            with contextlib.closing(server):
                if protocol != "h2":
                    await asyncio.gather(_relay_bytes(from_client, server), _relay_bytes(from_server, client))
                    return
                server.write(await from_client.readexactly(_PREFACE_BYTES))
                connection = _Http2Connection(client, server)
                self._connections.add(connection)
                try:
                    await asyncio.gather(connection.relay(from_client, server), connection.relay(from_server, client))
                finally:
                    self._connections.discard(connection)


def _trusting(protocol: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    return context


async def _relay_bytes(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
    with contextlib.closing(target), contextlib.suppress(OSError):
        while chunk := await source.read(_READ_BYTES):
            target.write(chunk)
            await target.drain()


class _Http2Connection:
    """Passes on whole frames, so that a reset can go between any two."""

    def __init__(self, client: asyncio.StreamWriter, server: asyncio.StreamWriter) -> None:
        self._client = client
        self._server = server
        self._used_at_s: dict[int, float] = {}  # by open stream

    async def relay(self, source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        with contextlib.closing(target), contextlib.suppress(OSError, EOFError):
            while True:
                head = await source.readexactly(_FRAME_HEAD.size)
                length, kind, flags, stream = _FRAME_HEAD.unpack(head)
                target.write(head + await source.readexactly(int.from_bytes(length)))
                is_message = kind in (_DATA, _HEADERS)
                if kind == _RST_STREAM or (is_message and target is self._client and flags & _END_STREAM):
                    self._used_at_s.pop(stream, None)
                elif is_message and (target is self._server or stream in self._used_at_s):
                    self._used_at_s[stream] = time.monotonic()
                await target.drain()

    def cut_unused_since(self, since_s: float) -> int:
        idle = [stream for stream, used_at_s in self._used_at_s.items() if used_at_s <= since_s]
        for stream in idle:
            del self._used_at_s[stream]
            for peer in (self._client, self._server):
                peer.write(_FRAME_HEAD.pack(len(_CANCEL).to_bytes(3), _RST_STREAM, 0, stream) + _CANCEL)
        return len(idle)
