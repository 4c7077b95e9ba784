"""Two jobs wait, and then only the younger can start."""

import pytest
from testkit.stories.missed_turns import Turns
from testkit.stories.player import played
from testkit.stories.story import GPU, End, Features, Job, Node, NodeHealth, Queue, Story, Wait

from berth.core.batch.waiting.parked_jobs import JobSize, ParkedJobs

CASES = {
    "the older has its volume in another zone": ({"volume": "own", "zone": "west"}, [End("running")]),
    "the filter reads a label only later": ({"is_fragile": True}, [NodeHealth("n0", "degraded"), End("running")]),
    "only the data of the filter changes": (
        {"is_fragile": True},
        [NodeHealth("n0", "broken"), End("running"), Wait(3), NodeHealth("n0", "degraded")],
    ),
}


@pytest.fixture(params=CASES)
def story(request):
    of_older, changes = CASES[request.param]
    steps = [Node("n0", {GPU: 1}, zone="east"), Queue("team-a", {GPU: 1})]
    for name, fields in {"running": {}, "older": of_older, "younger": {}}.items():
        steps += [Job(name, "team-a", {GPU: 1}, shape="plain", **fields), Wait(2)]
    return Story(Features(volumes=True, health=True), (*steps, *changes, Wait(10)))


@pytest.mark.sampled(all_in_ci=True)
def test_the_younger_job_starts(story):
    player = played(story)
    assert not player.judge.violations
    assert player.bound() == {"younger-0": "n0"}


@pytest.mark.sampled(all_in_ci=True)
def test_a_wrong_sleep_is_a_missed_turn_even_without_a_shortage(story, monkeypatch):
    look = Turns.look
    add = ParkedJobs.add

    def add_to_one_line(backlog, entry, _job, **options):
        return add(backlog, entry, JobSize("all", (1,), (entry.key,)), **options)

    def look_without_shortages(turns, scheduler, now_s):
        queue = scheduler.dry_runs().queue
        for entry in filter(queue.is_parked, queue):
            entry.shortage = None
        look(turns, scheduler, now_s)

    monkeypatch.setattr(Turns, "look", look_without_shortages)
    monkeypatch.setattr(ParkedJobs, "add", add_to_one_line)
    assert "missed turn" in {each.rule for each in played(story).judge.violations}
