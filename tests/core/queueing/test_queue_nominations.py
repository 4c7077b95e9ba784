from testkit.builders.queueing import NEWEST, NODE_ADD, OLDEST, make_pod, make_world, waiter

from berth.core.cluster.pods import PodInfo
from berth.core.framework.events import Action, ClusterEvent, Resource


def info(name: str = "p1", *, nominated: str = "", node_name: str = "") -> PodInfo:
    return PodInfo(make_pod(name, nominated=nominated, node_name=node_name))


def test_a_pod_has_one_nomination_at_a_time() -> None:
    world = make_world()
    world.add(make_pod("p1", nominated="node1"))
    world.nominations.add(info(nominated="node1"), "node5")
    assert list(world.nominations.nodes()) == ["node5"]
    world.update(make_pod("p1", nominated="node1"), make_pod("p1", nominated="node2"))
    assert list(world.nominations.nodes()) == ["node2"]
    world.update(make_pod("p1", nominated="node2"), make_pod("p1"))
    assert list(world.nominations.nodes()) == []


def test_an_update_that_does_not_know_of_the_nomination_leaves_it() -> None:
    world = make_world()
    world.add(make_pod("p1"))
    world.nominations.add(info(), "node5")
    world.update(make_pod("p1"), make_pod("p1", labels={"a": "b"}))
    (nominated,) = world.nominations.pods_on("node5")
    assert nominated.pod.metadata.labels == {"a": "b"}


def test_an_empty_name_clears_the_nomination() -> None:
    world = make_world()
    world.add(make_pod("p1", nominated="node1"))
    world.nominations.add(info(nominated="node1"), "")
    assert len(world.nominations) == 0
    assert world.nominations.pods_on("") == []


def test_pods_are_given_in_the_order_of_their_nominations_and_as_last_shown() -> None:
    world = make_world()
    world.add(make_pod("b", nominated="node1"), make_pod("a", nominated="node1"))
    world.pop()
    world.update(make_pod("a", nominated="node1"), make_pod("a", nominated="node1", labels={"x": "y"}))
    given = world.nominations.pods_on("node1")
    assert [(info.key, info.pod.metadata.labels) for info in given] == [("default/b", {}), ("default/a", {"x": "y"})]
    given.clear()
    assert len(world.nominations.pods_on("node1")) == 2
    assert world.nominations.pods_on("unknown") == []


def test_deleting_twice_is_no_error() -> None:
    world = make_world()
    world.add(make_pod("p1", nominated="node1"))
    version = world.nominations.version
    for _ in range(2):
        world.nominations.delete(make_pod("p1").uid)
    assert world.nominations.version == version + 1


def test_an_update_without_a_known_effect_forgets_an_unpublished_nomination_in_1_36_only() -> None:
    for behaviours, nodes in ((OLDEST, []), (NEWEST, ["node5"])):
        awaited = ClusterEvent(Resource(behaviours.own_pod_event_resource), Action.UPDATE)
        world = make_world(waiter("x", awaited), waiter("x", NODE_ADD), behaviours=behaviours)
        world.reject(make_pod("p1"), "x")
        world.nominations.add(info(), "node5")
        world.clock.advance(5)
        world.update(make_pod("p1"), make_pod("p1", annotations={"a": "b"}))
        assert world.place(make_pod("p1")) == "A"
        assert list(world.nominations.nodes()) == nodes
