"""Chooses the one piece of advice that an answer recommends. No other module compares the candidates."""

from msgspec.structs import replace

from berth.api.requests import is_extended
from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import Because, Finding
from berth.tools.explain.remedy import HARMLESS, Remedy


def recommendation(found: Diagnosis) -> Finding | None:
    """Return the diagnosis' finding, with the first of these as its advice.

    1. The advice to wait for an obstacle that ends soon.
    2. A verified remedy that is harmless, such as correcting a typo.
    3. A usual fix that admins prefer to the verified remedies.
    4. Any other verified remedy.
    5. The general advice for the cause.

    A decisive refusal leads the clause, unless a harmless remedy shows that the pod needs no help.
    """
    finding = found.finding
    if finding is None or finding.wait_until:
        return finding
    best = _best_remedy(found)
    usual = found.usual_fix
    is_best_harmless = best and best.is_single(*HARMLESS)
    if found.refusal and not is_best_harmless:
        finding = replace(finding, clause=f"{found.refusal}; {finding.clause}")
    if usual and usual.is_first and not is_best_harmless:
        return replace(finding, advice=usual.text, is_tried=False, command=usual.command)
    return replace(finding, advice=best.text, is_tried=True, command="") if best else finding


def is_settled(found: Diagnosis) -> bool:
    return found.finding is not None and found.finding.is_settled


def only_waits(found: Diagnosis) -> bool:
    """Return True if the pod's job only has to wait for other pods to finish."""
    return is_settled(found) and may_pass(found.because)


def _best_remedy(found: Diagnosis) -> Remedy | None:
    """Return the first verified remedy that suits the cause, unless it is risky. See `Remedy.may_be_remedy`."""
    remedies = [each for each in found.remedies if each.adds_resources or not only_waits(found)]
    if not remedies or found.because.is_any("preemption", "other-scheduler"):
        return None
    first = remedies[0]
    if (is_settled(found) and not only_waits(found)) or _evades_mistake(found, first):
        return None
    return first if first.may_be_remedy or shrinks_oversized_pod(found.because, first) else None


def _evades_mistake(found: Diagnosis, remedy: Remedy) -> bool:
    """Return True if no remedy can correct the detected mistake, or if *remedy* works around a broken device plugin."""
    if found.root_cause is None:
        return False
    fixes = found.root_cause.fixes
    return not fixes or ("mend" in fixes and "mend" not in remedy.kinds)


def shrinks_oversized_pod(because: Because, remedy: Remedy) -> bool:
    """Return True if the remedy only lowers the requests of a pod that exceeds every node to about a node's size.

    Fewer devices do not count. Nor does a request of less than half a node: if three replicas of 9 CPU must shrink to
    1.3 CPU to share a node of 4, the cluster lacks capacity.
    """
    if because.kind != "too-large" or remedy.kinds != {"request"}:
        return False
    amounts = {each["resource"]: each["to"] for each in remedy.changes}
    return not any(map(is_extended, amounts)) and 2 * amounts.get(because.resource, 0) >= (because.largest or 0)
