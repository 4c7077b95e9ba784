"""`maxReclaimGracePeriod` shortens the grace period of reclaimed pods, and of no other victim."""

import pytest
from msgspec.structs import replace
from testkit.drivers.reclaiming_teams import Teams
from testkit.failures.jobs import IndexedJob
from testkit.failures.stage import FailureStage, failure_config
from testkit.live.quotas import GPU, a_quota, a_team_pod, quota_profile, team_pods

from berth.api.json_objects import merge_patch
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.cluster.stores.quota_kinds import ELASTIC_QUOTA
from berth.core.messages.core_events import Answered, KindsStale, WriteResult
from berth.core.messages.instructions import DeletePod

DAY_S = 86_400
CAP_S = 600
PATIENCE_S = 60

pod_or_gang = pytest.mark.parametrize("size", [1, 2], ids=["for a pod", "for a gang"])


def capped(cap):
    return quota_profile(**({"maxReclaimGracePeriod": cap} if cap else {}))


class StuckTeams(Teams):
    """The team b is guaranteed both GPUs. Victims outlast their grace period, as on a dead node.

    Attributes:
        requested_s: the grace period in each victim's deletion, by name.
    """

    def __init__(self, cap="10m", nodes=2, **guarantees):
        self.requested_s = {}
        super().__init__(*[1] * nodes, profile=capped(cap), **(guarantees or {"a": 0, "b": 2}))

    def apply(self, write):
        request = write.request
        if not isinstance(request, DeletePod):
            return super().apply(write)
        name = request.pod.metadata.name
        self.requested_s[name] = request.grace_period_s
        answer = super().apply(write)
        self.terminate(name, request.grace_period_s or request.pod.spec.termination_grace_period_seconds or 30)
        return answer

    def terminate(self, name, grace_s):
        metadata = {"deletionTimestamp": time_text(self.now_s + grace_s), "deletionGracePeriodSeconds": grace_s}
        self.put(merge_patch(self.listed("pods")[name], {"metadata": metadata}))

    def job(self, team, name, size, **spec):
        objects = self.gang(team, name, size, size) if size > 1 else team_pods(team, 1, prefix=name)
        of_group = {"priority": spec.get("priority")}
        return [merge_patch(each, {"spec": spec if each["kind"] == "Pod" else of_group}) for each in objects]

    def is_nominated(self, name):
        return bool(self.status(name).get("nominatedNodeName"))


def slow_pods(team, grace_s=DAY_S):
    return team_pods(team, 2, prefix="slow", terminationGracePeriodSeconds=grace_s)


PERIODS = {
    "a longer period is capped": ("10m", DAY_S, CAP_S),
    "an equal period stays": ("10m", CAP_S, None),
    "a shorter period is not prolonged": ("10m", 5, None),
    "no period is not prolonged": ("10m", 0, None),
    "the default period is not prolonged": ("10m", None, None),
    "the default period is capped": ("10s", None, 10),
    "the default cap is ten minutes": (None, DAY_S, CAP_S),
    "a raised cap leaves the period": ("48h", DAY_S, None),
}


@pod_or_gang
@pytest.mark.parametrize(("cap", "own_s", "requested_s"), PERIODS.values(), ids=PERIODS)
def test_a_victim_gets_the_smaller_of_its_period_and_the_cap(cap, own_s, requested_s, size):
    teams = StuckTeams(cap).arrive(*slow_pods("a", own_s))
    teams.arrive(*teams.job("b", "new", size))
    assert list(teams.requested_s.values()) == [requested_s] * size


@pod_or_gang
def test_each_member_of_a_victim_gang_is_capped_by_its_own_period(size):
    teams = StuckTeams()
    group, slow, quick = teams.job("a", "old", 2, terminationGracePeriodSeconds=DAY_S)
    teams.arrive(group, slow, merge_patch(quick, {"spec": {"terminationGracePeriodSeconds": 5}}))
    teams.arrive(*teams.job("b", "new", size))
    assert teams.requested_s == {"old-0": CAP_S, "old-1": None}


