"""A binding waits for stale kinds, and is then sent only if its node is still suitable; in virtual time."""

import asyncio
from contextlib import contextmanager

import msgspec
import pytest
from testkit.builders.groups import a_composite, a_group, members_of
from testkit.builders.objects import a_cluster
from testkit.drivers.scheduler_runtime import BindingCyclePlugin, SchedulerInLoop
from testkit.fakes.plugins import Filter, Permit
from testkit.fakes.scripted_api import answers
from testkit.fakes.virtual_time import in_virtual_time

from berth.api.node import Taint
from berth.api.pod import ContainerPort
from berth.api.quotas import ElasticQuota
from berth.core.cluster.jobs.group_kinds import COMPOSITE_POD_GROUP, POD_GROUP
from berth.core.cluster.stores.kinds import NODE
from berth.core.cluster.stores.quota_kinds import ELASTIC_QUOTA
from berth.core.framework.status import SKIP
from berth.kube.errors import ServerError, TooManyRequestsError, TransportError
from berth.testing.builders import a_node, a_pod

FILTERS = ("NodeUnschedulable", "TaintToleration", "NodeAffinity", "NodePorts", "NodeResourcesFit")
GATES = dict.fromkeys(("GenericWorkload", "TopologyAwareWorkloadScheduling", "CompositePodGroup"), True)
REFUSED = TransportError("connection refused", may_be_applied=False)
LOST = TransportError("connection reset", may_be_applied=True)
POOL = {"pool": "web"}
PORT = ContainerPort(container_port=80, host_port=80)
WEB = a_pod(cpu="4", ports=[PORT], node_selector=POOL)  # it fills its node, so it must not be counted twice
CHANGED = "the node became unsuitable while the binding was interrupted"


def node(name="n1", **fields):
    return a_node(name, **{"cpu": "4", "labels": POOL, **fields})


def a_world(*plugins, **options):
    world = SchedulerInLoop(*FILTERS, *plugins, **options)
    world.set_node(node())
    return world


def posted(world):
    return [sent.body["target"]["name"] for sent in world.api.sent if sent.path.endswith("/binding")]


def failures(world):
    return [note for _, reason, _, note in world.recorder.heard if reason == "FailedScheduling"]


def cordon(world):
    world.set_node(node(unschedulable=True))


@contextmanager
def stale_nodes(world):
    world.loop.set_stale(frozenset([NODE]))
    yield
    world.loop.set_stale(frozenset())


async def outage(world, change=lambda _world: None):
    """Pause for a second, and apply *change* just before the end, as a watch that catches up does."""
    with stale_nodes(world):
        await asyncio.sleep(1)
        change(world)
    await asyncio.sleep(0.2)


CHANGES = {
    "the node was cordoned": (cordon, "n1: node(s) were unschedulable"),
    "the node was deleted": (lambda world: world.remove_node("n1"), "node n1 is gone"),
    "the node was tainted": (
        lambda world: world.set_node(node(taints=[Taint(key="broken", effect="NoExecute")])),
        "n1: node(s) had untolerated taint(s)",
    ),
    "the node lost a label": (
        lambda world: world.set_node(node(labels={})),
        "n1: node(s) didn't match Pod's node affinity/selector",
    ),
    "another scheduler filled the node": (
        lambda world: world.add(a_pod("foreign", cpu="1", on="n1")),
        "n1: Insufficient cpu",
    ),
    "another scheduler took the host port": (
        lambda world: world.add(a_pod("foreign", ports=[PORT], on="n1")),
        "n1: node(s) didn't have free ports for the requested pod ports",
    ),
}


@pytest.mark.parametrize(("change", "reason"), CHANGES.values(), ids=CHANGES.keys())
@in_virtual_time
async def test_a_pod_whose_node_has_become_unsuitable_is_requeued_without_a_backoff(change, reason):
    world = a_world()
    world.attempt(WEB)
    world.set_node(node("n2"))
    await outage(world, change)
    assert posted(world) == []
    assert failures(world) == [f'running Bind plugin "DefaultBinder": {CHANGED}: {reason}']
    await world.attempt_and_finish()
    assert posted(world) == ["n2"]


@in_virtual_time
async def test_a_preemptor_whose_node_is_still_suitable_keeps_it():
    world = a_world()
    world.attempt(a_pod(cpu="4", ports=[PORT], priority=9, nominated="n1"))
    await outage(world, lambda world: world.add(a_pod("later", cpu="4", priority=10, nominated="n1")))
    assert world.scheduled() == ["default/web"]
    assert (posted(world), failures(world), await world.patches()) == (["n1"], [], [])


