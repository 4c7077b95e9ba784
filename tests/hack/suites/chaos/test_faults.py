"""The faults that a plan draws are repeatable, and follow the rates."""

import pytest
from hack.suites.chaos.faults import CALM, ROUGH, FaultKind, FaultPlan, Rates


def draws(plan: FaultPlan, count: int, verb: str = "create", resource: str = "pods/binding") -> list[str]:
    return [f"{fault.kind} {fault.status}" for fault in (plan.of_request(verb, resource) for _ in range(count))]


def test_the_same_seed_gives_the_same_faults() -> None:
    assert draws(FaultPlan(7, ROUGH), 200) == draws(FaultPlan(7, ROUGH), 200)


def test_another_seed_gives_other_faults() -> None:
    assert draws(FaultPlan(7, ROUGH), 200) != draws(FaultPlan(8, ROUGH), 200)


def test_the_faults_of_one_resource_do_not_depend_on_requests_for_another() -> None:
    alone = FaultPlan(7, ROUGH)
    mixed = FaultPlan(7, ROUGH)
    expected = draws(alone, 50)
    found = []
    for _ in range(50):
        mixed.of_request("list", "nodes")
        found += draws(mixed, 1)
    assert found == expected


def test_faults_are_about_as_frequent_as_asked() -> None:
    plan = FaultPlan(1, Rates(refuse=0.2, cut_after=0.1))
    kinds = [plan.of_request("create", "pods").kind for _ in range(4000)]
    assert 700 < kinds.count(FaultKind.REFUSE) < 900
    assert 320 < kinds.count(FaultKind.CUT_AFTER) < 480


def test_reads_are_not_lost_after_commit() -> None:
    plan = FaultPlan(1, Rates(after_commit=0.5, cut_after=0.5))
    assert {plan.of_request("list", "pods").kind for _ in range(50)} == {FaultKind.NOTHING}


def test_only_lists_and_watches_get_410() -> None:
    plan = FaultPlan(1, Rates(refuse=1.0))
    assert "refuse 410" not in draws(plan, 100, "get", "pods")
    assert "refuse 410" not in draws(plan, 100, "patch", "pods")
    assert "refuse 410" in draws(plan, 100, "watch", "pods")


def test_spared_resources_and_healed_plans_have_no_faults() -> None:
    plan = FaultPlan(1, Rates(refuse=1.0), spared=frozenset({"leases"}))
    assert plan.of_request("update", "leases").kind is FaultKind.NOTHING
    assert plan.of_request("update", "nodes/status").kind is FaultKind.REFUSE
    plan.heal()
    assert plan.rates == CALM
    assert plan.of_request("update", "nodes/status").kind is FaultKind.NOTHING
    assert plan.counts.total() == 1


def test_a_rate_outside_0_to_1_is_refused() -> None:
    with pytest.raises(ValueError, match=r"rates are from 0 to 1, got \{'refuse': 2\.0\}"):
        Rates(refuse=2.0)
