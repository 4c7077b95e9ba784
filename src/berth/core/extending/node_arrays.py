"""`Nodes`: many nodes at once, as NumPy arrays. `NodeViews` keeps the views of single nodes between cycles."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Final

import numpy as np
from numpy.typing import ArrayLike, NDArray

from berth.api import node as node_api
from berth.api.requests import PODS
from berth.core.cluster.columns import ABSENT, Amounts, Mask, Rows, grown, is_prefix
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.changelog import Mark
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.extending.cached_arrays import ResultsByFunction
from berth.core.extending.device_demand import Shape, example_of
from berth.core.extending.device_views import Device
from berth.core.extending.views import (
    Node,
    Object,
    Pod,
    UsageError,
    devices_are_hidden,
    info_of,
    may_be_outdated,
    shown_pods,
    with_other_pods,
)
from berth.core.framework.handle import Handle
from berth.core.plugins.dynamic_resources.inventory import Inventory
from berth.core.plugins.dynamic_resources.slices import ANY_NODE
from berth.core.plugins.helpers.node_selection import allowed_rows
from berth.core.plugins.taint_toleration import has_untolerated_taint

_MOST_SELECTIONS: Final = 256  # cached node masks; at 5000 nodes each takes 8 kB


def _pods_are_hidden() -> Iterable[Pod]:
    raise UsageError('a plugin with looks_at = "node" cannot read the pods of a node: want looks_at = "pods"')


def _real_pods(table: NodeTable, name: str) -> Iterable[Pod]:
    row = table.row_of(name)
    return () if row is None else map(Pod, table.pods(row).values())


def _matcher(labels: frozenset[tuple[str, str]], namespace: str | None) -> Callable[[PodInfo], bool]:
    return lambda pod: labels <= pod.label_set[1] and namespace in (None, pod.label_set[0])


def _daemon_pods(pods: Iterable[PodInfo]) -> dict[tuple[str, str], Pod]:
    oldest: dict[tuple[str, str], PodInfo] = {}
    for pod in pods:
        meta = pod.pod.metadata
        for owner in meta.owner_references:
            if owner.kind == "DaemonSet":
                key = meta.namespace, owner.name
                if key not in oldest or pod.scheduled_at_s < oldest[key].scheduled_at_s:
                    oldest[key] = pod
    return {key: Pod(pod) for key, pod in oldest.items()}


def _devices(inventory: Inventory, node: node_api.Node) -> Iterable[Device]:
    version = inventory.classes_version
    return [Device(each, inventory, version) for each in inventory.of(node)]


class NodeViews:
    """The `Node` objects that one plugin sees, kept between cycles.

    Attributes:
        versions: int32, shape (capacity,): at least 1 for a node. Grows when the part that the plugin sees changes.
        detail_changes: how often a version grew for what the core's caches ignore: devices, and details of pods.
        inventory: None unless the plugin reads devices.
    """

    def __init__(self, handle: Handle, *, with_pods: bool, with_devices: bool) -> None:
        self.table = handle.cluster.table
        self.nominations = handle.cluster.nominations
        self._compares_taints = handle.gates.enabled("TaintTolerationComparisonOperators")
        self._selected: dict[bytes, tuple[int, Mask]] = {}  # by selection, with the table's layout
        self._other_devices: set[str] = set()  # the nodes whose devices have changed since `update`
        self.inventory = Inventory(handle, self._other_devices.update) if with_devices else None
        self.with_pods = with_pods
        self.results = ResultsByFunction()
        self.versions: NDArray[np.int32] = np.zeros(0, dtype=np.int32)
        self.detail_changes = 0
        self._views: dict[int, Node] = {}
        self._shown: dict[int, tuple[Pod, ...]] = {}  # the pods of views that were dropped without a new version
        self._objects: dict[int, node_api.Node | None] = {}
        self._mark: Mark | None = None
        self._pods_mark: Mark | None = None
        self._daemon_versions: NDArray[np.int32] = np.zeros(0, dtype=np.int32)
        self._daemons_mark: Mark | None = None

    def daemon_versions(self) -> NDArray[np.int32]:
        """Return the equivalent of `versions` for the changes in `NodeTable.daemon_changes`."""
        log = self.table.daemon_changes
        if len(self._daemon_versions) < len(self.table.live):
            self._daemon_versions = grown(self._daemon_versions, len(self.table.live))
        changed = log.entries_since(self._daemons_mark)
        self._daemon_versions[slice(None) if changed is None else changed] += 1
        self._daemons_mark = log.mark()
        return self._daemon_versions

    def update(self) -> None:
        if self._mark != self.table.mark():
            self._sync_nodes()
        if self.with_pods and self._pods_mark != self.table.pods_mark():
            self._sync_pod_details()
        if self._other_devices:
            self._sync_devices()

    def object_of_node_changed(self, old: Object | None, new: Object) -> None:
        """Drop the cached answers about the node that a watched object is named after, also those of the core."""
        row = self.table.row_of((old or new).metadata.name)
        if row is not None:
            self._objects.pop(row, None)
            self.table.changes.touch(row)

    def _sync_nodes(self) -> None:
        table = self.table
        if len(self.versions) < len(table.live):
            self.versions = grown(self.versions, len(table.live))
        changed = table.changed_since(self._mark)
        for row in range(len(table.live)) if changed is None else changed.tolist():
            node = table.node(row) if table.live[row] else None
            if self.with_pods or node is not self._objects.get(row):
                self._renew(row)
                self._objects[row] = node
        self._mark = table.mark()

    def _sync_pod_details(self) -> None:
        """Renew the views of nodes whose pods have a new status or new annotations.

        A new status invalidates cached answers only if the plugin has read the status, and few plugins do.
        """
        changed = self.table.pods_changed_since(self._pods_mark)
        for row in {*self._views, *self._shown} if changed is None else changed.tolist():
            view = self._views.pop(row, None)
            if view is not None and (pods := shown_pods(view)):
                self._shown[row] = pods
            if any(may_be_outdated(pod, self.table.pods(row)) for pod in self._shown.get(row, ())):
                self._renew(row)
                self.detail_changes += 1
        self._pods_mark = self.table.pods_mark()

    def _sync_devices(self) -> None:
        names = self._other_devices
        for row in self.table.live_rows().tolist() if ANY_NODE in names else map(self.table.row_of, names):
            if row is not None:
                self._renew(row)
        names.clear()
        self.detail_changes += 1

    def _renew(self, row: int) -> None:
        self._views.pop(row, None)
        self._shown.pop(row, None)
        self.versions[row] += 1

    def of(self, node: node_api.Node) -> Node:
        """A view of any version of a node, with its current pods."""
        pods = partial(_real_pods, self.table, node.metadata.name) if self.with_pods else _pods_are_hidden
        return Node(node, pods, partial(_devices, self.inventory) if self.inventory else devices_are_hidden)

    def selected_by(self, shape: Shape) -> Mask:
        """Return for all rows whether pods of *shape* select the node, and tolerate its taints."""
        table = self.table
        known = self._selected.get(shape.selection)
        if known is not None and known[0] == table.layout:
            return known[1]
        if len(self._selected) >= _MOST_SELECTIONS:
            self._selected.clear()
        pod = example_of(shape)
        rows = table.live_rows()
        rejects = partial(has_untolerated_taint, pod.tolerations, comparison_operators=self._compares_taints)
        mask = np.zeros(len(table.live), dtype=np.bool_)
        mask[rows] = allowed_rows(table, pod, rows) & ~table.taints.mask(rejects, rows)
        self._selected[shape.selection] = table.layout, mask
        return mask

    def at(self, row: int) -> Node:
        return self._views.get(row) or self._views.setdefault(row, self.of(self.table.node(row)))

    def each(self, nodes: NodeView) -> Iterator[Node]:
        rows = nodes.rows.tolist()
        views = self._views
        if nodes.is_what_if and self.with_pods:
            return (with_other_pods(self.at(row), partial(self._moved, nodes, i, row)) for i, row in enumerate(rows))
        return (views.get(row) or self.at(row) for row in rows)

    def _moved(self, nodes: NodeView, index: int, row: int) -> Iterable[Pod]:
        """Return the views of the pods that a node has in a what-if of preemption.

        Preemption asks about a node once for each of its pods, so the views are sorted only once.
        """
        by_row: dict[int, tuple[list[Pod], list[tuple[Pod, int, bool]]]] = nodes.from_movable(self, lambda _: {})
        if row not in by_row:
            real = {info_of(pod).uid: pod for pod in self.at(row).pods}
            movable = [
                (real.pop(info.uid), i, True) if info.uid in real else (Pod(info), i, False)
                for i, info in nodes.movable_on(index)
            ]
            by_row[row] = list(real.values()), movable
        (staying, movable) = by_row[row]
        signs = nodes.signs()
        return staying + [pod for pod, i, is_real in movable if is_real + signs[i] > 0]


class Nodes:
    """A list of nodes, valid during one call to the plugin. Methods return NumPy arrays with one item per node."""

    __slots__ = ("_nodes", "_table", "_views")

    def __init__(self, views: NodeViews, nodes: Callable[[], NodeView]) -> None:
        self._views = views
        self._table = views.table
        self._nodes = nodes

    def __len__(self) -> int:
        return len(self._nodes().rows)

    def __iter__(self) -> Iterator[Node]:
        return self._views.each(self._nodes())

    def get(self, name: str) -> Node | None:
        """The node of this name, or None if the list has none. On `self.nodes`, the lookup takes constant time."""
        row = self._table.row_of(name)
        if row is None:
            return None
        nodes = self._nodes()
        if nodes.rows is self._table.live_rows() and not nodes.is_what_if:
            return self._views.at(row)
        return next(self._views.each(nodes.at(np.flatnonzero(nodes.rows == row))), None)

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the nodes."""
        return tuple(map(self._table.name, self._nodes().rows.tolist()))

    @property
    def positions(self) -> Rows:
        """The index of each node in `self.nodes` of the plugin."""
        rows = self._nodes().rows
        live = self._table.live_rows()
        return rows.copy() if is_prefix(live) else np.searchsorted(live, rows)

    def label(self, key: str, value: str | None = None) -> Mask:
        """True if the node has the label, with *value* if that is given."""
        column = self._table.label(key)
        codes = column.codes_of(self._nodes().rows)
        return np.not_equal(codes, ABSENT) if value is None else np.equal(codes, column.code_of(value) or -1)

    def allocatable(self, resource: str) -> Amounts:
        """`Node.allocatable` of one resource."""
        return self._amounts(self._table.allocatable, self._table.allowed_pods, resource, self._nodes().rows)

    def requested(self, resource: str) -> Amounts:
        """`Node.requested` of one resource. An unknown one gives 0."""
        count = partial(self._amounts, self._table.requested, self._table.pod_count, resource)
        if resource not in self._table.resources():
            return self._total(resource, count, lambda _: resource == PODS)
        return self._total(resource, count, lambda pod: pod.taken.get(resource, 0))

    def free_devices(self, driver: str) -> NDArray[np.float64]:
        """The sum of `Device.free_share` over the devices of one driver. It is slow, so use `cached`."""
        return np.array([sum(it.free_share for it in node.devices if it.driver == driver) for node in self], np.float64)

    def selected_by(self, shape: Shape) -> Mask:
        """True if node selector, required node affinity and tolerations let pods of a shape run there."""
        return self._views.selected_by(shape).take(self._nodes().rows)

    def count_pods(self, labels: Mapping[str, str], namespace: str | None = None) -> Amounts:
        """The number of pods that have all these *labels*, in one namespace or in all."""
        wanted = frozenset(labels.items())
        pods = self._table.pods
        matches = _matcher(wanted, namespace)

        def count(rows: Rows) -> Amounts:
            return np.array([sum(map(matches, pods(row).values())) for row in rows.tolist()], dtype=np.int64)

        return self._total((wanted, namespace), count, matches)

    def pods_with(self, labels: Mapping[str, str], namespace: str | None = None) -> list[list[Pod]]:
        """The pods that `count_pods` counts. Unlike with `Node.pods`, `cached` misses a new status or annotation."""
        matches = _matcher(frozenset(labels.items()), namespace)
        return [list(map(Pod, filter(matches, pods))) for pods in self._pods()]

    def daemon_pods(self) -> list[dict[tuple[str, str], Pod]]:
        """The oldest pod of each DaemonSet, by the DaemonSet's namespace and name. It is slow, so use `cached`."""
        return list(map(_daemon_pods, self._pods()))

    def count_terminating(self) -> Amounts:
        """The number of terminating pods. It is slow, so use `cached`."""
        counts = [sum(each.pod.metadata.deletion_timestamp is not None for each in pods) for pods in self._pods()]
        return np.array(counts, dtype=np.int64)

    def count_nominated(self) -> Amounts:
        """The number of pods nominated for the node. Do not cache it."""
        counts = np.zeros(len(self._table.live), dtype=np.int64)
        nominations = self._views.nominations
        for name in nominations.nodes():
            if (row := self._table.row_of(name)) is not None:
                counts[row] = len(nominations.pods_on(name))
        return counts.take(self._nodes().rows)

    def sum_pods(self, weigh: Callable[[Pod], float], scheduled_after_s: float | None = None) -> NDArray[np.float64]:
        """The float64 sum of *weigh* over the node's pods. It is slow, so use `cached`.

        Pods of one template share a weight, so *weigh* may read only their containers and resources. With a time, only
        pods count that were scheduled after it, or whose binding is under way.
        """
        weight = self._views.results.of(weigh).of_pod
        after_s = scheduled_after_s
        sums = [
            sum(weight(each, weigh) for each in pods if after_s is None or each.scheduled_at_s > after_s)
            for pods in self._pods()
        ]
        return np.array(sums, dtype=np.float64)

    def cached(
        self, compute: Callable[[Nodes], ArrayLike], version: object = None, *, only_daemon_pods: bool = False
    ) -> NDArray[np.float64]:
        """The array `compute(self)` as float64. Its last axis has one item for each node.

        *compute* gets only the nodes that have changed, or whose pods have. With a new *version*, it gets all again. It
        must not depend on the current pod. Pass the same function or method each time. With *only_daemon_pods*, a node
        changes only with its labels, taints and `daemon_pods`.
        """

        def checked(some: NodeView) -> NDArray[np.float64]:
            values = np.array(compute(Nodes(views, lambda: some)), dtype=np.float64)
            count = len(some.rows)
            if values.shape[-1:] != (count,):
                raise UsageError(f"cached() got the shape {values.shape}: want (..., {count}), one item for each node")
            return values

        views = self._views
        nodes = self._nodes()
        if nodes.is_what_if and views.with_pods:
            return checked(nodes)
        views.update()
        versions = views.daemon_versions() if only_daemon_pods else views.versions
        return views.results.of(compute).of_rows(nodes.rows, versions, version, lambda rows: checked(NodeView(rows)))

    def _pods(self) -> Iterator[Iterable[PodInfo]]:
        if not self._views.with_pods:
            _pods_are_hidden()
        nodes = self._nodes()
        return (nodes.pods(index, self._table.pods(row).values()) for index, row in enumerate(nodes.rows.tolist()))

    def _total(self, key: Any, count: Callable[[Rows], Amounts], weigh: Callable[[PodInfo], int]) -> Amounts:
        if not self._views.with_pods:
            _pods_are_hidden()
        return self._nodes().total((Nodes, key), count, weigh)

    def _amounts(self, by_resource: Amounts, of_pods: Amounts, resource: str, rows: Rows) -> Amounts:
        if resource == PODS:
            return of_pods[rows]
        index = self._table.resource_index(resource)
        return np.zeros(len(rows), dtype=np.int64) if index is None else by_resource[index].take(rows)
