"""The judge objects to the writes of a scheduler that breaks one rule. The test plays that scheduler."""

import pytest
from testkit.stories.player import Player
from testkit.stories.story import CPU, GPU, Features, Job, Node, Queue

from berth.testing.world_api import key_of

ONE = {GPU: 1}
QUEUES = Queue("team-a", {GPU: 2}), Queue("team-b", {GPU: 2})


class Scripted(Player):
    """Two nodes of 2 GPUs each. Berth itself never runs."""

    def __init__(self, *steps):
        super().__init__(Features(quotas="Volcano", gangs="volcano"))
        self.take(Node("n0", {GPU: 2, CPU: 8}), Node("n1", {GPU: 2, CPU: 8}), *QUEUES, *steps)

    def uid(self, name):
        return self.listed("pods")[name]["metadata"]["uid"]

    def bind(self, node, *names):
        for name in names:
            self.now_s += 1
            self.judge.binding(self.uid(name), node)
            self._store.bind(key_of(self.listed("pods")[name]), node)
        return self

    def evict(self, taker, *names):
        for name in names:
            self.judge.marking(self.uid(name))
            self._terminate(self.listed("pods")[name])
            self.judge.event(self.uid(name), "Preempted", f"Preempted by pod {self.uid(taker)} on node n0")
        self.judge.writes_ended()
        return self

    def broken(self):
        return [each.rule for each in self.judge.violations]

    def broken_at_rest(self):
        return [each.rule for each in self.judge.at_rest() if each.rule != "Q8"]


def pods(name, team, size=1, asked=ONE, **fields):
    return Job(name, team, asked, size, **{"shape": "plain", **fields})


def full_of_a(*steps, **fields):
    """The two older pods are owned, and stand on different nodes."""
    world = Scripted(pods("a", "team-a", 4, **fields), *steps)
    return world.bind("n0", "a-0").bind("n1", "a-1").bind("n0", "a-2").bind("n1", "a-3")


def test_an_overfilled_node():
    assert Scripted(pods("a", "team-a", 3)).bind("n0", "a-0", "a-1", "a-2").broken() == ["overfilled"]


def test_a_binding_over_the_limit():
    assert full_of_a(Queue("team-a", {}, {GPU: 3})).broken() == ["Q1 limit"]


def test_a_binding_into_a_reserve():
    assert full_of_a(Queue("team-b", {GPU: 2}, reserved=ONE)).broken() == ["Q1 reserve"]


@pytest.mark.parametrize(
    ("taker", "victims", "rules"),
    [
        pytest.param(pods("b", "team-b"), ["a-3"], [], id="a borrowed pod may go"),
        pytest.param(pods("b", "team-b", asked={GPU: 2}), ["a-0", "a-2"], [], id="an equal owned one may go instead"),
        pytest.param(pods("b", "team-b"), ["a-1", "a-2", "a-3"], ["Q2 owned"], id="the guarantee must stay"),
        pytest.param(pods("b", "team-b", asked={GPU: 3}), ["a-3"], ["Q2 not due"], id="only a due pod reclaims"),
        pytest.param(pods("b", "free", priority=9), ["a-3"], ["Q2 no queue"], id="a pod without a queue does not"),
        pytest.param(pods("b", "team-a"), ["a-3"], ["Q5 priority"], id="equals do not evict each other"),
    ],
)
def test_an_eviction(taker, victims, rules):
    assert full_of_a(taker).evict("b-0", *victims).broken() == rules


def test_a_gang_that_loses_a_part_of_its_minimum():
    world = full_of_a(pods("b", "team-b"), shape="batch").evict("b-0", "a-3")
    assert world.broken() == ["gang victim"]
    assert {"gang broken", "eviction unfinished"} <= set(world.broken_at_rest())


def test_a_job_that_goes_whole_although_a_spare_member_would_do():
    world = full_of_a(pods("b", "team-b"), shape="batch", spare=1)
    assert world.evict("b-0", "a-0", "a-1", "a-2", "a-3").broken() == ["spare first"]


@pytest.mark.parametrize(
    ("steps", "rules"),
    [
        pytest.param([pods("b", "team-b", asked={CPU: 1})], ["Q4"], id="it fits"),
        pytest.param([pods("b", "team-b")], ["Q3"], id="it is due"),
        pytest.param([pods("b", "team-b", asked={GPU: 2})], ["Q3 equal pods"], id="it needs a whole node"),
        pytest.param([pods("b", "team-a", priority=9)], ["priority"], id="it is more important"),
        pytest.param([pods("b", "team-b", 3, shape="batch")], [], id="it would borrow too"),
    ],
)
def test_a_unit_that_waits_at_rest(steps, rules):
    assert full_of_a(*steps).broken_at_rest() == rules


def test_a_second_failure_of_another_queue_before_a_pod_that_fits():
    world = Scripted(pods("a", "team-a", 2, {GPU: 3}), pods("b", "team-b"))
    for name in ("a-0", "a-1"):
        world.judge.event(world.uid(name), "FailedScheduling", "0/2 nodes are available")
    assert world.bind("n0", "b-0").broken() == ["Q6"]
