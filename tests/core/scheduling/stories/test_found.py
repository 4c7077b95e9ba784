"""Small stories that once broke a rule, or that catch a planted fault. The first line of each file says which."""

import pytest
from testkit.stories.fixed_seeds import FOUND
from testkit.stories.player import played
from testkit.stories.story import read_story


@pytest.mark.parametrize("path", FOUND, ids=lambda path: path.stem)
def test_a_story_that_found_a_fault_breaks_no_rule(path):
    player = played(read_story(path))
    assert player.binding_requests
    assert player.judge.violations == []
