"""Which pods avoid a node after its kubelet has rejected pods, and for how long."""

from itertools import permutations

import pytest
from msgspec.structs import replace
from testkit.builders.objects import a_cluster

from berth.core.cluster import kubelet_rejections as module
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.cluster.pods import PodInfo
from berth.testing import a_node, a_pod

NODES = ("n0", "n1", "n2", "n3")


def pod(job, namespace="a", resource="cpu"):
    return PodInfo(a_pod(job, namespace=namespace, requests={resource: "1"}))


def refusing(jobs, nodes=("n0",)):
    cluster = a_cluster()
    for name in NODES:
        cluster.set_node(a_node(name))
    refusals = KubeletRejections(cluster)
    for name in nodes:
        for job in jobs:
            refusals.refused(pod(job), name, 0)
    return refusals


CASES = {
    "one refusal closes nothing": ("x", pod("x"), ()),
    "two close it to their job": ("xx", pod("x"), ("n0",)),
    "one job does not close it to colleagues": ("xxx", pod("z"), ()),
    "two jobs do": ("xy", pod("z"), ("n0",)),
    "another namespace may use it": ("xy", pod("x", "b"), ()),
    "pods with other devices may use it": ("xy", pod("x", resource="example.com/gpu"), ()),
}


@pytest.mark.parametrize(("jobs", "asking", "closed"), CASES.values(), ids=CASES)
def test_the_closed_nodes(jobs, asking, closed):
    assert refusing(jobs).excluded_nodes_for(asking) == closed


def test_many_jobs_of_a_bad_manifest_leave_half_of_the_nodes_to_colleagues():
    refusals = refusing("uvw", NODES)
    assert refusals.excluded_nodes_for(pod("u")) == NODES
    assert refusals.excluded_nodes_for(pod("z")) == NODES[:2]


def test_a_burst_gets_the_first_pause_and_is_forgotten_in_the_end():
    refusals = refusing("stuvwxy")
    assert refusals.expire(30) == [("a", "n0")]
    assert not refusals.excluded_nodes_for(pod("z"))
    assert refusals.excluded_nodes_for(pod("x"))
    for _ in range(2):
        refusals.expire(refusals.next_end_s)
    assert not refusals.records


def test_a_tenant_cannot_push_out_the_records_of_another(monkeypatch):
    monkeypatch.setattr(module, "MOST_RECORDS", 5)
    refusals = refusing("xy")
    for number in range(20):
        refusals.refused(pod("x", "b", f"example.com/d{number}"), "n0", 0)
    assert len(refusals.records) == 5
    assert refusals.excluded_nodes_for(pod("x"))


GPU = "example.com/gpu"
NIC = "example.com/nic"


class DeviceNode:
    """The node n0 with three pods of GPUs that await admission. Each method is an event of a watch."""

    def __init__(self):
        self.cluster = a_cluster()
        self.cluster.set_node(self._with({GPU: "8", NIC: "0"}))
        self.rejections = KubeletRejections(self.cluster)
        self.pods = []
        self._count = 0
        for _ in range(3):
            self.bind()

    def _with(self, amounts):
        node = self.cluster.node("n0") or a_node("n0")
        return replace(node, status=replace(node.status, allocatable=node.status.allocatable | amounts))

    def bind(self):
        self._count += 1
        self.pods.append(pod(f"p{self._count}", resource=GPU))
        self.cluster.assume(self.pods[-1], "n0")
        self.rejections.placed(self.pods[-1:], 0)

    def reject(self):
        rejected = self.pods.pop(0)
        self.rejections.refused(rejected, "n0", 0)
        self.cluster.forget(rejected, "n0")

    def offer(self, amounts):
        old = self.cluster.node("n0")
        self.cluster.set_node(self._with(amounts))
        return self.rejections.node_updated(old, self.cluster.node("n0"))

    def play(self, events):
        amounts = {"fall": {GPU: "0"}, "return": {GPU: "8"}, "other": {NIC: "1"}, "fewer": {GPU: "7"}}
        for event in events:
            if event in amounts:
                self.offer(amounts[event])
            else:
                getattr(self, event)()

    @property
    def is_excluded(self):
        return bool(self.rejections.excluded_nodes_for(pod("next", resource=GPU)))


def orders_of(*events):
    """All orders of *events* in which the amount of GPUs falls before it returns."""
    return sorted({order for order in permutations(events) if order.index("fall") < order.index("return")})


def test_in_any_order_of_the_events_only_the_first_return_opens_the_node():
    for first in orders_of("reject", "reject", "reject", "fall", "return", "other"):
        for second in orders_of("reject", "fall", "return"):
            node = DeviceNode()
            node.play(first)
            assert not node.is_excluded, first
            node.play(("bind", *second))
            assert node.is_excluded, (first, second)
            assert node.rejections.next_end_s == 120, (first, second)  # the second backoff


@pytest.mark.parametrize("events", [["other"], ["fewer", "return"]], ids=["another device", "one more GPU"])
def test_other_changes_of_the_amounts_neither_open_the_node_nor_use_up_the_return(events):
    node = DeviceNode()
    node.play(["reject", "reject", *events])
    assert node.is_excluded
    node.play(["fall"])
    assert node.offer({GPU: "8"}) == ["a"]


def test_a_return_that_ends_no_wait_is_not_used_up():
    node = DeviceNode()
    node.play(["reject", "fall", "return"])
    node.pods.clear()  # these two are never rejected
    node.play(["bind", "reject"])
    assert node.is_excluded
    node.play(["fall", "return"])
    assert not node.is_excluded


def test_a_late_rejection_does_not_end_the_wait_that_a_later_pod_has_caused():
    node = DeviceNode()
    node.play(["reject", "reject", "fall", "return", "bind"])
    node.pods.reverse()
    node.play(["reject", "reject"])
    assert node.is_excluded
