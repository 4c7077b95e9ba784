"""The expected results of `berth shadow` with and without a planted difference."""

from hack.suites.shadow.faults import FAULTS, NO_FAULT

from berth.api.json_objects import JsonObject

DIFFERS = 3  # the exit code
_MOST_UNSAMPLED_NODES = 100  # above, kube-scheduler scores only a sample
_CLEAR_SHARE = 0.05  # of the decisions; five times the default tolerance
_CLEAR_SHARE_IF_SAMPLED = 0.5  # of the decisions; sampling alone changes up to about as many on 300 nodes


def missed_goals(exit_code: int, report: JsonObject, fault: str, changed_share: float = 0.0) -> list[str]:
    """*changed_share* is the share of the decisions that the *fault* has changed."""
    missed = []
    culprit = FAULTS[fault].culprit
    allowed_codes = _allowed_codes(fault, report, changed_share)
    if allowed_codes and exit_code not in allowed_codes:
        missed.append(f"the exit code is {exit_code}, not {' or '.join(map(str, allowed_codes))}")
    named = _culprits(report)
    wanted = [culprit] if culprit else []
    if named != wanted and (culprit or fault == NO_FAULT):
        missed.append(f"the report names {named}, not {wanted}")
    return missed


def _allowed_codes(fault: str, report: JsonObject, changed_share: float) -> tuple[int, ...]:
    """Return no code for a difference that is too small to be found for certain."""
    if fault == NO_FAULT:
        return (0,)
    if FAULTS[fault].culprit:
        return (DIFFERS,)
    if report["nodes"] > _MOST_UNSAMPLED_NODES:
        return (1, DIFFERS) if changed_share >= _CLEAR_SHARE_IF_SAMPLED else ()
    if FAULTS[fault].is_slight and any("outdated image counts" in note for note in report["notes"]):
        return (0, DIFFERS)
    return (DIFFERS,) if changed_share >= _CLEAR_SHARE or FAULTS[fault].extender_verb else ()


def _culprits(report: JsonObject) -> list[str]:
    """The filters that reject a chosen node, and the scoring strategy that the report suspects."""
    infeasible = (
        each for each in report["causes"] if (each["verdict"], each["reason"]) == ("differs", "InfeasibleNode")
    )
    strategies = [report["scoring"]["strategy"]] if report["scoring"] else []
    return [*(each["subject"] for each in infeasible), *strategies]
