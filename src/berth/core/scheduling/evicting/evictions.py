"""Evicts the victims of preemptions, and clears nominations that cannot succeed.

Each preemption is a task. The task writes `nominatedNodeName` before it deletes victims, so that no other Berth
instance takes the freed resources. If other schedulers share the nodes, the task also waits for a placeholder pod. A
victim that waits in Permit or for its gang has its binding cancelled. So has one in PreBind, depending on the
Kubernetes version and on whether its volumes are being bound. Any other victim gets a DisruptionTarget condition and
is deleted. If a deletion fails, the preemptor is retried after a backoff. `RefusedDeletions` handles a deletion that
the API server refuses.

If the feature gate SchedulerAsyncPreemption is off, the victims are deleted first, and the preemptor's status is
written afterwards. Other pods are still scheduled meanwhile.

With quotas, many pods can reclaim at once, and a victim is evicted only by the first preemptor that chose it. All
victims in one gang get their condition before the first is deleted, so that a new leader can finish the eviction.
A reclaimed victim gets at most `maxReclaimGracePeriod` to terminate. `grace_cap` applies that period to borrowers that
are already terminating.

Source: k8s pkg/scheduler/framework/preemption/executor.go.
"""

import logging
from collections import Counter
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import Reclaim
from berth.core.framework.interface import Eviction, WaitingPod
from berth.core.framework.preemption.eligibility import new_preemption_condition
from berth.core.framework.preemption.victim_units import whole_units
from berth.core.framework.preemption.victim_wait import victim_wait_clause
from berth.core.framework.status import unschedulable
from berth.core.log_lines import preemption
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.instructions import NO_ANSWER, DeletePod, PatchPodStatus, RecordEvent, Write
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.pending_reports import ReportKind
from berth.core.queueing.take_over import TakeOver
from berth.core.scheduling.binding_cycle import Bindings
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import Task
from berth.core.scheduling.evicting.displaced_nominations import DisplacedNominations
from berth.core.scheduling.evicting.grace_cap import cap_awaited
from berth.core.scheduling.evicting.inherited_evictions import finish_evictions, restore_nominations
from berth.core.scheduling.evicting.preemption_pauses import begin_round, sync_pauses
from berth.core.scheduling.evicting.refused_deletions import RefusedDeletions
from berth.core.scheduling.evicting.stale_node_reports import StaleNodeReports
from berth.core.scheduling.failures import failed_scheduling, requeue
from berth.core.scheduling.resizes import waiting_version
from berth.core.scheduling.waiting.held_pods import wait_until_fresh
from berth.core.search.failure import Failure

_LOG = logging.getLogger(__name__)

_FIRST_BACKOFF_S: Final = 0.05  # after a failed eviction; short, because most failures are transient
_LONGEST_BACKOFF_S: Final = 1.0  # the backoff doubles up to this, so that a lasting failure is no busy loop
_MOST_BACKOFFS: Final = 1024  # bounds the memory for preemptors that were deleted meanwhile


class _Preemption(msgspec.Struct, frozen=True):
    entry: QueueEntry
    failure: Failure
    eviction: Eviction
    victims: list[PodInfo]  # without terminating ones; never empty
    displaced: Sequence[Pod]  # the pods that lose their nomination for the node


class _Terminating(msgspec.Struct):
    eviction: Eviction
    deadline_s: float | None = None  # set by the first check


