"""The stories of one seed: the drawn one, and those that tell it again under other conditions."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace
from testkit.stories.drawing import a_story
from testkit.stories.numa import with_zones
from testkit.stories.racks import on_racks
from testkit.stories.story import Job, Step, Story

_WITHOUT_LAUNCHER: Final = ("batch", "deployment", "master")


def in_parts(story: Story) -> Story:
    return replace(story, features=replace(story.features, in_parts=True))


def with_launchers(story: Story) -> Story:
    """Give gangs of equal pods a small launcher, and a worker more than they need."""

    def changed(step: Step) -> Step:
        if isinstance(step, Job) and step.shape in _WITHOUT_LAUNCHER and step.size > 1:
            return replace(step, shape="elastic", spare=max(1, step.spare))
        return step

    return replace(story, steps=tuple(map(changed, story.steps)))


def stories_of(seed: int, *, racks_only: bool = False, all_in_parts: bool = False) -> Iterator[tuple[str, Story]]:
    """Yield the stories of a seed with their names. Each condition has its own period, so that all of them meet."""
    story = a_story(seed)
    name = str(seed)
    if not racks_only:
        yield name, story
    if not racks_only and (all_in_parts or seed % 4 == 1) and (launched := with_launchers(story)) != story:
        story = launched
        name += "-launchers"
        yield name, story
    if all_in_parts and not racks_only and seed % 2 == 0:
        yield f"{name}-parts", in_parts(story)
    if racks_only or seed % 2 == 0:
        story = on_racks(story, seed)
        name += "-racks"
        yield name, story
    if seed % 3 == 0 and (zoned := with_zones(story, seed)) != story:
        yield f"{seed}-numa", zoned
    if all_in_parts or seed % 3 == 2:
        yield f"{name}-parts", in_parts(story)
