"""Limits in the whole core: which pods are gated and requeued, and what users and autoscalers see."""

import pytest
from testkit.builders.config import a_document, decoded, features_of, row_of
from testkit.drivers.core_driver import name_in
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.recordings import Tape
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, quota_profile, team_pods

from berth.core.config.field_errors import ConfigError
from berth.core.config.validation import validated
from berth.core.messages.instructions import PatchPodStatus

DEFAULT = "default-scheduler"
WAITING = "WaitingForQuota"


def a_team(limit, gpus=16, *, minor="1.37", **profile):
    simulation = GroupSimulation(minor, **(profile or quota_profile()))
    simulation.put(a_gpu_node("n1", gpus), a_quota("default", limit=limit))
    simulation.run()
    return simulation


def start(simulation, *objects):
    simulation.put(*objects)
    simulation.run()


def reasons(simulation):
    pods = simulation.listed("pods").items()
    return {name: pod["status"]["conditions"][0]["reason"] for name, pod in pods if not pod["spec"].get("nodeName")}


def marked(simulation):
    return sorted(name for name, reason in reasons(simulation).items() if reason == "Unschedulable")


def ever_marked(simulation):
    patches = (each for each in simulation.requests if isinstance(each, PatchPodStatus) and each.condition)
    return {each.pod.metadata.name for each in patches if each.condition.reason == "Unschedulable"}


def attempts(simulation):
    return sum(entry.attempts for entry in simulation.queue.entries())


def pods(count, asked=1, prefix="p", **fields):
    return team_pods("default", count, asked, prefix=prefix, **fields)


def test_a_pod_over_its_limit_is_gated_with_the_numbers_in_its_message():
    simulation = a_team(2)
    start(simulation, *pods(2))
    start(simulation, a_team_pod("default", "late"))
    assert simulation.notes["late"] == (
        "Pod default/late is rejected because ElasticQuota default would exceed its limit: "
        f"2 of 2 {GPU} in use, 1 more requested"
    )
    assert reasons(simulation) == {"late": WAITING}
    assert simulation.scheduler.counts().queue["gated"] == 1


@pytest.mark.parametrize("minor", ["1.36", "1.37"])
def test_pods_that_arrive_together_get_no_attempt_once_the_limit_is_reached(minor):
    simulation = a_team(3, minor=minor)
    start(simulation, *pods(20))
    assert (len(simulation.bound()), attempts(simulation), ever_marked(simulation)) == (3, 0, set())
    assert set(reasons(simulation).values()) == {WAITING}


def test_the_end_of_a_pod_wakes_one_pod_and_the_highest_priority():
    simulation = a_team(1)
    first = a_team_pod("default", "first")
    start(simulation, first)
    start(simulation, *pods(50), a_team_pod("default", "urgent", priority=9))
    simulation.delete(first)
    simulation.deliver_all()
    assert simulation.scheduler.counts().queue["active"] == 1
    told = len(simulation.recorded)
    simulation.run()
    assert (list(simulation.bound()), attempts(simulation)) == (["urgent"], 0)
    assert [each.reason for each in simulation.recorded[told:]] == ["Scheduled"]


CHANGES = {
    "the limit rises": (lambda simulation: simulation.put(a_quota("default", limit=5)), 5),
    "the limit falls": (lambda simulation: simulation.put(a_quota("default", limit=1)), 2),
    "the quota is deleted": (lambda simulation: simulation.delete(a_quota("default")), 8),
    "the scheduler restarts": (GroupSimulation.restart, 2),
}


@pytest.mark.parametrize(("change", "running"), CHANGES.values(), ids=CHANGES)
def test_gated_pods_follow_their_quota_at_once(change, running):
    simulation = a_team(2)
    start(simulation, *pods(8))
    change(simulation)
    simulation.run()
    assert (len(simulation.bound()), simulation.evicted, ever_marked(simulation)) == (running, [], set())


@pytest.mark.parametrize("fate", ["fits no node", "is deleted"])
def test_the_next_pod_is_woken_if_the_first_takes_no_quota(fate):
    simulation = a_team(1)
    running = a_team_pod("default", "running")
    first = a_team_pod("default", "first", priority=9, nodeSelector={"no": "such"})
    start(simulation, running)
    start(simulation, first, a_team_pod("default", "second"))
    simulation.delete(running, *([first] if fate == "is deleted" else []))
    simulation.run()
    assert list(simulation.bound()) == ["second"]
    assert marked(simulation) == []


def test_a_small_pod_does_not_wait_behind_a_large_one():
    simulation = a_team(2)
    running = pods(2)
    start(simulation, *running)
    start(
        simulation,
        a_team_pod("default", "large", 2, priority=9, preemptionPolicy="Never"),
        a_team_pod("default", "small"),
    )
    simulation.delete(running[0])
    simulation.run()
    assert sorted(simulation.bound()) == ["p-1", "small"]


