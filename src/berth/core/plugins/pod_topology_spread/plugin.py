"""PodTopologySpread: spreads the pods that a constraint selects evenly over the domains of a topology.

Hard constraints filter, and the first violated one gives the reason. Soft constraints score. The plugin runs in every
cycle. It reads the counts in `berth.core.cluster.table.pod_counts`.

Source: k8s pkg/scheduler/framework/plugins/podtopologyspread/plugin.go; KEP-895, KEP-1258, KEP-3022, KEP-3094 and
KEP-3243.
"""

import math
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import islice
from typing import Any, Final

import numpy as np

from berth.api.selectors import SelectorError
from berth.api.spread_wait import wait_end_s
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.cluster.table.node_view import NodeView
from berth.core.config.plugin_args import PodTopologySpreadArgs
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.events import Registration
from berth.core.framework.handle import Handle
from berth.core.framework.interface import ALL_NODES, SKIP_FILTER, PreFilterResult, Rejections, Scope, Scores, StaleRule
from berth.core.framework.status import SKIP, SUCCESS, PluginError, Status, unresolvable, unschedulable
from berth.core.framework.traits import Checks, Traits
from berth.core.plugins.pod_topology_spread.constraints import HARD, HOSTNAME, SOFT, Constraint, Constraints
from berth.core.plugins.pod_topology_spread.default_selectors import WATCHED_KINDS
from berth.core.plugins.pod_topology_spread.default_spread import DefaultSpread, KindScores
from berth.core.plugins.pod_topology_spread.domains import DomainFinder, matching_pods
from berth.core.plugins.pod_topology_spread.hard_constraints import MISSING_LABEL, UNEVEN, HardConstraint
from berth.core.plugins.pod_topology_spread.soft_constraints import SoftState, normalized, raw_scores, soft_state
from berth.core.plugins.pod_topology_spread.spread_hints import SpreadHints

REASON: Final = "node(s) didn't match pod topology spread constraints"
REASON_MISSING_LABEL: Final = f"{REASON} (missing required label)"

HARD_STATE: Final = StateKey[list[HardConstraint]]("PreFilterPodTopologySpread", is_brief=True)
_SOFT: Final = StateKey[SoftState | KindScores]("PreScorePodTopologySpread", is_brief=True)


class PodTopologySpread:
    """Filters and scores nodes by the pod's topology spread constraints."""

    name = "PodTopologySpread"
    scope = Scope.CLUSTER
    traits = Traits(checks=Checks.SPREAD, scores_preferences=True)

    def __init__(self, args: PodTopologySpreadArgs | None, handle: Handle) -> None:
        self._cluster = handle.cluster
        self._clock = handle.clock
        self._table = handle.cluster.table
        self._constraints = Constraints(args, handle)
        operators = handle.gates.enabled("TaintTolerationComparisonOperators")
        self._finder = DomainFinder(self._table, comparison_operators=operators)
        self._default_spread: DefaultSpread | None = None  # of the last pod
        self._hints = SpreadHints(self._constraints, handle.behaviours)
        self._rejections = {UNEVEN: unschedulable(REASON), MISSING_LABEL: unresolvable(REASON_MISSING_LABEL)}

    def follows(self) -> Sequence[Follow]:
        return self._constraints.follows()

    def kinds(self) -> Sequence[Kind[Any]]:
        return WATCHED_KINDS if self._constraints.any_default else ()

    def stale_rules(self) -> Mapping[Kind[Any], StaleRule]:
        return {kind: partial(self._constraints.may_have_hard_defaults, kind) for kind in self.kinds()}

    def events_to_register(self) -> Sequence[Registration]:
        return self._hints.registrations()

    def relaxes_at_s(self, pod: PodInfo) -> float:
        """Return the time from which the pod's hard constraints may count as soft, or infinity if they never do.

        The members of a pod group are placed together, by a search that always keeps their constraints.
        """
        if self._cluster.attached(ProfileOwners).is_for_kube_scheduler(pod.pod):
            return math.inf
        is_eligible = self._constraints.has_hard(pod) and self._cluster.group_of(pod.pod) is None
        return wait_end_s(pod.pod) if is_eligible else math.inf

    def has_wait_ended(self, pod: PodInfo) -> bool:
        return self._clock is not None and self.relaxes_at_s(pod) <= self._clock()

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        constraints = self._of(pod, HARD, "get constraints from pod: obtaining pod's hard topology spread constraints")
        if not constraints:
            return SKIP_FILTER
        constraints = self._deciding(constraints)
        counted = [
            HardConstraint(each, domains, domains.sums(matching_pods(self._table, pod, each)))
            for each, domains in zip(constraints, self._finder.of(pod, constraints, need_all=True), strict=True)
        ]
        state.write(HARD_STATE, counted)
        return ALL_NODES

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        first, *others = state.read(HARD_STATE)
        codes = first.filter(pod, nodes, self._table)
        for constraint in others:
            codes = np.where(codes == 0, constraint.filter(pod, nodes, self._table), codes)
        return codes

    def rejection(self, code: int) -> Status:
        return self._rejections[code]

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        context = "calculating preScoreState: obtaining pod's soft topology spread constraints"
        constraints = self._of(pod, SOFT, context)
        if not constraints or not len(self._table):
            return SKIP
        need_all = bool(pod.pod.spec.topology_spread_constraints) or not self._constraints.system_defaulted
        if need_all:
            constraints = self._deciding(constraints)
        by_kind = None if need_all else self._scores_by_kind(pod, constraints, rows)
        state.write(_SOFT, by_kind or soft_state(self._table, self._finder, pod, constraints, rows, need_all=need_all))
        return SUCCESS

    def _scores_by_kind(self, pod: PodInfo, defaults: tuple[Constraint, ...], rows: Rows) -> KindScores | None:
        if not self._table.all_have_label(HOSTNAME):
            return None
        column = matching_pods(self._table, pod, defaults[0])
        _, zones = self._finder.of(pod, defaults, need_all=False)
        if self._default_spread is None or not self._default_spread.update(column, zones, rows):
            self._default_spread = DefaultSpread(self._table, defaults, column, zones, rows)
        return self._default_spread.scores()

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del pod
        soft = state.read(_SOFT)
        return soft.raw() if isinstance(soft, KindScores) else raw_scores(soft, rows, self._table)

    def normalize(self, state: CycleState, pod: PodInfo, scores: Scores) -> Scores:
        del pod
        soft = state.read(_SOFT)
        return soft.normalized() if isinstance(soft, KindScores) else normalized(soft, scores)

    def _deciding(self, constraints: tuple[Constraint, ...]) -> tuple[Constraint, ...]:
        """The constraints to evaluate.

        If no node has the topology key of a constraint, that constraint alone is enough, because it rejects all nodes.
        """
        unknown_keys = (each for each in constraints if not self._table.has_label(each.topology_key))
        return tuple(islice(unknown_keys, 1)) or constraints

    def _of(self, pod: PodInfo, action: str, context: str) -> tuple[Constraint, ...]:
        try:
            return self._constraints.of(pod, action)
        except SelectorError as error:
            raise PluginError(f"{context}: {error}") from error
