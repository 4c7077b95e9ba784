"""The binding cycle: the order of its steps, and its failures."""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from testkit.builders.storage import a_volume
from testkit.drivers.scheduler_runtime import BindingCyclePlugin, SchedulerInLoop
from testkit.fakes.plugins import Answer, Permit
from testkit.fakes.scripted_api import ScriptedApi
from testkit.fakes.virtual_time import in_virtual_time, run_in_virtual_time

from berth.core.framework.interface import FrameworkPlugin, WaitingPod
from berth.core.framework.status import SKIP, SUCCESS, Code, PluginError, Status, error, unresolvable, unschedulable
from berth.core.scheduler import MAX_BINDINGS
from berth.testing.builders import a_pod

WAIT = Status(Code.WAIT)

SCHEDULED = ("Normal", "Scheduled", "Binding", "Successfully assigned default/web to n1")


# -- from the decision to the event -----------------------------------------------------------------------------------


@in_virtual_time
async def test_the_order_is_pre_bind_then_bind_then_the_event() -> None:
    diary: list[str] = []
    world = SchedulerInLoop(
        BindingCyclePlugin("A", diary, bind=SKIP), BindingCyclePlugin("B", diary), BindingCyclePlugin("C", diary)
    )
    await world.attempt_and_finish(a_pod())
    assert diary == [
        "A looks ahead",
        "B looks ahead",
        "C looks ahead",
        "A prepares",
        "B prepares",
        "C prepares",
        "A binds default/web to n1",
        "B binds default/web to n1",
        "A hears of it",
        "B hears of it",
        "C hears of it",
    ]


@in_virtual_time
async def test_a_bound_pod_is_in_flight_no_more_and_keeps_its_place() -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    await world.attempt_and_finish(a_pod())
    assert world.recorder.heard == [SCHEDULED]
    assert len(world.queue.in_flight._first_event) == 0
    assert world.cluster.counts()["assumed_pods"] == 1
    assert not world.bindings


@dataclass(frozen=True)
class Ending:
    """A plugin's failing status, with the expected message and the last calls."""

    says: dict[str, Answer]
    message: str
    steps: list[str]
    reason: str = "SchedulerError"


ENDINGS = {
    "the look ahead fails": Ending(
        {"ahead": error("on PreBindPreFlight")},
        'running PreBindPreFlight "P": on PreBindPreFlight',
        ["P looks ahead", "P unreserves"],
    ),
    "the look ahead rejects, which it may not": Ending(
        {"ahead": unschedulable("no")},
        'PreBindPreFlight P returned "Unschedulable", which is unsupported. '
        "It is supposed to return Success, Skip, or Error status",
        ["P looks ahead", "P unreserves"],
    ),
    "PreBind fails": Ending(
        {"pre_bind": error("on PreBind")},
        'running PreBind plugin "P": on PreBind',
        ["P prepares", "P unreserves"],
    ),
    "PreBind raises": Ending(
        {"pre_bind": PluginError("volume is away")},
        'running PreBind plugin "P": volume is away',
        ["P prepares", "P unreserves"],
    ),
    "PreBind rejects": Ending(
        {"pre_bind": unresolvable("not like this")}, "not like this", ["P prepares", "P unreserves"], "Unschedulable"
    ),
    "Bind fails": Ending(
        {"bind": error("binder")},
        'running Bind plugin "P": binder',
        ["P binds default/web to n1", "P unreserves"],
    ),
    "Bind rejects": Ending(
        {"bind": unschedulable("not there")},
        "not there",
        ["P binds default/web to n1", "P unreserves"],
        "Unschedulable",
    ),
    "no plugin binds": Ending({"bind": SKIP}, "", ["P binds default/web to n1", "P unreserves"]),
}


