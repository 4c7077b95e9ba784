"""A large gang gets no attempt while it is sure to lack room."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace
from testkit.builders.groups import a_group, a_member, members_of
from testkit.builders.racks import GATES
from testkit.drivers.group_search import SearchWorld, apart, near, nodes_with
from testkit.drivers.recordings import Tape

from berth.api.node import Node
from berth.cluster.group_kinds import POD_GROUP
from berth.scheduling.groups.group_search import GroupSearch
from berth.testing.builders import a_node, a_pod

IN_ONE_ZONE = {"schedulingConstraints": {"topology": [{"key": "zone"}]}}
BLOCKER = a_pod("blocker", on="n0", cpu="10", priority=9)


def run(world: SearchWorld, after_s: float = 0.3) -> None:
    world.tick(after_s)
    while world.next() is not None:
        world.accept_writes()


def with_gang(nodes: list[Node], spec: Any = (), **group: Any) -> SearchWorld:
    world = SearchWorld(nodes, GATES).add(BLOCKER)
    world.put(POD_GROUP, a_group("g", 200, priority=5, **group))
    run(world.add(*members_of("g", 200, cpu="1", priority=5, labels={"role": "w"}, spec=dict(spec))))
    return world


def wake(world: SearchWorld) -> None:
    pod = a_pod(on="n1", cpu="1")
    run(world.add(pod).delete(pod))


def attempts(world: SearchWorld) -> int:
    member = world.queue.get(a_pod("g-0").key)
    assert member is not None
    return member.attempts


@pytest.mark.parametrize(
    ("cpus", "spec", "group", "has_victim"),
    [
        pytest.param((100, 100), {}, {}, False, id="resources"),
        pytest.param((100, 100), {}, {}, True, id="resources, with a useless victim"),
        pytest.param((100, 100, 100), apart("w", "host"), {}, False, id="anti-affinity"),
        pytest.param((100, 100, 100), near("w", "zone"), {}, False, id="affinity"),
        pytest.param((100, 100, 100), {}, IN_ONE_ZONE, True, id="topology, with a useless victim"),
    ],
)
def test_useless_events_cause_one_late_attempt(cpus: Any, spec: Any, group: Any, has_victim: bool) -> None:
    world = with_gang(nodes_with(*cpus), spec, **group).add(a_pod("other", on="n1", priority=0 if has_victim else 9))
    for _ in range(20):
        wake(world)
    assert attempts(world) == 1
    for _ in range(3):
        run(world, 10)
        assert attempts(world) == 2


@pytest.mark.parametrize("group", [{}, IN_ONE_ZONE], ids=["anywhere", "in one zone"])
@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda world: world.delete(BLOCKER), id="a pod goes"),
        pytest.param(lambda world: world.set_node(a_node("new", cpu="10", labels={"zone": "z0"})), id="a node comes"),
        pytest.param(lambda world: world.put(POD_GROUP, a_group("g", 190, priority=5)), id="the minimum falls"),
    ],
)
def test_a_useful_event_is_not_delayed(change: Callable[[SearchWorld], object], group: Any) -> None:
    world = with_gang(nodes_with(100, 100), **group)
    tape = Tape(world.scheduler)
    wake(world)
    change(world)
    run(world, 0)
    assert len(world.bindings) >= 190
    tape.check()


@pytest.mark.parametrize("group", [{}, IN_ONE_ZONE], ids=["anywhere", "in one zone"])
def test_a_gang_preempts_a_pod_that_took_the_freed_room(group: Any) -> None:
    world = with_gang(nodes_with(100, 100), **group)
    run(world.delete(BLOCKER).add(a_pod("low", on="n0", cpu="10")), 0)
    assert len(list(world.cluster.nominations.pods())) == 200


def test_a_gang_waits_for_an_obstacle_that_came_after_its_attempt() -> None:
    world, node = with_gang(nodes_with(100, 100)), a_node("new", cpu="10")
    world.set_node(replace(node, spec=replace(node.spec, unschedulable=True)))
    wake(world)
    assert attempts(world) == 1
    world.set_node(node)
    run(world, 0)
    assert len(world.bindings) == 200


def test_a_new_number_is_reported_soon() -> None:
    world = with_gang(nodes_with(100, 100))
    world.set_node(a_node("new", cpu="1"))
    for after_s, expected in ((0, 1), (1, 2)):
        run(world, after_s)
        assert attempts(world) == expected


def test_an_unexpected_exception_is_left_to_the_attempt(monkeypatch: pytest.MonkeyPatch) -> None:
    world = with_gang(nodes_with(100, 100))
    monkeypatch.setattr(GroupSearch, "bounds", lambda *_: 1 // 0)
    wake(world)
    assert attempts(world) == 2


@pytest.mark.parametrize("others", [0, 600], ids=["few pods", "many pods"])
def test_a_terminating_member_does_not_tie_the_preemption_to_its_zone(others: int) -> None:
    world, old = with_gang(nodes_with(100, 100, 1), **IN_ONE_ZONE), a_member("old", on="n2", priority=5)
    world.add(old, *(a_pod(f"other-{i}", on="n2") for i in range(others))).terminate(old)
    run(world)
    run(world.delete(BLOCKER).add(a_pod("low", on="n0", cpu="10")))
    assert len(list(world.cluster.nominations.pods())) == 200
