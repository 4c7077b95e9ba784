"""`NodeFinder`: finds the node for one pod by PreFilter, Filter, PreScore and Score.

A finder changes only its own caches and the start of its next sample. So a second finder on the same cluster can serve
dry runs without any effect on the decisions of the first one.

Source: k8s pkg/scheduler/schedule_one.go, ``schedulePod`` and ``findNodesThatFitPod``.
"""

from collections.abc import Callable, Hashable, Iterable, Mapping
from functools import partial
from itertools import compress
from typing import Final

import msgspec
import numpy as np
from msgspec.structs import replace

from berth.api.resize import is_resize_deferred
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Indices, Rows, is_prefix
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import MovablePods, NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.table.slots import free_amounts
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FilterPlugin, FilterResults, NodeStatuses, Rejections, Scope
from berth.core.framework.profile import Profile
from berth.core.framework.run import PreFilterOutcome, run_pre_filter, run_pre_score
from berth.core.framework.status import Code, Status
from berth.core.framework.traits import Checks
from berth.core.log_lines import schedule_one as log_lines
from berth.core.messages.metrics_observer import Observer, Steps
from berth.core.search.nodes.diagnosis import (
    FitError,
    RejectedNodes,
    fit_error_of_nodes,
    fit_error_of_pre_filter,
    left_out,
)
from berth.core.search.nodes.equivalence_cache import EquivalenceCache
from berth.core.search.nodes.extender_queries import SECOND_SEARCH, ExtenderQueries
from berth.core.search.nodes.filter_cache import FilterCache
from berth.core.search.nodes.filters import (
    FEASIBLE,
    NOT_EVALUATED,
    CycleError,
    WhatIfRunner,
    numbered_filters,
    overrule,
    position_of,
    results_of,
    run_filter,
    run_filters,
)
from berth.core.search.nodes.nominated_pods import EveryNomination, NominatedPods, NominatedPodsCache
from berth.core.search.nodes.score_cache import Scored, WeightedPlugin, run_scores, select

_MIN_NODES_TO_FIND: Final = 100  # as upstream: a sample of nodes is never smaller


class Found(msgspec.Struct, frozen=True, eq=False):
    """The result of a successful node search for one pod: the chosen node, the feasible nodes and their scores.

    Attributes:
        node_name: the chosen node.
        rows: all feasible rows.
        evaluated: number of nodes that were evaluated.
        scored: the scores; None if only one node is feasible, because it needs none.
        rejected: returns the results for the rejected nodes; call it before the cluster changes.
        best: the indices of the highest scores, if there are scores.
    """

    node_name: str
    rows: Rows
    evaluated: int
    scored: Scored | None
    rejected: Callable[[], RejectedNodes]
    best: Indices | None = None


class NoNodes(msgspec.Struct, frozen=True):
    """The outcome if the cluster has no nodes at all."""


Outcome = Found | FitError | NoNodes


class _Filtered(msgspec.Struct, frozen=True, eq=False):
    """The outcome of Filter for some nodes. The results by node are built lazily, because most pods never need them."""

    rows: Rows
    results: Callable[[], FilterResults]
    feasible: Rows
    evaluated: int
    cache: FilterCache | None = None
    by_extenders: Mapping[int, Status] | None = None  # the extenders' rejections, by node row


class Paused(msgspec.Struct, frozen=True, eq=False):
    """A pod's node search that is suspended until the scheduler *extenders* respond.

    Calling *go_on* resumes the search with its cycle *state*, without filtering the nodes again. *world* is the version
    of the scheduler's state at the time of the pause. If ``extenders.world`` differs from it, the cluster may have
    changed, and the search must start over.
    """

    extenders: ExtenderQueries
    world: Hashable
    state: CycleState
    go_on: Callable[[], Outcome]


