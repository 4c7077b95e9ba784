"""Applies watch events to the scheduler cache, and then to the scheduling queue.

The cache comes first, so that queueing hints find the changed object there.

Source: k8s pkg/scheduler/eventhandlers.go.
"""

import logging
from typing import Any, Final

from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.api.node import Node
from berth.api.placeholders import is_placeholder
from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.api.resize import RESIZE_PREEMPTION, is_resize_deferred
from berth.core.cluster.cache import CacheError
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.table.nodes import zone_key
from berth.core.framework.events import (
    ASSIGNED_POD_ADD,
    ASSIGNED_POD_DELETE,
    NODE_ADD,
    NODE_DELETE,
    Action,
    ClusterEvent,
    Resource,
)
from berth.core.framework.traits import Checks
from berth.core.log_lines import eventhandlers
from berth.core.queueing.cluster_events import detect_node_changes, detect_pod_changes
from berth.core.scheduling.binding_cycle import POD_IS_GONE, Bindings
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.evicting.evictions import Evictions
from berth.core.scheduling.resizes import sync_resize
from berth.core.scheduling.spread_waits import retry_if_spread_wait_changed
from berth.core.scheduling.wakeups import wake_pods

_LOG = logging.getLogger(__name__)

# A node is usable again after kubelet rejections. It counts as a new node, so that the pods that other filters
# rejected are requeued too: they may be able to preempt there.
_NODE_OPENED: Final = ClusterEvent(Resource.NODE, Action.ADD, "NodeReopened")