def test_a_gated_pod_is_reported_once_however_long_it_waits():
    simulation = a_team(0)
    start(simulation, *pods(1))
    simulation.run(700)
    assert [name_in(each) for each in simulation.recorded] == ["p-0"]


def test_a_pod_with_a_scheduling_gate_keeps_its_condition():
    simulation = a_team(0)
    start(simulation, a_team_pod("default", "gated", schedulingGates=[{"name": "later"}]))
    assert [each for each in simulation.requests if isinstance(each, PatchPodStatus)] == []


def test_deleted_pods_leave_nothing_behind():
    simulation = a_team(2, gpus=0)
    waiting = [*pods(4), *pods(4, 3, "large")]
    start(simulation, *waiting)
    simulation.delete(*waiting)
    simulation.run()
    waiting = simulation.scheduler._batch._over_quota
    parts = (
        vars(each).values()
        for each in (waiting, waiting._gated_jobs, simulation.scheduler._batch._budget, simulation.queue.reports)
    )
    assert [each for values in parts for each in values if isinstance(each, dict) and each] == []


# -- autoscalers ----------------------------------------------------------------------------------------------------


def test_only_as_many_pods_ask_for_nodes_as_the_limit_lets_start():
    simulation = a_team(3, gpus=0)
    start(simulation, *pods(9))
    assert ever_marked(simulation) == {"p-0", "p-1", "p-2"}
    assert simulation.notes["p-3"].endswith("other pods that wait already fill the limit of its queue.")
    start(simulation, a_gpu_node("n2", 2))
    simulation.run(11)
    assert (len(simulation.bound()), len(marked(simulation))) == (2, 1)


MARKS = {
    "the limit rises": (lambda simulation: simulation.put(a_quota("default", limit=5)), 5),
    "the limit falls": (lambda simulation: simulation.put(a_quota("default", limit=1)), 1),
    "the limit becomes 0": (lambda simulation: simulation.put(a_quota("default", limit=0)), 0),
    "the quota is deleted": (lambda simulation: simulation.delete(a_quota("default")), 9),
    "a marked pod is deleted": (lambda simulation: simulation.delete(*pods(1)), 3),
    "other pods take a part": (lambda simulation: simulation.put(*pods(2, prefix="other")), 1),
    "other pods take all": (lambda simulation: simulation.put(*pods(3, prefix="other")), 0),
}


@pytest.mark.parametrize(("change", "wanted"), MARKS.values(), ids=MARKS)
def test_the_marks_of_waiting_pods_follow_the_quota_below_the_limit(change, wanted):
    simulation = a_team(3)
    start(simulation, *pods(9, nodeSelector={"pool": "new"}))
    change(simulation)
    simulation.run()
    assert len(marked(simulation)) == wanted


def test_a_new_quota_takes_the_marks_from_pods_that_wait_already():
    simulation = GroupSimulation(**quota_profile())
    start(simulation, a_gpu_node("n1", 0), *pods(3))
    start(simulation, a_quota("default", limit=1))
    assert len(marked(simulation)) == 1


def test_a_preemptor_loses_its_nomination_if_its_limit_falls():
    simulation = a_team(4, gpus=2)
    victim = a_team_pod("default", "victim", 2)
    start(simulation, victim)
    start(simulation, a_team_pod("default", "urgent", 2, priority=9))
    assert simulation.evicted == ["victim"]
    simulation.put(a_quota("default", limit=1))
    simulation.delete(victim)
    simulation.run(2)
    assert (reasons(simulation), simulation.bound()) == ({"urgent": WAITING}, {})
    assert not simulation.cluster.nominations
    assert not simulation.listed("pods")["urgent"]["status"].get("nominatedNodeName")


# -- gangs ----------------------------------------------------------------------------------------------------------


def a_gang(simulation, name, sizes, minimum):
    group = simulation.built_in.group(name, minimum)
    spec = {"schedulingGroup": {"podGroupName": name}}
    return [group, *(a_team_pod("default", f"{name}-{at}", size, **spec) for at, size in enumerate(sizes))]


def test_a_gang_waits_as_a_whole_until_all_of_it_fits():
    simulation = a_team(4)
    running = pods(3)
    start(simulation, *running)
    start(simulation, *a_gang(simulation, "g", [1, 1, 1], 3))
    refusal = f"ElasticQuota default would exceed its limit: 3 of 4 {GPU} in use, 3 more requested"
    assert refusal in simulation.described("g")
    assert refusal in simulation.notes["g-1"]
    simulation.delete(running[0])
    simulation.run(2)
    assert (simulation.bound("g"), attempts(simulation)) == ({}, 3)
    simulation.delete(running[1])
    simulation.run()
    assert (len(simulation.bound("g")), ever_marked(simulation)) == (3, set())


