"""Runs scheduling cycles without carrying out their results, for tools such as `kubectl why`.

A dry run affects no later decision, and emits no log line or metric. Run it between two calls of `Scheduler.handle`,
or at the end of one, when no scheduling attempt is running.

A dry run calls the real PostFilter plugins while `Cluster.is_dry_run` is set. A separate code path without side effects
would duplicate the rules for preemption and resource claims, and its messages could drift from the real ones.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from types import MappingProxyType
from typing import Final, Protocol

import msgspec
from msgspec.structs import replace

from berth.api.log_record import muted
from berth.api.meta import PodKey, PodUid
from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.core.batch.batch import Batch
from berth.core.batch.order.fair_share_order import QueuePosition, RankedQueue
from berth.core.batch.order.positions import exceeds_whole_limit
from berth.core.batch.reclaim.victim_order import VictimOrder
from berth.core.batch.reservations.starvation.quota_reservations import QuotaReservations
from berth.core.batch.reservations.starvation.reservations import StarvationReservation
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.jobs.group_wait import GroupWait
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.jobs.needed_members import needed_members
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.reservations.victim_policy import Preemptor
from berth.core.cluster.reservations.wait_cause_messages import WaitCause, WaitKind
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.group_interface import GroupPostFilterResult
from berth.core.framework.interface import TIED_NODES, FrameworkPlugin, Rejections
from berth.core.framework.must_wait import Progress
from berth.core.framework.preemption.candidates import CANDIDATES, PreemptionCandidates
from berth.core.framework.profile import Profile
from berth.core.framework.run import guarded
from berth.core.framework.status import SUCCESS, Status, error, unresolvable, unschedulable
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.queueing.queue_view import QueueView
from berth.core.scheduling.attempt import Attempt as RunningAttempt
from berth.core.scheduling.attempt import Unfit
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.dry_run_verdicts import DryRunFinders, Verdicts
from berth.core.scheduling.groups.commit import failed_members
from berth.core.scheduling.groups.group_cycle import leaves_of, refusal_of
from berth.core.scheduling.groups.schedule_group import GroupScheduler
from berth.core.scheduling.pod_cycle import post_filter
from berth.core.search.gangs.cycle import GroupCycle
from berth.core.search.gangs.cycle_types import Cause, RootDecision
from berth.core.search.gangs.group_search import GroupSearch
from berth.core.search.nodes.diagnosis import NO_NODES, FitError
from berth.core.search.nodes.extender_queries import interested
from berth.core.search.nodes.filters import CycleError
from berth.core.search.nodes.find_nodes import Found, NodeFinder, NoNodes
from berth.core.search.nodes.relaxed_spread import Search, relaxes_at_s, search_again_if_due

# Callers also need the types that the results contain, and the error that a cycle raises.
__all__ = [
    "Cause",
    "CycleError",
    "DryRunResult",
    "DryRunScheduler",
    "FitError",
    "Found",
    "PodEvaluation",
    "QueueEntry",
    "QueuePosition",
    "RankedQueue",
]


class DryRunResult(msgspec.Struct, frozen=True):
    """The result that a pod's scheduling attempt would have now.

    Attributes:
        status: after a failure, its message is the text of the FailedScheduling event.
        fits: the number of feasible nodes.
        nominated: the node to which the pod would be nominated after preempting the *victims*.
        violations: the number of victims that violate a PodDisruptionBudget.
        level_nodes: the number of other nodes that tie for preemption, apart from the age of their victims.
        post_filter: the message from PostFilter.
        gated_by: the plugin whose PreEnqueue rejects the pod.
        cause: why the pod's group, or some of its members, cannot be scheduled.
        assignments: the node of each group member that would be bound together with the pod.
        group_nodes: the nodes to which members of the pod's group would be bound or nominated, even if the pod is not.
    """

    status: Status
    node_name: str = ""
    fits: int = 0
    nominated: str = ""
    victims: tuple[PodInfo, ...] = ()
    violations: int = 0
    level_nodes: int = 0
    post_filter: str = ""
    gated_by: str = ""
    cause: Cause | None = None
    assignments: Mapping[PodUid, str] = {}
    group_nodes: frozenset[str] = frozenset()


class PodEvaluation(msgspec.Struct, frozen=True, eq=False):
    """The evaluation of all nodes for a single pod. Valid until the cluster changes.

    Attributes:
        found: the feasible nodes and each plugin's scores. None if no node is feasible.
        fit_error: why no node is feasible. None if one is, or if the cluster has no nodes.
        message: if no node is feasible, the message of the pod's condition PodScheduled.
        nominated: the node on which the pod would preempt.
        candidates: all nodes on which the pod could preempt. None if there are none, or if quotas restrict the victims.
        victims: the pods that would be evicted for the nomination.
    """

    found: Found | None = None
    fit_error: FitError | None = None
    message: str = ""
    nominated: str = ""
    candidates: PreemptionCandidates | None = None
    victims: tuple[PodInfo, ...] = ()

    def status_of(self, node_name: str) -> Status:
        """Return the status with which a plugin has rejected a node."""
        if self.found is not None:
            return self.found.rejected().get(node_name)
        if self.fit_error is None:
            return unresolvable(NO_NODES)
        return self.fit_error.absent if self.fit_error.nodes is None else self.fit_error.nodes.get(node_name)


class StarvationView(Protocol):
    """The members of `StarvationReservations` that only read."""

    def __len__(self) -> int: ...

    def __iter__(self) -> Iterator[StarvationReservation]: ...

    def of(self, key: str) -> StarvationReservation | None: ...


_LATER: Final = DryRunResult(unschedulable(), cause=Cause("later", "this member is left for a later attempt"))


class DryRunScheduler:
    """A read-only view of the scheduler that predicts the results of scheduling attempts.

    Attributes:
        in_permit: the pods that are waiting at the Permit extension point.
        progress: if set, a long search raises `Unfinished` so that it can be resumed later, as in a real cycle.
    """

    def __init__(self, core: CoreState, groups: GroupScheduler, batch: Batch) -> None:
        self._core = core
        self._batch = batch
        self.quotas = batch.quotas
        self.starvation_reservations: StarvationView = batch.starvation_reservations
        self.too_large = batch.too_large
        self.throttle_expiries_s = batch.throttle_expiries_s
        self._group_rounds = groups.rounds
        self._cluster = core.cluster
        self._queue = core.queue
        self.cluster: ClusterView = core.cluster
        self.queue = QueueView(core.queue, core.cluster)
        self.features = core.features
        self.in_permit = MappingProxyType(core.waiting)
        self.progress: Progress | None = None
        self._finders = DryRunFinders(core)

    @property
    def profiles(self) -> Mapping[str, Profile]:
        return self._core.profiles.by_name

    @property
    def now_s(self) -> float:
        """The time of the last event."""
        return self._core.tasks.now_s

    @property
    def next_eviction_delay_end_s(self) -> float:
        """The time at which the next delayed preemption may begin, such as a relocation, or infinity."""
        return min(self._batch.eviction_delay.next_end_s, self._batch.relocation_timer.next_first_try_s)

    def find(self, key: str) -> Pod | None:
        """Return the pod with the key ``namespace/name``, or None. Looking up a bound pod scans all pods."""
        if pending := self._cluster.unscheduled.get(PodKey(key)):
            return pending
        name = key.partition("/")[2]
        pods = (each.info.pod for each in self._cluster.placed_pods())
        return next((pod for pod in pods if pod.metadata.name == name and pod.key == key), None)

    def waiting(self) -> list[Pod]:
        """Return the unbound pods of all schedulers, except for terminating pods."""
        return [pod for pod in self._cluster.unscheduled.values() if pod.metadata.deletion_timestamp is None]

    @contextmanager
    def asking(self) -> Iterator[None]:
        """Enter dry-run mode, in which plugins cause no API writes, notifications or log lines."""
        self._core.tasks.events += 1  # plugins may discard rejection codes that a paused search still refers to
        with self._cluster.dry_run(), muted():
            yield

    @contextmanager
    def suppose(self, *, without: Iterable[PodInfo] = (), added: Iterable[PodInfo] = ()) -> Iterator[None]:
        """Enter dry-run mode, in which the running pods *without* are gone, and the pods *added* are on their nodes."""
        with self.asking(), self._cluster.suppose(without=without, added=added):
            yield

    def recheck_node(self, placement: AssumedPod) -> str:
        """Return a failure message if an assumed pod's node has become unsuitable, or else ""."""
        return placement.recheck_node(self._cluster)

    def finder(self, pod: Pod) -> NodeFinder:
        """Return a `NodeFinder` for the pod's profile. Use it only inside a ``with asking()`` block.

        The finder evaluates all nodes, and skips the user plugins that may have side effects.
        """
        return self._finders.of(pod.spec.scheduler_name)

    def limits(self, pod: Pod) -> tuple[str, ...]:
        """Return a caveat for each step of the pod's real attempt that a dry run skips, such as Permit or extenders."""
        profile = self.profiles.get(pod.spec.scheduler_name)
        if profile is None:
            return ()
        dry_run_profile = self.finder(pod).profile
        skipped: dict[str, Sequence[FrameworkPlugin]] = {
            "PostFilter": [each for each in profile.post_filter if each not in dry_run_profile.post_filter],
            "Reserve": [each for each in profile.reserve if each not in dry_run_profile.reserve],
            "Permit": profile.permit,
        }
        limits = [
            f"{point} of {', '.join(each.name for each in plugins)} was not run, and may change the result."
            for point, plugins in skipped.items()
            if plugins
        ]
        if self.needs_extender(pod):
            limits.append("Extenders were not called. They may reject nodes, and change scores and victims.")
        return tuple(limits)

    def needs_extender(self, pod: Pod) -> bool:
        """Return True if a real attempt for the pod would call an extender."""
        return bool(interested(self._core.profiles.config.extenders, pod))

    def evaluate(self, pod: PodInfo, *, preempt: bool) -> PodEvaluation:
        """Filter and score all nodes for a pod, apart from its group. The pod's profile must exist.

        If no node is feasible and *preempt* is set, PostFilter runs too. As in kube-scheduler, hard spread constraints
        always stay hard.

        Raises:
            CycleError: a plugin failed.
        """
        state = CycleState()
        with self.asking():
            finder = self.finder(pod.pod)
            outcome = finder.schedule(state, pod, 1, in_full=True)
            if isinstance(outcome, NoNodes):
                return PodEvaluation(message=NO_NODES)
            if isinstance(outcome, Found):
                return PodEvaluation(outcome)
            if not preempt:
                return PodEvaluation(fit_error=outcome, message=outcome.message)
            failure = post_filter(finder, state, pod, outcome)
        nominated = failure.eviction.node_name if failure.eviction else ""
        victims = failure.eviction.victims if failure.eviction else ()
        return PodEvaluation(None, outcome, failure.status.message, nominated, state.get(CANDIDATES), victims)

    def gate(self, pod: PodInfo) -> DryRunResult | None:
        """Return the rejection by PreEnqueue, or None if the pod may enter the queue. Its profile must exist."""
        with self.asking():
            for plugin in self.profiles[pod.pod.spec.scheduler_name].pre_enqueue:
                if not (status := guarded(plugin.pre_enqueue, pod)).ok:
                    return DryRunResult(status, gated_by=plugin.name)
        return None

    def verdicts(self, pod: Pod) -> Verdicts:
        """Run every filter on every node, as the last search of the pod's attempt does. Its profile must exist."""
        with self.asking(), self._with_own_reservations(pod):
            return self.verdicts_in(self.profiles[pod.spec.scheduler_name], self.as_last_searched(self.info(pod)))

    def codes_without(self, pod: Pod, others: Sequence[PodInfo]) -> dict[str, Rejections]:
        """Return `Verdicts.codes` as if the running pods *others* were gone, and had released their DRA devices."""
        claims = self._cluster.device_claims
        with self.suppose(without=others), ExitStack() as undo:
            for other in others:
                claims.hide_consumer(other.uid)
                undo.callback(claims.show_consumer, other.uid)
            return self.verdicts(pod).codes

    def verdicts_in(self, profile: Profile, pod: PodInfo) -> Verdicts:
        """Run every filter of *profile* on every node. Use this only inside a ``with asking()`` block."""
        return Verdicts(profile, self._cluster, pod, self.progress)

    def as_last_searched(self, pod: PodInfo) -> PodInfo:
        """Return the pod with a relaxed spread if its attempt would need the second search, and otherwise *pod*.

        Use this only inside a ``with asking()`` block.
        """
        if self.spread_relaxes_at_s(pod.pod) > self.now_s:
            return pod
        finder = self.finder(pod.pod)
        state = CycleState(None, self.progress)
        try:
            return search_again_if_due(finder, Search(state, pod, finder.schedule(state, pod, 1)), 1).pod
        except CycleError:  # the verdicts report the error
            return pod

    def spread_relaxes_at_s(self, pod: Pod) -> float:
        """Return the time from which the pod's hard spread constraints may count as soft, or infinity."""
        profile = self.profiles.get(pod.spec.scheduler_name)
        return relaxes_at_s(profile, self.info(pod)) if profile else math.inf

    def info(self, pod: Pod) -> PodInfo:
        """Return a pod's `PodInfo`. Reuses the scheduling queue's instance, whose derived values are already cached."""
        entry = self._queue.get(pod.key)
        return entry.info if entry and entry.pod is pod else self._cluster.info(pod)

    def needed_with(self, pod: Pod) -> list[PodInfo]:
        """Return a pending pod, followed by the other members that its gang needs to reach its minimum size."""
        group = self._cluster.group_of(pod)
        needed = needed_members(group, list(map(self.info, group.waiting()))) if group and group.missing else ()
        others = [each for each in needed if each.uid != pod.uid]
        return [self.info(pod), *(others if len(others) < len(needed) else others[:-1])]

    def ranked_queues(self) -> list[RankedQueue]:
        """Return the tenant queues that have pending jobs, in fair-share order. Slow: sorts all pending pods."""
        with self.asking():
            return self._batch.ranked_queues()

    def positions(self) -> dict[PodKey, int]:
        """Return each job's 1-based position in its tenant queue, by `key_in_queue`. Slow: sorts all pending pods."""
        with self.asking():
            return self._batch.positions()

    def exceeds_whole_limit(self, pod: Pod) -> bool:
        """Return True if a pod and its gang's required members would exceed a quota limit even if nothing else ran."""
        return exceeds_whole_limit(self.quotas, self.needed_with(pod))

    def lent(self, now_s: float) -> set[PodUid]:
        """Return the running pods that another tenant queue could preempt to reclaim its guarantee."""
        has_reclaim = self.quotas.is_on and self._cluster.preemptions.is_enabled
        return set(VictimOrder(self._cluster).offered(now_s)) if has_reclaim else set()

    def key_in_queue(self, pod: Pod) -> PodKey:
        """Return the key of the pod's entry in the scheduling queue: its group's key, or else its own."""
        return (self._queue.groups.entry_of(pod) or pod).key

    def attempt(self, pod: Pod, *, preempt: bool = True) -> DryRunResult:
        """Return the result that a scheduling attempt for a pending pod would have now.

        The pod may be hypothetical, or a modified copy of a queued pod. A queued group member is tried together with
        its whole group.
        """
        profile = self.profiles.get(pod.spec.scheduler_name)
        info = self.info(pod)
        if profile is None:
            return DryRunResult(error(f'profile not found for scheduler name "{pod.spec.scheduler_name}"'))
        if gated := self.gate(info):
            return gated
        with self.asking():
            try:
                if attempt := self._try_group(info, preempt):
                    return attempt
                with self._with_own_reservations(pod):
                    return self._run_cycles(
                        QueueEntry(info.key, (info,), self.now_s), partial(self._try_alone, info, preempt)
                    )
            except CycleError as exc:
                return DryRunResult(error(str(exc)))
            except QuantityError as exc:
                return DryRunResult(error(f"pod {pod.key}: {exc}"))

    def could_start(self, pod: Pod) -> bool:
        """Return True if the job of a pending pod would get nodes now, without evicting any pod."""
        attempt = self.attempt(pod, preempt=False)
        return attempt.status.ok or bool(attempt.assignments)

    def quota_set_aside(self, pod: Pod, attempt: DryRunResult) -> WaitCause | None:
        """Return the cause if the pod's dry-run *attempt* failed because quota is reserved for another job."""
        plugin = self.profiles[pod.spec.scheduler_name].quota_plugin
        if plugin is None or attempt.victims or not attempt.status.rejected:
            return None
        needed = self.needed_with(pod)
        if plugin.name in (attempt.gated_by, attempt.status.plugin) and not attempt.post_filter:
            rejection = self._cluster.attached(QuotaReservations).refusal(needed, self.now_s)
            return rejection.cause if rejection else None
        preemptor = Preemptor.of_group(needed, now_s=self.now_s)
        is_behind = attempt.post_filter and self._cluster.preemptions.policy.explain_failure(preemptor).is_behind
        return WaitCause(WaitKind.RESERVED_GUARANTEE) if is_behind else None

    def blocking_reservations(self, pod: Pod) -> list[NodeReservation]:
        """Return the node reservations of other jobs that keep an unschedulable pod from getting a node.

        The result is empty if the pod would get neither a node nor a nomination even without any such reservation.
        """
        others = [reservation for reservation in self._cluster.reservations if not reservation.is_for(self.info(pod))]
        if not others:
            return []
        attempt = self._attempt_without(pod, others)
        node_names = {attempt.node_name, attempt.nominated, *attempt.assignments.values()} - {""}
        on_chosen_nodes = [reservation for reservation in others if not node_names.isdisjoint(reservation.node_names)]
        if not node_names:
            return []
        return on_chosen_nodes or others  # a reservation on other nodes may use up the pod's quota

    def nodes_of_job(
        self, pod: Pod, without: Sequence[NodeReservation] = (), without_pods: Sequence[PodInfo] = ()
    ) -> frozenset[str]:
        """Return the nodes to which a pending pod's job would be bound or nominated *without* some reservations.

        The running pods *without_pods* are ignored too. Quota usage still includes these pods, so the job then only has
        to fit within its limits by itself.
        """
        if not without_pods:
            attempt = self._attempt_without(pod, without)
            return attempt.group_nodes or frozenset(filter(None, (attempt.node_name, attempt.nominated)))
        if self.exceeds_whole_limit(pod):
            return frozenset()
        with self.suppose(without=without_pods), self.quotas.limits.without_limits():
            return self.nodes_of_job(pod, without)

    def _attempt_without(self, pod: Pod, without: Sequence[NodeReservation]) -> DryRunResult:
        with self._restoring(self._cluster.groups), self._cluster.suppose(ignoring=without):
            return self.attempt(pod)

    def _run_cycles(self, entry: QueueEntry, cycle: Callable[[], DryRunResult]) -> DryRunResult:
        """Run a job's scheduling *cycle* as often as a real attempt would."""
        attempt = RunningAttempt(entry, 0.0, 0.0, Progress((), {}))
        return self._batch.run_cycles(attempt, lambda _attempt: cycle(), _unfit)

    def _try_alone(self, pod: PodInfo, preempt: bool) -> DryRunResult:
        finder = self.finder(pod.pod)
        state = CycleState(None, self.progress)
        entry = self._queue.get(pod.key)
        number = entry.attempts + 1 if entry else 1
        first = Search(state, pod, finder.schedule(state, pod, number))
        state, pod, outcome = search_again_if_due(finder, first, number)
        if isinstance(outcome, NoNodes):
            return DryRunResult(unresolvable(NO_NODES))
        if isinstance(outcome, Found):
            return DryRunResult(SUCCESS, outcome.node_name, len(outcome.rows))
        if not preempt:
            return DryRunResult(unschedulable(outcome.message))
        failure = post_filter(finder, state, pod, outcome)
        attempt = DryRunResult(failure.status, post_filter=(failure.fit_error or outcome).post_filter_message)
        if eviction := failure.eviction or failure.awaited:
            return replace(
                attempt,
                nominated=eviction.node_name,
                victims=eviction.victims,
                violations=eviction.violations,
                level_nodes=state.get(TIED_NODES) or 0,
            )
        return attempt

    def _try_group(self, pod: PodInfo, preempt: bool) -> DryRunResult | None:
        """Try the pod together with its group. Returns None if the pod is in no group."""
        groups = self._cluster.groups
        group = self._cluster.group_of(pod.pod)
        if group is None:
            return None
        with self._restoring(groups), self._queue.groups.preview(groups.root(group)) as entry:
            if isinstance(entry, GroupWait):
                cause = Cause(entry.reason.value, entry.message, entry.existing, entry.group.spec.min_count)
                return DryRunResult(unschedulable(entry.message), cause=cause)
            if entry is None:
                return _LATER
            new = {pod.uid: pod}
            entry.members = tuple(new.get(each.uid, each) for each in entry.members)
            entry.by_leaf = {
                key: tuple(new.get(each.uid, each) for each in pods) for key, pods in entry.by_leaf.items()
            }
            return self._run_cycles(entry, lambda: _attempt_of_group(pod, *self._decide(entry, preempt)))

    def _decide(self, entry: GroupEntry, preempt: bool) -> tuple[RootDecision, GroupPostFilterResult | None]:
        leaves = leaves_of(self._core, entry)
        last_round = self._group_rounds.get(entry.root.key)
        if rejection := refusal_of(self._core, entry, leaves):
            return rejection, None
        finder = self.finder(entry.pod)
        attempt = entry.consecutive_errors_count
        since_s = None
        if self.progress is not None:  # this run delays real scheduling, so a real attempt's time limits apply
            finder.steps.now = self._core.observer.stopwatch
            since_s = finder.steps.now()
        with GroupSearch(finder, self._cluster, entry.members, attempt, self.progress) as search:
            cycle = GroupCycle(search, entry.root, leaves, last_round, self.progress, chunks_since_s=since_s)
            decision = cycle.place()
            return cycle.preempt(decision) if preempt else (decision, None)

    @contextmanager
    def _with_own_reservations(self, pod: Pod) -> Iterator[None]:
        """Temporarily release the reservations that the pod or its group may use, as its real attempt would."""
        entry = self._queue.groups.entry_of(pod) or self._queue.get(pod.key)
        if not self._cluster.reservations:
            yield
            return
        with self._restoring(self._cluster.groups), self._cluster.reservations.opening():
            if isinstance(entry, GroupEntry) and entry.first is None:  # the group never had enough members to be queued
                entry = replace(entry, first=self.info(pod))
            if entry is not None:
                self._batch.open_reservations(entry, True)
            yield

    @contextmanager
    def _restoring(self, groups: Groups) -> Iterator[None]:
        """On exit, undo the side effects of a gang search, which marks groups as changed and reorders nominations."""
        nominations = self._cluster.nominations
        changed = groups.changed.copy()
        version = nominations.version
        before = [(pod, nominations.node_of(pod.uid)) for pod in nominations.pods()]
        try:
            yield
        finally:
            groups.changed = changed
            if nominations.version != version:
                for pod, _ in before:
                    nominations.delete(pod.uid)
                for pod, node_name in before:
                    nominations.add(pod, node_name)


