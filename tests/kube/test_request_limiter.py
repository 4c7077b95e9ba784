"""Slow writes delay only their own workload; through the dispatcher, in virtual time."""

import asyncio
import random
from contextlib import asynccontextmanager

import pytest
from testkit.fakes.binding_checks import UNCHECKED
from testkit.fakes.scripted_api import ScriptedApi, Sent
from testkit.fakes.virtual_time import in_virtual_time
from tests.kube.test_dispatcher import a_change, a_dispatcher, patch

from berth.core.scheduler import MAX_BINDINGS
from berth.kube.dispatcher import PatchResult
from berth.kube.errors import ServerError
from berth.kube.request_limiter import SLOW_AFTER_S, TRIAL_S, Lane, RequestLimiter, group_names
from berth.kube.status_patch import KnownStatus

PODS = "/api/v1/namespaces/ns/pods"
HANG_S = 10.0
SLOTS = 68
PROMPT_S = 0.01  # in virtual time: the call has waited for no other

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
    assert (group_names(one)[1] == group_names(other)[1]) is alike


def hangs(sent: Sent) -> float:
    return HANG_S if "slow" in sent.path else 0.001


def bind(it, name, namespace="ns", step_aside=lambda: None, checks=UNCHECKED):
    return it.bind_pod(namespace, name, f"{namespace}/{name}", "n1", checks, step_aside)


def tell(it, name, namespace="ns", *, urgent=False):
    return it.patch_status(namespace, name, f"{namespace}/{name}", KnownStatus(), a_change(), urgent=urgent)


def nominate(it, name, namespace="ns"):
    return tell(it, name, namespace, urgent=True)


def evict(it, name, namespace="ns"):
    return it.delete_pod(namespace, name, f"{namespace}/{name}")


def claim(it, name, namespace="ns"):
    return it.write("PATCH", f"/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}", b"{}")


SCHEDULING = {"bindings": bind, "evictions": evict, "claims": claim, "nominations": nominate}
CALLS = {**SCHEDULING, "status messages": tell}
# The name and namespace of the n-th slow pod. The healthy pods are in the namespace "ns".
FEW_SLOW = {
    "one workload of the same namespace": lambda n: (f"slow-{n}", "ns"),
    "ten workloads of the same namespace": lambda n: (f"slow{n % 10}x-{n}", "ns"),
    "all workloads of another namespace": lambda n: (f"slow{n}x-0", "other"),
}
MANY_SLOW = {
    "20 namespaces at once": lambda n: (f"app{n % 97}x-{n}", f"slow{n % 97 % 20}"),
    "20 namespaces one after the other": lambda n: (f"app{n // 4}x-{n}", f"slow{n // 20}"),
    "200 namespaces": lambda n: (f"app{n}x-0", f"slow{n % 200}"),
}


async def seconds(call):
    start_s = asyncio.get_running_loop().time()
    await call
    return asyncio.get_running_loop().time() - start_s


@asynccontextmanager
async def beside(it, calls, every_s=0.0):
    """Start the *calls* in the background. In the end, cancel them, and check that the limiter forgets them."""
    tasks = []
    for call in calls:
        tasks.append(asyncio.ensure_future(call))
        await asyncio.sleep(every_s)
    yield tasks
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, it.close(), return_exceptions=True)
    assert_is_empty(it._limiter)


def assert_is_empty(limiter):
    assert limiter.running == 0
    for queue in limiter._queues.values():
        assert (queue.running, queue.overdue, queue.trial, queue.groups, queue.waiting) == (0, 0, None, {}, {})


async def assert_no_delay(it, calls, during_s=2.5 * HANG_S):
    for n in range(int(during_s)):
        for call in calls:
            assert await seconds(call(it, f"web-{n}")) < PROMPT_S, (call.__name__, n)
        await asyncio.sleep(1)


@pytest.mark.sampled
@pytest.mark.parametrize("slow_pod", FEW_SLOW.values(), ids=FEW_SLOW)
@pytest.mark.parametrize("hanging", CALLS.values(), ids=CALLS)
@in_virtual_time
async def test_hanging_calls_delay_no_call_of_another_workload(hanging, slow_pod):
    api = ScriptedApi(takes_s=hangs)
    it = a_dispatcher(api)
    async with beside(it, (hanging(it, *slow_pod(n)) for n in range(400))):
        await assert_no_delay(it, CALLS.values())
    assert api.most_in_flight <= SLOTS


@pytest.mark.sampled
@pytest.mark.parametrize("slow_pod", MANY_SLOW.values(), ids=MANY_SLOW)
@pytest.mark.parametrize("hanging", [*([each] for each in CALLS.values()), CALLS.values()], ids=[*CALLS, "all writes"])
@in_virtual_time
async def test_many_slow_namespaces_do_not_delay_scheduling_in_another(hanging, slow_pod):
    api = ScriptedApi(takes_s=hangs)
    it = a_dispatcher(api)
    calls = (
        call(it, f"{call.__name__}{name}", namespace)
        for name, namespace in map(slow_pod, range(400))
        for call in hanging
    )
    async with beside(it, calls, every_s=0.005 / len(hanging)):
        await asyncio.sleep(2 * TRIAL_S)
        await assert_no_delay(it, SCHEDULING.values())
    assert api.most_in_flight <= SLOTS + 1


