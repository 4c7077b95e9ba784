"""`Cluster`: the scheduler's cache of nodes, pods and other objects. It survives a reload of the profiles.

A pod for which the scheduler has chosen a node is *assumed* until the watch reports it as bound. If the binding fails,
the pod is *forgotten*. An assumed pod never expires. A *placed* pod is either assumed or bound.

Source: k8s pkg/scheduler/backend/cache/cache.go.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, Protocol, cast

from berth.api.log_record import muted
from berth.api.meta import NodeName, PodKey, PodUid
from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.requests import RequestRules
from berth.core.cluster.change_feed import Feed, ordered
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.pods import DEFAULT_RULES, PlacedPod, PodInfo
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.reservations.node_reservations import NodeReservation, NodeReservations
from berth.core.cluster.reservations.nominations import Nominations
from berth.core.cluster.reservations.preemption_backoff import PreemptionBackoff
from berth.core.cluster.reservations.preemptions import Preemptions
from berth.core.cluster.stores.assume_cache import AssumeCache
from berth.core.cluster.stores.device_claims import DeviceClaims
from berth.core.cluster.stores.device_classes import DeviceClasses
from berth.core.cluster.stores.kinds import (
    CSI_STORAGE_CAPACITY,
    PERSISTENT_VOLUME,
    PERSISTENT_VOLUME_CLAIM,
    RESOURCE_SLICE,
)
from berth.core.cluster.stores.objects import Objects, ObjectWaits
from berth.core.cluster.table.nodes import NodeTable

__all__ = ["CacheError", "Cluster", "PlacedPod"]


class CacheError(Exception):
    """A change contradicts the cache, because of a bug or an event out of order."""


class PodEventHandler(Protocol):
    """A component that maintains its own totals over the cached pods, such as quota usage.

    Unlike a subscriber of `Cluster.pod_feed`, it is also notified of nominations, and of intermediate steps such as the
    removal of a pod's old version before the new version is added.
    """

    def pod_changed(self, uid: PodUid) -> None:
        """Update the handler's totals after a change to a pod that is, or was, bound, assumed or nominated."""

    def pending_changed(self, old: Pod | None, new: Pod | None) -> None: ...

    def node_changed(self, name: str, old: Node | None) -> None: ...

    def annotations_for(self, pod: Pod) -> dict[str, str]:
        """Return the annotations to write when binding *pod*.

        They let a restarted scheduler, or another replica that takes over, count the pod in the same way.
        """

    def is_current(self, uid: PodUid) -> bool:
        """Return True if the handler's totals reflect the current state of this pod in the cache."""

    def differences(self) -> list[str]:
        """Recompute the totals from all pods, and return a message for each total that was wrong."""


class Supposition:
    """Makes further changes within a `Cluster.suppose` block. They are undone when the block ends."""

    def __init__(self, cluster: Cluster, undo: ExitStack) -> None:
        self._cluster = cluster
        self._undo = undo

    def remove(self, pods: Iterable[PodInfo]) -> None:
        for pod in pods:
            self._cluster.hide(pod)
            self._undo.callback(self._cluster.show, pod)

    def add(self, pods: Iterable[PodInfo]) -> None:
        for pod in pods:
            self._cluster.show(pod)
            self._undo.callback(self._cluster.table.remove_pod, pod.uid, pod.pod.spec.node_name)


