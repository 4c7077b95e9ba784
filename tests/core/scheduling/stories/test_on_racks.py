"""Generated scenarios (stories) of all features together, on trees of racks."""

import pytest
from testkit.stories.fixed_seeds import RACK_SEEDS, check_seed


@pytest.mark.slow
@pytest.mark.parametrize("seed", RACK_SEEDS)
def test_a_story_on_racks_breaks_no_rule(seed):
    check_seed(seed, has_racks=True)
