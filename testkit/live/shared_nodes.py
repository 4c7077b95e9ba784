"""Scenes in which Berth and kube-scheduler want the same room, with kubelets that refuse what does not fit.

Berth has the profile `berth`, with Coscheduling. kube-scheduler places all other pods.
"""

import itertools
import math
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple, Self

from testkit.live.background import DelayedCalls, Watch, unless_gone
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, devices
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import CustomGroups
from testkit.live.pod_ledger import LifecycleStep, PodLedger
from testkit.live.scene import ALONE, FAST, Scene
from testkit.servers.client import PODS, ApiClient
from testkit.servers.scheduler import SchedulerProcess

from berth.api.json_objects import JsonObject
from berth.api.placeholders import DEFAULT_NAMESPACE

OURS = "berth"
THEIRS = "default-scheduler"
THEIR_SECOND_PROFILE = "packing-scheduler"
COSCHEDULING = {
    "multiPoint": {"enabled": [{"name": "Coscheduling"}]},
    "queueSort": {"disabled": [{"name": "Coscheduling"}]},
}
CONFIG = {**ALONE, "profiles": [{"schedulerName": OURS, "plugins": COSCHEDULING}]}
PLACEHOLDERS = f"/api/v1/namespaces/{DEFAULT_NAMESPACE}/pods"
SLOTS = 4  # CPUs of a node
_OWNER = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "filler", "uid": "filler", "controller": True}


@contextmanager
def kube_scheduler(
    scene: Scene, assets: Path, connection: Mapping[str, Any] = FAST, name: str = "reference", **changes: Any
) -> Iterator[SchedulerProcess]:
    """Run kube-scheduler with two equal profiles, unless the *changes* to its configuration say otherwise.

    With an empty *connection*, it has its default rate limit. Its files have the *name*.
    """
    config = {
        **ALONE,
        "clientConnection": {**connection, "kubeconfig": str(scene.cluster.kubeconfig)},
        "profiles": [{"schedulerName": THEIRS}, {"schedulerName": THEIR_SECOND_PROFILE}],
        **changes,
    }
    command = (str(assets / "kube-scheduler"),)
    with SchedulerProcess(scene.folder, "--secure-port=0", config=config, name=name, command=command) as process:
        yield process


def wait_for_kube_scheduler(scene: Scene, scheduler_name: str = THEIRS) -> None:
    """Wait until kube-scheduler tries pods. The cluster must have no nodes."""
    scene.create(a_pod("probe", schedulerName=scheduler_name))
    scene.unschedulable("probe", "no nodes")
    scene.delete_pod("probe")


def give_time(scene: Scene, probe: Callable[[], object], limit_s: float) -> None:
    """Wait for something that need not happen. The caller then looks whether it did."""
    until_s = time.monotonic() + limit_s
    scene.until("the time is up", lambda: probe() or time.monotonic() > until_s, math.inf)


class Kubelets(PodLedger):
    """Plays the kubelets of all nodes, and the controller that replaces evicted fillers at once; a context manager.

    A pod that does not fit fails. A terminating pod ends after *stop_s*, or after its grace period if that is shorter.
    The ledger's times are those of the monotonic clock.
    """

    def __init__(self, api: ApiClient, stop_s: float = 1.0) -> None:
        super().__init__(SLOTS * 1000)
        self._api = api
        self._stop_s = stop_s
        self._calls = DelayedCalls()
        self._stack = ExitStack()

    def __enter__(self) -> Self:
        self._stack.enter_context(self._calls)
        self._stack.enter_context(Watch(self._api, "/api/v1/pods", self._follow))
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._stack.close()

    def _follow(self, pod: JsonObject, is_gone: bool) -> None:
        for step in self.note(pod, is_gone, time.monotonic()):
            self._respond(step, pod)

    def _respond(self, step: LifecycleStep, pod: JsonObject) -> None:
        meta = pod["metadata"]
        name = meta["name"]
        if step is LifecycleStep.REFUSED:
            self._report(name, phase="Failed", reason="OutOfcpu", message="Pod was rejected: the node lacks cpu")
        elif step is LifecycleStep.TOLD_TO_STOP:
            delay_s = min(self._stop_s, meta["deletionGracePeriodSeconds"])
            self._calls.after(delay_s, unless_gone, self._api.delete, f"{PODS}/{name}")
        elif step is LifecycleStep.EVICTED and _OWNER in meta.get("ownerReferences", []):
            self._calls.after(0, self._api.create, a_filler(f"{name}r"))

    def _report(self, name: str, **status: str) -> None:
        self._calls.after(0, unless_gone, self._api.patch, f"{PODS}/{name}/status", {"status": status})


