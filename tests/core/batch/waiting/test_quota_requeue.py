"""The order in which jobs start when their queue falls below its limit."""

import pytest
from testkit.gpu_teams import end, job, played, queue, running
from testkit.live.quotas import GPU, a_gpu_node

from berth.api.json_objects import merge_patch


def a_job(name, size=1, cpus=1, **spec):
    limits = {GPU: str(2 // size), "cpu": str(cpus)}
    made = job(
        "a", name, size, containers=[{"name": "main", "image": "main:1", "resources": {"limits": limits}}], **spec
    )
    return made if size > 1 else merge_patch(made, {"metadata": {"annotations": None}})


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("size", [1, 2], ids=["pod", "gang"])
@pytest.mark.parametrize("other_shapes", [1, 4, 5, 6])
def test_a_job_keeps_its_position_behind_an_equal_job_that_finds_no_node(size, other_shapes):
    world = played(a_gpu_node("n", 2), queue("a", deserved=2, capability=2), a_job("run"))
    younger = [a_job(f"young{i}", 2, cpus=2 + i // 2) for i in range(2 * other_shapes)]
    for each in a_job("typo", size, nodeSelector={"pool": "none"}), a_job("old", size), *younger:
        world.apply(each)
        world.run(2)
    end(world, running(world, "run")[0], "Succeeded")
    world.run(5)
    assert len(running(world, "old")) == size
