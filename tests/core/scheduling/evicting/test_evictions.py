"""Evictions: the order of writes, the events, and failures."""

import asyncio
import itertools
from collections.abc import Callable

import msgspec
import pytest
from testkit.builders.objects import a_cluster
from testkit.builders.storage import a_claim, a_class, a_pod_with, a_volume, claim, with_objects
from testkit.drivers.scheduler_runtime import BindingCyclePlugin, SchedulerInLoop
from testkit.fakes.plugins import Permit
from testkit.fakes.scripted_api import Sent
from testkit.fakes.virtual_time import in_virtual_time

from berth.api.pod import Pod
from berth.core.framework.interface import FrameworkPlugin
from berth.core.framework.status import Code, Status
from berth.kube.errors import ForbiddenError, NotFoundError, ServerError
from berth.testing.builders import a_node, a_pod

MARK = {
    "type": "DisruptionTarget",
    "status": "True",
    "reason": "PreemptionByScheduler",
    "message": "default-scheduler: preempting to accommodate a higher priority pod",
}


def world_of(
    *victims: Pod, plugins: tuple[FrameworkPlugin | str, ...] = (), is_async: bool = True, minor: str = "1.37"
) -> SchedulerInLoop:
    """A node that is full of *victims*."""
    cluster = a_cluster([a_node("n1", cpu="4")])
    gates = {"SchedulerAsyncPreemption": is_async}
    return SchedulerInLoop(
        "NodeResourcesFit", "DefaultPreemption", *plugins, cluster=cluster, gates=gates, minor=minor
    ).add(*victims)


def low(name: str, cpu: str = "2") -> Pod:
    return a_pod(name, on="n1", priority=1, cpu=cpu, status={"start_time": "2026-01-01T00:00:00Z"})


HIGH = a_pod("high", priority=9, cpu="4")


def calls(world: SchedulerInLoop) -> list[tuple[str, str]]:
    return [(sent.method, sent.path.removeprefix("/api/v1/namespaces/default/pods/")) for sent in world.api.sent]


@in_virtual_time
async def test_the_nomination_is_written_first_then_victims_are_marked_and_deleted_the_last_after_the_others() -> None:
    world = world_of(low("a", "1"), low("b", "1"), low("c"))
    await world.attempt_and_finish(HIGH)
    assert calls(world)[0] == ("PATCH", "high/status")
    assert world.api.sent[0].body["status"]["nominatedNodeName"] == "n1"
    assert {*calls(world)[1:3]} == {("PATCH", "a/status"), ("PATCH", "b/status")}
    assert {*calls(world)[3:5]} == {("DELETE", "a"), ("DELETE", "b")}
    assert calls(world)[5:] == [("PATCH", "c/status"), ("DELETE", "c")]
    (mark,) = world.api.sent[5].body["status"]["conditions"]
    assert {key: mark[key] for key in MARK} == MARK
    assert world.api.sent[6].body["preconditions"] == {"uid": "uid-of-default-c"}
    told = ("Normal", "Preempted", "Preempting", "Preempted by pod uid-of-default-high on node n1")
    assert world.recorder.heard[1:] == [told] * 3
    assert world.notes.evictions == [True]


@in_virtual_time
async def test_the_preemptor_is_gated_first_and_placed_once_its_victims_are_gone() -> None:
    victims = low("a"), low("b")
    world = world_of(*victims)
    world.attempt(HIGH)
    world.delete(victims[0])
    assert not world.scheduler.has_work
    assert world.queue.counts()["gated"] == 1
    await world.finish()
    world.delete(victims[1])
    await asyncio.sleep(1)
    assert world.bound().node_name == "n1"


@in_virtual_time
async def test_a_helpful_event_while_the_preemptor_is_gated_requeues_it_after_the_eviction() -> None:
    victims = low("a"), low("b")
    world = world_of(*victims)
    world.attempt(HIGH)
    for victim in victims:  # they are deleted before their eviction
        world.delete(victim)
    assert not world.scheduler.has_work
    await world.finish()
    assert world.bound().node_name == "n1"


def failing(fault: Exception, method: str, end: str) -> Callable[[Sent], object]:
    """Fails such requests, and no others."""
    return lambda sent: fault if sent.method == method and sent.path.endswith(end) else {}