def a_filler(name, **spec):
    """A replica of kube-scheduler's, of the lowest priority."""
    pod = a_pod(name, cpu="1", **spec)
    pod["metadata"]["ownerReferences"] = [_OWNER]
    return pod


def kept_nodes(api):
    """Return the nominated node of each placeholder."""
    return sorted(it["status"].get("nominatedNodeName", "") for it in api.items(PLACEHOLDERS))


def fill(scene, kubelets, num_nodes):
    """Create full nodes. Returns the names of their pods, a node after the other in turn."""
    scene.create(*(a_node(f"node-{i}", cpu=str(SLOTS)) for i in range(num_nodes)))
    names = [f"filler-{i}" for i in range(SLOTS * num_nodes)]
    scene.create(*(a_filler(name, nodeName=f"node-{i % num_nodes}") for i, name in enumerate(names)))
    scene.until("the nodes are full", lambda: len(kubelets.running) == len(names))
    return names


def free_slots(scene, kubelets, num_nodes, pause_s=0.0):
    """Free each slot of a full cluster, while each side has a waiting pod. Returns the slots that each side got."""
    numbers = itertools.count()
    waiting = {}
    got = Counter({OURS: 0, THEIRS: 0})
    for filler in fill(scene, kubelets, num_nodes):
        for side in got.keys() - waiting.keys():
            waiting[side] = f"{side}-{next(numbers)}"
            scene.create(a_pod(waiting[side], cpu="1", schedulerName=side))
            scene.unschedulable(waiting[side], "0/")
        time.sleep(pause_s)
        scene.delete_pod(filler)
        scene.until("the slot is taken", lambda: kubelets.running.keys() & waiting.values())
        time.sleep(0.2)  # for a second binding to the same slot
        for side, name in list(waiting.items()):
            if name in kubelets.running or name in kubelets.refused:
                got[side] += name in kubelets.running
                del waiting[side]
    return got


class Preemption(NamedTuple):
    evictions: int
    delay_s: float  # from the end of the last victim until the last preemptor is admitted


def preempt(scene, kubelets, pods):
    """Let important *pods* arrive in a full cluster, and wait until they run."""
    fill(scene, kubelets, 3)
    names = [pod["metadata"]["name"] for pod in pods]
    scene.create(*pods)
    scene.until("the preemptors are bound", lambda: {*kubelets.running, *kubelets.refused} >= set(names))
    last_s = max(kubelets.admitted_s.get(name, float("inf")) for name in names)
    return Preemption(len(kubelets.evicted), last_s - max(kubelets.gone_s.values()))


def a_large_pod():
    """It needs four victims."""
    return a_pod("large", cpu=str(SLOTS), schedulerName=OURS, priorityClassName="test-high")


def a_gang(scene):
    """Its three members need a victim each."""
    groups = CustomGroups()
    scene.create(groups.group("gang", 3))
    fields = {"cpu": "1", "schedulerName": OURS, "priorityClassName": "test-high"}
    return [groups.join(a_pod(f"gang-{i}", **fields), "gang") for i in range(3)]


