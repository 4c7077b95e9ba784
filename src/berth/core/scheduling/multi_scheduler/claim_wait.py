"""Delays a pod's DRA allocation and binding, so that another scheduler does not allocate the same devices.

Before Berth writes the allocation, the pod waits while foreign pods could get its devices. If a foreign pod does,
Berth's pod is requeued. After the write, the pod waits until the watch shows the allocation, and until the other
scheduler has had time to write its in-flight decisions. Each of these three waits times out after about 30 s.
But a wait for a foreign pod continues while that pod may have a write in its scheduler's backlog.

Each wait is for a closed set of pods, so that a stream of new ones cannot starve Berth's pod. A pod that arrives too
late for the wait before the write may get the same device. The wait after the write then prevents Berth's binding.
"""

import math
from collections.abc import Callable, Sequence
from typing import Final

from berth.api.allocation_conflicts import DeviceLedger, taken_devices
from berth.api.dra import ResourceClaim
from berth.api.meta import PodUid
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM
from berth.core.plugins.dynamic_resources.claims import collision_text
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.device_competitors import DeviceCompetitors, Scope
from berth.core.scheduling.multi_scheduler.foreign_pods import OPEN_S, on_resources_taken
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import LONGEST_WAIT_S, ForeignSchedulerLag, pause_after
from berth.core.scheduling.waiting.wait_report import WaitReports

_TAKEN: Final = "its devices were taken by another scheduler meanwhile"
_NOT_SHOWN: Final = "the watch of ResourceClaims does not show the allocation of its devices"


class ClaimWait:
    """Delays one assumed pod before and after its DRA allocation is written, to avoid a double allocation.

    Another scheduler cannot see the devices that Berth has chosen until the write, and may choose the same ones.
    Implements `AllocationWait`.
    """

    def __init__(
        self,
        core: CoreState,
        competitors: DeviceCompetitors,
        ledger: DeviceLedger,
        lag: ForeignSchedulerLag,
        reports: WaitReports,
        pod: PodInfo,
    ) -> None:
        self._core = core
        self._cluster = core.cluster
        self._tasks = core.tasks
        self._competitors = competitors
        self._ledger = ledger
        self._lag = lag
        self._reports = reports
        self._pod = pod
        self._start_s = core.tasks.now_s

    async def before_write(self, claims: Sequence[ResourceClaim]) -> str:
        """Delay writing the allocations of *claims* while another scheduler could give the same devices to its pods.

        Return a failure reason, or "" to proceed. Pods that arrive after the first `OPEN_S` seconds count only in a
        backlog, and only if they arrive while Berth waits for the earlier ones.
        """
        scope = Scope(self._start_s, self._start_s + OPEN_S)
        reason = await self._wait_for_competitors(claims, scope)
        if not reason:
            later = scope._replace(backlog_came_by_s=self._tasks.now_s, has_timed_out=True)
            reason = await self._wait(claims, lambda: not self._has_competitor(claims, later))
        row = self._cluster.table.row_of(self._pod.pod.spec.node_name)
        if not reason and row is not None and self._tasks.now_s >= self._start_s + LONGEST_WAIT_S:
            self._competitors.mark_stuck(row, self._start_s)
        return reason

    async def after_write(self, claims: Sequence[ResourceClaim]) -> str:
        """After writing the allocations of *claims*, wait until another scheduler's conflicting one would be visible.

        Return a failure reason, or "" if the pod may be bound. The wait also covers claims that an earlier attempt
        allocated, possibly a moment ago, unless a bound pod already uses them.
        """
        claims = [claim for claim in claims if taken_devices(claim) and not self._has_bound_user(claim)]
        if not claims:
            return ""
        self._competitors.just_written[self._pod.uid] = claims
        timeout_at_s = self._tasks.now_s + LONGEST_WAIT_S
        try:
            reason = await self._wait(
                claims, lambda: all(map(self._is_shown, claims)) or self._tasks.now_s >= timeout_at_s
            )
            seen_s = self._tasks.now_s + self._lag.lag_s
            if not reason:
                reason = await self._wait_for_competitors(claims, Scope(self._start_s, seen_s), at_least_until_s=seen_s)
        finally:
            self._competitors.just_written.pop(self._pod.uid, None)
        return reason or ("" if all(map(self._is_shown, claims)) else _NOT_SHOWN)

    async def _wait_for_competitors(
        self, claims: Sequence[ResourceClaim], scope: Scope, at_least_until_s: float = -math.inf
    ) -> str:
        timeout_at_s = self._tasks.now_s + LONGEST_WAIT_S

        def is_over() -> bool:
            now_s = self._tasks.now_s
            if now_s < at_least_until_s:
                return False
            return not self._has_competitor(claims, scope._replace(has_timed_out=now_s >= timeout_at_s))

        return await self._wait(claims, is_over)

    async def _wait(self, claims: Sequence[ResourceClaim], is_over: Callable[[], bool]) -> str:
        """Poll until *is_over*, and return "". If the pod loses its devices first, return the reason."""
        tasks = self._tasks
        start_s = tasks.now_s
        with self._reports.waiting(self._pod):
            while not (reason := self._loss(claims)):
                if is_over():
                    return ""
                names = self._competitors.scheduler_names(self._pod, self._start_s)
                self._reports.report_if_long(self._pod, start_s, "devices", names)
                await tasks.sleep_until(tasks.now_s + pause_after(tasks.now_s - start_s))
        on_resources_taken(self._cluster, self._pod, tasks.now_s)
        return reason

    def _loss(self, claims: Sequence[ResourceClaim]) -> str:
        for claim in claims:
            if claim.metadata.uid in self._cluster.device_claims.collided:
                return collision_text(claim)
            if self._ledger.collisions(claim, self._competitors.assumed()):
                return _TAKEN
        return ""

    def _has_competitor(self, claims: Sequence[ResourceClaim], scope: Scope) -> bool:
        row = self._cluster.table.row_of(self._pod.pod.spec.node_name)
        return row is not None and self._competitors.could_take(claims, row, scope)

    def _is_shown(self, claim: ResourceClaim) -> bool:
        shown = self._cluster.objects.get(RESOURCE_CLAIM, claim.metadata.name, claim.metadata.namespace)
        return taken_devices(shown) == taken_devices(claim)

    def _has_bound_user(self, claim: ResourceClaim) -> bool:
        users = (self._cluster.placed(PodUid(consumer.uid)) for consumer in claim.status.reserved_for)
        return any(user and not user.assumed for user in users)
