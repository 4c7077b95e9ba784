"""Rollouts of an agent of 300m on a full node, while small pods wait. The tests play the DaemonSet controller."""

import pytest
from testkit.builders.daemon_sets import a_daemon_pod, a_daemon_set, scheduled_at

from berth.contrib.daemon_set_room.plugin import REASON, DaemonSetRoom
from berth.testing import Taint, a_node, a_pod, a_world

KEEP_S = 120
LONG_AGO = scheduled_at("2030-01-01T00:00:00Z")
BROKEN = a_daemon_set("a-broken-one", cpu="10m")
SMALL = [a_pod(f"small-{number}", cpu="100m") for number in range(3)]
OLD = a_daemon_pod("n1", cpu="300m", status=LONG_AGO)


def full_node(*others, old=OLD, service_cpu="3700m"):
    service = a_pod("service", cpu=service_cpu, on="n1")
    return a_world(
        a_node("n1", cpu="4"), service, a_daemon_set(cpu="300m"), old, *others, *SMALL, plugins=[DaemonSetRoom]
    )


def a_class(name, value):
    return {"kind": "PriorityClass", "apiVersion": "scheduling.k8s.io/v1", "metadata": {"name": name}, "value": value}


def roll_out(world, cpu="300m", **spec):
    world.update(a_daemon_set(cpu=cpu, generation=2, **spec))
    world.delete(OLD)
    world.advance(15)


def num_started(world):
    assert world.faults == []
    return sum(bool(world.outcome(pod).node) for pod in SMALL)


def successor(world, cpu="300m", name="agent"):
    return world.place(a_daemon_pod("n1", name, cpu=cpu, is_bound=False)).node


@pytest.mark.parametrize(
    "after_s", [0, KEEP_S - 5, KEEP_S + 60], ids=["during its wait", "at the end of its wait", "in the node's pause"]
)
def test_a_broken_daemon_set_does_not_cost_a_healthy_one_its_room(after_s):
    world = full_node(BROKEN)
    world.advance(after_s)
    roll_out(world)
    assert (num_started(world), successor(world)) == (0, "n1")


@pytest.mark.parametrize("priority", [0, 1000], ids=["with the default priority", "with the same high priority"])
def test_the_pending_pod_of_another_daemon_set_leaves_the_freed_room(priority):
    shared = a_class("shared", priority)
    other = a_daemon_pod(
        "n1", "other", cpu="100m", is_bound=False, priority=priority, spec={"preemption_policy": "Never"}
    )
    world = full_node(shared, a_daemon_set("other", cpu="100m", priorityClassName="shared"), other)
    world.advance(KEEP_S + 60)
    roll_out(world, priorityClassName="shared")
    assert REASON in world.outcome(other).message
    assert successor(world) == "n1"


def test_two_daemon_sets_that_roll_out_together_do_not_block_each_other():
    other = a_daemon_pod("n1", "other", cpu="200m", status=LONG_AGO)
    world = full_node(a_daemon_set("other", cpu="200m"), other, service_cpu="3500m")
    world.delete(other)
    roll_out(world, "400m")
    assert (successor(world, "400m"), successor(world, "200m", "other"), num_started(world)) == (None, "n1", 0)


def test_two_critical_daemon_sets_that_both_grow_do_not_wait_for_each_other():
    other = a_daemon_pod("n1", "other", cpu="200m", status=LONG_AGO)
    world = full_node(a_class("critical", 1000), a_daemon_set("other", cpu="200m"), other, service_cpu="3500m")
    for name, cpu in (("agent", "400m"), ("other", "300m")):
        world.update(a_daemon_set(name, cpu=cpu, generation=2, priorityClassName="critical"))
    world.delete(OLD, other)
    assert world.place(a_daemon_pod("n1", cpu="400m", is_bound=False, priority=1000)).node == "n1"


