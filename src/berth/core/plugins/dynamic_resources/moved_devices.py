"""`MovedDevices`: searches for devices in a what-if, where removed pods have released theirs and added pods take some.

A node has two GPUs. The pod a holds one, and the pod n is nominated for the node. A new pod finds no GPU, because n
takes the free one first. If preemption removes a, the new pod gets the GPU of a.

kube-scheduler does neither, so this concerns only the pods of queues, and the stand-ins that keep room for a gang.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.api.dra import ResourceClaim
from berth.api.pod import Pod
from berth.core.cluster.node_view import NodeView
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stand_ins import StandIn
from berth.core.framework.handle import Handle
from berth.core.plugins.dynamic_resources.allocator import INVALID_POOLS, NO_DEVICES, Allocator
from berth.core.plugins.dynamic_resources.allocator_types import ClaimRequests

UnallocatedClaims = Callable[[PodInfo, int], Sequence[ResourceClaim]]
"""Returns the claims that would be allocated for a pod on the node in a row."""


class _Movable(NamedTuple):
    """A pod that holds or needs devices. *position* is its index in `NodeView.signs`."""

    position: int
    uid: str
    held: Sequence[ResourceClaim]
    needed: ClaimRequests | None


def promises_devices(handle: Handle, nominated: Pod) -> bool:
    """Say whether the nomination of a pod keeps devices for it."""
    return isinstance(nominated, StandIn) or handle.cluster.preemptions.policy.has_queue(nominated)


class MovedDevices:
    """Corrects the results of real nodes for the pods that a what-if has moved."""

    def __init__(self, handle: Handle, allocator: Allocator, unallocated: UnallocatedClaims) -> None:
        self._handle = handle
        self._cluster = handle.cluster
        self._allocator = allocator
        self._unallocated = unallocated

    def correct(self, results: NDArray[np.int32], wanted: ClaimRequests, nodes: NodeView, *, frees: bool) -> None:
        """Change the *results* of `Allocator.evaluate` in place. Removed pods release devices only with *frees*."""
        if not frees and not self._cluster.nominations:
            return
        by_row: dict[int, list[_Movable]] = nodes.from_movable((MovedDevices, wanted.key), lambda _: {}, by_family=True)
        signs = nodes.signs()
        own = {each.metadata.uid for each in wanted.claims}
        classes = _classes(wanted)
        for index in np.flatnonzero(results != INVALID_POOLS if frees else results >= 0).tolist():
            row = nodes.rows.item(index)
            if row not in by_row:
                movable = (self._movable(position, pod, row, classes) for position, pod in nodes.movable_on(index))
                by_row[row] = list(filter(None, movable))
            promised = _distinct([it.needed for it in by_row[row] if it.needed and signs[it.position] > 0], own)
            removed = [each for each in by_row[row] if frees and signs[each.position] < 0]
            uids = {each.uid for each in removed}
            held = {claim.metadata.uid: claim for each in removed for claim in each.held}.values()
            released = [claim for claim in held if all(each.uid in uids for each in claim.status.reserved_for)]
            if promised or (released and results[index] < 0):
                fits = self._allocator.fits_after(row, released, (*promised, wanted))
                results[index] = 0 if fits else NO_DEVICES

    def _movable(self, position: int, pod: PodInfo, row: int, classes: set[str]) -> _Movable | None:
        """Return None for a pod that has nothing to do with devices, or needs only those of other *classes*."""
        if pod.pod.spec.node_name:
            held = self._cluster.device_claims.reserved_for(pod.uid)
            return _Movable(position, pod.uid, held, None) if held else None
        if not promises_devices(self._handle, pod.pod) or not (claims := self._unallocated(pod, row)):
            return None
        needed = self._allocator.requests_of(claims)
        return None if classes.isdisjoint(_classes(needed)) else _Movable(position, pod.uid, (), needed)


def _classes(wanted: ClaimRequests) -> set[str]:
    return {each.spec.device_class_name for claim in wanted.requests for request in claim for each in request}


def _distinct(promised: Sequence[ClaimRequests], own: set[str]) -> list[ClaimRequests]:
    """Leave out the requests whose claims are all shared with the pod itself, or with earlier ones."""
    seen = set(own)
    found = []
    for each in promised:
        uids = {claim.metadata.uid for claim in each.claims}
        if not uids <= seen:
            found.append(each)
        seen |= uids
    return found