@pod_or_gang
def test_preemption_within_a_queue_is_not_capped(size):
    teams = StuckTeams().arrive(*slow_pods("b"))
    teams.arrive(*teams.job("b", "new", size, priority=10))
    assert list(teams.requested_s.values()) == [None] * size


@pytest.mark.slow
def test_a_gang_that_preempts_to_recover_from_a_failure_does_not_reclaim():
    class GracePeriodStage(FailureStage):
        def apply(self, write):
            if isinstance(write.request, DeletePod):
                requested_s.append(write.request.grace_period_s)
            return super().apply(write)

    requested_s = []
    config = failure_config(preempts=True)
    config["profiles"][0]["pluginConfig"][0]["args"]["maxReclaimGracePeriod"] = "1s"
    stage = GracePeriodStage(config, 3, {"a": 3})
    gang = IndexedJob(stage, "a", "gang", 2)
    stage.play(5)
    IndexedJob(stage, "a", "young")
    stage.play(700)
    stage.kill(gang.members[1].node, 60)
    stage.play(600)
    assert any("after a failure" in event.note for event in stage.recorded)
    assert requested_s == [None]


def test_a_system_critical_pod_without_a_queue_does_not_reclaim():
    teams = StuckTeams().arrive(*slow_pods("a")).arrive(a_team_pod("kube-system", "critical", priority=2_000_000_000))
    assert list(teams.requested_s.values()) == [None]


def deleted_by_owner(teams, team, grace_s=DAY_S, own_s=DAY_S):
    teams.arrive(*slow_pods(team, own_s))
    for name in ("slow-0", "slow-1"):
        teams.terminate(name, grace_s)
    return teams.settle(1)


@pod_or_gang
@pytest.mark.parametrize("own_s", [DAY_S, 30], ids=["its own period is long", "only the deletion's period is long"])
def test_a_terminating_borrower_gets_the_cap_and_is_stuck_only_after_it(own_s, size):
    teams = deleted_by_owner(StuckTeams(), "a", own_s=own_s)
    teams.arrive(*teams.job("b", "new", size)).settle(CAP_S)
    assert list(teams.requested_s.values()) == [CAP_S] * size
    assert len([event for event in teams.recorded if "is shortened to 600s" in event.note]) == size
    assert (list(teams.cluster.preemptions.stuck), teams.is_nominated("new-0")) == ([], True)
    assert len(teams.settle(2 * PATIENCE_S).cluster.preemptions.stuck) == size
    assert not teams.end_victims().cluster.preemptions.capped


KEEPS_ITS_PERIOD = {
    "the pod ends within the cap": ({"a": 0, "b": 2}, "a", CAP_S, {}),
    "the pod's queue borrows nothing": ({"a": 2, "b": 2}, "a", DAY_S, {}),
    "the job has no guarantee": ({"a": 0, "b": 0, "c": 2}, "a", DAY_S, {}),
    "the pod is of the job's own queue": ({"a": 2, "b": 0}, "b", DAY_S, {"priority": 10}),
    "the pod has no queue": ({"b": 2}, "a", DAY_S, {}),
}


@pod_or_gang
@pytest.mark.parametrize(("guarantees", "team", "grace_s", "spec"), KEEPS_ITS_PERIOD.values(), ids=KEEPS_ITS_PERIOD)
def test_other_terminating_pods_keep_their_period(guarantees, team, grace_s, spec, size):
    teams = deleted_by_owner(StuckTeams(**guarantees), team, grace_s)
    assert teams.arrive(*teams.job("b", "new", size, **spec)).settle(40).requested_s == {}


def test_a_job_that_may_not_preempt_shortens_no_period():
    teams = deleted_by_owner(StuckTeams(), "a")
    assert teams.arrive(a_team_pod("b", "new", preemptionPolicy="Never")).settle(40).requested_s == {}