class Cluster:
    """The scheduler cache: the nodes, their bound and assumed pods, the pending pods, and other watched objects.

    Attributes:
        table: the nodes and their pods, as NumPy arrays with one row per node.
        objects: the API objects other than pods and nodes.
        assumed_volumes: PersistentVolumes, with changes that the API server has not confirmed yet.
        assumed_claims: PersistentVolumeClaims, with selected nodes that the API server has not confirmed yet.
        device_claims: ResourceClaims, with allocations that the API server has not confirmed yet.
        ordered_volumes, ordered_capacities, ordered_slices: feeds of objects whose order breaks ties.
        volume_waits, device_waits: bindings that wait for volumes and claims.
        device_classes: the DeviceClass behind each extended resource.
        unscheduled: the pods of all schedulers that the API server shows without a node, assumed pods included.
        placeholders: the placeholder pods that any Berth instance has created to show other schedulers which resources
            are in use. Their requests are not counted, because the pods that they mirror already are.
        pod_feed: publishes each placed or pending pod that is added, updated or removed, always as `(None, pod)`.
            Handlers look up the pod's current state in the cache.
        node_feed: publishes each node that is added, updated or removed.
        nominations: the nominated node of each pending pod.
        preemptions: the preemptions under way.
        reservations: the node resources that are reserved for jobs, as nominations of virtual pods.
        preemption_backoff: pods that must not preempt for a while.
        groups: the pod groups.
        pod_event_handlers: the components that maintain their own totals over the pods.
        nodes_version: grows with each change of a node.
        watch_version: grows with each event of a watch, except for those that add or update a pending pod.
        rules: how the requests of a pod are added up, which depends on the Kubernetes version.
        is_dry_run: True during a scheduling cycle whose result is discarded, as for `kubectl why`. Plugins must then
            make no API writes and keep no state.
        is_what_if: True during a search that asks where a pod would fit once other pods are gone, as for preemption or
            for a reservation. Such a search binds no pod, but unlike a dry run, it may lead to evictions.
        unrecorded: the previous state of each pod that was assumed or forgotten but is not in the recording yet. None
            unless decisions are being recorded.
    """

    def __init__(self, rules: RequestRules = DEFAULT_RULES) -> None:
        self.is_dry_run = False
        self.is_what_if = False
        self._order_before_hiding: dict[int, list[PodUid]] = {}  # node row -> pod order before a dry run hid pods
        self.table = NodeTable(saturates=rules.saturates)
        self.objects = Objects()
        self.assumed_volumes = AssumeCache(self.objects, PERSISTENT_VOLUME)
        self.assumed_claims = AssumeCache(self.objects, PERSISTENT_VOLUME_CLAIM)
        self.device_claims = DeviceClaims(self.objects)
        feed = self.objects.feed
        self.ordered_volumes = ordered(self.assumed_volumes.feed, by_last_change=True, stays=lambda: self.is_dry_run)
        self.ordered_capacities = ordered(feed(CSI_STORAGE_CAPACITY), by_last_change=False)
        self.ordered_slices = ordered(feed(RESOURCE_SLICE), by_last_change=True)
        self.volume_waits = ObjectWaits(feed(PERSISTENT_VOLUME), feed(PERSISTENT_VOLUME_CLAIM))
        self.device_waits = ObjectWaits(self.device_claims.assumed.feed)
        self.device_classes = DeviceClasses(self.objects)
        self.unscheduled: dict[PodKey, Pod] = {}
        self.placeholders: dict[PodKey, Pod] = {}
        self.preemption_backoff = PreemptionBackoff()
        self.rules = rules
        self.unrecorded: dict[PodUid, PlacedPod | None] | None = None
        self._placed: dict[PodUid, PlacedPod] = {}
        self._assumed: set[PodUid] = set()
        self.pod_feed = Feed(lambda: [*(each.info.pod for each in self._placed.values()), *self.unscheduled.values()])
        self.node_feed = Feed(lambda: map(self.table.node, self.table.live_rows().tolist()))
        self.groups = Groups(self)
        self.nominations = Nominations(self._pod_changed)
        self._attached: dict[object, Any] = {}
        self.preemptions = Preemptions(self.attached(ProfileOwners))
        self.reservations = NodeReservations(self.nominations, self.preemptions)
        self.pod_event_handlers: list[PodEventHandler] = []
        self.nodes_version = 0
        self.watch_version = 0

    def attached[T](self, kind: Callable[[Cluster], T]) -> T:
        """Return the one instance of `kind(cluster)` that belongs to this cache, creating it on first use.

        Plugins are recreated when the configuration is reloaded, so they keep state here that must outlive a reload.
        """
        if kind not in self._attached:
            self._attached[kind] = kind(self)
        return cast("T", self._attached[kind])

    def info(self, pod: Pod) -> PodInfo:
        return PodInfo(pod, self.rules)

    def placed(self, uid: PodUid) -> PlacedPod | None:
        return self._placed.get(uid)

    def placed_pods(self) -> list[PlacedPod]:
        return list(self._placed.values())

    def pending(self, pod: Pod) -> Pod | None:
        """Return the cache's latest version of *pod* if the API server shows it without a node, and otherwise None.

        An assumed pod is returned too. A pod that was recreated with the same name, but another UID, is not.
        """
        newest = self.unscheduled.get(pod.key)
        return newest if newest is not None and newest.metadata.uid == pod.metadata.uid else None

    def newest(self, pod: Pod) -> Pod | None:
        """The newest version of *pod*, bound or pending. None if it is gone."""
        placed = self._placed.get(pod.uid)
        return self.pending(pod) if placed is None or placed.assumed else placed.info.pod

    def group_of(self, pod: Pod) -> Group | None:
        return self.groups.of(pod) if self.groups.is_on else None

    def evictions_free_devices(self, preemptor: Pod) -> bool:
        """Return True if preemption for *preemptor* may treat the DRA devices of its victims as freed.

        That applies to pods in a tenant queue, and to all pods inside `DeviceClaims.freeing`. kube-scheduler's
        preemption never frees such devices.
        """
        return self.device_claims.is_freeing or self.preemptions.policy.has_queue(preemptor)

    def show_pending(self, pod: Pod) -> None:
        """Add or update a pod that the API server reports without a node."""
        old = self.unscheduled.get(pod.key)
        if self.groups.is_on:
            self.groups.pending_changed(old, pod)
        for handler in self.pod_event_handlers:
            handler.pending_changed(old, pod)
        self.unscheduled[pod.key] = pod
        if old is not None and old.uid != pod.uid:
            self.pod_feed.publish(None, old)
        self.pod_feed.publish(None, pod)

    def remove_pending(self, pod: Pod) -> None:
        if self.pending(pod) is not None:
            old = self.unscheduled.pop(pod.key)
            if self.groups.is_on:
                self.groups.pending_changed(old, None)
            for handler in self.pod_event_handlers:
                handler.pending_changed(old, None)
            self.pod_feed.publish(None, old)

    def node(self, name: str) -> Node | None:
        row = self.table.row_of(name)
        return None if row is None else self.table.node(row)

    @property
    def assumed_uids(self) -> Collection[PodUid]:
        return self._assumed

    def is_assumed(self, uid: PodUid) -> bool:
        return uid in self._assumed

    def counts(self) -> dict[str, int]:
        """Return the numbers of cached nodes, bound or assumed pods, and assumed pods, for the cache size metric."""
        return {"nodes": len(self.table), "pods": len(self._placed), "assumed_pods": len(self._assumed)}

    def set_node(self, node: Node) -> None:
        """Record a node, new or changed.

        Raises:
            QuantityError: an allocatable quantity is malformed. The cache is unchanged.
        """
        old = self.node(node.metadata.name)
        self.table.set_node(node)
        self._node_changed(node.metadata.name, old)

    def remove_node(self, name: str) -> None:
        """Remove a node from the cache. Its pods stay in the cache, because the node may come back.

        Raises:
            CacheError: there is no such node.
        """
        old = self.node(name)
        try:
            self.table.remove_node(name)
        except KeyError as error:
            raise CacheError(f"node {name} is not found") from error
        self._node_changed(name, old)

    def _node_changed(self, name: str, old: Node | None) -> None:
        self.nodes_version += 1
        for handler in self.pod_event_handlers:
            handler.node_changed(name, old)
        self.node_feed.publish(old, self.node(name))

    def assume(self, info: PodInfo, node_name: str) -> None:
        """Count a pod as running on the node that the scheduler has chosen, before the binding is confirmed.

        Raises:
            CacheError: the pod is already assumed or bound.
            QuantityError: a resource request of the pod is malformed.
        """
        if info.uid in self._placed:
            raise CacheError(f"pod {_named(info)} is in the cache, so can't be assumed")
        self._place(info, node_name, assumed=True)
        if self.unrecorded is not None:
            self.unrecorded.setdefault(info.uid, None)

    def forget(self, info: PodInfo, node_name: str) -> None:
        """Undo `assume`. An unknown pod is ignored.

        Raises:
            CacheError: the pod is on another node, or is already bound.
        """
        placed = self._placed.get(info.uid)
        if placed is None:
            return
        if placed.node_name != node_name:
            raise CacheError(f"pod {_named(info)} was assumed on {node_name} but assigned to {placed.node_name}")
        if not placed.assumed:
            raise CacheError(f"pod {_named(info)} wasn't assumed so cannot be forgotten")
        self._displace(placed)
        self.pod_feed.publish(None, info.pod)
        if self.unrecorded is not None:
            self.unrecorded.setdefault(info.uid, placed)

    @contextmanager
    def dry_run(self) -> Iterator[None]:
        """Mark the scheduling cycles in the `with` block as dry runs, whose results are discarded (`is_dry_run`).

        Hiding and showing a pod reorders the pods of its node, and their order breaks ties. The block therefore
        restores the order on exit, so that a dry run cannot affect later decisions.
        """
        outer = self.is_dry_run, self._order_before_hiding
        self.is_dry_run = True
        self._order_before_hiding = {}
        try:
            yield
        finally:
            for row, before in self._order_before_hiding.items():
                pods = self.table.pods(row)
                pods.update({uid: pods.pop(uid) for uid in before if uid in pods})
            self.is_dry_run, self._order_before_hiding = outer

    @contextmanager
    def suppose(
        self,
        *,
        without: Iterable[PodInfo] = (),
        added: Iterable[PodInfo] = (),
        ignoring: Iterable[NodeReservation] = (),
    ) -> Iterator[Supposition]:
        """Enter a silent dry run in which the filters see a changed cluster. Groups and quota usage do not change.

        The placed pods *without* are gone, the pods *added* run on the nodes in their `spec.nodeName`, and the
        resources of the reservations *ignoring* are free. The block gets a `Supposition` for further changes.

        On exit, exactly the changes of this block are undone, so blocks can be nested, also within a real attempt.
        """
        with self.dry_run(), muted(), self.reservations.opening(ignoring), ExitStack() as undo:
            supposition = Supposition(self, undo)
            supposition.remove(without)
            supposition.add(added)
            yield supposition

    @contextmanager
    def what_if(self) -> Iterator[None]:
        """Mark the searches in the `with` block as hypothetical (`is_what_if`)."""
        was_what_if = self.is_what_if
        self.is_what_if = True
        try:
            yield
        finally:
            self.is_what_if = was_what_if

    def hide(self, pod: PodInfo) -> None:
        """Temporarily remove a pod from the node table, so that filters see its node without it.

        Use `suppose` instead, unless a search moves many pods back and forth, as `Removal` does. The caller must undo
        this with `show` in the same scheduling cycle. Groups and quota usage are not updated.
        """
        if self.is_dry_run and (row := self.table.row_of(pod.pod.spec.node_name)) is not None:
            self._order_before_hiding.setdefault(row, list(self.table.pods(row)))
        self.table.remove_pod(pod.uid, pod.pod.spec.node_name)

    def show(self, pod: PodInfo) -> None:
        """Add a pod to the node in its `spec.nodeName` in the node table, so that filters count it there.

        This either undoes `hide`, or simulates a placement that a later `hide` undoes. Both calls must be in the same
        scheduling cycle. Groups and quota usage are not updated.
        """
        self.table.add_pod(pod, pod.pod.spec.node_name)

    def add_pod(self, pod: Pod) -> None:
        """Add a pod that the API server reports as bound. If the pod was assumed, this confirms it.

        Raises:
            CacheError: the cache already has the pod as bound.
            QuantityError: a resource request of the pod is malformed.
        """
        placed = self._placed.get(pod.uid)
        info = self.info(pod) if placed is None else placed.info.next(pod)
        if placed is None:
            self._place(info, pod.spec.node_name, assumed=False)
        elif placed.assumed:
            self._replace(placed, info, pod.spec.node_name)
        else:
            raise CacheError(f"pod {_named(info)} was already in added state")

    def update_pod(self, pod: Pod) -> None:
        """Replace a bound pod with its updated version. If `spec.nodeName` differs, the pod moves to that node.

        Raises:
            CacheError: the pod is unknown, or only assumed.
            QuantityError: a resource request of the pod is malformed.
        """
        placed = self._placed.get(pod.uid)
        info = self.info(pod) if placed is None else placed.info.next(pod)
        if placed is None:
            raise CacheError(f"pod {_named(info)} is not added to scheduler cache, so cannot be updated")
        if placed.assumed:
            raise CacheError(f"assumed pod {_named(info)} should not be updated")
        self._replace(placed, info, pod.spec.node_name)

    def remove_pod(self, pod: Pod) -> None:
        """Record that a bound (or assumed) pod is gone.

        Raises:
            CacheError: the pod is neither assumed nor bound.
        """
        placed = self._placed.get(pod.uid)
        if placed is None:
            raise CacheError(
                f"pod {_named(self.info(pod))} is not found in scheduler cache, so cannot be removed from it"
            )
        if self.groups.is_on:
            self.groups.member_gone(placed)  # first, because removing the last member may drop the group
        self._displace(placed)
        self.pod_feed.publish(None, pod)

    def validate(self) -> None:
        """Check the totals of the node table and the pod event handlers against a recount of the pods.

        Property tests call this after each step.

        Raises:
            CacheError: a total differs from the recount.
        """
        fresh = NodeTable(self.table.resources() - NodeTable().resources(), saturates=self.rules.saturates)
        for placed in self._placed.values():
            fresh.add_pod(placed.info, placed.node_name)
        names = {placed.node_name for placed in self._placed.values()}
        names.update(self.table.name(row) for row in self.table.live_rows().tolist())
        for name in sorted(names):
            cached = self.table.usage(name)
            recounted = fresh.usage(name)
            if cached != recounted:
                raise CacheError(f"node {name}: counted {cached}, the pods add up to {recounted}")
        if self._assumed != {uid for uid, placed in self._placed.items() if placed.assumed}:
            raise CacheError("the set of assumed pods is not that of the pods marked as assumed")
        total = int(self.table.pod_count.sum())
        if total != len(self._placed):
            raise CacheError(f"{total} pods are counted on nodes, {len(self._placed)} are known")
        differences = [text for handler in self.pod_event_handlers for text in handler.differences()]
        if errors := self.table.index_errors() + differences:
            raise CacheError("; ".join(errors))

    def _pod_changed(self, uid: PodUid) -> None:
        for handler in self.pod_event_handlers:
            handler.pod_changed(uid)

    def _place(self, info: PodInfo, node_name: str, *, assumed: bool) -> None:
        info.prepare_counting()
        self.table.add_pod(info, node_name)
        self._placed[info.uid] = PlacedPod(info, NodeName(node_name), assumed)
        if assumed:
            self._assumed.add(info.uid)
        if self.groups.is_on:
            self.groups.placed_changed(None, self._placed[info.uid])
        self._pod_changed(info.uid)
        self.pod_feed.publish(None, info.pod)

    def _replace(self, placed: PlacedPod, info: PodInfo, node_name: str) -> None:
        if placed.node_name == node_name and self.table.swap_pod(info, node_name):
            self._placed[info.uid] = PlacedPod(info, placed.node_name, assumed=False)
            self._assumed.discard(info.uid)
            if self.groups.is_on:
                self.groups.placed_changed(placed, self._placed[info.uid])
            self._pod_changed(info.uid)
            self.pod_feed.publish(None, info.pod)
            return
        info.prepare_counting()
        self._displace(placed)
        self._place(info, node_name, assumed=False)

    def _displace(self, placed: PlacedPod) -> None:
        self.table.remove_pod(placed.info.uid, placed.node_name)
        del self._placed[placed.info.uid]
        self._assumed.discard(placed.info.uid)
        if self.groups.is_on:
            self.groups.placed_changed(placed, None)
        self._pod_changed(placed.info.uid)


def _named(info: PodInfo) -> str:
    return f"{info.uid}({info.key})"
