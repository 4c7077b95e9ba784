"""Reserves quota for a gang or pod that never fits under its queue's limit, because smaller jobs keep the queue full.

For example, a queue's limit is 16 GPUs, 16 jobs of 1 GPU run, and a gang has waited long for 12. The gang waits for the
12 jobs that are expected to finish first. Once the gang is within the limit, it can also get a reservation on nodes.
(In Kueue, "quota reservation" means something else: the quota of a workload that is being admitted.)

A gang that would not fit on empty nodes gets no reservation, because its queue would drain for nothing. An autoscaled
cluster is the exception: there the gang can trigger a scale-up only once it has its quota.

Pods over their limit get no scheduling attempts, so the periodic sync drives their reservations.

A job within the limit can reserve its queue's guarantee in the same way; see `guarantee_starvation`.
"""

import math
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Sequence
from functools import partial
from typing import Final, cast

import numpy as np

from berth.api.meta import PodUid
from berth.api.quotas import CLASS_RESOURCE_SUFFIX, is_by_model
from berth.core.batch.quotas.limits import QuotaRejection
from berth.core.batch.quotas.quotas import Rule, TenantQueue, quotas_of
from berth.core.batch.reservations.access import QuotaReservation
from berth.core.batch.reservations.starvation.guarantee_starvation import in_the_way_of_reclaim
from berth.core.batch.reservations.starvation.lifecycle import SHORTEST_PERIOD_S, Plan, ReservationLifecycle, WaitingJob
from berth.core.batch.reservations.starvation.node_search import ReservationNodeSearch
from berth.core.batch.reservations.starvation.quota_reservations import QuotaReservations, bounds_of
from berth.core.batch.reservations.starvation.reservations import (
    StarvationReservation,
    StarvationReservations,
)
from berth.core.batch.reservations.starvation.user_plugin_limits import is_refused_without, limiting_plugins
from berth.core.batch.reservations.waiting_jobs import StarvationWait, WaitingJobs
from berth.core.cluster.columns import Amounts
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import VictimRanks
from berth.core.cluster.table.node_view import MovablePods
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.queueing.sub_queues import GATED
from berth.core.scheduling.core_state import CoreState

_UNKNOWN_END_S: Final = 2**30  # from now; later than any deadline, and within the range of ranks