class NodeFinder:
    """Finds nodes with the plugins of one profile.

    Args:
        profile: the plugins.
        cluster: the nodes, pods and nominations.
        percentage_of_nodes_to_score: applies if the profile sets none; 0 for all nodes.
        seed: breaks ties.
        observer: receives the durations of the extension points.
        keeps_nominations: a pod that fits nowhere keeps its nomination if the profile has no PostFilter.
        is_for_resizes: the finder evaluates deferred pod resizes, so PostFilter counts only the pod's own node.

    Attributes:
        nominated: finds the nominations that count against a pod.
        for_resizes: the finder with the profile's plugins for deferred resizes. None if the profile takes no resizes.
    """

    def __init__(
        self,
        profile: Profile,
        cluster: Cluster,
        *,
        percentage_of_nodes_to_score: int = 0,
        seed: int = 0,
        observer: Observer | None = None,
        keeps_nominations: bool = False,
        is_for_resizes: bool = False,
    ) -> None:
        self.profile = profile
        self.keeps_nominations = keeps_nominations
        self.is_for_resizes = is_for_resizes
        self.for_resizes: NodeFinder | None = None
        if not is_for_resizes and (reduced := _profile_for_resizes(profile)):
            self.for_resizes = NodeFinder(reduced, cluster, observer=observer, is_for_resizes=True)
        self._table = cluster.table
        self._seed = seed
        self.steps = Steps(profile.scheduler_name, observer or Observer())
        own = profile.percentage_of_nodes_to_score
        self._percentage = percentage_of_nodes_to_score if own is None else own
        self.sampler = Sampler()
        self._has_users_plugins = any(each.is_users and not each.only_delays for each in profile.traits.values())
        self._delaying = frozenset(name for name, each in profile.traits.items() if each.only_delays)
        self._paused: Paused | None = None  # only the last one, because any other cycle outdates it
        self.nominated = NominatedPodsCache(cluster)
        self._all_nominated = NominatedPodsCache(cluster, EveryNomination())
        self._preemptions = cluster.preemptions
        self._filters = numbered_filters(profile)
        self._cluster_filters = [each for each in self._filters if each[1].scope is Scope.CLUSTER]
        self._scorers = [
            WeightedPlugin(
                plugin,
                profile.normalizers.get(plugin.name),
                profile.weights[plugin.name],
                profile.traits[plugin.name],
            )
            for plugin in profile.score
        ]
        self._equal_pods = EquivalenceCache(profile, self._scorers, self._table)
        self._pre_filter_names = tuple(plugin.name for plugin in profile.pre_filter)
        self._filter_names = tuple(plugin.name for plugin in profile.filter)
        self._pre_score_names = tuple(plugin.name for plugin in profile.pre_score)
        self._score_names = tuple(plugin.name for plugin in profile.score)

    def for_pod(self, pod: PodInfo) -> NodeFinder:
        """Return the finder for in-place resizes if there is one and *pod* has a deferred resize, else this finder."""
        return self.for_resizes if self.for_resizes and is_resize_deferred(pod.pod) else self

    def schedule(
        self,
        state: CycleState,
        pod: PodInfo,
        attempt: int,
        extenders: ExtenderQueries | None = None,
        *,
        in_full: bool = False,
        within: Rows | None = None,
        uses_caches: bool = True,
    ) -> Outcome:
        """Filter and score the nodes for *pod*. Return the best node, a `FitError` if none fits, or `NoNodes`.

        Args:
            state: an empty state, which the plugins fill.
            pod: the pod.
            attempt: the number of the attempt; breaks ties.
            extenders: None if no extender is interested in the pod.
            in_full: score even a single feasible node, and return the scores of each plugin.
            within: restricts a group member to these ascending node rows. Nodes are then not sampled, and the
                nominated node is not tried first.
            uses_caches: False if the rows *within* are too few to be worth filling a cache for all nodes.

        Raises:
            CycleError: a plugin or an extender failed.
        """
        num_all = len(self._table if within is None else within)
        steps = extenders.steps if extenders else self.steps
        if not num_all:
            return NoNodes()
        start_s = steps.now()
        narrowed = run_pre_filter(self.profile, state, pod)
        start_s = steps.ran("PreFilter", narrowed.status.code.label, start_s)
        steps.evaluated("PreFilter", self._pre_filter_names, state.skip_filter, 1)
        if narrowed.status.rejected:
            log_lines.pre_filter_rejected(pod, narrowed.status.message)
            return fit_error_of_pre_filter(num_all, narrowed.status, narrowed.rejecting_plugins)
        if not narrowed.status.ok:
            raise CycleError(narrowed.status.message)
        try:
            own_node = self._filter_nominated_node(state, pod, extenders) if within is None else None
            filtered = own_node or self._filter(state, pod, narrowed.node_names, extenders, within, uses_caches)
        except CycleError:
            steps.ran("Filter", "Error", start_s)
            raise
        steps.ran("Filter", "Success", start_s)  # even if no node fits, as upstream
        steps.evaluated("Filter", self._filter_names, state.skip_filter, filtered.evaluated)

        def choose(left: _Filtered) -> Outcome:
            return self._choose(state, pod, attempt, left, narrowed, extenders, in_full=in_full, num_all=num_all)

        if extenders is None or own_node:
            return choose(filtered)
        if pod.is_spread_relaxed:  # a resumed search would be taken for the pod's first one
            return choose(_filter_by_extenders(extenders, filtered, SECOND_SEARCH))
        # Reservations, device searches and user plugins can change without an event, so such a search cannot resume.
        has_users_plugins = self._has_users_plugins or not self._delaying <= state.skip_filter
        if self.nominated or has_users_plugins or within is not None or self.signature(pod) is None:
            return choose(_filter_by_extenders(extenders, filtered))
        return self._choose_resumably(extenders, state, filtered, choose)

    def _choose_resumably(
        self, extenders: ExtenderQueries, state: CycleState, filtered: _Filtered, choose: Callable[[_Filtered], Outcome]
    ) -> Outcome:
        """Let the extenders filter the nodes, and then *choose* one, for which the extenders score them.

        Each of the two steps may have to wait for a response. The second step is saved with the result of the first,
        so that the search resumes at the step that made the call.
        """

        def filter_then_choose() -> Outcome:
            left = _filter_by_extenders(extenders, filtered)
            return self._run_resumably(extenders, state, partial(choose, left))

        return self._run_resumably(extenders, state, filter_then_choose)

    def _run_resumably(self, extenders: ExtenderQueries, state: CycleState, step: Callable[[], Outcome]) -> Outcome:
        """Run a *step* of the search. If the step must wait for an extender, it stays saved for `take_paused`."""
        self._paused = Paused(extenders, extenders.world, state, step)
        outcome = step()
        self._paused = None
        return outcome

    def take_paused(self, extenders: ExtenderQueries) -> Paused | None:
        """Remove and return the search that was suspended for *extenders*, or None if there is none or it is stale."""
        paused = self._paused
        self._paused = None
        if paused is None or paused.extenders is not extenders:
            return None
        if extenders.world is None or self.nominated:  # a change could have gone unnoticed
            return None
        return paused if paused.world == extenders.world else None

    def _choose(
        self,
        state: CycleState,
        pod: PodInfo,
        attempt: int,
        filtered: _Filtered,
        narrowed: PreFilterOutcome,
        extenders: ExtenderQueries | None,
        *,
        in_full: bool,
        num_all: int,
    ) -> Outcome:
        rows = filtered.feasible
        rejected = partial(self._rejected, filtered, narrowed)
        added = extenders.prioritize(rows) if extenders and extenders.samples and len(rows) > 1 else None
        logs_nodes = log_lines.wants_nodes()
        if logs_nodes:
            for node, status in rejected().by_node().items():
                log_lines.node_rejected(pod, node, status.plugin, status.reasons)
        if not len(rows):
            return fit_error_of_nodes(num_all, rejected())
        if len(rows) == 1 and not in_full:
            return Found(self._table.name(rows.item()), rows, filtered.evaluated, None, rejected)
        scored = self._score(state, pod, filtered, by_plugin=in_full or logs_nodes)
        if added is not None:
            scored = replace(scored, totals=scored.totals + added)
        if self._preemptions.policy.has_queues and self._all_nominated:  # only with tenant queues, which have quotas
            scored = self._with_nominated_nodes_last(state, pod, rows, scored)
        if logs_nodes:
            _log_scores(pod, self._table, scored)
        chosen, best = select(rows, scored.totals, self._seed, pod.uid, attempt)
        return Found(self._table.name(chosen), rows, filtered.evaluated, scored, rejected, best)

    def _with_nominated_nodes_last(self, state: CycleState, pod: PodInfo, rows: Rows, scored: Scored) -> Scored:
        """Return *scored* with the lowest scores for the nodes on which *pod* would displace a nominated pod.

        Nominated pods of any priority count, and so do reservations. If that applies to all feasible nodes, only the
        nodes whose nominated resources are already free rank last. On the other nodes, the nominated pods must wait for
        running pods anyway.
        """
        nominated = self._all_nominated.against(pod, rows)
        if not nominated.by_row:
            return scored
        results = run_filters(self._filters, state, pod, nominated.view())
        is_taken = np.isin(rows, nominated.rows()[results != FEASIBLE])
        if is_taken.all():
            for name, amounts in self._all_nominated.amounts_against(pod, rows, pod.asked).items():
                is_taken &= amounts <= free_amounts(self._table, name, rows)
        return replace(scored, totals=scored.totals - is_taken * (np.ptp(scored.totals) + 1))

    def statuses(self, state: CycleState, pod: PodInfo, fit_error: FitError) -> NodeStatuses:
        """Return the status of each node for PostFilter, after `schedule` has returned *fit_error*."""
        nodes = fit_error.nodes
        if nodes is None:
            nothing = np.zeros(0, dtype=np.int32)
            nodes = RejectedNodes(self.profile, self._table, nothing.astype(np.intp), nothing, fit_error.absent)
        version = self.nominated.version(pod) if self._is_cacheable(state) else None
        cache = None if version is None else nodes.cache
        num_all = 1 if self.is_for_resizes else fit_error.num_all_nodes
        return _Statuses(self.profile, state, pod, nodes, num_all, self.nominated, cache, version)

    def signature(self, pod: PodInfo) -> Hashable:
        """Return a key that is equal for pods that share cached results, or None if the pod has no cache."""
        return self._equal_pods.signature(pod)

    def forget(self) -> None:
        """Drop all cached results. Filters and scores are computed again for the next pods."""
        self._equal_pods.clear()

    def _filter_nominated_node(
        self, state: CycleState, pod: PodInfo, extenders: ExtenderQueries | None
    ) -> _Filtered | None:
        """Filter only the pod's nominated node. Returns None if it has none, or does not fit there."""
        name = pod.pod.status.nominated_node_name
        if not name or self._table.row_of(name) is None:
            return None
        try:
            filtered = self._filter_rows(state, pod, self._rows_of([name]))
            if extenders:
                filtered = _filter_by_extenders(extenders, filtered, name)
        except CycleError:
            return None  # the search over all nodes meets the same error and reports it
        return filtered if len(filtered.feasible) else None

    def _rows_of(self, names: Iterable[str]) -> Rows:
        return np.array(sorted(row for row in map(self._table.row_of, names) if row is not None), dtype=np.intp)

    def _filter_rows(self, state: CycleState, pod: PodInfo, rows: Rows) -> _Filtered:
        results = run_filters(self._filters, state, pod, NodeView(rows))
        if self.nominated and (nominated := self.nominated.against(pod, rows)).by_row:
            with_nominated = run_filters(self._filters, state, pod, nominated.view())
            if with_nominated[0] != FEASIBLE and (victims := self.nominated.victims_of_others(pod, nominated)):
                afterwards = run_filters(self._filters, state, pod, nominated.view_without(victims))
                with_nominated = afterwards if afterwards[0] == FEASIBLE else with_nominated
            overrule(results, np.searchsorted(rows, nominated.rows()), with_nominated)
        return _Filtered(rows, lambda: results, rows[results == FEASIBLE], len(rows))

    def _filter(
        self,
        state: CycleState,
        pod: PodInfo,
        names: Iterable[str] | None,
        extenders: ExtenderQueries | None,
        within: Rows | None,
        uses_caches: bool,
    ) -> _Filtered:
        if names is not None:
            rows = self._rows_of(names)
            return self._filter_rows(state, pod, rows if within is None else rows[np.isin(rows, within, kind="table")])
        if within is None:
            sampler, percentage = self._sampling(extenders) if extenders else (self.sampler, self._percentage)
            return self._filter_all(state, pod, sampler, percentage)
        if len(within) == len(self._table) != 1:  # a single node may be a member's nominated one
            return self._filter_all(state, pod, self.sampler, 0)
        may_use_cache = len(within) != 1 and uses_caches and self._is_cacheable(state)
        if not may_use_cache or self.signature(pod) is None:
            return self._filter_rows(state, pod, within)
        everywhere = self._filter_all(state, pod, self.sampler, 0)
        results = everywhere.results()[everywhere.rows.searchsorted(within)]
        return _Filtered(within, lambda: results, within[results == FEASIBLE], len(within), everywhere.cache)

    def _filter_all(self, state: CycleState, pod: PodInfo, sampler: Sampler, percentage: int) -> _Filtered:
        rows = self._table.live_rows()
        cache = self._equal_pods.filter_cache(state, pod)
        cache.update(state, pod)
        merged = _MergedResults(cache)
        for position, plugin in self._cluster_filters:
            if plugin.name not in state.skip_filter:
                merged.run(position, plugin, state, pod)
        evaluated = len(rows)
        wanted = num_feasible_nodes_to_find(len(rows), percentage)
        if wanted == len(rows) and not self.nominated:
            return _Filtered(rows, lambda: merged.results()[rows], merged.feasible, evaluated, cache)
        results = merged.results().copy()
        if self.nominated and (nominated := self.nominated.against(pod, rows)).by_row:
            if self._is_cacheable(state):
                overrule(results, nominated.rows(), self._with_nominated(cache, state, pod, nominated))
            else:
                overrule(results, nominated.rows(), run_filters(self._filters, state, pod, nominated.view()))
        if wanted < len(rows):
            results = sampler.cut(np.array(self._table.zones.rows(), dtype=np.intp), results, wanted)
            evaluated -= int(np.count_nonzero(results == NOT_EVALUATED))
        return _Filtered(rows, lambda: results[rows], np.flatnonzero(results == FEASIBLE), evaluated, cache)

    def _with_nominated(
        self, cache: FilterCache, state: CycleState, pod: PodInfo, nominated: NominatedPods
    ) -> FilterResults:
        """Return the filter results of the nodes in *nominated*, with their nominated pods added.

        Most such nodes lack free resources. So the filters up to the resource check run first, with a cache of their
        own that pods share even if their volumes differ.
        """
        first = self._equal_pods.first_filters(cache, self.profile.filter_for.get(Checks.RESOURCES), pod)
        if first is None:
            return cache.with_nominated(state, pod, nominated)
        first.update(state, pod)
        results = first.with_nominated(state, pod, nominated)
        if (has_resources := results == FEASIBLE).any():
            left = dict(compress(nominated.by_row.items(), has_resources.tolist()))
            results[has_resources] = cache.with_nominated(state, pod, NominatedPods(left, nominated.classes))
        return results

    def _sampling(self, extenders: ExtenderQueries) -> tuple[Sampler, int]:
        """Return the node sampler and the ``percentageOfNodesToScore`` for a pod that extenders are asked about.

        If no percentage is configured and an extender filters or scores, kube-scheduler's adaptive default applies. A
        cycle that restarts after an extender's response samples from the same first node.
        """
        percentage = self._percentage or (adaptive_percentage(len(self._table)) if extenders.samples else 0)
        if extenders.sample_start is not None:
            return Sampler(extenders.sample_start), percentage
        extenders.sample_start = self.sampler.start
        return self.sampler, percentage

    def _is_cacheable(self, state: CycleState) -> bool:
        return all(plugin.name in state.skip_filter for _, plugin in self._cluster_filters)

    def _score(self, state: CycleState, pod: PodInfo, filtered: _Filtered, *, by_plugin: bool) -> Scored:
        steps = self.steps
        rows = filtered.feasible
        start_s = steps.now()
        status = run_pre_score(self.profile, state, pod, rows)
        start_s = steps.ran("PreScore", status.code.label, start_s)
        steps.evaluated("PreScore", self._pre_score_names, state.skip_score, 1)
        if not status.ok:
            raise CycleError(status.message)
        active = [each for each in self._scorers if each.plugin.name not in state.skip_score]
        try:
            caches = self._equal_pods.score_caches(state, pod, filtered.cache) if filtered.cache else {}
            scored = run_scores(active, caches, state, pod, rows, by_plugin=by_plugin)
        except CycleError:
            steps.ran("Score", "Error", start_s)
            raise
        steps.ran("Score", "Success", start_s)
        steps.evaluated("Score", self._score_names, state.skip_score, len(rows))
        return scored

    def _rejected(self, filtered: _Filtered, narrowed: PreFilterOutcome) -> RejectedNodes:
        rows = filtered.rows
        results = filtered.results()
        if narrowed.node_names is None:
            nodes = RejectedNodes(self.profile, self._table, rows, results, cache=filtered.cache)
        else:
            plugins = narrowed.rejecting_plugins
            nodes = RejectedNodes(self.profile, self._table, rows, results, left_out(plugins), plugins)
        if filtered.by_extenders:
            nodes.add(filtered.by_extenders)
        return nodes


