"""Orders reclaim candidates from several levels of a queue hierarchy, so that one reclaim does not trigger another.

Example: a department is guaranteed 16 GPUs. Its team A uses 12, of which it borrows 8, and an outside team borrows the
other 4. The department's idle team B requests 8. If B evicted 8 GPUs of A, the department would still use only 12, and
A's replacement pods would reclaim the outsider's 4. B therefore takes the outsider's 4 itself, and only 4 from A.

The *headroom* of a queue is the unused part of its guarantee: 4 GPUs in the example. This module measures headroom and
the size of a candidate as fractions of the preemptor's request.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from berth.core.batch.quotas.quotas import QuotaQueue, Quotas, Unit
from berth.core.cluster.columns import Amounts, Mask

_ROUNDING: Final = 1e-9  # ten tenths of a request must add up to the whole request


def cascade_tiers(
    quotas: Quotas, unit: Unit, heights: Amounts, sizes: NDArray[np.float64], is_evictable: Mask, ranks: Amounts
) -> Amounts:
    """Return a tier for each candidate. Reclaim prefers a lower tier.

    The tier is the number of the preemptor's ancestors in which the candidate's replacement could reclaim. Outsiders
    beyond an ancestor's headroom get the last tier, because each of them requires a further victim inside the ancestor.

    Args:
        quotas: the accounts of all queues.
        unit: the preemptor.
        heights: the index in the preemptor's queue path at which each candidate is an outsider; 0 for a sibling.
        sizes: the resources that each candidate frees.
        is_evictable: the candidates that borrow, and whose minimum run time is over.
        ranks: the order of the candidates by all other criteria.
    """
    path = unit.queue.path
    tiers = np.zeros_like(heights)
    taken = 0.0  # from the outsiders of higher levels, which uses up the headroom of the lower levels too
    for height in range(heights.max(), heights.min(), -1):
        level = path[height]
        headroom = _headroom(level, unit, quotas.contested(unit.demand))
        outsiders = np.flatnonzero((heights == height) & is_evictable)
        outsiders = outsiders[np.argsort(ranks[outsiders], kind="stable")]
        taken_before = taken + sizes[outsiders].cumsum() - sizes[outsiders]
        within_headroom = outsiders[taken_before < headroom - _ROUNDING]
        taken += sizes[within_headroom].sum()
        if len(within_headroom):
            tiers += (heights < height) & (np.minimum(sizes, 1) <= headroom + _ROUNDING)
        if not quotas.is_due(unit, level):
            is_beyond_headroom = heights == height
            is_beyond_headroom[within_headroom] = False
            tiers[is_beyond_headroom] = len(path)
    return tiers


def _headroom(level: QuotaQueue, unit: Unit, resources: Sequence[str]) -> float:
    guaranteed = (name for name in resources if name in level.guarantee)
    used = level.use.amounts
    return min(((level.guarantee[name] - used.get(name, 0)) / unit.demand[name] for name in guaranteed), default=0.0)
