"""A queue within its guarantee reclaims only borrowed resources, and keeps what it has freed."""

import pytest
from testkit.drivers.reclaiming_teams import Teams
from testkit.drivers.recordings import Tape
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_quota, a_team_pod, in_namespace, quota_profile, team_pods

from berth.api import volcano
from berth.api.json_objects import merge_patch
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import BindPod, DeletePod
from berth.core.queueing.batch_retries.sweep import Sweep

CRITICAL = 2_000_000_000


def post_filters(*names):
    plugins = {"postFilter": {"disabled": [{"name": "*"}], "enabled": [{"name": name} for name in names]}}
    return merge_patch(quota_profile(), {"plugins": plugins})


PROFILES = pytest.mark.parametrize(
    "names",
    [
        ("CapacityScheduling",),
        ("DefaultPreemption",),
        ("CapacityScheduling", "DefaultPreemption"),
        ("DefaultPreemption", "CapacityScheduling"),
    ],
    ids=" and ".join,
)


def borrowing(**options):
    """Two nodes of 4 GPUs. The team a is guaranteed 4, and fills both: first with old-N, then with young-N."""
    teams = Teams(4, 4, a=4, b=4, **options)
    return teams.arrive(*team_pods("a", 4, prefix="old")).arrive(*team_pods("a", 4, prefix="young"))


YOUNG = [f"young-{number}" for number in range(4)]


# -- single pods ------------------------------------------------------------------------------------------------------


@PROFILES
def test_a_returning_team_evicts_all_borrowed_pods_at_once_and_each_only_once(names):
    teams = borrowing(profile=post_filters(*names))
    teams.put(*team_pods("b", 6))
    teams.run()
    assert sorted(teams.evicted) == YOUNG
    teams.end_victims().run(20)
    assert len(teams.bound("b-")) == 4
    assert sorted(teams.evicted) == YOUNG


@PROFILES
def test_a_high_priority_evicts_no_guaranteed_pod_and_the_message_says_why_once(names):
    teams = Teams(4, a=4, b=1, profile=post_filters(*names)).arrive(*team_pods("a", 4))
    teams.arrive(a_team_pod("b", "urgent", 2, priority=1000))
    assert teams.evicted == []
    assert teams.notes["urgent"].count("preemption:") == 1
    assert teams.notes["urgent"].endswith(f"Queue b would exceed its guarantee of 1 {GPU}, so it cannot reclaim.")


@pytest.mark.parametrize("are_deletions_slow", [False, True])
def test_small_pods_share_the_resources_of_one_large_victim(are_deletions_slow):
    teams = Teams(4, 4, b=4, a=0).arrive(*team_pods("a", 2, 4))
    teams.holds = lambda request: are_deletions_slow and isinstance(request, DeletePod)
    teams.arrive(*team_pods("b", 4))
    teams.holds = lambda _: False
    assert len(teams.settle().evicted) == 1
    assert len(teams.end_victims().bound("b-")) == 4


def test_a_wave_of_reclaims_replays_exactly():
    teams = Teams(4, 4, b=6, a=0).arrive(*team_pods("a", 2, 4))
    tape = Tape(teams.scheduler)
    teams.holds = lambda request: isinstance(request, DeletePod)
    teams.arrive(*team_pods("b", 2))
    tape.cut()
    teams.arrive(*teams.gang("b", "g", 2, 2)).arrive(*team_pods("b", 2, prefix="late"))
    teams.holds = lambda _: False
    assert len(teams.settle().end_victims().bound()) == 6
    tape.check()


def test_a_pod_evicts_the_shared_victim_itself_if_the_first_preemptor_is_deleted():
    teams = Teams(4, b=4, a=0).arrive(a_team_pod("a", "large", 4))
    teams.holds = lambda _: True
    first, second = team_pods("b", 2)
    teams.arrive(first, second).delete(first)
    teams.holds = lambda _: False
    teams.run(3)
    assert teams.evicted == ["large"]
    assert teams.end_victims().bound() == {"b-1": "n0"}


