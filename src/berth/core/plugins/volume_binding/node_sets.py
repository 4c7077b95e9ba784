"""`NodeSet`: the nodes that match the node affinity of a volume, or the topology of a storage capacity.

The code is tuned for thousands of local volumes, each on one node. None in place of a set stands for all nodes.

Source: k8s component-helpers/storage/volume/helpers.go, ``CheckNodeAffinity``.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import Final, Protocol
from weakref import WeakValueDictionary

import numpy as np
from numpy.typing import NDArray

from berth.api.affinity import NodeSelector
from berth.api.node_selectors import Term, compile_node_selector
from berth.api.selectors import IN, LabelSelector, SelectorError, compile_label_selector
from berth.core.cluster.columns import Mask, Rows, distinct
from berth.core.cluster.table.nodes import NodeTable
from berth.core.plugins.helpers.node_selection import term_mask

_NEVER: Final = -1  # a version that the node table never has
NOTHING: Final = -1  # in place of a row or an index

Choices = NDArray[np.int64]
"""By node: the index of the chosen item, or `NOTHING`."""

Taken = Callable[[NDArray[np.intp], Rows], Mask]
"""Takes indices of items and as many positions of nodes. True where the item is taken on that node."""


class NodeSet:
    """The nodes that match at least one of a list of terms.

    The set is recomputed after nodes are added, deleted or relabelled.
    """

    __slots__ = ("__weakref__", "_finder", "_rows", "_set", "_terms", "layout", "single")

    def __init__(self, finder: NodeSetFinder, terms: tuple[Term, ...]) -> None:
        self._finder = finder
        self._terms = terms
        self.layout = _NEVER
        self._rows: Rows = np.zeros(0, dtype=np.intp)
        self._set: frozenset[int] | None = None
        self.single = NOTHING

    def rows(self) -> Rows:
        """The rows of the nodes in the set, ascending."""
        layout = self._finder.table.layout
        if self.layout != layout:
            self._rows = self._finder.find(self._terms)
            self._set = None
            self.layout = layout
            self.single = int(self._rows[0]) if len(self._rows) == 1 else NOTHING
        return self._rows

    def has(self, row: int) -> bool:
        rows = self.rows()
        if self._set is None:
            self._set = frozenset(rows.tolist())
        return row in self._set

    def mask(self, rows: Rows, capacity: int) -> Mask:
        """Return for each of *rows* whether it is in the set. *capacity* is the capacity of the node table."""
        if len(rows) == 1:
            return np.array([self.has(int(rows[0]))], dtype=np.bool_)
        all_rows = np.zeros(capacity, dtype=np.bool_)
        all_rows[self.rows()] = True
        return all_rows[rows]


class NodeSetFinder:
    """Makes one `NodeSet` for each distinct selector."""

    def __init__(self, table: NodeTable) -> None:
        self.table = table
        self._known: WeakValueDictionary[NodeSelector | LabelSelector, NodeSet] = WeakValueDictionary()
        self._indexed = _NEVER
        self._by_value: dict[str, dict[str | None, list[int]]] = {}

    def of_affinity(self, selector: NodeSelector | None) -> NodeSet | None:
        """The nodes that match a volume's node affinity. None stands for all nodes. Invalid terms match nothing."""
        if selector is None:
            return None
        return self._shared(selector, lambda: tuple(_of_labels(compile_node_selector(selector).terms)))

    def of_topology(self, selector: LabelSelector | None) -> NodeSet | None:
        """The nodes that match the topology of a storage capacity.

        A missing selector matches no node, and an empty one matches all.
        """
        if selector is None:
            return NodeSet(self, ())
        if not selector.match_labels and not selector.match_expressions:
            return None
        return self._shared(selector, lambda: _topology_terms(selector))

    def single_rows(self, node_sets: Iterable[NodeSet | None]) -> Rows:
        """The only row of each set, or -1 if it does not have exactly one."""
        layout = self.table.layout
        singles = []
        for node_set in node_sets:
            if node_set is not None and node_set.layout != layout:
                node_set.rows()
            singles.append(NOTHING if node_set is None else node_set.single)
        return np.array(singles, dtype=np.intp)

    def find(self, terms: Iterable[Term]) -> Rows:
        """The rows that match any of *terms*, ascending."""
        found = [self._rows_of(term) for term in terms if term.fault is None]
        if len(found) == 1:
            return found[0]
        return distinct(np.concatenate(found)) if found else np.zeros(0, dtype=np.intp)

    def _shared(self, selector: NodeSelector | LabelSelector, make: Callable[[], tuple[Term, ...]]) -> NodeSet:
        node_set = self._known.get(selector)
        if node_set is None:
            node_set = self._known[selector] = NodeSet(self, make())
        return node_set

    def _rows_of(self, term: Term) -> Rows:
        table = self.table
        first = next((each for each in term.labels if each.operator == IN), None)
        if first is None:
            live = table.live_rows()
            return live[term_mask(table, term, live)]
        by_value = self._index(first.key)
        rows = sorted(row for value in first.values for row in by_value.get(value, ()))
        if len(term.labels) > 1:
            rows = [row for row in rows if term.matches("", table.node(row).metadata.labels)]
        return np.array(rows, dtype=np.intp)

    def _index(self, key: str) -> dict[str | None, list[int]]:
        """The rows of the nodes, grouped by their value of the label *key*."""
        if self._indexed != self.table.layout:
            self._by_value.clear()
            self._indexed = self.table.layout
        by_value = self._by_value.get(key)
        if by_value is None:
            by_value = self._by_value[key] = {}
            for row in self.table.live_rows().tolist():
                by_value.setdefault(self.table.node(row).metadata.labels.get(key), []).append(row)
        return by_value


