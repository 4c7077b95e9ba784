"""Explains rejections by NodeResourcesFit with the requested and the free amounts.

"Insufficient cpu" has three causes with different remedies. For a request of 4 CPUs, the pod is *too large* if the
largest node has 3. The nodes are *full* if only 3 are free in total, and *fragmented* if five nodes have 1 free each.
"""

from collections.abc import Iterator, Sequence
from functools import cache, partial
from typing import Final

import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from berth.api.pod import Container, Pod
from berth.api.quantity import nano_value
from berth.api.requests import CPU, is_extended, quantity_text
from berth.core.batch.waiting.empty_node_fit import node_fit
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.columns import Amounts, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.daemon_requests import daemon_requests
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.framework.status import Status
from berth.core.plugins.node_resources.shortages import INSUFFICIENT, TOO_MANY_PODS, ManyNodes
from berth.core.scheduling.dry_run_verdicts import Verdicts
from berth.tools.explain.document import Because
from berth.tools.explain.facts.idle_devices import on_reserved_nodes
from berth.tools.explain.formatting import (
    WHOLE_CLUSTER,
    NodeWords,
    Share,
    Viewer,
    amount_like,
    amount_text,
    counted,
    listed,
    quantity_like,
    resource_text,
)
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.references.resource_providers import setup_advice

FIT: Final = "NodeResourcesFit"
LIMIT_RANGER: Final = "kubernetes.io/limit-ranger"  # an annotation that says which defaults admission has set

_MOST_RESOURCES: Final = 6  # named for one node; a pod may ask for thousands
_ADVICE: Final = "lower the request, make room, or {}"
_ADVICE_ON_DEVICES: Final = "wait for other pods to end, make room, or {}"


def short_resources(status: Status) -> list[str]:
    return [each.removeprefix(INSUFFICIENT) for each in status.reasons[:_MOST_RESOURCES] if each != TOO_MANY_PODS]


def absent_text(resource: str) -> str:
    return f"no {resource_text(resource)} at all"


def is_larger_than_all_nodes(table: NodeTable, pod: PodInfo) -> bool:
    """Return True if a pod requests more of a resource than any node has left after its DaemonSets.

    A resource that no node has does not count, because an autoscaler may add the first node that has it.
    """
    for name, amount in pod.asked.items():
        if (index := table.resource_index(name)) is not None and (allocatable := table.allocatable[index]).any():
            rows = map(int, np.flatnonzero(table.live & (allocatable >= amount)))
            if all(allocatable.item(row) - daemon_requests(table, row)[name] < amount for row in rows):
                return True
    return False


def is_larger_than_suitable_nodes(table: NodeTable, pod: PodInfo) -> bool:
    """Return True if the pod is too large for every node that it selects, even if only DaemonSets ran there."""
    return bool(node_fit(table, pod, partial(daemon_requests, table)).oversized)


