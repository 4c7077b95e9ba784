from collections.abc import Callable

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.worlds import world_of

from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.in_leader_search import own_remedies


def _remedies(
    world: SimulatedCluster, between: Callable[[int], object] = int, *, sees_nodes: bool = True
) -> list[Remedy]:
    steps = own_remedies(world.scheduler.dry_runs(), world.waiting()[0], sees_nodes=sees_nodes)
    done = 0
    try:
        while True:
            next(steps)
            between(done := done + 1)
    except StopIteration as end:
        return list(end.value[0])


@pytest.mark.parametrize(
    ("sees_nodes", "wanted"), [(True, {"request": "a", "toleration": "b"}), (False, {"request": ""})]
)
def test_taints_of_nodes_need_the_right_to_see_them(sees_nodes: bool, wanted: dict[str, str]) -> None:
    world = world_of(a_node("a"), a_node("b", cpu="8", taints=[a_taint("secret")]), a_pod("p", cpu="5"))
    assert {each.kind: each.node for each in _remedies(world, sees_nodes=sees_nodes)} == wanted


def test_an_edge_that_the_cluster_has_moved_is_searched_again() -> None:
    world = world_of(a_node("a"), a_pod("p", cpu="5"))
    (remedy,) = _remedies(world, lambda step: step == 10 and world.apply(a_pod("other", cpu="1", nodeName="a")))
    assert (remedy.changes[0]["to"], remedy.fails) == (3000, 3001)
