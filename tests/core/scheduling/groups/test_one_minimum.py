"""Quotas, quota reservations, preemption and the order of a queue agree on the members that a gang needs."""

import itertools

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.reclaiming_teams import Teams
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import BuiltInGroups, members
from testkit.live.quotas import GPU, a_quota, a_team_pod, quota_profile, team_pods
from testkit.live.volume_claims import BOUND, a_claim, a_volume

from berth.api.json_objects import merge_patch
from berth.core.messages.core_events import Answered
from berth.core.messages.extender_calls import FilterReply
from berth.core.search.gangs import chunked_placement, greedy

FORM = BuiltInGroups()
LIMIT = 6


@pytest.fixture(params=["whole", "in parts", "in parts without a count beforehand"])
def _placing(request, monkeypatch):
    if request.param != "whole":
        monkeypatch.setattr(greedy, "CHUNK_STEPS", 3)
    if request.param == "in parts":
        monkeypatch.setattr(chunked_placement, "_LARGE", 2)


def workers(count=LIMIT, name="gang", **fields):
    return members(FORM, name, count, cpu="1", **fields)


def a_limited_team():
    simulation = GroupSimulation("1.37", config={"heldRoom": {"forGangsAfter": "5s"}}, **quota_profile())
    simulation.put(a_node("wide", cpu="32"), a_quota("default", None, {"cpu": LIMIT}))
    return simulation


class Stream:
    """Jobs of one CPU that keep a team at its limit. Each second the oldest of the running ones ends, and one comes."""

    def __init__(self):
        self.simulation = a_limited_team()
        self._jobs = (a_pod(f"job-{number:03}", cpu="1") for number in itertools.count())
        self.simulation.put(*itertools.islice(self._jobs, LIMIT + 2))
        self.simulation.run(1)

    def play(self, seconds):
        """Return the number of the gang's members that are bound afterwards."""
        for _ in range(seconds):
            if running := self.simulation.bound("job"):
                self.simulation.delete(a_pod(min(running)))
                self.simulation.put(next(self._jobs))
            self.simulation.run(1)
        return len(self.simulation.bound("gang"))


def with_launcher(minimum, cpu):
    return [FORM.group("gang", minimum), FORM.join(a_pod("gang-launcher", cpu=cpu), "gang"), *workers(LIMIT - 1)]


