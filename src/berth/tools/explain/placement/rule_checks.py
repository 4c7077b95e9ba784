"""Runs the checks for rules without effect, and puts the first visible result at the top of a bound pod's answer.

Many healthy pods have a rule without effect, such as a chart's zone spread in a cluster without zones. So a result
leads the answer only if its symptom shows, as when replicas share a node. Otherwise it is at most one note.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import section
from berth.api.selectors import SelectorError
from berth.tools.explain.diagnosis import Diagnosis, with_finding, with_limits
from berth.tools.explain.document import Because, Finding
from berth.tools.explain.formatting import sentence
from berth.tools.explain.misplacement import RECREATE, Misplacement, SpecEdit
from berth.tools.explain.placement import inter_pod_checks, node_checks
from berth.tools.explain.placement.bound_pod import BoundPod
from berth.tools.explain.placement.inter_pod_rules import inter_pod_rules

INEFFECTIVE_RULE: Final = "ineffective-rule"

_OF_REQUIRED_NODES: Final = (
    node_checks.violated_node_selector,
    node_checks.untolerated_taint,
    node_checks.toleration_of_every_taint,
    node_checks.alternative_terms,
)
# Only the first result counts for each rule.
_OF_INTER_POD_RULE: Final = (
    inter_pod_checks.unusable_topology_key,
    inter_pod_checks.node_without_topology_key,
    inter_pod_checks.selector_without_replicas,
    inter_pod_checks.selector_without_pods,
    inter_pod_checks.violated_separation,
    inter_pod_checks.violated_affinity,
)
_OF_PREFERRED_NODES: Final = (node_checks.unmet_preference, node_checks.toleration_without_selector)
_MOST_RULES: Final = 8  # of one pod; each may read thousands of pods and nodes, and more would stall the leader
_OF_SERVICES: Final = ("ReplicaSet", "StatefulSet", "ReplicationController")  # any other owner may be a batch job
_UNPIN: Final = SpecEdit("drop", "remove nodeName from the pod template", {("nodeName",): None})
_RECREATE_BARE: Final = RECREATE._replace(text="if the pod should move, create it again, and set no nodeName")


def misplacements(bound: BoundPod) -> Iterator[Misplacement]:
    """Yield the rules that have not had their effect on the pod, the most serious first."""
    for check in _OF_REQUIRED_NODES:
        yield from check(bound)
    try:
        for rule in islice(inter_pod_rules(bound), _MOST_RULES):
            yield from islice((each for check in _OF_INTER_POD_RULE for each in check(bound, rule)), 1)
    except SelectorError as error:
        yield Misplacement("labelSelector", f"one of its label selectors is invalid: {error}")
    for check in _OF_PREFERRED_NODES:
        yield from check(bound)
    yield from inter_pod_checks.no_separating_rule(bound)


def with_ineffective_rule(found: Diagnosis, bound: BoundPod) -> Diagnosis:
    """Add the main rule without effect to the diagnosis of a bound pod that has no other problem."""
    if found.state != "bound" or found.finding or bound.pod.metadata.deletion_timestamp or bound.belongs_to_node:
        return found
    notes = list[str]()
    for main in misplacements(bound):
        if main.symptom:
            return _with_cause(found, bound, main)
        notes.append(sentence(main.clause))
    return with_limits(found, *notes[:1])


def _with_cause(found: Diagnosis, bound: BoundPod, main: Misplacement) -> Diagnosis:
    if section(section(section(bound.workload, "spec"), "template"), "spec").get("nodeName"):
        clause = "its template sets nodeName, which bypasses the scheduler"
        main = Misplacement("nodeName", clause, main.symptom, main.goal, edits=(_UNPIN,))
    elif RECREATE in main.edits and (harm := _harm_of_deletion(found, bound)):
        edits = tuple(each for each in main.edits if each != RECREATE)
        main = main._replace(edits=edits, advice=main.advice if edits else f"leave the pod there, because {harm}")
    elif not bound.pod.metadata.controller_uid:
        main = main._replace(edits=tuple(_RECREATE_BARE if each == RECREATE else each for each in main.edits))
    finding = Finding(main.clause, main.advice or main.edits[0].text, main.symptom, main.evidence)
    return replace(with_finding(found, finding, Because(INEFFECTIVE_RULE, subject=main.subject)), misplacement=main)


def _harm_of_deletion(found: Diagnosis, bound: BoundPod) -> str:
    """Return why the pod should not be deleted in order to move it, or "" if no reason is known."""
    controllers = {each.kind for each in bound.pod.metadata.owner_references if each.controller}
    if controllers.difference(_OF_SERVICES) or bound.cluster.group_of(bound.pod):
        return "a deletion would lose its work, and may fail its job"
    other_places = sum(each.count - (bound.node_name in each.names) for each in found.nodes if not each.no)
    return "no other node would take its replacement" if found.nodes and not other_places else ""
