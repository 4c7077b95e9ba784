"""NetworkTopology: keeps a gang within its required network domain, and packs single pods with devices into racks.

The plugin builds the network tree from node labels or HyperNodes. The gang placement search reads that tree, and
proposes nodes in as few racks as possible. A Score plugin could not do this: it sees one member at a time, so it can
neither count a gang's racks nor order its ranks.

With the default weights, the packing score for single pods only breaks the ties of DevicePacking. A pod whose required
affinity selects its own labels decides the domain for all its peers, so that pod prefers the domain in which the most
peers fit.
"""

import logging
from collections.abc import Sequence
from functools import partial
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from berth.api.log_record import write
from berth.api.node import Node
from berth.core.cluster.columns import ABSENT, Indices, Rows
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_kinds import JOB
from berth.core.cluster.jobs.segments import limits_of
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.cluster.table.slots import slots_on_nodes
from berth.core.cluster.topology.hyper_nodes import HYPER_NODE, tree_of_hyper_nodes
from berth.core.cluster.topology.ranks import device_resource, has_devices
from berth.core.cluster.topology.tree import (
    Level,
    NetworkTree,
    by_domain,
    in_domains_of,
    narrowest_of,
    rows_of,
    tree_of_labels,
)
from berth.core.config.plugin_args import NetworkTopologyArgs
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.events import Action, ClusterEvent, Hint, Registration, Resource
from berth.core.framework.group_interface import GroupPlacement, PodGroupInfo
from berth.core.framework.handle import Handle
from berth.core.framework.interface import MAX_NODE_SCORE, Scope, Scores
from berth.core.framework.status import SKIP, SUCCESS, Status
from berth.core.framework.traits import Traits
from berth.core.plugins.helpers.hints import before_and_after, queue_if
from berth.core.plugins.helpers.node_selection import allowed_rows
from berth.core.plugins.taint_toleration import has_untolerated_taint
from berth.core.plugins.topology_placement_generator import TopologyPlacementGenerator

_LOG = logging.getLogger(__name__)
_BEST_SCORE: Final = 50  # below one point of DevicePacking, which has the weight 100


