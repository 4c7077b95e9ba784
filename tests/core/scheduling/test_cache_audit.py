"""The audit finds and repairs differences between the informers and the core."""

from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace
from testkit.builders.devices import a_device_claim, a_result, an_allocation
from testkit.drivers.scheduler_core import a_world

from berth.api.meta import ObjectMeta
from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.quotas import ElasticQuota
from berth.api.workloads import Namespace
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.cluster.stores.quota_kinds import ELASTIC_QUOTA
from berth.core.messages.core_events import AuditEnded
from berth.core.messages.metrics_observer import Observer
from berth.testing.builders import a_node, a_pod

WAITING = a_pod("waiting")
BOUND = a_pod("bound", on="n1")
TEAM = Namespace(metadata=ObjectMeta(name="team"))


class Desk(Observer):
    """A world, the informers' stores, and the metrics of the audit."""

    def __init__(self) -> None:
        self.world = a_world(nodes=(), observer=self)
        self.pods: dict[tuple[str, str], Pod] = {}
        self.nodes: dict[tuple[str, str], Node] = {}
        self.namespaces: dict[tuple[str, str], Any] = {}
        self.found: Counter[str] = Counter()
        self.audits = 0

    def audit(self) -> int:
        """Returns the number of reported differences."""
        before = self.found.total()
        for kind, store in ((kinds.NODE, self.nodes), (kinds.POD, self.pods), (NAMESPACE, self.namespaces)):
            for difference in filter(None, self.world.scheduler.differences(kind, store)):
                self.world.send(difference)
        self.world.send(AuditEnded())
        return self.found.total() - before

    def audit_found(self, kind: str) -> None:
        self.found[kind] += 1

    def hold(self, *objects: Pod | Node) -> Desk:
        """Put objects into the informers only."""
        for obj in objects:
            if isinstance(obj, Node):
                self.nodes["", obj.metadata.name] = obj
            else:
                self.pods[obj.metadata.namespace, obj.metadata.name] = self.world.listed[obj.key] = obj
        return self

    def tell(self, *objects: Pod | Node) -> Desk:
        """Put objects into the core only."""
        for obj in objects:
            if isinstance(obj, Node):
                self.world.set_node(obj)
            else:
                self.world.add(obj)
        return self

    def audited(self) -> None:
        self.audits += 1


N1 = a_node("n1")
N1_LATER = a_node("n1", labels={"zone": "b"})
RENAMED = replace(BOUND, metadata=replace(BOUND.metadata, labels={"app": "x"}, resource_version="2"))
RELABELLED = replace(WAITING, metadata=replace(WAITING.metadata, labels={"app": "x"}, resource_version="2"))
ON_N1 = replace(WAITING, spec=replace(WAITING.spec, node_name="n1"))


def add_nomination(desk: Desk, pod: Pod) -> None:
    desk.world.listed[pod.key] = pod
    desk.world.cluster.nominations.add(desk.world.cluster.info(pod))


def add_pod_without_its_quota(desk: Desk) -> None:
    cluster = desk.world.cluster
    quotas_of(cluster).switch(READERS["ElasticQuota"])
    cluster.objects.put(ELASTIC_QUOTA, ElasticQuota(metadata=ObjectMeta(name="quota", namespace="default")))
    quotas = cluster.pod_event_handlers.pop()
    desk.hold(BOUND).tell(BOUND)
    cluster.pod_event_handlers.append(quotas)


