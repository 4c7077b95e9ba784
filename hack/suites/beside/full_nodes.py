"""Scenes that only Berth plays. Each prints its figures."""

import statistics
import time
from collections.abc import Callable

from hack.suites.beside import backlogs
from hack.suites.beside.casts import Cast
from hack.suites.beside.stage import Faults, MultiSchedulerStage, clear
from testkit.live import shared_nodes
from testkit.live.background import Watch
from testkit.live.manifests import a_pod
from testkit.live.pod_ledger import PodLedger
from testkit.live.shared_nodes import OURS, SLOTS, THEIRS, Kubelets
from testkit.servers.client import PODS


def freed_slots(stage: MultiSchedulerStage, cast: Cast, _rounds: int) -> list[Faults]:
    with stage.play(cast) as scene:
        with Kubelets(scene.api) as kubelets:
            got = shared_nodes.free_slots(scene, kubelets, 10, pause_s=0.7)
        refused = len(kubelets.refused)
        print(f"40 slots freed: {refused} given twice; {got[OURS]} to Berth, {got[THEIRS]} to kube-scheduler")
        return [Faults(refused, clear(scene))]


def victims(stage: MultiSchedulerStage, cast: Cast, rounds: int) -> list[Faults]:
    preemptors = {"a pod needs four victims": lambda _: [shared_nodes.a_large_pod()]}
    preemptors["a gang needs three victims"] = shared_nodes.a_gang
    faults = []
    with stage.play(cast) as scene:
        for title, pods in preemptors.items():
            for _ in range(rounds):
                with Kubelets(scene.api) as kubelets:
                    evictions, delay_s = shared_nodes.preempt(scene, kubelets, pods(scene))
                print(f"{title}: {evictions} evictions, bound {delay_s:.2f} s later, {len(kubelets.refused)} refused")
                faults.append(Faults(len(kubelets.refused), clear(scene)))
    return faults


def bursts(stage: MultiSchedulerStage, cast: Cast, rounds: int) -> list[Faults]:
    """Refused pods are no fault here, because both schedulers may choose the same room at the same moment."""
    faults = []
    with stage.play(cast) as scene:
        for _ in range(rounds):
            with Kubelets(scene.api) as kubelets:
                count = shared_nodes.burst(scene, kubelets, 50)
            print(f"a burst that fills 90 %: {len(kubelets.refused)} of {count} refused")
            faults.append(Faults(0, clear(scene)))
    return faults


def devices(stage: MultiSchedulerStage, cast: Cast, _rounds: int) -> list[Faults]:
    with stage.play(cast) as scene:
        with Kubelets(scene.api) as kubelets:
            median_s = statistics.median(shared_nodes.beside_devices(scene, kubelets, 60))
        print(f"plain pods beside pods that wait for a device: bound after a median of {median_s:.3f} s")
        return [Faults(len(kubelets.refused), clear(scene))]


def slow_victims(stage: MultiSchedulerStage, cast: Cast, _rounds: int) -> list[Faults]:
    with stage.play(cast) as scene:
        shared_nodes.slow_victims(scene, 70)
        ledger = PodLedger(SLOTS * 1000)  # no kubelets, which would end the victims
        with Watch(scene.api, PODS, lambda pod, is_gone: ledger.note(pod, is_gone, time.monotonic())):
            delay_s = shared_nodes.seconds_to_bind(scene, ledger, a_pod("foreign", cpu="3"))
        print(f"a slow victim on each of 70 nodes: a foreign pod is bound after {delay_s:.2f} s")
        return [Faults(len(ledger.refused), clear(scene))]


def restart(stage: MultiSchedulerStage, cast: Cast, _rounds: int) -> list[Faults]:
    """Start kube-scheduler while room is kept, and let a foreign pod try to take it after 15 seconds."""
    with stage.play(cast, connection=None) as scene:
        shared_nodes.reserved_by_placeholder(scene)
        with shared_nodes.kube_scheduler(scene, stage.plane.assets):
            scene.create(a_pod("probe", cpu="99"))
            scene.unschedulable("probe", "0/")
            time.sleep(15)
            scene.create(a_pod("rival", cpu="1"))
            scene.until("the rival is tried", lambda: scene.pod("rival")["status"].get("conditions"))
            is_kept = "rival" in scene.pending()
        print(f"15 s after a start of kube-scheduler, the room is {'kept' if is_kept else 'lost'}")
        return [Faults(int(not is_kept), clear(scene))]  # room that is lost was given twice


def upgrade(stage: MultiSchedulerStage, cast: Cast, _rounds: int) -> list[Faults]:
    with stage.play(cast, starts_cast=False) as scene:  # the scene starts two replicas of Berth itself
        is_kept = shared_nodes.keeps_reservation_in_upgrade(scene)
        print(f"while Berth's leader changes, a preemptor's room is {'kept' if is_kept else 'lost'}")
        return [Faults(int(not is_kept), clear(scene))]


def cpu_backlog(stage: MultiSchedulerStage, cast: Cast, _rounds: int) -> list[Faults]:
    with stage.play(cast, backlogs.SLOW) as scene:
        with Kubelets(scene.api) as kubelets:
            remark = backlogs.cpu(scene, kubelets)
        print(f"the last CPUs of two nodes, behind a backlog: {len(kubelets.refused)} refused; {remark}")
        return [Faults(len(kubelets.refused), clear(scene))]


SCENES: dict[str, Callable[[MultiSchedulerStage, Cast, int], list[Faults]]] = {
    "freed-slots": freed_slots,
    "victims": victims,
    "bursts": bursts,
    "devices": devices,
    "slow-victims": slow_victims,
    "restart": restart,
    "upgrade": upgrade,
    "cpu-backlog": cpu_backlog,
}
