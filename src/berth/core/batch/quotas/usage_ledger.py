"""Charges each bound, assumed or nominated pod to its tenant queue and to all ancestors of that queue.

To charge a pod is to add its requests to a queue's usage. Pods of all schedulers are charged. A node reservation, which
in-memory pods represent, is charged only in two cases: if it is for a gang that may restart as a whole, or for a
running job's future members, such as Spark executors.

A pod that is stuck in termination, for example on a dead node, stops being charged once it is *overdue*. As for a
ResourceQuota, that is one grace period after its deletion timestamp.
"""

import heapq
import math
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import NamedTuple

from berth.api.meta import PodUid
from berth.api.quantity import QuantityError
from berth.core.batch.quotas.gpu_models import GpuModels
from berth.core.batch.quotas.pod_requests import QuotaRequests, claim_keys
from berth.core.batch.quotas.queue_lookup import PodIndex, QueueLookup
from berth.core.batch.quotas.tree import QueueTree, TenantQueue
from berth.core.batch.quotas.usage_history import UsageHistory
from berth.core.batch.quotas.usage_totals import ChargeStage, ClaimKey, QuotaRequest, UsageTotal
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pod_deadlines import may_end, overdue_at_s
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.virtual_pods import takes_quota


class Charge(NamedTuple):
    """The record of one pod's usage in a queue. *is_lasting* marks a pod that never finishes, such as a service."""

    info: PodInfo
    queue: TenantQueue
    load: QuotaRequest
    stage: ChargeStage
    is_lasting: bool


