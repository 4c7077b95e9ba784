"""The example of docs/concepts/fair-sharing.md has the result that the page describes."""

import re

import pytest
from hack.pages.parts.markdown import DOCS
from testkit.simulations import run_of

PAGE = (DOCS / "concepts" / "fair-sharing.md").read_text("utf-8")
EXAMPLE = DOCS.parent / "examples" / "concepts" / "fair-sharing"
HOUR_S = 3600


def run_of_page():
    (arguments,) = re.findall(r"^\$ berth simulate (.*)", PAGE, re.MULTILINE)
    return run_of(re.sub(r"\S+\.(yaml|csv)", lambda file: f"'{EXAMPLE / file[0]}'", arguments))


@pytest.mark.slow
def test_the_teams_run_jobs_in_proportion_to_their_weights():
    run = run_of_page()
    teams = {each.at_s: each.pod.partition("/")[0] for each in run.bound if each.at_s < 4 * HOUR_S}
    assert list(teams) == list(range(0, 4 * HOUR_S, 20 * 60))
    assert list(teams.values()) == ["vision", "speech", "vision", *["speech", "vision", "vision"] * 3]
    assert run.preempted == []
