"""Freed resources requeue only the jobs that could use them, and only while they are still free."""

import gc
from collections import Counter

import msgspec
import pytest
from testkit.drivers.borrowing_teams import (
    GROUPS,
    TEAMS,
    attempts,
    calls_of,
    gang,
    message,
    running,
    shared,
    with_many_teams,
)
from testkit.drivers.reclaiming_teams import Teams
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, in_namespace

from berth.api.dra import ResourceClaim
from berth.api.json_objects import merge_patch
from berth.core.batch.reservations.starvation.reservations import StarvationReservation
from berth.core.queueing.batch_retries.requeue_on_release import release_in
from berth.core.queueing.batch_retries.sweep import Sweep
from berth.core.scheduling.groups.requeue_precheck import ResourceShortage
from berth.core.scheduling.waiting.namespace_cpu_budgets import TimeBudgets
from berth.core.search.gangs.member_fit_cache import SlotCount

MODEL = "nvidia.com/gpu.product"


@pytest.fixture(autouse=True)
def without_sweep(monkeypatch):
    """The sweep would hide a missed requeue."""
    monkeypatch.setattr(Sweep, "note_change", lambda _: None)


def tried_after_end_of(teams, *names):
    """End some pods. Returns the jobs that have got an attempt for that, and still wait."""
    before = attempts(teams)
    teams.delete(*(teams.listed("pods")[name] for name in names))
    teams.settle(2)
    return sorted(name for name, count in attempts(teams).items() if count > before[name])


def test_one_free_gpu_gives_one_attempt():
    teams = shared((2, {})).arrive(running("first", "n0"), running("second", "n0"))
    teams.arrive(*(a_team_pod(team, f"{team}-{gpus}", gpus) for team in TEAMS for gpus in (2, 1)))
    assert tried_after_end_of(teams, "first") == []
    assert [name[-1] for name in teams.bound() if name != "second"] == ["1"]


@pytest.mark.parametrize("guarantee", [None, 4], ids=["borrower", "due"])
def test_a_pod_on_a_node_without_gpus_wakes_no_job_that_needs_them(guarantee):
    teams = shared((2, {})).arrive(running("job", "n0", 2), running("service", "cpu", {"cpu": 1}))
    teams.arrive(a_quota("a", guarantee), a_team_pod("a", "pod"), *gang("a", "gang", 2))
    assert tried_after_end_of(teams, "service") == []
    tried_after_end_of(teams, "job")
    assert teams.bound()


def test_a_job_that_becomes_unschedulable_again_keeps_its_timer():
    teams = shared((2, {}), held_room={"forGangsAfter": "20s"}).arrive(running("one", "n0"), running("two", "n0"))
    teams.arrive(a_quota("a", 2), a_team_pod("a", "first", 2), *gang("b", "gang", 2))
    (entry,) = teams.queue.groups
    timer_s = teams.queue.sub_queues.timer_s(entry.key)
    assert tried_after_end_of(teams, "one", "two") == []
    assert list(teams.bound()) == ["first"]
    assert teams.queue.sub_queues.timer_s(entry.key) == timer_s < teams.now_s + 20


@pytest.mark.parametrize("news", ["node", "end"])
def test_resources_freed_before_a_requeued_job_is_popped_are_not_missed(news):
    teams = shared((1, {}), (1, {})).arrive(running("one", "n0"), running("two", "n1"))
    teams.arrive(a_team_pod("a", "a"), a_team_pod("b", "b"))
    teams.delete(running("one", "n0"))
    teams.deliver_all()
    while teams.scheduler.has_work and not teams.queue.sub_queues.can_pop():
        teams.schedule_one()
    assert len(teams.queue.sub_queues.active) + len(teams.queue.sub_queues.backoff) == 2
    if news == "node":
        teams.put(a_gpu_node("new", 1))
    else:
        teams.delete(running("two", "n1"))
    assert {"a", "b"} <= teams.settle(2).bound().keys()


