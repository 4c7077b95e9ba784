"""`Evaluator`: finds the node and the victims for a pod that fits on no node.

1. Check that the pod may preempt now.
2. Ask the policy which pods may be preempted, and do a dry run on all nodes.
3. Pick the node with the smallest loss, among those that the extenders accept.

The result nominates the pod for that node and names the victims. The evaluator evicts no pod.

Source: k8s pkg/scheduler/framework/preemption/preemption.go, ``Evaluator.Preempt``.
"""

import zlib
from collections.abc import Callable, Hashable, Mapping, Sequence
from functools import partial
from typing import Final

import numpy as np
from msgspec.structs import replace

from berth.api.resize import RESIZE_PREEMPTION, is_resize_deferred
from berth.core.cluster.columns import Indices, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import (
    WITHOUT_VICTIMS,
    PlacedPods,
    Pods,
    PreemptionPolicy,
    Preemptor,
    Proposal,
    VictimRanks,
    VictimRules,
)
from berth.core.config.plugin_args import DefaultPreemptionArgs
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.handle import Handle
from berth.core.framework.interface import (
    REVIEW_VICTIMS,
    TIED_NODES,
    Eviction,
    NodeStatuses,
    PostFilterResult,
    Victims,
)
from berth.core.framework.preemption.candidates import CANDIDATES, PreemptionCandidates
from berth.core.framework.preemption.dry_run import NO_VICTIMS, Budgets, DryRun
from berth.core.framework.preemption.eligibility import (
    LATE_REPORT,
    UNDELETABLE,
    awaits_devices,
    awaits_reports,
    block_if_undeletable,
    is_blocked,
    obstacle_text,
    terminating_victims,
    why_forbidden,
    why_stopped,
)
from berth.core.framework.preemption.group_evaluator import GroupEvaluator
from berth.core.framework.preemption.pick_node import (
    num_candidates,
    num_tied,
    pick_candidate,
    pick_reviewed,
    sample_candidates,
)
from berth.core.framework.preemption.pod_victims import PodVictims
from berth.core.framework.preemption.pods_by_priority import Ranking
from berth.core.framework.preemption.victim_choice import OVER_LIMIT, VictimChoice
from berth.core.framework.preemption.victim_plans import VictimPlan, best_of, pods_of, proposal_of
from berth.core.framework.preemption.victim_units import (
    dry_run_by_node,
    group_priorities,
    whole_units,
)
from berth.core.framework.status import (
    SUCCESS,
    Code,
    PluginError,
    Status,
    error,
    histogram,
    unresolvable,
    unschedulable,
)
from berth.core.log_lines import preemption

_NOT_HELPFUL: Final = unresolvable("Preemption is not helpful for scheduling")
_NOT_HELPFUL_FOR_RESIZE: Final = unresolvable("Preemption is not helpful for pod resize")
_NO_VICTIMS_FOR_RESIZE: Final = unresolvable("No preemption victims found for pod resize")
_WAITING: Final = unresolvable("waiting for the preemption for this pod to be finished")
_NO_CANDIDATE: Final = unschedulable("no candidate node for preemption")
_DEFAULT_ARGS: Final = DefaultPreemptionArgs()
_FAILED_POLICIES: Final = StateKey[tuple[PreemptionPolicy, ...]]("FailedPreemptionPolicies")


