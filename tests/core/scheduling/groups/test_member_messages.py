"""Every waiting member of a gang has the gang's cause."""

from testkit.scattered_pods import HOSTNAME, gpu_node, team, workload, world_with


def messages(world, name):
    pods = (pod for pod in world.waiting() if pod.metadata.name.startswith(name))
    return [pod.status.conditions[0].message for pod in pods]


def full_cluster(*manifests):
    teams = team("vision", 16, capability=16), team("speech", 8)
    world = world_with(gpu_node("n1"), gpu_node("n2"), gpu_node("n3"), *teams, workload("vision", "old", 2, 8))
    for each in manifests:
        world.apply(each)
    world.run(30)
    return world


def test_each_member_learns_how_many_fit_and_why_the_gang_cannot_reclaim():
    found = messages(full_cluster(workload("speech", "gang", 3, 8, minimum=3)), "gang")
    assert len(found) == 3
    for message in found:
        assert "1 of 3 members found a node" in message
        assert "Queue speech would exceed its guarantee of 8 nvidia.com/gpu" in message
        assert message.count("pod group is unschedulable") <= 1
        assert "minCount" not in message


def test_a_pod_at_the_limit_also_learns_that_no_node_matches_it():
    typo = workload("vision", "typo", pod={"nodeSelector": {HOSTNAME: "nl"}})
    world = full_cluster(typo, workload("vision", "right", pod={"nodeSelector": {HOSTNAME: "n3"}}))
    assert "no node matches its node selector and affinity" in messages(world, "typo")[0]
    assert "no node matches" not in messages(world, "right")[0]
