"""Scores nodes by the utilization of their storage.

If a claim gets an existing volume, only existing volumes count. Otherwise the capacities for new volumes count.

Source: k8s pkg/scheduler/framework/plugins/volumebinding/scorer.go; KEP-4049.
"""

from collections.abc import Sequence
from typing import Final

import msgspec
import numpy as np

from berth.core.cluster.columns import Amounts, Rows
from berth.core.config.plugin_args import UtilizationShapePoint
from berth.core.framework.interface import MAX_NODE_SCORE, Scores
from berth.core.plugins.node_resources.strategies import broken_line
from berth.core.plugins.volume_binding.volume_search import Provision, VolumeMatch, VolumeResults

DEFAULT_SHAPE: Final = (
    UtilizationShapePoint(utilization=0, score=10),
    UtilizationShapePoint(utilization=100, score=0),
)


class _Use(msgspec.Struct, eq=False):
    """The use of one storage class on each node: requested bytes, existing bytes, and 1 where the class is scored."""

    requested: Amounts
    capacity: Amounts
    counts: Amounts

    @classmethod
    def of(cls, rows: Rows) -> _Use:
        return cls(*(np.zeros(len(rows), dtype=np.int64) for _ in range(3)))


class UtilizationScorer:
    """Scores nodes from 0 to 100 by the utilization of their storage, interpolated between the points of *shape*."""

    def __init__(self, shape: Sequence[UtilizationShapePoint]) -> None:
        line = [broken_line(shape, utilization) for utilization in range(MAX_NODE_SCORE + 1)]
        self._line = np.array(line, dtype=np.int64)

    def scores(self, results: VolumeResults, rows: Rows) -> Scores:
        """Return for each of *rows* the mean score of the storage classes, with halves rounded up.

        It is 0 where no class counts.
        """
        static = _static_use(results.matches, rows)
        dynamic = _dynamic_use(results.provisions, rows)
        is_static = np.zeros(len(rows), dtype=np.bool_)
        for use in static.values():
            is_static |= use.counts > 0
        total, many = (np.zeros(len(rows), dtype=np.int64) for _ in range(2))
        for uses, counted in ((static, is_static), (dynamic, ~is_static)):
            for use in uses.values():
                here = counted & (use.counts > 0)
                total += np.where(here, self._score(use), 0)
                many += here
        scores: Scores = (2 * total + many) // np.maximum(2 * many, 1)
        return scores

    def _score(self, use: _Use) -> Scores:
        short = (use.capacity == 0) | (use.requested > use.capacity)
        shares = use.requested * MAX_NODE_SCORE // np.where(use.capacity == 0, 1, use.capacity)
        utilization = np.where(short, MAX_NODE_SCORE, np.clip(shares, 0, MAX_NODE_SCORE))
        scores: Scores = self._line[utilization]
        return scores


def _static_use(matches: Sequence[VolumeMatch], rows: Rows) -> dict[str, _Use]:
    by_class: dict[str, _Use] = {}
    for match in matches:
        here = np.flatnonzero(match.chosen >= 0)
        if not len(here):
            continue
        use = by_class.setdefault(match.unbound.claim.class_name, _Use.of(rows))
        volumes = match.unbound.volumes.items
        sizes = [volumes[i].size_bytes for i in match.chosen[here].tolist()]
        use.requested[here] += match.unbound.size_bytes
        use.capacity[here] += np.array(sizes, dtype=np.int64)
        use.counts[here] = 1
    return by_class


def _dynamic_use(provisions: Sequence[Provision], rows: Rows) -> dict[str, _Use]:
    by_class: dict[str, _Use] = {}
    for provision in provisions:
        if provision.unbound.capacities is None:
            continue
        here = np.flatnonzero(provision.asked & (provision.chosen >= 0))
        capacities = provision.unbound.capacities.items
        sizes = [capacities[i].capacity_bytes for i in provision.chosen[here].tolist()]
        here = here[[size is not None for size in sizes]] if sizes else here
        if not len(here):
            continue
        use = by_class.setdefault(provision.unbound.claim.class_name, _Use.of(rows))
        use.requested[here] += provision.unbound.size_bytes
        use.capacity[here] = [size for size in sizes if size is not None]
        use.counts[here] = 1
    return by_class