def _profile_for_resizes(profile: Profile) -> Profile | None:
    """Return the profile with only the plugins that run for deferred resizes, or None if it takes no resizes."""
    traits = profile.traits
    if not all(any(traits[each.name].admits_resizes for each in point) for point in (profile.filter, profile.bind)):
        return None
    return replace(
        profile,
        pre_filter=tuple(each for each in profile.pre_filter if traits[each.name].for_resizes),
        filter=tuple(each for each in profile.filter if traits[each.name].for_resizes),
        post_filter=tuple(each for each in profile.post_filter if traits[each.name].for_resizes),
        pre_score=tuple(each for each in profile.pre_score if traits[each.name].for_resizes),
        score=tuple(each for each in profile.score if traits[each.name].for_resizes),
        bind=tuple(each for each in profile.bind if traits[each.name].for_resizes),
    )


def _filter_by_extenders(extenders: ExtenderQueries, filtered: _Filtered, subset: str = "") -> _Filtered:
    feasible, rejected = extenders.filter(filtered.feasible, subset)
    return replace(filtered, feasible=feasible, by_extenders=rejected)


class _MergedResults:
    """Merges cached filter results with those of plugins that read the whole cluster, which cannot be cached.

    The first rejecting plugin in the profile's order must be reported. So an uncached plugin also runs on nodes that a
    later, cached plugin has rejected.
    """

    def __init__(self, cache: FilterCache) -> None:
        self.feasible = cache.feasible
        self._results = cache.results
        self._cache = cache
        self._unmerged: list[tuple[int, Rows, Rejections]] = []

    def run(self, position: int, plugin: FilterPlugin, state: CycleState, pod: PodInfo) -> None:
        rows = self.feasible
        is_last = self._cache.last_position() < position
        if not is_last:
            results = self.results()
            rows = np.flatnonzero((results == FEASIBLE) | (position_of(results) > position))
        codes = run_filter(plugin, state, pod, NodeView(rows))
        if not np.count_nonzero(codes):
            return
        self._unmerged.append((position, rows, codes))
        if is_last:
            passed = np.flatnonzero(codes == 0)
            self.feasible = passed if is_prefix(rows) else rows[passed]
        else:
            self.feasible = np.flatnonzero(self.results() == FEASIBLE)

    def results(self) -> FilterResults:
        """Return one integer per row of the node table, encoding the first filter that rejected the node, if any.

        A row without a node has `NO_NODE`.
        """
        if self._unmerged:
            self._results = self._results.copy()
        for position, rows, codes in self._unmerged:
            rejected = codes.nonzero()[0]
            self._results[rows[rejected]] = results_of(position, codes[rejected])
        self._unmerged.clear()
        return self._results


