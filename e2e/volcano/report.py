"""Summarizes a run, and finds the problems that fail it."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from e2e.volcano.expectations import expectation
from e2e.volcano.specs import FAILED, PASSED, SKIPPED, Result, Spec

TRACEBACK = "Traceback (most recent call last)"


def table(results: Sequence[Result]) -> str:
    """Count the results of each suite."""
    states = PASSED, FAILED, SKIPPED
    counts = Counter((suite, each.state) for each in results for suite in (each.spec.suite, "total"))
    lines = [f"{'suite':<18}" + "".join(f"{state:>9}" for state in states)]
    suites = [*sorted({each.spec.suite for each in results}), "total"]
    lines += [f"{suite:<18}" + "".join(f"{counts[suite, state]:>9}" for state in states) for suite in suites]
    return "\n".join(lines)


def unexpected_results(specs: Sequence[Spec], results: Sequence[Result], *, control: bool) -> list[str]:
    """Describe each spec that did not pass and is not listed with that state."""
    states = {each.spec: each.state for each in results}
    return [
        f"{states.get(spec, 'not run')}: {spec.name}"
        for spec in specs
        if states.get(spec) not in (PASSED, expectation(spec, control=control).state)
    ]


def tracebacks(folder: Path) -> list[str]:
    """Name each log of Berth's scheduler or operator that contains a traceback."""
    logs = sorted(folder.glob("*/berth*.log"))
    return [f"traceback: {log}" for log in logs if TRACEBACK in log.read_text(encoding="utf-8", errors="replace")]
