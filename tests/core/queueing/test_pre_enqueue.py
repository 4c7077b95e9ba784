"""Gating pods at PreEnqueue, checking them again, and the metrics."""

import pytest
from testkit.builders.config import row_of
from testkit.builders.queueing import (
    ANY,
    NEWEST,
    NODE_ADD,
    OLDEST,
    POD_ADD,
    GatePlugin,
    ScriptedHint,
    make_pod,
    make_profile,
    make_world,
    waiter,
)

from berth.core.cluster.pods import PodInfo
from berth.core.config.features import Behaviours
from berth.core.framework.events import Action, ClusterEvent, Hint, Resource
from berth.core.framework.profile import Profile
from berth.core.framework.status import PluginError, Status, error
from berth.core.queueing.queue_settings import QueueSettings


def test_one_rejection_is_enough_and_ends_the_round() -> None:
    gates = [GatePlugin("a"), GatePlugin("b", ["p"]), GatePlugin("c")]
    world = make_world(pre_enqueue=gates)
    world.add(make_pod())
    assert world.place(make_pod()) == "U"
    assert [gate.calls for gate in gates] == [1, 1, 0]
    assert world.ledger.pre_enqueue == [
        ("default-scheduler", "a", "Success"),
        ("default-scheduler", "b", "UnschedulableAndUnresolvable"),
    ]
    assert world.ledger.queued == {("unschedulable", "UnscheduledPodAdd"): 1}
    assert not world.ledger.as_wanted["unschedulable", "UnscheduledPodAdd"], "the gate chose this queue"


def test_the_gating_plugin_is_called_first() -> None:
    gates = [GatePlugin("a"), GatePlugin("b", ["p"])]
    world = make_world(waiter("b", NODE_ADD), pre_enqueue=gates)
    world.add(make_pod())
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert [gate.calls for gate in gates] == [1, 2]
    gates[1].held.clear()
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert [gate.calls for gate in gates] == [2, 3]
    assert world.place(make_pod()) == "A"


ENTRANCES = {
    "from backoff, early tries allowed": (True, "B", "A"),
    "from backoff, no early tries": (False, "B", "U"),
    "from unschedulable, early tries allowed": (True, "U", "U"),
    "from unschedulable, no early tries": (False, "U", "U"),
}


@pytest.mark.parametrize(("early", "start", "end"), ENTRANCES.values(), ids=ENTRANCES)
def test_pre_enqueue_runs_before_backoff_only_if_pods_are_popped_from_backoff(
    early: bool, start: str, end: str
) -> None:
    gate = GatePlugin("gate")
    world = make_world(waiter("x", NODE_ADD), pre_enqueue=[gate], settings=QueueSettings(pop_from_backoff_q=early))
    world.reject(make_pod(), "x")
    if start == "B":
        world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
        assert world.place(make_pod()) == "B"
    gate.held.add("p")
    world.clock.advance(2)
    if start == "B":
        world.queue.flush_backoff_completed()
    else:
        world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert world.place(make_pod()) == end


@pytest.mark.parametrize(("early", "place"), [(True, "U"), (False, "B")], ids=["early tries", "no early tries"])
def test_a_gated_pod_may_back_off_only_if_pods_are_not_popped_from_backoff(early: bool, place: str) -> None:
    gate = GatePlugin("gate")
    world = make_world(waiter("x", NODE_ADD), pre_enqueue=[gate], settings=QueueSettings(pop_from_backoff_q=early))
    world.reject(make_pod(), "x")
    gate.held.add("p")
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert world.place(make_pod()) == place


def test_an_event_that_the_gating_plugin_does_not_wait_for_moves_no_gated_pod() -> None:
    hint = ScriptedHint()
    gate = GatePlugin("gate", ["p"])
    world = make_world(waiter("x", NODE_ADD, hint), waiter("gate", POD_ADD), pre_enqueue=[gate])
    gate.held.clear()
    world.reject(make_pod(), "x")
    gate.held.add("p")
    world.queue.activate([make_pod()])
    gate.held.clear()
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert (world.place(make_pod()), hint.calls) == ("U", 0)
    world.queue.move_all_to_active_or_backoff_queue(POD_ADD, None, None)
    assert (world.place(make_pod()), hint.calls) == ("B", 0)


def test_the_hint_of_the_gating_plugin_may_keep_the_pod_where_it_is() -> None:
    gate = GatePlugin("gate", ["p"])
    world = make_world(waiter("gate", NODE_ADD, ScriptedHint(Hint.SKIP)), pre_enqueue=[gate])
    world.add(make_pod())
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert gate.calls == 1


@pytest.mark.parametrize("fault", [PluginError("no"), RuntimeError("broken"), error("no")], ids=repr)
def test_a_plugin_error_gates_the_pod(fault: Exception | Status, caplog: pytest.LogCaptureFixture) -> None:
    class Faulty:
        name = "faulty"

        def pre_enqueue(self, _pod: PodInfo) -> Status:
            if isinstance(fault, Exception):
                raise fault
            return fault

    world = make_world(pre_enqueue=[Faulty()])
    world.add(make_pod())
    assert world.place(make_pod()) == "U"
    assert world.ledger.pre_enqueue == [("default-scheduler", "faulty", "Error")]
    assert "faulty could not judge whether pod default/p may enter" in caplog.text