def test_a_failed_deletion_is_repeated():
    teams = Teams(1, b=1, a=0).arrive(a_team_pod("a", "victim"))
    teams.holds = lambda request: isinstance(request, DeletePod)
    teams.arrive(a_team_pod("b", "due"))
    teams.answer(*teams.unanswered, WriteResult.CONFLICT)
    teams.holds = lambda _: False
    assert teams.settle(3).evicted == ["victim"]


def test_the_lowest_priority_borrows_and_is_preempted_even_for_a_lower_one():
    teams = Teams(2, a=1, b=1).arrive(a_team_pod("a", "low", priority=5)).arrive(a_team_pod("a", "high", priority=9))
    assert teams.arrive(a_team_pod("b", "due", priority=-1)).evicted == ["low"]


def test_the_queue_with_the_highest_share_gives_first():
    teams = Teams(6, a=1, b=3, c=1).arrive(*team_pods("a", 4)).arrive(*team_pods("c", 2))
    assert teams.arrive(a_team_pod("b", "due")).evicted[0].startswith("a-")


def test_borrowed_pods_go_before_lower_priority_ones_of_the_own_queue():
    teams = Teams(1, 1, a=0, b=2).arrive(a_team_pod("b", "own", priority=-9), a_team_pod("a", "other", priority=99))
    assert teams.arrive(a_team_pod("b", "due")).evicted == ["other"]


def test_a_pod_beyond_the_guarantee_evicts_only_in_its_own_queue():
    teams = Teams(1, 1, a=0, b=1).arrive(a_team_pod("b", "own", priority=5), a_team_pod("a", "other"))
    assert teams.arrive(a_team_pod("b", "urgent", priority=9)).evicted == ["own"]


def test_a_pod_beyond_the_guarantee_is_nominated_to_the_node_of_a_terminating_lower_priority_pod():
    teams = Teams(1, a=0, b=1).arrive(low := a_team_pod("a", "low"))
    teams.arrive(merge_patch(low, {"metadata": {"deletionTimestamp": "2030-01-01T00:00:00Z"}}))
    assert teams.arrive(a_team_pod("a", "high", priority=9)).status("high").get("nominatedNodeName") == "n0"


def test_a_borrowed_pod_that_uses_no_scarce_resource_stays():
    teams = Teams(1, a={"cpu": 0}, b=1).arrive(a_team_pod("a", "web", {"cpu": 1}), a_team_pod("free", "other"))
    teams.arrive(a_team_pod("b", "due", {GPU: 1, "cpu": 1}))
    assert (teams.settle(2).evicted, teams.bound("due")) == ([], {})


def test_quotas_that_name_only_the_device_reclaim_from_pods_that_also_ask_for_cpu_and_memory():
    asked = {GPU: 1, "cpu": 1, "memory": "1Gi"}
    teams = Teams(5, a=4, b=1).arrive(*team_pods("a", 5, asked)).arrive(a_team_pod("b", "due", asked))
    assert len(teams.evicted) == 1
    assert "due" in teams.end_victims().bound()


@pytest.mark.parametrize(
    ("victim", "taker", "is_evicted"),
    [
        pytest.param(("free", 0), ("b", 9), False, id="a pod without a queue is not reclaimed"),
        pytest.param(("a", 0), ("free", 9), False, id="a pod without a queue evicts no pod of a queue"),
        pytest.param(("free", 0), ("other", 9), True, id="pods without a queue evict each other by priority"),
        pytest.param(("b", 0), ("a", CRITICAL), False, id="a system-critical pod of a queue evicts no owned one"),
        pytest.param(("b", 0), ("free", CRITICAL), True, id="a system-critical pod evicts an owned one"),
    ],
)
def test_pods_outside_the_rules_of_queues(victim, taker, is_evicted):
    teams = Teams(1, a=0, b=1).arrive(a_team_pod(victim[0], "victim", priority=victim[1]))
    teams.arrive(a_team_pod(taker[0], "taker", priority=taker[1]))
    assert teams.evicted == ["victim"] * is_evicted
    assert "reclaimed" not in teams.notes["victim"]