@pytest.mark.parametrize("sizes", [[1] * 6, [1, 1, 1, 1, 2, 2]], ids=["equal members", "different members"])
def test_members_beyond_the_minimum_start_as_far_as_the_limit_goes(sizes):
    simulation = a_team(4)
    start(simulation, *a_gang(simulation, "g", sizes, 3))
    simulation.run(2)
    assert (len(simulation.bound()), ever_marked(simulation)) == (4, set())
    start(simulation, a_quota("default", limit=8))
    simulation.run(2)
    assert len(simulation.bound()) == 6


def test_a_gang_whose_needed_members_are_open_is_rejected_in_its_cycle_and_woken():
    simulation = a_team(5)
    running = pods(2)
    start(simulation, *running)
    start(simulation, *a_gang(simulation, "g", [2, 2, 3], 2))
    simulation.run(2)
    assert (simulation.bound("g"), ever_marked(simulation)) == ({}, set())
    simulation.delete(running[0])
    simulation.run(1)
    assert sorted(simulation.bound("g")) == ["g-0", "g-1"]


def test_gangs_ask_for_nodes_whole_and_only_while_they_fit_the_limit():
    simulation = a_team(5, gpus=0)
    start(simulation, *a_gang(simulation, "a", [1] * 3, 3))
    start(simulation, *a_gang(simulation, "b", [1] * 3, 3))
    assert ever_marked(simulation) == {"a-0", "a-1", "a-2"}
    start(simulation, a_quota("default", limit=2))
    simulation.run(1)
    assert marked(simulation) == []


def test_a_gang_that_has_lost_a_member_asks_for_no_nodes():
    simulation = a_team(5, gpus=0)
    gang = a_gang(simulation, "g", [1] * 3, 3)
    start(simulation, *gang)
    simulation.delete(gang[-1])
    simulation.run(1)
    assert reasons(simulation) == dict.fromkeys(["g-0", "g-1"], "WaitingForPodGroup")


# -- claims ---------------------------------------------------------------------------------------------------------


def with_devices(limit):
    simulation = a_team({"gpu.deviceclass.resource.k8s.io/devices": limit})
    start(simulation, a_device_class(), a_slice("n1", *"abcdefgh"))
    return simulation


def test_the_devices_of_claims_count_for_a_limit():
    simulation = with_devices(3)
    start(simulation, *(a_device_claim(name, count=2) for name in "ab"), a_pod_with("a", "a"), a_pod_with("b", "b"))
    assert (list(simulation.bound()), reasons(simulation)) == (["a"], {"b": WAITING})
    assert simulation.notes["b"].endswith("2 of 3 gpu.deviceclass.resource.k8s.io/devices in use, 2 more requested")
    simulation.delete(a_pod_with("a", "a"), a_device_claim("a"))
    simulation.run()
    assert list(simulation.bound()) == ["b"]


def test_all_pods_that_share_a_claim_start_once_it_fits():
    simulation = with_devices(1)
    start(simulation, a_device_claim("own"), a_pod_with("first", "own"))
    start(simulation, a_device_claim("shared"), *(a_pod_with(name, "shared") for name in "abc"))
    assert reasons(simulation) == dict.fromkeys("abc", WAITING)
    simulation.delete(a_pod_with("first", "own"), a_device_claim("own"))
    simulation.run(11)
    assert sorted(simulation.bound()) == ["a", "b", "c"]


# -- configurations -------------------------------------------------------------------------------------------------

NAMED = {"enabled": [{"name": "CapacityScheduling"}]}
ALONE = {**NAMED, "disabled": [{"name": "*"}]}
BOTH = [{"name": "Coscheduling"}, {"name": "CapacityScheduling"}]
WRITTEN_FOR_SCHEDULER_PLUGINS = {
    "point by point": {"preFilter": NAMED, "postFilter": ALONE, "reserve": NAMED},
    "multiPoint, and alone at postFilter": {"multiPoint": NAMED, "postFilter": ALONE},
    "beside Coscheduling": {"multiPoint": {"enabled": BOTH, "disabled": [{"name": "PrioritySort"}]}},
    "without DefaultPreemption": {"multiPoint": {**NAMED, "disabled": [{"name": "DefaultPreemption"}]}},
}


