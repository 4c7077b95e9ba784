"""Events that requeue a pod: the release of a device or volume, and freed resources on nodes that the pod can use."""

import random

import pytest
from msgspec.structs import replace
from testkit.builders.devices import a_device_claim, a_device_class, a_slice
from testkit.builders.devices import a_pod_with as a_pod_with_devices
from testkit.builders.storage import a_claim, a_class, a_pod_with, a_volume, claim
from testkit.drivers.core_driver import parts_of
from testkit.drivers.scheduler_core import DrivenCluster, a_world
from testkit.effort import cases

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.node import Taint
from berth.api.pod import Pod, Toleration
from berth.api.selectors import LabelSelector
from berth.core.cluster.stores import kinds
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import BindPod, DeletePod
from berth.testing.builders import a_node, a_pod, a_port

HOSTNAME = "kubernetes.io/hostname"
GPU = {"pool": "gpu"}
TAINT = Taint(key="reserved", effect="NoSchedule")
APART = Affinity(
    pod_anti_affinity=PodAffinity(
        required_during_scheduling_ignored_during_execution=(
            PodAffinityTerm(label_selector=LabelSelector(match_labels={"app": "db"}), topology_key="zone"),
        )
    )
)


def world_with(plugin: str) -> DrivenCluster:
    return a_world(plugin, nodes=[a_node("n1", labels={HOSTNAME: "n1"})])


def world_with_devices(*names: str) -> DrivenCluster:
    """A node with one device, and these claims."""
    world = world_with("DynamicResources")
    world.put(kinds.DEVICE_CLASS, a_device_class())
    world.put(kinds.RESOURCE_SLICE, a_slice("slice", "gpu-0", on="n1"))
    for name in names:
        world.put(kinds.RESOURCE_CLAIM, a_device_claim(name))
    return world


def refuse_write(world: DrivenCluster) -> None:
    [write_id] = world.unanswered
    world.answer(write_id, WriteResult.REFUSED, "no")


def refused(world: DrivenCluster, pod: Pod) -> None:
    world.add(pod).reported()
    assert world.place(pod) == "U"


@pytest.mark.parametrize(("claims", "other"), [(("a", "b"), "b"), (("a",), "a")], ids=["the device", "the claim"])
def test_releasing_an_assumed_device_requeues_the_blocked_pod(claims: tuple[str, ...], other: str) -> None:
    world = world_with_devices(*claims)
    world.assumed(a_pod_with_devices("a", name="first"))
    second = a_pod_with_devices(other, name="second")
    refused(world, second)
    refuse_write(world)
    assert world.place(second) == "B"


def test_writing_a_shared_claim_requeues_its_other_pod() -> None:
    world = world_with_devices("a")
    first, second = (a_pod_with_devices("a", name=name) for name in ("first", "second"))
    world.assumed(first)
    refused(world, second)
    claims = world.cluster.device_claims
    pending = claims.pending_allocation("uid-of-default-a")
    assert pending is not None
    written = a_device_claim("a", version="2", allocation=pending.status.allocation, reserved_for=[first])
    assert claims.assume_written(written)
    claims.forget_allocation("uid-of-default-a", for_all=True)
    world.tick()
    assert world.place(second) == "B"


def test_releasing_an_assumed_volume_requeues_the_blocked_pod() -> None:
    world = world_with("VolumeBinding")
    world.put(kinds.STORAGE_CLASS, a_class("local", provisioner="kubernetes.io/no-provisioner"))
    for name in "ab":
        world.put(kinds.PERSISTENT_VOLUME_CLAIM, a_claim(name, class_name="local"))
    world.put(kinds.PERSISTENT_VOLUME, a_volume(class_name="local", on="n1"))
    world.assumed(a_pod_with(claim("a"), name="first"))
    second = a_pod_with(claim("b"), name="second")
    refused(world, second)
    refuse_write(world)
    assert world.place(second) == "B"


def full_cluster(*pods, minor="1.37", **other_node):
    world = DrivenCluster(parts_of(minor=minor))
    world.set_node(a_node("gpu", cpu="2", labels={**GPU, "zone": "a"}))
    world.set_node(a_node("other", **{"cpu": "2", "labels": {"zone": "a"}, **other_node}))
    world.add(a_pod("on-gpu", on="gpu", cpu="2"), a_pod("db", on="other", cpu="2", labels={"app": "db"}))
    return world.add(*pods).settle(20)


