"""A reflector proves itself fresh after an interruption, soon and with few requests; in virtual time."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from testkit.builders.kube import RecordingHandler
from testkit.fakes.cluster_api import NODES, ClusterApi, refusing
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.api.node import Node
from berth.kube.errors import (
    ForbiddenError,
    NotFoundError,
    ServerError,
    StreamMovedError,
    TooManyRequestsError,
    TransportError,
    error_from_response,
)
from berth.kube.reflector import ListWatch, Reflector
from berth.process.runtime.asyncio_tasks import end
from berth.testing.builders import a_node, a_pod

CUT = TransportError("the stream was reset", may_be_applied=True)
MOVED = StreamMovedError("the stream must move")
REFUSALS = [ForbiddenError(403, "Forbidden"), NotFoundError(404, "NotFound")]
WITH_AND_WITHOUT_CACHE = pytest.mark.parametrize("has_cache", [True, False], ids=["watch cache", "no watch cache"])


class Watched:
    """A reflector of three nodes. It notes each time at which it calls itself fresh while a node is missing."""

    def __init__(self, *, has_cache, page_limit):
        self.api = ClusterApi()
        self.api.sends_bookmarks = has_cache
        self.nodes = 0
        self.add_nodes(3)
        self.problems = []
        self.wrongly_fresh = 0
        self.reflector = Reflector(
            self.api,
            ListWatch(path=NODES, kind=Node),
            RecordingHandler(),
            clock=loop_clock(),
            on_problem=lambda _, error: self.problems.append(error),
            on_freshness=self._check,
            page_limit=page_limit,
        )

    def _check(self):
        self.wrongly_fresh += self.reflector.is_fresh and len(self.reflector.store) != self.nodes

    def add_nodes(self, count):
        self.api.add(*(a_node(f"n{self.nodes + number}") for number in range(count)))
        self.nodes += count

    async def stale_s(self):
        """Wait until the reflector is fresh again, and return how long that took."""
        now_s = asyncio.get_running_loop().time
        began_s = now_s()
        await asyncio.sleep(0.0001)
        assert self.reflector.is_stale
        while not self.reflector.is_fresh:
            assert now_s() < began_s + 100
            await asyncio.sleep(0.01)
        return now_s() - began_s

    def relists(self):
        return len(self.api.lists) - 1


@asynccontextmanager
async def watched(*, has_cache=True, page_limit=500):
    it = Watched(has_cache=has_cache, page_limit=page_limit)
    task = asyncio.create_task(it.reflector.run())
    await asyncio.sleep(10)
    it.api.add(a_pod())  # the revision moves on, as it does with each renewal of a lease
    yield it
    assert not task.done()
    assert not it.wrongly_fresh
    await end(task)


@WITH_AND_WITHOUT_CACHE
@in_virtual_time
async def test_an_idle_kind_stays_fresh_with_one_request_in_five_minutes(has_cache):
    async with watched(has_cache=has_cache) as it:
        it.api.asked.clear()
        await asyncio.sleep(3600)
        assert set(it.api.asked) == {("WATCH", NODES)}
        assert len(it.api.asked) <= 12
        assert it.reflector.is_fresh


@in_virtual_time
async def test_a_kind_that_falls_quiet_is_not_taken_for_frozen():
    async with watched() as it:
        it.add_nodes(1)
        await asyncio.sleep(1)
        for _ in range(3600):
            await asyncio.sleep(1)
            assert it.reflector.is_fresh


@in_virtual_time
async def test_a_watch_whose_bookmarks_are_irregular_is_not_taken_for_frozen():
    async with watched() as it:
        it.api.asked.clear()
        for second in range(3600):
            it.api.notifies_progress = second % 240 < 70
            await asyncio.sleep(1)
            assert it.reflector.is_fresh
        assert set(it.api.asked) == {("WATCH", NODES)}


@in_virtual_time
async def test_a_single_reset_is_proven_by_a_bookmark_without_a_list_or_a_warning():
    async with watched() as it:
        it.api.lose_connection()
        assert it.reflector.is_stale, "before any request can use another connection"
        assert 0.9 < await it.stale_s() < 1.1
        assert (it.relists(), it.problems) == (0, [])


@in_virtual_time
async def test_a_reset_that_the_watch_notices_first_is_no_warning_but_more_resets_are():
    async with watched() as it:
        it.api.end_watches(NODES, CUT)
        await asyncio.sleep(0.0005)
        it.api.lose_connection()
        await asyncio.sleep(0.25)
        assert not it.problems
        it.api.lose_connection()
        await it.stale_s()
        assert len(it.problems) == 1


@WITH_AND_WITHOUT_CACHE
@pytest.mark.parametrize("is_reset", [True, False], ids=["reset", "cut"])
@in_virtual_time
async def test_a_slow_replay_is_read_to_its_end(has_cache, is_reset):
    async with watched(has_cache=has_cache, page_limit=2) as it:
        it.api.replay_s = 0.15
        it.api.lose_connection() if is_reset else it.api.end_watches(NODES, CUT)
        it.add_nodes(5)
        assert await it.stale_s() > 0.7
        assert it.relists() == 0


@in_virtual_time
async def test_silence_proves_nothing_after_a_lost_connection():
    async with watched() as it:
        it.api.replay_s = 0.5
        it.api.lose_connection()
        it.add_nodes(1)
        assert await it.stale_s() > 0.5


@WITH_AND_WITHOUT_CACHE
@pytest.mark.parametrize("ending", [CUT, None], ids=["cut", "ended"])
@in_virtual_time
async def test_a_proxy_that_ends_idle_streams_costs_a_moment_and_no_list(has_cache, ending):
    async with watched(has_cache=has_cache) as it:
        for _ in range(5):
            it.api.end_watches(NODES, ending)
            assert await it.stale_s() < 0.25
            await asyncio.sleep(10)
            it.api.add(a_pod())
        assert (it.relists(), it.problems) == (0, [])


@pytest.mark.parametrize(
    ("page_limit", "first_s", "later_s"), [(500, 3.2, 0.2), (2, 4.2, 2.2)], ids=["a small kind", "a large kind"]
)
@in_virtual_time
async def test_without_the_watch_cache_a_list_is_the_proof(page_limit, first_s, later_s):
    async with watched(has_cache=False, page_limit=page_limit) as it:
        it.api.lose_connection()
        assert await it.stale_s() == pytest.approx(first_s, abs=0.05), "a watch shows that no bookmark comes"
        await asyncio.sleep(10)
        it.api.add(a_pod())
        it.api.lose_connection()
        assert await it.stale_s() == pytest.approx(later_s, abs=0.05)
        assert it.relists() == 2


@in_virtual_time
async def test_a_large_kind_is_listed_after_two_watches_if_bookmarks_cease():
    async with watched(page_limit=2) as it:
        it.api.sends_bookmarks = False
        it.api.asked.clear()
        it.api.lose_connection()
        assert await it.stale_s() < 4.5
        assert [method for method, _ in it.api.asked] == ["GET", "WATCH", "WATCH", "GET", "WATCH"]


@WITH_AND_WITHOUT_CACHE
@pytest.mark.parametrize("error", [TooManyRequestsError(429), ServerError(500)], ids=["429", "500"])
@in_virtual_time
async def test_a_watch_that_keeps_failing_stays_stale_and_causes_no_storm_of_lists(has_cache, error):
    async with watched(has_cache=has_cache) as it:
        it.api.fault = refusing(error, ("WATCH", NODES))
        it.api.end_watches(NODES, CUT)
        for _ in range(100):
            await asyncio.sleep(1)
            it.api.add(a_pod())
            assert it.reflector.is_stale
        assert it.relists() == 0
        it.api.fault = refusing(error)
        assert await it.stale_s() < 5


@in_virtual_time
async def test_a_slow_renewal_is_an_interruption_but_causes_no_list():
    async with watched() as it:
        it.api.hangs = lambda _method, _path: 20.0
        while it.reflector.is_fresh:
            assert asyncio.get_running_loop().time() < 700
            await asyncio.sleep(0.5)
        it.add_nodes(1)
        assert 39 < await it.stale_s() < 42
        assert (it.relists(), it.problems) == (0, [])


@pytest.mark.parametrize("is_outage", [True, False], ids=["an outage", "an older revision"])
@in_virtual_time
async def test_a_restore_is_listed_once_and_equal_versions_are_compared(is_outage):
    async with watched() as it:
        restore = it.api.snapshot()
        it.api.add(a_node("n0", cpu="64"), a_node("n1", cpu="64"))
        await asyncio.sleep(1)
        restore()
        it.api.lose_connection(is_outage=is_outage)
        it.api.add(a_node("n0", unschedulable=True), *([a_pod()] * 5 if is_outage else []))
        assert await it.stale_s() < 0.25
        assert it.reflector.store["", "n0"].spec.unschedulable
        await asyncio.sleep(60)
        assert it.relists() == 1


@in_virtual_time
async def test_a_list_that_spans_a_reset_proves_nothing():
    async with watched() as it:
        it.api.hangs = lambda method, _path: 1.0 if method == "GET" else 0.0
        it.api.lose_connection(is_outage=True)
        await asyncio.sleep(1.5)
        it.api.lose_connection()
        assert await it.stale_s() > 1.5


@pytest.mark.parametrize("error", REFUSALS, ids=["403", "404"])
@pytest.mark.parametrize("is_ready", [True, False], ids=["a ready server", "a starting server"])
@in_virtual_time
async def test_only_the_lasting_refusal_of_a_ready_server_ends_the_wait(error, is_ready):
    async with watched() as it:
        it.api.fault = lambda _method, path: error if path == NODES else None if is_ready else ServerError(500)
        it.api.lose_connection()
        await asyncio.sleep(9)
        assert it.reflector.is_stale
        await asyncio.sleep(4 if is_ready else 45)
        assert (it.reflector.is_stale, it.reflector.is_fresh) == (not is_ready, False)
        it.api.fault = refusing(error)
        await asyncio.sleep(25)
        assert it.reflector.is_fresh
        it.api.lose_connection()
        assert it.reflector.is_stale


@in_virtual_time
async def test_a_watch_that_moves_in_a_burst_stays_fresh_and_misses_nothing():
    async with watched() as it:
        it.api.asked.clear()
        for _ in range(5):
            it.api.end_watches(NODES, MOVED)
            it.add_nodes(1)
            await asyncio.sleep(0.05)
            assert (it.reflector.is_fresh, len(it.reflector.store)) == (True, it.nodes)
        assert it.api.asked == [("WATCH", NODES)] * 5


@in_virtual_time
async def test_a_server_that_stays_slow_gets_long_watches():
    async with watched() as it:
        it.api.hangs = lambda _method, _path: 3.0
        await asyncio.sleep(700)
        it.api.asked.clear()
        await asyncio.sleep(3600)
        assert len(it.api.asked) <= 12


HOPELESS = {
    "a kind without watches": refusing(error_from_response(405, b"{}", None), ("WATCH", NODES)),
    "a refusal by a server that stays unready": lambda _, path: REFUSALS[0] if path == NODES else ServerError(500),
}


@pytest.mark.parametrize("fault", HOPELESS.values(), ids=HOPELESS)
@in_virtual_time
async def test_pods_do_not_wait_forever_for(fault):
    async with watched() as it:
        it.api.fault = fault
        it.api.lose_connection()
        await asyncio.sleep(70)
        for _ in range(100):
            assert not it.reflector.is_stale
            await asyncio.sleep(1)
