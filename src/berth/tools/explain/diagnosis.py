"""`Diagnosis`: an answer about one pod while the steps of `kubectl why` still work on it.

A diagnosis has facts, a cause and candidates for advice, but no finished sentences and no recommendation. The last step
chooses the recommendation and writes the sentences, so no step can leave them out of date.
"""

from typing import Any, NamedTuple

from msgspec.structs import replace

from berth.tools.explain.document import Because, Explanation, Finding, PodFacts
from berth.tools.explain.kinds import RemedyKind, State
from berth.tools.explain.misplacement import Misplacement
from berth.tools.explain.remedy import Remedy, SearchSummary


class RootCause(NamedTuple):
    """Says that the finding is a detected mistake, of which the filters report only the symptom.

    Attributes:
        fixes: the kinds of the remedies that would correct the mistake. Empty if no correction can be simulated.
        is_prior: the mistake must be corrected before any other change makes sense.
    """

    fixes: frozenset[RemedyKind]
    is_prior: bool


class Diagnosis(PodFacts, frozen=True):
    """The state of a pod, and its cause. The advice of `finding` is general, and a better candidate may replace it.

    *predicate* describes a pod without a finding. It follows the pod's name, as in ``went to node-1.``
    *refusal* says why preemption or an autoscaler does not help, if that is decisive. `usual_fix` is its remedy.
    """

    pod: str
    state: State
    because: Because
    predicate: str = ""
    root_cause: RootCause | None = None
    refusal: str = ""
    misplacement: Misplacement | None = None


def facts_of(found: PodFacts) -> dict[str, Any]:
    return {name: getattr(found, name) for name in PodFacts.__struct_fields__}


def diagnosis_in(reply: Explanation) -> Diagnosis:
    """Read the leader's *reply* as a diagnosis, for the steps that need objects which the leader does not keep."""
    predicate = "" if reply.finding else reply.summary.partition(" ")[2]
    return Diagnosis(reply.pod, reply.state, reply.because, predicate, **facts_of(reply))


def with_finding(found: Diagnosis, finding: Finding, because: Because | None = None) -> Diagnosis:
    return replace(found, finding=finding, because=because or found.because)


def with_advice(found: Diagnosis, advice: str) -> Diagnosis:
    if found.finding is None:
        return found
    return with_finding(found, replace(found.finding, advice=advice, is_tried=False, command="", wait_until=""))


def with_evidence(found: Diagnosis, clause: str) -> Diagnosis:
    if found.finding is None or not clause or clause in found.finding.evidence:
        return found
    return with_finding(found, replace(found.finding, evidence=(*found.finding.evidence, clause)))


def with_limits(found: Diagnosis, *limits: str, are_routine: bool = False) -> Diagnosis:
    routine = limits if are_routine else ()
    return replace(found, limits=(*found.limits, *limits), routine_limits=(*found.routine_limits, *routine))


def with_remedies(found: Diagnosis, remedies: tuple[Remedy, ...], summary: SearchSummary) -> Diagnosis:
    return replace(found, remedies=remedies, searched=summary.text, search_caveats=summary.caveats)
