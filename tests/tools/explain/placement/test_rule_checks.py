"""Each check leads the answer if its symptom shows, with an edit that works, and stays quiet about ordinary pods."""

import pytest
from testkit.bound_pods import (
    HOST,
    PREFERRED,
    REQUIRED,
    ZONE,
    answer,
    anti_affinity,
    first_pod,
    node,
    pod_rule,
    running,
    spread,
)
from testkit.live import manifests
from testkit.worlds import a_budget, world_of

from berth.api.json_objects import merge_patch, without
from berth.api.node import Taint
from berth.testing import a_pod
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.explanation import diagnose
from berth.tools.explain.formatting import Viewer
from berth.tools.explain.placement.bound_pod import BoundPod
from berth.tools.explain.placement.rule_checks import with_ineffective_rule
from berth.tools.remedies.search import SearchOptions

WEB = {"app": "web"}
PLAIN = [node("a"), node("b"), node("c")]
ZONED = [node("a", {ZONE: "x"}), node("b", {ZONE: "x"}), node("c", {ZONE: "y"})]
DISKS = [node("a", {"disk": "hdd", "pool": "fast"}), node("b", {"disk": "ssd", "pool": "fast"})]
DEDICATED = [node("a"), node("b", {"team": "shop"}, taints=[Taint(key="team", value="shop", effect="NoSchedule")])]
CONTROL_PLANE = [node("a", taints=[Taint(key="node-role.kubernetes.io/control-plane", effect="NoSchedule")]), node("b")]
EVERY_TAINT = {"tolerations": [{"operator": "Exists"}]}
CACHE = a_pod("cache", labels={"app": "cache"}, on="b")


def term(key, value, operator="In"):
    return {"matchExpressions": [{"key": key, "operator": operator, "values": [value]}]}


def prefers(key, value):
    return {"affinity": {"nodeAffinity": {PREFERRED: [{"weight": 1, "preference": term(key, value)}]}}}


def ranks(**weights):
    terms = [{"weight": weight, "preference": term("disk", disk)} for disk, weight in weights.items()]
    return {"affinity": {"nodeAffinity": {PREFERRED: terms}}}


def any_of(*terms):
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": list(terms)}}}}


def tolerates(key):
    return {"tolerations": [{"key": key, "operator": "Exists"}]}


def tainted(key, value=""):
    return [node("a"), node("b", {"pool": "other"}, taints=[Taint(key=key, value=value, effect="NoSchedule")])]


