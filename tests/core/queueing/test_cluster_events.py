"""The cluster events that an update of a pod or node causes."""

from typing import Any

import pytest
from testkit.builders.config import features_of, row_of
from testkit.builders.queueing import BOTH, NEWEST, make_pod

from berth.api.meta import Condition, ObjectMeta
from berth.api.node import Node, NodePodPreemptionPolicy, NodeSpec, NodeStatus, Taint
from berth.api.pod import (
    ContainerStatus,
    PodExtendedResourceClaimStatus,
    PodResourceClaimStatus,
    PodStatus,
    ResourceRequirements,
)
from berth.api.requests import RequestRules
from berth.core.config.features import Behaviours, FeatureGates
from berth.core.framework.events import Action
from berth.core.queueing.cluster_events import detect_node_changes, detect_pod_changes, is_edited

GATES = FeatureGates(specs={}, values={"NodeDeclaredFeatures": True})
NO_GATES = FeatureGates(specs={}, values={"NodeDeclaredFeatures": False})


def claims(*names: str) -> PodStatus:
    return PodStatus(resource_claim_statuses=tuple(PodResourceClaimStatus(name=name) for name in names))


POD_CHANGES: dict[str, tuple[dict[str, Any], dict[str, Any], list[str]]] = {
    "a label": ({}, {"labels": {"a": "b"}}, ["UpdatePodLabel"]),
    "requests go down": ({"requests": {"cpu": "2"}}, {"requests": {"cpu": "1"}}, ["UpdatePodScaleDown"]),
    "a request disappears": ({"requests": {"cpu": "2"}}, {}, ["UpdatePodScaleDown"]),
    "requests go up": ({"requests": {"cpu": "1"}}, {"requests": {"cpu": "2"}}, ["UpdatePodScaleUp"]),
    "one request goes down, another up": (
        {"requests": {"cpu": "2", "memory": "1Gi"}},
        {"requests": {"cpu": "1", "memory": "2Gi"}},
        ["UpdatePodScaleDown", "UpdatePodScaleUp"],
    ),
    "the same request in other words": ({"requests": {"cpu": "1"}}, {"requests": {"cpu": "1000m"}}, ["Update"]),
    "less than a thousandth": ({"requests": {"cpu": "999500u"}}, {"requests": {"cpu": "999100u"}}, ["Update"]),
    "a label and requests": (
        {"requests": {"cpu": "2"}},
        {"requests": {"cpu": "1"}, "labels": {"a": "b"}},
        ["UpdatePodLabel", "UpdatePodScaleDown"],
    ),
    "an annotation": ({}, {"annotations": {"a": "b"}}, ["Update"]),
    "the last gate goes": ({"gates": ["a", "b"]}, {}, ["UpdatePodSchedulingGatesEliminated"]),
    "one of two gates goes": ({"gates": ["a", "b"]}, {"gates": ["b"]}, ["Update"]),
    "a toleration more": ({"tolerations": 1}, {"tolerations": 2}, ["UpdatePodToleration"]),
    "claims are generated": ({}, {"status": claims("a")}, ["UpdatePodGeneratedResourceClaim"]),
    "claims change places": (
        {"status": claims("a", "b")},
        {"status": claims("b", "a")},
        ["UpdatePodGeneratedResourceClaim"],
    ),
    "a claim for extended resources": (
        {},
        {"status": PodStatus(extended_resource_claim_status=PodExtendedResourceClaimStatus(resource_claim_name="c"))},
        ["UpdatePodGeneratedResourceClaim"],
    ),
    "nothing": ({}, {}, ["Update"]),
}
RESOURCES = {
    "1.36, the waiting pod": ("1.36", True, "", "UnschedulablePod"),
    "1.36, another waiting pod": ("1.36", False, "", "UnschedulablePod"),
    "1.37, the waiting pod": ("1.37", True, "", "TargetPod"),
    "1.37, another waiting pod": ("1.37", False, "", "UnscheduledPod"),
    "1.36, a placed pod": ("1.36", False, "node1", "AssignedPod"),
    "1.37, a placed pod": ("1.37", False, "node1", "AssignedPod"),
}


@pytest.mark.parametrize(("version", "own", "node_name", "resource"), RESOURCES.values(), ids=RESOURCES)
@pytest.mark.parametrize(("old", "new", "expected"), POD_CHANGES.values(), ids=POD_CHANGES)
def test_an_update_of_a_pod(
    version: str,
    own: bool,
    node_name: str,
    resource: str,
    old: dict[str, Any],
    new: dict[str, Any],
    expected: list[str],
) -> None:
    behaviours = BOTH[version]
    if not behaviours.pod_scale_up_event:
        expected = [action for action in expected if action != "UpdatePodScaleUp"] or ["Update"]
    events = detect_pod_changes(
        make_pod(**old), make_pod(**new, node_name=node_name), behaviours, pod_rules(behaviours), own=own
    )
    assert [event.label for event in events] == [resource + action for action in expected]


def test_a_resize_counts_what_the_node_has_granted() -> None:
    granted = ResourceRequirements(requests={"cpu": "4"})
    holding = PodStatus(container_statuses=(ContainerStatus(name="c", resources=granted),))
    before = make_pod(requests={"cpu": "2"}, node_name="n", status=holding)
    after = make_pod(requests={"cpu": "2"}, node_name="n")
    (event,) = detect_pod_changes(before, after, NEWEST, pod_rules(NEWEST))
    assert event.action is Action.UPDATE_POD_SCALE_DOWN


