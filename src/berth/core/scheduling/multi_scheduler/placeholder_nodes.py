"""Chooses the nodes to reserve for a pending pod that keeps losing freed resources to another scheduler.

The best nodes are those where a single finishing pod is likely to make room soon.

For example, a pod of 3 CPUs is pending, and all nodes are full. Node a runs a Deployment's pod of 3 CPUs, node b a
Job's pod of 3 CPUs, and node c four pods of 1 CPU. Node b ranks first because Jobs finish, and node a second. Node c is
omitted, because no single pod would free enough.
"""

import zlib
from collections.abc import Container, Iterator, Sequence
from operator import itemgetter
from typing import Final

import numpy as np

from berth.api.pod import Pod
from berth.core.cluster.columns import Rows
from berth.core.cluster.pod_deadlines import latest_end_s, may_end
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.must_wait import MustWait, Progress
from berth.core.framework.status import Code
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.dry_run_verdicts import DryRunFinders
from berth.core.search.nodes.diagnosis import FitError
from berth.core.search.nodes.filters import CycleError
from berth.core.search.nodes.find_nodes import Found, Outcome
from berth.core.search.nodes.relaxed_spread import relaxed_if_due
from berth.core.search.nodes.single_node_check import amounts_of, free_on, lacks

_MOST_COMPARED: Final = 64  # nodes per call; reading their pods takes a few milliseconds


class PlaceholderNodes:
    """Predicts on which nodes a pending pod will fit when running pods finish.

    Attributes:
        last_owner: the UID of the controller of the most recently finished pod.
    """

    def __init__(self, core: CoreState) -> None:
        self._tasks = core.tasks
        self._cluster = core.cluster
        self._table = core.cluster.table
        self._finders = DryRunFinders(core)
        self.last_owner: str | None = None

    def full_rows(self, pod: PodInfo) -> Rows | None:
        """Return the nodes that reject *pod* for a reason that removing other pods could resolve.

        Return None if the pod fits somewhere now, or if the dry run gives no result per node.
        """
        outcome = self._search(pod)
        if not isinstance(outcome, FitError) or outcome.nodes is None:
            return None
        return outcome.nodes.rows_of(Code.UNSCHEDULABLE)

    def likeliest(self, pod: PodInfo, rows: Rows, taken: Container[str] = ()) -> list[PodInfo]:
        """Return running pods that would each free enough resources for *pod*, the likeliest to finish first.

        The result has at most one pod per node, from at most 64 of the nodes with the indexes *rows*. Nodes named in
        *taken*, which are already reserved for other pods, come last. Otherwise the order prefers an early deadline,
        then pods that are expected to finish, such as a Job's, then nodes with many candidates, then old pods.
        """
        return [each for _, each in sorted(self._ends(pod, rows, taken), key=itemgetter(0))]

    def has_taken_resources(self, other: PodInfo, pod: PodInfo) -> bool:
        """Return True if *pod* lacks resources on the node of *other*, but would have enough without *other*."""
        row = self._table.row_of(other.pod.spec.node_name)
        if row is None or other.uid not in self._table.pods(row):
            return False
        return _frees(other, lacks(self._cluster, free_on(self._table, row), pod))

    def fits_without(self, pod: PodInfo, other: PodInfo) -> bool:
        """Return True if *pod* would pass all filters on the node of *other* once *other* is gone."""
        row = self._table.row_of(other.pod.spec.node_name)
        present = None if row is None else self._table.pods(row).get(other.uid)
        return present is not None and isinstance(self._search(pod, [present], np.array([row], dtype=np.intp)), Found)

    def lacks_only_resources(self, pod: PodInfo, node_name: str) -> bool:
        """Return True if the pending *pod* is likely to fit on a node once running pods there have finished.

        The filters must pass either without the one pod that is likeliest to free enough resources, or without all pods
        that run to completion, such as those of Jobs.
        """
        if (row := self._table.row_of(node_name)) is None:
            return False
        rows = np.array([row], dtype=np.intp)
        if any(self.fits_without(pod, each) for each in self.likeliest(pod, rows)):
            return True
        ending = [each for each in self._table.pods(row).values() if may_end(each.pod)]
        return bool(ending) and isinstance(self._search(pod, ending, rows), Found)

    def _ends(self, pod: PodInfo, rows: Rows, taken: Container[str]) -> Iterator[tuple[tuple[object, ...], PodInfo]]:
        now_s = self._tasks.now_s
        # Each pod samples different nodes.
        for row in np.roll(rows, zlib.crc32(pod.uid.encode()))[:_MOST_COMPARED].tolist():
            lacking = lacks(self._cluster, free_on(self._table, row), pod)
            ends = sorted(
                (latest_end_s(each.pod, now_s), not self._may_end(each.pod), _age(each.pod), each.uid)
                for each in self._table.pods(row).values()
                if _frees(each, lacking)
            )
            if ends:
                end_s, is_lasting, age, uid = ends[0]
                key = self._table.name(row) in taken, end_s, is_lasting, -len(ends), age, row
                yield key, self._table.pods(row)[uid]

    def _may_end(self, pod: Pod) -> bool:
        """Return True if a pod runs to completion, or if its workload seems to be rolling out or scaling down."""
        return may_end(pod) or pod.metadata.controller_uid == self.last_owner

    def _search(self, pod: PodInfo, gone: Sequence[PodInfo] = (), within: Rows | None = None) -> Outcome | None:
        finder = self._finders.of(pod.pod.spec.scheduler_name)
        pod = relaxed_if_due(finder.profile, pod)
        try:
            with self._cluster.suppose(without=gone), self._cluster.what_if():
                return finder.schedule(CycleState(progress=Progress((), {})), pod, 0, within=within)
        except CycleError, MustWait:  # no evidence that the pod fits, so it gets no placeholder
            return None


def _age(pod: Pod) -> tuple[str, int, str]:
    """Return a sort key that puts the oldest pod first. Timestamps have whole seconds, so numbered names break ties."""
    meta = pod.metadata
    return meta.creation_timestamp or "", len(meta.name), meta.name


def _frees(pod: PodInfo, lacking: dict[str, int]) -> bool:
    """Return True if *lacking* is not empty, and *pod* uses at least these amounts of resources."""
    taken = amounts_of(pod.taken)
    return bool(lacking) and all(taken.get(name, 0) >= amount for name, amount in lacking.items())
