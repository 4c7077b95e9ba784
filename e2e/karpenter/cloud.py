"""A cloud for a `ControlPlane`: the real Karpenter makes nodes of 8 GPUs, and a thread plays their kubelets."""

import json
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Final

from e2e.karpenter.build import KARPENTER
from e2e.volcano.manager import install_definitions
from testkit.live.quotas import GPU
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.controlplane import ControlPlane, ServerProcess, free_ports

from berth.api.json_objects import JsonObject

GPUS_PER_NODE: Final = 8
_BOOT_S: Final = 5.0
_POLL_S: Final = 0.5
_NODE_CLASS: Final = {"group": "karpenter.kwok.sh", "kind": "KWOKNodeClass", "name": "default"}
_INSTANCE_TYPE: Final = {
    "name": "gpu-8",
    "architecture": "amd64",
    "operatingSystems": ["linux"],
    "resources": {"cpu": "64", "memory": "256Gi", "pods": "110", "ephemeral-storage": "100Gi", GPU: str(GPUS_PER_NODE)},
    "offerings": [
        {
            "Price": 1.0,
            "Available": True,
            "Requirements": [
                {"key": "karpenter.sh/capacity-type", "operator": "In", "values": ["on-demand"]},
                {"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["a"]},
            ],
        }
    ],
}


def a_node_pool(name: str, most_nodes: int) -> JsonObject:
    """A pool whose nodes have the label `team: NAME`, and go when they were empty for five seconds."""
    requirements = [{"key": "kubernetes.io/os", "operator": "In", "values": ["linux"]}]
    template = {
        "metadata": {"labels": {"team": name}},
        "spec": {"nodeClassRef": _NODE_CLASS, "requirements": requirements},
    }
    disruption = {"consolidationPolicy": "WhenEmpty", "consolidateAfter": "5s", "budgets": [{"nodes": "100%"}]}
    spec = {"template": template, "disruption": disruption, "limits": {GPU: str(most_nodes * GPUS_PER_NODE)}}
    return {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": name}, "spec": spec}


@contextmanager
def running_cloud(plane: ControlPlane) -> Iterator[ServerProcess]:
    """Run Karpenter until the block ends. It listens on all addresses, so give it a network namespace of its own.

    Raises:
        AssetsError: it cannot be built.
    """
    program = KARPENTER.ensure()
    api = plane.client()
    install_definitions(api, sorted(KARPENTER.sources().glob("kwok/*/crds/*.yaml")))
    api.create({"apiVersion": "karpenter.kwok.sh/v1alpha1", "kind": "KWOKNodeClass", "metadata": {"name": "default"}})
    types = plane.folder / "instance-types.json"
    types.write_text(json.dumps([_INSTANCE_TYPE]), encoding="utf-8")
    metrics_port, health_port = free_ports(2)
    command = [
        *("env", f"KUBECONFIG={plane.admin_kubeconfig}", str(program)),
        *("--disable-leader-election", f"--instance-types-file-path={types}"),
        *(f"--metrics-port={metrics_port}", f"--health-probe-port={health_port}"),
    ]
    karpenter = ServerProcess("karpenter", command, plane.folder / "karpenter.log", plane.process_group)
    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        kubelets = pool.submit(_play_kubelets, plane.client(), stop)
        try:
            yield karpenter
        finally:
            stop.set()
            karpenter.kill()
            kubelets.result()


def _play_kubelets(api: ApiClient, stop: threading.Event) -> None:
    seen_s: dict[str, float] = {}
    while not stop.wait(_POLL_S):
        try:
            for node in api.items("/api/v1/nodes"):
                age_s = time.monotonic() - seen_s.setdefault(node["metadata"]["name"], time.monotonic())
                if age_s >= _BOOT_S and not node["status"].get("conditions"):
                    _boot(api, node)
            for pod in api.items("/api/v1/pods", {"fieldSelector": "spec.nodeName!="}):
                _start_or_end(api, {"apiVersion": "v1", "kind": "Pod", **pod})
        except ApiError as error:
            if error.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):  # the next round sees the new state
                raise


def _boot(api: ApiClient, node: JsonObject) -> None:
    """Report the node as ready, and take its taint away, as the node controller then would."""
    path = f"/api/v1/nodes/{node['metadata']['name']}"
    taints = [each for each in node["spec"].get("taints", ()) if each["key"] != "node.kubernetes.io/not-ready"]
    api.patch(path, {"metadata": {"resourceVersion": node["metadata"]["resourceVersion"]}, "spec": {"taints": taints}})
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"}
    api.patch(f"{path}/status", {"status": {"conditions": [ready], "capacity": node["status"]["allocatable"]}})


def _start_or_end(api: ApiClient, pod: JsonObject) -> None:
    if "deletionTimestamp" in pod["metadata"]:
        api.delete(object_path(pod))
    elif pod["status"]["phase"] == "Pending":
        api.patch(f"{object_path(pod)}/status", {"status": {"phase": "Running"}})
