"""Slow requests leave streams for watches, and for the requests of others; in virtual time."""

import asyncio

import pytest
from testkit.fakes.virtual_time import in_virtual_time

from berth.kube.request_slots import STREAMS, RequestSlots

HANG_S = 10.0


def binding(namespace, name):
    return f"/api/v1/namespaces/{namespace}/pods/{name}/binding"


class Server:
    def __init__(self, kinds):
        self.slots = RequestSlots(lambda: kinds)
        self.running = 0
        self.most_running = 0

    async def request(self, path, takes_s):
        """Return the wait for the slot."""
        began_s = asyncio.get_running_loop().time()
        if not self.slots.try_take(path):
            await self.slots.take(path)
        waited_s = asyncio.get_running_loop().time() - began_s
        self.running += 1
        self.most_running = max(self.most_running, self.running)
        try:
            await asyncio.sleep(takes_s)
        finally:
            self.running -= 1
            self.slots.release(path)
        return waited_s


SLOW = {
    "one workload": lambda n: binding("a", f"slow-{n}"),
    "twenty workloads of its namespace": lambda n: binding("a", f"slow{n % 20}x-{n}"),
    "one workload in each of twenty namespaces": lambda n: binding(f"n{n % 20}", f"slow-{n}"),
    "all workloads of another namespace": lambda n: binding("b", f"slow{n}x-0"),
    "the events of all namespaces": lambda n: f"/apis/events.k8s.io/v1/namespaces/n{n}/events",
    "the statuses of all workloads": lambda n: f"/api/v1/namespaces/a/pods/slow{n}x-0/status",
}


@pytest.mark.parametrize("kinds", [20, 40])
@pytest.mark.parametrize("path_of", SLOW.values(), ids=SLOW)
@in_virtual_time
async def test_a_binding_does_not_wait_for(path_of, kinds):
    server = Server(kinds)
    slow = asyncio.gather(*(server.request(path_of(n), HANG_S) for n in range(200)))
    for n in range(30):
        await asyncio.sleep(1)
        assert await server.request(binding("a", f"web-{n}"), 0.01) == 0
    await slow
    assert 25 < server.most_running < STREAMS - kinds - 10
    assert not server.slots._counts, "nothing is remembered"


@in_virtual_time
async def test_if_all_workloads_are_slow_they_take_turns():
    server = Server(40)
    many = asyncio.gather(*(server.request(binding(f"n{n % 5}", "many-0"), HANG_S) for n in range(500)))
    await asyncio.sleep(1)
    assert await server.request(binding("late", "one-0"), HANG_S) < HANG_S
    await many
    assert server.most_running < STREAMS - 40 - 10


@pytest.mark.parametrize("is_admitted", [True, False])
@in_virtual_time
async def test_a_cancelled_wait_leaks_no_slot(is_admitted):
    slots = RequestSlots(lambda: 20)
    path = binding("a", "web-0")
    taken = 0
    while slots.try_take(path):
        taken += 1
    waiting = asyncio.create_task(slots.take(path))
    await asyncio.sleep(1)
    if not is_admitted:
        waiting.cancel()
    for _ in range(taken):
        slots.release(path)
    waiting.cancel()
    await asyncio.wait([waiting])
    assert (waiting.cancelled(), slots._running, slots._counts, slots._waiting) == (True, 0, {}, {})