FORBIDDEN = ForbiddenError(403, "Forbidden", "no")
BROKEN = ServerError(500, "InternalError", "no")
GONE = NotFoundError(404, "NotFound", "gone")

# the API server's response to a write; the pods that get requests, and whether there is an eviction event
REFUSALS: dict[str, tuple[Callable[[Sent], object], list[tuple[str, str]], int, bool]] = {
    "the first victim cannot be deleted": (
        failing(FORBIDDEN, "DELETE", "/a"),
        [("PATCH", "a/status"), ("DELETE", "a"), ("PATCH", "a/status")],
        0,
        False,
    ),
    "the first victim cannot be marked": (
        failing(FORBIDDEN, "PATCH", "/a/status"),
        [("PATCH", "a/status")],
        0,
        False,
    ),
    "the last one cannot be deleted": (
        failing(BROKEN, "DELETE", "/b"),
        [("PATCH", "a/status"), ("DELETE", "a"), ("PATCH", "b/status"), *[("DELETE", "b")] * 4],
        1,
        False,
    ),
    "the first one is gone when it is marked": (
        failing(GONE, "PATCH", "/a/status"),
        [("PATCH", "a/status"), ("PATCH", "b/status"), ("DELETE", "b")],
        1,
        True,
    ),
    "the first one is gone when it is deleted": (
        failing(GONE, "DELETE", "/a"),
        [("PATCH", "a/status"), ("DELETE", "a"), ("PATCH", "b/status"), ("DELETE", "b")],
        1,
        True,
    ),
}


@pytest.mark.parametrize(("answer", "asked", "told", "end"), REFUSALS.values(), ids=REFUSALS)
@in_virtual_time
async def test_the_response_to_an_eviction_write(
    answer: Callable[[Sent], object], asked: list[tuple[str, str]], told: int, end: bool
) -> None:
    world = world_of(low("a"), low("b"))
    world.api.answer = answer
    await world.attempt_and_finish(HIGH)
    assert calls(world)[1:] == asked
    assert [event[1] for event in world.recorder.heard].count("Preempted") == told
    assert world.notes.evictions == [end]
    tried_again = world.queue.counts()["active"]
    assert tried_again == (not end)


@in_virtual_time
async def test_a_refused_victim_is_unmarked_before_the_watch_reports_its_mark_and_then_deleted_as_a_dry_run() -> None:
    world = world_of(low("a", "4"))
    world.api.answer = failing(FORBIDDEN, "DELETE", "/a")
    await world.attempt_and_finish(HIGH)
    (unmark,) = world.api.sent[3].body["status"]["conditions"]
    assert (unmark["type"], unmark["status"], unmark["reason"]) == ("DisruptionTarget", "False", "DeletionRefused")
    await asyncio.sleep(6)
    assert calls(world)[4:] == [("DELETE", "a?dryRun=All")]
    assert world.api.sent[4].body["dryRun"] == ["All"]


@in_virtual_time
async def test_failed_evictions_are_retried_with_a_limited_backoff() -> None:
    world = world_of(low("a", "4"))
    world.api.answer = failing(FORBIDDEN, "PATCH", "/a/status")
    await world.attempt_and_finish(HIGH)
    times = [asyncio.get_running_loop().time()]
    for _ in range(8):
        world.attempt()
        await world.finish()
        times.append(asyncio.get_running_loop().time())
    pauses = [round(later - sooner, 1) for sooner, later in itertools.pairwise(times)]
    assert pauses == sorted(pauses)
    assert pauses[0] < 0.2
    assert 1.0 <= pauses[-1] < 1.1


@in_virtual_time
async def test_no_victim_is_evicted_for_a_deleted_preemptor() -> None:
    world = world_of(low("a", "4"))
    world.attempt(HIGH)
    world.delete(HIGH)
    await world.finish()
    assert calls(world) == [("PATCH", "high/status")]
    assert world.notes.evictions == [True]


@in_virtual_time
async def test_lower_priority_pods_lose_their_nomination_to_the_node() -> None:
    world = world_of(low("a", "4"))
    nominee = a_pod("nominee", priority=5, cpu="4", nominated="n1", gates=["later"])
    world.cluster.nominations.add(world.cluster.info(nominee))
    await world.attempt_and_finish(HIGH)
    assert ("PATCH", "nominee/status") in calls(world)
    assert {pod.key for pod in world.cluster.nominations.pods_on("n1")} == {"default/high"}


