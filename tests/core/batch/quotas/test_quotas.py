"""Limits, reserves, guarantees and fair shares."""

import pytest
from testkit.builders.queues import GPU, QuotaCluster, a_queued_pod, terminating

from berth.core.batch.quotas.quotas import Rule
from berth.core.batch.quotas.summary import summarize
from berth.core.cluster.reservations.virtual_pods import ReservationKind, virtual_pod_for
from berth.testing.builders import a_node


@pytest.fixture
def teams():
    return QuotaCluster()


def excess(teams, unit, *without):
    found = teams.quotas.limits.over_limit(unit, [pod.uid for pod in without])
    return found and f"{found.queue.name}: {found.numbers.replace(f' {GPU}', '')}"


def test_a_limit_applies_at_each_level_and_only_for_what_a_unit_asks(teams):
    teams.queue("org", limit=6)
    teams.queue("a", limit=4, parent="org")
    teams.queue("b", parent="org")
    own = teams.run("a", "own", 2)
    other = teams.run("b", "other", 3)
    assert excess(teams, teams.asks("a", 1)) is None
    assert excess(teams, teams.asks("a", 2)) == "org: 5 of 6 in use, 2 more requested"
    assert excess(teams, teams.asks("a", 3), other) == "a: 2 of 4 in use, 3 more requested"
    assert excess(teams, teams.asks("a", 3), own) is None
    gang = teams.unit(a_queued_pod("a", "m0"), a_queued_pod("a", "m1"))
    assert excess(teams, gang) == "org: 5 of 6 in use, 2 more requested"
    teams.queue("org", limit=1)
    assert excess(teams, teams.asks("a", 0, cpu="1")) is None


def test_a_terminating_pod_counts_only_for_the_limit(teams):
    teams.queue("a", 4, 4)
    teams.cluster.update_pod(terminating(teams.run("a", "p", 4)))
    assert teams.quotas.guarantees.is_within_guarantee(teams.asks("a", 4))
    assert excess(teams, teams.asks("a")) == "a: 4 of 4 in use, 1 more requested"


def test_a_nomination_counts_against_others_and_once_for_its_own_pod(teams):
    teams.queue("a", 4, 4)
    first, second = (a_queued_pod("a", name, 2) for name in "xy")
    teams.promise(first)
    teams.promise(second)
    assert excess(teams, teams.asks("a")) == "a: 4 of 4 in use, 1 more requested"
    assert not teams.quotas.guarantees.is_within_guarantee(teams.asks("a"))
    assert teams.quotas.guarantees.is_within_guarantee(teams.unit(first))
    teams.queue("a", limit=2)
    assert excess(teams, teams.unit(first)) is None
    teams.cluster.assume(teams.cluster.info(first), "n")
    assert excess(teams, teams.unit(second)) == "a: 2 of 2 in use, 2 more requested"


def test_a_virtual_pod_does_not_count(teams):
    queue = teams.queue("a", 4)
    teams.promise(virtual_pod_for(teams.cluster.info(a_queued_pod("a", "kept")), "n", ReservationKind.LOST_MEMBER).pod)
    assert queue.booked.amounts == {}


DUE = {
    "a resource without a guarantee does not harm": ({GPU: 2}, {"gpus": 1, "cpu": "50"}, True),
    "nor does it help": ({GPU: 2}, {"gpus": 0, "cpu": "1"}, False),
    "all guaranteed resources must fit": ({GPU: 2, "cpu": 1000}, {"gpus": 1, "cpu": "2"}, False),
    "a guarantee of 0 is one": ({GPU: 0, "cpu": 1000}, {"gpus": 1, "cpu": "1"}, False),
    "CPU is no claim to the devices of others": ({"cpu": 1000}, {"gpus": 1, "cpu": "1"}, False),
}


@pytest.mark.parametrize(("guarantee", "asked", "is_within_guarantee"), DUE.values(), ids=DUE)
def test_which_jobs_are_within_guarantee(teams, guarantee, asked, is_within_guarantee):
    teams.queue("a", guarantee)
    teams.queue("b", 8)
    assert teams.quotas.guarantees.is_within_guarantee(teams.asks("a", **asked)) is is_within_guarantee


def test_a_team_without_guaranteed_resources_has_a_share_of_the_others(teams):
    teams.queue("gpus", 4)
    queue = teams.queue("cpus", weight=2)
    teams.run("cpus", "p", 0, cpu="32")
    assert teams.quotas.fair_share.share_of(queue) == 0.25


