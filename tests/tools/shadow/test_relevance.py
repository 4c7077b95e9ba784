"""Events that no plugin reads for a pod must not hide a difference, and those that one reads must excuse it."""

import msgspec
import pytest
from msgspec.structs import replace
from testkit.shadow.script import Script, bound, causes, rejected

from berth.api.meta import OwnerReference
from berth.api.pod import ContainerStatus, ResourceRequirements
from berth.core.cluster.stores import kinds
from berth.testing import a_node, a_pod
from berth.tools.shadow.results import Reason, Verdict

MORE_THAN_THE_SEARCH_TRIES = 70
HOST = "kubernetes.io/hostname"
OWNER = OwnerReference(api_version="apps/v1", kind="ReplicaSet", name="web", controller=True)


def an_object(kind, name, version=0, **fields):
    namespace = "" if kind in (kinds.NAMESPACE, kinds.PERSISTENT_VOLUME, kinds.RESOURCE_SLICE) else "default"
    meta = {"name": name, "namespace": namespace, "resourceVersion": str(version)}
    return msgspec.convert({"metadata": meta, **fields}, kind.type)


def the_owner(replicas=1):
    return an_object(kinds.REPLICA_SET, "web", spec={"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}})


def a_replica(name, **fields):
    pod = a_pod(name, cpu="1", labels={"app": "web", "chart": "shop"}, **fields)
    return replace(pod, metadata=replace(pod.metadata, owner_references=(OWNER,)))


NOISE = {
    "the replicas of the owner": the_owner,
    "other ReplicaSets": lambda it: an_object(kinds.REPLICA_SET, f"other-{it}"),
    "other StatefulSets": lambda it: an_object(kinds.STATEFUL_SET, f"other-{it}"),
    "Services of other pods": lambda it: an_object(kinds.SERVICE, f"other-{it}", spec={"selector": {"app": "db"}}),
    "budgets": lambda it: an_object(kinds.POD_DISRUPTION_BUDGET, "web", status={"disruptionsAllowed": it}),
    "updates of a namespace": lambda it: an_object(kinds.NAMESPACE, "default", it),
    "volumes": lambda it: an_object(kinds.PERSISTENT_VOLUME, f"disk-{it}"),
    "claims of volumes": lambda it: an_object(kinds.PERSISTENT_VOLUME_CLAIM, f"c{it}", spec={"volumeName": "disk"}),
    "devices": lambda it: an_object(kinds.RESOURCE_SLICE, f"gpus-{it}"),
    "claims of devices": lambda it: an_object(kinds.RESOURCE_CLAIM, f"gpu-{it}"),
    "other images": lambda it: a_node("idle", unschedulable=True, images=[([f"other:{it}"], 2**30)]),
    "pods that only share a label": lambda it: a_pod(f"db-{it}", labels={"chart": "shop"}, on="idle"),
}


@pytest.mark.parametrize("noise", NOISE.values(), ids=NOISE)
def test_events_that_cannot_change_a_binding_do_not_make_it_undecided(noise):
    script = Script(
        a_node("large", cpu="64"), a_node("small", cpu="2"), a_node("idle", unschedulable=True), the_owner()
    )
    pod = a_replica("web-1")
    script.take(pod, *map(noise, range(MORE_THAN_THE_SEARCH_TRIES)), bound(pod, "small"))
    assert [each[:2] for each in causes(script.report())] == [(Verdict.DIFFERS, Reason.SCORE)]


@pytest.mark.parametrize(("cause", "verdict"), [("owner", "differs"), ("service", "race")])
def test_kube_scheduler_may_miss_a_new_service_but_not_the_owner_of_the_pod(cause, verdict):
    nodes = (a_node(name, cpu=cpu, labels={HOST: name}) for name, cpu in (("large", "640"), ("small", "8")))
    script = Script(*nodes, *(a_replica(f"old-{number}", on="large") for number in range(3)))
    script.take(the_owner() if cause == "owner" else an_object(kinds.SERVICE, "web", spec={"selector": {"app": "web"}}))
    script.bind(a_replica("new"), "large")
    assert getattr(script.report().total, verdict) == 1


def resized(wanted_cpu, granted_cpu):
    pod = a_pod("resized", cpu=wanted_cpu, on="n1")
    amounts = {"cpu": granted_cpu}
    status = ContainerStatus(pod.spec.containers[0].name, ResourceRequirements(amounts), amounts)
    return replace(pod, status=replace(pod.status, container_statuses=(status,)))


@pytest.mark.parametrize(("granted_cpu", "is_feasible"), [("1", True), ("3", False)], ids=["shrunk", "not yet shrunk"])
def test_a_resize_frees_resources_when_the_kubelet_reports_it(granted_cpu, is_feasible):
    script = Script(a_node("n1", cpu="4"), resized("3", "3"))
    pod = a_pod("waiting", cpu="2")
    waiting = rejected(pod, "0/1 nodes are available: 1 Insufficient cpu.")
    script.take(pod, waiting, resized("1", "3"), resized("1", granted_cpu), bound(waiting, "n1"))
    bindings = script.report().decisions["binding"]
    assert (bindings.same, bindings.differs) == (is_feasible, not is_feasible)


@pytest.mark.parametrize(("granted_cpu", "is_feasible"), [("1", True), ("3", False)], ids=["shrunk", "not yet shrunk"])
def test_a_pod_may_use_the_room_of_a_resize_just_before_it_is_preempted(granted_cpu, is_feasible):
    script = Script(a_node("n1", cpu="4"), resized("3", "3"))
    victim, preemptor = a_pod("victim", cpu="3"), a_pod("preemptor", cpu="2", priority=10)
    message = "0/1 nodes are available: 1 Insufficient cpu."
    waiting = rejected(victim, message)
    script.take(victim, waiting, preemptor, resized("1", "3"), resized("1", granted_cpu))
    script.take(rejected(preemptor, message, "n1"), bound(waiting, "n1"))
    assert script.report().decisions["binding"].differs == (not is_feasible)
