"""Objects that make a controller fail do not affect other objects."""

from contextlib import suppress
from typing import Any

import pytest
from testkit.sandbox.async_client import Client, Refused, eventually

from berth.api.json_objects import JsonObject, replaced
from berth.simulated.sandbox.api_server import EmbeddedApiServer

APPS = "/apis/apps/v1/namespaces/default"
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
TEMPLATE = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
WORKLOAD = {"metadata": {"name": "odd"}, "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": TEMPLATE}}
CLAIM = {
    "metadata": {"name": "odd"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}
VOLUME = {
    "metadata": {"name": "odd"},
    "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/"}},
}

ODD: dict[str, tuple[str, JsonObject, str, Any]] = {
    "an unknown operator": (
        f"{APPS}/deployments",
        WORKLOAD,
        "spec.selector.matchExpressions",
        [{"key": "a", "operator": "Is"}],
    ),
    "a key that is none": (
        f"{APPS}/replicasets",
        WORKLOAD,
        "spec.selector.matchExpressions",
        [{"key": "?", "operator": "Exists"}],
    ),
    "a share that is no number": (f"{APPS}/deployments", WORKLOAD, "spec.strategy.rollingUpdate", {"maxSurge": "lots"}),
    "fewer than no replicas": (f"{APPS}/statefulsets", WORKLOAD, "spec.replicas", -3),
    "a negative limit": (f"{APPS}/deployments", WORKLOAD, "spec.revisionHistoryLimit", -3),
    "a node selector that compares texts": (
        f"{APPS}/daemonsets",
        WORKLOAD,
        "spec.template.spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms",
        [{"matchExpressions": [{"key": "a", "operator": "Gt", "values": ["b"]}]}],
    ),
    "a claim template without a name": (f"{APPS}/statefulsets", WORKLOAD, "spec.volumeClaimTemplates", [{"spec": {}}]),
    "a selector of volumes that is none": (CLAIMS, CLAIM, "spec.selector", {"matchLabels": {"?": "?"}}),
    "a claim without a namespace": ("/api/v1/persistentvolumes", VOLUME, "spec.claimRef", {"name": "c"}),
    "a revision that is no number": (
        f"{APPS}/deployments",
        WORKLOAD,
        "metadata.annotations",
        {"deployment.kubernetes.io/revision": "first"},
    ),
}


@pytest.mark.usefixtures("controllers")
@pytest.mark.parametrize("name", ODD)
async def test_other_workloads_still_get_their_pods(api: Client, server: EmbeddedApiServer, name: str) -> None:
    path, obj, field, value = ODD[name]
    with suppress(Refused):
        await api.post(path, replaced(obj, tuple(field.split(".")), value))
    await api.post(f"{APPS}/replicasets", {**WORKLOAD, "metadata": {"name": "good"}})
    pods = server.registry.store.collection(server.registry.table.served("", "v1", "pods"))
    await eventually(lambda: any(entry.obj["metadata"]["name"].startswith("good-") for entry in pods.entries()))
