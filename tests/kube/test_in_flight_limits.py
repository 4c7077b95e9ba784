"""Slow calls delay only calls of their own group; through the dispatcher, in virtual time."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from testkit.fakes.binding_checks import UNCHECKED
from testkit.fakes.scripted_api import ScriptedApi, Sent
from testkit.fakes.virtual_time import in_virtual_time, run_in_virtual_time
from tests.kube.test_dispatcher import a_change, a_dispatcher, patch

from berth.kube.dispatcher import Dispatcher, PatchResult
from berth.kube.errors import ServerError
from berth.kube.in_flight_limits import SLOW_AFTER_S, SLOW_AT_ONCE, group_of
from berth.kube.status_patch import KnownStatus

PODS = "/api/v1/namespaces/ns/pods"
HANG_S = 10.0

KINDS = {
    "the pods of a ReplicaSet": (f"{PODS}/web-7d4b9c-x2x1z/binding", f"{PODS}/web-7d4b9c-abcde/binding", True),
    "the pods of a StatefulSet": (f"{PODS}/db-0/status", f"{PODS}/db-11/status", True),
    "pods that are numbered": (f"{PODS}/p1", f"{PODS}/p22", True),
    "the indexes of a Job": (f"{PODS}/job-0-abcde", f"{PODS}/job-17-fghij", True),
    "volumes": ("/api/v1/persistentvolumes/pvc-1f", "/api/v1/persistentvolumes/pvc-2e", True),
    "two applications": (f"{PODS}/web-1", f"{PODS}/db-1", False),
    "two namespaces": ("/api/v1/namespaces/a-1/pods/web-1", "/api/v1/namespaces/a-2/pods/web-1", False),
    "bindings and statuses": (f"{PODS}/web-1/binding", f"{PODS}/web-1/status", False),
    "a pod whose name has no hyphen, and another": (f"{PODS}/web", f"{PODS}/db", False),
}


@pytest.mark.parametrize(("one", "other", "alike"), KINDS.values(), ids=KINDS)
def test_calls_for_objects_of_one_workload_share_a_group(one: str, other: str, alike: bool) -> None:
    assert (group_of(one) == group_of(other)) is alike


def hangs(sent: Sent) -> float:
    return HANG_S if "slow-" in sent.path else 0.001


def bind(it: Dispatcher, name: str) -> Awaitable[Any]:
    return it.bind_pod("ns", name, f"uid-{name}", "n1", UNCHECKED)


def tell(it: Dispatcher, name: str) -> Awaitable[Any]:
    return patch(it, a_change(), uid=f"uid-{name}", name=name)


def evict(it: Dispatcher, name: str) -> Awaitable[Any]:
    return it.delete_pod("ns", name, f"uid-{name}")


def claim(it: Dispatcher, name: str) -> Awaitable[Any]:
    return it.write("PATCH", f"/api/v1/namespaces/ns/persistentvolumeclaims/{name}", b"{}")


CALLS = {"bindings": bind, "status writes": tell, "evictions": evict, "claims": claim}


async def seconds(call: Awaitable[Any]) -> float:
    start_s = asyncio.get_running_loop().time()
    await call
    return asyncio.get_running_loop().time() - start_s


@pytest.mark.sampled
@pytest.mark.parametrize("hanging", CALLS.values(), ids=CALLS)
@pytest.mark.parametrize("ordinary", CALLS.values(), ids=CALLS)
def test_a_thousand_hanging_calls_do_not_delay_others(
    hanging: Callable[[Dispatcher, str], Awaitable[Any]], ordinary: Callable[[Dispatcher, str], Awaitable[Any]]
) -> None:
    async def main() -> None:
        api = ScriptedApi(takes_s=hangs)
        it = a_dispatcher(api)
        slow = asyncio.gather(*(hanging(it, f"slow-{n}") for n in range(1000)))
        await asyncio.sleep(0.001)
        first = await seconds(ordinary(it, "first"))
        assert first < 2 * SLOW_AFTER_S, "until it is known which calls are slow"
        for n in range(100):
            assert await seconds(ordinary(it, f"web-{n}")) < 0.01
            await asyncio.sleep(0.1)
        await slow
        assert api.most_in_flight <= SLOW_AT_ONCE + 1
        assert len(it._gate) == 0, "nothing is remembered"

    run_in_virtual_time(main())


@in_virtual_time
async def test_slow_calls_run_in_parallel_up_to_the_limit() -> None:
    it = a_dispatcher(ScriptedApi(takes_s=hangs))
    assert (
        await seconds(asyncio.gather(*(bind(it, f"slow-{n}") for n in range(SLOW_AT_ONCE)))) < HANG_S + 2 * SLOW_AFTER_S
    )


@in_virtual_time
async def test_workloads_share_the_limit_for_slow_calls() -> None:
    api = ScriptedApi(takes_s=hangs)
    it = a_dispatcher(api)
    many = [asyncio.ensure_future(bind(it, f"slow-a-{n}")) for n in range(2000)]
    await asyncio.sleep(1)
    assert (
        await seconds(asyncio.gather(*(bind(it, f"slow-b-{n}") for n in range(SLOW_AT_ONCE // 2))))
        < HANG_S + 2 * SLOW_AFTER_S
    )
    for task in many:
        task.cancel()
    await asyncio.gather(*many, return_exceptions=True)
    assert len(it._gate) == 0


@in_virtual_time
async def test_a_rate_is_not_used_up_by_slow_calls() -> None:
    it = a_dispatcher(ScriptedApi(takes_s=hangs), qps=50, burst=100)
    slow = [asyncio.ensure_future(bind(it, f"slow-{n}")) for n in range(1000)]
    await asyncio.sleep(2 * SLOW_AFTER_S)
    for n in range(20):
        assert await seconds(bind(it, f"web-{n}")) < 0.05
    for task in slow:
        task.cancel()
    await asyncio.gather(*slow, return_exceptions=True)


@pytest.mark.slow
@in_virtual_time
async def test_calls_in_backoff_give_their_place_back() -> None:
    def answer(sent: Sent) -> object:
        return ServerError(500, "InternalError", "the webhook is broken") if "slow-" in sent.path else {}

    it = a_dispatcher(ScriptedApi(answer))
    failing = [asyncio.ensure_future(tell(it, f"slow-{n}")) for n in range(1000)]
    for n in range(20):
        assert await seconds(tell(it, f"web-{n}")) < 0.1
    await asyncio.gather(*failing)


@in_virtual_time
async def test_a_binding_that_waits_for_its_own_status_to_be_written_steps_aside() -> None:
    it = a_dispatcher(ScriptedApi(takes_s=lambda sent: HANG_S if sent.path.endswith("/status") else 0.001))
    stepped: list[float] = []
    tell(it, "web")
    await asyncio.sleep(0.1)
    await it.bind_pod("ns", "web", "uid-web", "n1", UNCHECKED, lambda: stepped.append(1))
    assert stepped == [1]


@in_virtual_time
async def test_bindings_evictions_and_nominations_go_before_other_status_writes() -> None:
    it = a_dispatcher(ScriptedApi(), qps=50, burst=100)
    for n in range(1000):
        patch(it, a_change(), uid=f"u{n}", name=f"web-{n}")
    await asyncio.sleep(3)
    assert await seconds(bind(it, "bound")) < 0.1
    assert await seconds(evict(it, "victim")) < 0.1
    queued = patch(it, a_change("no room"), uid="important", name="important")
    await asyncio.sleep(0)
    nominated = it.patch_status("ns", "important", "important", KnownStatus(), a_change(node="n1"), urgent=True)
    assert await seconds(nominated) < 0.1
    assert (await queued).result is PatchResult.SUPERSEDED
    await it.close()


@in_virtual_time
async def test_a_patch_that_was_dropped_before_it_began_leaves_the_way_free_for_the_next() -> None:
    it = a_dispatcher(ScriptedApi())
    first = patch(it, a_change())
    await it.bind_pod("ns", "web", "u1", "n1", UNCHECKED)
    assert (await first).result is PatchResult.SUPERSEDED
    assert (await patch(it, a_change())).result is PatchResult.WRITTEN
    await asyncio.sleep(0.001)
    assert it._by_pod == {}