# the lost event; the reported differences; a check that must pass afterwards
LOSSES: dict[str, tuple[Callable[[Desk], Any], str, Callable[[Desk], bool]]] = {
    "the coming of a node": (lambda d: d.hold(N1), "node", lambda d: d.world.cluster.table.row_of("n1") is not None),
    "the change of a node": (
        lambda d: d.hold(N1_LATER).tell(N1),
        "node",
        lambda d: d.world.cluster.table.node(0) is N1_LATER,
    ),
    "the end of a node": (lambda d: d.tell(N1), "node_gone", lambda d: len(d.world.cluster.table) == 0),
    "the coming of a pod": (lambda d: d.hold(WAITING), "pod_lost", lambda d: d.world.place(WAITING) == "A"),
    "the entry of a pod that the cache has": (
        lambda d: d.hold(WAITING).tell(WAITING).world.queue.delete(WAITING),
        "pod_lost",
        lambda d: d.world.place(WAITING) == "A",
    ),
    "the end of another scheduler's pod": (
        lambda d: d.tell(a_pod(spec={"scheduler_name": "other"})),
        "pod_not_waiting",
        lambda d: not d.world.cluster.unscheduled,
    ),
    "the coming of a bound pod": (lambda d: d.hold(BOUND), "pod", lambda d: d.world.place(BOUND) == "bound on n1"),
    "the counting of a pod in its quota": (
        add_pod_without_its_quota,
        "pod",
        lambda d: quotas_of(d.world.cluster).root.use.amounts == {"pods": 1},
    ),
    "the change of a bound pod": (
        lambda d: d.hold(RENAMED).tell(BOUND),
        "pod",
        lambda d: d.world.cluster.table.pods(0)[BOUND.uid].pod is RENAMED,
    ),
    "the change of a waiting pod": (
        lambda d: d.hold(RELABELLED).tell(WAITING),
        "pod",
        lambda d: [entry.pod for entry in d.world.queue.entries()] == [RELABELLED],
    ),
    "the end of a bound pod": (lambda d: d.tell(BOUND), "pod_gone", lambda d: d.world.place(BOUND) == ""),
    "the end of a waiting pod": (lambda d: d.tell(WAITING), "pod_not_waiting", lambda d: d.world.place(WAITING) == ""),
    "the end of a pod on its way": (
        lambda d: d.world.cluster.assume(d.world.cluster.info(WAITING).on("n1"), "n1"),
        "pod_gone",
        lambda d: d.world.cluster.counts()["pods"] == 0,
    ),
    "the end of a pod that was nominated": (
        lambda d: add_nomination(d, a_pod("nominee", nominated="n1")),
        "nomination",
        lambda d: len(d.world.cluster.nominations) == 0,
    ),
    "the coming of another object": (
        lambda d: d.namespaces.update({("", "team"): TEAM}),
        "object",
        lambda d: d.world.cluster.objects.get(NAMESPACE, "team") is TEAM,
    ),
    "the end of another object": (
        lambda d: d.world.put(NAMESPACE, TEAM),
        "object_gone",
        lambda d: d.world.cluster.objects.get(NAMESPACE, "team") is None,
    ),
}


@pytest.mark.parametrize(("lose", "kind", "is_mended"), LOSSES.values(), ids=LOSSES)
def test_the_audit_finds_and_fixes(
    lose: Callable[[Desk], Any],
    kind: str,
    is_mended: Callable[[Desk], bool],
    caplog: pytest.LogCaptureFixture,
) -> None:
    desk = Desk()
    lose(desk)
    assert desk.audit() == 1
    assert desk.found == {kind: 1}
    assert is_mended(desk)
    assert "belief and informer differ, mended" in caplog.text
    assert desk.audit() == 0
    desk.world.cluster.validate()


def test_assumed_devices_without_a_pod_are_released_by_the_second_audit() -> None:
    desk = Desk()
    claims = desk.world.cluster.device_claims
    claims.assume_allocation(a_device_claim(allocation=an_allocation(a_result("gpu-0"))))
    assert [desk.audit() for _ in range(3)] == [0, 1, 0]
    assert desk.found == {"promise": 1}
    assert claims.pending_allocations() == []


def test_a_pod_that_was_bound_unnoticed_waits_no_longer() -> None:
    desk = Desk().hold(N1, ON_N1).tell(N1, WAITING)
    desk.audit()
    assert desk.found == {"pod": 1}
    assert desk.world.place(WAITING) == "bound on n1"


def test_a_consistent_state_is_left_alone() -> None:
    desk = Desk()
    foreign = a_pod("foreign", spec={"scheduler_name": "somebody-else"})
    tried = a_pod("tried")
    ending = a_pod("ending", metadata={"deletion_timestamp": "2030-01-01T00:00:00Z"})
    desk.hold(N1, BOUND, foreign, tried, ending).tell(N1, BOUND, foreign, tried)
    bind = desk.world.bound()
    assert desk.audit() == 0  # during the binding
    desk.world.succeed(bind)
    assert desk.audit() == 0  # assumed only
    assert desk.audits == 2


def test_a_malformed_object_is_reported_once_per_version(caplog: pytest.LogCaptureFixture) -> None:
    broken = replace(N1, status=replace(N1.status, allocatable={"cpu": "much"}))
    desk = Desk().hold(broken)
    assert desk.audit() == 1
    assert "self-audit: node n1: belief and informer differ, cannot be mended" in caplog.text
    assert desk.audit() == 0
    desk.hold(replace(broken, metadata=replace(broken.metadata, resource_version="9")))
    assert desk.audit() == 1
    desk.hold(N1)
    assert desk.audit() == 1
    assert desk.world.cluster.table.row_of("n1") is not None


def test_nothing_is_remembered_of_a_malformed_object_that_is_gone() -> None:
    broken = replace(N1, status=replace(N1.status, allocatable={"cpu": "much"}))
    desk = Desk().hold(broken)
    for _ in range(2):
        assert [desk.audit(), desk.audit()] == [1, 0]
        desk.nodes.clear()
        assert desk.audit() == 0
        desk.hold(broken)
