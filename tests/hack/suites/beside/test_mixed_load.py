"""The plan of the mixed load, its figures, and the suite's options and verdict."""

import os
from collections import Counter

import pytest
from hack.suites.beside.__main__ import has_failed, parse
from hack.suites.beside.figures import futile_evictions, share_in_use, spread
from hack.suites.beside.plan import CAPACITY_MILLI, NUM_NODES, RANKS, plan_of
from hack.suites.beside.stage import Faults, busy_processes
from testkit.live.pod_ledger import Life, PodLedger


def test_a_plan_follows_from_its_seed():
    assert plan_of(1, 30) == plan_of(1, 30) != plan_of(2, 30)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_plan_starts_on_nearly_full_nodes_and_has_all_kinds_of_work_on_both_sides(seed):
    plan = plan_of(seed, 100)
    used = Counter()
    for workload in plan.initial:
        for node in workload.nodes:
            used[node] += workload.cpu_milli
    assert max(used.values()) <= CAPACITY_MILLI / NUM_NODES
    assert used.total() >= 0.9 * CAPACITY_MILLI
    for is_ours in (True, False):
        steps = [each for _, each in plan.steps if each.is_ours == is_ours]
        assert {each.rank for each in steps} == set(RANKS)
        assert {each.is_job for each in steps} == {bool(each.volume_s) for each in steps} == {True, False}


def a_ledger(*lives):
    ledger = PodLedger(4000)
    ledger.lives = {each.name: each for each in lives}
    return ledger


@pytest.mark.parametrize(
    ("node", "is_admitted", "num_futile"),
    [
        pytest.param("here", True, 0, id="the preemptor runs there"),
        pytest.param("elsewhere", True, 1, id="it runs on another node"),
        pytest.param("here", False, 1, id="the kubelet has refused it"),
        pytest.param("", False, 1, id="it still waits"),
    ],
)
def test_an_eviction_is_futile_unless_its_preemptor_gets_resources_on_that_node(node, is_admitted, num_futile):
    ledger = a_ledger(Life("victim", "v", 1, 0, False, node="here"), Life("urgent", "u", 1, 0, False, node=node))
    ledger.evicted = ["victim"]
    ledger.admitted_s = {"urgent": 1.0} if is_admitted else {}
    event = {"regarding": {"uid": "v"}, "note": "Preempted by pod u on node here"}
    assert futile_evictions(ledger, [event, event]) == (num_futile, 1)


def test_cpus_are_in_use_from_a_pods_admission_until_it_leaves():
    half = CAPACITY_MILLI // 2
    ledger = a_ledger(Life("a", "a", half, 0, True), Life("b", "b", half, 0, True, left_s=15))
    ledger.admitted_s = {"a": 1.0, "b": 1.0}
    assert share_in_use(ledger, 10, 20) == 0.75


def test_waits_are_given_as_median_and_95th_percentile():
    assert spread(range(100, 0, -1)) == "50.5 / 95.0"
    assert spread([]) == "no pods"


@pytest.mark.parametrize(
    ("faults", "is_overloaded", "fails"),
    [
        pytest.param(Faults(0, 0), False, False, id="no fault"),
        pytest.param(Faults(1, 0), False, True, id="a refused pod"),
        pytest.param(Faults(1, 0), True, False, id="a refused pod under overload"),
        pytest.param(Faults(0, 1), True, True, id="a placeholder that is left under overload"),
        pytest.param(Faults(0, 0, hides_waits=True), True, True, id="a wait that the metrics miss"),
    ],
)
def test_the_verdict(faults, is_overloaded, fails):
    assert has_failed([Faults(0, 0), faults], is_overloaded=is_overloaded) == fails


def test_a_scene_that_needs_berth_cannot_be_asked_of_kube_scheduler_alone(capsys):
    with pytest.raises(SystemExit):
        parse(["--cast", "alone", "--only", "mixed", "restart"])
    assert "only Berth plays restart" in capsys.readouterr().err


def test_busy_processes_end_with_the_play():
    with busy_processes(2, os.getpgrp()) as processes:
        assert [each.poll() for each in processes] == [None, None]
    assert [each.returncode for each in processes] == [-9, -9]
