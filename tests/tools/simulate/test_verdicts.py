"""Gangs that start in part, and Jobs that fail, count as they would in a cluster."""

import random

import pytest
from testkit.effort import cases
from testkit.live.pod_groups import CustomGroups, VolcanoGroups
from testkit.live.quotas import GPU, a_gpu_node, a_team_pod, in_namespace
from testkit.operators.stage import GUIDE
from testkit.simulations import printed, run_of, simulated
from testkit.worlds import a_workload, ended

from berth.api.json_objects import merge_patch
from berth.testing import an_object

HOUR_S = 3600
NODE = a_gpu_node("n", 4)
URGENT = an_object("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=10)
BOTH = f"--config default --config '{GUIDE}'"


def timed(obj, at_s=0, runs_s=HOUR_S):
    times = {"berth.dev/arrives-after": f"{at_s}s", "berth.dev/runs-for": f"{runs_s}s"}
    return merge_patch(obj, {"metadata": {"annotations": times}})


def job(name, size, at_s=0, runs_s=HOUR_S, pod=None, **spec):
    containers = [{"name": "main", "image": "main:1", "resources": {"limits": {GPU: "1"}}}]
    obj = a_workload(
        "Job", name, pod={"containers": containers, **(pod or {})}, parallelism=size, completions=size, **spec
    )
    minimum = {"scheduling.volcano.sh/group-min-member": str(size)}
    return timed(merge_patch(obj, {"metadata": {"annotations": minimum}}), at_s, runs_s)


def urgent_job(size=1):
    return URGENT, job("urgent", size, at_s=600, runs_s=600, pod={"priorityClassName": "urgent"})


def useful_s(run):
    return next(use.mean_kept for use in run.over_time.resources if use.resource == GPU) * run.elapsed_s


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(cases(12)))
def test_no_run_finishes_its_gangs_sooner_than_their_sizes_allow(seed):
    draw = random.Random(seed)
    gangs = [(draw.choice((3, 4)), draw.randrange(600, HOUR_S)) for _ in range(4)]
    jobs = (
        job(f"job{n}", size, 20 * n, runs_s, {"schedulerName": "volcano"}) for n, (size, runs_s) in enumerate(gangs)
    )
    for run in simulated(BOTH, NODE, *jobs).runs:
        if run.half_started:
            assert run.config == "default"
        else:
            assert run.elapsed_s >= sum(runs_s for _, runs_s in gangs)
            assert useful_s(run) == pytest.approx(sum(size * runs_s for size, runs_s in gangs), rel=0.001)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("form", [VolcanoGroups(), CustomGroups()], ids=["Volcano", "Coscheduling"])
def test_a_deadlock_is_named_and_fails_the_check(form):
    groups = [in_namespace("default", form.group(name, 3)) for name in "ab"]
    pods = [timed(form.join(a_team_pod("default", f"p{n}"), name), n) for n, name in enumerate("ababab")]
    text = printed("--config default --fail-if-waiting", NODE, *groups, *pods, code=3)
    assert text.startswith("A deadlock of half-started gangs: a with 2 of 3 members and b with 2 of 3 members.\n")
    assert useful_s(run_of("--config default --until 2h", NODE, *groups, *pods)) == pytest.approx(0, abs=10)


def test_useful_time_that_rounds_to_zero_has_no_sign():
    on_cpus = timed(a_workload("Job", "other"), runs_s=7000)
    run = run_of("--config default", NODE, job("wide", 5, at_s=600), on_cpus)
    gpus = next(use for use in run.over_time.resources if use.resource == GPU)
    assert (f"{gpus.mean_useful:.1f}", f"{gpus.mean_kept:.1f}") == ("0.0", "0.0")


def test_a_gang_that_loses_a_member_starts_from_zero():
    run = run_of("--config default", NODE, job("train", 4), *urgent_job())
    assert run.elapsed_s == pytest.approx(1230 + HOUR_S, abs=2)
    assert useful_s(run) == pytest.approx(4 * HOUR_S + 600, rel=0.001)


@pytest.mark.slow
def test_a_failed_job_stands_first_and_is_no_wait():
    objects = NODE, job("train", 4, backoffLimit=0, ttlSecondsAfterFinished=0), *urgent_job()
    text = printed("--config default --fail-if-waiting", *objects)
    assert text.startswith("1 Job failed permanently: train after 10m (BackoffLimitExceeded).\n")
    assert "Jobs that fail permanently: 1 in all" in printed("--config default -o report", *objects)
    run = run_of("--config default", *objects)
    assert (run.over_time.ends.failed, run.over_time.ends.ended, run.over_time.total_waits.longest_wait_s) == (1, 1, 30)
    assert useful_s(run) == pytest.approx(600, rel=0.01)


@pytest.mark.slow
def test_a_team_whose_job_fails_loses_although_it_waits_less():
    queues = (VolcanoGroups().queue(team, {"berth.dev/namespaces": team}, deserved={GPU: "2"}) for team in "ab")
    long = in_namespace("a", job("long", 4, pod={"schedulerName": "volcano"}, backoffLimit=0))
    short = in_namespace("b", job("short", 1, 20, pod={"schedulerName": "volcano"}))
    text = " ".join(printed(BOTH, NODE, *queues, long, short).split())
    assert "b gains, and a loses." in text
    assert "Of the jobs of a, 1 instead of 0 fail permanently." in text


def dying(node):
    taints = [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    return merge_patch(
        node, {"metadata": {"annotations": {"berth.dev/arrives-after": "5m"}}, "spec": {"taints": taints}}
    )


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("objects", "note"),
    [
        ((job("train", 1), dying(NODE)), "so pods keep running on Node n."),
        ((job("train", 2, successPolicy={"rules": [{"succeededCount": 1}]}),), "successPolicy is not simulated"),
        ((job("train", 4), *urgent_job(4)), "after failures, but Job default/train did not."),
    ],
)
def test_an_input_that_relies_on_what_is_not_simulated_gets_a_note(objects, note):
    assert note in printed("--config default", NODE, *objects)


def test_a_drain_that_would_fail_an_existing_job_gets_a_note():
    existing = ended(NODE, a_workload("Job", "train", backoffLimit=0)).snapshot().objects
    assert "The lost pods of Job default/train were replaced, but" in printed("--drain n", *existing)
