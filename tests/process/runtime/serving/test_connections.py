"""Limits on connections, sizes and times, which protect the port from unauthenticated clients."""

import asyncio
import gc
import socket
import ssl
import zlib
from asyncio import sslproto
from pathlib import Path

import pytest
from testkit.drivers.https_server import AUTHORITY, RunningServer, monitored_api, running

from berth.process.runtime.serving import connections

PROBE = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"


class Line:
    """A raw client connection."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader = reader
        self.writer = writer

    @classmethod
    async def open(cls, server: RunningServer, *, tls: bool = True) -> Line:
        context = None
        if tls:
            context = ssl.create_default_context()
            AUTHORITY.configure_trust(context)
        return cls(*await asyncio.open_connection("localhost", server.port, ssl=context))

    async def said(self) -> bytes:
        """Everything that the server sends until it closes the connection."""
        heard = b""
        try:
            while more := await self.reader.read(1 << 16):
                heard += more
        except ConnectionError:
            pass  # a reset is a valid end too
        self.writer.close()
        return heard

    async def ask(self, request: bytes) -> bytes:
        """The response to *request*, after which the server closes the connection."""
        self.writer.write(request)
        return await self.said()


async def is_alive(server: RunningServer) -> bool:
    return (await server.ask("/healthz"))[:2] == (200, "ok")


@pytest.mark.slow
@pytest.mark.parametrize("tls", [False, True], ids=["before the handshake", "after it"])
async def test_if_there_are_too_many_connections_the_longest_idle_is_closed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, tls: bool
) -> None:
    monkeypatch.setattr(connections, "MOST_CONNECTIONS", 4)
    async with running(tmp_path) as server:
        lines = [await Line.open(server, tls=tls) for _ in range(7)]
        assert [await line.said() for line in lines[:3]] == [b"", b"", b""]
        assert await is_alive(server)
        assert await lines[3].said() == b"", "the probe took its place"
        assert not any(line.reader.at_eof() for line in lines[4:])
        for line in lines[4:]:
            line.writer.close()


@pytest.mark.slow
async def test_a_connection_that_is_used_outlives_silent_ones(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "MOST_CONNECTIONS", 2)
    async with running(tmp_path) as server:
        scraper = await Line.open(server)
        for _ in range(3):
            scraper.writer.write(PROBE)
            assert (await scraper.reader.readuntil(b"ok")).startswith(b"HTTP/1.1 200 OK\r\n")
            silent = await Line.open(server)
            silent.writer.close()
        scraper.writer.close()


ENDED = {
    "a handshake that never begins": ("_HANDSHAKE_S", False, b""),
    "a handshake that never ends": ("_HANDSHAKE_S", False, b"\x16\x03\x01\x02"),
    "no request": ("_REQUEST_S", True, b""),
    "a header that never ends": ("_REQUEST_S", True, PROBE[:-2]),
    "a body that never comes": ("_ANSWER_S", True, PROBE[:-2].replace(b"GET", b"PUT") + b"Content-Length: 9\r\n\r\n"),
    "silence after an answer": ("_IDLE_S", True, PROBE),
}


@pytest.mark.sampled
@pytest.mark.parametrize("case", ENDED)
async def test_each_step_has_its_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, case: str) -> None:
    limit, tls, sent = ENDED[case]
    monkeypatch.setattr(connections, limit, 0.3)
    async with running(tmp_path) as server:
        line = await Line.open(server, tls=tls)
        await line.ask(sent)


@pytest.mark.slow
async def test_a_client_that_does_not_read_responses_is_disconnected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connections, "_ANSWER_S", 0.3)

    def only_write(port: int) -> None:
        context = ssl.create_default_context()
        AUTHORITY.configure_trust(context)
        with context.wrap_socket(socket.socket(), server_hostname="localhost") as line:
            line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)  # soon full
            line.connect(("127.0.0.1", port))
            while True:
                line.sendall(b"GET /" + b"x" * 10_000 + b" HTTP/1.1\r\nHost: x\r\n\r\n")  # each answer repeats the path

    async with running(tmp_path, api=monitored_api()) as server:
        with pytest.raises(OSError, match=r"."):
            await asyncio.to_thread(only_write, server.port)
        monkeypatch.undo()  # the probe must not depend on the machine's speed
        assert await is_alive(server)


@pytest.mark.slow
async def test_a_client_that_does_not_wait_for_answers_gets_them_in_turn(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        line = await Line.open(server)
        last = PROBE[:-2] + b"Connection: close\r\n\r\n"
        assert (await line.ask(PROBE * 200 + last)).count(b"200 OK") == 201
        assert await is_alive(server)
    assert not [record for record in caplog.records if record.name == "asyncio"]


@pytest.mark.slow
async def test_clients_that_hang_up_before_their_answers_leave_no_line(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        for requests in range(1, 40):
            line = await Line.open(server)
            line.writer.write(PROBE * requests)
            await asyncio.sleep(0.0002 * requests)
            line.writer.transport.abort()
        assert await is_alive(server)
    assert not [record for record in caplog.records if record.exc_info or record.name == "asyncio"]


MALFORMED = {
    "a header that is too long": PROBE[:-2] + b"Authorization: Bearer secret" + b"x" * 140_000 + b"\r\n\r\n",
    "a path that is too long": b"GET /" + b"x" * 140_000 + b" HTTP/1.1\r\nHost: x\r\n\r\n",
    "too many headers": PROBE[:-2] + b"".join(b"A%d: secret\r\n" % each for each in range(100)) + b"\r\n",
    "a space in a header's name": PROBE[:-2] + b"secret name: 1\r\n\r\n",
    "both lengths": PROBE[:-2] + b"Content-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "two lengths": PROBE[:-2] + b"Content-Length: 4\r\nContent-Length: 5\r\n\r\nabcde",
    "no HTTP": b"secret\r\n\r\n",
    "no host": b"GET /secret HTTP/1.1\r\n\r\n",
    "a target that is no address": b"GET http://[secret HTTP/1.1\r\nHost: x\r\n\r\n",
    "half an escape in the path": b"GET /secret%2 HTTP/1.1\r\nHost: x\r\n\r\n",
    "another version": b"GET /secret HTTP/2.7\r\nHost: x\r\n\r\n",
    "a tunnel": b"CONNECT secret:443 HTTP/1.1\r\nHost: x\r\n\r\n",
    "a body that is too long": b"PUT /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 99999\r\n\r\n" + b"secret" * 9999,
}


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("case", MALFORMED)
async def test_a_malformed_request_ends_its_connection_and_is_logged_once(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, case: str
) -> None:
    async with running(tmp_path) as server:
        for _ in range(3):
            said = await (await Line.open(server)).ask(MALFORMED[case])
            assert said.startswith(b"HTTP/1.1 400 Bad Request\r\n")
            assert b"h11" not in said
            assert b"secret" not in said
    [line] = [record for record in caplog.records if "malformed" in record.getMessage()]
    assert line.exc_info is None
    assert "secret" not in caplog.text


async def test_unneeded_request_bodies_are_not_read(tmp_path: Path) -> None:
    head = PROBE[:-2].replace(b"GET", b"POST") + b"Content-Encoding: deflate\r\n"
    async with running(tmp_path) as server:
        packed = zlib.compress(b"\0" * (1 << 20))
        for body in (b"Content-Length: 1000000\r\n\r\n" + packed, b"Transfer-Encoding: chunked\r\n\r\n5\r\nwrong"):
            said = await (await Line.open(server)).ask(head + body)
            assert said.startswith(b"HTTP/1.1 200 OK\r\n")
            assert b"Server:" not in said


@pytest.mark.slow
async def test_credentials_that_do_not_hold_do_not_fill_the_log(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        for each in range(5):
            assert (await server.ask("/metrics", bearer=f"forged-{each}"))[0] == 401
    assert len([record for record in caplog.records if "credentials" in record.getMessage()]) == 1


@pytest.mark.slow
async def test_failed_connections_leave_nothing_behind(tmp_path: Path) -> None:
    """Each connection takes some 300 KiB, and the scheduler rarely runs the garbage collector."""
    gc.collect()
    gc.disable()
    try:
        async with running(tmp_path) as server:
            for _ in range(3):
                await (await Line.open(server, tls=False)).ask(b"no handshake at all\r\n")
                for request in MALFORMED.values():
                    await (await Line.open(server)).ask(request)
                endless = await Line.open(server)
                endless.writer.write(PROBE[:-2] + b"A: " + b"x" * 3_000_000)  # malformed again with each part
                await endless.said()
            assert await is_alive(server)
        served = [each for each in gc.get_objects() if isinstance(each, sslproto.SSLProtocol) and each._server_side]
        assert len(served) <= 1, "the last one may still be on its way out"
    finally:
        gc.enable()
