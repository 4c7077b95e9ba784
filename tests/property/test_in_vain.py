"""No event is missed: every unschedulable pod that now fits on a node is requeued.

Uses the default plugins without preemption. The periodic flush of unschedulable pods does not run.
"""

import math
from typing import Final

import pytest
from testkit.drivers.random_walk import RandomWalk
from testkit.drivers.scheduler_core import DEFAULT, DrivenCluster, a_world
from testkit.effort import cases

from berth.core.framework.cycle_state import CycleState
from berth.core.scheduling.core_state import SchedulerSettings
from berth.core.search.nodes.find_nodes import Found, NodeFinder

STEPS: Final = 40


PLUGINS: Final = (
    *("SchedulingGates", "NodeUnschedulable", "NodeName", "TaintToleration", "NodeAffinity", "NodePorts"),
    *("NodeResourcesFit", "VolumeRestrictions", "NodeVolumeLimits", "VolumeBinding", "VolumeZone"),
    *("PodTopologySpread", "InterPodAffinity", "DynamicResources", "NodeDeclaredFeatures"),
)


def in_vain(world: DrivenCluster) -> list[str]:
    """The pods that wait for an event although a node would take them now."""
    profile = world.scheduler.profiles[DEFAULT]
    found = []
    for entry in world.queue.entries():
        if world.queue.place_of(entry.key) != "unschedulable":
            continue
        fresh = NodeFinder(profile, world.cluster)
        if not entry.gated and isinstance(fresh.schedule(CycleState(), world.cluster.info(entry.pod), 1), Found):
            found.append(f"{entry.key}, which {sorted(entry.rejecting_plugins)} rejected")
    return found


@pytest.mark.sampled
@pytest.mark.parametrize("minor", ["1.36", "1.37"])
@pytest.mark.parametrize("seed", range(cases(16)))
def test_no_pod_waits_in_vain(seed: int, minor: str) -> None:
    settings = SchedulerSettings(max_in_unschedulable_s=math.inf)
    walk = RandomWalk(seed, a_world(*PLUGINS, nodes=(), minor=minor, pre_bind=False, settings=settings))
    for number in range(STEPS):
        walk.step()
        if walk.chance.random() < 0.7:
            walk.decide()
            walk.carry_out()
        if number % 2:
            walk.come_to_rest()
            assert in_vain(walk.world) == [], f"after step {number}"
