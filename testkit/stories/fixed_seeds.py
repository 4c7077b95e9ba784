"""The seeds that the tests play. `STORY_SEEDS=500` plays more of them."""

import os
from typing import Final

from testkit.stories.drawing import a_story
from testkit.stories.player import played

FIXED_SEEDS: Final = range(1, 1 + int(os.environ.get("STORY_SEEDS", "24")))


def check_seed(seed: int) -> None:
    violations = played(a_story(seed)).judge.violations
    assert not violations, f"{violations[0]}\nTo shrink the story: make stories SEED={seed} MINUTES=0"
