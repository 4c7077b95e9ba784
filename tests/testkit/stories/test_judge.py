"""The judge objects to the writes of a scheduler that breaks one rule. The test plays that scheduler."""

import pytest
from testkit.stories.judge.excuses import Excuses
from testkit.stories.judge.insight import Reserved, Seat
from testkit.stories.player import Player
from testkit.stories.story import CPU, GPU, End, Features, Job, Node, NodeGoes, PodFails, Queue

from berth.testing.world_api import key_of

ONE = {GPU: 1}
QUEUES = Queue("team-a", {GPU: 2}), Queue("team-b", {GPU: 2})


class Scripted(Player):
    """Two nodes of 2 GPUs each. Berth itself never runs."""

    def __init__(self, *steps, **features):
        super().__init__(Features(quotas="Volcano", gangs="volcano", **features))
        self.take(Node("n0", {GPU: 2, CPU: 8}), Node("n1", {GPU: 2, CPU: 8}), *QUEUES, *steps)

    def uid(self, name):
        return (self.listed("podgroups") | self.listed("pods"))[name]["metadata"]["uid"]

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

    def later(self, *steps):
        self.now_s += 1
        return self.take(*steps)

    def tell(self, name, reason, note):
        self.judge.event(self.uid(name), reason, note)
        return self

    def hold(self, name, place):
        """Hold 2 GPUs on nodes, or in a queue."""
        seats = tuple(Seat(self.uid(name), node) for node in place.split(", "))
        self.judge.insight.reservations = lambda: [Reserved(place if place == QUOTA else "", seats)] if place else []
        self.judge.event_handled()
        return self

    def idle(self, seconds):
        for _ in range(seconds):
            self.now_s += 1
            self.judge.time_passes()
        return self

    def broken(self):
        return [each.rule for each in self.judge.violations]

    def broken_at_rest(self):
        return [each.rule for each in self.judge.at_rest() if each.rule != "Q8"]


def pods(name, team, size=1, asked=ONE, **fields):
    return Job(name, team, asked, size, **{"shape": "plain", **fields})


def full_of_a(*steps, **fields):
    """The two older pods are owned, and stand on different nodes. Other jobs come once the nodes are full."""
    world = Scripted(pods("a", "team-a", 4, **fields), *(each for each in steps if isinstance(each, Queue)))
    world.bind("n0", "a-0").bind("n1", "a-1").bind("n0", "a-2").bind("n1", "a-3")
    return world.take(*(each for each in steps if isinstance(each, Job)))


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
        pytest.param(
            pods("b", "team-b"), ["a-1", "a-2", "a-3"], ["Q2 owned", "put back"], id="the guarantee must stay"
        ),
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
    assert world.evict("b-0", "a-0", "a-1", "a-2", "a-3").broken() == ["put back"]


