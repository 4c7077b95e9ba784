"""Devices that take CPU and memory of their node, from a pod's creation to its binding."""

import pytest
from testkit.live.device_claims import GPU, a_device_claim, a_device_class, a_pod_asking, a_pod_with, a_slice
from testkit.live.manifests import a_node, a_pod

from berth.testing import a_pod_group, a_world

EXTRA = "extraNodeAllocatableResources"
STALE = [{"containerName": "", "requests": {"cpu": "4"}, "limits": {"cpu": "4"}}]
OVERHEAD = {"cpu": {"overhead": {"perPod": "1", "perContainer": "500m"}}}


def cores(each):
    return {"cpu": {"mapping": {"deviceMultiplier": each}}}


def a_host(name="n1", takes=None, *, cpu="4", declares=True, **device):
    """A node with four equal devices."""
    node = a_node(name, cpu=cpu)
    if declares:
        node["status"]["declaredFeatures"] = ["DRAExtraNodeAllocatableResources"]
    return node, a_slice(name, "d0", "d1", "d2", "d3", nodeAllocatableResources=takes or cores("3"), **device)


def world_of(*objects, **gates):
    gates = {"DRANodeAllocatableResources": True, **gates}
    claims = map(a_device_claim, "abc")
    return a_world(a_device_class(resource=GPU), *claims, *objects, kubernetes="1.38", gates=gates)


def test_a_bound_pod_reports_its_devices_cores_and_they_count_on_the_node():
    world = world_of(*a_host())
    first = a_pod_with("first", "a", cpu="500m")
    assert world.place(first).node == "n1"
    assert world.get(first)["status"][EXTRA] == [
        {"containerName": "", "requests": {"cpu": "3"}, "limits": {"cpu": "3"}},
        {"containerName": "main", "limits": {"cpu": "3"}},
    ]
    assert world.place(a_pod("plain", cpu="600m")).refused == {"n1": "Insufficient cpu"}
    assert world.place(a_pod("small", cpu="500m")).node == "n1"


def test_pods_that_arrive_together_do_not_overfill_a_node_and_are_woken_if_it_grows():
    world = world_of(*a_host())
    pods = [a_pod_with(name, name) for name in "ab"]
    world.update(*pods)
    assert [world.outcome(each).node for each in pods] == ["n1", None]
    assert "1 Insufficient cpu" in world.outcome(pods[1]).message
    world.delete(pods[0], a_device_claim("a"))
    world.update(a_host(cpu="5")[0])
    world.advance(20)
    assert world.outcome(pods[1]).node == "n1"


def test_without_the_gate_devices_take_nothing():
    world = world_of(*a_host(), DRANodeAllocatableResources=False)
    assert [world.place(a_pod_with(name, name)).node for name in "ab"] == ["n1", "n1"]
    assert EXTRA not in world.get(a_pod("a"))["status"]


def test_a_node_must_declare_the_feature():
    refused = world_of(*a_host(declares=False)).place(a_pod_with("web", "a")).refused
    assert refused["n1"].startswith("node does not declare the DRAExtraNodeAllocatableResources feature")


def test_scores_count_what_the_devices_of_each_node_take():
    outcome = world_of(*a_host("n1", cores("3")), *a_host("n2", cores("1"))).place(a_pod_with("web", "a"))
    assert outcome.scores["NodeResourcesFit"] == {"n1": 59, "n2": 84}
    assert outcome.scores["NodeResourcesBalancedAllocation"] == {"n1": 56, "n2": 68}
    assert outcome.node == "n2"


def test_a_node_whose_devices_take_nothing_gets_the_score_of_an_unchanged_balance():
    world = world_of(*a_host("n1", cores("3")), a_node("n2"), a_slice("n2", "d0"))
    assert world.place(a_pod_with("web", "a")).scores["NodeResourcesBalancedAllocation"] == {"n1": 56, "n2": 75}


@pytest.mark.parametrize("key", ["cores", "gpu.example.com/cores"])
def test_a_consumed_capacity_is_multiplied(key):
    takes = {"cpu": {"mapping": {"capacityKey": key, "capacityMultiplier": "500m"}}}
    host = a_host(takes=takes, allowMultipleAllocations=True, capacity={"cores": {"value": "8"}})
    world = world_of(*host, a_device_claim("part", capacity={"requests": {"cores": "3"}}))
    world.place(a_pod_with("web", "part"))
    assert world.get(a_pod("web"))["status"][EXTRA][0]["requests"] == {"cpu": "1500m"}