@pytest.mark.parametrize(
    ("minor", "is_async", "is_kept"), [("1.34", True, False), ("1.35", True, True), ("1.37", False, False)]
)
@in_virtual_time
async def test_a_lower_nomination_if_all_victims_are_terminating(minor, is_async, is_kept) -> None:
    victim = a_pod("a", on="n1", priority=1, cpu="4", metadata={"deletion_timestamp": "2026-01-01T00:00:00Z"})
    world = world_of(victim, is_async=is_async, minor=minor)
    nominee = a_pod("nominee", priority=5, cpu="4", nominated="n1", gates=["later"])
    world.cluster.nominations.add(world.cluster.info(nominee))
    world.attempt(HIGH)
    await asyncio.sleep(1)
    assert world.cluster.nominations.node_of(HIGH.uid) == "n1"
    assert (world.cluster.nominations.node_of(nominee.uid) == "n1") is is_kept
    assert (("PATCH", "nominee/status") not in calls(world)) is is_kept


@in_virtual_time
async def test_before_1_36_a_victim_in_pre_bind_is_deleted() -> None:
    world = world_of(plugins=(BindingCyclePlugin(takes_s=1000),), minor="1.35")
    world.attempt(a_pod("placed", priority=1, cpu="4"))
    await asyncio.sleep(1)
    world.attempt(HIGH)
    await asyncio.sleep(1)
    assert calls(world)[-1] == ("DELETE", "placed")
    assert world.last_note == "Preempted by pod uid-of-default-high on node n1"


@in_virtual_time
async def test_a_victim_in_pre_bind_is_cancelled_in_memory() -> None:
    world = world_of(plugins=(BindingCyclePlugin(takes_s=1000),))
    world.attempt(a_pod("placed", priority=1, cpu="4"))
    await asyncio.sleep(1)
    await world.attempt_and_finish(HIGH)
    await world.finish()
    assert calls(world)[-1] != ("DELETE", "placed")
    note = "Preempted by pod uid-of-default-high on node n1 (in kube-scheduler memory)."
    assert ("Normal", "Preempted", "Preempting", note) in world.recorder.heard
    assert "preempted by DefaultPreemption" in world.recorder.heard[-1][3]
    assert world.notes.evictions == [True]
    assert world.notes.ends == ["unschedulable", "error"]


VOLUME_BINDERS = {
    "1.37 requeues a victim that waits for its volume": ("1.37", "unbound", False, False),
    "1.38 deletes a victim that waits for its volume": ("1.38", "unbound", False, True),
    "1.38 requeues a victim that has not reached VolumeBinding": ("1.38", "unbound", True, False),
    "1.38 requeues a victim whose claim was bound before": ("1.38", "bound", False, False),
}


@pytest.mark.parametrize(("minor", "name", "waits_before", "is_deleted"), VOLUME_BINDERS.values(), ids=VOLUME_BINDERS)
@in_virtual_time
async def test_a_victim_with_a_claim_in_pre_bind(minor, name, waits_before, is_deleted) -> None:
    slow = BindingCyclePlugin(takes_s=1000)
    world = world_of(plugins=(slow, "VolumeBinding") if waits_before else ("VolumeBinding", slow), minor=minor)
    claims = a_claim("unbound", class_name="standard"), a_claim("bound", volume="pv")
    with_objects(world.cluster, a_class(), *claims, a_volume(claimed_by=claims[1]))
    patched = msgspec.to_builtins(a_claim("unbound", class_name="standard", selected_node="n1", version="2"))
    world.api.answer = lambda sent: patched if sent.path.endswith("/unbound") else None
    world.attempt(a_pod_with(claim(name), name="placed", priority=1, cpu="4"))
    await asyncio.sleep(1)
    world.attempt(HIGH)
    await asyncio.sleep(1)
    assert (("DELETE", "placed") in calls(world)) is is_deleted
    note = "Preempted by pod uid-of-default-high on node n1" + ("" if is_deleted else " (in kube-scheduler memory).")
    assert ("Normal", "Preempted", "Preempting", note) in world.recorder.heard


