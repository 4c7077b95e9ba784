"""The binding cycle of an assumed pod: wait for Permit and for other schedulers, then run PreBind, Bind and PostBind.

Each binding cycle is a coroutine, so other pods are scheduled while it waits. If a step fails, the pod is unreserved,
forgotten by the cache and requeued.

Source: k8s pkg/scheduler/schedule_one.go, ``bindingCycle``; framework/runtime/framework.go, ``WaitOnPermit``.
"""

import logging
import math
from collections.abc import Callable
from operator import itemgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.durations import Duration
from berth.api.meta import PodUid
from berth.core.cluster.cache import CacheError, Cluster
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import WRITES_VOLUMES, CycleState
from berth.core.framework.events import ASSIGNED_POD_DELETE
from berth.core.framework.interface import WaitingPod
from berth.core.framework.profile import Profile
from berth.core.framework.run import PermitOutcome, run_bind, run_post_bind, run_pre_bind, run_pre_bind_pre_flight
from berth.core.framework.status import SUCCESS, Status, error
from berth.core.framework.traits import Checks
from berth.core.log_lines import schedule_one as log_lines
from berth.core.log_lines.few_warnings import FewWarnings
from berth.core.messages.instructions import NO_ANSWER, PatchPodStatus, RecordEvent, Write
from berth.core.messages.metrics_observer import Steps
from berth.core.queueing.entries import QueueEntry
from berth.core.scheduling.batch_hooks import BatchHooks
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import Task, TimedWait
from berth.core.scheduling.failures import handle_failure
from berth.core.scheduling.multi_scheduler.binding_wait import nomination_elsewhere
from berth.core.scheduling.multi_scheduler.other_schedulers import OtherSchedulers
from berth.core.scheduling.resizes import sync_resize
from berth.core.scheduling.spread_waits import spread_relaxed_event
from berth.core.scheduling.waiting.held_pods import wait_until_fresh
from berth.core.scheduling.wakeups import wake_for_released, wake_pods
from berth.core.search.failure import Failure, failure_of_one_node
from berth.core.search.nodes.extender_queries import ExtenderQueries
from berth.core.search.nodes.single_node_check import run_on_node
from berth.core.search.trial_placement import unreserve

_LOG = logging.getLogger(__name__)

POD_IS_GONE: Final = "the pod is gone, or about to go"
_NODE_CHANGED: Final = "the node became unsuitable while the binding was interrupted"
# Other filters would count what Reserve has taken for the pod, or depend on pods that were placed after it.
_RECHECKED: Final = (Checks.NODE, Checks.TAINTS, Checks.RESOURCES, Checks.HOST_PORTS)


class AssumedPod(msgspec.Struct, frozen=True, eq=False):
    """The input of a binding cycle: a pod that is assumed on a node, and whose Permit plugins have run.

    The profile is stored here because a configuration reload may replace it during the binding.
    """

    info: PodInfo
    node_name: str
    profile: Profile
    steps: Steps
    state: CycleState
    permit: PermitOutcome
    evaluated_nodes: int
    feasible_nodes: int
    extenders: ExtenderQueries | None = None

    def gang(self, cluster: ClusterView) -> Group | None:
        """Return the top-level group of the pod if other members may need the pod to be bound, or else None."""
        group = cluster.group_of(self.info.pod)
        is_needed = group is not None and (group.spec.min_count > 1 or group.spec.parent is not None)
        return cluster.groups.root(group) if group is not None and is_needed else None

    def placed_with(self, cluster: Cluster) -> list[PodInfo]:
        """Return the pod, or the assumed members of its gang, which a stale kind holds together."""
        root = self.gang(cluster)
        groups = cluster.groups.tree(root) if root else ()
        return [each.info for group in groups for each in group.placed.values() if each.assumed] or [self.info]

    def recheck_node(self, cluster: Cluster) -> str:
        """Return a failure message if the node has become unsuitable for the pod, or else "". Call this in a dry run.

        The check covers the node's existence, cordon, labels, taints, resources and host ports. It ignores nominations,
        because they were made with this pod on the node.
        """
        if not cluster.is_assumed(self.info.uid):  # it is gone or bound, and its binding will find that out
            return ""
        row = cluster.table.row_of(self.node_name)
        if row is None:
            return f"{_NODE_CHANGED}: {node_is_gone(self.node_name)}"
        skipped = self.profile.traits.keys() - self.profile.checking(*_RECHECKED)
        with cluster.suppose(without=[self.info]):
            status = run_on_node(cluster, self.profile, skipped, self.info.on(""), row)
        return f"{_NODE_CHANGED}: {self.node_name}: {status.message}" if status.rejected else ""


class FittingResize(msgspec.Struct, frozen=True, eq=False):
    """The input of a binding cycle for a running pod whose in-place resize was deferred, and fits on its node.

    *profile* contains only the plugins that support resizes.
    """

    info: PodInfo
    profile: Profile
    state: CycleState


