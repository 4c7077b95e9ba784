"""The dry run of preemption: finds the victims on all nodes at once, without any effect.

A node with 8 CPUs runs a (4 CPUs, rank 30), b (2 CPUs, rank 20) and c (2 CPUs, rank 10). The preemptor needs 4. It fits
without all three. It still fits when a is put back, but not with b or c too. So b and c are the victims.

In general, all potential victims are removed first. If the preemptor then fits on a node, they are reprieved
(put back) one by one: first the pods whose eviction would violate a disruption budget, then the others by rank.

Source: k8s pkg/scheduler/framework/plugins/defaultpreemption/default_preemption.go, ``SelectVictimsOnNode``.
"""

from collections.abc import Iterable
from functools import partial
from typing import Final

import msgspec
import numpy as np

from berth.api.policy import PodDisruptionBudget
from berth.core.cluster.columns import Amounts, Indices, Mask, distinct
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import LEAVING_RANK
from berth.core.cluster.stores.kinds import POD_DISRUPTION_BUDGET
from berth.core.cluster.table.node_view import MovablePods
from berth.core.cluster.table.pod_counts import PodSelection
from berth.core.framework.handle import Handle
from berth.core.framework.interface import NodeStatuses, WhatIfFilters
from berth.core.framework.preemption.pods_by_priority import RankedPods
from berth.core.framework.status import Status, unresolvable

NO_VICTIMS: Final = unresolvable("No preemption victims found for incoming pod")
Coverage = Iterable[tuple[int, Indices]]
"""For each budget, the disruptions that it allows, and the indices of the pods that it covers."""


class Budgets:
    """Matches PodDisruptionBudgets to victims. Older Kubernetes versions ignore empty selectors and unlabeled pods.

    Source:
        k8s pkg/scheduler/framework/preemption/util.go, ``FilterVictimsWithPDBViolation``.
    """

    def __init__(self, handle: Handle) -> None:
        self._cluster = handle.cluster
        self._objects = handle.cluster.objects
        self._needs_labels = not handle.behaviours.budgets_cover_without_labels

    def covering(self, pods: MovablePods, ranks: Amounts) -> Coverage:
        """For each PDB that covers some of *pods*, yield its allowed disruptions and the indices of those pods."""
        families = pods.by_family()
        by_namespace: dict[str, list[int]] = {}
        for number, sample in enumerate(families.samples):
            by_namespace.setdefault(sample.pod.metadata.namespace, []).append(number)
        for budget in self._objects.list(POD_DISRUPTION_BUDGET):
            if budget.metadata.namespace not in by_namespace or (self._needs_labels and budget.selector.empty):
                continue
            if budget.selector.ignores_index:
                near = by_namespace[budget.metadata.namespace]
                weights = np.zeros(len(families.samples), dtype=np.int64)
                weights[[each for each in near if self._covers(budget, families.samples[each])]] = 1
                weights = weights[families.classes]
            else:
                weights = pods.weights(partial(self._covers, budget))
            covered = np.flatnonzero(weights * (ranks != LEAVING_RANK))
            if disrupted := budget.status.disrupted_pods:  # the budget has counted these already
                covered = covered[[pods.pod(index).pod.metadata.name not in disrupted for index in covered.tolist()]]
            if len(covered):
                yield self.allowed(budget), covered

    def is_spent_by(self, budget: PodDisruptionBudget, victim: PodInfo) -> bool:
        if self._needs_labels and budget.selector.empty:
            return False
        return self._covers(budget, victim) and victim.pod.metadata.name not in budget.status.disrupted_pods

    def allowed(self, budget: PodDisruptionBudget) -> int:
        """Return how many more disruptions a PDB allows.

        With quotas, many preemptions can happen before the PDB's status is updated. So the victims that the status does
        not reflect yet are subtracted.
        """
        cluster = self._cluster
        allowed = budget.status.disruptions_allowed
        if allowed <= 0 or not cluster.preemptions.policy.has_queues:
            return allowed
        selection = PodSelection(frozenset((budget.metadata.namespace,)), budget.selector, terminating=False)
        gone = max(0, budget.status.current_healthy - cluster.table.pod_counts.total(selection))
        leaving = filter(None, map(cluster.placed, cluster.preemptions.leaving))
        return max(0, allowed - gone - sum(self.is_spent_by(budget, placed.info) for placed in leaving))

    def _covers(self, budget: PodDisruptionBudget, pod: PodInfo) -> bool:
        meta = pod.pod.metadata
        if self._needs_labels and not meta.labels:
            return False
        return meta.namespace == budget.metadata.namespace and budget.selector.matches(meta.labels)


