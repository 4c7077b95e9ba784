"""The seeds that the tests play. `STORY_SEEDS=500` plays more of them."""

import os
from typing import Final

from testkit.stories.drawing import a_story
from testkit.stories.player import played
from testkit.stories.racks import on_racks

FIXED_SEEDS: Final = range(1, 1 + int(os.environ.get("STORY_SEEDS", "6")))


def check_seed(seed: int, *, has_racks: bool = False) -> None:
    story = a_story(seed)
    violations = played(on_racks(story, seed) if has_racks else story).judge.violations
    command = f"make stories SEED={seed} MINUTES=0{' ARGS=--racks-only' * has_racks}"
    assert not violations, f"{violations[0]}\nTo shrink the story: {command}"
