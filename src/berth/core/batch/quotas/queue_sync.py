"""The event handlers that keep tenant queues and their usage in sync with the cluster cache.

While no queue exists, no pod handler is registered, so clusters without quotas do not pay for the accounting.
"""

import heapq
from collections.abc import Callable, Hashable, Iterator
from operator import attrgetter
from typing import Any, Final

from berth.api.dra import DeviceClass, ResourceClaim
from berth.api.meta import PodUid
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.batch.quotas.gpu_models import GpuModels
from berth.core.batch.quotas.guarantee_coverage import GuaranteeCoverage
from berth.core.batch.quotas.pod_requests import QuotaRequests
from berth.core.batch.quotas.queue_lookup import PodIndex, QueueLookup, link_key, namespace_key
from berth.core.batch.quotas.queue_spec import QueueSpec, QueueSpecError, Reader
from berth.core.batch.quotas.tree import QueueTree, TenantQueue
from berth.core.batch.quotas.usage_history import UsageHistory
from berth.core.batch.quotas.usage_ledger import UsageLedger
from berth.core.batch.quotas.usage_totals import Demand, add
from berth.core.cluster.cache import Cluster
from berth.core.cluster.change_feed import Change, Feed
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.stores.kinds import DEVICE_CLASS, RESOURCE_SLICE
from berth.core.cluster.table.changelog import Mark

_MAX_DUPLICATES: Final = 16  # duplicate objects to report per queue; each report costs an event
# A change of any other field moves no queue and no pod.
_hierarchy_fields: Final = attrgetter("parent", "namespaces", "source")


