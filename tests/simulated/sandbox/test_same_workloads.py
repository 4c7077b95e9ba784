"""The sandbox's controllers create the same objects as kube-controller-manager."""

import asyncio
import json
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from testkit.sandbox.async_client import PODS, Client, Refused
from testkit.sandbox.components import component, in_background, kubelet_on

from berth.api.json_objects import JsonObject, section
from berth.simulated.sandbox.api_server import EmbeddedApiServer
from berth.simulated.sandbox.controller_manager import ControllerManager
from berth.simulated.sandbox.kubeconfig import write_kubeconfig
from berth.simulated.sandbox.nodes.direct_store_access import DirectAccess

_ALIKE = (
    (re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}"), "UID"),
    (re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"), "TIME"),
    (re.compile(r"\b10\.\d+\.\d+\.\d+\b"), "ADDRESS"),
)
TIMEOUT_S = 90.0
APPS = "/apis/apps/v1/namespaces/default"
BATCH = "/apis/batch/v1/namespaces/default"
POLICY = "/apis/policy/v1/namespaces/default"
EVENTS = "/api/v1/namespaces/default/events"
MADE = (
    *(f"{APPS}/{kind}" for kind in ("deployments", "replicasets", "statefulsets", "daemonsets", "controllerrevisions")),
    f"{BATCH}/jobs",
    f"{POLICY}/poddisruptionbudgets",
    "/api/v1/namespaces/default/persistentvolumeclaims",
    PODS,
    EVENTS,
)
CONTROLLERS = (
    "deployment-controller,replicaset-controller,statefulset-controller,daemonset-controller,job-controller,"
    "disruption-controller,garbage-collector-controller"
)


def template(name: str, **spec: Any) -> JsonObject:
    return {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "c", "image": "i"}], **spec}}


def workload(name: str, **spec: Any) -> JsonObject:
    return {
        "metadata": {"name": name},
        "spec": {"selector": {"matchLabels": {"app": name}}, "template": template(name), **spec},
    }


