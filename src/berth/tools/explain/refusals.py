"""Asks why preemption does not help a pending pod, and why no node comes.

Such a refusal is routine: an autoscaler declines every pod that has a typo in its node selector. So a refusal leads the
answer only if it is decisive. The pod must have no mistake, and would start if it could preempt, or if a node group
could grow for it. Any other refusal remains evidence.
"""

import re
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import is_extended
from berth.core.cluster.reservations.victim_policy import Preemptor
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.preemption.victim_units import evictable
from berth.core.plugins.node_resources.shortages import INSUFFICIENT
from berth.tools.explain.diagnosis import Diagnosis, with_finding
from berth.tools.explain.document import Because, Finding, UsualFix
from berth.tools.explain.formatting import Viewer, listed
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.events import AutoscalerAnswer
from berth.tools.explain.messages.last_attempt import PREEMPTION_IS_OFF
from berth.tools.explain.messages.scale_up_refusals import (
    blames_labels,
    blames_taints,
    blames_volumes,
    fix_for_empty_pool,
    reached_limit,
)
from berth.tools.explain.nodes.terminating_pods import attempt_without
from berth.tools.explain.recommendation import is_settled

_SOLVED_BY_NEW_NODE: Final[tuple[CauseKind, ...]] = (
    "full",
    "pieces",
    "combination",
    "pod-limit",
    "spread",
    "anti-affinity",
    "port",
    "no-nodes",
    "last-attempt",
)
_LABEL_VALUE: Final = re.compile(r"[^\s!=]+(=| in )")
# No node group can have an architecture such as x86_64, or a region as its zone.
_MAY_BE_INVALID: Final = re.compile(
    r"(beta\.)?kubernetes\.io/(arch|os)=(?!(amd64|arm64|ppc64le|s390x|linux|windows)$)|topology\.|failure-domain\."
)
_MOST_TRIED: Final = 8  # nodes; scheduling pauses meanwhile


def with_preemption_refusal(found: Diagnosis, pod: Pod, dry_runs: DryRunScheduler, viewer: Viewer) -> Diagnosis:
    """Lead with the rule that forbids the pod to preempt, if the pod would start otherwise."""
    if not found.preemption or not _may_lead(found):
        return found
    if found.preemption.refusal == "never":
        return _with_refusal(found, _of_policy(pod, dry_runs, viewer))
    if found.preemption.refusal == "off" and not (found.quota or found.group):  # such jobs are meant to wait
        return _with_refusal(found, _of_configuration(found, pod, dry_runs, viewer))
    return found


def _of_policy(pod: Pod, dry_runs: DryRunScheduler, viewer: Viewer) -> Finding | None:
    victims = dry_runs.attempt(replace(pod, spec=replace(pod.spec, preemption_policy=None))).victims
    if not victims:
        return None
    name = pod.spec.priority_class_name
    rule = f"{f'its PriorityClass {name}' if name else 'it'} has preemptionPolicy Never"
    names = listed(viewer.pod(each.pod, pod.metadata.namespace) for each in victims)
    advice = f"if the pod should evict {names}, give it a PriorityClass that may preempt; otherwise wait"
    return Finding(f"it may not preempt pods of lower priority, because {rule}", advice)


def _of_configuration(found: Diagnosis, pod: Pod, dry_runs: DryRunScheduler, viewer: Viewer) -> Finding | None:
    cluster = dry_runs.cluster
    preemptor = Preemptor.of(dry_runs.info(pod))
    names = [name for kind in found.nodes for name in kind.names][:_MOST_TRIED]
    rows = (row for name in names if (row := cluster.table.row_of(name)) is not None)
    lower = [each for row in rows for each in evictable(cluster, preemptor, list(cluster.table.pods(row).values()))]
    node = attempt_without(dry_runs, pod, lower).node_name if lower else ""
    if not node or (found.finding and PREEMPTION_IS_OFF in found.finding.clause):
        return None
    advice = f"stop pods of lower priority on {viewer.nodes([node])}, or ask a cluster admin to turn preemption on"
    return Finding(PREEMPTION_IS_OFF, advice)