@pytest.mark.parametrize(
    ("steps", "rules"),
    [
        pytest.param([pods("b", "team-b", asked={CPU: 1})], ["Q4"], id="it fits"),
        pytest.param([pods("b", "team-b")], ["Q3"], id="it is due"),
        pytest.param([pods("b", "team-b", asked={GPU: 2})], ["Q3 owned pods"], id="it needs a whole node"),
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


@pytest.mark.parametrize(
    ("fields", "victim", "rules"),
    [
        pytest.param({"has_budget": True}, "x-0", ["budget"], id="a budget is broken without need"),
        pytest.param({"has_budget": True}, "a-2", [], id="a budget is kept"),
        pytest.param({"priority": 5}, "x-0", ["victim priority"], id="the more important pod goes"),
        pytest.param({"priority": 5}, "a-2", [], id="the less important pod goes"),
        pytest.param({}, "x-0", [], id="of equals any may go"),
    ],
)
def test_the_choice_of_a_victim(fields, victim, rules):
    world = Scripted(Queue("team-a", {GPU: 0}), pods("a", "team-a", 3), pods("x", "team-a", **fields))
    world.bind("n0", "a-0", "a-1").bind("n1", "a-2", "x-0").take(pods("b", "team-b"))
    assert world.evict("b-0", victim).broken() == rules


def test_a_budget_may_be_broken_if_nothing_else_helps():
    assert full_of_a(pods("b", "team-b"), has_budget=True).evict("b-0", "a-3").broken() == []


def test_an_eviction_beside_free_resources():
    world = Scripted(pods("a", "team-a", 3), pods("b", "team-b")).bind("n0", "a-0", "a-1").bind("n1", "a-2")
    assert world.evict("b-0", "a-2").broken() == ["needless eviction"]


def test_simultaneous_preemptions_have_their_own_victims():
    world = full_of_a(pods("b", "team-b"), pods("c", "team-a", priority=9))
    for taker, node in (("c-0", "n0"), ("b-0", "n1")):
        world.put({**world.listed("pods")[taker], "status": {"nominatedNodeName": node}})
    for victim in ("a-3", "a-2"):
        world.judge.marking(world.uid(victim))
    for victim, taker in (("a-2", "c-0"), ("a-3", "b-0")):
        world.tell(victim, "Preempted", f"Preempted by pod {world.uid(taker)} on node n0")
    world.judge.writes_ended()
    assert world.broken() == []
    assert len({act.owner for act in world.judge.chapters[-1].acts if not act.node}) == 2


@pytest.mark.parametrize(
    ("size", "fields", "rules"),
    [
        pytest.param(3, {}, ["age"], id="the older one fitted"),
        pytest.param(2, {}, [], id="both fit"),
        pytest.param(5, {}, [], id="the older one did not fit"),
        pytest.param(3, {"priority": 5}, [], id="the younger one is more important"),
    ],
)
def test_a_younger_gang_starts_first(size, fields, rules):
    world = Scripted(Job("old", "team-a", ONE, size)).later(Job("young", "team-a", ONE, 2, **fields))
    assert world.bind("n0", "young-0", "young-1").broken() == rules


@pytest.mark.parametrize(("first", "rules"), [("a-3", ["fair order"]), ("b-0", [])])
def test_the_last_gpu_goes_to_the_team_within_its_guarantee(first, rules):
    world = Scripted(pods("a", "team-a", 4)).bind("n0", "a-0", "a-1").bind("n1", "a-2").take(pods("b", "team-b"))
    assert world.bind("n1", first).broken() == rules


ROOM = "n0"
QUOTA = "team-a"


def holding(place, *steps):
    """A pod of 2 GPUs waits. One GPU is free on each node, and one in its team's limit if quota is held."""
    queue = Queue("team-a", {GPU: 0}, {GPU: 3} if place == QUOTA else {})
    world = Scripted(queue, pods("a", "team-a", 2), pods("big", "team-a", asked={GPU: 2}))
    return world.bind("n0", "a-0").bind("n1", "a-1").hold("big-0", place).later(*steps)


@pytest.mark.parametrize(
    ("place", "job", "node", "rules"),
    [
        pytest.param(ROOM, pods("x", "team-a"), "n0", ["held room"], id="a younger pod takes held room"),
        pytest.param(ROOM, pods("x", "team-a"), "n1", [], id="it goes to another node"),
        pytest.param(ROOM, pods("x", "team-a", asked={CPU: 1}), "n0", [], id="it asks for something else"),
        pytest.param(ROOM, pods("x", "team-a", priority=5), "n0", [], id="it is more important"),
        pytest.param(ROOM, pods("x", "team-b"), "n0", [], id="it is within its guarantee"),
        pytest.param(QUOTA, pods("x", "team-a"), "n1", ["held quota"], id="a younger pod takes held quota"),
        pytest.param(QUOTA, pods("x", "team-a", priority=5), "n1", [], id="a more important one may"),
    ],
)
def test_a_binding_beside_a_reservation(place, job, node, rules):
    assert holding(place, job).bind(node, "x-0").broken() == rules


def test_a_reservation_that_was_given_up_keeps_nothing():
    world = holding(ROOM, pods("x", "team-a")).hold("big-0", "").tell("big-0", "RoomGivenUp", "")
    assert world.bind("n0", "x-0").broken() == []


@pytest.mark.parametrize(("nodes", "is_excused"), [("n0", False), ("n0, n1", True)])
def test_a_reservation_excuses_only_the_wait_for_its_own_resources(nodes, is_excused):
    world = holding(nodes, pods("x", "team-a"))
    world.tell("x-0", "FailedScheduling", "Resources are reserved for the waiting pod team-a/big-0.")
    excuses = Excuses()
    at_rest = [each.rule for each in world.judge.at_rest(excuses) if each.rule != "Q8"]
    assert world.broken() + at_rest == ([] if is_excused else ["kept out", "Q4"])
    assert f"excused: {int(is_excused)} of 2 waiting units" in str(excuses)


@pytest.mark.parametrize(
    ("step", "is_excused"),
    [
        pytest.param(pods("x", "team-b"), False, id="another job comes"),
        pytest.param(End("other"), False, id="another job ends"),
        pytest.param(Queue("team-b", {GPU: 1}), False, id="another guarantee changes"),
        pytest.param(pods("x", "team-b", priority=5), True, id="a more important job comes"),
        pytest.param(Queue("team-a", {GPU: 2}, {GPU: 2}), True, id="its limit falls"),
        pytest.param(NodeGoes("n1"), True, id="a node goes"),
        pytest.param(PodFails("a"), True, id="it loses a member"),
    ],
)
def test_only_a_change_that_concerns_a_short_gang_excuses_it(step, is_excused):
    world = Scripted(Job("a", "team-a", ONE, 4), pods("other", "team-b", asked={CPU: 1})).bind("n0", "a-0", "a-1")
    assert ("gang broken" not in world.take(step).broken_at_rest()) == is_excused


@pytest.mark.parametrize(("has_died", "rules"), [(False, ["eviction unfinished"]), (True, [])])
def test_only_a_dead_leader_may_leave_a_mark(has_died, rules):
    world = full_of_a()
    world.judge.marking(world.uid("a-3"))
    if has_died:
        world.judge.leader_died()
    world.judge.mark_cleared(world.uid("a-3"))
    assert world.broken() == rules


def test_a_reservation_that_stays_after_it_was_given_up():
    assert holding(ROOM).tell("big-0", "RoomGivenUp", "").broken() == ["void promise"]


def test_a_reservation_for_a_part_of_a_gang():
    world = Scripted(Job("a", "team-a", ONE, 4)).hold("a-0", ROOM)
    assert world.tell("a-0", "RoomHeld", "").broken() == ["hold too small"]


def test_attempts_between_the_parts_of_a_gang_cost_it_no_turn():
    world = Scripted(pods("a", "team-a", 2, {GPU: 3}), Job("b", "team-b", ONE, 3))
    world.judge.insight.placed = lambda: {world.uid("b-1"): "n0"}
    for name in ("a-0", "a-1"):
        world.tell(name, "FailedScheduling", "0/2 nodes are available")
    assert world.bind("n0", "b-0").broken() == []


@pytest.mark.parametrize(
    ("nodes", "verdict"),
    [
        pytest.param(("n0", "n0"), ("put back", True), id="it is not in the way"),
        pytest.param(("n0", "n1"), ("better plan", False), id="it could stay only with another placement"),
    ],
)
def test_a_victim_too_many(nodes, verdict):
    world = Scripted(Queue("team-a", {GPU: 0}), pods("a", "team-a", 2, {GPU: 2}))
    world.bind("n0", "a-0").bind("n1", "a-1").take(Job("b", "team-b", ONE, 2))
    world.judge.insight.nominated = lambda: {world.uid(f"b-{rank}"): node for rank, node in enumerate(nodes)}
    [found] = world.evict("b", "a-0", "a-1").judge.violations
    assert (found.rule, found.is_unsafe) == verdict


@pytest.mark.parametrize(("priority", "rules"), [(0, []), (5, ["Q2 owned", "victim priority"])])
def test_only_equal_priority_pods_take_the_place_of_an_owned_one(priority, rules):
    world = Scripted(pods("x", "team-a", priority=priority), pods("a", "team-a", 3))
    world.bind("n0", "x-0", "a-0").bind("n1", "a-1", "a-2").take(pods("b", "team-b"))
    assert world.evict("b-0", "x-0").broken() == rules


@pytest.mark.parametrize(("disruptions", "rules"), [(1, ["budget"]), (2, [])])
def test_older_pods_go_before_a_budget_is_exceeded(disruptions, rules):
    world = Scripted(pods("a", "team-a", 2), pods("x", "team-a", 2, has_budget=True, disruptions=disruptions))
    world.bind("n0", "a-0", "a-1").bind("n1", "x-0", "x-1").take(pods("b", "team-b", asked={GPU: 2}))
    world.jobs["x"].update_budget()
    assert world.evict("b-0", "x-0", "x-1").broken() == rules


@pytest.mark.parametrize(("shape", "rules"), [("leader", ["gang victim"]), ("spark", [])])
def test_min_resources_protect_all_members_but_executors(shape, rules):
    world = Scripted(Queue("team-a", {GPU: 0}), Job("a", "team-a", {GPU: 2}, 1 + (shape == "spark"), shape=shape))
    world.bind("n0", *world.listed("pods")).jobs["a"].work()
    _, *workers = world.listed("pods")
    world.bind("n1", workers[0]).bind("n0", *workers[1:]).take(pods("b", "team-b"))
    assert world.evict("b-0", workers[0]).broken() == rules


@pytest.mark.parametrize(("gpus", "seconds", "rules"), [(1, 15, []), (1, 30, ["late guarantee"]), (3, 30, [])])
def test_the_deadline_of_a_guarantee(gpus, seconds, rules):
    assert full_of_a(Job("b", "team-b", ONE, gpus)).idle(seconds).broken() == rules


@pytest.mark.parametrize(("holds", "priority", "rules"), [(True, 0, ["starved"]), (True, 5, []), (False, 0, [])])
def test_the_deadline_of_a_large_gang(holds, priority, rules):
    world = Scripted(pods("a", "team-a", pod_run_s=5, priority=priority), Job("big", "team-a", ONE, 4), holds=holds)
    assert world.bind("n0", "a-0").idle(70).broken() == rules


@pytest.mark.parametrize(("weight", "rules"), [(1, set()), (9, {"shares"})])
def test_two_busy_teams_with_equal_halves(weight, rules):
    queues = Queue("team-a", weight=weight), Queue("team-b")
    world = Scripted(*queues, pods("a", "team-a", 4, pod_run_s=5), pods("b", "team-b", 4, pod_run_s=5)).idle(5)
    assert set(world.bind("n0", "a-0", "a-1").bind("n1", "b-0", "b-1").idle(60).broken()) == rules


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("priority", "rules"), [(0, ["kept room"]), (5, [])])
def test_a_binding_into_the_resources_of_lost_members(restarts, priority, rules):
    world = Scripted(Job("a", "team-a", ONE, 2, restarts=restarts)).bind("n0", "a-0", "a-1")
    assert world.take(PodFails("a"), pods("x", "team-a", priority=priority)).bind("n0", "x-0").broken() == rules


@pytest.mark.parametrize(("priority", "rules"), [(0, ["brake"]), (5, [])])
def test_only_higher_priority_pods_excuse_the_brake(priority, rules):
    world = full_of_a(pods("b", "team-b")).evict("b-0", "a-3")
    world.jobs["a"].work()
    world.take(pods("x", "team-b", priority=priority)).bind("n1", "x-0")
    assert world.tell("b-0", "PreemptionPaused", "").broken() == rules
