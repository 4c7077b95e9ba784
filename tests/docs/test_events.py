"""The page on events names exactly those that the scheduler, its bundled plugins and the operator write."""

import re

from hack.pages.parts.markdown import DOCS, SOURCE

WRITTEN = re.compile(r'(?:"(?:Normal|Warning)",(?:\s+"reason":)?|record_event\([\w.]+,)\s+"(?!Normal"|Warning")(\w+)"')


def test_the_table_has_all_events():
    files = (path for folder in ("contrib", "core", "process") for path in (SOURCE / folder).rglob("*.py"))
    written = {reason for path in files for reason in WRITTEN.findall(path.read_text("utf-8"))}
    table = (DOCS / "reference" / "metrics.md").read_text("utf-8").split("## Events")[1].split("\n## ")[0]
    first_cells = " ".join(re.findall(r"^\| (.+?) \|", table, re.MULTILINE))
    assert set(re.findall(r"`(\w+)`", first_cells)) == written