def test_a_gang_for_one_rack_stays_unschedulable_while_the_free_nodes_are_in_two():
    teams = shared(*((1, {"rack": rack}) for rack in "xxyy")).arrive(*(running(f"p{n}", f"n{n}") for n in range(4)))
    teams.arrive(*gang("a", "gang", 2, networkTopology={"mode": "hard", "highestTierAllowed": 1}))
    assert tried_after_end_of(teams, "p0") + tried_after_end_of(teams, "p2") == []
    tried_after_end_of(teams, "p3")
    assert sorted(teams.bound("gang").values()) == ["n2", "n3"]


def test_a_gang_stays_unschedulable_while_the_free_gpus_are_of_two_models_or_of_a_closed_one():
    models = ("H100", "H100", "L4", "L4", "T4", "T4")
    teams = shared(*((1, {MODEL: model}) for model in models), limit={f"{GPU}.model.T4": 0}, modelLabel=MODEL)
    teams.arrive(*(running(f"p{n}", f"n{n}") for n in range(6))).arrive(*gang("a", "gang", 2))
    assert [name for pod in ("p0", "p2", "p4", "p5") for name in tried_after_end_of(teams, pod)] == []
    tried_after_end_of(teams, "p1")
    assert sorted(teams.bound("gang").values()) == ["n0", "n1"]


def test_one_released_device_gives_one_attempt():
    def with_claim(team, name, count):
        return [in_namespace(team, each) for each in (a_device_claim(name, count=count), a_pod_with(name, name))]

    teams = shared((0, {})).arrive(a_device_class(), a_slice("n0", "gpu-0", "gpu-1"))
    teams.arrive(*with_claim("old", "one", 1), *with_claim("old", "two", 1))
    teams.arrive(*(obj for team in TEAMS for count in (2, 1) for obj in with_claim(team, f"{team}-{count}", count)))
    teams.delete(teams.listed("resourceclaims")["one"])
    assert tried_after_end_of(teams, "one") == []
    assert [name[-1] for name in teams.bound() if name != "two"] == ["1"]


