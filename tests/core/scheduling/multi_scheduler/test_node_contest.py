"""Both sides of the wait for another scheduler: no contested node is overcommitted, and no other pod is delayed."""

import pytest
from testkit.builders.storage import claim
from testkit.drivers.other_scheduler import TwoSchedulers
from testkit.drivers.shared_nodes import theirs

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.pod import PodResourceClaim
from berth.api.selectors import LabelSelector
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.testing.builders import a_pod

GOAL_S = 2


def probe(world, seconds, each_half_second=lambda: None, **pod):
    for _ in range(2 * seconds):
        each_half_second()
        world.ours(**pod).go(0.5)
    return world


# -- nodes that are not contested -------------------------------------------------------------------------------------

BURSTS = {
    "each pod has a label of its own": ["250m"] * 400,
    "each pod has a request of its own": [f"{100 + number}m" for number in range(400)],
    "a few pods are large": ["100m"] * 390 + ["8"] * 10,
}


@pytest.mark.parametrize("pool", ["shared", "own"])
@pytest.mark.parametrize("cpus", BURSTS.values(), ids=BURSTS)
def test_a_burst_in_a_mostly_empty_cluster_delays_no_pod(cpus, pool):
    world = TwoSchedulers(shared=(40, 32), own=(2, 32)).burst(cpus).go(0.5)
    probe(world, 2, pool=pool).drain()
    assert (world.longest_wait_s, world.overcommitted()) == (0, [])


def test_new_empty_nodes_do_not_make_a_scheduler_that_spreads_look_as_if_it_packed():
    world = TwoSchedulers(shared=(20, 32)).burst(["4"] * 80).drain().add_nodes("shared", 3, 32)
    probe(world.burst(["250m"] * 300).go(0.5), 2).drain()
    assert (world.longest_wait_s, world.overcommitted()) == (0, [])


def test_a_burst_delays_no_pod_that_only_the_large_nodes_of_a_mixed_cluster_can_take():
    world = TwoSchedulers(shared=(60, 4)).add_nodes("shared", 2, 96).burst(["250m"] * 400).go(0.5)
    probe(world, 2, cpu="8").drain()
    assert (world.longest_wait_s, world.overcommitted()) == (0, [])


def test_a_steady_stream_above_the_rate_limit_delays_no_pod():
    world = TwoSchedulers(shared=(20, 32), burst=10)
    probe(world, 6, lambda: world.burst(["250m"] * 35))
    assert (world.longest_wait_s, world.drain().overcommitted()) == (0, [])


@pytest.mark.parametrize(
    ("name", "starts_per_s", "is_tried"),
    [("other", 1, True), ("other", 4, True), ("volcano", 15, True), ("volcano", 1, False), ("yunikorn", 4, False)],
)
def test_a_queue_that_could_fill_the_cluster_but_starts_its_pods_slowly_is_no_backlog(name, starts_per_s, is_tried):
    world = TwoSchedulers(shared=(20, 32), name=name, qps=starts_per_s, burst=2)
    world.decide(world.queue_up(["2"] * 300, is_tried=is_tried)).go(11)
    assert probe(world, 2).go(GOAL_S).longest_wait_s < 1


def test_a_busy_queue_for_a_full_pool_delays_no_pod_on_other_nodes():
    world = TwoSchedulers(shared=(4, 32), ci=(1, 200), qps=10, burst=2)
    world.decide(world.queue_up(["1"] * 150, "ci")).go(2)
    assert probe(world, 2).longest_wait_s == 0


def term(app):
    terms = (PodAffinityTerm(label_selector=LabelSelector(match_labels={"app": app}), topology_key="pool"),)
    return PodAffinity(required_during_scheduling_ignored_during_execution=terms)


STUCK = {
    "its volume is missing": {"volumes": (claim("missing"),)},
    "its device claim is missing": {"resource_claims": (PodResourceClaim(name="gpu", resource_claim_name="missing"),)},
    "it repels a running pod": {"affinity": Affinity(pod_anti_affinity=term("web"))},
}


@pytest.mark.parametrize("is_tried", [True, False])
@pytest.mark.parametrize("spec", STUCK.values(), ids=STUCK)
def test_a_stuck_foreign_pod_makes_no_pod_wait_for_a_burst_in_another_pool_if(spec, is_tried):
    world = TwoSchedulers(shared=(1, 8), ci=(5, 64), burst=20)
    world.add(a_pod("web", on="shared-0", cpu="0", labels={"app": "web"}), a_pod("job", on="shared-0", cpu="1"))
    world.add(theirs("database", "7", is_tried=is_tried, spec=spec)).go(5).burst(["100m"] * 200, "ci").go(0.5)
    assert world.end("job").ours("2").pending() == []


