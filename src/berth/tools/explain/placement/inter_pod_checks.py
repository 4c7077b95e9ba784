"""Checks why a rule of pod affinity, anti-affinity or topology spread has not had its effect on a bound pod.

For example, the selector is absent or misses the replicas, the topology key does not divide the nodes, or the rule is
only a preference. A rollout, a scale-down or a relaxed spread can also leave a skew.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from berth.api.json_objects import section
from berth.api.pod import Pod
from berth.api.selectors import EXISTS, IN, Requirement
from berth.core.plugins.pod_topology_spread.constraints import HARD
from berth.tools.explain.facts.relaxed_bindings import binding_order, wait_text
from berth.tools.explain.formatting import HOSTNAME, domain_noun, listed, natural, selector_text, workload_of
from berth.tools.explain.misplacement import ONLY_AT_SCHEDULING, RECREATE, RESTART, Misplacement, SpecEdit
from berth.tools.explain.placement.bound_pod import REVISION_LABELS, BoundPod, selects
from berth.tools.explain.placement.inter_pod_rules import (
    REQUIRED,
    SPREAD_FIELD,
    Crowding,
    InterPodRule,
    crowding,
    neighbours_among,
    own_domain_text,
    preposition,
    sharing_text,
)
from berth.tools.explain.spelling import is_key_typo, is_typo

_REVISION: Final = "deployment.kubernetes.io/revision"
_IF_WAITING_IS_BETTER: Final = "if a pod should wait rather than break the rule"
_LATER_CAUSES: Final = "a scale-down, an eviction or a new node"
_TEMPLATE_HASH: Final = REVISION_LABELS[0]


def unusable_topology_key(bound: BoundPod, rule: InterPodRule) -> Iterator[Misplacement]:
    """Find a topology key that none of the pod's nodes has, or whose value is the same on all of them."""
    if bound.node is None or rule.key == HOSTNAME or len(bound.nodes) == 1:
        return
    values = {each.metadata.labels.get(rule.key) for each in (bound.node, *bound.allowed_nodes)}
    is_missing = values == {None}
    allows_one_pod = not is_missing and rule.is_required and rule.kind == "anti-affinity"
    if len(values) > 1 or allows_one_pod or (rule.kind == "affinity" and not is_missing):
        return
    scope = "" if len(bound.allowed_nodes) == len(bound.nodes) else " that it may use"
    fault = f"no node{scope} has the label" if is_missing else f"all nodes{scope} have the same value of"
    clause = f"its {rule.title} has no effect, because {fault} {rule.key}"
    visible = bound.node.metadata.labels if bound.viewer.sees_nodes else ()
    similar = (each for each in visible if is_missing and is_key_typo(rule.key, each))
    key = next(similar, HOSTNAME)
    edit = SpecEdit("typo", f"change the topologyKey from {rule.key} to {key}", {(*rule.path, "topologyKey"): key})
    if rule.kind == "affinity":
        partners = (bound.selected(rule.selection) or []) if _may_see(bound, rule) else []
        yield _apart(bound, rule, clause, key, edit) if _is_apart(bound, partners, key) else _note(rule, clause)
    elif crowded := crowding(bound, bound.replicas, key, rule.max_skew):
        yield _crowded(bound, rule, crowded, clause, _strengthened(bound, rule, key, edit))
    else:
        yield _note(rule, clause)


def node_without_topology_key(bound: BoundPod, rule: InterPodRule) -> Iterator[Misplacement]:
    """Find replicas that share a node which lacks the topology key, and so belongs to no domain."""
    if bound.node is None or not bound.viewer.sees_nodes or rule.key in bound.node.metadata.labels:
        return
    if rule.kind != "affinity" and (crowded := crowding(bound, bound.replicas, HOSTNAME, rule.max_skew)):
        clause = f"its {rule.title} has no effect there, because that node lacks the label {rule.key}"
        yield _crowded(bound, rule, crowded, clause)._replace(advice="label that node, and then delete the pod")


def selector_without_replicas(bound: BoundPod, rule: InterPodRule) -> Iterator[Misplacement]:
    """Find a rule that should keep the pod's replicas apart, but does not select them."""
    if rule.kind == "affinity" or selects(rule.selection, bound.pod) or not _is_about_replicas(bound, rule):
        return
    own = {"matchLabels": bound.own_labels}
    own_text = ",".join(f"{key}={value}" for key, value in bound.own_labels.items())
    if rule.selector.requirements is None:
        clause = f"its {rule.title} has no labelSelector, and so selects no pod"
        edit = SpecEdit("typo", f"give the {rule.title} the selector {own_text}", {(*rule.path, "labelSelector"): own})
    elif rule.selector.matches(bound.pod.metadata.labels):
        clause = f"its {rule.title} applies only to the pods of other namespaces"
        text = f"add {bound.pod.metadata.namespace} to the namespaces of the {rule.title}"
        edit = SpecEdit("typo", text, {(*rule.path, "namespaces", -1): bound.pod.metadata.namespace})
    else:
        clause = f"its {rule.title} selects {selector_text(rule.selector)}, but its replicas have {own_text}"
        edit = SpecEdit("typo", f"let the {rule.title} select {own_text}", {(*rule.path, "labelSelector"): own})
    if crowded := crowding(bound, bound.replicas, rule.key, rule.max_skew):
        yield _crowded(bound, rule, crowded, clause, _strengthened(bound, rule, rule.key, edit))
    elif bound.replicas:
        yield _note(rule, clause)


