"""Checks why a node selector, a node affinity or a toleration has not had the expected effect on a bound pod.

For example, the affinity is only preferred, or its `nodeSelectorTerms` are alternatives. A toleration attracts no pod,
and may tolerate every taint. Labels and taints may have changed since the binding, and `nodeName` bypasses all rules.
"""

import re
from collections.abc import Iterator
from itertools import combinations
from typing import Final

import msgspec

from berth.api.affinity import Affinity, NodeAffinity, NodeSelectorTerm, PreferredSchedulingTerm
from berth.api.json_objects import JsonObject
from berth.api.node import Node, Taint
from berth.api.node_selectors import Term, compile_term, is_empty_term
from berth.api.pod import Toleration
from berth.api.temporary_taints import is_temporary_taint
from berth.api.tolerations import CORDON, DO_NOT_SCHEDULE, NO_SCHEDULE, Tolerations
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.tools.explain.facts.taints import CONTROL_PLANE_TAINTS
from berth.tools.explain.formatting import listed, requirement_text, taint_text
from berth.tools.explain.misplacement import (
    ONLY_AT_SCHEDULING,
    RECREATE,
    FieldPath,
    Misplacement,
    SpecEdit,
)
from berth.tools.explain.placement.bound_pod import BoundPod, repelling_taints
from berth.tools.explain.placement.inter_pod_rules import PREFERRED, REQUIRED
from berth.tools.explain.placement.node_labels import selector_edit, separating_label
from berth.tools.explain.spelling import is_key_typo, is_typo

_AFFINITY: Final = "nodeAffinity"
_TOLERATIONS: Final = "tolerations"
_TERMS: Final[FieldPath] = ("affinity", _AFFINITY, REQUIRED, "nodeSelectorTerms")
_MOST_TERMS: Final = 8  # each is compared with all nodes, and more would stall the leader
_MOST_NODES: Final = 300  # whose labels are compared with a misspelt one, for the same reason
_PLATFORM_KEYS: Final = ("os", "arch")
# Charts and admission plugins tolerate these taints to allow further nodes, and not to ask for them.
_ONLY_ALLOWING: Final = re.compile(
    r"spot|preemptible|gpu|nvidia|\b(arch|os)\b|CriticalAddonsOnly|control-?plane|master|etcd|virtual-kubelet|"
    r"(azure|google|amazonaws)\.com/|gke\.io/|karpenter\.sh/",
    re.IGNORECASE,
)


def violated_node_selector(bound: BoundPod) -> Iterator[Misplacement]:
    """Find a node selector or a required node affinity that the pod's node does not match."""
    if bound.node is None or bound.info.required_node_affinity.matches(bound.node):
        return
    labels = bound.node.metadata.labels
    lacking = [f"{key}={value}" for key, value in bound.info.required_node_affinity.labels if labels.get(key) != value]
    rule = f"node selector {','.join(lacking)}" if lacking else "required node affinity"
    symptom = f"is on {bound.node_name}, which does not match its {rule}"
    evidence = ("the node's labels have changed since, or spec.nodeName has bypassed the scheduler",)
    found = Misplacement("nodeSelector" if lacking else _AFFINITY, ONLY_AT_SCHEDULING, symptom, "required labels")
    if bound.allowed_nodes:
        yield found._replace(edits=(RECREATE,), evidence=evidence)
    else:
        advice = "correct the rule or the nodes' labels, because no node would take a replacement of the pod"
        yield found._replace(advice=advice, evidence=evidence)


def untolerated_taint(bound: BoundPod) -> Iterator[Misplacement]:
    """Find a lasting taint of the pod's node that the pod does not tolerate."""
    if bound.node is None or not bound.viewer.sees_nodes:
        return
    lasting = (each for each in repelling_taints(bound.node.spec) if not is_temporary_taint(each.key))
    untolerated = (each for each in lasting if each.effect == NO_SCHEDULE and not bound.info.tolerations.cover(each))
    if taint := next(untolerated, None):
        yield Misplacement(
            _TOLERATIONS,
            f"a taint with the effect {NO_SCHEDULE} counts only while the scheduler places a pod",
            f"is on {bound.node_name}, although it does not tolerate the taint {taint_text(taint)}",
            "taints",
            edits=(RECREATE,),
            evidence=("the taint was added later, or spec.nodeName has bypassed the scheduler",),
        )


def toleration_of_every_taint(bound: BoundPod) -> Iterator[Misplacement]:
    """Find a toleration that lets the pod use a closed node. For the cluster's own components, that is only a note."""
    pod = bound.pod
    is_system = pod.priority >= SYSTEM_CRITICAL or pod.spec.host_network or pod.metadata.namespace == "kube-system"
    if found := blanket_toleration(bound):
        yield Misplacement(found.subject, f"it {found.symptom}: {found.clause}") if is_system else found


