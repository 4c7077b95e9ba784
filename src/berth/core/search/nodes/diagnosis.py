"""The reasons why a pod fits on no node, and the ``FailedScheduling`` message.

Source: k8s pkg/scheduler/framework/types.go, ``Diagnosis`` and ``FitError``.
"""

from collections.abc import Mapping
from functools import cached_property
from typing import Final

import msgspec
import numpy as np
from msgspec.structs import replace

from berth.core.cluster.columns import Rows
from berth.core.cluster.table.nodes import NodeTable
from berth.core.framework.interface import FilterResults
from berth.core.framework.profile import Profile
from berth.core.framework.status import Code, Status, histogram, unresolvable
from berth.core.search.nodes.filter_cache import FilterCache
from berth.core.search.nodes.filters import FEASIBLE, position_of, status_of

NO_NODES: Final = "no nodes available to schedule pods"
_NO_REASON: Final = Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE)


class RejectedNodes:
    """The status of each node that was rejected for a pod, decoded on demand from integer filter results.

    Attributes:
        absent: the status of nodes that were not evaluated.
        narrowing: the PreFilter plugins that excluded nodes from evaluation.
        cache: the filter cache that the results came from, if any.
    """

    def __init__(
        self,
        profile: Profile,
        table: NodeTable,
        rows: Rows,
        results: FilterResults,
        absent: Status = _NO_REASON,
        narrowing: frozenset[str] = frozenset(),
        cache: FilterCache | None = None,
    ) -> None:
        rejected = results > FEASIBLE
        self._profile = profile
        self._table = table
        self._rows = rows[rejected]
        self._results = results[rejected]
        self.absent = absent
        self.narrowing = narrowing
        self.cache = cache
        self._added: dict[int, Status] = {}  # extenders' statuses, under negative results that no plugin uses

    def add(self, statuses: Mapping[int, Status]) -> None:
        """Add the extenders' rejections, keyed by node row. Call this at most once, before any other method."""
        results = {status: -number for number, status in enumerate(dict.fromkeys(statuses.values()), 1)}
        self._added = {result: status for status, result in results.items()}
        self.cache = None
        self._rows = np.append(self._rows, list(statuses))
        self._results = np.append(self._results, [results[status] for status in statuses.values()])

    def _status(self, result: int) -> Status:
        return self._added[result] if result < 0 else status_of(self._profile, result)

    @cached_property
    def _counts(self) -> list[tuple[int, int]]:
        """The distinct filter results, each with its number of nodes."""
        results, counts = np.unique(self._results, return_counts=True)
        return list(zip(results.tolist(), counts.tolist(), strict=True))

    def __len__(self) -> int:
        return len(self._rows)

    def get(self, node_name: str) -> Status:
        row = self._table.row_of(node_name)
        indices = np.flatnonzero(self._rows == (-1 if row is None else row))
        return self._status(int(self._results[indices[0]])) if len(indices) else self.absent

    def by_node(self) -> dict[str, Status]:
        """Return the status of each rejected node, keyed by node name."""
        statuses = {result: self._status(result) for result, _ in self._counts}
        return {
            self._table.name(row): statuses[result]
            for row, result in zip(self._rows.tolist(), self._results.tolist(), strict=True)
        }

    def rows_of(self, code: Code) -> Rows:
        """Return the ascending table indexes of the nodes that were rejected with the status *code*.

        Nodes that were not evaluated are included if their common status, `absent`, has that code.
        """
        wanted = [result for result, _ in self._counts if self._status(result).code is code]
        found = self._rows if len(wanted) == len(self._counts) else self._rows[np.isin(self._results, wanted)]
        if self.absent.code is code:
            absent = np.setdiff1d(self._table.live_rows(), self._rows, assume_unique=True)
            found = np.concatenate((found, absent))
        return np.sort(found)

    def rows_from(self, plugin: str) -> Rows:
        """Return the table indexes of the rejected nodes that passed every Filter plugin before *plugin*.

        For NodeResourcesFit, these are typically the nodes that match the pod's selector and tolerations. Nodes that an
        extender rejected are included. The result is empty if the profile lacks the plugin.
        """
        names = [each.name for each in self._profile.filter]
        if plugin not in names:
            return self._rows[:0]
        return self._rows[(position_of(self._results) > names.index(plugin)) | (self._results < 0)]

    def tally(self) -> list[tuple[Status, int]]:
        """Return each distinct rejection status with the number of nodes that have it."""
        return [(self._status(result), count) for result, count in self._counts]

    def rejecting_plugins(self) -> frozenset[str]:
        """The plugins that rejected a node in PreFilter or Filter."""
        return self.narrowing | {status.plugin for status, _ in self.tally()}


