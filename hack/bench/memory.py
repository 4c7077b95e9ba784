"""The scheduler's memory for realistic pods, when idle and at the peak of a relist. Takes some minutes.

    python -m hack.bench memory --pods 10000 50000

The manual's rule for memory comes from these figures. Unlike those of the other benchmarks, the pods have what a
running cluster adds, and what no two pods can share: a token volume, the annotations of a CNI plugin, and a status.
Each application has ten pods, and each node twenty. Before the relist, all pods change.
"""

import argparse
import asyncio
import json
import re
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple
from urllib.parse import urlsplit

from hack.bench.drain import ALL_PODS, MeasurementError, running
from hack.bench.instant_api import CREATED, InstantApi, Json
from hack.bench.instant_server import serving
from hack.bench.realistic import Realistic, pod_of, realistic
from hack.bench.workload import Done, owned, owners_of
from msgspec.json import decode, encode

PODS_PER_APPLICATION = 10
PODS_PER_NODE = 20
PENDING_EVERY = 10  # Berth binds every tenth pod itself
TIMEOUT_S = 900.0  # of one size, on a busy machine
EXPIRED = {"type": "ERROR", "object": {"kind": "Status", "code": 410, "reason": "Expired", "message": "too old"}}
CONDITIONS = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")


class Memory(NamedTuple):
    idle_mib: int
    peak_mib: int


class Production(Realistic):
    """Has the pods of `live_pod`. The last ones are pending."""

    def initial_pod_bodies(self) -> list[str]:
        pods = map(live_pod, range(self.initial_pods))
        return [json.dumps(_on(pod, f"node-{index % self.nodes}")) for index, pod in enumerate(pods)]

    def pod_bodies(self) -> list[str]:
        return [json.dumps(live_pod(self.initial_pods + index)) for index in range(self.pods)]


def production(pods: int) -> Production:
    namespaces = realistic(nodes=0, initial_pods=0, pods=0).objects
    owners = (each for number in range(pods // PODS_PER_APPLICATION) for each in owners_of(pod_of("", number)))
    pending = pods // PENDING_EVERY
    counts = {"nodes": pods // PODS_PER_NODE, "initial_pods": pods - pending, "pods": pending}
    return Production(name="production", node={}, pod={}, done=Done.BOUND, objects=(*namespaces, *owners), **counts)


def live_pod(index: int) -> Json:
    """A pod with three containers, as admission and a CNI plugin leave it."""
    pod = owned(pod_of(f"service-7c9f8d6b54-{index:06d}", index // PODS_PER_APPLICATION))
    spec = pod["spec"]
    token = f"kube-api-access-{index:05x}"
    spec["containers"].append({**spec["containers"][1], "name": "proxy", "ports": [{"containerPort": 15090}]})
    for container in spec["containers"]:
        container["volumeMounts"] = [*container["volumeMounts"], {"name": token, "mountPath": "/var/run/secrets"}]
    spec["volumes"].append({"name": token, "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}})
    pod["metadata"]["labels"] |= {f"app.kubernetes.io/{key}": "service" for key in ("name", "part-of", "version")}
    pod["metadata"]["annotations"] |= {f"cni.example.com/field-{number}": f"{index:064x}" for number in range(6)}
    return pod


def _on(pod: Json, node_name: str) -> Json:
    return pod | {"spec": pod["spec"] | {"nodeName": node_name}}


def _running_status(pod: Json) -> Json:
    containers = [
        {
            "name": each["name"],
            "image": each["image"],
            "containerID": f"containerd://{pod['metadata']['uid']}-{each['name']}",
            "state": {"running": {"startedAt": CREATED}},
            "resources": each["resources"],
            "allocatedResources": each["resources"]["requests"],
            "volumeMounts": each["volumeMounts"],
        }
        for each in pod["spec"]["containers"]
    ]
    conditions = [{"type": kind, "status": "True", "lastTransitionTime": CREATED} for kind in CONDITIONS]
    return {"phase": "Running", "startTime": CREATED, "conditions": conditions, "containerStatuses": containers}


class RelistingApi(InstantApi):
    """Gives bound pods the status of running ones, and can make the scheduler list all pods again."""

    def __init__(self, workload: Production) -> None:
        super().__init__(workload)
        self._watches_pods = asyncio.Event()
        self._nodes_of_bound: dict[str, str] = {}

    def watch(self, path: str, send: Callable[[bytes], None]) -> None:
        super().watch(path, send)
        if urlsplit(path).path == ALL_PODS:
            self._watches_pods.set()

    async def relist(self) -> None:
        """Change all pods, let the watch expire, and wait for the watch that follows the new list."""
        pods = self._lists[ALL_PODS]
        self._list_version = self._version = self._version + 1
        for index, pod in enumerate(map(decode, pods)):
            pod["metadata"]["resourceVersion"] = str(self._version)
            pod["spec"].setdefault("nodeName", self._nodes_of_bound.get(pod["metadata"]["name"]))
            pods[index] = encode(pod | {"status": _running_status(pod)})
        self._watches_pods.clear()
        self._confirm(encode(EXPIRED) + b"\n")
        await self._watches_pods.wait()

    def _bind(self, binding: Json) -> None:
        self._nodes_of_bound[binding["metadata"]["name"]] = binding["target"]["name"]
        super()._bind(binding)

    def _stored(self, bodies: Iterable[str]) -> list[bytes]:
        stored = super()._stored(bodies)
        for index, obj in enumerate(map(decode, stored)):
            if obj["kind"] == "Pod" and "nodeName" in obj["spec"]:
                stored[index] = encode(obj | {"status": _running_status(obj)})
        return stored


def _status_mib(pid: int, field: str) -> int:
    return int(re.findall(rf"{field}:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text("ascii"))[0]) // 1024


async def measure(pods: int, folder: Path) -> Memory:
    """Run Berth until it has bound the pending pods, and has listed all pods a second time.

    Raises:
        MeasurementError: Berth was not done in time.
    """
    api = RelistingApi(production(pods))
    async with (
        serving(api, folder) as (target, flags),
        running((sys.executable, "-m", "berth", *flags), target, folder / "berth.log") as process,
    ):
        try:
            async with asyncio.timeout(TIMEOUT_S):
                await api.has_ended.wait()
                idle_mib = _status_mib(process.pid, "VmRSS")
                await api.relist()
        except TimeoutError as error:
            raise MeasurementError(f"not done after {TIMEOUT_S} s, with {api.bound} bindings") from error
        return Memory(idle_mib, _status_mib(process.pid, "VmHWM"))


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.bench memory", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--pods", type=int, nargs="+", default=[10_000, 50_000], help="the sizes of the clusters")
    for pods in parser.parse_args().pods:
        try:
            with TemporaryDirectory() as folder:
                memory = asyncio.run(measure(pods, Path(folder)))
        except MeasurementError as error:
            print(f"bench: {error}", file=sys.stderr)
            return 1
        print(f"{pods} pods: {memory.idle_mib} MiB when idle, {memory.peak_mib} MiB at the peak", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
