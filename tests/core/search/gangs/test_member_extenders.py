"""Extenders are asked about each member, and no resources are blocked meanwhile."""

import re
from typing import Any

import pytest
from msgspec.structs import replace
from testkit.builders.groups import a_group, a_member, members_of
from testkit.drivers.group_search import GROUPS_ON
from testkit.drivers.recordings import Tape
from testkit.drivers.with_extenders import GPU, ClusterWithExtenders, with_extender

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.selectors import LabelSelector
from berth.core.cluster.jobs.group_kinds import POD_GROUP
from berth.core.messages.extender_calls import FilterReply
from berth.testing.builders import a_node, a_pod

_TERM = PodAffinityTerm(label_selector=LabelSelector(match_labels={"app": "g"}), topology_key="host")
APART = Affinity(pod_anti_affinity=PodAffinity(required_during_scheduling_ignored_during_execution=(_TERM,)))


def with_gang(nodes: int = 3, priority: int = 0, **extender: Any) -> ClusterWithExtenders:
    """The first member is of no interest to the extender."""
    world = ClusterWithExtenders(with_extender(GROUPS_ON, **extender), nodes, GROUPS_ON)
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


def choose_first(world: ClusterWithExtenders, refused: tuple[str, ...] = ()) -> list[str]:
    """Play an extender that answers with one node, as HAMi does. Returns all its calls."""
    calls = []
    while asked := world.asked():
        calls += asked
        names = [node.metadata.name for node in world.calls[min(world.calls)].nodes]
        world.reply(FilterReply([name for name in names if name not in refused][:1]))
    return calls


def test_an_extender_that_chooses_one_node_is_asked_again_without_the_nodes_of_siblings() -> None:
    world = with_gang()
    tape = Tape(world.scheduler)
    assert choose_first(world) == ["filter g-0 n1 n2 n3", "filter g-1 n1 n2 n3", "filter g-1 n2 n3"]
    assert world.placements().items() > {("g-0", "n1"), ("g-1", "n2")}
    tape.check()


@pytest.mark.sampled
@pytest.mark.parametrize("size", [5, 40])
@pytest.mark.parametrize("reason", ["room", "anti-affinity"])
def test_each_member_ends_on_the_node_that_the_extender_chose_last(size: int, reason: str) -> None:
    world = ClusterWithExtenders(with_extender(GROUPS_ON), 0, GROUPS_ON)
    for number in range(size):
        world.set_node(a_node(f"n{number}", cpu="1", labels={"host": f"n{number}"}))
    world.put(POD_GROUP, a_group("g", size))
    apart = {"requests": {GPU: "1"}, "labels": {"app": "g"}, "spec": {"affinity": APART}}
    world.add(*members_of("g", size, **({"requests": {GPU: "1", "cpu": "1"}} if reason == "room" else apart)))
    calls = [call.split() for call in choose_first(world)]
    assert len(calls) == 2 * size - 1
    assert world.placements() == {pod: first for _, pod, first, *_ in calls}
    assert len(set(world.placements().values())) == size


def test_a_gang_that_an_extender_keeps_waiting_names_it_and_asks_only_once_more() -> None:
    world = with_gang(urlPrefix="http://user:secret@gpu")
    assert choose_first(world, refused=("n2", "n3"))[2:] == ["filter g-1 n2 n3"]
    assert world.placements() == {}
    for member in ("a", "g-0", "g-1"):
        assert re.search(r"2 node\(s\) were not chosen by the extender http://.*gpu", world.message(member))
        assert "secret" not in world.message(member)


def test_a_gang_preempts_on_several_nodes_although_the_extender_chooses_one() -> None:
    world = on_full_nodes()
    choose_first(world)
    assert nominated(world) == {"n1", "n2"}


def test_a_failed_call_fails_the_group() -> None:
    world = with_gang()
    world.asked()
    assert world.reply(silence="timeout") == []
    assert world.message("a") == "failed to schedule other pod from a pod group: timeout"


def test_a_group_without_resources_causes_no_call() -> None:
    assert with_gang(nodes=1).asked() == []


def on_full_nodes(nodes: int = 3, **extender: Any) -> ClusterWithExtenders:
    """The victim on n1 is the least important."""
    victims = (a_pod(f"low-{i}", on=f"n{i}", cpu="1", priority=i) for i in range(1, nodes + 1))
    return with_gang(nodes, priority=9999, **extender).add(*victims)


def nominated(world: ClusterWithExtenders) -> set[str]:
    return set(filter(None, (world.cluster.nominations.node_of(each.uid) for each in members_of("g", 2))))


