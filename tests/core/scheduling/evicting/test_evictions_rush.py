"""A preemptor whose victims are gone starts, although later preemptors are nominated to its node."""

import heapq
from itertools import count

import pytest
from testkit.builders.groups import a_group, a_member
from testkit.drivers.group_preemption import HIGH, GangAndVictims, loose, nodes_of
from testkit.drivers.reclaiming_teams import Teams
from testkit.drivers.recordings import Tape
from testkit.drivers.shared_nodes import SharedNodes, theirs
from testkit.live.quotas import team_pods

from berth.core.cluster.jobs.group_kinds import POD_GROUP
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import BindPod, DeletePod
from berth.testing.builders import a_pod


class Rush(SharedNodes):
    """Full nodes, whose evicted pods end after *grace_s* and are replaced. Pods of 1 CPU arrive to preempt them."""

    def __init__(self, num_nodes, size, grace_s):
        super().__init__(*[size] * num_nodes)
        self._grace_s = grace_s
        self._steps = []
        self._serials = count()
        self._arrived_s = {}
        self.waits_s = {}
        for node in self.nodes:
            self.add(*(a_pod(f"{node}-{i}", cpu="1", on=node, priority=-1) for i in range(size)))

    def _at(self, time_s, step, *arguments):
        heapq.heappush(self._steps, (round(time_s, 6), next(self._serials), step, arguments))

    def _arrive(self, name):
        self._arrived_s[name] = self.now_s
        self.add(a_pod(name, cpu="1"))

    def _replace(self, name):
        self.end(name).add(a_pod(f"next-{name}", cpu="1", priority=-1))

    def apply(self, write):
        match write.request:
            case DeletePod(pod):
                self._at(self.now_s + self._grace_s, self._replace, pod.metadata.name)
            case BindPod(pod) if pod.metadata.name in self._arrived_s:
                self.waits_s[pod.metadata.name] = self.now_s - self._arrived_s[pod.metadata.name]
        return super().apply(write)

    def play(self, num_pods, gap_s):
        """The scheduler gets all events of one instant before its next attempt."""
        for i in range(num_pods):
            self._at(self.now_s + i * gap_s, self._arrive, f"user-{i}")
        while self._steps:
            self.settle(max(0.0, self._steps[0][0] - self.now_s))
            while self._steps and self._steps[0][0] <= self.now_s + 1e-6:
                _, _, step, arguments = heapq.heappop(self._steps)
                step(*arguments)
            self.settle()
        return self.settle(1)


@pytest.mark.parametrize("is_shared", [False, True], ids=["alone", "beside another scheduler"])
@pytest.mark.parametrize(
    ("num_nodes", "size", "num_pods", "gap_s", "grace_s"),
    [
        pytest.param(4, 4, 14, 0.25, 0.75, id="a pod arrives just when a victim ends"),
        pytest.param(1, 12, 12, 0.3, 0.7, id="all pods need the same node"),
        pytest.param(2, 8, 16, 0.1, 0.7, id="pods arrive faster than victims end"),
        pytest.param(3, 4, 12, 4.0, 30.0, id="victims take their whole grace period"),
    ],
)
def test_each_pod_of_a_rush_waits_only_for_its_own_victim(num_nodes, size, num_pods, gap_s, grace_s, is_shared):
    world = Rush(num_nodes, size, grace_s)
    if is_shared:
        world.add(theirs("agent", cpu="0", is_tried=False)).they_bind("agent", "n1")
    world.play(num_pods, gap_s)
    assert len(world.waits_s) == len(world.evicted()) == num_pods
    assert max(world.waits_s.values()) < grace_s + 0.05
    assert not world.cluster.preemptions.victims_of


def full_node(size):
    """The pods v0, v1 and so on are evicted in that order."""
    return GangAndVictims(nodes_of(size), *(loose(f"v{i}", "n0", priority=i) for i in range(size)))


def preempt(world, name, cpu="1", priority=HIGH):
    world.add(a_pod(name, cpu=cpu, priority=priority))
    return world.run()


def after_end_of(world, *names):
    """End these pods, and return the preemptors that run."""
    world.end(*names)
    world.run()
    return sorted(pod.metadata.name for pod in world.listed.values() if pod.spec.node_name and pod.priority >= HIGH)


def test_a_pod_does_not_preempt_again_while_the_eviction_for_a_later_pod_has_not_begun():
    world = GangAndVictims(nodes_of(2, 1), loose("v0", "n0"), loose("v1", "n0", 1), loose("v2", "n1", 2))
    preempt(world, "older")
    world.holds = lambda request: isinstance(request, DeletePod)
    assert preempt(world, "newer") == ["v0", "v1"]
    assert after_end_of(world, "v0") == ["older"]
    assert world.evicted() == ["v0", "v1"]


