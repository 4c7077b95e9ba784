"""Each pod that has a node but is not bound counts once, under what holds it back."""

from msgspec.structs import replace
from testkit.builders.groups import a_group, members_of
from testkit.builders.storage import a_claim, a_class, claim, with_objects
from testkit.drivers.scheduler_core import a_world
from testkit.drivers.shared_devices import SharedDevices
from testkit.drivers.shared_nodes import SharedNodes, theirs
from testkit.fakes.plugins import Permit

from berth.core.cluster.jobs.group_kinds import built_in_kinds
from berth.core.cluster.stores import kinds
from berth.core.framework.status import Code, Status
from berth.core.messages.core_events import KindsStale
from berth.core.messages.instructions import BindPod
from berth.testing.builders import a_pod


def shown(world):
    counts = world.scheduler.counts()
    return {label: count for label, count in {**counts.queue, **counts.members, **counts.held_back}.items() if count}


def test_a_pod_counts_until_the_api_server_accepts_its_binding():
    world = SharedNodes(1)
    world.holds = lambda request: isinstance(request, BindPod)
    assert shown(world.add(a_pod("own")).run()) == {"binding": 1}
    world.holds = lambda _request: False
    assert shown(world.run()) == {}


def test_a_deleted_pod_does_not_count():
    world = SharedNodes(1)
    world.holds = lambda request: isinstance(request, BindPod)
    assert shown(world.add(a_pod("own")).run().end("own")) == {}


def test_a_member_waits_for_its_volume_and_the_others_for_their_gang():
    world = SharedNodes(3, gates={"GenericWorkload": True})
    with_objects(world.cluster, a_class("slow"), a_claim(class_name="slow"))
    world.put(built_in_kinds("v1beta1", composite=False)[0], a_group("g", 3))
    first, *others = members_of("g", 3, cpu="1")
    world.add(replace(first, spec=replace(first.spec, volumes=(claim("data"),))), *others)
    assert shown(world.run(1)) == {"pre_bind": 1, "gang": 2}


def test_a_pod_waits_in_permit():
    world = a_world(Permit("Slow", Status(Code.WAIT))).add(a_pod("own"))
    assert shown(world.settle(1)) == {"permit": 1}


def test_a_pod_waits_for_a_watch_after_it_has_waited_for_another_scheduler():
    world = SharedNodes(1).add(theirs("rival"), a_pod("own", cpu="1"))
    assert shown(world.run()) == {"contested": 1}
    world.send(KindsStale(frozenset({kinds.NODE})))
    assert shown(world.run(2)) == {"stale_watch": 1}


def test_a_pod_waits_for_a_device_that_another_scheduler_could_take():
    world = SharedDevices().theirs().ours()
    assert shown(world.after(1)) == {"contested": 1}
    assert shown(world.after(12)) == {"other_scheduler": 1}