def adaptive_percentage(num_nodes: int) -> int:
    """Return kube-scheduler's default for ``percentageOfNodesToScore``: 50 for 100 nodes, and 10 for 5000."""
    return max(5, 50 - num_nodes // 125)


def num_feasible_nodes_to_find(num_nodes: int, percentage: int) -> int:
    """Return the number of feasible nodes that ends the search. A *percentage* of 0 means all nodes."""
    return min(num_nodes, max(_MIN_NODES_TO_FIND, num_nodes * percentage // 100)) if percentage else num_nodes


class Sampler(msgspec.Struct):
    """Implements ``percentageOfNodesToScore``. Each search starts at the node where the last one stopped."""

    start: int = 0

    def cut(self, order: Rows, results: FilterResults, wanted: int) -> FilterResults:
        """Return a copy of the filter *results* as if filtering had stopped after *wanted* feasible nodes.

        Nodes are visited in *order*, starting where the last call stopped. The others get `NOT_EVALUATED`.
        The call advances `start` past the last visited node.
        """
        rotated = np.roll(order, -self.start)
        feasible = np.flatnonzero(results[rotated] == FEASIBLE)
        evaluated = len(rotated) if len(feasible) < wanted else int(feasible[wanted - 1]) + 1
        self.start = (self.start + evaluated) % max(1, len(order))
        results = results.copy()
        results[rotated[evaluated:]] = NOT_EVALUATED
        return results


class _Statuses(msgspec.Struct, eq=False):
    """The rejection status of each node, as PostFilter plugins read it. Implements `NodeStatuses`.

    ``cache`` is None if the statuses cannot be reused for equivalent pods.
    """

    profile: Profile
    state: CycleState
    pod: PodInfo
    nodes: RejectedNodes
    num_all_nodes: int
    nominated: NominatedPodsCache
    cache: FilterCache | None
    nominations_version: int | None

    def get(self, node_name: str) -> Status:
        return self.nodes.get(node_name)

    def unschedulable_rows(self) -> Rows:
        return self.nodes.rows_of(Code.UNSCHEDULABLE)

    def is_rejected_by_report(self) -> bool:
        readers = self.profile.report_readers()
        return any(
            status.plugin in readers and status.code is Code.UNSCHEDULABLE for status in self.nodes.by_node().values()
        )

    def cached_message(self, key: Hashable) -> str | None:
        cached = self.cache.message if self.cache else None
        return cached[1] if cached and cached[0] == (self.nominations_version, key) else None

    def cache_message(self, key: Hashable, message: str) -> None:
        if self.cache:
            self.cache.message = (self.nominations_version, key), message

    def with_new_pre_filter(self) -> _Statuses:
        state = CycleState(None, self.state.progress)
        run_pre_filter(self.profile, state, self.pod)
        return msgspec.structs.replace(self, state=state, cache=None)

    def what_if(self, rows: Rows, pods: MovablePods) -> WhatIfRunner:
        nominated = self.nominated.against(self.pod, rows)
        others = nominated.movable(np.searchsorted(rows, nominated.rows()))
        return WhatIfRunner(self.profile, self.state, self.pod, rows, pods, others)


def _log_scores(pod: PodInfo, table: NodeTable, scored: Scored) -> None:
    nodes = [table.name(row) for row in scored.rows.tolist()]
    for index, node in enumerate(nodes):
        for plugin, scores in scored.by_plugin.items():
            log_lines.node_scored_by(pod, plugin, node, scores.item(index))
    for node, total in zip(nodes, scored.totals.tolist(), strict=True):
        log_lines.node_scored(pod, node, total)
