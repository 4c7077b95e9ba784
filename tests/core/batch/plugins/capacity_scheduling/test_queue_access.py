"""Pods that name their queue, as with Volcano: queues that reject them, and the limits of parents."""

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_gpu_node, a_team_pod, quota_profile

from berth.api.json_objects import merge_patch

VOLCANO = VolcanoGroups()
NAMESPACES = "berth.dev/namespaces"


def in_queue(queue, name):
    annotations = {"scheduling.volcano.sh/queue-name": queue}
    return merge_patch(a_team_pod("default", name), {"metadata": {"annotations": annotations}})


def a_cluster(*objects):
    simulation = GroupSimulation(**quota_profile("VolcanoGangs", queuesFrom="Volcano"))
    simulation.put(a_gpu_node("n1"), *objects)
    simulation.run()
    return simulation


OPEN = {**VOLCANO.queue("q", {NAMESPACES: "default"}), "status": {"state": "Open"}}
REFUSING = {
    "it is missing": ([VOLCANO.queue("other")], "queue q does not exist"),
    "it is closed": ([{**OPEN, "status": {"state": "Closed"}}], "queue q is closed"),
    "it is for others": ([VOLCANO.queue("q", {NAMESPACES: "b"})], "queue q does not allow the namespace default"),
}


@pytest.mark.parametrize(("queues", "reason"), REFUSING.values(), ids=REFUSING)
def test_pods_wait_with_a_reason_until_their_queue_takes_them(queues, reason):
    members = [VOLCANO.join(a_team_pod("default", name), "g") for name in ("g-0", "g-1")]
    simulation = a_cluster(*queues, VOLCANO.group("g", 2, queue="q"), *members, in_queue("q", "a"), in_queue("q", "b"))
    simulation.run(2)
    for name, pod in simulation.listed("pods").items():
        (condition,) = pod["status"]["conditions"]
        assert condition["reason"] == "WaitingForQuota"
        assert condition["message"] == f"Pod default/{name} is rejected because {reason}"
    simulation.put(OPEN)
    simulation.run(1)
    assert len(simulation.bound()) == 4


@pytest.mark.parametrize("minor", ["1.36", "1.37"])
def test_a_pod_starts_once_it_names_another_queue(minor):
    simulation = GroupSimulation(minor, **quota_profile(queuesFrom="Volcano"))
    simulation.put(a_gpu_node("n1"), OPEN, in_queue("typo", "a"))
    simulation.run()
    simulation.put(in_queue("q", "a"))
    simulation.run()
    assert list(simulation.bound()) == ["a"]


def test_a_pod_is_woken_when_a_sibling_frees_the_limit_of_their_parent():
    queues = (VOLCANO.queue("top", capability={GPU: "1"}), *(VOLCANO.queue(name, parent="top") for name in "ab"))
    simulation = a_cluster(*queues, in_queue("a", "first"))
    simulation.put(in_queue("b", "second"))
    simulation.run(2)
    assert f"Queue top would exceed its limit: 1 of 1 {GPU} in use, 1 more requested" in simulation.notes["second"]
    assert simulation.listed("queues")["top"]["status"]["allocated"] == {GPU: "1", "pods": "1"}
    simulation.delete(in_queue("a", "first"))
    simulation.run()
    assert list(simulation.bound()) == ["second"]
