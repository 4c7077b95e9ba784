"""Caches filter results for equivalent pods, so that only nodes that changed are filtered again.

The cache covers plugins that read only the Node (scope NODE), or the Node and its pods (scope ROW). Its results are
exactly those of a run from scratch.

A profile usually starts with filters of scope NODE. They have a cache of their own, the *base*, which stays valid when
pods are added or removed. For example, two pods have the same tolerations and node selector, but request 1 and 2 CPUs.
They share a base, and only NodeResourcesFit runs for the second pod.
"""

from collections.abc import Hashable

import numpy as np

from berth.core.cluster.columns import Mask, Rows, grown, read_only
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.changelog import ChangeLog, Mark
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FilterResults
from berth.core.search.nodes.filters import FEASIBLE, NO_NODE, NumberedFilters, position_of, run_filters
from berth.core.search.nodes.nominated_pods import NominatedPods


class FilterCache:
    """The filter results of all nodes, shared by pods that are equal in all fields that the plugins read.

    Args:
        filters: the Filter plugins.
        table: the node table.
        log: the log of the node changes that invalidate these plugins' results.
        base: the cache for a prefix of *filters*. Those plugins do not run again.

    Attributes:
        filters: the plugins, including those of the base.
        results: the result for each node row, or `NO_NODE` if the row has no node; int32, read-only.
        feasible: the rows of the feasible nodes, ascending and read-only. A change replaces the array.
        is_feasible: `feasible` as a mask over all node rows. A change replaces it too.
        message: a key, and the message that PostFilter cached under it. None after any node has changed.
    """

    def __init__(
        self, filters: NumberedFilters, table: NodeTable, log: ChangeLog, base: FilterCache | None = None
    ) -> None:
        self.filters: NumberedFilters = filters
        self._base = base
        self._after_base = filters[len(base.filters) :] if base else filters
        self._log = log
        self._table = table
        self._mark: Mark | None = None
        self._last_position: int | None = None
        self._with_nominated: dict[int, tuple[tuple[PodInfo, ...], int]] = {}  # row -> nominated pods, result
        self._results: FilterResults = np.zeros(0, dtype=np.int32)
        self.results = self._results
        self.feasible: Rows = np.zeros(0, dtype=np.intp)
        self.is_feasible: Mask = np.zeros(0, dtype=np.bool_)
        self.message: tuple[Hashable, str] | None = None

    def update(self, state: CycleState, pod: PodInfo) -> None:
        """Rerun the Filter plugins on the nodes that changed since the last update.

        Raises:
            CycleError: a plugin failed. The next call filters the same nodes again.
        """
        table = self._table
        if (more := len(table.live) - len(self._results)) > 0:
            self._results = np.concatenate((self._results, np.full(more, NO_NODE, dtype=np.int32)))
            self.results = read_only(self._results)
            self.is_feasible = grown(self.is_feasible, len(self._results))
        changed = self._log.since(self._mark)
        if changed is None:
            self._filter_all(state, pod)
        elif changed:
            self._filter_changed(state, pod, np.array(changed, dtype=np.intp))
        self._mark = self._log.mark()

    def last_position(self) -> int:
        """The position in the profile of the last plugin that rejected a node. Less than 1 if no plugin did."""
        if self._last_position is None:
            self._last_position = position_of(self._results.max(keepdims=True)).item()
        return self._last_position

    def with_nominated(self, state: CycleState, pod: PodInfo, nominated: NominatedPods) -> FilterResults:
        """Return the filter results of the rows in *nominated*, as if their nominated pods were already there.

        Raises:
            CycleError: a plugin failed.
        """
        cached = self._with_nominated
        by_row = nominated.by_row
        missing = {row: here for row, here in by_row.items() if row not in cached or cached[row][0] != here.pods}
        if missing:
            results = run_filters(self.filters, state, pod, NominatedPods(missing, nominated.classes).view())
            for (row, here), result in zip(missing.items(), results.tolist(), strict=True):
                cached[row] = here.pods, result
        return np.array([cached[row][1] for row in by_row], dtype=np.int32)

    def _filter_all(self, state: CycleState, pod: PodInfo) -> None:
        base = self._base
        if base is None:
            rows = self._table.live_rows()
            results = np.where(self._table.live, np.int32(FEASIBLE), np.int32(NO_NODE))
        else:
            base.update(state, pod)
            rows = base.feasible
            results = base.results
        found = self._run(state, pod, rows)
        self._results[:] = results
        rejected = (found != FEASIBLE).nonzero()[0]
        if base is None or len(rejected):
            self._results[rows[rejected]] = found[rejected]
            self._find_feasible()
        else:
            self.feasible = base.feasible
            self.is_feasible = base.is_feasible
        self._with_nominated.clear()
        self.message = None
        self._last_position = None

    def _run(self, state: CycleState, pod: PodInfo, rows: Rows) -> FilterResults:
        return run_filters(self._after_base if len(rows) else (), state, pod, NodeView(rows))

    def _filter_changed(self, state: CycleState, pod: PodInfo, rows: Rows) -> None:
        self.message = None
        if self._with_nominated:
            for row in rows.tolist():
                self._with_nominated.pop(row, None)
        if self._base is None:
            results = np.where(self._table.live[rows], np.int32(FEASIBLE), np.int32(NO_NODE))
        else:
            self._base.update(state, pod)
            results = self._base.results[rows]
        if np.count_nonzero(results):
            is_left = results == FEASIBLE
            results[is_left] = self._run(state, pod, rows[is_left])
        else:
            results = self._run(state, pod, rows)
        before = self._results[rows]
        if before.tobytes() != results.tobytes():  # for few rows, several times faster than NumPy's comparison
            self._results[rows] = results
            self._last_position = None
            if np.count_nonzero((before == FEASIBLE) != (results == FEASIBLE)):
                self._find_feasible()

    def _find_feasible(self) -> None:
        self.is_feasible = read_only(self._results == FEASIBLE)
        self.feasible = read_only(self.is_feasible.nonzero()[0])
