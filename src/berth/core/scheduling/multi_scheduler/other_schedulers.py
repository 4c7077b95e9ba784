"""The interface through which event handlers, bindings and preemptions coordinate with other schedulers."""

from collections.abc import Sequence
from functools import partial
from itertools import chain
from typing import Final

from berth.api.allocation_conflicts import DeviceLedger
from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.virtual_pods import VirtualPod
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME_CLAIM, RESOURCE_CLAIM, RESOURCE_SLICE
from berth.core.framework.profile import Profile
from berth.core.framework.status import SUCCESS, Status
from berth.core.queueing.entries import QueueEntry
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import Task
from berth.core.scheduling.multi_scheduler.binding_wait import BindingWait
from berth.core.scheduling.multi_scheduler.claim_wait import ClaimWait
from berth.core.scheduling.multi_scheduler.device_collisions import Collisions
from berth.core.scheduling.multi_scheduler.device_competitors import DeviceCompetitors
from berth.core.scheduling.multi_scheduler.foreign_backlogs import ForeignBacklogs
from berth.core.scheduling.multi_scheduler.foreign_bindings import ForeignBindings
from berth.core.scheduling.multi_scheduler.foreign_pods import (
    ForeignPods,
    exclude_each_other,
    needs_devices,
    on_resources_taken,
)
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import LONGEST_WAIT_S, ForeignSchedulerLag, pause_after
from berth.core.scheduling.multi_scheduler.placeholders import Placeholders
from berth.core.scheduling.multi_scheduler.starved_pods import StarvedPods
from berth.core.scheduling.waiting.wait_report import WaitReports

_POLL_S: Final = 0.02  # how long PreBind may wait for a volume before the pod gets a placeholder


