"""Tells a story again with what the guide for GPUs turns on, and with services. The draws are its own."""

import random
from typing import Final

from msgspec.structs import replace
from testkit.stories.story import GPU, Job, Queue, Step, Story

_MAY_RESTART: Final = ("batch", "deployment", "master")


def with_services(story: Story, seed: int) -> Story:
    """Add packing, claims from templates, shared claims, budgets that allow disruptions, and gangs that restart."""
    chance = random.Random(f"services of {seed}")
    has_claims = story.features.claims or chance.random() < 0.4
    features = replace(
        story.features,
        claims=has_claims,
        templates=has_claims and chance.random() < 0.7,
        packs_devices=chance.random() < 0.8,
        holds=story.features.holds or chance.random() < 0.5,
    )

    def changed(step: Step) -> Step:
        if isinstance(step, Queue) and has_claims:  # devices from claims are not reserved
            return replace(step, reserved={name: amount for name, amount in step.reserved.items() if name != GPU})
        if isinstance(step, Job) and step.scheduler == "first" and not step.segment_size:
            return _job(step, chance, has_claims=has_claims)
        return step

    return Story(features, tuple(map(changed, story.steps)))


def _job(job: Job, chance: random.Random, *, has_claims: bool) -> Job:
    if chance.random() < (0.6 if job.shape == "plain" else 0.25):
        return replace(
            job,
            shape="service",
            within="",
            has_budget=chance.random() < 0.6,
            disruptions=chance.choice((0, 1, 1, 2)),
            shares_claim=has_claims and job.size <= 4 and chance.random() < 0.4,
        )
    if job.shape in _MAY_RESTART and chance.random() < 0.5:
        return replace(job, restarts=True, spare=0, replaces_after_s=chance.choice((0, 2)))
    return replace(job, shape="leader") if job.shape != "plain" and chance.random() < 0.15 else job
