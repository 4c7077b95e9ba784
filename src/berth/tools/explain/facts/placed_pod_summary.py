"""Facts about all bound and assumed pods, without a scan of these pods for each of many pending pods."""

from typing import NamedTuple

import numpy as np

from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.changelog import Mark


class _OfNode(NamedTuple):
    priorities: frozenset[int]
    terminating: tuple[PodInfo, ...]


class PlacedPodSummary:
    """Reads a node again only if its pods have changed. Get the instance with `ClusterView.attached`."""

    def __init__(self, cluster: ClusterView) -> None:
        self._table = cluster.table
        self._mark: Mark | None = None
        self._by_row: dict[int, _OfNode] = {}

    def priorities(self) -> set[int]:
        return {priority for node in self._nodes() for priority in node.priorities}

    def terminating(self) -> list[PodInfo]:
        return [pod for node in self._nodes() for pod in node.terminating]

    def _nodes(self) -> list[_OfNode]:
        table = self._table
        changed = table.pods_changed_since(self._mark)
        if changed is None:
            changed = np.flatnonzero(table.pod_count)
            self._by_row = {}
        self._mark = table.pods_mark()
        for row in changed.tolist():
            pods = table.pods(row).values()
            terminating = tuple(each for each in pods if each.pod.metadata.deletion_timestamp)
            self._by_row[row] = _OfNode(frozenset(each.priority for each in pods), terminating)
        return [self._by_row[row] for row in sorted(self._by_row)]
