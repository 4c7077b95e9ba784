"""Finds and compiles the spread constraints of a pod.

If a pod has no constraints of its own, the configured defaults apply. Their selector comes from the pod's services and
its owner. A pod with neither has no constraints.

An invalid selector is reported in other words than upstream's.

Source: k8s pkg/scheduler/framework/plugins/podtopologyspread/common.go.
"""

from collections.abc import Sequence
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.api.bounded_cache import bounded_cache
from berth.api.pod import Pod, TopologySpreadConstraint
from berth.api.selectors import IN, Requirement, Selector, compile_label_selector
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import SERVICE
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.config.plugin_args import PodTopologySpreadArgs
from berth.core.framework.handle import Handle
from berth.core.plugins.pod_topology_spread.default_selectors import DefaultSelectors

HARD: Final = "DoNotSchedule"
SOFT: Final = "ScheduleAnyway"
HOSTNAME: Final = "kubernetes.io/hostname"
ZONE: Final = "topology.kubernetes.io/zone"

_HONOR: Final = "Honor"
_SYSTEM: Final = "System"
_SYSTEM_DEFAULTS: Final = (
    TopologySpreadConstraint(topology_key=HOSTNAME, when_unsatisfiable=SOFT, max_skew=3),
    TopologySpreadConstraint(topology_key=ZONE, when_unsatisfiable=SOFT, max_skew=5),
)


class Constraint(msgspec.Struct, frozen=True):
    """A compiled topology spread constraint.

    Attributes:
        max_skew: the number of pods by which a domain may exceed the emptiest one.
        topology_key: the node label whose values are the domains.
        selector: selects pods in the pod's namespace.
        counts_pods: False if the domains count as empty, whatever pods they have.
        min_domains: if there are fewer domains, the emptiest one counts as empty.
        honors_affinity: True if only nodes that match the pod's node affinity are eligible.
        honors_taints: True if only nodes whose taints the pod tolerates are eligible.
    """

    max_skew: int
    topology_key: str
    selector: Selector
    counts_pods: bool
    min_domains: int
    honors_affinity: bool
    honors_taints: bool

    def selects(self, pod: Pod, other: Pod) -> bool:
        """True if this constraint of *pod* selects *other*."""
        return other.metadata.namespace == pod.metadata.namespace and self.selector.matches(other.metadata.labels)


class Constraints:
    """Finds the spread constraints of a pod: its own, or else the configured defaults.

    Attributes:
        any_default: True if there are default constraints.
        system_defaulted: True if they are the built-in ones.
    """

    def __init__(self, args: PodTopologySpreadArgs | None, handle: Handle) -> None:
        args = args or PodTopologySpreadArgs()
        self.system_defaulted = args.defaulting_type == _SYSTEM
        defaults = _SYSTEM_DEFAULTS if self.system_defaulted else args.default_constraints
        self.any_default = bool(defaults)
        self._merge_keys = handle.gates.enabled("MatchLabelKeysInPodTopologySpread")
        self._empty_counts_all = handle.behaviours.empty_spread_selector_counts_all
        self._defaults = {
            action: tuple(
                compiled_constraint(each, (), self._empty_counts_all)
                for each in defaults
                if each.when_unsatisfiable == action
            )
            for action in (HARD, SOFT)
        }
        self._selectors = DefaultSelectors(handle.cluster.objects) if self.any_default else None

    def follows(self) -> Sequence[Follow]:
        return self._selectors.follows() if self._selectors else ()

    def may_have_hard_defaults(self, kind: Kind[Any], info: PodInfo) -> bool:
        """Return True if a Service or an owner of this *kind* could give the pod default constraints that filter."""
        if not self._defaults[HARD] or info.pod.spec.topology_spread_constraints:
            return False
        meta = info.pod.metadata
        return bool(meta.labels) if kind is SERVICE else any(owner.kind == kind.name for owner in meta.owner_references)

    def of(self, info: PodInfo, action: str) -> tuple[Constraint, ...]:
        """The `HARD` or the `SOFT` constraints of a pod, in order. If its spread is relaxed, all are soft.

        Raises:
            SelectorError: a selector of the pod cannot be parsed.
        """
        if info.is_spread_relaxed:
            return (*self._declared(info, HARD), *self._declared(info, SOFT)) if action == SOFT else ()
        return self._declared(info, action)

    def has_hard(self, info: PodInfo) -> bool:
        """Return True if the pod, or a default that applies to it, declares a hard constraint."""
        if own := info.pod.spec.topology_spread_constraints:
            return any(each.when_unsatisfiable == HARD for each in own)
        return bool(self._declared(info, HARD))

    def _declared(self, info: PodInfo, action: str) -> tuple[Constraint, ...]:
        pod = info.pod
        own = pod.spec.topology_spread_constraints
        if own:
            # The key lacks `self`, because a waiting pod would keep replaced plugins alive.
            key = (Constraints, self._merge_keys, self._empty_counts_all, action)
            found = info.notes.get(key)
            if found is None:
                found = tuple(self._own(each, pod) for each in own if each.when_unsatisfiable == action)
                info.notes[key] = found
            return found
        defaults = self._defaults[action]
        if not defaults or self._selectors is None:
            return ()
        selector = self._selectors.of(pod)
        return () if selector.empty else _with_selector(defaults, selector)

    def _own(self, constraint: TopologySpreadConstraint, pod: Pod) -> Constraint:
        if not constraint.match_label_keys or not self._merge_keys:
            return compiled_constraint(constraint, (), self._empty_counts_all)
        labels = pod.metadata.labels
        match_labels = tuple((key, labels[key]) for key in constraint.match_label_keys if key in labels)
        return compiled_constraint(constraint, match_labels, self._empty_counts_all)


@bounded_cache
def compiled_constraint(
    constraint: TopologySpreadConstraint, match_labels: tuple[tuple[str, str], ...], empty_counts_all: bool
) -> Constraint:
    """Compile a constraint. *match_labels* are the pod's labels that ``matchLabelKeys`` names."""
    selector = compile_label_selector(constraint.label_selector)
    if selector.requirements is not None:
        also = (Requirement(key, IN, frozenset((value,))) for key, value in dict(match_labels).items())
        selector = Selector((*also, *selector.requirements))
    return Constraint(
        max_skew=constraint.max_skew,
        topology_key=constraint.topology_key,
        selector=selector,
        counts_pods=empty_counts_all if selector.empty else selector.requirements is not None,
        min_domains=1 if constraint.min_domains is None else constraint.min_domains,
        honors_affinity=constraint.node_affinity_policy in (None, _HONOR),
        honors_taints=constraint.node_taints_policy == _HONOR,
    )


@bounded_cache
def _with_selector(constraints: tuple[Constraint, ...], selector: Selector) -> tuple[Constraint, ...]:
    return tuple(replace(each, selector=selector, counts_pods=bool(selector.requirements)) for each in constraints)
