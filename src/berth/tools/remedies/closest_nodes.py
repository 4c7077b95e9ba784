"""Selects the nodes from which candidate remedies are derived: those on which a pending pod comes closest to fitting.

Testing remedies for every node would be too slow. So nodes with equal filter results, taints and relevant labels are
grouped. For example, if 1000 such nodes lack CPU, only the 8 that lack the least are used.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, zip_longest
from operator import itemgetter
from typing import Final

import msgspec
import numpy as np
from numpy.typing import NDArray

from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.selectors import Requirement
from berth.core.cluster.pods import PodInfo
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.interface import Scope
from berth.core.plugins.node_resources.shortages import checked_requests
from berth.core.scheduling.dry_run_verdicts import NOT_ASKED, Verdicts
from berth.tools.explain.batch.network_facts import topology_scores

_NODES_PER_KIND: Final = 8  # nodes with equal filter results still have different pods to resize or to evict
_MOST_NODES: Final = 48  # taken round-robin from the groups of similar nodes; each adds candidates to simulate


class Rejection(msgspec.Struct, frozen=True):
    """Why one node rejects one pending pod. Candidate remedies are derived from it.

    Attributes:
        row: the node's index in the node table.
        plugins: the filters that reject the node. For a pod group, all filters, because members also block each other.
        short: the resources that the node lacks. For a pod group, all requested resources.
        nodes: the nodes that a remedy may edit, in order: this node, or all similar nodes if several pods are pending.
        largest: by resource, the largest request among the members.
        is_barred: True if a filter that ignores the node's pods rejects it, for example because of a taint or label.
    """

    dry_runs: DryRunScheduler
    pod: PodInfo
    row: int
    plugins: tuple[str, ...]
    short: tuple[str, ...]
    nodes: tuple[str, ...]
    is_group: bool
    largest: Mapping[str, int]
    is_barred: bool

    @property
    def node(self) -> Node:
        return self.dry_runs.cluster.table.node(self.row)

    def all_nodes(self) -> Iterator[Node]:
        table = self.dry_runs.cluster.table
        return map(table.node, np.flatnonzero(table.live).tolist())

    def unmet_labels(self) -> list[tuple[str, str]]:
        labels = self.node.metadata.labels
        return [(key, value) for key, value in self.pod.required_node_affinity.labels if labels.get(key) != value]

    def unmet_requirements(self) -> list[Requirement]:
        selector = self.pod.required_node_affinity.selector
        terms = selector.terms if selector and not selector.matches(self.node) else ()
        return [each for term in terms for each in term.labels if not each.matches(self.node.metadata.labels)]


def waiting_members(dry_runs: DryRunScheduler, pod: Pod) -> list[Pod]:
    """Return *pod*, followed by the other pending pods of its PodGroup, except those that are being deleted.

    If PodGroups are nested, the result covers all groups below the same root.
    """
    groups = dry_runs.cluster.groups
    group = dry_runs.cluster.group_of(pod)
    leaves = groups.leaves(groups.root(group)) if group else ()
    others = (each for leaf in leaves for each in leaf.pending.values() if each.uid != pod.uid)
    return [pod, *(each for each in others if each.metadata.deletion_timestamp is None)]


def nearest_rejections(
    dry_runs: DryRunScheduler, members: Sequence[Pod], only: str = "", *, has_replicas: bool = False
) -> tuple[list[Rejection], bool]:
    """Return the rejections by the nodes where a pod or gang comes closest to fitting, and whether nodes were skipped.

    *members* are the pod, or the gang's pending pods. The filters run once for each distinct pod spec. If *only* names
    a node, all other nodes are ignored. *has_replicas* means that more pods of the workload are pending, so a remedy
    may edit several similar nodes.
    """
    shapes = {dry_runs.info(each).spec_template: each for each in reversed(members)}.values()
    known = (each for each in shapes if each.spec.scheduler_name in dry_runs.profiles)
    largest = dict(
        sorted((request for pod in shapes for request in dry_runs.info(pod).asked.items()), key=itemgetter(1))
    )
    of_pod = partial(_kinds, dry_runs, largest, only, is_group=len(members) > 1, has_replicas=has_replicas)
    kinds = [kind for pod in known for kind in of_pod(dry_runs.verdicts(pod))]
    round_robin = chain.from_iterable(zip_longest(*(kind[:_NODES_PER_KIND] for kind in kinds)))
    chosen = list(filter(None, round_robin))[:_MOST_NODES]
    return chosen, len(chosen) < sum(map(len, kinds))


def _kinds(
    dry_runs: DryRunScheduler,
    largest: Mapping[str, int],
    only: str,
    verdicts: Verdicts,
    *,
    is_group: bool,
    has_replicas: bool,
) -> list[list[Rejection]]:
    """Return why each node rejects a pod, in groups of similar nodes. The nodes closest to fitting come first.

    Nodes are similar if they have equal filter results, equal taints, and equal values for the labels that the pod
    selects. Each group is cut to `_NODES_PER_KIND` nodes plus one, so the caller can tell that nodes were skipped.

    *verdicts* has the pod and its filter results for all nodes. *largest* has the largest request for each resource
    among the pod's group. If *only* names a node, all other nodes are ignored. With *is_group* or *has_replicas*,
    several pods are pending. Then each result lists all similar nodes, because a remedy may need to edit several.
    """
    table = verdicts.table
    pod = verdicts.pod
    kinds = list[list[Rejection]]()
    selected = _selected_labels(pod)
    of_node = {each.name for each in verdicts.profile.filter if each.scope is Scope.NODE}
    distance = _distances(verdicts)
    if (domain_scores := topology_scores(dry_runs, pod.pod)) is not None:  # the nodes of the best domain go first
        distance = np.lexsort((distance, -domain_scores)).argsort().astype(np.float64)
    for rows, codes in sorted(verdicts.kinds(), key=lambda each: (len(each[1]), distance[each[0]].min())):
        statuses = [verdicts.status(plugin, code) for plugin, code in codes if code != NOT_ASKED]
        plugins = [each.name for each in verdicts.profile.filter] if is_group else [each.plugin for each in statuses]
        plugins += [each.plugin for each in verdicts.of_pod]
        is_barred = any(each.plugin in of_node for each in statuses)
        reasons = {reason for each in statuses for reason in each.reasons}
        asked = (name for name, _ in checked_requests(pod.asked))
        short = tuple(name for name in asked if is_group or f"Insufficient {name}" in reasons)
        alike = defaultdict[Hashable, list[int]](list)
        wanted = rows[rows == table.row_of(only)] if only else rows
        for row in wanted[np.argsort(distance[wanted], kind="stable")].tolist():
            node = table.node(row)
            alike[node.spec.taints, *map(node.metadata.labels.get, selected)].append(row)
        for kind in alike.values():
            names = tuple(map(table.name, kind)) if is_group or has_replicas else ()
            kinds.append(
                [
                    Rejection(
                        dry_runs,
                        pod,
                        row,
                        tuple(plugins),
                        short,
                        names or (table.name(row),),
                        is_group,
                        largest,
                        is_barred,
                    )
                    for row in kind[: _NODES_PER_KIND + 1]
                ]
            )
    return kinds


def _selected_labels(pod: PodInfo) -> list[str]:
    required = pod.required_node_affinity
    terms = required.selector.terms if required.selector else ()
    return [*(key for key, _ in required.labels), *(each.key for term in terms for each in term.labels)]


def _distances(verdicts: Verdicts) -> NDArray[np.float64]:
    """Return how far the pod is from fitting on each node, as the sum of the missing fractions of its requests.

    If the pod requests 4 CPUs and 3 are free, the distance is 0.25. A node that lacks nothing gets zero or less, and a
    lower value means more free resources.
    """
    table = verdicts.table
    parts = [
        1 - (table.allocatable[index] - table.requested[index]) / asked
        for name, asked in checked_requests(verdicts.pod.asked)
        if (index := table.resource_index(name)) is not None
    ]
    missing = np.array(parts or [np.zeros(len(table.live))])
    distances: NDArray[np.float64] = missing.clip(0).sum(axis=0) + missing.max(axis=0).clip(max=0)
    return distances