def test_devices_for_an_extended_resource_count():
    world = world_of(*a_host(takes=OVERHEAD))
    world.place(a_pod_asking("web", 2))
    assert world.get(a_pod("web"))["status"][EXTRA][0]["requests"] == {"cpu": "3"}


def test_the_overhead_of_an_init_container_is_free_below_the_peak():
    init = {"name": "init", "image": "init", "resources": {"claims": [{"name": "a"}]}}
    pod = a_pod_with("web", "a", cpu="2", initContainers=[init])
    del pod["spec"]["containers"][0]["resources"]["claims"]
    world = world_of(*a_host(takes=OVERHEAD))
    world.place(pod)
    assert world.get(pod)["status"][EXTRA] == [
        {"containerName": "", "requests": {"cpu": "1"}, "limits": {"cpu": "1500m"}},
        {"containerName": "init", "requests": {"cpu": "500m"}, "limits": {"cpu": "1500m"}},
    ]


def test_only_a_device_without_a_mapping_can_be_shared():
    mapped = world_of(*a_host(takes=cores("1")))
    reason = "node allocatable resource claim a has a mapped device and cannot be shared across pods"
    assert [mapped.place(a_pod_with(name, "a")).refused for name in "xy"] == [{}, {"n1": reason}]
    overhead = world_of(*a_host(takes=OVERHEAD))
    assert [overhead.place(a_pod_with(name, "a")).node for name in "xyz"] == ["n1", "n1", None]


def test_pod_level_requests_must_cover_the_devices():
    world = world_of(*a_host())
    small = world.place(a_pod_with("small", "a", resources={"requests": {"cpu": "2"}}))
    assert small.refused["n1"].startswith("pod level request for cpu is insufficient")
    assert world.place(a_pod_with("large", "b", resources={"requests": {"cpu": "4"}})).node == "n1"


def test_a_pod_preempts_for_the_cores_of_its_devices():
    low = [a_pod(f"low-{i}", cpu="1", nodeName="n1", priority=i) for i in range(3)]
    world = world_of(*a_host(), *low)
    high = a_pod_with("high", "a", priority=100)
    world.place(high)
    assert sorted(world.evicted) == ["low-0", "low-1"]
    world.advance(360)  # as upstream, only the flush retries it, unless a victim releases a claim
    assert world.outcome(high).node == "n1"


@pytest.mark.parametrize(("cpu", "node"), [("1", "n1"), ("5", None)])
def test_the_amounts_of_a_failed_attempt_neither_count_nor_stay(cpu, node):
    world = world_of(*a_host())
    pod = {**a_pod("web", cpu=cpu), "status": {EXTRA: STALE}}
    assert world.place(pod).node == node
    assert not world.get(pod)["status"].get(EXTRA)
    assert world.place(a_pod("next", cpu="3")).node == "n1"


@pytest.mark.parametrize(("hosts", "nodes"), [(1, {None}), (2, {"n0", "n1"})])
def test_the_members_of_a_gang_see_the_cores_of_each_other(hosts, nodes):
    objects = [each for i in range(hosts) for each in a_host(f"n{i}")]
    world = world_of(*objects, a_pod_group(min_count=2), GenericWorkload=True)
    members = [a_pod_with(name, name, schedulingGroup={"podGroupName": "job"}) for name in "ab"]
    world.update(*members)
    assert {world.outcome(each).node for each in members} == nodes


def test_a_gang_preempts_for_the_cores_of_its_devices():
    low = [a_pod(f"low-{i}", cpu="2", nodeName="n1", priority=i) for i in range(4)]
    group = a_pod_group(min_count=2, spec={"priority": 100})
    world = world_of(*a_host(cpu="8"), *low, group, GenericWorkload=True)
    members = [a_pod_with(name, name, priority=100, schedulingGroup={"podGroupName": "job"}) for name in "ab"]
    world.update(*members)
    world.advance(20)
    assert sorted(world.evicted) == ["low-0", "low-1", "low-2"]
    assert {world.outcome(each).node for each in members} == {"n1"}
