"""`Observation`: the state of each DaemonSet on each node, as a matrix."""

from collections.abc import Hashable, Sequence
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.float64]

UNWANTED: Final = -2.0  # the DaemonSet does not select the node
MISSING: Final = -1.0


class Observation(NamedTuple):
    """A matrix with a row for each DaemonSet and a column for each node.

    Attributes:
        uids, generations: identify the rows. A uid includes the namespace and the name, because files may lack uids.
        node_ids: identify the columns.
        node_versions: for each node, a number that changes with its labels and taints.
        created_s: for each node, the time of its creation, which is infinite if it is unknown.
        states: `UNWANTED`, `MISSING`, or the time at which the pod was scheduled, which is infinite if it is unknown.
    """

    uids: tuple[Hashable, ...] = ()
    generations: tuple[int, ...] = ()
    node_ids: Floats = np.zeros(0)
    node_versions: Floats = np.zeros(0)
    created_s: Floats = np.zeros(0)
    states: Floats = np.zeros((0, 0))

    @property
    def is_missing(self) -> NDArray[np.bool_]:
        return np.equal(self.states, MISSING)

    @property
    def is_present(self) -> NDArray[np.bool_]:
        return self.states >= 0

    def equals(self, other: Observation) -> bool:
        has_same_rows = self.uids == other.uids and self.generations == other.generations
        pairs = (self.node_ids, other.node_ids), (self.node_versions, other.node_versions), (self.states, other.states)
        return has_same_rows and all(np.array_equal(own, others) for own, others in pairs)


class Rearrangement:
    """Moves the values that belong to the observation *old* to the rows and columns of *new*."""

    def __init__(self, old: Observation, new: Observation) -> None:
        self._is_needed = old.uids != new.uids or not np.array_equal(old.node_ids, new.node_ids)
        if self._is_needed:
            self._rows = _positions(new.uids, old.uids)
            self._columns = _positions(new.node_ids.tolist(), old.node_ids.tolist())

    def of_matrix(self, matrix: Floats, default: float) -> Floats:
        if not self._is_needed:
            return matrix
        padded = np.pad(matrix, (0, 1), constant_values=default)  # the position -1 selects the padding
        return padded[np.ix_(self._rows, self._columns)]

    def of_daemons(self, values: Floats, default: float) -> Floats:
        return np.append(values, default)[self._rows] if self._is_needed else values

    def of_nodes(self, values: Floats, default: float) -> Floats:
        return np.append(values, default)[self._columns] if self._is_needed else values


def _positions(wanted: Sequence[Hashable], known: Sequence[Hashable]) -> NDArray[np.intp]:
    """Return the position of each *wanted* item in *known*, or -1."""
    by_item = {item: position for position, item in enumerate(known)}
    return np.array([by_item.get(item, -1) for item in wanted], dtype=np.intp)
