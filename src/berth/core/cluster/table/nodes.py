"""`NodeTable`: all nodes as a table, with a row per node and a NumPy column per property.

A node keeps its row while it exists. Free rows are reused, and the arrays grow by doubling. Only
`berth.core.cluster.cache.Cluster` writes the table. Every change is logged, so that caches can update just the changed
rows.

A row may hold pods whose Node object has not arrived yet, or was deleted. Such a row is not live and is never filtered.

Source: k8s pkg/scheduler/framework/types.go, ``NodeInfo``, and pkg/scheduler/backend/cache/cache.go.
"""

from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from itertools import zip_longest
from typing import Final

import numpy as np
from numpy.typing import NDArray

from berth.api.meta import Labels, NodeName, PodUid
from berth.api.node import Node, Taint
from berth.api.number_parsing import MAX_INT64
from berth.api.quantity import nano_value, wrapped
from berth.api.requests import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, amount, is_scalar
from berth.core.cluster.columns import Amounts, CodedColumn, Mask, Rows, grown
from berth.core.cluster.pods import HostPort, PodInfo
from berth.core.cluster.table.changelog import ChangeLog, Mark
from berth.core.cluster.table.images import ImageTable
from berth.core.cluster.table.node_counters import CountColumn
from berth.core.cluster.table.placed_affinity_terms import PlacedAffinityTerms
from berth.core.cluster.table.pod_counts import PodCounts, label_group_key
from berth.core.cluster.table.volumes import VolumeUse

CPU_INDEX: Final = 0  # thousandths of a core
MEMORY_INDEX: Final = 1  # bytes
STORAGE_INDEX: Final = 2  # bytes
_FIRST_ROWS: Final = 64  # small, because simulations make many tables; the arrays grow by doubling
_FIRST_RESOURCES: Final = 4  # CPU, memory, storage, and one spare
_LABEL_COLUMNS: Final = 1024  # cached label columns; at 5000 nodes each takes 32 kB
_LABELS: Final = (
    ("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"),
    ("failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"),
)


