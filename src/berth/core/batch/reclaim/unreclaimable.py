"""Finds what a job within its guarantee may not reclaim: Queues with `reclaimable: false`, and high-priority pods."""

from collections.abc import Iterator, Sequence
from functools import partial

from berth.core.batch.quotas.quotas import PlacedUnit, Quotas, TenantQueue, Unit, quotas_of
from berth.core.batch.reclaim.candidates import priority_as_victim
from berth.core.batch.reclaim.shortfall import shortfall_of
from berth.core.batch.reclaim.victim_substitution import exceeded
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.plugins.helpers.node_selection import allowed_rows
from berth.core.plugins.taint_toleration import has_untolerated_taint


def unreclaimable_borrowers(
    cluster: ClusterView, unit: Unit, levels: Sequence[TenantQueue]
) -> Iterator[tuple[TenantQueue, str]]:
    """Yield (queue, resource) for each `reclaimable: false` queue that borrows what a pending job is guaranteed.

    *levels* are the queues, among the job's own and its ancestors, whose guarantee the job *unit* may reclaim. A
    borrower is omitted if it uses the resource only on nodes that the job cannot use, unless the job must also free
    quota. The search runs after each failed reclaim, so it reads nodes and pods only if the queues' usage totals show a
    candidate.
    """
    candidates = list(_candidates(unit, levels))
    if not candidates or shortfall_of(cluster, unit):  # a victim on any node would free quota
        yield from candidates
        return
    usable = _usable_rows(cluster.table, unit)
    for queue, resource in candidates:
        users = (placed for placed in quotas_of(cluster).coverage.units_below(queue) if resource in placed.demand)
        if any(cluster.table.row_of(pod.pod.spec.node_name) in usable for placed in users for pod in placed.pods):
            yield queue, resource


def _usable_rows(table: NodeTable, unit: Unit) -> set[int]:
    """Return the indexes of the nodes that match the node selector, affinity and tolerations of any pod of a job."""
    usable: set[int] = set()
    for pod in {pod.spec_template: pod for pod in unit.pods}.values():
        selected = table.live_rows()[allowed_rows(table, pod, table.live_rows())]
        # The API server accepts comparison operators only if their feature gate is on.
        is_untolerated = partial(has_untolerated_taint, pod.tolerations, comparison_operators=True)
        usable.update(selected[~table.taints.mask(is_untolerated, selected)].tolist())
    return usable


def _candidates(unit: Unit, levels: Sequence[TenantQueue]) -> Iterator[tuple[TenantQueue, str]]:
    for level in levels:
        siblings = [queue for queue in level.parent.children.values() if queue is not level] if level.parent else []
        for resource in filter(level.guarantee.__contains__, unit.demand):
            for sibling in siblings:
                for queue in _borrowers(sibling, resource):
                    # The setting of a parent applies only against that parent's own siblings.
                    if not queue.spec.is_reclaimable and (queue is sibling or not queue.children):
                        yield queue, resource


def _borrowers(queue: TenantQueue, resource: str) -> Iterator[TenantQueue]:
    if queue.use.amounts.get(resource, 0) > queue.guarantee.get(resource, 0):
        yield queue
        for child in queue.children.values():
            yield from _borrowers(child, resource)


def outranking_units(quotas: Quotas, queue: TenantQueue, job: Unit) -> Iterator[PlacedUnit]:
    """Yield the pods and gangs within the guarantee of *queue* that have a higher priority than all its borrowing ones.

    The comparison covers the pods with a resource that the queue borrows and the pending *job* requests. A pod with
    `preemptable: "false"` is omitted, because the annotation protects it whatever its priority.
    """
    resources = job.demand.keys() & exceeded(queue)
    borrowing = _using(quotas.borrowed(queue), resources)
    if borrowing:
        highest = max(map(priority_as_victim, borrowing))
        for unit in _using(quotas.placed_units(queue), resources):
            if unit.priority > highest and not unit.is_unpreemptable:
                yield unit


def _using(units: Sequence[PlacedUnit], resources: set[str]) -> list[PlacedUnit]:
    return [unit for unit in units if not resources.isdisjoint(unit.demand)]
