"""Decides whether a run has more differences than `--tolerance` allows.

Most decisions are bindings, so 1% of all decisions can be more than all preemptions of a run. The tolerance therefore
also applies to the rejections alone, and to the preemptions alone. If Berth would preempt for 3 pods and
kube-scheduler never does, 3 of 3 preemptions differ, however many bindings and other rejections agree.
"""

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

from berth.tools.explain.formatting import counted
from berth.tools.shadow.results import Action, Reason, ShadowReport, Verdict

_FEW_RACES: Final = 2  # a short run has so few rejections and preemptions that any race exceeds a percentage of them
_OTHER_FILTERING: Final = (Reason.SCHEDULABLE, Reason.UNKNOWN_REJECTION)
_OTHER_EVICTIONS: Final = (Reason.PREEMPTS, Reason.DOES_NOT_PREEMPT, Reason.PREEMPTION_NODE, Reason.VICTIMS)


class _Group(NamedTuple):
    """Decisions that share a tolerance. *noun* names one of them."""

    noun: str
    size: int
    differing: int
    always_allowed: int = 0


def excesses(report: ShadowReport, tolerance_percent: float) -> list[str]:
    """Return a sentence for each reason why the run fails. The list is empty if the differences are tolerable."""
    sentences = []
    if infeasible := _num_differing(report, Reason.INFEASIBLE):
        sentences.append(f"Berth rejects the node of {counted(infeasible, 'binding')}, which no --tolerance allows.")
    for group in _groups(report):
        # Rounding up keeps one false alarm from failing a short run: 1% of 150 allows 2.
        allowed = max(group.always_allowed, math.ceil(group.size * tolerance_percent / 100))
        if group.differing > allowed:
            share = f"{group.differing} of {counted(group.size, group.noun)}"
            sentences.append(f"Berth differs in {share}, and --tolerance allows {allowed}.")
    return sentences


def _groups(report: ShadowReport) -> Iterator[_Group]:
    yield _Group("decision", report.total.conclusive, report.total.differs)
    preemptions = report.decisions[Action.PREEMPTION].conclusive
    without_node = report.decisions[Action.REJECTION].conclusive + preemptions
    yield _Group("failed attempt", without_node, _num_differing(report, *_OTHER_FILTERING), _FEW_RACES)
    by_either = preemptions + _num_differing(report, Reason.PREEMPTS)
    yield _Group("preemption", by_either, _num_differing(report, *_OTHER_EVICTIONS), _FEW_RACES)


def _num_differing(report: ShadowReport, *reasons: Reason) -> int:
    return sum(each.count for each in report.causes if each.verdict is Verdict.DIFFERS and each.reason in reasons)
