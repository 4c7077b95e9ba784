"""The wait for a scheduler that is slow, or whose bindings Berth sees late."""

from testkit.drivers.shared_nodes import SharedNodes, theirs

from berth.core.messages.instructions import PatchObject
from berth.testing.builders import a_pod


def contested(backlog):
    """Our pod and `rival` want the slot on n1. Older foreign pods wait for n2, which has room for all of them."""
    world = SharedNodes(1, 0).add(theirs("rival"), *(theirs(f"old-{i}", "0") for i in range(backlog))).run(0.1)
    return world.add(a_pod("own", cpu="1")).run()


def bind_slowly(world, names):
    for name in names:
        world.run(0.1).they_bind(name, "n2")
    return world


def test_a_pod_waits_while_the_other_scheduler_sends_the_bindings_that_it_had_decided():
    world = bind_slowly(contested(100), (f"old-{i}" for i in range(100)))
    assert world.node_of("own") == ""
    world.bind(world.pod("rival"), "n1")
    assert world.run(5).node_of("own") == ""


def test_the_wait_ends_when_the_bindings_cease():
    assert bind_slowly(contested(50), (f"old-{i}" for i in range(50))).run(1).node_of("own") == "n1"


def test_a_stream_of_new_pods_does_not_prolong_the_wait():
    world = contested(10)
    for number in range(10):
        bind_slowly(world.add(theirs(f"new-{number}", "0", is_tried=False)), [f"old-{number}"])
        world.they_bind(f"new-{number}", "n2")
    assert world.node_of("own") == "n1"


def test_resources_do_not_count_as_unused_while_the_other_scheduler_is_behind():
    world = SharedNodes(1, 0).add(theirs("rival"), *(theirs(f"old-{i}", "0") for i in range(30)))
    bind_slowly(world, (f"old-{i}" for i in range(30)))
    assert world.add(a_pod("own", cpu="1")).run().node_of("own") == ""


def test_a_pod_waits_longer_if_its_own_placeholder_took_long():
    world = contested(0)
    world.holds = lambda request: isinstance(request, PatchObject)
    assert world.run(1.5).node_of("own") == ""
    world.holds = lambda _request: False
    assert (world.run(3).node_of("own"), world.run(2.5).node_of("own")) == ("", "n1")