class FitError(msgspec.Struct, frozen=True, kw_only=True):
    """The reasons why a pod fits on no node.

    Attributes:
        num_all_nodes: the number of nodes in the cluster.
        counts: each status with its number of nodes.
        absent: the status of all other nodes.
        pre_filter_message: the reason if PreFilter rejected the pod.
        post_filter_message: the outcome of preemption.
        unschedulable_plugins: the rejecting plugins. Their events requeue the pod.
        pending_plugins: the rejecting plugins that wait for something outside the scheduler.
        nodes: the statuses by node; None if Filter did not reject the pod, or a gang's search discarded them.
    """

    num_all_nodes: int
    counts: tuple[tuple[Status, int], ...] = ()
    absent: Status = _NO_REASON
    pre_filter_message: str = ""
    post_filter_message: str = ""
    unschedulable_plugins: frozenset[str] = frozenset()
    pending_plugins: frozenset[str] = frozenset()
    nodes: RejectedNodes | None = None

    @property
    def message(self) -> str:
        """The message of the FailedScheduling event and the PodScheduled condition, worded as in kube-scheduler."""
        text = f"0/{self.num_all_nodes} nodes are available:"
        if self.pre_filter_message:
            text += f" {self.pre_filter_message}."
        elif reasons := histogram(self.counts, self.num_all_nodes, self.absent):
            text += f" {reasons}."
        return f"{text} {self.post_filter_message}" if self.post_filter_message else text

    def with_post_filter_message(self, message: str) -> FitError:
        return replace(self, post_filter_message=message)


def fit_error_of_pre_filter(num_all_nodes: int, status: Status, rejecting_plugins: frozenset[str]) -> FitError:
    return FitError(
        num_all_nodes=num_all_nodes,
        absent=status,
        pre_filter_message=status.message,
        unschedulable_plugins=rejecting_plugins,
    )


def fit_error_of_nodes(num_all_nodes: int, nodes: RejectedNodes) -> FitError:
    counts = nodes.tally()
    return FitError(
        num_all_nodes=num_all_nodes,
        counts=tuple(counts),
        absent=nodes.absent,
        unschedulable_plugins=nodes.rejecting_plugins(),
        pending_plugins=frozenset(status.plugin for status, _ in counts if status.code is Code.PENDING),
        nodes=nodes,
    )


def fit_error_of_one_node(status: Status) -> FitError:
    """The error for a pod whose placement was rejected after it had been chosen (Reserve, Permit).

    Source: k8s pkg/scheduler/schedule_one.go, ``schedulingCycle``.
    """
    plugins = frozenset((status.plugin,))
    return FitError(
        num_all_nodes=1,
        counts=((status, 1),),
        unschedulable_plugins=plugins,
        pending_plugins=plugins if status.code is Code.PENDING else frozenset(),
    )


def left_out(narrowing: frozenset[str]) -> Status:
    """Return the status of nodes that were not filtered, because the PreFilter plugins *narrowing* excluded them."""
    return unresolvable(f"node(s) didn't satisfy plugin(s) [{' '.join(sorted(narrowing))}]")
