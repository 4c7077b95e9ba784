"""Small stories that once broke a rule, or that catch a planted fault. The first line of each file says which."""

import pytest
from testkit.stories.fixed_seeds import FOUND
from testkit.stories.player import played
from testkit.stories.story import GPU, End, Features, Job, Node, Queue, Rest, Story, read_story

from berth.core.messages.instructions import RecordEvent
from berth.core.queueing.batch_retries.requeue_on_release import AttemptBenefit, RequeueOnRelease


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("path", FOUND, ids=lambda path: path.stem)
def test_a_story_that_found_a_bug_breaks_no_rule(path):
    player = played(read_story(path))
    assert player.binding_requests
    assert player.judge.violations == []


@pytest.mark.slow
def test_a_segment_at_the_limit_gets_the_quota_of_its_first_victims():
    player = played(read_story(FOUND[0].with_name("segment-at-the-limit.yaml")))
    events = [event for _, event in player.trace if isinstance(event, RecordEvent)]
    assert sum(event.reason == "Preempted" for event in events) == 8
    assert "9 members are bound; the minimum is 1" in [event.note for event in events]


@pytest.mark.parametrize("shape", ["spark", "replica"])
def test_a_job_that_stays_unschedulable_despite_free_resources_is_caught(shape, monkeypatch):
    monkeypatch.setattr(RequeueOnRelease, "_use", lambda *_: AttemptBenefit.NONE)
    first = Job("first", "team", {GPU: 4})
    second = Job("second", "team", {GPU: 1}, size=2, shape=shape)
    steps = Node("n", {GPU: 4}), Queue("team", {GPU: 1}), first, Rest(), second, Rest(), End("first"), Rest()
    violations = played(Story(Features(gangs="volcano"), steps)).judge.violations
    assert "missed turn" in {violation.rule for violation in violations}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("team_of_victim", "gpus", "is_evicted"), [("other", 2, True), ("other", 0, False), ("own", 0, True)]
)
def test_a_head_reclaims_only_if_a_worker_starts_with_it(team_of_victim, gpus, is_evicted):
    nodes = Node("cpu", {"cpu": 2}), Node("gpu", {GPU: gpus, "cpu": 8}, is_tainted=True)
    queues = Queue("own", {GPU: 2}), Queue("other", {GPU: 2})
    victim = Job("victim", team_of_victim, {"cpu": 2})
    ray = Job("ray", "own", {GPU: 1, "cpu": 2}, size=2, shape="rayjob", spare=2, priority=100)
    player = played(Story(Features(gangs="volcano"), (*nodes, *queues, victim, Rest(), ray, Rest())))
    assert (
        any(isinstance(event, RecordEvent) and event.reason == "Preempted" for _, event in player.trace) == is_evicted
    )
    assert player.judge.violations == []
