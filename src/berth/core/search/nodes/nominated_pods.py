"""Finds the nominated pods that the filters must treat as running when they evaluate another pod.

Such a nomination *counts against* the pod. The preemption policy decides which ones do: by default, those of equal or
higher priority.

A preemptor whose victims are gone does not wait for the victims of other preemptors on its node. For example, pod a has
evicted a pod of 1 CPU, and the later pod b evicts a second one there. When the first victim is gone, each nomination
would keep the other pod off the free CPU. With a stream of preemptors none would start, and a pod that finds no
terminating victim would preempt again. So a may start if it fits beside b once b's victims are gone too.

During a wave of preemptions hundreds of nodes have nominations, and each attempt needs all of them. So pods that the
policy treats alike share one cached list, and only nodes whose nominations have changed are read again.
"""

from collections.abc import Container, Hashable, Iterable, Sequence
from itertools import compress
from typing import Final, NamedTuple, Protocol

import msgspec
import numpy as np

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Amounts, Indices, Rows
from berth.core.cluster.pod_deadlines import longest_run_s
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.backfill import allows_backfill
from berth.core.cluster.table.node_view import MovablePods, NodeView, WhatIf
from berth.core.cluster.table.pod_classes import PodClasses

_CACHED_LISTS: Final = 16  # by default one per priority, and few clusters have more PriorityClasses
_NO_NOMINATIONS: Final = -1
_MAX_AMOUNT: Final = 2**63 - 1


class _Rule(Protocol):
    """The methods of a `PreemptionPolicy` that decide which nominations a pod must respect."""

    def nomination_counts(self, nominated: Pod, against: Pod) -> bool: ...

    def cache_key(self, pod: Pod) -> Hashable | None: ...


class EveryNomination:
    """A policy under which a pod must respect every nomination, regardless of priority."""

    def nomination_counts(self, nominated: Pod, against: Pod) -> bool:
        del nominated, against
        return True

    def cache_key(self, pod: Pod) -> Hashable:
        del pod
        return ()


class _OnNode(NamedTuple):
    pods: tuple[PodInfo, ...]
    classes: tuple[int, ...]


class NominatedPods(msgspec.Struct, frozen=True, eq=False):
    """Nominated pods, keyed by their node's index in the node table. Nodes without nominations have no entry."""

    by_row: dict[int, _OnNode]
    classes: PodClasses

    def rows(self) -> Rows:
        return np.fromiter(self.by_row, dtype=np.intp, count=len(self.by_row))

    def movable(self, nodes: Indices) -> MovablePods:
        """Return these nominated pods in the form that `WhatIf` needs to simulate adding them to their nodes.

        *nodes* gives the index in that simulation of each node that has nominations, in the order of `rows`.
        """
        on_nodes = self.by_row.values()
        pods = [pod for each in on_nodes for pod in each.pods]
        numbers = np.array([number for each in on_nodes for number in each.classes], dtype=np.intp)
        nodes = np.repeat(nodes, [len(each.pods) for each in on_nodes])
        return MovablePods(nodes, *self.classes.compact(numbers), pods.__getitem__)

    def view(self) -> NodeView:
        """Return a view of the nodes in `rows`, with their nominated pods added."""
        nodes = np.arange(len(self.by_row))
        what_if = WhatIf(self.rows(), self.movable(nodes))
        what_if.move(np.arange(len(what_if.pods)), 1)
        return what_if.at(nodes)

    def view_without(self, victims: Sequence[PodInfo]) -> NodeView:
        """Return a view of the only node in `rows`, with its nominated pods added and the *victims* removed."""
        node = np.zeros(1, dtype=np.intp)
        removed = np.arange(len(victims))
        pods = MovablePods(node.repeat(len(victims)), removed, victims, victims.__getitem__) + self.movable(node)
        what_if = WhatIf(self.rows(), pods)
        what_if.move(removed, -1)
        what_if.move(np.arange(len(victims), len(pods)), 1)
        return what_if.at(node)


class _Counted:
    """An incrementally updated index of the nominations that the pod *against* must respect."""

    def __init__(self, cluster: Cluster, rule: _Rule, against: Pod, node_names: Iterable[str]) -> None:
        self._table = cluster.table
        self._nominations = cluster.nominations
        self._rule = rule
        self._against = against
        self._membership = self._table.membership
        self.by_row: dict[int, _OnNode] = {}
        self.row_of: dict[PodUid, int] = {}
        self.classes = PodClasses()
        self._read(node_names)

    def update(self, against: Pod) -> bool:
        """Apply recent nomination changes to the index. Return False if it must be rebuilt instead.

        The preemption policy must treat the pod *against* like the pod for which the index was built.
        """
        self._against = against  # the policy's answers for the earlier pod may have changed with its key
        if self._membership != self._table.membership:
            return False
        changed = self._nominations.touched_since(self._version)
        if changed is not None:
            self._read(changed)
        return changed is not None

    def _read(self, node_names: Iterable[str]) -> None:
        self._version: int = self._nominations.version
        names = {row: name for name in node_names if (row := self._table.row_of(name)) is not None}
        for row in names.keys() & self.by_row.keys():  # remove all first: a nomination may move between nodes
            for pod, number in zip(*self.by_row.pop(row), strict=True):
                del self.row_of[pod.uid]
                self.classes.release(number)
        for row, name in names.items():
            if pods := tuple(pod for pod in self._nominations.pods_on(name) if self._counts(pod, row)):
                self.by_row[row] = _OnNode(pods, tuple(map(self.classes.number, pods)))
                self.row_of.update((pod.uid, row) for pod in pods)

    def _counts(self, pod: PodInfo, row: int) -> bool:
        if not self._rule.nomination_counts(pod.pod, self._against) or pod.uid in self._table.pods(row):
            return False
        if allows_backfill(pod.pod, self._against):
            return False
        try:
            pod.prepare_counting()
        except QuantityError:
            return False  # a pod with malformed requests cannot be placed, so it needs no resources
        return True


