"""A group can be unschedulable before its first attempt, for example because it has let another job go first."""

from testkit.failures.jobs import JobSet
from testkit.failures.stage import FailureStage, failure_config
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import a_team_pod, in_namespace

from berth.core.batch.batch import Batch


def test_another_gang_may_lose_a_member_meanwhile(monkeypatch):
    stage = FailureStage(failure_config(preempts=True), 4, {"a": 2, "b": 2})
    running = JobSet(stage, "a", "running", 2)
    stage.play(600)
    with monkeypatch.context() as patch:
        patch.setattr(Batch, "may_pop", lambda _, entry: "untried" not in entry.key)
        untried = JobSet(stage, "b", "untried", 2)
        stage.play(5)
        stage.crash(running.members[0])
        stage.play(5)
        assert not any(member.node for member in untried.members)
    stage.play(600)
    assert all(member.node for member in (*running.members, *untried.members))


def test_its_members_may_already_wait_for_quota(monkeypatch, caplog):
    api = VolcanoGroups()
    members = [api.join(a_team_pod("a", f"g-{number}", 1, schedulerName="volcano"), "g") for number in range(4)]
    other = a_team_pod("a", "other", 2, schedulerName="volcano")
    stage = FailureStage(failure_config(preempts=True), 1, {})
    stage.set_queue("a", capability={"nvidia.com/gpu": "4"})
    for each in (in_namespace("a", api.group("g", 2, queue="a")), *members[:2], other):
        stage.create(each)
    stage.play(10)
    stage.create(members[2])
    stage.play(100)
    stage.put(in_namespace("a", api.group("g", 4, queue="a")))
    stage.play(400)  # the periodic retry moves the third member from the queue's limit to its group
    with monkeypatch.context() as patch:
        patch.setattr(Batch, "may_pop", lambda *_: False)
        stage.create(members[3])
        stage.play(5)
    stage.play(600)
    assert [each.message for each in caplog.records if each.exc_info] == []
    assert "RoomHeld" in {each.reason for each in stage.recorded}
    stage.delete(other)
    stage.play(30)
    assert len(stage.bound()) == len(members)
