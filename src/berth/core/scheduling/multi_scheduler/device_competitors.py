"""Predicts which DRA devices another scheduler could allocate to its pending pods.

For example, a ResourceSlice has 4 free devices, and Berth has chosen the last. Three foreign pods of 1 device each
would get the first three, so they do not compete with Berth's pod. Four such pods compete, and so does one pod that
requests 4.

Berth waits up to `LONGEST_WAIT_S` for a competitor, even if its scheduler seems to have caught up. The competitor needs
up to four writes: nomination, finalizer, allocation and binding. Each write queues behind that scheduler's other
requests, so a result for a later pod does not prove that the competitor is done.

While that scheduler has a backlog, the wait has no time limit, and lasts until each competitor is *stuck*: gated,
without its claims, rejected since the device became free, or overtaken. `ForeignBacklogs` decides the last two.

A foreign pod that waits for a volume already has devices, but its scheduler writes the allocation only afterwards.
Berth assumes the predicted allocation in its cache, so that its own pods use other devices.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from itertools import chain, takewhile
from typing import NamedTuple

from berth.api.allocation_conflicts import DeviceLedger, taken_devices
from berth.api.dra import ResourceClaim
from berth.api.meta import PodUid
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.slots import matches_node_constraints
from berth.core.framework.group_interface import AllocatorPlugin
from berth.core.framework.status import PluginError
from berth.core.plugins.dynamic_resources.claims import find_claims
from berth.core.plugins.dynamic_resources.extended_resources import may_be_devices
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.foreign_backlogs import ForeignBacklogs
from berth.core.scheduling.multi_scheduler.foreign_pods import ForeignPods, is_ready, needs_devices, verdict_of
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import LONGEST_WAIT_S, ForeignSchedulerLag
from berth.core.scheduling.multi_scheduler.node_contest import FILTERING_S
from berth.core.search.nodes.single_node_check import free_on, lacks


class _Waiting(NamedTuple):
    pod: PodInfo
    arrival_s: float
    is_tried: bool
    was_listed: bool  # the pod was unschedulable when Berth first saw it, so it may have been requeued unseen
    nominated_s: float  # when the pod was last nominated; zero if never


class Scope(NamedTuple):
    """Selects the pending pods of other schedulers that count as competitors for a device.

    Attributes:
        free_s: since when the device has been free, at the latest.
        came_by_s: pods that arrive or are requeued later do not count. Otherwise a stream of unschedulable pods would
            prolong a wait for ever.
        backlog_came_by_s: pods that arrive by this time count too if they are in a backlog, because their scheduler may
            have given them the device long before that shows.
        has_timed_out: True if only pods in a backlog count.
    """

    free_s: float
    came_by_s: float = math.inf
    backlog_came_by_s: float = -math.inf
    has_timed_out: bool = False


class DeviceCompetitors:
    """Tracks the pending pods of other schedulers that request DRA devices.

    Attributes:
        just_written: Berth's allocations that other schedulers may not have seen yet, by the UID of Berth's pod.
    """

    def __init__(
        self,
        core: CoreState,
        foreign: ForeignPods,
        lag: ForeignSchedulerLag,
        backlogs: ForeignBacklogs,
        ledger: DeviceLedger,
    ) -> None:
        self._core = core
        self._cluster = core.cluster
        self._claims = core.cluster.device_claims
        self._foreign = foreign
        self._lag = lag
        self._backlogs = backlogs
        self._ledger = ledger
        self._by_spec: dict[bytes, dict[PodUid, _Waiting]] = {}
        self._spec_of: dict[PodUid, bytes] = {}
        self._assumed: dict[PodUid, list[ResourceClaim]] = {}
        self._stuck: set[PodUid] = set()
        self._have_bound: set[str] = set()  # scheduler names
        self._requeued_s = -math.inf
        # Predictions are skipped after a timeout, since the next one would time out too.
        self._in_doubt_until_s = 0.0
        self.just_written: dict[PodUid, Sequence[ResourceClaim]] = {}

    # -- changes ----------------------------------------------------------------------------------------------------

    def pod_waits(self, pod: PodInfo) -> None:
        known = self._remove(pod.uid)
        if is_ready(pod) and (pod.pod.spec.resource_claims or any(map(may_be_devices, pod.asked))):
            arrival_s = known.arrival_s if known else self._core.tasks.now_s
            self._spec_of[pod.uid] = pod.spec_template
            is_tried = verdict_of(pod.pod) is not None
            was_listed = known.was_listed if known else is_tried
            nominated_s = known.nominated_s if known else 0.0
            if known and pod.pod.status.nominated_node_name not in ("", known.pod.pod.status.nominated_node_name):
                nominated_s = self._core.tasks.now_s
            self._by_spec.setdefault(pod.spec_template, {})[pod.uid] = _Waiting(
                pod, arrival_s, is_tried, was_listed, nominated_s
            )

    def claim_changed(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        if taken_devices(old) and not taken_devices(new):
            self.note_retry_event()

    def note_retry_event(self) -> None:
        """Record a cluster change that makes other schedulers retry their unschedulable pods."""
        self._requeued_s = self._core.tasks.now_s

    def note_bound_pod(self, scheduler_name: str) -> None:
        """Record that a scheduler's name is no typo, even if Berth has just started or that scheduler was long idle."""
        self._have_bound.add(scheduler_name)

    def mark_stuck(self, row: int, chosen_s: float) -> None:
        """Stop waiting for other schedulers' pods that could have taken a node's DRA devices, but are still pending.

        *row* is the node's index in the node table. Call this when Berth's wait for these pods times out. They have
        been pending since *chosen_s*, when Berth chose its devices, so something else must be blocking them.
        """
        allocator = self._allocator()
        stopwatch = self._core.observer.stopwatch
        end_s = stopwatch() + FILTERING_S
        batches = (
            (waiting.pod for uid, waiting in batch.items() if waiting.arrival_s <= chosen_s and uid not in self._stuck)
            for batch in self._by_spec.values()
            if stopwatch() < end_s
        )
        for pods in map(list, self._suitable(batches, row)):
            if allocator and allocator.foresee(row, [pods[:1]], self._unseen(), ()):
                self._stuck.update(pod.uid for pod in pods)

    def pod_left(self, uid: PodUid) -> None:
        self._remove(uid)
        self._stuck.discard(uid)
        self.forget(uid)

    def assume(self, pod: PodInfo, row: int) -> None:
        """Assume in the cache the DRA devices that another scheduler has probably chosen for *pod*.

        That scheduler is binding the pod to the node with the index *row*, and writes the allocation only once the
        pod's volume is ready. The assumption keeps Berth's pods off those devices meanwhile.
        """
        is_credible = pod.pod.spec.scheduler_name in self._foreign.active_schedulers() and matches_node_constraints(
            self._cluster.table, row, pod
        )
        if is_credible and needs_devices(self._cluster, pod) and (allocator := self._allocator()):
            try:
                self._assumed[pod.uid] = allocator.foresee(row, [[pod]], self._unseen(), ())
            # An invalid ResourceSlice provides no devices; Berth's own attempts report the error.
            except PluginError:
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

    # -- queries ----------------------------------------------------------------------------------------------------

    def assumed(self) -> list[ResourceClaim]:
        return list(chain(*self._assumed.values()))

    def any_waits(self, claim: ResourceClaim, free_since_s: float) -> bool:
        """Return True if another scheduler may be about to give the devices of *claim* to one of its pending pods.

        *free_since_s* is the time since which the devices look free to that scheduler.
        """
        row = self._cluster.table.row_of(self._ledger.node_of([claim]))
        return any(self._suitable(self._undecided(Scope(free_since_s)), row))

    def could_take(self, ours: Sequence[ResourceClaim], row: int, scope: Scope) -> bool:
        """Return True if another scheduler could give its pending pods the DRA devices that Berth has chosen.

        *ours* has the claims with these devices. If the prediction runs out of time, the result is True.
        """
        allocator = self._allocator()
        suitable = list(self._suitable(self._undecided(scope), row if self._ledger.node_of(ours) else None))
        if allocator is None or not suitable:
            return False
        now_s = self._core.tasks.now_s
        if now_s < self._in_doubt_until_s:
            return True
        stopwatch = self._core.observer.stopwatch
        end_s = stopwatch() + FILTERING_S

        def has_time(_: object) -> bool:
            if stopwatch() >= end_s:
                self._in_doubt_until_s = now_s + self._lag.lag_s
            return now_s >= self._in_doubt_until_s

        unseen = self._unseen()
        lines = (takewhile(has_time, batch) for batch in takewhile(has_time, suitable))
        theirs = allocator.foresee(row, lines, unseen, ours)
        if now_s < self._in_doubt_until_s:
            return True
        return bool(theirs) and any(self._ledger.collisions(claim, [*theirs, *unseen]) for claim in ours)

    def scheduler_names(self, pod: PodInfo, free_since_s: float) -> Iterator[str]:
        """Yield the schedulers of the pending pods that may be about to get a DRA device on the node of *pod*."""
        row = self._cluster.table.row_of(pod.pod.spec.node_name)
        for batch in self._suitable(self._undecided(Scope(free_since_s)), row):
            yield next(batch).pod.spec.scheduler_name

    def _undecided(self, scope: Scope) -> Iterator[Iterator[PodInfo]]:
        """Yield other schedulers' pending pods that may be about to get a freed DRA device, grouped by identical spec.

        An unschedulable pod that arrived after the device became free is omitted, because it was tried while the device
        was free.
        """
        chance_s = scope.free_s
        has_backlog = self._backlogs.exist()
        active = self._foreign.active_schedulers() | self._have_bound
        has_declined = cache(lambda name: self._lag.has_declined(name, chance_s))

        def is_undecided(waiting: _Waiting) -> bool:
            name = waiting.pod.pod.spec.scheduler_name
            if waiting.pod.uid in self._assumed:
                return False
            if has_backlog and self._is_in_backlog(waiting, scope):
                return True
            if scope.has_timed_out or waiting.arrival_s > scope.came_by_s or not (waiting.is_tried or name in active):
                return False
            is_requeued = waiting.arrival_s <= chance_s and not has_declined(name)
            return is_requeued or self._is_being_tried(waiting, chance_s)

        for batch in self._by_spec.values():
            sample = next(iter(batch.values())).pod
            if self._foreign.is_foreign(sample.pod) and needs_devices(self._cluster, sample):
                yield (waiting.pod for waiting in batch.values() if is_undecided(waiting))

    def _is_in_backlog(self, waiting: _Waiting, scope: Scope) -> bool:
        if waiting.arrival_s > max(scope.came_by_s, scope.backlog_came_by_s):
            return False
        requeued_s = min(self._requeued_s, scope.came_by_s)
        return self._backlogs.may_hide_write_for(waiting.pod.uid, requeued_s) and self._has_claims(waiting)

    def _has_claims(self, waiting: _Waiting) -> bool:
        return not find_claims(waiting.pod.pod, self._claims, of_groups=True)[1]

    def _is_being_tried(self, waiting: _Waiting, chance_s: float) -> bool:
        """Return True if another scheduler may be allocating DRA devices for this pending pod at the moment.

        That is presumed if the pod's claims exist, and the pod was recently created, requeued or given a node.
        *chance_s* is the time at which a device became free.
        """
        if self._cluster.is_assumed(waiting.pod.uid):
            since_s = max(waiting.arrival_s, waiting.nominated_s, chance_s)
        elif not waiting.is_tried:
            since_s = waiting.arrival_s
        # The pod was tried while devices were free, and got none.
        elif waiting.pod.uid in self._stuck or waiting.arrival_s > chance_s:
            return False
        elif self._requeued_s > max(waiting.arrival_s, chance_s - LONGEST_WAIT_S):
            since_s = chance_s
        elif waiting.was_listed:
            since_s = waiting.arrival_s
        else:
            return False
        return self._core.tasks.now_s < since_s + LONGEST_WAIT_S and self._has_claims(waiting)

    def _suitable(self, batches: Iterable[Iterator[PodInfo]], row: int | None) -> Iterator[Iterator[PodInfo]]:
        """Yield those *batches* of identical pending pods that could run on the node with the index *row*.

        Only node constraints, such as the node selector, and resource requests are checked. The resources of assumed
        pods count as free, and pods that are assumed on another node are omitted. If *row* is None, all batches are
        yielded that have any pod.
        """
        table = self._cluster.table
        on_node = {} if row is None else table.pods(row)
        assumed = [pod for uid, pod in on_node.items() if self._cluster.is_assumed(uid)]
        free = {} if row is None else free_on(table, row, without=assumed)
        for batch in batches:
            pods = (pod for pod in batch if row is None or pod.uid in on_node or not self._cluster.is_assumed(pod.uid))
            first = next(pods, None)
            if first is None or lacks(self._cluster, free, first):
                continue
            if row is None or matches_node_constraints(table, row, first):
                yield chain([first], pods)

    def _unseen(self) -> list[ResourceClaim]:
        """Return the claims that Berth is allocating or has just allocated, which other schedulers may not see."""
        written = filter(None, map(self._claims.current, chain(*self.just_written.values())))
        ours = {claim.metadata.uid: claim for claim in (*written, *self._claims.pending_allocations())}
        for claim in self.assumed():
            ours.pop(claim.metadata.uid, None)
        return list(ours.values())

    def _allocator(self) -> AllocatorPlugin | None:
        return next((plugin for profile in self._core.profiles.by_name.values() for plugin in profile.allocators), None)
