"""Finds nominations that are invalid because a pod that may ignore them has taken their resources.

For example, a pod is nominated for all 8 GPUs of a node, and a higher-priority pod is assumed on 4 of them.
kube-scheduler keeps such a nomination until the pod's next attempt, which is harmless when priority alone orders pods.
With tenant queues, the nomination would keep other tenants off the 4 idle GPUs, and make them reclaim elsewhere.

Only an assumed pod invalidates a nomination. A nominated pod that does not fit for another reason may still succeed: a
failed deletion is being retried, or the previous leader has not evicted all victims.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from berth.api.meta import PodUid
from berth.api.quantity import QuantityError
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.changelog import Mark
from berth.core.scheduling.core_state import CoreState
from berth.core.search.nodes.single_node_check import amounts_of, free_on, lacks


class DisplacedNominations:
    """Checks whether Berth's nominated pods still fit their nodes. It compares requests, and runs no filter."""

    def __init__(self, core: CoreState) -> None:
        self._core = core
        self._cluster = core.cluster
        self._mark: Mark | None = None
        self._version = 0
        self._leaving: set[PodUid] = set()

    def changed_nodes(self) -> list[str]:
        """Return the names of the nodes whose nominated pods must be checked again for whether they still fit.

        These are the nodes with a nomination on which pods, nominations or planned evictions have changed since the
        last call. If the changes are unknown, as in the first call, all nodes with a nomination are returned.
        """
        table = self._cluster.table
        nominations = self._cluster.nominations
        rows = table.changes.since(self._mark)
        names = nominations.touched_since(self._version)
        self._mark = table.mark()
        self._version = nominations.version
        # A cancelled eviction does not appear in the node table's change log.
        changed = self._cluster.preemptions.leaving.keys() ^ self._leaving
        self._leaving ^= changed
        if rows is None or names is None:
            return list(nominations.nodes())
        names |= {placed.node_name for placed in map(self._cluster.placed, changed) if placed}
        return sorted(nominations.nodes() & names.union(table.name(row) for row in rows if table.live[row]))

    def displaced_on(self, node_names: Iterable[str]) -> Iterator[PodInfo]:
        """Yield Berth's nominated pods on these nodes whose resources other pods have taken.

        Such a pod would fit once the preemption victims have terminated, if no pods were assumed on the node. With the
        assumed pods, it does not fit.
        """
        cluster = self._cluster
        profiles = self._core.profiles.by_name
        for name in node_names:
            ours = (pod for pod in cluster.nominations.pods_on(name) if pod.pod.spec.scheduler_name in profiles)
            nominated = [pod for pod in ours if cluster.placed(pod.uid) is None]
            if nominated and (row := cluster.table.row_of(name)) is not None:
                yield from self._displaced_among(nominated, row)

    def _displaced_among(self, nominated: Sequence[PodInfo], row: int) -> list[PodInfo]:
        cluster = self._cluster
        on_node = cluster.table.pods(row).values()
        assumed = [pod for pod in on_node if cluster.is_assumed(pod.uid) and not self._is_leaving(pod)]
        if not assumed:
            return []
        leaving = list(filter(self._is_leaving, on_node))
        if len(self._fitting(nominated, row, leaving)) == len(nominated):
            return []
        firmest_first = sorted(
            nominated, key=lambda pod: (self._num_bypassing(pod, assumed), self._num_bypassing(pod, nominated))
        )
        before = self._fitting(firmest_first, row, [*leaving, *assumed])
        still_fitting = {pod.uid for pod in self._fitting(before, row, leaving)}
        return [pod for pod in before if pod.uid not in still_fitting]

    def _is_leaving(self, pod: PodInfo) -> bool:
        return pod.pod.metadata.deletion_timestamp is not None or pod.uid in self._cluster.preemptions.leaving

    def _num_bypassing(self, nominated: PodInfo, others: Sequence[PodInfo]) -> int:
        """Return how many *others* may take the resources of the pod *nominated*, as a higher-priority pod may."""
        counts = self._cluster.preemptions.policy.nomination_counts
        return sum(not counts(nominated.pod, other.pod) for other in others)

    def _fitting(self, pods: Sequence[PodInfo], row: int, without: Sequence[PodInfo]) -> list[PodInfo]:
        """Return the *pods* that fit on a node when added greedily in order, after removing the pods in *without*."""
        free = Counter(free_on(self._cluster.table, row, without))
        fitting = []
        for pod in pods:
            with suppress(QuantityError):  # a pod with malformed requests uses no resources
                if not lacks(self._cluster, free, pod):
                    free.subtract({name: amount for name, amount in amounts_of(pod.taken).items() if name in free})
                    fitting.append(pod)
        return fitting
