"""Finds the resource for which pending pods compete, if each of them fits alone but they cannot all start.

The check only compares amounts, and schedules nothing. It misses pods that compete because of node constraints.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from berth.api.meta import PodUid
from berth.core.batch.quotas.quotas import Quotas, TenantQueue
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.nodes import NodeTable
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.batch.device_shortage import allocatable_and_free, total_requests


def contested_resources(dry_runs: DryRunScheduler, pods: Sequence[PodInfo]) -> dict[PodUid, str]:
    """Return the resource that each of the *pods* competes for. Pods that compete for none are left out."""
    found = dict(_beyond_limits(dry_runs.quotas, pods)) if dry_runs.quotas.is_on else {}
    for resource in sorted(total_requests(pods)):
        requests = {pod.uid: pod.asked[resource] for pod in pods if pod.asked.get(resource)}
        if _exceed_nodes(dry_runs.cluster.table, resource, Counter(requests.values())):
            found |= dict.fromkeys(requests, resource)
    return found


def _exceed_nodes(table: NodeTable, resource: str, counts: Counter[int]) -> bool:
    """Return True if the nodes cannot fit all pods. *counts* has the number of pods for each requested amount.

    For example, two nodes with 8 free GPUs fit neither 18 pods of 1 GPU, nor 3 pods of 5.
    """
    allocatable, free = allocatable_and_free(table, resource)
    if not allocatable.any():  # the pods fit alone, so DRA provides the resource, or the profile ignores it
        return False
    at_least_as_large = 0
    for amount in sorted(counts, reverse=True):
        at_least_as_large += counts[amount]
        if at_least_as_large > sum((free // amount).tolist()):
            return True
    return sum(amount * count for amount, count in counts.items()) > sum(free.tolist())


def _beyond_limits(quotas: Quotas, pods: Sequence[PodInfo]) -> Iterator[tuple[PodUid, str]]:
    """Yield the pods that together exceed the limit of a queue, each with the limited resource."""
    by_queue: dict[TenantQueue, list[PodInfo]] = {}
    for pod in pods:
        if own := quotas.queue_of(pod.pod):
            for queue in own.path:
                by_queue.setdefault(queue, []).append(pod)
    for queue, members in by_queue.items():
        demand = quotas.demand_of(members)
        for resource, limit in queue.spec.limit.items():
            if queue.use.amounts.get(resource, 0) + demand.get(resource, 0) > limit:
                yield from ((pod.uid, resource) for pod in members if quotas.demand_of([pod]).get(resource))
