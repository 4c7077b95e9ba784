"""The commands understand the messages that the scheduler writes about pending and preempted pods.

Each message comes from a scheduling attempt in a simulated cluster. So a test fails if the scheduler's wording or the
pattern that reads it changes without the other.
"""

from functools import cache

import pytest
from testkit.live.manifests import a_pod
from testkit.live.quotas import GPU
from testkit.rejection_scenes import (
    BUSY,
    MINE,
    NODE,
    a_class,
    answer,
    attempted,
    with_claim,
    with_only_pods,
)
from testkit.worlds import world_of

from berth.api.json_objects import merge_patch
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import a_world
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import Viewer
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.evicted import being_evicted
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.explain.nodes.reported_rejections import failed_binding, unbound_claim
from berth.tools.shadow.messages import node_counts
from berth.tools.simulate.world_jobs import jobs_in_copy
from berth.v1 import Plugin, not_before


def message_in(scene):
    return last_message(attempted(scene)[1])


@cache
def seen_by_tenant(scene):
    return with_only_pods(*attempted(scene))


def job_of_tenant(scene):
    copy, pod = seen_by_tenant(scene)
    return next(job for job in jobs_in_copy(copy, copy.now_s).jobs if pod.metadata.name in job.waiting)


# The cause in `berth jobs`, and a part of the advice on the message.
SUMMARIES = {
    "gang without NetworkTopology": ("needs the plugin NetworkTopology", "have the plugin NetworkTopology enabled"),
    "full": ("too little free CPU", "have a node added"),
    "full, without preemption": ("too little free CPU", "preemption is turned off"),
    "too large": ("too little free CPU", "have a larger node added"),
    "no free GPU": (f"too little free {GPU}", "these devices"),
    "pod limit": ("nodes are full of pods", "have a node added"),
    "taint": ("no suitable node", "tolerate the taint"),
    "cordon": ("no suitable node", "uncordoned"),
    "selector": ("no suitable node", "node selector"),
    "host port": ("host port is taken", "host port"),
    "affinity": ("pod affinity or topology spread", "its pod affinity"),
    "anti-affinity": ("pod affinity or topology spread", "its pod affinity"),
    "another pod's anti-affinity": ("pod affinity or topology spread", "which running pod"),
    "spread": ("pod affinity or topology spread", "spread constraints"),
    "missing feature": ("see kubectl why", "these features"),
    "unbound claim": ("no suitable volume", "its claims"),
    "no volume": ("no suitable volume", "its claims"),
    "volume on another node": ("no suitable volume", "at its volume"),
    "volume in another zone": ("no suitable volume", "zone of its volume"),
    "volume limit": ("no suitable volume", "have a node added"),
    "disk in use": ("no suitable volume", "uses its disk"),
    "no device": ("no suitable device", "device claims"),
    "no DeviceClass": ("no suitable device", "device claims"),
    "NUMA": ("see kubectl why", "NUMA zone"),
    "at the limit": ("would exceed its queue's limit", "wait for other pods of its queue"),
    "beyond the limit": ("would exceed its queue's limit", "waiting does not help"),
    "beyond all guarantees": ("would exceed its queue's limit", "waiting does not help"),
    "reserved for other queues": ("would exceed its queue's limit", "waiting does not help"),
    "missing queue": ("rejected by its queue", "name another queue"),
    "gang without members": ("lacks members", "create the missing members"),
    "gang without PodGroup": ("lacks its PodGroup", "create the missing members"),
    "Job without PodGroup": ("lacks its PodGroup", "check Volcano's controller manager"),
}


@pytest.mark.parametrize(
    ("scene", "cause", "advice"), [(scene, *want) for scene, want in SUMMARIES.items()], ids=SUMMARIES
)
def test_a_rejection_gets_its_summary_and_its_advice(scene, cause, advice):
    message = message_in(scene)
    assert job_of_tenant(scene).cause == cause
    assert advice in (last_attempt.advice_on(message) or last_attempt.advice_on_gang(message))


# A part of the cause or of the advice that a tenant gets only if the message was understood, and not merely quoted.
TENANT_ANSWERS = {
    "full": "no node has 1 CPU free",
    "full, without preemption": "it cannot evict other pods",
    "too large": "for a larger node",
    "pod limit": "the kubelet's limit of pods",
    "taint": "a taint that the pod does not tolerate",
    "cordon": "been cordoned",
    "selector": "its node selector zone=b",
    "host port": "uses host port 80",
    "affinity": "no pod with app=web",
    "anti-affinity": "a pod with app=web",
    "another pod's anti-affinity": "rejects this pod's labels",
    "spread": "too many matching pods",
    "volume on another node": "no access to its volume",
    "volume in another zone": "no access to its volume",
    "volume limit": "the limit of attached volumes",
    "gang too large for a rack": "no rack holds its gang",
    "within the guarantee": f"it asks for 2 {GPU}",
    "reclaim": "it has not started a few minutes after that time",
}


@pytest.mark.parametrize(("scene", "want"), TENANT_ANSWERS.items(), ids=TENANT_ANSWERS)
def test_a_tenant_gets_the_message_in_its_own_terms(scene, want):
    finding = answer(*seen_by_tenant(scene)).finding
    assert any(want in each for each in (finding.clause, finding.advice, *finding.evidence))


# Each question about a message, with a scene in which the answer is yes. In the scene "full", all answers are no.
QUESTIONS = {
    "a limit shows quotas": (last_attempt.mentions_quotas, "at the limit"),
    "a job beyond its guarantee shows quotas": (last_attempt.mentions_quotas, "beyond the guarantee"),
    "a job within its guarantee shows quotas": (last_attempt.mentions_quotas, "within the guarantee"),
    "preemption is off": (last_attempt.says_preemption_is_off, "full, without preemption"),
    "NetworkTopology is missing": (last_attempt.mentions_missing_topology_plugin, "gang without NetworkTopology"),
}