class QueueSync:
    """The base class of `Quotas` that updates queues and usage when pods, nodes or quota objects change.

    Attributes:
        is_on: True while at least one queue exists.
        strict: apply scheduler-plugins' semantics, in which the sum of all guarantees also bounds the total usage.
        moves: publishes `(pod, pod)` when a change of another object moves a pending pod to a different queue.
        spec_changes: publishes the old and new spec of a changed queue.
        fault_changes: publishes validation errors of quota objects as they appear and disappear.
    """

    def __init__(self, cache: Cluster, total: Callable[[str], int]) -> None:
        self.is_on = False
        self.strict = False
        self.moves = Feed(tuple)
        self.spec_changes = Feed(lambda: (queue.spec for queue in self._tree.by_name.values()))
        self.fault_changes = Feed(self.faults)
        self._cache = cache
        self.models = GpuModels(cache)
        self._tree = QueueTree(self.models.guarantee_of)
        self._lookup = QueueLookup(
            cache.objects, self._tree, cache.groups.owners_group_of, cache.attached(ProfileOwners)
        )
        self._loads = QuotaRequests(cache.objects, cache.device_claims, cache.device_classes)
        self.history = UsageHistory(self._tree, total)
        self._ledger = UsageLedger(cache, self._tree, self._lookup, self._loads, self.history, self.models)
        self.coverage = GuaranteeCoverage(self._tree, self._ledger, cache.groups)
        self._ledger.changed = self.coverage.charge_changed
        self._reserves = Reserves(self._tree)
        self._pending = PodIndex[Pod]()
        self._specs: dict[str, dict[tuple[str, str], QueueSpec]] = {}  # by queue, then by object
        self._errors: dict[str, tuple[QueueSpecError, ...]] = {}

    @property
    def reader(self) -> Reader | None:
        return self._lookup.reader

    def switch(self, reader: Reader | None, *, strict: bool = False) -> None:
        """Select the API from which tenant queues are read, such as ElasticQuota. A *reader* of None disables quotas.

        The queues and their usage are rebuilt at once from the cached objects and pods. *strict* selects the semantics
        of scheduler-plugins, in which the sum of all guarantees also caps the total usage.
        """
        self.coverage.forget()  # the profiles decide which pods form a group
        if reader is not self.reader:
            for feed, changed in self._subscriptions():
                feed.unfollow(changed)
            for name in list(self._specs):
                del self._specs[name]
                self._reconcile(name)
            self.strict = strict
            self._lookup.reader = reader
            self._lookup.clear_cache()
            self._loads.classes_changed()
            for feed, changed in self._subscriptions():
                feed.follow(changed)
        elif strict != self.strict:
            self.strict = strict
            self._tree.touch_all()
            if reader:
                for obj in self._cache.objects.list(reader.kind):
                    self._queue_object_changed(obj, obj)

    def set_half_life(self, half_life_s: float) -> None:
        """Set the half-life with which historical usage decays. 0 disables historical usage."""
        if half_life_s != self.history.half_life_s:
            self.history.set_half_life(half_life_s)
            self._count_all()

    def set_model_label(self, label: str) -> None:
        """Set the node label that identifies GPU models. An empty label disables per-model quotas."""
        if self.models.configure(label, (queue.spec for queue in self._tree.by_name.values())):
            for queue in self._tree.by_name.values():
                self._tree.update(queue.spec)
            self._count_all()

    def advance(self, now_s: float) -> None:
        """Advance the clock, and release the quota of pods stuck in termination. Call this before each event."""
        if now_s // 1 != self.history.now_s // 1:
            self._lookup.clear_cache()  # or it would keep deleted pods in memory
        self.history.advance(now_s)
        if self.is_on:
            self._ledger.drop_overdue()

    @property
    def next_timer_s(self) -> float:
        """The next time at which `advance` releases the quota of a pod that is stuck in termination."""
        return self._ledger.next_overdue_s

    def faults(self) -> list[QueueSpecError]:
        return [error for _, errors in sorted(self._errors.items()) for error in errors]

    def faults_of(self, queue: TenantQueue) -> tuple[QueueSpecError, ...]:
        return self._errors.get(queue.name, ())

    def pod_changed(self, uid: PodUid) -> None:
        self._ledger.pod_changed(uid)

    def node_changed(self, name: str, old: Node | None) -> None:
        if self.models and self.models.of_node(old) != self.models.of_node(self._cache.node(name)):
            self._ledger.node_changed(name)

    def annotations_for(self, pod: Pod) -> dict[str, str]:
        return self._lookup.annotations_for(pod)

    def pending_changed(self, old: Pod | None, new: Pod | None) -> None:
        if old is not None and (new is None or new.uid != old.uid):
            self._pending.drop(old.uid)
        if new is not None:
            self._pending.put(new.uid, self._lookup.keys_of(new, self._lookup.leaf_of(new)), new)

    def differences(self) -> list[str]:
        return self._ledger.differences() if self.is_on else []

    def is_current(self, uid: PodUid) -> bool:
        return self._ledger.is_current(uid)

    def _count_all(self) -> None:
        self._ledger.clear()
        self.coverage.forget()
        self._pending = PodIndex()
        if not self.is_on:
            self._lookup.release_all()
        else:
            for uid in self._ledger.all_uids():
                self._ledger.count(uid)
            for pod in self._cache.unscheduled.values():
                self.pending_changed(None, pod)

    # -- objects ----------------------------------------------------------------------------------------------------

    def _subscriptions(self) -> Iterator[tuple[Feed, Change]]:
        """Yield each change feed to subscribe to, with its handler.

        Quota objects come last, because the other handlers have almost nothing to do until a queue exists.
        """
        if (reader := self.reader) is not None:
            yield self._cache.device_claims.feed, self._claim_changed
            yield self._cache.objects.feed(RESOURCE_SLICE), self._loads.node_sizes.slice_changed
            yield self._cache.objects.feed(DEVICE_CLASS), self._class_changed
            if reader.link_kind is not None:
                yield self._cache.objects.feed(reader.link_kind), self._link_changed
            yield self._cache.objects.feed(reader.kind), self._queue_object_changed

    def _claim_changed(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        if self.is_on and (claim := new or old):
            self._ledger.claim_changed((claim.metadata.namespace, claim.metadata.name))

    def _class_changed(self, old: DeviceClass | None, new: DeviceClass | None) -> None:
        self._loads.node_sizes.forget()
        if any(version and version.spec.extended_resource_name for version in (old, new)):
            self._loads.classes_changed()
            self._count_all()

    def _link_changed(self, old: Any, new: Any) -> None:
        meta = (new or old).metadata
        key = link_key(meta.namespace, meta.name)
        reader = self.reader
        if reader is None or not self.is_on or (old and new and self._names_same_queue(old, new)):
            return
        self._recount(key)
        pending = self._pending.under(key).values()
        moved = [pod for pod in pending if reader.leaf_of(pod, old) != reader.leaf_of(pod, new)]
        for pod in moved:
            self.pending_changed(pod, pod)
        self._publish_moves(moved)

    def _names_same_queue(self, old: Any, new: Any) -> bool:
        """Return True if a PodGroup update cannot change its pods' queue, as with the frequent status updates."""
        before = old.spec, old.metadata.labels, old.metadata.annotations
        return bool(before == (new.spec, new.metadata.labels, new.metadata.annotations))

    def _queue_object_changed(self, old: Any, new: Any) -> None:
        spec = self.reader.read(new or old, strict=self.strict) if self.reader else None
        if spec is None:
            return
        key = spec.source.namespace, spec.source.name
        specs = self._specs.setdefault(spec.name, {})
        before = specs.pop(key, None)
        if new is not None:
            specs[key] = spec
        elif not specs:
            del self._specs[spec.name]
        if before != specs.get(key):
            self._reconcile(spec.name)

    def _reconcile(self, name: str) -> None:
        """Create, update or delete the queue *name* to match its oldest API object, and notify subscribers."""
        queue = self._tree.by_name.get(name)
        old = None if queue is None else queue.spec
        new = next(iter(self._oldest_specs(name)), None)
        names = [name]
        moved = []
        self.history.touch(queue)
        if old is None or new is None or _hierarchy_fields(old) != _hierarchy_fields(new):
            names = self._tree.dependents(name)
            moved = [*self._rebuild(names, new), *self._sync_namespace_defaults()]
            for parent in filter(None, (self._tree.by_name.get(spec.parent) for spec in (old, new) if spec)):
                for ancestor in parent.path:  # a queue's pods move to its children, once it has any
                    self._recount(ancestor.name)
        elif old != new:
            self._tree.update(new)
        if old != new:
            self.set_model_label(self.models.label)
            self.coverage.forget()
            self._reserves.queue_changed(name)
            self.history.touch(self._tree.by_name.get(name))
            self.spec_changes.publish(old, new)
        self._publish_moves(moved)
        for dependent in names:
            self._publish_errors(dependent)

    def _oldest_specs(self, name: str) -> list[QueueSpec]:
        specs = self._specs.get(name, {}).values()
        return heapq.nsmallest(1 + _MAX_DUPLICATES, specs, key=lambda spec: (spec.created, spec.source.name))

    def _rebuild(self, names: list[str], spec: QueueSpec | None) -> list[Pod]:
        """Add, move or remove the queue ``names[0]``, and return the pending pods whose queue changed.

        The other *names* are its descendants, whose pods are recounted too. A *spec* of None removes the queue.
        """
        uids = [uid for name in names for uid in self._ledger.index.under(name)]
        before = {uid: self._lookup.queue_of(pod) for name in names for uid, pod in self._pending.under(name).items()}
        self._ledger.take_out(uids)
        self._tree.replace(names[0], spec)
        if not self.is_on:
            self.is_on = True
            self._cache.pod_event_handlers.append(self)
            self._count_all()
        else:
            for uid in uids:
                self._ledger.count(uid)
        pending = list({uid: pod for name in names for uid, pod in self._pending.under(name).items()}.values())
        for pod in pending:
            self.pending_changed(pod, pod)
        if not self._tree.by_name:
            self.is_on = False
            self._cache.pod_event_handlers.remove(self)
            self._count_all()
        return [pod for pod in pending if self._lookup.queue_of(pod) is not before.get(pod.uid)]

    def _sync_namespace_defaults(self) -> list[Pod]:
        """Recount the pods of each namespace whose default queue changed, and return the pending ones."""
        pending: list[Pod] = []
        for key in map(namespace_key, self._lookup.update_namespace_defaults()):
            self._recount(key)
            pending += self._pending.under(key).values()
        for pod in pending:
            self.pending_changed(pod, pod)
        return pending

    def _recount(self, key: Hashable) -> None:
        for uid in list(self._ledger.index.under(key)):
            self._ledger.count(uid)

    def _publish_moves(self, moved: list[Pod]) -> None:
        for pod in sorted(moved, key=lambda pod: pod.key):
            self.moves.publish(pod, pod)

    def _publish_errors(self, name: str) -> None:
        before = self._errors.pop(name, ())
        now: tuple[QueueSpecError, ...] = ()
        if (queue := self._tree.by_name.get(name)) is not None:
            first = queue.spec.source
            problem = f"must have only one {first.kind}; the oldest one, {first.name}, counts and this one is ignored"
            duplicates = (
                QueueSpecError(spec.source, "metadata.namespace", name, problem)
                for spec in self._oldest_specs(name)[1:]
            )
            now = (*queue.spec.faults, *filter(None, [queue.fault]), *duplicates)
        if now:
            self._errors[name] = now
        for error in before:
            if error not in now:
                self.fault_changes.publish(error, None)
        for error in now:
            if error not in before:
                self.fault_changes.publish(None, error)


class Reserves:
    """Tracks the unused part of each queue's reserve (Volcano's `guarantee.resource`), which nobody may borrow.

    A parent's reserve includes those of its children. The totals are updated lazily from the tree's change log. An
    instance is falsy while no queue has a reserve.
    """

    def __init__(self, tree: QueueTree) -> None:
        self._tree = tree
        self._mark: Mark | None = None
        self._with_reserve: set[str] = set()
        self._idle: dict[TenantQueue, Demand] = {}
        self._idle_below: dict[TenantQueue, dict[str, int]] = {}

    def __bool__(self) -> bool:
        return bool(self._with_reserve)

    def queue_changed(self, name: str) -> None:
        self._with_reserve.discard(name)
        self._idle.clear()
        self._idle_below.clear()
        if (queue := self._tree.by_name.get(name)) and any(queue.spec.reserved.values()):
            self._with_reserve.add(name)

    def idle_with(self, leaf: TenantQueue, resource: str, added: int, at: TenantQueue) -> int:
        """Return the unused reserves of the queues below *at*, if the usage of the queue *leaf* grew by *added*.

        A reserve is Volcano's `guarantee.resource`, which other queues cannot borrow even while it is idle. *at* is an
        ancestor of *leaf*, or the root. For example, *leaf* reserves 8 GPUs and uses 2, and an idle sibling reserves 4.
        With 1 GPU added, the result is 5 + 4 = 9.
        """
        self._refresh()
        change = 0
        for queue in leaf.path[: len(leaf.path) - len(at.path)]:
            below = self._idle_below.get(queue, {}).get(resource, 0) + change
            change = max(below, _unused(queue, resource) - added) - self._idle.get(queue, {}).get(resource, 0)
        return self._idle_below.get(at, {}).get(resource, 0) + change

    def _refresh(self) -> None:
        changed = self._tree.changed_since(self._mark)
        self._mark = self._tree.mark
        if changed is None:
            changed = list({level for name in self._with_reserve for level in self._tree.by_name[name].path})
        for queue in sorted(changed, key=lambda each: -len(each.path)):
            if queue.parent is not None:
                below = self._idle_below.get(queue, {})
                idle = {name: max(below.get(name, 0), _unused(queue, name)) for name in (*below, *queue.spec.reserved)}
                total = self._idle_below.setdefault(queue.parent, {})
                add(total, self._idle.get(queue, {}), -1)
                add(total, idle)
                self._idle[queue] = idle


def _unused(queue: TenantQueue, resource: str) -> int:
    return queue.spec.reserved.get(resource, 0) - queue.booked.amounts.get(resource, 0)
