"""The stories of all features together, in which each gang of three is placed in parts."""

import pytest
from testkit.stories.fixed_seeds import FIXED_SEEDS, check_seed

from berth.core.scheduling.groups import greedy, large_groups


@pytest.mark.parametrize("seed", FIXED_SEEDS[1::7])
@pytest.mark.parametrize("has_racks", [False, True])
def test_a_story_with_gangs_in_parts_breaks_no_rule(seed, has_racks, monkeypatch):
    monkeypatch.setattr(greedy, "PART_STEPS", 2)
    monkeypatch.setattr(large_groups, "_LARGE", 2)
    check_seed(seed, has_racks=has_racks)