def test_a_later_pod_does_not_take_what_a_larger_one_has_freed_so_far():
    world = full_node(4)
    preempt(world, "large", cpu="3")
    preempt(world, "small")
    assert after_end_of(world, "v0", "v1") == []
    assert after_end_of(world, "v2") == ["large"]
    assert after_end_of(world, "v3") == ["large", "small"]


def test_a_pod_that_has_lost_its_resources_does_not_take_those_of_a_later_pod():
    world = full_node(3)
    preempt(world, "older")
    preempt(world, "newer", cpu="2")
    world.add(loose("static", "n0", priority=HIGH + 1))
    assert after_end_of(world, "v0", "v1") == ["static"]


def test_a_higher_priority_takes_the_freed_resources():
    world = full_node(2)
    preempt(world, "older")
    preempt(world, "newer")
    world.end("v0")
    preempt(world, "urgent", priority=HIGH + 1)
    assert [world.pod(name).spec.node_name for name in ("urgent", "older", "newer")] == ["n0", "", ""]


def test_a_victim_that_never_ends_delays_only_the_pod_that_evicted_it():
    world = full_node(2)
    preempt(world, "older")
    preempt(world, "newer")
    assert after_end_of(world, "v0") == ["older"]
    assert world.run(600) == ["v0", "v1"]
    assert not world.cluster.preemptions.victims_of


def test_a_pod_whose_binding_is_refused_does_not_hold_up_a_later_pod():
    world = full_node(3)
    preempt(world, "older")
    preempt(world, "newer")
    world.holds = lambda request: isinstance(request, BindPod) and request.pod.metadata.name == "older"
    assert after_end_of(world, "v0") == []
    (write_id,) = world.open_bindings()
    world.answer(write_id, WriteResult.REFUSED, "denied")
    assert after_end_of(world, "v1") == ["newer"]
    assert world.evicted() == ["v0", "v1"]


@pytest.mark.parametrize("cpus", [(3,), (2, 1)], ids=["on the only node", "on two nodes"])
def test_a_gang_starts_while_a_later_pod_waits_on_one_of_its_nodes(cpus):
    last = "n0" if len(cpus) == 1 else "n1"
    world = GangAndVictims(nodes_of(*cpus), loose("v0", "n0"), loose("v1", last, 1), loose("v2", "n0", 2))
    world.arrives(1, 1)
    assert world.run() == ["v0", "v1"]
    preempt(world, "newer")
    assert after_end_of(world, "v0", "v1") == ["g-0", "g-1"]
    assert after_end_of(world, "v2") == ["g-0", "g-1", "newer"]


def test_a_pod_starts_while_a_later_gang_waits_on_its_node():
    world = full_node(3)
    preempt(world, "older")
    world.put(POD_GROUP, a_group("g", 2, priority=HIGH))
    world.add(*(a_member(f"g-{i}", cpu="1", priority=HIGH) for i in range(2)))
    assert world.run() == ["v0", "v1", "v2"]
    assert after_end_of(world, "v0") == ["older"]
    assert after_end_of(world, "v1", "v2") == ["g-0", "g-1", "older"]


@pytest.mark.parametrize("later_team", ["a", "b"], ids=["of the same team", "of another team"])
def test_a_pod_that_reclaims_starts_while_a_later_one_waits(later_team):
    teams = Teams(4, a=2, b=2, c=0).arrive(*team_pods("c", 4, 1))

    def terminating():
        return [pod for pod in teams.listed("pods").values() if "deletionTimestamp" in pod["metadata"]]

    def started():
        pods = (pod for pod in teams.listed("pods").values() if pod["metadata"]["namespace"] != "c")
        return [pod["metadata"]["name"].split("-")[0] for pod in pods if pod["spec"].get("nodeName")]

    teams.arrive(*team_pods("a", 1, 1, prefix="older"))
    (first,) = terminating()
    teams.arrive(*team_pods(later_team, 1, 1, prefix="newer")).delete(first)
    teams.settle(1)
    assert (started(), len(terminating())) == (["older"], 1)
    teams.end_victims()
    assert (sorted(started()), terminating()) == (["newer", "older"], [])


@pytest.mark.parametrize("is_cut", [False, True], ids=["from changes", "from a snapshot"])
def test_a_replay_knows_the_victims_of_each_preemptor(is_cut):
    world = full_node(3)
    world.tick()
    tape = Tape(world.scheduler)
    for name in ("first", "second", "third"):
        preempt(world, name)
    if is_cut:
        tape.cut()
    assert after_end_of(world, "v0") == ["first"]
    assert after_end_of(world, "v1") == ["first", "second"]
    tape.check()
