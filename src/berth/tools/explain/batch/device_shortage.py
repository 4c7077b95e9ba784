"""Explains why a gang, or a job in a tenant queue, waits while the whole cluster has too few free devices.

That is the usual state of a busy GPU cluster. The nodes' details do not matter then, and the job only has to wait.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import is_extended
from berth.core.batch.quotas.limits import quota_rejection_of
from berth.core.batch.quotas.quotas import TenantQueue
from berth.core.cluster.columns import Amounts
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.dry_runs import DryRunScheduler
from berth.core.plugins.node_resources.shortages import ManyNodes
from berth.tools.explain.batch.network_facts import hard_limits
from berth.tools.explain.cause_kinds import is_too_full
from berth.tools.explain.facts.idle_devices import idle_text
from berth.tools.explain.formatting import Viewer, its_group, plural, short_amount_text
from berth.tools.explain.messages.last_attempt import PREEMPTION_IS_OFF
from berth.tools.explain.nodes.filter_rejections import Obstacle

WAIT_FOR_JOBS: Final = "wait for running jobs to finish; berth jobs lists them"


class Shortage(NamedTuple):
    """A device of which a job needs more than is free, but no more than the cluster has."""

    resource: str
    needed: int
    free: int
    total: int


def allocatable_and_free(table: NodeTable, resource: str) -> tuple[Amounts, Amounts]:
    allocatable, free = ManyNodes(table, NodeView(table.live_rows())).allocatable_and_free(resource)
    return allocatable, free.clip(min=0)


def total_requests(pods: Iterable[PodInfo]) -> Counter[str]:
    total = Counter[str]()
    for pod in pods:
        total.update(pod.asked)
    return total


def shortage_of(dry_runs: DryRunScheduler, pod: Pod) -> Shortage | None:
    """Return the device that a pending pod, with the members that must start with it, lacks on all nodes together.

    Return None for a gang with a required topology, whose own explanation says more.
    """
    if hard_limits(dry_runs, pod).of_gang:
        return None
    for resource, needed in sorted(total_requests(dry_runs.needed_with(pod)).items()):
        if is_extended(resource):
            total, free = (sum(each.tolist()) for each in allocatable_and_free(dry_runs.cluster.table, resource))
            if free < needed <= total:
                return Shortage(resource, needed, free, total)
    return None


def is_in_backlog(dry_runs: DryRunScheduler, pod: Pod) -> bool:
    """Return True if a pod's queue already uses its guarantee of a device that the pod lacks, so waiting is normal."""
    shortage = shortage_of(dry_runs, pod)
    if shortage is None or not _used_guarantee(dry_runs, pod, shortage):
        return False
    return _may_end(dry_runs, shortage) and not quota_rejection_of(dry_runs.quotas, dry_runs.needed_with(pod))


def with_shortage(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle, viewer: Viewer) -> Obstacle:
    """Replace the cause "the nodes are full" with the cluster's totals, if these alone explain why a job waits."""
    queue = dry_runs.quotas.queue_of(pod) if dry_runs.quotas.is_on else None
    is_job = queue or dry_runs.cluster.group_of(pod)
    if not (is_job and is_too_full(obstacle.because)):
        return obstacle
    shortage = shortage_of(dry_runs, pod)
    if shortage is None:
        return _with_cordoned_nodes(dry_runs, pod, obstacle, viewer)
    clause = _shortage_text(dry_runs, pod, shortage)
    may_preempt = dry_runs.cluster.preemptions.is_enabled_for(pod)
    if not may_preempt:
        clause += f"; {PREEMPTION_IS_OFF}"
    obstacle = replace(obstacle, clause=clause, quote="")
    can_only_wait = queue and (not may_preempt or _used_guarantee(dry_runs, pod, shortage))
    if can_only_wait and _may_end(dry_runs, shortage):
        return replace(obstacle, advice=WAIT_FOR_JOBS, is_settled=True)
    return obstacle


