"""Runs the Score plugins: raw scores are normalized, weighted and added up. `select` draws one of the best nodes.

`ScoreCache` keeps one plugin's scores.

Example: the pods of two workloads have the same requests, but different images. They share the cached scores of
NodeResourcesFit, and only the nodes that changed in between are scored again. For ImageLocality each has its own.

Source: k8s pkg/scheduler/framework/runtime/framework.go, ``RunScorePlugins``.
"""

import zlib
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec
import numpy as np
from numpy.typing import DTypeLike

from berth.core.cluster.columns import Indices, Mask, Rows, grown, is_prefix
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.changelog import ChangeLog, Mark
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import MAX_NODE_SCORE, MIN_NODE_SCORE, ScoreNormalizer, ScorePlugin, Scores, Totals
from berth.core.framework.run import FAULTS, fault_text
from berth.core.framework.timing import timed
from berth.core.framework.traits import Checks, Traits
from berth.core.search.nodes.filters import CycleError

_MASK: Final = (1 << 64) - 1


class Scored(msgspec.Struct, frozen=True, eq=False):
    """The scores of the feasible nodes.

    Attributes:
        rows: the nodes.
        totals: shape (len(rows),).
        by_plugin: the normalized and weighted scores of each plugin; may be empty unless they were requested.
        uncached: like `by_plugin`, but always filled, at least for user plugins.
    """

    rows: Rows
    totals: Totals
    by_plugin: dict[str, Scores]
    uncached: Mapping[str, Scores] = {}


