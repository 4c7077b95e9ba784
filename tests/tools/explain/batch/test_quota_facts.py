"""Why a pod waits for quota."""

from unittest.mock import patch

import msgspec
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.pod_groups import COSCHEDULING_PROFILE, CustomGroups, members
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, quota_profile, team_pods
from testkit.views import explain_with
from testkit.worlds import ended, world_of

from berth.api.json_objects import merge_patch
from berth.tools.explain.document import Because
from berth.tools.explain.explanation import diagnose, explain
from berth.tools.explain.formatting import SEES_ALL, Viewer
from berth.tools.explain.overview import group_by_cause

FULL = a_gpu_node("n"), a_quota("a", 4), a_quota("b", 4), *team_pods("a", 4, 2, nodeName="n")


def with_gangs(**args):
    return merge_patch(COSCHEDULING_PROFILE, quota_profile("Coscheduling", **args))


def why(key, *objects, viewer=SEES_ALL, **args):
    world = world_of(*objects, config={"profiles": [with_gangs(**args)]})
    dry_runs = world.scheduler.dry_runs()
    return explain_with(dry_runs, world.pod(key), viewer=viewer, turns=dry_runs.ranked_queues())


def a_gang(size, gpus):
    resources = {"requests": {GPU: str(gpus)}, "limits": {GPU: str(gpus)}}
    containers = [{"name": "main", "image": "main", "resources": resources}]
    pods = (merge_patch(each, {"spec": {"containers": containers}}) for each in members(CustomGroups(), "g", size))
    return CustomGroups().group("g", size), *pods


def test_a_limit_is_named_with_its_numbers():
    found = why(
        "a/p", a_gpu_node("n"), a_quota("a", 2, 5), a_team_pod("a", "old", 4, nodeName="n"), a_team_pod("a", "p", 2)
    )
    assert found.cause == "Its queue a would exceed its limit of 5 nvidia.com/gpu: 4 in use, and it needs 2 more."
    assert found.because == Because("quota-limit", GPU, asked=2, largest=5, free=1, subject="a")
    assert (found.quota.use, found.quota.place) == (("a uses 4 nvidia.com/gpu (guaranteed 2, limit 5)",), 0)


def test_a_gang_is_counted_whole_and_is_not_told_to_wait_in_vain():
    found = why("default/g-1", a_gpu_node("n"), a_quota("default", 2, 5), *a_gang(3, 2))
    assert found.cause.endswith("limit of 5 nvidia.com/gpu: its gang g alone needs 6.")
    assert found.remedy == "Next step: lower the request, or ask a cluster admin to raise the limit."


def test_the_sum_of_the_guarantees_is_a_cause_if_strict():
    pods = a_team_pod("a", "p", {GPU: 4})
    found = why("a/p", a_gpu_node("n"), a_quota("a", 1), a_quota("b", 2), pods, strict=True)
    assert found.cause.startswith("All queues together would exceed the sum of their guarantees, 3 nvidia.com/gpu:")


def test_a_bad_limit_is_shown_to_the_pod_that_it_blocks():
    found = why("a/p", a_gpu_node("n"), a_quota("a", None, {GPU: "many"}), a_team_pod("a", "p"))
    assert found.quota.faults[0].startswith("a has a bad value, spec.max[nvidia.com/gpu]: 'many' must be")


def test_a_borrower_learns_why_it_cannot_reclaim_and_who_goes_first():
    found = why("a/late-1", *FULL, *team_pods("a", 2, prefix="late"), a_team_pod("b", "due"))
    assert found.cause.endswith("its queue a is guaranteed only 4 GPUs, and would use 9 with this job.")
    assert found.preemption.text == "no pod of its own queue on these nodes has a lower priority than 0"
    assert (found.quota.is_due, found.quota.place, found.quota.turn) == (False, 2, 2)
    assert found.quota.order == "position 2 of 2 in queue a; free resources go first to b (within its guarantee)"


def test_the_kind_of_a_waiting_gang_is_no_part_of_its_namespace():
    world = world_of(a_gpu_node("n", 1), a_quota("default", 8), *a_gang(2, 1), config={"profiles": [with_gangs()]})
    dry_runs = world.scheduler.dry_runs()
    with patch.object(dry_runs.quotas.history.__class__, "splits", return_value=True):
        found = explain_with(dry_runs, world.pod("default/g-0"), turns=dry_runs.ranked_queues())
    assert found.quota.order == "position 1 of 1 in queue default"


def test_other_teams_stay_hidden_from_those_who_may_not_see_them():
    others = a_quota("secret", 1), a_team_pod("secret", "due")
    found = why("a/p", *FULL, *others, a_team_pod("a", "p"), viewer=Viewer(lambda name: name == "a"))
    assert found.quota.order.endswith("first to 1 other queue")
    assert b"secret" not in msgspec.json.encode(found)


def test_a_pod_within_the_guarantee_learns_its_victims():
    found = why("b/p", *FULL, a_team_pod("b", "p", 2))
    assert (found.because.kind, len(found.preemption.victims)) == ("preemption", 1)
    assert found.cause.endswith("Its queue b is within its guarantee, and reclaims borrowed quota.")


def test_a_pod_within_the_guarantee_learns_that_nobody_borrows():
    found = why("b/p", a_gpu_node("n"), a_quota("b", 4), a_team_pod("x", "old", 8, nodeName="n"), a_team_pod("b", "p"))
    assert "Its queue b is within its guarantee, but it has nothing to evict" in found.cause


def test_the_last_rejection_is_no_obstacle_once_the_limit_is_higher():
    message = "Pod a/p is rejected because ElasticQuota a would exceed its limit: 0 of 0 nvidia.com/gpu in use"
    status = {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}
    pod = merge_patch(a_team_pod("a", "p"), {"metadata": {"uid": "p"}, "status": status})
    assert why("a/p", a_gpu_node("n"), a_quota("a", 1, 1), pod).state == "fits"


def test_equal_pods_over_the_limit_are_explained_once():
    world = ended(a_gpu_node("n"), a_quota("a", 1, 1), *team_pods("a", 4), config={"profiles": [quota_profile()]})
    dry_runs = world.scheduler.dry_runs()
    answers = []
    group_by_cause(dry_runs, world.waiting(), lambda pod: answers.append(diagnose(dry_runs, pod)) or answers[-1])
    assert [(each.pod, each.limits) for each in answers] == [("a/a-1", ())]
    assert answers[0].message.startswith("Pod a/a-1 is rejected because ElasticQuota a would exceed its limit")


def test_a_gang_learns_of_its_reservation():
    run = GroupSimulation(**with_gangs())
    run.put(a_gpu_node("n"), a_quota("default", 2), a_team_pod("default", "small", nodeName="n"), *a_gang(2, 4))
    run.run(120)
    dry_runs = run.scheduler.dry_runs()
    pod = dry_runs.find("default/g-0")
    assert "Resources are reserved for it on n since " in explain(dry_runs, pod).cause
    assert explain(dry_runs, pod, viewer=Viewer(sees_nodes=False)).cause.endswith(
        "Resources are reserved for it on 1 node."
    )
