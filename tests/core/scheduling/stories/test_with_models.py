"""Generated scenarios (stories) with quotas for two models of GPUs."""

import pytest
from testkit.stories.drawing import a_story
from testkit.stories.fixed_seeds import MODEL_SEEDS, check_story
from testkit.stories.models import with_models


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("seed", MODEL_SEEDS)
def test_a_story_breaks_no_rule(seed):
    check_story(with_models(a_story(seed), seed), seed)