def test_a_pod_that_never_preempts_does_not_reclaim():
    assert borrowing().arrive(a_team_pod("b", "due", preemptionPolicy="Never")).evicted == []


@pytest.mark.parametrize(("others", "victim"), [(1, "plain-0"), (0, "covered")])
def test_a_budget_is_broken_only_if_there_is_no_other_way(others, victim):
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "all", "namespace": "a"},
        "spec": {"selector": {"matchLabels": {"app": "db"}}},
    }
    teams = Teams(*[1] * (1 + others), a=0, b=1).arrive(*team_pods("a", others, prefix="plain", priority=9))
    teams.arrive(budget, a_team_pod("a", "covered", labels={"app": "db"}))
    assert teams.arrive(a_team_pod("b", "due")).evicted == [victim]


def test_the_victim_and_the_observer_hear_who_reclaimed_what(monkeypatch):
    teams = Teams(2, a=0, b=2).arrive(a_team_pod("a", "victim", {GPU: 2, "cpu": 1}))
    reclaimed = []
    monkeypatch.setattr(teams.parts.observer, "pod_reclaimed", lambda *queues: reclaimed.append(queues))
    teams.arrive(a_team_pod("b", "due", {GPU: 1, "cpu": 1}))
    note = f"b reclaimed 2 {GPU} that a borrowed"
    assert teams.notes["victim"].endswith(f"on node n0: {note}")
    assert f"default-scheduler: {note}" in [each.get("message") for each in teams.status("victim")["conditions"]]
    assert reclaimed == [("a", "b")]


# -- owned pods in place of equal borrowed ones -----------------------------------------------------------------------


def spread(teams, prefix, nodes, **fields):
    pods = [
        a_team_pod("a", f"{prefix}-{at}", nodeSelector={"kubernetes.io/hostname": it}, **fields)
        for at, it in enumerate(nodes)
    ]
    return teams.arrive(*pods)


def test_a_pod_gets_a_whole_node_although_guaranteed_and_borrowed_pods_are_spread():
    teams = Teams(2, 2, a=2, b=2)
    spread(spread(teams, "old", ["n0", "n1"]), "young", ["n0", "n1"]).arrive(a_team_pod("b", "due", 2))
    assert len(teams.evicted) == 2
    assert "due" in teams.end_victims().bound()


def test_a_gang_gets_whole_nodes_and_the_borrower_keeps_its_guarantee():
    teams = Teams(2, 2, 2, 2, a=4, b=4)
    nodes = ["n0", "n1", "n2", "n3"]
    spread(spread(teams, "old", nodes), "young", nodes).arrive(*teams.gang("b", "g", 2, 2, 2))
    assert len(teams.evicted) == 4
    assert len(teams.end_victims().bound("g-")) == 2


@pytest.mark.parametrize("is_gang", [False, True])
def test_several_preemptors_together_take_no_more_than_is_borrowed(is_gang):
    teams = Teams(2, 2, 2, a=3, b=4)
    nodes = ["n0", "n1", "n2"]
    spread(spread(teams, "old", nodes), "young", nodes)
    teams.arrive(*(teams.gang("b", "g", 2, 2, 2) if is_gang else team_pods("b", 2, 2))).end_victims().run(15)
    assert len(teams.evicted) == (0 if is_gang else 2)


def test_a_higher_priority_guaranteed_pod_takes_the_place_of_no_borrowed_one():
    teams = Teams(2, 2, a=2, b=2)
    spread(spread(teams, "high", ["n0", "n1"], priority=9), "low", ["n0", "n1"]).arrive(a_team_pod("b", "due", 2))
    assert teams.evicted == []
    assert "borrowed pods of other queues do not free enough resources on a suitable node" in teams.notes["due"]