class QuotaReservationPlanner:
    """Sets quota aside for long-waiting jobs, so that smaller jobs cannot keep taking the quota that becomes free.

    Each tenant queue has at most one such reservation. The class implements `ReservationPlanner`.

    Attributes:
        sync_at_s: the time at which `sync` must run next.
    """

    def __init__(
        self,
        core: CoreState,
        starvation_reservations: StarvationReservations,
        lifecycle: ReservationLifecycle,
        waiting: WaitingJobs,
        rejections: Callable[[], list[QuotaRejection]],
    ) -> None:
        self._core = core
        self._rejections = rejections
        self._starvation_reservations = starvation_reservations
        self._waiting = waiting
        self._cluster = core.cluster
        self._quotas = quotas_of(core.cluster)
        self._reserved_quota = core.cluster.attached(QuotaReservations)
        self._lifecycle = lifecycle
        self._on_nodes = ReservationNodeSearch(core, lifecycle.ranking, waiting)
        self._reservations: dict[Hashable, StarvationReservation] = {}  # by the queue that has the limit
        self.sync_at_s = math.inf

    def sync(self) -> None:
        """Renew or release the quota reservations, and create them for jobs that have been over quota long enough."""
        queue = self._core.queue
        self._drop_ended()
        self.sync_at_s = math.inf
        before = dict(self._reservations)
        for reservation in before.values():
            if not (queue.stale.since_s and queue.stale.needed_by(reservation.members)):
                self._advance(reservation.entry, reservation.members)
        for pods in (rejection.pods for rejection in self._rejections() if rejection.excess):
            if queue.stale.since_s and queue.stale.needed_by(pods):
                continue
            entry = queue.groups.entry_of(pods[0].pod) or queue.get(pods[0].key)
            if entry is None:
                continue
            if not entry.members:  # the search needs a group's first attempt, which triggers no sync
                self.sync_at_s = min(self.sync_at_s, self._core.tasks.now_s + SHORTEST_PERIOD_S)
            elif not any(self._reserved_quota.is_for(pod.uid) for pod in pods):
                self._advance(entry, pods)
        if self._reservations != before:  # the jobs handled earlier in this sync have not seen the change
            self.sync_at_s = self._core.tasks.now_s

    def lacks_resources(self, entry: QueueEntry) -> None:
        """After a job found no nodes, consider reserving its tenant queue's guaranteed quota for it.

        Younger pods of the queue then cannot keep using that quota, so the job eventually fits within the guarantee,
        and may preempt borrowing queues. The job does not qualify if another job has the queue's node reservation, or
        if its own node reservation waits only for pods of the same queue.

        If a user plugin's limit rejected the job, an existing quota reservation is rechecked, because it may be
        useless.
        """
        self._drop_ended()
        state = self._waiting.get(entry)
        if (place := self._place_of(entry)) and state.for_quota and self._is_at_users_limit(entry):
            state.for_quota.search_at_s = 0.0  # other pods may have freed its quota
            self._advance(entry, self._reservations[place].members)
        queue = self._quotas.queue_of(entry.pod)
        if not queue or not (queue.guarantee or self._quotas.models):
            return
        if state.for_nodes and self.reservation_at(queue) is None:
            on_nodes = self._starvation_reservations.of(entry.key) or next(
                iter(self._starvation_reservations.in_queue(queue.name)), None
            )
            blocking_queues = (self._quotas.queue_of(pod.pod) for pod in on_nodes.blocking_pods) if on_nodes else ()
            if on_nodes is None or (on_nodes.entry is entry and any(other is not queue for other in blocking_queues)):
                self._advance(entry, self._core.queue.needed_pods(entry))

    def _is_at_users_limit(self, entry: QueueEntry) -> bool:
        profile = self._core.profiles.by_name.get(entry.profile)
        return bool(profile and limiting_plugins(profile) & entry.unschedulable_plugins)

    def orphaned_owners(self) -> list[str]:
        """Return the keys of the pods that have reserved quota although they are bound or deleted."""
        pods = (pod for reserved in self._reserved_quota.by_queue.values() for pod in reserved.pods)
        return [pod.key for pod in pods if self._cluster.pending(pod.pod) is None]

    def _drop_ended(self) -> None:
        self._reservations = {
            at: reservation for at, reservation in self._reservations.items() if at in self._reserved_quota.by_queue
        }

    def _advance(self, entry: QueueEntry, pods: Sequence[PodInfo]) -> None:
        group = self._cluster.group_of(pods[0].pod)
        is_gang = group is not None and group.missing > 0
        if is_gang:  # its minimum or its members may have changed
            pods = self._core.queue.needed_pods(entry) if entry.is_group else ()
        if not pods or self._lifecycle.is_off(is_gang=is_gang):
            self.release(entry)
            return
        state = self._waiting.track(entry)
        if state.for_quota is None:
            # A member beyond the gang's minimum has its own entry while it is gated, and otherwise shares its group's.
            # Both entries share one wait, so that the pause after giving up applies to both.
            member = None if is_gang else self._core.queue.transitions.entry_of(pods[0].key)
            shared = self._waiting.track(member or entry)
            state.for_quota = shared.for_quota = shared.for_quota or StarvationWait.of(pods, self._core.tasks.now_s)
        wait = state.for_quota
        self._lifecycle.advance(self, WaitingJob(entry, pods, wait, is_gang), self.sync)
        # If that time has passed, the job got no reservation. Only an event or new fair-share scores can change that.
        if (next_s := max(wait.wake_at_s, wait.search_at_s)) > self._core.tasks.now_s:
            self.sync_at_s = min(self.sync_at_s, next_s)

    # -- `ReservationPlanner` -----------------------------------------------------------------------------------------

    def reservation_at(self, place: Hashable) -> StarvationReservation | None:
        return self._reservations.get(place)

    def place_for(self, job: WaitingJob) -> TenantQueue | None:
        """Return the tenant queue in which to reserve quota for a job, or None if that cannot help.

        This is the queue whose limit the job exceeds, or the job's own queue if it exceeds only the guarantee. An
        existing reservation stays in its queue after the job has come within the limit.
        """
        entry = job.entry
        unit = self._quotas.unit_of(job.pods)
        is_gated = isinstance(entry, GroupEntry) and self._core.queue.group_place(entry)[0] == GATED
        if unit is None or is_gated or self._quotas.refusal(job.pods[0].pod):
            return None
        if (own := self._place_of(entry)) is not None:
            return own if own in unit.queue.path else None
        excess = self._quotas.limits.over_limit(unit)
        if excess is None:
            is_blocked = self._reserved_quota.refusal(job.pods, self._core.tasks.now_s)
            if is_blocked or self._quotas.guarantees.is_within_guarantee(unit):
                return None
            return unit.queue if self._waiting.get(entry).for_nodes else None
        return excess.queue if excess.rule is Rule.LIMIT else None

    def search(self, job: WaitingJob, place: Hashable, stuck: Collection[PodUid]) -> Plan | None:
        """Return a plan with the pods of the tenant queue *place* that must finish to free enough quota for a job.

        The pods that are expected to finish first are chosen, except the *stuck* ones, for which an earlier reservation
        waited in vain. Returns None if a reservation is unnecessary, as for a single pod for which any finishing pod
        frees enough, or if it cannot help, as for a job that would not fit on empty nodes.
        """
        at = cast("TenantQueue", place)
        unit = self._quotas.unit_of(job.pods)
        is_over = unit is None or self._quotas.limits.over_limit(unit) is not None
        reserves_guarantee = unit is not None and not is_over and at is unit.queue and self._could_reclaim(job)
        was_of_limit = self._place_of(job.entry) and not self._reserved_quota.by_queue[at].reserves_guarantee
        if not (is_over or reserves_guarantee or was_of_limit):
            return None
        limit = bounds_of(at, reserves_guarantee=reserves_guarantee)
        asked = self._reserved_quota.unnominated_demand(job.pods)
        lack = +Counter(
            {name: at.use.amounts.get(name, 0) + asked[name] - limit[name] for name in asked if name in limit}
        )
        ending = self._ending(at, stuck)
        freed = {name: self._amounts(ending, name) for name in lack}
        has_smaller = any(np.any((amounts > 0) & (amounts < asked[name])) for name, amounts in freed.items())
        may_starve = job.is_gang or has_smaller or self._core.queue.users_sort is not None
        if not (may_starve or self._place_of(job.entry)):
            return None  # any finishing pod frees enough, so the queue order prevents starvation
        is_blocking = np.zeros(len(ending), dtype=np.bool_)
        for name, amounts in freed.items():
            sums = np.cumsum(amounts, dtype=np.float64)  # int64 could overflow
            if not len(sums) or sums[-1] < lack[name]:
                return None
            is_blocking |= (amounts > 0) & (sums - amounts < lack[name])
        if not self._core.profiles.config.cluster_grows and self._on_nodes.is_hopeless(job.entry):
            return None
        blocking_pods = [ending.pod(index) for index in np.flatnonzero(is_blocking).tolist()]
        return (
            None
            if is_refused_without(self._core, job.pods, blocking_pods)
            else Plan(job.pods, blocking_pods, reserves_guarantee)
        )

    def _could_reclaim(self, job: WaitingJob) -> bool:
        pods = in_the_way_of_reclaim(self._cluster, job.pods, self._core.tasks.now_s)
        return bool(pods) and self._on_nodes.fits_without(job.entry, pods)

    def put(
        self, reservation: StarvationReservation, place: Hashable, plan: Plan, backfill_until_s: float | None
    ) -> str:
        at = cast("TenantQueue", place)
        is_new = self._reservations.get(at) is not reservation
        if is_new or [member.uid for member in reservation.members] != [member.uid for member in plan.members]:
            self._reserved_quota.release(at)
        self._reservations[at] = reservation
        reservation.members = plan.members
        reservation.backfill_until_s = backfill_until_s
        reserved = QuotaReservation(
            reservation.owner_job,
            reservation.members,
            reservation.tenant_queue,
            backfill_until_s,
            reservation.bypass_policy,
            self._quotas.models.tried,
            plan.reserves_guarantee,
        )
        self._reserved_quota.put(at, reserved)
        num_blocking = len(reservation.blocking_pods)
        return f"quota of the queue {at.name} is reserved for it. It awaits the end of {num_blocking} pod(s)"

    def release(self, entry: QueueEntry) -> None:
        if (at := self._place_of(entry)) is not None:
            del self._reservations[at]
            self._reserved_quota.release(at)

    def _place_of(self, entry: QueueEntry) -> TenantQueue | None:
        return next(
            (cast("TenantQueue", at) for at, reservation in self._reservations.items() if reservation.entry is entry),
            None,
        )

    def _ending(self, at: TenantQueue, stuck: Collection[PodUid]) -> MovablePods:
        """Return the running pods of the tenant queue *at* and its descendants whose quota a pending job can wait for.

        These are the pods that can finish by themselves, and are neither terminating nor *stuck* (waited for in vain
        before). They are sorted by deadline, and then oldest first.
        """
        ranking = self._lifecycle.ranking
        pods = ranking.placed_pods()
        left_s = np.nan_to_num(pods.facts[0] - self._core.tasks.now_s).clip(0, _UNKNOWN_END_S)
        counts = pods.is_used & ~np.isnan(pods.facts[0])
        counts[counts] = pods.cells.ask_families(partial(self._runs_in, at), counts) != 0
        ranks = VictimRanks(may_evict=counts, ranks=left_s.astype(np.int64))
        ranked = ranking.evictable(ranks, self._cluster.table.live_rows(), stuck)
        return ranked.pods.take(np.lexsort((ranked.starts_us, ranked.ranks)))

    def _runs_in(self, at: TenantQueue, pod: PodInfo) -> bool:
        queue = self._quotas.queue_of(pod.pod)
        return queue is not None and at in queue.path and pod.pod.metadata.deletion_timestamp is None

    def _amounts(self, pods: MovablePods, resource: str) -> Amounts:
        def weigh(pod: PodInfo) -> int:
            return self._quotas.demand_of((pod,)).get(resource, 0)

        if resource.endswith(CLASS_RESOURCE_SUFFIX) or is_by_model(resource):  # these differ within a family
            return np.array([weigh(pods.pod(index)) for index in range(len(pods))], dtype=np.int64)
        return pods.weights(weigh, by_family=True)
