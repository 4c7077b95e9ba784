"""Delays a binding while another scheduler may assign the same resources to one of its own pods.

For example, a pod finishes, and both schedulers see the free resources at the same moment. Berth assumes its pod on the
node, and then:

1. Yields for 0.3 to 0.5 s, if a competing pending pod has at least the same priority. If the other scheduler fills the
   node, Berth's pod is requeued.
2. Nominates the pod and a placeholder, and waits for the other scheduler's in-flight bindings.
3. Runs the filters again, but not the extenders, and binds.

This takes less than a second, unless the other scheduler or the API server is slow. If that scheduler has a backlog,
step 2 lasts until it has written the decisions that it made before the nomination; see `ForeignSchedulerLag`.

By step 2 the resources are committed, so a single pod's placeholder gets the highest priority seen on foreign pods. If
the binding then has to wait, for example for a volume, the placeholder gets the pod's own priority, and the steps are
repeated afterwards.
"""

import math
import zlib
from collections import Counter
from functools import cache, partial
from typing import Final

import msgspec

from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.core.cluster.reservations.victim_policy import Preemptor
from berth.core.cluster.stores.kinds import POD
from berth.core.framework.preemption.eligibility import terminating_victims
from berth.core.framework.profile import Profile
from berth.core.framework.status import SUCCESS, Status, error, unschedulable
from berth.core.framework.traits import Checks
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import NO_ANSWER, PatchObject, PatchPodStatus, Write
from berth.core.plugins.dynamic_resources.claims import collision_text
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import TimedWait
from berth.core.scheduling.multi_scheduler.foreign_pods import (
    ForeignPods,
    Template,
    exclude_each_other,
    has_valid_requests,
)
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import (
    LONGEST_PAUSE_S,
    LONGEST_WAIT_S,
    ForeignSchedulerLag,
    pause_after,
)
from berth.core.scheduling.multi_scheduler.node_contest import Fitting, NodeContest
from berth.core.scheduling.multi_scheduler.placeholders import PlaceholderReason, Placeholders
from berth.core.scheduling.waiting.held_pods import wait_until_fresh
from berth.core.scheduling.waiting.wait_report import WaitReports
from berth.core.search.nodes.single_node_check import run_on_node

_YIELD_S: Final = 0.3  # an idle kube-scheduler binds within some tens of milliseconds
# Added to the time for yielding. It breaks the tie between two Berth instances: the first to nominate its pod wins.
_JITTER_MS: Final = 200
_LIMIT_S: Final = 600.0  # kube-scheduler writes 30,000 bindings in this time
_RESULTS_PER_POD: Final = 2  # a rejection and a binding; a scheduler that writes more is going round in circles

_REJECTER: Final = "OtherScheduler"  # in place of a plugin's name, in the log and in metrics
_FILLED: Final = unschedulable("node(s) were filled by another scheduler meanwhile").by(_REJECTER)


class _Waiter(msgspec.Struct, eq=False):
    """An assumed pod whose binding is delayed, because another scheduler may give its resources to a different pod.

    Attributes:
        mirrored: the pod with the priority for its placeholder, a gated pod that shows its requests to that scheduler.
        results_before: `ForeignSchedulerLag.num_results` at the start of the wait.
        num_pending: the foreign pods that were pending then.
        newcomers: other schedulers' pods that were bound or nominated to the pod's node since the last check.
        nominated_s: when the pod stopped letting the other scheduler go first, and was nominated. Infinity until then.
    """

    pod: PodInfo
    mirrored: PodInfo
    profile: Profile
    wait: TimedWait
    start_s: float
    results_before: Counter[str]
    num_pending: int
    newcomers: list[PodInfo] = []
    fitting: Fitting = {}
    nominated_s: float = math.inf


