"""The scenes of ``hack.bench.batch``: an empty cluster of GPU nodes in racks, in which jobs of one size wait.

The API server stores the first object of each kind. The others are copies of what it stored, written straight into
etcd, which is several times as fast as a request for each.
"""

import base64
import time
import uuid
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Final

from e2e.volcano.manager import install_definitions
from hack.bench.workload import Done, Workload
from testkit.live.manifests import a_pod
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_gpu_node
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.controlplane import ControlPlane

from berth.api.json_objects import JsonObject

SCHEDULER_NAME: Final = "volcano"
NODE_GPUS: Final = 8  # a pod asks for one
NODES_PER_RACK: Final = 20
RACK: Final = "example.com/rack"  # as in the guide for GPUs
PUTS_PER_TRANSACTION: Final = 128  # etcd's limit
# For so long after a definition is established, the API server delays each creation of its kind by two seconds.
# Volcano's scheduler creates two Queues when it starts, and must not be charged for that.
DEFINITIONS_SETTLE_S: Final = 5.0
_GROUPS: Final = VolcanoGroups()
_STORED_UNDER: Final = {
    "Node": "minions",
    "Pod": "pods/default",
    "Queue": "scheduling.volcano.sh/queues",
    "PodGroup": "scheduling.volcano.sh/podgroups/default",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class BatchScene:
    nodes: int
    pods: int
    queues: int
    members: int  # of a job; 0 for plain pods, which have no group and no queue

    @property
    def jobs(self) -> int:
        return self.pods // self.members

    def workload(self) -> Workload:
        """The counts, with the first node and the first pod."""
        node = a_gpu_node(_name("node", 0), NODE_GPUS, labels={RACK: _name("rack", 0)})
        node["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
        pod = a_pod(_name("pod", 0), cpu="1", memory="1Gi", schedulerName=SCHEDULER_NAME)
        pod["spec"]["containers"][0]["resources"]["limits"] = {GPU: "1"}
        if self.members:
            pod = _GROUPS.join(pod, _name("job", 0))
        return Workload(name="batch", nodes=self.nodes, pods=self.pods, node=node, pod=pod, done=Done.BOUND)


def set_up(plane: ControlPlane, scene: BatchScene, definitions: Iterable[Path]) -> None:
    """Fills a new control plane. *definitions* are files with Volcano's custom resources."""
    api = plane.client()
    install_definitions(api, definitions)
    settled_s = time.monotonic() + DEFINITIONS_SETTLE_S
    workload = scene.workload()
    members = scene.members or scene.pods
    with ThreadPoolExecutor() as pool:  # so that the delays of new definitions overlap
        fillings = [pool.submit(each, plane, scene) for each in (_add_queues, _add_groups) if scene.members]
        nodes = ({"node": index, "rack": index // NODES_PER_RACK} for index in range(1, scene.nodes))
        _copy(plane, api.create(workload.node), nodes)
        pods = ({"pod": index, "job": index // members} for index in range(1, scene.pods))
        _copy(plane, api.create(workload.pod), pods)
        for filling in fillings:
            filling.result()
    time.sleep(max(0, settled_s - time.monotonic()))


def _add_queues(plane: ControlPlane, scene: BatchScene) -> None:
    """Queues that deserve equal parts of the cluster. They are open, as Volcano's controller would make them."""
    api = plane.client()
    deserved = {GPU: str(NODE_GPUS * scene.nodes // scene.queues)}
    created = api.create(_GROUPS.queue(_name("queue", 0), weight=1, deserved=deserved))
    opened = api.put(f"{object_path(created)}/status", {**created, "status": {"state": "Open"}})
    _copy(plane, opened, ({"queue": index} for index in range(1, scene.queues)))


def _add_groups(plane: ControlPlane, scene: BatchScene) -> None:
    first = plane.client().create(_GROUPS.group(_name("job", 0), scene.members, queue=_name("queue", 0)))
    _copy(plane, first, ({"job": index, "queue": index % scene.queues} for index in range(1, scene.jobs)))


def _copy(plane: ControlPlane, first: JsonObject, copies: Iterable[Mapping[str, int]]) -> None:
    """Stores copies of *first*, and returns when the API server's cache has them.

    Each copy gets its own UID, and its numbers in the place of the zeros in names such as ``pod-000000``. No text
    changes its length, so a stored protobuf message stays valid.
    """
    etcd = ApiClient(plane.etcd_url)
    metadata = first["metadata"]
    key = f"/registry/{_STORED_UNDER[first['kind']]}/{metadata['name']}".encode()
    (stored,) = etcd.post("/v3/kv/range", {"key": encoded(key)})["kvs"]
    value = base64.b64decode(stored["value"])

    def put(numbers: Mapping[str, int]) -> JsonObject:
        fields = {"key": key, "value": value.replace(metadata["uid"].encode(), str(uuid.uuid4()).encode())}
        for kind, number in numbers.items():
            old = _name(kind, 0).encode()
            new = _name(kind, number).encode()
            fields = {field: text.replace(old, new) for field, text in fields.items()}
        return {"requestPut": {field: encoded(text) for field, text in fields.items()}}

    puts = [put(numbers) for numbers in copies]
    version = metadata["resourceVersion"]
    for start in range(0, len(puts), PUTS_PER_TRANSACTION):
        answer = etcd.post("/v3/kv/txn", {"success": puts[start : start + PUTS_PER_TRANSACTION]})
        version = answer["header"]["revision"]
    _wait_for_cache(plane, object_path(first), version)


def _wait_for_cache(plane: ControlPlane, path: str, version: str) -> None:
    """A read that names a version is served by the cache, and times out after three seconds if that is behind."""
    until_s = time.monotonic() + plane.deadline_s
    while True:
        try:
            plane.client().get(path, {"resourceVersion": version})
        except ApiError as error:
            if error.status != HTTPStatus.GATEWAY_TIMEOUT or time.monotonic() > until_s:
                raise
        else:
            return


def encoded(text: bytes) -> str:
    """Bytes as etcd takes them in JSON."""
    return base64.b64encode(text).decode()


def _name(kind: str, number: int) -> str:
    return f"{kind}-{number:06d}"