def _of_labels(terms: Iterable[Term]) -> Iterable[Term]:
    """Return *terms* without their ``matchFields``, which upstream ignores for volumes."""
    return (Term(term.labels, (), term.fault) for term in terms)


def _topology_terms(selector: LabelSelector) -> tuple[Term, ...]:
    try:
        requirements = compile_label_selector(selector).requirements
    except SelectorError:
        return ()
    return () if requirements is None else (Term(requirements),)


class _OnNodes(Protocol):
    """Something that only some nodes can use: a volume or a storage capacity."""

    @property
    def node_set(self) -> NodeSet | None: ...


class StorageCandidates[T: _OnNodes]:
    """The volumes or storage capacities that a claim may get, best first.

    The list is valid for one scheduling cycle.
    """

    def __init__(self, items: Sequence[T], finder: NodeSetFinder) -> None:
        self.items = items
        self._finder = finder

    @cached_property
    def _singles(self) -> Rows:
        return self._finder.single_rows(item.node_set for item in self.items)

    @cached_property
    def _not_singles(self) -> list[int]:
        return np.flatnonzero(self._singles == NOTHING).tolist()

    def first(self, position_of: Rows, needs: Mask, taken: Taken | None = None) -> Choices:
        """Return for each node the index of the first candidate that the node can use.

        Runs of items with one node each are handled as arrays, all other items one by one.

        Args:
            position_of: int, by row of the table: its position among the n nodes, or -1.
            needs: bool, shape (n,): the nodes that need an item.
            taken: excludes the items that other claims got.
        """
        chosen = np.full(len(needs), NOTHING, dtype=np.int64)
        left = needs.copy()
        exhausted: set[NodeSet | None] = set()
        start = 0
        for other in (*self._not_singles, len(self.items)):
            if not np.count_nonzero(left):
                break
            self._choose_singles(start, other, position_of, left, chosen, taken)
            start = other + 1
            if other < len(self.items) and self.items[other].node_set not in exhausted:
                node_set = self.items[other].node_set
                positions = _open_positions(node_set, left, position_of)
                free = positions
                if taken is not None and len(positions):
                    free = positions[~taken(np.full(len(positions), other, dtype=np.intp), positions)]
                chosen[free] = other
                left[free] = False
                if len(free) == len(positions):
                    exhausted.add(node_set)
        return chosen

    def _choose_singles(
        self, start: int, end: int, position_of: Rows, left: Mask, chosen: Choices, taken: Taken | None
    ) -> None:
        if start >= end:
            return
        positions = position_of[self._singles[start:end]]
        here = np.flatnonzero(positions != NOTHING)
        here = here[left[positions[here]]]
        if taken is not None and len(here):
            here = here[~taken(here + start, positions[here])]
        if len(here):
            rows, first = np.unique(positions[here], return_index=True)
            chosen[rows] = here[first] + start
            left[rows] = False


def _open_positions(node_set: NodeSet | None, left: Mask, position_of: Rows) -> Rows:
    if node_set is None:
        return np.flatnonzero(left)
    positions: Rows = position_of[node_set.rows()]
    positions = positions[positions != NOTHING]
    remaining: Rows = positions[left[positions]]
    return remaining
