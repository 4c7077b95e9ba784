"""`DeviceRivals`: the foreign pods that wait for devices, and the devices that their scheduler could give them.

For example, a slice has four free devices, and Berth has chosen the last. Three waiting pods of one device each would
get the first three, so they are no rivals. Four such pods are, and so is one pod that asks for four.

A pod that waits for its volume has got its devices already, but its scheduler writes them only afterwards. Berth
assumes the allocation that it foresees for such a pod, so that its own pods go elsewhere.
"""

from collections.abc import Iterator, Sequence
from itertools import chain, takewhile
from typing import NamedTuple

from berth.api.device_ledger import DeviceLedger
from berth.api.dra import ResourceClaim
from berth.api.meta import PodUid
from berth.core.cluster.pods import PodInfo
from berth.core.framework.group_interface import AllocatorPlugin
from berth.core.framework.status import PluginError
from berth.core.plugins.dynamic_resources.claims import find_claims
from berth.core.plugins.dynamic_resources.extended_resources import may_be_devices
from berth.core.queueing.rooms.kept_out import suits
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.beside.foreign_pods import (
    FILTERING_S,
    OPEN_S,
    ForeignPods,
    is_ready,
    needs_devices,
    verdict_of,
)
from berth.core.scheduling.beside.one_node import free_on, lacks
from berth.core.scheduling.beside.pace import Pace


class _Waiting(NamedTuple):
    pod: PodInfo
    arrival_s: float


class DeviceRivals:
    """Follows the pending foreign pods that ask for devices.

    Attributes:
        just_written: our allocations that other schedulers may not have seen yet, by the pod that waits with them.
    """

    def __init__(self, parts: Parts, foreign: ForeignPods, pace: Pace, ledger: DeviceLedger) -> None:
        self._parts = parts
        self._cluster = parts.cluster
        self._claims = parts.cluster.device_claims
        self._foreign = foreign
        self._pace = pace
        self._ledger = ledger
        self._by_spec: dict[bytes, dict[PodUid, _Waiting]] = {}
        self._spec_of: dict[PodUid, bytes] = {}
        self._assumed: dict[PodUid, list[ResourceClaim]] = {}
        self.just_written: dict[PodUid, Sequence[ResourceClaim]] = {}

    # -- changes ----------------------------------------------------------------------------------------------------

    def pod_waits(self, pod: PodInfo) -> None:
        known = self._remove(pod.uid)
        if is_ready(pod) and (pod.pod.spec.resource_claims or any(map(may_be_devices, pod.asked))):
            arrival_s = known.arrival_s if known else self._parts.tasks.now_s
            self._spec_of[pod.uid] = pod.spec_template
            self._by_spec.setdefault(pod.spec_template, {})[pod.uid] = _Waiting(pod, arrival_s)

    def pod_left(self, uid: PodUid) -> None:
        self._remove(uid)
        self.forget(uid)

    def assume(self, pod: PodInfo, row: int) -> None:
        """Assume the devices of a foreign pod that waits on a node for its volume."""
        if needs_devices(self._cluster, pod) and (allocator := self._allocator()):
            try:
                self._assumed[pod.uid] = allocator.foresee(row, [[pod]], self._unseen(), ())
            except PluginError:  # a faulty slice gives no pod a device; the attempts of our pods report it
                return
            for claim in self._assumed[pod.uid]:
                self._claims.assume_allocation(claim)

    def forget(self, uid: PodUid) -> None:
        for claim in self._assumed.pop(uid, ()):
            self._claims.forget_allocation(claim.metadata.uid)

    def _remove(self, uid: PodUid) -> _Waiting | None:
        if (spec := self._spec_of.pop(uid, None)) is None:
            return None
        known = self._by_spec[spec].pop(uid)
        if not self._by_spec[spec]:
            del self._by_spec[spec]
        return known

    # -- questions --------------------------------------------------------------------------------------------------

    def assumed(self) -> list[ResourceClaim]:
        return list(chain(*self._assumed.values()))

    def any_waits(self, free_since_s: float) -> bool:
        """Say whether a foreign pod may still take a device that its scheduler has seen free since that time."""
        now_s = self._parts.tasks.now_s
        lines = self._by_spec.values()
        return any(self._is_undecided(waiting, free_since_s, now_s) for line in lines for waiting in line.values())

    def could_take(self, ours: Sequence[ResourceClaim], row: int, chosen_s: float, came_by_s: float) -> bool:
        """Say whether foreign pods could get the devices that Berth chose at *chosen_s*. In doubt, they could."""
        allocator = self._allocator()
        if allocator is None or not self._by_spec:
            return False
        stopwatch = self._parts.observer.stopwatch
        end_s = stopwatch() + FILTERING_S
        is_local = all(map(self._ledger.is_local, ours))
        free = free_on(self._cluster.table, row, without=self._foreign.unseen_on(row))
        is_late = False

        def rivals_in(line: dict[PodUid, _Waiting]) -> Iterator[PodInfo]:
            nonlocal is_late
            for waiting in line.values():
                if not self._is_undecided(waiting, chosen_s, came_by_s):
                    continue
                if is_late := stopwatch() >= end_s:
                    return
                if not is_local or self._may_go_to(waiting.pod, row, free):
                    yield waiting.pod

        lines = takewhile(lambda _: not is_late, map(rivals_in, self._by_spec.values()))
        theirs = allocator.foresee(row, lines, self._unseen(), ours)
        unwritten = [*theirs, *self._unseen()] if theirs else []
        return is_late or any(self._ledger.collisions(claim, unwritten) for claim in ours)

    def _is_undecided(self, waiting: _Waiting, chance_s: float, came_by_s: float) -> bool:
        """Say whether a pod's scheduler may be about to give it a device that has been free since *chance_s*.

        A pod that came later has had its chance once it is unschedulable. So new pods that fit nowhere prolong no wait.
        """
        pod = waiting.pod.pod
        name = pod.spec.scheduler_name
        is_tried = verdict_of(pod) is not None
        if pod.uid in self._assumed or not (
            self._foreign.is_foreign(pod) and needs_devices(self._cluster, waiting.pod)
        ):
            return False
        if waiting.arrival_s > came_by_s or not (is_tried or name in self._foreign.at_work()):
            return False
        if waiting.arrival_s <= chance_s and not self._pace.has_declined(name, chance_s):
            return True
        is_in_hand = self._cluster.is_assumed(pod.uid) or not (is_tried or find_claims(pod, self._claims)[1])
        since_s = max(waiting.arrival_s, chance_s) if self._cluster.is_assumed(pod.uid) else waiting.arrival_s
        return is_in_hand and (self._parts.tasks.now_s < since_s + OPEN_S or self._pace.is_behind(name, since_s))

    def _may_go_to(self, pod: PodInfo, row: int, free: dict[str, int]) -> bool:
        table = self._cluster.table
        if placed := self._cluster.placed(pod.uid):
            return placed.node_name == table.name(row)
        return suits(table, row, pod) and not lacks(self._cluster, free, pod)

    def _unseen(self) -> list[ResourceClaim]:
        """Return our allocations that other schedulers may not know, each as the allocator counts it."""
        written = filter(None, map(self._claims.current, chain(*self.just_written.values())))
        ours = {claim.metadata.uid: claim for claim in (*written, *self._claims.pending_allocations())}
        for claim in self.assumed():
            ours.pop(claim.metadata.uid, None)
        return list(ours.values())

    def _allocator(self) -> AllocatorPlugin | None:
        return next(
            (plugin for profile in self._parts.profiles.by_name.values() for plugin in profile.allocators), None
        )