def with_scale_up_refusal(found: Diagnosis, answer: AutoscalerAnswer | None) -> Diagnosis:
    """Lead with the autoscaler's reason to add no node, if a node would let the pod start.

    This replaces a refusal of preemption, because a new node would help without evicting a pod.
    """
    if answer is None or answer.has_come or found.state != "waiting" or found.root_cause:
        return found
    if answer.is_coming:
        return replace(found, refusal="", usual_fix=None) if found.refusal else found
    because = found.because
    # The pod's pool may be scaled to zero. Only the autoscaler then knows of the pod's mistake.
    if _is_on_no_node(because) and (mistake := fix_for_empty_pool(answer.message, because.resource)):
        return with_finding(replace(found, usual_fix=UsualFix(mistake.advice, is_first=True)), mistake)
    limit = reached_limit(answer.message)
    refusal = limit if limit and _equal_node_helps(because) else _of_missing_group(found, answer)
    if refusal and _may_lead(found):
        clause = f"{answer.reporter} adds no node, because {refusal.clause}"
        return _with_refusal(found, replace(refusal, clause=clause))
    is_worth_trying = limit and not found.usual_fix and (_is_on_no_node(because) or not because.exceeds_nodes)
    return replace(found, usual_fix=UsualFix(limit.advice)) if limit and is_worth_trying else found


def _of_missing_group(found: Diagnosis, answer: AutoscalerAnswer) -> Finding | None:
    """Describe the node group that the pod needs, if the autoscaler knows none."""
    because = found.because
    message = answer.message
    if reached_limit(message):  # that group was not compared with the pod
        return None
    group = "NodePool" if answer.is_karpenter else "node group"
    if because.kind == "volume" and not because.exceeds_nodes and blames_volumes(message):
        return Finding(f"no {group} can reach its volume", f"provide a {group} in the zone of its volume")
    if _lacks_only_label(found) and blames_labels(message):
        wanted = f"the label {because.subject}"
    elif _is_on_no_node(because) and is_extended(because.resource) and INSUFFICIENT + because.resource in message:
        wanted = because.resource
    else:
        return None
    advice = f"create a {group} with {wanted}"
    if blames_taints(message):  # that check comes first, so such a group may match the pod
        advice += f"; or tolerate the taint that the autoscaler reports, if that {group} is meant"
    elif not answer.is_karpenter:
        advice += "; if one exists, check that the autoscaler manages it, and that its node template declares this"
    return Finding(f"none of its {group}s suits the pod", advice)


def _lacks_only_label(found: Diagnosis) -> bool:
    """Return True if the pod selects a label value, and the nodes that have it are full or do not exist."""
    because = found.because
    selects_value = because.kind == "label" and bool(_LABEL_VALUE.match(because.subject))
    if _MAY_BE_INVALID.match(because.subject):
        return False
    no_node_matches = all(any(each.plugin == "NodeAffinity" for each in kind.no) for kind in found.nodes)
    return selects_value and (no_node_matches or because.free is not None)


def _is_on_no_node(because: Because) -> bool:
    return because.kind == "too-large" and bool(because.resource) and not because.largest


def _equal_node_helps(because: Because) -> bool:
    """Return True if one more node like the existing ones would probably let the pod be scheduled."""
    are_suitable_nodes_full = because.is_any("label", "volume") and because.free is not None
    return (because.kind in _SOLVED_BY_NEW_NODE or are_suitable_nodes_full) and not because.exceeds_nodes


def _may_lead(found: Diagnosis) -> bool:
    """Return False if the pod has a mistake, or only has to wait."""
    finding = found.finding
    if finding is None or found.state != "waiting" or found.root_cause:
        return False
    return not (finding.is_lasting or finding.blames or is_settled(found))


def _with_refusal(found: Diagnosis, refusal: Finding | None) -> Diagnosis:
    if refusal is None:
        return found
    return replace(found, refusal=refusal.clause, usual_fix=UsualFix(refusal.advice, is_first=True))
