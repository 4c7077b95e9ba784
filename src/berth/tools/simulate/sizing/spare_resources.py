"""`SpareResources`: proves that all pods survive a failure, so that the failure need not be simulated.

Simulating the failure of each node in turn costs more than placing all pods. But if a failed node's pods fit on the
other nodes even in the worst packing, the simulation can only find that they all run again. If all pods fit on the
remaining nodes in the worst packing, not even their first placement has to be simulated.

The proof needs to know in advance which nodes a pod may use. So it leaves to the simulation every pod whose nodes
depend on where the other evicted pods go, as with a required spread or pod affinity.
"""

from collections.abc import Collection, Hashable, Sequence
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from berth.api.pod import PodSpec
from berth.api.requests import PODS
from berth.api.storage import OLD_ZONE, REGION, ZONE
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.slots import free_amounts
from berth.core.framework.profile import Profile
from berth.simulated.controllers.daemon_set import selects
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.workloads import has_template
from berth.tools.explain.formatting import HOSTNAME
from berth.tools.explain.nodes.free_resources import FIT
from berth.tools.simulate.sizing.new_cluster import NodeShape
from berth.tools.simulate.sizing.node_failures import Failure, leaves_lost_node
from berth.tools.simulate.sizing.worst_packing import Amounts, WorstPacking

_TAINT_FILTER: Final = "TaintToleration"
_PORT_FILTER: Final = "NodePorts"
# These filters apply to every pod, and accept every new node that has enough free resources.
_BASIC_FILTERS: Final = frozenset({FIT, _TAINT_FILTER, "NodeName", "NodeUnschedulable"})
# These further filters tell nodes apart, but do not depend on other pods, because new nodes have no volume limits.
_NODE_FILTERS: Final = _BASIC_FILTERS | {"NodeAffinity", "VolumeBinding", "VolumeZone", "NodeVolumeLimits"}
# These filters keep pods apart. Pods that have shared a node have no conflict with each other on the next one.
_CONFLICT_FILTERS: Final = frozenset({_PORT_FILTER, "VolumeRestrictions", "InterPodAffinity"})
_DIFFERING_LABELS: Final = (HOSTNAME, ZONE, OLD_ZONE)  # new nodes agree in all other labels


class _Feasible(NamedTuple):
    """The *filters* that apply to a pod, and a mask of the *nodes* that they accept before the failure."""

    filters: frozenset[str]
    nodes: NDArray[np.bool_]


