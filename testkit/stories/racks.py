"""Tells a story again on a tree of racks. The draws are its own, so the story without racks stays as it is."""

import random
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace
from testkit.stories.story import Counts, Job, Node, NodeGoes, Queue, Step, Story

_COPIES: Final = {1: 4, 2: 3, 3: 2}  # by the number of nodes; the judge tries all placements, so six nodes are the most
_RACKS: Final = (  # names of racks repeat between blocks
    ("b0/r0", "b0/r1"),
    ("b0/r0", "b1/r0"),
    ("b0/r0", "b0/r1", "b1/r0"),
    ("b0/r0", "b0/r1", "b1/r0", "b1/r1"),
)
_ONE_ROLE: Final = ("batch", "deployment")


def on_racks(story: Story, seed: int) -> Story:
    """Multiply the nodes and quotas of a story, let most jobs grow, and give most gangs a limit."""
    return _Author(story, seed).story()


class _Author:
    def __init__(self, story: Story, seed: int) -> None:
        self._story = story
        self._chance = chance = random.Random(f"racks of {seed}")
        self._nodes = len({step.name for step in story.steps if isinstance(step, Node)})
        self._copies = _COPIES[self._nodes]
        self._odds_of_limit = chance.choice((0.4, 0.9))
        self._odds_of_segments = chance.choice((0.0, 0.3, 0.7))
        self._odds_of_gang = chance.choice((0.0, 0.7))

    def story(self) -> Story:
        chance = self._chance
        count = self._nodes * self._copies
        places = [*(chance.choice(_RACKS) * count)[:count]]
        if self._odds(0.2):
            places[-1] = ""
        chance.shuffle(places)
        features = replace(self._story.features, places=tuple(places), hyper_nodes=self._odds(0.4))
        return Story(features, tuple(each for step in self._story.steps for each in self._steps(step)))

    def _odds(self, odds: float) -> bool:
        return self._chance.random() < odds

    def _steps(self, step: Step) -> Iterator[Step]:
        match step:
            case Node():
                yield from (replace(step, name=name) for name in self._names(step.name))
            case NodeGoes():
                yield NodeGoes(self._chance.choice(self._names(step.name)))
            case Queue():
                bounds = {name: self._multiplied(getattr(step, name)) for name in ("guarantee", "limit", "reserved")}
                yield replace(step, **bounds)
            case Job():
                yield self._job(step)
            case _:
                yield step

    def _names(self, node: str) -> list[str]:
        return [f"n{int(node[1:]) + copy * self._nodes}" for copy in range(self._copies)]

    def _multiplied(self, amounts: Counts) -> Counts:
        return {resource: amount * self._copies for resource, amount in amounts.items()}

    def _job(self, job: Job) -> Job:
        chance = self._chance
        if job.shape == "plain":
            if job.scheduler != "first" or job.size > 4 or not self._odds(self._odds_of_gang):
                return replace(job, size=job.size * (self._copies if job.name == "small" else 2))
            job = replace(job, shape="batch")
        growth = chance.choice((1, 2, 2))
        job = replace(job, size=job.size * growth, spare=job.spare * growth, has_ranks=self._odds(0.7))
        job = replace(job, limits_in=chance.choice(("spec", "spec", "group", "pods")))
        if self._odds(self._odds_of_limit):
            job = replace(job, within=chance.choice(("rack", "block")), is_soft=self._odds(0.2))
        has_subgroups = self._story.features.gangs == "volcano" and job.limits_in == "spec"
        if job.size > 1 and (has_subgroups or job.shape in _ONE_ROLE) and self._odds(self._odds_of_segments):
            size = chance.choice([each for each in (2, 3, 4) if job.size % each == 0])
            spare = min(job.spare // size * size, job.size - size)
            level = chance.choice(("rack", "rack", "block")) if job.within != "rack" else "rack"
            job = replace(job, segment_size=size, segment_within=level, spare=spare, has_ranks=True)
        return job
