"""Extenders are asked once about each member, and no room is held meanwhile."""

from typing import Any

from testkit.builders.groups import a_group, a_member, members_of
from testkit.drivers.extender_world import GPU, ExtenderWorld, with_extender
from testkit.drivers.group_search import GROUPS_ON

from berth.cluster.group_kinds import POD_GROUP
from berth.scheduling.extenders.extender_calls import FilterReply
from berth.testing.builders import a_pod


def with_gang(nodes: int = 3, priority: int = 0, **extender: Any) -> ExtenderWorld:
    """The first member is of no interest to the extender."""
    world = ExtenderWorld(with_extender(GROUPS_ON, **extender), nodes, GROUPS_ON)
    world.put(POD_GROUP, a_group("g", 3, priority=priority))
    workers = members_of("g", 2, requests={GPU: "1", "cpu": "1"}, priority=priority)
    return world.add(a_member("a", priority=priority), *workers)


def test_the_answers_serve_the_whole_search_and_the_extender_binds() -> None:
    world = with_gang(prioritizeVerb="prioritize", bindVerb="bind")
    assert world.asked() == ["filter g-0 n1 n2 n3"]
    assert world.reply(FilterReply(["n1", "n2"])) == ["prioritize g-0 n1 n2"]
    assert world.reply([("n1", 10)]) == ["filter g-1 n1 n2 n3"]
    assert world.cluster.counts()["assumed_pods"] == 0
    assert sorted(world.reply(FilterReply(["n1"]))) == ["bind g-0", "bind g-1"]
    assert world.placements().items() > {("g-0", "n2"), ("g-1", "n1")}


def test_other_pods_do_not_wait_for_the_calls() -> None:
    world = with_gang()
    world.asked()
    world.add(a_pod("single")).asked()
    assert world.placements().keys() == {"single"}


def test_a_rejection_is_reported() -> None:
    world = with_gang()
    world.asked()
    world.reply(FilterReply(["n1"]))
    assert world.reply(FilterReply([], dict.fromkeys(("n1", "n2", "n3"), "too hot"))) == []
    assert ("2 too hot" in world.message("g-1"), world.placements()) == (True, {})


def test_a_failed_call_fails_the_group() -> None:
    world = with_gang()
    world.asked()
    assert world.reply(silence="timeout") == []
    assert world.message("a") == "failed to schedule other pod from a pod group: timeout"


def test_a_group_without_room_causes_no_call() -> None:
    assert with_gang(nodes=1).asked() == []


def test_preemption_uses_a_node_that_was_too_full_to_be_offered() -> None:
    world = with_gang(priority=9).add(a_pod("low", on="n3", cpu="1"))
    assert world.asked() == ["filter g-0 n1 n2"]
    world.reply(FilterReply(["n1"]))
    world.reply(FilterReply(["n1"]))
    assert {world.cluster.nominations.node_of(each.uid) for each in members_of("g", 2)} == {"n1", "n3"}