def blanket_toleration(bound: BoundPod) -> Misplacement | None:
    """Describe a toleration without a key, if the pod needs it for its node, and other nodes would do without it."""
    tolerations = bound.pod.spec.tolerations
    indexes = [index for index, each in enumerate(tolerations) if _is_blanket(each)]
    if not indexes or bound.node is None or not bound.viewer.sees_nodes or bound.belongs_to_node:
        return None
    specific = Tolerations(each for each in tolerations if not _is_blanket(each))
    lasting = (
        each for each in repelling_taints(bound.node.spec) if each != CORDON and not is_temporary_taint(each.key)
    )
    taint = next((each for each in lasting if bound.info.tolerations.cover(each) and not specific.cover(each)), None)
    if taint is None or not any(all(map(specific.cover, repelling_taints(each.spec))) for each in bound.allowed_nodes):
        return None
    text = "remove the toleration of every taint, unless the pod should run there"
    edit = SpecEdit("toleration", text, {(_TOLERATIONS, index): None for index in reversed(indexes)})
    clause = "it has a toleration without a key, which tolerates every taint"
    return Misplacement(_TOLERATIONS, clause, f"is on {_closed_node_text(bound, taint)}", "taints", edits=(edit,))


def _is_blanket(toleration: Toleration) -> bool:
    return not toleration.key and toleration.operator == "Exists"


def _closed_node_text(bound: BoundPod, taint: Taint) -> str:
    if taint.key in CONTROL_PLANE_TAINTS:
        return f"the control plane node {bound.node_name}"
    return f"{bound.node_name}, which has the taint {taint_text(taint)}"


def toleration_without_selector(bound: BoundPod) -> Iterator[Misplacement]:
    """Find a pod that tolerates the taint of one pool of dedicated nodes, but neither selects nor uses the pool."""
    named = [each for each in bound.pod.spec.tolerations if each.key and not is_temporary_taint(each.key)]
    if not named or bound.node is None or not bound.viewer.sees_nodes or _steers(bound):
        return
    tolerations = Tolerations(named)
    taints = set(filter(tolerations.cover, {taint for node in bound.allowed_nodes for taint in node.spec.taints}))
    dedicating = {
        each for each in taints if each.effect in DO_NOT_SCHEDULE and not _ONLY_ALLOWING.search(taint_text(each))
    }
    if len(set(map(taint_text, dedicating))) != 1 or not taints.isdisjoint(bound.node.spec.taints):
        return
    taint = min(dedicating, key=lambda each: each.effect)
    pool = [each for each in bound.nodes if taint in each.spec.taints]
    if any(taint.key in each.status.allocatable for each in pool):
        return  # admission adds such a toleration for each extended resource
    label = separating_label(pool, [each for each in bound.nodes if taint not in each.spec.taints], taint.key)
    condition = ", if the pod should run only there"
    yield Misplacement(
        _TOLERATIONS,
        "its toleration allows these nodes, but does not attract the pod",
        f"is on {bound.node_name}, outside the nodes with the taint {taint_text(taint)}",
        "dedicated nodes",
        "" if label else f"give these nodes a label, and add a node selector for it{condition}",
        (selector_edit(bound.pod, *label, condition),) if label else (),
        (f"the taint is on {bound.viewer.nodes([each.metadata.name for each in pool])}",),
    )


def _steers(bound: BoundPod) -> bool:
    """Return True if the pod's rules for nodes ask for more than an operating system or an architecture."""
    terms = [*_required_terms(bound), *(each.preference for each in _preferences(bound))]
    keys = [*(bound.pod.spec.node_selector or {}), *(key for term in terms for key in _keys(term))]
    return any(key.rpartition("/")[2] not in _PLATFORM_KEYS for key in keys)


def alternative_terms(bound: BoundPod) -> Iterator[Misplacement]:
    """Find terms of a required node affinity that are probably meant to hold together, although one is enough."""
    terms = _required_terms(bound)
    if bound.node is None or not 1 < len(terms) <= _MOST_TERMS:
        return
    compiled = [compile_term(each, "") for each in terms]
    met = [each for each in compiled if _matches(each, bound.node)]
    missed = [each for each in compiled if each not in met]
    if not (met and missed) or not any(all(_matches(term, node) for term in compiled) for node in bound.nodes):
        return
    pairs = list(combinations(map(_keys, terms), 2))
    are_synonyms = any(is_key_typo(one, other) for ones, others in pairs for one in ones for other in others)
    only_exclude = all(each.operator in ("NotIn", "DoesNotExist") for term in compiled for each in term.labels)
    if are_synonyms or not (only_exclude or all(ones.isdisjoint(others) for ones, others in pairs)):
        return
    merged = _manifest_of(
        NodeSelectorTerm(
            tuple(each for term in terms for each in term.match_expressions),
            tuple(each for term in terms for each in term.match_fields),
        )
    )
    edit = SpecEdit("typo", "merge the nodeSelectorTerms into one, if all of them must hold", {_TERMS: [merged]})
    clause = f"its nodeSelectorTerms are alternatives, so {_term_text(met[0])} is enough"
    symptom = f"is on {bound.node_name}, which does not match {_term_text(missed[0])}"
    yield Misplacement(_AFFINITY, clause, symptom, "required labels", edits=(edit,))


