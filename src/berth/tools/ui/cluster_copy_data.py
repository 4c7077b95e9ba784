"""Builds the web page's data from a simulated copy of a cluster, as opposed to a running scheduler."""

import math
from collections.abc import Sequence
from heapq import nlargest

from berth.core.gpu_count import GpuCount, count_gpus
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import LAST_DECISIONS, PastDecision
from berth.tools.explain.batch.network_facts import rack_level
from berth.tools.explain.batch.queues import describe_queues
from berth.tools.explain.document import Overview
from berth.tools.explain.facts.job_names import JobNames
from berth.tools.simulate.fragmentation import pods_on
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.world_jobs import jobs_in_copy
from berth.tools.ui.documents import MOST_BARS, PageState
from berth.tools.ui.node_rows import encoded_node, set_aside
from berth.tools.ui.waiting_list import causes_in_copy


def state_of(
    world: SimulatedCluster, source: str, now_s: float, decisions: Sequence[PastDecision], found: Overview
) -> PageState:
    """Build the web page's data for a simulated copy of a cluster.

    *source* says where the copy came from, and *now_s* is the cluster's time before simulations advanced its clock.
    *decisions* are past scheduling decisions, of which the latest are shown. *found* explains the pending pods.
    """
    table = world.cluster.table
    dry_runs = world.scheduler.dry_runs()
    owners = Owners(world)
    names = JobNames(world.cluster, owners.top)
    jobs = jobs_in_copy(world, now_s, names=names)
    causes = causes_in_copy(world, found, jobs)
    racks = rack_level(dry_runs.profiles.values())
    rows = {
        row: encoded_node(table, row, pods_on(table, row, owners.workload), racks) for row in table.live_rows().tolist()
    }
    recorded = list(map(world.cluster.info, world.source.virtual_pods))
    gpus = GpuCount()
    for _ in count_gpus(gpus, dry_runs, now_s, recorded):
        pass
    return PageState(
        source=source,
        now_s=now_s,
        frame=int(now_s * 1000),
        is_map=len(rows) > MOST_BARS,
        rows=rows,
        waiting=sum(each.count for each in causes),
        causes=causes,
        missing=found.missing,
        knows_nodes="nodes" not in world.source.refused,
        decisions=decisions[-LAST_DECISIONS:],
        notes=found.limits,
        queues=describe_queues(dry_runs, dry_runs.ranked_queues(), names),
        gpus=None if "pods" in world.source.refused else gpus,  # the GPUs of unseen pods would look free
        jobs=jobs,
        set_aside=set_aside([*recorded, *dry_runs.cluster.reservations.virtual_pods()]),
    )


def last_bindings(world: SimulatedCluster) -> list[PastDecision]:
    """Reconstruct the latest bindings from the pods' conditions, for sources without recorded decisions."""
    placed = (each for each in world.cluster.placed_pods() if each.info.scheduled_at_s < math.inf)
    last = nlargest(LAST_DECISIONS, placed, key=lambda each: each.info.scheduled_at_s)
    return [PastDecision(each.info.scheduled_at_s, "bound", each.info.key, each.node_name) for each in reversed(last)]