@pytest.mark.parametrize(("question", "scene"), QUESTIONS.values(), ids=QUESTIONS)
def test_a_message_reveals_the_schedulers_configuration(question, scene):
    assert question(message_in(scene))
    assert not question(message_in("full"))


@pytest.mark.parametrize("scene", ["no nodes", "full", "at the limit"])
def test_the_reasons_of_enabled_plugins_are_not_taken_for_those_of_a_custom_plugin(scene):
    assert not last_attempt.has_other_reason(message_in(scene), {"NodeResourcesFit", "CapacityScheduling"})


def test_the_reasons_of_the_filters_are_told_from_those_of_preemption():
    message = message_in("full")
    assert last_attempt.without_preemption(message) == "0/1 nodes are available: 1 Insufficient cpu"
    assert [(is_preemption, count) for (is_preemption, _), count in node_counts(message).items()] == [
        (False, 1),
        (True, 1),
    ]


def test_rejections_by_one_limit_have_one_gist():
    first = message_in("at the limit")
    second = message_in("beyond the limit")
    assert first != second
    assert last_attempt.gist(first) == last_attempt.gist(second)


def test_a_tenants_list_tells_a_job_that_alone_exceeds_the_limit():
    assert job_of_tenant("beyond the limit").exceeds_limit
    assert not job_of_tenant("at the limit").exceeds_limit


def test_a_tenant_learns_which_claim_is_unbound():
    world, pod = attempted("unbound claim")
    assert '"data"' in unbound_claim(world.cluster, world.cluster.info(pod), last_message(pod)).clause


# Words that the answer of an administrator has only if a message was understood, and words that it must leave out.
FULL_ANSWERS = {
    "too large": ("no eviction can help", "not helpful"),
    "full": ("has a lower priority than 0", "victims"),
    "NUMA": ("NUMA zones", "cannot align"),
    "gang that does not fit": ("the most left on a suitable node is 0", "Insufficient"),
    "gang without members": ("is not complete: 1 of 2", "sibling pods"),
    "gang beyond the guarantee": ("is guaranteed only 1 CPU", "would exceed"),
    "at the limit": ("would exceed its limit of 2", "is rejected because"),
    "autoscaler at the limit": ("fill the limit of its queue", "Insufficient"),
    "eviction delay": ("until 2026-01-01T00:10:00Z", "wait until the victims"),
}


@pytest.mark.parametrize(
    ("scene", "want", "unwanted"), [(scene, *want) for scene, want in FULL_ANSWERS.items()], ids=FULL_ANSWERS
)
def test_an_administrator_gets_the_message_in_the_terms_of_the_answer(scene, want, unwanted):
    world, pod = attempted(scene)
    copy = SimulatedCluster(world.snapshot(), world.effective)
    found = answer(copy, copy.pod(pod.key))
    preemption = found.preemption.text if found.preemption else ""
    text = " ".join((found.finding.clause, found.finding.advice, *found.finding.evidence, *found.quotes, preemption))
    assert want in text
    assert unwanted not in text


@pytest.mark.parametrize(
    ("scene", "want"),
    [
        ("spread", "pod affinity or topology spread"),
        ("missing queue", "rejected by its queue"),
        ("preemption", "resources are being freed for it"),
    ],
)
def test_the_cause_of_a_job_has_a_standard_term(scene, want):
    assert job_of_tenant(scene).cause == want


@pytest.mark.parametrize(("scene", "advice"), [("preemption", "PriorityClass"), ("reclaim", "guarantee")])
def test_a_victims_message_tells_a_reclaim_from_a_preemption(scene, advice):
    world, _ = attempted(scene)
    (victim,) = (each.info.pod for each in world.cluster.placed_pods())
    assert advice in being_evicted(victim, Events(())).finding.advice


def test_the_node_of_a_preemption_is_hidden_from_those_who_may_not_see_nodes():
    world = world_of(NODE, BUSY, a_pod("mine", cpu="1", priority=9))
    (pod,) = world.waiting()
    dry_runs = world.scheduler.dry_runs()
    assert "n1" in explain(dry_runs, pod).message
    assert "n1" not in repr(explain(dry_runs, pod, viewer=Viewer("default".__eq__, sees_nodes=False)))


class Night(Plugin):
    def pre_filter(self, _pod):
        return not_before(1_900_000_000, "it is not night")


class Picky(Plugin):
    def filter(self, _pod, _node):
        return "the plugin likes no node"


class BrokenPreBind(Plugin):
    async def pre_bind(self, _pod, _node):
        raise ConnectionError


def test_a_plugins_deferral_is_read():
    message = a_world(NODE, plugins=[Night]).place(MINE).message
    assert "wait until 2030-03-17T17:46:40Z" in last_attempt.advice_on_plugin(message)


def test_a_failed_pre_bind_is_told_from_a_rejection():
    assert failed_binding(a_world(NODE, plugins=[BrokenPreBind]).place(MINE).message)
    assert not failed_binding(a_world(NODE, plugins=[Picky]).place(MINE).message)


def test_a_failed_provisioning_names_its_claim():
    claim, pod = with_claim(storageClassName="disks")
    world = a_world(NODE, a_class("disks.example.com"), claim)
    world.place(pod)
    # A provisioner gives up by removing the annotation that selects the node.
    world.update(merge_patch(claim, {"metadata": {"annotations": {"example.com/attempts": "1"}}}))
    assert failed_binding(world.outcome(pod).message).because.subject == "data"