class SpareResources:
    """The free resources in *world*, whose nodes have the given *shape*, and in which the *movable* pods run.

    *daemons* are the pods of DaemonSets. Call the methods only outside of the world's trials.
    """

    def __init__(
        self, world: SimulatedCluster, shape: NodeShape, movable: Sequence[PodInfo], daemons: Sequence[PodInfo]
    ) -> None:
        self._world = world
        self._shape = shape
        self._movable = movable
        self._daemons = daemons
        self._resources = list(shape.allocatable)
        self._allocatable = np.array([list(shape.allocatable.values())], dtype=float)
        self._is_predictable = _are_failures_independent(world, movable)
        table = world.cluster.table
        rows = table.live_rows()
        self._node_names = np.array([table.name(row) for row in rows.tolist()])
        self._free = np.column_stack([free_amounts(table, name, rows) for name in self._resources]).astype(float)
        self._feasible: dict[Hashable, _Feasible] = {}

    def cover(self, lost_nodes: Collection[str], pods: Sequence[PodInfo]) -> bool:
        """Return True if the *pods* of the *lost_nodes* certainly all get another node. False proves nothing."""
        if not self._is_predictable:
            return False
        known_filters = _NODE_FILTERS | _CONFLICT_FILTERS if len(lost_nodes) == 1 else _NODE_FILTERS
        remaining = ~np.isin(self._node_names, list(lost_nodes))
        packing = WorstPacking(self._requests(pods), self._allocatable)
        return all(
            self._moves_freely(pod, known_filters)
            and packing.has_node_for(index, self._free[self._feasible_for(pod).nodes & remaining])
            for index, pod in _one_of_each_kind(pods)
        )

    def cover_any_placement(self, count: int, failure: Failure) -> bool:
        """Return True if all pods certainly run on *count* nodes, also after the *failure*. False proves nothing."""
        pods = self._movable
        bindings = sum(each.what == "bound" for each in self._world.history)
        have_pods_left = bindings > len(pods) + len(self._daemons)  # a rollout needs more than its final pods
        if not self._is_predictable or have_pods_left:
            return False
        lost = 1 if failure == "node" else -(-count // len(self._shape.zones))
        first_node = self._node_names[0]
        daemons = self._requests([each for each in self._daemons if each.pod.spec.node_name == first_node])
        free = np.repeat(self._allocatable - daemons.sum(axis=0), count - lost, axis=0)
        packing = WorstPacking(self._requests(pods), self._allocatable)
        kinds = _one_of_each_kind(pods)
        return (
            all(packing.has_node_for(index, free) for index, _ in kinds)
            and all(self._moves_freely(pod, _BASIC_FILTERS) for _, pod in kinds)
            and self._have_equal_daemons(count)
        )

    def _have_equal_daemons(self, count: int) -> bool:
        """Return True if each of *count* nodes would run the same DaemonSets as the first node."""
        nodes = self._shape.nodes(count)
        for daemon_set in filter(has_template, self._world.all("DaemonSet")):
            if len({selects(daemon_set, node) for node in nodes}) > 1:
                return False
        return all(
            self._run_filters(pod, _without_node_affinity(pod.pod.spec)).filters <= _BASIC_FILTERS | {_PORT_FILTER}
            for pod in self._daemons
            if pod.pod.spec.node_name == self._node_names[0]
        )

    def _moves_freely(self, pod: PodInfo, known_filters: frozenset[str]) -> bool:
        """Return True if the pod leaves a lost node, and only the *known_filters* then decide where it may run."""
        needs_new_volume = any(each.ephemeral for each in pod.volumes)
        if needs_new_volume or pod.affinity_terms.required or not leaves_lost_node(pod.pod):
            return False
        filters = self._feasible_for(pod).filters
        return _TAINT_FILTER in filters and filters <= known_filters

    def _requests(self, pods: Sequence[PodInfo]) -> Amounts:
        amounts = [1 if name == PODS else pod.asked.get(name, 0) for pod in pods for name in self._resources]
        return np.array(amounts, dtype=float).reshape(len(pods), len(self._resources))

    def _feasible_for(self, pod: PodInfo) -> _Feasible:
        key = _kind(pod)
        if key not in self._feasible:
            self._feasible[key] = self._run_filters(pod, pod.pod.spec)
        return self._feasible[key]

    def _run_filters(self, placed: PodInfo, spec: PodSpec) -> _Feasible:
        """Filter the nodes for a pending copy of the pod, with the given *spec*.

        The copy lacks the labels that a pod inherits from its node, and the node selectors that all new nodes match.
        """
        pod = placed.pod
        labels = {key: value for key, value in pod.metadata.labels.items() if key not in (ZONE, REGION)}
        selector = {key: value for key, value in (spec.node_selector or {}).items() if key in _DIFFERING_LABELS}
        spec = replace(spec, node_name="", node_selector=selector or None)
        pending = replace(pod, metadata=replace(pod.metadata, labels=labels), spec=spec)
        dry_runs = self._world.scheduler.dry_runs()
        profile = dry_runs.profiles[pod.spec.scheduler_name]
        with dry_runs.asking():
            verdicts = dry_runs.verdicts_in(profile, dry_runs.info(pending))
        nodes = np.full(len(verdicts.rows), not verdicts.of_pod)
        for codes in verdicts.codes.values():
            nodes &= codes == 0
        return _Feasible(frozenset(each.name for each in profile.filter) - verdicts.state.skip_filter, nodes)


def _kind(pod: PodInfo) -> Hashable:
    """Return a key that is equal for pods that the filters cannot tell apart."""
    return pod.uid if pod.volumes else (pod.template, *pod.pod.metadata.annotations.items())


def _one_of_each_kind(pods: Sequence[PodInfo]) -> Collection[tuple[int, PodInfo]]:
    """Return one pod of each `_kind`, with its index in *pods*."""
    return {_kind(pod): (index, pod) for index, pod in enumerate(pods)}.values()


def _without_node_affinity(spec: PodSpec) -> PodSpec:
    return replace(spec, affinity=spec.affinity and replace(spec.affinity, node_affinity=None))


def _are_failures_independent(world: SimulatedCluster, movable: Sequence[PodInfo]) -> bool:
    """Return True if only the filters decide whether a pod runs, and no simulated failure affects the next one.

    A trial restores the objects, but not all state of the scheduler and the controllers. The rest can break ties for
    pending pods, gangs, victims and their replacements, so skipping one failure could change the outcome of another.
    """
    cluster = world.cluster
    config = world.effective.config
    if cluster.unscheduled or config.held_room or config.autoscaler or config.percentage_of_nodes_to_score:
        return False
    if not all(map(_has_only_fixed_rules, world.scheduler.profiles.values())):
        return False
    lowest_priority = min((each.info.priority for each in cluster.placed_pods()), default=0)
    return not any(pod.priority > lowest_priority or cluster.group_of(pod.pod) for pod in movable)


def _has_only_fixed_rules(profile: Profile) -> bool:
    has_user_plugins = any(each.is_users and not each.only_delays for each in profile.traits.values())
    return not (has_user_plugins or profile.quota_plugin or profile.percentage_of_nodes_to_score)