@pytest.mark.parametrize(("pools", "names"), [(["n0"], ("n0",)), (["n0", "fabric"], None), (["fabric"], None)])
def test_only_a_claim_of_local_devices_frees_resources_on_its_node_alone(pools, names):
    selector = {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n0"]}]}]}
    allocation = {"nodeSelector": selector, "devices": {"results": [{"pool": pool} for pool in pools]}}
    release = release_in(msgspec.convert({"status": {"allocation": allocation}}, ResourceClaim), None)
    assert (release and release.node_names) == names


def test_a_pod_bypasses_a_reservation_as_soon_as_it_has_waited_as_long():
    teams = shared((3, {}), held_room={"forGangsAfter": "20s"})
    teams.arrive(a_quota("old", 0), *(running(f"p{n}", "n0", team="b") for n in range(3)))
    teams.arrive(*gang("b", "large", 3)).settle(600)
    tried_after_end_of(teams, "p0")
    assert teams.arrive(a_team_pod("a", "small")).settle(15).bound("small") == {}
    assert teams.settle(10).bound("small") == {"small": "n0"}


def test_a_driver_stays_unschedulable_until_its_min_resources_are_free():
    teams = shared((3, {})).arrive(*(running(f"p{n}", "n0") for n in range(3)))
    teams.arrive(*gang("a", "spark", 1, {"cpu": 1}, minResources={"cpu": "1", GPU: "2"}))
    assert tried_after_end_of(teams, "p0") == []
    tried_after_end_of(teams, "p1")
    assert teams.bound("spark")


def test_a_gang_wakes_for_the_member_that_has_lost_its_resources_during_the_wait():
    teams = shared(({GPU: 1, "cpu": 0}, {})).arrive(running("job", "n0"))
    pods = a_team_pod("a", "g-head", {"cpu": 4}), a_team_pod("a", "g-worker")
    teams.arrive(in_namespace("a", GROUPS.group("g", 2)), *(GROUPS.join(pod, "g") for pod in pods))
    teams.arrive(running("service", "cpu", {"cpu": 4}))
    assert tried_after_end_of(teams, "job") == []
    tried_after_end_of(teams, "service")
    assert len(teams.bound("g-")) == 2


def test_a_gang_that_has_its_slots_wakes_for_the_rest_of_its_min_resources():
    teams = shared((2, {}), (1, {})).arrive(running("large", "n0", 2), running("small", "n1"))
    teams.arrive(*gang("a", "g", 1, 2, minResources={GPU: "3"}))
    assert tried_after_end_of(teams, "large") == []
    tried_after_end_of(teams, "small")
    assert teams.bound("g-")


def test_a_job_that_comes_within_its_guarantee_reclaims():
    teams = shared((4, {})).arrive(
        a_quota("old", 0), a_quota("a", 2), running("own", "n0", 1, "a"), running("loan", "n0", 3)
    )
    teams.arrive(a_team_pod("a", "next", 2))
    assert teams.evicted == []
    tried_after_end_of(teams, "own")
    assert teams.evicted == ["loan"]


def test_a_nomination_that_ends_by_a_binding_elsewhere_frees_its_resources():
    foreign = merge_patch(a_team_pod("old", "foreign", schedulerName="other"), {"status": {"nominatedNodeName": "n0"}})
    teams = shared((1, {})).arrive(foreign).arrive(a_team_pod("a", "waits"))
    assert teams.bound() == {}
    teams.arrive(merge_patch(foreign, {"spec": {"nodeName": "cpu"}, "status": {"nominatedNodeName": ""}}))
    assert teams.settle(2).bound("waits") == {"waits": "n0"}


@pytest.mark.parametrize("for_pods", ["5m", "0s"])
def test_a_message_names_a_reservation_from_its_first_free_gpu_to_its_end(for_pods):
    teams = shared((3, {}), held_room={"forGangsAfter": "2s", "forPodsAfter": for_pods}).arrive(
        *(running(f"p{n}", "n0") for n in range(3))
    )
    large = gang("old", "large", 3)
    teams.arrive(*large).settle(3).arrive(
        a_team_pod("a", "small"), a_team_pod("b", "rival"), a_team_pod("c", "huge", 4)
    )
    assert "reserved" not in message(teams, "small")
    assert tried_after_end_of(teams, "p0") == ["large", "rival", "small"]
    assert "Resources are reserved for" in message(teams, "small")
    assert tried_after_end_of(teams, "p1") == ["large"]  # it is due, so it looks for victims
    tried_after_end_of(teams, "p2")
    assert len(teams.bound("large")) == 3
    assert "reserved" not in message(teams, "small") + message(teams, "huge")


def test_equal_jobs_of_all_teams_share_one_count(monkeypatch):
    teams = shared((2, {})).arrive(running("one", "n0"), running("two", "n0"))
    teams.arrive(*(a_team_pod(team, team, 2) for team in TEAMS))
    counts = calls_of(monkeypatch, SlotCount, "has_slot")
    assert tried_after_end_of(teams, "one") == []
    assert len(counts) == 1


def test_a_release_without_gpus_evaluates_no_job_that_lacks_them(monkeypatch):
    teams = shared((2, {})).arrive(running("job", "n0", 2), running("service", "cpu", {"cpu": 1}))
    spark = gang("c", "spark", 1, {"cpu": 1}, minResources={"cpu": "1", GPU: "2"})
    teams.arrive(a_team_pod("a", "pod"), *gang("b", "gang", 2), *spark)
    judgements = calls_of(monkeypatch, ResourceShortage, "cause")
    assert tried_after_end_of(teams, "service") == judgements == []


def test_equal_jobs_do_not_share_the_right_to_bypass_a_reservation():
    teams = shared((2, {}), held_room={"forGangsAfter": "2s", "forPodsAfter": "0s"})
    teams.arrive(running("one", "n0"), running("two", "n0"), *gang("old", "large", 2)).settle(3)
    assert teams.scheduler.dry_runs().starvation_reservations
    teams.arrive(a_team_pod("b", "plain"), a_team_pod("c", "urgent", priority=10))
    tried_after_end_of(teams, "one")
    assert sorted(teams.bound()) == ["two", "urgent"]


def test_a_reservation_does_not_await_the_running_members_of_its_own_gang():
    teams = shared((2, {}), (2, {}), held_room={"forGangsAfter": "2s"})
    group, first, second = gang("old", "large", 2, 2)
    first = merge_patch(first, {"spec": {"nodeName": "n0"}})
    teams.arrive(running("one", "n1"), running("two", "n1"), group, first, second).settle(3)
    assert [hold.node_names for hold in teams.scheduler.dry_runs().starvation_reservations] == [["n1"]]


@pytest.mark.slow
def test_each_job_hears_of_a_reservation_but_not_all_at_once():
    teams = shared((2, {}), held_room={"forGangsAfter": "2s"}).arrive(running("one", "n0"), running("two", "n0"))
    names = with_many_teams(teams.arrive(*gang("old", "large", 2)).settle(3))
    before = attempts(teams)
    teams.delete(running("one", "n0"))
    teams.deliver_all()
    while teams.scheduler.has_work:
        teams.schedule_one()
    assert sum(attempts(teams)[name] > before[name] for name in names) == 12
    teams.settle(2)
    assert all("Resources are reserved for" in message(teams, name) for name in names)


def test_a_team_that_has_submitted_many_gangs_keeps_its_position(monkeypatch):
    charge = TimeBudgets.charge_failure
    monkeypatch.setattr(TimeBudgets, "charge_failure", lambda self, namespace, _: charge(self, namespace, 1.0))
    teams = shared((2, {})).arrive(running("job", "n0", 2))
    teams.arrive(*(obj for number in range(5) for obj in gang("a", f"gang{number}", 1)))
    tried_after_end_of(teams, "job")
    assert len(teams.bound("gang")) == 2


def test_the_reservations_of_many_teams_do_not_search_in_the_same_second():
    teams = shared(*[(2, {})] * len(TEAMS), held_room={"forGangsAfter": "2s"})
    teams.arrive(a_quota("old", 0), *(running(f"job{number}", f"n{number}", 2) for number in range(len(TEAMS))))
    teams.arrive(*(obj for team in TEAMS for obj in gang(team, team, 2))).settle(3)
    waits = [state.for_nodes for state in teams.scheduler._batch._waiting]
    assert sorted(Counter(wait.search_at_s for wait in waits).values()) == [2, 3]


def test_without_queues_each_end_wakes_a_pod_as_in_kube_scheduler():
    teams = Teams(2).arrive(running("one", "n0"), running("two", "n0")).arrive(a_team_pod("a", "large", 2))
    assert tried_after_end_of(teams, "one") == ["large"]


def test_a_error_in_the_check_costs_no_job_its_retry(monkeypatch, caplog):
    teams = shared((2, {})).arrive(running("job", "n0", 2)).arrive(a_team_pod("a", "a"), a_team_pod("b", "b"))
    monkeypatch.setattr(ResourceShortage, "cause", lambda *_: 1 / 0)
    tried_after_end_of(teams, "job")
    assert sorted(teams.bound()) == ["a", "b"]
    assert "a/a: the check of its shortage broke off" in caplog.text


def test_the_reservation_of_a_deleted_job_is_not_kept_in_memory():
    teams = shared((2, {}), held_room={"forPodsAfter": "2s"}).arrive(running("one", "n0"), running("two", "n0"))
    large = a_team_pod("old", "large", 2)
    teams.arrive(large).settle(3)
    tried_after_end_of(teams, "one")
    (entry,) = teams.queue.sub_queues
    assert len(holds_of(entry)) == 1
    teams.delete(large)
    teams.settle(40)
    teams.queue.groups.blocked_by_reservation.with_free_resources_for(
        teams.cluster.table, []
    )  # its index has the rooms of its last use
    assert holds_of(entry) == []


def holds_of(entry):
    gc.collect()
    return [each for each in gc.get_referrers(entry) if isinstance(each, StarvationReservation)]
