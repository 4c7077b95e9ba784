"""Measures the CPU time that each bundled plugin adds to a decision. Needs no server.

    python -m bench bundled_plugins --nodes 5000 --bound 50000

The columns are the first decision, the median of the later ones, and the first one after a new measurement of load.
"""

import argparse
import gc
import statistics
import time
from typing import Any

import numpy as np
from testkit.builders.objects import a_cluster
from testkit.drivers.bundled_plugins import example, scheduled

from berth.api.json_objects import parse_time
from berth.contrib import PLUGINS
from berth.contrib.load_plugin import LoadPlugin
from berth.contrib.load_sources import Measurement
from berth.core.cluster.cache import Cluster
from berth.core.cluster.kinds import POD
from berth.core.extending.watches import watch_kind
from berth.core.scheduler import Scheduler
from berth.core.scheduling.core_events import ObjectDeleted, ObjectUpdated, ScheduleOne
from berth.process.runtime.config_loading import registry_of
from berth.testing import a_node, a_pod
from berth.testing.world_config import world_config
from berth.v1 import Object

NOW_S = parse_time("2030-01-07T12:00:00Z").timestamp()
REPLACED = {"QOSSort": "PrioritySort", "PreemptionToleration": "DefaultPreemption"}


def filled(nodes: int, bound: int) -> Cluster:
    cluster = a_cluster(a_node(f"n{i}") for i in range(nodes))
    spec = {"priority_class_name": "batch"}
    status = scheduled("11:00:00")
    for i in range(bound):
        limits = {"cpu": f"{1000 + i // 30}m"}  # 30 pods share a template
        cluster.add_pod(
            a_pod(f"b{i}", on=f"n{i % nodes}", cpu="1", memory="1Gi", limits=limits, spec=spec, status=status)
        )
    return cluster


def scheduler_with(name: str, cluster: Cluster) -> Scheduler:
    plugins = {"enabled": [{"name": name}], "disabled": [{"name": REPLACED[name]}] if name in REPLACED else []}
    loaded = world_config(
        (), {}, {"profiles": [{"plugins": {"multiPoint": plugins if name in PLUGINS else {}}}]}, None, {}
    )
    scheduler = Scheduler(loaded.config, loaded.row, loaded.features, registry=registry_of(loaded), cluster=cluster)
    if name == "PreemptionToleration":
        kind = watch_kind("scheduling.k8s.io/v1", "priorityclasses")
        scheduler.handle(ObjectUpdated(kind, Object(example("priority class"))), NOW_S)
    return scheduler


def measure(name: str, cluster: Cluster, decisions: int) -> list[float]:
    """Milliseconds for each decision. The first and the last one follow a new measurement."""
    scheduler = scheduler_with(name, cluster)
    spent = []
    preempts = "Preemption" in name
    plugin: Any = getattr(scheduler.profiles["default-scheduler"].plugins.get(name), "plugin", None)
    for number in range(decisions):
        if isinstance(plugin, LoadPlugin) and number in (0, decisions - 1):
            load = np.random.default_rng(number).random((len(cluster.table), 4)) * (1, 1, 0.1, 0.1)
            plugin.measurement = Measurement(NOW_S, dict(zip(plugin.nodes.names, load.tolist(), strict=True)))
        pod = a_pod(f"{name}-{number}", cpu="64" if preempts else "100m", priority=500)
        start_s = time.thread_time()
        scheduler.handle(ObjectUpdated(POD, pod), NOW_S)
        while scheduler.has_work:  # the first preemption sorts the pods of all nodes in steps
            scheduler.handle(ScheduleOne(), NOW_S)
        spent.append((time.thread_time() - start_s) * 1000)
        assert cluster.nominations.node_of(pod.uid) if preempts else cluster.is_assumed(pod.uid)
        scheduler.handle(ObjectDeleted(POD, pod), NOW_S)
    return spent


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench bundled_plugins", description=__doc__)
    for flag, default in (("--nodes", 5000), ("--bound", 50000), ("--decisions", 50)):
        parser.add_argument(flag, type=int, default=default, help="%(default)s if absent")
    options = parser.parse_args()
    gc.disable()
    cluster = filled(options.nodes, options.bound)
    print(f"{'ms of CPU':28}{'first':>10}{'median':>10}{'new load':>10}")
    for name in ("default plugins", "DefaultPreemption", *PLUGINS):
        first, *later, last = measure(name, cluster, options.decisions)
        print(f"{name:28}{first:10.0f}{statistics.median(later):10.2f}{last:10.1f}", flush=True)


if __name__ == "__main__":
    main()
