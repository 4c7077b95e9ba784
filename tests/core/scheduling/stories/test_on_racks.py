"""The stories of all features together, on trees of racks."""

import pytest
from testkit.stories.fixed_seeds import FIXED_SEEDS, check_seed


@pytest.mark.parametrize("seed", FIXED_SEEDS[1::6])
def test_a_story_on_racks_breaks_no_rule(seed):
    check_seed(seed, has_racks=True)
