"""A gang in a crash loop stops harming other jobs, and a healthy gang is not mistaken for one."""

import math
from itertools import accumulate

import pytest
from testkit.drivers.recordings import Tape
from testkit.failures.jobs import IndexedJob, JobSet, PyTorchJob
from testkit.failures.stage import HOUR_S, FailureStage, failure_config
from testkit.gpu_teams import end, job, played, queue, running
from testkit.live.quotas import a_gpu_node
from testkit.operators.orders import Order
from testkit.operators.virtual_stage import VirtualStage
from testkit.views import Views

from berth.api.json_objects import merge_patch
from berth.core.batch.reservations.recovery.crash_loops import CrashHistory
from berth.tools.explain.batch.brief_causes import BriefCauses


def histories(runs_s):
    """Yield the time of each crash, and the history after it."""
    history = CrashHistory()
    for run_s, now_s in zip(runs_s, accumulate(runs_s), strict=True):
        history = history.after_run(run_s, now_s, has_crashed=True)
        yield now_s, history


@pytest.mark.parametrize(
    ("runs_s", "is_loop"),
    [
        pytest.param([60] * 90, False, id="a crash each minute for 90 minutes"),
        pytest.param([60] * 91, True, id="a crash each minute for 91 minutes"),
        pytest.param([60] * 30 + [3600] * 4, False, id="four hourly crashes after an outage of 30 minutes"),
        pytest.param([60] * 30 + [3600] * 5, True, id="five hourly crashes after an outage of 30 minutes"),
        pytest.param([4200] * 9, False, id="nine crashes after 70 minutes"),
        pytest.param([4200] * 10, True, id="ten crashes after 70 minutes"),
        pytest.param([4200] * 9 + [7199], True, id="a run of under two hours resets nothing"),
        pytest.param([4200] * 9 + [7200] + [4200] * 9, False, id="a run of two hours resets the backoff"),
    ],
)
def test_when_a_crash_loop_begins(runs_s, is_loop):
    *_, (_, history) = histories(runs_s)
    assert history.is_loop == is_loop


