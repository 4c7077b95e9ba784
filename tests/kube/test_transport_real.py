"""Requests and watches over HTTP/2 against a real API server that sends its clients away, dies, or stops answering."""

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator, Iterator
from functools import partial
from pathlib import Path

import pytest
from testkit.builders.kube import until
from testkit.servers.controlplane import ControlPlane
from testkit.servers.tcp_proxy import TcpProxy

from berth.kube import curl_stream
from berth.kube.credentials import CredentialKeeper, Kubeconfig
from berth.kube.errors import AlreadyExistsError, NotFoundError, StreamMovedError, TransportError
from berth.kube.leases import lease_path
from berth.kube.request_limiter import Lane, RequestLimiter
from berth.kube.session import ApiSession
from berth.kube.transport import JSON

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
WATCH = f"{CONFIG_MAPS}?watch=1"
LEASE = lease_path("default", "absent")
BINDING = b'{"apiVersion":"v1","kind":"Binding","metadata":{"name":"x"},"target":{"name":"n"}}'


def a_config_map(name: str) -> bytes:
    return b'{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"%b"}}' % name.encode()


@pytest.fixture(scope="module")
def goaway_plane(envtest_assets: Path) -> Iterator[ControlPlane]:
    """A control plane that sends one client in fifty away."""
    with ControlPlane(envtest_assets, apiserver_flags=["--goaway-chance=0.02"]) as plane:
        yield plane


@pytest.fixture(scope="module")
def own_plane(envtest_assets: Path) -> Iterator[ControlPlane]:
    """A control plane that the tests may kill and pause. It sends no GOAWAY, since they need an open connection."""
    with ControlPlane(envtest_assets) as plane:
        yield plane


async def a_session(plane: ControlPlane, server: str = "") -> ApiSession:
    return ApiSession(await CredentialKeeper.open(Kubeconfig(str(plane.admin_kubeconfig))), server=server)


async def read_to_end(chunks: AsyncIterator[bytes]) -> None:
    async with asyncio.timeout(60):
        async for _ in chunks:
            pass


async def test_after_a_goaway_the_watches_follow_the_writes(goaway_plane: ControlPlane) -> None:
    losses = []
    async with await a_session(goaway_plane) as session, session.stream(WATCH, idle_timeout_s=60) as chunks:
        session.subscribe(lambda: losses.append(1))
        watch = asyncio.create_task(read_to_end(chunks))
        for _ in range(2000):
            if not watch.done():
                with contextlib.suppress(TransportError):  # it may cross the GOAWAY
                    await session.request("POST", f"{CONFIG_MAPS}?dryRun=All", a_config_map("x"), may_send=lambda: True)
        with pytest.raises(StreamMovedError):
            await watch
        assert (losses, session.outages) == ([], 0)


async def test_a_server_that_sends_us_to_another_connection_costs_doubt_at_worst(goaway_plane: ControlPlane) -> None:
    names = [f"moved-{number}" for number in range(300)]
    left = iter(names)
    async with await a_session(goaway_plane) as session:

        async def create(name: str) -> None:
            for _ in range(10):  # each may cross a farewell again
                with contextlib.suppress(TransportError):  # refused by a GOAWAY, which libcurl does not report
                    await session.request("POST", CONFIG_MAPS, a_config_map(name))
                    return
            pytest.fail(f"{name}: in doubt ten times")

        async def create_all() -> None:
            for name in left:
                with contextlib.suppress(AlreadyExistsError):  # what was in doubt had been made
                    await create(name)

        await asyncio.gather(*(create_all() for _ in range(32)))
        assert session._connection.transport.may_multiplex, "this is about HTTP/2"
    made = {item["metadata"]["name"] for item in goaway_plane.client().items(CONFIG_MAPS)}
    assert made >= set(names)


async def test_a_write_to_a_silent_server_is_in_doubt(own_plane: ControlPlane) -> None:
    server = own_plane.process("kube-apiserver")
    async with await a_session(own_plane) as session:
        await session.request("GET", "/version")
        server.pause()
        try:
            with pytest.raises(TransportError) as caught:
                await session.request("POST", CONFIG_MAPS, a_config_map("late"), timeout_s=0.2)
        finally:
            server.resume()
        assert caught.value.may_be_applied
        await session.request("GET", "/version")


async def test_a_server_that_dies_leaves_writes_in_doubt_and_is_found_again(own_plane: ControlPlane) -> None:
    server = own_plane.process("kube-apiserver")
    async with await a_session(own_plane) as session:
        await session.request("GET", "/version")
        server.pause()
        writes = [
            asyncio.create_task(session.request("POST", CONFIG_MAPS, a_config_map(f"lost-{number}")))
            for number in range(8)
        ]
        await asyncio.sleep(0.5)  # the writes must have left
        own_plane.kill_apiserver()
        for outcome in await asyncio.gather(*writes, return_exceptions=True):
            assert isinstance(outcome, TransportError)
            assert outcome.may_be_applied
        with pytest.raises(TransportError) as caught:
            await session.request("POST", CONFIG_MAPS, a_config_map("refused"))
        assert not caught.value.may_be_applied
        await asyncio.to_thread(own_plane.start_apiserver)
        await session.request("POST", CONFIG_MAPS, a_config_map("refused"))


