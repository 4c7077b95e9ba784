"""A frozen connection is told from a quiet or slow server, in virtual time."""

import asyncio
import json
from contextlib import asynccontextmanager
from urllib.parse import parse_qsl, urlsplit

import pytest
from testkit.builders.kube import RecordingHandler, Thing, a_bookmark, a_list
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.kube.errors import TransportError
from berth.kube.reflector import ListWatch, Reflector
from berth.process.runtime.asyncio_tasks import end


class Server:
    """Has no objects, and ends each watch on time. Everything that it sends comes *delay_s* late."""

    def __init__(self):
        self.version = 7
        self.delay_s = 0.01
        self.is_frozen = False
        self.sends_bookmarks = False
        self.requests = []
        self.problems = []

    def reconnect(self):
        self.is_frozen = False

    @asynccontextmanager
    async def stream(self, path, *, idle_timeout_s, **_):
        query = dict(parse_qsl(urlsplit(path).query))
        self.requests.append({"1": "check", "500": "list"}.get(query.get("limit")) or query["resourceVersion"])
        await self._be_silent(self.delay_s, idle_timeout_s)
        yield self._body(query, idle_timeout_s)

    async def _body(self, query, idle_timeout_s):
        if "watch" not in query:
            yield json.dumps(a_list(version=self.version)).encode()
            return
        await self._be_silent(int(query["timeoutSeconds"]) + self.delay_s, idle_timeout_s)
        if self.sends_bookmarks:
            yield a_bookmark(self.version)

    async def _be_silent(self, seconds, idle_timeout_s):
        try:
            async with asyncio.timeout(idle_timeout_s):
                await asyncio.sleep(seconds)
                if self.is_frozen:
                    await asyncio.Event().wait()
        except TimeoutError as error:
            raise TransportError("nothing came", may_be_applied=True) from error


@asynccontextmanager
async def watched(*, is_urgent=True):
    server = Server()
    resource = ListWatch(path="/things", kind=Thing, is_urgent=is_urgent)
    reflector = Reflector(
        server,
        resource,
        RecordingHandler(),
        clock=loop_clock(),
        on_problem=lambda _, error: server.problems.append(error),
    )
    task = asyncio.create_task(reflector.run())
    await reflector.wait_synced()
    yield server
    assert not task.done()
    await end(task)


@pytest.mark.parametrize(
    "after_s",
    [0.005, 0.1, 9.9, 80.165],
    ids=["before the headers", "early in a watch", "late in a watch", "in the check of the version"],
)
@in_virtual_time
async def test_a_frozen_watch_is_reported_and_resumed_at_its_version_within_20_s(after_s):
    async with watched() as server:
        await asyncio.sleep(after_s)
        server.is_frozen = True
        server.requests.clear()
        await asyncio.sleep(20)
        (problem,) = server.problems
        assert "the connection is frozen" in str(problem)
        assert (server.is_frozen, server.requests[:2]) == (False, ["check", "7"])


@pytest.mark.parametrize("is_urgent", [False, True])
@in_virtual_time
async def test_a_quiet_server_is_no_problem_and_its_version_is_checked_about_every_75_s(is_urgent):
    async with watched(is_urgent=is_urgent) as server:
        await asyncio.sleep(810)
        assert (server.problems, server.requests.count("list")) == ([], 1)
        assert 8 <= server.requests.count("check") <= 10


@pytest.mark.parametrize("is_frozen", [False, True], ids=["a quiet connection", "a frozen one"])
@in_virtual_time
async def test_a_watch_of_any_kind_is_renewed_within_35_s(is_frozen):
    async with watched(is_urgent=False) as server:
        server.is_frozen = is_frozen
        await asyncio.sleep(0.005)
        server.requests.clear()
        await asyncio.sleep(36)
        assert server.requests


@in_virtual_time
async def test_bookmarks_make_that_check_needless():
    async with watched() as server:
        server.sends_bookmarks = True
        await asyncio.sleep(810)
        assert "check" not in server.requests


@in_virtual_time
async def test_a_restore_is_noticed_although_all_watches_end_on_time():
    async with watched() as server:
        server.version = 3
        await asyncio.sleep(85)
        assert server.requests[-3:] == ["check", "list", "3"]


@pytest.mark.parametrize(("delay_s", "warnings"), [(4, 0), (12, 1), (40, 2)])
@in_virtual_time
async def test_a_slow_server_gets_more_time_while_it_is_slow_and_no_list(delay_s, warnings):
    async with watched() as server:
        server.delay_s = delay_s
        await asyncio.sleep(1000)
        assert (len(server.problems), server.requests.count("list")) == (warnings, 1)
        server.delay_s = 0.01
        await asyncio.sleep(100)
        server.is_frozen = True
        await asyncio.sleep(20)
        assert not server.is_frozen
