"""The test stand: a cluster, a scheduler process, measured ordinary pods, and a writer of odd objects."""

import http.client
import json
import ssl
import sys
import threading
import time
from collections import Counter, deque
from contextlib import closing, suppress
from http import HTTPStatus
from pathlib import Path
from statistics import median
from typing import Any, Final

from hack.suites.fuzz.author import ORDINARY, Author
from hack.suites.fuzz.objects import DRIVER, FAR_AWAY, NAMESPACE, written_by
from hack.suites.requeue.runner import Metrics
from testkit.live.device_claims import a_device_class
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups
from testkit.servers.client import PODS, ApiError, object_path
from testkit.servers.clusters import Cluster
from testkit.servers.controlplane import free_ports
from testkit.servers.scheduler import COMMAND, SchedulerProcess
from testkit.servers.usage import usage_of

from berth.api.json_objects import JsonObject

NODES: Final = 100
ALIVE: Final = 60  # odd objects that exist at a time
PAUSE_S: Final = 0.05  # between two odd objects
PATIENCE_S: Final = 20.0  # an ordinary pod that is pending for longer counts as lost
_POLL_S: Final = 0.005
_ANSWER_S: Final = 10.0


class Writer:
    """Creates one odd object after the other, and deletes them in the same order.

    Attributes:
        accepted: the number of accepted objects, by kind.
        refused: the number of objects that the API server rejected.
        latest: the numbers of the latest accepted objects, with their times.
    """

    def __init__(self, cluster: Cluster, seed: int, numbers: range | list[int], *, plain: bool) -> None:
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._api = cluster.api
        self._seed = seed
        self._numbers = numbers
        self._plain = plain
        self._built_in = BuiltInGroups.of(self._api)
        self._stopping = threading.Event()
        self._alive: deque[str] = deque()
        self.accepted: Counter[str] = Counter()
        self.refused: Counter[str] = Counter()
        self.latest: deque[tuple[float, int, str]] = deque(maxlen=20)

    def start(self) -> None:
        """Write until `finish` is called, or until all numbers are used."""
        self._thread.start()

    def _run(self) -> None:
        for number in self._numbers:
            if self._stopping.wait(PAUSE_S):
                return
            self._write(written_by(Author(self._seed, number, plain=self._plain), self._built_in), number)
            if len(self._alive) > ALIVE:
                self._delete(self._alive.popleft())

    def finish(self) -> None:
        """Stop writing, and delete the remaining objects."""
        self._stopping.set()
        self._thread.join()
        while self._alive:
            self._delete(self._alive.popleft())

    def _write(self, obj: JsonObject, number: int) -> None:
        try:
            self._api.create(obj)
        except ApiError, OSError:  # some are too much for the API server, or for etcd
            self.refused[obj["kind"]] += 1
            return
        self._alive.append(object_path(obj))
        self.accepted[obj["kind"]] += 1
        self.latest.append((time.monotonic(), number, obj["kind"]))

    def _delete(self, path: str) -> None:
        with suppress(ApiError, OSError):
            if "persistentvolume" in path or "podgroups" in path:  # no controller removes their finalizers
                self._api.patch(path, {"metadata": {"finalizers": None}})
            self._api.delete(path)