@pytest.mark.parametrize("is_gang", [False, True], ids=["two pods", "a gang"])
def test_terminating_pods_get_the_cap_only_as_far_as_their_queue_borrows(is_gang):
    teams = deleted_by_owner(StuckTeams(a=1, b=2), "a")
    teams.arrive(*(teams.job("b", "new", 2) if is_gang else team_pods("b", 2, prefix="new"))).settle(40)
    assert list(teams.requested_s.values()) == [CAP_S]


@pod_or_gang
@pytest.mark.parametrize(("grace_s", "victims"), [(DAY_S, ["running-0", "running-1"]), (CAP_S, [])])
def test_a_running_borrower_is_preferred_to_a_slow_pod_within_its_guarantee(grace_s, victims, size):
    teams = deleted_by_owner(StuckTeams(nodes=4, a=2, b=2, c=0), "a", grace_s)
    teams.arrive(*team_pods("c", 2, prefix="running")).arrive(*teams.job("b", "new", size))
    assert (len(teams.requested_s), set(teams.requested_s) <= set(victims)) == (min(size, len(victims)), True)


@pytest.mark.parametrize("quick", ["slow-0", "slow-1"])
@pytest.mark.parametrize("is_gang", [False, True], ids=["a pod", "a gang"])
def test_no_period_is_shortened_if_another_terminating_pod_ends_in_time(quick, is_gang):
    teams = deleted_by_owner(StuckTeams(), "a")
    teams.terminate(quick, 30)
    teams.arrive(*(teams.gang("b", "new", 1, 1) if is_gang else teams.job("b", "new", 1))).settle(10)
    assert (teams.requested_s, teams.is_nominated("new-0")) == ({}, True)


@pod_or_gang
def test_a_victim_whose_owner_wins_the_race_to_delete_it_gets_the_cap(size):
    class RacingOwner(StuckTeams):
        def apply(self, write):
            request = write.request
            if isinstance(request, DeletePod) and request.grace_period_s is None:
                write = replace(write, request=replace(request, grace_period_s=DAY_S))
            return super().apply(write)

    teams = RacingOwner().arrive(*slow_pods("a", 30))
    assert list(teams.arrive(*teams.job("b", "new", size)).settle(5).requested_s.values()) == [CAP_S] * size


@pod_or_gang
def test_a_second_deletion_that_fails_is_repeated(size):
    class Refusing(StuckTeams):
        def apply(self, write):
            if isinstance(write.request, DeletePod) and self.now_s < refuses_until_s:
                refused.append(write.request)
                return Answered(write.id, WriteResult.REFUSED, error="an administrator has stopped the evictions")
            return super().apply(write)

    refused = []
    teams = deleted_by_owner(Refusing(), "a")
    refuses_until_s = teams.now_s + 20
    teams.arrive(*teams.job("b", "new", size)).settle(70)
    assert (len(refused), list(teams.requested_s.values())) == (size, [CAP_S] * size)


@pytest.mark.parametrize("periods_s", [(DAY_S, 5), (5, DAY_S)], ids=["the older is slow", "the younger is slow"])
def test_the_cap_does_not_change_the_choice_of_victims(periods_s):
    def victims(cap):
        teams = StuckTeams(cap)
        for name, grace_s in zip(("older", "younger"), periods_s, strict=True):
            teams.arrive(a_team_pod("a", name, terminationGracePeriodSeconds=grace_s)).settle(100)
        return teams.arrive(a_team_pod("b", "new")).evicted

    assert victims("10m") == victims("48h") == ["younger"]


@pytest.mark.parametrize(("team", "requested_s"), [("a", CAP_S), ("b", None)], ids=["reclaim", "within a queue"])
def test_a_new_leader_finishes_the_eviction_of_a_gang_with_the_same_period(team, requested_s):
    teams = StuckTeams()
    teams.arrive(*teams.job(team, "old", 2, terminationGracePeriodSeconds=DAY_S))
    teams.holds = lambda request: isinstance(request, DeletePod) and bool(teams.evicted)
    teams.arrive(preemptor := a_team_pod("b", "new", priority=10))
    assert len(teams.evicted) == 1
    teams.delete(preemptor)
    teams.holds = lambda _request: False
    teams.restart()
    assert teams.settle(2).requested_s == {"old-0": requested_s, "old-1": requested_s}