# -- the promise ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_new_leader", [False, True])
@pytest.mark.parametrize("team", ["a", "free"])
def test_freed_resources_are_protected_from_pods_of_higher_priority(team, is_new_leader):
    teams = Teams(2, a=0, b=2).arrive(*team_pods("a", 2)).arrive(a_team_pod("b", "due", 2))
    teams.delete(teams.listed("pods")["a-0"])
    if is_new_leader:
        teams.restart()
    teams.arrive(a_team_pod(team, "replacement", priority=1000))
    assert teams.end_victims().bound() == {"due": "n0"}
    assert sorted(teams.evicted) == ["a-0", "a-1"]


def test_two_queues_do_not_evict_each_other_in_turn():
    """The victim's queue falls to a share of 0, and its replacement is the first in line."""
    teams = Teams(4, a=2, b=2).arrive(a_team_pod("a", "large", 4, priority=9)).arrive(a_team_pod("b", "due", 2))
    teams.arrive(a_team_pod("a", "large-again", 4, priority=9)).end_victims().run(120)
    assert (teams.evicted, teams.bound()) == (["large"], {"due": "n0"})


def test_high_priority_pods_that_ask_for_nothing_guaranteed_start_no_circle_of_evictions():
    teams = Teams({GPU: 2, "cpu": 2}, a=1, b=1).arrive(*(a_team_pod(it, it, {GPU: 1, "cpu": 1}) for it in "ab"))
    teams.arrive(*(a_team_pod(it, f"cpu-{it}", {"cpu": 1}, priority=9) for it in "ab"))
    assert teams.evicted == []
    assert teams.notes["cpu-b"].endswith("of the requested resources, so only its own borrowed pods can be evicted.")


def test_a_high_priority_pod_that_is_larger_than_the_guarantee_evicts_guaranteed_pods_of_its_queue():
    teams = Teams(2, a=1).arrive(a_team_pod("a", "owned")).arrive(a_team_pod("a", "large", 2, priority=9))
    assert teams.evicted == ["owned"]


def test_an_evicted_gang_does_not_return_before_its_preemptor_starts():
    teams = Teams(2, 2, a=1, b=3)
    teams.arrive(*teams.gang("a", "g", 4, 4)).arrive(*teams.gang("b", "due", 3, 3))
    for number in range(4):
        teams.delete(teams.listed("pods")[f"g-{number}"])
        teams.arrive(teams.built_in.join(a_team_pod("a", f"g-again-{number}"), "g"))
    assert sorted(teams.settle(120).bound()) == ["due-0", "due-1", "due-2"]
    assert len(teams.evicted) == 4


def test_a_pod_within_guarantee_takes_the_nominated_node_of_a_borrower():
    teams = Teams(1, a=0, b=1).arrive(a_team_pod("a", "low")).arrive(a_team_pod("a", "high", priority=9))
    assert teams.arrive(a_team_pod("b", "due")).end_victims().bound() == {"due": "n0"}
    assert teams.evicted == ["low"]


def test_equal_pods_of_two_queues_do_not_share_their_view_of_a_nomination():
    teams = Teams(2, a=0, b=3).arrive(*team_pods("a", 2)).arrive(a_team_pod("b", "due", 2))
    teams.delete(teams.listed("pods")["a-0"])
    teams.arrive(a_team_pod("a", "other", priority=9)).arrive(a_team_pod("b", "own", priority=9))
    assert teams.bound("o") == {"own": "n0"}


# -- gangs ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("min_count", "asked", "num_victims"), [(4, 1, 4), (3, 1, 1), (3, 2, 4)])
def test_a_gang_gives_its_spare_members_or_else_is_preempted_whole(min_count, asked, num_victims):
    teams = Teams(2, 2, a=0, b=2)
    teams.arrive(*teams.gang("a", "g", min_count, 4)).arrive(a_team_pod("b", "due", asked))
    assert len(teams.evicted) == len(set(teams.evicted)) == num_victims


