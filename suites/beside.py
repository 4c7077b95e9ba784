"""Berth beside kube-scheduler on full nodes: `make beside`. Fails if room is given twice outside of a burst."""

import argparse
import statistics
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from e2e.controlplane import build
from testkit.live import shared_nodes
from testkit.live.manifests import a_pod
from testkit.live.pod_groups import CustomGroups, install_crd
from testkit.live.priorities import create_priority_classes
from testkit.live.scene import Scene
from testkit.live.shared_nodes import OURS, THEIRS, Kubelets
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane


@contextmanager
def a_round(scene):
    with Kubelets(scene.api) as kubelets:
        yield kubelets
    clear(scene)


def clear(scene):
    scene.api.wipe()
    scene.api.wipe([CustomGroups.path])
    scene.until("no placeholder is left", lambda: not shared_nodes.kept_nodes(scene.api))


def play(scene, rounds):
    """Print a line for each scene. Returns the number of refused pods that count as faults."""
    with a_round(scene) as kubelets:
        got = shared_nodes.free_slots(scene, kubelets, 10, pause_s=0.7)
        refused = len(kubelets.refused)
    print(f"40 slots freed: {refused} given twice; {got[OURS]} to Berth, {got[THEIRS]} to kube-scheduler", flush=True)
    preemptors = {"a pod needs four victims": lambda _: [shared_nodes.a_large_pod()]}
    preemptors["a gang needs three victims"] = shared_nodes.a_gang
    for title, pods in preemptors.items():
        for _ in range(rounds):
            with a_round(scene) as kubelets:
                evictions, delay_s = shared_nodes.preempt(scene, kubelets, pods(scene))
            refused += len(kubelets.refused)
            print(f"{title}: {evictions} evictions, bound {delay_s:.2f} s later, {len(kubelets.refused)} refused")
    for _ in range(rounds):
        with a_round(scene) as kubelets:
            count = shared_nodes.burst(scene, kubelets, 50)
        print(f"a burst that fills 90 %: {len(kubelets.refused)} of {count} refused", flush=True)
    with a_round(scene) as kubelets:
        median_s = statistics.median(shared_nodes.beside_devices(scene, kubelets, 60))
    print(f"plain pods beside pods that wait for a device: bound after a median of {median_s:.3f} s", flush=True)
    shared_nodes.slow_victims(scene, 70)
    with Kubelets(scene.api, stop_s=0) as kubelets:
        delay_s = shared_nodes.seconds_to_bind(scene, kubelets, a_pod("foreign", cpu="3"))
    print(f"a slow victim on each of 70 nodes: a foreign pod is bound after {delay_s:.2f} s", flush=True)
    clear(scene)
    return refused


def is_kept_after_restart(scene, assets):
    """Start kube-scheduler while room is kept, and let a foreign pod try to take it after 15 seconds."""
    shared_nodes.room_kept_by_placeholder(scene)
    with shared_nodes.kube_scheduler(scene, assets):
        scene.create(a_pod("probe", cpu="99"))
        scene.unschedulable("probe", "0/")
        time.sleep(15)
        scene.create(a_pod("rival", cpu="1"))
        scene.until("the rival is tried", lambda: scene.pod("rival")["status"].get("conditions"))
        is_kept = "rival" in scene.pending()
    print(f"15 s after a start of kube-scheduler, the room is {'kept' if is_kept else 'lost'}")
    return is_kept


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    assets = build.ensure(options.kubernetes)
    with ControlPlane(assets) as plane, tempfile.TemporaryDirectory() as folder:
        scene = Scene(RealCluster(plane), Path(folder))
        install_crd(scene.api)
        create_priority_classes(scene)
        shared_nodes.create_namespace(scene)
        try:
            scene.start_scheduler(config=shared_nodes.CONFIG).wait_synced()
            with shared_nodes.kube_scheduler(scene, assets):
                refused = play(scene, options.rounds)
            return int(not is_kept_after_restart(scene, assets) or refused > 0)
        finally:
            scene.close()


if __name__ == "__main__":
    sys.exit(main())