@in_virtual_time
async def test_other_filters_do_not_run_again():
    cluster = a_cluster([node()])
    other = Filter("Other", cluster, lambda _node, _pod: False)
    world = a_world(other, cluster=cluster)
    world.attempt(WEB)
    other.rejects = lambda _node, _pod: True
    await outage(world)
    assert posted(world) == ["n1"]


@in_virtual_time
async def test_a_long_outage_does_not_use_up_the_retries():
    world = a_world()
    world.api.answer = answers(REFUSED)
    world.attempt(WEB)
    await asyncio.sleep(0.01)
    with stale_nodes(world):
        await asyncio.sleep(10)
        world.api.answer = None
    await world.finish()
    assert (posted(world), failures(world)) == (["n1", "n1"], [])


@in_virtual_time
async def test_a_binding_that_is_only_throttled_is_retried_unchecked():
    world = a_world()
    await outage(world)
    world.api.answer = answers(TooManyRequestsError(429, "TooManyRequests"), None)
    world.attempt(WEB)
    cordon(world)
    await world.finish()
    assert (posted(world), failures(world)) == (["n1", "n1"], [])


@pytest.mark.parametrize("error", [REFUSED, LOST, ServerError(504, "Timeout")], ids=["refused", "lost", "timed-out"])
@pytest.mark.parametrize(("is_cordoned", "posts"), [(True, 1), (False, 2)])
@in_virtual_time
async def test_a_failed_request_is_checked_even_without_a_pause(is_cordoned, posts, error):
    world = a_world()
    world.api.answer = answers(error, {"metadata": {"uid": WEB.uid}, "spec": {}})
    world.attempt(WEB)
    world.set_node(node(unschedulable=is_cordoned))
    await asyncio.sleep(36)
    assert (len(posted(world)), world.cluster.is_assumed(WEB.uid)) == (posts, not is_cordoned)


@in_virtual_time
async def test_a_pod_keeps_its_resources_while_a_lost_request_can_be_applied():
    world = a_world()
    world.api.answer = answers(LOST, {"metadata": {"uid": WEB.uid}, "spec": {}})
    world.attempt(WEB)
    await asyncio.sleep(0.01)
    await outage(world, cordon)
    await asyncio.sleep(33)
    assert world.cluster.is_assumed(WEB.uid)
    await asyncio.sleep(1)
    assert not world.cluster.is_assumed(WEB.uid)
    assert posted(world) == ["n1"]


@in_virtual_time
async def test_a_pod_that_was_in_pre_bind_during_the_outage_is_checked_and_unreserved():
    step = BindingCyclePlugin(takes_s=3, bind=SKIP)
    world = a_world(step, "DefaultBinder")
    world.attempt(WEB)
    await outage(world, cordon)
    await world.finish()
    assert (posted(world), step.diary[-1]) == ([], "Step unreserves")
    assert CHANGED in failures(world)[0]


@in_virtual_time
async def test_the_pod_of_a_profile_with_a_permit_plugin_is_checked():
    world = a_world(Permit("P"))
    world.attempt(WEB)
    await outage(world, cordon)
    assert posted(world) == []
    assert CHANGED in failures(world)[0]


@pytest.mark.parametrize(("limit", "posts"), [("4", ["n1"]), ("3", [])], ids=["it still suffices", "it is too low"])
@in_virtual_time
async def test_a_lowered_limit_is_checked(limit, posts):
    def set_limit(cpu):
        quota = {"metadata": {"name": "q", "namespace": "default"}, "spec": {"max": {"cpu": cpu}}}
        world.put(ELASTIC_QUOTA, msgspec.convert(quota, ElasticQuota))

    world = a_world("CapacityScheduling")
    set_limit("8")
    world.add(WEB)
    while not world.cluster.is_assumed(WEB.uid):  # the quota's status is written first
        world.attempt()
    await outage(world, lambda _world: set_limit(limit))
    assert (posted(world), world.cluster.is_assumed(WEB.uid)) == (posts, bool(posts))


GANGS = {
    "a gang of two": [(POD_GROUP, a_group("g", 2))],
    "a group in a composite gang": [
        (COMPOSITE_POD_GROUP, a_composite("top", 1)),
        (POD_GROUP, a_group("g", 1, parent="top")),
    ],
}


