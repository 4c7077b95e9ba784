"""Measures the CPU time that quotas add to a decision, from the queue to the binding. Needs no server.

    python -m bench quotas --nodes 1000 --queues 1000

All clusters get the same pods, which belong to all teams and wait together. They take turns in batches, so that a busy
machine disturbs them alike. The report has the median of the batches, and its ratio to that without the plugin.
"""

import argparse
import gc
import statistics
import time
from collections.abc import Sequence
from typing import Any

import msgspec
from msgspec.structs import replace
from testkit.builders.config import decoded, with_profile
from testkit.drivers.core_driver import parts_of
from testkit.live.quotas import GPU, a_quota, quota_profile

from berth.api.pod import Pod
from berth.core.cluster.kinds import NODE, POD
from berth.core.cluster.quotas.readers import ELASTIC_QUOTA
from berth.core.scheduling.core_events import Answered, ObjectUpdated, ScheduleOne
from berth.core.scheduling.instructions import BindPod, Write
from berth.core.scheduling.scheduler import Scheduler
from berth.process.runtime.garbage_collection import COLLECT_AFTER
from berth.testing.builders import a_node, a_pod

GPUS = 64  # per node; enough for all pods
BATCH = 50
NOW_S = 1000.0


def scheduler_with(profile: dict[str, Any], nodes: int, queues: int) -> Scheduler:
    """Each team is guaranteed two GPUs, so its first pods are due, and the others borrow."""
    scheduler = Scheduler.of(parts_of(decoded(with_profile(**profile))))
    for number in range(nodes):
        scheduler.handle(ObjectUpdated(NODE, a_node(f"n{number}", resources={GPU: str(GPUS)})), NOW_S)
    for number in range(queues):
        quota = a_quota(f"team-{number}", {GPU: 2, "cpu": 2}, GPUS * nodes)
        scheduler.handle(ObjectUpdated(ELASTIC_QUOTA, msgspec.convert(quota, ELASTIC_QUOTA.type)), NOW_S)
    return scheduler


def some_pods(count: int, teams: int) -> list[Pod]:
    asked = {"cpu": "100m", "memory": "128Mi", GPU: "1"}
    return [a_pod(f"p{number}", namespace=f"team-{number % teams}", requests=asked) for number in range(count)]


def arrival_us(scheduler: Scheduler, pods: Sequence[Pod]) -> float:
    """The CPU time of queueing one of the pods."""
    start_s = time.process_time()
    for pod in pods:
        scheduler.handle(ObjectUpdated(POD, pod), NOW_S)
    return (time.process_time() - start_s) / len(pods) * 1e6


def decision_us(scheduler: Scheduler) -> float:
    """The CPU time of one decision of a batch, with the answer to its binding and the event of the bound pod."""
    start_s = time.process_time()
    left = BATCH
    while left:
        if not scheduler.has_work:
            raise RuntimeError("a pod was not placed")
        for write in scheduler.handle(ScheduleOne(), NOW_S):
            if isinstance(write, Write) and isinstance(request := write.request, BindPod):
                scheduler.handle(Answered(write.id), NOW_S)
                bound = replace(request.pod, spec=replace(request.pod.spec, node_name=request.node_name))
                scheduler.handle(ObjectUpdated(POD, bound), NOW_S)
                left -= 1
    return (time.process_time() - start_s) / BATCH * 1e6


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m bench quotas", description="The cost of quotas in a decision.")
    parser.add_argument("--nodes", type=int, default=1000, help="%(default)s if absent")
    parser.add_argument("--queues", type=int, default=1000, help="%(default)s if absent")
    parser.add_argument("--pods", type=int, default=5000, help="%(default)s if absent")
    options = parser.parse_args(arguments)
    gc.set_threshold(*COLLECT_AFTER)
    schedulers = {
        "without the plugin": scheduler_with({}, options.nodes, 0),
        "no queue": scheduler_with(quota_profile(), options.nodes, 0),
        f"{options.queues} queues": scheduler_with(quota_profile(), options.nodes, options.queues),
    }
    pods = some_pods(options.pods, options.queues)
    starts = range(0, len(pods) - BATCH + 1, BATCH)
    arrivals = [[arrival_us(each, pods[at : at + BATCH]) for each in schedulers.values()] for at in starts]
    decisions = [[decision_us(each) for each in schedulers.values()] for _ in starts]
    print(f"{options.nodes} nodes, {options.pods} pods\n{'us of CPU':24}{'arrival':>10}{'decision':>10}{'ratio':>8}")
    for column, name in enumerate(schedulers):
        arrival, decision = (statistics.median(row[column] for row in rows) for rows in (arrivals, decisions))
        ratio = statistics.median(row[column] / row[0] for row in decisions)
        print(f"{name:24}{arrival:10.1f}{decision:10.1f}{ratio:8.2f}")


if __name__ == "__main__":
    main()