class Evictions:
    """Executes the preemptions of single pods, and provides the eviction steps that `GroupEvictions` shares.

    Attributes:
        running: the number of preemption tasks in progress, including those of groups.
        refused: the victims that the API server refuses to delete.
    """

    def __init__(self, core: CoreState, bindings: Bindings) -> None:
        self._core = core
        self._bindings = bindings
        self._cluster = core.cluster
        self._queue = core.queue
        self._tasks = core.tasks
        self.others = bindings.others
        self._nominations = core.cluster.nominations
        self._is_async = core.features.enabled("SchedulerAsyncPreemption")
        self._preempts_in_memory = core.features.behaviours.victims_preempted_in_memory
        self._deletes_volume_binders = core.features.behaviours.victims_binding_volumes_are_deleted
        self._keeps_nominations = self._is_async and core.features.behaviours.terminating_victims_keep_nominations
        self._backoffs_s: dict[PodUid, float] = {}
        self._terminating: dict[PodUid, _Terminating] = {}
        self._marked: set[PodUid] = set()  # victims that have their condition, and are still to be deleted
        self._displaced = DisplacedNominations(core)
        self._stale_reports = StaleNodeReports(core)
        self._has_led = False
        self._take_over = TakeOver(core.queue.stale)
        self.running = 0
        self.refused = RefusedDeletions(core)

    def take_over_once(self) -> None:
        """Resume the evictions and nominations of the previous leader, after this replica has won the leader election.

        Call this before each scheduling cycle. Later calls act only if further groups or queues have become known.
        """
        if self._take_over.is_due:
            self._take_over.begin_round()
            finish_evictions(self._core, self.refused)
            restore_nominations(self._core)
            if not self._has_led:
                self._stale_reports.begin(self._nominations.pods())
            self._has_led = True

    def start(self, entry: QueueEntry, failure: Failure) -> bool:
        """Start evicting the victims that a pod's failed cycle has chosen. Return False if no eviction is needed.

        If the result is True, the preemption task reports the failure and requeues the pod, so the caller must not.
        """
        eviction = failure.eviction or failure.awaited
        if eviction is None or waiting_version(self._core, entry.pod) is None:
            return False
        if any(victim.uid == entry.uid for victim in eviction.victims):  # a resize must not evict its own pod
            return False
        if failure.eviction is not None:  # the awaited pods include the victims of later preemptors
            self._cluster.preemptions.victims_chosen([entry.uid], eviction.victims)
        victims = self.take_victims(eviction.victims, [entry.info])
        if not victims:
            known = self._terminating.get(entry.uid)
            if known is None or known.eviction.node_name != eviction.node_name:
                self._terminating[entry.uid] = _Terminating(eviction)
                # A previous leader may have evicted the victims, and then removed its placeholder.
                self._tasks.start(self._ensure_placeholder(eviction))
            if failure.eviction is not None and not self._keeps_nominations:
                self._tasks.start(self.clear_nominations(self.displace(eviction.node_name, entry.pod)))
            return False
        # If a deletion on another node fails, the last victim stays. So the next attempt chooses its group again.
        victims.sort(key=lambda victim: victim.pod.spec.node_name == eviction.node_name)
        self._core.observer.victims_chosen(_label(entry), len(eviction.victims), eviction.violations, 0)
        displaced = self.displace(eviction.node_name, entry.pod)
        if self._cluster.preemptions.policy.has_queue(entry.pod) and not entry.is_resize:
            begin_round(self._cluster, [entry.info], [eviction.node_name])
        self._cluster.preemptions.started(entry.uid)
        self.running += 1
        failure = self.with_victim_wait(entry, failure)
        self._tasks.start(self._preempt(_Preemption(entry, failure, eviction, victims, displaced)))
        return True

    def with_victim_wait(self, entry: QueueEntry, failure: Failure) -> Failure:
        """Add to the message of a pod's *failure* how long its victims may take to terminate, if it has any."""
        eviction = failure.eviction or failure.awaited
        clause = self.victim_wait(entry.pod, eviction.victims) if eviction else ""
        return failure.with_remark(clause) if clause else failure

    def victim_wait(self, preemptor: Pod, victims: Sequence[PodInfo]) -> str:
        """Say how long the *victims* may take. Return "" for a pod without a queue: its message is kube-scheduler's."""
        has_queue = self._cluster.preemptions.policy.has_queue(preemptor)
        return victim_wait_clause(self._cluster, victims, self._tasks.now_s) if has_queue else ""

    def take_victims(self, victims: Sequence[PodInfo], preemptors: Sequence[PodInfo]) -> list[PodInfo]:
        """Return the preemption *victims* that are neither terminating nor being evicted for another preemptor.

        With tenant queues, the returned pods are recorded as being evicted for *preemptors*, so that no pod is evicted
        twice. The caller must evict the returned pods, or cancel their eviction with `spare`.
        """
        preemptions = self._cluster.preemptions
        running = (victim for victim in victims if victim.pod.metadata.deletion_timestamp is None)
        new = [victim for victim in running if victim.uid not in preemptions.leaving]
        preemptions.leaving.update(preemptions.policy.reclaims(preemptors, new))
        self._stale_reports.begin(preemptors if victims else ())
        cap_awaited(self._core, preemptors, victims)
        return new

    def spare(self, victims: Sequence[PodInfo]) -> None:
        """Cancel the planned eviction of the preemption *victims*.

        A victim that is in a gang counts towards the gang's minimum again. So if that gang has bound members, its
        pending members are requeued.
        """
        leaving = self._cluster.preemptions.leaving
        groups = dict.fromkeys(self._cluster.group_of(victim.pod) for victim in victims if victim.uid in leaving)
        for victim in victims:
            leaving.pop(victim.uid, None)
            self._marked.discard(victim.uid)
        self._queue.activate([pod for group in groups if group and group.bound for pod in group.waiting()])

    def spared(self, victims: Sequence[PodInfo]) -> list[PodInfo]:
        """Return the *victims* that still run and that nobody is evicting, as when another preemptor has given up.

        The result is always empty without tenant queues.
        """
        cluster = self._cluster
        if not cluster.preemptions.policy.has_queues:
            return []
        found = (cluster.placed(victim.uid) for victim in victims if victim.uid not in cluster.preemptions.leaving)
        return [placed.info for placed in found if placed and placed.info.pod.metadata.deletion_timestamp is None]

    def take_spared(self, victims: Sequence[PodInfo], preemptors: Sequence[PodInfo]) -> list[PodInfo]:
        """Make *preemptors* responsible for the *victims* that another preemptor had chosen, but has stopped evicting.

        Return those victims, which the caller must evict. Otherwise a gang of victims would be evicted only partially.
        A victim that is on a different node by now is omitted.
        """
        nodes = {victim.uid: victim.pod.spec.node_name for victim in victims}
        return self.take_victims(
            [pod for pod in self.spared(victims) if pod.pod.spec.node_name == nodes[pod.uid]], preemptors
        )

    def _may_come_back(self, victims: Sequence[PodInfo]) -> bool:
        """Return True if preemption victims may be scheduled to the same node again, because of their DRA devices.

        A victim whose binding was cancelled is pending again, but its ResourceClaim may still be allocated on that
        node. This is presumed if tenant queues exist, all victims that still exist are pending, and at least one has a
        claim.
        """
        cluster = self._cluster
        left = [victim for victim in victims if cluster.pending(victim.pod) or cluster.placed(victim.uid)]
        has_claims = any(victim.pod.spec.resource_claims for victim in left)
        return (
            has_claims and cluster.preemptions.policy.has_queues and all(cluster.pending(victim.pod) for victim in left)
        )

    async def _preempt(self, work: _Preemption) -> None:
        entry = work.entry
        start_s = self._tasks.now_s
        try:
            if self._is_async:
                requeue(self._core, entry, work.failure)
            self._nominations.add(entry.info, work.failure.nominated_node_name)
            ok = await (self._report_then_evict(work) if self._is_async else self._evict_then_report(work))
            self._core.observer.preemption_executed(ok, self._tasks.now_s - start_s, _label(entry))
            await self._back_off(entry.uid, ok=ok)
        except Exception:  # noqa: BLE001 - the preemptor must not stay gated
            _LOG.exception("evictions for pod %s failed unexpectedly", entry.key)
            ok = False
        if not ok:
            self.spare(work.victims)
        self.running -= 1
        self._cluster.preemptions.ended(entry.uid, work.victims[-1].uid)
        self._terminating[entry.uid] = _Terminating(work.eviction)
        if not self._is_async:
            requeue(self._core, entry, work.failure)
            if not ok:
                self._restore_nominations(entry.pod, *work.displaced)
        queued = self._queue.get(entry.key)
        if not ok or (queued is not None and queued.gated):  # an event that found it gated will not come again
            self._queue.activate([entry.pod])

    async def _report_then_evict(self, work: _Preemption) -> bool:
        eviction = work.eviction
        pod = work.entry.pod
        self._tasks.emit(failed_scheduling(pod, work.failure.status.message))
        preemption.begins(pod, eviction.node_name, len(eviction.victims), len(work.victims))
        if not work.entry.is_resize:
            await self._tasks.write(work.failure.patch(pod, urgent=True))
        await self._ensure_placeholder(eviction)
        ok = await self.clear_nominations(work.displaced)
        work.victims[:0] = self.take_spared(eviction.victims, [work.entry.info])
        await self.mark_gangs(eviction, work.victims)
        *others, last = work.victims  # the last deletion requeues the preemptor, so it must follow all others
        has_begun = bool(others) and waiting_version(self._core, pod) is not None
        error = await self.evict_all(eviction, others, stop_early=False)
        if error is None:
            self._cluster.preemptions.reached_last(pod.uid, last.uid)
            newest = self._cluster.newest(last.pod)
            if newest is None or newest.metadata.deletion_timestamp is not None:
                self._cluster.preemptions.pod_terminates(last.uid)
            ends_unit = has_begun and len(whole_units(self._cluster, (last,))) > 1
            error = await self._evict(eviction, last, anyway=ends_unit)
        elif last.uid in self._marked and self.refused.includes_any(others):
            await self.refused.unmark(last)
        ok &= error is None
        preemption.ended(pod, eviction.node_name, ok=ok)
        return ok

    async def _evict_then_report(self, work: _Preemption) -> bool:
        failure = work.failure
        pod = waiting_version(self._core, work.entry.pod) or work.entry.pod
        await self._ensure_placeholder(work.eviction)
        work.victims[:0] = self.take_spared(work.eviction.victims, [work.entry.info])
        await self.mark_gangs(work.eviction, work.victims)
        error = await self.evict_all(work.eviction, work.victims, stop_early=True)
        if error is not None:
            message = f"preemption: {error}"
            if failure.fit_error is not None:
                message = failure.fit_error.with_post_filter_message(message).message
            failure = Failure(unschedulable(message), nominated_node_name=None, rejection=failure.rejection)
        self._tasks.emit(failed_scheduling(pod, failure.status.message))
        if not work.entry.is_resize:
            self._tasks.emit(Write(NO_ANSWER, failure.patch(pod, urgent=error is None)))
        if error is None:
            await self.clear_nominations(work.displaced)
        return error is None

    async def _ensure_placeholder(self, eviction: Eviction) -> None:
        is_resize = bool(eviction.preemptor.pod.spec.node_name)
        if not is_resize:  # all schedulers count the new size of a resized pod
            await self.others.protect_preemptors([(eviction.preemptor, eviction.node_name)], eviction.victims)

    async def clear_nominations(self, pods: Sequence[Pod]) -> bool:
        writes = [self._tasks.write(_clear_nomination(pod)) for pod in pods]
        return {(await write).result for write in writes} <= {WriteResult.OK, WriteResult.GONE}

    async def mark_gangs(self, eviction: Eviction, victims: Sequence[PodInfo]) -> None:
        """Set DisruptionTarget in advance on the bound victims that are evicted with other members of their gang.

        If this process stops between the deletions, the conditions let the next leader finish the eviction. Without
        tenant queues, this method does nothing.
        """
        cluster = self._cluster
        bound = (victim for victim in victims if cluster.placed(victim.uid) and not cluster.is_assumed(victim.uid))
        members = [victim for victim in bound if victim.uid in cluster.preemptions.leaving]
        counts = Counter(cluster.group_of(each.pod) for each in members)
        writes = {
            each.uid: self._tasks.write(_disruption_target(each.pod, eviction, cluster.preemptions.leaving[each.uid]))
            for each in members
            if (group := cluster.group_of(each.pod)) and counts[group] > 1
        }
        for uid, write in writes.items():
            if (await write).result is WriteResult.OK:  # `_evict` retries failed writes, and reports errors
                self._marked.add(uid)

    async def evict_all(self, eviction: Eviction, victims: Sequence[PodInfo], *, stop_early: bool) -> str | None:
        """Evict the *victims* in parallel, and return the first error.

        With *stop_early*, an error cancels the rest. A refused deletion does not, so that no victim stays marked.
        """

        async def evict(victim: PodInfo) -> None:
            if (error := await self._evict(eviction, victim)) is not None:
                errors.append(error)
                if stop_early and not self.refused.includes_any([victim]):
                    for task in tasks:
                        self._tasks.cancel(task)

        errors: list[str] = []
        tasks: list[Task[None]] = [self._tasks.start(evict(victim)) for victim in victims]
        for task in tasks:
            await task
        return errors[0] if errors else None

    async def _evict(self, eviction: Eviction, victim: PodInfo, *, anyway: bool = False) -> str | None:
        """Evict one preemption victim: cancel its binding if possible, or else delete it. Return an error, or None.

        The deletion is skipped if the preemptor is a single pod that has been bound or deleted meanwhile. It is not
        skipped if the victim already has its DisruptionTarget condition, or if *anyway* is True, because a gang of
        victims would otherwise be evicted only partially. With the same exceptions, the eviction fails after a wait for
        a stale kind, so that the victims are chosen again.
        """
        has_waited = await wait_until_fresh(self._core, [eviction.preemptor], [victim])
        if has_waited and not (anyway or victim.uid in self._marked):
            return "the victims were chosen before a watch was interrupted"
        return await self._cancel_or_delete(eviction, victim, anyway=anyway)

    async def _cancel_or_delete(self, eviction: Eviction, victim: PodInfo, *, anyway: bool) -> str | None:
        preemptor = eviction.preemptor.pod
        reclaim = self._cluster.preemptions.leaving.get(victim.uid)
        is_marked = victim.uid in self._marked
        self._marked.discard(victim.uid)
        if self._cancel_binding(eviction, victim):
            self.spare([victim])  # the victim is pending again
            suffix = " (in kube-scheduler memory)." if self._preempts_in_memory else ""
            self._report_victim(eviction, victim, reclaim, suffix)
            return None
        has_begun = anyway or is_marked or eviction.group_uid
        is_needless = waiting_version(self._core, preemptor) is None and not has_begun
        # A member may be gone, or released with the other members.
        if is_needless or (self._cluster.placed(victim.uid) is None and self._cluster.group_of(victim.pod)):
            self.spare([victim])
            return None
        answer = Answered(NO_ANSWER)
        if not is_marked:
            answer = await self._tasks.write(_disruption_target(victim.pod, eviction, reclaim))
        if is_marked := answer.result is WriteResult.OK:
            await wait_until_fresh(self._core, [eviction.preemptor], [victim])
            is_reclaimed = reclaim is not None and reclaim.is_between_queues
            grace_s = self._cluster.preemptions.capped_grace_s(victim.pod, is_reclaimed=is_reclaimed)
            answer = await self._tasks.write(DeletePod(victim.pod, grace_period_s=grace_s))
        if answer.result is WriteResult.OK:
            preemption.victim_evicted(preemptor, victim, eviction.node_name)
            self._cluster.preemption_backoff.victim_deleted(preemptor.uid)
            self._core.observer.pod_preempted()
            self._count_destroyed_work(victim)
            event = self._report_victim(eviction, victim, reclaim)
            if (group := self._cluster.group_of(victim.pod)) and (regarding := group.reference):
                note = f"Member {victim.pod.metadata.name}: {event.note}"
                self._tasks.emit(replace(event, regarding=regarding, type="Warning", note=note))
            return None
        if answer.result is WriteResult.GONE:
            preemption.victim_gone(preemptor, victim, eviction.node_name)
            return None
        if is_marked:  # the process logs failed status patches
            _LOG.warning("evicting pod %s for pod %s: %s", victim.key, preemptor.key, answer.error)
            if answer.result is WriteResult.REFUSED:
                self.refused.add(victim, [eviction.preemptor])
                await self.refused.unmark(victim)
        return answer.message

    def _report_victim(
        self, eviction: Eviction, victim: PodInfo, reclaim: Reclaim | None, suffix: str = ""
    ) -> RecordEvent:
        if reclaim is not None:
            suffix = f"{suffix.removesuffix('.')}: {reclaim.note}"
        if reclaim is not None and reclaim.is_between_queues:
            self._core.observer.pod_reclaimed(reclaim.giver, reclaim.taker)
        self._tasks.emit(event := _preempted(eviction, victim.pod, suffix))
        return event

    def _count_destroyed_work(self, victim: PodInfo) -> None:
        for queue, resource, amount in self._cluster.preemptions.policy.counted_work(victim):
            run_s = max(0.0, self._tasks.now_s - victim.scheduled_at_s)
            self._core.observer.work_destroyed(queue, resource, amount * run_s)

    def _cancel_binding(self, eviction: Eviction, victim: PodInfo) -> bool:
        waiting = self._core.waiting.get(victim.uid)
        end_wait = WaitingPod.preempt if self._preempts_in_memory else WaitingPod.reject
        if waiting is not None and end_wait(waiting, eviction.plugin, "preempted"):
            preemption.waiting_pod_preempted(eviction.preemptor, victim, eviction.node_name)
            return True
        # A requeued victim would keep its generic ephemeral volumes, which may exist only on the node that it loses.
        needs_deletion = self._deletes_volume_binders and self._bindings.is_binding_volumes(victim.uid)
        may_cancel = (self._preempts_in_memory and not needs_deletion) or victim.uid in self._bindings.before_bind
        if may_cancel and self._bindings.cancel_pre_bind(victim.uid, f"preempted by {eviction.plugin}"):
            preemption.pod_in_pre_bind_preempted(eviction.preemptor, victim, eviction.node_name)
            return True
        return False

    async def _back_off(self, preemptor: PodUid, *, ok: bool) -> None:
        backoff_s = self._backoffs_s.pop(preemptor, _FIRST_BACKOFF_S)
        if not ok:
            self._backoffs_s[preemptor] = min(2 * backoff_s, _LONGEST_BACKOFF_S)
            if len(self._backoffs_s) > _MOST_BACKOFFS:
                del self._backoffs_s[next(iter(self._backoffs_s))]
            await self._tasks.sleep_until(self._tasks.now_s + backoff_s)

    # -- nominations ----------------------------------------------------------------------------------------------

    def displace(self, node_name: str, preemptor: Pod) -> list[Pod]:
        """Requeue and return Berth's pods that lose their nomination on a node because *preemptor* takes precedence.

        The nominations are removed only from the cache. Pass the result to `clear_nominations` to update the API
        server.
        """
        counts = self._cluster.preemptions.policy.nomination_counts
        displaced = [other for other in self._ours_on(node_name) if not counts(other.pod, preemptor)]
        for other in displaced:
            self._retry_elsewhere(other)
        return [other.pod for other in displaced]

    def clear_invalid_nominations(self) -> None:
        """Clear the nominations whose resources assumed pods have taken, and requeue the pods that lose them.

        This method does nothing without tenant queues, or on a replica that has not become the leader.
        """
        if self._cluster.preemptions.policy.has_queues and self._nominations and self._has_led:
            while invalid := list(self._displaced.displaced_on(self._displaced.changed_nodes())):
                for info in invalid:
                    self._tasks.emit(Write(NO_ANSWER, _clear_nomination(self._cluster.pending(info.pod) or info.pod)))
                    self._retry_elsewhere(info)

    def orphaned_state(self) -> list[str]:
        """Return a message for each pod that is still nominated for resources that an assumed pod has taken.

        This is a consistency check of `clear_invalid_nominations`. The result is empty without tenant queues.
        """
        names = self._nominations.nodes() if self._cluster.preemptions.policy.has_queues else ()
        return [f"{pod.key} is nominated for resources that are taken" for pod in self._displaced.displaced_on(names)]

    def node_deleted(self, name: str) -> None:
        for info in self._ours_on(name):
            self.give_up(info, name, f"node {name} is gone")

    @property
    def sync_at_s(self) -> float:
        """The next time to call `check_deadlines`: when a wait for terminating victims or a preemption backoff ends."""
        deadlines_s = filter(None, (terminating.deadline_s for terminating in self._terminating.values()))
        return min((self._cluster.preemption_backoff.next_end_s, *deadlines_s))

    def check_deadlines(self) -> None:
        """Drop nominations whose victims are stuck terminating, and requeue pods whose preemption backoff is over."""
        if self._queue.stale.holds_all_pods:  # a victim that seems stuck may be gone
            return
        cluster = self._cluster
        now_s = self._tasks.now_s
        self.take_over_once()
        for uid, terminating in list(self._terminating.items()):
            eviction = terminating.eviction
            left = [victim for victim in eviction.victims if cluster.placed(victim.uid) is not None]
            is_nominated = cluster.pending(eviction.preemptor.pod) and self._nominations.node_of(uid)
            if is_nominated and self._may_come_back(eviction.victims):
                continue
            if not (left and is_nominated):
                del self._terminating[uid]
            elif self.spared(left):
                del self._terminating[uid]
                self._queue.activate([eviction.preemptor.pod])
            elif terminating.deadline_s is not None and now_s >= terminating.deadline_s:
                cluster.preemptions.mark_stuck(victim.uid for victim in left)
                self.give_up(eviction.preemptor, eviction.node_name, f"pod {left[0].key} does not go")
            else:
                cap_awaited(self._core, [eviction.preemptor], left)  # an owner's deletion may have preceded ours
                if terminating.deadline_s is None:
                    terminating.deadline_s = self.deadline_s(left)
        self._forget_ended_preemptions()
        self._queue.activate(cluster.preemption_backoff.pop_ended(now_s))
        sync_pauses(self._core)
        self._stale_reports.sync()

    def _forget_ended_preemptions(self) -> None:
        table = self._cluster.table
        victims_of = self._cluster.preemptions.victims_of
        for uid, victims in list(victims_of.items()):
            row = table.row_of(self._nominations.node_of(uid) or "")
            if row is None or victims.isdisjoint(table.pods(row)):
                del victims_of[uid]

    def deadline_s(self, victims: Sequence[PodInfo]) -> float:
        """Return the time at which a preemptor that starts to wait for *victims* now considers them stuck."""
        cluster = self._cluster
        periods_s = (cluster.preemptions.victim_grace_s(cluster.newest(each.pod) or each.pod) for each in victims)
        return self._tasks.now_s + self._core.settings.victim_patience_s + max(periods_s, default=0)

    def _ours_on(self, node_name: str) -> list[PodInfo]:
        profiles = self._core.profiles.by_name
        return [info for info in self._nominations.pods_on(node_name) if info.pod.spec.scheduler_name in profiles]

    def give_up(self, info: PodInfo, node_name: str, reason: str) -> None:
        """Drop a pod's nomination, report the *reason*, and requeue the pod."""
        self._terminating.pop(info.uid, None)
        self._cluster.preemption_backoff.excuse_round(info.uid)
        pod = self._cluster.pending(info.pod) or info.pod
        note = f"Nomination for node {node_name} given up: {reason}"
        if self._has_led:  # a standby would send a stale event when it becomes the leader
            self._queue.reports.add(ReportKind.NOMINATION_GIVEN_UP, pod.uid, (pod, note))
        self._retry_elsewhere(info)

    def _retry_elsewhere(self, info: PodInfo) -> None:
        """Drop a pod's nomination from the cache and requeue the pod, without waiting for its status to be updated."""
        self._nominations.delete(info.uid)
        pod = self._cluster.pending(info.pod)
        if pod is not None and self._queue.replace(replace(pod, status=replace(pod.status, nominated_node_name=""))):
            self._queue.activate([pod])

    def _restore_nominations(self, *pods: Pod) -> None:
        for pod in filter(None, map(self._cluster.pending, pods)):
            if info := self._queue.replace(pod):
                self._nominations.add(info)


def _label(preemptor: QueueEntry) -> str:
    return "resize" if preemptor.is_resize else "pod"


def _clear_nomination(pod: Pod) -> PatchPodStatus:
    return PatchPodStatus(pod, nominated_node_name="", urgent=True)


def _disruption_target(victim: Pod, eviction: Eviction, reclaim: Reclaim | None) -> PatchPodStatus:
    scheduler_name = eviction.preemptor.pod.spec.scheduler_name
    cause = f"preempting to accommodate a higher priority {eviction.preemptor_type}"
    condition = new_preemption_condition(victim, scheduler_name, reclaim.note if reclaim else cause)
    return PatchPodStatus(victim, condition, urgent=True, only_as_leader=True)


def _preempted(eviction: Eviction, victim: Pod, suffix: str) -> RecordEvent:
    """Build a victim's Preempted event. The preemptor may belong to another tenant, so only its UID is shown."""
    preemptor = eviction.preemptor.pod
    uid = eviction.group_uid or preemptor.uid
    note = f"Preempted by {eviction.preemptor_type} {uid} on node {eviction.node_name}{suffix}"
    return RecordEvent(
        victim, "Normal", "Preempted", "Preempting", note, preemptor.spec.scheduler_name, may_repeat=False
    )
