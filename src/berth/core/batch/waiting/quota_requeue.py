"""Requeues the pods and gangs that a quota has rejected, one at a time, as quota becomes free.

Jobs for which a quota check gives the same result form a *bucket*. Only the first job of each bucket is checked, so the
cost of an event does not grow with the number of identical jobs. The jobs of a bucket agree in namespace, tenant queue,
priority, demand, DRA alternatives, usable GPU models, named ResourceClaims and maximum run time. There are two
exceptions:

- Jobs that may not use their tenant queue at all only need to agree in namespace and in the reason for the rejection.
- A job has a bucket to itself if it has a nomination or a quota reservation, or if only its scheduling cycle finds it
  over quota.

For example, 1000 pods request 1 GPU each, and their queue uses all of its 16 GPUs. A running pod finishes, so the first
of the 1000 is requeued. After its attempt, the second is checked: 16 GPUs are in use again, so it stays gated. Had the
first pod found no node, the second would be requeued.
"""

import math
from collections.abc import Callable, Hashable, Iterable, Sequence
from contextlib import nullcontext

import msgspec

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.batch.quotas.limits import QuotaRejection, quota_rejection_of
from berth.core.batch.quotas.quotas import Rule, quotas_of
from berth.core.batch.quotas.tree import TenantQueue
from berth.core.batch.reservations.late_members.reservations import LateMemberReservation
from berth.core.batch.reservations.starvation.quota_reservations import QuotaReservations
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pod_deadlines import longest_run_s
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservations
from berth.core.queueing.heap import KeyedHeap
from berth.core.queueing.sub_queues import ACTIVE, BACKOFF, SubQueues
from berth.core.queueing.transitions import Transitions


class _Bucket(msgspec.Struct, eq=False):
    """Quota-rejected jobs that share one quota check. Only the first job is checked when quota becomes free.

    Attributes:
        key: the result of `QuotaGatedJobs._bucket_key`, or the UID of the first pod of a job that is tracked alone.
        by_sort_key: each job's rejection, by the UID of its first pod, in QueueSort order.
        by_age: the same jobs by priority and age. A user plugin's `sort_key` may order *by_sort_key* differently.
        queue, resource: the limit that rejected the first job. *queue* is None if the job may not use its queue at all.
        most_booked: the usage of *resource* in *queue*, by placed and nominated pods, above which the first job cannot
            fit. For a job of 4 GPUs and a limit of 16, that is 12.
        requeued: a pod of the most recently requeued job, until its attempt is over.
    """

    key: Hashable
    by_sort_key: KeyedHeap[PodUid, QuotaRejection]
    by_age: KeyedHeap[PodUid, QuotaRejection]
    queue: TenantQueue | None = None
    resource: str = ""
    most_booked: float = math.inf
    requeued: Pod | None = None

    @property
    def may_fit(self) -> bool:
        return (self.queue.booked.amounts.get(self.resource, 0) if self.queue else 0) <= self.most_booked