class FreeResources:
    """Describes which resources the nodes lack for one pod. Resources reserved for nominated pods count as used."""

    def __init__(self, cluster: ClusterView, verdicts: Verdicts, viewer: Viewer) -> None:
        self._cluster = cluster
        self._verdicts = verdicts
        self._table = verdicts.table
        self._pod = verdicts.pod
        self._viewer = viewer
        self._amounts = cache(self._read)

    def _read(self, resource: str) -> tuple[Amounts, Amounts]:
        """Return two arrays with one entry per node: the allocatable and the free amount of *resource*."""
        table = self._table
        nominated = self._verdicts.nominated
        allocatable, free = ManyNodes(table, NodeView(np.arange(len(table.live)))).allocatable_and_free(resource)
        if nominated.by_row:
            free[nominated.rows()] = ManyNodes(table, nominated.view()).allocatable_and_free(resource)[1]
        return allocatable, free

    def free(self, resource: str, rows: Rows) -> Amounts:
        return self._amounts(resource)[1][rows].clip(min=0)

    def is_absent(self, resource: str, rows: Rows) -> bool:
        return not self._amounts(resource)[0][rows].any()

    def _adjective(self, resource: str, rows: Rows) -> str:
        """Return "free", or "idle" if `free` includes reserved devices, because the pod may bypass the reservation."""
        if not is_extended(resource):
            return "free"
        free = self._amounts(resource)[1]
        reserved = on_reserved_nodes(self._cluster, resource)
        bypassed = [row for row, each in reserved.items() if free[row] > each.idle - each.reserved]
        return "idle" if np.isin(bypassed, rows).any() else "free"

    def lack(self, status: Status, rows: Rows) -> NDArray[np.float64]:
        """Return how far each node is from fitting the pod, so that the closest nodes can be reported first.

        *rows* are the nodes' table indexes, and *status* is their NodeResourcesFit rejection. A node's value is the sum
        of the missing fractions of the requests. With 3 of 4 requested CPUs free, and 1 of 2 GPUs, it is 0.25 + 0.5.
        """
        shares = (1 - self.free(name, rows) / self._pod.asked[name] for name in short_resources(status))
        return sum(shares, np.zeros(len(rows)))

    def detail(self, status: Status, rows: Rows) -> str:
        parts = [TOO_MANY_PODS] if TOO_MANY_PODS in status.reasons else []
        for resource in short_resources(status):
            asked = self._pod.asked[resource]
            free = self.free(resource, rows)
            start = f"{resource}, {quantity_text(resource, asked)} asked"
            varies = free.min() < free.max()
            if self.is_absent(resource, rows):
                parts.append(absent_text(resource))
            elif "/" in resource:
                parts.append(f"{start}, {'at most ' if varies else ''}{free.max()} {self._adjective(resource, rows)}")
            else:
                short = quantity_like(resource, asked - int(free.max()), asked)
                parts.append(f"{INSUFFICIENT}{resource}, {'at least ' if varies else ''}{short} short")
        return "; ".join(parts) + ("; nominated pods count" if self._has_nominated(rows) else "")

    def obstacle(self, statuses: Sequence[Status], rows: Rows, total: int, words: NodeWords) -> Obstacle:
        """Describe which resources the pod's best candidate nodes lack, as in "no suitable node has 4 CPU free".

        *rows* are the table indexes of these nodes, out of *total* nodes. *statuses* are their NodeResourcesFit
        rejections, the closest to a fit first. Among the resources that all these nodes lack, a request that can never
        fit is reported first, then devices, and then the scarcest resource. If the nodes lack no resource in common,
        the cause is their pod limit, or that no node satisfies all requests at once.
        """
        node = "node" if len(rows) == total else "suitable node"
        nodes = Share(len(rows), total, words)
        common = [
            name for name in short_resources(statuses[0]) if all(name in short_resources(each) for each in statuses)
        ]
        short = list(dict.fromkeys(name for each in statuses for name in short_resources(each)))
        oversized = self._too_large_together(short, rows, node, words)
        if oversized and (common or oversized.because.largest):
            return oversized
        if common:
            common.sort(key=lambda name: (not is_extended(name), self.free(name, rows).max() / self._pod.asked[name]))
            too_large = filter(None, (self._too_large(each, rows, node, words) for each in common))
            found = next(too_large, None) or self._too_little(common[0], rows, node, nodes)
            named = [found.because.resource]
            if found.because.kind == "too-large":
                found, named = self._with_other_oversized(found, common, rows, node)
            others = [amount_text(name, self._pod.asked[name]) for name in common if name not in named]
            also = [f"no {node} has {listed(others, 'or')} free either"] if others else []
            return replace(found, more=(*found.more, *also, *_origins(self._pod.pod, found.because.resource)))
        if all(TOO_MANY_PODS in each.reasons for each in statuses):
            limit = int(self._table.allowed_pods[rows].max())
            is_same = limit == self._table.allowed_pods[rows].min()
            reached = f"reached the kubelet's limit of {'' if is_same else 'at most '}{counted(limit, 'pod')}"
            clause = (
                f"{nodes} {nodes.verb('has', 'have')} {reached}"
                if len(rows) == total
                else f"every {node} has {reached}"
            )
            advice = f"remove a pod, raise maxPods of a kubelet, or {words.add_node}"
            return Obstacle(Because("pod-limit", "pods", largest=limit), clause, advice)
        needs = [amount_text(each, self._pod.asked[each]) for each in short]
        if any(TOO_MANY_PODS in each.reasons for each in statuses):
            needs.append("a place for one more pod")
        none_has = words.none_has if len(rows) == total else f"no {node} has"
        clause = f"{none_has} {listed(needs)} free at once"
        advice = f"{words.add_qualified_node} that has all of that" if oversized else _ADVICE.format(words.add_node)
        return Obstacle(Because("combination", exceeds_nodes=bool(oversized)), clause, advice, omits_nodes=True)

    def exceeds(self, resources: Sequence[str], rows: Rows) -> bool:
        """Return True if none of the nodes would have enough of all *resources*, even if only DaemonSets ran there."""
        return bool(resources) and not any(True for _ in self._large_enough(resources, rows))

    def _large_enough(self, resources: Sequence[str], rows: Rows) -> Iterator[int]:
        spare = {name: self._amounts(name)[0] - self._pod.asked[name] for name in resources}
        for row in rows[np.all([each[rows] >= 0 for each in spare.values()], axis=0)].tolist():
            daemons = daemon_requests(self._table, row)
            if all(each.item(row) >= daemons[name] for name, each in spare.items()):
                yield row

    def _too_large_together(self, short: Sequence[str], rows: Rows, node: str, words: NodeWords) -> Obstacle | None:
        """Describe a pod whose requests each fit some empty node, but that fits none with all of them."""
        if not self.exceeds(short, rows) or any(self.exceeds([each], rows) for each in short):
            return None
        ordered = sorted(short, key=is_extended, reverse=True)
        count = next(count for count in range(len(ordered)) if self.exceeds(ordered[: count + 1], rows))
        met = ordered[:count]
        node += f" with {listed(amount_text(each, self._pod.asked[each]) for each in met)}"
        return self._too_large(ordered[count], np.array(list(self._large_enough(met, rows))), node, words)

    def _with_other_oversized(
        self, found: Obstacle, short: Sequence[str], rows: Rows, node: str
    ) -> tuple[Obstacle, list[str]]:
        """Name all requests among *short* that exceed every node, if there are several. Also return their resources."""
        causes = filter(None, (self._too_large(each, rows, node) for each in self._pod.asked if each in short))
        lacks = [each.because for each in causes]
        if len(lacks) == 1 or not all(each.largest for each in lacks):
            return found, [found.because.resource]
        asked = listed(amount_text(each.resource, each.asked or 0) for each in lacks)
        most = listed((amount_like(each.resource, each.largest or 0, each.asked or 0) for each in lacks), "or")
        if all(each.largest == self._amounts(each.resource)[0].max() for each in lacks):
            node = "node"  # the unsuitable ones are no larger
        clause = f"it requests {asked}, but no {node} offers more than {most}"
        return replace(found, clause=clause), [each.resource for each in lacks]

    def oversized_request(self) -> Obstacle | None:
        """Describe a request too large for every suitable node, even if only DaemonSets ran there, or return None.

        A suitable node meets the pod's node constraints and has its devices. So a GPU pod's CPU request is compared
        with the GPU nodes only.
        """
        fit = node_fit(self._table, self._pod, partial(daemon_requests, self._table))
        return self._too_large(fit.oversized, fit.large_enough, "suitable node") if fit.oversized else None

    def _too_little(self, resource: str, rows: Rows, node: str, nodes: Share) -> Obstacle:
        asked = self._pod.asked[resource]
        free = self.free(resource, rows)
        largest = int(free.max())
        total_free = sum(free.tolist())
        best = rows[free == largest]
        where = self._viewer.nodes([self._table.name(best.item())]) if len(best) == 1 else Share(len(best), nodes.total)
        is_one_device = is_extended(resource) and asked == 1
        clause = f"no {node} has " + (f"a free {resource}" if is_one_device else f"{amount_text(resource, asked)} free")
        clause += ", although the nodes together do" if total_free >= asked else ""
        clause += ", apart from what is reserved for nominated pods" if self._has_nominated(rows) else ""
        because = Because("pieces" if total_free >= asked else "full", resource, asked, largest, total_free)
        advice = (_ADVICE_ON_DEVICES if is_extended(resource) else _ADVICE).format(nodes.words.add_node)
        if not (largest and nodes.words.compares_nodes):
            return Obstacle(because, clause, advice, omits_nodes=True)
        unit = " CPU" if resource == CPU and not quantity_text(CPU, asked).endswith("m") else ""  # cores have no suffix
        adjective = self._adjective(resource, rows)
        most = (
            f"the most that one {node} has {adjective} is {quantity_like(resource, largest, asked)}{unit}, on {where}"
        )
        if total_free > largest:
            most += f"; {quantity_like(resource, total_free, asked)} {resource_text(resource)} are {adjective} in total"
        return Obstacle(because, clause, advice, more=(most,), omits_nodes=True)

    def _too_large(self, resource: str, rows: Rows, node: str, words: NodeWords = WHOLE_CLUSTER) -> Obstacle | None:
        """Return a "too-large" cause if the request exceeds what each node has left after its DaemonSets, or else None.

        *rows* are the nodes' table indexes. *node* is the noun for them in the text: "node" or "suitable node".
        """
        asked = self._pod.asked[resource]
        allocatable = self._amounts(resource)[0]
        largest = 0
        daemon_note = ""
        for row in rows[np.argsort(-allocatable[rows], kind="stable")].tolist():
            if allocatable[row] <= largest or largest >= asked:
                break
            daemons = daemon_requests(self._table, row)[resource]
            if allocatable.item(row) - daemons >= largest:
                largest = allocatable.item(row) - daemons
                daemon_note = " left after its DaemonSets" if daemons else ""
        if largest >= asked:
            return None
        offer = (
            f"the largest {node} has only {amount_like(resource, largest, asked)}" if largest else f"no {node} has any"
        )
        clause = f"it requests {amount_text(resource, asked)}, but {offer}{daemon_note}"
        advice = f"{words.add_qualified_node} with {'more ' * bool(largest)}{resource_text(resource)}"
        if not allocatable.any() and (setup := setup_advice(resource, words)):
            advice = setup
        elif largest and is_extended(resource):
            advice = f"{advice}, or split the work into pods that ask for at most {largest}"
        elif largest:
            advice = f"lower the request, or {advice}"
        return Obstacle(
            Because("too-large", resource, asked, largest, exceeds_nodes=True), clause, advice, omits_nodes=True
        )

    def _has_nominated(self, rows: Rows) -> bool:
        return not self._verdicts.nominated.by_row.keys().isdisjoint(rows.tolist())


def _origins(pod: Pod, resource: str) -> Iterator[str]:
    """Yield clauses on the parts of a request that are easy to overlook: init containers, overhead, LimitRanges."""

    def asked(container: Container) -> int:
        return nano_value(container.resources.requests.get(resource, "0"))

    largest = max((each for each in pod.spec.init_containers if not each.is_sidecar), key=asked, default=None)
    if largest and asked(largest) > sum(map(asked, pod.spec.containers)):
        yield f"its init container {largest.name} asks for more than its containers"
    if resource in pod.spec.overhead:
        yield f"the request includes {pod.spec.overhead[resource]} of overhead for its RuntimeClass"
    defaults = pod.metadata.annotations.get(LIMIT_RANGER, "").split(";")
    if any(resource in each and " request for " in each for each in defaults):
        yield "a LimitRange of its namespace has set the request"
