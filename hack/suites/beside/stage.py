"""The processes of a play: the control plane, the schedulers, and busy processes that starve them."""

import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from hack.suites.beside.casts import BASELINE, Cast
from hack.suites.beside.hidden_waits import HiddenWaits, sampling, serving_flags
from testkit.live import shared_nodes
from testkit.live.pod_groups import CustomGroups, install_crd
from testkit.live.priorities import create_priority_classes
from testkit.live.scene import FAST, Scene
from testkit.live.shared_nodes import OURS, PLACEHOLDERS
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane, free_ports
from testkit.servers.scheduler import SchedulerProcess

_REMOVAL_S = 30.0  # for Berth to remove a placeholder whose pod is gone; many times its period, for a starved machine


class Faults(NamedTuple):
    """What decides the exit code."""

    num_refused: int
    num_placeholders_left: int
    hides_waits: bool = False


class MultiSchedulerStage(NamedTuple):
    """A control plane on which plays follow each other. *overload* is the number of busy processes during a play."""

    plane: ControlPlane
    folder: Path
    overload: int
    faults: list[Faults]

    def count(self, cast: Cast, *faults: Faults) -> None:
        """Keep the faults of a play, except those of the baseline, which is expected to overcommit nodes."""
        if cast != BASELINE:
            self.faults.extend(faults)

    @contextmanager
    def play(
        self, cast: Cast, connection: Mapping[str, Any] | None = FAST, *, starts_cast: bool = True
    ) -> Iterator[Scene]:
        """Start schedulers that know nothing of earlier plays. Without a *connection*, only Berth starts."""
        scene = Scene(RealCluster(self.plane), Path(tempfile.mkdtemp(dir=self.folder)), cast.command())
        waits = HiddenWaits()
        with ExitStack() as stack:
            stack.callback(scene.api.wipe, [PLACEHOLDERS, CustomGroups.path])
            stack.callback(scene.close)
            if connection is not None:
                scene.watch_over(stack.enter_context(shared_nodes.kube_scheduler(scene, self.plane.assets, connection)))
                shared_nodes.wait_for_kube_scheduler(scene)
                if cast == BASELINE:
                    stack.enter_context(second_kube_scheduler(scene, self.plane.assets, connection))
                    shared_nodes.wait_for_kube_scheduler(scene, OURS)
            if cast.is_berth and starts_cast:
                (port,) = free_ports(1)
                flags = serving_flags(port, self.plane.admin_kubeconfig)
                scene.start_scheduler(*flags, config=shared_nodes.CONFIG).wait_synced()
                stack.enter_context(sampling(scene.api, port, waits))
            stack.enter_context(busy_processes(self.overload, self.plane.process_group))
            yield scene
        if waits.finding:
            print(f"FAILED, {cast.title}: {waits.finding}")
            self.faults.append(Faults(0, 0, hides_waits=True))


def second_kube_scheduler(
    scene: Scene, assets: Path, connection: Mapping[str, Any]
) -> AbstractContextManager[SchedulerProcess]:
    """Run a kube-scheduler under Berth's scheduler name."""
    return shared_nodes.kube_scheduler(scene, assets, connection, "second", profiles=[{"schedulerName": OURS}])


@contextmanager
def a_stage(assets: Path, overload: int) -> Iterator[MultiSchedulerStage]:
    with ControlPlane(assets) as plane, tempfile.TemporaryDirectory() as folder:
        scene = Scene(RealCluster(plane), Path(folder))
        install_crd(scene.api)
        create_priority_classes(scene)
        shared_nodes.create_namespace(scene)
        yield MultiSchedulerStage(plane, Path(folder), overload, [])


@contextmanager
def busy_processes(count: int, process_group: int) -> Iterator[list[subprocess.Popen[bytes]]]:
    """Keep *count* processes computing. In the control plane's process group, they end even if this one is killed."""
    with ExitStack() as stack:
        processes = []
        for _ in range(count):
            process = subprocess.Popen([sys.executable, "-S", "-c", "while True: pass"], process_group=process_group)
            stack.callback(process.wait)
            stack.callback(process.kill)
            processes.append(process)
        yield processes


def clear(scene: Scene) -> int:
    """Delete all pods and nodes, and return the number of placeholders that Berth then leaves."""
    scene.api.wipe()
    scene.api.wipe([CustomGroups.path])
    return num_placeholders_left(scene)


def num_placeholders_left(scene: Scene) -> int:
    """Give Berth time to remove the placeholders of deleted pods, and count those that remain."""
    shared_nodes.give_time(scene, lambda: not scene.api.items(PLACEHOLDERS), _REMOVAL_S)
    return len(scene.api.items(PLACEHOLDERS))
