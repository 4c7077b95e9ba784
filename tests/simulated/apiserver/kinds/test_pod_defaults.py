"""Defaults of pods."""

from typing import Any

import pytest
from testkit.sandbox.async_client import PODS, Client, pod


async def test_a_pod_gets_its_defaults(api: Client) -> None:
    made = await api.post(PODS, pod("web"))
    spec = made["spec"]
    assert {
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30,
        "enableServiceLinks": True,
        "priority": 0,
        "preemptionPolicy": "PreemptLowerPriority",
        "dnsPolicy": "ClusterFirst",
    }.items() <= spec.items()
    assert [(each["key"], each["tolerationSeconds"]) for each in spec["tolerations"]] == [
        ("node.kubernetes.io/not-ready", 300),
        ("node.kubernetes.io/unreachable", 300),
    ]
    assert spec["containers"][0]["imagePullPolicy"] == "IfNotPresent"
    assert made["status"] == {"phase": "Pending", "qosClass": "BestEffort"}


async def test_requests_default_to_limits_and_quantities_become_canonical(api: Client) -> None:
    body = pod("web")
    body["spec"]["containers"][0]["resources"] = {
        "limits": {"cpu": 0.5, "memory": "1024Mi", "example.com/gpu": 2},
        "requests": {"memory": "0.5Gi"},
    }
    made = await api.post(PODS, body)
    assert made["spec"]["containers"][0]["resources"] == {
        "limits": {"cpu": "500m", "memory": "1Gi", "example.com/gpu": "2"},
        "requests": {"cpu": "500m", "memory": "512Mi", "example.com/gpu": "2"},
    }
    assert made["status"]["qosClass"] == "Burstable"


@pytest.mark.parametrize(
    ("resources", "qos"),
    [
        ({}, "BestEffort"),
        ({"requests": {"cpu": "1"}}, "Burstable"),
        ({"limits": {"cpu": "1", "memory": "1Gi"}}, "Guaranteed"),
        ({"limits": {"cpu": "1", "memory": "1Gi"}, "requests": {"cpu": "500m"}}, "Burstable"),
        ({"limits": {"example.com/gpu": "1"}}, "BestEffort"),
    ],
)
async def test_quality_of_service_follows_requests_and_limits(api: Client, resources: dict[str, Any], qos: str) -> None:
    body = pod("web")
    body["spec"]["containers"][0]["resources"] = resources
    assert (await api.post(PODS, body))["status"]["qosClass"] == qos


async def test_ports_of_a_host_network_pod_are_host_ports(api: Client) -> None:
    body = pod("web", hostNetwork=True)
    body["spec"]["containers"][0]["ports"] = [{"containerPort": 80}]
    made = await api.post(PODS, body)
    assert made["spec"]["containers"][0]["ports"] == [{"containerPort": 80, "hostPort": 80, "protocol": "TCP"}]


async def test_a_gated_pod_says_so(api: Client) -> None:
    made = await api.post(PODS, pod("web", schedulingGates=[{"name": "example.com/wait"}]))
    (condition,) = made["status"]["conditions"]
    assert (condition["type"], condition["status"], condition["reason"]) == ("PodScheduled", "False", "SchedulingGated")


async def test_label_keys_become_selector_terms(api: Client) -> None:
    selector = {"matchLabels": {"app": "web"}}
    constraint = {
        "maxSkew": 1,
        "topologyKey": "zone",
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": selector,
        "matchLabelKeys": ["version", "absent"],
    }
    term = {"topologyKey": "zone", "labelSelector": selector, "mismatchLabelKeys": ["version"]}
    body = pod(
        "web",
        metadata={"labels": {"app": "web", "version": "2"}},
        topologySpreadConstraints=[constraint],
        affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}},
    )
    spec = (await api.post(PODS, body))["spec"]
    spread = spec["topologySpreadConstraints"][0]["labelSelector"]["matchExpressions"]
    assert spread == [{"key": "version", "operator": "In", "values": ["2"]}]
    terms = spec["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    expressions = terms[0]["labelSelector"]["matchExpressions"]
    assert expressions == [{"key": "version", "operator": "NotIn", "values": ["2"]}]
