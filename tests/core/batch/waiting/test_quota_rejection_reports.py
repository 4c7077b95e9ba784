"""The message of a waiting job follows the limit of its queue."""

import pytest
from testkit.gpu_teams import job, played, queue
from testkit.live.quotas import GPU, a_gpu_node

from berth.api.json_objects import merge_patch
from berth.tools.explain.messages.last_attempt import last_message


def single(team, name, gpus):
    return merge_patch(job(team, name, 1, gpus), {"metadata": {"annotations": None}})


def gang(team, name, gpus):
    return job(team, name, 2, gpus // 2)


def messages(world, name=""):
    return [last_message(pod) for pod in world.waiting() if pod.metadata.name.startswith(name)]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("make", [single, gang])
@pytest.mark.parametrize("limited", ["a", "parent"])
@pytest.mark.parametrize(("old", "new"), [(4, 8), (8, 4), (4, 5), (8, 9)])
def test_all_jobs_report_a_new_limit(make, limited, old, new):
    queues = queue("parent"), queue("a", parent="parent"), queue(limited, capability=old)
    jobs = (make("a", f"j{number}", 6) for number in range(3))
    world = played(a_gpu_node("n", 16), *queues, job("a", "busy", 1, 4), *jobs)
    world.apply(queue(limited, capability=new))
    world.run(15)
    assert {f"of {new} {GPU} in use" in message for message in messages(world)} == {True}


@pytest.mark.parametrize("make", [single, gang])
def test_a_parked_job_reports_a_limit_that_does_not_concern_the_job_ahead(make):
    jobs = job("b", "busy", 1, 8), *(make("a", f"small{number}", 2) for number in range(3)), make("a", "large", 6)
    world = played(a_gpu_node("n", 8), queue("a"), queue("b", deserved=8), *jobs)
    assert "waits behind" in messages(world, "large")[0]
    world.apply(queue("a", capability=4))
    world.run(15)
    assert f"of 4 {GPU} in use" in messages(world, "large")[0]
    world.apply(queue("a", capability=8))
    world.run(15)
    assert f"of 4 {GPU} in use" not in messages(world, "large")[0]


@pytest.mark.parametrize(
    "change", [queue("b", capability=2), queue("a", capability=4, weight=2)], ids=["another queue", "the same limit"]
)
def test_no_pod_is_written_for(change):
    jobs = single("a", "large", 6), single("a", "busy", 2)
    world = played(a_gpu_node("n", 8), queue("a", capability=4), queue("b"), *jobs, change)
    assert f"0 of 4 {GPU} in use" in messages(world)[0]
