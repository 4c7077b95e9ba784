"""Short scenes in which a pod of each side wants the same room. Each can also be played by kube-scheduler alone.

A scene gets a `Table` without nodes, on which the schedulers have just started, and returns an `Outcome`.
"""

import re
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any, NamedTuple

import msgspec
from testkit.live.manifests import a_node, a_pod
from testkit.live.mutating_webhook import renaming
from testkit.live.scene import Scene
from testkit.live.shared_nodes import OURS, SLOTS, THEIR_SECOND_PROFILE, THEIRS, Kubelets, a_filler, give_time
from testkit.live.volume_claims import CLAIMS, SELECTED_NODE, VolumeController, a_claim, a_class, a_pod_with
from testkit.servers.client import PODS, object_path
from testkit.servers.scheduler import COMMAND

from berth.api.json_objects import JsonObject

LOW = {"priorityClassName": "test-low"}
HIGH = {"priorityClassName": "test-high"}
PATIENCE_S = 15.0  # more than the longest backoff of both schedulers, and far less than the life of a placeholder
_STOP_S = 3.0  # of a victim: long enough to tell an eviction from a slow binding
_SETTLE_S = 1.5  # for a first backoff to end, and for a binding that is under way to arrive


class Outcome(msgspec.Struct):
    """The figures of a scene.

    Attributes:
        wait_s: until the pod that the scene is about had room. None if it got none.
        running: the pods that have room at the end.
        remark: what else the scene has seen.
    """

    wait_s: float | None
    evicted: list[str]
    refused: list[str]
    running: set[str]
    remark: str = ""


class Table(NamedTuple):
    """A cluster with played kubelets. *ours* is the scheduler name of the pods on Berth's side."""

    scene: Scene
    kubelets: Kubelets
    ours: str

    def add_nodes(self, count: int) -> None:
        self.scene.create(*(a_node(f"node-{i}", cpu=str(SLOTS)) for i in range(count)))

    def start(self, *pods: JsonObject) -> None:
        """Create pods, and wait until they have room."""
        names = {pod["metadata"]["name"] for pod in self.scene.create(*pods)}
        self.scene.until(f"running: {sorted(names)}", lambda: self.kubelets.running.keys() >= names)

    def queue(self, *pods: JsonObject) -> None:
        """Create pods, and wait until their schedulers have tried them."""
        names = [pod["metadata"]["name"] for pod in self.scene.create(*pods)]
        self.scene.until(f"tried: {names[:8]}", lambda: all(map(self.kubelets.was_tried, names)))

    def outcome(self, name: str, since_s: float, remark: str = "") -> Outcome:
        """Give the pod *name* time to be bound, and a rival time to be bound to the same room."""
        kubelets = self.kubelets
        give_time(self.scene, lambda: kubelets.is_bound(name) or name in kubelets.gone_s, PATIENCE_S)
        time.sleep(_SETTLE_S)
        wait_s = kubelets.admitted_s[name] - since_s if name in kubelets.admitted_s else None
        return Outcome(wait_s, list(kubelets.evicted), list(kubelets.refused), set(kubelets.running), remark)


@contextmanager
def a_table(scene: Scene, ours: str = OURS) -> Iterator[Table]:
    with Kubelets(scene.api, _STOP_S) as kubelets:
        yield Table(scene, kubelets, ours)


# -- a binding that waits for a volume --------------------------------------------------------------------------------


def our_volume(table: Table, *, is_quiet: bool = False) -> Outcome:
    """Berth's pod `db` waits for its volume, and the foreign pod `web` wants its room. The wait is that of `db`."""
    table.add_nodes(1)
    if not is_quiet:
        table.start(a_pod("earlier", cpu="100m"))
    return _volume_wait(table, {"schedulerName": table.ours}, {}, "db")


def their_volume(table: Table) -> Outcome:
    """The foreign pod `db` waits for its volume, and Berth's urgent pod `web` wants its room. The wait is `web`'s."""
    table.add_nodes(1)
    return _volume_wait(table, LOW, {"schedulerName": table.ours, **HIGH}, "web")