CLAIM = {
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "", "resources": {"requests": {"storage": "1Gi"}}},
}
CREATED = (
    (f"{APPS}/deployments", workload("web", replicas=3)),
    (f"{APPS}/statefulsets", workload("db", replicas=2, serviceName="db", volumeClaimTemplates=[CLAIM])),
    (f"{APPS}/daemonsets", workload("agent")),
    (
        f"{BATCH}/jobs",
        {"metadata": {"name": "pi"}, "spec": {"completions": 2, "template": template("pi", restartPolicy="Never")}},
    ),
    (
        f"{BATCH}/jobs",
        {
            "metadata": {"name": "indexed"},
            "spec": {
                "completions": 3,
                "parallelism": 3,
                "completionMode": "Indexed",
                "template": template("indexed", restartPolicy="Never"),
            },
        },
    ),
    (
        f"{POLICY}/poddisruptionbudgets",
        {"metadata": {"name": "budget"}, "spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}},
    ),
)


CHANGED = [f"{APPS}/deployments/web", f"{APPS}/statefulsets/db", f"{APPS}/daemonsets/agent"]
IMAGE = {"spec": {"template": {"spec": {"containers": [{"name": "c", "image": "another"}]}}}}


def is_settled(found: dict[str, list[JsonObject]]) -> bool:
    """True if all workloads have all of their pods, in the latest version."""
    deployments, _, stateful_sets, daemon_sets, _, jobs, budgets, _, pods, _ = found.values()
    status = {
        each["metadata"]["name"]: each["status"] for each in (*deployments, *stateful_sets, *daemon_sets, *budgets)
    }
    generations = [each["metadata"]["generation"] for each in (*deployments, *stateful_sets, *daemon_sets)]
    return (
        [status[name].get("observedGeneration") for name in ("web", "db", "agent")] == generations
        and [status["db"].get(name) for name in ("availableReplicas", "updatedReplicas")] == [2, 2]
        and status["db"]["currentRevision"] == status["db"]["updateRevision"]
        and [status["agent"].get(name) for name in ("numberAvailable", "updatedNumberScheduled")] == [2, 2]
        and deployments[0]["status"].get("updatedReplicas") == deployments[0]["status"].get("replicas") == 3
        and not deployments[0]["status"].get("terminatingReplicas")
        and "successfully progressed" in json.dumps(deployments[0]["status"])
        and all("completionTime" in each["status"] for each in jobs)
        and status["budget"].get("currentHealthy") == 3
        and not any("deletionTimestamp" in pod["metadata"] for pod in pods)
    )


async def bind_all(api: Client) -> None:
    """Act as the scheduler: bind each pod to the node in its affinity, else to the first node."""
    watch = await api.watch(PODS)
    while True:
        pod = (await watch.next(TIMEOUT_S))["object"]
        if pod["spec"].get("nodeName"):
            continue
        pinned = re.search(r'"values": \["(node-\d)"\]', json.dumps(pod["spec"]))
        with suppress(Refused):  # it was deleted meanwhile
            await api.bind(pod["metadata"]["name"], pinned[1] if pinned else "node-0")


@asynccontextmanager
async def controllers_of_the_sandbox(server: EmbeddedApiServer) -> AsyncIterator[None]:
    async with in_background(ControllerManager(server.registry).run()):
        yield


async def outcomes(folder: Path, assets: Path | None) -> list[dict[str, list[JsonObject]]]:
    """The resulting objects of the workloads, first as created, then after a change of their image.

    Args:
        folder: for the files of kube-controller-manager.
        assets: the folder of kube-controller-manager; None for the sandbox's controllers.
    """
    server = EmbeddedApiServer()
    await server.start()
    write_kubeconfig(folder / "config", server.url)
    if assets is None:
        controllers = controllers_of_the_sandbox(server)
    else:
        flags = ["--leader-elect=false", f"--controllers={CONTROLLERS}"]
        controllers = component(assets / "kube-controller-manager", folder / "config", *flags)
    try:
        async with Client(server.url) as api, kubelet_on(DirectAccess(server.registry), 2, job_s=0.01), controllers:
            binding = asyncio.create_task(bind_all(api))
            for path, obj in CREATED:
                await api.post(path, obj)
            found = [await settled(api)]
            for path in CHANGED:
                await api.patch(path, IMAGE)
            found.append(await settled(api))
            binding.cancel()
            await asyncio.gather(binding, return_exceptions=True)
    finally:
        await server.stop()
    return found


async def settled(api: Client) -> dict[str, list[JsonObject]]:
    """All objects, once the workloads are settled."""
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            found = {path: (await api.get(path))["items"] for path in MADE}
            if is_settled(found):
                return found
            await asyncio.sleep(0.05)


def alike(found: dict[str, list[JsonObject]]) -> dict[str, Any]:
    """The objects by kind, name and number, without the values that differ between any two runs."""
    text = json.dumps(found, sort_keys=True)
    for path in ("replicasets", "controllerrevisions"):
        for obj in found[f"{APPS}/{path}"]:
            image = section(obj.get("data", obj), "spec")["template"]["spec"]["containers"][0]["image"]
            text = text.replace(obj["metadata"]["name"].rpartition("-")[2], f"HASH-OF-{image}")
    for pattern, word in _ALIKE:
        text = pattern.sub(word, text)
    result: dict[str, Any] = {}
    listed = json.loads(text)
    events = listed.pop(EVENTS)
    for path, objects in listed.items():
        for obj in objects:
            metadata = obj["metadata"]
            spec = section(obj, "spec")
            if metadata.get("generateName"):
                metadata["name"] = metadata["generateName"]
            for name in ("resourceVersion", "generation"):
                metadata.pop(name, None)
            number = metadata.get("labels", {}).get("apps.kubernetes.io/pod-index", spec.get("hostname", ""))
            result[f"{path.rpartition('/')[2]} {metadata['name']} {number} {spec.get('nodeName', '')}"] = obj
    told = (
        f"{each['reportingComponent']} {each['reason']}: {each['message']}"
        for each in events
        if each["reason"] != "NoPods"
    )
    return {**result, "events": sorted({re.sub(r"-[b-z2-9]{5}\b", "-SUFFIX", each) for each in told})}


@pytest.mark.timeout(240)
async def test_both_make_the_same_objects(tmp_path: Path, envtest_assets: Path) -> None:
    pairs = zip(await outcomes(tmp_path, None), await outcomes(tmp_path, envtest_assets), strict=True)
    for ours, theirs in pairs:
        here = alike(ours)
        there = alike(theirs)
        assert sorted(here) == sorted(there)
        for name, obj in there.items():
            assert here[name] == obj, name
