"""Events, series, sweeps and retries, in virtual time."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
from testkit.fakes.scripted_api import ScriptedApi, Sent, answers
from testkit.fakes.virtual_time import EPOCH_NS, in_virtual_time, loop_clock, run_in_virtual_time

from berth.api.meta import ObjectReference
from berth.core.scheduler import MAX_BINDINGS
from berth.kube.errors import (
    AlreadyExistsError,
    ForbiddenError,
    NotFoundError,
    ServerError,
    TooManyRequestsError,
    TransportError,
)
from berth.kube.event_recorder import NEARLY_FULL, PILED_UP, QUEUE_LIMIT, EventRecorder, cut_note, event_name
from berth.kube.request_limiter import SLOW_AFTER_S, SLOW_MESSAGES, Lane, RequestLimiter
from berth.kube.transport import STRATEGIC_MERGE_PATCH

EVENTS = "/apis/events.k8s.io/v1/namespaces/ns/events"
WEB = ObjectReference(kind="Pod", namespace="ns", name="web", uid="u1", api_version="v1", resource_version="7")
LOST = TransportError("cut", may_be_applied=True)


@asynccontextmanager
async def recording(
    api: ScriptedApi,
    *,
    qps: float = -1,
    busy: Callable[[], bool] = lambda: False,
    limiter: RequestLimiter | None = None,
) -> AsyncIterator[EventRecorder]:
    recorder = EventRecorder(api, hostname="host", qps=qps, burst=1, clock=loop_clock(), busy=busy, limiter=limiter)
    task = asyncio.create_task(recorder.run())
    await asyncio.sleep(0)
    try:
        yield recorder
    finally:
        assert not task.done()
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


def fail_scheduling(recorder: EventRecorder, note: str = "0/1 nodes", regarding: ObjectReference = WEB) -> None:
    recorder.event(regarding, "Warning", "FailedScheduling", "Scheduling", note, controller="default-scheduler")


def fail_many(recorder: EventRecorder, namespace: str, numbers: range) -> None:
    for number in numbers:
        fail_scheduling(recorder, regarding=ObjectReference(kind="Pod", namespace=namespace, name=f"p{number}"))


@in_virtual_time
async def test_an_event_says_what_upstream_says() -> None:
    api = ScriptedApi()
    victim = ObjectReference(kind="Pod", namespace="ns", name="victim", uid="u2")
    async with recording(api) as recorder:
        recorder.event(victim, "Normal", "Preempted", "Preempting", "gone", controller="mine")
        await recorder.drain()
    (sent,) = api.sent
    assert (sent.method, sent.path) == ("POST", EVENTS)
    assert sent.body == {
        "apiVersion": "events.k8s.io/v1",
        "kind": "Event",
        "metadata": {"name": f"victim.{EPOCH_NS:x}", "namespace": "ns"},
        "eventTime": "2023-11-14T22:13:20.000000Z",
        "reportingController": "mine",
        "reportingInstance": "mine-host",
        "action": "Preempting",
        "reason": "Preempted",
        "regarding": {"kind": "Pod", "namespace": "ns", "name": "victim", "uid": "u2"},
        "note": "gone",
        "type": "Normal",
    }
    assert recorder.posted == 1


@in_virtual_time
async def test_an_event_about_a_cluster_wide_object_lives_in_default() -> None:
    api = ScriptedApi()
    async with recording(api) as recorder:
        fail_scheduling(recorder, regarding=ObjectReference(kind="Node", name="n1"))
        await recorder.drain()
    assert api.sent[0].path == "/apis/events.k8s.io/v1/namespaces/default/events"


@in_virtual_time
async def test_repetitions_become_a_series_that_is_sent_once_and_then_only_counted() -> None:
    api = ScriptedApi()
    async with recording(api) as recorder:
        for second in range(5):
            fail_scheduling(recorder, note=f"try {second}")
            await asyncio.sleep(1)
    post, patch = api.sent
    assert (post.method, patch.method) == ("POST", "PATCH")
    assert (patch.path, patch.content_type) == (f"{EVENTS}/{post.body['metadata']['name']}", STRATEGIC_MERGE_PATCH)
    assert patch.body == {"series": {"count": 2, "lastObservedTime": "2023-11-14T22:13:21.000000Z"}}


NOTES = {
    "another cause is a new event": ("its PodGroup is missing", "Resources are reserved for it.", "POST"),
    "another resource is a new event": ("1 Insufficient cpu.", "1 Insufficient memory.", "POST"),
    "other quantities are not": ("memory 512Mi of 4Gi used", "memory 1.5Gi of 4Gi used", "PATCH"),
    "another time is not": ("since 2026-01-01T00:10:00Z", "since 2026-01-02T07:00:00Z", "PATCH"),
    "counts that reorder the reasons are not": ("1 lack cpu, 2 lack memory.", "2 lack memory, 3 lack cpu.", "PATCH"),
}


@pytest.mark.parametrize(("first", "second", "method"), NOTES.values(), ids=NOTES)
def test_a_changed_note(first: str, second: str, method: str) -> None:
    async def check() -> None:
        api = ScriptedApi()
        async with recording(api) as recorder:
            for note in (first, second) * 10:
                fail_scheduling(recorder, note)
                await asyncio.sleep(1)
        assert api.sent[1].method == method
        assert len(api.sent) == (4 if method == "POST" else 2)

    run_in_virtual_time(check())


CHANGES: dict[str, dict[str, Any]] = {
    "another version of the object": {"resource_version": "8"},
    "another object of the same name": {"uid": "u9"},
}


@pytest.mark.parametrize("changes", CHANGES.values(), ids=CHANGES.keys())
def test_no_series_is_made_of(changes: dict[str, Any]) -> None:
    async def check() -> None:
        api = ScriptedApi()
        other = ObjectReference(**({"kind": "Pod", "namespace": "ns", "name": "web", "uid": "u1"} | changes))
        async with recording(api) as recorder:
            fail_scheduling(recorder)
            await asyncio.sleep(1)
            fail_scheduling(recorder, regarding=other)
            await recorder.drain()
        assert [sent.method for sent in api.sent] == ["POST", "POST"]

    run_in_virtual_time(check())


@in_virtual_time
async def test_an_event_that_cannot_repeat_is_not_stored() -> None:
    api = ScriptedApi()
    async with recording(api) as recorder:
        recorder.event(WEB, "Normal", "Scheduled", "Binding", "ok", controller="c", may_repeat=False)
        await recorder.drain()
        assert recorder._known == {}


@in_virtual_time
async def test_a_series_whose_event_is_gone_is_posted_again() -> None:
    api = ScriptedApi(lambda sent: NotFoundError(404) if sent.method == "PATCH" else {})
    async with recording(api) as recorder:
        fail_scheduling(recorder)
        await asyncio.sleep(1)
        fail_scheduling(recorder)
        await recorder.drain()
    assert [sent.method for sent in api.sent] == ["POST", "PATCH", "POST"]
    assert api.sent[2].body["series"]["count"] == 2


@in_virtual_time
async def test_running_series_are_sent_again_every_half_hour() -> None:
    api = ScriptedApi()
    async with recording(api) as recorder:
        for _ in range(30):
            fail_scheduling(recorder)
            await asyncio.sleep(60)
        await asyncio.sleep(1)
    assert [sent.body.get("series", {}).get("count") for sent in api.sent] == [None, 2, 30]


@in_virtual_time
async def test_an_idle_series_is_sent_a_last_time_and_forgotten() -> None:
    api = ScriptedApi()
    async with recording(api) as recorder:
        for _ in range(3):
            fail_scheduling(recorder)
            await asyncio.sleep(1)
        await asyncio.sleep(13 * 60)
        assert [sent.body.get("series", {}).get("count") for sent in api.sent] == [None, 2, 3]
        assert recorder._known == {}
        fail_scheduling(recorder)
        await recorder.drain()
        assert api.sent[-1].method == "POST"


@in_virtual_time
async def test_a_single_event_that_stays_single_is_forgotten_without_a_word() -> None:
    api = ScriptedApi()
    async with recording(api) as recorder:
        fail_scheduling(recorder)
        await asyncio.sleep(13 * 60)
        assert recorder._known == {}
        assert len(api.sent) == 1


@in_virtual_time
async def test_an_event_is_tried_twelve_times_some_ten_seconds_apart() -> None:
    api = ScriptedApi(answers(ServerError(503)), takes_s=0)
    async with recording(api) as recorder:
        fail_scheduling(recorder)
        await asyncio.sleep(600)
        assert recorder.failed == 1
    assert [sent.at_s for sent in api.sent] == [n * 11.25 for n in range(12)]


RETRIED: dict[str, tuple[list[object], int, int]] = {
    "a lost answer": ([LOST, {}], 2, 0),
    "a lost answer to a post that was carried out": ([LOST, AlreadyExistsError(409, "AlreadyExists")], 2, 0),
    "a request too many": ([TooManyRequestsError(429, retry_after_s=1), {}], 2, 0),
    "a missing right": ([ForbiddenError(403)], 1, 1),
}


@pytest.mark.parametrize(("script", "tries", "failed"), RETRIED.values(), ids=RETRIED.keys())
def test_how_often_is_tried_after(script: list[object], tries: int, failed: int) -> None:
    async def check() -> None:
        api = ScriptedApi(answers(*script))
        async with recording(api) as recorder:
            fail_scheduling(recorder)
            await asyncio.sleep(300)
            assert (len(api.sent), recorder.failed) == (tries, failed)

    run_in_virtual_time(check())


@in_virtual_time
async def test_nothing_is_left_behind_when_recording_ends() -> None:
    api = ScriptedApi(answers(LOST))
    async with recording(api) as recorder:
        fail_scheduling(recorder)
        await asyncio.sleep(1)
        assert len(recorder._retries) == 1
    await asyncio.sleep(0)
    assert asyncio.all_tasks() == {asyncio.current_task()}


@in_virtual_time
async def test_a_server_that_wants_a_longer_rest_gets_it() -> None:
    api = ScriptedApi(answers(TooManyRequestsError(429, retry_after_s=60), {}), takes_s=0)
    async with recording(api) as recorder:
        fail_scheduling(recorder)
        await asyncio.sleep(100)
    assert [sent.at_s for sent in api.sent] == [0, 60]


@in_virtual_time
async def test_an_event_that_waits_for_another_try_holds_up_no_other() -> None:
    def refuse_first(sent: Sent) -> object:
        return LOST if "first" in sent.body["metadata"]["name"] else {}

    api = ScriptedApi(refuse_first)
    async with recording(api) as recorder:
        for n in range(8):  # as many as there are workers
            fail_scheduling(recorder, regarding=ObjectReference(name=f"first{n}"))
        fail_scheduling(recorder)
        await asyncio.sleep(1)
        assert recorder.posted == 1


@in_virtual_time
async def test_the_queue_holds_a_thousand_and_drops_the_rest() -> None:
    api = ScriptedApi(takes_s=1e6)
    async with recording(api) as recorder:
        for n in range(QUEUE_LIMIT + 100):
            fail_scheduling(recorder, regarding=ObjectReference(name=f"p{n}"))
        assert recorder.dropped == 100


@in_virtual_time
async def test_while_there_is_more_urgent_work_one_event_at_a_time_is_posted_and_none_waits_for_long() -> None:
    urgent = True
    api = ScriptedApi(takes_s=0.2)
    async with recording(api, busy=lambda: urgent) as recorder:
        for n in range(40):
            fail_scheduling(recorder, regarding=ObjectReference(name=f"p{n}"))
        await asyncio.sleep(0.9)
        assert api.most_in_flight == 1
        await asyncio.sleep(1)
        assert api.most_in_flight == 8
        urgent = False
        await recorder.drain()
    assert recorder.posted == 40


@in_virtual_time
async def test_events_that_pile_up_do_not_wait() -> None:
    api = ScriptedApi(takes_s=0.3)
    async with recording(api, busy=lambda: True) as recorder:
        for n in range(PILED_UP + 100):
            fail_scheduling(recorder, regarding=ObjectReference(name=f"p{n}"))
        await asyncio.sleep(0.1)
        assert api.most_in_flight == 8


@pytest.mark.slow
@pytest.mark.parametrize("stall_s", [0, 1])
@in_virtual_time
async def test_a_long_run_of_bindings_loses_no_event(stall_s: float) -> None:
    stalls_at_s = asyncio.get_running_loop().time() + 40  # by then the queue is nearly full
    api = ScriptedApi(takes_s=lambda sent: 0.1 + stall_s * (0 < sent.at_s - stalls_at_s < 0.2))
    async with recording(api, busy=lambda: True) as recorder:
        for first in range(0, 2 * QUEUE_LIMIT, MAX_BINDINGS):  # as fast as the parallel bindings on this server
            fail_many(recorder, "ns", range(first, first + MAX_BINDINGS))
            await asyncio.sleep(0.1)
        await recorder.drain()
        assert (recorder.posted, recorder.dropped) == (len(api.sent), 0)
        assert api.most_in_flight <= 40


@pytest.mark.slow
@in_virtual_time
async def test_events_keep_up_with_bindings_that_compete_for_few_slots() -> None:
    api = ScriptedApi(takes_s=0.1)
    limiter = RequestLimiter(lambda: 48)

    async def bind_one_after_the_other(first: int) -> None:
        for number in range(first, first + 200):
            async with limiter.call(f"/api/v1/namespaces/ns/pods/p{number}/binding", Lane.SCHEDULING) as call:
                call.sent()
                await asyncio.sleep(0.1)
            fail_many(recorder, "ns", range(number, number + 1))

    async with recording(api, busy=lambda: True, limiter=limiter) as recorder:
        fail_many(recorder, "earlier", range(NEARLY_FULL))
        await asyncio.gather(*(bind_one_after_the_other(200 * each) for each in range(MAX_BINDINGS)))
    assert recorder.dropped == 0


@pytest.mark.slow
@in_virtual_time
async def test_events_take_the_place_of_the_bindings_only_while_none_waits() -> None:
    urgent = False
    api = ScriptedApi(takes_s=0.1)
    async with recording(api, busy=lambda: urgent) as recorder:
        fail_many(recorder, "ns", range(2 * PILED_UP))
        await asyncio.sleep(0.55)
        assert api.in_flight == 40
        urgent = True
        await asyncio.sleep(0.1)
        assert api.in_flight == 8
        await recorder.drain()
    assert recorder.posted == 2 * PILED_UP


@in_virtual_time
async def test_events_have_a_pace_of_their_own() -> None:
    api = ScriptedApi(takes_s=0)
    async with recording(api, qps=10) as recorder:
        for n in range(3):
            fail_scheduling(recorder, regarding=ObjectReference(name=f"p{n}"))
        await recorder.drain()
    assert [round(sent.at_s, 3) for sent in api.sent] == [0.0, 0.1, 0.2]


@in_virtual_time
async def test_a_core_event_has_the_older_form() -> None:
    api = ScriptedApi()
    lease = ObjectReference(kind="Lease", namespace="kube-system", name="kube-scheduler")
    async with recording(api) as recorder:
        recorder.core_event(lease, "Normal", "LeaderElection", "me became leader", component="default-scheduler")
        await recorder.drain()
    (sent,) = api.sent
    assert sent.path == "/api/v1/namespaces/kube-system/events"
    assert sent.body["involvedObject"] == {"kind": "Lease", "namespace": "kube-system", "name": "kube-scheduler"}
    assert sent.body["message"] == "me became leader"
    assert sent.body["source"]["component"] == sent.body["reportingComponent"] == "default-scheduler"
    assert (sent.body["firstTimestamp"], sent.body["count"]) == ("2023-11-14T22:13:20Z", 1)


NOTES = {
    "a short note stays": ("short", "short"),
    "1024 bytes stay": ("x" * 1024, "x" * 1024),
    "1100 bytes become 1024": ("x" * 1100, "x" * 1020 + " ..."),
    "a character is never cut in two": ("é" * 509 + "x€€€€", "é" * 509 + "x ..."),
}


@pytest.mark.parametrize(("note", "want"), NOTES.values(), ids=NOTES.keys())
def test_how_notes_are_cut(note: str, want: str) -> None:
    assert cut_note(note) == want
    assert len(want.encode()) <= 1024


def test_the_name_of_an_event_is_its_objects_and_the_time_in_hexadecimal() -> None:
    assert event_name("web", 255) == "web.ff"
    assert len(event_name("w" * 250, EPOCH_NS)) == 36


@pytest.mark.slow
@in_virtual_time
async def test_events_that_hang_delay_only_those_of_their_namespace(caplog: pytest.LogCaptureFixture) -> None:
    api = ScriptedApi(takes_s=lambda sent: 10 if "/namespaces/slow/" in sent.path else 0.001)
    async with recording(api) as recorder:
        for numbers in (range(QUEUE_LIMIT), range(QUEUE_LIMIT, QUEUE_LIMIT + 100)):
            fail_many(recorder, "slow", numbers)
            await asyncio.sleep(2 * SLOW_AFTER_S)
        fail_scheduling(recorder)
        await asyncio.sleep(0.1)
        assert api.sent[-1].path == EVENTS
        assert api.most_in_flight <= SLOW_MESSAGES
        assert 0 < recorder.dropped < 100
        assert caplog.messages == ["events are dropped, 1 so far: too many wait for slow ones in the namespace slow"]
        await recorder.drain()
    assert (recorder._limiter.running, recorder._held_back) == (0, {})


@pytest.mark.slow
@in_virtual_time
async def test_slow_namespaces_share_one_limit_and_the_fullest_loses() -> None:
    api = ScriptedApi(takes_s=lambda _sent: 10)
    async with recording(api) as recorder:
        for namespace, count in (("noisy", QUEUE_LIMIT), ("quiet", 500)):
            fail_many(recorder, namespace, range(count))
            await asyncio.sleep(1)
        assert len(asyncio.all_tasks()) < 100
        await recorder.drain()
    assert sum("/quiet/" in sent.path for sent in api.sent) == 500
    assert 400 < recorder.dropped == QUEUE_LIMIT + 500 - recorder.posted


@pytest.mark.sampled
@pytest.mark.parametrize("num_events", [400, QUEUE_LIMIT])
@pytest.mark.parametrize("stall_s", [0.3, 5])
def test_a_stall_of_the_api_server_loses_no_event(stall_s: float, num_events: int) -> None:
    async def check() -> None:
        loop = asyncio.get_running_loop()
        ends_s = loop.time() + stall_s
        api = ScriptedApi(takes_s=lambda _sent: max(0.001, ends_s - loop.time()))
        async with recording(api) as recorder:
            for number in range(9):
                fail_many(recorder, f"other{number}", range(1))
            fail_many(recorder, "ns", range(num_events - 9))
            await recorder.drain()
        assert (recorder.posted, recorder.dropped) == (num_events, 0)

    run_in_virtual_time(check())
