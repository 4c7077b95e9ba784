import json

import pytest
from e2e.volcano import report
from e2e.volcano.specs import FAILED, PASSED, SKIPPED, Result, Spec, parse_report

UNLISTED = Spec("schedulingaction", "reclaim.go", 1, "Reclaim Case 1: example")
FAILING = Spec("schedulingaction", "reclaim.go", 2, "Reclaim Case 10: example")
DISABLED = Spec("schedulingaction", "reclaim.go", 3, "Reclaim")
CASES = {
    "a pass is accepted": (UNLISTED, PASSED, False, True),
    "an unlisted failure is rejected": (UNLISTED, FAILED, False, False),
    "an unlisted skip is rejected": (UNLISTED, SKIPPED, False, False),
    "a listed failure is accepted": (FAILING, FAILED, False, True),
    "the control has no expected failures": (FAILING, FAILED, True, False),
    "the control skips the same specs": (DISABLED, SKIPPED, True, True),
}


@pytest.mark.parametrize(("spec", "state", "control", "accepted"), CASES.values(), ids=CASES)
def test_unexpected_results(spec, state, control, accepted):
    problems = report.unexpected_results([spec], [Result(spec, state)], control=control)
    assert problems == ([] if accepted else [f"{state}: {spec.name}"])


def test_a_spec_without_a_result_fails_the_run():
    assert report.unexpected_results([FAILING], [], control=False) == [f"not run: {FAILING.name}"]


@pytest.mark.parametrize("state", ["failed", "timedout", "panicked", "interrupted"])
def test_every_kind_of_failure_is_counted(state):
    location = {"FileName": "some/folder/example.go", "LineNumber": 1}
    entry = {"LeafNodeType": "It", "LeafNodeLocation": location, "LeafNodeText": "x", "State": state, "RunTime": 2e9}
    results = parse_report("jobp", json.dumps([{"SpecReports": [{"LeafNodeType": "BeforeSuite"}, entry]}]))
    assert results == [Result(Spec("jobp", "example.go", 1, "x"), FAILED, 2.0)]
    assert report.table(results).splitlines()[-1].split() == ["total", "0", "1", "0"]


@pytest.mark.parametrize("name", ["berth.log", "berth-operator.log"])
def test_a_traceback_fails_the_run(tmp_path, name):
    log = tmp_path / "cluster-0" / name
    log.parent.mkdir()
    log.write_text("became leader\n")
    assert report.tracebacks(tmp_path) == []
    log.write_text("a plugin failed\nTraceback (most recent call last):\nZeroDivisionError\n")
    assert report.tracebacks(tmp_path) == [f"traceback: {log}"]
