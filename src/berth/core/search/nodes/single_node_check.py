"""Checks outside a scheduling cycle whether a pod fits on one node, by its requests or by running the filters."""

from collections.abc import Container, Iterable, Mapping

import numpy as np
from msgspec.structs import replace

from berth.api.requests import PODS
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.must_wait import Progress
from berth.core.framework.profile import Profile
from berth.core.framework.run import run_pre_filter
from berth.core.framework.status import SUCCESS, Status, error
from berth.core.search.nodes.diagnosis import left_out
from berth.core.search.nodes.filters import FEASIBLE, CycleError, numbered_filters, run_filters, status_of


def amounts_of(requests: Mapping[str, int]) -> dict[str, int]:
    """Return the resources that a pod uses on a node: its *requests* above zero, and 1 of the resource ``pods``."""
    return {name: amount for name, amount in requests.items() if amount > 0} | {PODS: 1}


def free_on(
    table: NodeTable, row: int, without: Iterable[PodInfo] = (), added: Iterable[PodInfo] = ()
) -> dict[str, int]:
    """Return the free resources of the node with the index *row*, as allocatable minus requested, by resource name.

    The pods in *without* are treated as removed from the node, and those in *added* as running there. The result has an
    entry for each resource that any node of the cluster offers.
    """
    free = {PODS: table.allowed_pods.item(row) - table.pod_count.item(row)}
    for name in table.resources():
        if (index := table.resource_index(name)) is not None:
            free[name] = table.allocatable.item(index, row) - table.requested.item(index, row)
    for pods, sign in ((without, 1), (added, -1)):
        for pod in pods:
            for name, amount in amounts_of(pod.taken).items():
                if name in free:
                    free[name] += sign * amount
    return free


def lacks(cluster: Cluster, free: Mapping[str, int], pod: PodInfo) -> dict[str, int]:
    """Return the amounts by which the requests of *pod* exceed the *free* resources.

    Resources backed by DRA devices are ignored. So are resources that no node offers, because an extender may manage
    them.
    """
    backed = cluster.device_classes.backed(pod.asked)
    needed = amounts_of(pod.asked).items()
    return {
        name: amount - free[name] for name, amount in needed if amount > free.get(name, amount) and name not in backed
    }


def run_on_node(cluster: Cluster, profile: Profile, skipped: Container[str], pod: PodInfo, row: int) -> Status:
    """Run PreFilter and Filter for *pod* on the node with the index *row*, and return Success or the rejection.

    The plugins named in *skipped* do not run. Call this within a dry run, such as `Cluster.suppose`, so that the
    plugins have no side effects.

    Raises:
        MustWait: the search for DRA devices takes too long to finish in this call.
    """
    profile = replace(
        profile,
        pre_filter=tuple(each for each in profile.pre_filter if each.name not in skipped),
        filter=tuple(each for each in profile.filter if each.name not in skipped),
    )
    state = CycleState(progress=Progress((), {}))
    narrowed = run_pre_filter(profile, state, pod)
    if not narrowed.status.ok:
        return narrowed.status
    if narrowed.node_names is not None and cluster.table.name(row) not in narrowed.node_names:
        return left_out(narrowed.rejecting_plugins)
    try:
        result = run_filters(numbered_filters(profile), state, pod, NodeView(np.array([row], dtype=np.intp))).item()
    except CycleError as fault:
        return error(str(fault))
    return SUCCESS if result == FEASIBLE else status_of(profile, result)
