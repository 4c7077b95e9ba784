"""InterPodAffinity: places a pod near the pods that its terms select, or away from them.

The terms of placed pods that select the pod count too. Unmet affinity is unresolvable, but evictions can resolve
anti-affinity. The plugin runs in every cycle. It reads the counts in `berth.core.cluster.table.pod_counts` and
`berth.core.cluster.table.placed_affinity_terms`.

An invalid selector is reported in other words than upstream's.

Source: k8s pkg/scheduler/framework/plugins/interpodaffinity/plugin.go.
"""

from collections.abc import Sequence
from typing import Any, Final

from berth.api.pod_affinity import PodAffinityTerms
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.table.node_view import NodeView
from berth.core.config.plugin_args import InterPodAffinityArgs
from berth.core.framework.cycle_state import NOT_FOUND, CycleState, StateKey
from berth.core.framework.events import Registration
from berth.core.framework.handle import Handle
from berth.core.framework.interface import ALL_NODES, SKIP_FILTER, PreFilterResult, Rejections, Scope, Scores
from berth.core.framework.status import SKIP, SUCCESS, PluginError, Status, unresolvable, unschedulable
from berth.core.framework.traits import Checks, Traits
from berth.core.plugins.inter_pod_affinity.affinity_hints import AffinityHints
from berth.core.plugins.inter_pod_affinity.hints_beyond_upstream import FurtherHints
from berth.core.plugins.inter_pod_affinity.preferred_terms import (
    PreferredState,
    normalized,
    preferred_state,
    raw_scores,
)
from berth.core.plugins.inter_pod_affinity.required_terms import (
    AFFINITY,
    ANTI_AFFINITY,
    EXISTING_ANTI_AFFINITY,
    RequiredState,
    required_state,
)
from berth.core.plugins.inter_pod_affinity.term_namespaces import Namespaces

REASON_AFFINITY: Final = "node(s) didn't match pod affinity rules"
REASON_ANTI_AFFINITY: Final = "node(s) didn't match pod anti-affinity rules"
REASON_EXISTING_ANTI_AFFINITY: Final = "node(s) didn't satisfy existing pods anti-affinity rules"

REQUIRED_STATE: Final = StateKey[RequiredState](
    "PreFilterInterPodAffinity", is_brief=True, missing=f"error {NOT_FOUND}"
)
_PREFERRED: Final = StateKey[PreferredState]("PreScoreInterPodAffinity", is_brief=True)


class InterPodAffinity:
    """Filters and scores nodes by the pod affinity and anti-affinity of the pod, and of the placed pods."""

    name = "InterPodAffinity"
    scope = Scope.CLUSTER
    traits = Traits(checks=Checks.POD_AFFINITY, scores_preferences=True)

    def __init__(self, args: InterPodAffinityArgs | None, handle: Handle) -> None:
        args = args or InterPodAffinityArgs()
        self._required_weight = args.hard_pod_affinity_weight
        self._ignores_preferences_of_others = args.ignore_preferred_terms_of_existing_pods
        self._table = handle.cluster.table
        self._preemptions = handle.cluster.preemptions
        self._namespaces = Namespaces(
            handle.cluster.objects,
            negative_selects_all=handle.behaviours.negative_namespace_selector_matches_all,
        )
        self._hints = AffinityHints(handle.behaviours, self._namespaces)
        self._further_hints = FurtherHints(self._table, self._namespaces)
        self._rejections = {
            AFFINITY: unresolvable(REASON_AFFINITY),
            ANTI_AFFINITY: unschedulable(REASON_ANTI_AFFINITY),
            EXISTING_ANTI_AFFINITY: unschedulable(REASON_EXISTING_ANTI_AFFINITY),
        }

    def kinds(self) -> Sequence[Kind[Any]]:
        return (NAMESPACE,)

    def events_to_register(self) -> Sequence[Registration]:
        return self._hints.registrations()

    def further_events(self) -> Sequence[Registration]:
        return self._further_hints.registrations()

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        terms = pod.affinity_terms
        if terms.faults:
            return PreFilterResult(unresolvable(f"parsing pod: {_fault_text(terms)}"))
        if not terms.carried and not self._table.carried_terms:
            return SKIP_FILTER
        nominated = self._preemptions.policy.protected_nominations(pod.pod) if terms.required_anti else ()
        found = required_state(self._table, self._namespaces, pod, nominated)
        if found is None:
            return SKIP_FILTER
        state.write(REQUIRED_STATE, found)
        return ALL_NODES

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del pod
        return state.read(REQUIRED_STATE).filter(nodes)

    def rejection(self, code: int) -> Status:
        return self._rejections[code]

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        del rows
        terms = pod.affinity_terms
        if terms.faults:
            raise PluginError(f"failed to parse pod: {_fault_text(terms)}")
        if not (terms.preferred or terms.preferred_anti or self._counts_preferences_of_others()):
            return SKIP
        found = preferred_state(self._table, self._namespaces, pod, self._required_weight)
        if found is None:
            return SKIP
        state.write(_PREFERRED, found)
        return SUCCESS

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del pod
        return raw_scores(state.read(_PREFERRED), rows, self._table)

    def normalize(self, state: CycleState, pod: PodInfo, scores: Scores) -> Scores:
        del state, pod
        return normalized(scores)

    def _counts_preferences_of_others(self) -> bool:
        return bool(self._table.carried_terms) and not self._ignores_preferences_of_others


def _fault_text(terms: PodAffinityTerms) -> str:
    """Join the distinct errors of a pod's terms into one message."""
    texts = list(dict.fromkeys(f"{kind.value}: {fault}" for kind, fault in terms.faults))
    return texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
