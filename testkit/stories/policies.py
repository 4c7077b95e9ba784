"""Tells a story again with volumes and users' plugins. The draws are its own."""

import random
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace
from testkit.stories.story import End, Job, Node, NodeHealth, Rest, Step, Story, Wait

_ZONES: Final = ("east", "west")
_STATES: Final = ("healthy", "degraded", "degraded", "broken")
_WOKEN: Final = Wait(2.0)  # a plugin's changes wake pods once a second at most


def with_policies(story: Story, seed: int) -> Story:
    """Some jobs get a twin of the same size, which may differ in volume, label and key, and then must not sleep."""
    chance = random.Random(f"policies of {seed}")
    binds_at_once = not (story.features.extender_ms or story.features.other_scheduler)  # else health may be outdated
    features = replace(
        story.features,
        volumes=chance.random() < 0.75,
        health=chance.random() < 0.7 and binds_at_once,
        sorts=chance.random() < 0.5,
        protects=chance.random() < 0.4,
    )
    nodes: list[str] = []

    def drawn(job: Job) -> Job:
        volume = chance.choice(("", "shared", "shared", "own", "own")) if features.volumes else ""
        return replace(
            job,
            volume=volume,
            zone=chance.choice(("", *_ZONES)) if volume == "own" else "",
            is_fragile=features.health and chance.random() < 0.5,
            sort_key=chance.randrange(3) if features.sorts else 0,
        )

    def changed(step: Step) -> Iterator[Step]:
        if isinstance(step, Node):
            nodes.append(step.name)
            yield replace(step, zone=_ZONES[nodes.index(step.name) % len(_ZONES)])
        elif isinstance(step, Job) and step.scheduler != "other":
            yield drawn(step)
            if chance.random() < 0.4:
                yield from (Wait(1.0), drawn(replace(step, name=f"{step.name}twin")))
        else:
            yield step
        if isinstance(step, End) and chance.random() < 0.5:
            yield End(f"{step.job}twin")
        if isinstance(step, Wait | Rest) and features.health and nodes and chance.random() < 0.4:
            yield from (NodeHealth(chance.choice(nodes), chance.choice(_STATES)), _WOKEN)

    return Story(features, (*(new for step in story.steps for new in changed(step)), Rest()))
