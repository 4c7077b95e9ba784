"""The node affinity of a large pod, evaluated for all rows. The pod keeps the results until a node's labels change.

Thousands of terms take tens of milliseconds. With a `Progress`, they are evaluated in steps, between other pods.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple, TypeVar

import numpy as np

from berth.api.node_selectors import CompiledNodeSelector, RequiredNodeAffinity, Term
from berth.cluster.columns import Amounts, Mask, Rows
from berth.cluster.nodes import NodeTable
from berth.cluster.pods import PodInfo
from berth.framework.unfinished import Progress, Unfinished
from berth.plugins.helpers.node_selection import preferred_weights, required_mask, selector_mask

T = TypeVar("T")

_TERMS_PER_STEP: Final = 1000
_MOST_PAUSES: Final = 3  # if labels keep changing, the attempt must still end


class _Sums(NamedTuple):
    table: NodeTable
    layout: int
    by_row: Amounts


def allowed_everywhere(table: NodeTable, pod: PodInfo, progress: Progress | None = None) -> Mask:
    """`required_mask` of shape (capacity,). With *progress*, it may raise `Unfinished`."""

    def matches(terms: Sequence[Term], rows: Rows) -> Mask:
        return selector_mask(table, CompiledNodeSelector(tuple(terms)), rows)

    labels, selector = pod.required_node_affinity.labels, pod.required_node_affinity.selector
    mask = required_mask(table, RequiredNodeAffinity(labels, None), np.arange(len(table.live)))
    return mask if selector is None else mask & (_summed(table, pod, "required", selector.terms, matches, progress) > 0)


def weights_everywhere(table: NodeTable, pod: PodInfo, progress: Progress | None = None) -> Amounts:
    """`preferred_weights` of shape (capacity,). Raises `SelectorError`, and with *progress* `Unfinished`."""
    terms = pod.preferred_node_affinity
    return _summed(table, pod, "preferred", terms, lambda some, rows: preferred_weights(table, some, rows), progress)


def _summed(
    table: NodeTable,
    pod: PodInfo,
    name: str,
    terms: Sequence[T],
    evaluate: Callable[[Sequence[T], Rows], Mask | Amounts],
    progress: Progress | None,
) -> Amounts:
    def steps() -> Iterator[None]:
        layout, rows = table.layout, np.arange(len(table.live))
        by_row = np.zeros(len(rows), dtype=np.int64)
        for start in range(0, len(terms), _TERMS_PER_STEP):
            yield
            if (table.layout, len(table.live)) != (layout, len(rows)):
                return
            by_row += evaluate(terms[start : start + _TERMS_PER_STEP], rows)
        pod.notes[key] = _Sums(table, layout, by_row)

    key = _Sums, name
    known: _Sums | None = pod.notes.get(key)
    if known and known.table is table and (known.layout, len(known.by_row)) == (table.layout, len(table.live)):
        return known.by_row
    if progress is not None and len(terms) > _TERMS_PER_STEP and progress.kept.get(key, 0) < _MOST_PAUSES:
        progress.kept[key] = progress.kept.get(key, 0) + 1
        raise Unfinished((key, pod.pod.metadata.namespace), steps())
    for _ in steps():
        pass
    sums: _Sums = pod.notes[key]
    return sums.by_row
