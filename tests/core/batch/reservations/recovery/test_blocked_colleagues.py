"""A gang that fails at startup gives up its nodes only for a colleague's job that can use them."""

import math

import pytest
from testkit.failures.jobs import MISSING_VOLUME, IndexedJob, JobSet
from testkit.failures.stage import HOUR_S, FailureStage, failure_config
from testkit.live.quotas import a_gpu_node, quantities
from testkit.operators.orders import GROUP, a_pod_group

from berth.api.json_objects import merge_patch
from berth.core.batch.reservations.recovery import blocked_colleagues

OTHER_POOL = {"spec": {"nodeSelector": {"pool": "other"}, "tolerations": [{"key": "pool", "operator": "Exists"}]}}


def broken_gang(kind=JobSet, config=None, **queue):
    """Start a guaranteed gang with a typo on both nodes. Another team waits to borrow them."""
    stage = FailureStage(config or failure_config(preempts=True), 2, {"b": 0})
    stage.set_queue("a", **{"deserved": quantities(16), **queue})
    gang = kind(stage, "a", "gang", 2, crashes_after_s=30)
    stage.play(5)
    for number in range(2):
        IndexedJob(stage, "b", f"borrower{number}")
    return stage, gang


def on_busy_other_pool(stage):
    node = a_gpu_node("other", 1, labels={"pool": "other"})
    stage.put(merge_patch(node, {"spec": {"taints": [{"key": "pool", "effect": "NoSchedule"}]}}))
    stage.set_queue("a", deserved=quantities(18))
    for name in "running", "waiting":
        IndexedJob(stage, "a", name, gpus=1, pod_patch=OTHER_POOL)
        stage.play(1)


def with_spec(**spec):
    return lambda stage: IndexedJob(stage, "a", "colleague", gpus=1, pod_patch={"spec": spec})


def above_the_limit(stage):
    stage.set_queue("a", deserved=quantities(16), capability={**quantities(16), "cpu": "64"})
    IndexedJob(stage, "a", "colleague", pod_patch={"spec": {"overhead": {"cpu": "33"}}})


@pytest.mark.parametrize(
    "submit",
    [
        pytest.param(with_spec(**MISSING_VOLUME["spec"]), id="its volume does not exist"),
        pytest.param(on_busy_other_pool, id="it waits for another node pool"),
        pytest.param(with_spec(schedulingGates=[{"name": "approval"}]), id="it is gated"),
        pytest.param(with_spec(schedulerName="other"), id="it has another scheduler"),
        pytest.param(with_spec(priority=-1), id="it has a lower priority"),
        pytest.param(lambda stage: IndexedJob(stage, "a", "colleague", gpus=9), id="it fits on no node"),
        pytest.param(lambda stage: IndexedJob(stage, "a", "colleague", 3), id="it needs more nodes than exist"),
        pytest.param(above_the_limit, id="it exceeds the queue's limit"),
    ],
)
def test_a_gang_keeps_its_nodes_if_the_pending_job_cannot_use_them(submit):
    stage, gang = broken_gang()
    submit(stage)
    stage.play(450)
    gang.crashes_after_s = math.inf
    stage.play(100)
    assert (len(gang.runs) > 6, gang.works(), stage.victims) == (True, True, [])


@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
@pytest.mark.parametrize("size", [1, 2], ids=["a pod", "a gang"])
@pytest.mark.parametrize("queue", [{}, {"capability": quantities(16)}], ids=["without a limit", "at the limit"])
def test_a_gang_yields_at_its_fourth_crash(kind, size, queue):
    stage, gang = broken_gang(kind, **queue)
    IndexedJob(stage, "a", "stuck", gpus=1, pod_patch=MISSING_VOLUME)
    colleague = IndexedJob(stage, "a", "colleague", size)
    stage.play(600, colleague.works)
    assert (colleague.works(), len(gang.runs), stage.victims) == (True, 4, [])


def test_a_gang_yields_to_a_job_that_must_also_reclaim():
    stage, gang = broken_gang(deserved=quantities(24))
    stage.put(a_gpu_node("third", 8))
    stage.play(5)
    colleague = IndexedJob(stage, "a", "colleague", 3)
    stage.play(600, colleague.works)
    assert (colleague.works(), len(gang.runs), len(stage.victims)) == (True, 4, 1)


def sweep(kind, **queue):
    """Start two gangs with the same typo on all four nodes."""
    stage = FailureStage(failure_config(preempts=True), 4, {})
    stage.set_queue("a", deserved=quantities(32), **queue)
    gangs = []
    for name in "first", "second":
        gangs.append(kind(stage, "a", name, 2, crashes_after_s=30))
        stage.play(17)
    return stage, gangs


