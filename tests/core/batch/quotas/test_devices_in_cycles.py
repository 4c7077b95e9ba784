"""In the whole core, a device counts once from the decision to the written claim."""

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.device_claims import GPU, a_device_claim, a_device_class, a_pod_asking, a_pod_with, a_slice
from testkit.live.manifests import a_node
from testkit.live.quotas import a_quota, quota_profile

from berth.core.batch.quotas.quotas import quotas_of

CLASS = "gpu.deviceclass.resource.k8s.io/devices"


def a_team(limit):
    simulation = GroupSimulation(**quota_profile())
    simulation.put(a_node("n1"), a_device_class(resource=GPU), a_slice("n1", *"abcd"), a_quota("default", limit=limit))
    simulation.run()
    return simulation


def start(simulation, *objects):
    simulation.put(*objects)
    simulation.run()
    simulation.cluster.validate()
    return quotas_of(simulation.cluster).get("default").use.amounts


@pytest.mark.parametrize("name", [GPU, CLASS])
def test_claims_and_extended_resources_share_one_limit(name):
    simulation = a_team({name: 3})
    start(simulation, a_pod_asking("extended", 2))
    use = start(simulation, *map(a_device_claim, "ab"), a_pod_with("a", "a"), a_pod_with("b", "b"))
    assert sorted(simulation.bound()) == ["a", "extended"]
    assert (use[GPU], use[CLASS]) == (3, 3)


def test_a_claim_for_all_devices_counts_with_those_that_it_got():
    simulation = a_team({CLASS: 32})
    claim = a_device_claim("all", allocationMode="All")
    del claim["spec"]["devices"]["requests"][0]["exactly"]["count"]
    assert start(simulation, claim, a_pod_with("p", "all"))[CLASS] == 4