# -- contested nodes --------------------------------------------------------------------------------------------------


def filling_small_pool(**options):
    """Identical pods of the other scheduler fill a small pool of a large cluster."""
    world = TwoSchedulers(shared=(150, 32), small=(5, 40), **{"burst": 20, **options})
    return world.burst(["1"] * 200, "small", labels={"app": "web"}).go(0.5)


@pytest.mark.parametrize("priority", [0, 1000])
@pytest.mark.parametrize("qps", [50, 5])
def test_a_burst_that_fills_a_small_pool_overcommits_no_node(qps, priority):
    world = filling_small_pool(qps=qps).ours("2", "small", priority=priority, spec={"preemption_policy": "Never"})
    assert (world.drain().overcommitted(), world.pending()) == ([], ["own-0"])


def test_a_pod_starts_soon_after_the_backlog_if_its_node_is_contested_but_does_not_fill():
    world = TwoSchedulers(shared=(5, 40), burst=20).burst(["1"] * 170).go(0.5).ours().drain()
    assert 2 < world.longest_wait_s < 2.5 + GOAL_S
    assert world.overcommitted() == []


def test_unschedulable_pods_that_fill_new_nodes_overcommit_none():
    world = TwoSchedulers(shared=(0, 40), burst=20)
    pods = world.queue_up(["1"] * 200)
    world.go(5).add_nodes("shared", 5, 40).decide(pods).go(1.5)
    assert world.ours("2").drain().overcommitted() == []


def test_unschedulable_pods_count_in_full_if_their_rules_may_keep_them_off_the_other_free_nodes():
    world = TwoSchedulers(shared=(20, 16), zone=(1, 16))
    world.add(a_pod("database", on="zone-0", cpu="16", labels={"app": "database"}))
    world.add(*(theirs(f"near-{i}", spec={"affinity": Affinity(pod_affinity=term("database"))}) for i in range(14)))
    assert world.go(5).add_nodes("zone", 1, 16).ours("4", "zone").pending() == ["own-0"]


def test_the_only_empty_node_of_a_busy_cluster_gets_the_first_pods_of_a_burst():
    world = TwoSchedulers(shared=(40, 32), burst=1)
    world.add(*(a_pod(f"busy-{i}", on=f"shared-{i}", cpu="22") for i in range(40)))
    assert world.add_nodes("shared", 1, 32).burst(["1"] * 60).go(0.1).ours("12").drain().overcommitted() == []


def test_a_system_critical_pod_waits_for_no_backlog():
    assert filling_small_pool().ours("2", "small", priority=SYSTEM_CRITICAL).go(1).pending() == []


@pytest.mark.parametrize("stalls_after_s", [0, 0.3, 1.5])
@pytest.mark.parametrize("stall_s", [3, 12])
def test_a_stalled_api_server_is_no_pause_of_the_other_scheduler(stalls_after_s, stall_s):
    world = filling_small_pool().ours("2", "small").go(stalls_after_s)
    world.is_stalled = True
    world.go(stall_s).is_stalled = False
    assert world.drain().overcommitted() == []


def test_a_scheduler_that_stops_in_its_backlog_delays_a_pod_only_briefly():
    world = filling_small_pool().ours("2", "small")
    world._line.clear()
    assert world.go(GOAL_S).pending() == []


def test_a_long_wait_is_counted_and_names_the_other_scheduler():
    world = filling_small_pool(qps=5).ours("2", "small").go(5)
    assert world.scheduler.counts().held_back["contested"] == 1
    assert world.go(7).scheduler.counts().held_back["other_scheduler"] == 1
    (note,) = (each.note for each in world.recorded if each.reason == "FailedScheduling")
    assert note.startswith("waiting for another scheduler (other), whose pending pods could get the same resources")


# -- a scheduler that packs -------------------------------------------------------------------------------------------


def test_a_scheduler_that_packs_overcommits_none_of_the_nodes_that_it_fills_next():
    world = TwoSchedulers(shared=(24, 32), packs=True).burst(["1"] * 300, labels={}).go(0.2)
    for _ in range(20):
        world.ours()
    assert world.drain().overcommitted() == []


def test_no_pod_on_the_emptiest_nodes_waits_for_its_backlog_if_the_fuller_ones_have_slots_for_its_pods():
    world = TwoSchedulers(shared=(24, 32)).burst(["8"] * 20).drain()
    world._packs = True
    probe(world.go(6).burst(["1"] * 300).go(0.2), 2).drain()
    assert (world.longest_wait_s < 1, world.overcommitted()) == (True, [])
