"""Says what to try next if pods wait during or at the end of `berth simulate`."""

from itertools import pairwise
from typing import Final

from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.formatting import counted
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.overview import limited_overview
from berth.tools.reports.drain_text import split_at_drain
from berth.tools.simulate.results import RunResult
from berth.tools.simulate.scenario import Scenario

_NEED_NODES: Final[tuple[CauseKind, ...]] = ("full", "pieces", "combination", "pod-limit", "group-room")
_NEED_QUOTA: Final[tuple[CauseKind, ...]] = ("quota-limit",)
_MOST_EXPLAINED: Final = 10  # workloads; each takes tens of milliseconds in a large cluster
_LONG_WAIT_S: Final = 3600  # shorter waits are normal for batch jobs, and need no explanation


def next_step(run: RunResult, world: SimulatedCluster, scenario: Scenario) -> str:
    """Return advice for the waiting pods of *run*, or an empty string. *world* is the cluster at the end.

    The advice never names `berth why`, which would explain the sources without the simulated changes.
    """
    if run.filling:  # --until-full has added pods to the world, and so changed the causes
        return ""
    return _final_waits(run, world, scenario) if run.waiting else _earlier_waits(run)


def _final_waits(run: RunResult, world: SimulatedCluster, scenario: Scenario) -> str:
    if scenario.until_s is not None and run.elapsed_s >= scenario.until_s:
        return "Next step: raise or omit --until, to see whether the waiting pods start later."
    waiting, _ = split_at_drain(run)  # the advice for a drain concerns only the waits that the drain may have caused
    if not waiting:
        return ""
    pods = filter(None, (world.pod(each.pods[0]) for each in waiting[:_MOST_EXPLAINED]))
    kinds = {each.example.because.kind for each in limited_overview(world.scheduler.dry_runs(), pods).causes}
    needs_quota = not kinds.isdisjoint(_NEED_QUOTA)
    needs_nodes = not kinds.isdisjoint(_NEED_NODES)
    if needs_quota and needs_nodes:
        return f"{_more_nodes(run, scenario)} Pods that would exceed their queue's limit also need a higher limit."
    if needs_quota:
        return "Next step: raise the queue's quota or lower the requests in your manifests, and simulate again."
    if not needs_nodes:
        return "Next step: run again with -o html > result.html. That page says what would help each pod."
    return _more_nodes(run, scenario)


def _earlier_waits(run: RunResult) -> str:
    """If a job has waited long, name the moment at which --until shows the most waiting pods with their causes."""
    if run.over_time is None or (run.over_time.total_waits.longest_wait_s or 0) < _LONG_WAIT_S:
        return ""
    moments = []
    for sample, following in pairwise(run.over_time.samples):
        minute = int(sample.at_s // 60) + 1
        if sample.waiting and minute * 60 < following.at_s:
            moments.append((sample.waiting, minute))
    if not moments:
        return ""
    pods, minute = max(moments, key=lambda each: each[0])
    until = f"{minute // 60}h{minute % 60}m".removeprefix("0h")
    return f"Up to {counted(pods, 'pod')} waited during the run. To see why, run again with --until {until}."


def _more_nodes(run: RunResult, scenario: Scenario) -> str:
    if scenario.new_nodes:
        return "Next step: raise the count of --add-nodes, to see how many nodes are enough."
    if all(node.allocatable == run.after.nodes[0].allocatable for node in run.after.nodes):
        return "Next step: run again with --add-nodes 1, to see whether one more node is enough."
    return "Next step: run again with --add-nodes NODE=1, to see whether one more node like NODE is enough."
