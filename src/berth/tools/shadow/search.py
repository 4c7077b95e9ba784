"""Gives a decision its verdict, by searching for a state that kube-scheduler may have seen and in which Berth agrees.

1. Try the decision at each position among the other events, also with a node watch that trails: `same` or `sampled`.
2. Apply or undo single concurrent events while that narrows the difference: `race`.
3. Otherwise `differs`, or `undecided` if the search was cut short, or an earlier decision is not visible.

A node is reported as infeasible only if it also fails in the states that favour it most. Likewise, a reason for a
rejection is reported as unknown only if Berth gives it neither with all concurrent events, nor without them.

One false `differs` is known: if a pending pod is resized while kube-scheduler decides, kube-scheduler uses the old
requests, but the comparison uses the new ones.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import islice, product
from typing import Final, NamedTuple

from berth.api.pod import Pod
from berth.api.spread_wait import without_spread_wait
from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.dry_runs import DryRunScheduler, PodEvaluation
from berth.core.plugins.pod_topology_spread.default_selectors import DefaultSelectors
from berth.tools.explain.formatting import quoted
from berth.tools.shadow.caches import CacheWriter
from berth.tools.shadow.changes import Change, failure_of, node_of
from berth.tools.shadow.comparison import Comparer, Comparison
from berth.tools.shadow.concurrency import WATCH_LAG_S, concurrent_events, interval_s, is_in_lag, may_precede
from berth.tools.shadow.decisions import Decisions
from berth.tools.shadow.messages import filter_reasons, without_plugin_names
from berth.tools.shadow.relevance import acts_across_nodes, may_matter
from berth.tools.shadow.results import Action, Reason, Verdict
from berth.tools.shadow.scoring_strategy import StrategyCheck
from berth.tools.shadow.timeline import Timeline

# These limit the dry runs for one decision, and so the CPU time if many decisions differ.
_NEAR_POSITIONS: Final = 6  # in each direction; as many again are spread over the rest of the interval
_LATE_NODE_EVENTS: Final = 20
_TOGGLES: Final = 60
_INTER_POD_FILTERS: Final = ("InterPodAffinity", "PodTopologySpread")  # one more pod can make them accept a node


class Finding(NamedTuple):
    """A verdict. `Comparison` describes the other fields."""

    verdict: Verdict
    reason: Reason | None = None
    subject: str = ""
    detail: str = ""


class Context(NamedTuple):
    """The parts that all searches share."""

    timeline: Timeline
    decisions: Decisions
    writer: CacheWriter
    dry_runs: DryRunScheduler
    comparer: Comparer
    strategies: Mapping[str, StrategyCheck]  # by scheduler name


class Search:
    """The search for one *decision*.

    *observe* is called once with the verdict, while the timeline shows the most probable state of the decision.
    """

    def __init__(self, context: Context, decision: Change, observe: Callable[[PodEvaluation, Verdict], None]) -> None:
        self._context = context
        self._timeline = context.timeline
        self._decision = decision
        self._pod: Pod = decision.old
        self._info = context.dry_runs.cluster.info(decision.old)
        self._observe = observe
        self._evaluation = PodEvaluation()
        self._with_stale_counts: Comparison | None = None
        self._unknown_reasons: set[str] | None = None  # those of kube-scheduler that Berth has given in no state

    def run(self) -> Finding:
        """Return the verdict.

        Raises:
            CycleError: a plugin failed.
        """
        timeline = self._timeline
        tried: dict[int, Comparison] = {}
        for position in self._positions():
            timeline.move_to(position)
            tried[position] = self._compare()
            if not tried[position].reason:
                return self._agreement(tried[position])
            if len(tried) == 1 and (finding := self._with_other_strategy(tried[position]) or self._with_late_nodes()):
                return finding
        nearest = min(tried, key=lambda each: tried[each].distance)
        timeline.move_to(nearest)
        finding = self._explain(tried[nearest])
        is_open = (
            finding.verdict in (Verdict.DIFFERS, Verdict.UNDECIDED) and self._decision.action is not Action.BINDING
        )
        if is_open and any(map(self._agrees_after_late_bindings, {max(tried), nearest})):
            finding = Finding(Verdict.RACE)
        timeline.move_to(next(iter(tried)))
        self._compare()
        return self._observed(finding)

    def _agrees_after_late_bindings(self, position: int) -> bool:
        """For a pod without a node: let concurrent decisions fill the nodes that Berth would use, one after another.

        If a node joins or empties, other pods may take it first, and their bindings are visible last. A single one of
        them does not narrow the difference, so `_toggle` misses this state.
        """
        self._timeline.move_to(position)
        events = concurrent_events(self._timeline, self._decision)
        late = {each: each.node_names() for each in events if each.action and not each.is_applied}
        with self._timeline.trial() as set_applied:
            for _ in range(_TOGGLES):
                if not (result := self._compare()).reason:
                    return True
                change = next((each for each, names in late.items() if not names.isdisjoint(result.node_names)), None)
                if change is None:
                    break
                del late[change]
                set_applied(change, True)
        return False

    def _compare(self) -> Comparison:
        context = self._context
        context.writer.flush()
        self._evaluation = context.dry_runs.evaluate(self._info, preempt=self._decision.action is not Action.BINDING)
        result = context.comparer.compare(self._decision, self._evaluation)
        if result.reason and self._decision.action is not Action.BINDING:
            if self._unknown_reasons is None:
                self._unknown_reasons = filter_reasons(failure_of(self._decision.new)[1])
            self._unknown_reasons -= _reasons_of(self._evaluation)
        if result.may_be_stale_counts:
            self._with_stale_counts = self._with_stale_counts or result
        return result

    def _agreement(self, result: Comparison) -> Finding:
        if result.harmless:
            return self._observed(Finding(Verdict.HARMLESS, result.harmless, "", result.detail))
        return self._observed(Finding(Verdict.SAMPLED if result.is_sampled else Verdict.SAME))

    def _observed(self, finding: Finding) -> Finding:
        self._observe(self._evaluation, finding.verdict)
        return finding

    def _positions(self) -> Iterator[int]:
        """Yield the position of the previous decision, then later ones, then earlier ones."""
        timeline = self._timeline
        decision = self._decision
        earliest = max(decision.after, timeline.first - 1)
        latest = max(earliest, decision.before - 1)
        start = min(max(timeline.position, earliest), latest)
        yield start
        yield from _thinned([it for it in range(start + 1, latest + 1) if may_matter(timeline.at(it), decision)])
        yield from _thinned([it - 1 for it in range(start, earliest, -1) if may_matter(timeline.at(it), decision)])

    def _with_other_strategy(self, result: Comparison) -> Finding | None:
        """End the search if another scoring strategy explains the difference. It would fail for almost every pod."""
        found = self._evaluation.found
        row = self._context.dry_runs.cluster.table.row_of(self._decision.new.spec.node_name)
        strategy = self._context.strategies[self._pod.spec.scheduler_name]
        if result.reason is not Reason.SCORE or found is None or not strategy.explains(self._info, found, row):
            return None
        return self._observed(Finding(Verdict.DIFFERS, result.reason, result.subject, result.detail))

    def _with_late_nodes(self) -> Finding | None:
        """Look for agreement while the watch of nodes trails that of pods."""
        now_s = self._timeline.at(self._timeline.position).at_s
        recent = reversed(self._timeline.between(now_s - WATCH_LAG_S, now_s))
        compared = 0
        with self._timeline.trial() as set_applied:
            for change in (it for it in recent if it.kind is NODE and it.is_applied and is_in_lag(it, now_s, now_s)):
                matters = may_matter(change, self._decision)
                set_applied(change, False)
                if matters and not (result := self._compare()).reason:
                    return self._agreement(result)
                compared += matters
                if compared == _LATE_NODE_EVENTS:
                    break
        return None

    def _explain(self, result: Comparison) -> Finding:
        """Return the verdict for a decision with which Berth agrees at no position."""
        events = concurrent_events(self._timeline, self._decision)
        closest, is_complete = self._toggle(events, result)
        if not closest.reason:
            return Finding(Verdict.RACE)
        if self._with_stale_counts:
            return Finding(Verdict.HARMLESS, Reason.IMAGE_COUNTS, "", self._with_stale_counts.detail)
        if reason := self._unknown_reason(events):
            return Finding(Verdict.DIFFERS, Reason.UNKNOWN_REJECTION, quoted(reason), result.detail)
        if closest.reason is Reason.INFEASIBLE:
            is_complete = not self._may_be_feasible(events)
        is_certain = closest.reason is Reason.INFEASIBLE and closest.subject not in _INTER_POD_FILTERS
        if not is_complete:
            return Finding(Verdict.UNDECIDED, Reason.CONCURRENT_EVENTS, "", result.detail)
        if not is_certain and self._has_unseen_decision():
            return Finding(Verdict.UNDECIDED, Reason.UNSEEN_DECISION, "", result.detail)
        if result.reason is Reason.INFEASIBLE and closest.reason is not Reason.INFEASIBLE:
            result = closest
        return Finding(Verdict.DIFFERS, result.reason, result.subject, result.detail)

    def _toggle(self, events: Sequence[Change], closest: Comparison) -> tuple[Comparison, bool]:
        """Toggle single events, and keep those that help. Return the best result, and whether all were tried."""
        untried = {change: change.node_names() for change in events}
        selector = DefaultSelectors(self._context.dry_runs.cluster.objects).of(self._pod)
        acts_across = cache(partial(acts_across_nodes, pod=self._pod, default_selector=selector))
        with self._timeline.trial() as set_applied:
            for _ in range(_TOGGLES):
                if not closest.reason or (change := _next_to_toggle(untried, closest, acts_across)) is None:
                    return closest, True
                del untried[change]
                set_applied(change, not change.is_applied)
                result = self._compare()
                if result.distance < closest.distance:
                    closest = result
                else:
                    set_applied(change, not change.is_applied)
        return closest, _next_to_toggle(untried, closest, acts_across) is None

    def _unknown_reason(self, events: Sequence[Change]) -> str:
        """Return a reason of kube-scheduler that Berth gives in no state, not even in the extreme ones, or ``""``."""
        if not self._unknown_reasons or self._has_unseen_decision():
            return ""
        self._agrees_in_an_extreme(events, (lambda _: True, lambda _: False), lambda _: not self._unknown_reasons)
        return min(self._unknown_reasons, default="")

    def _may_be_feasible(self, events: Sequence[Change]) -> bool:
        """Return True if the chosen node is feasible in one of the states that favour it most."""
        return self._agrees_in_an_extreme(events, self._nodes_to_empty(), lambda it: it.reason is not Reason.INFEASIBLE)

    def _agrees_in_an_extreme(
        self,
        events: Sequence[Change],
        nodes_to_empty: Iterable[Callable[[str], bool]],
        agrees: Callable[[Comparison], bool],
    ) -> bool:
        """Compare in the extreme states, until one *agrees*.

        Concurrent pods are absent from some nodes and present on the others. The other events are all left as they are,
        all applied, or all undone. These other events include the updates of a bound pod, because a resize can free
        resources as well as take them.
        """
        for is_emptied, are_others_applied in product(nodes_to_empty, (None, True, False)):
            with self._timeline.trial() as set_applied:
                for change in events:
                    if change.kind is not POD or _stays_on_node(change):
                        set_applied(change, change.is_applied if are_others_applied is None else are_others_applied)
                    elif node_name := node_of(change.old) or node_of(change.new):
                        set_applied(change, is_emptied(node_name) != (node_of(change.new) == node_name))
                if agrees(self._compare()):
                    return True
        return False

    def _nodes_to_empty(self) -> Iterator[Callable[[str], bool]]:
        """Yield the sets of nodes that are best empty: for anti-affinity, for affinity, and for spreading."""
        chosen = self._decision.new.spec.node_name
        cluster = self._context.dry_runs.cluster

        def domains(node_name: str) -> set[tuple[str, str | None]]:
            labels = node.metadata.labels if (node := cluster.node(node_name)) else {}
            keys = (each.topology_key for each in self._pod.spec.topology_spread_constraints)
            return {(key, labels.get(key)) for key in keys}

        yield lambda _: True
        yield lambda _: False
        yield lambda name: name == chosen
        if self._pod.spec.topology_spread_constraints:
            yield lambda name: not domains(name).isdisjoint(domains(chosen))

    def _has_unseen_decision(self) -> bool:
        """Return True if kube-scheduler may have counted a pod on a node, and no event shows on which."""
        context = self._context
        if context.decisions.has_unseen_before(self._decision):
            return True
        from_s, until_s = interval_s(self._timeline, self._decision)
        window = self._timeline.between(from_s, until_s + WATCH_LAG_S)
        pods = (each.old for each in window if each.hides_decision and may_precede(each, self._decision))
        context.writer.flush()
        tried = map(without_spread_wait, islice(pods, _TOGGLES))
        return any(context.dry_runs.attempt(pod, preempt=False).node_name for pod in tried)


def _next_to_toggle(
    untried: dict[Change, set[str]], result: Comparison, acts_across: Callable[[Change], bool]
) -> Change | None:
    counts_nodes = result.reason is Reason.MESSAGE
    on_nodes = (
        change
        for change, names in untried.items()
        if not names.isdisjoint(result.node_names) or (counts_nodes and change.kind is NODE)
    )
    return next(on_nodes, None) or next(filter(acts_across, untried), None)


def _stays_on_node(change: Change) -> bool:
    return bool(change.old and change.new and change.old.spec.node_name)


def _reasons_of(evaluation: PodEvaluation) -> set[str]:
    if evaluation.found is None:
        return filter_reasons(evaluation.message)
    return {
        without_plugin_names(reason) for status, _ in evaluation.found.rejected().tally() for reason in status.reasons
    }


def _thinned(positions: list[int]) -> list[int]:
    """Return the first few *positions*, and some of the others at equal distances, including the last."""
    rest = positions[_NEAR_POSITIONS:]
    step = max(1, len(rest) // _NEAR_POSITIONS)
    return positions[:_NEAR_POSITIONS] + rest[::-step][::-1]