@in_virtual_time
async def test_new_workloads_of_slow_namespaces_get_no_trials():
    it = a_dispatcher(ScriptedApi(takes_s=hangs))
    async with beside(it, (bind(it, "app-0", f"slow{n}") for n in range(200))) as tasks:
        await asyncio.sleep(2 * TRIAL_S)
        for n in range(40):
            tasks.append(asyncio.ensure_future(bind(it, f"new{n}x-0", f"slow{100 + n}")))
            await asyncio.sleep(0.2)
            assert await seconds(bind(it, f"web-{n}")) < PROMPT_S


@in_virtual_time
async def test_a_healthy_backlog_is_bound_in_parallel_beside_many_slow_namespaces():
    it = a_dispatcher(ScriptedApi(takes_s=hangs))
    async with beside(it, (bind(it, f"app{n}x-0", f"slow{n % 20}") for n in range(400))):
        await asyncio.sleep(1)
        assert await seconds(asyncio.gather(*(bind(it, f"web-{n}") for n in range(400)))) < 400 * 0.001 / 3


@in_virtual_time
async def test_healthy_namespaces_do_not_queue_for_trials_beside_namespaces_that_are_known_to_be_slow():
    it = a_dispatcher(ScriptedApi(takes_s=lambda sent: max(0.1, hangs(sent))))
    async with beside(it, (bind(it, f"app{n}x-0", f"slow{n % 20}") for n in range(200)), every_s=0.02):
        assert await seconds(asyncio.gather(*(bind(it, "web-0", f"healthy{n}") for n in range(20)))) < 0.6


@in_virtual_time
async def test_hanging_messages_leave_slots_for_24_parallel_bindings():
    api = ScriptedApi(takes_s=hangs)
    it = a_dispatcher(api)

    async def an_event(namespace):
        async with it._limiter.call(f"/api/v1/namespaces/{namespace}/events", Lane.EVENTS) as call:
            call.sent()
            await asyncio.sleep(HANG_S)

    calls = (call for n in range(200) for call in (tell(it, "app-0", f"slow{n}"), an_event(f"slow{n}")))
    async with beside(it, calls, every_s=0.01):
        assert await seconds(asyncio.gather(*(bind(it, f"web-{n}") for n in range(10 * 24)))) < 12 * 0.001


@pytest.mark.parametrize(("workloads", "at_once"), [(1, SLOTS - 16), (500, SLOTS - 8)])
@in_virtual_time
async def test_if_the_whole_server_is_slow_only_the_reserves_stay_free(workloads, at_once):
    api = ScriptedApi(takes_s=1)
    it = a_dispatcher(api)
    await asyncio.gather(*(bind(it, f"web{n % workloads}x-{n}") for n in range(500)))
    assert api.most_in_flight == at_once


@in_virtual_time
async def test_a_namespace_without_a_running_call_gets_the_next_free_slot():
    api = ScriptedApi(takes_s=lambda sent: 5 if "/app0x-0/" in sent.path else 100)
    it = a_dispatcher(api)
    async with beside(it, (bind(it, f"app{n}x-0", f"busy{n % 20}") for n in range(400))) as tasks:
        tasks.extend(asyncio.ensure_future(bind(it, "web-0", name)) for name in ("trial", "passed-over", "newest"))
        await asyncio.sleep(4)
        tasks[1].cancel()
        tasks[2].cancel()
        await asyncio.sleep(2)
        assert [sent.path.split("/")[4] for sent in api.sent[SLOTS - 8 :]] == ["trial", "newest", "passed-over"]


@in_virtual_time
async def test_workloads_take_turns():
    it = a_dispatcher(ScriptedApi(takes_s=hangs))
    async with beside(it, (bind(it, f"slow-a-{n}") for n in range(1000))):
        await asyncio.sleep(1)
        assert await seconds(asyncio.gather(*(bind(it, f"slow-b-{n}") for n in range(20)))) < 2 * HANG_S


@in_virtual_time
async def test_a_workload_that_was_slow_once_does_not_starve_behind_a_fast_one():
    api = ScriptedApi(takes_s=lambda sent: 0.3 if "once-0/" in sent.path else 0.2)
    it = a_dispatcher(api)
    async with beside(it, (tell(it, f"web-{n}") for n in range(1000))):
        assert await seconds(asyncio.gather(*(tell(it, f"once-{n}") for n in range(3)))) < 2


@pytest.mark.parametrize("slow_pod", (FEW_SLOW | MANY_SLOW).values(), ids=FEW_SLOW | MANY_SLOW)
@in_virtual_time
async def test_hanging_bindings_do_not_hold_up_the_scheduling_loop(slow_pod):
    it = a_dispatcher(ScriptedApi(takes_s=hangs))
    parallel = asyncio.Semaphore(MAX_BINDINGS)
    async with beside(it, []) as tasks, asyncio.timeout(3 * SLOW_AFTER_S):
        for n in range(400):
            await parallel.acquire()
            tasks.append(asyncio.ensure_future(bind(it, *slow_pod(n), parallel.release)))