class NominatedPodsCache:
    """Finds and caches the nominated pods that the filters must count as running when they evaluate another pod.

    The cluster's preemption policy selects them: by default, those of equal or higher priority. A *rule*, such as
    `EveryNomination`, replaces that policy.
    """

    def __init__(self, cluster: Cluster, rule: _Rule | None = None) -> None:
        self._cluster = cluster
        self._own_rule = rule
        self._by_key: dict[Hashable, _Counted] = {}  # the most recently used one last

    @property
    def _rule(self) -> _Rule:
        return self._own_rule or self._cluster.preemptions.policy

    def __bool__(self) -> bool:
        """True if any pod is nominated."""
        return bool(self._cluster.nominations.nodes())

    def version(self, pod: PodInfo) -> int | None:
        """Return a version number of the nominations, for use in the cache key of results for *pod*.

        Returns None if the pod sees other nominations than equivalent pods do: it is nominated itself, or has an
        ``activeDeadlineSeconds`` that may let it backfill a reservation. While no pod is nominated, the result is -1.
        """
        if not self:
            return _NO_NOMINATIONS
        if pod.pod.spec.active_deadline_seconds is not None:
            return None
        return None if pod.uid in self._counted(pod.pod).row_of else self._cluster.nominations.version

    def against(self, pod: PodInfo, rows: Rows) -> NominatedPods:
        """Return the nominated pods on the given nodes that *pod* must respect. Valid until a nomination changes."""
        table = self._cluster.table
        if len(rows) == 1:
            found = _Counted(self._cluster, self._rule, pod.pod, [table.name(rows.item())])
        else:
            found = self._counted(pod.pod)
        by_row = found.by_row
        if by_row and len(rows) not in (1, len(table)):
            is_wanted = np.zeros_like(table.live)
            is_wanted[rows] = True
            by_row = dict(compress(by_row.items(), is_wanted[list(by_row)].tolist()))
        own_row = found.row_of.get(pod.uid)
        if own_row in by_row:
            by_row = by_row.copy()
            if others := [pair for pair in zip(*by_row.pop(own_row), strict=True) if pair[0].uid != pod.uid]:
                by_row[own_row] = _OnNode(*zip(*others, strict=True))
        return NominatedPods(by_row, found.classes)

    def victims_of_others(self, pod: PodInfo, nominated: NominatedPods) -> list[PodInfo]:
        """Return the victims on a pod's nominated node that only other preemptors wait for.

        *nominated* are the nominations that *pod* must respect on that node. The result is empty while a victim of
        *pod* is left there. It omits the victims of preemptors that take precedence over *pod*.
        """
        table = self._cluster.table
        preemptions = self._cluster.preemptions
        row = table.row_of(pod.pod.status.nominated_node_name)
        if row is None or nominated.by_row.keys() != {row}:
            return []
        on_node = table.pods(row)
        if preemptions.victims_among(pod.uid, on_node):
            return []
        peers = (other for other in nominated.by_row[row].pods if self._rule.nomination_counts(pod.pod, other.pod))
        uids = dict.fromkeys(uid for other in peers for uid in preemptions.victims_among(other.uid, on_node))
        return [on_node[uid] for uid in uids]

    def amounts_against(
        self, pod: PodInfo, rows: Rows, resources: Iterable[str], without: Container[PodUid] = ()
    ) -> dict[str, Amounts]:
        """Sum the requests of the nominated pods that *pod* must respect, by resource and node.

        Each array has one element for each of *rows*, which are ascending indexes into the node table. Pods in
        *without* are skipped. The result is empty if the nodes have no such nominations.
        """
        nominated = self.against(pod, rows) if self and len(rows) else None
        if nominated is None or not nominated.by_row:
            return {}
        indices = np.searchsorted(rows, nominated.rows())
        found = {name: np.zeros(len(rows), dtype=np.int64) for name in resources}
        taken = [[other.taken for other in here.pods if other.uid not in without] for here in nominated.by_row.values()]
        for name, amounts in found.items():
            sums = (sum([each.get(name, 0) for each in here]) for here in taken)
            amounts[indices] = [min(each, _MAX_AMOUNT) for each in sums]
        return found

    def _counted(self, against: Pod) -> _Counted:
        key = self._rule.cache_key(against)
        if key is not None and against.spec.active_deadline_seconds is not None:  # it may backfill reservations
            key = key, longest_run_s(against)
        found = self._by_key.pop(key, None)
        if found is None or not found.update(against):
            found = _Counted(self._cluster, self._rule, against, self._cluster.nominations.nodes())
        if key is not None:
            self._by_key[key] = found
        if len(self._by_key) > _CACHED_LISTS:
            del self._by_key[next(iter(self._by_key))]
        return found
