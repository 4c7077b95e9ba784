"""Two replicas that share their files, and the pods that they must place meanwhile."""

import random
import signal
import sys
import threading
from collections import deque
from itertools import count
from pathlib import Path

from hack.suites.reload.generations import ALWAYS, REFUSED, SOMETIMES, colour_of, files_of
from testkit.fakes.mounted_files import mount
from testkit.live.manifests import a_pod
from testkit.servers.client import PODS, ApiClient
from testkit.servers.clusters import Cluster
from testkit.servers.scheduler import DEADLINE_S, SchedulerProcess

PODS_UNDER_WAY = 100


class Replica(SchedulerProcess):
    """A scheduler with a heartbeat, and the figures from its log."""

    def __init__(self, folder: Path, name: str, mounted: Path) -> None:
        flags = (f"--config={mounted}/config.yaml", f"--plugin-dir={mounted}", "--self-audit-period=2s")
        command = (sys.executable, "-m", "hack.suites.reload.heartbeat")
        super().__init__(folder, *flags, "--secure-port=0", name=name, command=command)
        self.pause_ms = {"wall": 0.0, "cpu": 0.0}
        self.tasks = 0
        self.errors = list[str]()
        self._offset = 0

    def new_lines(self) -> str:
        with self.log.open("rb") as log:
            log.seek(self._offset)
            whole = b"".join(line for line in log if line.endswith(b"\n"))
        self._offset += len(whole)
        for line in whole.decode().splitlines():
            if line.startswith("heartbeat "):
                _, *pauses, tasks = line.split()
                self.tasks = int(tasks)
                for clock, pause in zip(self.pause_ms, pauses, strict=True):
                    self.pause_ms[clock] = max(self.pause_ms[clock], float(pause))
            elif line.startswith(("E", "Traceback")) and "configuration refused" not in line:
                self.errors.append(f"{self.name}: {line}")
        return whole.decode()

    def wait_line(self, text: str) -> None:
        self.wait_until(f"log {text!r}", lambda: text in self.new_lines())


class Reloads:
    """Changes the files, and checks that the next pod gets the colour in force."""

    def __init__(self, cluster: Cluster, folder: Path, extender_url: str, chance: random.Random) -> None:
        self._api = cluster.api
        self._kubeconfig = cluster.kubeconfig
        self._mounted = folder / "mounted"
        self._extender_url = extender_url
        self._chance = chance
        self._numbers = count()
        self.replicas = [Replica(folder, name, self._mounted) for name in ("leader", "standby")]
        self.colour = ""
        self.refused = 0
        self.violations = list[str]()

    def write(self, colour: str, *, all_profiles: bool = False) -> None:
        files = files_of(colour, self._chance, self._kubeconfig, self._extender_url, all_profiles=all_profiles)
        mount(self._mounted, files)
        self.refused += colour == REFUSED
        self.colour = self.colour if colour == REFUSED else colour

    def reload(self, colour: str, *, is_last: bool = False) -> None:
        """The last reload has all profiles, and the replicas must notice it without a signal."""
        for replica in self.replicas:
            replica.new_lines()
        self.write(colour, all_profiles=is_last)
        for replica in () if is_last else self.replicas:
            replica.process.send_signal(signal.SIGHUP)
        for replica in self.replicas:
            replica.wait_line("configuration refused" if colour == REFUSED else "configuration reloaded")
        self.probe()

    def probe(self) -> None:
        name = f"probe-{next(self._numbers)}"
        self._api.create(a_pod(name))
        if colour_of(node := _take_bound(self._api, name)) != self.colour:
            self.violations.append(f"{name} is on {node} while {self.colour} is in force")


def stream_pods(api: ApiClient, per_s: float, stop: threading.Event) -> list[str]:
    """Create pods for both profiles until *stop*, and return their nodes. Raises `TimeoutError` if a pod is lost."""
    nodes = []
    under_way = deque[str]()
    numbers = count()
    while not stop.wait(1 / per_s):
        number = next(numbers)
        under_way.append(f"pod-{number}")
        api.create(a_pod(under_way[-1], schedulerName=ALWAYS if number % 4 else SOMETIMES))
        if len(under_way) > PODS_UNDER_WAY:
            nodes.append(_take_bound(api, under_way.popleft()))
    return nodes + [_take_bound(api, name) for name in under_way]


def _take_bound(api: ApiClient, name: str) -> str:
    """Wait for the pod's node, and delete the pod."""
    pod = api.wait_for(f"{PODS}/{name}", lambda pod: "nodeName" in pod["spec"], deadline_s=DEADLINE_S, pause_s=0.02)
    api.delete(f"{PODS}/{name}")
    return str(pod["spec"]["nodeName"])