# The nodes, the places of the pods, their spec, a part of the cause, and the start of the verified remedy.
FOUND = {
    "a selector has a similar value": (
        PLAIN,
        "aa",
        anti_affinity({"app": "shop-web"}),
        "selects app=shop-web, but",
        "let the",
    ),
    "a selector has another key": (
        PLAIN,
        "aa",
        anti_affinity({"name": "web"}, is_required=True),
        "selects name=web",
        "let the",
    ),
    "a selector is absent": (PLAIN, "aa", spread(None), "has no labelSelector", "give the"),
    "a spread selects another program": (
        [*PLAIN, CACHE],
        "aa",
        spread({"app": "cache"}),
        "selects app=cache",
        "let the",
    ),
    "a term names another namespace": (
        PLAIN,
        "aa",
        anti_affinity(WEB, namespaces=["prod"]),
        "other namespaces",
        "add default",
    ),
    "no node has the key": (
        PLAIN,
        "aa",
        anti_affinity(WEB, ZONE, is_required=True),
        "no node has the label",
        f"change the topologyKey from {ZONE} to {HOST}",
    ),
    "the key is outdated": (
        ZONED,
        "ab",
        anti_affinity(WEB, "failure-domain.beta.kubernetes.io/zone"),
        "shares zone x",
        "change the",
    ),
    "all nodes share the key": (ZONED[:2], "aa", spread(WEB, ZONE), "all nodes have the same value", "change the"),
    "a preferred anti-affinity has lost": (
        PLAIN,
        "aa",
        anti_affinity(WEB),
        "is only preferred, and b scores higher now",
        "add a topology",
    ),
    "a soft spread has lost": (ZONED, "ab", spread(WEB, ZONE, "ScheduleAnyway"), "ScheduleAnyway", "enforce the"),
    "a hard spread is skewed": (
        ZONED,
        "ab",
        spread(WEB, ZONE),
        "counts old and new pods together",
        "add pod-template-hash",
    ),
    "a required anti-affinity is violated": (
        PLAIN,
        "aa",
        anti_affinity(WEB, is_required=True),
        "forbids that",
        "if the pod should move, delete it",
    ),
    "a preferred pod affinity has lost": (
        [*PLAIN, CACHE],
        "a",
        pod_rule("podAffinity", {"app": "cache"}),
        "without a pod that has app=cache",
        "make the pod affinity required",
    ),
    "a required pod affinity is violated": (
        [*PLAIN, CACHE],
        "a",
        pod_rule("podAffinity", {"app": "cache"}, is_required=True),
        "demands one",
        "if the pod should move, delete it",
    ),
    "a preferred node affinity has lost": (
        DISKS,
        "a",
        prefers("disk", "ssd"),
        "does not match disk=ssd",
        "make the node affinity required",
    ),
    "only the second choice is met": (DISKS, "a", ranks(hdd=1, ssd=50), "not match disk=ssd", "make the node affinity"),
    "a preferred label is misspelt": (
        DISKS,
        "a",
        prefers("disk", "sdd"),
        "no node matches disk=sdd",
        "correct disk=sdd to disk=ssd",
    ),
    "terms are alternatives": (
        DISKS,
        "a",
        any_of(term("pool", "fast"), term("disk", "ssd")),
        "pool=fast is enough",
        "merge",
    ),
    "exclusions are alternatives": (
        PLAIN,
        "a",
        any_of(term(HOST, "a", "NotIn"), term(HOST, "b", "NotIn")),
        "alternatives",
        "merge",
    ),
    "a label has changed": (
        DISKS,
        "a",
        {"nodeSelector": {"disk": "ssd"}},
        "its node selector disk=ssd",
        "if the pod should move, delete it",
    ),
    "the template has a node": (
        DISKS,
        "a",
        {"nodeSelector": {"disk": "ssd"}, "nodeName": "a"},
        "sets nodeName",
        "remove nodeName",
    ),
    "a taint came later": (
        DEDICATED,
        "b",
        {},
        "does not tolerate the taint team=shop",
        "if the pod should move, delete it",
    ),
    "a toleration does not attract": (
        DEDICATED,
        "a",
        tolerates("team"),
        "does not attract",
        "add the node selector team=shop",
    ),
    "every taint includes the control plane": (
        CONTROL_PLANE,
        "a",
        EVERY_TAINT,
        "the control plane node a",
        "remove the toleration",
    ),
}
ORDINARY = {
    "no rules": (PLAIN, "aa", {}),
    "one replica with a chart's anti-affinity": (PLAIN, "a", anti_affinity(WEB)),
    "more replicas than nodes": (PLAIN[:2], "aab", anti_affinity(WEB)),
    "the other node is the control plane": (CONTROL_PLANE, "bb", anti_affinity(WEB)),
    "a single node": (PLAIN[:1], "aa", spread(WEB, ZONE, "ScheduleAnyway")),
    "a zone spread without zones": (PLAIN, "ab", spread(WEB, ZONE, "ScheduleAnyway")),
    "a spread within its skew": (ZONED, "abc", spread(WEB, ZONE)),
    "anti-affinity to a program that does not run": (PLAIN, "aa", anti_affinity({"app": "batch"})),
    "anti-affinity to other revisions": (PLAIN, "aa", anti_affinity(WEB, mismatchLabelKeys=["pod-template-hash"])),
    "a wrong selector without a symptom": (PLAIN, "ab", anti_affinity({"app": "shop-web"})),
    "affinity to a pod on its node": ([*PLAIN, CACHE], "b", pod_rule("podAffinity", {"app": "cache"})),
    "a preference for spot nodes, of which none exists": (DISKS, "a", prefers("capacity", "spot")),
    "a preference that is met": (DISKS, "b", prefers("disk", "ssd")),
    "one of two equal preferences": (DISKS, "a", ranks(hdd=9, ssd=9)),
    "every taint, for a network operator": (CONTROL_PLANE, "a", {**EVERY_TAINT, "hostNetwork": True}),
    "real alternatives": (DISKS, "a", any_of(term("disk", "hdd"), term("disk", "ssd"))),
    "a toleration of spot nodes": (
        tainted("kubernetes.azure.com/scalesetpriority", "spot"),
        "a",
        tolerates("kubernetes.azure.com/scalesetpriority"),
    ),
    "a toleration of GPU nodes": (tainted("nvidia.com/gpu"), "a", tolerates("nvidia.com/gpu")),
    "a toleration of add-on nodes": (tainted("CriticalAddonsOnly"), "a", tolerates("CriticalAddonsOnly")),
    "a toleration of the control plane": (CONTROL_PLANE, "b", tolerates("node-role.kubernetes.io/control-plane")),
    "a node that is not ready": (tainted("node.kubernetes.io/not-ready"), "b", {}),
    "a cordoned node": ([node("a", unschedulable=True), node("b")], "a", {}),
    "every taint, on a node that was cordoned": ([node("a", unschedulable=True), node("b")], "a", EVERY_TAINT),
    "on its dedicated node": (DEDICATED, "b", tolerates("team")),
    "every taint, on an open node": (CONTROL_PLANE, "b", EVERY_TAINT),
    "every taint, to reach the selected node": (CONTROL_PLANE, "a", {**EVERY_TAINT, "nodeSelector": {HOST: "a"}}),
}