class NodeTable:
    """All nodes and the totals of their pods, as NumPy arrays. A *row* is the index of one node in these arrays.

    Args:
        resources: the names of resources to track although no node has offered them yet.
        saturates: cap amounts beyond 64 bits at the largest number, instead of letting them overflow.

    Attributes:
        allocatable: int64, shape (resources, capacity): see `resource_index`.
        requested: int64, shape (resources, capacity): the requests of the node's pods, assumed ones included.
        non_zero: int64, shape (2, capacity): requested CPU and memory, with defaults for pods that request none.
        pod_count: int64, shape (capacity,): pods on the node.
        allowed_pods: int64, shape (capacity,): the most pods that the node may hold.
        live: bool, shape (capacity,): True if the row has a node object.
        unschedulable: bool, shape (capacity,): True if the node is cordoned.
        taints: the distinct sets of taints.
        images: the container images on each node.
        zones: the order of nodes if ``percentageOfNodesToScore`` limits the search.
        membership: a counter that grows when a node is added or removed.
        layout: a counter that also grows when a node's labels, taints or declared features change.
        pod_counts: the number of pods on each row, by their labels.
        carried_terms: the pod affinity terms of the pods on each row.
        volumes: the pods with volumes on each row.
        changes: the rows whose node or pods changed.
        node_changes: the rows whose node object changed.
        daemon_changes: the rows whose node came, went or got other labels or taints, or whose DaemonSet pods changed.
    """

    def __init__(self, resources: Iterable[str] = (), *, saturates: bool = False) -> None:
        self.saturates: Final = saturates  # amounts beyond 64 bits become the largest number; otherwise they overflow
        self._saturated: set[int] = set()  # rows
        self._capacity = _FIRST_ROWS
        self._resource_index: dict[str, int] = {CPU: CPU_INDEX, MEMORY: MEMORY_INDEX, EPHEMERAL_STORAGE: STORAGE_INDEX}
        self.allocatable: Amounts = np.zeros((_FIRST_RESOURCES, self._capacity), dtype=np.int64)
        self.requested: Amounts = np.zeros((_FIRST_RESOURCES, self._capacity), dtype=np.int64)
        self.non_zero: Amounts = np.zeros((2, self._capacity), dtype=np.int64)
        self.pod_count: Amounts = np.zeros(self._capacity, dtype=np.int64)
        self.allowed_pods: Amounts = np.zeros(self._capacity, dtype=np.int64)
        self.live: Mask = np.zeros(self._capacity, dtype=np.bool_)
        self.unschedulable: Mask = np.zeros(self._capacity, dtype=np.bool_)
        self.taints: CodedColumn[tuple[Taint, ...]] = CodedColumn((), self._capacity)
        self.images = ImageTable()
        self.zones = ZoneOrder()
        self.membership = 0
        self.layout = 0
        self.pod_counts = PodCounts(self._capacity)
        self.volumes = VolumeUse()
        self._labels: dict[str, CodedColumn[str | None]] = {}
        self._labelled: dict[str, set[int]] = {}  # label key -> the rows of the nodes that have it
        self.carried_terms = PlacedAffinityTerms(self._capacity, self._labelled)
        self._unlabelled: CodedColumn[str | None] = CodedColumn(None, self._capacity)
        self._nodes: list[Node | None] = []
        self._names: list[NodeName] = []
        self._pods: list[dict[PodUid, PodInfo]] = []
        self._ports: dict[int, dict[HostPort, int]] = {}
        self._row_of: dict[NodeName, int] = {}
        self._free: list[int] = []
        self.changes = ChangeLog()
        self.node_changes = ChangeLog()
        self.daemon_changes = ChangeLog()
        self._pods_log = ChangeLog()
        self._live_rows: Rows | None = None
        self._node_count = 0
        for name in resources:
            self._count_resource(name)

    # -- reading -------------------------------------------------------------------------------------------------

    def __len__(self) -> int:
        return self._node_count

    def live_rows(self) -> Rows:
        """Return the indices of all nodes that have a Node object, as a sorted, read-only array."""
        if self._live_rows is None:
            self._live_rows = np.flatnonzero(self.live)
            self._live_rows.flags.writeable = False
        return self._live_rows

    def row_of(self, name: str) -> int | None:
        """Return the index of the node *name* in the table's arrays, or None if it has no Node object."""
        row = self._row_of.get(NodeName(name))
        return row if row is not None and self.live[row] else None

    def name(self, row: int) -> NodeName:
        return self._names[row]

    def node(self, row: int) -> Node:
        """Return the Node object at index *row* of the table.

        Raises:
            KeyError: the row has no node object.
        """
        node = self._nodes[row]
        if node is None:
            raise KeyError(f"row {row} has no node")
        return node

    def pods(self, row: int) -> dict[PodUid, PodInfo]:
        """Return the bound and assumed pods of the node at index *row*, by UID. Do not change the result."""
        return self._pods[row]

    def ports(self, row: int) -> dict[HostPort, int]:
        """Return the host ports in use on the node at index *row*, each with the number of its uses by pods."""
        return self._ports.get(row, {})

    def rows_with_ports(self) -> dict[int, dict[HostPort, int]]:
        """Return the host ports in use, by the index of each node that has any. Do not change the result."""
        return self._ports

    def usage(self, name: str) -> dict[str, int]:
        """The totals of the pods on a node: requests, number of pods, and host ports."""
        row = self._row_of.get(NodeName(name))
        if row is None:
            return {}
        taken = {resource: int(self.requested[index, row]) for resource, index in self._resource_index.items()}
        taken[PODS] = int(self.pod_count[row])
        taken["non-zero cpu"], taken["non-zero memory"] = self.non_zero[:, row].tolist()
        taken |= {f"port {port.protocol} {port.ip}:{port.port}": count for port, count in self.ports(row).items()}
        return {what: count for what, count in taken.items() if count}

    def index_errors(self) -> list[str]:
        """Recount the labels, affinity terms and volumes of all pods, and describe each inconsistent index entry."""
        pods = [(row, info) for row, on_row in enumerate(self._pods) for info in on_row.values()]
        return [*self.pod_counts.faults(pods), *self.carried_terms.faults(pods), *self.volumes.faults(pods)]

    def resource_index(self, name: str) -> int | None:
        """Return the index of a resource in ``allocatable`` and ``requested``, or None if it is not tracked there.

        CPU, memory and ephemeral storage are always tracked, and an extended resource once a node has offered it. The
        resource `pods` is not: see ``pod_count`` and ``allowed_pods``.
        """
        return self._resource_index.get(name)

    def resources(self) -> AbstractSet[str]:
        """Return the names of the resources that ``allocatable`` and ``requested`` track."""
        return self._resource_index.keys()

    def has_label(self, key: str) -> bool:
        """True if some node has the label *key*."""
        return key in self._labelled

    def all_have_label(self, key: str) -> bool:
        return len(self._labelled.get(key, ())) == self._node_count

    def label(self, key: str) -> CodedColumn[str | None]:
        """Return each node's value of the label *key*, or None for a node without it. Valid for this cycle only.

        A column is built on first use, and maintained while some node has the label. All keys that no node has share
        one column, because pods may name any number of them.
        """
        column = self._labels.get(key)
        if column is None:
            if not self.has_label(key):
                return self._unlabelled
            column = CodedColumn[str | None](None, self._capacity)
            rows = sorted(self._labelled[key])
            column.fill(np.array(rows, dtype=np.intp), [self.node(row).metadata.labels[key] for row in rows])
            self._labels[key] = column  # stored last: a user's plugin may run out of memory while it is filled
        return column

    def domain_sums(self, topology_key: str, column: CountColumn) -> Amounts:
        """Sum the per-node counts in *column* for each value of the node label *topology_key*, for example per zone.

        The result is in the order of `label(topology_key).values`. Nodes without the label are ignored.
        """
        return column.domain_sums(self.label(topology_key))

    def row_use(self) -> tuple[list[NodeName], list[int]]:
        """Return the node name at each index of the table, and the indices that are free for reuse.

        The recording of a decision stores them for its replay, because the order of the indices breaks ties between
        nodes.
        """
        return self._names.copy(), self._free.copy()

    def mark(self) -> Mark:
        """Return the current position in the log of node changes, to pass to `changed_since` later."""
        return self.changes.mark()

    def changed_since(self, mark: Mark | None) -> Rows | None:
        """Return the indices of the nodes whose object or pods changed after the log position *mark*, each once.

        Deleted nodes are included, and pod updates that cannot affect scheduling are not. Return None if *mark* is None
        or too old, in which case any node may have changed.
        """
        rows = self.changes.since(mark)
        return None if rows is None else np.array(rows, dtype=np.intp)

    def pods_mark(self) -> Mark:
        """The current position in the log of changed pods. Pass it to `pods_changed_since` later."""
        return self._pods_log.mark()

    def pods_changed_since(self, mark: Mark | None) -> Rows | None:
        """Return the indices of the nodes on which a pod changed after the log position *mark*, even if only in status.

        Return None if *mark* is None or too old, in which case any node may have changed.
        """
        rows = self._pods_log.since(mark)
        return None if rows is None else np.array(rows, dtype=np.intp)

    # -- writing -------------------------------------------------------------------------------------------------

    def restore_row_use(self, names: list[NodeName], free: list[int]) -> None:
        """Prepare an empty table so that each node gets the same index as in a recorded table, for a replay.

        *names* has the node name at each index, and *free* the unused indices, as returned by `row_use`.
        """
        self._names = names
        self._free = free
        is_free = frozenset(free)
        self._nodes = [None] * len(names)
        self._pods = [{} for _ in names]
        self._row_of = {name: row for row, name in enumerate(names) if row not in is_free}
        while self._capacity < len(names):
            self._grow()

    def set_node(self, node: Node) -> int:
        """Add or update a node, and return its index in the table's arrays.

        Raises:
            QuantityError: an allocatable amount is malformed. Nothing is changed.
        """
        amounts = {name: nano_value(text) for name, text in node.status.allocatable.items()}
        if len(self._labels) > _LABEL_COLUMNS:  # not within a cycle, which relies on the columns' codes
            self._labels.clear()
            self.layout += 1
        row = self._row_for(NodeName(node.metadata.name))
        before = self._nodes[row]
        labels = {} if before is None else before.metadata.labels
        if (
            before is None
            or before.metadata.uid != node.metadata.uid
            or labels != node.metadata.labels
            or before.spec.taints != node.spec.taints
            or before.status.declared_features != node.status.declared_features
        ):
            self.layout += 1
            self.daemon_changes.touch(row)
        self._nodes[row] = node
        if not self.live[row]:
            self.live[row] = True
            self._membership_changed(1)
        self._set_allocatable(row, amounts)
        self.unschedulable[row] = node.spec.unschedulable
        self.taints.set(row, node.spec.taints)
        self._relabel(row, labels, node.metadata.labels)
        self.images.set(row, node.status.images)
        self.zones.set(row, node.metadata.labels)
        self.changes.touch(row)
        self.node_changes.touch(row)
        return row

    def remove_node(self, name: str) -> None:
        """Remove a Node object. Its pods stay counted, and its index is reused only once they are gone too.

        Raises:
            KeyError: there is no such node.
        """
        row = self.row_of(name)
        if row is None:
            raise KeyError(f"node {name} is not found")
        self._relabel(row, self.node(row).metadata.labels, {})
        self._nodes[row] = None
        self.live[row] = False
        self.layout += 1
        self._membership_changed(-1)
        self.allocatable[:, row] = 0
        self.allowed_pods[row] = 0
        self.unschedulable[row] = False
        self.taints.set(row, ())
        self.images.set(row, ())
        self.zones.remove(row)
        self.changes.touch(row)
        self.node_changes.touch(row)
        self.daemon_changes.touch(row)
        self._release_if_empty(row)

    def add_pod(self, info: PodInfo, name: str) -> None:
        """Count a pod on the node *name*, which need not exist yet.

        Raises:
            QuantityError: a request of the pod is malformed. Nothing is changed.
        """
        taken = info.taken
        non_zero = info.taken_non_zero
        row = self._row_for(NodeName(name))
        self._pods[row][info.uid] = info
        self._pods_log.touch(row)
        self._count(row, taken, non_zero, 1)
        if info.pod.metadata.is_of_daemon_set:
            self.daemon_changes.touch(row)
        self.pod_counts.add(row, info)
        if info.affinity_terms.carried:
            self.carried_terms.add(row, info)
        if info.volumes:
            self.volumes.add(row, info)
        for port in info.host_ports:
            ports = self._ports.setdefault(row, {})
            ports[port] = ports.get(port, 0) + 1

    def remove_pod(self, uid: PodUid, name: str) -> None:
        """Take a pod off the node *name*.

        Raises:
            KeyError: it is not there.
        """
        row = self._row_of.get(NodeName(name))
        if row is None or uid not in self._pods[row]:
            raise KeyError(f"no corresponding pod {uid} in pods of node {name}")
        info = self._pods[row].pop(uid)
        self._pods_log.touch(row)
        self._count(row, info.taken, info.taken_non_zero, -1)
        if info.pod.metadata.is_of_daemon_set:
            self.daemon_changes.touch(row)
        self.pod_counts.remove(row, info)
        if info.affinity_terms.carried:
            self.carried_terms.remove(row, info)
        if info.volumes:
            self.volumes.remove(row, info)
        for port in info.host_ports:
            self._release_port(row, port)
        self._release_if_empty(row)

    def swap_pod(self, info: PodInfo, name: str) -> bool:
        """Replace a pod on the node *name* with its updated version *info*, without changing the resource totals.

        Return False, and do nothing, if the pod is not on that node, or if its requests or host ports have changed. The
        caller must then remove the pod and add it again.
        """
        row = self._row_of.get(NodeName(name))
        before = self._pods[row].get(info.uid) if row is not None else None
        if row is None or before is None:
            return False
        same_spec = info.facts is before.facts and info.volumes == before.volumes
        if not same_spec and _footprint_of(before) != _footprint_of(info):
            return False
        self._pods[row][info.uid] = info
        self._pods_log.touch(row)
        if before.pod.metadata.owner_references != info.pod.metadata.owner_references:  # adopted or orphaned
            self.daemon_changes.touch(row)
        if same_spec and label_group_key(info) == label_group_key(before):  # most updates concern only the status
            return True
        if not same_spec or self._metadata_differs(row, before, info):
            self.changes.touch(row)
        self.pod_counts.swap(row, before, info)
        if info.affinity_terms is not before.affinity_terms:
            if before.affinity_terms.carried:
                self.carried_terms.remove(row, before)
            if info.affinity_terms.carried:
                self.carried_terms.add(row, info)
        if info.volumes != before.volumes:
            self._swap_volumes(row, before, info)
        return True

    def _metadata_differs(self, row: int, before: PodInfo, info: PodInfo) -> bool:
        """True if the metadata of two versions of a pod differ in a way that matters to a plugin.

        Labels that repeat the node's labels are ignored, because the API server adds some to every pod that it binds.
        """
        one = before.pod.metadata
        other = info.pod.metadata
        if (one.deletion_timestamp is None) != (other.deletion_timestamp is None):
            return True
        if one.labels == other.labels:
            return False
        node = self._nodes[row]
        return bool((one.labels.items() ^ other.labels.items()) - (node.metadata.labels.items() if node else set()))

    def _relabel(self, row: int, before: Labels, after: Labels) -> None:
        """Update the label columns and indexes after the labels of the node in *row* changed."""
        if before == after:
            return
        for key in before.keys() - after.keys():
            self._labelled[key].discard(row)
            if not self._labelled[key]:
                del self._labelled[key]
                self._labels.pop(key, None)
                self.carried_terms.topology_changed(key)
        for key in after:
            if key in self._labelled:
                self._labelled[key].add(row)
            else:
                self._labelled[key] = {row}
                self.carried_terms.topology_changed(key)
        for key in self._labels.keys() & before.keys() | self._labels.keys() & after.keys():
            self._labels[key].set(row, after.get(key))

    def _swap_volumes(self, row: int, before: PodInfo, info: PodInfo) -> None:
        if before.volumes:
            self.volumes.remove(row, before)
        if info.volumes:
            self.volumes.add(row, info)

    def _count(self, row: int, taken: dict[str, int], non_zero: tuple[int, int], sign: int) -> None:
        cells = [(self.non_zero, CPU_INDEX, non_zero[CPU_INDEX]), (self.non_zero, MEMORY_INDEX, non_zero[MEMORY_INDEX])]
        for name, count in taken.items():
            if (index := self._resource_index.get(name)) is not None:
                cells.append((self.requested, index, count))
        overflows = row in self._saturated
        for sums, index, count in cells:
            total = sums.item(index, row) + sign * count
            try:
                sums[index, row] = total
            except OverflowError:
                overflows |= total > MAX_INT64
                sums[index, row] = wrapped(total)
        if overflows and self.saturates:
            self._saturate(row)
        self.pod_count[row] = self.pod_count.item(row) + sign
        self.changes.touch(row)

    def _release_port(self, row: int, port: HostPort) -> None:
        ports = self._ports[row]
        ports[port] -= 1
        if not ports[port]:
            del ports[port]
        if not ports:
            del self._ports[row]

    def _saturate(self, row: int) -> None:
        """Recompute a node's requests, capped at the int64 maximum. A capped sum cannot be updated incrementally."""
        pods = self._pods[row].values()
        totals = [sum(info.taken.get(name, 0) for info in pods) for name in self._resource_index]
        non_zero = [sum(info.taken_non_zero[index] for info in pods) for index in (CPU_INDEX, MEMORY_INDEX)]
        self.requested[: len(totals), row] = [min(total, MAX_INT64) for total in totals]
        self.non_zero[:, row] = [min(total, MAX_INT64) for total in non_zero]
        self._saturated.discard(row)
        if max(*totals, *non_zero) > MAX_INT64:
            self._saturated.add(row)

    def _set_allocatable(self, row: int, nano: dict[str, int]) -> None:
        for name in nano:
            if name not in self._resource_index and is_scalar(name):
                self._count_resource(name)
        self.allocatable[:, row] = 0
        for name, amount_nano in nano.items():
            index = self._resource_index.get(name)
            if index is not None:
                self.allocatable[index, row] = amount(name, amount_nano, saturates=self.saturates)
        self.allowed_pods[row] = amount(PODS, nano.get(PODS, 0))

    def _count_resource(self, name: str) -> None:
        """Start tracking the resource *name*, and add up the requests for it of the pods that are already on nodes.

        Resources that no node offers are not tracked: pods that request them fit nowhere, and users can invent any
        number of names.
        """
        index = self._resource_index[name] = len(self._resource_index)
        if index >= len(self.allocatable):
            self.allocatable = _with_more_resources(self.allocatable)
            self.requested = _with_more_resources(self.requested)
        for row, pods in enumerate(self._pods):
            taken = sum(info.taken.get(name, 0) for info in pods.values())
            if taken:
                self.requested[index, row] = wrapped(taken)
                if taken > MAX_INT64 and self.saturates:
                    self._saturate(row)

    def _row_for(self, name: NodeName) -> int:
        row = self._row_of.get(name)
        if row is not None:
            return row
        if self._free:
            row = self._free.pop()
            self._names[row] = name
        else:
            row = len(self._names)
            self._names.append(name)
            self._nodes.append(None)
            self._pods.append({})
            if row >= self._capacity:
                self._grow()
        self._row_of[name] = row
        return row

    def _release_if_empty(self, row: int) -> None:
        if not self.live[row] and not self._pods[row]:
            del self._row_of[self._names[row]]
            self._free.append(row)

    def _membership_changed(self, more_nodes: int) -> None:
        self._node_count += more_nodes
        self.membership += 1
        self._live_rows = None

    def _grow(self) -> None:
        self._capacity *= 2
        for name in ("allocatable", "requested", "non_zero", "pod_count", "allowed_pods", "live", "unschedulable"):
            setattr(self, name, grown(getattr(self, name), self._capacity))
        self.taints.grow(self._capacity)
        self.pod_counts.grow(self._capacity)
        self.carried_terms.grow(self._capacity)
        for column in (*self._labels.values(), self._unlabelled):
            column.grow(self._capacity)