class Evaluator:
    """Implements PostFilter for a preempting plugin: chooses a node and victims.

    *policy* returns the current `PreemptionPolicy`. The policy may change, but its `facts` must not, because their
    values are cached for each pod.

    Attributes:
        for_groups: the evaluator for pod groups.
        is_async: True if the preemptor returns to the queue while its victims are evicted.
    """

    def __init__(
        self,
        plugin_name: str,
        args: DefaultPreemptionArgs | None,
        handle: Handle,
        policy: Callable[[], PreemptionPolicy],
    ) -> None:
        self._plugin_name = plugin_name
        self._args = args or _DEFAULT_ARGS
        self._policy = policy
        self._cluster = handle.cluster
        self._table = handle.cluster.table
        self._clock = handle.clock or _no_time
        self._ranking = Ranking(self._table, policy().facts, by_uid=handle.behaviours.victims_tie_by_uid)
        self._budgets = Budgets(handle)
        self._needless_is_error = handle.behaviours.needless_preemption_is_error
        self._has_success_message = handle.behaviours.preemption_success_message
        self._preempts_for_resizes = handle.gates.enabled(RESIZE_PREEMPTION)
        self.for_groups = GroupEvaluator(handle, policy, self._ranking, self._clock)
        self.is_async = handle.gates.enabled("SchedulerAsyncPreemption")

    def gate(self, pod: PodInfo) -> Status:
        """Keep a preemptor out of the active queue until its last victim is being deleted."""
        return _WAITING if self.is_async and pod.uid in self._cluster.preemptions.gated else SUCCESS

    def preempt(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        """Choose a node and victims for *pod*, or say why no eviction helps.

        If an earlier plugin of the profile has tried the same policy, this one adds nothing.
        """
        failed = state.get(_FAILED_POLICIES) or ()
        if self._policy() in failed:
            return PostFilterResult(unschedulable())
        state.write(_FAILED_POLICIES, (*failed, self._policy()))
        if (ineligible := self._check_eligibility(pod, statuses)) is not None:
            return ineligible
        if not statuses.num_all_nodes:
            return _failed(error("no nodes available"))
        with self._cluster.what_if():
            result = self._search(state, pod, statuses)
        if result.status.rejected and is_blocked(self._cluster, [pod]):
            return _not_eligible(pod, UNDELETABLE)._replace(nominated_node_name="")
        return result

    def _search(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        rows = statuses.unschedulable_rows()
        if not len(rows):
            preemption.helps_nowhere(pod)
        ranks = None
        policy_key = self._policy().victims_key(pod)
        if policy_key is WITHOUT_VICTIMS:
            return self._no_candidate(pod, self._reasons(pod, statuses, [(NO_VICTIMS, rows)]), explains=len(rows) > 0)
        if policy_key is None:
            ranks = self.rank_victims(state, pod)
            masks = [ranks.may_evict, ranks.rules.is_conditional] if ranks.rules else [ranks.may_evict]
            policy_key = np.packbits(masks).tobytes(), len(self._cluster.assumed_uids)
        key = self._failure_key(pod, policy_key)
        message = None if ranks and ranks.last_resorts else statuses.cached_message(key)
        if message is None:
            found = self._rejections(state, pod, statuses, ranks or self.rank_victims(state, pod))
            if isinstance(found, PostFilterResult):
                return found
            message = self._reasons(pod, statuses, found)
            statuses.cache_message(key, message)
        return self._no_candidate(pod, message, explains=len(rows) > 0)

    def _rejections(
        self, state: CycleState, pod: PodInfo, statuses: NodeStatuses, ranks: VictimRanks
    ) -> PostFilterResult | list[tuple[Status, Indices]]:
        """Search for victims. Return the PostFilter result or, if no node is a candidate, the nodes by their reason."""
        if ranks.rules is None and not ranks.may_evict.any():
            return [(NO_VICTIMS, statuses.unschedulable_rows())]
        found = self._try(state, pod, statuses, ranks)
        if isinstance(found, PostFilterResult):
            return found
        if errors := self._errors(found):
            preemption.no_candidate(pod)
            return _failed(error(errors[0] if len(errors) == 1 else f"[{', '.join(errors)}]"))
        return [*found.rejected, (NO_VICTIMS, found.candidates)]

    def _try(
        self, state: CycleState, pod: PodInfo, statuses: NodeStatuses, ranks: VictimRanks
    ) -> PostFilterResult | DryRun:
        """Search for victims. Return the PostFilter result or, if no node is a candidate, the failed dry run."""
        ask_extenders = state.get(REVIEW_VICTIMS)
        if ranks.rules is None:
            found = self._settled_dry_run(state, ranks, statuses, statuses.unschedulable_rows())
            return self._choose(state, pod, found) if len(found.candidates) else found

        def search_with(offered: VictimRanks, rules: VictimRules) -> tuple[PodVictims, VictimPlan | None]:
            choice = VictimChoice(self._cluster, self._ranking, offered, rules, self._budgets)
            sample = partial(self._sampled, pod) if ask_extenders else None
            dry_run = partial(self._settled_dry_run, state)
            search = PodVictims(self._cluster, self._ranking, choice, pod, statuses, dry_run, sample)
            return search, choice.best(search.search)

        def propose(offered: VictimRanks) -> Proposal | None:
            plan = search_with(offered, offered.rules)[1] if offered.rules else None
            return proposal_of(plan) if plan else None

        search, plan = search_with(ranks, ranks.rules)
        # Extenders review only the victims on the preemptor's node, and a last resort may evict on other nodes.
        if plan is None and not ask_extenders and (last := ranks.last_resort(propose)):
            name = last.members[0].pod.spec.node_name
            return self._nominate(pod, name, last.victims, last.violations, last.relocated)
        if plan is None:
            return search.found or self._no_candidate(pod, f"{OVER_LIMIT}.", explains=True)
        if ask_extenders and search.plans:
            accepted = _reviewed(ask_extenders, {name: _victims_on(name, own) for name, own in search.plans.items()})
            if isinstance(accepted, PostFilterResult):
                return accepted
            if (plan := best_of(search.plan_with(name, victims.pods) for name, victims in accepted.items())) is None:
                return _failed(_NO_CANDIDATE)
        name = plan.members[0].pod.spec.node_name
        if self._cluster.is_dry_run and search.found and not ask_extenders:
            nodes = np.flatnonzero(search.found.ranked.rows == self._table.row_of(name))
            state.write(TIED_NODES, max(0, num_tied(search.found, nodes.item())) if len(nodes) else 0)
        return self._nominate(pod, name, pods_of(plan.units), plan.loss.violations)

    def _settled_dry_run(self, state: CycleState, ranks: VictimRanks, statuses: NodeStatuses, rows: Rows) -> DryRun:
        found = self.dry_run(ranks, statuses, rows)
        if self._needless_is_error or not len(found.without_victims):
            return found
        return _resolve_nodes_without_victims(found, is_reviewed=state.get(REVIEW_VICTIMS) is not None)

    def _reasons(self, pod: PodInfo, statuses: NodeStatuses, rejected: Sequence[tuple[Status, Indices]]) -> str:
        """Say why no node is a candidate."""
        counts = [(status, len(nodes)) for status, nodes in rejected if len(nodes)]
        others = _NOT_HELPFUL
        if self._is_resize(pod):
            counts = [(_NO_VICTIMS_FOR_RESIZE if status is NO_VICTIMS else status, num) for status, num in counts]
            others = _NOT_HELPFUL_FOR_RESIZE
        return f"0/{statuses.num_all_nodes} nodes are available: {histogram(counts, statuses.num_all_nodes, others)}."

    def _no_candidate(self, pod: PodInfo, message: str, *, explains: bool) -> PostFilterResult:
        preemption.no_candidate(pod)
        if explains and (text := obstacle_text(self._cluster, self._policy(), Preemptor.of(pod, self._clock()))):
            message = f"{message} {text}."
        return _failed(unschedulable(message), "")

    def rank_victims(self, state: CycleState, pod: PodInfo) -> VictimRanks:
        """Return which pods in the cluster the policy allows *pod* to preempt, and their ranks."""
        self._ranking.catch_up(state.progress)
        pods = self._ranking.placed_pods(group_priorities(self._cluster))
        return self._policy().rank_victims(Preemptor.of(pod, self._clock()), pods)

    def dry_run(self, ranks: VictimRanks, statuses: NodeStatuses, rows: Rows) -> DryRun:
        """For each given node, find the victims or the reason why evictions do not help. Changes and logs nothing."""
        return dry_run_by_node(self._cluster, self._ranking, ranks, statuses, self._budgets, rows)

    def _is_resize(self, pod: PodInfo) -> bool:
        return self._preempts_for_resizes and is_resize_deferred(pod.pod)

    def _failure_key(self, pod: PodInfo, policy_key: Hashable) -> Hashable:
        """Return the key under which equal pods share one failed dry run, while the nodes do not change."""
        preemptions = self._cluster.preemptions
        nominations = preemptions.policy.cache_key(pod.pod)
        return self._plugin_name, policy_key, nominations, frozenset(preemptions.stuck), self._cluster.groups.epoch

    def _check_eligibility(self, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult | None:
        """Return the result for a pod that must not preempt on any node, or None if the pod may preempt."""
        backoff = self._cluster.preemption_backoff
        if reason := why_forbidden(self._cluster, [pod], [pod.pod.spec.preemption_policy]):
            return _not_eligible(pod, reason)
        if backoff.must_wait(pod.pod, self._clock()):
            return _not_eligible(pod, "not eligible for now, because the API server refused to bind the pod.")
        if (awaited := self._ongoing_eviction(pod, statuses)) is not None:
            which = "assigned" if self._is_resize(pod) else "nominated"
            text = f"not eligible due to a terminating pod on the {which} node."
            return _not_eligible(pod, text)._replace(awaited=awaited)
        if awaits_reports(self._cluster, [pod]) and statuses.is_rejected_by_report():
            awaited = Eviction(
                preemptor=pod, node_name=pod.pod.status.nominated_node_name, victims=(), plugin=self._plugin_name
            )
            return _not_eligible(pod, LATE_REPORT)._replace(awaited=awaited if awaited.node_name else None)
        if reason := why_stopped(self._cluster, [pod], self._clock()):
            return _not_eligible(pod, reason)._replace(nominated_node_name="")
        return None

    def _ongoing_eviction(self, pod: PodInfo, statuses: NodeStatuses) -> Eviction | None:
        """Return the victims that are still terminating on the pod's nominated node; for a resize, on its own."""
        name = pod.pod.status.nominated_node_name
        if self._is_resize(pod):
            name = pod.pod.spec.node_name
        elif not name or statuses.get(name).code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE:
            return None
        victims = terminating_victims(self._cluster, name, Preemptor.of(pod))
        if not (victims or awaits_devices(self._cluster, pod, [name])):
            return None
        return Eviction(preemptor=pod, node_name=name, victims=victims, plugin=self._plugin_name)

    def _choose(self, state: CycleState, pod: PodInfo, found: DryRun) -> PostFilterResult:
        whole = partial(whole_units, self._cluster)
        ask_extenders = state.get(REVIEW_VICTIMS)
        rows = found.ranked.rows
        violations = found.violations()
        if ask_extenders is None:  # the dry run covers all nodes anyway, so by default the best of all is chosen
            node = pick_candidate(found, found.candidates if self._args == _DEFAULT_ARGS else self._sampled(pod, found))
            if self._cluster.is_dry_run:
                state.write(TIED_NODES, num_tied(found, node))
                state.write(CANDIDATES, PreemptionCandidates(self._table, found, num_candidates(self._args, len(rows))))
            name = self._table.name(rows.item(node))
            return self._nominate(pod, name, whole(found.victims(node)), violations.item(node))
        offered: dict[str, Victims] = {
            self._table.name(rows.item(node)): Victims(found.victims(node), violations.item(node))
            for node in self._sampled(pod, found).tolist()
        }
        if isinstance(accepted := _reviewed(ask_extenders, offered), PostFilterResult):
            return accepted
        wholes = {name: Victims(whole(each.pods), each.violations) for name, each in accepted.items()}
        victims = [victim for each in wholes.values() for victim in each.pods]
        ranks = self._policy().rank_victims(Preemptor.of(pod), PlacedPods.of(victims, self._policy().facts)).ranks
        node_name = pick_reviewed(wholes, ranks)
        return self._nominate(pod, node_name, wholes[node_name].pods, wholes[node_name].violations)

    def _sampled(self, pod: PodInfo, found: DryRun) -> Indices:
        """Sample as many candidate nodes as `DefaultPreemptionArgs` asks for, from an offset given by the pod's uid."""
        index_of = {row: index for index, row in enumerate(found.ranked.rows.tolist())}
        order = [index_of[row] for row in self._table.zones.rows() if row in index_of]
        offset = zlib.crc32(pod.uid.encode()) % len(order)
        return sample_candidates(found, order[offset:] + order[:offset], num_candidates(self._args, len(order)))

    def _nominate(
        self, pod: PodInfo, node_name: str, victims: tuple[PodInfo, ...], violations: int, relocated: Pods = ()
    ) -> PostFilterResult:
        if block_if_undeletable(self._cluster, [pod], victims):
            return _not_eligible(pod, UNDELETABLE)._replace(nominated_node_name="")
        if not self._cluster.is_dry_run:
            self._cluster.preemption_backoff.evicted_for(pod.pod)
        what = "potential victims for pod resize" if self._is_resize(pod) else "a potential placement for pod"
        text = f"preemption: found {what} on node {node_name}, preempting {len(victims)} victims"
        preemption.node_chosen(pod, node_name)
        eviction = Eviction(
            preemptor=pod,
            node_name=node_name,
            victims=victims,
            plugin=self._plugin_name,
            violations=violations,
            relocated=relocated,
        )
        status = Status(Code.SUCCESS, (text,)) if self._has_success_message else SUCCESS
        return PostFilterResult(status, node_name, eviction)

    def _errors(self, found: DryRun) -> list[str]:
        errors = [status.message for status, _ in found.rejected if status.code is Code.ERROR]
        errors += [
            f'expected at least one victim pod on node "{self._table.name(row)}"'
            for row in found.ranked.rows[found.without_victims].tolist()
        ]
        return errors


def _victims_on(node_name: str, plan: VictimPlan) -> Victims:
    return Victims(
        tuple(pod for pod in pods_of(plan.units) if pod.pod.spec.node_name == node_name), plan.loss.violations
    )


def _reviewed(
    ask_extenders: Callable[[dict[str, Victims]], Mapping[str, Victims]], offered: dict[str, Victims]
) -> dict[str, Victims] | PostFilterResult:
    """Return the nodes and the victims that the extenders accept, or else the failure."""
    try:
        return {name: victims for name, victims in ask_extenders(offered).items() if victims.pods} or _failed(
            _NO_CANDIDATE
        )
    except PluginError as fault:
        return _failed(error(str(fault)))


def _resolve_nodes_without_victims(found: DryRun, *, is_reviewed: bool) -> DryRun:
    """Reject the nodes that need no victim. If extenders review the victims, keep them: an extender may name some."""
    nodes = found.without_victims
    if is_reviewed:
        return replace(found, candidates=np.sort(np.concatenate((found.candidates, nodes))), without_victims=nodes[:0])
    return replace(found, rejected=[*found.rejected, (NO_VICTIMS, nodes)], without_victims=nodes[:0])


def _not_eligible(pod: PodInfo, reason: str) -> PostFilterResult:
    preemption.not_eligible(pod, reason)
    return _failed(unschedulable(reason))


def _failed(status: Status, nominated_node_name: str | None = None) -> PostFilterResult:
    return PostFilterResult(Status(status.code, (f"preemption: {status.message}",)), nominated_node_name)


def _no_time() -> float:
    """Return 0. This replaces the clock if the handle has none."""
    return 0.0
