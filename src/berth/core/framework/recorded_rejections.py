"""Passes the rejections of plugins between a scheduling cycle and its recording.

A recording lacks the state and the watched objects of a `berth.v1` plugin, so a replay cannot ask such a plugin again.
If a bundled plugin skips what-ifs, its filter sees only the nodes as they are, and few results must be recorded. For
example, DaemonSetRoom accepts the first three members of a gang on a node, and rejects the fourth. The recording says
that the plugin has rejected this member on that node when the node had this load.
"""

from collections.abc import Iterable
from typing import NamedTuple

from berth.api.meta import NodeName
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.framework.status import Status


class NodeState(NamedTuple):
    """A node at one point of a cycle.

    *load* tells these points apart. It is a checksum: the number of pods plus all their requests, including nominated
    pods and the members placed so far.
    """

    name: NodeName
    load: int


class PodRejections(NamedTuple):
    """One plugin's rejections of *pod*, and of all pods with the same spec."""

    pod: PodInfo
    statuses: dict[NodeState, Status]


CycleRejections = dict[tuple[str, bytes], PodRejections]
"""By the plugin's name and the pod's `spec_template`."""


class RecordedRejections:
    """The rejections of the current cycle. Get it with `Cluster.attached`.

    Attributes:
        noted: collects the rejections while a cycle is being recorded, and is None otherwise.
        replayed: the recorded rejections of the cycle that is being replayed.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.noted: CycleRejections | None = None
        self.replayed: CycleRejections = {}

    def note(self, plugin: str, pod: PodInfo, rejected: NodeView, statuses: Iterable[Status]) -> None:
        if self.noted is not None and not self._cluster.is_dry_run:
            known = self.noted.setdefault((plugin, pod.spec_template), PodRejections(pod, {}))
            known.statuses.update(zip(self._states(rejected), statuses, strict=True))

    def is_replaying(self, plugin: str) -> bool:
        return any(name == plugin for name, _ in self.replayed)

    def recall(self, plugin: str, pod: PodInfo, nodes: NodeView) -> list[Status | None]:
        """Return the recorded rejection for each of the *nodes*, or None."""
        known = self.replayed.get((plugin, pod.spec_template))
        return list(map(known.statuses.get, self._states(nodes))) if known else [None] * len(nodes.rows)

    def _states(self, nodes: NodeView) -> list[NodeState]:
        table = self._cluster.table
        loads = nodes.total(
            NodeState,
            lambda rows: table.requested[:, rows].sum(axis=0) + table.pod_count[rows],
            lambda pod: sum(pod.taken.values()) + 1,
        )
        return list(map(NodeState, map(table.name, nodes.rows.tolist()), loads.tolist(), strict=True))
