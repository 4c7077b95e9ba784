"""Berth takes room from kube-scheduler's pods, and no kubelet refuses a pod."""

import pytest
from e2e.scenarios.cluster import get, name_of, node_of, until, workers
from e2e.scenarios.installations import PLACEHOLDERS
from e2e.scenarios.workloads import container, only_on

from berth.api.placeholders import FOR_POD
from berth.api.quantity import parse_quantity

STOP_S = 60  # a slow victim's time to end, in which a busy machine has to bind another pod


def placeholders():
    return get("pods", namespace=PLACEHOLDERS)


def taking(node, share):
    """The part of a pod's spec that takes a share of one node's disk."""
    size = int(int(parse_quantity(node["status"]["allocatable"]["ephemeral-storage"])) * share)
    return only_on(node) | {"containers": [container(resources={"requests": {"ephemeral-storage": size}})]}


def of_kube_scheduler(work):
    """The part of a pod's spec that gives it to kube-scheduler, at a priority below the default."""
    work.create("scheduling.k8s.io/v1", "PriorityClass", work.namespace, value=-1000)
    return {"schedulerName": "default-scheduler", "priorityClassName": work.namespace}


def evictions(work):
    return until("events", lambda: work.get("events", "--field-selector=reason=Preempted"))


@pytest.mark.only_with("second")
@pytest.mark.expects("FailedScheduling")
def test_a_pod_that_needs_four_victims_of_kube_scheduler_evicts_four(work):
    node = workers()[0]
    work.controller("Deployment", "filler", 4, **of_kube_scheduler(work), **taking(node, 0.2))
    work.running("filler", 4)
    work.pod("large", **taking(node, 0.9))
    work.running("large")
    until("the placeholder is gone", lambda: not placeholders())
    assert len(evictions(work)) == 4


@pytest.mark.only_with("second")
@pytest.mark.expects("FailedScheduling")
def test_a_placeholder_keeps_the_resources_of_a_slow_victim_and_leaves_the_node_open(work):
    node = workers()[0]
    low = of_kube_scheduler(work)
    slow = taking(node, 0.6) | {"terminationGracePeriodSeconds": 2 * STOP_S}
    slow["containers"][0]["lifecycle"] = {"preStop": {"sleep": {"seconds": STOP_S}}}
    work.controller("Deployment", "filler", 1, **low, **slow)  # the victim's replacement waits for the same room
    (victim,) = work.running("filler")
    work.pod("large", **taking(node, 0.6))

    nominated = until("a placeholder", lambda: [it for it in placeholders() if it["status"].get("nominatedNodeName")])
    kept = [(it["metadata"]["annotations"][FOR_POD], it["status"]["nominatedNodeName"]) for it in nominated]
    assert kept == [(f"{work.namespace}/large", name_of(node))]
    assert name_of(node) in map(name_of, workers()), "the node has no taint"

    # Victim and placeholder together ask for more than the whole disk, so this pod asks for CPU.
    work.pod("small", **low, **only_on(node), containers=[container(resources={"requests": {"cpu": "1m"}})])
    assert until("the small pod is bound", lambda: node_of(work.get("pod", "small")[0])) == name_of(node)
    assert not node_of(work.get("pod", "large")[0])
    assert placeholders(), "the room is still kept"

    assert node_of(work.running("large")[0]) == name_of(node)
    work.running("small")
    until("the placeholder is gone", lambda: not placeholders())
    assert [event["involvedObject"]["name"] for event in evictions(work)] == [name_of(victim)]
