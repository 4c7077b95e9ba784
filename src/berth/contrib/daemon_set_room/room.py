"""Calculates on which nodes a pod would take the room that is kept for DaemonSet pods."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.contrib.daemon_set_room.daemons import Daemon
from berth.contrib.daemon_set_room.observation import Floats
from berth.v1 import Nodes, Pod


class Claim(NamedTuple):
    """The room that one DaemonSet asks for. Each array has an item for each node of the cluster.

    Attributes:
        ends_s: the end of the wait for the DaemonSet's next pod, or 0 if the node does not wait.
        handover_ends_s: the same for the room that its last pod has freed.
        freed: the requests of that last pod.
    """

    daemon: Daemon
    ends_s: Floats
    handover_ends_s: Floats
    freed: Mapping[str, Floats]


class KeptRoom(NamedTuple):
    """The room that one DaemonSet gets. Each array has an item for each node that is being filtered.

    Attributes:
        ends_s: the time until which the room is kept, or 0.
        amounts: the room, for each resource.
    """

    daemon: Daemon
    ends_s: Floats
    amounts: Mapping[str, Floats]


def room_in_the_way(pod: Pod, nodes: Nodes, claims: Sequence[Claim]) -> list[KeptRoom]:
    """Return the room for each of the *claims*. Its end is 0 where it does not contribute to a shortage for the pod.

    If not all DaemonSet pods fit on a node, each handover first gets what its own pod has freed. Then the earlier
    claims get the room for their next pod.
    """
    resources = {name for claim in claims for name in (*claim.freed, *claim.daemon.requests)}
    free = {name: (nodes.allocatable(name) - nodes.requested(name)).astype(np.float64) for name in resources}
    positions = nodes.positions
    has_nominations = nodes.count_nominated() > 0
    nothing = np.zeros(len(positions))
    kept = []
    next_ends_s = []
    for daemon, cluster_ends_s, handover_ends_s, freed in claims:
        ends_s = np.array([handover_ends_s[positions], cluster_ends_s[positions]])
        # Berth also runs the filter with nominated pods on their nodes. Such a pod must not get its room twice.
        if (ends_s.any(axis=0) & has_nominations).any():
            ends_s *= ~daemon.has_pod(nodes)
        room = KeptRoom(daemon, nothing, dict.fromkeys(resources, nothing))
        if ends_s[0].any():
            room, free = _exchanged(room, free, {name: freed[name][positions] for name in resources}, ends_s[0])
        kept.append(room)
        next_ends_s.append(ends_s[1])
    for index, ends_s in enumerate(next_ends_s):
        room = kept[index]
        # A LimitRange may add what the template does not request.
        wanted: dict[str, Floats | int] = {**room.amounts, **room.daemon.requests}
        kept[index], free = _exchanged(room, free, wanted, ends_s)
    asked = {name: 1 if name == "pods" else pod.requests[name] for name in resources}
    is_short = {name: (asked[name] > 0) & (free[name] < asked[name]) for name in resources}
    return [room._replace(ends_s=room.ends_s * _has_any(room, is_short)) for room in kept]


def _exchanged(
    room: KeptRoom, free: Mapping[str, Floats], wanted: Mapping[str, Floats | int], ends_s: Floats
) -> tuple[KeptRoom, dict[str, Floats]]:
    """Return the room and the free resources after *wanted* has replaced *room* on the waiting nodes where it fits."""
    available = {name: amounts + room.amounts[name] for name, amounts in free.items()}
    is_granted = ends_s > 0
    for name, amount in wanted.items():
        is_granted &= np.maximum(available[name], 0) >= amount  # a node may be overcommitted in another resource
    amounts = {name: np.where(is_granted, wanted.get(name, 0), room.amounts[name]) for name in free}
    left = {name: available[name] - amounts[name] for name in free}
    return KeptRoom(room.daemon, np.where(is_granted, ends_s, room.ends_s), amounts), left


def _has_any(room: KeptRoom, is_short: Mapping[str, NDArray[np.bool_]]) -> NDArray[np.bool_]:
    """Return True for each node on which the room includes a resource that is short."""
    return np.asarray(np.any([is_short[name] & (amounts > 0) for name, amounts in room.amounts.items()], axis=0))