def in_segments(minimum):
    annotations = {"berth.dev/segment-size": str(LIMIT // 2)}
    return [merge_patch(FORM.group("gang", minimum), {"metadata": {"annotations": annotations}}), *workers()]


GANGS = {
    "equal members": ([FORM.group("gang", LIMIT), *workers()], LIMIT),
    "a spare member": (with_launcher(LIMIT - 1, "1"), LIMIT - 1),
    "a small launcher": (with_launcher(LIMIT, "500m"), LIMIT),
    "a small launcher and a spare member": (with_launcher(LIMIT - 1, "500m"), LIMIT - 1),
    "segments": (in_segments(LIMIT), LIMIT),
    "a minimum inside of a segment": (in_segments(LIMIT - 2), LIMIT),
}


@pytest.mark.sampled
@pytest.mark.usefixtures("_placing")
@pytest.mark.parametrize(("objects", "needed"), GANGS.values(), ids=GANGS)
def test_reserved_quota_accumulates_for_a_gang_with(objects, needed):
    stream = Stream()
    stream.simulation.put(*objects)
    assert stream.play(20) >= needed


def test_reserved_quota_grows_with_the_minimum():
    stream = Stream()
    stream.simulation.put(FORM.group("gang", 2), *workers())
    stream.simulation.run(8)
    stream.simulation.put(FORM.group("gang", LIMIT))
    assert stream.play(60) == LIMIT


@pytest.mark.usefixtures("_placing")
@pytest.mark.parametrize(("size", "started"), [(LIMIT, 0), (LIMIT - 1, 1)], ids=["it needs all", "one CPU is spare"])
def test_a_younger_pod_gets_only_the_quota_that_a_gang_leaves(size, started):
    simulation = a_limited_team()
    simulation.put(FORM.group("gang", size), *workers(size))
    simulation.deliver_all()
    simulation.now_s += 1
    simulation.put(a_pod("young", cpu="1"))
    simulation.run(1)
    assert (len(simulation.bound("gang")), len(simulation.bound("young"))) == (size, started)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.usefixtures("_placing")
def test_a_gang_evicts_the_one_pod_on_the_node_of_its_volume():
    simulation = GroupSimulation("1.37")
    shared = {"accessModes": ["ReadWriteMany"]}
    bound = {"metadata": {"annotations": BOUND}, "spec": {"volumeName": "set", **shared}, "status": {"phase": "Bound"}}
    simulation.put(*(a_node(name, cpu="6", labels={"kubernetes.io/hostname": name}) for name in ("near", "far")))
    simulation.put(a_volume("set", "files", "near", **shared), merge_patch(a_claim("set", "files"), bound))
    volumes = [{"name": "set", "persistentVolumeClaim": {"claimName": "set"}}]
    simulation.put(a_pod("filler", cpu="1", nodeName="near"), FORM.group("gang", 6, priority=7))
    simulation.put(*workers(6, priority=7, volumes=volumes))
    simulation.run(20)
    assert simulation.evicted == ["filler"]
    simulation.delete(a_pod("filler"))
    simulation.run(20)
    assert len(simulation.bound("gang")) == 6


def test_a_gang_keeps_the_resources_of_its_remaining_members_while_an_extender_is_asked(monkeypatch):
    monkeypatch.setattr(greedy, "CHUNK_STEPS", 3)
    managed = [{"name": "example.com/card", "ignoredByScheduler": True}]
    extender = {"urlPrefix": "http://cards", "filterVerb": "filter", "managedResources": managed}
    simulation = GroupSimulation("1.37", config={"extenders": [extender]})
    pods = workers()
    for pod in pods:
        pod["spec"]["containers"][0]["resources"]["requests"]["example.com/card"] = "1"
    simulation.put(a_node("left", cpu="3"), a_node("right", cpu="3"), FORM.group("gang", LIMIT), *pods)
    simulation.run()
    while simulation.calls:
        if any(each.assumed for each in simulation.cluster.placed_pods()):
            simulation.put(a_pod("young", cpu="1"))
        simulation.run(0.2)
        number, call = simulation.calls.popitem()
        simulation.send(Answered(number, object=FilterReply(passed=tuple(it.metadata.name for it in call.nodes))))
        simulation.run()
    assert sorted(simulation.bound()) == sorted(simulation.listed("pods").keys() - {"young"})
    assert "young" in simulation.listed("pods")


def test_the_gangs_of_a_queue_start_by_age_whenever_they_were_last_tried():
    simulation = GroupSimulation("1.37", config={"heldRoom": {"forGangsAfter": "0s"}}, **quota_profile())
    simulation.put(a_node("only", cpu="4"), a_quota("default", {"cpu": 4}, None), a_pod("whole", cpu="4"))
    for name, pause_s in (("first", 120), ("second", 200), ("third", 20), ("fourth", 20)):
        simulation.put(FORM.group(name, 2), *workers(2, name))
        simulation.run(pause_s)
    simulation.delete(a_pod("whole"))
    simulation.run(5)
    assert sorted(simulation.bound()) == ["first-0", "first-1", "second-0", "second-1"]


def test_a_standby_keeps_no_report_for_the_time_when_it_leads():
    simulation = GroupSimulation("1.37")
    simulation.put(a_node("gone"), merge_patch(a_pod("web", cpu="1"), {"status": {"nominatedNodeName": "gone"}}))
    simulation.delete(a_node("gone"))
    simulation.deliver_all()
    simulation.run(1)
    assert {each.reason for each in simulation.recorded} == {"FailedScheduling"}


def unequal_gang(order=1):
    """Two members need few GPUs, and two need few CPUs. Any two are enough."""
    few_gpus = team_pods("default", 2, {GPU: 1, "cpu": 2, "memory": "1Gi"}, prefix="gang-few-gpus")
    few_cpus = team_pods("default", 2, {GPU: 4, "cpu": 1, "memory": "4Gi"}, prefix="gang-few-cpus")
    return [FORM.group("gang", 2), *(FORM.join(pod, "gang") for pod in [*few_gpus, *few_cpus][::order])]


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    ("limit", "used_cpu", "want"),
    [
        pytest.param({GPU: 4}, 0, "few-gpus", id="GPUs are limited"),
        pytest.param({"memory": "4Gi"}, 0, "few-gpus", id="memory is limited"),
        pytest.param({"cpu": 2}, 0, "few-cpus", id="CPUs are limited"),
        pytest.param({GPU: 4, "cpu": 100}, 0, "few-gpus", id="both are limited"),
        pytest.param({GPU: 8, "cpu": 20}, 18, "few-cpus", id="other pods use most of a wide limit"),
    ],
)
def test_unequal_members_start_with_those_that_the_limit_allows(limit, used_cpu, want, order):
    teams = Teams(16).arrive(a_quota("default", None, limit), a_team_pod("default", "other", {"cpu": used_cpu}))
    assert sorted(teams.arrive(*unequal_gang(order)).bound("gang")) == [f"gang-{want}-0", f"gang-{want}-1"]


@pytest.mark.parametrize("order", [1, -1])
def test_unequal_members_reclaim_for_those_that_the_guarantee_covers(order):
    teams = Teams(8, default=2, b=0).arrive(*team_pods("b", 8)).arrive(*unequal_gang(order))
    assert sorted(teams.end_victims().bound("gang")) == ["gang-few-gpus-0", "gang-few-gpus-1"]
    assert len(teams.evicted) == 2


def test_with_two_limits_the_members_that_fit_both_start():
    sizes = {"gpus": {GPU: 4, "cpu": 1}, "cpus": {GPU: 1, "cpu": 15}, "both": {GPU: 2, "cpu": 8}}
    pods = (pod for name, asked in sizes.items() for pod in team_pods("default", 2, asked, prefix=name))
    teams = Teams(16).arrive(a_quota("default", None, {GPU: 4, "cpu": 16}), FORM.group("gang", 2))
    assert sorted(teams.arrive(*(FORM.join(pod, "gang") for pod in pods)).bound()) == ["both-0", "both-1"]
