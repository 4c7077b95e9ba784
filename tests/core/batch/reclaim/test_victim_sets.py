"""A reclaim takes a queue below its guarantee only if an exhaustive search finds no harmless set of victims."""

import random
from collections import Counter
from itertools import combinations, combinations_with_replacement, product

import pytest
from testkit.drivers.reclaiming_teams import Teams
from testkit.effort import cases
from testkit.live.quotas import a_team_pod
from testkit.scattered_pods import HOSTNAME, advance, evicted, gpu_node, runs, team, workload, world_with
from testkit.worlds import a_budget

from berth.api.json_objects import merge_patch
from berth.core.framework.preemption import group_victims
from berth.testing import an_object

NODE_GPUS = 8


def on(node):
    return {"nodeSelector": {HOSTNAME: f"n{node}"}}


def full_nodes(draw):
    """Return (name, team, GPUs, node) for pods that fill two or three nodes, oldest first."""
    pods = []
    for node in range(draw.choice((2, 3))):
        left = NODE_GPUS
        while left:
            gpus = draw.choice([size for size in (1, 1, 2, 2, 3, 4) if size <= left])
            pods.append((f"p{len(pods)}", draw.choice("aab"), gpus, node))
            left -= gpus
    draw.shuffle(pods)
    return pods


def usage(pods):
    return sum((Counter({queue: gpus}) for _, queue, gpus, _ in pods), Counter())


def has_harmless_victims(pods, surplus, members, gpus):
    def losses(node, needed):
        here = [pod for pod in pods if pod[3] == node]
        subsets = (usage(each) for size in range(len(here) + 1) for each in combinations(here, size))
        return {(lost["a"], lost["b"]) for lost in subsets if lost.total() >= needed}

    for nodes in combinations_with_replacement({pod[3] for pod in pods}, members):
        for parts in product(*(losses(node, count * gpus) for node, count in Counter(nodes).items())):
            if all(sum(part[index] for part in parts) <= surplus[queue] for index, queue in enumerate("ab")):
                return True
    return False


def is_needless_cut(seed):
    """Return None if the seed's job evicts no pod."""
    draw = random.Random(seed)
    pods = full_nodes(draw)
    used = usage(pods)
    surplus = {queue: min(used[queue], draw.randrange(7)) for queue in "ab"}
    members, gpus = draw.choice((1, 1, 2)), draw.randint(1, 4)
    guarantees = {queue: used[queue] - surplus[queue] for queue in "ab"}
    teams = Teams(*[NODE_GPUS] * len({pod[3] for pod in pods}), **guarantees, due=members * gpus)
    for name, queue, size, node in pods:
        teams.arrive(a_team_pod(queue, name, size, **on(node)))
    teams.arrive(*(teams.gang("due", "g", 2, 2, gpus) if members > 1 else [a_team_pod("due", "due", gpus)]))
    if not teams.evicted:
        return None
    lost = usage(pod for pod in pods if pod[0] in teams.evicted)
    return any(lost[queue] > surplus[queue] for queue in "ab") and has_harmless_victims(pods, surplus, members, gpus)


@pytest.mark.slow
def test_random_reclaims_cut_no_guarantee_needlessly():
    results = {seed: is_needless_cut(seed) for seed in range(cases(400))}
    assert [seed for seed, is_needless in results.items() if is_needless] == []
    assert list(results.values()).count(False) > len(results) / 2


def test_two_victims_that_each_keep_the_guarantee_are_not_evicted_together():
    teams = Teams(8, a=5, b=3)
    for name, gpus in (("old", 3), ("one", 1), ("two", 2), ("young", 2)):
        teams.arrive(a_team_pod("a", name, gpus))
    evicted_gpus = {"old": 3, "one": 1, "two": 2, "young": 2}
    assert sum(map(evicted_gpus.get, teams.arrive(a_team_pod("b", "due", 3)).evicted)) == 3


def test_a_gang_violates_no_budget_needlessly_among_many_potential_victims(monkeypatch):
    """The budget allows one of the two web pods to go. Each node alone would give up its web pod."""
    monkeypatch.setattr(group_victims, "_FEW_PODS", 0)
    classes = (an_object("scheduling.k8s.io/v1", "PriorityClass", f"class{value}", value=value) for value in (1, 9))
    budget = merge_patch(a_budget("web", minAvailable=1), {"metadata": {"namespace": "vision"}})
    world = world_with(team("vision", 8), gpu_node("n1", 3), gpu_node("n2", 2), budget, *classes)
    large = workload("vision", "large", 1, 2, pod={**on(2), "priorityClassName": "class1"})
    large["spec"]["selector"]["matchLabels"] = large["spec"]["template"]["metadata"]["labels"] = {
        "app": "web",
        "size": "2",
    }
    for each in large, *(workload("vision", name, pod=on(1)) for name in ("a", "web", "b")):
        world.apply(each)
        advance(world, 10)
    world.apply(workload("vision", "ask", 2, 2, minimum=2, pod={"priorityClassName": "class9"}))
    advance(world, 60)
    assert (runs(world, "ask"), evicted(world)) == (2, {"large": 1, "a": 1, "b": 1})