class QuotaGatedJobs:
    """An index of the unschedulable jobs that wait for quota. It requeues them in place of queueing hints."""

    def __init__(
        self,
        cluster: Cluster,
        sub_queues: SubQueues,
        transitions: Transitions,
        reservations: NodeReservations,
        requeue: Callable[[Pod], None],
        clock: Callable[[], float],
    ) -> None:
        self._cluster = cluster
        self._quotas = quotas_of(cluster)
        self._quota_reservations = cluster.attached(QuotaReservations)
        self._sub_queues = sub_queues
        self._transitions = transitions
        self._reservations = reservations
        self._requeue = requeue
        self._clock = clock
        self._buckets: dict[Hashable, _Bucket] = {}
        self._bucket_of: dict[PodUid, _Bucket] = {}
        self._by_queue: dict[TenantQueue | None, dict[_Bucket, None]] = {}
        self._to_advance: dict[_Bucket, None] = {}

    def __bool__(self) -> bool:
        return bool(self._buckets)

    def rejection_of(self, pods: Sequence[PodInfo]) -> QuotaRejection | None:
        """Return why a quota rejects a job's *pods* now, or None. Quota reserved for another job counts as used."""
        group = self._cluster.group_of(pods[0].pod)
        reservations = self._reservations if group and group.has_late_member_reservation else ()
        own = next(
            (each for each in reservations if isinstance(each, LateMemberReservation) and each.is_for(pods[0])), None
        )
        # As in an attempt, so that a late member is not blocked by the quota reserved for it.
        with self._reservations.opening([own]) if own else nullcontext():
            return self._quota_reservations.refusal(pods, self._clock()) or quota_rejection_of(self._quotas, pods)

    def first_rejections(self) -> list[QuotaRejection]:
        """Return one quota rejection per bucket: that of the job that is first in QueueSort order."""
        return [first for bucket in self._buckets.values() if (first := bucket.by_sort_key.peek())]

    def oldest_rejections(self) -> list[QuotaRejection]:
        """Return one quota rejection per bucket: that of the oldest job."""
        return [oldest for bucket in self._buckets.values() if (oldest := bucket.by_age.peek())]

    def pods_blocked_at(self, queue: TenantQueue) -> list[PodInfo]:
        """Return the first pod of each job that is blocked by the limit of *queue*."""
        return [rejection.pods[0] for bucket in self._by_queue.get(queue, ()) for rejection in bucket.by_sort_key]

    def pods_matching(self, test: Callable[[Pod], bool]) -> list[PodInfo]:
        """Return the first pod of each job that waits for quota and matches *test*.

        To save time, *test* is called for only the first job of each bucket.
        """
        buckets = (self._bucket_of[first.pods[0].uid] for first in self.first_rejections() if test(first.pods[0].pod))
        return [rejection.pods[0] for bucket in buckets for rejection in bucket.by_sort_key]

    def add(self, rejection: QuotaRejection, *, is_alone: bool = False) -> None:
        """Track a job that a quota has rejected, in order to requeue the job when enough quota is free.

        The jobs of a bucket share one quota check, which runs outside a scheduling cycle. Set *is_alone* if that check
        passes although the job's cycle was rejected. The job then gets its own bucket, and is not rechecked at once.
        """
        first = rejection.pods[0]
        self.remove(first.uid)
        entry = self._transitions.entry_of(first.key)
        if entry is None or entry.uid != first.uid:
            return
        # A job with a reservation or a nomination may fit while equivalent jobs do not.
        is_special = self._quota_reservations.is_for(first.uid) or self._is_nominated(first)
        key = first.uid if is_alone or is_special else self._bucket_key(rejection)
        bucket = self._buckets.get(key)
        if bucket is None:
            bucket = self._buckets[key] = _Bucket(key, KeyedHeap(), KeyedHeap())
            self._watch(bucket, rejection)
        of_gang = self._transitions.group_of(first.pod) if len(rejection.pods) > 1 else None
        job = of_gang if of_gang and of_gang.first else entry
        bucket.by_sort_key.put(first.uid, rejection, self._sub_queues.sort_key(job.sort_info, job.since_s))
        bucket.by_age.put(first.uid, rejection, (-job.sort_info.priority, job.since_s))
        self._bucket_of[first.uid] = bucket
        if (
            bucket.by_sort_key.peek() is rejection and not is_alone
        ):  # usage may have changed, or it may bypass reserved quota
            self._recheck((bucket,))

    def remove(self, uid: PodUid) -> None:
        bucket = self._bucket_of.pop(uid, None)
        if bucket is None:
            return
        if (
            bucket.by_sort_key.peek() is bucket.by_sort_key.get(uid) and bucket.queue
        ):  # the next job may not be rejected
            bucket.most_booked = math.inf
            self._to_advance[bucket] = None
        bucket.by_sort_key.remove(uid)
        bucket.by_age.remove(uid)
        if not bucket.by_sort_key:
            del self._buckets[bucket.key]
            self._to_advance.pop(bucket, None)
            self._unwatch(bucket)

    def clear(self) -> None:
        for uid in list(self._bucket_of):
            self.remove(uid)

    def on_usage_change(self, changed: Iterable[TenantQueue]) -> None:
        """Requeue the jobs that fit now that the usage of the *changed* tenant queues is different."""
        for bucket in [bucket for queue in changed for bucket in self._by_queue.get(queue, ()) if bucket.may_fit]:
            self._advance(bucket)

    def recheck_all(self) -> None:
        """Recheck all waiting jobs after a change of the quota objects, which may have affected any limit."""
        self._recheck(self._buckets.values())

    def recheck_cluster_bounds(self) -> None:
        """Recheck the jobs that the cluster-wide quota blocks, and requeue those that fit.

        This must run periodically, because pods outside all tenant queues also use and free that quota. With quotas per
        GPU model, all jobs are rechecked: a change of any node or parent queue may make another model available.
        """
        self._recheck(self._buckets.values() if self._quotas.models else self._by_queue.get(self._quotas.root, ()))

    def on_reservation_change(self, queue: TenantQueue) -> None:
        """Recheck the jobs blocked at *queue* after a quota reservation there was created or released.

        The job that has the reservation is checked separately from then on, because it may fit while identical jobs
        must wait for it.
        """
        uid = (
            self._quota_reservations.by_queue[queue].pods[0].uid
            if queue in self._quota_reservations.by_queue
            else PodUid("")
        )
        if (bucket := self._bucket_of.get(uid)) and (rejection := bucket.by_sort_key.get(uid)):
            self.add(rejection)
        self._recheck(self._by_queue.get(queue, ()))

    def _recheck(self, buckets: Iterable[_Bucket]) -> None:
        for bucket in list(buckets):
            bucket.most_booked = math.inf
            self._advance(bucket)

    def attempt_failed(self, pods: Sequence[PodInfo]) -> None:
        """Offer the quota that a requeued job left unused to the next job of its bucket.

        *pods* have failed to schedule for a reason other than quota. The method only makes `advance_buckets` handle
        that bucket first. Otherwise a younger job with other requests could take the quota.
        """
        if not self._to_advance:
            return
        uids = {pod.uid for pod in pods}
        if bucket := next(
            (bucket for bucket in self._to_advance if bucket.requeued and bucket.requeued.uid in uids), None
        ):
            self._to_advance = {bucket: None} | self._to_advance

    def advance_buckets(self) -> None:
        """Pass on the quota that requeued jobs left unused, by requeueing the next job of each one's bucket.

        A job leaves its quota unused if it finds no node or is deleted. While the scheduling queue has other pods to
        try, only one bucket is handled per event, which keeps events cheap.
        """
        for _ in range(len(self._to_advance)):
            bucket = next(iter(self._to_advance))
            del self._to_advance[bucket]
            self._advance(bucket)
            if self._sub_queues.can_pop() or not self._to_advance:
                return

    def _advance(self, bucket: _Bucket) -> None:
        """Requeue the first of the identical jobs in *bucket* if it fits its quota.

        Nothing is requeued while the previous job from *bucket* still awaits its scheduling attempt.
        """
        while (first := bucket.by_sort_key.peek()) is not None:
            if bucket.requeued is not None and self._awaits_attempt(bucket.requeued):
                self._to_advance[bucket] = None
                return
            bucket.requeued = None
            if not bucket.may_fit:
                return
            if rejection := self.rejection_of(first.pods):
                self._unwatch(bucket)
                self._watch(bucket, rejection)
                return
            bucket.most_booked = math.inf  # the threshold was specific to this job, and may include reserved quota
            bucket.requeued = first.pods[0].pod
            self.remove(bucket.requeued.uid)
            self._requeue(bucket.requeued)

    def _awaits_attempt(self, pod: Pod) -> bool:
        if group := self._transitions.group_of(pod):
            return self._sub_queues.group_place(group)[0] in (ACTIVE, BACKOFF)
        return self._sub_queues.place_of(pod.key) == ACTIVE

    def _is_nominated(self, pod: PodInfo) -> bool:
        return self._cluster.nominations.info_of(pod.uid) is not None

    def _bucket_key(self, rejection: QuotaRejection) -> Hashable:
        """Return the key of the bucket that a job shares with other jobs. The module's docstring lists the parts."""
        pod = rejection.pods[0].pod
        if rejection.excess is None:
            return pod.metadata.namespace, rejection.reason
        demand = frozenset(self._quotas.demand_of(rejection.pods).items())
        shared = (claim.resource_claim_name for pod in rejection.pods for claim in pod.pod.spec.resource_claims)
        run_s = max(longest_run_s(pod.pod) for pod in rejection.pods)  # a short job may backfill reserved quota
        options = *self._quotas.options(rejection.pods), self._quotas.model_options.key_of(rejection.pods)
        priority = self._quotas.priority_of(pod)  # a higher priority bypasses reservations and nominations
        return pod.metadata.namespace, self._quotas.queue_of(pod), priority, demand, options, frozenset(shared), run_s

    def _watch(self, bucket: _Bucket, rejection: QuotaRejection) -> None:
        """Record which queue rejected the identical jobs in *bucket*, and how far its usage must fall for a recheck."""
        if excess := rejection.excess:
            bucket.queue = excess.queue
            bucket.resource = excess.resource
            shortfall = excess.used + excess.asked - excess.limit
            bucket.most_booked = excess.queue.booked.amounts.get(excess.resource, 0) - shortfall
            if self._is_nominated(rejection.pods[0]) and quota_rejection_of(self._quotas, rejection.pods):
                bucket.most_booked = math.inf  # `booked` includes nominations that do not count against this job
            if len(rejection.pods) == 1 and (group := self._cluster.group_of(rejection.pods[0].pod)) and group.missing:
                bucket.most_booked = math.inf  # it counts with `minResources` only until its gang starts
            if self._quotas.models or self._quotas.options(rejection.pods):
                bucket.most_booked = math.inf  # devices of another class or model may do
            if excess.rule is Rule.RESERVED and excess.queue.path:
                bucket.most_booked = math.inf  # the bound rises when a sibling uses its reserve
        else:
            bucket.queue = None
            bucket.most_booked = -math.inf
        self._by_queue.setdefault(bucket.queue, {})[bucket] = None

    def _unwatch(self, bucket: _Bucket) -> None:
        del self._by_queue[bucket.queue][bucket]
        if not self._by_queue[bucket.queue]:
            del self._by_queue[bucket.queue]
