"""Tells a story again, and drains or kills the nodes of its running gangs. The draws are its own."""

import random
from collections.abc import Iterator

from msgspec.structs import replace
from testkit.stories.story import End, Job, NodeFails, NodesReturn, Rest, Step, Story, Wait


def with_failures(story: Story, seed: int) -> Story:
    """Most gangs are followed by small jobs of their queue and priority, which may have to make room."""
    chance = random.Random(f"failures of {seed}")
    features = replace(story.features, job_owners=True, interrupted_preempt=chance.random() < 0.7)
    gangs: list[str] = []

    def changed(step: Step) -> Iterator[Step]:
        if isinstance(step, Job) and step.size > 1 and step.scheduler == "first" and chance.random() < 0.7:
            gangs.append(step.name)
            yield replace(step, shape="batch", spare=0, restarts=chance.random() < 0.5)
            yield Wait(2.0)
            yield Job(f"{step.name}later", step.team, step.asked, chance.randint(1, 4), step.priority, shape="plain")
        else:
            yield step
        if isinstance(step, End):
            yield End(f"{step.job}later")
        if isinstance(step, Rest) and gangs and chance.random() < 0.7:
            dead_s = chance.choice((0, 0, 20, 45))
            yield NodeFails(tuple(chance.sample(gangs, len(gangs))), dead_s)
            yield from (Wait(dead_s), Rest(), NodesReturn())

    return Story(features, (*(new for step in story.steps for new in changed(step)), Rest()))