def test_preemption_uses_a_node_that_was_too_full_to_be_offered() -> None:
    world = with_gang(priority=9).add(a_pod("low", on="n3", cpu="1"))
    assert world.asked() == ["filter g-0 n1 n2"]
    world.reply(FilterReply(["n1"]))
    assert world.reply(FilterReply(["n1"])) == ["filter g-1 n2"]
    assert world.reply(FilterReply([])) == ["filter g-0 n3"]
    world.reply(FilterReply(["n3"]))
    world.reply(FilterReply(["n3"]))
    assert nominated(world) == {"n1", "n3"}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("nodes", "reply", "expected"),
    [
        pytest.param(3, FilterReply(["n2", "n3"], {}, {"n1": "no seats"}), {"n2", "n3"}, id="one is ruled out"),
        pytest.param(3, FilterReply(["n3"]), set(), id="too few are left"),
        pytest.param(3, FilterReply(["n2", "n3"], {"n1": "in use"}), {"n1", "n2"}, id="evictions may help"),
        pytest.param(600, FilterReply(["n599", "n600"]), {"n599", "n600"}, id="only the worst of many are left"),
    ],
)
def test_no_pod_is_evicted_from_a_node_that_an_extender_rules_out(
    nodes: int, reply: FilterReply, expected: set[str]
) -> None:
    world = on_full_nodes(nodes)
    while world.asked():
        assert nominated(world) == set()
        offered = {node.metadata.name for node in world.calls[min(world.calls)].nodes}
        world.reply(replace(reply, passed=[name for name in reply.passed if name in offered]))
    assert nominated(world) == expected


def test_the_cause_replaces_all_counts_also_those_of_a_failed_preemption() -> None:
    world = on_full_nodes()
    while world.asked():
        offered = {node.metadata.name for node in world.calls[min(world.calls)].nodes}
        world.reply(FilterReply(list(offered & {"n3"})))
    messages = "\n".join(each.condition.message for each in world.patches_sent if each.condition)
    assert "pod group preemption: minCount (3) cannot be satisfied;" in messages
    assert "scheduled," not in messages


def test_a_full_node_that_can_never_match_is_not_offered() -> None:
    world = on_full_nodes()
    world.set_node(a_node("n1", cpu="1", unschedulable=True))
    assert world.asked() == ["filter g-0 n2 n3"]


@pytest.mark.parametrize("verbs", [{}, {"filterVerb": "", "preemptVerb": "preempt"}], ids=["filter", "preempt"])
@pytest.mark.parametrize("ignorable", [False, True])
def test_a_group_preempts_without_an_answer_only_if_that_is_ignorable(verbs: dict[str, Any], ignorable: bool) -> None:
    world = on_full_nodes(ignorable=ignorable, **verbs)
    while world.asked():
        world.reply(silence="timeout")
    assert nominated(world) == ({"n1", "n2"} if ignorable else set())


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("nodes", "accepted"), [(3, {"n2", "n3"}), (3, set()), (30, set())])
def test_an_extender_may_reject_the_victims_of_a_node(nodes: int, accepted: set[str]) -> None:
    world = on_full_nodes(nodes, filterVerb="", preemptVerb="preempt")
    asked = []
    while world.asked():
        [(name, victims)] = world.calls[min(world.calls)].victims.items()
        asked.append(name)
        world.reply({name: ([pod.uid for pod in victims.pods], 0)} if name in accepted else {})
    assert nominated(world) == accepted
    assert len(asked) == len(set(asked)) <= 16


@pytest.mark.parametrize("nodes", [3, 600])
def test_a_changed_node_requeues_a_group_that_its_extender_has_kept_from_preempting(nodes: int) -> None:
    world = on_full_nodes(nodes)
    while world.asked():
        world.reply(FilterReply([]))
    world.set_node(a_node("n1", cpu="1", labels={"seats": "1"}))
    assert world.asked()


@pytest.mark.parametrize("verbs", [{"filterVerb": ""}, {"prioritizeVerb": "prioritize"}], ids=["preempt", "all verbs"])
def test_the_free_resources_beside_rejected_victims_are_still_used(verbs: dict[str, Any]) -> None:
    world = on_full_nodes(2, preemptVerb="preempt", **verbs)
    world.set_node(a_node("n1", cpu="2", resources={GPU: "2"}))
    tape = Tape(world.scheduler)
    while world.asked():
        call = world.calls[min(world.calls)]
        accepted = {name: ([pod.uid for pod in it.pods], 0) for name, it in call.victims.items() if name == "n2"}
        passed = FilterReply([node.metadata.name for node in call.nodes])
        world.reply({"preempt": accepted, "filter": passed}.get(call.verb))
    assert nominated(world) == {"n1", "n2"}
    tape.check()
