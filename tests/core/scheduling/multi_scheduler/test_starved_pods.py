import random

import pytest
from msgspec.structs import replace
from testkit.builders.config import a_document, decoded
from testkit.builders.devices import a_pod_with
from testkit.builders.groups import a_group, members_of
from testkit.drivers.shared_nodes import SharedNodes, theirs

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.meta import OwnerReference
from berth.api.selectors import LabelSelector
from berth.core.cluster.jobs.group_kinds import built_in_kinds
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.instructions import BindPod
from berth.testing.builders import a_pod

NODES = [f"n{number}" for number in range(1, 11)]
GROUP = built_in_kinds("v1beta1", composite=False)[0]


def full(cpu="1", **options):
    return SharedNodes(*[cpu] * len(NODES), **options).add(*(theirs(f"on-{name}", on=name) for name in NODES))


def free(world, node_name, rival):
    """End the pod on a node. The other scheduler takes the slot if it may. True if it did."""
    world.delete(next(each for each in world.listed.values() if each.spec.node_name == node_name)).run(0.05)
    may_take = world.they_may_bind(rival, node_name)
    if may_take:
        world.they_bind(rival, node_name)
    world.run(1)
    return may_take


def passed_over(own=None, cpu="1", **rival):
    world = full(cpu).add(own or a_pod("own", cpu="1"), theirs("first", **rival), theirs("second", **rival)).run(1)
    assert free(world, "n1", "first")
    return world


def share_of_slots(world, nodes, backlog):
    """Free a slot on each of the *nodes* in turn while both sides have pods that wait. Returns Berth's number."""
    world.add(*(a_pod(f"own-{i}", cpu="1") for i in range(backlog)), theirs("rival-0")).run(1)
    ours = 0
    for number, name in enumerate(nodes):
        if free(world, name, f"rival-{number - ours}"):
            world.add(theirs(f"rival-{number - ours + 1}")).run(1)
        else:
            assert sum(each.spec.node_name == name for each in world.listed.values()) == 1
            world.add(a_pod(f"own-{backlog + ours}", cpu="1")).run(1)
            ours += 1
    return ours


@pytest.mark.sampled
@pytest.mark.parametrize("backlog", [1, 30])
def test_the_schedulers_alternate_on_one_node(backlog):
    assert share_of_slots(SharedNodes(1).add(theirs("old", on="n1")), ["n1"] * 40, backlog) == 20


@pytest.mark.slow
def test_with_backlogs_both_sides_get_about_half_of_the_slots_that_open_anywhere():
    assert 40 <= share_of_slots(full(), random.Random(1).choices(NODES, k=100), 30) <= 50


def test_single_pods_get_half_of_the_slots_if_the_oldest_pods_end_first():
    world = SharedNodes(*[1] * len(NODES))
    world.add(*(theirs(f"old-{number}", on=name) for number, name in enumerate(reversed(NODES))))
    assert share_of_slots(world, reversed(NODES), 1) >= 4


def test_a_single_pod_keeps_one_node_and_gets_the_next_slot_there():
    world = passed_over()
    (name,) = world.kept()
    assert not free(world, name, "second")
    assert (world.node_of("own"), world.kept()) == (name, [])


def test_the_placeholder_moves_to_a_node_on_which_a_pod_terminates():
    world = passed_over()
    other = next(each for each in NODES[1:] if each not in world.kept())
    world.terminate(world.pod(f"on-{other}"))
    assert world.run().kept() == [other]


def test_the_placeholder_lasts_while_both_sides_wait_and_for_a_limited_time():
    world = passed_over()
    assert world.end("second").run(4).kept() == []
    assert len(world.add(theirs("third")).run(30).kept()) == 1
    assert world.run(30).kept() == []
    assert passed_over().end("own").run(0.3).kept() == []


@pytest.mark.slow
def test_a_pod_that_has_waited_long_keeps_its_node_as_long_again():
    world = full().add(a_pod("own", cpu="1"), theirs("first"), theirs("second")).run(1000)
    assert free(world, "n1", "first")
    assert (len(world.run(900).kept()), len(world.run(200).kept())) == (1, 0)


def test_a_pod_of_higher_priority_may_go_before_ours():
    assert passed_over(priority=5).kept() == []


def test_a_pod_is_starved_even_if_the_other_scheduler_binds_before_its_attempt():
    world = full().add(a_pod("own", cpu="1"), theirs("first"), theirs("second")).run(1)
    assert len(world.end("on-n1").they_bind("first", "n1").run(5).kept()) == 1


def test_a_pod_that_came_later_or_would_not_have_fitted_was_not_starved():
    world = full("2").add(a_pod("large", cpu="3"), theirs("first"), theirs("second", "2")).run(1)
    assert world.they_bind("first", "n1").run(1).add(a_pod("late", cpu="1100m")).run(5).kept() == []


