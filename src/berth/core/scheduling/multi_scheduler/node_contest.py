"""Decides whether other schedulers' pods could fill the node on which Berth has assumed a pod.

Berth cannot read another scheduler's configuration. It presumes that pending pods spread over the nodes that their
selectors and tolerations allow, in proportion to the free slots. A node is *contested* if twice its share of these
pods, plus the two largest pods, exceeds what the node has left. For example, 2000 pods of 250m wait for 200 empty nodes
of 32 CPUs. Each node counts with 22 pods, or 5.5 CPUs, and is not contested. If the pods may use only 20 of the nodes,
those are contested.

Schedulers prefer the emptiest node. So each node's slots are counted as if it ran a pod like Berth's, relative to its
size. Slots do not show where a pod's volumes, devices or inter-pod rules allow it. The built-in filters check such a
pod on the node, and if the pod is unschedulable elsewhere, it counts in full.

A scheduler that *packs* fills one node after the other, which shows in its recent bindings. A node then counts with all
pods for which the fuller nodes have no slots.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from heapq import nlargest
from typing import Final

import numpy as np

from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.slots import matches_node_constraints, slots_on_nodes
from berth.core.framework.must_wait import MustWait
from berth.core.framework.profile import Profile
from berth.core.framework.traits import Checks
from berth.core.plugins.helpers.node_selection import allowed_rows
from berth.core.plugins.taint_toleration import has_untolerated_taint
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.foreign_pods import ForeignPods, Template, needs_devices
from berth.core.search.nodes.single_node_check import amounts_of, free_on, lacks, run_on_node

_UNEVENNESS: Final = 2  # other scores and topology spread may give a node this many times its share
_LEAST_EVIDENCE: Final = 32  # bindings; fewer can end up on full nodes by chance
_MOST_FILTERED: Final = 32  # templates for one of our pods; each takes some tenths of a millisecond
FILTERING_S: Final = 0.02  # the same limit as a time, because a search for devices takes longer

Fitting = dict[Template, bool]  # the filters' results for foreign pods on one node, which a wait reuses


class NodeContest:
    """Compares one assumed pod of Berth with the foreign pods. An instance is valid until the cluster changes."""

    def __init__(self, core: CoreState, foreign: ForeignPods, pod: PodInfo, row: int, profile: Profile) -> None:
        self._cluster = core.cluster
        self._table = core.cluster.table
        self._stopwatch = core.observer.stopwatch
        self._foreign = foreign
        self._pod = pod
        self._row = row
        self._profile = profile
        self._left = free_on(self._table, row)
        self._visible = free_on(self._table, row, without=foreign.unseen_on(row))  # what other schedulers see as free
        self._is_allowed: dict[bytes, bool] = {}  # by `Template.constraints`
        self._slots: dict[bytes, tuple[int, int, int | None]] = {}  # by `Template.size_class`

    def rivals(self, may_be_binding: Callable[[Template], bool], fitting: Fitting, *, was_open: bool) -> list[Template]:
        """Return the foreign pods, pending or expected soon, that compete with Berth's pod, and pass the caller's test.

        For example, a node has 4 free CPUs, and Berth assumes a pod of 2. One foreign pod of 2 CPUs does not compete,
        because both fit. Two such pods do. A pod of 5 CPUs does not, because it does not fit in its own scheduler's
        view either. *was_open* means that other schedulers see nothing reserved on the node. Their unschedulable pods
        that have had time to take the node, and have not, are then omitted.
        """
        foreign = self._foreign
        waiting = (each for each in foreign.waiting() if not (was_open and foreign.has_left_unused(each, self._row)))
        pending = list(filter(self._may_use_node, waiting))
        left = self._left_beside(pending)
        found = [it for it in foreign.expected() if lacks(self._cluster, left, it.sample) and self._may_use_node(it)]
        found += pending if self._is_contested(pending, left) else []
        found = self._filtered(list(filter(may_be_binding, found)), fitting)
        pending = [each for each in found if each.pods]
        is_contested = self._is_contested(pending, self._left_beside(pending))
        return [each for each in found if is_contested or not each.pods]

    def _filtered(self, templates: list[Template], fitting: Fitting) -> list[Template]:
        """Omit the *templates* that the built-in filters reject. Those that would take too long to check stay."""
        with_rules = (each for each in templates if each.has_rules or needs_devices(self._cluster, each.sample))
        if unknown := [each for each in with_rules if each not in fitting][: _MOST_FILTERED - len(fitting)]:
            # The resources are checked already. The devices reserved for our pod look free to other schedulers.
            has_devices = needs_devices(self._cluster, self._pod)
            ignored = (Checks.RESOURCES, Checks.DEVICES) if has_devices else (Checks.RESOURCES,)
            traits = self._profile.traits.items()
            skipped = {name for name, each in traits if each.is_users or each.quotas or each.checks in ignored}
            end_s = self._stopwatch() + FILTERING_S
            with self._cluster.suppose(without=self._foreign.unseen_on(self._row)):
                for each in unknown:
                    fitting[each] = True
                    if not each.sample.is_large and self._stopwatch() < end_s:
                        with suppress(MustWait):  # the search for devices would take too long
                            status = run_on_node(self._cluster, self._profile, skipped, each.sample, self._row)
                            fitting[each] = status.ok
        return [each for each in templates if fitting.get(each, True)]

    def _may_use_node(self, template: Template) -> bool:
        if template.constraints not in self._is_allowed:
            self._is_allowed[template.constraints] = matches_node_constraints(self._table, self._row, template.sample)
        return self._is_allowed[template.constraints] and self._foreign.requests_fit(self._visible, template)

    def _is_contested(self, templates: Sequence[Template], left: Mapping[str, int]) -> bool:
        """Return True if the pods of *templates* could conflict with ours by resources, anti-affinity or host ports."""
        is_short = any(left.get(name, 0) < 0 for name in amounts_of(self._pod.asked))
        return is_short or any(self._foreign.excludes(self._pod, each) for each in templates)

    def _left_beside(self, templates: Sequence[Template]) -> dict[str, int]:
        """Return what the node has left with our pod, and with as many of the pods of *templates* as it may get."""
        num_pending = sum(len(each.pods) for each in templates)
        left = {name: max(0, amount) for name, amount in self._left.items()}
        for name in amounts_of(self._pod.asked).keys() & left.keys():
            totals = [len(each.pods) * each.amounts.get(name, 0) for each in templates]
            spread = sum(total * self._share(it, num_pending) for it, total in zip(templates, totals, strict=True))
            sizes = (each.amounts.get(name, 0) for each in templates for _ in range(min(len(each.pods), 2)))
            left[name] -= min(sum(totals), math.ceil(spread) + sum(nlargest(2, sizes)))
        return left

    def _share(self, template: Template, num_pending: int) -> float:
        """Return which part of the pods of *template* the node may get, if *num_pending* pods may use the node."""
        if (template.has_rules and template.verdict is not None) or needs_devices(self._cluster, template.sample):
            return 1.0
        if template.size_class not in self._slots:
            self._slots[template.size_class] = self._count_slots(template)
        here, everywhere, filled_first = self._slots[template.size_class]
        packed = 0.0 if filled_first is None else 1 - filled_first / num_pending
        return min(1.0, max(packed, _UNEVENNESS * here / max(1, everywhere)))

    def _count_slots(self, template: Template) -> tuple[int, int, int | None]:
        """Return the slots on this node, on all allowed nodes, and on the fuller nodes if the scheduler packs."""
        table = self._table
        pod = template.sample
        amounts = {name: amount for name, amount in template.amounts.items() if name in self._visible}
        rows = table.live_rows()
        is_tainted = table.taints.mask(lambda taints: has_untolerated_taint(pod.tolerations, taints, True), rows)
        rows = rows[allowed_rows(table, pod, rows) & ~is_tainted & ~table.unschedulable[rows]]
        rows = rows[rows != self._row]
        like_ours = {}  # on each node, the same part of its resources as our pod takes from this one
        for name, amount in self._pod.asked.items():
            if (index := table.resource_index(name)) is not None and (size := table.allocatable.item(index, self._row)):
                like_ours[name] = (table.allocatable[index][rows] * (amount / size)).astype(np.int64)
        slots = slots_on_nodes(table, rows, amounts, taken=like_ours)
        here = max(0, min(self._left[name] // amount for name, amount in amounts.items()))
        everywhere = here + int(slots.sum())
        recent = np.array(self._foreign.recent_rows.get(template.scheduler_name, ()), dtype=np.intp)
        chosen = slots[np.searchsorted(rows, recent[np.isin(recent, rows)])]
        if len(chosen) < _LEAST_EVIDENCE or np.median(chosen) >= slots.mean() / 2:  # it does not prefer full nodes
            return here, everywhere, None
        assumed = filter(None, map(self._cluster.placed, self._cluster.assumed_uids))
        looks_emptier = np.isin(rows, [row for each in assumed if (row := table.row_of(each.node_name)) is not None])
        return here, everywhere, int(slots[(slots < here) & ~looks_emptier].sum())
