"""Lists a pod's affinity terms, anti-affinity terms and spread constraints in one form, and finds crowded domains."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.pod import Pod, TopologySpreadConstraint
from berth.api.pod_affinity import compile_affinity_term
from berth.api.selectors import Selector, compile_label_selector
from berth.core.cluster.table.pod_counts import PodSelection
from berth.core.plugins.inter_pod_affinity.term_namespaces import Namespaces
from berth.core.plugins.pod_topology_spread.constraints import HARD, compiled_constraint
from berth.tools.explain.formatting import domain_noun, listed, names_one_node, natural
from berth.tools.explain.misplacement import FieldPath
from berth.tools.explain.placement.bound_pod import BoundPod

REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
SPREAD_FIELD: Final = "topologySpreadConstraints"

_Kind = Literal["affinity", "anti-affinity", "spread"]


class InterPodRule(NamedTuple):
    """A term of pod affinity or anti-affinity, or a spread constraint, at *path* in the pod's spec."""

    kind: _Kind
    is_required: bool
    path: FieldPath
    written: PodAffinityTerm | TopologySpreadConstraint
    selection: PodSelection

    @property
    def key(self) -> str:
        return self.written.topology_key

    @property
    def selector(self) -> Selector:
        """The selector without the requirements that the API server has added for ``matchLabelKeys``."""
        requirements = compile_label_selector(self.written.label_selector).requirements
        added = self.written.match_label_keys
        return Selector(requirements and tuple(each for each in requirements if each.key not in added))

    @property
    def max_skew(self) -> int:
        return self.written.max_skew if isinstance(self.written, TopologySpreadConstraint) else 1

    @property
    def field(self) -> str:
        return SPREAD_FIELD if self.kind == "spread" else str(self.path[1])

    @property
    def title(self) -> str:
        if self.kind == "spread":
            return "topology spread constraint"
        return f"{'required' if self.is_required else 'preferred'} {'pod ' * (self.kind == 'affinity')}{self.kind}"


class Crowding(NamedTuple):
    """The *neighbours* in the pod's domain of the label *key*, and the allowed nodes in much emptier domains."""

    key: str
    neighbours: Sequence[Pod]
    emptier_nodes: frozenset[str]
    counts: Counter[str]


def inter_pod_rules(bound: BoundPod) -> Iterator[InterPodRule]:
    """Yield the pod's rules. Raises `SelectorError` for a selector that cannot be parsed."""
    pod = bound.pod
    affinity = pod.spec.affinity or Affinity()
    yield from _terms(bound, "anti-affinity", "podAntiAffinity", affinity.pod_anti_affinity or PodAffinity())
    for index, each in enumerate(pod.spec.topology_spread_constraints):
        labels = pod.metadata.labels
        own = tuple((key, labels[key]) for key in each.match_label_keys if key in labels)
        selector = compiled_constraint(each, own, True).selector
        selection = PodSelection(frozenset([pod.metadata.namespace]), selector, terminating=False)
        yield InterPodRule("spread", each.when_unsatisfiable == HARD, (SPREAD_FIELD, index), each, selection)
    yield from _terms(bound, "affinity", "podAffinity", affinity.pod_affinity or PodAffinity())


def _terms(bound: BoundPod, kind: _Kind, field: str, terms: PodAffinity) -> Iterator[InterPodRule]:
    namespaces = Namespaces(bound.cluster.objects, negative_selects_all=False)

    def rule(term: PodAffinityTerm, *path: str | int) -> InterPodRule:
        selection = namespaces.selection(compile_affinity_term(term, bound.pod.metadata.namespace))
        running = PodSelection(selection.namespaces, selection.selector, terminating=False)
        return InterPodRule(kind, path[0] == REQUIRED, ("affinity", field, *path), term, running)

    for index, term in enumerate(terms.required_during_scheduling_ignored_during_execution):
        yield rule(term, REQUIRED, index)
    for index, weighted in enumerate(terms.preferred_during_scheduling_ignored_during_execution):
        yield rule(weighted.pod_affinity_term, PREFERRED, index, "podAffinityTerm")


def neighbours_among(bound: BoundPod, pods: Sequence[Pod], key: str) -> list[Pod]:
    """Return those of the *pods* that are in the same domain of the label *key* as the bound pod."""
    own = bound.domain_of(bound.node_name, key)
    return [each for each in pods if own is not None and bound.domain_of(each.spec.node_name, key) == own]


def crowding(bound: BoundPod, pods: Sequence[Pod], key: str, max_skew: int) -> Crowding | None:
    """Describe the pod's domain if it has over *max_skew* more pods than another that the pod may use.

    The bound pod counts together with the other *pods*. If the nodes are unknown, an empty one is assumed to exist.
    """
    neighbours = neighbours_among(bound, pods, key)
    if not neighbours or len(neighbours) < max_skew:
        return None
    domains = (bound.domain_of(each.spec.node_name, key) for each in (bound.pod, *pods))
    counts = Counter(each for each in domains if each is not None)
    labelled = (each.metadata for each in bound.allowed_nodes if key in each.metadata.labels)
    emptier = frozenset(each.name for each in labelled if counts[each.labels[key]] <= len(neighbours) - max_skew)
    return Crowding(key, neighbours, emptier, counts) if emptier or bound.node is None else None


def sharing_text(bound: BoundPod, neighbours: Sequence[Pod], key: str) -> str:
    """Return words such as ``shares zone a with web-2``."""
    namespace = bound.pod.metadata.namespace
    names = listed(sorted({bound.viewer.pod(each, namespace) for each in neighbours}, key=natural))
    return f"shares {own_domain_text(bound, key)} with {names}"


def own_domain_text(bound: BoundPod, key: str) -> str:
    if names_one_node(key):
        return bound.node_name
    noun = domain_noun(key)
    return f"{noun} {bound.domain_of(bound.node_name, key)}" if bound.viewer.sees_nodes else f"its {noun}"


def preposition(key: str) -> str:
    return "on" if names_one_node(key) else "in"
