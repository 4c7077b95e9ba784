"""Positions and limits in the list of jobs, as the leader, an administrator and a tenant see them."""

import pytest
from msgspec.structs import replace
from testkit.gpu_teams import end, job, played, queue, running
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, quota_profile, team_pods
from testkit.views import Views
from testkit.worlds import world_of

from berth.api.json_objects import merge_patch
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import an_object
from berth.tools.reports.jobs_text import jobs_text
from berth.tools.simulate.world_jobs import jobs_in_copy
from berth.tools.ui.leader_jobs import jobs_in_leader

NODE = a_gpu_node("n", 8)
HIGH = an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=9, preemptionPolicy="Never")
LIMITED = NODE, queue("a", capability=4), job("a", "runs", 3)
SUSPENDED = {"spec": {"suspend": True}}


def of_leader(world):
    return jobs_in_leader(world.scheduler.dry_runs(), world.now_s)


def of_copy(world, **changes):
    return jobs_in_copy(SimulatedCluster(replace(world.snapshot(), **changes), world.effective), world.now_s)


def positions(found):
    return {each.name.removeprefix("job/"): each.position for each in found.jobs if each.position}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("pods", [1, 2], ids=["pods", "gangs"])
@pytest.mark.parametrize("limit", [4, 16], ids=["waiting for quota", "waiting for nodes"])
def test_jobs_start_in_the_order_of_their_positions(pods, limit):
    gpus = min(limit, 8) // pods
    plain = (job("a", name, pods, gpus) for name in ("runs", "older", "newer"))
    urgent = job("a", "urgent", pods, gpus, priorityClassName="high")
    world = played(NODE, HIGH, queue("a", capability=limit), *plain, urgent)
    assert positions(of_leader(world)) == positions(of_copy(world)) == {"urgent": 1, "older": 2, "newer": 3}
    for ending, starting in (("runs", "urgent"), ("urgent", "older"), ("older", "newer")):
        for pod in running(world, ending):
            end(world, pod, "Succeeded")
        world.run(100)
        assert len(running(world, starting)) == pods


@pytest.mark.slow
def test_kubectl_why_gives_the_same_positions():
    jobs = job("a", "runs", 8), job("a", "sweep", 3, minimum=1), job("b", "other", 2), job("a", "train", 2)
    world = played(NODE, queue("a", deserved=8), queue("b"), *jobs)
    answers = Views(world).copy
    found = of_copy(world)
    assert positions(found) == {"sweep": 1, "train": 4, "other": 1}
    for each in found.jobs:
        pods = (answers.world.pod(f"{each.namespace}/{name}") for name in each.waiting)
        assert each.position == min((answers.explained(pod).quota.place for pod in pods), default=0)


def test_a_job_for_which_quota_is_reserved_precedes_a_smaller_one():
    world = played(*LIMITED, job("a", "large", 4), job("a", "small"))
    assert positions(of_leader(world)) == positions(of_copy(world)) == {"large": 1, "small": 2}
    small = next(pod for pod in world.waiting() if pod.metadata.name.startswith("small"))
    assert Views(world).about(small)["copy"].quota.order.startswith("position 2 of 2 in queue a")


@pytest.mark.slow
def test_a_reclaimed_job_keeps_its_position():
    jobs = job("a", "evicted", 2, 4), job("a", "newer", 8), job("b", "owner", 8)
    world = played(NODE, queue("a"), queue("b", deserved=8), *jobs)
    assert positions(of_leader(world)) == positions(of_copy(world)) == {"evicted": 1, "newer": 2}


BLOCKED = {
    "above the limit": job("a", "blocked", 5),
    "gated": job("a", "blocked", 1, 2, schedulingGates=[{"name": "example.com/wait"}]),
    "incomplete": job("a", "blocked", 2, minimum=3),
    "suspended": merge_patch(job("a", "blocked", 2), SUSPENDED),
}


@pytest.mark.slow
@pytest.mark.parametrize("blocked", BLOCKED.values(), ids=BLOCKED)
def test_a_blocked_job_takes_no_position(blocked):
    world = played(*LIMITED, blocked, job("a", "next", 2))
    assert positions(of_leader(world)) == positions(of_copy(world)) == {"next": 1}


