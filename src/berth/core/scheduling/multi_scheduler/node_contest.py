"""Decides whether other schedulers' pods could fill the node on which Berth has assumed a pod.

Berth cannot read another scheduler's configuration. It presumes that pending pods spread over the nodes that their
selectors and tolerations allow, in proportion to the free slots. A node is *contested* if twice its share of these
pods, plus the two largest pods, exceeds what the node has left. For example, 2000 pods of 250m wait for 200 empty nodes
of 32 CPUs. Each node counts with 22 pods, or 5.5 CPUs, and is not contested. If the pods may use only 20 of the nodes,
those are contested.

A scheduler that *packs* fills one node after the other, which shows in its recent bindings. A node then counts with all
pods for which the fuller nodes have no slots.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from heapq import nlargest
from typing import Final

import numpy as np

from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.slots import matches_node_constraints, slots_on_nodes
from berth.core.plugins.helpers.node_selection import allowed_rows
from berth.core.plugins.taint_toleration import has_untolerated_taint
from berth.core.scheduling.multi_scheduler.foreign_pods import ForeignPods, Template, needs_devices
from berth.core.search.nodes.single_node_check import amounts_of, free_on, lacks

_UNEVENNESS: Final = 2  # other scores and topology spread may give a node this many times its share
_LEAST_EVIDENCE: Final = 32  # bindings; fewer can end up on full nodes by chance


class NodeContest:
    """Compares one assumed pod of Berth with the foreign pods. An instance is valid until the cluster changes."""

    def __init__(self, cluster: Cluster, foreign: ForeignPods, pod: PodInfo, row: int) -> None:
        self._cluster = cluster
        self._table = cluster.table
        self._foreign = foreign
        self._pod = pod
        self._row = row
        self._left = free_on(self._table, row)
        self._visible = free_on(self._table, row, without=foreign.unseen_on(row))  # what other schedulers see as free
        self._is_allowed: dict[bytes, bool] = {}  # by `Template.constraints`
        self._slots: dict[Hashable, tuple[int, int, int | None]] = {}  # by `Template.size_class`

    def rivals(self, may_take_node: Callable[[Template], bool]) -> list[Template]:
        """Return the foreign pods, pending or expected soon, that compete with Berth's pod.

        For example, a node has 4 free CPUs, and Berth assumes a pod of 2. One foreign pod of 2 CPUs does not compete,
        because both fit. Two such pods do. A pod of 5 CPUs does not, because it does not fit in its own scheduler's
        view either. *may_take_node* is the caller's own test, which is costly and so runs only on a contested node.
        """
        pending = [each for each in self._foreign.waiting() if self._may_use_node(each)]
        pending = list(filter(may_take_node, pending)) if self._is_contested(pending) else []
        expected = (each for each in self._foreign.expected() if lacks(self._cluster, self._left, each.sample))
        rivals = [each for each in expected if self._may_use_node(each) and may_take_node(each)]
        return rivals + pending if self._is_contested(pending) else rivals

    def _may_use_node(self, template: Template) -> bool:
        if template.constraints not in self._is_allowed:
            self._is_allowed[template.constraints] = matches_node_constraints(self._table, self._row, template.sample)
        return self._is_allowed[template.constraints] and self._foreign.requests_fit(self._visible, template)

    def _is_contested(self, templates: Sequence[Template]) -> bool:
        """Return True if the pods of *templates* could conflict with ours by resources, anti-affinity or host ports."""
        if any(self._foreign.excludes(self._pod, each) for each in templates):
            return True
        num_pending = sum(len(each.pods) for each in templates)
        for name in amounts_of(self._pod.asked).keys() & self._left.keys():
            left = max(0, self._left[name])
            totals = Counter[Hashable]()
            for each in templates:
                totals[each.size_class] += len(each.pods) * each.amounts.get(name, 0)
            if totals.total() <= left:
                continue
            samples = {each.size_class: each for each in templates}
            spread = sum(total * self._share(samples[key], num_pending) for key, total in totals.items())
            sizes = (each.amounts.get(name, 0) for each in templates for _ in range(min(len(each.pods), 2)))
            if spread + sum(nlargest(2, sizes)) > left:
                return True
        return False

    def _share(self, template: Template, num_pending: int) -> float:
        """Return which part of the pods of *template* the node may get, if *num_pending* pods may use the node."""
        if needs_devices(self._cluster, template.sample):  # slots do not show which nodes have the devices
            return 1.0
        if template.size_class not in self._slots:
            self._slots[template.size_class] = self._count_slots(template)
        here, everywhere, filled_first = self._slots[template.size_class]
        packed = 0.0 if filled_first is None else 1 - filled_first / num_pending
        return min(1.0, max(packed, _UNEVENNESS * here / max(here, everywhere)))

    def _count_slots(self, template: Template) -> tuple[int, int, int | None]:
        """Return the slots on this node, on all allowed nodes, and on the fuller nodes if the scheduler packs."""
        table = self._table
        pod = template.sample
        amounts = {name: amount for name, amount in template.amounts.items() if name in self._visible}
        rows = table.live_rows()
        is_tainted = table.taints.mask(lambda taints: has_untolerated_taint(pod.tolerations, taints, True), rows)
        rows = rows[allowed_rows(table, pod, rows) & ~is_tainted & ~table.unschedulable[rows]]
        slots = slots_on_nodes(table, rows, amounts)
        here = min(self._visible[name] // amount for name, amount in amounts.items())
        recent = np.array(self._foreign.recent_rows(template.scheduler_name), dtype=np.intp)
        chosen = slots_on_nodes(table, recent[np.isin(recent, rows)], amounts)
        if len(chosen) < _LEAST_EVIDENCE or np.median(chosen) >= slots.mean() / 2:  # it does not prefer full nodes
            return here, int(slots.sum()), None
        assumed = filter(None, map(self._cluster.placed, self._cluster.assumed_uids))
        looks_emptier = np.isin(rows, [row for each in assumed if (row := table.row_of(each.node_name)) is not None])
        return here, int(slots.sum()), int(slots[(slots < here) & ~looks_emptier].sum())
