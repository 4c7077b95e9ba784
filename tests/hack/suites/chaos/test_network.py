"""The verdict on the scenes of the network."""

import pytest
from hack.suites.chaos.network import JUDGED, KUBE_SCHEDULER, missed_goals
from hack.suites.chaos.network_plays import IdleCost, Outcome
from hack.suites.chaos.network_scenes import Goal

GOOD = Outcome(pods=40, longest_wait_s=10.0, in_flight_wait_s=36.0, wrong_bindings=0, full_lists=0, lost_leases=0)


def missed(result: Outcome | IdleCost, goal: Goal = Goal.PROMPT, beside: Outcome = GOOD) -> list[str]:
    return list(missed_goals(JUDGED, {JUDGED: result, KUBE_SCHEDULER: beside}, goal))


@pytest.mark.parametrize(
    ("figure", "value"), [("wrong_bindings", 1), ("lost_leases", 1), ("longest_wait_s", 10.1), ("in_flight_wait_s", 60)]
)
def test_a_bad_figure_fails_unless_the_goal_is_an_equally_bad_kube_scheduler(figure: str, value: float) -> None:
    bad = GOOD._replace(**{figure: value})
    assert missed(GOOD) == []
    (miss,) = missed(bad, beside=bad)
    assert miss.startswith(f"{figure} is {value}")
    assert missed(bad, Goal.AS_KUBE_SCHEDULER) == [miss]
    assert missed(bad, Goal.AS_KUBE_SCHEDULER, beside=bad) == []


def test_a_full_list_must_happen_and_may_delay_pods_but_cost_no_lease() -> None:
    listed = GOOD._replace(full_lists=18, longest_wait_s=20.0)
    assert missed(listed, Goal.FULL_LIST) == []
    assert missed(GOOD, Goal.FULL_LIST) == ["the fault caused no full list"]
    assert missed(listed._replace(lost_leases=1), Goal.FULL_LIST) == ["lost_leases is 1 (goal: at most 0)"]


def test_more_than_36_idle_requests_fail() -> None:
    assert missed(IdleCost(36.0, 40.0, 2.0)) == []
    assert missed(IdleCost(36.3, 40.0, 2.0)) == ["36.3 idle requests a minute (goal: 36)"]
