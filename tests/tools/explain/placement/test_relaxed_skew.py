"""A skew from `berth.dev/relax-spread-after` is told from other skews, and the manual's restart undoes it."""

from collections import Counter

import pytest
from testkit.bound_pods import ZONE, answer, node, running, spread
from testkit.builders.config import a_document
from testkit.relaxed_spread import example_of_manual
from testkit.worlds import world_of

from berth.api.json_objects import merge_patch, parse_time, replaced, rfc3339_at
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION
from berth.core.cluster.profile_owners import ProfileOwners
from berth.testing.world_api import manifest_of

BERTH = a_document(profiles=[{"schedulerName": "berth"}])
MINUTES = range(10, 14)  # of the restart; each gives the pods other names, which break ties differently
RESTARTED_AT = ("spec", "template", "metadata", "annotations", "kubectl.kubernetes.io/restartedAt")


def replicas_by_zone(world):
    return sorted(Counter(pod["spec"]["nodeName"][0] for pod in world.all("Pod")).values())


def after_restart(deployment, minute):
    """Zone c is full after its first replica, and gets two more nodes before the restart."""
    deployment["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    deployment["metadata"]["namespace"] = "default"
    nodes = [node(name, {ZONE: name[0]}, "1" if name == "c0" else "16") for name in ("a0", "a1", "b0", "b1", "c0")]
    world = world_of(*nodes, deployment, config=BERTH)
    world.run(600)
    assert replicas_by_zone(world) == [1, 4, 4]
    for name in ("c1", "c2"):
        world.apply(manifest_of(node(name, {ZONE: "c"}, "16")))
    world.put(replaced(world.get("Deployment", "default", "web"), RESTARTED_AT, f"2026-01-01T00:{minute}:00Z"))
    world.run(600)
    return replicas_by_zone(world)


@pytest.mark.sampled
@pytest.mark.parametrize("minute", MINUTES)
def test_a_restart_of_the_example_in_the_manual_restores_the_spread(minute):
    assert after_restart(example_of_manual(), minute) == [3, 3, 3]


@pytest.mark.slow
def test_without_match_label_keys_a_restart_can_leave_a_skew():
    deployment = example_of_manual()
    del deployment["spec"]["template"]["spec"]["topologySpreadConstraints"][0]["matchLabelKeys"]
    results = [after_restart(deployment, minute) for minute in MINUTES]
    assert {sum(each) for each in results} == {9}
    assert any(each[-1] - each[0] > 1 for each in results), results


def skewed(wait, delays_s, scheduler="berth", kind="Deployment"):
    """Three replicas are on a, and none on b. Each was bound its delay after its creation."""
    spec = {"schedulerName": scheduler, **spread({"app": "web"})}
    size = {"parallelism": 3} if kind == "Job" else {}
    objects = running([node("a"), node("b")], "aaa", spec, kind=kind, **size).snapshot().objects
    pods = (each for each in objects if each["kind"] == "Pod")
    changed = []
    for pod, delay_s in zip(pods, delays_s, strict=True):
        bound_s = parse_time(pod["metadata"]["creationTimestamp"]).timestamp() + delay_s
        condition = {"type": "PodScheduled", "status": "True", "lastTransitionTime": rfc3339_at(bound_s)}
        status = {"conditions": [condition, {"type": "Ready", "status": "True"}]}
        changed.append(
            merge_patch(pod, {"metadata": {"annotations": {RELAX_SPREAD_ANNOTATION: wait}}, "status": status})
        )
    return world_of(*(each for each in objects if each["kind"] != "Pod"), *changed, config=BERTH)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("wait", "delays_s", "scheduler", "cause", "blames_scale_down"),
    [
        pytest.param("5m", (300, 0, 0), "berth", "became a preference", False, id="the pod was bound late"),
        pytest.param("5m", (0, 0, 300), "berth", "can become a preference", True, id="a neighbour was bound late"),
        pytest.param("5m", (299, 0, 0), "berth", "became a preference", False, id="the API server's clock lags"),
        pytest.param("5m", (0, 0, 200), "berth", "allows a skew of 1", True, id="all were bound within the wait"),
        pytest.param("0s", (0, 0, 0), "berth", "can become a preference", True, id="there is no wait"),
        pytest.param("soon", (300, 0, 0), "berth", "allows a skew of 1", True, id="the annotation is invalid"),
        pytest.param("5m", (300, 0, 0), "default-scheduler", "allows a skew", True, id="kube-scheduler ignores it"),
        pytest.param("5m", (300, 0, 0), "volcano", "allows a skew", True, id="another scheduler ignores it"),
    ],
)
def test_the_time_of_the_bindings_tells_the_cause_of_a_skew(wait, delays_s, scheduler, cause, blames_scale_down):
    world = skewed(wait, delays_s, scheduler)
    world.cluster.attached(ProfileOwners).of_kube_scheduler = frozenset(["default-scheduler"])  # as the commands do
    finding = answer(world).finding
    assert cause in finding.clause
    assert any("scale-down" in each for each in finding.evidence) == blames_scale_down


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("kind", "advice"),
    [("Deployment", "add pod-template-hash"), ("StatefulSet", "restart the workload"), ("Job", "leave the pod there")],
)
def test_the_advice_suits_the_workload(kind, advice):
    assert answer(skewed("5m", (300, 0, 0), kind=kind)).finding.advice.startswith(advice)