class NetworkTopology:
    """Provides the network tree for gang placement as a `TopologyPlugin`, and scores nodes for single pods."""

    name = "NetworkTopology"
    scope = Scope.CLUSTER
    # Older versions have no list for placements, so the profile adds the plugin there.
    traits = Traits(points=("preScore", "score"), idle_points=("placementGenerate",), keeps_topology_key=True)

    def __init__(self, args: NetworkTopologyArgs | None, handle: Handle) -> None:
        self._keys = (args or NetworkTopologyArgs()).levels
        self._cluster = handle.cluster
        self._table = handle.cluster.table
        self._by_key = TopologyPlacementGenerator(handle)
        self._compares_taints = handle.gates.enabled("TaintTolerationComparisonOperators")
        self._tree_kinds = () if self._keys else (HYPER_NODE,)
        self._tree = NetworkTree()
        self._version: object = None

    def kinds(self) -> Sequence[Kind[Any]]:
        return (*self._tree_kinds, JOB)

    def follows(self) -> Sequence[Follow]:
        return [Follow(kind, self._hyper_node_changed) for kind in self._tree_kinds]

    def events_to_register(self) -> Sequence[Registration]:
        node_changed = ClusterEvent(Resource.NODE, Action.ADD | Action.DELETE | Action.UPDATE_NODE_LABEL)
        changed = (ClusterEvent(kind.event_resource, Action.ALL) for kind in self._tree_kinds)
        return (
            Registration(node_changed, self._hint_for_node, by_spec=True),
            *(Registration(each, _hint_for_hyper_node, by_spec=True) for each in changed),
        )

    def tree(self) -> NetworkTree:
        table = self._table
        if self._version != (version := (table.layout, len(table.live))):
            objects = self._cluster.objects.list(HYPER_NODE)
            tree = tree_of_labels(table, self._keys) if self._keys else tree_of_hyper_nodes(table, objects)
            if tree.notes != self._tree.notes and tree.notes and not self._cluster.is_dry_run:
                write(_LOG, logging.WARNING, "The tree of the network is incomplete", {"notes": "; ".join(tree.notes)})
            self._tree = tree
            self._version = version
        return self._tree

    def required_level(self, group: Group, members: Sequence[PodInfo]) -> Level | None:
        tree = self.tree()
        return narrowest_of((tree.narrowest(limits_of(group, members)), tree.named(group.spec.topology_key)))

    def generate_placements(self, group: PodGroupInfo, parent: GroupPlacement) -> Sequence[GroupPlacement]:
        """Return one placement for each domain of the network level that the group requires, such as each rack.

        If the PodGroup's topology key is not a level of the tree, the nodes are first split by that label.
        """
        is_level = self.tree().named(group.model.spec.topology_key) is not None
        parents = (parent,) if is_level else self._by_key.generate_placements(group, parent)
        level = self.required_level(group.model, (*group.pending, *group.scheduled))
        if level is None:
            return parents
        used = rows_of(self._table, group.scheduled)
        domains = (
            each
            for outer in parents
            for each in by_domain(level.codes, in_domains_of(level.codes, outer.rows, used)).items()
        )
        return [GroupPlacement(level.names[code], rows) for code, rows in domains]

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        del state, rows
        return SUCCESS if (has_devices(pod) and self.tree().shared_levels) or self._shared_key(pod) else SKIP

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del state
        if (key := self._shared_key(pod)) and np.ptp(self._table.label(key).codes[rows]):
            return self._by_free_slots(pod, key, rows)
        if has_devices(pod) and (racks := self.tree().racks) is not None:  # a profile may lack PreScore
            return self._by_fullness(pod, racks.take(rows), rows)
        return np.zeros(len(rows), dtype=np.int64)

    def _shared_key(self, pod: PodInfo) -> str:
        """Return the topology key of a required affinity term that selects the pod's own labels, or an empty string.

        For a pod without devices, only the keys of the configured network levels count.
        """
        meta = pod.pod.metadata
        for term in pod.affinity_terms.required:
            if term.selector.matches(meta.labels) and (has_devices(pod) or term.topology_key in self._keys):
                return term.topology_key
        return ""

    def _by_free_slots(self, pod: PodInfo, key: str, rows: Rows) -> Scores:
        """Prefer the domain that fits the most copies of *pod*. *rows* may be a sample, so all nodes are counted."""
        table = self._table
        rejects = partial(has_untolerated_taint, pod.tolerations, comparison_operators=self._compares_taints)
        usable = table.live_rows()
        usable = usable[allowed_rows(table, pod, usable) & ~table.taints.mask(rejects, usable)]
        requests = {name: amount for name, amount in pod.asked.items() if amount > 0}
        slots = np.minimum(slots_on_nodes(table, usable, requests), table.allowed_pods[usable])
        if pod.pod.spec.resource_claims:  # only the filters know their devices
            slots = np.isin(usable, rows).astype(np.int64)
        column = table.label(key)
        domain_slots = np.bincount(column.codes[usable], slots, len(column.values))[column.codes[rows]]
        return MAX_NODE_SCORE // (1 + _places(-domain_slots)) ** 3

    def _by_fullness(self, pod: PodInfo, racks: Indices, rows: Rows) -> Scores:
        """Prefer the rack whose feasible nodes have the fewest free devices. For claims, each node counts as one.

        *racks* has the rack of each node in *rows*.
        """
        table = self._table
        index = table.resource_index(device_resource(pod))
        free = None if index is None else (table.allocatable[index] - table.requested[index]).take(rows)
        by_rack = np.bincount(racks, free)
        by_rack[ABSENT] = 0
        scores: Scores = _BEST_SCORE // (1 + _places(np.where(by_rack > 0, by_rack, np.inf)))
        scores[ABSENT] = 0
        return scores.take(racks)

    def _hyper_node_changed(self, old: Any, new: Any) -> None:
        if not (old and new and old.spec == new.spec):  # Volcano's controller writes the status
            self._version = None

    def _hint_for_node(self, pod: PodInfo, old: Any, new: Any) -> Hint:
        """Requeue a group if a node enters or leaves a domain. A deleted node may have tied the group to a domain."""
        before, after = before_and_after(Node, old, new or old)
        if before is None or new is None or not self._keys:  # a HyperNode may select by any label
            return Hint.QUEUE
        group = self._cluster.group_of(pod.pod)
        line = self._cluster.groups.ancestry(group) if group else []
        keys = [*self._keys, *(each.spec.topology_key for each in line)]
        return queue_if(any(before.metadata.labels.get(key) != after.metadata.labels.get(key) for key in keys))


def _places(amounts: NDArray[Any]) -> Indices:
    """Return how many distinct amounts are less than each one. `np.unique` would take several times as long."""
    ordered = np.sort(amounts)
    places: Indices = ordered[1:][ordered[1:] != ordered[:-1]].searchsorted(amounts, side="right")
    return places


def _hint_for_hyper_node(pod: PodInfo, old: Any, new: Any) -> Hint:
    del pod
    before_and_after(HYPER_NODE.type, old, new or old)  # raises for objects of another kind
    return Hint.SKIP if old and new and old.spec == new.spec else Hint.QUEUE
