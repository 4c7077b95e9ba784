"""The exact events and status patches for pods."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import pytest
from testkit.builders.scheduling import with_metadata
from testkit.drivers.scheduler_core import a_world
from testkit.drivers.scheduler_runtime import SchedulerInLoop
from testkit.fakes.binding_checks import UNGUARDED
from testkit.fakes.scripted_api import ScriptedApi, Sent
from testkit.fakes.virtual_time import in_virtual_time, loop_clock, run_in_virtual_time

from berth.api.meta import Condition
from berth.api.pod import Pod
from berth.core.framework.handle import BindingRefusedError
from berth.core.framework.status import SUCCESS, Status, error, unschedulable
from berth.core.messages.instructions import PatchPodStatus, RecordEvent
from berth.core.scheduling.failures import failed_scheduling
from berth.core.search.failure import Failure
from berth.kube.dispatcher import Dispatcher
from berth.kube.errors import (
    ConflictError,
    ForbiddenError,
    NotFoundError,
    ServerError,
    TooManyRequestsError,
    TransportError,
)
from berth.kube.event_recorder import EventRecorder
from berth.process.runtime.api_writes import ApiWrites
from berth.testing.builders import a_pod

EVENTS = "/apis/events.k8s.io/v1/namespaces/default/events"
STATUS = "/api/v1/namespaces/default/pods/web/status"
POD = a_pod(metadata={"generation": 3, "resource_version": "17"}, spec={"scheduler_name": "my-scheduler"})
NO_ROOM = "0/1 nodes are available: 1 Insufficient cpu."


@dataclass
class Desk:
    """`ApiWrites`, and the API server that it writes to."""

    writes: ApiWrites
    api: ScriptedApi

    def report(self, pod: Pod = POD, *, message: str = NO_ROOM, nominated: str | None = None) -> None:
        self.writes.record_event(failed_scheduling(pod, message))
        self.writes.queue_patch(Failure(unschedulable(message), nominated_node_name=nominated).patch(pod))

    def bound(self) -> None:
        world = a_world(others={"my-scheduler": ()})
        world.succeed(world.assumed(POD))
        [event] = world.instructions
        assert isinstance(event, RecordEvent)
        self.writes.record_event(event)

    async def events(self) -> list[Any]:
        """The events that were posted or patched so far."""
        await asyncio.sleep(1)
        return [sent.body for sent in self.api.sent if sent.path.startswith(EVENTS)]

    async def patches(self) -> list[Any]:
        """The statuses that were patched so far."""
        await asyncio.sleep(1)
        return [sent.body["status"] for sent in self.api.sent if sent.path == STATUS]


@asynccontextmanager
async def a_desk() -> AsyncIterator[Desk]:
    api = ScriptedApi()
    clock = loop_clock()
    recorder = EventRecorder(api, hostname="here", qps=-1, burst=0, clock=clock)
    task = asyncio.create_task(recorder.run())
    try:
        yield Desk(ApiWrites(Dispatcher(api, qps=-1, burst=0, clock=clock), recorder, lambda: True, UNGUARDED), api)
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


@in_virtual_time
async def test_a_binding_creates_an_event() -> None:
    async with a_desk() as desk:
        desk.bound()
        (event,) = await desk.events()
    assert event.pop("metadata")["namespace"] == "default"
    assert event.pop("eventTime") == "2023-11-14T22:13:20.000000Z"
    assert event == {
        "apiVersion": "events.k8s.io/v1",
        "kind": "Event",
        "type": "Normal",
        "reason": "Scheduled",
        "action": "Binding",
        "note": "Successfully assigned default/web to n1",
        "reportingController": "my-scheduler",
        "reportingInstance": "my-scheduler-here",
        "regarding": {
            "kind": "Pod",
            "apiVersion": "v1",
            "namespace": "default",
            "name": "web",
            "uid": "uid-of-default-web",
            "resourceVersion": "17",
        },
    }


@in_virtual_time
async def test_a_failure_creates_an_event_and_a_condition() -> None:
    async with a_desk() as desk:
        desk.report()
        (event,) = await desk.events()
        (status,) = await desk.patches()
    assert (event["type"], event["reason"], event["action"]) == ("Warning", "FailedScheduling", "Scheduling")
    assert (event["note"], event["reportingController"]) == (NO_ROOM, "my-scheduler")
    assert status == {
        "conditions": [
            {
                "type": "PodScheduled",
                "status": "False",
                "reason": "Unschedulable",
                "message": NO_ROOM,
                "lastTransitionTime": "2023-11-14T22:13:20Z",
                "observedGeneration": 3,
            }
        ]
    }


@in_virtual_time
async def test_a_long_message_is_cut_in_the_event_and_whole_in_the_condition() -> None:
    async with a_desk() as desk:
        desk.report(message="x" * 1100)
        (event,) = await desk.events()
        (status,) = await desk.patches()
    assert event["note"] == "x" * 1020 + " ..."
    assert status["conditions"][0]["message"] == "x" * 1100


# the pod's nomination, the new one; the nomination in the patch
NOMINATIONS: dict[str, tuple[str, str | None, dict[str, Any]]] = {
    "one that stays is not mentioned": ("n1", None, {}),
    "one that is given up is removed": ("n1", "", {"nominatedNodeName": None}),
    "one that is given up and never was is not mentioned": ("", "", {}),
    "a new one is set": ("", "n2", {"nominatedNodeName": "n2"}),
    "another one replaces it": ("n1", "n2", {"nominatedNodeName": "n2"}),
    "the same one is not mentioned": ("n1", "n1", {}),
}


@pytest.mark.parametrize(("before", "nominated", "expected"), NOMINATIONS.values(), ids=NOMINATIONS)
def test_a_failure_decides_about_the_nomination(before: str, nominated: str | None, expected: dict[str, Any]) -> None:
    async def main() -> None:
        async with a_desk() as desk:
            desk.report(a_pod(nominated=before), nominated=nominated)
            (status,) = await desk.patches()
        status.pop("conditions")
        assert status == expected

    run_in_virtual_time(main())


@in_virtual_time
async def test_a_condition_that_is_known_is_not_written_again() -> None:
    known = Condition(
        type="PodScheduled",
        status="False",
        reason="Unschedulable",
        message=NO_ROOM,
        last_transition_time="2023-01-01T00:00:00Z",
        observed_generation=2,
    )
    async with a_desk() as desk:
        desk.report(with_metadata(a_pod(status={"conditions": (known,)}), generation=3))
        assert await desk.patches() == []
        assert len(await desk.events()) == 1


@in_virtual_time
async def test_a_failure_that_repeats_becomes_a_series() -> None:
    async with a_desk() as desk:
        pod = a_pod()
        desk.report(pod)
        await asyncio.sleep(1)
        desk.report(pod)
        first, second = await desk.events()
    assert "series" not in first
    assert second["series"]["count"] == 2


@in_virtual_time
async def test_nothing_is_remembered_of_a_binding() -> None:
    async with a_desk() as desk:
        for _ in range(2):
            desk.bound()
            await asyncio.sleep(1)
        assert ["series" in event for event in await desk.events()] == [False, False]


@in_virtual_time
async def test_a_nomination_leaves_the_conditions_alone() -> None:
    async with a_desk() as desk:
        desk.writes.queue_patch(PatchPodStatus(POD, nominated_node_name="n1"))
        assert await desk.patches() == [{"nominatedNodeName": "n1"}]
        assert await desk.events() == []


@in_virtual_time
async def test_a_status_that_cannot_be_written_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    async with a_desk() as desk:
        desk.api.answer = lambda sent: ForbiddenError(403, "Forbidden", "no") if sent.path == STATUS else None
        desk.report()
        await desk.patches()
    assert caplog.messages == ["status of pod default/web: 403 Forbidden: no"]


# -- bindings through the API -----------------------------------------------------------------------------------------

LOST = TransportError("the connection broke", may_be_applied=True)
TAKEN = ConflictError(409, "Conflict", 'pod web is already assigned to node "n2"')


def settled_by(pod: object, lost: Exception = LOST) -> Callable[[Sent], object]:
    """The response to the binding is lost, and a GET returns *pod*."""
    return lambda sent: lost if sent.method == "POST" else pod


def the_pod(uid: str = "uid-of-default-web", node: str = "") -> dict[str, Any]:
    return {"metadata": {"uid": uid}, "spec": {"nodeName": node}}


# the API server's responses; the result
OUTCOMES: dict[str, tuple[Callable[[Sent], object], Status | BindingRefusedError]] = {
    "it has too much to do": (
        lambda _: TooManyRequestsError(429, "TooManyRequests", "later"),
        error("later"),
    ),
    "it binds": (lambda _: {}, SUCCESS),
    "it refuses": (
        lambda _: ForbiddenError(403, "Forbidden", 'pods "web" is forbidden: quota'),
        BindingRefusedError('pods "web" is forbidden: quota'),
    ),
    "it says nothing about why": (lambda _: ForbiddenError(403), BindingRefusedError("403 ")),
    "the pod is gone": (
        lambda _: NotFoundError(404, "NotFound", 'pods "web" not found'),
        error('pods "web" not found'),
    ),
    "the answer is lost and the pod is bound": (settled_by(the_pod(node="n1")), SUCCESS),
    "it says that the pod has another node": (
        settled_by(the_pod(node="n2"), TAKEN),
        error('pod web is already assigned to node "n2"'),
    ),
    "the answer is lost and the pod has another node": (
        settled_by(the_pod(node="n2")),
        error('the pod is already assigned to node "n2"'),
    ),
    "the answer is lost and the pod is another one": (
        settled_by(the_pod(uid="another")),
        error("the name belongs to another pod by now"),
    ),
    "it is broken for good": (
        settled_by(the_pod(), ServerError(500, "InternalError", "boom")),
        BindingRefusedError("boom"),
    ),
    "it is out of reach": (
        lambda _: TransportError("no route", may_be_applied=False),
        error("no route"),
    ),
}


@pytest.mark.parametrize(("answer", "expected"), OUTCOMES.values(), ids=OUTCOMES)
def test_the_api_servers_response_decides_a_bindings_result(
    answer: Callable[[Sent], object], expected: Status | BindingRefusedError
) -> None:
    run_in_virtual_time(_bind_through(ScriptedApi(answer), expected))


def _bind_through(api: ScriptedApi, expected: Status | BindingRefusedError) -> Coroutine[Any, Any, None]:
    async def main() -> None:
        world = SchedulerInLoop(api=api)
        if isinstance(expected, BindingRefusedError):
            with pytest.raises(BindingRefusedError) as raised:
                await world.in_core(world.writer.bind(a_pod(), "n1"))
            assert str(raised.value) == str(expected)
        else:
            assert await world.in_core(world.writer.bind(a_pod(), "n1")) == expected
        assert api.sent[0].body == {
            "apiVersion": "v1",
            "kind": "Binding",
            "metadata": {"name": "web", "namespace": "default", "uid": "uid-of-default-web"},
            "target": {"kind": "Node", "name": "n1"},
        }

    return main()


@pytest.mark.slow
@in_virtual_time
async def test_with_an_uncertain_lease_bindings_wait_for_its_renewal() -> None:
    api = ScriptedApi()
    world = SchedulerInLoop(api=api)
    world.is_leader = False
    binding = asyncio.create_task(world.in_core(world.writer.bind(a_pod(), "n1")))
    await asyncio.sleep(60)
    assert api.sent == []
    world.is_leader = True
    assert await binding == SUCCESS


@in_virtual_time
async def test_the_mark_of_a_victim_is_dropped_if_the_lease_ends_before_it_is_sent():
    api = ScriptedApi()
    leads = True
    dispatcher = Dispatcher(api, qps=-1, burst=1, clock=loop_clock())
    writes = ApiWrites(dispatcher, None, lambda: leads, UNGUARDED)
    mark = PatchPodStatus(POD, Condition(type="DisruptionTarget", status="True"), urgent=True, only_as_leader=True)
    written = writes.queue_patch(mark)
    leads = False
    assert isinstance((await written).error, TransportError)
    assert api.sent == []
