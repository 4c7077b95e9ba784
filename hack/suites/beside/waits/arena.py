"""The cluster of one play, and the steps that scenes share."""

import itertools
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from hack.suites.beside.casts import BASELINE, Cast
from hack.suites.beside.hidden_waits import HiddenWaits, sampling
from hack.suites.beside.stage import busy_processes, num_placeholders_left, second_kube_scheduler
from hack.suites.beside.waits import chart
from hack.suites.beside.waits.kubelets import ReportingKubelets
from hack.suites.beside.waits.objects import OWN, PRIORITY_CLASSES, Pool
from testkit.live import shared_nodes
from testkit.live.manifests import a_pod
from testkit.live.pod_ledger import Life
from testkit.live.scene import Scene
from testkit.servers.client import PODS
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane, free_ports
from testkit.servers.scheduler import SchedulerProcess
from testkit.servers.usage import usage_of

from berth.api.json_objects import JsonObject

PATIENCE_S = 20.0  # for Berth's pods after a scene's last step: ten times the goal, and short enough for many scenes
_STOP_S = 0.7  # of a terminating pod, as a container that exits on SIGTERM
_PROBE_EVERY_S = 1.0
_NUM_WRITERS = 8  # enough to keep the API server busy
_DEFAULT_RATE_LIMIT: Mapping[str, Any] = {}
_CONTROLLERS = "deployment,replicaset,statefulset,daemonset,job,cronjob,persistentvolume-binder"
_WARM_UP = Pool("warm-up", 1, 1, is_dedicated=True)


class Arena:
    """A control plane with played kubelets. A scene adds its nodes, and then starts the schedulers.

    Attributes:
        stack: ends at the end of the play, before the control plane.
        ours: the fields that put a pod on Berth's side.
    """

    def __init__(self, plane: ControlPlane, scene: Scene, cast: Cast, stack: ExitStack, overload: int) -> None:
        self.plane = plane
        self.scene = scene
        self.stack = stack
        self.ours = {"schedulerName": cast.scheduler_name}
        self.kubelets = stack.enter_context(ReportingKubelets(scene.api, _STOP_S))
        self.hidden_waits = HiddenWaits()
        self._cast = cast
        self._overload = overload
        self._second: SchedulerProcess | None = None
        self._start_cpu_s = 0.0

    def add(self, *pools: Pool) -> None:
        for pool in pools:
            self.kubelets.cpu_milli_by_node |= dict.fromkeys(pool.node_names(), pool.cpus * 1000)
            self.create(pool.nodes())

    def create(self, objects: Iterable[JsonObject]) -> None:
        """Create objects as fast as the API server takes them, roughly in their order."""
        with ThreadPoolExecutor(_NUM_WRITERS) as writers:
            list(writers.map(self.scene.api.create, objects))

    def kubectl(self, *arguments: str) -> None:
        access = f"--kubeconfig={self.plane.admin_kubeconfig}", f"--cache-dir={self.scene.folder / 'kubectl'}"
        command = [self.plane.assets / "kubectl", *access, *arguments]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise ChildProcessError(f"kubectl {' '.join(arguments)}: {done.stderr}")

    def start_controllers(self) -> None:
        self.plane.start_controller_manager(f"--controllers={_CONTROLLERS}")

    def start_kube_scheduler(self, name: str, **config: Any) -> SchedulerProcess:
        process = shared_nodes.kube_scheduler(self.scene, self.plane.assets, _DEFAULT_RATE_LIMIT, name, **config)
        return self.stack.enter_context(process)

    def start_schedulers(self, **config: Any) -> SchedulerProcess:
        """Start both sides, and wait until each has bound a pod. Returns kube-scheduler, which gets the *config*."""
        scene = self.scene
        first = self.start_kube_scheduler("first", **config)
        (port,) = free_ports(1)
        if self._cast.is_berth:
            self._second = chart.start_berth(scene, self.plane, self._cast.source_tree(), port)
        elif self._cast == BASELINE:
            process = second_kube_scheduler(scene, self.plane.assets, _DEFAULT_RATE_LIMIT)
            self._second = self.stack.enter_context(process)
        self.add(_WARM_UP)
        scene.create(a_pod("warm-up-0", **_WARM_UP.required), a_pod("warm-up-1", **_WARM_UP.required, **self.ours))
        scene.bound("warm-up-0", "warm-up-1")
        if self._cast.is_berth:
            self.stack.enter_context(sampling(scene.api, port, self.hidden_waits))
        self.stack.enter_context(busy_processes(self._overload, self.plane.process_group))
        self._start_cpu_s = usage_of(self._second.pid).cpu_s if self._second else 0.0
        return first

    def used_cpu_s(self) -> float | None:
        """Return the CPU time of the second scheduler since its first binding. None if the cast has no such process."""
        if self._second is None:
            return None
        self._second.check()
        return usage_of(self._second.pid).cpu_s - self._start_cpu_s

    def lives(self, *prefixes: str) -> list[Life]:
        return [each for each in self.kubelets.all_lives if each.name.startswith(prefixes)]

    def pending(self, *prefixes: str) -> list[Life]:
        return [each for each in self.lives(*prefixes) if each.is_pending]

    def untried(self, *prefixes: str) -> list[Life]:
        """Return the pending pods that no scheduler has found unschedulable."""
        return [each for each in self.pending(*prefixes) if not each.was_unschedulable]

    def give_time(self, probe: Callable[[], object], limit_s: float = PATIENCE_S) -> None:
        shared_nodes.give_time(self.scene, probe, limit_s)

    def submit(self, *pods: JsonObject) -> None:
        """Create pods, and wait until the kubelets' ledger has them."""
        self.create(pods)
        names = {pod["metadata"]["name"] for pod in pods}
        self.scene.until("the watch shows the new pods", lambda: self.kubelets.lives.keys() >= names)

    def probe(self, kinds: Mapping[str, JsonObject], limit_s: float, is_over: Callable[[], object] = bool) -> None:
        """Create a pod of one CPU on Berth's side each second, named `own-KIND-NUMBER`, with the *kinds* in turn."""
        until_s = time.monotonic() + limit_s
        for number, (kind, fields) in enumerate(itertools.cycle(kinds.items())):
            if is_over() or time.monotonic() > until_s:
                return
            self.submit(a_pod(f"{OWN}{kind}-{number}", cpu="1", **self.ours, **fields))
            time.sleep(_PROBE_EVERY_S)

    def delete_own_pods(self) -> int:
        """Delete the pods on Berth's side permanently, and return the number of placeholders that Berth then leaves."""
        if not self._cast.is_berth:
            return 0
        if "kube-controller-manager" in self.plane.pids:
            self.plane.process("kube-controller-manager").kill()
        self.scene.api.delete(PODS, params={"fieldSelector": f"spec.schedulerName={self._cast.scheduler_name}"})
        return num_placeholders_left(self.scene)


@contextmanager
def an_arena(assets: Path, cast: Cast, overload: int) -> Iterator[Arena]:
    """Start a new control plane, which is quicker than deleting thousands of pods and another cast's chart."""
    with ControlPlane(assets) as plane, tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        scene = Scene(RealCluster(plane), Path(folder), cast.command())
        stack.callback(scene.close)
        scene.create(*PRIORITY_CLASSES)
        yield Arena(plane, scene, cast, stack, overload)


@contextmanager
def frozen(scheduler: SchedulerProcess) -> Iterator[None]:
    """Let pods pile up, as during a change of leader. A busy machine cannot create them faster than they are bound."""
    scheduler.pause()
    try:
        yield
    finally:
        scheduler.resume()