def _with_cordoned_nodes(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle, viewer: Viewer) -> Obstacle:
    """Name the cordon as the cause if a job has enough free devices only with those of cordoned nodes."""
    if not obstacle.because.is_any("full", "pieces", "group-room"):  # with a node selector, those nodes may not match
        return obstacle
    table = dry_runs.cluster.table
    rows = table.live_rows()
    for resource, needed in sorted(total_requests(dry_runs.needed_with(pod)).items()):
        asked = dry_runs.info(pod).asked.get(resource)
        if not (asked and is_extended(resource)):
            continue
        _, free = allocatable_and_free(table, resource)
        amounts = dict(zip(rows[free > 0].tolist(), free[free > 0].tolist(), strict=True))
        cordoned = [row for row, amount in amounts.items() if amount >= asked and table.node(row).spec.unschedulable]
        usable = sum(amount for row, amount in amounts.items() if not table.node(row).spec.unschedulable)
        if usable < needed <= usable + sum(amounts[row] for row in cordoned):
            nodes = f"{viewer.nodes(list(map(table.name, cordoned)))} {'is' if len(cordoned) == 1 else 'are'}"
            if viewer.sees_nodes:  # a sentence that began with a node's name would capitalize that name
                nodes = f"{plural(len(cordoned), 'node')} {nodes}"
            left = f"only {usable}" if usable else "none"
            need = _need_text(dry_runs, pod, resource, needed, subject="the pod")  # "it" would mean the node
            clause = f"{nodes} cordoned; {need}, and the other nodes have {left} free"
            more = tuple(each for each in obstacle.more if each != obstacle.cordon_remark)
            advice = "ask a cluster admin to uncordon or replace the cordoned nodes"
            return replace(obstacle, clause=clause, advice=advice, more=more, quote="", blames_cordon=True)
    return obstacle


def _shortage_text(dry_runs: DryRunScheduler, pod: Pod, shortage: Shortage) -> str:
    resource, needed, free, total = shortage
    if free:
        cordoned = _free_on_cordoned_nodes(dry_runs.cluster.table, resource)
        supply = idle_text(dry_runs.cluster, resource, free, total, cordoned)
    elif total == 1:
        supply = f"the cluster's {short_amount_text(resource, total)} is in use"
    else:
        supply = f"all {short_amount_text(resource, total)} are in use"
    is_need_relevant = free or len(dry_runs.needed_with(pod)) > 1
    return f"{_need_text(dry_runs, pod, resource, needed)}, but {supply}" if is_need_relevant else supply


def _free_on_cordoned_nodes(table: NodeTable, resource: str) -> int:
    _, free = allocatable_and_free(table, resource)
    amounts = zip(table.live_rows()[free > 0].tolist(), free[free > 0].tolist(), strict=True)
    return sum(amount for row, amount in amounts if table.node(row).spec.unschedulable)


def _need_text(dry_runs: DryRunScheduler, pod: Pod, resource: str, needed: int, subject: str = "it") -> str:
    group = dry_runs.cluster.group_of(pod)
    need = short_amount_text(resource, needed)
    if group and (size := len(dry_runs.needed_with(pod))) > 1:
        return f"{its_group(group)} needs {need} to start {size} {'more ' * bool(group.bound)}pods together"
    return f"{subject} needs {need}"


def _used_guarantee(dry_runs: DryRunScheduler, pod: Pod, shortage: Shortage) -> int:
    """Return the guarantee of the lacking device if the pod's queue uses all of it, or else 0."""
    queue = dry_runs.quotas.queue_of(pod) if dry_runs.quotas.is_on else None
    if queue is None:
        return 0
    guarantee = queue.guarantee.get(shortage.resource, 0)
    return guarantee if queue.use.amounts.get(shortage.resource, 0) >= guarantee else 0


def _may_end(dry_runs: DryRunScheduler, shortage: Shortage) -> bool:
    """Return True if enough devices become free when the queues' jobs finish."""
    return shortage.free + used_by_jobs(dry_runs.quotas.root.children.values(), shortage.resource) >= shortage.needed


def used_by_jobs(queues: Iterable[TenantQueue], resource: str) -> int:
    """Return the amount of a resource that the *queues* release when their jobs finish. Services never finish."""
    return sum(each.booked.amounts.get(resource, 0) - each.lasting.amounts.get(resource, 0) for each in queues)
