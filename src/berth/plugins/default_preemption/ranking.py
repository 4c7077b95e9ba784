"""`Ranking`: the pods of each node in the order of their importance, as arrays.

Preemption needs the pods of lower priority for thousands of nodes at once. A row is sorted again only if its pods have
changed, and only when it is needed.

Source: k8s pkg/scheduler/util/utils.go, ``MoreImportantPod``.
"""

from collections import deque
from collections.abc import Collection, Iterator
from datetime import datetime
from functools import lru_cache
from typing import Final

import msgspec
import numpy as np
from numpy.typing import NDArray

from berth.api.meta import PodUid
from berth.cluster.changelog import Mark
from berth.cluster.columns import Amounts, Mask, Rows
from berth.cluster.node_view import MovablePods
from berth.cluster.nodes import NodeTable
from berth.cluster.pod_classes import PodClassesInFamilies
from berth.cluster.pods import PodInfo
from berth.framework.unfinished import Progress, Unfinished

NOT_STARTED: Final = 2**62
"""Later than any real start time."""

_NO_POD: Final = 2**63 - 1  # the priority of unused cells
_PODS_PER_CYCLE: Final = 1500  # up to 10 µs each
_FIRST_WIDTH: Final = 8


class RankedPods(msgspec.Struct, frozen=True, eq=False):
    """Pods of some rows, ordered by node, and on each node with the most important first.

    Attributes:
        rows: the nodes.
        pods: the pods.
        priorities: int64, shape (pods,).
        starts_us: int64, shape (pods,): the start times since 1970, or `NOT_STARTED`.
    """

    rows: Rows
    pods: MovablePods
    priorities: Amounts
    starts_us: Amounts

    def count(self, chosen: Mask) -> Amounts:
        """int64, shape (len(rows),): the number of *chosen* pods on each node."""
        return np.bincount(self.pods.nodes[chosen], minlength=len(self.rows))


class Ranking:
    """Orders the pods of each row: higher priority first, then earlier start, then name."""

    epoch = b""  # a subclass that spares pods changes it when it spares others

    def __init__(self, table: NodeTable) -> None:
        self._table = table
        self.classes = PodClassesInFamilies()
        self._pods: list[tuple[PodInfo, ...]] = []
        self._priorities: Amounts = np.zeros((0, _FIRST_WIDTH), dtype=np.int64)
        self._starts_us: Amounts = np.zeros((0, _FIRST_WIDTH), dtype=np.int64)
        self._serials: Amounts = np.zeros((0, _FIRST_WIDTH), dtype=np.int64)
        self._numbers: NDArray[np.intp] = np.zeros((0, _FIRST_WIDTH), dtype=np.intp)
        self._mark: Mark | None = None
        self._outdated: dict[int, None] = {}  # rows

    def below(self, priority: int, rows: Rows, excluded: Collection[PodUid] = ()) -> RankedPods:
        """The pods of *rows* with a lower priority. The result is valid until the cluster changes."""
        self._update()
        is_evictable = self._evictable(priority, rows)
        width: int = self._priorities.shape[1]
        nodes, cells = np.divmod(np.flatnonzero(is_evictable), is_evictable.shape[1])
        cells += (rows * width)[nodes]  # row * width + rank: one index is faster than two
        if excluded:
            uids = (self._pods[cell // width][cell % width].uid for cell in cells.tolist())
            included = np.flatnonzero([uid not in excluded for uid in uids])
            nodes, cells = nodes[included], cells[included]

        def pod(index: int) -> PodInfo:
            cell: int = cells.item(index)
            return self._pods[cell // width][cell % width]

        families = self.classes.families(numbers := self._numbers.take(cells))
        classes, samples = self.classes.compact(numbers, lazy=families is not None)
        pods = MovablePods(nodes, classes, samples, pod, families, self._serials.take(cells))
        return RankedPods(rows, pods, self._priorities.take(cells), self._starts_us.take(cells))

    def _evictable(self, priority: int, rows: Rows, /) -> Mask:
        return self._priorities[rows] < priority

    def catch_up(self, progress: Progress | None) -> None:
        """If many pods must be sorted, raise `Unfinished`, so that this is done between other pods."""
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
        self._grow(len(table.live))
        self._outdated.update(dict.fromkeys(reversed(changed.tolist())))

    def _reset(self) -> None:
        self.classes = PodClassesInFamilies()
        self._pods = []
        self._priorities, self._starts_us = self._priorities[:0], self._starts_us[:0]
        self._numbers, self._serials = self._numbers[:0], self._serials[:0]

    def _sort(self, row: int) -> None:
        pods = sorted(self._table.pods(row).values(), key=_importance)
        count = len(pods)
        classes = [self.classes.number(pod) for pod in pods]
        for number in self._numbers[row, : len(self._pods[row])].tolist():
            self.classes.release(number)
        if count > self._priorities.shape[1]:
            self._widen(count)
        self._pods[row] = tuple(pods)
        self._priorities[row, :count] = [pod.priority for pod in pods]
        self._priorities[row, count:] = _NO_POD
        self._starts_us[row, :count] = [started_us(pod) for pod in pods]
        self._numbers[row, :count] = classes
        if self._table.volumes.pods(row):  # serials are read only for pods with volumes
            self._serials[row, :count] = [self._table.volumes.serial(row, pod.uid) for pod in pods]

    def _grow(self, capacity: int) -> None:
        more = capacity - len(self._pods)
        if more <= 0:
            return
        width = self._priorities.shape[1]
        self._pods.extend(() for _ in range(more))
        self._priorities = np.vstack([self._priorities, np.full((more, width), _NO_POD, dtype=np.int64)])
        self._starts_us = np.vstack([self._starts_us, np.zeros((more, width), dtype=np.int64)])
        self._serials = np.vstack([self._serials, np.zeros((more, width), dtype=np.int64)])
        self._numbers = np.vstack([self._numbers, np.zeros((more, width), dtype=np.intp)])

    def _widen(self, count: int) -> None:
        more = max(count, 2 * self._priorities.shape[1]) - self._priorities.shape[1]
        padding = ((0, 0), (0, more))
        self._priorities = np.pad(self._priorities, padding, constant_values=_NO_POD)
        self._starts_us, self._numbers = np.pad(self._starts_us, padding), np.pad(self._numbers, padding)
        self._serials = np.pad(self._serials, padding)


def _importance(pod: PodInfo) -> tuple[int, int, str]:
    return -pod.priority, started_us(pod), pod.key


def started_us(pod: PodInfo) -> int:
    """The start time since 1970, or `NOT_STARTED`."""
    text = pod.pod.status.start_time
    return _time_us(text) if text else NOT_STARTED


@lru_cache(maxsize=4096)
def _time_us(text: str) -> int:
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:  # the API server accepts the year 0
        return -NOT_STARTED
    whole = int(moment.replace(microsecond=0).timestamp())
    return whole * 1_000_000 + moment.microsecond
