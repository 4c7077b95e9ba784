"""Generated scenarios (stories) with volumes and users' plugins."""

import pytest
from testkit.stories.fixed_seeds import POLICY_SEEDS, check_story
from testkit.stories.tellings import policy_story


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("seed", POLICY_SEEDS)
def test_a_story_breaks_no_rule(seed):
    check_story(policy_story(seed), seed)