def node(
    *,
    unschedulable: bool = False,
    taints: tuple[Taint, ...] = (),
    labels: dict[str, str] | None = None,
    annotations: dict[str, str] | None = None,
    **status: Any,
) -> Node:
    return Node(
        metadata=ObjectMeta(name="n", labels=labels or {}, annotations=annotations or {}),
        spec=NodeSpec(unschedulable=unschedulable, taints=taints),
        status=NodeStatus(**status),
    )


def ready(status: str, heartbeat: str = "") -> tuple[Condition, ...]:
    return (Condition(type="Ready", status=status, last_probe_time=heartbeat),)


NODE_CHANGES = {
    "nothing": (node(), node(), []),
    "uncordoned": (node(unschedulable=True), node(), ["UpdateNodeTaint"]),
    "cordoned": (node(), node(unschedulable=True), []),
    "fewer devices": (
        node(allocatable={"example.com/d": "2"}),
        node(allocatable={"example.com/d": "1"}),
        ["UpdateNodeAllocatable"],
    ),
    "the same amount in other words": (
        node(allocatable={"memory": "1Gi"}),
        node(allocatable={"memory": "1024Mi"}),
        [],
    ),
    "another resource": (node(allocatable={"a": "1"}), node(allocatable={"b": "1"}), ["UpdateNodeAllocatable"]),
    "a label": (node(), node(labels={"a": "b"}), ["UpdateNodeLabel"]),
    "the value of a taint": (
        node(taints=(Taint(key="k", value="a"),)),
        node(taints=(Taint(key="k", value="b"),)),
        ["UpdateNodeTaint"],
    ),
    "an annotation": (node(), node(annotations={"a": "b"}), ["UpdateNodeAnnotation"]),
    "a condition goes": (node(conditions=ready("True")), node(), ["UpdateNodeCondition"]),
    "a condition changes": (
        node(conditions=ready("True")),
        node(conditions=ready("False")),
        ["UpdateNodeCondition"],
    ),
    "a heartbeat": (node(conditions=ready("True", "1")), node(conditions=ready("True", "2")), []),
    "a label and a taint": (
        node(),
        node(labels={"a": "b"}, taints=(Taint(key="k"),)),
        ["UpdateNodeLabel", "UpdateNodeTaint"],
    ),
    "uncordoned and other taints": (
        node(unschedulable=True, taints=(Taint(key="k"),)),
        node(),
        ["UpdateNodeTaint", "UpdateNodeTaint"],
    ),
    "a feature more": (node(), node(declared_features=("a",)), ["UpdateNodeDeclaredFeature"]),
    "a feature less": (node(declared_features=("a",)), node(), ["UpdateNodeDeclaredFeature"]),
    "other features": (
        node(declared_features=("a",)),
        node(declared_features=("b",)),
        ["UpdateNodeDeclaredFeature"],
    ),
}


@pytest.mark.parametrize(("old", "new", "expected"), NODE_CHANGES.values(), ids=NODE_CHANGES)
def test_an_update_of_a_node(old: Node, new: Node, expected: list[str]) -> None:
    assert [event.label for event in detect_node_changes(old, new, GATES)] == ["Node" + action for action in expected]


def test_features_of_nodes_are_not_looked_at_with_the_gate_off() -> None:
    assert detect_node_changes(node(), node(declared_features=("a",)), NO_GATES) == []


def pod_rules(behaviours: Behaviours) -> RequestRules:
    return RequestRules(use_status=True, resize_by_totals=behaviours.resize_footprint_is_max_of_totals)


@pytest.mark.parametrize(
    ("new_cpu", "old_node", "label"),
    [
        ("999100u", "n", "TargetPodUpdatePodScaleDown"),
        ("2", "n", "TargetPodUpdate"),
        ("2", "", "AssignedPodUpdate"),
    ],
    ids=["less than a thousandth counts", "growth has no event", "the queued pod is bound"],
)
def test_an_update_of_a_queued_pod_with_a_node_on_1_38(new_cpu, old_node, label):
    behaviours = features_of(row_of("1.38"), {}).behaviours
    old = make_pod(requests={"cpu": "999500u"}, node_name=old_node)
    new = make_pod(requests={"cpu": new_cpu}, node_name="n")
    assert [event.label for event in detect_pod_changes(old, new, behaviours, pod_rules(behaviours), own=True)] == [
        label
    ]


def test_a_change_of_the_preemption_policy_is_an_event():
    new = Node(spec=NodeSpec(pod_preemption_policy=NodePodPreemptionPolicy(disable_resize_preemption=("a",))))
    assert [event.label for event in detect_node_changes(Node(), new, GATES)] == ["NodeUpdateNodePreemptionPolicy"]


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        pytest.param({"labels": {"a": "b"}}, True, id="a label is an edit"),
        pytest.param({"annotations": {"a": "b"}}, True, id="so is an annotation"),
        pytest.param({"tolerations": 1}, True, id="so is a change of the spec"),
        pytest.param({"status": claims("gpu")}, True, id="so is a generated claim"),
        pytest.param({"nominated": "n1"}, False, id="a nomination is not"),
    ],
)
def test_which_updates_edit_a_pod(change: dict[str, Any], expected: bool) -> None:
    assert is_edited(make_pod(), make_pod(**change)) is expected