class DryRun(msgspec.Struct, frozen=True, eq=False):
    """The result of a dry run. Nodes are given as ascending indices into ``ranked.rows``.

    Attributes:
        ranked: the potential victims.
        is_victim: bool, shape (pods,).
        violates_budget: bool, shape (pods,): True if the eviction would violate a disruption budget.
        rejected: the nodes where evictions do not help, grouped by the reason.
        candidates: the nodes where evictions help.
        without_victims: the nodes where the preemptor fits without any eviction. This contradicts Filter.
    """

    ranked: RankedPods
    is_victim: Mask
    violates_budget: Mask
    rejected: list[tuple[Status, Indices]]
    candidates: Indices
    without_victims: Indices

    def violations(self) -> Amounts:
        """Count the victims on each node whose eviction violates a disruption budget."""
        return self.ranked.count(self.is_victim & self.violates_budget)

    def sizes(self, victims: Indices) -> Amounts:
        """Return how many pods each of *victims* counts as. That is always 1, except in `UnitDryRun`."""
        return np.ones(len(victims), dtype=np.int64)

    def broken_gangs(self) -> Amounts:
        """Count for each node the gangs that its victims would leave below their minimum."""
        return np.zeros(len(self.ranked.rows), dtype=np.int64)

    def victims(self, node: int) -> tuple[PodInfo, ...]:
        """Return the victims on one node, highest rank first."""
        pods = self.ranked.pods
        start, end = np.searchsorted(pods.nodes, (node, node + 1))
        return tuple(map(pods.pod, (start + np.flatnonzero(self.is_victim[start:end])).tolist()))


def select_victims(ranked: RankedPods, statuses: NodeStatuses, coverage: Coverage) -> DryRun:
    pods = ranked.pods
    violates_budget = _violations(coverage, pods)
    what_if, nodes, rejected = remove_all(ranked, statuses, np.arange(len(ranked.rows)))
    is_victim = np.zeros(len(pods), dtype=np.bool_)
    if what_if is not None:
        order = np.arange(len(pods))
        if np.count_nonzero(violates_budget):
            order = np.argsort(2 * pods.nodes + ~violates_budget, kind="stable")
        _reprieve(what_if, nodes, np.bincount(pods.nodes), order, is_victim)
    has_victims = ranked.count(is_victim)[nodes] > 0
    return DryRun(ranked, is_victim, violates_budget, rejected, nodes[has_victims], nodes[~has_victims])


def remove_all(
    ranked: RankedPods, statuses: NodeStatuses, nodes: Indices
) -> tuple[WhatIfFilters | None, Indices, list[tuple[Status, Indices]]]:
    """Run the filters on *nodes* as if all potential victims were gone.

    Return the simulation (None if the nodes have no potential victims), the nodes where the preemptor then fits, and
    the other nodes grouped by rejection status.
    """
    has_pods = np.bincount(ranked.pods.nodes, minlength=len(ranked.rows))[nodes] > 0
    nodes, empty = nodes[has_pods], nodes[~has_pods]
    rejected = [(NO_VICTIMS, empty)] if len(empty) else []
    if not len(nodes):
        return None, nodes, rejected
    what_if = statuses.what_if(ranked.rows, ranked.pods)
    what_if.move(np.arange(len(ranked.pods)), -1)
    results = what_if.run(nodes)
    reasons = distinct(results[results != 0])[::-1]  # errors are negative; this keeps them in the order of nodes
    rejected += [(what_if.status(each), nodes[results == each]) for each in reasons.tolist()]
    return what_if, nodes[results == 0], rejected


def _reprieve(what_if: WhatIfFilters, nodes: Indices, num_pods: Amounts, order: Indices, is_victim: Mask) -> None:
    """Put the pods back in *order*, one per node and step, and mark the victims."""
    first = np.cumsum(num_pods) - num_pods
    for step in range(int(num_pods[nodes].max(initial=0))):
        nodes = nodes[num_pods[nodes] > step]
        pods = order[first[nodes] + step]
        what_if.move(pods, 1)
        victims = pods[what_if.run(nodes, again=True) != 0]
        if len(victims):
            what_if.move(victims, -1)
            is_victim[victims] = True


def _violations(coverage: Coverage, pods: MovablePods) -> Mask:
    """Mark each pod whose eviction would violate a budget, if all earlier pods of its node were evicted too.

    Source: k8s pkg/scheduler/framework/preemption/util.go, ``FilterVictimsWithPDBViolation``.
    """
    violates: Mask = np.zeros(len(pods), dtype=np.bool_)
    for allowed, covered in coverage:
        nodes = pods.nodes[covered]
        per_node = np.bincount(nodes)
        earlier_on_node = np.arange(len(nodes)) - (np.cumsum(per_node) - per_node)[nodes]
        violates[covered[earlier_on_node >= allowed]] = True
    return violates