class EventHandlers:
    """Applies watch events for pods, nodes and other objects to the cache, and requeues the pods that they may help.

    An update event carries only the new object. The handlers look up the previous version in the cache.
    """

    def __init__(self, core: CoreState, bindings: Bindings, evictions: Evictions) -> None:
        self._core = core
        self._bindings = bindings
        self._evictions = evictions
        self._cluster = core.cluster
        self._queue = core.queue
        self._profiles = core.profiles
        self._others = bindings.others
        self._kubelet_rejections = core.cluster.attached(KubeletRejections)
        self._handles_resizes = core.features.enabled(RESIZE_PREEMPTION)
        self._now = core.observer.stopwatch
        self._handled = core.observer.event_handled
        unscheduled = Resource(core.features.behaviours.unscheduled_pod_event_resource)
        self._add_label, self._update_label, self._delete_label = (
            ClusterEvent(unscheduled, action).label for action in (Action.ADD, Action.UPDATE, Action.DELETE)
        )

    def updated(self, kind: Kind[Any], new: Any) -> None:
        if kind is not POD or new.spec.node_name:
            self._cluster.watch_version += 1
        if kind is POD:
            self._pod_updated(new)
        elif kind is NODE:
            self._node_updated(new)
        else:
            self._object_changed(kind, self._cluster.objects.get(kind, new.metadata.name, new.metadata.namespace), new)

    def deleted(self, kind: Kind[Any], old: Any) -> None:
        self._cluster.watch_version += 1
        if kind is POD:
            self._pod_deleted(old)
        elif kind is NODE:
            self._node_deleted(old)
        else:
            self._object_changed(kind, old, None)

    # -- pods -----------------------------------------------------------------------------------------------------

    def _pod_updated(self, new: Pod) -> None:
        if new.spec.scheduling_gates and is_placeholder(new):
            self._cluster.placeholders[new.key] = new
            self._others.placeholders.updated(new)
            return
        if self._cluster.placeholders and new.key in self._cluster.placeholders:  # its scheduling gate was removed
            del self._cluster.placeholders[new.key]
            self._others.placeholders.updated(new)
        old = self._cluster.newest(new)
        if new.metadata.deletion_timestamp is not None:
            self._cluster.preemptions.pod_terminates(new.uid)
        if old is None or not old.spec.node_name:
            if new.spec.node_name:
                self._pod_bound(old, new)
            else:
                self.pending_pod_updated(old, new)
        elif new.spec.node_name:
            self._bound_pod_updated(old, new)
        else:  # a restored etcd may have lost the binding
            self._pod_deleted(old)
            self.pending_pod_updated(None, new)

    def pending_pod_updated(self, old: Pod | None, new: Pod) -> None:
        start_s = self._now()
        self._cluster.show_pending(new)
        if new.spec.scheduler_name not in self._profiles.by_name:
            self._foreign_pod_updated(old, new)
        elif old is None:
            eventhandlers.pod_added(new, has_node=False)
            self._queue.add(self._cluster.info(new))
            self._handled(self._add_label, self._now() - start_s)
        else:
            eventhandlers.pod_updated(new, has_node=False)
            if old.metadata.resource_version != new.metadata.resource_version:
                self._own_pod_updated(old, new)
            elif old.raw != new.raw:
                self._queue.replace(new)
            self._handled(self._update_label, self._now() - start_s)

    def _own_pod_updated(self, old: Pod, new: Pod) -> None:
        if not self._cluster.is_assumed(new.uid):
            self._queue.update(old, self._cluster.info(new))
            retry_if_spread_wait_changed(self._core, old, new)
            if old.status.nominated_node_name not in ("", new.status.nominated_node_name):
                self._nomination_ended(old)
        elif old.metadata.deletion_timestamp is None and new.metadata.deletion_timestamp is not None:
            self._assumed_pod_deleted(new.uid)
        else:  # a binding that takes long writes its node into the status
            self._placed_elsewhere(old, new.status.nominated_node_name)

    def _foreign_pod_updated(self, old: Pod | None, new: Pod) -> None:
        """Track a pending pod of another scheduler, which may be nominated or compete with Berth's pods for a node."""
        before = self._cluster.nominations.node_of(new.uid) or ""
        if before != new.status.nominated_node_name:
            self._cluster.nominations.add(self._cluster.info(new))
            if before and old is not None:
                self._nomination_ended(old)
        self._others.pod_waits(new)

    def _pod_bound(self, pending: Pod | None, new: Pod) -> None:
        start_s = self._now()
        eventhandlers.pod_added(new, has_node=True)
        if pending is not None:
            self._cluster.remove_pending(pending)
            self._queue.delete(pending)
        try:
            self._cluster.add_pod(new)
        except QuantityError as fault:
            _LOG.error("pod %s appeared on node %s: %s", new.key, new.spec.node_name, fault)
        self._others.pod_bound(new, was_pending=pending is not None)
        if pending is not None and pending.spec.scheduler_name in self._profiles.by_name:
            eventhandlers.pod_deleted(pending, has_node=False)
            self._handled(self._delete_label, self._now() - start_s)
        if self._handles_resizes and is_resize_deferred(new):
            sync_resize(self._core, new)
        wake_pods(self._core, ASSIGNED_POD_ADD, None, new, spent_s=self._now() - start_s)
        if pending is not None:
            self._placed_elsewhere(pending, new.spec.node_name)

    def _placed_elsewhere(self, pending: Pod, node_name: str) -> None:
        """Requeue the pods that a nomination has blocked, if the nominated pod has gone to a different node instead.

        *pending* is the pod's earlier version with the nomination, and *node_name* the node that it got. kube-scheduler
        relies on the next pod deletion on any node. That may take long, and in Berth it would not requeue the jobs of
        tenant queues.
        """
        if pending.status.nominated_node_name not in ("", node_name):
            self._nomination_ended(pending)

    def _bound_pod_updated(self, old: Pod, new: Pod) -> None:
        start_s = self._now()
        eventhandlers.pod_updated(new, has_node=True)
        try:
            self._cluster.update_pod(new)
        except QuantityError as fault:
            _LOG.error("pod %s changed on node %s: %s", new.key, new.spec.node_name, fault)
        if self._kubelet_rejections.records and new.status.start_time and not old.status.start_time:
            self._pod_admitted(new)
        if new.metadata.deletion_timestamp != old.metadata.deletion_timestamp:
            self._others.pod_terminates(new)
        if self._handles_resizes and (is_resize_deferred(old) or is_resize_deferred(new)):
            sync_resize(self._core, new)
        spent_s = self._now() - start_s
        for event in detect_pod_changes(old, new, self._core.features.behaviours, self._cluster.rules):
            wake_pods(self._core, event, old, new, spent_s=spent_s)

    def _pod_deleted(self, pod: Pod) -> None:
        if self._cluster.placeholders and pod.key in self._cluster.placeholders:
            del self._cluster.placeholders[pod.key]
            self._others.pod_deleted(pod)
            self._others.on_resources_freed(pod.status.nominated_node_name)
            return
        start_s = self._now()
        self._cluster.preemptions.pod_deleted(pod.uid)
        known = self._cluster.newest(pod) or pod
        if known.spec.node_name:
            eventhandlers.pod_deleted(pod, has_node=True)
            if self._others.exist and (placed := self._cluster.placed(pod.uid)):
                self._others.on_resources_freed(placed.node_name, placed.info)
            if pod.metadata.deletion_timestamp is None and self._was_rejected_by_kubelet(known):
                self._core.observer.pod_refused_by_kubelet()
                self._pod_rejected_by_kubelet(known)
            try:
                self._cluster.remove_pod(pod)
            except CacheError as fault:
                _LOG.error("pod %s deleted: %s", pod.key, fault)
            if self._handles_resizes and is_resize_deferred(known):
                sync_resize(self._core, known)
            wake_pods(self._core, ASSIGNED_POD_DELETE, pod, None, spent_s=self._now() - start_s)
        elif pod.spec.scheduler_name in self._profiles.by_name:
            eventhandlers.pod_deleted(pod, has_node=False)
            self._pending_pod_deleted(pod)
            self._handled(self._delete_label, self._now() - start_s)
        else:
            self._pending_pod_deleted(pod)

    def _was_rejected_by_kubelet(self, ended: Pod) -> bool:
        """Return True if kubelet admission rejected a pod of Berth's that left the watch without being deleted.

        The watch excludes finished pods, so *ended* is the last version before the pod finished. An admitted pod would
        have a start time.
        """
        is_ours = ended.spec.scheduler_name in self._profiles.by_name
        is_unadmitted = ended.status.phase == "Pending" and ended.status.start_time is None
        return is_ours and is_unadmitted and self._cluster.node(ended.spec.node_name) is not None

    def _pod_rejected_by_kubelet(self, pod: Pod) -> None:
        has_filter = Checks.REFUSALS in self._profiles.by_name[pod.spec.scheduler_name].filter_for
        if has_filter and self._kubelet_rejections.is_on and (placed := self._cluster.placed(pod.uid)):
            self._kubelet_rejections.refused(placed.info, placed.node_name, self._core.tasks.now_s)

    def _pod_admitted(self, pod: Pod) -> None:
        placed = self._cluster.placed(pod.uid)
        if placed and self._kubelet_rejections.admitted(placed.info, placed.node_name):
            self._node_opened(pod.metadata.namespace, placed.node_name)

    def open_nodes(self) -> None:
        """End the expired node exclusions, and requeue the pods that may use those nodes again.

        If a node's kubelet rejects pods at admission, Berth excludes the node for a while for such pods of that
        namespace.
        """
        for namespace, name in self._kubelet_rejections.expire(self._core.tasks.now_s):
            self._node_opened(namespace, name)

    def _node_opened(self, namespace: str, name: str) -> None:
        node = self._cluster.node(name)
        wake_pods(self._core, _NODE_OPENED, None, node, lambda each: each.pod.metadata.namespace == namespace)

    def _pending_pod_deleted(self, pod: Pod) -> None:
        nominated = pod.status.nominated_node_name or self._cluster.nominations.node_of(pod.uid)
        self._cluster.remove_pending(pod)
        self._others.pod_deleted(pod)
        self._queue.delete(pod)
        if self._cluster.is_assumed(pod.uid):
            self._assumed_pod_deleted(pod.uid)
        elif nominated:
            self._nomination_ended(replace(pod, status=replace(pod.status, nominated_node_name=nominated)))

    def _assumed_pod_deleted(self, uid: PodUid) -> None:
        """Abort the binding of an assumed pod that is being deleted, and requeue the pods that may use its resources.

        A pod that waits in Permit is only rejected, because its binding cycle then removes it from the cache. Any other
        pod is removed from the cache immediately.
        """
        placed = self._cluster.placed(uid)
        waiting = self._core.waiting.get(uid)
        if placed is None:
            return
        if waiting is None or not waiting.reject("", "removed"):
            self._cluster.forget(placed.info, placed.node_name)
            self._bindings.cancel_pre_bind(uid, POD_IS_GONE)
        wake_pods(self._core, ASSIGNED_POD_DELETE, placed.info.pod, None)

    def _nomination_ended(self, pod: Pod) -> None:
        """Requeue the unschedulable pods that the ended nomination of *pod* may have blocked."""
        self._others.on_resources_freed(pod.status.nominated_node_name)
        counts = self._cluster.preemptions.policy.nomination_counts
        wake_pods(self._core, ASSIGNED_POD_DELETE, pod, None, lambda other: counts(pod, other.pod))

    # -- nodes and other objects ----------------------------------------------------------------------------------

    def _node_updated(self, new: Node) -> None:
        start_s = self._now()
        name = new.metadata.name
        old = self._cluster.node(name)
        (eventhandlers.node_added if old is None else eventhandlers.node_updated)(name)
        try:
            self._cluster.set_node(new)
        except QuantityError as fault:
            _LOG.error("node %s: status.allocatable: %s; its last good state stands", name, fault)
            return
        self._others.on_resources_freed(name)
        spent_s = self._now() - start_s
        if old is not None:
            for namespace in self._kubelet_rejections.node_updated(old, new):
                self._node_opened(namespace, name)
            for event in detect_node_changes(old, new, self._core.features.gates):
                wake_pods(self._core, event, old, new, spent_s=spent_s)
            return
        eventhandlers.node_known(name, zone_key(new.metadata.labels))
        wake_pods(self._core, NODE_ADD, None, new, spent_s=spent_s)
        if len(self._cluster.table) == 1:  # all pods in backoff failed because there was no node
            self._queue.end_backoffs(NODE_ADD)

    def _node_deleted(self, node: Node) -> None:
        name = node.metadata.name
        eventhandlers.node_deleted(name)
        wake_pods(self._core, NODE_DELETE, node, None)
        try:
            self._cluster.remove_node(name)
            eventhandlers.node_forgotten(name, zone_key(node.metadata.labels))
        except CacheError as fault:
            _LOG.warning("node deleted: %s", fault)
        self._kubelet_rejections.forget_node(name)
        self._bindings.node_deleted(name)
        self._evictions.node_deleted(name)

    def _object_changed(self, kind: Kind[Any], old: Any, new: Any) -> None:
        start_s = self._now()
        self._queue.batch_retries.sweep.note_event(old, new)  # some kinds have no cluster event
        try:
            if new is None:
                self._cluster.objects.remove(kind, old.metadata.name, old.metadata.namespace)
            else:
                self._cluster.objects.put(kind, new)
        finally:  # pods that wait for this object must be retried even if a plugin failed
            if kind.event_resource:
                action = Action.ADD if old is None else Action.DELETE if new is None else Action.UPDATE
                event = ClusterEvent(kind.event_resource, action)
                wake_pods(self._core, event, old, new, spent_s=self._now() - start_s)