class BindingWait:
    """Delays the bindings of assumed pods while another scheduler could assign the same resources."""

    def __init__(
        self,
        core: CoreState,
        foreign: ForeignPods,
        placeholders: Placeholders,
        lag: ForeignSchedulerLag,
        reports: WaitReports,
    ) -> None:
        self._lag = lag
        self._reports = reports
        self._core = core
        self._cluster = core.cluster
        self._tasks = core.tasks
        self._foreign = foreign
        self._placeholders = placeholders
        self._waiters: dict[str, list[_Waiter]] = {}
        self._is_stopping = False

    def pods_on(self, node_name: str) -> list[PodInfo]:
        """Return the pods that are assumed on a node, and whose bindings wait because of another scheduler.

        A pod is omitted if it is still nominated to a different node, where its preemption victims are terminating.
        """
        pods = (waiter.pod for waiter in self._waiters.get(node_name, ()))
        return [each for each in pods if not nomination_elsewhere(self._cluster, each)]

    def on_foreign_pod(self, pod: PodInfo, node_name: str) -> None:
        """Recheck the delayed bindings on a node where another scheduler has bound, assumed or nominated *pod*."""
        for waiter in self._waiters.get(node_name, ()):
            waiter.newcomers.append(pod)
            waiter.wait.wake()

    def stop(self) -> None:
        self._is_stopping = True

    async def wait(self, pod: PodInfo, profile: Profile) -> Status:
        """Delay the binding of an assumed *pod* while another scheduler could give the same resources to its own pods.

        Return Success if the pod may be bound, or else the reason why it must be requeued. If the wait reaches its
        limit, the pod may be bound if it still passes the filters.
        """
        # The binding of a group may take long, and must not keep out a higher priority meanwhile.
        mirrored = pod if self._cluster.group_of(pod.pod) else self._foreign.with_highest_priority(pod)
        wait = TimedWait(self._tasks, _LIMIT_S)
        results = self._lag.num_results.copy()
        waiter = _Waiter(pod, mirrored, profile, wait, self._tasks.now_s, results, self._foreign.num_pending)
        if not (rivals := self._rivals(waiter)):
            return SUCCESS
        name = pod.pod.spec.node_name
        self._waiters.setdefault(name, []).append(waiter)
        try:
            with self._reports.waiting(pod):
                return await self._wait_for_rivals(waiter, rivals)
        finally:
            self._waiters[name].remove(waiter)
            if not self._waiters[name]:
                del self._waiters[name]

    async def _wait_for_rivals(self, waiter: _Waiter, rivals: list[Template]) -> Status:
        pod = waiter.pod
        tasks = self._tasks
        start_s = waiter.start_s
        jitter_s = zlib.crc32(f"{pod.uid}{start_s}".encode()) % _JITTER_MS / 1000
        yields = any(each.pods and each.sample.priority >= pod.priority for each in rivals)
        nominate_at_s = start_s + _YIELD_S + jitter_s if yields else start_s
        while rivals:
            if self._is_stopping:
                return error("the scheduler is stopping")
            poll_s = pause_after(tasks.now_s - start_s)
            if tasks.now_s + 1e-6 < nominate_at_s:
                poll_s = min(poll_s, nominate_at_s - tasks.now_s)
            elif waiter.nominated_s == math.inf:
                self._nominate(waiter)
            self._reports.report_if_long(pod, start_s, "resources", (each.scheduler_name for each in rivals))
            if not await waiter.wait.pause(poll_s):
                break
            if waiter.newcomers and not (status := self._recheck(waiter)).ok:
                return status
            rivals = self._rivals(waiter) or await self._rivals_after_pause(waiter, rivals)
        return self._recheck(waiter)

    async def _rivals_after_pause(self, waiter: _Waiter, rivals: list[Template]) -> list[Template]:
        """Return the rivals that remain, if the wait for *rivals* would end because their scheduler's writes paused.

        A stalled API server or watch looks like such a pause. So Berth sends an empty patch, and then gives the other
        scheduler's requests as long again to appear.
        """
        since_s = min(waiter.nominated_s, self._tasks.now_s)
        if not any(self._behind_until_s(each, waiter, since_s) > waiter.start_s for each in rivals):
            return []
        sent_s = self._tasks.now_s
        answer = await self._tasks.write(PatchObject(POD, waiter.pod.pod.metadata, {}, "status"))
        if answer.result is WriteResult.FAILED:
            return rivals
        await wait_until_fresh(self._core, [waiter.pod])
        await self._tasks.sleep_until(self._tasks.now_s + min(self._tasks.now_s - sent_s, LONGEST_PAUSE_S))
        return self._rivals(waiter)

    def _nominate(self, waiter: _Waiter) -> None:
        pod = waiter.pod
        name = pod.pod.spec.node_name
        waiter.nominated_s = self._tasks.now_s
        if not nomination_elsewhere(self._cluster, pod):
            self._tasks.emit(Write(NO_ANSWER, PatchPodStatus(pod.pod, nominated_node_name=name, urgent=True)))
        self._placeholders.keep(waiter.mirrored, name, PlaceholderReason.CONTESTED)

    def _is_open(self, waiter: _Waiter) -> bool:
        """Return True if other schedulers see nothing reserved on the node of a pod whose binding Berth is delaying.

        They would see the nomination of that pod, of one of their own pods, or of a placeholder pod of Berth.
        """
        if waiter.nominated_s < math.inf:
            return False
        node_name = waiter.pod.pod.spec.node_name
        is_nominated = any(self._foreign.is_foreign(each.pod) for each in self._cluster.nominations.pods_on(node_name))
        return not is_nominated and node_name not in self._placeholders.nodes()

    def _rivals(self, waiter: _Waiter) -> list[Template]:
        pod = waiter.pod
        name = pod.pod.spec.node_name
        row = self._cluster.table.row_of(name)
        if row is None:
            return []
        since_s = max(waiter.nominated_s, self._placeholders.settled_s(waiter.mirrored, name))
        protected_since_s = cache(partial(self._protected_since_s, waiter, row))

        def may_be_binding(rival: Template) -> bool:
            decided_by_s = since_s
            if not self._foreign.excludes(pod, rival):  # a placeholder has no anti-affinity, and may lack the ports
                priority = rival.sample.priority
                if not rival.pods and waiter.mirrored is not pod:  # a pod that is still to come may have any priority
                    priority = max(priority, waiter.mirrored.priority)
                decided_by_s = min(since_s, protected_since_s(rival.scheduler_name, priority))
            is_behind = self._tasks.now_s < self._behind_until_s(rival, waiter, decided_by_s)
            return is_behind or not self._lag.has_lag_elapsed(decided_by_s)

        contest = NodeContest(self._core, self._foreign, pod, row, waiter.profile)
        return contest.rivals(may_be_binding, waiter.fitting, was_open=self._is_open(waiter))

    def _behind_until_s(self, rival: Template, waiter: _Waiter, decided_by_s: float) -> float:
        """Return until when the pod of *waiter* must wait for a backlog that may hide a binding of *rival*.

        The limit follows the other scheduler's rate: after 30 s, the wait ends once that scheduler has written all
        results that the pending pods could need.
        """
        name = rival.scheduler_name
        num_written = self._lag.num_results[name] - waiter.results_before[name]
        is_long = self._tasks.now_s >= waiter.start_s + LONGEST_WAIT_S
        is_at_limit = is_long and num_written >= _RESULTS_PER_POD * waiter.num_pending
        if is_at_limit or not rival.pods or waiter.pod.priority >= SYSTEM_CRITICAL:
            return -math.inf
        return self._lag.behind_until_s(name, decided_by_s, is_tried=rival.verdict is not None)

    def _protected_since_s(self, waiter: _Waiter, row: int, scheduler_name: str, priority: int) -> float:
        """Return since when the resources of all Berth's assumed pods on a node are safe from another scheduler's pods.

        An assumed pod is safe from pods of the given scheduler and priority once its placeholder, a gated pod with the
        same requests, is nominated to the node. Return infinity if a pod is unprotected.
        """
        protected = self._placeholders.protected_from(scheduler_name, priority, waiter.pod.pod.spec.node_name)
        return max(protected.get(unseen.uid, math.inf) for unseen in self._foreign.unseen_on(row) or [waiter.pod])

    def _recheck(self, waiter: _Waiter) -> Status:
        newcomers = waiter.newcomers
        waiter.newcomers = []
        if any(exclude_each_other(self._cluster, waiter.pod, each) for each in newcomers):
            self._core.queue.activate([waiter.pod.pod])
            return _FILLED
        return self.reevaluate(waiter.pod, waiter.profile)

    def reevaluate(self, pod: PodInfo, profile: Profile) -> Status:
        """Run the filters again for an assumed pod on its node, because another scheduler may have bound pods there.

        Return Success, or the rejection. A pod that a filter rejects is retried without waiting for an event.

        Reserve plugins and quota plugins are skipped, because they would count the pod twice. So are the filters for
        DRA devices, GPU models and kubelet rejections, but the pod is rejected if its device was allocated twice.
        Nominations of Berth's own pods are ignored, because they already took this pod into account.
        """
        cluster = self._cluster
        name = pod.pod.spec.node_name
        row = cluster.table.row_of(name)
        if row is None:
            return error(f"node {name} is gone")
        if not cluster.is_assumed(pod.uid):  # it is gone or bound, and its binding will find that out
            return SUCCESS
        for claim in cluster.device_claims.reserved_for(pod.uid):
            if claim.metadata.uid in cluster.device_claims.collided:
                return unschedulable(collision_text(claim)).by(_REJECTER)
        skipped = {each.name for each in profile.reserve} | {
            name for name, each in profile.traits.items() if each.quotas
        }
        skipped |= profile.checking(Checks.DEVICES, Checks.MODEL, Checks.REFUSALS)
        nominated = [
            each.on(name)
            for each in cluster.nominations.pods_on(name)
            if self._foreign.is_foreign(each.pod) and has_valid_requests(each) and not cluster.is_assumed(each.uid)
            if cluster.preemptions.policy.nomination_counts(each.pod, pod.pod)
        ]
        for added in ((), nominated) if nominated else ((),):
            with cluster.suppose(without=[pod], added=added):
                status = run_on_node(cluster, profile, skipped, pod.on(""), row)
            if not status.ok:
                self._core.queue.activate([pod.pod])  # other nodes may fit, and no event would requeue the pod
                is_filled = status.plugin in profile.checking(Checks.RESOURCES, Checks.HOST_PORTS)
                return _FILLED if is_filled else status
        return SUCCESS


def nomination_elsewhere(cluster: Cluster, pod: PodInfo) -> str:
    """Return an assumed pod's nominated node if that is a different node where victims still terminate, or else "".

    The pod keeps that nomination in case it loses its assumed node. Otherwise it would preempt a second time.
    """
    name = pod.pod.status.nominated_node_name
    is_elsewhere = name not in ("", pod.pod.spec.node_name)
    return name if is_elsewhere and terminating_victims(cluster, name, Preemptor.of(pod)) else ""