def _is_about_replicas(bound: BoundPod, rule: InterPodRule) -> bool:
    """Guess whether a rule that does not select the pod was meant to. Anti-affinity may be about another program."""
    requirements = rule.selector.requirements
    if rule.kind == "spread" or requirements is None:
        return True
    if not _selects_nothing(bound, rule):
        return False
    labels = bound.pod.metadata.labels
    if rule.selector.matches(labels):  # the rule excludes the pod by its namespace, or on purpose by mismatchLabelKeys
        return rule.selection.selector.matches(labels)
    return all(each.matches(labels) or _nearly_matches(each, bound.pod) for each in requirements)


def _nearly_matches(requirement: Requirement, pod: Pod) -> bool:
    """Return True if the pod has a similar label, such as ``app=prod-db`` or ``name=db`` for ``app=db``."""
    labels = pod.metadata.labels
    if requirement.operator == EXISTS:
        return any(is_key_typo(requirement.key, key) for key in labels)
    own = labels.get(requirement.key)
    if requirement.operator != IN:
        return False
    if own is None:
        return not requirement.values.isdisjoint((*labels.values(), workload_of(pod)))
    return any(_is_similar(each, own) or each == workload_of(pod) for each in requirement.values)


def _is_similar(one: str, other: str) -> bool:
    ones, others = (set(re.split(r"[-_.]", each)) for each in (one, other))
    return ones <= others or others <= ones or is_typo(one, other)


def selector_without_pods(bound: BoundPod, rule: InterPodRule) -> Iterator[Misplacement]:
    """Find a rule about other pods that selects none. They may just not run at present, so this is only a note."""
    if rule.selector.matches(bound.pod.metadata.labels) or not _selects_nothing(bound, rule):
        return
    if rule.kind == "affinity" or crowding(bound, bound.replicas, rule.key, rule.max_skew):
        namespaces = rule.selection.namespaces
        place = f" in the namespace {listed(sorted(namespaces), 'or')}" if namespaces else ""
        yield _note(rule, f"its {rule.title} selects no running pod: none{place} has {selector_text(rule.selector)}")


def violated_separation(bound: BoundPod, rule: InterPodRule) -> Iterator[Misplacement]:
    """Find an anti-affinity or a spread constraint that selects the right pods, but that the pod's node violates."""
    pods = bound.selected(rule.selection) if rule.kind != "affinity" and _may_see(bound, rule) else None
    if not pods:
        return
    neighbours = neighbours_among(bound, pods, rule.key)
    if rule.kind == "anti-affinity" and rule.is_required:
        if neighbours:
            crowded = Crowding(rule.key, neighbours, frozenset(), Counter())
            clause = f"its {rule.title} forbids that, but {ONLY_AT_SCHEDULING}"
            yield _crowded(bound, rule, crowded, clause, RECREATE)
    elif bound.node is None:
        return  # there may be no other node
    elif crowded_now := crowding(bound, pods, rule.key, rule.max_skew):
        yield (_skewed if rule.is_required else _outweighed)(bound, rule, crowded_now)
    elif neighbours and rule.kind == "anti-affinity":
        sharing = sharing_text(bound, neighbours, rule.key)
        noun = domain_noun(rule.key)
        yield _note(rule, f"it {sharing} despite its {rule.title}, because each {noun} that it may use has such a pod")


def no_separating_rule(bound: BoundPod) -> Iterator[Misplacement]:
    """Find replicas that share a node without a rule against that. Many workloads accept it, so this is only a note."""
    affinity = bound.pod.spec.affinity
    has_rule = bound.pod.spec.topology_spread_constraints or (affinity and affinity.pod_anti_affinity)
    if has_rule or bound.node is None or not bound.pod.metadata.controller_uid or bound.cluster.group_of(bound.pod):
        return
    if crowded := crowding(bound, bound.replicas, HOSTNAME, 1):
        sharing = sharing_text(bound, crowded.neighbours, HOSTNAME)
        yield Misplacement(SPREAD_FIELD, f"it {sharing}; to prevent that, add an anti-affinity or a spread constraint")


