import pytest
from hack.suites.shadow.goals import missed_goals


def a_report(*causes, strategy=None, nodes=50, notes=()):
    return {
        "notes": notes,
        "nodes": nodes,
        "causes": [dict(zip(("verdict", "reason", "subject"), each, strict=True)) for each in causes],
        "scoring": strategy and {"strategy": strategy},
    }


STRAY = ("differs", "InfeasibleNode", "NodeAffinity")
CASES = {
    "ordinary traffic agrees": (0, a_report(), "none", []),
    "a false alarm fails": (3, a_report(), "none", ["the exit code is 3, not 0"]),
    "a false hint fails": (
        0,
        a_report(strategy="MostAllocated"),
        "none",
        ["the report names ['MostAllocated'], not []"],
    ),
    "the filter is named": (3, a_report(STRAY), "stray-binding", []),
    "the strategy is named": (3, a_report(strategy="MostAllocated"), "most-allocated", []),
    "a tolerated fault fails": (0, a_report(STRAY), "stray-binding", ["the exit code is 0, not 3"]),
    "the plugin's score is not its filter": (
        3,
        a_report(("differs", "LowerScore", "NodeAffinity")),
        "stray-binding",
        ["the report names [], not ['NodeAffinity']"],
    ),
}


@pytest.mark.parametrize(("exit_code", "report", "fault", "missed"), CASES.values(), ids=CASES)
def test_missed_goals(exit_code, report, fault, missed):
    assert missed_goals(exit_code, report, fault) == missed


@pytest.mark.parametrize(
    ("nodes", "changed_share", "passing_codes"),
    [(50, 0.04, [0, 1, 3]), (50, 0.05, [3]), (300, 0.49, [0, 1, 3]), (300, 0.5, [1, 3])],
)
def test_a_difference_that_changes_many_decisions_must_be_found(nodes, changed_share, passing_codes):
    report = a_report(nodes=nodes)
    assert [it for it in (0, 1, 3) if not missed_goals(it, report, "fit-weight", changed_share)] == passing_codes


@pytest.mark.parametrize(("notes", "passing_codes"), [([], [3]), (["its outdated image counts can hide"], [0, 3])])
def test_a_slight_difference_passes_only_if_the_report_admits_that_it_can_hide(notes, passing_codes):
    report = a_report(notes=notes)
    assert [it for it in (0, 1, 3) if not missed_goals(it, report, "no-balance-score", 0.05)] == passing_codes
