"""A gang's optional members leave room for a guaranteed job that could start there."""

import pytest
from testkit.scattered_pods import HOSTNAME, advance, evicted, gpu_node, runs, team, workload, world_with
from testkit.stories import player
from testkit.stories.story import GPU, Features, Job, Node, Queue, Rest, Story

from berth.core.messages.instructions import RecordEvent


def played(annotations=None, **next_pod):
    """speech's gang has all GPUs, and its next job waits at the limit. vision's elastic gang then reclaims."""
    teams = team("vision", 8, capability=16, annotations=annotations or {}), team("speech", 8, capability=16)
    world = world_with(gpu_node("n1"), gpu_node("n2"), *teams, workload("speech", "big", 2, 8, minimum=2))
    for manifest in workload("speech", "next", 1, 8, pod=next_pod), workload("vision", "elastic", 4, 4, minimum=2):
        world.apply(manifest)
        advance(world, 120)
    return world


@pytest.mark.parametrize("annotations", [{}, {"berth.dev/min-run-time": "1h"}], ids=["at once", "minimum run time"])
def test_the_guaranteed_job_starts_and_no_optional_member_is_evicted(annotations):
    world = played(annotations)
    assert (runs(world, "elastic"), runs(world, "next"), evicted(world)) == (2, 1, {"big": 2})


def test_optional_members_do_not_wait_for_a_job_that_cannot_start():
    world = played(nodeSelector={HOSTNAME: "elsewhere"})
    assert (runs(world, "elastic"), runs(world, "next")) == (4, 0)


def test_two_running_gangs_grow_to_their_guarantees_without_an_eviction():
    three = {GPU: 3}
    first, second = (Job(name, name, {GPU: 1}, size=7, spare=6) for name in ("first", "second"))
    steps = (
        *(Queue("first", three, {GPU: 1}), Queue("second", three)),
        *(Node("n0", {GPU: 1}), first, Rest(), Node("n1", {GPU: 2}), second, Rest()),
        *(Queue("first", three, {GPU: 20}), Rest(), Node("n2", three), Rest()),
    )
    result = player.played(Story(Features(quotas="Volcano", gangs="volcano"), steps))
    reasons = [event.reason for _, event in result.trace if isinstance(event, RecordEvent)]
    assert (len(result.binding_requests), reasons.count("Preempted")) == (6, 0)
