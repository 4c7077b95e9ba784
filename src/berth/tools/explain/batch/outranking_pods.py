"""Detects when a job cannot reclaim because the pods in its way outrank the borrowing pods of their own queue.

A queue's guarantee covers its pods in order of priority, and reclaim never evicts a covered pod in place of a borrowing
pod of lower priority. For example, a queue with a guarantee of 8 GPUs runs a pod of 8 GPUs with priority 100, and
borrows 4 GPUs on each of two other nodes with priority 0. Another queue's pod of 8 GPUs can reclaim no whole node.

The check is skipped if it would have to hide more than `_MOST_HIDDEN` pods.
"""

from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.batch.quotas.quotas import PlacedUnit
from berth.core.batch.reclaim.unreclaimable import outranking_units
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.formatting import Viewer, listed
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.terminating_pods import attempt_without

_CAUSE: Final = (
    "it cannot evict the pods in its way, because their own queue's guarantee covers them "
    "and they have a higher priority than that queue's borrowing pods"
)
_MOST_HIDDEN: Final = 2_000  # scheduling pauses while these pods are taken off their nodes and put back


def with_outranking_pods(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle, viewer: Viewer) -> Obstacle:
    """Extend the *obstacle* of a pod that has failed to reclaim, if priority protects the pods in its way.

    Their queues are named only if the user may list pods in all namespaces. Call this function within
    `DryRunScheduler.asking`.
    """
    if not (queues := {unit.queue.name for unit in _in_the_way(dry_runs, pod)}):
        return obstacle
    names = f" ({listed(f'Queue {name}' for name in sorted(queues))})" if viewer.sees_namespace("") else ""
    return replace(obstacle, clause=f"{obstacle.clause}; {_CAUSE}{names}")


def _in_the_way(dry_runs: DryRunScheduler, pod: Pod) -> list[PlacedUnit]:
    """Return the outranking pods and gangs on the nodes that the pod's job would get without them.

    Two dry runs verify the cause: the job must not fit without its potential victims, and must fit once the outranking
    pods are gone too. The result is empty otherwise, and if the dry runs would have to hide too many pods.
    """
    quotas = dry_runs.quotas
    victims: dict[PlacedUnit, None] = {}
    outranking: dict[PlacedUnit, None] = {}
    for job in quotas.units_by_model(dry_runs.needed_with(pod)).values():
        victims |= dict.fromkeys(quotas.victims.lower_priority_units(job))
        for _, borrowed in quotas.victims.reclaimable(job, quotas.victims.reclaim_levels(job)):
            victims |= dict.fromkeys(borrowed)
            for queue in dict.fromkeys(unit.queue for unit in borrowed):
                outranking |= dict.fromkeys(outranking_units(quotas, queue, job))
    victim_pods = [each for unit in victims for each in unit.pods]
    all_pods = [each for unit in victims | outranking for each in unit.pods]
    if not outranking or len(all_pods) > _MOST_HIDDEN:
        return []
    attempt = attempt_without(dry_runs, pod, all_pods)
    if not attempt.node_name or attempt_without(dry_runs, pod, victim_pods).node_name:
        return []
    nodes = {attempt.node_name, *attempt.assignments.values()}
    return [unit for unit in outranking if any(each.pod.spec.node_name in nodes for each in unit.pods)]
