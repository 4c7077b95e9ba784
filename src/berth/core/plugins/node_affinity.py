"""NodeAffinity: a pod runs only on nodes that its selectors match, and prefers nodes that match its preferred terms.

The argument ``addedAffinity`` applies to every pod. If each required term names nodes, PreFilter limits the search to
them. A malformed required term matches nothing. A malformed preferred term ends the attempt.

If a DaemonSet's pod does not fit on its nominated node, upstream's message also lists the rejecting filter after
``didn't satisfy plugin(s)``. Berth's message lists only NodeAffinity there.

Source: k8s pkg/scheduler/framework/plugins/nodeaffinity/node_affinity.go.
"""

from collections.abc import Hashable, Sequence
from typing import Any, Final

import numpy as np

from berth.api.affinity import NodeAffinity as NodeAffinitySpec
from berth.api.affinity import NodeSelector, NodeSelectorTerm
from berth.api.node import Node
from berth.api.node_selectors import (
    NAME_FIELD,
    CompiledNodeSelector,
    PreferredTerm,
    RequiredNodeAffinity,
    compile_node_selector,
    compile_preferred,
)
from berth.api.pod import Pod
from berth.api.selectors import IN, SelectorError
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.config.plugin_args import NodeAffinityArgs
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.events import Action, ClusterEvent, Hint, HintError, Keys, Registration, Resource, Topic
from berth.core.framework.handle import Handle
from berth.core.framework.interface import ALL_NODES, SKIP_FILTER, PreFilterResult, Rejections, Scope, Scores, scale
from berth.core.framework.status import SKIP, SUCCESS, PluginError, Status, unresolvable
from berth.core.framework.traits import Checks, Traits
from berth.core.plugins.helpers.hints import before_and_after, changed_node_labels
from berth.core.plugins.helpers.node_selection import allowed_rows, preferred_weights, selector_mask

REASON_POD: Final = "node(s) didn't match Pod's node affinity/selector"
REASON_ENFORCED: Final = "node(s) didn't match scheduler-enforced node affinity"
REASON_CONFLICT: Final = "pod affinity terms conflict"

_BY_POD: Final = 1
_ENFORCED: Final = 2
_PREFERRED: Final = StateKey[tuple[PreferredTerm, ...]]("PreScoreNodeAffinity")


class NodeAffinity:
    """Reads the labels and names of nodes."""

    name = "NodeAffinity"
    scope = Scope.NODE
    traits = Traits(checks=Checks.NODE, scores_preferences=True)

    def __init__(self, args: NodeAffinityArgs | None, handle: Handle) -> None:
        """Build the plugin.

        Raises:
            ValueError: a term of the added affinity cannot be parsed.
        """
        added = (args.added_affinity if args else None) or NodeAffinitySpec()
        self._table = handle.cluster.table
        self._added_required = _compile_added(added)
        self._added_preferred = compile_preferred(added.preferred_during_scheduling_ignored_during_execution or ())
        self._rejections = {_BY_POD: unresolvable(REASON_POD), _ENFORCED: unresolvable(REASON_ENFORCED)}

    def events_to_register(self) -> Sequence[Registration]:
        event = ClusterEvent(Resource.NODE, Action.ADD | Action.UPDATE_NODE_LABEL)
        return (Registration(event, self._hint_for_node, Topic(changed_node_labels, _label_keys), by_spec=True),)

    def sign(self, pod: PodInfo) -> Hashable:
        selector = pod.pod.spec.node_selector
        return None if selector is None else tuple(sorted(selector.items())), _node_affinity(pod.pod)

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        del state
        required = _required(pod.pod)
        if required is None:
            unrestricted = self._added_required is None and pod.pod.spec.node_selector is None
            return SKIP_FILTER if unrestricted else ALL_NODES
        names = _named_nodes(required)
        if names is not None and not names:
            return PreFilterResult(unresolvable(REASON_CONFLICT))
        return PreFilterResult(node_names=names)

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del state
        rejected = (~allowed_rows(self._table, pod, nodes.rows)).astype(np.int16)
        if self._added_required is not None:
            rejected[~selector_mask(self._table, self._added_required, nodes.rows)] = _ENFORCED
        return rejected

    def rejection(self, code: int) -> Status:
        return self._rejections[code]

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        del rows
        affinity = _node_affinity(pod.pod)
        own = affinity.preferred_during_scheduling_ignored_during_execution if affinity else None
        if own is None and not self._added_preferred:
            return SKIP
        state.write(_PREFERRED, self._preferred(pod))
        return SUCCESS

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        preferred = state.get(_PREFERRED)
        if preferred is None:
            preferred = self._preferred(pod)
        return preferred_weights(self._table, preferred, rows)

    def normalize(self, state: CycleState, pod: PodInfo, scores: Scores) -> Scores:
        del state, pod
        return scale(scores)

    def _preferred(self, pod: PodInfo) -> tuple[PreferredTerm, ...]:
        try:
            return self._added_preferred + pod.preferred_node_affinity
        except SelectorError as error:
            raise PluginError(str(error)) from error

    def _hint_for_node(self, pod: PodInfo, old: Any, new: Any) -> Hint:
        before, after = before_and_after(Node, old, new)
        if self._added_required is not None and not self._added_required.matches(after):
            return Hint.SKIP
        required = pod.required_node_affinity
        if not _matches(required, after):
            return Hint.SKIP
        return Hint.QUEUE if before is None or not _matches(required, before) else Hint.SKIP


def _node_affinity(pod: Pod) -> NodeAffinitySpec | None:
    affinity = pod.spec.affinity
    return affinity.node_affinity if affinity else None


def _required(pod: Pod) -> NodeSelector | None:
    affinity = _node_affinity(pod)
    return affinity.required_during_scheduling_ignored_during_execution if affinity else None


def _compile_added(added: NodeAffinitySpec) -> CompiledNodeSelector | None:
    required = added.required_during_scheduling_ignored_during_execution
    if required is None:
        return None
    selector = compile_node_selector(required)
    if selector.faults:
        raise selector.faults[0]
    return selector


def _named_nodes(required: NodeSelector) -> frozenset[str] | None:
    """The nodes that the terms name; None if there are no terms, or one of them names none."""
    names: set[str] = set()
    for term in required.node_selector_terms:
        of_term = _names_of_term(term)
        if of_term is None:
            return None
        names |= of_term
    return frozenset(names) if required.node_selector_terms else None


def _names_of_term(term: NodeSelectorTerm) -> set[str] | None:
    lists = [set(f.values) for f in term.match_fields if f.key == NAME_FIELD and f.operator == IN]
    return set.intersection(*lists) if lists else None


def _label_keys(pod: PodInfo) -> Keys:
    """Return the keys of the labels that a pod's node selector and required node affinity read."""
    required = pod.required_node_affinity
    terms = required.selector.terms if required.selector else ()
    if any(term.fault for term in terms):
        return None
    return [*(key for key, _ in required.labels), *(each.key for term in terms for each in term.labels)]


def _matches(required: RequiredNodeAffinity, node: Node) -> bool:
    """Match one node for a hint.

    Raises:
        HintError: no term matches, and one cannot be parsed.
    """
    if required.matches(node):
        return True
    selector = required.selector
    labels_match = all(node.metadata.labels.get(key) == value for key, value in required.labels)
    if labels_match and selector is not None and selector.faults:
        raise HintError("; ".join(map(str, selector.faults)))
    return False
