"""Preemption from the decision to the binding, and nominations that become invalid."""

import pytest
from testkit.live.manifests import a_node
from testkit.live.priorities import held, is_terminating, let_go, nominated, pod
from testkit.live.scene import ALONE, Scene, condition_of
from testkit.servers.client import NODES

from berth.api.json_objects import JsonObject

pytestmark = pytest.mark.timeout(300)

BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
SOON_S = 2.0  # the longest time from the end of a fault to the binding


@pytest.mark.slow
def test_just_enough_victims_are_evicted_and_the_preemptor_is_bound(ranked: Scene) -> None:
    ranked.create(a_node("node-a", cpu="4"), a_node("node-b", cpu="4"))
    low = ranked.create(*(pod(f"low-{i}", "low", nodeName="node-a") for i in range(4)))
    ranked.create(*(pod(f"mid-{i}", "mid", nodeName="node-b") for i in range(4)))
    (high,) = ranked.create(pod("high", "high", cpu="2"))
    assert ranked.bound("high")["high"] == "node-a"
    left = ranked.placements()
    assert len(left) == 7
    gone = [each for each in low if each["metadata"]["name"] not in left]
    for victim in gone:
        event = ranked.event("Preempted", victim)
        assert event["note"] == f"Preempted by pod {high['metadata']['uid']} on node node-a"
        assert (event["type"], event["action"]) == ("Normal", "Preempting")
        assert "related" not in event, "the victim's tenant must not see the name of another tenant's pod"
    assert ranked.overcommitted() == []


@pytest.mark.slow
def test_while_a_victim_terminates_the_preemptor_waits_and_no_other_pod_is_evicted(ranked: Scene) -> None:
    ranked.create(a_node("node-a", cpu="1"))
    ranked.create(held(pod("low", "low", nodeName="node-a")))
    ranked.create(pod("high", "high"))
    nominated(ranked, "high", "node-a")
    is_terminating(ranked, "low")
    target = condition_of(ranked.pod("low"), "DisruptionTarget")
    assert target is not None
    assert (target["status"], target["reason"]) == ("True", "PreemptionByScheduler")
    assert target["message"] == "default-scheduler: preempting to accommodate a higher priority pod"
    ranked.create(pod("mid", "mid"))
    ranked.unschedulable("mid", "0/1 nodes are available: 1 Insufficient cpu.")
    let_go(ranked, "low")
    ranked.bound("high", deadline_s=10 * SOON_S)
    assert ranked.placements() == {"high": "node-a"}


def test_a_disruption_budget_changes_the_victim(ranked: Scene) -> None:
    ranked.create(a_node("node-a", cpu="1"), a_node("node-b", cpu="1"))
    low = pod("low", "low", nodeName="node-a")
    low["metadata"]["labels"] = {"app": "kept"}
    budget: JsonObject = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget"}
    budget |= {"metadata": {"name": "kept", "namespace": "default"}}
    budget |= {"spec": {"maxUnavailable": 0, "selector": {"matchLabels": {"app": "kept"}}}}
    ranked.create(budget, low, pod("mid", "mid", nodeName="node-b"))
    try:
        # The module's scheduler could see the pod before the budget. A new one lists both before it decides.
        ranked.create(pod("high", "high", schedulerName="new"))
        ranked.start_scheduler(config={**ALONE, "profiles": [{"schedulerName": "new"}]})
        assert ranked.bound("high") == {"low": "node-a", "high": "node-b"}
    finally:
        ranked.api.delete(f"{BUDGETS}/kept")


@pytest.mark.slow
def test_a_pod_that_never_preempts_says_so(ranked: Scene) -> None:
    ranked.create(a_node("node-a", cpu="1"), pod("low", "low", nodeName="node-a"))
    ranked.create(pod("high", "patient"))
    # Before 1.37, DynamicResources adds its own PostFilter message.
    devices = "no new claims to deallocate, " if int(ranked.api.get("/version")["minor"]) < 37 else ""
    ranked.unschedulable(
        "high",
        f"0/1 nodes are available: 1 Insufficient cpu. {devices}preemption: "
        "not eligible due to preemptionPolicy=Never.",
    )
    assert ranked.placements() == {"low": "node-a"}


# -- faults -----------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_deleting_a_nominated_pod_frees_its_node_for_a_pending_pod(ranked: Scene) -> None:
    ranked.create(a_node("node-a", cpu="1"))
    ranked.create(held(pod("low", "low", nodeName="node-a")))
    ranked.create(pod("high", "high"))
    nominated(ranked, "high", "node-a")
    is_terminating(ranked, "low")
    ranked.create(pod("mid", "mid"))
    ranked.unschedulable("mid", "0/1 nodes are available: 1 Insufficient cpu.")
    ranked.delete_pod("high")
    let_go(ranked, "low")
    ranked.bound("mid", deadline_s=5 * SOON_S)


@pytest.mark.slow
def test_a_pod_whose_nominated_node_is_deleted_is_retried_at_once_and_gets_an_event(ranked: Scene) -> None:
    ranked.create(a_node("node-a", cpu="1"), a_node("node-b", cpu="1"))
    ranked.create(held(pod("low", "low", nodeName="node-a")), held(pod("mid", "mid", nodeName="node-b")))
    (high,) = ranked.create(pod("high", "high"))
    nominated(ranked, "high", "node-a")
    ranked.api.delete(f"{NODES}/node-a")
    nominated(ranked, "high", "node-b")
    event = ranked.event("NominationGivenUp", high)
    assert event["note"] == "Nomination for node node-a given up: node node-a is gone"
    let_go(ranked, "mid")
    let_go(ranked, "low")
    assert ranked.bound("high")["high"] == "node-b"