@pytest.mark.parametrize("expected", ENDINGS.values(), ids=ENDINGS)
def test_a_failed_binding_is_undone_and_reported(expected: Ending) -> None:
    async def main() -> None:
        plugin = BindingCyclePlugin("P")
        plugin.ahead = expected.says.get("ahead", SUCCESS)
        plugin.at_pre_bind = expected.says.get("pre_bind", SUCCESS)
        plugin.at_bind = expected.says.get("bind", SUCCESS)
        world = SchedulerInLoop(plugin)
        await world.attempt_and_finish(a_pod())
        assert plugin.diary[-len(expected.steps) :] == expected.steps
        assert world.recorder.heard == [("Warning", "FailedScheduling", "Scheduling", expected.message)]
        (failure,) = (patch for patch in await world.patches() if "conditions" in patch)
        assert failure["conditions"][0]["reason"] == expected.reason
        assert failure["conditions"][0].get("message", "") == expected.message
        assert world.cluster.counts() == {"nodes": 1, "pods": 0, "assumed_pods": 0}
        assert len(world.queue.in_flight._first_event) == 0
        assert world.queue.counts()["backoff"] == 1
        assert world.notes.ends == ["unschedulable" if expected.reason == "Unschedulable" else "error"]

    run_in_virtual_time(main())


@in_virtual_time
async def test_a_pod_that_was_deleted_meanwhile_is_reported_and_not_requeued() -> None:
    world = SchedulerInLoop(BindingCyclePlugin(bind=error("binder"), binds_s=1))
    world.attempt(a_pod())
    world.delete(a_pod())
    await world.finish()
    assert world.last_note == 'running Bind plugin "Step": binder'
    assert sum(world.queue.counts().values()) == 0


@pytest.mark.parametrize("is_marked_only", [False, True])
@in_virtual_time
async def test_deleting_a_pod_cancels_its_pre_bind_at_once(is_marked_only: bool) -> None:
    world = SchedulerInLoop(BindingCyclePlugin(takes_s=1000))
    world.attempt(a_pod())
    await asyncio.sleep(1)
    if is_marked_only:
        world.terminate(a_pod())
    else:
        world.delete(a_pod())
    await asyncio.wait_for(world.finish(), timeout=1)
    assert "the pod is gone, or about to go" in world.last_note
    assert world.cluster.placed(a_pod().uid) is None


@in_virtual_time
async def test_a_recreated_pod_is_not_affected_by_the_old_binding() -> None:
    world = SchedulerInLoop(BindingCyclePlugin(bind=error("binder"), binds_s=1))
    world.attempt(a_pod(uid="old"))
    world.update(a_pod(uid="new"))
    await world.finish()
    assert world.recorder.heard == []
    assert [patch for patch in await world.patches() if "conditions" in patch] == []


# -- nominating before the binding --- --------------------------------------------------------------------------------

# plugins, True to nominate before binding; the written nominations
NOMINATIONS: dict[str, tuple[list[Callable[[], FrameworkPlugin]], bool, list[str]]] = {
    "PreBind has work to do": ([BindingCyclePlugin], True, ["n1"]),
    "PreBind has nothing to do": ([lambda: BindingCyclePlugin(ahead=SKIP, pre_bind=error("not asked"))], True, []),
    "some plugin of PreBind has work to do": (
        [lambda: BindingCyclePlugin("A", ahead=SKIP), lambda: BindingCyclePlugin("B")],
        True,
        ["n1"],
    ),
    "Permit waits": ([lambda: BindingCyclePlugin(ahead=SKIP), lambda: Permit("P", WAIT)], True, ["n1"]),
    "Permit allows at once": ([lambda: BindingCyclePlugin(ahead=SKIP), lambda: Permit("P")], True, []),
    "there is no plugin at PreBind": ([lambda: Permit("P")], True, []),
    "Permit waits and nominating is off": ([BindingCyclePlugin, lambda: Permit("P", WAIT)], False, []),
}


@pytest.mark.parametrize(("plugins", "nominate", "expected"), NOMINATIONS.values(), ids=NOMINATIONS)
def test_the_pod_is_nominated_if_binding_may_take_a_while(
    plugins: list[Callable[[], FrameworkPlugin]], nominate: bool, expected: list[str]
) -> None:
    async def main() -> None:
        world = SchedulerInLoop(*(make() for make in plugins), gates={"NominatedNodeNameForExpectation": nominate})
        world.attempt(a_pod())
        await asyncio.sleep(1)
        for waiting in world.parts.waiting.values():
            waiting.allow("P")
        await world.finish()
        assert [patch["nominatedNodeName"] for patch in await world.patches()] == expected
        assert world.recorder.heard == [SCHEDULED]

    run_in_virtual_time(main())


