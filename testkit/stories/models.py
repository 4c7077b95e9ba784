"""Tells a story again with two models of GPUs. The draws are its own."""

import random
from typing import Final

from msgspec.structs import replace
from testkit.stories.story import GPU, Counts, Job, Node, Queue, Step, Story

MODELS: Final = ("H100", "L4")


def with_models(story: Story, seed: int) -> Story:
    """Give each node a twin of the other model, and double the quotas. They name one model, both, or only limits."""
    chance = random.Random(f"models of {seed}")
    guaranteed = chance.choice((MODELS, MODELS, MODELS[:1], ()))
    odds_of_naming = chance.choice((0.0, 0.5, 0.5))

    def doubled(amounts: Counts, models: tuple[str, ...]) -> Counts:
        by_model = {f"{GPU}.model.{model}": amounts[GPU] for model in models if GPU in amounts}
        return {name: 2 * amount for name, amount in amounts.items()} | by_model

    def changed(step: Step) -> list[Step]:
        if isinstance(step, Node):
            return [replace(step, model=MODELS[0]), replace(step, name=f"{step.name}b", model=MODELS[1])]
        if isinstance(step, Queue):
            guarantee = doubled(step.guarantee, guaranteed)
            scarce = f"{GPU}.model.{MODELS[0]}"
            least = step.limit.get(GPU, guarantee.get(scarce, 0) + chance.choice((0, 2, 99)))
            limit = doubled(step.limit, MODELS[1:] * chance.randint(0, 1)) | {scarce: least}
            reserved = {name: amount for name, amount in doubled(step.reserved, guaranteed).items() if name != GPU}
            return [replace(step, guarantee=guarantee, limit=limit, reserved=reserved)]
        if isinstance(step, Job):
            copies = 2 if step.shape == "plain" else chance.choice((1, 2))
            model = chance.choice(MODELS) if chance.random() < odds_of_naming else ""
            return [replace(step, size=step.size * copies, spare=step.spare * copies, model=model)]
        return [step]

    steps = tuple(new for step in story.steps for new in changed(step))
    return Story(replace(story.features, models=True, claims=False), steps)