def test_only_a_number_of_its_own_makes_a_parent_overrule_a_child(teams):
    org = teams.queue("org")
    teams.queue("a", 4, parent="org")
    teams.queue("b", {GPU: 4, "cpu": 1000}, parent="org")
    assert teams.quotas.guarantees.is_within_guarantee(teams.asks("a", 4, cpu="8"), org)
    assert teams.quotas.guarantees.is_within_guarantee(teams.asks("a", 8), org)
    assert not teams.quotas.guarantees.is_within_guarantee(teams.asks("a", 8))
    teams.queue("org", 2)
    assert not teams.quotas.guarantees.is_within_guarantee(teams.asks("a", 4), org)


def test_shares_count_what_is_borrowed_by_weight_and_follow_the_cluster(teams):
    teams.queue("a", 8)
    teams.queue("b", 8)
    teams.queue("c", weight=2)
    teams.run("a", "p", 12, cpu="60")
    assert [teams.quotas.share(teams.asks(name)) for name in "abc"] == [5 / 16, 0, 1 / 32]
    mark = teams.quotas.mark()
    teams.cluster.set_node(teams.cluster.node("n"))
    assert teams.quotas.changed_since(mark) == []
    teams.cluster.set_node(a_node("more", resources={GPU: "16"}))
    assert teams.quotas.changed_since(mark) is None
    assert teams.quotas.share(teams.asks("a")) == 5 / 32


def test_without_any_guarantee_weights_divide_all_resources(teams):
    teams.queue("a", weight=4)
    assert teams.quotas.share(teams.asks("a", 1, cpu="32")) == 1 / 8
    teams.run("a", "p", 1, cpu="32")
    assert [each.borrowed for each in summarize(teams.quotas)] == [{GPU: 1, "cpu": 32_000}]


def test_an_idle_reserve_is_not_lent(teams):
    teams.queue("a", reserved=4)
    teams.queue("b")
    teams.queue("c", 4)
    teams.run("b", "p", 10)
    teams.run("none", "without-queue", 1)
    assert excess(teams, teams.asks("b", 1)) is None
    assert excess(teams, teams.asks("b", 2)) == ": 11 of 12 in use, 2 more requested"
    assert teams.quotas.limits.over_limit(teams.asks("b", 2)).rule is Rule.RESERVED
    assert excess(teams, teams.asks("a", 5)) is None
    assert excess(teams, teams.asks("c", 4)) is None
    teams.run("a", "own", 3)
    assert excess(teams, teams.asks("b", 2)) == ": 14 of 15 in use, 2 more requested"


def test_the_reserve_of_a_parent_includes_those_of_its_children(teams):
    teams.queue("org", reserved=6)
    teams.queue("a", reserved=4, parent="org")
    teams.queue("sibling", parent="org")
    teams.queue("far")
    assert excess(teams, teams.asks("far", 11)) == ": 0 of 10 in use, 11 more requested"
    assert excess(teams, teams.asks("sibling", 12)) is None
    assert excess(teams, teams.asks("sibling", 13)) == ": 0 of 12 in use, 13 more requested"


REFUSALS = {
    "": "",
    "default": "",
    "open": "",
    "gone": "queue gone does not exist",
    "closed": "queue closed has child queues, and takes no pods itself",
    "below-closed": "queue closed is closed",
    "below-private": "queue private does not allow the namespace default",
}


@pytest.mark.parametrize(("queue", "refusal"), REFUSALS.items())
def test_rejections(teams, queue, refusal):
    teams.queue("open", namespaces=frozenset(["default"]))
    teams.queue("closed", is_closed=True)
    teams.queue("private", namespaces=frozenset(["team"]))
    teams.queue("below-closed", parent="closed")
    teams.queue("below-private", parent="private")
    assert teams.quotas.refusal(a_queued_pod(queue, "p")) == refusal


def test_a_label_does_not_spend_the_guarantee_of_another_team(teams):
    queue = teams.queue("a", 4, namespaces=frozenset(["team"]))
    teams.run("a", "stranger", 4)
    assert queue.use.amounts == {}


def test_the_summary(teams):
    teams.queue("org")
    teams.queue("a", 2, parent="org")
    teams.run("a", "runs", 3, cpu="1")
    teams.cluster.update_pod(terminating(teams.run("a", "ends", 4)))
    waits = a_queued_pod("a", "waits", 1)
    teams.cluster.show_pending(waits)
    teams.promise(waits)
    org, team = summarize(teams.quotas)
    assert (org.name, org.depth, team.parent, team.depth) == ("org", 0, "org", 1)
    for each in (org, team):
        assert (each.used[GPU], each.promised[GPU], each.terminating[GPU], each.borrowed) == (4, 1, 4, {GPU: 2})
        assert (each.running_pods, each.waiting_pods, each.share) == (1, 1, 2 / 16)