def test_a_new_leader_finishes_the_eviction_of_a_gang_once_it_can_read_the_quotas():
    teams = StuckTeams()
    teams.arrive(*teams.job("a", "old", 2))
    teams.holds = lambda request: isinstance(request, DeletePod) and bool(teams.evicted)
    teams.arrive(preemptor := a_team_pod("b", "new", priority=10))
    quotas = teams.listed("elasticquotas").values()
    teams.delete(preemptor, *(a_quota(team) for team in "ab"))
    teams.holds = lambda _request: False
    teams.restart()
    teams.send(KindsStale(frozenset([ELASTIC_QUOTA])))
    assert len(teams.settle(10).evicted) == 1
    teams.put(*quotas)
    teams.send(KindsStale(frozenset()))
    assert len(teams.settle(2).evicted) == 2


def test_a_new_leader_caps_the_period_of_a_victim_that_release_0_10_has_marked():
    teams = StuckTeams()
    teams.arrive(*teams.job("a", "old", 2, terminationGracePeriodSeconds=DAY_S))
    teams.holds = lambda request: isinstance(request, DeletePod) and bool(teams.evicted)
    with pytest.MonkeyPatch.context() as release:
        release.setattr("berth.core.batch.reclaim.reclaim_messages.RECLAIMED", " asked back ")
        teams.arrive(preemptor := a_team_pod("b", "new", priority=10))
    assert len(teams.evicted) == 1
    teams.delete(preemptor)
    teams.holds = lambda _request: False
    teams.restart()
    assert teams.settle(2).requested_s == {"old-0": CAP_S, "old-1": CAP_S}


@pytest.mark.parametrize(
    ("old", "new", "requested_s"), [("48h", "10m", CAP_S), ("1h", None, CAP_S), ("10m", "48h", None)]
)
def test_a_reload_changes_the_cap(old, new, requested_s):
    teams = StuckTeams(old).arrive(*slow_pods("a"))
    teams.reload(profiles=[capped(new)])
    assert list(teams.arrive(a_team_pod("b", "new")).requested_s.values()) == [requested_s]


@pod_or_gang
@pytest.mark.parametrize("event", ["nothing", "a restart", "a lower cap", "a higher cap"])
def test_a_victim_counts_as_stuck_after_the_period_that_it_got(event, size):
    teams = StuckTeams().arrive(*slow_pods("a"))
    teams.arrive(*teams.job("b", "new", size))
    if event == "a restart":
        teams.restart()
    elif event != "nothing":
        teams.reload(profiles=[capped("1s" if event == "a lower cap" else "48h")])
    stuck = teams.settle(CAP_S).cluster.preemptions.stuck
    assert (list(stuck), teams.is_nominated("new-0")) == ([], True)
    teams.settle(2 * PATIENCE_S)
    assert len(stuck) == size


def test_a_stuck_victim_stops_using_quota_after_twice_the_period_that_it_got():
    teams = StuckTeams().arrive(*slow_pods("a")).arrive(a_team_pod("b", "new"))
    (victim,) = teams.evicted
    teams.delete(teams.listed("pods")["new"])
    root = quotas_of(teams.cluster).root
    teams.settle(2 * CAP_S - PATIENCE_S)
    assert root.booked.amounts[GPU] == 2
    teams.settle(2 * PATIENCE_S)
    assert (root.booked.amounts[GPU], victim in teams.bound()) == (1, True)


@pod_or_gang
def test_a_period_that_ends_after_the_year_9999_does_not_stop_the_reclaim(size):
    teams = Teams(1, 1, a=0, b=2).arrive(*slow_pods("a", 2**62))
    teams.arrive(*(teams.gang("b", "new", 2, 2) if size > 1 else team_pods("b", 1, prefix="new")))
    assert len(teams.end_victims().settle(11).bound("new")) == size