def test_a_template_without_requests_keeps_what_a_limit_range_has_given_its_pod():
    world = full_node()
    roll_out(world, "0")
    assert (num_started(world), successor(world)) == (0, "n1")


def test_another_pod_with_the_labels_of_the_daemon_set_frees_no_room_for_it():
    older = scheduled_at("2029-01-01T00:00:00Z")
    labels = dict(OLD.metadata.labels)
    server = a_pod("server", namespace=OLD.metadata.namespace, labels=labels, cpu="3", on="n1", status=older)
    world = full_node(server, service_cpu="700m")
    world.delete(server, OLD)
    assert successor(world, "200m", "other") == "n1"


@pytest.mark.parametrize("others", [[], [BROKEN]], ids=["alone", "beside a broken DaemonSet"])
def test_a_rollback_finds_the_room_of_the_old_pod(others):
    world = full_node(*others)
    world.advance(KEEP_S + 60)
    roll_out(world, "400m")
    assert successor(world, "400m") is None
    world.advance(KEEP_S - 30)
    world.update(a_daemon_set(cpu="300m", generation=3))
    assert (num_started(world), successor(world)) == (0, "n1")


def test_a_new_leader_in_the_middle_of_a_rollout_keeps_what_the_old_pod_requested():
    world = full_node(a_daemon_set(cpu="400m", generation=2))
    roll_out(world, "400m")
    assert num_started(world) == 0


def test_a_pod_that_can_never_fit_blocks_no_more_than_the_freed_room():
    world = full_node()
    roll_out(world, "400")
    world.update(a_node("n1", cpu="4200m"))
    world.advance(15)
    assert num_started(world) == 2


@pytest.mark.parametrize(("cpu", "started"), [("100m", 3), ("400m", 0)], ids=["smaller", "larger"])
def test_a_successor_that_fits_gets_its_own_request(cpu, started):
    world = full_node()
    world.advance(KEEP_S + 60)
    roll_out(world, cpu)
    world.update(a_node("n1", cpu="4100m"))
    world.advance(15)
    assert (num_started(world), successor(world, cpu)) == (started, "n1")


def test_edits_do_not_extend_a_handover():
    world = full_node()
    roll_out(world, "400m")
    for generation in range(3, 8):
        world.update(a_daemon_set(cpu="400m", generation=generation))
        world.advance(20)
        assert num_started(world) == 0
    world.advance(10)
    assert num_started(world) == 3


@pytest.mark.parametrize("status", [scheduled_at("2030-01-07T12:00:00Z"), {}], ids=["with its time", "without"])
@pytest.mark.parametrize(("stay_s", "started"), [(KEEP_S - 1, 3), (KEEP_S, 0)])
def test_only_a_pod_that_has_stayed_hands_its_room_over(stay_s, started, status):
    world = full_node(old=a_daemon_pod("n1", cpu="300m", status=status))
    world.advance(stay_s)
    roll_out(world, "400m")
    assert num_started(world) == started


def test_successors_that_fail_forever_get_the_room_for_one_wait():
    world = full_node()
    roll_out(world)
    for _ in range(5):
        assert successor(world) == "n1"
        world.advance(5)
        world.delete(OLD)
        world.advance(15)
    assert num_started(world) == 0
    world.advance(10)
    assert num_started(world) == 3


def test_the_handover_waits_until_the_node_is_ready_again():
    world = full_node(BROKEN)
    world.update(a_node("n1", cpu="4", taints=[Taint(key="node.kubernetes.io/not-ready", effect="NoSchedule")]))
    world.delete(OLD)
    world.advance(2 * KEEP_S)
    world.place(a_pod("attempt", cpu="1"))
    world.update(a_node("n1", cpu="4"))
    world.advance(15)
    assert (num_started(world), successor(world)) == (0, "n1")


def test_a_deleted_daemon_set_hands_nothing_over():
    world = full_node()
    roll_out(world, "400m")
    world.delete(a_daemon_set())
    world.advance(15)
    assert num_started(world) == 3