class FuzzRun:
    """Runs the scheduler, and measures through the API server how long ordinary pods wait.

    Args:
        cluster: the cluster of the scheduler.
        folder: for the scheduler's files.
        watched: True to log functions that block the scheduler's event loop.

    Attributes:
        scheduler: the process.
        broken: the violations, in sentences.
        longest: number and kind of the last odd object before the end of the longest wait.
    """

    def __init__(self, cluster: Cluster, folder: Path, *, watched: bool = False) -> None:
        self._cluster = cluster
        self._count = 0
        self.broken: list[str] = []
        self.longest: tuple[int, str] | None = None
        self._prepare()
        (self._port,) = free_ports(1)
        flags = (
            f"--secure-port={self._port}",
            "--bind-address=127.0.0.1",
            "--authorization-always-allow-paths=/metrics,/livez",
            BuiltInGroups.of(cluster.api).gates_flag("TopologyAwareWorkloadScheduling"),
        )
        config = {
            "clientConnection": {"kubeconfig": str(cluster.kubeconfig)},
            "leaderElection": {"leaderElect": False},
            "profiles": [COSCHEDULING_PROFILE],
        }
        command = (sys.executable, "-m", "hack.suites.fuzz.watched") if watched else (str(COMMAND),)
        self.scheduler = SchedulerProcess(folder, *flags, config=config, command=command).start().wait_synced()

    def memory_mib(self) -> float:
        return usage_of(self.scheduler.pid).rss_kib / 1024

    def left_out(self) -> float:
        """The number of objects that the scheduler left out."""
        return Metrics(self._port).total("berth_objects_left_out_total")

    def measure(self, seconds: float, writer: Writer) -> list[float]:
        """Create ordinary pods one after the other for *seconds*. Returns the seconds that each waited for its node."""
        writer.start()
        waited = list[float]()
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            self._count += 1
            took_s = self._place(f"ordinary-{self._count}")
            if took_s is None:
                self._accuse(writer)
                break
            waited.append(took_s)
            if took_s == max(waited):
                self.longest = writer.latest[-1][1:] if writer.latest else None
        return waited

    def _place(self, name: str) -> float | None:
        """The seconds that a pod waits for its node; None if it gets none."""
        api = self._cluster.api
        api.create(a_pod(name, cpu="10m", labels={ORDINARY: "true"}))
        start_s = time.monotonic()
        while "nodeName" not in api.get(f"{PODS}/{name}")["spec"]:
            if time.monotonic() - start_s > PATIENCE_S or not self.scheduler.is_running:
                return None
            time.sleep(_POLL_S)
        took_s = time.monotonic() - start_s
        api.delete(f"{PODS}/{name}")
        return took_s

    def _accuse(self, writer: Writer) -> None:
        state = "stays pending" if self.scheduler.is_running else "stays pending, because the scheduler has ended"
        self.broken.append(f"an ordinary pod {state}; {'alive' if self.is_alive() else 'no answer'} at /livez")
        now_s = time.monotonic()
        for at_s, number, kind in writer.latest:
            self.broken.append(f"  {now_s - at_s:.1f} s before: number {number}, a {kind}")

    def is_alive(self) -> bool:
        """True if the process answers `/livez`."""
        trusting = ssl.create_default_context()
        trusting.check_hostname = False
        trusting.verify_mode = ssl.CERT_NONE
        connection = http.client.HTTPSConnection("127.0.0.1", self._port, timeout=_ANSWER_S, context=trusting)
        with closing(connection), suppress(OSError, http.client.HTTPException):
            connection.request("GET", "/livez")
            return connection.getresponse().status == HTTPStatus.OK
        return False

    def _prepare(self) -> None:
        api = self._cluster.api
        api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})
        for i in range(NODES):
            api.create(a_node(f"n{i:03}", cpu="64", memory="256Gi", labels={"zone": "abc"[i % 3]}))
        api.create(a_node(FAR_AWAY, taints=[a_taint("far", "away")]))
        api.create(a_device_class("any", expression="true"))
        device: dict[str, Any] = {"name": "d0", "attributes": {"model": {"string": "a" * 60}}}
        pool = {"name": "p", "generation": 1, "resourceSliceCount": 1}
        spec = {"driver": DRIVER, "pool": pool, "allNodes": True, "devices": [device]}
        api.create(
            {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceSlice", "metadata": {"name": "s"}, "spec": spec}
        )


def milliseconds(waited: list[float]) -> float:
    """The median."""
    return 1000 * median(waited) if waited else float("nan")


def shown(seed: int, number: int, minor: str, most: int = 2000) -> str:
    """The beginning of an object as JSON."""
    return json.dumps(written_by(Author(seed, number), BuiltInGroups(minor)))[:most]
