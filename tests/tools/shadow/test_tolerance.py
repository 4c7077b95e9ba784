"""Which differences fail a run."""

import pytest
from msgspec.structs import replace
from testkit.shadow.script import Script, rejected

from berth.testing import a_node, a_pod
from berth.tools.shadow.results import Action, Reason, Verdict
from berth.tools.shadow.search import Finding
from berth.tools.shadow.tally import Tally
from berth.tools.shadow.tolerance import excesses

EVICTIONS = [
    (Action.REJECTION, Reason.PREEMPTS),
    (Action.PREEMPTION, Reason.DOES_NOT_PREEMPT),
    (Action.PREEMPTION, Reason.PREEMPTION_NODE),
    (Action.PREEMPTION, Reason.VICTIMS),
]
REJECTIONS = [(Action.REJECTION, Reason.SCHEDULABLE), (Action.REJECTION, Reason.UNKNOWN_REJECTION)]


def report_of(count, action, reason, *, verdict=Verdict.DIFFERS, rejections=0, preemptions=0):
    """Return a report with *count* findings, beside 2000 bindings and the other decisions that agree."""
    tally = Tally()
    for _ in range(count):
        tally.add(action, "default/web", Finding(verdict, reason))
    for each, agreeing in zip(Action, (2000, rejections, preemptions), strict=True):
        for _ in range(agreeing):
            tally.add(each, "default/web", Finding(Verdict.SAME))
    decisions = {each: tally.counts(each) for each in Action}
    return replace(Script().report(), total=tally.counts(*Action), decisions=decisions, causes=tally.causes())


@pytest.mark.parametrize(("action", "reason"), EVICTIONS)
def test_neither_bindings_nor_rejections_hide_three_other_preemptions(action, reason):
    report = report_of(3, action, reason, rejections=2000)
    assert excesses(report, 1) == ["Berth differs in 3 of 3 preemptions, and --tolerance allows 2."]


@pytest.mark.parametrize(("action", "reason"), REJECTIONS)
def test_bindings_do_not_hide_three_other_rejections(action, reason):
    report = report_of(3, action, reason, rejections=40, preemptions=7)
    assert excesses(report, 1) == ["Berth differs in 3 of 50 failed attempts, and --tolerance allows 2."]


@pytest.mark.parametrize(("action", "reason"), [*EVICTIONS, *REJECTIONS])
def test_two_races_are_forgiven_unless_the_tolerance_is_0(action, reason):
    report = report_of(2, action, reason)
    assert (len(excesses(report, 1)), len(excesses(report, 0))) == (0, 1)


@pytest.mark.parametrize(("action", "reason"), [EVICTIONS[0], EVICTIONS[-1], REJECTIONS[0]])
@pytest.mark.parametrize(("count", "percent", "fails"), [(21, 1, False), (22, 1, True), (22, 2, False)])
def test_the_tolerance_grows_with_the_preemptions_of_a_long_run(action, reason, count, percent, fails):
    assert bool(excesses(report_of(count, action, reason, preemptions=2000), percent)) == fails


@pytest.mark.parametrize(
    ("action", "reason", "verdict"),
    [
        pytest.param(Action.BINDING, Reason.SCORE, Verdict.DIFFERS, id="other scores"),
        pytest.param(Action.REJECTION, Reason.MESSAGE, Verdict.DIFFERS, id="other messages"),
        pytest.param(Action.PREEMPTION, Reason.OUTAGE, Verdict.UNDECIDED, id="undecided preemptions"),
    ],
)
def test_findings_that_change_no_outcome_share_the_tolerance_of_all_decisions(action, reason, verdict):
    assert not excesses(report_of(9, action, reason, verdict=verdict), 1)


def test_a_kube_scheduler_that_never_preempts_fails_the_run():
    script = Script(a_node("n1", cpu="4"), a_pod("low", cpu="4", on="n1", priority=1))
    for number in range(3):
        pod = a_pod(f"urgent-{number}", cpu="4", priority=9)
        script.take(pod, rejected(pod, "0/1 nodes are available: 1 Insufficient cpu."))
    assert "Berth differs in 3 of 3 preemptions, and --tolerance allows 2." in excesses(script.report(), 1)