@pytest.mark.parametrize("minor", ["1.34", "1.37"])
@pytest.mark.parametrize(
    "other_node",
    [
        pytest.param({}, id="it lacks the label"),
        pytest.param({"labels": GPU, "taints": [TAINT]}, id="it has a taint"),
        pytest.param({"labels": GPU, "unschedulable": True}, id="it is cordoned"),
        pytest.param({"labels": GPU, "cpu": "1"}, id="it is too small"),
    ],
)
def test_freeing_resources_on_a_node_that_the_pod_cannot_use_costs_no_attempt(other_node, minor):
    world = full_cluster(a_pod("web", cpu="2", node_selector=GPU), minor=minor, **other_node)
    assert world.delete(world.pod("db")).settle(20).cycles == 1
    assert world.delete(world.pod("on-gpu")).settle(20).pod("web").spec.node_name == "gpu"


def test_freed_resources_count_on_a_node_that_the_pod_can_use_by_now():
    world = full_cluster(a_pod("web", cpu="2", node_selector=GPU))
    world.set_node(a_node("other", cpu="2", labels=GPU))
    assert world.settle(20).delete(world.pod("db")).settle(20).pod("web").spec.node_name == "other"


def test_a_pod_that_leaves_another_node_can_make_a_preemption_possible():
    world = full_cluster(a_pod("web", cpu="2", node_selector=GPU, priority=9, spec={"affinity": APART}))
    assert world.evicted() == []
    assert world.delete(world.pod("db")).settle(1).evicted() == ["on-gpu"]


def test_a_nomination_that_ends_without_an_event_is_noticed_at_the_next_deletion():
    foreign = a_pod("foreign", cpu="2", priority=9, nominated="gpu", spec={"scheduler_name": "another"})
    world = full_cluster(foreign)
    world.delete(world.pod("on-gpu")).add(a_pod("web", cpu="2", node_selector=GPU)).settle(20)
    world.bind(replace(foreign, status=replace(foreign.status, nominated_node_name="")), "other")
    assert world.delete(world.pod("db")).settle(20).pod("web").spec.node_name == "gpu"


def random_node(chance):
    return a_node(
        f"n{chance.randrange(5)}",
        cpu=chance.choice("124"),
        labels={"pool": chance.choice("xy"), "zone": chance.choice("ab")},
        taints=[TAINT] if chance.random() < 0.2 else [],
        unschedulable=chance.random() < 0.1,
    )


def random_pod(chance, name):
    return a_pod(
        name,
        cpu=chance.choice("123"),
        priority=chance.choice((0, 0, 5)),
        labels={"app": chance.choice(("web", "web", "db"))},
        node_selector={"pool": chance.choice("xy")},
        ports=[a_port(80)] if chance.random() < 0.2 else [],
        tolerations=[Toleration(key=TAINT.key, operator="Exists")] if chance.random() < 0.3 else [],
        spec={"affinity": APART if chance.random() < 0.15 else None},
    )


def num_decisions(world):
    return sum(isinstance(each, BindPod | DeletePod) for each in world.requests)


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("seed", range(cases(8)))
def test_an_attempt_that_was_spared_would_have_failed(seed):
    chance = random.Random(seed)
    world = DrivenCluster(parts_of())
    spared = 0
    for step in range(150):
        bound = [pod for pod in world.listed.values() if pod.spec.node_name]
        draw = chance.random()
        if draw < 0.2 or not world.nodes:
            world.set_node(random_node(chance))
        elif draw < 0.25:
            world.remove_node(chance.choice(list(world.nodes)))
        elif len(world.listed) < 14 or not bound:
            world.add(random_pod(chance, f"p{step}"))
        else:
            attempts = {each: each.attempts for each in world.queue.entries() if each.full_nodes is not None}
            world.delete(chance.choice(bound)).settle()
            asleep = [each.pod for each, before in attempts.items() if each.attempts == before]
            decided = num_decisions(world)
            world.queue.activate(asleep)
            assert num_decisions(world.settle()) == decided
            spared += len(asleep)
        world.settle(1)
    assert spared
