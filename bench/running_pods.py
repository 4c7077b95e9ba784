"""CPU that the core needs for running pods: their first list, and a change of their status. Needs no server.

    python -m bench running_pods --nodes 500 --running 4000

The objects are those of the realistic cluster, with the status that a kubelet writes. Each figure is the best of the
rounds, in microseconds per object. Figures that stay equal in a larger cluster mean that the start grows linearly.
"""

import argparse
import gc
import json
import time
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from bench.realistic import Json, realistic
from testkit.builders.config import features_of, row_of

from berth.core.cluster.kinds import NODE, POD
from berth.core.cluster.objects import Kind
from berth.core.config.load import default_config
from berth.core.scheduler import Scheduler
from berth.core.scheduling.core_events import ObjectUpdated
from berth.kube.list_watch_json import Decoders
from berth.kube.reflector import PAGE_LIMIT
from berth.process.runtime.garbage_collection import COLLECT_AFTER

MINOR = "1.37"
TIME = "2026-01-01T00:00:00Z"
CONDITIONS = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")


def running(pod: Json, *, ready: bool) -> Json:
    """Return *pod* as the API server shows it after its kubelet has reported."""
    containers = [
        {"name": each["name"], "resources": each["resources"], "allocatedResources": each["resources"]["requests"]}
        for each in pod["spec"]["containers"]
    ]
    conditions = [
        {"type": kind, "status": str(ready or kind != "Ready"), "lastTransitionTime": TIME} for kind in CONDITIONS
    ]
    metadata = pod["metadata"] | {"uid": pod["metadata"]["name"], "resourceVersion": "1" if ready else "2"}
    status = {"phase": "Running", "startTime": TIME, "conditions": conditions, "containerStatuses": containers}
    return pod | {"metadata": metadata, "status": status}


def pages(objects: Sequence[Json]) -> list[bytes]:
    starts = range(0, len(objects), PAGE_LIMIT)
    return [json.dumps({"metadata": {}, "items": objects[start : start + PAGE_LIMIT]}).encode() for start in starts]


def steps(nodes: int, pods: int) -> dict[str, tuple[Kind[Any], list[bytes]]]:
    """The objects that the scheduler gets in each step. A list is sorted by namespace and name; changes are not."""
    cluster = realistic(nodes=nodes, initial_pods=pods, pods=0)
    created = [json.loads(body) for body in cluster.initial_pod_bodies()]
    listed = sorted(created, key=lambda pod: (pod["metadata"]["namespace"], pod["metadata"]["name"]))
    return {
        "listed node": (NODE, pages([json.loads(body) for body in cluster.node_bodies()])),
        "listed pod": (POD, pages([running(pod, ready=True) for pod in listed])),
        "changed status": (POD, pages([running(pod, ready=False) for pod in created])),
    }


def take(scheduler: Scheduler, kind: Kind[Any], bodies: Sequence[bytes]) -> tuple[float, float]:
    """Pass the objects to the scheduler page by page. Returns the CPU seconds of decoding, and those of the core."""
    decoders = Decoders(kind.type)
    decoding_s = 0.0
    start_s = time.process_time()
    for body in bodies:
        page_start_s = time.process_time()
        objects = decoders.page(body).items or ()
        decoding_s += time.process_time() - page_start_s
        for each in objects:
            scheduler.handle(ObjectUpdated(kind, each), 0.0)
    return decoding_s, time.process_time() - start_s - decoding_s


def new_scheduler() -> Scheduler:
    row = row_of(MINOR)
    features = features_of(row)
    return Scheduler(default_config(row, features.gates), row, features)


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m bench running_pods", description="What running pods cost.")
    parser.add_argument("--nodes", type=int, default=500, help="%(default)s if absent")
    parser.add_argument("--running", type=int, default=4000, help="%(default)s if absent")
    parser.add_argument("--rounds", type=int, default=3, help="%(default)s if absent")
    options = parser.parse_args(arguments)
    by_step = steps(options.nodes, options.running)
    gc.set_threshold(*COLLECT_AFTER)  # as in the process
    spent_s: defaultdict[str, list[tuple[float, float]]] = defaultdict(list)
    for _ in range(options.rounds):
        scheduler = new_scheduler()
        gc.collect()  # the scheduler of the round before
        for name, (kind, bodies) in by_step.items():
            spent_s[name].append(take(scheduler, kind, bodies))
    print(f"{'us of CPU':16}{'decoding':>10}{'core':>10}")
    for name, (kind, _) in by_step.items():
        scale = 1e6 / (options.nodes if kind is NODE else options.running)
        decoding_s, core_s = min(spent_s[name], key=sum)
        print(f"{name:16}{decoding_s * scale:10.1f}{core_s * scale:10.1f}")


if __name__ == "__main__":
    main()
