"""Half of the stories of all features together. A file's tests stay on one worker, so there are two files."""

import pytest
from testkit.stories.fixed_seeds import FIXED_SEEDS, check_seed


@pytest.mark.slow
@pytest.mark.parametrize("seed", FIXED_SEEDS[1::2])
def test_a_story_breaks_no_rule(seed):
    check_seed(seed)