def test_rejections_by_gates_are_counted_once_and_until_the_pod_is_popped() -> None:
    one = GatePlugin("one", ["p"])
    two = GatePlugin("two", ["p"])
    world = make_world(waiter("one", NODE_ADD), waiter("two", NODE_ADD), pre_enqueue=[one, two])
    world.add(make_pod())
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert (world.ledger.rejected("one"), world.ledger.rejected("two")) == (1, 0)
    one.held.clear()
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert (world.ledger.rejected("one"), world.ledger.rejected("two")) == (1, 1)
    two.held.clear()
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert (world.ledger.rejected("one"), world.ledger.rejected("two")) == (1, 1)
    world.pop()
    assert (world.ledger.rejected("one"), world.ledger.rejected("two")) == (0, 0)


def test_the_rejection_of_a_deleted_gated_pod_counts_no_more() -> None:
    world = make_world(pre_enqueue=[GatePlugin("one", ["p"])])
    world.add(make_pod())
    assert world.ledger.rejected("one") == 1
    world.queue.delete(make_pod())
    assert world.ledger.rejected("one") == 0
    assert world.queue.counts()["gated"] == 0


FLUSHES = {
    "1.36.3, a plugin that waits for something else": (OLDEST, NODE_ADD, 1),
    "1.36.3, a plugin that waits for everything": (OLDEST, ANY, 2),
    "1.36.4, a plugin that waits for something else": (row_of("1.36.4").behaviours, NODE_ADD, 2),
    "1.37, a plugin that waits for something else": (NEWEST, NODE_ADD, 2),
    "1.37, a plugin that waits for everything": (NEWEST, ANY, 2),
}


@pytest.mark.parametrize(("behaviours", "awaited", "calls"), FLUSHES.values(), ids=FLUSHES)
def test_the_flush_of_long_unschedulable_pods(behaviours: Behaviours, awaited: ClusterEvent, calls: int) -> None:
    gate = GatePlugin("gate", ["p"])
    world = make_world(waiter("gate", awaited), pre_enqueue=[gate], behaviours=behaviours)
    world.add(make_pod())
    world.clock.advance(300)
    world.queue.flush_unschedulable_leftover()
    assert gate.calls == 1
    world.clock.advance(1)
    world.queue.flush_unschedulable_leftover()
    assert gate.calls == calls
    assert world.ledger.rejected("gate") == 1
    assert world.place(make_pod()) == "U"


def test_gated_pods_are_flushed_at_the_pace_of_the_others_and_lose_the_mark() -> None:
    gate = GatePlugin("gate", ["p"])
    world = make_world(waiter("gate", NODE_ADD), pre_enqueue=[gate])
    world.add(make_pod())
    (entry,) = world.queue.entries()
    calls = []
    for _ in range(22):
        world.clock.advance(30)
        world.queue.flush_unschedulable_leftover()
        calls.append(gate.calls)
        assert not entry.was_flushed_from_unschedulable
    assert calls[9:11] == [1, 2]  # after 300 and 330 seconds
    assert calls[20:22] == [2, 3]  # after 630 and 660
    gate.held.clear()
    world.clock.advance(330)
    world.queue.flush_unschedulable_leftover()
    assert world.place(make_pod()) == "A"
    assert entry.was_flushed_from_unschedulable


def test_each_pod_is_evaluated_by_its_own_profile() -> None:
    def profile(plugin: str, event: ClusterEvent) -> Profile:
        return make_profile(
            [waiter(plugin, event)],
            pre_enqueue=(GatePlugin(plugin, ["held"]),),
        )

    world = make_world(profiles={"one": profile("a", NODE_ADD), "two": profile("b", POD_ADD)})
    held = [make_pod("held", namespace=name, uid=name, scheduler_name=name) for name in ("one", "two")]
    world.add(*held)
    assert [entry.gating_plugin for entry in world.queue.entries()] == ["a", "b"]
    free = [make_pod("free", namespace=name, uid=f"free {name}", scheduler_name=name) for name in ("one", "two")]
    world.add(*free)
    for entry in (world.pop(), world.pop()):
        world.fail(entry, "a", "b")
    world.queue.move_all_to_active_or_backoff_queue(NODE_ADD, None, None)
    assert [world.place(pod) for pod in free] == ["B", "U"]


def test_a_gating_plugins_events_are_merged_over_all_profiles() -> None:
    other = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_LABEL)
    one = make_profile([waiter("a", NODE_ADD)], pre_enqueue=(GatePlugin("a", ["p"]),))
    two = make_profile([waiter("a", other)])
    world = make_world(profiles={"default-scheduler": one, "two": two})
    world.add(make_pod())
    (entry,) = world.queue.entries()
    asked = [world.queue.hints.matching(event) for event in (NODE_ADD, other, POD_ADD)]
    assert [world.queue.waking._may_ungate(entry, hints) for hints in asked] == [True, True, False]