class WeightedPlugin(msgspec.Struct, frozen=True, eq=False):
    """A Score plugin in a profile. Its methods raise `CycleError` if the plugin fails or a score is out of range."""

    plugin: ScorePlugin
    normalizer: ScoreNormalizer | None
    weight: int
    traits: Traits = Traits()

    def raw(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        plugin = self.plugin
        timer = state.timer
        call = plugin.score if timer is None else timed(timer, "Score", plugin.name, plugin.score)
        try:
            return call(state, pod, rows)
        except FAULTS as fault:
            raise self._failure("Score", fault) from fault

    def final(self, state: CycleState, pod: PodInfo, scores: Scores) -> Scores:
        """Normalize and weight raw *scores*, which may be overwritten."""
        if self.normalizer is not None:
            call = self.normalizer.normalize
            if state.timer is not None:
                call = timed(state.timer, "ScoreExtensionNormalize", self.plugin.name, call)
            try:
                scores = call(state, pod, scores)
            except FAULTS as fault:
                raise self._failure("Normalize on Score", fault) from fault
        self._check(scores)
        return scores if self.weight == 1 else scores * self.weight

    def among(self, state: CycleState, pod: PodInfo, rows: Rows, is_chosen: Mask) -> Scores:
        """Score only the nodes in *rows* that *is_chosen* marks, normalized and weighted. The other nodes get 0."""
        if np.count_nonzero(is_chosen) == len(rows):
            return self.final(state, pod, self.raw(state, pod, rows))
        scores = np.zeros(len(rows), dtype=np.int64)
        scores[is_chosen] = self.final(state, pod, self.raw(state, pod, rows[is_chosen]))
        return scores

    def _check(self, scores: Scores) -> None:
        unsigned = scores.view(np.uint64)  # without its sign, a negative score is huge
        if len(scores) and unsigned.item(unsigned.argmax()) > MAX_NODE_SCORE:
            invalid = np.extract(unsigned > MAX_NODE_SCORE, scores)[0]
            raise CycleError(
                f'applying score defaultWeights on Score plugins: plugin "{self.plugin.name}" returns an invalid score '
                f"{invalid}, it should in the range of [{MIN_NODE_SCORE}, {MAX_NODE_SCORE}] after normalizing"
            )

    def _failure(self, step: str, fault: Exception) -> CycleError:
        return CycleError(f'running {step} plugins: plugin "{self.plugin.name}" failed with: {fault_text(fault)}')


def narrowest_type(plugins: Sequence[WeightedPlugin]) -> DTypeLike:
    """Return the smallest integer type for any total of weighted scores. That is usually int16, which adds faster."""
    return np.min_scalar_type(-MAX_NODE_SCORE * sum(abs(each.weight) for each in plugins) - 1)


class ScoreCache:
    """One Score plugin's scores by node, shared by pods that are equal in the fields that the plugin reads.

    A node is scored only once it is feasible for such a pod.

    Args:
        plugin: a plugin that reads only one node and its pods (scope NODE or ROW).
        log: the log of the node changes that invalidate the plugin's scores.
        dtype: the integer type of stored final scores; see `narrowest_type`.

    Attributes:
        by_row: the final score of each node row. If the plugin normalizes, the raw score instead, because normalization
            depends on the set of feasible nodes.
        is_all_zero: True until a score other than 0 is stored.
    """

    def __init__(self, plugin: WeightedPlugin, log: ChangeLog, dtype: DTypeLike) -> None:
        self._plugin = plugin
        self._log = log
        self._mark: Mark | None = None
        self.by_row: Totals = np.zeros(0, dtype=dtype if plugin.normalizer is None else np.int64)
        self._is_known: Mask = np.zeros(0, dtype=np.bool_)
        self._known_for: Mask | None = None  # the last mask of feasible rows
        self.is_all_zero = True
        self._normalized: tuple[Rows, Scores] | None = None  # valid only for the same rows

    def update(self, state: CycleState, pod: PodInfo, is_feasible: Mask) -> None:
        """Score the feasible rows that are new or have changed. *is_feasible* comes from the `FilterCache`."""
        mark = self._log.mark()
        has_same_rows = is_feasible is self._known_for
        if has_same_rows and mark == self._mark:
            return
        changed = self._log.entries_since(self._mark)
        if has_same_rows and changed is not None and len(changed) == 1 and is_feasible.item(changed.item()):
            self._score(state, pod, changed)  # the common case: only the previous pod's node changed
        else:
            self._score_unknown(state, pod, is_feasible, changed)
        self._mark = mark
        self._known_for = is_feasible

    def _score_unknown(self, state: CycleState, pod: PodInfo, is_feasible: Mask, changed: Rows | None) -> None:
        if len(self.by_row) < len(is_feasible):
            self.by_row = grown(self.by_row, len(is_feasible))
            self._is_known = grown(self._is_known, len(is_feasible))
        self._is_known[slice(None) if changed is None else changed] = False
        rows = (is_feasible > self._is_known).nonzero()[0]
        if len(rows):
            self._score(state, pod, rows)
            self._is_known |= is_feasible

    def _score(self, state: CycleState, pod: PodInfo, rows: Rows) -> None:
        scores = self._plugin.raw(state, pod, rows)
        if self._plugin.normalizer is None:
            scores = self._plugin.final(state, pod, scores).astype(self.by_row.dtype)
        if not self.is_all_zero or np.count_nonzero(scores):
            self.by_row[rows] = scores
            self.is_all_zero = False
            self._normalized = None

    def final(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        """Return the plugin's normalized and weighted scores for the nodes in *rows*. Do not modify the array.

        If the plugin normalizes and all raw scores are 0, as for most pods, the array has a single element that applies
        to all nodes.
        """
        if self._plugin.normalizer is None:
            return _of_rows(self.by_row, rows).astype(np.int64)
        cached = self._normalized
        if cached is None or not (self.is_all_zero or cached[0] is rows or np.array_equal(cached[0], rows)):
            raw = _of_rows(self.by_row, rows[:1] if self.is_all_zero else rows).astype(np.int64, copy=False)
            cached = self._normalized = rows, self._plugin.final(state, pod, raw)
        return cached[1]


def run_scores(
    plugins: Sequence[WeightedPlugin],
    caches: Mapping[WeightedPlugin, ScoreCache],
    state: CycleState,
    pod: PodInfo,
    rows: Rows,
    *,
    by_plugin: bool,
) -> Scored:
    """Run the *plugins* on the feasible *rows*, which must be ascending, and add up the results.

    The *caches* must be up to date.

    With *by_plugin*, the result also has the separate scores of every plugin.

    Raises:
        CycleError: a plugin failed, or returned a score out of range.
    """
    plugin_scores: dict[str, Scores] = {}
    by_row: Totals | None = None  # adding whole columns is faster than picking the rows of each
    later = []
    for scorer in plugins:
        cache = caches.get(scorer)
        if scorer.traits.after_preferences:
            later.append(scorer)
        elif cache is None:
            plugin_scores[scorer.plugin.name] = scorer.final(state, pod, scorer.raw(state, pod, rows))
        elif by_plugin or scorer.normalizer is not None:
            plugin_scores[scorer.plugin.name] = cache.final(state, pod, rows)
        elif not cache.is_all_zero:
            by_row = cache.by_row if by_row is None else by_row + cache.by_row
    for scorer in later:
        plugin_scores[scorer.plugin.name] = scorer.among(
            state, pod, rows, _most_preferred(plugins, plugin_scores, pod, len(rows))
        )
    totals = np.zeros(len(rows), dtype=np.int64) if by_row is None else _of_rows(by_row, rows)
    for scores in plugin_scores.values():
        if len(scores) > 1:
            totals += scores.astype(totals.dtype, copy=False)
        elif score := scores.item():
            totals += score
    return Scored(rows, totals, _for_each_row(plugin_scores, rows) if by_plugin else {}, plugin_scores)


def _for_each_row(plugin_scores: Mapping[str, Scores], rows: Rows) -> dict[str, Scores]:
    return {name: np.broadcast_to(scores, rows.shape).copy() for name, scores in plugin_scores.items()}


def _most_preferred(
    plugins: Sequence[WeightedPlugin], plugin_scores: Mapping[str, Scores], pod: PodInfo, count: int
) -> Mask:
    """Return a mask of the nodes, out of *count*, that score highest on the preferences in the pod's spec.

    Default topology spread constraints are ignored, because the pod did not ask for them.
    """
    totals = np.zeros(count, dtype=np.int64)
    for scorer in plugins:
        is_default = scorer.traits.checks is Checks.SPREAD and not pod.pod.spec.topology_spread_constraints
        if scorer.traits.scores_preferences and not is_default:
            totals += plugin_scores[scorer.plugin.name]  # these plugins normalize, so each has an entry
    is_best: Mask = totals == totals.max(initial=0)
    return is_best


def _of_rows(by_row: Totals, rows: Rows) -> Totals:
    """Return the scores of the nodes in *rows* in a new array."""
    return by_row[: len(rows)].copy() if is_prefix(rows) else by_row.take(rows)


def select(rows: Rows, totals: Totals, seed: int, uid: str, attempt: int) -> tuple[int, Indices]:
    """Pick one of the nodes in *rows*, which must not be empty, with the highest score in *totals*.

    Return that node's index in the node table, and the positions in *rows* of all nodes that tie for the highest score.
    kube-scheduler breaks ties at random. Here the choice depends only on *seed*, the pod's *uid* and the number of the
    *attempt*, so that a decision can be reproduced.
    """
    best = (totals == totals[totals.argmax()]).nonzero()[0]
    drawn = draw(seed, uid, attempt) % len(best) if len(best) > 1 else 0
    return rows.item(best.item(drawn)), best


def draw(seed: int, uid: str, attempt: int) -> int:
    """A well-mixed 64-bit number, the same for the same arguments on every machine."""
    mixed = (seed * 0x9E3779B97F4A7C15 + zlib.crc32(uid.encode()) + (attempt << 32)) & _MASK
    mixed = ((mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9) & _MASK
    mixed = ((mixed ^ (mixed >> 27)) * 0x94D049BB133111EB) & _MASK
    return mixed ^ (mixed >> 31)