@in_virtual_time
async def test_an_existing_nomination_is_not_written_again() -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    await world.attempt_and_finish(a_pod(nominated="n1"))
    assert await world.patches() == []


@in_virtual_time
async def test_with_the_gate_off_there_is_no_pre_flight_and_all_pre_binds_run() -> None:
    diary: list[str] = []
    world = SchedulerInLoop(
        BindingCyclePlugin("A", diary, ahead=SKIP),
        BindingCyclePlugin("B", diary, ahead=error("no")),
        gates={"NominatedNodeNameForExpectation": False},
    )
    await world.attempt_and_finish(a_pod())
    assert diary[:3] == ["A prepares", "B prepares", "A binds default/web to n1"]
    assert ("PreBindPreFlight", "Success") not in world.notes.ran


@in_virtual_time
async def test_the_nomination_is_cleared_when_the_binding_fails() -> None:
    world = SchedulerInLoop(BindingCyclePlugin(pre_bind=error("on PreBind"), takes_s=5))
    world.attempt(a_pod())
    await asyncio.sleep(1)
    world.update(a_pod(nominated="n1"))
    await world.finish()
    first, second = await world.patches()
    assert first == {"nominatedNodeName": "n1"}
    assert (second["nominatedNodeName"], second["conditions"][0]["type"]) == (None, "PodScheduled")


# -- waiting for permission -------------------------------------------------------------------------------------------


@dataclass
class Held:
    """A pod that waits in Permit."""

    world: SchedulerInLoop
    waiting: WaitingPod
    diary: list[str]

    def allow(self, plugin: str) -> None:
        self.waiting.allow(plugin)
        self.world.tick()

    @property
    def is_settled(self) -> bool:
        return not self.world.bindings


async def held(**timeouts_s: float) -> Held:
    """A pod that these plugins make wait in Permit, with their timeouts."""
    step = BindingCyclePlugin()
    world = SchedulerInLoop(step, *(Permit(name, WAIT, timeout_s) for name, timeout_s in timeouts_s.items()))
    world.attempt(a_pod())
    it = Held(world, world.parts.waiting[a_pod().uid], step.diary)
    await asyncio.sleep(0.001)
    return it


@in_virtual_time
async def test_a_waiting_pod_is_in_flight_and_pre_bind_runs_only_after_it_is_allowed() -> None:
    it = await held(P=30)
    await asyncio.sleep(20)
    assert it.diary == ["Step looks ahead"]
    assert len(it.world.queue.in_flight._first_event) == 1
    assert it.world.parts.waiting.get(a_pod().uid) is it.waiting
    it.allow("P")
    await it.world.finish()
    assert it.world.recorder.heard == [SCHEDULED]
    assert it.world.parts.waiting.get(a_pod().uid) is None


@pytest.mark.parametrize("plugin", [Permit("P", WAIT, 60), BindingCyclePlugin(takes_s=60)], ids=["Permit", "PreBind"])
@in_virtual_time
async def test_waiting_pods_do_not_count_towards_the_limit_of_bindings(plugin: FrameworkPlugin) -> None:
    world = SchedulerInLoop(plugin)
    for number in range(MAX_BINDINGS + 1):
        world.attempt(a_pod(f"p{number}"))
    assert world.scheduler.counts().running["binding"] == MAX_BINDINGS + 1


@in_virtual_time
async def test_all_plugins_that_wait_must_allow() -> None:
    it = await held(P=30, Q=30)
    it.allow("Q")
    await asyncio.sleep(1)
    assert not it.is_settled
    it.allow("P")
    await asyncio.sleep(1)
    assert it.world.recorder.heard == [SCHEDULED]


# the action that ends the wait; the expected message and reason
WAIT_ENDINGS: dict[str, tuple[Callable[[Held], object], str, str]] = {
    "the time is up": (
        lambda _: None,
        "0/1 nodes are available: 1 rejected due to timeout after waiting 30s at plugin P.",
        "Unschedulable",
    ),
    "the plugin rejects": (
        lambda it: it.waiting.reject("P", "not with these"),
        "0/1 nodes are available: 1 not with these.",
        "Unschedulable",
    ),
    "a more important pod takes the place": (
        lambda it: it.waiting.preempt("DefaultPreemption", "preempted"),
        "waiting on permit for pod: preempted",
        "SchedulerError",
    ),
}


