"""Shrunk stories that once broke a rule. The first line of each file says what the judge saw."""

from pathlib import Path

import pytest
from testkit.stories.player import played
from testkit.stories.story import read_story


@pytest.mark.parametrize("path", sorted((Path(__file__).parent / "found").glob("*.yaml")), ids=lambda path: path.stem)
def test_a_story_that_found_a_fault_breaks_no_rule(path):
    player = played(read_story(path))
    assert player.binding_requests
    assert player.judge.violations == []