def a_placed_gang(groups=GANGS["a gang of two"], size=2):
    """Place a gang on the first *size* nodes, one member each, and add a spare node."""
    world = a_world("GangScheduling", gates=GATES)
    for number in range(2, size + 1):
        world.set_node(node(f"n{number}"))
    for kind, group in groups:
        world.put(kind, group)
    world.attempt(*members_of("g", size, cpu="4"))
    world.set_node(node("spare"))
    return world


async def schedule_all(world):
    while world.scheduler.has_work:
        await world.attempt_and_finish()


GANG_CHANGES = {name: change for name, (change, _) in CHANGES.items() if "port" not in name and "label" not in name}


@pytest.mark.parametrize("change", GANG_CHANGES.values(), ids=GANG_CHANGES.keys())
@pytest.mark.parametrize("groups", GANGS.values(), ids=GANGS.keys())
@in_virtual_time
async def test_a_gang_without_a_bound_member_is_released_as_a_whole(groups, change):
    world = a_placed_gang(groups)
    await outage(world, change)
    assert (posted(world), world.scheduler.placements) == ([], set())
    await schedule_all(world)
    assert sorted(posted(world)) == ["n2", "spare"]


@in_virtual_time
async def test_a_gang_is_released_if_it_lost_a_member_that_had_no_request_yet():
    world = a_placed_gang([(POD_GROUP, a_group("g", 17))], 17)
    last = max(world.scheduler.placements, key=lambda each: each.info.uid in world.scheduler._bindings.before_bind)
    with stale_nodes(world):
        world.remove_node(last.node_name)
    await asyncio.sleep(1)
    assert (posted(world), world.scheduler.placements) == ([], set())


@in_virtual_time
async def test_a_gang_whose_nodes_are_still_suitable_only_waits():
    world = a_placed_gang()
    with stale_nodes(world):
        await asyncio.sleep(1)
        assert posted(world) == []
    await world.finish()
    assert (sorted(posted(world)), failures(world)) == (["n1", "n2"], [])


def fail_on_n1(world, error):
    """Answer the first POST for n1 with *error*, and each read of that member with a pod that has no node."""
    (member,) = (each.info for each in world.scheduler.placements if each.node_name == "n1")

    def answer(sent):
        if sent.method == "GET":
            return {"metadata": {"uid": member.uid}, "spec": {}}
        if sent.path.endswith("/binding") and sent.body["target"]["name"] == "n1":
            return error
        return {}

    world.api.answer = answer
    return member


@in_virtual_time
async def test_a_partly_bound_gang_is_completed_on_another_node():
    world = a_placed_gang()
    (other,) = (each.info.pod for each in world.scheduler.placements if each.node_name == "n2")
    fail_on_n1(world, REFUSED)
    await asyncio.sleep(0.01)
    world.bind(other, "n2")
    await outage(world, cordon)
    await schedule_all(world)
    assert sorted(posted(world)) == ["n1", "n2", "spare"]


@in_virtual_time
async def test_a_partly_bound_gang_keeps_the_nodes_that_are_still_suitable():
    world = a_placed_gang([(POD_GROUP, a_group("g", 3))], 3)
    (bound,) = (each.info.pod for each in world.scheduler.placements if each.node_name == "n3")
    with stale_nodes(world):
        world.bind(bound, "n3")
        cordon(world)
    await world.finish()
    assert sorted(posted(world)) == ["n2", "n3"]


@in_virtual_time
async def test_a_released_member_is_not_placed_again_while_another_binding_is_in_doubt():
    world = a_placed_gang()
    in_doubt = fail_on_n1(world, LOST)
    world.loop._interrupted.must_wait = lambda uid: uid != in_doubt.uid  # the other request has not left yet
    await asyncio.sleep(0.01)
    del world.loop._interrupted.must_wait
    await outage(world, cordon)
    await asyncio.sleep(30)
    assert (posted(world), len(world.scheduler.placements)) == (["n1"], 2)
    await asyncio.sleep(5)
    await schedule_all(world)
    assert sorted(posted(world)) == ["n1", "n2", "spare"]


@pytest.mark.parametrize("min_count", [None, 1])
@in_virtual_time
async def test_a_member_that_no_other_needs_is_requeued(min_count):
    world = a_world("GangScheduling", gates=GATES)
    world.put(POD_GROUP, a_group("g", min_count))
    world.attempt(*members_of("g", 1, cpu="1"))
    world.set_node(node("n2"))
    await outage(world, cordon)
    while world.scheduler.has_work:
        await world.attempt_and_finish()
    assert posted(world) == ["n2"]
