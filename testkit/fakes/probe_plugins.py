"""Plugins with unusual dependencies, which expose wrongly cached results."""

from collections.abc import Hashable
from typing import Final

import numpy as np
from testkit.fakes.plugins import num_pods

from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.interface import PreFilterResult, Rejections, Scope, Scores
from berth.core.framework.status import SKIP, SUCCESS, Status, unresolvable, unschedulable

LONELY: Final = "lonely"


class Lonely:
    """Keeps pods with the label `lonely` apart. Depends on the labels of a node's pods.

    Skips other pods. Also skips while no placed pod has the label.
    """

    name = "Lonely"
    scope = Scope.ROW

    def __init__(self, cluster: Cluster) -> None:
        self._table = cluster.table

    def sign(self, pod: PodInfo) -> Hashable:
        return LONELY in pod.pod.metadata.labels

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        del state
        anybody = any(self._lonely(row) for row in self._table.live_rows().tolist())
        return PreFilterResult(SUCCESS if anybody and LONELY in pod.pod.metadata.labels else SKIP)

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del state, pod
        pods = (nodes.pods(index, self._table.pods(row).values()) for index, row in enumerate(nodes.rows.tolist()))
        return np.array([any(LONELY in other.pod.metadata.labels for other in each) for each in pods], dtype=np.int16)

    def rejection(self, code: int) -> Status:
        return unschedulable(f"another lonely pod ({code})")

    def _lonely(self, row: int) -> bool:
        return any(LONELY in other.pod.metadata.labels for other in self._table.pods(row).values())


class Moody:
    """Rejects nodes with an odd number of pods.

    Skips if the cluster's total is odd. So a node's result can change although the node did not.
    """

    name = "Moody"
    scope = Scope.ROW

    def __init__(self, cluster: Cluster) -> None:
        self._table = cluster.table

    def sign(self, pod: PodInfo) -> Hashable:
        del pod
        return ""

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        del state, pod
        return PreFilterResult(SKIP if self._table.pod_count.sum() % 2 else SUCCESS)

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del state, pod
        return (num_pods(self._table, nodes) % 2).astype(np.int16)

    def rejection(self, code: int) -> Status:
        return unschedulable(f"an odd number of pods ({code})")


_MOST: Final = StateKey[int]("Busiest")


class Busiest:
    """Rejects the nodes with the most pods. PreFilter finds that number."""

    name = "Busiest"
    scope = Scope.CLUSTER

    def __init__(self, cluster: Cluster) -> None:
        self._table = cluster.table

    def sign(self, pod: PodInfo) -> Hashable:
        del pod
        return ""

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        del pod
        counts = self._table.pod_count[self._table.live_rows()]
        state.write(_MOST, int(counts.max(initial=0)))
        return PreFilterResult()

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del pod
        counts = num_pods(self._table, nodes)
        busiest = counts >= state.read(_MOST)
        return np.where((counts > 0) & busiest, 2, 0).astype(np.int16)

    def rejection(self, code: int) -> Status:
        return unresolvable(f"too busy ({code})")


class Calm:
    """Prefers nodes with few pods. Skips if a feasible node is empty. Node-local, not normalized."""

    name = "Calm"
    scope = Scope.ROW

    def __init__(self, cluster: Cluster) -> None:
        self._table = cluster.table

    def sign(self, pod: PodInfo) -> Hashable:
        del pod
        return ""

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        del state, pod
        return SKIP if (self._table.pod_count[rows] == 0).any() else SUCCESS

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del state, pod
        return np.asarray(100 - np.minimum(self._table.pod_count[rows], 100), dtype=np.int64)


class Company:
    """Prefers nodes with many pods. Node-local, and normalized to the fullest feasible node."""

    name = "Company"
    scope = Scope.ROW

    def __init__(self, cluster: Cluster) -> None:
        self._table = cluster.table

    def sign(self, pod: PodInfo) -> Hashable:
        del pod
        return ""

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del state, pod
        return self._table.pod_count[rows].astype(np.int64)

    def normalize(self, state: CycleState, pod: PodInfo, scores: Scores) -> Scores:
        del state, pod
        scores *= 100
        scores //= max(1, int(scores.max(initial=0)))
        return scores


class Share(Company):
    """Prefers nodes with a large share of all pods. Cluster-wide and normalized."""

    name = "Share"
    scope = Scope.CLUSTER

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del state, pod
        total = max(1, int(self._table.pod_count.sum()))
        return np.asarray(self._table.pod_count[rows] * 1000 // total, dtype=np.int64)


class Membership:
    """Scores all nodes by their number. That changes rarely, and invalidates all cached scores."""

    name = "Membership"
    scope = Scope.ROW

    def __init__(self, cluster: Cluster) -> None:
        self._table = cluster.table

    def epoch(self) -> Hashable:
        return len(self._table)

    def sign(self, pod: PodInfo) -> Hashable:
        del pod
        return ""

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del state, pod
        return np.full(len(rows), len(self._table), dtype=np.int64)