@pytest.mark.sampled
@pytest.mark.parametrize(("nodes", "places", "spec", "cause", "remedy"), FOUND.values(), ids=FOUND)
def test_a_rule_with_a_symptom_leads_the_answer_with_a_verified_edit(nodes, places, spec, cause, remedy):
    found = answer(running(nodes, places, spec))
    assert (found.state, found.because.kind) == ("bound", "ineffective-rule")
    assert cause in found.cause
    assert found.finding.is_tried
    assert found.finding.advice.startswith(remedy)


@pytest.mark.parametrize(("nodes", "places", "spec"), ORDINARY.values(), ids=ORDINARY)
def test_an_ordinary_pod_gets_no_finding(nodes, places, spec):
    found = answer(running(nodes, places, spec))
    assert (found.because.kind, found.finding) == ("bound", None)


def test_a_daemon_set_may_tolerate_every_taint():
    assert answer(running(CONTROL_PLANE, "ab", EVERY_TAINT, kind="DaemonSet")).finding is None


def test_a_daemon_set_may_have_alternative_terms():
    nodes = [node("a", {"gpu": "yes"}), node("b", {"gpu": "yes", "pci": "yes"})]
    spec = {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term("gpu", "yes"), term("pci", "yes")]}}}}
    assert answer(running(nodes, "ab", spec, kind="DaemonSet")).finding is None


@pytest.mark.parametrize(
    ("others", "owner", "advice"),
    [
        ([node("b")], "ReplicaSet", "if the pod should move"),
        ([node("b")], "Job", "leave the pod there, because a deletion would lose its work"),
        ([], "ReplicaSet", "leave the pod there, because no other node would take its replacement"),
    ],
)
def test_a_pod_on_a_node_that_was_tainted_later_is_deleted_only_without_harm(others, owner, advice):
    tainted = node("a", taints=[Taint(key="maintenance", effect="NoSchedule")])
    owners = [{"apiVersion": "v1", "kind": owner, "name": "web", "uid": "web", "controller": True}]
    pod = merge_patch(manifests.a_pod("web-0", nodeName="a"), {"metadata": {"uid": "p", "ownerReferences": owners}})
    assert answer(world_of(tainted, *others, pod)).finding.advice.startswith(advice)


def test_a_rule_without_a_symptom_is_one_note():
    spec = {**anti_affinity({"app": "shop-web"}), **spread(None)}
    notes = [each for each in answer(running(PLAIN, "ab", spec)).limits if "select" in each]
    assert notes == ["Its preferred anti-affinity selects app=shop-web, but its replicas have app=web."]


