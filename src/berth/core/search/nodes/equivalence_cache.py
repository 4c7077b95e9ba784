"""Lets equivalent pods share cached filter results and scores.

A plugin's *signature* of a pod consists of the pod fields that the plugin reads. Pods with the same signature get the
same results, so 100 replicas of a Deployment need only one evaluation of all nodes. A plugin that has data of its own
also has an *epoch*: a version of that data, whose change invalidates the plugin's caches.

Each Score plugin has its own caches. The Filter plugins share theirs, because each runs only on the nodes that passed
the earlier ones.
"""

from collections import OrderedDict
from collections.abc import Collection, Hashable, Sequence
from itertools import takewhile
from typing import Final

from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.nodes import NodeTable
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import UNCONCERNED, Epochal, FrameworkPlugin, Scope
from berth.core.framework.profile import Profile
from berth.core.framework.protocol_check import implements
from berth.core.framework.run import FAULTS, fault_text
from berth.core.search.nodes.filter_cache import FilterCache
from berth.core.search.nodes.filters import CycleError, NumberedFilters, numbered_filters
from berth.core.search.nodes.score_cache import ScoreCache, WeightedPlugin, narrowest_type

CACHED_SIGNATURES: Final = 64  # at 5000 nodes, the filter results of each take up to 72 kB, and raw scores 150 kB
_LASTING_SCORES: Final = 512  # see `_most_signatures`; at 5000 nodes up to 32 kB each


