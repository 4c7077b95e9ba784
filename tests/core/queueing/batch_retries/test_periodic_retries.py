"""The periodic retry of a job in a tenant queue is skipped while it would fail with the same message."""

from collections import Counter
from datetime import datetime

import pytest
from testkit.drivers.borrowing_teams import attempts, gang, message, running, shared, with_many_teams
from testkit.drivers.reclaiming_teams import Teams
from testkit.live.quotas import GPU, a_quota, a_team_pod

from berth.core.queueing.batch_retries.requeue_on_release import RequeueOnRelease
from berth.core.queueing.batch_retries.sweep import Sweep
from berth.core.scheduling.groups.requeue_precheck import ResourceShortage
from berth.tools.explain.facts.pod_facts import queue_place

INTERVAL_S = 335  # five minutes, and the wait for the next flush
JOBS = {"pod": [a_team_pod("a", "waits")], "gang": gang("a", "waits", 2)}


@pytest.fixture(params=JOBS)
def teams(request):
    return shared((2, {})).arrive(running("job", "n0", 2)).arrive(*JOBS[request.param])


def test_a_futile_retry_is_skipped_for_up_to_30_minutes(teams):
    assert attempts(teams.settle(1400)) == {"waits": 1}
    assert attempts(teams.settle(400)) == {"waits": 2}


def test_the_check_finds_resources_that_no_event_has_announced(teams, monkeypatch):
    monkeypatch.setattr(RequeueOnRelease, "note", lambda *_: [])
    monkeypatch.setattr(Sweep, "note_change", lambda _: None)
    teams.delete(running("job", "n0", 2))
    assert teams.settle(200).bound("waits") == {}
    assert teams.settle(INTERVAL_S - 200).bound("waits")


def test_an_error_in_the_check_costs_no_retry(teams, monkeypatch, caplog):
    monkeypatch.setattr(ResourceShortage, "_is_explained_by_counts", lambda _: 1 / 0)
    assert attempts(teams.settle(INTERVAL_S)) == {"waits": 2}
    assert "the check of its status message failed" in caplog.text


def test_a_message_gets_a_new_cause_as_early_as_without_the_check():
    teams = shared((2, {})).arrive(running("job", "n0", 2)).arrive(a_team_pod("a", "waits", {GPU: 1, "cpu": 2}))
    assert "Insufficient cpu" not in message(teams, "waits")
    teams.arrive(running("service", "cpu", {"cpu": 3})).settle(INTERVAL_S)
    assert "1 Insufficient cpu" in message(teams, "waits")


def test_a_message_gets_a_new_guarantee_as_early_as_without_the_check():
    teams = shared((4, {})).arrive(running("job", "n0", 4), a_quota("a", 1)).arrive(a_team_pod("a", "waits", 3))
    assert "guarantee of 1 " in message(teams, "waits")
    assert "guarantee of 2 " in message(teams.arrive(a_quota("a", 2)).settle(INTERVAL_S), "waits")


def test_the_retry_comes_by_the_time_that_an_explanation_names(teams):
    pod = next(iter(teams.cluster.unscheduled.values()))
    latest = queue_place(teams.scheduler.dry_runs(), pod).latest
    teams.settle(datetime.fromisoformat(latest).timestamp() - teams.now_s + 1)
    assert attempts(teams) == {"waits": 2}


def test_a_skipped_retry_keeps_the_timer_of_a_later_reservation():
    teams = shared((2, {}), held_room={"forGangsAfter": "7m"})
    teams.arrive(a_quota("old", 0), running("one", "n0"), running("two", "n0")).arrive(*gang("a", "waits", 2))
    assert attempts(teams.settle(410)) == {"waits": 1}
    assert teams.settle(15).scheduler.dry_runs().starvation_reservations


def test_a_message_stops_naming_a_reservation_that_has_no_free_resources_left():
    teams = shared((3, {}), held_room={"forGangsAfter": "2s", "forPodsAfter": "0s"})
    teams.arrive(a_quota("old", 0), running("one", "n0"), running("two", "n0"), *gang("b", "large", 3)).settle(3)
    teams.arrive(a_team_pod("b", "waits"))
    assert "Resources are reserved for" in message(teams, "waits")
    teams.arrive(running("foreign", "n0")).settle(INTERVAL_S)
    assert "reserved" not in message(teams, "waits")


def test_a_job_that_a_filter_without_a_count_has_rejected_keeps_its_retry():
    def with_port(pod):
        pod["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 80}]
        return pod

    teams = shared((2, {})).arrive(with_port(running("job", "n0"))).arrive(with_port(a_team_pod("a", "waits")))
    assert attempts(teams.settle(INTERVAL_S)) == {"waits": 2}


def test_a_pod_without_a_queue_keeps_the_retries_of_kube_scheduler():
    teams = Teams(1).arrive(running("job", "n0")).arrive(a_team_pod("a", "waits"))
    assert attempts(teams.settle(2 * INTERVAL_S)) == {"waits": 3}


def test_each_job_with_an_outdated_message_gets_its_retry_but_not_all_at_once():
    teams = shared((1, {})).arrive(running("job", "n0"))
    with_many_teams(teams)
    before = attempts(teams)
    teams.delete(teams.listed("nodes")["cpu"])
    teams.settle(340)
    assert attempts(teams) == {name: count + 1 for name, count in before.items()}
    assert max(Counter(entry.timestamp_s for entry in teams.queue.sub_queues).values()) == 12
