"""Plays the plan of a mixed load in real time."""

import os
import time
from typing import NamedTuple

from hack.suites.beside.casts import Cast
from hack.suites.beside.controllers import DISKS, Controllers
from hack.suites.beside.figures import Column, column_of, share_in_use
from hack.suites.beside.plan import Plan, node_names
from hack.suites.beside.stage import Faults, MultiSchedulerStage, clear
from testkit.live.manifests import a_node
from testkit.live.shared_nodes import SLOTS
from testkit.live.volume_claims import a_class

_LAST_WORDS_S = 10.0  # after the last step, for the slowest victim to end and its preemptor to be bound


class Result(NamedTuple):
    column: Column
    faults: Faults
    num_evictions: int


def play(stage: MultiSchedulerStage, plan: Plan, cast: Cast) -> Result:
    with stage.play(cast) as scene:
        scene.create(a_class(DISKS), *(a_node(name, cpu=str(SLOTS)) for name in node_names()))
        with Controllers(scene.api, cast.scheduler_name) as cluster:
            for workload in plan.initial:
                cluster.start(workload)
            num_initial = len(cluster.replicas)
            scene.until("the first pods run", lambda: len(cluster.admitted_s) >= num_initial)
            start_s = time.monotonic()
            for at_s, workload in plan.steps:
                time.sleep(max(0.0, start_s + at_s - time.monotonic()))
                (cluster.start if workload.is_job else cluster.roll_out)(workload)
            time.sleep(max(0.0, start_s + plan.seconds + _LAST_WORDS_S - time.monotonic()))
            end_s = time.monotonic()
        workloads = {name: replica.workload for name, replica in cluster.replicas.items()}
        column = {
            "machine's load": f"{os.getloadavg()[0]:.1f}",
            "CPUs in use": f"{share_in_use(cluster, start_s, start_s + plan.seconds):.0%}",
            **column_of(cluster, workloads, scene.events("Preempted"), end_s),
        }
        for scheduler in scene.schedulers:
            scheduler.check()
        faults = Faults(len(cluster.refused), clear(scene))
    column["placeholders made; left"] = f"{cluster.num_placeholders}; {faults.num_placeholders_left}"
    return Result(column, faults, len(cluster.evicted))
