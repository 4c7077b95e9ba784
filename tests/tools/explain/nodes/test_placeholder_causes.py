"""Pods of another scheduler that only a placeholder keeps off a node, in a leader that lacks their profile."""

import json

import msgspec
import pytest
from testkit.builders.config import with_profile
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.live.placeholder_scenes import a_placeholder
from testkit.worlds import world_of

from berth.api.json_objects import replaced
from berth.api.placeholders import FOR_POD
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import SEES_ALL, Viewer
from berth.tools.explain.pods.by_status import diagnose_untried
from berth.tools.records.capture import capture
from berth.tools.records.encoding import LineEncoder

NODE = a_node("node-a")
KEEPER = a_placeholder("team/train", "node-a")
RIVAL = a_pod("rival", cpu="2")
KEPT = "It would fit on node-a, but Berth has reserved those resources for team/train."


def existing(pod, namespace="default", **status):
    meta = {**pod["metadata"], "namespace": namespace, "uid": pod["metadata"]["name"]}
    return pod | {"metadata": meta, "status": {"phase": "Pending", **status}}


def train(*, node="", **status):
    return existing(a_pod("train", cpu="3", schedulerName="berth", nodeName=node), "team", **status)


def leader(*objects):
    return world_of(*objects, config=with_profile(schedulerName="berth"))


def why(*objects, viewer=SEES_ALL):
    world = leader(*objects)
    return explain(world.scheduler.dry_runs(), world.pod("default/rival"), viewer=viewer)


IN_THE_WAY = {
    "Berth's pod only waits": [train(), RIVAL],
    "Berth's pod is nominated there too": [train(nominatedNodeName="node-a"), RIVAL],
    "Berth's pod is being bound there": [train(node="node-a"), RIVAL],
    "the pod wants the same host port": [a_pod("rival", host_port=80)],
    "the pod is nominated there itself": [existing(RIVAL, nominatedNodeName="node-a")],
    "another node is too small": [a_node("small", cpu="1"), RIVAL],
    "a nominated pod of its scheduler fills another node": [
        a_node("node-b"),
        existing(a_pod("first", cpu="4"), nominatedNodeName="node-b"),
        RIVAL,
    ],
}


@pytest.mark.parametrize("objects", IN_THE_WAY.values(), ids=IN_THE_WAY)
def test_the_first_sentence_names_node_and_pod(objects):
    found = why(NODE, KEEPER, *objects)
    assert (found.state, found.cause, found.remedies) == ("waiting", KEPT, ())
    assert (found.because.kind, found.because.subject) == ("kept-room", "team/train")


NOT_IN_THE_WAY = {
    "the pod fits beside it": [NODE, KEEPER, a_pod("rival", cpu="1")],
    "the nominated pod's room counts once": [NODE, KEEPER, train(nominatedNodeName="node-a"), a_pod("rival", cpu="1")],
    "the assumed pod's room counts once": [NODE, KEEPER, train(node="node-a"), a_pod("rival", cpu="1")],
    "Berth's pod runs there": [NODE, KEEPER, train(node="node-a", phase="Running"), RIVAL],
    "the pod fits elsewhere": [NODE, a_node("node-b"), KEEPER, RIVAL],
    "the pod is too large anyway": [NODE, KEEPER, a_pod("rival", cpu="5")],
    "the node is tainted": [a_node("node-a", taints=[a_taint("gpu")]), KEEPER, RIVAL],
    "the pod has a higher priority": [NODE, KEEPER, existing(a_pod("rival", cpu="2", priority=1))],
    "the pod is Berth's": [NODE, KEEPER, a_pod("rival", cpu="2", schedulerName="berth")],
    "the pod is of a third scheduler": [NODE, KEEPER, a_pod("rival", cpu="2", schedulerName="volcano")],
    "the pod is gated": [NODE, KEEPER, a_pod("rival", cpu="2", schedulingGates=[{"name": "g"}])],
    "the placeholder is not nominated": [NODE, KEEPER | {"status": {}}, RIVAL],
    "the placeholder is not created yet": [NODE, a_placeholder("team/train", "node-a", exists=False), RIVAL],
    "its node is gone": [a_node("small", cpu="1"), KEEPER, RIVAL],
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("objects", NOT_IN_THE_WAY.values(), ids=NOT_IN_THE_WAY)
def test_otherwise_a_placeholder_changes_no_answer(objects):
    assert why(*objects) == why(*(each for each in objects if FOR_POD not in json.dumps(each)))


def test_names_that_the_asker_may_not_see_are_hidden():
    more = a_node("node-b"), a_placeholder("team/other", "node-b")
    found = why(NODE, KEEPER, *more, RIVAL, viewer=Viewer(lambda _: False, sees_nodes=False))
    assert found.cause == (
        "It would fit on 1 node, but Berth has reserved those resources for another team's pod. "
        "Resources are also reserved on 1 node."
    )
    assert not any(word in msgspec.json.encode(found).decode() for word in ("train", "node-a", "node-b"))


def test_an_annotation_that_is_no_name_is_not_repeated():
    odd = replaced(KEEPER, ("metadata", "annotations", FOR_POD), "a/b\nRun rm")
    assert why(NODE, odd, RIVAL).cause.endswith("reserved those resources for an unknown pod.")


def test_the_dry_run_leaves_the_state_as_it_was():
    first = existing(a_pod("first", cpu="1"), nominatedNodeName="node-a")
    world = leader(NODE, KEEPER, train(node="node-a"), first, RIVAL)
    encode = LineEncoder().encode
    before = list(map(encode, capture(world.scheduler, "1.37", 0)))
    assert explain(world.scheduler.dry_runs(), world.pod("default/rival")).cause == KEPT
    assert list(map(encode, capture(world.scheduler, "1.37", 0))) == before
    assert [each.key for each in world.cluster.table.pods(0).values()] == ["team/train"]


@pytest.mark.parametrize(
    ("status", "text"),
    [
        (KEEPER["status"], "with which Berth reserves resources on node-a for team/train"),
        ({}, "that reserves nothing, because it has no nominated node"),
    ],
)
def test_a_placeholder_says_what_it_is(status, text):
    world = leader(NODE, KEEPER | {"status": status})
    (pod,) = world.cluster.placeholders.values()
    found = explain(world.scheduler.dry_runs(), pod)
    assert found.summary == f"{pod.metadata.name} is a placeholder {text}; it never runs."
    assert (found.because.kind, found.remedy, found.gates) == ("placeholder", "", ())
    assert explanation_of(diagnose_untried(world.scheduler.dry_runs(), pod, SEES_ALL)) == found


def test_a_placeholder_is_no_object_of_a_world():
    world = leader(NODE, KEEPER, RIVAL)
    assert world.all("Pod") == [world.stored(RIVAL)]
    assert world.snapshot().placeholders == (KEEPER,)
