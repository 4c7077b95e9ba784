"""DaemonSetRoom together with quotas, gangs and reservations, on two nodes of 4 CPUs."""

import pytest
from testkit.builders.daemon_sets import a_daemon_pod, a_daemon_set

from berth.testing import a_node, a_pod, a_pod_group, a_world, an_object

NODES = ("n1", "n2")
CONFIG = {
    "profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": "CapacityScheduling"}, {"name": "DaemonSetRoom"}]}}}]
}
KEEP_S = 120


def a_quota(team, cpu):
    return an_object("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", team, namespace=team, spec={"min": {"cpu": cpu}})


def small_job(number, **fields):
    return a_pod(f"s{number}", namespace="owner", cpu="1", spec={"active_deadline_seconds": 3600}, **fields)


def world_of(*objects):
    quotas = [a_quota("owner", "16"), a_quota("borrower", "0")]
    nodes = [a_node(name, cpu="4") for name in NODES]
    return a_world(*nodes, *quotas, *objects, config=CONFIG, gates={"GenericWorkload": True})


def submit_gang(world, cpu):
    members = [a_pod(f"m{number}", namespace="owner", cpu=cpu, group="job") for number in range(2)]
    world.update(a_pod_group(namespace="owner", min_count=2), *members)
    return members


def placed(world, pods):
    assert world.faults == []
    return [pod for pod in pods if world.outcome(pod).node]


def test_a_gang_reclaims_from_a_healthy_daemon_set():
    daemon_pods = [a_daemon_pod(name, cpu="2") for name in NODES]
    world = world_of(a_quota("logging", "0"), a_daemon_set(cpu="2"), *daemon_pods)
    members = submit_gang(world, "3")
    world.advance(30)
    assert (placed(world, members), len(world.evicted)) == (members, 2)


@pytest.mark.parametrize("cpu", [2, 4])
@pytest.mark.parametrize("is_gang", [False, True], ids=["a pod", "a gang"])
def test_a_reclaim_evicts_nobody_for_a_broken_daemon_set(is_gang, cpu):
    borrowers = [a_pod(f"b{number}", namespace="borrower", cpu="1", on=NODES[number % 2]) for number in range(8)]
    world = world_of(a_daemon_set(), *borrowers)
    pods = submit_gang(world, str(cpu)) if is_gang else [a_pod(namespace="owner", cpu=str(cpu))]
    if not is_gang:
        world.update(*pods)
    world.advance(30)
    assert (placed(world, pods), len(world.evicted)) == (pods, cpu * len(pods))


@pytest.mark.slow
@pytest.mark.parametrize("is_gang", [False, True], ids=["a pod", "a gang"])
def test_a_job_keeps_its_drained_nodes_during_a_wait(is_gang):
    running = [small_job(number, on=NODES[number // 4]) for number in range(8)]
    world = world_of(a_daemon_set(nodeSelector={"agent": "yes"}), *running)
    pods = submit_gang(world, "4") if is_gang else [a_pod(namespace="owner", cpu="4")]
    if not is_gang:
        world.update(*pods)
    world.advance(1)
    later = [small_job(number) for number in range(10, 18)]
    world.update(*later)
    world.advance(1500)
    (reservation,) = world._scheduler.dry_runs().cluster.reservations
    *drained, last = [job for number, job in enumerate(running) if NODES[number // 4] in reservation.node_names]
    world.delete(*drained)
    world.update(*(a_node(name, cpu="4", labels={"agent": "yes"}) for name in NODES))
    world.advance(30)
    world.delete(last)
    world.advance(30)
    assert placed(world, [*pods, *later]) == []
    world.advance(KEEP_S - 15)
    assert placed(world, [*pods, *later]) == pods


def test_a_new_leader_reserves_nodes_during_its_first_wait():
    old = {"creation_timestamp": "2030-01-07T11:00:00Z"}
    group = a_pod_group(namespace="owner", min_count=2, metadata={"creationTimestamp": "2030-01-07T11:00:00Z"})
    members = [a_pod(f"m{number}", namespace="owner", cpu="4", group="job", metadata=old) for number in range(2)]
    later = [small_job(number) for number in range(10, 18)]
    world = world_of(a_daemon_set(), small_job(0, on="n1"), group, *members, *later)
    world.advance(200)
    world.delete(small_job(0))
    world.advance(30)
    assert placed(world, [*members, *later]) == members


@pytest.mark.slow
@pytest.mark.usefixtures("without_reports")
@pytest.mark.parametrize("run_s", [15, 2 * 86400], ids=["it crashes forever", "it runs for days"])
def test_a_gang_waits_for_a_broken_daemon_set_only_at_its_first_start(run_s):
    world = world_of(a_daemon_set())
    members = submit_gang(world, "4")
    world.advance(KEEP_S + 15)
    for _ in range(5):
        assert placed(world, members) == members
        world.advance(run_s)
        world.delete(*members)
        members = submit_gang(world, "4")
        world.advance(15)


@pytest.mark.slow
def test_a_rollout_gets_its_room_beside_a_job_that_never_ends():
    endless = [a_pod(f"e-{name}", namespace="owner", cpu="3", on=name) for name in NODES]
    world = world_of(a_daemon_set(), *map(a_daemon_pod, NODES), *endless)
    waiting = [*submit_gang(world, "1"), a_pod("small", namespace="borrower", cpu="1")]
    world.update(waiting[-1])
    world.advance(3600)
    world.update(a_daemon_set(generation=2))
    for name in NODES:
        world.delete(a_daemon_pod(name))
        world.advance(20)
        assert world.place(a_daemon_pod(name, is_bound=False)).node == name
    assert (placed(world, waiting), world.evicted) == ([], [])


@pytest.mark.slow
@pytest.mark.parametrize("is_broken", [False, True], ids=["with a rollout", "with a broken DaemonSet"])
def test_a_starving_gang_gets_its_reservation(is_broken):
    """Without a reservation, each small job that ends would be replaced by a waiting one."""
    running = [small_job(number, on=NODES[number % 2]) for number in range(8 if is_broken else 6)]
    high = an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=1000)
    world = world_of(
        a_daemon_set(priorityClassName="high"), high, *([] if is_broken else map(a_daemon_pod, NODES)), *running
    )
    members = submit_gang(world, "4" if is_broken else "3")
    world.advance(1)
    later = [small_job(number) for number in range(10, 14)]
    world.update(*later)
    world.advance(1800)
    assert list(world._scheduler.dry_runs().cluster.reservations)
    for number, job in enumerate(running):
        world.delete(job)
        if not is_broken and number < len(NODES):
            world.delete(a_daemon_pod(NODES[number]))
            world.advance(10)
            assert world.place(a_daemon_pod(NODES[number], is_bound=False, priority=1000)).node == NODES[number]
        world.advance(60)
    assert (placed(world, [*members, *later]), world.evicted) == (members, [])
