"""The measurement of the scenes of isolation, and their verdict."""

import math

import pytest
from hack.suites.chaos.cluster_view import Change
from hack.suites.chaos.network import JUDGED, KUBE_SCHEDULER, missed_goals
from hack.suites.chaos.network_scenes import Goal
from hack.suites.chaos.wait_ledger import CONCERNED, Isolation, WaitLedger
from testkit.live.manifests import a_pod

ENDED_S = 30.0
GOOD = Isolation(pods=9, longest_wait_s=1.0, outlasted=False, recovered_s=20.0, wrong_bindings=[], lost_leases=0)


def ledger_of(**bound_s):
    """All pods are created at second 10. The names tell which are concerned, and which are kube-scheduler's."""
    ledger = WaitLedger()
    for name, at_s in bound_s.items():
        labels = {CONCERNED: "true"} if name.startswith("held") else {}
        scheduler = KUBE_SCHEDULER if name == "foreign" else JUDGED
        changes = [(10.0, "")] if at_s is None else [(10.0, ""), (at_s, "node"), (at_s + 50, "node")]
        for seen_s, node in changes:
            pod = a_pod(name, labels=labels, schedulerName=scheduler, nodeName=node)
            ledger.take(Change("pods", pod, deleted=False, version=0, seen_s=seen_s))
    return ledger


def missed(result, goal=Goal.ISOLATED, beside=GOOD):
    return list(missed_goals(JUDGED, {JUDGED: result, KUBE_SCHEDULER: beside}, goal))


@pytest.mark.parametrize(
    ("bound_s", "surplus_pods", "cell"),
    [
        pytest.param({"a": 10.5, "held": 33.0, "foreign": 50.0}, 0, "0.5 s; 3.0 s; 0, 0", id="only own pods count"),
        pytest.param({"a": 32.0}, 0, ">20.0 s; 2.0 s; 0, 0", id="a wait outlasts the fault"),
        pytest.param({"a": None}, 0, ">20.0 s; never; 0, 0", id="a pod is never bound"),
        pytest.param({"held": 12.0}, 0, "-; 0.0 s; 0, 0", id="the fault concerns all pods"),
        pytest.param({"held1": 34.0, "held2": None}, 1, "-; 4.0 s; 0, 0", id="a pod above a limit stays pending"),
        pytest.param({"held1": None, "held2": None}, 1, "-; never; 0, 0", id="a pod within a limit stays pending"),
    ],
)
def test_the_cell_has_the_wait_of_unconcerned_pods_and_the_recovery(bound_s, surplus_pods, cell):
    assert str(ledger_of(**bound_s).isolation(JUDGED, ENDED_S, [], 0, surplus_pods)) == cell


def test_a_violation_counts_unless_it_names_a_pod_of_another_scheduler():
    own = ["pod a (1234) on node: room: pods: 4 of 3", "with pod a, team runs 3 pods", "device gpu-0: two claims"]
    violations = ["pod foreign (5678) on node: room: pods: 4 of 3", *own]
    assert ledger_of(a=11.0, foreign=11.0).isolation(JUDGED, ENDED_S, violations, 0).wrong_bindings == own


@pytest.mark.parametrize(
    ("figure", "value", "text"),
    [
        ("longest_wait_s", 1.1, "waited 1.1 s"),
        ("outlasted", True, "waited >1.0 s"),
        ("recovered_s", math.inf, "not bound within 60 s"),
        ("lost_leases", 1, "lost_leases is 1"),
        ("wrong_bindings", ["pod a is misplaced"], "pod a is misplaced"),
    ],
)
def test_a_bad_figure_fails_even_if_kube_scheduler_has_it_too(figure, value, text):
    bad = GOOD._replace(**{figure: value})
    assert missed(GOOD) == []
    (miss,) = missed(bad, beside=bad)
    assert text in miss


def test_a_start_may_take_15_seconds():
    assert missed(GOOD._replace(longest_wait_s=15.0), Goal.ISOLATED_AT_START) == []
    assert len(missed(GOOD._replace(longest_wait_s=15.1), Goal.ISOLATED_AT_START)) == 1


def test_the_goal_as_kube_scheduler_excuses_only_as_many_wrong_bindings_as_it_has():
    one = GOOD._replace(wrong_bindings=["a"])
    assert missed(one, Goal.AS_KUBE_SCHEDULER, beside=one) == []
    assert missed(one._replace(wrong_bindings=["a", "b"]), Goal.AS_KUBE_SCHEDULER, beside=one) == ["a", "b"]