class _Recent[C]:
    """An LRU map from pod signatures to cached plugin results, with at most *most* entries."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._caches: OrderedDict[Hashable, tuple[Hashable, C]] = OrderedDict()

    def get(self, signature: Hashable, epoch: Hashable) -> C | None:
        """Return the results cached for pods with this *signature*, the pod fields that a plugin reads.

        Return None if there are none, or if they are from another version (*epoch*) of the plugin's own data.
        """
        entry = self._caches.get(signature)
        if entry is None or entry[0] != epoch:
            return None
        self._caches.move_to_end(signature)
        return entry[1]

    def add(self, signature: Hashable, epoch: Hashable, cache: C) -> C:
        self._caches.pop(signature, None)
        self._caches[signature] = epoch, cache
        if len(self._caches) > self._most:
            self._caches.popitem(last=False)
        return cache


def _most_signatures(scorer: WeightedPlugin) -> int:
    """Return for how many distinct pod signatures a Score plugin's results are cached.

    The limit is higher for a plugin that reads only the Node and does not normalize. Its caches are small, and stay
    valid when pods are added or removed.
    """
    is_cheap = scorer.plugin.scope is Scope.NODE and scorer.normalizer is None
    return _LASTING_SCORES if is_cheap else CACHED_SIGNATURES


class EquivalenceCache:
    """The filter and score caches of one scheduler profile, keyed by the pod fields that the plugins read."""

    def __init__(self, profile: Profile, scorers: Sequence[WeightedPlugin], table: NodeTable) -> None:
        signers = profile.signers()
        self._can_sign = signers is not None
        self._signers = {plugin.name: plugin for plugin in signers or ()}
        self._filters = [each for each in numbered_filters(profile) if each[1].scope is not Scope.CLUSTER]
        self._scorers = [
            each for each in scorers if each.plugin.scope is not Scope.CLUSTER and not each.traits.caches_scores
        ]
        plugins: list[FrameworkPlugin] = [*profile.filter, *profile.score]
        self._epochal = {plugin.name: plugin for plugin in plugins if implements(plugin, Epochal)}
        self._table = table
        self._dtype = narrowest_type(scorers)
        self.clear()

    def clear(self) -> None:
        self._bases = _Recent[FilterCache](CACHED_SIGNATURES)
        self._results = _Recent[FilterCache](CACHED_SIGNATURES)
        self._scores = {each: _Recent[ScoreCache](_most_signatures(each)) for each in self._scorers}

    def filter_cache(self, state: CycleState, pod: PodInfo) -> FilterCache:
        """Return the filter cache that *pod* shares with equivalent pods. The caller must `update` it before use.

        Raises:
            CycleError: a plugin failed.
        """
        return self._filter_cache([each for each in self._filters if each[1].name not in state.skip_filter], pod)

    def first_filters(self, cache: FilterCache, last: str | None, pod: PodInfo) -> FilterCache | None:
        """Return a cache for only the leading Filter plugins of *cache*, up to and including the one named *last*.

        Returns None if *cache* lacks that plugin, or already ends with it.
        """
        names = [plugin.name for _, plugin in cache.filters]
        return self._filter_cache(cache.filters[: names.index(last) + 1], pod) if last and last in names[:-1] else None

    def score_caches(self, state: CycleState, pod: PodInfo, filtered: FilterCache) -> dict[WeightedPlugin, ScoreCache]:
        """Return the score cache of each cacheable Score plugin for *pod*, updated for the pod's feasible nodes.

        Raises:
            CycleError: a plugin failed.
        """
        caches: dict[WeightedPlugin, ScoreCache] = {}
        if state.extra_resources or not self._has_signatures(pod):  # signatures omit requests that differ by node
            return caches
        for scorer, recent in self._scores.items():
            name = scorer.plugin.name
            if name in state.skip_score:
                continue
            epoch = self._epoch(name)
            signature = self._sign(name, pod)
            if signature is not None:
                cache = recent.get(signature, epoch) or recent.add(
                    signature, epoch, self._new_scores(scorer, signature)
                )
                cache.update(state, pod, filtered.is_feasible)
                caches[scorer] = cache
        return caches

    def signature(self, pod: PodInfo) -> Hashable:
        """Return a key that is equal for pods that share all caches, or None if some results cannot be cached."""
        return self._sign_all(self._signers, pod)

    def _filter_cache(self, filters: NumberedFilters, pod: PodInfo, *, is_base: bool = False) -> FilterCache:
        recent = self._bases if is_base else self._results
        names = [plugin.name for _, plugin in filters]
        epochs = tuple(map(self._epoch, names))
        signature = self._sign_all(names, pod)
        if cache := recent.get(signature, epochs):
            return cache
        if is_base:
            cache = FilterCache(filters, self._table, self._table.node_changes)
        else:
            first = list(takewhile(lambda each: each[1].scope is Scope.NODE, filters))
            base = self._filter_cache(first, pod, is_base=True) if first else None
            cache = FilterCache(filters, self._table, self._table.changes, base)
        return cache if signature is None else recent.add(signature, epochs, cache)

    def _new_scores(self, scorer: WeightedPlugin, signature: Hashable) -> ScoreCache:
        outlasts_pods = scorer.plugin.scope is Scope.NODE or signature is UNCONCERNED
        log = self._table.node_changes if outlasts_pods else self._table.changes
        return ScoreCache(scorer, log, self._dtype)

    def _has_signatures(self, pod: PodInfo) -> bool:
        return self._can_sign and not pod.is_large  # a cache key would keep the large spec in memory

    def _sign_all(self, names: Collection[str], pod: PodInfo) -> Hashable:
        if not self._has_signatures(pod):
            return None
        parts = [self._sign(name, pod) for name in names]
        return None if None in parts else (*names, *parts)

    def _sign(self, name: str, pod: PodInfo) -> Hashable:
        """Return the fields of *pod* that a plugin reads, or None if its results cannot be cached."""
        try:
            return self._signers[name].sign(pod)
        except FAULTS:
            return None  # the plugin meets the same error in Filter or Score, and reports it there

    def _epoch(self, name: str) -> Hashable:
        plugin = self._epochal.get(name)
        try:
            return None if plugin is None else plugin.epoch()
        except FAULTS as fault:
            raise CycleError(f'asking plugin "{name}" for its epoch: {fault_text(fault)}') from fault