class UsageLedger:
    """Records how much quota each pod uses in which queue (its `Charge`), and alone updates the queues' usage totals.

    Attributes:
        charges: the record of each pod that is charged to a queue.
        index: all bound, assumed and nominated pods, including those without a queue, by the objects they depend on.
        changed: called with a pod's old and new record when the record changes. None means that the pod has no record.
    """

    def __init__(
        self,
        pods: Cluster,
        tree: QueueTree,
        lookup: QueueLookup,
        loads: QuotaRequests,
        history: UsageHistory,
        models: GpuModels,
    ) -> None:
        self._models = models
        self._pods = pods
        self._history = history
        self._tree = tree
        self._lookup = lookup
        self._loads = loads
        loads.node_sizes.changed = self._sizes_changed
        self.charges: dict[PodUid, Charge] = {}
        self.index = PodIndex[None]()
        self.changed: Callable[[Charge | None, Charge | None], None] = lambda _old, _new: None
        self._overdue_at: list[tuple[float, PodUid]] = []  # a heap; most pods are gone before they are overdue

    @property
    def next_overdue_s(self) -> float:
        while self._overdue_at and self._overdue_at[0][1] not in self.charges:
            heapq.heappop(self._overdue_at)
        return self._overdue_at[0][0] if self._overdue_at else math.inf

    def terminating(self) -> list[Charge]:
        """Return the usage records of the terminating pods, by name."""
        found = {uid: self.charges[uid] for _, uid in self._overdue_at if uid in self.charges}
        return sorted(found.values(), key=lambda charge: charge.info.key)

    def drop_overdue(self) -> None:
        while self._overdue_at and self.next_overdue_s <= self._history.now_s:
            self.count(heapq.heappop(self._overdue_at)[1])
            # Retry preemptors, because part of a guarantee may have been saved for this pod's replacement.
            self._pods.preemptions.retry_at_s = self._history.now_s

    def all_uids(self) -> list[PodUid]:
        infos = [*(placed.info for placed in self._pods.placed_pods()), *self._pods.nominations.pods()]
        return list(dict.fromkeys(pod.uid for pod in infos))

    def charges_in(self, queue: TenantQueue) -> Iterator[Charge]:
        """Yield the usage record of each pod that is charged directly to *queue*, and not to one of its descendants."""
        return (charge for charge in self._charges_under(queue.name) if charge.queue is queue)

    def pod_changed(self, uid: PodUid) -> None:
        """Update the quota usage recorded for a pod.

        An update that cannot affect the usage, such as a new condition or the confirmation of a binding, leaves the
        queues' totals alone. A terminating pod is always recounted.
        """
        info, stage = self._pod_and_stage(uid)
        old = self.charges.get(uid)
        # A terminating pod is always recounted, because its grace period may have been shortened.
        is_new_stage = old is None or stage is not old.stage or stage is ChargeStage.TERMINATING
        if (
            old is None
            or info is None
            or is_new_stage
            or not _has_same_quota_inputs(old.info, info)
            or self._has_moved(info)
        ):
            self._count(uid, info, stage)
        else:
            new = self.charges[uid] = Charge(info, old.queue, old.load, stage, old.is_lasting)
            self.changed(old, new)

    def _has_moved(self, info: PodInfo) -> bool:
        return bool(self._models) and info.uid not in self.index.under(_node_key(self._models.node_name_of(info)))

    def node_changed(self, name: str) -> None:
        for uid in list(self.index.under(_node_key(name))):
            self.count(uid)

    def count(self, uid: PodUid) -> None:
        """Recompute a pod's queue and quota usage from the cluster cache, and update the queues' totals."""
        self._count(uid, *self._pod_and_stage(uid))

    def _count(self, uid: PodUid, info: PodInfo | None, stage: ChargeStage) -> None:
        new = None
        if info is None or stage is ChargeStage.NOMINATED:
            self._lookup.release(uid)
        else:
            self._lookup.admit(info.pod, is_assumed=self._pods.is_assumed(uid))
        if info is None:
            self.index.drop(uid)
        else:
            pod = info.pod
            leaf = self._lookup.leaf_of(pod)
            keys = self._lookup.keys_of(pod, leaf)
            if self._models:
                keys += (_node_key(self._models.node_name_of(info)),)
            self.index.put(uid, (*keys, *dict.fromkeys(claim_keys(pod))) if pod.spec.resource_claims else keys, None)
            new = self._charge(info, self._lookup.queue_named(leaf, pod), stage)
        self._set_charge(uid, new)

    def take_out(self, uids: Iterable[PodUid]) -> None:
        """Subtract some pods from their queues' usage, until `count` is called for them again."""
        for uid in uids:
            self._set_charge(uid, None)

    def clear(self) -> None:
        self.charges.clear()
        self._history.clear_use()
        self.index = PodIndex()
        for queue in (self._tree.root, *self._tree.by_name.values()):
            queue.use = queue.placed = queue.booked = UsageTotal()
            queue.lasting = UsageTotal()
            queue.priorities.clear()
        self._tree.touch_all()

    def claim_changed(self, key: ClaimKey) -> None:
        """Update the quota usage of all pods that use the ResourceClaim *key*, after its device count may have changed.

        Only this claim is recomputed. A full recount would also read each pod's other claims, which may be thousands.
        """
        users = self._charges_under(key)
        first = next(users, None)
        if first is None:
            return
        devices = self._models.demand_on(self._models.by_node(first.info), self._loads.devices(key))
        if devices == first.load.claims[key]:
            return
        charges = [first, *users]
        for charge in charges:
            self._add(charge._replace(load=QuotaRequest({}, {key: charge.load.claims[key]})), -1)
        for other in charges:
            other.load.claims[key] = devices
            self._add(other._replace(load=QuotaRequest({}, {key: devices})), 1)
            self.changed(None, other)

    def _sizes_changed(self) -> None:
        for key in {key for charge in self.charges.values() for key in charge.load.claims}:
            self.claim_changed(key)
        self._tree.touch_all()

    def is_current(self, uid: PodUid) -> bool:
        """Return True if the quota usage recorded for a pod matches what the cluster cache gives when recomputed."""
        info, stage = self._pod_and_stage(uid)
        wanted = None if info is None else self._charge(info, self._lookup.queue_of(info.pod), stage)
        return self.charges.get(uid) == wanted

    def differences(self) -> list[str]:
        """Recompute all usage as a consistency check, and return a message for each stored total that differs."""
        sums: dict[TenantQueue, list[Charge]] = {queue: [] for queue in (self._tree.root, *self._tree.by_name.values())}
        for info, stage in map(self._pod_and_stage, self.all_uids()):
            if info is not None and (charge := self._charge(info, self._lookup.queue_of(info.pod), stage)):
                for queue in (*charge.queue.path, self._tree.root):
                    sums[queue].append(charge)
        found = []
        for queue, charges in sums.items():
            for stored, left_out in (
                (queue.use, ChargeStage.TERMINATING),
                (queue.placed, ChargeStage.NOMINATED),
                (queue.booked, None),
            ):
                fresh = UsageTotal(charge.load for charge in charges if charge.stage is not left_out).amounts
                if stored.amounts != fresh:
                    found.append(
                        f"queue {queue.name or '(root)'}: counted {stored.amounts}, the pods add up to {fresh}"
                    )
        return found

    def _charges_under(self, key: Hashable) -> Iterator[Charge]:
        return (self.charges[uid] for uid in self.index.under(key) if uid in self.charges)

    def _pod_and_stage(self, uid: PodUid) -> tuple[PodInfo | None, ChargeStage]:
        """Return a pod as the cluster cache has it, and its stage. The pod is None if it must not be charged."""
        if (placed := self._pods.placed(uid)) is not None:
            is_terminating = placed.info.pod.metadata.deletion_timestamp is not None
            if is_terminating and overdue_at_s(placed.info.pod) <= self._history.now_s:
                return None, ChargeStage.TERMINATING
            return placed.info, ChargeStage.TERMINATING if is_terminating else ChargeStage.RUNNING
        info = self._pods.nominations.info_of(uid)
        counts = info is not None and takes_quota(info.pod) and not info.pod.metadata.deletion_timestamp
        return info if counts else None, ChargeStage.NOMINATED

    def _charge(self, info: PodInfo, queue: TenantQueue | None, stage: ChargeStage) -> Charge | None:
        if queue is None:
            return None
        try:
            load = self._loads.of(info)
        except QuantityError:  # such a pod is only nominated; its attempt reports the error
            return None
        if self._models:
            model = self._models.by_node(info)
            if model is None and stage is ChargeStage.NOMINATED:
                return None  # its node is gone, so it must pass the limit of whichever model it gets
            load = self._models.load_on(model, load)
        return Charge(info, queue, load, stage, not may_end(info.pod))

    def _set_charge(self, uid: PodUid, new: Charge | None) -> None:
        old = self.charges.pop(uid, None)
        self.changed(old, new)
        if new is not None:
            self.charges[uid] = new
            if new.stage is ChargeStage.TERMINATING:
                heapq.heappush(self._overdue_at, (overdue_at_s(new.info.pod), uid))
            if old is not None and old[1:] == new[1:]:
                return
            self._add(new, 1)
        if old is not None:
            self._add(old, -1)

    def _add(self, charge: Charge, sign: int) -> None:
        info, leaf, load, stage, is_lasting = charge
        if stage is ChargeStage.RUNNING and (count := leaf.priorities.pop(info.priority, 0) + sign):
            leaf.priorities[info.priority] = count
        for queue in leaf.path:
            queue.count(load, stage, sign)
            if is_lasting:
                queue.lasting.count(load, sign)
        self._tree.root.count(load, stage, sign)
        self._tree.touch(leaf)
        if stage is not ChargeStage.TERMINATING:
            self._history.count(leaf, info.pod.metadata.namespace, load, sign)


def _node_key(name: str) -> Hashable:
    """Return the `PodIndex` key for a node: a 1-tuple, which cannot collide with a queue name or a claim's key."""
    return (name,)


def _has_same_quota_inputs(old: PodInfo, new: PodInfo) -> bool:
    """Return True if two versions of a pod are certain to have the same queue, owners and quota requests."""
    before = old.pod.metadata
    after = new.pod.metadata
    has_same_names = before.labels == after.labels and before.annotations == after.annotations
    has_same_owners = before.owner_references == after.owner_references
    return has_same_names and has_same_owners and old.facts is new.facts and not new.pod.spec.resource_claims