class Bindings:
    """Runs and tracks binding cycles. The binding of a gang calls the same steps for each member.

    Attributes:
        running: the pods whose binding cycles are in progress.
        others: the coordination with other schedulers that bind pods to the same nodes.
        in_pre_bind: by pod, the cancellable task that waits for other schedulers or runs the PreBind plugins.
        before_bind: for each assumed gang member that is not in or past Bind, a callback that removes the member from
            the gang's binding. Its argument is the failure message.
    """

    def __init__(self, core: CoreState, others: OtherSchedulers, hooks: BatchHooks) -> None:
        self._hooks = hooks
        self.others = others
        self._core = core
        self._tasks = core.tasks
        self._observer = core.observer
        self._stale = core.queue.stale
        self._nominates = core.features.enabled("NominatedNodeNameForExpectation")
        self._warnings = FewWarnings(_LOG, monotonic=core.tasks.clock)
        self._cancel_reasons: dict[PodUid, str] = {}
        self.running: set[AssumedPod] = set()
        self.in_pre_bind: dict[PodUid, Task[Status]] = {}
        self.before_bind: dict[PodUid, Callable[[str], None]] = {}

    def start(self, entry: QueueEntry, placement: AssumedPod, start_s: float) -> None:
        """Start the binding cycle of a single assumed pod as a background task.

        *start_s* is the stopwatch reading at the start of the pod's scheduling attempt, for the latency metrics.
        """
        self.add(placement)
        self._tasks.start(self._binding_cycle(entry, placement, start_s), is_binding=True)

    def start_resize(self, entry: QueueEntry, resize: FittingResize) -> None:
        """Run the Bind plugins in the background for a pod whose deferred in-place resize fits on its node.

        The pod is already bound, so Bind only sets a condition on the pod. Permit and PreBind do not run.
        """
        resize.state.end_cycle()
        self._tasks.start(self._bind_resize(entry, resize), is_binding=True)

    async def _bind_resize(self, entry: QueueEntry, resize: FittingResize) -> None:
        core = self._core
        pod = resize.info.pod
        status = await run_bind(resize.profile, resize.state, resize.info, pod.spec.node_name)
        if not status.ok:
            handle_failure(core, entry, Failure(status))
            return
        core.queue.done(entry.uid)
        newest = core.cluster.newest(pod)
        if newest is not None and newest.metadata.generation != pod.metadata.generation:
            sync_resize(core, newest)  # the queue ignored the update while the pod was in flight

    def add(self, placement: AssumedPod) -> None:
        """Register an assumed pod as being bound, and remove its nomination from the cache. This starts no task.

        The caller runs the steps of the binding cycle, and must then call `succeeded` or `failed`.
        """
        placement.state.end_cycle()
        self._core.cluster.nominations.delete(placement.info.uid)
        self._activate_pods(placement.state)
        self.running.add(placement)
        self._hooks.binding_begins(placement.info)

    def cancel_pre_bind(self, uid: PodUid, reason: str) -> bool:
        """Fail the binding of a pod that waits for its gang, for other schedulers or for its PreBind plugins.

        Returns False, and cancels nothing, if the pod is in none of these states.
        """
        if remove_member := self.before_bind.get(uid):
            remove_member(reason)
            return True
        return self.cancel_step(uid, reason)

    def cancel_step(self, uid: PodUid, reason: str) -> bool:
        """Abort a pod's PreBind plugins or its wait for other schedulers. Return False if neither is in progress."""
        task = self.in_pre_bind.get(uid)
        if task is None or task.is_done:
            return False
        self._cancel_reasons[uid] = reason
        self._tasks.cancel(task)
        return True

    def is_binding_volumes(self, uid: PodUid) -> bool:
        """Return whether a pod is in PreBind, and VolumeBinding has begun to write the pod's volumes and claims."""
        if uid not in self.in_pre_bind:  # the usual case, which needs no search
            return False
        return any(each.info.uid == uid and each.state.get(WRITES_VOLUMES) for each in self.running)

    def node_deleted(self, name: str) -> None:
        for uid in list(self.before_bind):
            if (placed := self._core.cluster.placed(uid)) and placed.node_name == name:
                self.cancel_pre_bind(uid, node_is_gone(name))

    async def _binding_cycle(self, entry: QueueEntry, placement: AssumedPod, start_s: float) -> None:
        try:
            failure = await self._run_plugins(entry, placement)
        except Exception as fault:  # noqa: BLE001 - the pod must not stay assumed
            failure = Failure(unexpected(placement, fault))
        if failure is None:
            self.succeeded(entry, placement, start_s)
            return
        nominated = nomination_elsewhere(self._core.cluster, placement.info) if self.others.exist else ""
        self.failed(entry, placement, replace(failure, nominated_node_name=nominated), start_s)

    async def _run_plugins(self, entry: QueueEntry, placement: AssumedPod) -> Failure | None:
        """Run the plugins from PreBindPreFlight to Bind. Return the first failure, or None if the pod is bound."""
        pre_flight = self.pre_flight(placement)
        if not (pre_flight.ok or pre_flight.skipped):
            return Failure(pre_flight)
        if placement.permit.waits or self.others.may_compete:
            status = await self.wait(placement)
            if not status.ok:
                return failure_of_one_node(status)
        self._core.queue.done(entry.uid)  # a later failure is retried without hints, so it needs no events
        status = await self.pre_bind(placement, has_work=pre_flight.ok)
        if not status.ok:
            return Failure(status)
        status = await self.bind(placement)
        return None if status.ok else Failure(status)

    def pre_flight(self, placement: AssumedPod) -> Status:
        """Run the PreBindPreFlight plugins, and return Skip if PreBind has nothing to do.

        If Permit or PreBind will take time, also write `nominatedNodeName`, so that other components know the node.
        Without the feature gate NominatedNodeNameForExpectation, only return Success.
        """
        if not self._nominates:
            return SUCCESS
        start_s = placement.steps.now()
        status = run_pre_bind_pre_flight(placement.profile, placement.state, placement.info, placement.node_name)
        placement.steps.ran("PreBindPreFlight", status.code.label, start_s)
        if status.ok or (status.skipped and placement.permit.waits):
            self._tasks.emit(
                Write(NO_ANSWER, PatchPodStatus(placement.info.pod, nominated_node_name=placement.node_name))
            )
        return status

    async def wait(self, placement: AssumedPod) -> Status:
        """Wait until the Permit plugins allow an assumed pod, and no other scheduler is likely to take its resources.

        Return Success if the binding may continue, or else the reason why the pod must be requeued.
        """
        if placement.permit.waits:
            self.others.keep_for_binding(placement.info)
            status = await self._wait_on_permit(placement)
            if status.ok:  # another scheduler may have filled the node meanwhile
                status = self.others.reevaluate(placement.info, placement.profile)
            if not status.ok:
                return status
        return await self._wait_for_other_schedulers(placement)

    async def _wait_for_other_schedulers(self, placement: AssumedPod) -> Status:
        if not self.others.may_compete:
            return SUCCESS
        task = self._tasks.start(self.others.binding_wait.wait(placement.info, placement.profile))
        return await self._cancellable(placement, task)

    async def _wait_on_permit(self, placement: AssumedPod) -> Status:
        pod = placement.info.pod
        tasks = self._tasks
        log_lines.waits_on_permit(pod)
        start_s = tasks.now_s
        wait = TimedWait(tasks, math.inf)
        waiting = self._core.waiting[pod.uid] = WaitingPod(pod, placement.permit.waits, wait.wake)
        while (status := waiting.outcome) is None:
            plugin, timeout_s = min(waiting.pending.items(), key=itemgetter(1))
            await wait.pause(start_s + timeout_s - tasks.now_s)
            if plugin in waiting.pending:
                waited = Duration(round(timeout_s * 1e9))
                waiting.reject(plugin, f"rejected due to timeout after waiting {waited} at plugin {plugin}")
        self._core.waiting.pop(pod.uid, None)
        self._observer.permit_waited(status.code.label, tasks.now_s - start_s)
        if status.rejected:
            log_lines.rejected_on_permit(pod, status.message)
        elif not status.ok:
            return error(f"waiting on permit for pod: {status.message}").by(status.plugin)
        return status

    async def pre_bind(self, placement: AssumedPod, *, has_work: bool, is_counted: bool = True) -> Status:
        """Run the PreBind plugins for an assumed pod, and return Success or the reason why its binding fails.

        *has_work* is False if PreBindPreFlight found nothing to do, and the plugins are then skipped. If *is_counted*
        is True, their API writes count towards the limit on parallel bindings.

        If PreBind had to wait and another scheduler shares the nodes, the filters run again, because that scheduler may
        have filled the node. A pod without a group then also waits for that scheduler's competing bindings.
        """
        pod = placement.info
        start_s = placement.steps.now()
        since_s = self._tasks.now_s
        status = SUCCESS
        if has_work:
            plugins = run_pre_bind(placement.profile, placement.state, pod, placement.node_name)
            task = self._tasks.start(plugins, is_binding=is_counted)
            if self.others.exist:
                self._tasks.start(self.others.keep_during(task, pod))
            status = await self._cancellable(placement, task)
        placement.steps.ran("PreBind", status.code.label, start_s)
        if status.rejected:
            log_lines.rejected_in_binding("PreBind", pod, placement.node_name, status.plugin, status.message)
        has_waited = self._tasks.now_s != since_s
        if not (status.ok and has_waited):
            return status
        status = self.others.reevaluate(pod, placement.profile)
        is_single_pod = self._core.cluster.group_of(pod.pod) is None
        return await self._wait_for_other_schedulers(placement) if status.ok and is_single_pod else status

    async def bind(self, placement: AssumedPod) -> Status:
        pod = placement.info
        if self._stale.since_s:
            await wait_until_fresh(self._core, placement.placed_with(self._core.cluster))
        start_s = placement.steps.now()
        by_extender = await placement.extenders.bind(pod.pod) if placement.extenders else None
        status = by_extender or await run_bind(placement.profile, placement.state, pod, placement.node_name)
        if by_extender is None:
            placement.steps.ran("Bind", status.code.label, start_s)
        if not status.ok:
            log_lines.binding_failed(pod)
            if not status.has_node_changed:
                self.others.binding_failed(pod.uid)
        if status.rejected:
            log_lines.rejected_in_binding("Bind", pod, placement.node_name, status.plugin, status.message)
        return status

    async def _cancellable(self, placement: AssumedPod, task: Task[Status]) -> Status:
        """Await one step of a pod's binding cycle, such as PreBind, and let `cancel_step` abort that step.

        Return the status of the step, or an error with the reason for the cancellation.
        """
        uid = placement.info.uid
        self.in_pre_bind[uid] = task
        try:
            return await task or error(self._cancel_reasons.pop(uid))
        finally:
            self.in_pre_bind.pop(uid, None)

    def succeeded(self, entry: QueueEntry, placement: AssumedPod, start_s: float) -> None:
        self.running.remove(placement)
        pod = placement.info
        node_name = placement.node_name
        steps = placement.steps
        log_lines.bound(pod, node_name, placement.evaluated_nodes, placement.feasible_nodes)
        if after_flush := entry.was_flushed_from_unschedulable:
            log_lines.bound_after_flush(pod, entry.unschedulable_plugins, entry.pending_plugins)
        profile = placement.profile.scheduler_name
        note = f"Successfully assigned {pod.key} to {node_name}"
        self._tasks.emit(RecordEvent(pod.pod, "Normal", "Scheduled", "Binding", note, profile, may_repeat=False))
        if pod.is_spread_relaxed:
            self._tasks.emit(spread_relaxed_event(pod.pod))
            self._observer.spread_relaxed()
        first_s = entry.initial_attempt_timestamp_s
        sli_s = 0.0 if first_s is None else self._tasks.now_s - first_s
        self._observer.pod_scheduled(profile, entry.attempts, sli_s, steps.now() - start_s, after_flush=after_flush)
        post_bind_s = steps.now()
        run_post_bind(placement.profile, placement.state, pod, node_name)
        steps.ran("PostBind", SUCCESS.code.label, post_bind_s)
        self._activate_pods(placement.state)

    def failed(self, entry: QueueEntry, placement: AssumedPod, failure: Failure, start_s: float) -> None:
        core = self._core
        pod = placement.info.pod
        is_forgotten = self._release(placement, failure.status)
        if is_forgotten and not failure.status.rejected:
            wake_pods(core, ASSIGNED_POD_DELETE, pod, None)
        handle_failure(core, entry, failure)
        if failure.status.has_node_changed:  # the pod has waited for the outage, and needs no backoff in addition
            core.queue.activate([pod])
        if is_forgotten and failure.status.rejected:  # a rejected pod's own resources must not trigger its retry
            wake_pods(core, ASSIGNED_POD_DELETE, pod, None, lambda other: other.uid != pod.uid)
        self._observer.attempt_finished(failure.result, entry.profile, placement.steps.now() - start_s)

    def _release(self, placement: AssumedPod, status: Status) -> bool:
        """Unreserve and forget a pod whose binding failed. Returns False if the cache could not forget the pod."""
        self.running.remove(placement)
        log = _LOG.debug if status.rejected else self._warnings.warn
        log("pod %s was not bound to node %s: %s", placement.info.key, placement.node_name, status.message)
        unreserve(placement.profile, placement.steps, placement.state, placement.info)
        wake_for_released(self._core)
        try:
            self._core.cluster.forget(placement.info, placement.node_name)
        except CacheError as fault:
            _LOG.warning("binding failed, and the pod cannot be forgotten: %s", fault)
            return False
        return True

    def _activate_pods(self, state: CycleState) -> None:
        if state.pods_to_activate:
            self._core.queue.activate(state.pods_to_activate.values())
            state.pods_to_activate.clear()


def node_is_gone(name: str) -> str:
    return f"node {name} is gone"


def unexpected(placement: AssumedPod, fault: Exception) -> Status:
    _LOG.error("pod %s: the binding failed unexpectedly", placement.info.key, exc_info=fault)
    return error(f"{type(fault).__name__}: {fault}")
