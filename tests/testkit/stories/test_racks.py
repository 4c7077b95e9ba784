"""The judge objects to a scheduler that breaks a rule of racks. The test plays that scheduler."""

import pytest
from testkit.stories.player import Player
from testkit.stories.story import CPU, GPU, Features, Job, Node, Queue

from berth.testing.world_api import key_of

PLACES = ("b0/r0", "b0/r0", "b0/r1", "b1/r0", "")
FORMS = [
    ("volcano", "spec"),
    ("built-in", "spec"),
    ("custom", "group"),
    ("custom", "pods"),
]


def after(*nodes, form=FORMS[0], size=2, **fields):
    """Bind the first members of a gang to these nodes, of one GPU each. Return the judge."""
    world = Player(Features(gangs=form[0], places=PLACES))
    world.take(*(Node(f"n{number}", {GPU: 1, CPU: 8}) for number in range(len(PLACES))), Queue("team-a", {GPU: 5}))
    world.take(Job("a", "team-a", {GPU: 1}, size, limits_in=form[1], **fields))
    for pod, node in zip(list(world.listed("pods").values()), nodes, strict=False):
        world.judge.binding(pod["metadata"]["uid"], node)
        world._store.bind(key_of(pod), node)
    return world.judge


def rules(violations):
    return [each.rule for each in violations if each.rule != "Q8"]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("within", "nodes", "is_broken"),
    [
        pytest.param("rack", ("n0", "n1"), False, id="one rack"),
        pytest.param("rack", ("n0", "n2"), True, id="two racks"),
        pytest.param("rack", ("n0", "n3"), True, id="racks of one name in two blocks"),
        pytest.param("block", ("n0", "n2"), False, id="one block"),
        pytest.param("block", ("n0", "n3"), True, id="two blocks"),
        pytest.param("block", ("n4",), True, id="outside the tree"),
    ],
)
def test_a_hard_limit(form, within, nodes, is_broken):
    assert rules(after(*nodes, form=form, within=within).violations) == ["hard limit"] * is_broken


def test_a_soft_limit_allows_all():
    assert not after("n0", "n4", within="rack", is_soft=True).violations


@pytest.mark.parametrize("form", FORMS)
def test_each_segment_has_a_limit_of_its_own(form):
    (violation,) = after("n0", "n1", "n2", "n3", form=form, size=4, segment_size=2).violations
    assert (violation.rule, violation.text[:3]) == ("hard limit", "a-3")


def test_a_segment_that_starts_in_part():
    judge = after("n0", "n1", "n2", size=4, spare=2, segment_size=2)
    judge.writes_ended()
    assert rules(judge.violations) == ["segment broken"]


@pytest.mark.parametrize(
    ("fields", "has_room"),
    [
        pytest.param({"size": 2, "within": "rack"}, True, id="a rack has room"),
        pytest.param({"size": 3, "within": "rack"}, False, id="no rack has room"),
        pytest.param({"size": 3, "within": "block"}, True, id="a block has room"),
        pytest.param({"size": 5, "within": "rack", "is_soft": True}, True, id="a soft limit is no reason to wait"),
        pytest.param({"size": 4, "segment_size": 2}, False, id="the second segment has no rack"),
        pytest.param({"size": 4, "segment_size": 2, "spare": 2}, True, id="the second segment is optional"),
    ],
)
def test_a_gang_that_waits(fields, has_room):
    assert rules(after(**fields).at_rest()) == ["Q4"] * has_room


@pytest.mark.parametrize(("within", "has_room"), [("rack", False), ("block", True)])
def test_one_domain_must_have_free_resources_for_min_resources(within, has_room):
    assert rules(after(size=3, shape="spark", within=within).at_rest()) == ["Q4"] * has_room
