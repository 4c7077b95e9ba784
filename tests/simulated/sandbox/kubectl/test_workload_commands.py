"""Common kubectl commands for workloads, with running controllers.

There is no scheduler, so the pods have a `nodeName`.
"""

import asyncio
import json
from typing import Any

import pytest
from testkit.sandbox.kubectl import Kubectl

from berth.api.json_objects import JsonObject

pytestmark = pytest.mark.usefixtures("controllers")

WAIT = "--timeout=20s"


def workload(kind: str, **spec: Any) -> JsonObject:
    """A workload whose pods run on node-0."""
    labels = {"app": kind.lower()}
    template = {
        "metadata": {"labels": labels},
        "spec": {"nodeName": "node-0", "containers": [{"name": "c", "image": "one"}]},
    }
    spec = {"selector": {"matchLabels": labels}, "template": template, **spec}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "w"}, "spec": spec}


async def test_a_deployment_from_its_creation_to_its_end(kubectl: Kubectl) -> None:
    await kubectl("apply", "-f", "-", text=json.dumps(workload("Deployment", replicas=3)))
    assert "successfully rolled out" in await kubectl("rollout", "status", "deployment/w", WAIT)
    assert await kubectl("scale", "deployment", "w", "--replicas=4") == "deployment.apps/w scaled\n"
    await kubectl("set", "image", "deployment/w", "c=two")
    await kubectl("rollout", "status", "deployment/w", WAIT)
    assert (await kubectl.rows("get", "deployment", "w"))[1][:4] == ["w", "4/4", "4", "4"]
    assert [row[1:4] for row in await kubectl.rows("get", "rs", "--sort-by=.spec.replicas", "--no-headers")] == [
        ["0", "0", "0"],
        ["4", "4", "4"],
    ]
    history = await kubectl.rows("rollout", "history", "deployment/w")
    assert [row[0] for row in history[2:] if row] == ["1", "2"]
    await kubectl("rollout", "undo", "deployment/w")
    await kubectl("rollout", "status", "deployment/w", WAIT)
    assert "Image:         one" in await kubectl("describe", "deployment", "w")
    await kubectl("rollout", "restart", "deployment/w")
    await kubectl("rollout", "status", "deployment/w", WAIT)
    await kubectl("delete", "deployment", "w", "--cascade=foreground")
    assert await kubectl("get", "all") == "No resources found in default namespace.\n"


async def test_orphans_stay(kubectl: Kubectl) -> None:
    await kubectl("apply", "-f", "-", text=json.dumps(workload("Deployment", replicas=1)))
    await kubectl("rollout", "status", "deployment/w", WAIT)
    await kubectl("delete", "deployment", "w", "--cascade=orphan")
    assert len(await kubectl.rows("get", "rs,pods", "--no-headers")) == 2


async def test_a_stateful_set_gets_pods_and_claims_in_order(kubectl: Kubectl) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "s", "resources": {"requests": {"storage": "1Gi"}}}
    claims = [{"metadata": {"name": "data"}, "spec": spec}]
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "s"},
        "provisioner": "x",
    }
    stateful_set = workload("StatefulSet", replicas=2, serviceName="w", volumeClaimTemplates=claims)
    both = {"apiVersion": "v1", "kind": "List", "items": [storage_class, stateful_set]}
    await kubectl("apply", "-f", "-", text=json.dumps(both))
    await kubectl("rollout", "status", "sts/w", WAIT)
    assert (await kubectl.rows("get", "sts", "w"))[1][:2] == ["w", "2/2"]
    assert [row[:2] for row in await kubectl.rows("get", "pvc", "--no-headers")] == [
        ["data-w-0", "Bound"],
        ["data-w-1", "Bound"],
    ]
    await kubectl("set", "image", "sts/w", "c=two")
    await kubectl("rollout", "status", "sts/w", WAIT)
    await kubectl("rollout", "undo", "sts/w")
    await kubectl("rollout", "status", "sts/w", WAIT)
    assert (await kubectl.json("get", "pod", "w-0"))["spec"]["containers"][0]["image"] == "one"


async def test_a_daemon_set_counts_its_nodes(kubectl: Kubectl) -> None:
    await kubectl("apply", "-f", "-", text=json.dumps(workload("DaemonSet")))
    await kubectl("rollout", "status", "ds/w", WAIT)
    assert (await kubectl.rows("get", "ds", "w"))[1][:6] == ["w", "1", "1", "1", "1", "1"]


async def test_a_job_completes(kubectl: Kubectl) -> None:
    job = workload("Job", completions=3, parallelism=2)
    job["apiVersion"] = "batch/v1"
    del job["spec"]["selector"]
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    await kubectl("create", "-f", "-", text=json.dumps(job))
    await kubectl("wait", "--for=condition=Complete", "job/w", WAIT)
    assert (await kubectl.rows("get", "job", "w"))[1][:3] == ["w", "Complete", "3/3"]
    assert {row[2] for row in await kubectl.rows("get", "pods", "--no-headers")} == {"Completed"}
    await kubectl("delete", "job", "w")
    await kubectl("wait", "--for=delete", "pods", "--all", WAIT)


async def test_deleting_a_namespace_deletes_its_workloads(kubectl: Kubectl) -> None:
    await kubectl("create", "namespace", "team")
    for kind in ("Deployment", "StatefulSet"):
        await kubectl("apply", "-n", "team", "-f", "-", text=json.dumps(workload(kind, replicas=2)))
    await kubectl("rollout", "status", "-n", "team", "deployment/w", WAIT)
    assert 'namespace "team" deleted' in await kubectl("delete", "namespace", "team")
    assert await kubectl("get", "pods", "-A") == "No resources found\n"


async def test_a_rejected_pod_is_reported_in_an_event(kubectl: Kubectl) -> None:
    refused = workload("Deployment", replicas=1)
    refused["spec"]["template"]["spec"]["priorityClassName"] = "absent"
    await kubectl("apply", "-f", "-", text=json.dumps(refused))
    async with asyncio.timeout(20):
        while "no PriorityClass with name absent was found" not in await kubectl("get", "events"):  # noqa: ASYNC110 - no event of ours
            await asyncio.sleep(0.05)


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("logs", "web"), "write no logs"),
        (("exec", "web", "--", "ls"), "no command can be run"),
        (("attach", "web"), "nothing to attach to"),
        (("port-forward", "web", "8080:80"), "listen on no port"),
        (("create", "token", "default"), "issues no tokens"),
    ],
    ids=lambda value: value[0] if isinstance(value, tuple) else "",
)
async def test_unsupported_subresources_explain_why(kubectl: Kubectl, arguments: tuple[str, ...], words: str) -> None:
    pod = {"nodeName": "node-0", "containers": [{"name": "c", "image": "one"}]}
    await kubectl("run", "web", "--image=one", f"--overrides={json.dumps({'spec': pod})}")
    await kubectl("wait", "--for=condition=Ready", "pod/web", WAIT)
    code, output = await kubectl.run(*arguments)
    assert code == 1
    assert words in output
