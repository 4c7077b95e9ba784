"""The filter of InterPodAffinity: the pod's required terms, and the required anti-affinity of placed pods.

PreFilter counts the matches by topology domain. Filter checks the counts of each node's domains.

Source: k8s pkg/scheduler/framework/plugins/interpodaffinity/filtering.go.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import partial, reduce
from itertools import chain, islice
from operator import and_
from typing import Final

import msgspec
import numpy as np

from berth.api.pod_affinity import TermKind
from berth.api.selectors import NOTHING, Selector
from berth.core.cluster.columns import ABSENT, Amounts, Mask
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.table.pod_counts import Matches, PodSelection, label_group_key, memberships
from berth.core.framework.interface import Rejections
from berth.core.plugins.inter_pod_affinity.term_namespaces import Namespaces

# If a node violates several rules, the highest code is reported.
EXISTING_ANTI_AFFINITY: Final = 1
ANTI_AFFINITY: Final = 2
AFFINITY: Final = 3

# If a pod has more terms, the pods that they select are added up together. A cached column for each term would push out
# the columns of all other pods, and the case "apart from all, known keys" of hack/bench/hostile.py would be too slow.
MANY: Final = 64
_NO_CARRIERS: Final = Counter[PodInfo]()

_Term = tuple[str, PodSelection]  # a term of the waiting pod: its topology key, and the pods that it selects
_Sums = dict[str, Amounts]  # topology key -> int64, by code of the label's column


class RequiredState(msgspec.Struct, eq=False):
    """The result of PreFilter.

    Attributes:
        table: the nodes.
        pod: the pod to schedule.
        required: the pod's affinity terms.
        required_anti: the pods that each of the pod's anti-affinity terms selects, by topology key.
        namespace_labels: the labels of the pod's namespace.
        affinity: pods that match all of ``required``, by domain.
        anti_affinity: matches of ``required_anti``, by domain; only keys with any.
        existing_anti_affinity: anti-affinity terms of other pods that match the pod, by domain; only keys with any.
        selected: the matches of ``required_anti`` with placed pods, by topology key; empty if there are few terms.
    """

    table: NodeTable
    pod: PodInfo
    required: tuple[_Term, ...]
    required_anti: Mapping[str, Sequence[PodSelection]]
    namespace_labels: Mapping[str, str]
    affinity: _Sums
    anti_affinity: _Sums
    existing_anti_affinity: _Sums
    selected: Mapping[str, Matches]

    def filter(self, nodes: NodeView) -> Rejections:
        codes = np.zeros(len(nodes.rows), dtype=np.int8)

        def reject(where: Mask, code: int) -> None:
            np.maximum(codes, where.view(np.int8) * np.int8(code), out=codes)  # faster than assigning by a mask

        carriers = nodes.from_movable(self, self.carriers, by_family=True)
        for key in self.existing_anti_affinity.keys() | carriers.keys():
            change = nodes.change(
                (self, EXISTING_ANTI_AFFINITY, key), carriers.get(key, _NO_CARRIERS).__getitem__, by_family=True
            )
            reject(self._any_in_domain(nodes, key, self.existing_anti_affinity, change), EXISTING_ANTI_AFFINITY)
        for key in self.required_anti:
            change = nodes.change(
                (self, ANTI_AFFINITY, key),
                partial(self._anti_affinity_matches, nodes, key),
                by_family=self._by_family(nodes),
            )
            reject(self._any_in_domain(nodes, key, self.anti_affinity, change), ANTI_AFFINITY)
        if self.required:
            reject(~self._satisfies_affinity(nodes), AFFINITY)
        return codes.astype(np.int16)

    def _by_family(self, nodes: NodeView) -> bool:
        if not nodes.is_what_if or self.selected or len(self.required) > MANY:
            return False
        selections = chain((each for _, each in self.required), *self.required_anti.values())
        return nodes.from_movable((self, "family"), lambda _: all(each.selector.ignores_index for each in selections))

    def _satisfies_affinity(self, nodes: NodeView) -> Mask:
        change = nodes.change((self, AFFINITY), self._matches_affinity, by_family=self._by_family(nodes))
        satisfied = reduce(and_, [self._any_in_domain(nodes, key, self.affinity, change) for key in self.affinity])
        if self._matches_affinity(self.pod):
            # The first pod of a group with affinity to itself finds no match. It may use any node with all labels.
            matches = sum(int(sums.sum()) for sums in self.affinity.values())
            is_first = matches + len(self.affinity) * (0 if change is None else change) == 0
            if np.count_nonzero(is_first):
                labelled = [self.table.label(key).codes_of(nodes.rows) != ABSENT for key in self.affinity]
                satisfied |= is_first & reduce(and_, labelled)
        return satisfied

    def _any_in_domain(self, nodes: NodeView, key: str, sums: _Sums, change: Amounts | None) -> Mask:
        """Return for each node whether its domain has a matching pod. *change* has the moves of a what-if."""
        if change is None and key not in sums:
            return np.zeros(len(nodes.rows), dtype=np.bool_)
        domain_of = self.table.label(key).codes_of(nodes.rows)
        if change is None:
            return (sums[key] > 0).take(domain_of)
        found: Mask = (domain_of != ABSENT) & (change + (sums[key].take(domain_of) if key in sums else 0) > 0)
        return found

    def _matches_affinity(self, other: PodInfo) -> bool:
        meta = other.pod.metadata
        return all(each.selects(meta.namespace, meta.labels, terminating=False) for _, each in self.required)

    def _anti_affinity_matches(self, nodes: NodeView, key: str, other: PodInfo) -> int:
        if self.selected:
            return nodes.from_movable((self, key), partial(self._many_matches, key))[label_group_key(other)]
        meta = other.pod.metadata
        return sum(each.selects(meta.namespace, meta.labels, terminating=False) for each in self.required_anti[key])

    def _many_matches(self, key: str, pods: Sequence[PodInfo]) -> Matches:
        """Return the matches in ``selected`` for a topology key, extended to the nominated ones among *pods*."""
        known = dict(self.selected[key])
        if new := {label_group_key(each): each.pod.metadata for each in pods if label_group_key(each) not in known}:
            labelled = [(meta.namespace, meta.labels, False) for meta in new.values()]
            counts = memberships(labelled, [(1, each) for each in self.required_anti[key]])
            known.update(zip(new, counts.tolist(), strict=True))
        return known

    def carriers(self, others: Sequence[PodInfo]) -> Mapping[str, Counter[PodInfo]]:
        """Count for each of *others* its required anti-affinity terms that select the pod, by topology key."""
        meta = self.pod.pod.metadata
        found: defaultdict[str, Counter[PodInfo]] = defaultdict(Counter)
        for other in others:
            for carried in other.affinity_terms.carried:
                term = carried.term
                applies = carried.kind is TermKind.REQUIRED_ANTI_AFFINITY and self.table.has_label(term.topology_key)
                if applies and term.matches(meta.namespace, meta.labels, self.namespace_labels):
                    found[term.topology_key][other] += 1
        return found


def required_state(
    table: NodeTable, namespaces: Namespaces, pod: PodInfo, nominated: Iterable[tuple[PodInfo, str]] = ()
) -> RequiredState | None:
    """Count the matches of all required terms by topology domain. None if no required term concerns the pod.

    The pod's anti-affinity also counts the *nominated* pods, each as if it ran on the given node.
    """
    terms = pod.affinity_terms
    repelling: _Sums = {}
    labels: Mapping[str, str] = namespaces.labels(pod.pod.metadata.namespace)
    for key, carried in table.carried_terms.repelling(pod, labels).items():
        if carried.count.total:
            sums = table.domain_sums(key, carried.count)
            if np.count_nonzero(sums):
                repelling[key] = sums
    if not repelling and not terms.required and not terms.required_anti:
        return None
    # If no node has a term's topology key, no node satisfies required affinity, and anti-affinity excludes none.
    unknown_keys = (term for term in terms.required if not table.has_label(term.topology_key))
    deciding = tuple(islice(unknown_keys, 1)) or terms.required
    required = tuple((term.topology_key, namespaces.selection(term)) for term in deciding)
    affinity: _Sums = {}
    if required:
        column = table.pod_counts.column(_common([selected for _, selected in required]))
        affinity = {key: table.domain_sums(key, column) for key in dict.fromkeys(key for key, _ in required)}
    required_anti = _by_key(table, namespaces, pod)
    selected: dict[str, Matches] = {}
    if sum(map(len, required_anti.values())) > MANY:
        selected = {
            key: table.pod_counts.matches((1, each) for each in each_of) for key, each_of in required_anti.items()
        }
    anti_affinity = _anti_affinity_sums(table, required_anti, selected)
    for other, node_name in nominated:
        _count_on(node_name, other, table, required_anti, anti_affinity)
    return RequiredState(table, pod, required, required_anti, labels, affinity, anti_affinity, repelling, selected)


def _count_on(
    node_name: str, other: PodInfo, table: NodeTable, required_anti: Mapping[str, Sequence[PodSelection]], sums: _Sums
) -> None:
    """Add *other* to the *sums* of the anti-affinity terms that select it, in the domains of a node."""
    meta = other.pod.metadata
    row = table.row_of(node_name)
    for key, selections in required_anti.items() if row is not None else ():
        column = table.label(key)
        is_selected = any(each.selects(meta.namespace, meta.labels, terminating=False) for each in selections)
        if is_selected and (code := column.codes[row]) != ABSENT:
            # The table may have cached the old array.
            sums[key] = sums[key].copy() if key in sums else np.zeros(len(column.values), dtype=np.int64)
            sums[key][code] += 1


def _by_key(table: NodeTable, namespaces: Namespaces, pod: PodInfo) -> dict[str, list[PodSelection]]:
    """The pods that each anti-affinity term of *pod* selects, by topology key; only keys that some node has."""
    by_key: dict[str, list[PodSelection]] = {}
    for term in pod.affinity_terms.required_anti:
        if table.has_label(term.topology_key):
            by_key.setdefault(term.topology_key, []).append(namespaces.selection(term))
    return by_key


def _anti_affinity_sums(
    table: NodeTable, required_anti: Mapping[str, Sequence[PodSelection]], selected: Mapping[str, Matches]
) -> _Sums:
    """The number of matches by topology key and domain. A pod counts once for each selection."""
    counts = table.pod_counts
    anti_affinity: _Sums = {}
    for key, selections in required_anti.items():
        columns = [counts.sum_of(selected[key])] if selected else map(counts.column, selections)
        for column in columns:
            if column.total:
                sums = table.domain_sums(key, column)
                anti_affinity[key] = anti_affinity[key] + sums if key in anti_affinity else sums
    return anti_affinity


def _common(selections: Sequence[PodSelection]) -> PodSelection:
    """Combine *selections* into one that matches only the pods that all of them match. There must be at least one."""
    if len(selections) == 1:
        return selections[0]
    named = [each.namespaces for each in selections if each.namespaces is not None]
    namespaces = frozenset.intersection(*named) if named else None
    conditions = [each.selector.requirements for each in selections]
    if None in conditions:
        return PodSelection(namespaces, NOTHING, terminating=True)
    selector = Selector(tuple(chain.from_iterable(each or () for each in conditions)))
    return PodSelection(namespaces, selector, terminating=True)
