"""A gang's optional members leave room for a guaranteed job that could start there."""

import pytest
from testkit.scattered_pods import HOSTNAME, advance, evicted, gpu_node, runs, team, workload, world_with


def played(annotations=None, **next_pod):
    """speech's gang has all GPUs, and its next job waits at the limit. vision's elastic gang then reclaims."""
    teams = team("vision", 8, capability=16, annotations=annotations or {}), team("speech", 8, capability=16)
    world = world_with(gpu_node("n1"), gpu_node("n2"), *teams, workload("speech", "big", 2, 8, minimum=2))
    for manifest in workload("speech", "next", 1, 8, pod=next_pod), workload("vision", "elastic", 4, 4, minimum=2):
        world.apply(manifest)
        advance(world, 120)
    return world


@pytest.mark.parametrize("annotations", [{}, {"berth.dev/min-run-time": "1h"}], ids=["at once", "minimum run time"])
def test_the_guaranteed_job_starts_and_no_optional_member_is_evicted(annotations):
    world = played(annotations)
    assert (runs(world, "elastic"), runs(world, "next"), evicted(world)) == (2, 1, {"big": 2})


def test_optional_members_do_not_wait_for_a_job_that_cannot_start():
    world = played(nodeSelector={HOSTNAME: "elsewhere"})
    assert (runs(world, "elastic"), runs(world, "next")) == (4, 0)


def test_two_running_gangs_grow_to_their_guarantees_without_an_eviction():
    gangs = workload("vision", "first", 7, minimum=1), workload("speech", "second", 7, minimum=1)
    world = world_with(team("vision", 4), team("speech", 4))
    for number, gang in enumerate(gangs):
        node = gpu_node(f"n{number}", gpus=1)
        world.apply(node)
        world.apply(gang)
        advance(world, 120)
    before = evicted(world)
    world.apply(gpu_node("new", gpus=6))
    advance(world, 120)
    assert (runs(world, "first"), runs(world, "second"), evicted(world)) == (4, 4, before)
