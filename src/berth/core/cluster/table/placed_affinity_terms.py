"""`PlacedAffinityTerms`: the pod affinity terms of placed pods, counted by node.

To filter and score a pod, InterPodAffinity needs the terms of other pods that select it. Pods of one workload carry
equal lists of terms, so each distinct list is counted once. For each namespace and set of labels that is asked about,
the matching terms are found once and kept as sums per row and topology key. Adding or removing a pod updates these
sums. The cost of a decision therefore does not grow with the number of pods that carry terms. If no node has the
topology key of a term, the term is not indexed.

Written by `berth.core.cluster.table.nodes.NodeTable`, read by the plugin InterPodAffinity.
"""

from collections import Counter, OrderedDict
from collections.abc import Container, Iterable, Mapping
from typing import Final, NamedTuple

import msgspec
import numpy as np
from msgspec.structs import replace

from berth.api.pod_affinity import CarriedTerm, TermKind
from berth.core.cluster.pods import LabelSet, PodInfo
from berth.core.cluster.table.label_index import SelectorIndex
from berth.core.cluster.table.node_counters import CountColumn, Tally

_CACHED_TARGETS: Final = 128  # selected workloads at a time; at 5000 nodes each takes 128 kB per topology key
_MANY_TERMS: Final = 64  # with more terms in a new list, dropping the cached sums is cheaper than updating them all
_ANTI_AFFINITY_ONLY: Final = -1  # in place of the weight of required affinity: only required anti-affinity counts


class TermSums:
    """Per-node totals of the running pods' affinity terms that select one pending pod and share one topology key.

    `count` has the number of such terms on each node, and `weighted` the sum of their weights.
    """

    __slots__ = ("count", "weighted")

    def __init__(self, capacity: int) -> None:
        self.count = CountColumn(capacity)
        self.weighted = CountColumn(capacity)


class _IndexedTerm(msgspec.Struct, frozen=True, eq=False):
    """A pod affinity or anti-affinity term, and how many pods on each node have it."""

    carried: CarriedTerm
    tally: Tally


class _TermList(NamedTuple):
    """A list of pod affinity terms that several pods have in common, and how many of these pods each node has.

    Attributes:
        indexed: the terms whose topology key some node has.
        tally: the number of these pods on each node.
    """

    indexed: tuple[_IndexedTerm, ...]
    tally: Tally


class _Target(msgspec.Struct, frozen=True, eq=False):
    """A namespace and label set of pending pods, with per-node totals of the running pods' terms that select it."""

    namespace: str
    labels: Mapping[str, str]
    namespace_labels: Mapping[str, str]
    required_weight: int
    by_key: dict[str, TermSums] = msgspec.field(default_factory=dict)

    def add_matching(self, indexed: Iterable[_IndexedTerm], capacity: int) -> None:
        """Add to the per-node totals those affinity terms of placed pods that select this namespace and label set."""
        found: dict[tuple[str, Tally], tuple[int, int]] = {}
        for each in indexed:
            carried = each.carried
            weight = self._weight(carried)
            if weight is None or not carried.term.matches(self.namespace, self.labels, self.namespace_labels):
                continue
            slot = carried.term.topology_key, each.tally
            num_terms, weights = found.get(slot, (0, 0))
            found[slot] = num_terms + 1, weights + weight
        for (key, tally), (num_terms, weights) in found.items():
            sums = self.by_key.get(key)
            if sums is None:
                sums = self.by_key[key] = TermSums(capacity)
            tally.join(sums.count, num_terms)
            tally.join(sums.weighted, weights)

    def _weight(self, carried: CarriedTerm) -> int | None:
        """Return what a placed pod's affinity term adds to its node's total, or None if the term is ignored.

        For filtering, only required anti-affinity counts, as 1. For scoring, preferred affinity adds its weight,
        preferred anti-affinity subtracts it, and required affinity adds `required_weight`.
        """
        if self.required_weight == _ANTI_AFFINITY_ONLY:
            return 1 if carried.kind is TermKind.REQUIRED_ANTI_AFFINITY else None
        match carried.kind:
            case TermKind.REQUIRED_AFFINITY:
                return self.required_weight or None
            case TermKind.PREFERRED_AFFINITY:
                return carried.weight
            case TermKind.PREFERRED_ANTI_AFFINITY:
                return -carried.weight
            case TermKind.REQUIRED_ANTI_AFFINITY:
                return None


