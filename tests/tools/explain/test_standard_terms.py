import re
from importlib.resources import files

import pytest

from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import Because, Finding
from berth.tools.explain.standard_terms import STANDARD_TERMS, in_standard_terms
from berth.tools.reports.explanation_text import explanation_text


def test_the_web_page_uses_the_same_terms():
    script = files("berth.tools.ui").joinpath("static/jobs.js").read_text("utf-8")
    assert re.findall(r'^  "(.+)": "(.+)",$', script, re.MULTILINE) == list(STANDARD_TERMS.items())


@pytest.mark.parametrize(
    ("clause", "lines"),
    [
        ("it is next; no node has 1.5 CPU free", ["p waits: it is next.", "No node has 1.5 CPU free."]),
        ("its scheduler reports: 'a; b'", ["p waits: its scheduler reports: 'a; b'."]),
        ("no node fits (a; b)", ["p waits: no node fits (a; b)."]),
    ],
)
def test_each_cause_has_its_own_line(clause, lines):
    found = explanation_of(Diagnosis("a/p", "waiting", Because("full"), finding=Finding(clause, "wait")))
    assert explanation_text(found).partition("\n\n")[0].splitlines() == lines


def test_every_phrase_of_a_text_is_translated():
    assert in_standard_terms("; ".join(STANDARD_TERMS)) == "; ".join(STANDARD_TERMS.values())
