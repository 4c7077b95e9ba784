"""The document about queues. tests/cli/commands/test_queues.py has its numbers."""

from testkit.live.quotas import a_quota, quota_profile, team_pods
from testkit.worlds import world_of

from berth.tools.explain.batch import queues
from berth.tools.explain.batch.queues import describe_queues, queue_order_in_leader


def test_a_leader_does_not_sort_too_many_pods(monkeypatch):
    world = world_of(a_quota("a", 1), *team_pods("a", 2), config={"profiles": [quota_profile()]})
    dry_runs = world.scheduler.dry_runs()
    assert describe_queues(dry_runs, queue_order_in_leader(dry_runs)).queues[0].turn == 1
    monkeypatch.setattr(queues, "_MOST_SORTED", 1)
    found = describe_queues(dry_runs, queue_order_in_leader(dry_runs))
    assert (found.queues[0].turn, found.queues[0].waiting) == (0, 2)
    assert "--no-leader" in found.notes[0]