async def test_a_response_without_a_socket_event_is_delivered(own_plane: ControlPlane, monkeypatch) -> None:
    """In libcurl, a race causes this stall. The test imitates that race by ignoring the socket's events."""
    monkeypatch.setattr("berth.kube.curl_transport._STALL_CHECK_S", 2)  # longer than the slow request takes
    async with await a_session(own_plane) as session:
        await session.request("GET", "/version")
        transport = session._connection.transport
        get = partial(transport.exchange, "GET", body=None, content_type=JSON, accept=JSON, timeout_s=60)
        slow = asyncio.create_task(get(f"{CONFIG_MAPS}?watch=true&timeoutSeconds=1"))
        await asyncio.sleep(0)
        await get("/version")
        for descriptor in transport._multi._assigned_fds:
            asyncio.get_running_loop().remove_reader(descriptor)
        done, _ = await asyncio.wait([slow], timeout=8)  # after 10 s, a timer of libcurl ends the stall
        assert done, "the response stays unread"
        assert (await slow).status == 200


async def test_no_write_leaves_after_an_unnoticed_reset_before_the_listeners_know(own_plane: ControlPlane) -> None:
    losses = []
    with TcpProxy(own_plane.server) as proxy:
        async with await a_session(own_plane, proxy.url) as session:
            session.subscribe(lambda: losses.append(1))
            async with session.stream(WATCH, idle_timeout_s=60) as chunks:
                await session.request("POST", CONFIG_MAPS, a_config_map("before-reset"))
                assert proxy.cut_idle(0.0) == 1, "the watch and the write share a connection"
                for _ in range(2):  # the first may still meet the old connection
                    with pytest.raises(TransportError):
                        await session.request("POST", CONFIG_MAPS, a_config_map("stale"), may_send=lambda: not losses)
                with pytest.raises(TransportError) as caught:
                    await read_to_end(chunks)
            assert (type(caught.value), losses) == (TransportError, [1])
            with pytest.raises(NotFoundError):
                await session.request("GET", f"{CONFIG_MAPS}/stale")


async def test_a_frozen_connection_is_left_with_its_watch_and_its_heartbeat(own_plane: ControlPlane) -> None:
    losses = []
    with TcpProxy(own_plane.server) as proxy:
        async with await a_session(own_plane, proxy.url) as session:
            session.judge_by_lease(LEASE)
            session.subscribe(lambda: losses.append(1))
            async with session.stream(WATCH, idle_timeout_s=60) as chunks:
                proxy.freeze_all()
                with pytest.raises(TransportError, match="was replaced"):
                    await session.request("GET", LEASE)
                assert losses == [1]
                with pytest.raises(TransportError, match="was replaced"):
                    await read_to_end(chunks)
            await session.request("GET", "/version")


async def test_hanging_requests_leave_room_on_the_one_connection(own_plane: ControlPlane) -> None:
    async def hang(path: str) -> None:
        async with limiter.call(path, Lane.SCHEDULING) as call:
            call.sent()
            await session.request("GET", path)

    with TcpProxy(own_plane.server) as proxy:
        async with await a_session(own_plane, proxy.url) as session, contextlib.AsyncExitStack() as watches:
            session.judge_by_lease(LEASE)
            limiter = RequestLimiter(session.request_slots)
            for _ in range(40):
                await watches.enter_async_context(session.stream(WATCH, idle_timeout_s=60))
            paths = [f"/api/v1/namespaces/n{number}/configmaps?watch=true" for number in range(200)]
            hanging = [asyncio.create_task(hang(path)) for path in paths]
            await until(lambda: session._running > 30)
            with pytest.raises(NotFoundError):
                await session.request("GET", LEASE)
            with pytest.raises(NotFoundError):
                await session.request("POST", "/api/v1/namespaces/default/pods/x/binding", BINDING)
            await watches.enter_async_context(session.stream(WATCH, idle_timeout_s=60))
            assert proxy.freeze_all() == 1
            for task in hanging:
                task.cancel()
            await asyncio.wait(hanging)


async def test_a_reader_that_is_behind_blocks_nothing_and_loses_nothing(own_plane: ControlPlane, monkeypatch) -> None:
    monkeypatch.setattr(curl_stream, "_FULL_BYTES", 1000)
    path = "/api/v1/namespaces/kube-public/configmaps"
    for number in range(15):  # more than libcurl's window for a stream
        own_plane.client().create(
            {
                "apiVersion": "v1",
                "kind": "ConfigMap",
                "metadata": {"name": f"large-{number}", "namespace": "kube-public"},
                "data": {"filler": "x" * 1_000_000},
            }
        )
    async with await a_session(own_plane) as session, session.stream(path, idle_timeout_s=60) as chunks:
        (stream,) = session._connection.transport.streams
        await until(lambda: stream.is_paused)
        for _ in range(20):
            await session.request("GET", "/version")
        assert stream._bytes < 100_000
        monkeypatch.undo()
        assert len(json.loads(b"".join([chunk async for chunk in chunks]))["items"]) == 15