class OtherSchedulers:
    """Tracks the other schedulers that use the same nodes, and protects Berth's placements from them."""

    def __init__(self, core: CoreState) -> None:
        self._cluster = core.cluster
        self._tasks = core.tasks
        self._is_live = core.settings.shares_nodes
        lag = ForeignSchedulerLag(core.tasks.clock)
        self._backlogs = ForeignBacklogs(core.tasks.clock)
        self._foreign = ForeignPods(core, lag)
        self._starved = StarvedPods(core, self._foreign)
        self.placeholders = Placeholders(core, self._foreign, self._starved, lag)
        ledger = DeviceLedger(shares_hold_counters=core.features.behaviours.dra_shares_hold_counters)
        self._device_competitors = DeviceCompetitors(core, self._foreign, lag, self._backlogs, ledger)
        self.waits = WaitReports(core)
        self.binding_wait = BindingWait(core, self._foreign, self.placeholders, lag, self.waits)
        self._bindings = ForeignBindings(
            core, self._foreign, self._backlogs, self._device_competitors, self.binding_wait.on_foreign_pod
        )
        if self._is_live:
            claim_wait = partial(ClaimWait, core, self._device_competitors, ledger, lag, self.waits)
            core.cluster.device_claims.are_shared = self._are_known
            core.cluster.device_claims.wait_for_others = lambda pod: claim_wait(pod) if self._are_known() else None
            collisions = Collisions(core, self._device_competitors, ledger, lag)
            core.cluster.device_claims.abandoned = collisions.abandoned
            feed = core.cluster.objects.feed
            feed(PERSISTENT_VOLUME_CLAIM).follow(self._bindings.claim_changed)
            feed(RESOURCE_SLICE).follow(ledger.slice_changed)
            feed(RESOURCE_SLICE).follow(lambda _old, _new: self._device_competitors.note_retry_event())
            feed(RESOURCE_CLAIM).follow(self._backlogs.claim_changed)
            feed(RESOURCE_CLAIM).follow(collisions.claim_changed)
            feed(RESOURCE_CLAIM).follow(self._device_competitors.claim_changed)

    @property
    def may_compete(self) -> bool:
        """True while a pod of another scheduler is pending or expected soon, so that a binding may have to wait for it.

        This is always False in a simulation, where no other scheduler runs concurrently.
        """
        return bool(self._foreign)

    @property
    def exist(self) -> bool:
        """True if another scheduler uses the nodes, even if it has no pending pod at the moment."""
        return self._is_live and bool(self._foreign or self._foreign.active_schedulers())

    def _are_known(self) -> bool:
        """Return True if another scheduler seems to run. A pod with a mistyped scheduler name is no evidence of one."""
        return bool(self._foreign.active_schedulers() or self._foreign.waiting())

    def pod_waits(self, pod: Pod) -> None:
        """Handle an added or updated pending pod of another scheduler. Its nomination must already be in the cache."""
        if not self._is_live:
            return
        info = self._cluster.info(pod)
        self._backlogs.pod_waits(pod)
        self._bindings.pod_waits(info)
        self._device_competitors.pod_waits(info)
        if self._foreign.update(info):
            self._starved.foreign_pod_waits(pod.priority)
        if (nominated := self._cluster.nominations.info_of(pod.uid)) is not None:
            self.binding_wait.on_foreign_pod(nominated, pod.status.nominated_node_name)
        if self._cluster.nominations or self._starved:
            self.placeholders.check_soon()

    def pod_deleted(self, pod: Pod) -> None:
        """Handle the deletion of a pending pod or a placeholder pod."""
        self._pod_left(pod)
        self.placeholders.deleted(pod)

    def _pod_left(self, pod: Pod) -> None:
        self._foreign.remove(pod.uid)
        self._bindings.pod_left(pod)
        self._backlogs.pod_left(pod.uid)
        self._device_competitors.pod_left(pod.uid)

    def on_resources_freed(self, node_name: str, ended: PodInfo | None = None) -> None:
        if self._foreign:
            self._foreign.on_resources_freed(node_name)
            self._device_competitors.note_retry_event()
        if ended is not None:
            self._foreign.pod_ended(ended)
            self._starved.pod_ended(ended)

    def pod_terminates(self, pod: Pod) -> None:
        placed = self._cluster.placed(pod.uid) if self._starved else None
        if placed is not None and self._starved.pod_terminates(placed.info):
            self.placeholders.sync()

    def pod_bound(self, pod: Pod, *, was_pending: bool) -> None:
        """Handle a pod that the watch shows as bound for the first time. The pod must already be in the cache.

        *was_pending* is False if Berth did not know the pod as pending, for example because it was bound before
        startup.
        """
        is_foreign = self._is_live and self._foreign.is_foreign(pod)
        if is_foreign:
            self._foreign.note_priority(pod)
            self._device_competitors.note_bound_pod(pod.spec.scheduler_name)
        if not was_pending:
            return
        if is_foreign:
            self._foreign_pod_bound(pod)
        elif self._starved and (placed := self._cluster.placed(pod.uid)):
            self._starved.own_pod_bound(placed.info)
        self._pod_left(pod)
        self.placeholders.pod_bound(pod.uid)

    def _foreign_pod_bound(self, pod: Pod) -> None:
        self._foreign.was_bound(pod)
        self._backlogs.record_write(pod.uid, self._foreign.freed_s(pod.spec.node_name))
        if (placed := self._cluster.placed(pod.uid)) is None:
            return
        name = placed.node_name
        self.binding_wait.on_foreign_pod(placed.info, name)
        self._starved.foreign_pod_bound(placed.info)
        if self._starved:
            self.placeholders.check_soon()
        if not (waiting := (*self._cluster.nominations.pods_on(name), *self.binding_wait.pods_on(name))):
            return
        protected = self.placeholders.protected_from(pod.spec.scheduler_name, pod.priority, name)
        # A reservation without a placeholder looks free to the other scheduler. If it is used, our pod preempts again.
        has_unseen_reservation = any(isinstance(own.pod, VirtualPod) and own.uid not in protected for own in waiting)
        for own in waiting:
            is_protected = own.uid in protected and not has_unseen_reservation
            want_devices = needs_devices(self._cluster, own) and needs_devices(self._cluster, placed.info)
            if not is_protected or want_devices or exclude_each_other(self._cluster, own, placed.info):
                on_resources_taken(self._cluster, own, self._tasks.now_s)

    def attempt_failed(self, entry: QueueEntry) -> None:
        """Handle a failed attempt that preempts nothing: check whether another scheduler keeps taking the resources.

        If so, a gated placeholder pod reserves resources for the pod on a node. Gangs with several pending members are
        ignored.
        """
        if len(entry.members) == 1 and self.exist:
            since_s = entry.initial_attempt_timestamp_s or self._tasks.now_s
            if self._starved.attempt_failed(entry.info, since_s):
                self.placeholders.sync()
            elif self._starved:
                self.placeholders.check_soon()

    def binding_failed(self, uid: PodUid) -> None:
        if self._is_live:
            self._starved.binding_failed(uid)

    def reevaluate(self, pod: PodInfo, profile: Profile) -> Status:
        """Run the filters again for an assumed pod that has waited, if another scheduler uses the nodes."""
        return self.binding_wait.reevaluate(pod, profile) if self.exist else SUCCESS

    def keep_for_binding(self, pod: PodInfo) -> None:
        """Create placeholder pods that show an assumed pod's requests to other schedulers while its binding waits.

        The assumed members of the pod's group get placeholders too.
        """
        if self.exist:
            group = self._cluster.group_of(pod.pod)
            members = (each.info for each in group.placed.values() if each.assumed) if group else ()
            self.placeholders.keep_for_binding(chain([pod], members))

    async def keep_during(self, pre_bind: Task[Status], pod: PodInfo) -> None:
        """Reserve the resources of the assumed *pod* against other schedulers if its PreBind waits, as for a volume.

        The reservation is a gated placeholder pod that is nominated to the node. It is not created while the task
        *pre_bind* only waits for an API write, because a placeholder needs writes itself, or while it waits for other
        schedulers to allocate DRA devices.
        """
        start_s = self._tasks.now_s
        while not pre_bind.is_done:
            waited_s = self._tasks.now_s - start_s
            poll_s = _POLL_S if waited_s < LONGEST_WAIT_S else pause_after(waited_s)  # a backlog can last for long
            await self._tasks.sleep_until(self._tasks.now_s + poll_s)
            if not (pre_bind.is_done or pre_bind.awaits_write or pod.uid in self.waits.is_reported):
                self.keep_for_binding(pod)
                return

    async def protect_preemptors(self, nominated: Sequence[tuple[PodInfo, str]], victims: Sequence[PodInfo]) -> None:
        """Before an eviction, create and await placeholder pods that keep other schedulers off the freed resources.

        *nominated* has the preemptors and their node names. If another scheduler's victim has a controller, that
        scheduler is presumed to be running, because it will get the replacement pod.
        """
        if not self._is_live:
            return
        for each in victims:
            if self._foreign.is_foreign(each.pod) and each.pod.metadata.controller_uid:
                self._foreign.mark_active(each.pod.spec.scheduler_name)
        await self.placeholders.keep_before_evicting(nominated)

    def stop(self, *, has_successor: bool) -> None:
        self.placeholders.stop(has_successor=has_successor)
        self.binding_wait.stop()
