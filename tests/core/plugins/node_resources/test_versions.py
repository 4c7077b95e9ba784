"""The rules for requests and resource scores that differ between versions of Kubernetes."""

import pytest
from testkit.builders.objects import a_handle

from berth.api.pod import ResourceRequirements
from berth.core.framework.events import Hint
from berth.core.plugins.node_resources.fit_hints import FitHints
from berth.testing import a_node, a_pod, a_world


@pytest.mark.parametrize(("minor", "score"), [("1.34", 87), ("1.35", 87), ("1.36", 68), ("1.38", 68)])
@pytest.mark.parametrize("count", [2, 20])
def test_the_balance_counts_before_1_36_and_then_its_change(minor, score, count):
    nodes = [a_node(f"n{i}", cpu="4", memory="4Gi") for i in range(count)]
    scores = a_world(*nodes, kubernetes=minor).place(a_pod(cpu="2", memory="1Gi")).scores
    assert set(scores["NodeResourcesBalancedAllocation"].values()) == {score}
    assert ("DynamicResources" in scores) is (minor != "1.34")


@pytest.mark.parametrize(("minor", "score"), [("1.37", 96), ("1.38", 72)])
def test_the_score_counts_pod_level_requests_since_1_38(minor, score):
    world = a_world(*(a_node(name, cpu="4", memory="4Gi") for name in "ab"), kubernetes=minor)
    pod = a_pod(spec={"resources": ResourceRequirements(requests={"cpu": "2"})})
    assert world.place(pod).scores["NodeResourcesFit"]["a"] == score


@pytest.mark.parametrize(("cpu", "node"), [("1", "n1"), ("1001m", None)])
def test_the_totals_in_a_pods_status_include_its_overhead(cpu, node):
    totals = {"allocated_resources": {"cpu": "3"}, "resources": ResourceRequirements(requests={"cpu": "2"})}
    shrinking = a_pod("old", on="n1", cpu="1", spec={"overhead": {"cpu": "500m"}}, status=totals)
    assert a_world(a_node(cpu="4"), shrinking, kubernetes="1.38").place(a_pod(cpu=cpu)).node == node


def test_huge_requests_fill_a_node_until_their_pods_are_gone():
    huge = [a_pod(name, on="n1", cpu="1e30") for name in "ab"]
    world = a_world(a_node(cpu="4"), *huge, kubernetes="1.38")
    assert world.place(a_pod(cpu="1")).refused == {"n1": "Insufficient cpu"}
    world.delete(huge[0])
    assert world.place(a_pod(cpu="1")).node is None
    world.delete(huge[1])
    assert world.place(a_pod(cpu="4")).node == "n1"


@pytest.mark.parametrize(
    ("minor", "nominated", "hint"), [("1.37", "n1", Hint.SKIP), ("1.38", "n1", Hint.QUEUE), ("1.38", "n2", Hint.SKIP)]
)
def test_a_pod_is_woken_if_its_nominated_node_becomes_too_small(minor, nominated, hint):
    handle = a_handle(minor=minor)
    pod = handle.cluster.info(a_pod(cpu="4", nominated=nominated))
    assert FitHints(handle).after_node(pod, a_node(cpu="4"), a_node(cpu="2")) is hint


def test_a_pod_is_woken_if_its_nominated_node_becomes_too_small_in_every_resource():
    handle = a_handle(minor="1.38")
    large, small = (dict.fromkeys(("cpu", "memory", "ephemeral-storage", "pods"), amount) for amount in "42")
    pod = handle.cluster.info(a_pod(cpu="4", memory="4", requests={"ephemeral-storage": "4"}, nominated="n1"))
    assert FitHints(handle).after_node(pod, a_node(allocatable=large), a_node(allocatable=small)) is Hint.QUEUE


@pytest.mark.parametrize("count", [2, 20], ids=["few nodes", "many nodes"])
def test_ordinary_requests_keep_their_score_where_huge_sums_are_capped(count):
    nodes = [a_node(f"n{i}", cpu="4", memory="4Gi") for i in range(count)]
    scores = a_world(*nodes, kubernetes="1.38").place(a_pod(cpu="1", memory="1Gi")).scores
    assert set(scores["NodeResourcesFit"].values()) == {75}
