"""A proxy on loopback that speaks HTTP, HTTPS or SOCKS5, and records all that it can read."""

import asyncio
import base64
import contextlib
import socket
import ssl
from collections.abc import AsyncIterator
from urllib.parse import quote, urlsplit

_SOCKS_NAME = 3
_SOCKS_IPV4 = 1


class FakeProxy:
    """A proxy that resolves each host name to loopback. So a client that resolves the name itself fails.

    Attributes:
        read: all bytes from clients, with the handshakes.
        targets: ``host:port`` of each connection that it made.
    """

    def __init__(self, scheme, login=None):
        self._scheme = scheme
        self._login = login
        self._port = 0
        self._serving = set()
        self.read = bytearray()
        self.targets = []

    def url(self, login=None):
        user, password = login or self._login or ("", "")
        prefix = f"{user}:{quote(password, safe='')}@" if user else ""
        return f"{self._scheme}://{prefix}127.0.0.1:{self._port}"

    @contextlib.asynccontextmanager
    async def running(self, tls: ssl.SSLContext | None = None) -> AsyncIterator[FakeProxy]:
        """Run the proxy for the duration of a block. *tls* is used only for the scheme https."""
        server = await asyncio.start_server(self._accept, "127.0.0.1", 0, ssl=tls if self._scheme == "https" else None)
        self._port = server.sockets[0].getsockname()[1]
        try:
            yield self
        finally:
            server.close()
            for task in self._serving:
                task.cancel()
            await asyncio.gather(*self._serving, return_exceptions=True)

    def _accept(self, reader, writer):
        self._serving.add(asyncio.create_task(self._serve(reader, writer)))

    async def _serve(self, reader, writer):
        handshake = self._socks if self._scheme.startswith("socks") else self._http
        with contextlib.ExitStack() as stack:
            stack.callback(writer.transport.abort)
            target, first = await handshake(reader, writer)
            if not target:
                await reader.read()
                return
            self.targets.append(target)
            back, onward = await asyncio.open_connection("127.0.0.1", int(target.rpartition(":")[2]))
            stack.callback(onward.transport.abort)
            onward.write(first)
            await asyncio.gather(_pipe(reader, onward, self.read), _pipe(back, writer, bytearray()))

    async def _http(self, reader, writer):
        head = await reader.readuntil(b"\r\n\r\n")
        self.read += head
        if self._login and base64.b64encode(":".join(self._login).encode()) not in head:
            writer.write(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
            return "", b""
        method, target, _ = head.decode().split(" ", 2)
        if method != "CONNECT":
            return urlsplit(target).netloc, head
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        return target, b""

    async def _socks(self, reader, writer):
        async def counted():
            return await reader.readexactly((await reader.readexactly(1))[0])

        await reader.readexactly(1)
        await counted()
        writer.write(b"\5\2" if self._login else b"\5\0")
        if self._login:
            await reader.readexactly(1)
            is_known = ((await counted()).decode(), (await counted()).decode()) == self._login
            writer.write(b"\1\0" if is_known else b"\1\1")
            if not is_known:
                return "", b""
        kind = (await reader.readexactly(4))[3]
        assert kind in (_SOCKS_NAME, _SOCKS_IPV4)
        host = (await counted()).decode() if kind == _SOCKS_NAME else socket.inet_ntoa(await reader.readexactly(4))
        port = int.from_bytes(await reader.readexactly(2))
        writer.write(b"\5\0\0\1" + bytes(6))
        return f"{host}:{port}", b""


async def _pipe(reader, writer, record):
    while data := await reader.read(1 << 16):
        record += data
        writer.write(data)
        await writer.drain()
    writer.close()