def test_a_gang_is_preempted_whole_for_a_higher_priority_pod_of_its_own_queue():
    teams = Teams(2, a=2)
    teams.arrive(*teams.gang("a", "g", 2, 2)).arrive(a_team_pod("a", "urgent", priority=9))
    assert sorted(teams.evicted) == ["g-0", "g-1"]


def test_two_pods_that_reclaim_at_once_leave_no_broken_gang():
    teams = Teams(1, 1, 1, a=0, b=2)
    teams.arrive(*teams.gang("a", "g", 2, 3))
    teams.holds = lambda request: isinstance(request, DeletePod)
    teams.arrive(*team_pods("b", 2))
    teams.holds = lambda _: False
    assert sorted(teams.settle().evicted) == ["g-0", "g-1", "g-2"]


def test_a_gang_is_counted_whole_in_the_choice_of_victims():
    teams = Teams(1, 1, 1, a=0, b=1).arrive(a_team_pod("a", "single"))
    assert teams.arrive(*teams.gang("a", "g", 2, 2)).arrive(a_team_pod("b", "due")).evicted == ["single"]


@pytest.mark.parametrize(("min_count", "size", "num_victims"), [(4, 4, 4), (5, 5, 0), (2, 7, 4)])
def test_a_gang_reclaims_only_for_the_members_that_its_guarantee_covers(min_count, size, num_victims):
    teams = Teams(4, 4, a=0, b=4).arrive(*team_pods("a", 8))
    teams.arrive(*teams.gang("b", "g", min_count, size)).end_victims().run(15)
    assert len(teams.evicted) == len(teams.bound("g-")) == num_victims


def test_a_gang_reclaims_for_its_optional_members_together_with_the_required_ones():
    teams = Teams(4, a=0, b=4).arrive(*team_pods("a", 4))
    assert len(teams.arrive(*teams.gang("b", "g", 2, 4)).evicted) == 4


def with_gpu_and_cpu_worker(teams, *, is_running, priority=0):
    """Team b submits a gang with a minimum of 1. If it *is_running*, its head is that minimum."""

    def member(name, asked):
        return teams.built_in.join(a_team_pod("b", name, asked, priority=priority), "g")

    teams.put(in_namespace("b", teams.built_in.group("g", 1, priority=priority)))
    if is_running:
        teams.arrive(member("head", {"memory": "1Mi"}))
    return teams.arrive(member("gpu-worker", 1), member("cpu-worker", {"cpu": 1}))


@pytest.mark.parametrize(
    ("is_running", "gpu_user", "victims"),
    [
        pytest.param(True, "a", ["gpu"], id="a running gang reclaims only for the guaranteed member"),
        pytest.param(False, "free", [], id="a new gang whose guaranteed member fits nowhere reclaims nothing"),
    ],
)
def test_a_member_outside_the_guarantee_does_not_reclaim_on_behalf_of_another(is_running, gpu_user, victims):
    teams = Teams({GPU: 1, "cpu": 1}, a=0, b=1).arrive(a_team_pod(gpu_user, "gpu"), a_team_pod("a", "cpu", {"cpu": 1}))
    assert with_gpu_and_cpu_worker(teams, is_running=is_running).evicted == victims


def test_a_member_outside_the_guarantee_preempts_in_its_queue_although_a_guaranteed_one_fits_nowhere():
    teams = Teams({GPU: 1, "cpu": 1}, b=1).arrive(a_team_pod("free", "gpu"), a_team_pod("b", "low", {"cpu": 1}))
    assert with_gpu_and_cpu_worker(teams, is_running=True, priority=9).evicted == ["low"]


# -- trees, and the minimum run time ----------------------------------------------------------------------------------


def a_queue(name, gpus, parent="", annotations=None):
    return VolcanoGroups().queue(name, annotations, deserved={GPU: str(gpus)}, **({"parent": parent} if parent else {}))


def pods_of(queue, count, **fields):
    named = {"metadata": {"annotations": {volcano.QUEUE_ANNOTATION: queue}}}
    return [merge_patch(pod, named) for pod in team_pods("shared", count, prefix=queue, **fields)]


