"""Generated scenarios (stories) of a cluster that stays full while jobs come and go."""

import pytest
from testkit.stories.fixed_seeds import STREAM_SEEDS, check_story
from testkit.stories.streams import a_stream_story


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("seed", STREAM_SEEDS)
def test_a_story_breaks_no_rule(seed):
    check_story(a_stream_story(seed), seed)
