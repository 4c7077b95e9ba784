"""Reclaim does not depend on the names or the ages that decide between a queue's equal claims to its guarantee."""

from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, in_namespace, quota_profile, team_pods

VOLCANO = VolcanoGroups()


def evicted(running, waiting):
    simulation = GroupSimulation("1.37", **quota_profile("VolcanoGangs"))
    for objects in (running, waiting):
        simulation.put(*objects)
        simulation.run(2)
    return sorted(simulation.evicted)


def test_any_equal_members_of_an_elastic_gang_can_go_while_it_keeps_its_minimum():
    members = [VOLCANO.join(a_team_pod("b", f"w{n}", nodeName=f"n{n % 2}"), "g") for n in range(8)]
    cluster = a_gpu_node("n0", 4), a_gpu_node("n1", 4), a_quota("a", 4), a_quota("b", 4)
    victims = evicted([*cluster, in_namespace("b", VOLCANO.group("g", 2)), *members], [a_team_pod("a", "large", 4)])
    assert victims in (["w0", "w2", "w4", "w6"], ["w1", "w3", "w5", "w7"])


def test_a_queue_that_borrows_only_cpu_keeps_its_gpus():
    quotas = (a_quota(name, {GPU: 4, "cpu": 8}) for name in "ab")
    plain = team_pods("b", 12, {"cpu": 1}, prefix="cpu", nodeName="n")
    with_gpus = team_pods("b", 4, {GPU: 1, "cpu": 1}, prefix="gpu", nodeName="n")
    running = [a_gpu_node("n", {GPU: 8, "cpu": 16}), *quotas, *plain, *with_gpus]
    assert [name[:3] for name in evicted(running, team_pods("a", 4, {GPU: 1, "cpu": 2}))] == ["cpu"] * 8