_NEAR_NOTHING = PodAffinityTerm(label_selector=LabelSelector(match_labels={"app": "absent"}), topology_key="zone")
FITS_NOWHERE = {
    "an unservable claim": a_pod_with("absent", name="own", cpu="1"),
    "an unmet affinity": a_pod(
        "own",
        cpu="1",
        spec={
            "affinity": Affinity(
                pod_affinity=PodAffinity(required_during_scheduling_ignored_during_execution=(_NEAR_NOTHING,))
            )
        },
    ),
    "a resource that no node has": a_pod("own", cpu="1", requests={"example.com/gpu": "1"}),
    "a selector for no node": a_pod("own", cpu="1", node_selector={"pool": "absent"}),
}


@pytest.mark.parametrize("own", FITS_NOWHERE.values(), ids=FITS_NOWHERE)
def test_nothing_is_protected_for_a_pod_with(own):
    assert passed_over(own).writes == []


def test_nothing_stays_protected_on_a_node_that_the_pod_can_use_no_more():
    world = passed_over()
    (name,) = world.kept()
    world.change_node(name, unschedulable=True)
    assert free(world, next(each for each in NODES if each != name), "second")
    assert name not in world.kept()


def test_a_placeholder_yields_to_the_pod_of_a_daemon_set_that_fits():
    world = SharedNodes(3).add(theirs("daemon", on="n1"), theirs("old", "2", on="n1"))
    world.add(a_pod("own", cpu="2"), theirs("first", "2"), theirs("second", "2")).run(1)
    assert world.end("old").they_bind("first", "n1").run(5).kept() == ["n1"]
    new = theirs("new-daemon")
    owners = (OwnerReference(kind="DaemonSet", uid="daemons", controller=True),)
    world.end("daemon").add(replace(new, metadata=replace(new.metadata, owner_references=owners))).run(1)
    assert world.they_bind("new-daemon", "n1").run(1).kept() == ["n1"]


def test_a_placeholder_stays_on_a_node_on_which_resources_are_partly_free():
    world = SharedNodes(2, 2).add(theirs("a", on="n1"), theirs("b", on="n1"), theirs("youngest", "2", on="n2"))
    world.add(a_pod("own", cpu="2"), *(theirs(f"new-{i}") for i in range(5))).run(1)
    assert world.end("a").they_bind("new-0", "n1").run(1).end("b", "new-0").they_bind("new-1", "n1").run(5).kept()
    (name,) = world.kept()
    assert name == "n1"
    assert world.end("youngest").they_bind("new-2", "n2").run(5).kept() == [name]


def test_no_placeholder_is_created_for_a_pod_whose_binding_is_rejected():
    world = SharedNodes(1).add(theirs("old", on="n1"), a_pod("own", cpu="1"))
    world.add(*(theirs(f"new-{i}") for i in range(4))).run(1)
    apply = world.apply
    world.apply = lambda it: Answered(it.id, WriteResult.REFUSED) if isinstance(it.request, BindPod) else apply(it)
    assert [free(world, "n1", "new-0"), free(world, "n1", "new-1")] == [True, False]
    assert world.run(0.5).they_bind("new-1", "n1").run(15).kept() == []


@pytest.mark.slow
def test_one_namespace_gets_a_limited_number_of_placeholders():
    world = SharedNodes(*[1] * 50).add(*(theirs(f"old-{i}", on=f"n{i}") for i in range(1, 51)))
    world.add(*(a_pod(f"own-{i}", cpu="1") for i in range(50)), *(theirs(f"new-{i}") for i in range(200))).run(1)
    for number in range(45):
        assert free(world, next(name for name in world.nodes if name not in world.kept()), f"new-{number}")
    assert len(set(world.kept())) == len(world.kept()) == 32


def test_a_gang_of_one_member_is_starved_like_a_pod():
    world = full(gates={"GenericWorkload": True})
    world.put(GROUP, a_group("g", 1))
    world.add(*members_of("g", 1, cpu="1"), theirs("first"), theirs("second")).run(1)
    assert free(world, "n1", "first")
    (name,) = world.run(5).kept()
    assert not free(world, name, "second")
    assert world.run(5).node_of("g-0") == name


def test_the_reservation_of_a_gang_is_protected_against_the_other_scheduler_after_a_loss():
    world = SharedNodes(1, 1, 1, gates={"GenericWorkload": True}).add(
        *(theirs(f"job-{i}", on=f"n{i}") for i in (1, 2, 3))
    )
    world.put(GROUP, a_group("g", 3))
    world.add(*members_of("g", 3, cpu="1"), theirs("first"), theirs("second")).run(90)
    assert world.kept() == []
    assert free(world, "n1", "first")
    assert not any(free(world.run(5), name, "second") for name in ("n2", "n3", "n1"))
    assert ({world.run(15).node_of(f"g-{i}") for i in range(3)}, world.kept()) == ({"n1", "n2", "n3"}, [])


