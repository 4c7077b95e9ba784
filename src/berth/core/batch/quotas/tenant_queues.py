"""Looks up tenant queues, the priorities and charges of their pods, and the size of the cluster."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.quotas import is_by_model
from berth.api.requests import PODS
from berth.core.batch.quotas.gang_nomination_rights import GangMinimum
from berth.core.batch.quotas.guarantee_coverage import PlacedUnit
from berth.core.batch.quotas.nominated_by_queue import NominatedByQueue
from berth.core.batch.quotas.pod_requests import is_device
from berth.core.batch.quotas.queue_sync import QueueSync
from berth.core.batch.quotas.reserved_guarantee import ReservedGuarantee
from berth.core.batch.quotas.tree import TenantQueue
from berth.core.batch.quotas.usage_history import Team
from berth.core.batch.quotas.usage_ledger import Charge
from berth.core.batch.quotas.usage_totals import ChargeStage, Demand, QuotaRequest
from berth.core.batch.quotas.value_types import Unit
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.table.changelog import Mark


class TenantQueues(QueueSync):
    """The base class of `Quotas` with the lookups that the checks of guarantees, limits and victims share.

    Attributes:
        gang: the gang that is being scheduled, inside the context `together`.
    """

    def __init__(self, cache: Cluster) -> None:
        super().__init__(cache, self.total)
        self.root = self._tree.root
        self._allocatable: dict[str, int] = {}
        self._nodes_version = -1  # the version for which `_allocatable` was computed
        self.nominated = NominatedByQueue(cache, self._tree, self._lookup, self.priority_of)
        self.reserved_guarantee = ReservedGuarantee(cache, self.nominated, self._loads, self.models)
        self.gang: GangMinimum | None = None

    def __iter__(self) -> Iterator[TenantQueue]:
        """Yield all queues but the root, each before its children, and siblings by name."""
        return self._tree.below(self.root)

    def get(self, name: str) -> TenantQueue | None:
        return self._tree.by_name.get(name)

    def queue_of(self, pod: Pod) -> TenantQueue | None:
        return self._lookup.queue_of(pod)

    def charged_queue_of(self, pod: Pod) -> TenantQueue | None:
        """Return the queue that counts a pod's usage once it runs. Unlike `queue_of`, this covers kube-scheduler's."""
        return self._lookup.charged_queue_of(pod)

    def named_namespaces(self) -> set[str]:
        """Return the namespaces that some queue names."""
        if (reader := self.reader) is None:
            return set()
        return {name for queue in self._tree.by_name.values() for name in reader.namespaces_named_by(queue.spec)}

    @property
    def usage_kinds(self) -> tuple[Kind[Any], ...]:
        """The kinds, besides pods, from which the queues' usage is computed."""
        reader = self.reader
        return tuple(filter(None, (reader.kind, reader.link_kind, RESOURCE_CLAIM))) if reader else ()

    def has_or_names_queue(self, pod: Pod) -> bool:
        """Return True if a pod is in a known queue, or names a queue that would have to exist."""
        leaf = self._lookup.leaf_of(pod)
        return self.queue_of(pod) is not None or bool(leaf and self.reader and self.reader.needs_queue(leaf))

    def refusal(self, pod: Pod) -> str:
        """Return why a pod may not use the queue that it names, such as a closed queue, or else an empty string."""
        return self._lookup.refusal(pod)

    def goes_by_priority(self, pod: Pod) -> bool:
        """Return True if plain priority preemption applies to a pod, instead of the quota rules.

        That is the case if no queue exists, if the pod is system-critical and has no queue, or if kube-scheduler places
        it. Pods in a queue never qualify, because tenants can name any PriorityClass.
        """
        if not self.is_on or self._lookup.ignores_queues(pod):
            return True
        return pod.priority >= SYSTEM_CRITICAL and self.queue_of(pod) is None

    def priority_of(self, pod: Pod) -> int:
        """Return the priority that a pod has inside its queue: that of its PodGroup's class, or else its own."""
        of_class = self._cache.groups.class_priority(pod)
        return pod.priority if of_class is None else of_class

    def preempting_priority_of(self, pod: Pod) -> int:
        """Return the priority below which a pod may preempt in its queue.

        A PodGroup's PriorityClass overrides the pod's priority. But a class with `preemptionPolicy: Never` cannot raise
        the result, so the pod can then preempt only below its own priority.
        """
        priority = self.priority_of(pod)
        group = self._cache.groups.of(pod) if priority > pod.priority else None
        return pod.priority if group and not group.spec.class_preempts else priority

    def branches(self, one: TenantQueue, other: TenantQueue) -> tuple[TenantQueue, TenantQueue]:
        """Return the two sibling queues at which the paths from the root to *one* and *other* diverge.

        For teams in two departments, the result is the two departments. For teams with the same parent, it is the teams
        themselves. If one queue is the other or its ancestor, the result has that ancestor twice.
        """
        if one.parent is other.parent:
            return one, other
        pairs = list(zip(reversed(one.path), reversed(other.path), strict=False))
        return next((pair for pair in pairs if pair[0] is not pair[1]), pairs[-1])

    def waiting(self, queue: TenantQueue) -> Iterator[Pod]:
        """Yield the pending pods of a queue that are not assumed, without those of its children."""
        pods = self._pending.under(queue.name).values()
        return (pod for pod in pods if self._cache.placed(pod.uid) is None and self.queue_of(pod) is queue)

    def mark(self) -> Mark:
        """Return the current position in the quota change log, to pass to `changed_since` later."""
        self.allocatable()
        return self._tree.mark

    def changed_since(self, mark: Mark | None) -> list[TenantQueue] | None:
        """Return the queues whose usage changed after *mark*, and their ancestors. None means any may have changed."""
        self.allocatable()
        return [] if mark == self._tree.mark else self._tree.changed_since(mark)

    def contested(self, demand: Demand) -> list[str]:
        """Return the names of the requested resources for which a job competes with other queues.

        These are the resources that some queue is guaranteed. If they include a device, only the devices are returned.
        So if GPUs and CPU are guaranteed, a job with 8 GPUs and 64 CPUs is measured by its GPUs.
        """
        named = [name for name in demand if name in self.root.guarantee]
        return list(filter(is_device, named)) or named

    def competing_teams(self, one: Pod, other: Pod) -> tuple[Team, Team] | None:
        """Return the two tenants whose fair-share scores decide which of two pending pods is scheduled first.

        A tenant is (queue name, namespace). For pods in different queues, the tenants are the sibling queues that
        contain the pods, with an empty namespace. For pods in one queue, the tenants are the pods' namespaces.

        Return None if scores do not apply: historical usage is disabled, the priorities differ, a pod has no queue, or
        both pods belong to the same tenant.
        """
        if not self.history.half_life_s or one.priority != other.priority:
            return None
        queue = self.queue_of(one)
        second = self.queue_of(other)
        if queue is None or second is None:
            return None
        if queue is second and self.history.splits(queue):
            teams = (queue.name, one.metadata.namespace), (queue.name, other.metadata.namespace)
        else:
            queue, second = self.branches(queue, second)
            teams = (queue.name, ""), (second.name, "")
        return None if teams[0] == teams[1] else teams

    def is_running(self, uid: PodUid) -> bool:
        """Return True if a pod is bound or assumed, and not terminating."""
        placed = self._cache.placed(uid)
        return placed is not None and placed.info.pod.metadata.deletion_timestamp is None

    def charge_of(self, uid: PodUid) -> Charge | None:
        """Return a pod's quota accounting record, or None unless it is placed in a queue and not terminating."""
        charge = self._ledger.charges.get(uid)
        return charge if charge and charge.stage is ChargeStage.RUNNING else None

    @property
    def has_terminating_pods(self) -> bool:
        return self.root.use is not self.root.booked

    def terminating(self) -> list[Charge]:
        """Return the quota accounting records of the terminating pods that are not overdue."""
        return self._ledger.terminating()

    def placed_units(self, queue: TenantQueue) -> Sequence[PlacedUnit]:
        """Return all pods and gangs that run directly in a queue, whether within guarantee or borrowing."""
        return self.coverage.units(queue)

    def borrowed(self, at: TenantQueue) -> Sequence[PlacedUnit]:
        """Return the running pods and gangs in the subtree *at* that no guarantee in that subtree covers.

        They are in the order in which they would get the guarantee: roughly, highest priority and then oldest first.
        """
        return self.coverage.borrowed(at)

    def is_borrowing(self, uid: PodUid) -> bool:
        """Return whether a pod runs outside the guarantee of its own queue."""
        charge = self.charge_of(uid)
        return charge is not None and self.coverage.is_borrowed(uid, charge.queue)

    def total(self, resource: str) -> int:
        """Return the cluster's allocatable amount of a resource, or the sum of all guarantees if that amount is 0."""
        return self.allocatable().get(resource) or self.root.guarantee.get(resource, 0)

    def allocatable(self) -> dict[str, int]:
        if self._nodes_version != self.models.version:
            self._nodes_version = self.models.version
            table = self._cache.table
            sums = table.allocatable.sum(axis=1, dtype=np.float64).tolist()  # int64 could overflow
            amounts = dict(zip(table.resources(), sums, strict=False))
            amounts[PODS] = table.allowed_pods.sum(dtype=np.float64)
            amounts.update(self.models.sums(table.allocatable))
            allocatable = {name: int(amount) for name, amount in amounts.items() if amount > 0}
            if allocatable != self._allocatable:
                self._allocatable = allocatable
                self._tree.touch_all()
        return self._allocatable

    def requested(self, resource: str) -> int:
        """Return the total requests for a resource on all nodes, including those of pods without a queue."""
        table = self._cache.table
        if self.models and is_by_model(resource):
            return self.models.sums(table.requested)[resource]
        index = table.resource_index(resource)
        return int((table.pod_count if index is None else table.requested[index]).sum(dtype=np.float64))

    def uncounted(self, unit: Unit) -> list[QuotaRequest]:
        charges = self._ledger.charges
        if len(unit.pods) == 1:
            return [] if unit.pods[0].uid in charges else unit.loads
        return [load for pod, load in zip(unit.pods, unit.loads, strict=True) if pod.uid not in charges]

    def placed_among(self, uids: Iterable[PodUid]) -> list[Charge]:
        charges = (self._ledger.charges.get(uid) for uid in dict.fromkeys(uids))
        return [charge for charge in charges if charge is not None and charge.stage is not ChargeStage.NOMINATED]

    def together(self, members: Sequence[PodInfo]) -> GangMinimum:
        charges = filter(None, (self._ledger.charges.get(member.uid) for member in members))
        nominated = {charge.info.uid for charge in charges if charge.stage is ChargeStage.NOMINATED}
        return GangMinimum(self, self._cache.groups, members, nominated)
