"""Shrinks a story to the few steps, pods and features that break the same rule."""

from bisect import bisect_left
from collections.abc import Callable, Iterator

import msgspec
from msgspec.structs import fields, replace
from testkit.stories.player import played
from testkit.stories.story import (
    Crash,
    EditGroups,
    EditPods,
    End,
    Features,
    Job,
    KillLeader,
    NodeGoes,
    PodFails,
    Queue,
    Reload,
    Rest,
    Step,
    Story,
    Wait,
)


def shrunk(story: Story, rule: str) -> Story:
    """Return a story that still breaks a rule, and that does not after any single simplification."""

    verdicts: dict[bytes, bool] = {}

    def fails(tried: Story) -> bool:
        if (key := msgspec.json.encode(tried)) not in verdicts:
            verdicts[key] = any(each.rule == rule for each in played(tried, until=rule).judge.violations)
        return verdicts[key]

    story = _without_bulk(story, fails)
    while True:
        before = story
        for index in reversed(range(len(story.steps))):
            shorter = _with_steps_at(story, index)
            if not _is_needed(story, index) and fails(shorter):
                story = shorter
        for index in range(len(story.steps)):
            while simpler := next(
                filter(fails, (_with_steps_at(story, index, it) for it in _simpler(story.steps[index]))), None
            ):
                story = simpler
        story = _with_fewer_features(story, fails)
        if story == before:
            return story


def _without_bulk(story: Story, fails: Callable[[Story], bool]) -> Story:
    """Drop the end, features and whole kinds of steps first, since that makes all later tries cheap."""
    steps = story.steps
    length = bisect_left(range(len(steps)), True, key=lambda count: fails(replace(story, steps=steps[:count])))
    story = replace(story, steps=steps[:length])
    for kinds in (EditGroups | EditPods, KillLeader, Reload, PodFails, Crash, NodeGoes, End, Wait):
        if fails(shorter := replace(story, steps=tuple(each for each in story.steps if not isinstance(each, kinds)))):
            story = shorter
    return _with_fewer_features(story, fails)


def _with_fewer_features(story: Story, fails: Callable[[Story], bool]) -> Story:
    for field in reversed(fields(Features)):
        simpler = replace(story, features=replace(story.features, **{field.name: field.default}))
        if _fit(simpler.features, story) and fails(simpler):
            story = simpler
    return story


def _fit(features: Features, story: Story) -> bool:
    """Say whether the steps of a story still mean the same with other *features*."""
    kinds = set(map(type, story.steps))
    has_foreign_pods = any(isinstance(step, Job) and step.scheduler == "other" for step in story.steps)
    return not (
        (features.quotas != story.features.quotas and any(getattr(step, "parent", "") for step in story.steps))
        or (features.quotas == "Volcano" and not features.guards_namespaces and kinds & {EditGroups, EditPods})
        or (features.groups_for_all and features.gangs != "volcano")
        or (features.places and features.gangs != story.features.gangs and _has_subgroups(story))
        or (has_foreign_pods and not features.other_scheduler)
    )


def _has_subgroups(story: Story) -> bool:
    return any(isinstance(step, Job) and step.segment_size and step.shape != "batch" for step in story.steps)


def _with_steps_at(story: Story, index: int, *steps: Step) -> Story:
    return replace(story, steps=(*story.steps[:index], *steps, *story.steps[index + 1 :]))


def _is_needed(story: Story, index: int) -> bool:
    """Say whether a step creates a queue that a later one names. The story would become one about missing queues."""
    step = story.steps[index]
    earlier = story.steps[:index]
    if not isinstance(step, Queue) or any(isinstance(each, Queue) and each.name == step.name for each in earlier):
        return False
    return any(step.name in (getattr(each, "parent", ""), getattr(each, "team", "")) for each in story.steps)


def _simpler(step: Step) -> Iterator[Step]:
    if isinstance(step, Rest):
        yield Wait(1.0)
    elif isinstance(step, Queue):  # without its guarantee or parent, the guarantees might no longer fit
        yield from (each for each in _with_a_default(step) if each.guarantee and each.parent == step.parent)
    elif isinstance(step, KillLeader):
        yield from _with_a_default(step)
    elif isinstance(step, Job):
        smaller = replace(step, size=step.size - (step.segment_size or 1))
        yield from filter(_is_sound, (*_with_a_default(step), *[smaller] * (smaller.size > 0)))


def _is_sound(job: Job) -> bool:
    """A stream must end, and neither its pods nor those that share a claim are a gang."""
    if (job.pod_run_s and not job.run_s) or (job.shape == "batch" and (job.pod_run_s or job.shares_claim)):
        return False
    return _has_whole_segments(job)


def _has_whole_segments(job: Job) -> bool:
    """Say whether all workers of a job, and those that it needs, fill their segments."""
    return not job.segment_size or (job.size % job.segment_size == 0 and job.spare < job.size)


def _with_a_default(record: msgspec.Struct) -> Iterator[msgspec.Struct]:
    """Yield copies in which one more field has its default."""
    for field in fields(record):
        if not field.required:
            default = field.default_factory() if field.default is msgspec.NODEFAULT else field.default
            if getattr(record, field.name) != default:
                yield replace(record, **{field.name: default})
