import asyncio
from types import SimpleNamespace

from testkit.servers.throttling_proxy import ThrottledWriter

DATA, PING = 0, 6


def a_frame(kind, stream, body):
    return len(body).to_bytes(3) + bytes([kind, 0]) + stream.to_bytes(4) + body


async def test_only_the_later_data_of_a_busy_stream_waits():
    written = []
    writer = ThrottledWriter(SimpleNamespace(write=written.append, is_closing=lambda: False), lambda: 1e-3)
    first, late = a_frame(DATA, 1, b"first"), a_frame(DATA, 1, b"late")
    ping, other = a_frame(PING, 0, b"12345678"), a_frame(DATA, 3, b"other")
    for frame in (first, late, ping, other):
        writer.write(frame)
    for _ in range(10):
        await asyncio.sleep(0)
    assert written == [ping, first, other]