def _footprint_of(info: PodInfo) -> tuple[object, ...]:
    return info.taken, info.taken_non_zero, info.host_ports


def _with_more_resources(amounts: Amounts) -> NDArray[np.int64]:
    return np.vstack([amounts, np.zeros_like(amounts)])


def zone_key(labels: Mapping[str, str]) -> str:
    """Return a key that identifies a node's region and zone from its *labels*, or "" if it has neither label.

    Source:
        k8s component-helpers/node/topology/helpers.go, ``GetZoneKey``.
    """
    region, zone = (labels.get(old) or labels.get(new, "") for old, new in _LABELS)
    return f"{region}:\x00:{zone}" if region or zone else ""


class ZoneOrder:
    """Groups the nodes by zone, so that a search that checks only some nodes takes them evenly from all zones.

    Zones, and the nodes of a zone, keep the order in which they were added.

    Source:
        k8s pkg/scheduler/backend/cache/node_tree.go.
    """

    def __init__(self) -> None:
        self._zones: dict[str, dict[int, None]] = {}
        self._zone_of: dict[int, str] = {}
        self._order: list[int] | None = []

    def set(self, row: int, labels: Mapping[str, str]) -> None:
        zone = zone_key(labels)
        if self._zone_of.get(row) == zone:
            return
        self.remove(row)
        self._zone_of[row] = zone
        self._zones.setdefault(zone, {})[row] = None
        self._order = None

    def remove(self, row: int) -> None:
        zone = self._zone_of.pop(row, None)
        if zone is None:
            return
        del self._zones[zone][row]
        if not self._zones[zone]:
            del self._zones[zone]
        self._order = None

    def rows(self) -> list[int]:
        """Return the indices of all nodes in the node table, in round-robin order over the zones."""
        if self._order is None:
            rounds = zip_longest(*self._zones.values())
            self._order = [row for one_per_zone in rounds for row in one_per_zone if row is not None]
        return self._order
