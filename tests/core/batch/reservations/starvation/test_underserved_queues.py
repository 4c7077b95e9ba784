"""A queue of whole-node pods gets its fair share beside a queue of small pods."""

import math

import pytest
from testkit.failures.jobs import IndexedJob, Notebook
from testkit.failures.stage import HOUR_S, FailureStage, failure_config
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import a_gpu_node, quantities


def a_cluster(runs_h=(1.25, 1.9), kind=IndexedJob, weight=3, **queue):
    """Team a runs a pod on one node. Team b runs two pods on the other, and has more waiting. Then a submits a pod."""
    stage = FailureStage(failure_config(preempts=True), 2, {})
    stage.put(VolcanoGroups().queue("department", weight=weight))
    stage.set_queue("a", weight=weight, **queue)
    stage.set_queue("b", weight=2)
    IndexedJob(stage, "a", "running")
    stage.play(5)
    for number, run_h in enumerate(runs_h):
        kind(stage, "b", f"small{number}", gpus=4, work_s=run_h * HOUR_S)
    stage.play(5)
    later = [IndexedJob(stage, "b", f"later{number}", gpus=4) for number in range(2)]
    return stage, IndexedJob(stage, "a", "whole"), later


def reservations(stage):
    return [each for each in stage.recorded if each.reason == "RoomHeld" and each.regarding.metadata.namespace == "a"]


@pytest.mark.parametrize(
    ("fields", "starts"),
    [
        pytest.param({}, True, id="below its share"),
        pytest.param({"parent": "department"}, True, id="its department is below its share"),
        pytest.param({"weight": 1}, False, id="above its share"),
    ],
)
def test_a_pod_reserves_the_node_of_a_queue_with_a_higher_share(fields, starts):
    """The first reservation expires after 30 minutes. The second waits for the same pods."""
    stage, whole, later = a_cluster(**fields)
    stage.play(2 * HOUR_S + 60)
    assert [job.works() for job in (whole, *later)] == [starts, not starts, not starts]


def test_a_pod_that_can_replace_no_single_pod_drains_the_node_of_its_own_queue():
    stage = FailureStage(failure_config(preempts=True), 3, {"a": 0, "b": 0})
    for number in range(2):
        IndexedJob(stage, "a", f"short{number}", gpus=4, work_s=600 * (1 + number))
    stage.play(5)
    for number in range(8):
        IndexedJob(stage, "b", f"long{number}", gpus=2)
    stage.play(5)
    whole = IndexedJob(stage, "a", "whole")
    stage.play(5)
    IndexedJob(stage, "a", "later", gpus=4)
    stage.play(1200)
    assert whole.works()


def test_a_pod_within_its_guarantee_does_not_avoid_the_nodes_of_its_queue():
    stage, _, _ = a_cluster(deserved=quantities(16))
    stage.set_queue("b", reclaimable=False)
    stage.play(HOUR_S / 2)
    assert not reservations(stage)


@pytest.mark.parametrize(
    ("kind", "hours"),
    [pytest.param(Notebook, 1, id="bare pods"), pytest.param(IndexedJob, 20, id="Jobs", marks=pytest.mark.slow)],
)
def test_pods_that_never_end_stop_being_waited_for(kind, hours):
    stage, _, _ = a_cluster((math.inf, math.inf), kind)
    stage.play(hours * HOUR_S)
    count = len(reservations(stage))
    stage.play(3 * HOUR_S)
    assert len(reservations(stage)) == count > 0
    assert not stage.scheduler.dry_runs().starvation_reservations


class Cluster(FailureStage):
    """Team a has weight 3, and team b weight 1. New pods request *cpus*, and have the deadline *deadline_h*, if set."""

    def __init__(self, nodes):
        super().__init__(failure_config(preempts=True), nodes, {"b": 0})
        self.set_queue("a", weight=3)
        self.cpus = None
        self.deadline_h = None

    def add_member(self, owner, rank, pod):
        if self.cpus:
            pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] = str(self.cpus)
        if self.deadline_h:
            pod["spec"]["activeDeadlineSeconds"] = self.deadline_h * HOUR_S
        return super().add_member(owner, rank, pod)

    def submit(self, team, *gpus, **fields):
        jobs = [IndexedJob(self, team, f"job{next(self.numbers)}", gpus=each, **fields) for each in gpus]
        self.play(5)
        return jobs

    def reserved_nodes(self):
        return [name for each in self.scheduler.dry_runs().starvation_reservations for name in each.node_names]


def behind_deadlines(own=(8,)):
    """Team a waits for the two pods of b, whose deadlines keep any reservation from timing out for 20 hours."""
    stage = Cluster(1 + len(own))
    stage.submit("a", *own)
    stage.deadline_h = 20
    small = stage.submit("b", 4, 4)
    stage.deadline_h = None
    stage.submit("a", 8)
    stage.play(600)
    return stage, small


