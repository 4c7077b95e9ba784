"""The CapacityScheduling plugin enables quotas, and keeps each tenant queue within its limit.

A pod is checked in PreEnqueue, and again in PreFilter. A gang is checked as a whole before its members are tried, so a
gang of 8 GPUs is rejected if its queue uses 12 of 16. Such a job proceeds to PostFilter if preemption could bring it
within the limit.

The plugin registers no cluster event for falling usage. `OverQuota` requeues rejected pods, and only as many as fit.

The usage in a message includes terminating and nominated pods, so it may exceed the limit during a preemption. If the
quota CRD is installed while Berth runs, no limits apply for the few seconds until Berth discovers it.

Source: kubernetes-sigs/scheduler-plugins pkg/capacityscheduling, for the name and the extension points.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from berth.api.dra import ResourceClaim
from berth.api.pod import Pod
from berth.core.batch.quotas.limits import QuotaChecks, QuotaRejection, access_rejection, quota_rejection_of
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.batch.quotas.quotas import Quotas, quotas_of
from berth.core.batch.reclaim.shortfall import awaits_only_victims, may_preempt
from berth.core.batch.reservations.starvation.quota_reservations import QuotaReservations
from berth.core.cluster.columns import Rows
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_kinds import JOB, VOLCANO_POD_GROUP
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.jobs.needed_members import needed_members, needed_of_tree
from berth.core.cluster.jobs.segments import has_segments
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.device_claims import DeviceQuota
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.stores.quota_kinds import DEFAULT_CLASSES, default_priority
from berth.core.config.plugin_args import CapacitySchedulingArgs
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.events import Action, ClusterEvent, Hint, Registration, Resource
from berth.core.framework.group_interface import GroupPostFilterResult, UnfitGroup
from berth.core.framework.handle import Handle
from berth.core.framework.interface import (
    SKIP_FILTER,
    NodeStatuses,
    PostFilterResult,
    PreFilterResult,
    StaleRule,
)
from berth.core.framework.status import SUCCESS, Status, unresolvable, unschedulable
from berth.core.framework.traits import Traits
from berth.core.plugins.default_preemption import DefaultPreemption
from berth.core.plugins.helpers.hints import OWN_CHANGES, before_and_after, queue_if
from berth.core.queueing.stale_kinds import may_have_devices, may_join


class CapacityScheduling:
    """Rejects jobs that exceed a tenant queue's limit, and reclaims borrowed resources by preemption in PostFilter."""

    name = "CapacityScheduling"

    def __init__(self, args: CapacitySchedulingArgs | None, handle: Handle) -> None:
        args = args or CapacitySchedulingArgs()
        self.traits = Traits(
            idle_points=("filter", "reserve"),  # the cluster counts a pod for as long as it is assumed
            implied_points=("preEnqueue", "preFilter"),  # scheduler-plugins has only PreFilter to list
            preempts=True,
            quotas=args,
        )
        self._reader = READERS[args.queues_from]
        self._cluster = handle.cluster
        self._quotas = quotas_of(handle.cluster)
        self._quota_reservations = handle.cluster.attached(QuotaReservations)
        self._checks = handle.cluster.attached(QuotaChecks)
        handle.cluster.device_claims.quota_of = partial(_device_quota, self._quotas, self._quota_reservations)
        self._clock = handle.clock or float
        self._own_pod = Resource(handle.behaviours.own_pod_event_resource)
        self._reclaim = DefaultPreemption(None, handle)

    def kinds(self) -> Sequence[Kind[Any]]:
        of_queues = filter(None, (self._reader.kind, self._reader.link_kind))
        return (*of_queues, JOB, DEFAULT_CLASSES, *self._reclaim.kinds())

    def stale_rules(self) -> Mapping[Kind[Any], StaleRule]:
        return {self._reader.kind: self._needs_queues, VOLCANO_POD_GROUP: self._needs_pod_groups}

    def _needs_pod_groups(self, pod: PodInfo) -> bool:
        """Return True if a PodGroup may name the pod's queue, or if the usage of that queue is unknown.

        Without any PodGroup in the cache, the running members that Berth has not placed count toward wrong queues.
        """
        cluster = self._cluster
        if may_join(Form.VOLCANO, cluster, pod) or (may_have_devices(pod) and cluster.groups.owners_group_of(pod.pod)):
            return True
        return not cluster.objects.version(VOLCANO_POD_GROUP) and self._quotas.has_or_names_queue(pod.pod)

    def _needs_queues(self, pod: PodInfo) -> bool:
        """Return True if a pod must wait while the queues cannot be read.

        An unseen queue may apply to any pod. But to hold them all would stop the cluster's services, so an ordinary pod
        without a known queue starts, although it may exceed a limit of CPU or memory.
        """
        if may_have_devices(pod) or self._quotas.has_or_names_queue(pod.pod):
            return True
        return pod.pod.priority > default_priority(self._cluster.objects)

    def events_to_register(self) -> Sequence[Registration]:
        claim_changed = ClusterEvent(Resource.RESOURCE_CLAIM, Action.ADD | Action.UPDATE)
        return (
            Registration(ClusterEvent(self._own_pod, Action.UPDATE), _hint_for_own_update, OWN_CHANGES),
            Registration(claim_changed, _hint_for_claim, by_template=True),
        )

    def sign(self, pod: PodInfo) -> tuple[()]:
        """Return a constant pod signature. This plugin filters no nodes, and PreFilter results are never cached."""
        del pod
        return ()

    def pre_enqueue(self, pod: PodInfo) -> Status:
        status = self._reclaim.pre_enqueue(pod)
        if not status.ok or pod.pod.spec.scheduling_gates or pod.pod.metadata.deletion_timestamp is not None:
            return status
        group = self._cluster.group_of(pod.pod)
        # `pre_place` checks a gang as a whole. Only there can late members use the quota reserved for them.
        if group is not None and (group.missing > 0 or group.has_late_member_reservation):
            rejection = access_rejection(self._quotas, (pod,))
        else:
            rejection = self._quota_reservations.refusal((pod,), self._clock()) or self._check_and_record(pod)
        if rejection is None or may_preempt(self._cluster, rejection):
            return SUCCESS
        if group is not None and has_segments(group, (pod,)) and awaits_only_victims(self._cluster, rejection):
            return SUCCESS  # gated members would be requeued one by one, and other jobs would take the quota
        if rejection.is_for_lack_of_nodes and not self._cluster.nominations.node_of(pod.uid):
            return SUCCESS  # its cycle asks autoscalers for a node
        if not self._cluster.is_dry_run:
            self._checks.gated[pod.uid] = rejection
        return unresolvable(rejection.explanation)  # without the pod's name, so that tools can list equal pods together

    def pre_place(self, group: Group, members: Sequence[PodInfo], needed: int, rows: Rows) -> Status:
        """Reject a gang before any member is tried, if quota does not allow its required members to start together.

        *members* are the pending pods, and *needed* is how many of them the gang needs to reach its minimum. PreFilter
        checks each additional member. The status is Unschedulable if preemption could free the quota or is already
        doing so, and UnschedulableAndUnresolvable for any other rejection.
        """
        del rows
        if not members:
            return SUCCESS
        rejection = quota_rejection_of(self._quotas, needed_members(group, members, needed))
        if rejection is None:
            return SUCCESS
        # A gang that awaits its victims must reach PostFilter too, which keeps its nominations.
        may_reach_post_filter = may_preempt(self._cluster, rejection) or awaits_only_victims(self._cluster, rejection)
        return self._record_rejection(
            rejection, f"PodGroup {group.namespace}/{group.name}", may_reach_post_filter=may_reach_post_filter
        )

    def check_reserved_quota(self, members: Mapping[Group, Sequence[PodInfo]], subject: str) -> Status:
        if any(group.is_restarting for group in members):
            return SUCCESS  # a restarting gang's own quota is still reserved
        rejection = (
            self._quota_reservations.refusal(needed_of_tree(members), self._clock())
            if self._quota_reservations.by_queue
            else None
        )
        return SUCCESS if rejection is None else self._record_rejection(rejection, subject, may_reach_post_filter=False)

    def takes_reserved_quota(self, members: Sequence[PodInfo]) -> bool:
        return self._quota_reservations.refusal(members, self._clock()) is not None

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        del state
        if (rejection := self._check_and_record(pod)) is None:
            return SKIP_FILTER
        return PreFilterResult(
            self._record_rejection(rejection, may_reach_post_filter=may_preempt(self._cluster, rejection))
        )

    def post_filter(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        return self._reclaim.post_filter(state, pod, statuses)

    def pod_group_post_filter(self, group: UnfitGroup) -> GroupPostFilterResult:
        return self._reclaim.pod_group_post_filter(group)

    def _check_and_record(self, pod: PodInfo) -> QuotaRejection | None:
        """Return why a quota rejects one pod, or None. A pod that passes is recorded in `QuotaChecks` for `OverQuota`.

        The record also serves as a cache until quota usage changes, so PreFilter usually reuses PreEnqueue's result.
        """
        if not self._quotas.is_on:
            return None
        if self._cluster.is_dry_run or not self._quotas.limits.are_checked:
            return quota_rejection_of(self._quotas, (pod,))
        mark = self._quotas.mark()
        has_passed = self._checks.passed.get(pod.uid) == mark and pod.uid not in self._quotas.models.tried
        rejection = None if has_passed else quota_rejection_of(self._quotas, (pod,))
        if rejection is None:
            self._checks.passed[pod.uid] = mark
        return rejection

    def _record_rejection(self, rejection: QuotaRejection, subject: str = "", *, may_reach_post_filter: bool) -> Status:
        if not self._cluster.is_dry_run:
            self._checks.refused[rejection.pods[0].uid] = rejection
        return (unschedulable if may_reach_post_filter else unresolvable)(rejection.message(subject))


def _device_quota(quotas: Quotas, reservations: QuotaReservations, pod: PodInfo) -> DeviceQuota | None:
    """Return the most devices that quota allows for each of a pod's DRA requests and `firstAvailable` subrequests.

    For example, a claim accepts an H100 or else an L4, and the queue is guaranteed only L4s. The pod's quota is checked
    for the L4, but the pod may normally borrow an idle H100 within the limits. While the queue or an ancestor has quota
    reserved for a starving job, the pod may get only the L4, because only the L4 was checked against that reservation.

    Returns None if the pod has no tenant queue, or its requests leave no choice.
    """
    queue = quotas.queue_of(pod.pod)
    if queue is None:
        return None
    return quotas.device_quota(pod, may_borrow=reservations.by_queue.keys().isdisjoint(queue.path))


def _hint_for_own_update(pod: PodInfo, old: Any, new: Any) -> Hint:
    """Requeue a pod whose update may have changed its queue or its demand. A new condition does neither."""
    before, after = before_and_after(Pod, old, new)
    return queue_if(after.uid == pod.uid and (before is None or _inputs(before) != _inputs(after)))


def _inputs(pod: Pod) -> object:
    return pod.metadata.labels, pod.metadata.annotations, pod.spec, pod.status.resource_claim_statuses


def _hint_for_claim(pod: PodInfo, old: Any, new: Any) -> Hint:
    """Requeue a pod when a shared ResourceClaim changes. Once another pod has the devices, this pod needs no quota."""
    _, claim = before_and_after(ResourceClaim, old, new)
    is_named = any(entry.resource_claim_name == claim.metadata.name for entry in pod.pod.spec.resource_claims)
    return queue_if(is_named and claim.metadata.namespace == pod.pod.metadata.namespace)
