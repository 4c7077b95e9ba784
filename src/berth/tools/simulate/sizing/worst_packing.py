"""Proves that pods fit on some nodes in any order, and whichever feasible node the scheduler chooses for each.

A pod stays pending only if the other pods have filled each of its nodes so far that the pod no longer fits. For
example, a pod requests 1 CPU, and two nodes have 3 CPUs free each. The other pods must put more than 2 CPUs on both
nodes. That is impossible if they request at most 4 CPUs in total. It is also impossible if there are only three of
them, with at most 2 CPUs each, because each node takes two.
"""

from typing import Final

import numpy as np
from numpy.typing import NDArray

Amounts = NDArray[np.float64]
"""One row for each pod or node, and one column for each resource."""

_ROUNDING: Final = 1 + 1e-9  # sums of fractions are not exact


class WorstPacking:
    """The pods with the given *requests*, which all need a node. *allocatable* has the size of a node, in one row."""

    def __init__(self, requests: Amounts, allocatable: Amounts) -> None:
        self._requests = requests
        self._allocatable = allocatable
        self._sums_of_largest = np.sort(requests, axis=0)[::-1].cumsum(axis=0)
        self._shares = (requests / allocatable).max(axis=1)  # of a node, by each pod's dominant resource
        self._total_share = self._shares.sum()

    def has_node_for(self, pod: int, free: Amounts) -> bool:
        """Return True if the other pods cannot fill all nodes too far for the pod with the index *pod*.

        *free* has the free resources of the nodes that the pod may use, before any of the pods is placed.
        """
        spare = free - self._requests[pod]
        spare = spare[(spare >= 0).all(axis=1)]
        return len(spare) > 0 and (self._are_too_small(pod, spare) or self._are_too_few(spare))

    def _are_too_small(self, pod: int, spare: Amounts) -> bool:
        share_to_fill = (spare / self._allocatable).min(axis=1).sum()
        return bool((share_to_fill + self._shares[pod]) > self._total_share * _ROUNDING)

    def _are_too_few(self, spare: Amounts) -> bool:
        columns = zip(self._sums_of_largest.T, spare.T, strict=True)
        fitting = np.min([sums.searchsorted(amounts, side="right") for sums, amounts in columns], axis=0)
        pods_to_fill = (fitting + 1).sum()
        return bool(pods_to_fill > len(self._requests) - 1)
