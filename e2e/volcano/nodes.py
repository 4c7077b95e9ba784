"""Simulates the nodes that Volcano's suites expect, with kubelets that report exit codes."""

import asyncio
import contextlib
import ssl
from collections.abc import Iterator
from concurrent.futures import Future

import aiohttp
from e2e.volcano.containers import pod_exit
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.servers.client import ApiClient
from testkit.servers.controlplane import ControlPlane
from testkit.servers.http_access import HttpAccess
from testkit.servers.loop_thread import LoopThread

from berth.api.json_objects import JsonObject, rfc3339
from berth.simulated.sandbox.nodes.hollow import HollowKubelet, Pace
from berth.simulated.sandbox.nodes.statuses import finished_status

WORKERS = 4  # as in Volcano's kind cluster
HYPERNODE_MEMBERS = 8  # the hypernode suite refers to these nodes by name
# Some specs have to observe a Job while its pods start or terminate.
PACE = Pace(start_s=1.0, stop_s=1.0)
# The specs assume that a network plugin uses part of each node. Without it, Volcano's own scheduler fails them.
DAEMON_CPU = "100m"


def create_nodes(api: ApiClient, *, topology: bool) -> None:
    """Create the nodes and their daemon pods. With *topology*, add the nodes of the hypernode suite."""
    nodes = [a_node(f"worker-{index}", cpu="4", memory="16Gi") for index in range(WORKERS)]
    nodes.append(a_node("control-plane", taints=[a_taint("node-role.kubernetes.io/control-plane")]))
    if topology:
        taints = [a_taint("kwok.x-k8s.io/node", "fake")]
        nodes += [a_node(f"kwok-node-{i}", cpu="8", memory="8Gi", taints=taints) for i in range(HYPERNODE_MEMBERS)]
    for node in nodes:
        name = node["metadata"]["name"]
        node["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
        api.create(node)
        daemon = a_pod(f"network-{name}", cpu=DAEMON_CPU, nodeName=name, priorityClassName="system-node-critical")
        daemon["metadata"]["namespace"] = "kube-system"
        api.create(daemon)


@contextlib.contextmanager
def running_kubelets(plane: ControlPlane) -> Iterator[Future[None]]:
    """Run the kubelets on a thread. The future completes early only if they crash."""

    async def run() -> None:
        headers = {"Authorization": f"Bearer {plane.token_of('admin')}"}
        connector = aiohttp.TCPConnector(ssl=ssl.create_default_context(cafile=plane.ca_file))
        async with aiohttp.ClientSession(base_url=plane.server, headers=headers, connector=connector) as session:
            await _Kubelet(HttpAccess(session), pace=PACE).run()

    thread = LoopThread("kubelets")
    thread.start()
    try:
        yield asyncio.run_coroutine_threadsafe(run(), thread.loop)
    finally:
        thread.stop()


class _Kubelet(HollowKubelet):
    def _see(self, kind: str, pod: JsonObject) -> None:
        # A pod that exits during its grace period leaves the watch, but the kubelet still has to delete it.
        is_terminating = pod["metadata"].get("deletionGracePeriodSeconds")
        super()._see("MODIFIED" if is_terminating else kind, pod)

    async def _start(self, pod: JsonObject) -> None:
        await super()._start(pod)
        result = pod_exit(pod["spec"])
        if result is None:
            return
        await self._sleep(result.after_s)
        status = finished_status(pod, rfc3339(self._clock()))
        if result.code:
            status["phase"] = "Failed"
            status["containerStatuses"][0]["state"]["terminated"].update(exitCode=result.code, reason="Error")
        await self._report(pod, status)
