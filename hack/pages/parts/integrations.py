"""The table of the other projects that Berth works with, from the pins of their test suites."""

from typing import Final

from e2e.gobuild import pinned
from e2e.karpenter.build import KARPENTER
from e2e.kueue.build import MANAGER as KUEUE
from e2e.operators import build as operators
from e2e.operators import spark
from e2e.volcano.build import MANAGER as VOLCANO
from hack.pages.parts.markdown import DOCS, table

_COSCHEDULING_PINS: Final = DOCS.parent / "e2e" / "coscheduling" / "go-1.36.mod"
# The oldest releases that have what Berth relies on. No suite runs them.
_NEEDED: Final = {operators.KUBERAY: "1.5.1", KUEUE: "0.15"}


def integrations() -> str:
    """Each integration, the oldest version that can work, and the version that its suite runs."""
    programs = (*operators.OPERATORS, KUEUE, VOLCANO, KARPENTER)
    rows = [(program.name, _NEEDED.get(program, ""), program.version) for program in programs]
    rows.insert(len(operators.OPERATORS), ("Spark", "", spark.version()))
    rows.append(("scheduler-plugins' Coscheduling", "", pinned(_COSCHEDULING_PINS, "sigs.k8s.io/scheduler-plugins")))
    return table(("Project", "needs at least", "tested with"), *rows)


PARTS = (integrations,)