@pytest.mark.parametrize(("act", "message", "reason"), WAIT_ENDINGS.values(), ids=WAIT_ENDINGS)
def test_a_pod_that_is_not_allowed_is_unreserved(act: Callable[[Held], object], message: str, reason: str) -> None:
    async def main() -> None:
        it = await held(P=30)
        act(it)
        await it.world.finish()
        assert it.world.last_note == message
        conditions = [patch["conditions"][0] for patch in await it.world.patches() if "conditions" in patch]
        assert [(each["reason"], each["message"]) for each in conditions] == [(reason, message)]
        assert it.diary[-1] == "Step unreserves"
        counts = it.world.queue.counts()
        assert (counts["unschedulable"], counts["backoff"]) == ((1, 0) if reason == "Unschedulable" else (0, 1))

    run_in_virtual_time(main())


@pytest.mark.slow
@in_virtual_time
async def test_the_text_of_a_time_limit_is_a_go_duration() -> None:
    it = await held(P=300)
    await it.world.finish()
    assert "after waiting 5m0s at plugin P" in it.world.last_note


@in_virtual_time
async def test_the_shortest_time_limit_counts() -> None:
    it = await held(P=300, Q=10)
    await it.world.finish()
    assert "after waiting 10s at plugin Q" in it.world.last_note


@in_virtual_time
async def test_the_time_limit_of_a_plugin_that_has_allowed_counts_no_more() -> None:
    it = await held(P=300, Q=10)
    it.allow("Q")
    await asyncio.sleep(20)
    assert not it.is_settled
    it.allow("P")
    await it.world.finish()
    assert it.world.recorder.heard == [SCHEDULED]


@in_virtual_time
async def test_a_pod_that_is_deleted_while_it_waits_gives_its_room_back() -> None:
    it = await held(P=30)
    it.world.delete(a_pod())
    await it.world.finish()
    assert it.world.last_note == "0/1 nodes are available: 1 removed."
    assert it.world.cluster.counts()["pods"] == 0
    assert len(it.world.queue.in_flight._first_event) == 0


# -- what is measured -------------------------------------------------------------------------------------------------


@in_virtual_time
async def test_each_step_is_observed() -> None:
    world = SchedulerInLoop(BindingCyclePlugin(binds_s=3), Permit("P", WAIT, 30))
    world.attempt(a_pod())
    await asyncio.sleep(7)
    world.parts.waiting[a_pod().uid].allow("P")
    world.tick()
    await asyncio.sleep(3)
    await world.finish()
    assert world.notes.ran[-4:] == [
        ("PreBindPreFlight", "Success"),
        ("PreBind", "Success"),
        ("Bind", "Success"),
        ("PostBind", "Success"),
    ]
    assert world.notes.waits == [("Success", 7)]
    assert (world.notes.seconds["PreBind"], world.notes.seconds["Bind"]) == pytest.approx((0, 3), abs=1e-3)
    assert world.notes.ends == ["scheduled"]


# the plugin; the last observed steps
LAST_STEPS: dict[str, tuple[Callable[[], BindingCyclePlugin], list[tuple[str, str]]]] = {
    "nothing to prepare": (
        lambda: BindingCyclePlugin(ahead=SKIP),
        [("PreBindPreFlight", "Skip"), ("PreBind", "Success"), ("Bind", "Success"), ("PostBind", "Success")],
    ),
    "the look ahead fails": (
        lambda: BindingCyclePlugin(ahead=error("no")),
        [("PreBindPreFlight", "Error"), ("Unreserve", "Success")],
    ),
    "PreBind rejects": (
        lambda: BindingCyclePlugin(pre_bind=unschedulable("no")),
        [("PreBind", "Unschedulable"), ("Unreserve", "Success")],
    ),
    "Bind fails": (lambda: BindingCyclePlugin(bind=error("no")), [("Bind", "Error"), ("Unreserve", "Success")]),
    "no plugin binds": (lambda: BindingCyclePlugin(bind=SKIP), [("Bind", "Skip"), ("Unreserve", "Success")]),
}