def with_queues(gpus, *queues):
    return Teams(gpus, profile=quota_profile(queuesFrom="Volcano")).arrive(*queues)


@pytest.mark.parametrize(("taker", "givers"), [("a2", ["a1", "a1"]), ("b1", ["c1", "c1"])])
def test_in_a_tree_both_sides_are_evaluated_below_their_common_parent(taker, givers):
    parents = a_queue("a", 4), a_queue("b", 2), a_queue("c", 0)
    leaves = a_queue("a1", 2, "a"), a_queue("a2", 2, "a"), a_queue("b1", 0, "b"), a_queue("c1", 0, "c")
    teams = with_queues(6, *parents, *leaves).arrive(*pods_of("c1", 2, priority=9)).arrive(*pods_of("a1", 4))
    teams.arrive(*pods_of(taker, 3))
    assert [name.partition("-")[0] for name in teams.evicted] == givers


def test_a_borrower_runs_for_its_minimum_time_and_then_the_waiting_pod_is_requeued():
    borrower = a_queue("a", 0, annotations={volcano.MIN_RUN_TIME_ANNOTATION: "60s"})
    teams = with_queues(1, borrower, a_queue("b", 1)).arrive(*pods_of("a", 1)).arrive(*pods_of("b", 1))
    assert teams.settle(55).evicted == []
    assert "within their minimum run time until 1970-01-01T00:17:41Z" in teams.notes["b-0"]
    assert teams.settle(4).evicted == ["a-0"]


# -- waking -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_gang", [False, True])
@pytest.mark.parametrize("changed", [a_quota("b", 2), a_quota("a", 0)], ids=["own is raised", "other is lowered"])
def test_a_changed_guarantee_wakes_the_waiting_pods(changed, is_gang):
    is_own = changed["metadata"]["namespace"] == "b"
    teams = Teams(2, a=0 if is_own else 2, b=0 if is_own else 2).arrive(*team_pods("a", 2))
    teams.arrive(*(teams.gang("b", "g", 2, 2) if is_gang else team_pods("b", 2))).run(30)
    assert teams.evicted == []
    assert len(teams.arrive(changed).evicted) == 2


def test_a_pod_is_requeued_when_a_terminating_pod_frees_its_guarantee():
    here = {"nodeSelector": {"kubernetes.io/hostname": "n0"}}
    teams = Teams(1, 1, a=0, b=1).arrive(a_team_pod("a", "borrower", **here)).arrive(first := a_team_pod("b", "first"))
    teams.arrive(a_team_pod("b", "second", **here)).run(30)
    teams.arrive(merge_patch(first, {"metadata": {"deletionTimestamp": "2030-01-01T00:00:00Z"}}))
    assert teams.evicted == ["borrower"]


def test_a_pod_is_requeued_when_another_queue_starts_to_borrow():
    here = {"nodeSelector": {"kubernetes.io/hostname": "n0"}}
    teams = Teams(1, 1, a=1, b=1).arrive(a_team_pod("a", "low", **here)).arrive(a_team_pod("b", "due", **here))
    assert "no other queue runs borrowed pods" in teams.settle(30).notes["due"]
    assert teams.arrive(a_team_pod("a", "high", priority=9)).evicted == ["low"]


def test_a_pod_is_retried_within_seconds_after_the_binding_of_a_borrower_allows_another_victim(monkeypatch):
    monkeypatch.setattr(Sweep, "note_change", lambda _: None)
    here = {"nodeSelector": {"kubernetes.io/hostname": "n0"}}
    teams = Teams(1, 1, a=1, b=1).arrive(a_team_pod("a", "old", **here))
    teams.holds = lambda request: isinstance(request, BindPod)
    assert teams.arrive(a_team_pod("a", "young")).arrive(a_team_pod("b", "due", **here)).evicted == []
    teams.holds = lambda _: False
    assert teams.settle(6).evicted == ["old"]
