"""The retries of units that are over their limit, and may preempt."""

from testkit.stories.player import Player
from testkit.stories.story import CPU, GPU, Features, Job, Node, Queue, Wait

TEAMS = ("team-a", "team-b")


def test_the_trials_of_two_gangs_do_not_wake_each_other():
    player = Player(Features()).take(
        Node("n0", {GPU: 3, CPU: 16}),
        *(Queue(team, guarantee={CPU: 2}, limit={CPU: 2}) for team in TEAMS),
        *(Job(f"low-{team}", team, {CPU: 2}) for team in TEAMS),
        Wait(1),
        *(Job(f"gang-{team}", team, {GPU: 2, CPU: 1}, size=2, priority=5) for team in TEAMS),
        Wait(60),
    )
    mark = player.cluster.table.mark()
    assert player.take(Wait(60)).cluster.table.mark() == mark