@in_virtual_time
async def test_a_victim_in_permit_is_rejected_in_memory() -> None:
    world = world_of(plugins=(Permit("P", Status(Code.WAIT), 60),))
    world.attempt(a_pod("placed", priority=1, cpu="4"))
    [waiting] = world.parts.waiting.values()
    await asyncio.sleep(1)
    await world.attempt_and_finish(HIGH)
    await world.finish()
    assert waiting.outcome == Status(Code.ERROR, ("preempted",), "DefaultPreemption")
    assert [call for call in calls(world) if call[0] == "DELETE"] == []


@in_virtual_time
async def test_only_the_leader_evicts() -> None:
    world = world_of(low("a", "4"))
    world.is_leader = False
    await world.attempt_and_finish(HIGH)
    assert [call for call in calls(world) if "a" in call[1].split("/")] == []
    assert world.notes.evictions == [False]


# -- as a part of the attempt -----------------------------------------------------------------------------------------


@in_virtual_time
async def test_synchronous_evictions_run_together_and_the_nomination_is_written_afterwards() -> None:
    world = world_of(low("a"), low("b"), is_async=False)
    await world.attempt_and_finish(HIGH)
    await asyncio.sleep(1)
    assert {*calls(world)[:2]} == {("PATCH", "a/status"), ("PATCH", "b/status")}
    assert {*calls(world)[2:4]} == {("DELETE", "a"), ("DELETE", "b")}
    assert calls(world)[4:] == [("PATCH", "high/status")]
    assert world.api.sent[4].body["status"]["nominatedNodeName"] == "n1"
    assert [event[1] for event in world.recorder.heard] == ["Preempted", "Preempted", "FailedScheduling"]
    assert world.notes.evictions == [True]


@in_virtual_time
async def test_synchronous_evictions_reserve_the_room_and_the_preemptor_waits_for_all_of_them() -> None:
    victims = low("a"), low("b")
    world = world_of(*victims, is_async=False)
    world.attempt(HIGH)
    assert [pod.key for pod in world.cluster.nominations.pods_on("n1")] == ["default/high"]
    for victim in victims:
        world.delete(victim)
    assert not world.scheduler.has_work
    await world.finish()
    assert world.bound().node_name == "n1"


@in_virtual_time
async def test_a_failed_synchronous_eviction_is_reported_and_leaves_no_nomination() -> None:
    world = world_of(low("a"), low("b"), is_async=False)
    nominee = a_pod("nominee", priority=5, cpu="4", nominated="n1", gates=["later"])
    world.add(nominee)
    world.api.answer = failing(ForbiddenError(403, "Forbidden", 'pods "a" is forbidden'), "DELETE", "/a")
    await world.attempt_and_finish(HIGH)
    await asyncio.sleep(1)
    text = '0/1 nodes are available: 1 Insufficient cpu. preemption: pods "a" is forbidden'
    (told,) = [event for event in world.recorder.heard if event[1] == "FailedScheduling"]
    assert told[3] == text
    (status,) = [sent.body["status"] for sent in world.api.sent if sent.path.endswith("high/status")]
    assert status["conditions"][0]["message"] == text
    assert "nominatedNodeName" not in status
    assert [pod.key for pod in world.cluster.nominations.pods_on("n1")] == [nominee.key], "as before"
    assert world.notes.evictions == [False]
    tried_again = world.queue.pop()
    assert tried_again is not None
    assert tried_again.key == HIGH.key


@pytest.mark.parametrize("ok", [True, False])
@in_virtual_time
async def test_a_preemptor_that_is_deleted_during_synchronous_evictions_is_left_alone(ok: bool) -> None:
    world = world_of(low("a", "4"), is_async=False)
    world.attempt(HIGH)
    world.delete(HIGH)
    world.api.answer = None if ok else failing(FORBIDDEN, "DELETE", "")
    await world.finish()
    assert world.notes.evictions == [ok]
    assert len(world.queue.in_flight._first_event) == 0
    assert not any(world.queue.counts().values())
    assert world.cluster.nominations.pods_on("n1") == []


@in_virtual_time
async def test_a_bug_in_a_status_patch_does_not_leave_the_preemptor_gated() -> None:
    world = world_of(low("a", "4"))
    world.api.answer = failing(RuntimeError("a bug"), "PATCH", "/status")
    await asyncio.wait_for(world.attempt_and_finish(HIGH), 5)
    assert (world.notes.evictions, world.place(HIGH)) == ([False], "A")
