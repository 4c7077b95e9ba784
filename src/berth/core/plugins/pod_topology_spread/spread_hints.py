"""The queueing hints of PodTopologySpread.

Only bound and nominated pods of the same namespace matter, and the pod itself.

Source: k8s pkg/scheduler/framework/plugins/podtopologyspread/plugin.go, ``isSchedulableAfterPodChange`` and
``isSchedulableAfterNodeChange``.
"""

from collections.abc import Sequence
from typing import Any

from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.selectors import SelectorError
from berth.core.cluster.pods import PodInfo
from berth.core.config.features import Behaviours
from berth.core.framework.events import Action, ClusterEvent, Hint, HintError, Keys, Registration, Resource, Topic
from berth.core.plugins.helpers.hints import (
    changed_node_labels,
    is_bound,
    is_placed,
    optional,
    pod_labels,
    queue_if,
    required,
    selector_keys,
)
from berth.core.plugins.pod_topology_spread.constraints import HARD, Constraint, Constraints


class SpreadHints:
    """Hints that queue a pod if the pods that its constraints select change, or a node enters or leaves a domain."""

    def __init__(self, constraints: Constraints, behaviours: Behaviours) -> None:
        self._constraints = constraints
        self._behaviours = behaviours
        self._is_on_node = is_placed if behaviours.hints_see_nominated_pods else is_bound

    def registrations(self) -> Sequence[Registration]:
        node = Action.ADD | Action.DELETE | Action.UPDATE_NODE_LABEL | Action.UPDATE_NODE_TAINT
        on_nodes = Action.ADD | Action.UPDATE_POD_LABEL | Action.DELETE
        if self._behaviours.spread_hint_on_assigned_toleration:
            on_nodes |= Action.UPDATE_POD_TOLERATION
        own = Action.UPDATE_POD_LABEL | Action.UPDATE_POD_TOLERATION
        pods = (
            (ClusterEvent(Resource.ASSIGNED_POD, on_nodes), ClusterEvent(Resource.TARGET_POD, own))
            if self._behaviours.pod_hints_tell_own_from_others
            else (ClusterEvent(Resource.POD, on_nodes | own),)
        )
        selected = Topic(pod_labels, self._selected_labels)
        return (
            *(Registration(event, self._for_pod, selected, by_template=True) for event in pods),
            Registration(
                ClusterEvent(Resource.NODE, node),
                self._for_node,
                Topic(_changed_domains, self._topology_keys),
                by_template=True,
            ),
        )

    def _hard(self, pod: PodInfo) -> tuple[Constraint, ...]:
        try:
            return self._constraints.of(pod, HARD)
        except SelectorError as error:
            raise HintError(f"pod {pod.key}: topology spread constraints: {error}") from error

    def _selected_labels(self, pod: PodInfo) -> Keys:
        if not pod.pod.spec.topology_spread_constraints:  # the default selector changes with the Services
            return None
        return selector_keys(each.selector for each in self._hard(pod))

    def _topology_keys(self, pod: PodInfo) -> Keys:
        return [each.topology_key for each in self._hard(pod)] if pod.pod.spec.topology_spread_constraints else None

    def _for_pod(self, pod: PodInfo, old: Any, new: Any) -> Hint:
        before = optional(Pod, old)
        after = optional(Pod, new)
        only = after if after is not None else required(Pod, old)
        if not all(self._involved(each, pod.pod) for each in (before, after) if each is not None):
            return Hint.SKIP
        constraints = self._hard(pod)
        if before is None or after is None:
            return queue_if(any(each.selects(pod.pod, only) for each in constraints))
        tolerates_other = after.uid == pod.uid and before.spec.tolerations != after.spec.tolerations
        if tolerates_other and any(each.honors_taints for each in constraints):
            return Hint.QUEUE
        return queue_if(any(each.selects(pod.pod, before) != each.selects(pod.pod, after) for each in constraints))

    def _involved(self, other: Pod, pod: Pod) -> bool:
        return other.uid == pod.uid or (self._is_on_node(other) and other.metadata.namespace == pod.metadata.namespace)

    def _for_node(self, pod: PodInfo, old: Any, new: Any) -> Hint:
        before = optional(Node, old)
        after = optional(Node, new)
        only = after if after is not None else required(Node, old)
        keys = [each.topology_key for each in self._hard(pod)]
        fits = _has_all(only, keys)
        if before is None or after is None:
            return queue_if(fits)
        if _has_all(before, keys) != fits:
            return Hint.QUEUE
        moved = any(before.metadata.labels.get(key) != after.metadata.labels.get(key) for key in keys)
        return queue_if(fits and (moved or before.spec.taints != after.spec.taints))


def _changed_domains(old: Any, new: Any) -> Keys:
    keys = changed_node_labels(old, new)
    return keys if keys is not None and old.spec.taints == new.spec.taints else None


def _has_all(node: Node, keys: Sequence[str]) -> bool:
    return all(key in node.metadata.labels for key in keys)