def _volume_wait(table: Table, db: dict[str, Any], web: dict[str, Any], timed: str) -> Outcome:
    scene, kubelets, _ = table
    (disks,) = scene.create(a_class("slow-disks"))
    try:
        scene.create(a_claim("data", "slow-disks"), a_pod_with("db", "data", cpu="3", **db))
        scene.until(
            "a node is selected",
            lambda: SELECTED_NODE in scene.api.get(f"{CLAIMS}/data")["metadata"].get("annotations", {}),
        )
        time.sleep(_SETTLE_S)
        since_s = time.monotonic()
        scene.create(a_pod("web", cpu="3", **web))
        give_time(scene, lambda: kubelets.was_tried("web"), 2 * _SETTLE_S)
        time.sleep(_SETTLE_S)
        made_s = time.monotonic() - since_s
        with VolumeController(scene.api):
            give_time(scene, lambda: kubelets.was_tried("db") or "db" in kubelets.gone_s, PATIENCE_S)
            outcome = table.outcome(timed, since_s)
    finally:
        scene.api.delete(object_path(disks))
    holders = " and ".join(sorted(outcome.running & {"db", "web"})) or "nobody"
    return msgspec.structs.replace(outcome, remark=f"the volume came after {made_s:.1f} s; {holders} has the room")


# -- freed slots ------------------------------------------------------------------------------------------------------


def one_slot(table: Table, *, is_urgent_ours: bool) -> Outcome:
    """The pods `urgent` and `batch` are on different sides, and wait for the one slot that becomes free."""
    urgent_side, batch_side = (table.ours, THEIRS) if is_urgent_ours else (THEIRS, table.ours)
    table.add_nodes(2)
    table.start(a_pod("ending", cpu="3", **HIGH), a_pod("staying", cpu="3", **HIGH))
    table.queue(a_pod("batch", cpu="3", schedulerName=batch_side, **LOW))
    table.queue(a_pod("urgent", cpu="3", schedulerName=urgent_side, **HIGH))
    time.sleep(_SETTLE_S)
    since_s = time.monotonic()
    table.scene.delete_pod("ending")
    return table.outcome("urgent", since_s)


def small_foreign_pod(table: Table) -> Outcome:
    """Berth's pods lose three slots. The foreign pod `small` then needs only a CPU that none of them can use."""
    scene, kubelets, ours = table
    table.add_nodes(3)
    table.start(*(a_pod(f"ending-{i}", cpu="3") for i in range(3)))
    table.queue(*(a_pod(f"theirs-{i}", cpu="3") for i in range(3)), a_pod("huge", cpu="99"))
    table.queue(*(a_pod(f"ours-{i}", cpu="3", schedulerName=ours) for i in range(3)))
    time.sleep(_SETTLE_S)
    for i in range(3):
        scene.delete_pod(f"ending-{i}")
    scene.until("the slots are taken", lambda: len(kubelets.admitted_s) >= 6)
    give_time(scene, lambda: len(kubelets.placeholders) == 3, 2 * _SETTLE_S)
    time.sleep(_SETTLE_S)
    remark = f"{len(kubelets.placeholders)} placeholders when it came"
    since_s = time.monotonic()
    scene.create(a_pod("small", cpu="100m"))
    return table.outcome("small", since_s, remark)


def small_own_pod(table: Table) -> Outcome:
    """Berth's pod `large` loses a slot, and a tiny pod of Berth lands on that node before the next slot is free."""
    scene, kubelets, ours = table
    table.add_nodes(1)
    table.start(a_pod("ending", cpu="3"))
    for name, side in (("theirs-0", THEIRS), ("large", ours), ("theirs-1", THEIRS)):
        table.queue(a_pod(name, cpu="3", schedulerName=side))
    time.sleep(_SETTLE_S)
    since_s = time.monotonic()
    scene.delete_pod("ending")
    first = scene.until("the slot is taken", lambda: set(kubelets.running) - {"ending"}).pop()
    if first == "large":
        return table.outcome("large", since_s, "it got the first slot")
    time.sleep(2 * _SETTLE_S)
    table.start(a_pod("tiny", cpu="10m", schedulerName=ours))
    time.sleep(_SETTLE_S)
    since_s = time.monotonic()
    scene.delete_pod(first)
    second = scene.until("the next slot is taken", lambda: set(kubelets.running) - {first, "tiny"}).pop()
    return table.outcome("large", since_s, f"the second slot went to {second}")


