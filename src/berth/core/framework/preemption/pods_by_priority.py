"""`Ranking`: a cache of each node's pods, sorted by priority and stored as arrays.

Preemption needs the possible victims of thousands of nodes at once. So each node is a row, and each of its pods a cell:

    priorities   n1  [100   5   0   -]      A policy checks all cells in one step. For a preemptor of priority 50,
                 n2  [ 70  70   -   -]      the default policy leaves two pods on n1, and none on n2.

A row is sorted again only if its pods have changed, and only when it is needed.

Source: k8s pkg/scheduler/util/utils.go, ``MoreImportantPod``.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import repeat
from typing import Final

import msgspec
import numpy as np

from berth.api.meta import PodUid
from berth.core.cluster.columns import Amounts, Indices, Mask, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import PlacedPods, PodFact, VictimRanks
from berth.core.cluster.table.changelog import Mark
from berth.core.cluster.table.node_view import MovablePods
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.table.pod_classes import PodClassesInFamilies
from berth.core.framework.must_wait import Progress, Unfinished

_NO_POD: Final = 2**63 - 1  # the priority of unused cells
_PODS_PER_CYCLE: Final = 1500  # sorting takes up to 10 µs per pod, and other pods should not wait above 15 ms
_FIRST_WIDTH: Final = 8  # cells per row; the width doubles when a node has more pods


class RankedPods(msgspec.Struct, frozen=True, eq=False):
    """Possible victims, ordered by node, and on each node with the highest rank first.

    Attributes:
        rows: the nodes.
        pods: the pods.
        ranks: int64, shape (pods,): the ranks that the policy gave.
        starts_us: int64, shape (pods,): the start times since 1970, or `NOT_STARTED`.
    """

    rows: Rows
    pods: MovablePods
    ranks: Amounts
    starts_us: Amounts

    def count(self, chosen: Mask) -> Amounts:
        """Count the *chosen* pods on each node. The result is int64, of the shape (len(rows),)."""
        return np.bincount(self.pods.nodes[chosen], minlength=len(self.rows))

    def take(self, indices: Indices) -> RankedPods:
        return RankedPods(self.rows, self.pods.take(indices), self.ranks[indices], self.starts_us[indices])


class Ranking:
    """Keeps each node's pods sorted: higher priority first, then earlier start, then name or, with *by_uid*, uid.

    *facts* are functions that read a number from a pod for the preemption policy. Each is cached in its own array.
    """

    def __init__(self, table: NodeTable, facts: Sequence[PodFact] = (), *, by_uid: bool = False) -> None:
        self._importance = _importance_by_uid if by_uid else _importance
        self._table = table
        self._read_facts = facts
        self._mark: Mark | None = None
        self._outdated: dict[int, None] = {}  # rows
        self._cells: dict[PodUid, int] | None = None  # the flat index of each pod
        self._reset()

    def placed_pods(self, priority_of: Callable[[PodInfo], int] | None = None) -> PlacedPods:
        """Return all pods on nodes, as input for a preemption policy.

        *priority_of* overrides their priorities. It is called once per family of similar pods, such as a StatefulSet's.
        """
        self._update()
        if priority_of is None:
            return PlacedPods(self._priorities, self._facts, self)
        is_used = self._priorities != _NO_POD
        priorities = self._priorities.copy()
        priorities[is_used] = self.ask_families(priority_of, is_used)
        return PlacedPods(priorities, self._facts, self)

    def ask_families(self, ask: Callable[[PodInfo], int], where: Mask) -> Amounts:
        """Return ``ask(pod)`` for each pod that the mask *where* selects, with one call per family of similar pods.

        *where* must not select empty cells. *ask* gets a current pod, not the family's stored sample: the sample may
        have been deleted, and quotas know the tenant queue only of existing pods.
        """
        cells = np.flatnonzero(where)
        numbers = self._numbers.take(cells)
        families, samples = self.classes.families(numbers) or self.classes.compact(numbers, lazy=True)
        asked = np.empty(len(samples), dtype=np.intp)  # one cell of each family
        asked[families] = cells
        width: int = self._priorities.shape[1]
        answers = [ask(self._pods[cell // width][cell % width]) for cell in asked.tolist()]
        return np.array(answers, dtype=np.int64)[families]

    def cells_of(self, uids: Sequence[PodUid]) -> Indices:
        """Return each pod's index in the flattened arrays, or -1 for an unknown uid.

        The lookup table is built lazily, because most policies never need it.
        """
        if self._cells is None:
            self._cells = {}
            for row, pods in enumerate(self._pods):
                self._index(self._cells, row, pods)
        return np.fromiter(map(self._cells.get, uids, repeat(-1)), dtype=np.intp, count=len(uids))

    def evictable(self, answer: VictimRanks, rows: Rows, excluded: Collection[PodUid] = ()) -> RankedPods:
        """Return the pods of the nodes in *rows* that may be evicted, by a policy's *answer* about `placed_pods`.

        The result is valid until the cluster changes.
        """
        width: int = self._priorities.shape[1]
        may_evict = answer.may_evict & (self._priorities != _NO_POD)
        nodes, cells = np.divmod(np.flatnonzero(may_evict[rows]), width)
        cells += (rows * width)[nodes]  # row * width + column: one index is faster than two
        if excluded:
            uids = (self._pods[cell // width][cell % width].uid for cell in cells.tolist())
            included = np.flatnonzero([uid not in excluded for uid in uids])
            nodes = nodes[included]
            cells = cells[included]
        if answer.ranks is not self._priorities:  # the rows are sorted only by priority
            cells = cells[np.argsort(nodes * 2**33 - answer.ranks.take(cells), kind="stable")]

        def pod(index: int) -> PodInfo:
            cell: int = cells.item(index)
            return self._pods[cell // width][cell % width]

        families = self.classes.families(numbers := self._numbers.take(cells))
        classes, samples = self.classes.compact(numbers, lazy=families is not None)
        pods = MovablePods(nodes, classes, samples, pod, families, self._serials.take(cells))
        return RankedPods(rows, pods, answer.ranks.take(cells), self._starts_us.take(cells))

    def all_on(self, rows: Rows) -> RankedPods:
        """Return all pods of the nodes in *rows*, ranked by their priority."""
        self._update()
        return self.all_as_last_seen_on(rows)

    def all_as_last_seen_on(self, rows: Rows) -> RankedPods:
        """Return `all_on` without an update, which would invalidate the `VictimRanks` of a search that hides pods."""
        priorities = self._priorities
        return self.evictable(VictimRanks(np.ones(priorities.shape, dtype=np.bool_), priorities), rows)

    def catch_up(self, progress: Progress | None) -> None:
        """Raise `Unfinished` if many pods need sorting, so that the sort is interleaved with other pods' cycles."""
        if progress is None or self in progress.kept:  # once per attempt, because pods keep coming
            return
        self._note_changes()
        if self in progress.ahead or self._table.pod_count[list(self._outdated)].sum() > _PODS_PER_CYCLE:
            progress.kept[self] = True
            raise Unfinished(self, self._sort_in_steps())

    def _update(self) -> None:
        self._note_changes()
        deque(self._sort_in_steps(), maxlen=0)

    def _sort_in_steps(self) -> Iterator[None]:
        while self._outdated:
            self._sort(self._outdated.popitem()[0])
            yield

    def _note_changes(self) -> None:
        table = self._table
        changed = table.pods_changed_since(self._mark)
        if changed is None:
            changed = np.flatnonzero(table.pod_count)
            self._reset()
        self._mark = table.pods_mark()
        if len(table.live) > len(self._pods):
            self._pad(len(table.live) - len(self._pods), 0)
        self._outdated.update(dict.fromkeys(reversed(changed.tolist())))

    def _reset(self) -> None:
        shape = (0, _FIRST_WIDTH)
        self.classes = PodClassesInFamilies()
        self._pods: list[tuple[PodInfo, ...]] = []
        self._cells = None
        self._priorities: Amounts = np.zeros(shape, dtype=np.int64)
        self._starts_us: Amounts = np.zeros(shape, dtype=np.int64)
        self._serials: Amounts = np.zeros(shape, dtype=np.int64)
        self._numbers: Indices = np.zeros(shape, dtype=np.intp)  # of the classes
        self._facts = [np.zeros(shape) for _ in self._read_facts]

    def _sort(self, row: int) -> None:
        pods = sorted(self._table.pods(row).values(), key=self._importance)
        count = len(pods)
        classes = [self.classes.number(pod) for pod in pods]
        for number in self._numbers[row, : len(self._pods[row])].tolist():
            self.classes.release(number)
        width = self._priorities.shape[1]
        if count > width:
            self._pad(0, max(count - width, width))
        if self._cells is not None:
            self._index(self._cells, row, pods)
        self._pods[row] = tuple(pods)
        self._priorities[row, :count] = [pod.priority for pod in pods]
        self._priorities[row, count:] = _NO_POD
        self._starts_us[row, :count] = [pod.started_us for pod in pods]
        self._numbers[row, :count] = classes
        for values, read in zip(self._facts, self._read_facts, strict=True):
            values[row, :count] = [read(pod) for pod in pods]
        if self._table.volumes.pods(row):  # serials are read only for pods with volumes
            self._serials[row, :count] = [self._table.volumes.serial(row, pod.uid) for pod in pods]

    def _index(self, cells: dict[PodUid, int], row: int, pods: Sequence[PodInfo]) -> None:
        first = row * self._priorities.shape[1]
        for cell, old in enumerate(self._pods[row], start=first):
            if cells.get(old.uid) == cell:  # otherwise it is on another node by now
                del cells[old.uid]
        cells.update((pod.uid, cell) for cell, pod in enumerate(pods, start=first))

    def _pad(self, more_rows: int, more_columns: int) -> None:
        if more_columns:
            self._cells = None
        padding = ((0, more_rows), (0, more_columns))
        self._pods.extend(() for _ in range(more_rows))
        self._priorities = np.pad(self._priorities, padding, constant_values=_NO_POD)
        self._starts_us = np.pad(self._starts_us, padding)
        self._serials = np.pad(self._serials, padding)
        self._numbers = np.pad(self._numbers, padding)
        self._facts = [np.pad(values, padding) for values in self._facts]


def _importance(pod: PodInfo) -> tuple[int, int, str]:
    return -pod.priority, pod.started_us, pod.key


def _importance_by_uid(pod: PodInfo) -> tuple[int, int, str]:
    return -pod.priority, pod.started_us, pod.uid