def unmet_preference(bound: BoundPod) -> Iterator[Misplacement]:
    """Find a term of preferred node affinity that outweighs all terms which the pod's node matches."""
    preferences = _preferences(bound)
    if bound.node is None or len(preferences) > _MOST_TERMS:
        return
    terms = [compile_term(each.preference, "") for each in preferences]
    own_weight = sum(each.weight for each, term in zip(preferences, terms, strict=True) if _matches(term, bound.node))
    heavier = [index for index, each in enumerate(preferences) if each.weight > own_weight]
    heavier.sort(key=lambda index: -preferences[index].weight)
    for index in heavier:
        if wanted := {each.metadata.name for each in bound.nodes if _matches(terms[index], each)}:
            found = _unpreferred(bound, terms[index], "its node affinity is only preferred")
            yield bound.why_not(wanted).explaining(found, _as_required(bound, preferences[index].preference))
            return
    for index in heavier[:1]:
        clause = f"its preferred node affinity has no effect, because no node matches {_term_text(terms[index])}"
        if bound.viewer.sees_nodes and (correction := next(_corrections(bound, index), None)):
            yield _unpreferred(bound, terms[index], clause)._replace(edits=(correction,))
        else:
            yield Misplacement(_AFFINITY, clause)


def _unpreferred(bound: BoundPod, term: Term, clause: str) -> Misplacement:
    symptom = f"is on {bound.node_name}, which does not match {_term_text(term)}"
    return Misplacement(_AFFINITY, clause, symptom, "preferred labels")


def _corrections(bound: BoundPod, term_index: int) -> Iterator[SpecEdit]:
    """Yield edits of a preferred term, if it misspells a label that only other nodes have."""
    own = bound.node.metadata.labels if bound.node else {}
    pairs = (label for node in bound.allowed_nodes[:_MOST_NODES] for label in node.metadata.labels.items())
    labels = sorted(set(pairs) - own.items())
    for index, each in enumerate(_preferences(bound)[term_index].preference.match_expressions[:_MOST_TERMS]):
        if each.operator != "In" or len(each.values) != 1:
            continue
        (written,) = each.values
        for key, value in (label for label in labels if each.key == label[0] or written == label[1]):
            if is_key_typo(each.key, key) or is_typo(written, value):
                path = ("affinity", _AFFINITY, PREFERRED, term_index, "preference", "matchExpressions", index)
                text = f"correct {each.key}={written} to {key}={value} in the node affinity"
                yield SpecEdit("typo", text, {(*path, "key"): key, (*path, "values"): [value]})


def _as_required(bound: BoundPod, wanted: NodeSelectorTerm) -> SpecEdit:
    terms = [
        NodeSelectorTerm(each.match_expressions + wanted.match_expressions, each.match_fields + wanted.match_fields)
        for each in _required_terms(bound) or [NodeSelectorTerm()]
    ]
    text = "make the node affinity required, if the pod should wait rather than run elsewhere"
    return SpecEdit("policy", text, {_TERMS: list(map(_manifest_of, terms))})


def _affinity(bound: BoundPod) -> NodeAffinity:
    return (bound.pod.spec.affinity or Affinity()).node_affinity or NodeAffinity()


def _preferences(bound: BoundPod) -> tuple[PreferredSchedulingTerm, ...]:
    return _affinity(bound).preferred_during_scheduling_ignored_during_execution or ()


def _required_terms(bound: BoundPod) -> list[NodeSelectorTerm]:
    required = _affinity(bound).required_during_scheduling_ignored_during_execution
    return [each for each in required.node_selector_terms if not is_empty_term(each)] if required else []


def _keys(term: NodeSelectorTerm) -> set[str]:
    return {each.key for each in (*term.match_expressions, *term.match_fields)}


def _matches(term: Term, node: Node) -> bool:
    return term.matches(node.metadata.name, node.metadata.labels)


def _term_text(term: Term) -> str:
    names = (f"{each.key}{'=' if each.operator == 'In' else '!='}{each.value}" for each in term.fields)
    return listed([*map(requirement_text, term.labels), *names])


def _manifest_of(term: NodeSelectorTerm) -> JsonObject:
    return msgspec.json.decode(msgspec.json.encode(term), type=JsonObject)
