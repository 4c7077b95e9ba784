"""Encodes nodes as JSON for the web page, and tracks which nodes changed between refreshes.

Updates consist of whole nodes, so a changed node is encoded once, however many browsers poll the scheduler.
"""

from collections.abc import Generator, Iterable
from typing import Final

import msgspec

from berth.api.storage import OLD_ZONE, ZONE
from berth.api.tolerations import CORDON
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.virtual_pods import is_starvation_reservation
from berth.core.cluster.table.changelog import Mark
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.topology.tree import Level
from berth.tools.explain.batch.jobs import direct_owner
from berth.tools.explain.formatting import taint_text
from berth.tools.simulate.fragmentation import node_use, pods_on
from berth.tools.simulate.results import PodUse
from berth.tools.ui.documents import MOST_BARS, PageNode, SetAside, workload_key

_GONE: Final = msgspec.Raw(b"null")
# Kubernetes has no label for a pool. The machine's type is the nearest thing.
_POOL_LABELS: Final = (
    "karpenter.sh/nodepool",
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    "cloud.google.com/gke-nodepool",
    "kubernetes.azure.com/agentpool",
    "doks.digitalocean.com/node-pool",
    "kops.k8s.io/instancegroup",
    "worker.gardener.cloud/pool",
    "node.kubernetes.io/instance-type",
)


def encoded_node(table: NodeTable, row: int, pods: list[PodUse], racks: Level | None) -> msgspec.Raw:
    """Return the web page's JSON (`PageNode`) for the node at index *row* of the node table.

    *pods* are the pods to show on it, and *racks* is the topology level that gives its rack, if any. The taint that
    comes with a cordon is left out, because the page already shows the node as cordoned.
    """
    node = table.node(row)
    labels = node.metadata.labels
    shown = PageNode(
        **msgspec.structs.asdict(node_use(table, row, pods)),
        zone=labels.get(ZONE) or labels.get(OLD_ZONE, ""),
        pool=next((labels[key] for key in _POOL_LABELS if key in labels), ""),
        taints=[f"{taint_text(each)}:{each.effect}" for each in node.spec.taints if each.key != CORDON.key],
        rack=_rack_of(racks, row),
    )
    return msgspec.Raw(msgspec.json.encode(shown))


def set_aside(virtual_pods: Iterable[PodInfo]) -> list[SetAside]:
    """Sum the reserved resources per job and node, from the *virtual_pods* that represent reservations in the cache."""
    found: dict[tuple[str, str, str], SetAside] = {}
    for virtual_pod in virtual_pods:
        pod = virtual_pod.pod
        kind, name = direct_owner(pod)
        key = pod.status.nominated_node_name, pod.metadata.namespace, f"{kind.lower()}/{name}"
        requests = found.setdefault(key, SetAside(key[0], key[2], pod.key, is_starvation_reservation(pod), {})).requests
        for resource, amount in virtual_pod.asked.items():
            requests[resource] = requests.get(resource, 0) + amount
    return list(found.values())


def _rack_of(racks: Level | None, row: int) -> str:
    return racks.names[racks.codes.item(row)] if racks and row < len(racks.codes) else ""


class NodeRows:
    """Caches the web page's JSON for each node, and encodes a node again only when it changes.

    In a cluster of more than `MOST_BARS` (200) nodes, the JSON omits the pods, to keep the page fast.
    """

    def __init__(self, table: NodeTable) -> None:
        self._table = table
        self.has_pods = True
        self._mark: Mark | None = None
        self._racks: Level | None = None
        self._outdated: set[int] = set()
        self._rows: dict[int, tuple[int, msgspec.Raw]] = {}  # with the frame of the last change

    def update(self, frame: int, racks: Level | None) -> Generator[None]:
        """Encode the nodes that changed since the last update, and tag them with the refresh number *frame*.

        *racks* is the topology level that gives each node's rack. The generator yields after each node, so that
        scheduling can continue. If the caller stops early, the next update does the rest.
        """
        table = self._table
        has_pods = len(self._table) <= MOST_BARS
        changed = table.changed_since(self._mark if has_pods == self.has_pods else None)
        self._outdated.update([*self._rows, *table.live_rows().tolist()] if changed is None else changed.tolist())
        if racks is not self._racks:  # a HyperNode moves nodes that do not change themselves
            self._outdated.update(row for row in self._rows if _rack_of(racks, row) != _rack_of(self._racks, row))
        self._racks = racks
        self._mark = table.mark()
        self.has_pods = has_pods
        while self._outdated:
            row = self._outdated.pop()
            pods = pods_on(table, row, workload_key) if has_pods else []
            encoded = encoded_node(table, row, pods, racks) if table.live[row] else _GONE
            if encoded != self._rows.get(row, (0, _GONE))[1]:
                self._rows[row] = frame, encoded
            yield

    def after(self, frame: int) -> dict[int, msgspec.Raw]:
        """Return the JSON of the nodes that changed after the refresh numbered *frame*, by index in the node table."""
        return {row: encoded for row, (changed, encoded) in self._rows.items() if changed > frame}
