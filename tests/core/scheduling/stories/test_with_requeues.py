"""Generated scenarios (stories) in which evicted and crashing Jobs compete with later Jobs."""

import pytest
from testkit.stories.fixed_seeds import REQUEUE_SEEDS, check_story
from testkit.stories.player import played
from testkit.stories.story import GPU, Crash, Features, Job, KillLeader, Node, Queue, Rest, Story, Wait
from testkit.stories.tellings import requeue_story


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("seed", REQUEUE_SEEDS)
def test_a_story_breaks_no_rule(seed):
    check_story(requeue_story(seed), seed)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("runs_s", "ending", "is_running"),
    [
        pytest.param([4] * 3, (), True, id="three early crashes are no loop"),
        pytest.param([4] * 4, (), False, id="four early crashes are a loop"),
        pytest.param([610] + [370] * 8, (), True, id="nine crashes of a gang that has worked are no loop"),
        pytest.param([610] + [370] * 9, (), False, id="ten crashes of a gang that has worked are a loop"),
        pytest.param([610] + [4] * 9, (), True, id="the crashes of one outage count once"),
        pytest.param([4] * 4, (KillLeader(), Job("new", "team-b", {GPU: 1})), True, id="a new leader forgets the loop"),
    ],
)
def test_the_judge_and_the_scheduler_agree_on_a_crash_loop(runs_s, ending, is_running):
    cluster = Node("n0", {GPU: 2}), Queue("team-a", {GPU: 2}), Queue("team-b", {GPU: 0})
    jobs = Job("gang", "team-a", {GPU: 1}, 2, replaces_after_s=2), Job("borrower", "team-b", {GPU: 2})
    crashes = (step for run_s in runs_s for step in (Wait(run_s), Crash("gang")))
    player = played(Story(Features(batch_jobs=True), (*cluster, *jobs, *crashes, Rest(), *ending, Rest())))
    assert player.judge.violations == []
    assert bool(player.jobs["gang"].running()) == is_running
