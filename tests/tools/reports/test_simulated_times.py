"""A simulation's messages have the times of the user's jobs, and its outputs agree with each other."""

from pathlib import Path

import pytest
from testkit.simulations import printed

from berth.simulated.worlds.snapshot import DEFAULT_NOW_S, Snapshot
from berth.tools.reports.simulated_times import in_users_time

EXAMPLES = Path(__file__).parents[3] / "examples"
DAY_S = 86400
NOTE = "jobs.csv has arrivals from 2026-01-03T00:00:00Z"
SINCE = "reserved since 2026-01-01T04:40:00Z, where"
DATED = Snapshot(begins_s=DEFAULT_NOW_S + 2 * DAY_S, notes=(NOTE,))


@pytest.mark.parametrize(
    ("source", "text", "expected"),
    [
        (DATED, SINCE, "reserved since 2026-01-03T04:40:00Z, where"),
        (Snapshot(), SINCE, "reserved since 4h40m after the start, where"),
        (Snapshot(now_s=DEFAULT_NOW_S + 60), SINCE, SINCE),
        (DATED, NOTE, NOTE),
        (DATED, "it ended at 2025-12-31T00:00:00Z", "it ended at 2025-12-31T00:00:00Z"),
        (DATED, "until 9999-12-31T23:59:59Z", "until 9999-12-31T23:59:59Z"),
        (DATED, "until 2026-99-99T00:00:00Z", "until 2026-99-99T00:00:00Z"),
    ],
    ids=["jobs with dates", "no dates", "an exported cluster", "a note", "before the start", "no end", "no time"],
)
def test_a_time_in_a_sentence(source, text, expected):
    assert in_users_time([text], list[str], source) == [expected]


@pytest.mark.slow
@pytest.mark.parametrize("output", ["wide", "json"])
def test_the_busy_example_has_its_own_dates_and_reserved_gpus(output):
    files = f"{EXAMPLES}/busy/cluster.yaml {EXAMPLES}/busy/jobs.csv --config {EXAMPLES}/gpus/scheduler.yaml"
    text = printed(f"{files} --until 5h -o {output}")
    assert "since 2026-03-02T12:40:00Z" in text
    assert "2026-01-" not in text
    assert output == "json" or ("0 (+6 reserved)" in text and "has 6 free" not in text)


def test_the_page_of_a_drain_begins_as_its_text_does():
    text = printed("example --drain node-03")
    opening = " ".join(text.splitlines()[:2])
    assert f'"sentences":["{opening}"' in printed("example --drain node-03 -o html")