def _skewed(bound: BoundPod, rule: InterPodRule, crowded: Crowding) -> Misplacement:
    if relaxed := _relaxed(bound, rule, crowded):
        return relaxed
    clause = f"its {rule.title} allows a skew of {rule.max_skew}, but {ONLY_AT_SCHEDULING}"
    causes = f"{_LATER_CAUSES} can cause a skew later"
    edits = [RECREATE]
    is_first_revision = section(section(bound.workload, "metadata"), "annotations").get(_REVISION) == "1"
    if not is_first_revision and (by_revision := _by_revision(bound, rule)):
        causes = f"during a rollout, the constraint counts old and new pods together; also, {causes}"
        edits.insert(0, by_revision)
    found = _crowded(bound, rule, crowded, clause, *edits)
    return found._replace(evidence=(*found.evidence, causes))


def _relaxed(bound: BoundPod, rule: InterPodRule, crowded: Crowding) -> Misplacement | None:
    """Explain a skew by ``berth.dev/relax-spread-after``. Return None if all pods in the domain were bound strictly."""
    orders = [(each, binding_order(bound.cluster, bound.profiles, each)) for each in (bound.pod, *crowded.neighbours)]
    late = [pod for pod, order in orders if order == "after wait"]
    suspects = late or [pod for pod, order in orders if order == "unknown"]
    if not suspects:
        return None
    is_own = bool(late) and late[0] is bound.pod  # a neighbour may have been late for another reason, and long ago
    verb = "became" if is_own else "can become"
    clause = f"its {rule.title} {verb} a preference after a wait ({wait_text(suspects[0])})"
    evidence = []
    if late:
        names = sorted((bound.viewer.pod(each, bound.pod.metadata.namespace) for each in late), key=natural)
        evidence.append(f"the wait had ended when {listed(names)} {'was' if len(names) == 1 else 'were'} bound")
    if not is_own:
        evidence.append(f"{_LATER_CAUSES} can also cause a skew")
    found = _crowded(bound, rule, crowded, clause)
    return _with_restoring_edits(bound, rule, crowded, found._replace(evidence=(*found.evidence, *evidence)))


def _with_restoring_edits(bound: BoundPod, rule: InterPodRule, crowded: Crowding, found: Misplacement) -> Misplacement:
    """Add the edits that restore a relaxed spread. They work only once the emptier domain can take the pods."""
    has_rollouts = any(each in bound.pod.metadata.labels for each in REVISION_LABELS)
    edits = (_by_revision(bound, rule) or RESTART, RECREATE) if has_rollouts else (RECREATE,)
    passed_over = bound.why_not(crowded.emptier_nodes)
    place = f"{preposition(rule.key)} the emptier {domain_noun(rule.key)}"
    if not passed_over.reason:  # the viewer cannot tell whether the pod fits there
        return found._replace(edits=edits, advice=f"once the pod fits {place}, {edits[0].text}" * has_rollouts)
    if passed_over.fits:
        return found._replace(edits=edits)
    advice = f"first let the pod fit {place}, and then {edits[0].text}" if has_rollouts else f"let new pods fit {place}"
    return found._replace(advice=advice, evidence=(*found.evidence, passed_over.reason))


def _outweighed(bound: BoundPod, rule: InterPodRule, crowded: Crowding) -> Misplacement:
    softness = "is only a preference (ScheduleAnyway)" if rule.kind == "spread" else "is only preferred"
    found = _crowded(bound, rule, crowded, f"its {rule.title.removeprefix('preferred ')} {softness}")
    is_about_replicas = rule.kind == "spread" or selects(rule.selection, bound.pod)
    enforcement = _hard_spread(bound, rule, rule.key) if is_about_replicas else _as_required(rule)
    return bound.why_not(crowded.emptier_nodes).explaining(found, enforcement)


def violated_affinity(bound: BoundPod, rule: InterPodRule) -> Iterator[Misplacement]:
    """Find a pod affinity whose pods all run in other domains."""
    partners = bound.selected(rule.selection) if rule.kind == "affinity" and _may_see(bound, rule) else None
    if not partners or not _is_apart(bound, partners, rule.key):
        return
    if rule.is_required:
        yield _apart(bound, rule, f"its {rule.title} demands one, but {ONLY_AT_SCHEDULING}", rule.key, RECREATE)
        return
    domains = {bound.domain_of(each.spec.node_name, rule.key) for each in partners} - {None}
    wanted = {each.metadata.name for each in bound.nodes if each.metadata.labels.get(rule.key) in domains}
    found = _apart(bound, rule, "its pod affinity is only preferred", rule.key)
    yield bound.why_not(wanted).explaining(found, _as_required(rule))


def _is_apart(bound: BoundPod, partners: Sequence[Pod], key: str) -> bool:
    is_known = bound.domain_of(bound.node_name, key) is not None
    return bool(partners) and is_known and not neighbours_among(bound, partners, key)


