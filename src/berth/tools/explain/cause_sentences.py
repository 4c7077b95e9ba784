"""Writes the `Explanation` for a `Diagnosis`, which is the last step of every answer, and compares causes."""

import re
from collections.abc import Hashable
from typing import Final

from berth.tools.explain.diagnosis import Diagnosis, facts_of
from berth.tools.explain.document import VERSION, Because, Explanation, Finding
from berth.tools.explain.formatting import quoted, sentence
from berth.tools.explain.recommendation import recommendation

NOT_STARTED: Final = "not-started"
FOR_KUEUE: Final = "waits for Kueue"

IDS: Final = re.compile(r"(?:pvc-)?\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|(?<!:)\b[0-9a-f]{64}\b")
_REPLICA: Final = re.compile(r"-(\d+|[b-df-hj-np-tv-xz24-9]{5})$")  # an index, or a suffix that Kubernetes generates


def explanation_of(found: Diagnosis) -> Explanation:
    """Choose the recommendation, and write the sentences."""
    name = found.pod.partition("/")[2]
    finding = recommendation(found)
    summary = f"{name} {found.predicate}"
    remedy = ""
    if finding:
        advice = f"{'what helps' if finding.is_tried else 'next step'}: {finding.advice}"
        summary = " ".join((f"{headline(name, finding).removesuffix('.')}; {advice}.", *evidence_of(finding)))
        remedy = sentence(advice)
    facts = {**facts_of(found), "finding": finding}
    return Explanation(VERSION, found.pod, found.state, summary, cause_text(found), found.because, remedy, **facts)


def cause_text(found: Diagnosis) -> str:
    """Return the main cause and its supporting details as sentences, without the pod's name."""
    if (finding := recommendation(found)) is None:
        return f"It {found.predicate}"
    return " ".join((_cause_sentence(finding, found.because), *evidence_of(finding)))


def first_sentence(found: Explanation) -> str:
    """Return the main cause as a sentence, without the pod's name or the supporting details."""
    return _cause_sentence(found.finding, found.because) if found.finding else found.cause


def _cause_sentence(finding: Finding, because: Because) -> str:
    if finding.lead == FOR_KUEUE:
        return f"Kueue holds it back: {finding.clause}."
    lead = "is bound, but has not started" if because.kind == NOT_STARTED else finding.lead
    return sentence(finding.clause if lead == "waits" else f"it {lead}: {finding.clause}")


def named_cause(found: Explanation) -> str:
    """Return the main cause and its supporting details as sentences, with the pod's name as their subject."""
    if found.finding is None:
        return found.cause
    return " ".join((headline(found.pod.partition("/")[2], found.finding), *evidence_of(found.finding)))


def headline(name: str, finding: Finding) -> str:
    return f"{name} {finding.lead}{': ' * bool(finding.clause)}{finding.clause.removesuffix('.')}."


def evidence_of(finding: Finding) -> list[str]:
    message = [f"The message is {quoted(finding.quote)}."] if finding.quote else []
    return [*map(sentence, finding.evidence), *message]


def cause_key(found: Diagnosis) -> Hashable:
    """Return a key by which pods with the same cause are grouped in the output of `kubectl why`.

    The key ignores UIDs, container IDs, the replica suffix of the pod's name, and details about a single node. So
    ``db-0`` and ``db-1`` get the same key if each lacks its own claim.
    """
    if (finding := found.finding) is None:
        return found.predicate
    texts = finding.clause, finding.quote, *(() if finding.node else finding.evidence)
    return found.because.kind, without_ids(found, "\n".join(texts))


def without_ids(found: Diagnosis, text: str) -> str:
    """Strip UIDs, container IDs and the pod's replica suffix from *text*, so that replicas' messages compare equal.

    For the pod ``db-0``, the claim name ``data-db-0`` becomes ``data-db``.
    """
    name = found.pod.partition("/")[2]
    return IDS.sub("", text.replace(name, _REPLICA.sub("", name)))


def remedy_key(found: Diagnosis) -> str:
    """Return a key that is equal for replicas that get the same recommendation."""
    finding = recommendation(found)
    return without_ids(found, finding.advice) if finding else ""
