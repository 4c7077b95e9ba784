"""A simulation's messages have the times of the user's jobs, and its outputs agree with each other."""

import json
from pathlib import Path

import pytest
from testkit.builders.config import a_document
from testkit.simulations import printed

from berth.api.json_objects import merge_patch
from berth.core.config.types import KubeSchedulerConfiguration
from berth.simulated.worlds.snapshot import DEFAULT_NOW_S, Snapshot
from berth.testing import a_node
from berth.testing.world_api import manifest_of
from berth.tools.reports.simulated_times import UsersTimes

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
    assert UsersTimes(source, KubeSchedulerConfiguration()).of_document([text], list[str]) == [expected]


REPAIRS = """
from berth.v1 import Args, Plugin


class RepairsArgs(Args, frozen=True):
    since: str


class Repairs(Plugin):
    args: RepairsArgs

    def filter(self, pod, node):
        return f"node(s) are in repair from {self.args.since} until {node.metadata.annotations['until']}"
"""


def test_a_plugin_quotes_the_dates_of_an_annotation_and_of_its_arguments(tmp_path):
    since, until = "2026-03-04T09:00:00Z", "2026-03-05T12:00:00Z"
    node = merge_patch(manifest_of(a_node("n")), {"metadata": {"annotations": {"until": until}}})
    profile = {
        "plugins": {"multiPoint": {"enabled": [{"name": "Repairs"}]}},
        "pluginConfig": [{"name": "Repairs", "args": {"since": since}}],
    }
    (tmp_path / "repairs.py").write_text(REPAIRS)
    (tmp_path / "config.json").write_text(json.dumps(a_document(profiles=[profile])))
    (tmp_path / "node.json").write_text(json.dumps(node))
    (tmp_path / "jobs.csv").write_text("name,arrival,duration,cpu\ntrain,2026-03-02 08:00,1h,1\n")
    files = f"{tmp_path}/node.json {tmp_path}/jobs.csv --config {tmp_path}/config.json --plugin-dir {tmp_path}"
    assert f"in repair from {since} until {until}" in printed(f"{files} -o json")


FREEZE = """
from berth.v1 import Plugin, not_before

NOON_S = 1772452800  # on 2 March 2026


class Freeze(Plugin):
    def filter(self, pod, node):
        return not_before(NOON_S, "node(s) are frozen") if self.now() < NOON_S else None
"""


def test_a_plugin_sees_the_dates_of_the_jobs(tmp_path):
    profile = {"plugins": {"multiPoint": {"enabled": [{"name": "Freeze"}]}}}
    (tmp_path / "freeze.py").write_text(FREEZE)
    (tmp_path / "config.json").write_text(json.dumps(a_document(profiles=[profile])))
    (tmp_path / "node.json").write_text(json.dumps(manifest_of(a_node("n"))))
    (tmp_path / "jobs.csv").write_text("name,arrival,duration,cpu\ntrain,2026-03-02 08:00,1h,1\n")
    files = f"{tmp_path}/node.json {tmp_path}/jobs.csv --config {tmp_path}/config.json --plugin-dir {tmp_path}"
    assert "not before 2026-03-02T12:00:00Z" in printed(f"{files} --until 1h")
    assert "After 5h, all jobs have finished" in printed(files)


@pytest.mark.slow
@pytest.mark.parametrize("output", ["wide", "json"])
def test_the_busy_example_has_its_own_dates_and_reserved_gpus(output):
    files = f"{EXAMPLES}/busy/cluster.yaml {EXAMPLES}/busy/jobs.csv --config {EXAMPLES}/gpus/scheduler.yaml"
    text = printed(f"{files} --until 5h -o {output}")
    assert "since 2026-03-02T12:40:00Z" in text
    assert "2026-01-" not in text
    assert output == "json" or ("0 (+6 reserved)" in text and "has 6 free" not in text)


@pytest.mark.slow
def test_the_page_of_a_drain_begins_as_its_text_does():
    text = printed("example --drain node-03")
    opening = " ".join(text.splitlines()[:2])
    assert f'"sentences":["{opening}"' in printed("example --drain node-03 -o html")