def _may_see(bound: BoundPod, rule: InterPodRule) -> bool:
    """Return True if the viewer and the source have all pods that the rule could select."""
    namespaces = rule.selection.namespaces
    if namespaces == frozenset([bound.pod.metadata.namespace]):
        return True
    return bound.node is not None and all(map(bound.viewer.sees_namespace, [""] if namespaces is None else namespaces))


def _selects_nothing(bound: BoundPod, rule: InterPodRule) -> bool:
    return _may_see(bound, rule) and not bound.cluster.table.pod_counts.total(rule.selection)


def _note(rule: InterPodRule, clause: str) -> Misplacement:
    return Misplacement(rule.field, clause)


def _crowded(bound: BoundPod, rule: InterPodRule, crowded: Crowding, clause: str, *edits: SpecEdit) -> Misplacement:
    evidence = []
    if crowded.emptier_nodes and bound.viewer.sees_nodes:
        domains = {bound.domain_of(name, crowded.key) or "" for name in crowded.emptier_nodes}
        fewest = min(crowded.counts[each] for each in domains)
        emptiest = bound.viewer.domains(crowded.key, [each for each in domains if crowded.counts[each] == fewest])
        place = preposition(crowded.key)
        own = f"{len(crowded.neighbours) + 1} of these pods are {place} {own_domain_text(bound, crowded.key)}"
        evidence.append(f"{own}, and {fewest or 'none'} {place} {emptiest}")
    symptom = sharing_text(bound, crowded.neighbours, crowded.key)
    return Misplacement(rule.field, clause, symptom, f"apart by {crowded.key}", edits=edits, evidence=tuple(evidence))


def _apart(bound: BoundPod, rule: InterPodRule, clause: str, key: str, *edits: SpecEdit) -> Misplacement:
    symptom = (
        f"is {preposition(key)} {own_domain_text(bound, key)} without a pod that has {selector_text(rule.selector)}"
    )
    return Misplacement(rule.field, clause, symptom, f"together by {key}", edits=edits)


def _as_required(rule: InterPodRule) -> SpecEdit:
    term = {key: value for key, value in msgspec.to_builtins(rule.written).items() if value not in (None, (), [])}
    text = f"make the {rule.title.removeprefix('preferred ')} required, {_IF_WAITING_IS_BETTER}"
    return SpecEdit("policy", text, {rule.path[:-1]: None, (*rule.path[:2], REQUIRED, -1): term})


def _by_revision(bound: BoundPod, rule: InterPodRule) -> SpecEdit | None:
    """Return an edit after which a Deployment's spread constraint ignores other revisions, unless it does already."""
    used_keys = {*rule.written.match_label_keys, *(each.key for each in rule.selector.requirements or ())}
    if _TEMPLATE_HASH not in bound.pod.metadata.labels or _TEMPLATE_HASH in used_keys:
        return None
    text = f"add {_TEMPLATE_HASH} to the constraint's matchLabelKeys, so that each revision is spread by itself"
    return SpecEdit("policy", text, {(*rule.path, "matchLabelKeys", -1): _TEMPLATE_HASH})


def _hard_spread(bound: BoundPod, rule: InterPodRule, key: str) -> SpecEdit:
    """Return an edit that enforces the spread. Unlike a required anti-affinity, it allows more pods than domains."""
    fields = {"whenUnsatisfiable": HARD, "nodeTaintsPolicy": "Honor"}
    if rule.kind == "spread":
        by_revision = _by_revision(bound, rule)
        writes = {(*rule.path, name): value for name, value in fields.items()}
        text = f"enforce the constraint with {HARD}, {_IF_WAITING_IS_BETTER}"
        return SpecEdit("spread", text, {**writes, **(by_revision.writes if by_revision else {})})
    constraint = {"maxSkew": 1, "topologyKey": key, "labelSelector": {"matchLabels": bound.own_labels}, **fields}
    if _TEMPLATE_HASH in bound.pod.metadata.labels:
        constraint["matchLabelKeys"] = [_TEMPLATE_HASH]
    text = f"add a topology spread constraint over {domain_noun(key)}s with {HARD}, {_IF_WAITING_IS_BETTER}"
    return SpecEdit("spread", text, {(SPREAD_FIELD, -1): constraint})


def _strengthened(bound: BoundPod, rule: InterPodRule, key: str, correction: SpecEdit) -> SpecEdit:
    """Give the *correction* of a rule a fallback, in case that other scores or old pods still crowd the replicas."""
    if rule.is_required and rule.kind != "spread":
        return correction
    extension = _by_revision(bound, rule) if rule.is_required else _hard_spread(bound, rule, key)
    if extension is None:
        return correction
    text = f"{correction.text}, and {extension.text}"
    return correction._replace(fallback=SpecEdit(extension.kind, text, {**correction.writes, **extension.writes}))
