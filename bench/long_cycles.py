"""CPU time of the longest event for pods with costly claims, and for a pod that gets room held, at 5000 nodes."""

import gc
import logging
import time

import msgspec
from bench.devices import devices
from msgspec.structs import replace
from testkit.builders import storage
from testkit.builders.config import a_document, decoded
from testkit.builders.devices import DRIVER, a_device_claim, a_device_class, a_pod_with, a_slice, an_exact
from testkit.drivers.with_extenders import ClusterWithExtenders

from berth.api.pod import Pod, Volume
from berth.core.cluster.kinds import DEVICE_CLASS, RESOURCE_CLAIM, RESOURCE_SLICE
from berth.core.scheduling.core_events import ScheduleOne
from berth.core.scheduling.observer import Observer
from berth.testing.builders import a_pod

NODES = 5000
VOLUMES_PER_NODE = 10
PODS_PER_NODE = 20
CLAIMS = {
    "first selector": [an_exact(cel=[f'device.attributes["{DRIVER}"].a1 == 1'])],
    "new selector": [an_exact(cel=[f'device.attributes["{DRIVER}"].serial == "n77-7"'])],
    "no selector": [an_exact(count=4)],
    "backtracking": [an_exact(count=16), an_exact(name="more", count=15)],
}


def measure(world: ClusterWithExtenders, case: str, pod: Pod) -> None:
    world.add(pod)
    times_ms = []
    while world.scheduler.has_work:
        start_s = time.process_time()
        world.send(ScheduleOne())
        times_ms.append((time.process_time() - start_s) * 1000)
    world.delete(pod)
    print(f"{case:26} longest {max(times_ms):6.1f} ms, {sum(times_ms):6.0f} ms in {len(times_ms)} events")


def main() -> None:
    gc.disable()
    logging.disable()
    observer = Observer()
    observer.stopwatch = time.process_time
    profile = {"pluginConfig": [{"name": "DynamicResources", "args": {"filterTimeout": "2s"}}]}
    world = ClusterWithExtenders(decoded(a_document(profiles=[profile])), NODES, observer=observer)
    world.put(DEVICE_CLASS, a_device_class())
    for name in world.nodes:
        world.put(RESOURCE_SLICE, a_slice(name, *devices(30 if name == "n1" else 8, name), on=name, pool=name))
    for number, (case, requests) in enumerate(CLAIMS.items()):
        world.put(RESOURCE_CLAIM, a_device_claim(f"c{number}", *requests))
        measure(world, case, a_pod_with(f"c{number}", name=f"c{number}"))
    measure_volumes(world)
    measure_held_room(observer)


def measure_held_room(observer: Observer) -> None:
    """All nodes are full of the pods of 500 Jobs, and a pod of the size of a node has waited long enough."""
    world = ClusterWithExtenders(decoded(a_document(heldRoom={"forPodsAfter": "5s"})), NODES, observer=observer)
    for number, node in enumerate(list(world.nodes) * PODS_PER_NODE):
        world.add(a_pod(f"p{number}", cpu=f"{1000 // PODS_PER_NODE}m", on=node, labels={"job": f"j{number % 500}"}))
    world.add(a_pod("large", cpu="1")).settle(4)
    times_ms = []
    end_s = time.process_time()

    def after_event() -> None:
        nonlocal end_s
        times_ms.append((time.process_time() - end_s) * 1000)
        end_s = time.process_time()

    world.after_event = after_event
    assert world.settle(5).scheduler.questions().held_room
    print(f"{'held room':26} longest {max(times_ms):6.1f} ms, {sum(times_ms):6.0f} ms in {len(times_ms)} events")


def add_claim(world: ClusterWithExtenders, name: str, mode: str = "ReadWriteOnce") -> Volume:
    claim = storage.a_claim(name, volume=name)
    claim = replace(claim, spec=replace(claim.spec, access_modes=(mode,)))
    storage.with_objects(world.cluster, claim, storage.a_volume(name, claimed_by=claim, driver="d"))
    return storage.claim(name)


def measure_volumes(world: ClusterWithExtenders) -> None:
    """All nodes are at their limit of volumes, with pods of 500 StatefulSets."""
    for name in world.nodes:
        storage.with_objects(world.cluster, storage.a_csi_node(name, {"d": VOLUMES_PER_NODE}))
    for number, node in enumerate(list(world.nodes) * VOLUMES_PER_NODE):
        name = f"s{number}"
        labels = {"app": f"a{number % 500}", "statefulset.kubernetes.io/pod-name": name}
        volume = add_claim(world, name, "ReadWriteOnce" if number else "ReadWriteOncePod")
        world.add(storage.a_pod_with(volume, name=name, on=node, labels=labels, cpu="1m", memory="1Mi"))
    own = add_claim(world, "own")
    disk = msgspec.convert({"name": "disk", "iscsi": {"iqn": "one"}}, Volume)
    cases = {"first": [own], "a claim": [own], "also a disk": [own, disk], "claim in use": [storage.claim("s0")]}
    for number, (case, volumes) in enumerate(cases.items()):
        pod = storage.a_pod_with(*volumes, name=f"v{number}", priority=9, cpu="1m", memory="1Mi")
        measure(world, f"preemption, {case}", pod)


if __name__ == "__main__":
    main()