@in_virtual_time
async def test_calls_step_aside_when_those_that_they_wait_for_become_slow():
    it = a_dispatcher(ScriptedApi(takes_s=hangs))
    stepped = []
    async with beside(it, (bind(it, f"slow-{n}", "ns", lambda: stepped.append(1)) for n in range(100))):
        assert stepped == []
        await asyncio.sleep(2 * SLOW_AFTER_S)
        assert len(stepped) == 100


@in_virtual_time
async def test_bindings_that_only_wait_for_the_rate_limit_do_not_step_aside():
    it = a_dispatcher(ScriptedApi(), qps=10, burst=1)
    stepped = []
    await asyncio.gather(*(bind(it, f"web-{n}", "ns", lambda: stepped.append(1)) for n in range(100)))
    assert stepped == []


@pytest.mark.parametrize("slow_s", [0.3, HANG_S])
@in_virtual_time
async def test_a_rate_is_not_used_up_by_slow_calls(slow_s):
    it = a_dispatcher(ScriptedApi(takes_s=lambda sent: min(slow_s, hangs(sent))), qps=50, burst=100)
    async with beside(it, (bind(it, f"slow-{n}") for n in range(1000))):
        await asyncio.sleep(3)
        for n in range(20):
            assert await seconds(bind(it, f"web-{n}")) < 0.05


@pytest.mark.sampled
@pytest.mark.parametrize("slow_pod", [FEW_SLOW["one workload of the same namespace"], MANY_SLOW["200 namespaces"]])
@pytest.mark.parametrize("failing", CALLS.values(), ids=CALLS)
@in_virtual_time
async def test_calls_in_backoff_give_their_slot_back(failing, slow_pod):
    def answer(sent):
        if sent.method == "GET":
            return {"metadata": {"uid": "/".join(sent.path.split("/")[4::2])}, "spec": {}}
        return ServerError(500, "InternalError", "the webhook is broken") if "slow" in sent.path else {}

    it = a_dispatcher(ScriptedApi(answer))
    async with beside(it, (failing(it, *slow_pod(n)) for n in range(200))):
        for n in range(10):
            await asyncio.sleep(0.05)
            assert await seconds(failing(it, f"web-{n}")) < 0.05


@in_virtual_time
async def test_held_bindings_take_no_slots():
    it = a_dispatcher(ScriptedApi())
    held = UNCHECKED._replace(may_bind=lambda: False)
    async with beside(it, (bind(it, f"held{n}x-0", checks=held) for n in range(100))):
        await assert_no_delay(it, [bind], during_s=1)


@pytest.mark.parametrize("change", [{"may_bind": False}, {"recheck_node": "cordoned"}], ids=["lease", "node"])
@in_virtual_time
async def test_a_binding_is_checked_after_its_wait_for_a_slot(change):
    api = ScriptedApi(takes_s=hangs)
    it = a_dispatcher(api)
    answers = {"may_bind": True, "recheck_node": ""}
    checks = UNCHECKED._replace(may_bind=lambda: answers["may_bind"], recheck_node=lambda: answers["recheck_node"])
    async with beside(it, (bind(it, f"slow-{n}", checks=checks) for n in range(100))):
        sent_before = len(api.sent)
        answers |= change
        await asyncio.sleep(HANG_S + 1)
        assert len(api.sent) == sent_before < 100


@pytest.mark.parametrize("seed", range(3))
@in_virtual_time
async def test_calls_that_pause_or_are_cancelled_at_any_time_leak_no_slot(seed):
    chance = random.Random(seed)
    limiter = RequestLimiter(lambda: 24)

    async def write():
        await asyncio.sleep(chance.randrange(50) / 10)
        path = f"/api/v1/namespaces/n{chance.randrange(30)}/pods/app{chance.randrange(3)}x-0"
        async with (
            asyncio.timeout(chance.choice([0.1, 0.2, 1, None])),
            limiter.call(path, chance.choice([*Lane])) as call,
        ):
            for _ in range(chance.randrange(3)):
                assert limiter.running < 24 + len(Lane)
                call.sent()
                await asyncio.sleep(chance.choice([0.1, 0.1, 1]))
                await call.pause(asyncio.sleep(0.1))

    outcomes = await asyncio.gather(*(write() for _ in range(400)), return_exceptions=True)
    assert {type(each) for each in outcomes} == {type(None), TimeoutError}
    assert_is_empty(limiter)


@in_virtual_time
async def test_a_binding_that_waits_for_its_own_status_to_be_written_steps_aside() -> None:
    it = a_dispatcher(ScriptedApi(takes_s=lambda sent: HANG_S if sent.path.endswith("/status") else 0.001))
    stepped: list[float] = []
    tell(it, "web")
    await asyncio.sleep(0.1)
    await it.bind_pod("ns", "web", "ns/web", "n1", UNCHECKED, lambda: stepped.append(1))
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
