"""A group can be unschedulable before its first attempt, for example because it has let another job go first."""

from testkit.failures.jobs import JobSet
from testkit.failures.stage import FailureStage, failure_config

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
