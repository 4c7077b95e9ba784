"""Says how much a unit that is over a limit must free by evictions, and whether it may try.

It may evict less important pods of its own queue. Under the limit of a parent, a due unit may also reclaim.
The room that idle reserves leave counts as a limit too.

Example: a queue may use 16 GPUs. Its pods have 16, of which 1 is terminating, and 1 more is promised. A pod that asks
for 2 must free 2. The terminating pod counts as gone, or each further preemptor would evict another pod for it.
"""

from collections import Counter
from collections.abc import Hashable, Sequence
from functools import partial

from berth.core.batch.quotas.limits import Refusal
from berth.core.batch.quotas.quotas import QuotaQueue, Quotas, Rule, Unit, quotas_of
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.preemption_policy import Shortfall


def may_preempt(cluster: Cluster, refusal: Refusal) -> bool:
    """Say whether evictions may get a refused unit below its limits. If not, it can only wait."""
    pod = refusal.pods[0]
    excess = refusal.excess
    if excess is None or not _is_over_limit(refusal) or pod.pod.spec.preemption_policy == "Never":
        return False
    quotas = quotas_of(cluster)
    if (unit := quotas.unit_of(refusal.pods)) is None:
        return False
    path = unit.queue.path
    has_victims = bool(quotas.less_important(unit))
    has_victims = has_victims or any(quotas.is_due(unit, level) for level in path[: len(path) - len(excess.queue.path)])
    return has_victims and shortfall_of(cluster, unit) is not None


def awaits_only_victims(cluster: Cluster, refusal: Refusal) -> bool:
    """Say whether a unit will be within its limits once the leaving and the terminating pods are gone."""
    unit = quotas_of(cluster).unit_of(refusal.pods) if _is_over_limit(refusal) else None
    return unit is not None and shortfall_of(cluster, unit) is None


def shortfall_of(cluster: Cluster, unit: Unit, due_at: Sequence[QuotaQueue] = ()) -> Shortfall | None:
    """Return the amounts by which a unit exceeds its limits, without the pods that leave anyway. None if it fits.

    The guarantees of the levels *due_at* count as limits too. Above the lowest, only their own numbers do.
    """
    quotas = quotas_of(cluster)
    bounds = [(at, name, limit, 0) for at in unit.queue.path for name, limit in at.spec.limit.items()]
    bounds += quotas.reserved_bounds(unit)
    for at in due_at:
        guarantee = at.guarantee if at is due_at[0] else at.spec.guarantee
        bounds += [(at, name, amount, 0) for name, amount in guarantee.items()]
    if not bounds:
        return None
    asked = quotas.demand_of(pod for pod in unit.pods if cluster.nominations.info_of(pod.uid) is None)
    amounts = Counter[Hashable]()
    for at, name, limit, of_others in bounds:
        if name in unit.demand:
            amounts |= Counter({(at, name): at.use.amounts.get(name, 0) + of_others + asked.get(name, 0) - limit})
    if amounts:
        leaving = filter(None, map(cluster.placed, cluster.preemptions.leaving))
        for info in (*(placed.info for placed in leaving), *(charge.info for charge in quotas.outranked(unit))):
            amounts.subtract(_counted(quotas, info))
    return Shortfall(+amounts, partial(_freed_by, cluster), quotas.without_limits) if +amounts else None


def _is_over_limit(refusal: Refusal) -> bool:
    excess = refusal.excess
    return excess is not None and excess.rule is not Rule.TOTAL and excess.asked <= excess.limit and not refusal.held


def _freed_by(cluster: Cluster, pod: PodInfo) -> Counter[Hashable]:
    """Return what the eviction of a pod frees. The room of a chosen victim is spoken for, so it frees nothing."""
    return Counter() if pod.uid in cluster.preemptions.leaving else _counted(quotas_of(cluster), pod)


def _counted(quotas: Quotas, pod: PodInfo) -> Counter[Hashable]:
    """Return the amounts with which a placed pod counts in the use of its queues, by queue and resource."""
    queue = None if pod.pod.metadata.deletion_timestamp else quotas.queue_of(pod.pod)
    demand = quotas.demand_of((pod,))
    levels = (*queue.path, quotas.root) if queue else ()
    return Counter({(at, name): amount for at in levels for name, amount in demand.items()})