@pytest.mark.parametrize("plugins", WRITTEN_FOR_SCHEDULER_PLUGINS.values(), ids=WRITTEN_FOR_SCHEDULER_PLUGINS)
def test_a_profile_of_scheduler_plugins_limits_and_preempts(plugins):
    simulation = a_team(3, gpus=2, plugins=plugins)
    victim = a_team_pod("default", "victim", 2)
    start(simulation, victim)
    start(simulation, a_team_pod("default", "large", 4), a_team_pod("default", "urgent", priority=9))
    assert (simulation.evicted, simulation.queue.get("default/large").gated) == (["victim"], True)
    simulation.delete(victim)
    simulation.run(2)
    assert list(simulation.bound()) == ["urgent"]
    assert "CapacityScheduling" in [each.name for each in simulation.scheduler.profiles[DEFAULT].pod_group_post_filter]


def test_profiles_share_one_count():
    simulation = a_team(3)
    simulation.reload(profiles=[{"schedulerName": name, **quota_profile()} for name in (DEFAULT, "other")])
    others = pods(2, prefix="other", schedulerName="other")
    start(simulation, *others)
    start(simulation, *pods(4))
    assert len(simulation.bound()) == 3
    simulation.delete(*others)
    simulation.run()
    assert len(simulation.bound("p")) == 3


CAP = r"profiles\[0\]\.pluginConfig\[\d+\]\.args\.maxReclaimGracePeriod: Invalid value"
BAD_ARGUMENTS = {
    "an unknown source": ([{"queuesFrom": "Kueue"}], r'queuesFrom.*"Kueue".*"ElasticQuota", "Volcano"'),
    "a negative half-life": ([{"halfLife": "-1s"}], r'halfLife: Invalid value: "-1s": must not be negative'),
    "a cap that would force-delete": ([{"maxReclaimGracePeriod": "0s"}], rf'{CAP}: "0s": must be at least 1s'),
    "a cap that rounds to zero": ([{"maxReclaimGracePeriod": "500ms"}], rf'{CAP}: "500ms": must be at least 1s'),
    "a negative cap": ([{"maxReclaimGracePeriod": "-1m"}], rf'{CAP}: "-1m0s": must be at least 1s'),
    "a cap with a fraction": ([{"maxReclaimGracePeriod": "1.5s"}], rf'{CAP}: "1.5s": must be a whole number'),
    "profiles that disagree": ([{}, {"strict": True}], r"profiles\[1\].*must be those of profiles\[0\]"),
}


@pytest.mark.parametrize(("arguments", "fault"), BAD_ARGUMENTS.values(), ids=BAD_ARGUMENTS)
def test_bad_arguments_are_rejected(arguments, fault):
    profiles = [{"schedulerName": f"s{at}", **quota_profile(**args)} for at, args in enumerate(arguments)]
    with pytest.raises(ConfigError, match=fault):
        validated(decoded(a_document(profiles=profiles)), row_of("1.37"), features_of(row_of("1.37")).gates)


def test_reloads_turn_limits_off_and_on():
    simulation = a_team(1)
    start(simulation, *pods(2), *pods(2, 99, "huge"))
    simulation.reload(profiles=[{"schedulerName": DEFAULT}])
    simulation.run(2)
    assert (len(simulation.bound()), marked(simulation)) == (2, ["huge-0", "huge-1"])
    simulation.reload(profiles=[{"schedulerName": DEFAULT, **quota_profile()}])
    start(simulation, *pods(1, prefix="late"))
    simulation.run(2)
    assert reasons(simulation) == dict.fromkeys(["huge-0", "huge-1", "late-0"], WAITING)


def test_strict_lends_only_idle_guarantees():
    simulation = GroupSimulation(**quota_profile(strict=True))
    start(simulation, a_gpu_node("n1", 16), a_quota("default", 1), a_quota("b", 2), *pods(5))
    assert (len(simulation.bound()), ever_marked(simulation)) == (3, set())
    assert simulation.notes["p-4"] == (
        "Pod default/p-4 is rejected because the queues together would exceed the sum of their guarantees: "
        f"3 of 3 {GPU} in use, 1 more requested"
    )
    start(simulation, a_quota("b", 3))
    assert len(simulation.bound()) == 4


# -- questions and recordings ---------------------------------------------------------------------------------------


def test_a_recording_with_quotas_replays_exactly():
    simulation = a_team(4)
    tape = Tape(simulation.scheduler)
    running = pods(3)
    start(simulation, *running)
    start(simulation, *a_gang(simulation, "g", [1] * 5, 3))
    tape.cut()
    start(simulation, a_quota("default", limit=5))
    simulation.delete(*running[:2])
    simulation.run(2)
    assert len(simulation.bound("g")) == 4
    assert any("would exceed its limit" in each.message for each in tape.decisions())
    tape.check()