def test_replicas_that_share_a_node_without_a_rule_get_a_note():
    assert "add an anti-affinity or a spread constraint" in answer(running(PLAIN, "aab")).limits[-1]
    assert not any("anti-affinity" in each for each in answer(running(PLAIN, "abc")).limits)


def test_a_rollout_that_would_hang_may_stop_an_old_pod_first():
    (remedy,) = answer(running(PLAIN, "aab", anti_affinity({"name": "web"}, is_required=True))).remedies
    assert "maxUnavailable: 1" in remedy.text
    assert "/spec/strategy/rollingUpdate/maxUnavailable" in remedy.commands[0]


def test_no_rollout_is_blamed_for_the_skew_of_a_first_revision():
    found = answer(running(ZONED, "ab", spread(WEB, ZONE), revision=1))
    assert "rollout" not in found.cause
    assert [each.kind for each in found.remedies] == ["restart"]


def test_an_edit_that_leaves_replicas_pending_is_not_verified():
    found = answer(running(PLAIN[:2], "aaab", anti_affinity({"name": "web"}, is_required=True)))
    assert (found.remedies, found.finding.is_tried) == ((), False)
    assert found.search_caveats == "In a simulation, that change alone left a pod pending."


def test_a_node_without_the_topology_key_is_named():
    found = answer(running([node("a"), node("b", {ZONE: "x"})], "aa", anti_affinity(WEB, ZONE, is_required=True)))
    assert f"that node lacks the label {ZONE}" in found.cause


def test_an_edit_after_which_the_replicas_stay_together_is_not_verified():
    found = answer(
        running(PLAIN, "aa", spread(None), kind="StatefulSet", updateStrategy={"rollingUpdate": {"partition": 2}})
    )
    assert found.remedies == ()
    assert "did not reliably remove the problem" in found.search_caveats


def test_a_full_node_is_named_instead_of_an_edit():
    found = answer(running([node("a"), node("b", cpu="500m")], "aa", anti_affinity(WEB)))
    assert "does not fit on b (Insufficient cpu)" in found.cause
    assert found.remedies == ()


def test_no_pod_is_deleted_against_its_budget():
    world = running([*DISKS, a_budget("web", minAvailable=1)], "a", {"nodeSelector": {"disk": "ssd"}})
    assert answer(world).remedies == ()


def test_a_healthy_stateful_set_only_rolls_out():
    (remedy,) = answer(running(PLAIN, "aab", spread(None), kind="StatefulSet")).remedies
    assert ([each.split()[1] for each in remedy.commands], remedy.restarts) == (["patch"], 3)


def test_a_bare_pod_is_created_again_without_its_node():
    pod = first_pod(running(CONTROL_PLANE, "a", EVERY_TAINT))
    world = world_of(*CONTROL_PLANE, {**pod, "metadata": without(pod["metadata"], "ownerReferences")})
    (remedy,) = answer(world).remedies
    assert remedy.node == "b"
    assert '{"op":"remove","path":"/spec/nodeName"}' in remedy.commands[0]


def test_an_overview_does_not_list_such_pods():
    answers = CopyAnswers(running(PLAIN, "aa", spread(None)), "a test", SearchOptions())
    assert answers.about_namespace("", lambda _: True).causes == ()


@pytest.mark.parametrize(("nodes", "places", "spec"), [each[:3] for each in FOUND.values()], ids=FOUND)
def test_a_tenant_learns_no_other_node_and_no_taint(nodes, places, spec):
    world = running(nodes, places, spec)
    pod = world.pod(f"default/{first_pod(world)['metadata']['name']}")
    viewer = Viewer(lambda namespace: namespace == "default", False)
    found = diagnose(world.scheduler.dry_runs(), pod, viewer=viewer)
    found = explanation_of(with_ineffective_rule(found, BoundPod(world.scheduler.dry_runs(), pod, viewer, found)))
    words = set(" ".join((found.summary, *found.limits)).replace(".", " ").replace(",", " ").replace(":", " ").split())
    assert words.isdisjoint({"b", "c", "x", "y", "team=shop", "cordoned", "hdd"} - {pod.spec.node_name})
