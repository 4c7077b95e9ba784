"""A proxy that makes a client of HTTP/2 a slow reader of its busy streams. The client's other streams stay prompt."""

import asyncio
import math
from collections.abc import Callable
from typing import Any, cast

from testkit.servers.tls_proxy import TlsProxy

_DATA = 0  # the type of a frame


class ThrottlingProxy(TlsProxy):
    """Limits the rate of each response. The client acknowledges only what it gets, so flow control stops the server.

    Attributes:
        bytes_per_s: the limit of each stream.
    """

    def __init__(self, upstream: str) -> None:
        super().__init__(upstream, http2=True)
        self.bytes_per_s = math.inf

    async def _serve(self, from_client: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        if client.get_extra_info("ssl_object").selected_alpn_protocol() == "h2":
            client = cast("asyncio.StreamWriter", ThrottledWriter(client, lambda: self.bytes_per_s))
        await super()._serve(from_client, client)


class ThrottledWriter:
    """Wraps a writer that gets one whole frame at a time, and delays the DATA frames of each stream in their order."""

    def __init__(self, writer: asyncio.StreamWriter, bytes_per_s: Callable[[], float]) -> None:
        self._writer = writer
        self._bytes_per_s = bytes_per_s
        self._last_by_stream: dict[bytes, asyncio.Task[None]] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._writer, name)

    def write(self, frame: bytes) -> None:
        if frame[3] != _DATA:
            self._writer.write(frame)
            return
        stream = frame[5:9]
        self._last_by_stream[stream] = asyncio.create_task(self._write_after(self._last_by_stream.get(stream), frame))

    async def _write_after(self, earlier: asyncio.Task[None] | None, frame: bytes) -> None:
        if earlier:
            await earlier
        if not self._writer.is_closing():
            self._writer.write(frame)
            await asyncio.sleep(len(frame) / self._bytes_per_s())