def _unfit(attempt: DryRunResult) -> Unfit | None:
    return Unfit(attempt.victims, attempt.violations) if attempt.status.rejected else None


def _attempt_of_group(pod: PodInfo, decision: RootDecision, result: GroupPostFilterResult | None) -> DryRunResult:
    nodes = (*(each.node_name for each in decision.assignments), *(decision.nominations or {}).values())
    return replace(_attempt_of_member(pod, decision, result), group_nodes=frozenset(filter(None, nodes)))


def _attempt_of_member(pod: PodInfo, decision: RootDecision, result: GroupPostFilterResult | None) -> DryRunResult:
    result = result or GroupPostFilterResult(unschedulable())
    assignments = {each.member.uid: each.node_name for each in decision.assignments}
    if own := next((each for each in decision.assignments if each.member is pod), None):
        return DryRunResult(SUCCESS, own.node_name, own.feasible, cause=decision.cause, assignments=assignments)
    for leaf in decision.leaves:
        for _, member, failure in failed_members(decision, leaf):
            if member is pod:
                return DryRunResult(
                    failure.status,
                    nominated=failure.nominated_node_name or "",
                    victims=tuple(result.victims),
                    violations=result.violations,
                    post_filter=result.status.message,
                    cause=leaf.cause or decision.cause,
                )
    if decision.rest is not None:
        sentence = f"the first {len(assignments)} members fit, and the gang is so large that the others were not tried"
        return DryRunResult(unschedulable(), cause=Cause("later", sentence))
    return _LATER
