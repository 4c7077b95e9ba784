"""A connection is given up only once its successor works, with both transports and behind a balancer."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from testkit.builders.kube import RecordingHandler, SkippedTime, Thing, a_line, a_list, a_thing, until
from testkit.fakes.http_api import Answer, FakeServer, keeper_for, status_answer, status_body
from testkit.servers.tcp_proxy import TcpProxy

from berth.kube import request_pool, stream_pool
from berth.kube import session as session_module
from berth.kube.errors import ServerError
from berth.kube.reflector import ListWatch, Reflector
from berth.kube.session import ApiSession
from berth.kube.stream_pool import Resend
from berth.process.runtime.asyncio_tasks import end

OLD = Answer(chunks=[b"old"])
NEW = Answer(chunks=[b"new"])
failing = pytest.mark.parametrize("fault", ["refuses", "dead_share"])


@pytest.fixture(params=["aiohttp", "curl"], autouse=True)
def transport(request, monkeypatch):
    if request.param == "aiohttp":
        monkeypatch.setattr(session_module, "cheapest_transport", lambda: None)
    monkeypatch.setattr(request_pool, "_HEAD_START_S", 0.01)
    monkeypatch.setattr(request_pool, "_PROBE_S", 0.05)
    monkeypatch.setattr(request_pool, "_PROBE_PAUSE_S", 0.01)


@asynccontextmanager
async def serving(*answers):
    server = FakeServer()
    server.newest = "1000"
    server.on("GET", "/x", *answers)
    async with server.running():
        yield server


@asynccontextmanager
async def balanced(old, new):
    """A session with a stream's and a request's connection to one server. New connections lead to another."""
    async with serving(OLD, OLD, *old) as first, serving(*new) as second:
        with TcpProxy(first.url) as proxy:
            async with ApiSession(keeper_for(proxy.url)) as session:
                await read(session, Resend.IF_LOST)
                await session.request("GET", "/x")
                proxy.lead_to(second.url)
                yield session, proxy


async def read(session, resend=Resend.IF_LATE):
    async with session.stream("/x", idle_timeout_s=60, resend=resend) as chunks:
        return b"".join([chunk async for chunk in chunks])


@pytest.mark.sampled(all_in_ci=True)
@failing
async def test_streams_use_the_open_connection_until_a_new_one_works(fault, monkeypatch, caplog):
    monkeypatch.setattr(stream_pool, "_PATIENCE_S", 0.01)
    monkeypatch.setattr(stream_pool, "_WARN_EVERY", 3)
    async with balanced([OLD], [NEW]) as (session, proxy):
        setattr(proxy, fault, 1)
        assert [await read(session) for _ in range(3)] == [b"old"] * 3
        setattr(proxy, fault, 0)
        assert await read(session, Resend.IF_LOST) == b"new"
        setattr(proxy, fault, 1)
        assert await read(session) == b"new"
    assert sum("new connections to the API server fail" in line for line in caplog.messages) == 1


@pytest.mark.slow
async def test_a_slow_new_server_beats_one_that_sends_only_headers(monkeypatch):
    monkeypatch.setattr(stream_pool, "_PATIENCE_S", 0.01)
    async with balanced([Answer(chunks=[], stay=True)], [NEW]) as (session, proxy):
        with TcpProxy(proxy._upstream.geturl()) as slow:
            slow.delay_s = 0.3
            proxy.lead_to(slow.url)
            assert await read(session) == b"new"


async def test_only_the_successor_of_a_working_watch_is_resent_after_a_refusal():
    async with balanced([OLD], [status_answer(503)]) as (session, _):
        with pytest.raises(ServerError):
            await read(session, Resend.IF_LOST)
        assert await read(session, Resend.IF_REFUSED) == b"old"


async def test_without_new_connections_a_reflector_gets_each_event_once_and_can_list_again(monkeypatch):
    monkeypatch.setattr(stream_pool, "_PATIENCE_S", 10.0)
    monkeypatch.setattr(stream_pool, "_ENDS_WITHIN_S", 10.0)
    answers = [
        Answer(body=a_list(a_thing("a"))),
        Answer(chunks=[a_line("MODIFIED", a_thing("a", version=2))]),
        status_answer(429),
        Answer(chunks=[a_line("ERROR", status_body(410, "Expired"))]),
        Answer(body=a_list(a_thing("a", version=3), version=3)),
        Answer(chunks=[a_line("DELETED", a_thing("a", version=4))], stay=True),
    ]
    handler = RecordingHandler()
    async with balanced(answers, [NEW]) as (session, proxy):
        proxy.refuses = True
        reflector = Reflector(session, ListWatch(path="/x", kind=Thing), handler, clock=SkippedTime().clock)
        task = asyncio.create_task(reflector.run())
        await until(lambda: ("deleted", "a", "4") in handler.calls)
        await end(task)
    assert [version for _, _, version in handler.calls] == ["1", "2", "3", "4"]


@pytest.mark.sampled(all_in_ci=True)
@failing
@pytest.mark.parametrize("leave", [ApiSession.leave_server, ApiSession.reconnect])
async def test_requests_and_streams_leave_only_once_a_new_connection_works(fault, leave):
    async with balanced([OLD], [NEW]) as (session, proxy):
        setattr(proxy, fault, 1)
        leave(session)
        assert (await session.request("GET", "/x"), await read(session)) == (b"old", b"old")
        setattr(proxy, fault, 0)
        await until(lambda: session._retiring)
        proxy.refuses = True
        assert await session.request("GET", "/x") == b"new"


@pytest.mark.slow
async def test_one_slow_answer_costs_no_connection():
    async with balanced([OLD], [NEW]) as (session, proxy):
        proxy.refuses = True
        proxy.delay_s = 1.5
        await session.request("GET", "/x")
        proxy.delay_s = 0.0
        assert session._requests._move is not None
        assert await session.request("GET", "/x") == b"old"


@pytest.mark.slow
@pytest.mark.parametrize("transport", ["aiohttp"], indirect=True)
async def test_a_request_whose_connection_does_not_open_takes_one_that_has_become_free(monkeypatch):
    async with balanced([OLD], [NEW]) as (session, _):
        monkeypatch.setattr("aiohappyeyeballs.start_connection", lambda *_, **__: asyncio.Event().wait())
        assert await asyncio.gather(session.request("GET", "/x"), session.request("GET", "/x")) == [b"old"] * 2