def test_a_shared_queue_counts_other_namespaces_or_gives_no_position():
    guest = merge_patch(job("a", "guest", 2), {"metadata": {"namespace": "guests"}})
    world = played(*LIMITED, guest, job("a", "own", 2))
    assert positions(jobs_in_copy(world, world.now_s, lambda pod: pod.metadata.namespace == "a")) == {"own": 2}
    partial = of_copy(world, refused={"podgroups": ("a",)})
    assert positions(partial) == {}
    assert "Positions are unknown, because you may not list podgroups" in partial.notes[0]


@pytest.mark.slow
@pytest.mark.parametrize("size", [(5, 1), (1, 5)], ids=["gang", "pod"])
def test_every_view_tells_a_job_above_the_limit_from_one_that_waits_for_quota(size):
    world = played(*LIMITED, job("a", "huge", *size), job("a", "exact", 4))
    for found in (of_leader(world), of_copy(world), jobs_in_copy(Views(world).tenant("a").world, world.now_s)):
        assert [(it.name, it.cause) for it in found.jobs if it.exceeds_limit] == [
            ("job/huge", "would exceed its queue's limit")
        ]
        assert jobs_text(found, with_namespaces=False).count("waits: larger than its queue's limit") == 1


def test_a_job_of_exactly_the_limit_has_a_position_and_a_larger_one_has_none():
    found = of_leader(played(*LIMITED, job("a", "huge", 1, 5), job("a", "exact", 1, 4)))
    assert positions(found) == {"exact": 1}
    assert [each.name for each in found.jobs if each.exceeds_limit] == ["job/huge"]


def test_the_limit_of_a_parent_counts():
    world = played(NODE, queue("top", capability=4), queue("a", parent="top"), job("a", "huge", 5))
    assert of_copy(world).jobs[0].exceeds_limit


def test_the_leader_lists_the_same_jobs_as_the_command():
    owner = {"apiVersion": "example.com/v1", "kind": "Sweep", "name": "nightly", "uid": "1", "controller": True}
    owned = merge_patch(job("a", "child"), {"metadata": {"ownerReferences": [owner]}})
    world = played(*LIMITED, owned, BLOCKED["suspended"])
    expected = [("job/blocked", "a", 2), ("job/runs", "a", 0), ("sweep/nightly", "a", 0)]
    for found in (of_leader(world), of_copy(world)):
        assert [(each.name, each.queue, each.suspended) for each in found.jobs] == expected


def jobs_of(*objects):
    world = world_of(*objects, config={"profiles": [quota_profile()]})
    return {each.name: each for each in jobs_in_copy(world, world.now_s).jobs}


@pytest.mark.parametrize(("priority", "cause"), [(0, "behind pod/old"), (9, f"too little free {GPU}")])
def test_a_job_waits_only_behind_one_with_an_earlier_position(priority, cause):
    message = f"0/1 nodes are available: 1 Insufficient {GPU}. It waits behind the older pod/old, which is no larger."
    status = {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}
    parked = merge_patch(a_team_pod("a", "new", priority=priority), {"metadata": {"uid": "new"}, "status": status})
    older = merge_patch(a_team_pod("a", "old"), {"metadata": {"uid": "old"}})
    found = jobs_of(NODE, a_quota("a", 8), a_team_pod("a", "runs", 8, nodeName="n"), older, parked)
    assert (found["pod/new"].position, found["pod/new"].cause) == (1 if priority else 2, cause)


@pytest.mark.parametrize(
    ("pods", "gpus", "limit", "resource"),
    [
        pytest.param(4, 4, 32, "", id="all fit"),
        pytest.param(5, 4, 32, GPU, id="the total is too small"),
        pytest.param(3, 5, 32, GPU, id="each node fits only one"),
        pytest.param(3, 4, 8, GPU, id="the limit is too low"),
    ],
)
def test_jobs_that_fit_only_alone_compete(pods, gpus, limit, resource):
    found = jobs_of(NODE, a_gpu_node("m", 8), a_quota("a", 8, limit), *team_pods("a", pods, gpus))
    assert {(each.cause, each.competes_for, each.running) for each in found.values()} == {
        ("not scheduled yet; it fits", resource, ())
    }