def test_a_starvation_reservation_gets_no_placeholders_that_an_autoscaler_would_count_beside_the_members():
    grows = decoded(a_document(autoscaler={"clusterGrows": True}), gates={"GenericWorkload": True})
    world = SharedNodes(1, 1, 1, gates={"GenericWorkload": True}, config=grows)
    world.add(*(theirs(f"job-{i}", on=f"n{i}") for i in (1, 2, 3)))
    world.put(GROUP, a_group("g", 3))
    world.add(*members_of("g", 3, cpu="1"), theirs("first"), theirs("second")).run(90)
    assert free(world, "n1", "first")
    assert world.run(5).kept() == []


def with_rest(own_cpu="3"):
    """A node of 4 CPUs with one free. Our pod has lost a slot of 3 CPUs there, and has a placeholder."""
    world = SharedNodes(4).add(theirs("old", "3", on="n1"), a_pod("own", cpu=own_cpu))
    world.add(theirs("first", "3"), theirs("second", "3")).run(1)
    assert world.end("old").they_bind("first", "n1").run(10).kept() == ["n1"]
    return world


def test_a_placeholder_yields_to_a_pod_that_leaves_enough_resources():
    world = with_rest().add(theirs("small", "100m")).run(0.3).they_bind("small", "n1")
    assert world.run(0.3).kept() == ["n1"]
    assert world.end("first").run(1).node_of("own") == "n1"


def test_a_placeholder_yields_only_for_some_seconds_to_a_pod_that_does_not_come():
    assert with_rest().add(theirs("small", "100m")).run(7).kept() == ["n1"]


def test_a_placeholder_does_not_yield_to_a_pod_that_would_take_a_part_of_the_slot():
    assert with_rest("3500m").add(theirs("small", "1")).run(1).kept() == ["n1"]


def test_a_placeholder_yields_to_a_pod_that_would_evict_another_than_the_blocking_one():
    world = SharedNodes(4).add(theirs("old", "3", on="n1", priority=9), theirs("filler", on="n1"))
    world.add(a_pod("own", cpu="3", priority=9), theirs("low", "3")).run(1)
    assert (world.kept(), world.add(theirs("middle", priority=5)).run(0.3).kept()) == (["n1"], [])


def test_a_small_pod_of_ours_does_not_remove_the_placeholder_of_a_large_one():
    world = with_rest().add(a_pod("tiny", cpu="10m")).run(2)
    assert (world.node_of("tiny"), world.kept()) == ("n1", ["n1"])


def full_of_important(count):
    names = [f"n{number}" for number in range(1, count + 1)]
    return SharedNodes(*[1] * count).add(*(theirs(f"on-{name}", on=name, priority=9) for name in names))


URGENT = a_pod("own", cpu="1", priority=9)


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("node_name", ["n1", "n2", "n3"])
@pytest.mark.parametrize("pods", [(URGENT, theirs("low")), (theirs("low"), URGENT)], ids=["ours first", "theirs first"])
def test_an_urgent_pod_gets_the_first_slot_at_once(pods, node_name):
    world = full_of_important(3).add(pods[0]).run(1).add(pods[1]).run(1000).end(f"on-{node_name}")
    assert not world.they_may_bind("low", node_name)
    assert (world.run().node_of("own"), world.kept(), world.evicted()) == (node_name, [], [])


def test_an_urgent_pod_waits_on_eight_nodes_and_on_each_on_which_a_pod_terminates():
    world = full_of_important(20).add(URGENT, theirs("low")).run(1)
    others = [name for name in world.nodes if name not in world.kept()]
    for name in others[:3]:
        world.terminate(world.pod(f"on-{name}"))
    assert len(world.run(0.3).kept()) == 8
    assert set(world.kept()) > set(others[:3])


def test_urgent_pods_of_one_namespace_cover_different_nodes_up_to_its_limit():
    world = full_of_important(40).add(theirs("low"), *(a_pod(f"own-{i}", cpu="1", priority=9) for i in range(6)))
    assert len(set(world.run(2).kept())) == len(world.kept()) == 32


NO_THREAT = {
    "has the same priority": theirs("low", priority=9),
    "selects other nodes": theirs("low", node_selector={"pool": "other"}),
    "is too large for the slot": theirs("low", "2"),
}


@pytest.mark.parametrize("foreign", NO_THREAT.values(), ids=NO_THREAT)
def test_no_slot_is_protected_in_advance_against_a_pod_that(foreign):
    assert full_of_important(3).add(URGENT, foreign).run(5).writes == []


def test_the_slots_of_an_urgent_pod_are_released_with_the_last_lower_priority_pod():
    assert full_of_important(3).add(URGENT, theirs("low")).run(1).end("low").run(0.3).kept() == []