@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
@pytest.mark.parametrize("queue", [{}, {"capability": quantities(32)}], ids=["without a limit", "at the limit"])
def test_two_gangs_yield_to_a_job_that_needs_the_nodes_of_both(kind, queue):
    stage, _ = sweep(kind, **queue)
    colleague = IndexedJob(stage, "a", "colleague", 4)
    stage.play(600, colleague.works)
    assert colleague.works()
    stage.cluster.validate()


@pytest.mark.slow
def test_a_gang_does_not_count_on_the_nodes_of_one_that_has_been_fixed():
    stage, (fixed, broken) = sweep(JobSet)
    stage.play(400)
    fixed.crashes_after_s = math.inf
    stage.play(700)
    IndexedJob(stage, "a", "colleague", 4)
    runs = len(broken.runs)
    stage.play(300)
    assert len(broken.runs) >= runs + 4


def test_a_gang_yields_to_an_elastic_job_whose_first_pod_fits_nowhere():
    stage, _ = broken_gang()
    stage.create(a_pod_group("a", "elastic", 1))
    member = {"metadata": {"annotations": {GROUP: "elastic"}}}
    IndexedJob(stage, "a", "absent", gpus=1, pod_patch=member | OTHER_POOL)
    worker = IndexedJob(stage, "a", "worker", pod_patch=member)
    stage.play(600, worker.works)
    assert worker.works()


def test_each_crash_tries_only_a_few_jobs_and_the_next_crash_others(monkeypatch):
    monkeypatch.setattr(blocked_colleagues, "_MAX_PODS", 2)
    stage, gang = broken_gang()
    for number in range(4):
        IndexedJob(stage, "a", f"stuck{number}", gpus=1, pod_patch=MISSING_VOLUME)
    colleague = IndexedJob(stage, "a", "colleague", 2)
    stage.play(600, colleague.works)
    assert (colleague.works(), len(gang.runs)) == (True, 6)


def test_without_quotas_a_gang_yields_to_any_job():
    config = failure_config(preempts=True)
    profile = config["profiles"][0]
    for plugins in (profile["plugins"]["multiPoint"]["enabled"], profile["pluginConfig"]):
        plugins[:] = [each for each in plugins if each["name"] != "CapacityScheduling"]
    stage, gang = broken_gang(config=config)
    stage.play(600)
    assert (len(gang.runs), gang.works()) == (4, False)


def test_a_gang_does_not_yield_to_a_job_that_starts_anyway():
    stage, gang = broken_gang(deserved=quantities(24))
    stage.nodes["third"] = a_gpu_node("third", 8)
    stage.put(stage.nodes["third"])
    stage.play(600, lambda: len(gang.runs) == 4 and not gang.works())
    stage.play(5)
    stage.kill("third")  # the victim is still terminating when the gang's last pod ends
    colleague = IndexedJob(stage, "a", "colleague")
    stage.play(40)
    assert (len(gang.runs) > 4, colleague.works(), len(stage.victims)) == (True, False, 1)


def yielded(colleague_s):
    stage, gang = broken_gang()
    colleague = IndexedJob(stage, "a", "colleague", work_s=colleague_s)
    stage.play(600, colleague.works)
    return stage, gang


def test_a_gang_that_has_yielded_reclaims_only_after_an_hour():
    stage, gang = yielded(colleague_s=300)
    stage.play(HOUR_S - 60)
    assert (len(gang.runs), stage.victims) == (4, [])
    stage.play(120)
    assert len(gang.runs) == 5
    assert stage.victims


def test_a_gang_that_has_yielded_starts_on_free_nodes():
    stage, gang = yielded(colleague_s=math.inf)
    gang.crashes_after_s = math.inf
    stage.put(*(a_gpu_node(f"new{number}", 8) for number in range(3)))
    stage.play(60)
    assert (gang.works(), stage.victims) == (True, [])


@pytest.mark.slow
def test_a_gang_that_has_yielded_once_keeps_its_nodes_through_an_outage_of_80_minutes():
    stage = FailureStage(failure_config(preempts=True), 2, {"a": 2, "b": 0})
    gang = JobSet(stage, "a", "gang", 2, crashes_after_s=60)
    stage.play(5)
    IndexedJob(stage, "a", "colleague", work_s=120)
    stage.play(HOUR_S)
    IndexedJob(stage, "b", "borrower")
    stage.play(1200)
    gang.crashes_after_s = math.inf
    stage.play(200)
    assert (gang.works(), stage.victims) == (True, [])


@pytest.mark.slow
def test_a_stream_of_short_jobs_does_not_let_a_broken_gang_evict_each_hour():
    stage, gang = broken_gang()
    for number in range(48):
        IndexedJob(stage, "a", f"short{number}", work_s=300)
        stage.play(1800)
    assert sum(run.start_s - run.pending_since_s > 600 for run in gang.runs) == 4
