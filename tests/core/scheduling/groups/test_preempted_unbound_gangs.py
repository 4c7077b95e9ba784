"""A pod preempts a gang whose members wait for their volumes."""

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.quotas import a_gpu_node, a_team_pod
from testkit.live.volume_claims import a_claim, a_class


@pytest.mark.parametrize("minor", ["1.37", "1.38"])
@pytest.mark.parametrize(("size", "with_claims"), [(2, 2), (8, 8), (2, 1), (8, 1)])
def test_the_gang_is_requeued_whole(minor, size, with_claims):
    world = GroupSimulation(minor)
    world.put(a_gpu_node("n0", size), a_class("slow"), world.built_in.group("g", size))
    members = [a_team_pod("default", f"g-{number}", priority=0) for number in range(size)]
    for number, member in enumerate(members[:with_claims]):
        world.put(a_claim(f"data-{number}", "slow"))
        member["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": f"data-{number}"}}]
    world.put(*(world.built_in.join(member, "g") for member in members))
    world.settle(2)
    assert len(world.scheduler.placements) == size

    world.put(a_team_pod("default", "high", size, priority=9))
    world.settle(20)
    assert (world.evicted, list(world.bound())) == ([], ["high"])
    assert not world.scheduler._bindings.before_bind
