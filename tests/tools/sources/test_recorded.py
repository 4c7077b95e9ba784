import msgspec
import pytest
from testkit.builders.config import a_document, decoded, features_of, row_of

from berth.core.config.versions import resolve_version
from berth.core.scheduler import Scheduler
from berth.tools.records.capture import header_of
from berth.tools.records.lines import Header
from berth.tools.sources.recorded import scheduler_facts


def row_of_header(data):
    return resolve_version(None, scheduler_facts(msgspec.json.decode(data, type=Header), "").version)[0]


@pytest.mark.parametrize("release", ["1.36.0", "1.36.2", "1.36.4", "1.36", "1.37"])
def test_a_recording_keeps_the_patch_release(release):
    row = row_of(release)
    scheduler = Scheduler(decoded(a_document(), minor=release), features_of(row))
    assert row_of_header(msgspec.json.encode(header_of(scheduler, row.minor, 0.0))) == row


def test_a_recording_without_a_patch_release_keeps_the_rules_with_which_it_was_made():
    header = {"v": 1, "berth": "0.1.0", "minor": "1.36", "seed": 0, "t": 0, "config": {}}
    assert row_of_header(msgspec.json.encode(header)).reference == "v1.36.2"
