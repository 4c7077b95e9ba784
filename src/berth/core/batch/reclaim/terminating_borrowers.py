"""Finds the terminating pods that would delay a guaranteed job for longer than `maxReclaimGracePeriod`.

A pod that its owner has deleted keeps the owner's grace period, which may be a week. Such a pod is called *slow* while
more than the cap remains. A slow pod gets the cap only if a job that may reclaim from its queue waits for it, and only
as far as the queue borrows.

For example, a queue is guaranteed 8 GPUs, and holds 16 in four slow pods of 4. A guaranteed job of another queue that
waits for all four pods shortens the periods of two.
"""

from collections.abc import Collection, Iterable, Iterator

from berth.api.meta import PodUid
from berth.core.batch.quotas.quotas import Excess, TenantQueue, Unit, quotas_of
from berth.core.batch.quotas.usage_ledger import Charge
from berth.core.batch.quotas.usage_totals import demand_of
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.cluster.pods import PodInfo


class TerminatingBorrowers:
    """The slow pods of other queues, as the pending job *unit* sees them. The *capped* pods do not count as slow."""

    def __init__(self, cluster: Cluster, unit: Unit, now_s: float, capped: Collection[PodUid] = ()) -> None:
        self._quotas = quotas = quotas_of(cluster)
        self._unit = unit
        cap_s = cluster.preemptions.max_reclaim_grace_s
        self._slow: dict[PodUid, Charge] = {}
        self._ending_soon = list(filter(None, map(quotas.charge_of, cluster.preemptions.leaving)))
        for charge in quotas.terminating():
            if charge.info.uid in capped or not _outlasts(charge.info, cap_s, now_s):
                self._ending_soon.append(charge)
            elif charge.queue is not unit.queue:
                self._slow[charge.info.uid] = charge
        self._levels = quotas.victims.reclaim_levels(unit) if self._slow else ()

    def slow_pods(self) -> list[tuple[PodUid, bool]]:
        """Return each slow pod with whether it could get the cap. The list is empty unless the job may reclaim."""
        charges = self._slow.items() if self._levels else ()
        return [(uid, self._borrows(charge, self._ending_soon)) for uid, charge in charges]

    def among(self, pods: Iterable[PodInfo]) -> list[PodInfo]:
        """Return those of the awaited *pods* that get the cap."""
        charges = filter(None, (self._slow.get(pod.uid) for pod in pods))
        return [charge.info for charge in self._borrowing(charges)]

    def at_limit(self, excess: Excess) -> list[PodInfo]:
        """Return the pods that get the cap because they keep the job over a limit, such as that of its parent."""

        def amount(charge: Charge) -> int:
            counts = not excess.queue.path or excess.queue in charge.queue.path
            return demand_of([charge.load]).get(excess.resource, 0) if counts else 0

        lacking = excess.used + excess.asked - excess.limit - sum(map(amount, self._ending_soon))
        found = []
        for charge in self._borrowing(filter(amount, self._slow.values())):
            if lacking <= 0:
                break
            lacking -= amount(charge)
            found.append(charge.info)
        return found

    def _borrowing(self, charges: Iterable[Charge]) -> Iterator[Charge]:
        """Yield each pod that still borrows once the pods that were yielded before it are gone."""
        gone = list(self._ending_soon)
        for charge in charges:
            if self._borrows(charge, gone):
                gone.append(charge)
                yield charge

    def _borrows(self, charge: Charge, gone: Collection[Charge]) -> bool:
        """Return True if the job may reclaim the pod's resources, because no guarantee covers them without *gone*."""
        branch, own = self._quotas.branches(charge.queue, self._unit.queue)
        if own not in self._levels or not (branch.spec.is_reclaimable and charge.queue.spec.is_reclaimable):
            return False
        wanted = own.guarantee.keys() & self._unit.demand.keys() & demand_of([charge.load]).keys()
        levels = charge.queue.path[: charge.queue.path.index(branch) + 1]
        return all(_exceeds_guarantee(level, wanted, gone) for level in levels)


def _outlasts(pod: PodInfo, cap_s: int, now_s: float) -> bool:
    meta = pod.pod.metadata
    return (meta.deletion_grace_period_seconds or 0) > cap_s and seconds_of(meta.deletion_timestamp, 0) > now_s + cap_s


def _exceeds_guarantee(queue: TenantQueue, resources: Iterable[str], gone: Iterable[Charge]) -> bool:
    held = queue.placed.without([charge.load for charge in gone if queue in charge.queue.path]).amounts
    return any(held.get(name, 0) > queue.guarantee.get(name, 0) for name in resources)