@pytest.mark.parametrize("run_s", [15, 60, 600, 4200])
def test_a_stable_gang_backs_off_for_at_most_a_day_and_no_longer_than_it_has_been_failing(run_s):
    _, *crashes = histories([2 * HOUR_S, *[run_s] * (400_000 // run_s)])
    waits_s = {now_s - 2 * HOUR_S: history.backoff_until_s - now_s for now_s, history in crashes}
    assert all(wait_s <= failing_s for failing_s, wait_s in waits_s.items())
    assert max(waits_s.values()) == 24 * HOUR_S


@pytest.mark.parametrize("run_s", [15, 60, 900, 4200])
def test_a_gang_that_has_never_been_stable_gets_one_retry_and_then_one_a_day(run_s):
    loop = [history for _, history in histories([run_s] * (100_000 // run_s)) if history.is_loop]
    assert loop[0].backoff_s < 100 * 60
    assert loop[0].backoff_until_s >= 3 * HOUR_S
    assert {history.backoff_s for history in loop} == {loop[0].backoff_s, 24 * HOUR_S}


def beside_borrowers(kind=IndexedJob, borrower_s=math.inf, **fields):
    """Start a guaranteed gang of two nodes, which evicts two of another team's many jobs."""
    config = failure_config(preempts=True)
    profile = config["profiles"][0]
    for plugins in (profile["plugins"]["multiPoint"]["enabled"], profile["pluginConfig"]):
        plugins[:] = [each for each in plugins if each["name"] != "DevicePacking"]  # a replay loads no plugins
    stage = FailureStage(config, 2, {"a": 2, "b": 0})
    for number in range(4):
        IndexedJob(stage, "b", f"borrower{number}", work_s=borrower_s * (1 + number / 3))
    stage.play(5)
    gang = kind(stage, "a", "gang", 2, **fields)
    stage.play(40)
    assert (gang.works(), len(stage.victims)) == (True, 2)
    return stage, gang


def looping(kind=IndexedJob, **fields):
    """Crash a gang ten times. Its backoff of 85 minutes has just begun, and the borrowers have its nodes."""
    stage, gang = beside_borrowers(kind, **fields)
    for _ in range(10):
        stage.play(HOUR_S)
        for member in list(gang.members):
            stage.crash(member)
    stage.play(700)
    assert (len(gang.runs), gang.works()) == (10, False)
    stage.victims.clear()
    return stage, gang


@pytest.mark.slow
@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
def test_a_looping_gang_loses_its_nodes_and_does_not_reclaim(kind):
    stage, gang = looping(kind)
    tape = Tape(stage.scheduler)
    stage.play(HOUR_S)
    assert (len(gang.runs), stage.victims) == (10, [])
    tape.check()


def test_a_repaired_gang_starts_through_a_reservation():
    stage, gang = looping(borrower_s=1200)
    stage.play(1500)
    assert (gang.works(), stage.victims) == (True, [])


def test_a_looping_gang_reclaims_as_soon_as_its_backoff_ends():
    stage, gang = looping()
    (until_s,) = stage.cluster.groups.failures.crash_loops.values()
    stage.play(until_s - 1 - stage.now_s)
    assert not stage.victims
    stage.play(2)
    assert len(stage.victims) == 2
    stage.play(40)
    assert gang.works()


@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
def test_a_new_gang_works_again_after_a_short_outage(kind):
    stage, gang = beside_borrowers(kind, crashes_after_s=30)
    stage.play(600)
    gang.crashes_after_s = math.inf
    stage.play(400)
    assert len(gang.runs) > 5
    assert gang.works()


@pytest.mark.slow
@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
def test_a_new_gang_works_again_within_an_hour_after_an_outage_of_three_hours(kind):
    stage, gang = beside_borrowers(kind, crashes_after_s=60)
    stage.play(3 * HOUR_S - 60)
    gang.crashes_after_s = math.inf
    stage.play(HOUR_S)
    assert gang.works()


@pytest.mark.slow
@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
def test_a_gang_with_a_typo_lets_borrowers_without_checkpoints_finish(kind):
    stage, _ = beside_borrowers(kind, borrower_s=8 * HOUR_S, crashes_after_s=60)
    stage.play(4 * HOUR_S)
    assert len(stage.victims) == 4
    stage.play(11 * HOUR_S)
    assert len(stage.victims) == 4


def test_a_new_leader_knows_that_a_running_gang_has_worked():
    stage = FailureStage(failure_config(preempts=True), 2, {"a": 2})
    gang = JobSet(stage, "a", "gang", 2)
    stage.play(700)
    colleague = IndexedJob(stage, "a", "colleague", 2)
    stage.restart()
    stage.play(60)
    for _ in range(6):
        stage.crash(gang.members[0])
        stage.play(90)
    assert (gang.works(), colleague.works()) == (True, False)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
def test_five_gangs_with_a_typo_delay_a_colleague_by_under_half_an_hour(kind):
    stage = FailureStage(failure_config(preempts=True), 2, {"a": 2})
    for number in range(5):
        kind(stage, "a", f"typo{number}", 2, crashes_after_s=30)
    stage.play(5)
    colleague = IndexedJob(stage, "a", "colleague", 2)
    stage.play(1800, colleague.works)
    assert colleague.works()


@pytest.mark.parametrize(
    ("healthy_s", "crashes", "colleague_starts"),
    [
        pytest.param(0, 3, False, id="three crashes at startup"),
        pytest.param(0, 4, True, id="four crashes at startup"),
        pytest.param(700, 6, False, id="six crashes after ten minutes of work"),
    ],
)
def test_only_a_gang_that_has_never_worked_yields_early_to_its_own_queue(healthy_s, crashes, colleague_starts):
    stage = FailureStage(failure_config(preempts=True), 2, {"a": 2})
    gang = JobSet(stage, "a", "gang", 2)
    stage.play(5 + healthy_s)
    colleague = IndexedJob(stage, "a", "colleague", 2)
    for _ in range(crashes):
        stage.crash(gang.members[0])
        stage.play(90)
    assert (colleague.works(), gang.works()) == (colleague_starts, not colleague_starts)


@pytest.mark.parametrize(
    ("run_s", "is_stable"),
    [
        pytest.param(60, False, id="two hours for the image and a minute of work"),
        pytest.param(2 * HOUR_S, True, id="two hours for the image and two hours of work"),
    ],
)
def test_the_wait_for_an_image_is_not_part_of_a_run(run_s, is_stable):
    stage = FailureStage(failure_config(preempts=True), 2, {"a": 2})
    gang = JobSet(stage, "a", "gang", 2, image_at_s=stage.now_s + 2 * HOUR_S)
    stage.play(2 * HOUR_S + run_s + 1)
    colleague = IndexedJob(stage, "a", "colleague", 2)
    for _ in range(4):
        stage.crash(gang.members[0])
        stage.play(90)
    assert colleague.works() != is_stable


def test_a_colleague_reclaims_the_guarantee_that_a_looping_gang_cannot_use():
    stage, _ = looping()
    colleague = IndexedJob(stage, "a", "colleague", 2)
    stage.play(60)
    assert colleague.works()


def test_a_gang_keeps_its_nodes_through_evictions():
    stage, gang = beside_borrowers(JobSet)
    for _ in range(11):
        stage.evict(gang.members[0])  # its node is not cordoned, and its peer then fails
        stage.play(400)
        assert (gang.works(), len(stage.victims)) == (True, 2)


def test_updates_of_a_leader_worker_set_are_no_loop():
    stage = VirtualStage()
    stage.add_nodes()
    order = Order("LeaderWorkerSet", "service")
    service = stage.submit(order)
    loops = set()
    stage.core.after_event = lambda: loops.update(stage.core.cluster.groups.failures.crash_loops)
    for revision in range(5):
        stage.until(service.works, "the replica runs")
        service.change(order._replace(grace_s=3 + revision))
        stage.until(lambda: not service.works(), "the replica restarts")
    assert not loops


def test_only_a_crash_continues_a_loop():
    history = CrashHistory(backoff_s=5120, backoff_until_s=100, incidents=10, is_loop=True)
    assert [history.after_run(5400, 0, has_crashed=each).is_loop for each in (True, False)] == [True, False]


@pytest.mark.parametrize("kind", [IndexedJob, PyTorchJob])
def test_a_new_job_in_the_same_pod_group_may_reclaim(monkeypatch, kind):
    stage, gang = looping(kind)
    gang.end_pods(has_succeeded=False)
    stage.play(5)
    add_member = stage.add_member

    def add_member_of_new_job(owner, rank, pod):
        pod["metadata"]["ownerReferences"][0]["uid"] += "-resubmitted"
        return add_member(owner, rank, pod)

    monkeypatch.setattr(stage, "add_member", add_member_of_new_job)
    gang.start()
    stage.play(50)
    assert gang.works()


@pytest.mark.parametrize("has_succeeded", [True, False], ids=["successful", "deleted"])
def test_short_runs_without_a_crash_are_no_loop(has_succeeded):
    stage, gang = beside_borrowers()
    for _ in range(5):
        gang.end_pods(has_succeeded=has_succeeded)
        stage.play(100)
        gang.start()
        stage.play(50)
        assert gang.works()


@pytest.mark.parametrize("kind", [IndexedJob, JobSet])
def test_a_gang_keeps_its_nodes_through_an_outage_of_45_minutes(kind):
    stage, gang = beside_borrowers(kind)
    stage.play(700)
    gang.crashes_after_s = 60
    stage.crash(gang.members[0])
    stage.play(45 * 60)
    gang.crashes_after_s = math.inf
    stage.play(700)
    assert (gang.works(), len(stage.victims)) == (True, 2)


def test_a_gang_keeps_its_nodes_when_its_pods_are_deleted_by_hand():
    stage, gang = beside_borrowers()
    for _ in range(5):
        for member in list(gang.members):
            stage.evict(member, reason="")
        stage.play(200, gang.works)
        assert (gang.works(), len(stage.victims)) == (True, 2)


def test_every_view_names_the_loop():
    indexed = {"spec": {"completionMode": "Indexed", "backoffLimitPerIndex": 100}}
    train = merge_patch(job("a", "train", 2), indexed)
    world = played(a_gpu_node("n", 2), queue("a", deserved=2), train, job("a", "colleague", 2))
    for number in range(10):
        world.run(max(5 * 2**number, 360) + 100)
        for pod in running(world, "train"):
            end(world, pod, "Failed")
    world.run(100)
    views = Views(world)
    assert len(world.waiting()) == 2
    for pod in world.waiting():
        kinds = {view: answer.because.kind for view, answer in views.about(pod).items()}
        assert kinds == dict.fromkeys(("leader", "copy", "dump", "tenant"), "crash-loop")
        assert BriefCauses(world.scheduler.dry_runs(), may_try=False).of(pod) == "crash loop"


class _OneMemberStaysPending(FailureStage):
    """The job works without its last member, which is like a dashboard with a wrong image."""

    def _start(self, member):
        if member.rank < 3:
            super()._start(member)
        else:
            member.is_ready = True
            member.owner.member_ready()


def test_a_gang_with_a_member_that_never_runs_keeps_its_nodes_after_rare_crashes():
    stage = _OneMemberStaysPending(failure_config(preempts=True), 4, {"a": 4})
    gang = JobSet(stage, "a", "train", size=4)
    stage.play(10)
    colleague = IndexedJob(stage, "a", "colleague")
    for _ in range(6):
        stage.play(3 * HOUR_S)
        stage.crash(gang.members[0])
    stage.play(600)
    assert (gang.works(), colleague.runs) == (True, [])
