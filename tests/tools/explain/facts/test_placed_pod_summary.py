from testkit.live.manifests import a_node, a_pod
from testkit.worlds import ended

from berth.tools.explain.facts.placed_pod_summary import PlacedPodSummary


def test_the_summary_follows_the_pods_through_a_trial():
    def summary():
        found = world.cluster.attached(PlacedPodSummary)
        return found.priorities(), [each.key for each in found.terminating()]

    world = ended(a_node("a"), a_node("b"), a_pod("low", nodeName="a"), a_pod("high", nodeName="b", priority=7))
    assert summary() == ({0, 7}, [])
    with world.trial():
        world.delete(world.get("Pod", "default", "high"))
        assert summary() == ({0, 7}, ["default/high"])
        world.run()
        assert summary() == ({0}, [])
        world.apply(a_pod("on-a-missing-node", nodeName="c", priority=3))
        assert summary() == ({0, 3}, [])
    assert summary() == ({0, 7}, [])