class PlacedAffinityTerms:
    """An index of the pod affinity and anti-affinity terms of all bound and assumed pods, for InterPodAffinity.

    *topologies* is a live view of the label keys that nodes have. A term with any other topology key is ignored.
    """

    def __init__(self, capacity: int, topologies: Container[str]) -> None:
        self._capacity = capacity
        self._topologies = topologies
        self._lists: dict[tuple[CarriedTerm, ...], _TermList] = {}
        self._named: Counter[str] = Counter()  # topology key -> number of terms with it, over all lists
        self._repelling = SelectorIndex[_IndexedTerm]()  # required anti-affinity
        self._attracting = SelectorIndex[_IndexedTerm]()  # all other kinds
        self._targets: OrderedDict[tuple[LabelSet, frozenset[tuple[str, str]], int], _Target] = OrderedDict()

    def __bool__(self) -> bool:
        return bool(self._lists)

    def may_repel_by_namespace_labels(self, pod: PodInfo) -> bool:
        """Return True if a placed pod's required anti-affinity selects *pod* for some labels of its namespace."""
        terms = (each.term for terms in self._lists for each in terms if each.kind is TermKind.REQUIRED_ANTI_AFFINITY)
        labels = pod.pod.metadata.labels
        return any(term.namespace_selector.requirements and term.selector.matches(labels) for term in terms)

    def repelling(self, info: PodInfo, namespace_labels: Mapping[str, str]) -> Mapping[str, TermSums]:
        """Count the required anti-affinity terms of placed pods that select the pending pod *info*, by topology key."""
        return self._sums(self._repelling, info, namespace_labels, _ANTI_AFFINITY_ONLY)

    def attracting(
        self, info: PodInfo, namespace_labels: Mapping[str, str], required_weight: int
    ) -> Mapping[str, TermSums]:
        """Return, by topology key, per-node scores from the running pods' affinity terms that select the pod *info*.

        Preferred affinity adds its weight, and preferred anti-affinity subtracts it. Required affinity adds
        *required_weight*, and does not count if that is 0.
        """
        return self._sums(self._attracting, info, namespace_labels, required_weight)

    def add(self, row: int, info: PodInfo) -> None:
        """Count the affinity terms of a pod that was added to the node at index *row*. It must have at least one."""
        known = self._lists.get(info.affinity_terms.carried)
        if known is None:
            known = self._add_list(info.affinity_terms.carried)
        known.tally.move(row, 1)

    def remove(self, row: int, info: PodInfo) -> None:
        """Stop counting the affinity terms of a pod that was removed from the node at index *row*.

        Raises:
            KeyError: the terms are not counted on this row.
        """
        carried = info.affinity_terms.carried
        known = self._lists[carried]
        known.tally.move(row, -1)
        if known.tally:
            return
        del self._lists[carried]
        for each in carried:
            self._named[each.term.topology_key] -= 1
            if not self._named[each.term.topology_key]:
                del self._named[each.term.topology_key]
        for indexed in known.indexed:
            self._index_of(indexed).remove(indexed, _named_namespaces(indexed.carried), indexed.carried.term.selector)

    def names(self, topology: str) -> bool:
        """Return True if an affinity term of a bound or assumed pod has this topology key, even if no node has it."""
        return self._named[topology] > 0

    def topology_changed(self, topology: str) -> None:
        """Reindex the affinity terms after the first node got the label key *topology*, or the last one lost it."""
        if not self.names(topology):
            return
        self._forget_targets()
        self._repelling = SelectorIndex()
        self._attracting = SelectorIndex()
        for carried, known in self._lists.items():
            self._lists[carried] = self._index_terms(carried, known.tally)

    def grow(self, capacity: int) -> None:
        self._capacity = capacity
        for target in self._targets.values():
            for sums in target.by_key.values():
                sums.count.grow(capacity)
                sums.weighted.grow(capacity)

    def faults(self, pods: Iterable[tuple[int, PodInfo]]) -> list[str]:
        """Recount the affinity terms of all `(row, pod)` pairs, and describe each difference from the cached counts."""
        fresh = PlacedAffinityTerms(self._capacity, self._topologies)
        for row, info in pods:
            if info.affinity_terms.carried:
                fresh.add(row, info)
        found = [
            f"{each} is counted on {self._rows(each)}, but is carried on {fresh._rows(each)}"
            for each in self._lists.keys() | fresh._lists.keys()
            if self._rows(each) != fresh._rows(each)
        ]
        for (label_set, _, _), target in self._targets.items():
            want = replace(target, by_key={})
            want.add_matching(fresh._candidates(want), self._capacity)
            if not _same_sums(target.by_key, want.by_key):
                found.append(f"the sums of terms that select pods labelled {label_set} are off")
        return found

    def _sums(
        self,
        index: SelectorIndex[_IndexedTerm],
        info: PodInfo,
        namespace_labels: Mapping[str, str],
        required_weight: int,
    ) -> Mapping[str, TermSums]:
        metadata = info.pod.metadata
        if not any(index.candidates(metadata.namespace, metadata.labels)):
            return {}  # true of most pods, which must not push the others out of the cache
        key = info.label_set, frozenset(namespace_labels.items()), required_weight
        target = self._targets.get(key)
        if target is not None:
            self._targets.move_to_end(key)
            return target.by_key
        target = _Target(metadata.namespace, metadata.labels, namespace_labels, required_weight)
        self._targets[key] = target
        target.add_matching(self._candidates(target), self._capacity)
        if len(self._targets) > _CACHED_TARGETS:
            self._drop_oldest()
        return target.by_key

    def _candidates(self, target: _Target) -> Iterable[_IndexedTerm]:
        """Return the affinity terms of placed pods that may select a pod with the namespace and labels of *target*."""
        index = self._repelling if target.required_weight == _ANTI_AFFINITY_ONLY else self._attracting
        return index.candidates(target.namespace, target.labels)

    def _index_of(self, indexed: _IndexedTerm) -> SelectorIndex[_IndexedTerm]:
        return self._repelling if indexed.carried.kind is TermKind.REQUIRED_ANTI_AFFINITY else self._attracting

    def _add_list(self, carried: tuple[CarriedTerm, ...]) -> _TermList:
        if len(carried) > _MANY_TERMS:
            self._forget_targets()
        self._named.update(each.term.topology_key for each in carried)
        known = self._lists[carried] = self._index_terms(carried, Tally())
        for target in self._targets.values():
            target.add_matching(known.indexed, self._capacity)
        return known

    def _index_terms(self, carried: tuple[CarriedTerm, ...], tally: Tally) -> _TermList:
        """Index a pod's affinity terms by their selectors, skipping those whose topology key no node has.

        Return the indexed terms together with *tally*, the per-node count of the pods that have these terms.
        """
        indexed = tuple(_IndexedTerm(each, tally) for each in carried if each.term.topology_key in self._topologies)
        for each in indexed:
            self._index_of(each).add(each, _named_namespaces(each.carried), each.carried.term.selector)
        return _TermList(indexed, tally)

    def _rows(self, carried: tuple[CarriedTerm, ...]) -> dict[int, int]:
        known = self._lists.get(carried)
        return {} if known is None else known.tally.rows

    def _forget_targets(self) -> None:
        self._targets.clear()
        for known in self._lists.values():
            known.tally.leave_all()

    def _drop_oldest(self) -> None:
        _, target = self._targets.popitem(last=False)
        for tally in {each.tally for each in self._candidates(target)}:
            for sums in target.by_key.values():
                tally.leave(sums.count)
                tally.leave(sums.weighted)


def _named_namespaces(carried: CarriedTerm) -> frozenset[str] | None:
    """The namespaces in which a term selects pods. None if the term selects namespaces by their labels."""
    return carried.term.namespaces if carried.term.namespace_selector.requirements is None else None


def _same_sums(cached: Mapping[str, TermSums], recounted: Mapping[str, TermSums]) -> bool:
    return all(_same_sum(cached.get(key), recounted.get(key)) for key in cached.keys() | recounted.keys())


def _same_sum(cached: TermSums | None, recounted: TermSums | None) -> bool:
    if cached is None or recounted is None:
        left = cached or recounted
        return left is None or not (left.count.counts.any() or left.weighted.counts.any())
    return np.array_equal(cached.count.counts, recounted.count.counts) and np.array_equal(
        cached.weighted.counts, recounted.weighted.counts
    )
