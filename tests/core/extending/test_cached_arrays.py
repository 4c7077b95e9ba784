from testkit.builders.daemon_sets import NAMESPACE, a_daemon_pod

from berth.testing import a_node, a_pod, a_world
from berth.v1 import Nodes, Plugin, Pod, Refusals, Scores


def cpu_limit(pod: Pod) -> float:
    return pod.limits["cpu"] / 1000


class Limited(Plugin):
    def __init__(self) -> None:
        self.asked: list[str] = []

    def limits(self, nodes: Nodes) -> Scores:
        self.asked += nodes.names
        return nodes.sum_pods(cpu_limit)

    def filter_nodes(self, _pod: Pod, nodes: Nodes) -> Refusals:
        return {"too many limits": nodes.cached(self.limits) > 2}


def test_only_changed_nodes_are_computed_again() -> None:
    world = a_world(a_node("a"), a_node("b"), plugins=[Limited])
    plugin = world.plugin(Limited)
    plugin.nodes.cached(plugin.limits)[:] = 9
    world.update(a_pod(on="b", limits={"cpu": "2"}))
    assert plugin.nodes.cached(plugin.limits).tolist() == [0, 2]
    assert plugin.asked == list("abb")
    plugin.nodes.cached(plugin.limits, version=1)
    assert plugin.asked == list("abbab")
    world.update(*(a_node(f"n{i}") for i in range(300)))
    assert plugin.nodes.cached(plugin.limits, version=1).tolist() == [0, 2] + [0] * 300


def test_preemption_sees_the_sums_without_the_victims() -> None:
    pods = a_pod("large", on="n1", limits={"cpu": "3"}), a_pod("small", on="n1", limits={"cpu": "1"})
    world = a_world(a_node(), *pods, plugins=[Limited])
    world.place(a_pod(priority=1))
    assert world.evicted == ["large"]


def test_with_only_daemon_pods_other_pods_change_no_node() -> None:
    asked = []

    def count(nodes: Nodes) -> list[int]:
        asked.extend(nodes.names)
        return [len(pods) for pods in nodes.daemon_pods()]

    world = a_world(a_node("a"), a_node("b"), a_node("c"), plugins=[Limited])
    plugin = world.plugin(Limited)
    plugin.nodes.cached(count, only_daemon_pods=True)
    world.update(a_pod(on="a"), a_daemon_pod("b"), a_node("c", labels={"pool": "new"}))
    assert plugin.nodes.cached(count, only_daemon_pods=True).tolist() == [0, 1, 0]
    assert asked == list("abcbc")
    assert list(plugin.nodes.daemon_pods()[1]) == [(NAMESPACE, "agent")]
    assert list(map(len, plugin.nodes.pods_with({"app": "agent"}, NAMESPACE))) == [0, 1, 0]
