"""Admission: priorities, overhead, namespaces, default classes and events."""

from typing import Any

import pytest
from testkit.sandbox.async_client import NODES, PODS, Client, Refused, node, pod

CLASSES = "/apis/scheduling.k8s.io/v1/priorityclasses"
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"


async def test_priority_comes_from_the_class(api: Client) -> None:
    await api.post(CLASSES, {"metadata": {"name": "high"}, "value": 1000, "preemptionPolicy": "Never"})
    spec = (await api.post(PODS, pod("web", priorityClassName="high")))["spec"]
    assert (spec["priority"], spec["preemptionPolicy"]) == (1000, "Never")
    spec = (await api.post(PODS, pod("dns", priorityClassName="system-cluster-critical")))["spec"]
    assert spec["priority"] == 2_000_000_000


async def test_without_a_class_the_default_class_decides(api: Client) -> None:
    await api.post(CLASSES, {"metadata": {"name": "usual"}, "value": 7, "globalDefault": True})
    spec = (await api.post(PODS, pod("web")))["spec"]
    assert (spec["priorityClassName"], spec["priority"]) == ("usual", 7)


@pytest.mark.parametrize(
    ("spec", "told"),
    [
        ({"priorityClassName": "none"}, 'pods "web" is forbidden: no PriorityClass with name none was found'),
        ({"priority": 7}, "the integer value of priority (7) must not be provided in pod spec"),
        ({"preemptionPolicy": "Never"}, "the string value of PreemptionPolicy (Never) must not be provided"),
        ({"runtimeClassName": "none"}, 'pod rejected: RuntimeClass "none" not found'),
    ],
)
async def test_fields_that_admission_sets_are_forbidden(api: Client, spec: dict[str, Any], told: str) -> None:
    with pytest.raises(Refused) as refused:
        await api.post(PODS, pod("web", **spec))
    assert (refused.value.code, refused.value.reason) == (403, "Forbidden")
    assert told in refused.value.message


async def test_overhead_comes_from_the_runtime_class(api: Client) -> None:
    path = "/apis/node.k8s.io/v1/runtimeclasses"
    await api.post(path, {"metadata": {"name": "vm"}, "handler": "x", "overhead": {"podFixed": {"cpu": "0.25"}}})
    assert (await api.post(PODS, pod("web", runtimeClassName="vm")))["spec"]["overhead"] == {"cpu": "250m"}


async def test_a_pod_created_on_a_node_takes_over_its_topology(api: Client) -> None:
    await api.post(NODES, node("n", labels={"topology.kubernetes.io/region": "r", "disk": "ssd"}))
    made = await api.post(PODS, pod("web", nodeName="n"))
    assert made["metadata"]["labels"] == {"topology.kubernetes.io/region": "r"}


async def test_there_has_to_be_a_namespace(api: Client) -> None:
    with pytest.raises(Refused) as refused:
        await api.post("/api/v1/namespaces/nowhere/pods", pod("web"))
    assert (refused.value.code, refused.value.message) == (404, 'namespaces "nowhere" not found')


async def test_a_claim_without_a_class_gets_the_default_one(api: Client) -> None:
    annotations = {"storageclass.kubernetes.io/is-default-class": "true"}
    storage = "/apis/storage.k8s.io/v1/storageclasses"
    await api.post(storage, {"metadata": {"name": "plain"}, "provisioner": "x"})
    await api.post(storage, {"metadata": {"name": "fast", "annotations": annotations}, "provisioner": "x"})
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1024Mi"}}}
    made = await api.post(CLAIMS, {"metadata": {"name": "data"}, "spec": claim})
    assert made["spec"]["storageClassName"] == "fast"
    assert made["spec"]["resources"]["requests"] == {"storage": "1Gi"}
    assert made["status"] == {"phase": "Pending"}
    explicit = await api.post(CLAIMS, {"metadata": {"name": "none"}, "spec": {**claim, "storageClassName": ""}})
    assert explicit["spec"]["storageClassName"] == ""


async def test_a_workload_has_to_select_its_own_pods(api: Client) -> None:
    template = {"metadata": {"labels": {"a": "c"}}, "spec": pod("x")["spec"]}
    body = {"metadata": {"name": "d"}, "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": template}}
    with pytest.raises(Refused, match="`selector` does not match template `labels`"):
        await api.post("/apis/apps/v1/namespaces/default/deployments", body)


async def test_an_event_must_be_in_the_namespace_of_its_object(api: Client) -> None:
    body = {"metadata": {"name": "e"}, "involvedObject": {"kind": "Pod", "name": "x", "namespace": "other"}}
    with pytest.raises(Refused, match=r"involvedObject\.namespace: Invalid value: \"other\""):
        await api.post("/api/v1/namespaces/default/events", body)


async def test_a_new_event_requires_its_reporting_fields(api: Client) -> None:
    path = "/apis/events.k8s.io/v1/namespaces/default/events"
    body: dict[str, Any] = {
        "metadata": {"name": "e"},
        "regarding": {"kind": "Pod", "name": "x", "namespace": "default"},
    }
    with pytest.raises(Refused, match="eventTime: Required value"):
        await api.post(path, body)
    with pytest.raises(Refused) as refused:
        await api.post(path, {**body, "type": "Normal", "eventTime": "2026-01-01T00:00:00.000000Z", "note": "x" * 2000})
    fields = [cause["field"] for cause in refused.value.details["causes"]]
    assert fields[0] == "reportingController"
    assert {"reportingInstance", "action", "reason", "message"} <= set(fields)


async def test_a_group_of_pods_gets_a_priority_and_a_disruption_mode(api: Client) -> None:
    await api.post(CLASSES, {"metadata": {"name": "high"}, "value": 1000})
    spec = {"schedulingPolicy": {"gang": {"minCount": 2}}, "priorityClassName": "high"}
    path = "/apis/scheduling.k8s.io/v1beta1/namespaces/default/podgroups"
    made = await api.post(path, {"metadata": {"name": "g"}, "spec": spec})
    assert made["spec"]["priority"] == 1000
    assert made["spec"]["disruptionMode"] == {"single": {}}
    assert "generation" not in made["metadata"]
