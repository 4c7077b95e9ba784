"""CapacityScheduling: turns quotas on, and keeps each queue within its limit.

A pod is checked in PreEnqueue, and again in its cycle. A gang is checked as a whole before its members are tried.
A single pod over the limit gets a cycle if its queue runs less important pods. Filter then tells preemption how many
of them must go; it runs in no other case.

The plugin registers no event for a fall in use: the scheduling queue wakes the refused pods, and only as many as fit.

Source: kubernetes-sigs/scheduler-plugins pkg/capacityscheduling, for the name and the extension points.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

import numpy as np

from berth.api.dra import ResourceClaim
from berth.api.pod import Pod
from berth.core.cluster.columns import Amounts, Rows
from berth.core.cluster.groups import Group
from berth.core.cluster.node_view import NodeView
from berth.core.cluster.objects import Kind
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.quotas.limits import Refusal, access_refusal, refusal_of
from berth.core.cluster.quotas.quotas import Demand, QuotaQueue
from berth.core.cluster.quotas.readers import READERS
from berth.core.cluster.quotas.shortfall import leaving_pods, to_preempt
from berth.core.config.plugin_args import CapacitySchedulingArgs
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.events import Action, ClusterEvent, Hint, Registration, Resource
from berth.core.framework.group_interface import GroupPostFilterResult, UnfitGroup
from berth.core.framework.handle import Handle
from berth.core.framework.interface import (
    SKIP_FILTER,
    NodeStatuses,
    PostFilterResult,
    PreFilterResult,
    Rejections,
    Scope,
)
from berth.core.framework.status import SUCCESS, Status, unresolvable, unschedulable
from berth.core.framework.traits import Traits
from berth.core.plugins.default_preemption import DefaultPreemption
from berth.core.plugins.helpers.hints import OWN_CHANGES, before_and_after, queue_if

_LACK: Final = StateKey[Demand]("PreFilterCapacityScheduling")
_STILL_OVER: Final = unschedulable("node(s) had too few less important pods of its queue to get below the limit")


class CapacityScheduling:
    """Reads the quotas of the cluster. At PostFilter, it asks borrowed room back."""

    name = "CapacityScheduling"
    scope = Scope.ROW  # Filter runs only in what-ifs, whose results are not cached

    def __init__(self, args: CapacitySchedulingArgs | None, handle: Handle) -> None:
        args = args or CapacitySchedulingArgs()
        self.traits = Traits(
            idle_points=("reserve",),  # the cluster counts a pod for as long as it is assumed
            implied_points=("preEnqueue", "preFilter", "filter"),  # scheduler-plugins has only PreFilter to list
            preempts=True,
            quotas=args,
        )
        self._reader = READERS[args.queues_from]
        self._cluster = handle.cluster
        self._quotas = handle.cluster.quotas
        self._checks = handle.quota_checks
        self._clock = handle.clock or float
        self._own_pod = Resource(handle.behaviours.own_pod_event_resource)
        self._reclaim = DefaultPreemption(None, handle)

    def kinds(self) -> Sequence[Kind[Any]]:
        return (*filter(None, (self._reader.kind, self._reader.link_kind)), *self._reclaim.kinds())

    def events_to_register(self) -> Sequence[Registration]:
        claim_changed = ClusterEvent(Resource.RESOURCE_CLAIM, Action.ADD | Action.UPDATE)
        return (
            Registration(ClusterEvent(self._own_pod, Action.UPDATE), _hint_for_own_update, OWN_CHANGES),
            Registration(claim_changed, _hint_for_claim, by_template=True),
        )

    def sign(self, pod: PodInfo) -> tuple[()]:
        """Return a constant, because no result of Filter is cached."""
        del pod
        return ()

    def pre_enqueue(self, pod: PodInfo) -> Status:
        status = self._reclaim.pre_enqueue(pod)
        if not status.ok or pod.pod.spec.scheduling_gates or pod.pod.metadata.deletion_timestamp is not None:
            return status
        group = self._cluster.group_of(pod.pod)
        is_in_gang = group is not None and group.missing > 0  # `pre_place` checks the gang as a whole
        if is_in_gang:
            refusal = access_refusal(self._quotas, (pod,))
        else:
            refusal = self._cluster.held_quota.refusal((pod,), self._clock()) or self._refusal(pod)
        if refusal is None or to_preempt(self._cluster, refusal):
            return SUCCESS
        if not self._cluster.in_question:
            self._checks.gated[pod.uid] = refusal
        return unresolvable(refusal.explanation)  # without the pod's name, so that tools can list equal pods together

    def pre_place(self, group: Group, members: Sequence[PodInfo], needed: int) -> Status:
        """Check the *needed* members together. If it is open which of them will be placed, PreFilter checks each."""
        is_open = len(members) > needed and any(each.spec_template != members[0].spec_template for each in members)
        refusal = None if is_open or not members else refusal_of(self._quotas, members[:needed])
        return self._status(refusal, f"PodGroup {group.namespace}/{group.name}")

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        refusal = self._refusal(pod)
        if refusal is None:
            return SKIP_FILTER
        status = self._status(refusal)
        if lack := to_preempt(self._cluster, refusal):
            state.write(_LACK, lack)
            status = unschedulable(status.message)
        return PreFilterResult(status)

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        """Reject the nodes from which a what-if has not removed enough pods of the own queue."""
        queue = self._quotas.queue_of(pod.pod)
        is_over = np.zeros(len(nodes.rows), dtype=np.bool_)
        for resource, lack in state.read(_LACK).items():
            weigh = partial(self._counted, queue, resource)
            is_over |= nodes.total((self, resource), partial(self._of_leaving, weigh), weigh) > -lack
        return is_over.astype(np.int16)

    def rejection(self, code: int) -> Status:
        del code
        return _STILL_OVER

    def _counted(self, queue: QuotaQueue | None, resource: str, pod: PodInfo) -> int:
        """Return the amount that the eviction of a pod would take from the use of a queue."""
        is_running = pod.pod.metadata.deletion_timestamp is None and pod.pod.spec.node_name
        is_own = is_running and self._quotas.queue_of(pod.pod) is queue
        return self._quotas.demand_of((pod,)).get(resource, 0) if is_own else 0

    def _of_leaving(self, weigh: Callable[[PodInfo], int], rows: Rows) -> Amounts:
        """Return the weight of the chosen victims on each node. Their room is spoken for, so they free nothing."""
        amounts = np.zeros(len(self._cluster.table.live), dtype=np.int64)
        for pod in leaving_pods(self._cluster):
            if (row := self._cluster.table.row_of(pod.pod.spec.node_name)) is not None:
                amounts[row] += weigh(pod)
        return amounts[rows]

    def post_filter(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        return self._reclaim.post_filter(state, pod, statuses)

    def pod_group_post_filter(self, group: UnfitGroup) -> GroupPostFilterResult:
        return self._reclaim.pod_group_post_filter(group)

    def _refusal(self, pod: PodInfo) -> Refusal | None:
        """Check one pod. The check at its pop also serves its PreFilter, unless other pods were placed in between."""
        if not self._quotas.is_on:
            return None
        if self._cluster.in_question:
            return refusal_of(self._quotas, (pod,))
        mark = self._quotas.mark()
        refusal = None if self._checks.passed.get(pod.uid) == mark else refusal_of(self._quotas, (pod,))
        if refusal is None:
            self._checks.passed[pod.uid] = mark
        return refusal

    def _status(self, refusal: Refusal | None, subject: str = "") -> Status:
        if refusal is None:
            return SUCCESS
        if not self._cluster.in_question:
            self._checks.refused[refusal.pods[0].uid] = refusal
        return unresolvable(refusal.message(subject))


def _hint_for_own_update(pod: PodInfo, old: Any, new: Any) -> Hint:
    """Wake a pod whose update may have changed its queue or its demand. A new condition does neither."""
    before, after = before_and_after(Pod, old, new)
    return queue_if(after.uid == pod.uid and (before is None or _inputs(before) != _inputs(after)))


def _inputs(pod: Pod) -> object:
    return pod.metadata.labels, pod.metadata.annotations, pod.spec, pod.status.resource_claim_statuses


def _hint_for_claim(pod: PodInfo, old: Any, new: Any) -> Hint:
    """Wake a pod if a claim that it shares has changed. Once another pod has the devices, this one needs no quota."""
    _, claim = before_and_after(ResourceClaim, old, new)
    is_named = any(each.resource_claim_name == claim.metadata.name for each in pod.pod.spec.resource_claims)
    return queue_if(is_named and claim.metadata.namespace == pod.pod.metadata.namespace)
