"""Measures the use of the nodes: free resources, their fragmentation, and the pods that one failing node takes down."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from zlib import crc32

import numpy as np
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import PODS, is_extended
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.nodes import NodeTable
from berth.core.framework.profile import Profile
from berth.core.plugins.node_resources.fit import NodeResourcesFit
from berth.core.scheduling.exports_for_tools import MAX_SHAPES, by_spec, free_amounts, shape_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.facts.idle_devices import on_reserved_nodes
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.results import ClusterUse, FreeResource, NodeLoss, NodeUse, PodUse, RoomForPods


def cluster_use(world: SimulatedCluster) -> ClusterUse:
    owners = Owners(world)
    table = world.cluster.table
    rows = sorted(table.live_rows().tolist(), key=table.name)
    idle = {name: on_reserved_nodes(world.cluster, name) for name in filter(is_extended, table.resources())}
    nodes = [
        replace(
            node_use(table, row, pods_on(table, row, owners.workload)),
            reserved={name: each[row].reserved for name, each in idle.items() if row in each and each[row].reserved},
        )
        for row in rows
    ]
    usable = [each for each in nodes if not each.cordoned]
    resources = []
    for name in (*table.resources(), PODS):
        if allocatable := sum(each.allocatable.get(name, 0) for each in usable):
            free = [max(each.free.get(name, 0), 0) for each in usable]
            reserved = sum(each.reserved.get(name, 0) for each in usable)
            resources.append(FreeResource(name, allocatable, sum(free), max(free), reserved))
    profiles = world.scheduler.profiles
    with world.scheduler.dry_runs().asking():
        fitting_copies = [
            _count_fitting_copies(profiles[each.pod.spec.scheduler_name], table, each, owners.workload(each.pod))
            for each in _samples(world, owners)
        ]
    return ClusterUse(nodes, resources, fitting_copies)


def node_losses(world: SimulatedCluster) -> list[NodeLoss]:
    """Return, for each workload with several bound pods, the most pods that it loses if one node fails.

    The workload that loses the largest fraction comes first. DaemonSet pods and static pods are left out.
    """
    owners = Owners(world)
    counts = defaultdict[str, Counter[str]](Counter)
    for each in _movable(world, owners):
        counts[owners.workload(each.pod)][each.pod.spec.node_name] += 1
    losses = [NodeLoss(name, max(each.values()), each.total()) for name, each in counts.items() if each.total() > 1]
    return sorted(losses, key=lambda each: (-each.loses / each.pods, each.workload))


def pods_on(table: NodeTable, row: int, workload: Callable[[Pod], str]) -> list[PodUse]:
    return [PodUse(each.key, workload(each.pod), each.taken) for each in table.pods(row).values()]


def node_use(table: NodeTable, row: int, pods: list[PodUse]) -> NodeUse:
    allocatable = {}
    free = {}
    for index, name in enumerate(table.resources()):
        offered = table.allocatable.item(index, row)
        requested = table.requested.item(index, row)
        if offered or requested:
            allocatable[name] = offered
            free[name] = offered - requested
    allocatable[PODS] = table.allowed_pods.item(row)
    free[PODS] = allocatable[PODS] - table.pod_count.item(row)
    return NodeUse(table.name(row), table.unschedulable.item(row), allocatable, free, pods, {})


def _movable(world: SimulatedCluster, owners: Owners) -> Iterator[PodInfo]:
    placed = (each.info for each in world.cluster.placed_pods())
    return (each for each in placed if each.pod.metadata.deletion_timestamp is None and owners.can_move(each.pod))


def _samples(world: SimulatedCluster, owners: Owners) -> list[PodInfo]:
    """Return one pod for each of the most frequent pod specs. The specs of pending pods come first."""
    waiting = map(world.cluster.info, filter(owners.can_move, world.waiting()))
    samples: dict[bytes, PodInfo] = {}
    for pod, *_ in (*by_spec(waiting), *by_spec(_movable(world, owners))):
        if len(samples) >= MAX_SHAPES:
            break
        if pod.pod.spec.scheduler_name in world.scheduler.profiles and not pod.is_large:
            samples.setdefault(pod.spec_template, pod.on(""))
    return list(samples.values())


def _count_fitting_copies(profile: Profile, table: NodeTable, pod: PodInfo, like: str) -> RoomForPods:
    shape = shape_of(profile, table, [pod], table.live_rows())
    other_filters = tuple(each for each in profile.filter if not isinstance(each, NodeResourcesFit))
    rows = np.flatnonzero(shape_of(replace(profile, filter=other_filters), table, [pod], table.live_rows()).slots)
    free = {name: free_amounts(table, name, rows).tolist() for name in shape.requests}
    free_pod_slots = np.maximum(table.allowed_pods[rows] - table.pod_count[rows], 0).tolist()
    return RoomForPods(
        like,
        crc32(pod.spec_template),
        shape.requests,
        int(np.minimum(shape.slots, table.allowed_pods).sum()),
        {
            name: sum(min(each // amount, most) for each, most in zip(free[name], free_pod_slots, strict=True))
            for name, amount in shape.requests.items()
        },
        {name: min(sum(free[name]) // amount, sum(free_pod_slots)) for name, amount in shape.requests.items()},
    )
