"""A refusal of preemption or of an autoscaler leads the answer only if it is decisive."""

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.worlds import ended

from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import Snapshot
from berth.testing import an_object
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.answers.pod_names import Named
from berth.tools.remedies.search import SearchOptions

ARCH = "kubernetes.io/arch"
NODE = a_node("n", cpu="2", labels={"pool": "general", ARCH: "amd64"})
FULL = NODE, a_pod("old", cpu="2")
POLITE = an_object("scheduling.k8s.io/v1", "PriorityClass", "polite") | {"value": 10, "preemptionPolicy": "Never"}
HIGH = an_object("scheduling.k8s.io/v1", "PriorityClass", "high") | {"value": 10}
PREEMPTION_OFF = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "preemption": False,
}
AT_MAXIMUM = "NotTriggerScaleUp", "pod didn't trigger scale-up: 1 max node group size reached"
NO_MATCH = "NotTriggerScaleUp", "pod didn't trigger scale-up: 2 node(s) didn't match Pod's node affinity/selector"
TOO_SMALL = "NotTriggerScaleUp", f"{NO_MATCH[1]}, 1 Insufficient cpu"
COMING = "TriggeredScaleUp", "pod triggered scale-up: [{workers 1->2 (max: 5)}]"


def answer(*manifests, event=None, config=None):
    world = ended(POLITE, HIGH, config=config)
    for each in manifests:
        world.apply(each)
        world.run()
    about = {"involvedObject": {"kind": "Pod", "namespace": "default", "name": "p"}}
    told = {"reason": event[0], "message": event[1], "source": {"component": "cluster-autoscaler"}} if event else {}
    events = [an_object("v1", "Event", "e", namespace="default") | about | told | {"eventTime": "2030-01-01T00:00:00Z"}]
    copy = SimulatedCluster(Snapshot(list(world.snapshot().objects), events=events * bool(event)), world.effective)
    return CopyAnswers(copy, "test", SearchOptions(depth=1, time_s=600)).about_one(Named("Pod", "default", "p"))


def polite(cpu="1", **spec):
    return a_pod("p", cpu=cpu, priorityClassName="polite", **spec)


DECISIVE = {
    "its class never preempts": (
        [*FULL, polite()],
        {},
        "it may not preempt pods of lower priority, because its PriorityClass polite has preemptionPolicy Never;",
        "if the pod should evict old, give it a PriorityClass that may preempt",
    ),
    "preemption is off": (
        [*FULL, a_pod("p", cpu="1", priorityClassName="high")],
        {"config": PREEMPTION_OFF},
        "it cannot evict other pods, because preemption is turned off",
        "stop pods of lower priority on n,",
    ),
    "its node group is at its maximum": (
        [*FULL, a_pod("p", cpu="1")],
        {"event": AT_MAXIMUM},
        "cluster-autoscaler adds no node, because a node group has reached its maximum size;",
        "raise the maximum size",
    ),
    "a new node would spare the victims": (
        [*FULL, polite()],
        {"event": AT_MAXIMUM},
        "cluster-autoscaler adds no node",
        "raise the maximum size",
    ),
    "its node group may only be tainted": (
        [NODE, a_pod("p", nodeSelector={"pool": "gpu"})],
        {"event": (NO_MATCH[0], f"{NO_MATCH[1]}, 1 node(s) had untolerated taint {{sku: gpu}}")},
        "cluster-autoscaler adds no node",
        "create a node group with the label pool=gpu; or tolerate the taint",
    ),
    "its node group is missing": (
        [NODE, a_pod("p", nodeSelector={"pool": "notebooks"})],
        {"event": NO_MATCH},
        "cluster-autoscaler adds no node, because none of its node groups suits the pod;",
        "create a node group with the label pool=notebooks",
    ),
}


@pytest.mark.parametrize("name", DECISIVE)
def test_a_decisive_refusal_leads_and_selects_the_remedy(name):
    manifests, options, clause, advice = DECISIVE[name]
    found = answer(*manifests, **options)
    assert found.finding.clause.startswith(clause)
    assert found.finding.advice.startswith(advice)


TAINTED = a_node("t", labels={"pool": "special"}, taints=[a_taint("special")])
ROUTINE = {
    "no pod has a lower priority": ([NODE, a_pod("old", cpu="2", priorityClassName="high"), polite()], {}),
    "it would be too large after a preemption too": ([*FULL, polite("3")], {}),
    "preemption is off, and would find no victims": ([*FULL, a_pod("p", cpu="1")], {"config": PREEMPTION_OFF}),
    "a node is coming": ([*FULL, polite()], {"event": COMING}),
    "it is too large for an equal node": ([NODE, a_pod("p", cpu="3")], {"event": AT_MAXIMUM}),
    "its selector has a typo": ([NODE, a_pod("p", nodeSelector={"pool": "genral"})], {"event": NO_MATCH}),
    "its node group exists, but is too small": ([NODE, a_pod("p", nodeSelector={"pool": "b"})], {"event": TOO_SMALL}),
    "no machine has its architecture": ([NODE, a_pod("p", nodeSelector={ARCH: "x86_64"})], {"event": NO_MATCH}),
    "it lacks a toleration": ([NODE, TAINTED, a_pod("p", nodeSelector={"pool": "special"})], {"event": NO_MATCH}),
}


@pytest.mark.parametrize("name", ROUTINE)
def test_any_other_refusal_remains_evidence(name):
    manifests, options = ROUTINE[name]
    found = answer(*manifests, **options)
    assert not any(word in found.finding.clause for word in ("preempt", "autoscaler"))
    assert found.finding.is_tried or found.remedies
    assert not (found.usual_fix and found.usual_fix.is_first and found.finding.advice == found.usual_fix.text)


def test_a_higher_priority_is_offered_if_the_victims_would_get_the_announced_node():
    assert "give it a higher priority" in answer(*FULL, a_pod("p", cpu="1"), event=COMING).usual_fix.text
    assert answer(*FULL, a_pod("p", cpu="1")).usual_fix is None
