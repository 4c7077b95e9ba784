"""Generated scenarios (stories) of all features together, in which each gang of three is placed in chunks."""

import pytest
from testkit.stories.fixed_seeds import PART_SEEDS, check_seed


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("seed", PART_SEEDS)
@pytest.mark.parametrize("has_racks", [False, True])
def test_a_story_with_gangs_in_chunks_breaks_no_rule(seed, has_racks):
    check_seed(seed, has_racks=has_racks, has_chunks=True)