@pytest.mark.parametrize(
    "weight_of_b",
    [pytest.param(1, id="the queue stays below its share"), pytest.param(100, id="the queue catches up meanwhile")],
)
def test_a_reservation_for_the_fair_share_ends_after_eight_hours(weight_of_b):
    stage, small = behind_deadlines()
    stage.set_queue("b", weight=weight_of_b)
    small[0].end_pods(has_succeeded=True)
    stage.play(8 * HOUR_S - 360)
    assert stage.reserved_nodes() == [small[1].members[0].node]
    stage.play(120)
    assert stage.reserved_nodes() == []
    assert [each.reason for each in stage.recorded].count("RoomGivenUp") == 1


def test_a_pod_whose_eight_hours_are_over_reserves_no_other_node():
    stage, _ = behind_deadlines()
    stage.play(8 * HOUR_S)
    stage.put(a_gpu_node("new", 4))
    stage.submit("b", 2, 2)
    stage.put(a_gpu_node("new", 8))
    stage.play(2 * HOUR_S)
    assert [each.reason for each in stage.recorded if "Room" in each.reason] == ["RoomHeld", "RoomGivenUp"]


def test_a_pod_gets_another_eight_hours_once_the_pods_that_outlasted_the_first_have_ended():
    stage, small = behind_deadlines()
    stage.play(8 * HOUR_S)
    assert stage.reserved_nodes() == []
    stage.submit("b", 4, 4)
    for job in small[:2]:
        job.end_pods(has_succeeded=True)
        stage.play(60)
    stage.play(HOUR_S)
    assert len(stage.reserved_nodes()) == 1


def test_a_gang_may_still_wait_for_the_pods_that_have_outlasted_the_eight_hours():
    stage, _ = behind_deadlines()
    stage.play(8 * HOUR_S)
    stage.submit("a", 8, size=2)
    stage.play(120)
    assert sorted(stage.reserved_nodes()) == ["n0", "n1"]


def test_a_pod_that_needs_its_reservation_keeps_it_for_more_than_eight_hours():
    stage, small = behind_deadlines(own=())
    small[0].end_pods(has_succeeded=True)
    stage.play(10 * HOUR_S)
    assert (stage.reserved_nodes(), len(reservations(stage))) == (["n0"], 1)


@pytest.mark.parametrize(
    ("age_h", "was_awaited", "is_reserved"),
    [
        pytest.param(7, True, True, id="awaited pods that have run for 7 hours"),
        pytest.param(8, True, False, id="awaited pods that have run for 8 hours"),
        pytest.param(8, False, True, id="such pods that no reservation has awaited"),
    ],
)
def test_the_next_pod_of_the_queue_does_not_wait_again_for_pods_that_may_run_for_days(age_h, was_awaited, is_reserved):
    """The previous pod starts on its queue's own node before its reservation can time out."""
    stage = Cluster(2)
    [running] = stage.submit("a", 8)
    stage.submit("b", 4, 4)
    stage.play(age_h * HOUR_S)
    if was_awaited:
        [previous] = stage.submit("a", 8)
        stage.play(600)
        running.end_pods(has_succeeded=True)
        stage.play(10)
        assert previous.works()
    stage.submit("a", 8)
    stage.play(600)
    assert bool(stage.reserved_nodes()) == is_reserved


def test_a_reservation_stays_on_its_node_when_the_pods_there_reach_the_age_of_eight_hours():
    stage = Cluster(2)
    stage.submit("a", 8)
    stage.submit("b", 4, 4, work_s=8.25 * HOUR_S)
    stage.play(7.75 * HOUR_S)
    stage.submit("a", 8)
    stage.play(1500)
    assert stage.reserved_nodes()


def test_a_reservation_for_the_fair_share_does_not_move_to_the_node_of_its_own_queue():
    """A timeout there would lead to ordinary reservations on the other node, which have no limit."""
    stage = Cluster(2)
    stage.submit("a", 8)
    stage.submit("b", 4, 4)
    stage.submit("a", 8)
    stage.play(600)
    stage.set_queue("b", weight=100)
    stage.play(3 * HOUR_S)
    assert len(reservations(stage)) == 1


@pytest.mark.parametrize(
    ("cpus_of_peer", "is_cousin"),
    [
        pytest.param(32, False, id="with equal pods"),
        pytest.param(16, False, id="with fewer CPUs"),
        pytest.param(32, True, id="in another department"),
    ],
)
def test_a_pod_does_not_wait_for_the_node_of_another_team_of_whole_node_pods(cpus_of_peer, is_cousin):
    stage = Cluster(3)
    stage.set_queue("peer", weight=3)
    if is_cousin:
        stage.put(VolcanoGroups().queue("department", weight=3))
        stage.set_queue("a", weight=3, parent="department")
        stage.set_queue("b", parent="department")
        stage.set_queue("peer")
    stage.submit("a", 8)
    stage.cpus = cpus_of_peer
    stage.submit("peer", 8)
    stage.cpus = None
    small = stage.submit("b", 4, 4)
    stage.submit("a", 8)
    stage.play(600)
    assert stage.reserved_nodes() == [small[0].members[0].node]


def test_a_small_pod_of_a_queue_that_is_not_ahead_does_not_protect_its_node():
    stage = Cluster(2)
    stage.set_queue("light")
    stage.submit("a", 8)
    [small] = stage.submit("b", 7)
    stage.submit("light", 1)
    stage.submit("a", 8)
    stage.play(600)
    assert stage.reserved_nodes() == [small.members[0].node]
