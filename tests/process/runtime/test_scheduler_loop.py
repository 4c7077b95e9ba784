"""The decision loop: short bursts, room for bindings, waking, timers, and how it ends."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import pairwise

import pytest
from msgspec.structs import replace
from testkit.drivers.scheduler_runtime import BindingCyclePlugin, Notes, SchedulerInLoop
from testkit.fakes.plugins import Permit
from testkit.fakes.scripted_api import ScriptedApi
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.api.pod import Toleration
from berth.core.framework.status import Code, Status
from berth.core.queueing.queue import SchedulingQueue
from berth.core.scheduler import MAX_BINDINGS
from berth.process.runtime.scheduler_loop import BURST_S, SchedulerLoop
from berth.testing.builders import a_pod

TICK_S = BURST_S / 3.9


@asynccontextmanager
async def running(loop: SchedulerLoop) -> AsyncIterator[asyncio.Task[None]]:
    """Run the loop until the block ends."""
    task = asyncio.create_task(loop.run())
    try:
        yield task
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


def pods(number: int) -> list[str]:
    return [f"web-{i:03}" for i in range(number)]


@in_virtual_time
async def test_pods_that_are_ready_are_decided_and_bound() -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    world.add(*(a_pod(name) for name in pods(5)))
    async with running(world.loop):
        await asyncio.sleep(1)
    assert world.scheduled() == [f"default/{name}" for name in pods(5)]


async def test_very_large_pods_are_bound_like_others() -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    tolerations = [Toleration(key=f"k{i}") for i in range(2000)]
    world.add(*(a_pod(f"talkative-{i}", priority=9, tolerations=tolerations) for i in range(2)), a_pod("web"))
    async with running(world.loop), asyncio.timeout(30):
        while len(world.scheduled()) < 3:  # noqa: ASYNC110 - the end of a binding wakes the loop under test only
            await asyncio.sleep(0.01)
    assert sorted(world.scheduled()) == ["default/talkative-0", "default/talkative-1", "default/web"]


@in_virtual_time
async def test_others_get_their_turn_after_each_burst() -> None:
    cycles = Notes()
    world = SchedulerInLoop(
        BindingCyclePlugin(), observer=cycles, clock=replace(loop_clock(), monotonic=lambda: cycles.cycles * TICK_S)
    )
    world.add(*(a_pod(name) for name in pods(20)))
    seen: list[int] = []

    async def neighbour() -> None:
        for _ in range(50):
            seen.append(cycles.cycles)
            await asyncio.sleep(0)

    async with running(world.loop):
        await neighbour()
    assert seen[-1] == 20
    steps = {after - before for before, after in pairwise(seen)}
    assert steps <= {0, 4}
    assert 4 in steps


@in_virtual_time
async def test_a_decision_to_do_nothing_is_followed_by_the_next() -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    world.cluster.assume(world.cluster.info(a_pod("placed")).on("n1"), "n1")
    world.add(a_pod("placed"), a_pod("web"))
    async with running(world.loop):
        await asyncio.sleep(1)
    assert world.notes.cycles == 1
    assert world.scheduled() == ["default/web"]


@in_virtual_time
async def test_no_cycle_runs_while_too_many_bindings_wait_for_answers() -> None:
    world = SchedulerInLoop(api=ScriptedApi(takes_s=lambda sent: 0.05 if "web-000" in sent.path else 0.2))
    world.add(*(a_pod(name) for name in pods(MAX_BINDINGS + 3)))
    async with running(world.loop):
        for wait_s, cycles, bindings in ((0.01, 0, MAX_BINDINGS), (0.1, 1, MAX_BINDINGS), (1, 3, 0)):
            await asyncio.sleep(wait_s)
            assert (world.notes.cycles, len(world.bindings)) == (MAX_BINDINGS + cycles, bindings)


@in_virtual_time
async def test_slow_bindings_do_not_count_towards_the_limit() -> None:
    world = SchedulerInLoop(api=ScriptedApi(takes_s=1000))
    world.add(*(a_pod(name) for name in pods(MAX_BINDINGS + 3)))
    async with running(world.loop):
        await asyncio.sleep(1)
        assert len(world.bindings) == MAX_BINDINGS + 3


@in_virtual_time
async def test_a_bug_in_a_write_is_answered_as_a_failure() -> None:
    world = SchedulerInLoop(api=ScriptedApi(lambda sent: RuntimeError("a bug") if sent.method == "POST" else None))
    await world.attempt_and_finish(a_pod())
    assert world.last_note == 'running Bind plugin "DefaultBinder": RuntimeError: a bug'
    assert world.place(a_pod()) == "E"


@in_virtual_time
async def test_a_pod_that_arrives_later_wakes_the_loop() -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    async with running(world.loop):
        await asyncio.sleep(0.5)
        world.add(a_pod())
        await asyncio.sleep(0.001)
        assert world.scheduled() == ["default/web"]


@in_virtual_time
async def test_a_draining_loop_finishes_bindings_and_starts_no_cycle() -> None:
    world = SchedulerInLoop(BindingCyclePlugin(binds_s=3)).add(a_pod("first"))
    async with running(world.loop):
        await asyncio.sleep(1)
        await world.add(a_pod("second")).loop.drain()
        assert world.scheduled() == ["default/first"]
        await asyncio.sleep(100)
    assert world.queue.counts()["active"] == 1


@in_virtual_time
async def test_a_bug_in_one_binding_affects_no_other(caplog: pytest.LogCaptureFixture) -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    world.notes.bugs = [RuntimeError("a bug")]
    world.add(a_pod("a"))
    async with running(world.loop):
        await asyncio.sleep(1)
        world.add(a_pod("b"))
        await asyncio.sleep(1)
    assert world.scheduled()[-1] == "default/b"
    assert "RuntimeError: a bug" in caplog.text


@in_virtual_time
async def test_a_bug_in_a_timer_ends_neither_the_timer_nor_the_loop(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    calls = list[int]()

    def broken() -> None:
        calls.append(1)
        raise RuntimeError("a bug")

    monkeypatch.setattr(world.queue, "flush_unschedulable_leftover", broken)
    async with running(world.loop):
        await asyncio.sleep(65)
        world.add(a_pod("a"))
        await asyncio.sleep(1)
    assert len(calls) == 2
    assert world.scheduled() == ["default/a"]
    assert "RuntimeError: a bug" in caplog.text


@in_virtual_time
async def test_a_cancelled_loop_ends_its_writes_and_starts_no_more() -> None:
    world = SchedulerInLoop(
        Permit("P", Status(Code.WAIT), 30), api=ScriptedApi(takes_s=lambda sent: 1000 if sent.method == "POST" else 0)
    )
    async with running(world.add(a_pod("a"), a_pod("b")).loop):
        await asyncio.sleep(1)
        first, second = world.parts.waiting.values()
        first.allow("P")
        await asyncio.sleep(2)
        assert world.api.in_flight == 1
    second.allow("P")
    world.tick()
    await asyncio.sleep(60)
    assert (world.api.in_flight, world.recorder.heard, len(asyncio.all_tasks())) == (0, [], 1)


@in_virtual_time
async def test_timers_fire_at_once_and_then_on_whole_multiples_of_the_wall_clock(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = loop_clock()
    start_ns = 1_700_000_000_250_000_000  # a quarter of a second after 20 s past a half minute
    now_s = asyncio.get_running_loop().time
    completed: list[float] = []
    leftover: list[float] = []
    monkeypatch.setattr(SchedulingQueue, "flush_backoff_completed", lambda _: completed.append(now_s()))
    monkeypatch.setattr(SchedulingQueue, "flush_unschedulable_leftover", lambda _: leftover.append(now_s()))
    loop = SchedulerInLoop(clock=replace(clock, wall_ns=lambda: start_ns + int(now_s() * 1e9))).loop
    async with running(loop):
        await asyncio.sleep(75.5)
    assert loop._scheduler.now_s == pytest.approx(start_ns / 1e9 + 74.75, abs=1e-5)
    assert completed == leftover == pytest.approx([0, 9.75, 39.75, 69.75], abs=1e-5)


@in_virtual_time
async def test_a_pod_whose_backoff_is_over_is_tried_again() -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    world.add(a_pod())
    queued = world.queue.pop()
    assert queued is not None
    world.queue.add_unschedulable_if_not_present(queued)  # without a rejecting plugin: an error
    async with running(world.loop):
        await asyncio.sleep(0.5)
        assert world.scheduled() == []
        await asyncio.sleep(3)
        assert world.scheduled() == ["default/web"]