def new_nodes(table: Table) -> Outcome:
    """Eight nodes with room for 240 pods come at once, while 140 pods wait on each side. The wait is the last one's."""
    scene, kubelets, ours = table
    table.add_nodes(1)
    table.start(a_pod("earlier", cpu=str(SLOTS)))
    cpu = f"{SLOTS * 1000 // 30}m"
    table.queue(*(a_pod(f"waiting-{i}", cpu=cpu, schedulerName=(ours, THEIRS)[i % 2]) for i in range(280)))
    time.sleep(_SETTLE_S)
    since_s = time.monotonic()
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(scene.api.create, [a_node(f"new-{i}", cpu=str(SLOTS)) for i in range(8)]))
    give_time(scene, lambda: len(kubelets.running) > 240, 4 * PATIENCE_S)
    num_bound = 0
    while num_bound < (num_bound := len(kubelets.admitted_s) + len(kubelets.refused)):  # until bindings cease
        time.sleep(2 * _SETTLE_S)
    names = [name for name in list(kubelets.running) if name != "earlier"]
    num_ours = sum(int(name.removeprefix("waiting-")) % 2 == 0 for name in names)
    remark = f"{len(names)} of 240 slots are used, {num_ours} by Berth's side"
    return table.outcome(names[-1] if names else "waiting-0", since_s, remark)


# -- which scheduler is the other one ---------------------------------------------------------------------------------


def quiet_scheduler(table: Table) -> Outcome:
    """Berth's pod `urgent` evicts two of Berth's. The first foreign pod since the start comes when one is gone."""
    scene, kubelets, ours = table
    table.add_nodes(1)
    fields = {"cpu": "2", "schedulerName": ours, **LOW}
    table.start(a_pod("quick", terminationGracePeriodSeconds=1, **fields), a_pod("slow", **fields))
    since_s = time.monotonic()
    scene.create(a_pod("urgent", cpu="4", schedulerName=ours, **HIGH))
    scene.until("a victim is gone", lambda: "quick" in kubelets.gone_s)
    scene.create(a_pod("rival", cpu="2", **HIGH))
    return table.outcome("urgent", since_s)


def removed_scheduler(table: Table) -> Outcome:
    """Berth's pod `urgent` needs two victims, while a pod waits for a scheduler that runs no more."""
    table.add_nodes(1)
    table.scene.create(a_pod("orphan", cpu="99", schedulerName="a-removed-scheduler"))
    verdict = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/1 nodes"}
    table.scene.api.patch(f"{PODS}/orphan/status", {"status": {"conditions": [verdict]}})
    return _two_victims(table)


def renamed_scheduler(table: Table) -> Outcome:
    """Berth's pod `urgent` needs two victims. A webhook renames the default scheduler, but one pod is older than it."""
    scene = table.scene
    table.add_nodes(1)
    table.queue(a_pod("older", cpu="99"))
    with renaming(scene, THEIRS, THEIR_SECOND_PROFILE):
        outcome = _two_victims(table)
        if table.ours == THEIRS:
            return outcome
        command = [COMMAND, "doctor", "--secure-port=0", f"--kubeconfig={scene.cluster.kubeconfig}"]
        said = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    found = re.search(r"(placeholders|holds) are (on|off)", said)  # older releases call them holds
    verdict = found[0] if found else "nothing of placeholders"
    remark = f"{len(scene.events('PlaceholderRefused'))} placeholders refused; the doctor says {verdict}"
    return msgspec.structs.replace(outcome, remark=remark)


def _two_victims(table: Table) -> Outcome:
    """Let `urgent` evict two fillers that end at different times, so that a replacement can take the first's room."""
    table.start(a_pod("staying", cpu="2", **HIGH), a_filler("quick", terminationGracePeriodSeconds=1), a_filler("slow"))
    since_s = time.monotonic()
    table.scene.create(a_pod("urgent", cpu="2", schedulerName=table.ours, **HIGH))
    return table.outcome("urgent", since_s)