def burst(scene, kubelets, num_nodes):
    """Both sides create pods as fast as they can, until nine tenths of the cluster are full. Returns their number."""
    scene.create(*(a_node(f"node-{i}", cpu=str(SLOTS)) for i in range(num_nodes)))
    count = num_nodes * SLOTS * 9 // 10
    pods = [a_pod(f"burst-{i}", cpu="1", schedulerName=(OURS, THEIRS)[i % 2]) for i in range(count)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(scene.api.create, pods))
    scene.until("all pods are bound", lambda: len(kubelets.running) + len(kubelets.refused) == count)
    return count


def create_namespace(scene):
    """Create the namespace for placeholders as the chart does, for a scheduler that runs without the manifests."""
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    metadata = {"name": DEFAULT_NAMESPACE, "labels": labels}
    if DEFAULT_NAMESPACE not in {each["metadata"]["name"] for each in scene.api.items("/api/v1/namespaces")}:
        scene.create({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})


def seconds_to_bind(scene, kubelets, pod):
    name = pod["metadata"]["name"]
    start_s = time.monotonic()
    scene.create(pod)
    return scene.until(f"{name} is bound", lambda: kubelets.admitted_s.get(name)) - start_s


def slow_victims(scene, num_nodes):
    """Let a tiny preemptor wait on each empty node for a victim that has its host port and never ends."""
    for i in range(num_nodes):
        victim = a_filler(f"slow-{i}", nodeName=f"node-{i}", host_port=80, terminationGracePeriodSeconds=86_400)
        victim["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "1m"
        scene.create(a_node(f"node-{i}", cpu=str(SLOTS)), victim)
    fields = {"cpu": "1m", "host_port": 80, "schedulerName": OURS, "priorityClassName": "test-high"}
    scene.create(*(a_pod(f"tiny-{i}", **fields) for i in range(num_nodes)))
    scene.until("room is kept on all nodes", lambda: len(set(kept_nodes(scene.api)) - {""}) == num_nodes)


def beside_devices(scene, kubelets, num_pods):
    """Create plain pods while large foreign ones wait for a device. Returns the seconds until each was bound."""
    scene.create(*(a_node(f"node-{i}", cpu=str(SLOTS)) for i in range(5)))
    seconds = []
    with devices(scene, a_device_class("gpu")):
        for i in range(num_pods):
            if i % 20 == 0:
                fields = {"cpu": str(SLOTS - 1), "tolerations": [{"operator": "Exists"}]}
                scene.create(a_device_claim(f"gpu-{i}"), a_pod_with(f"gpu-{i}", f"gpu-{i}", **fields))
            seconds.append(seconds_to_bind(scene, kubelets, a_pod(f"plain-{i}", cpu="2", schedulerName=OURS)))
            scene.delete_pod(f"plain-{i}")
    return seconds


def reserved_by_placeholder(scene):
    """Let a preemptor wait for a slow victim on a node whose other room a foreign pod could take."""
    scene.create(a_node("node", cpu=str(SLOTS)), a_filler("victim", nodeName="node"), a_large_pod())
    scene.until("room is kept", lambda: kept_nodes(scene.api) == ["node"])


def keeps_reservation_in_upgrade(scene):
    """Stop the leader while a preemptor waits, and a foreign pod wants its room. Returns whether the room was kept."""
    config = {"leaderElection": {"resourceName": "upgraded"}, "profiles": [{"schedulerName": OURS}]}
    leader = scene.start_scheduler(config=config).wait_synced()
    reserved_by_placeholder(scene)
    standby = scene.start_scheduler(config=config).wait_synced()
    scene.create(a_pod("rival", cpu="1"))
    scene.unschedulable("rival", "0/")
    leader.terminate()
    scene.create(a_pod("probe", cpu="99", schedulerName=OURS))
    scene.unschedulable("probe", "0/")
    time.sleep(1)  # for the new leader's first review of the placeholders
    is_kept = "rival" in scene.pending()
    for name in ("rival", "victim"):
        scene.delete_pod(name)
    scene.bound("large")
    scene.until("the placeholder is gone", lambda: not kept_nodes(scene.api))
    standby.terminate()
    return is_kept