@pytest.mark.parametrize(("make", "expected"), LAST_STEPS.values(), ids=LAST_STEPS)
def test_the_status_of_the_last_step_is_observed(
    make: Callable[[], BindingCyclePlugin], expected: list[tuple[str, str]]
) -> None:
    async def main() -> None:
        world = SchedulerInLoop(make())
        await world.attempt_and_finish(a_pod())
        assert world.notes.ran[-len(expected) :] == expected

    run_in_virtual_time(main())


@in_virtual_time
async def test_the_result_of_a_wait_is_observed() -> None:
    it = await held(P=30)
    await it.world.finish()
    ((status, seconds),) = it.world.notes.waits
    assert status == "Unschedulable"
    assert seconds == pytest.approx(30, abs=0.01)


# -- the end of the process -------------------------------------------------------------------------------------------


@in_virtual_time
async def test_a_timeout_while_waiting_for_bindings_does_not_cancel_them() -> None:
    it = await held(P=30)
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(1):
            await it.world.finish()
    it.allow("P")
    await it.world.finish()
    assert it.world.recorder.heard == [SCHEDULED]


@in_virtual_time
async def test_finishing_nothing_takes_no_time() -> None:
    await SchedulerInLoop(BindingCyclePlugin()).finish()


@in_virtual_time
async def test_an_unexpected_error_in_a_binding_affects_no_other(caplog: pytest.LogCaptureFixture) -> None:
    world = SchedulerInLoop(BindingCyclePlugin())
    world.notes.bugs = [RuntimeError("a bug"), RuntimeError("another one")]
    await world.attempt_and_finish(a_pod("a"))
    await world.attempt_and_finish(a_pod("b"))
    assert "RuntimeError: a bug" in caplog.text
    assert "RuntimeError: another one" in caplog.text


@in_virtual_time
async def test_a_binding_that_fails_unexpectedly_releases_its_resources(monkeypatch: pytest.MonkeyPatch) -> None:
    def breaks_off(*_: object) -> None:
        raise RuntimeError("a bug")

    world = SchedulerInLoop(BindingCyclePlugin())
    monkeypatch.setattr("berth.core.scheduling.binding_cycle.run_bind", breaks_off)
    await world.attempt_and_finish(a_pod("a"))
    assert world.cluster.counts()["pods"] == 0
    assert "RuntimeError: a bug" in world.last_note


@in_virtual_time
async def test_an_exception_at_bind_fails_that_binding_only(caplog: pytest.LogCaptureFixture) -> None:
    step = BindingCyclePlugin(bind=RuntimeError("a mistake"))
    world = SchedulerInLoop(step)
    await world.attempt_and_finish(a_pod("a"))
    step.at_bind = SUCCESS
    await world.attempt_and_finish(a_pod("b"))
    assert world.notes.ends[-1] == "scheduled"
    assert "RuntimeError: a mistake" in caplog.text


@in_virtual_time
async def test_a_refused_binding_is_a_warning_in_the_log_with_its_cause(caplog: pytest.LogCaptureFixture) -> None:
    await SchedulerInLoop(
        BindingCyclePlugin(bind=error('pods "web" is forbidden: no right to create pods/binding'))
    ).attempt_and_finish(a_pod())
    (line,) = (record for record in caplog.records if record.levelno >= logging.WARNING)
    assert line.getMessage() == (
        'pod default/web was not bound to node n1: running Bind plugin "Step": '
        'pods "web" is forbidden: no right to create pods/binding'
    )


@in_virtual_time
async def test_the_write_of_a_cancelled_pre_bind_is_cancelled() -> None:
    class Writing(BindingCyclePlugin):
        async def pre_bind(self, *_: Any, **__: Any) -> Status:
            await self.handle.writer.update_persistent_volume(a_volume(), a_volume())
            return SUCCESS

    world = SchedulerInLoop(Writing(), api=ScriptedApi(takes_s=lambda sent: 1000 if "volumes" in sent.path else 0))
    world.attempt(a_pod())
    await asyncio.sleep(0.1)
    assert (world.api.in_flight, len(world.parts.tasks.binding_writes)) == (1, 1)
    world.delete(a_pod())
    await asyncio.sleep(0.1)
    assert (world.api.in_flight, len(world.parts.tasks.binding_writes)) == (0, 0)
