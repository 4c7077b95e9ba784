"""Remedies for workloads that exist already, as in a live cluster."""

import math
from itertools import count

import pytest
from msgspec.structs import replace
from testkit.live.manifests import a_node, a_pod, a_taint, affinity_term, keep_apart_from
from testkit.live.remedy_cases import HOST, owned
from testkit.live.workload_cases import WORKLOAD_CASES
from testkit.worlds import a_workload, ended, world_of

from berth.api.json_objects import replaced
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.diagnosis import with_remedies
from berth.tools.explain.explanation import diagnose, explain
from berth.tools.remedies.search import SearchOptions, find_remedies
from berth.tools.remedies.verification import Verifier
from berth.tools.reports.explanation_text import explanation_text


def remedies_in(world, **options):
    copy = world_of(*world.snapshot().objects)
    return find_remedies(copy, copy.waiting()[0], SearchOptions(**options), lambda: 0)


@pytest.mark.sampled
@pytest.mark.parametrize("name", WORKLOAD_CASES)
def test_the_first_remedy_is_the_usual_one_and_places_all(name):
    case = WORKLOAD_CASES[name]
    world = ended(*case.objects)
    if case.update:
        world.apply(case.update)
        world.run()
    first = remedies_in(world, depth=1)[0][0]
    assert (first.text, first.places) == (case.first, first.of)


def test_a_remedy_that_leaves_pods_waiting_comes_after_those_that_do_not():
    nodes = a_node("a"), a_node("b", cpu="1", labels={"x": "y"}), a_node("c", cpu="1", labels={"x": "z"})
    world = ended(*nodes, a_workload("StatefulSet", "p", replicas=3, pod={"nodeSelector": {"x": "none"}}))
    found = {each.kind: (each.places, each.of) for each in remedies_in(world, depth=1)[0]}
    assert list(found.items())[-1] == ("selector", (1, 3))
    assert found["drop"] == (3, 3)


def test_the_table_says_how_many_pods_a_remedy_places_and_what_a_price_is():
    world = ended(a_node("a"), a_workload("Deployment", "p", replicas=2, pod={"schedulerName": "x"}))
    remedies, searched = remedies_in(world, depth=1)
    found = explanation_of(with_remedies(diagnose(world.scheduler.dry_runs(), world.waiting()[0]), remedies, searched))
    assert "[you; places 2 of 2;" in explanation_text(found, wide=True)
    assert "price" not in explanation_text(found)
    assert "A price has no unit" in explanation_text(found, wide=True)


def test_no_priority_is_offered_if_the_rollout_would_leave_a_victim_waiting():
    nodes = (a_node(name, cpu="2") for name in "abc")
    world = ended(*nodes, a_workload("Deployment", "web", cpu="950m", replicas=5))
    world.apply(a_workload("DaemonSet", "agent", cpu="200m"))
    world.run()
    remedies = remedies_in(world, depth=1)[0]
    assert (remedies[0].kind, remedies[0].places) == ("request", 2)
    assert "priority" not in [each.kind for each in remedies]


@pytest.mark.slow
def test_a_change_that_starts_a_rollout_lets_it_take_an_old_pod_down():
    apart = {"affinity": keep_apart_from("p", "kubernetes.io/hostname")}
    world = ended(*map(a_node, "ab"), a_workload("Deployment", "p", replicas=3, pod=apart))
    found = {each.kind: each for each in remedies_in(world)[0]}
    assert "drop" not in found
    assert '/maxUnavailable","value":2}' in found["drop+rollout"].commands[0]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("surge", "kind"), [(1, "rollout"), ("10%", "rollout"), (0, "port")])
def test_a_daemon_set_that_is_stuck_by_its_surge_takes_the_old_pod_down(surge, kind):
    """A world makes no surge pods, so the old pod is put beside the new one."""
    daemon_set = WORKLOAD_CASES["a host port in a rollout"].objects[-1]
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": int(not surge)}}
    spec = {name: daemon_set["spec"][name] for name in ("selector", "template")} | {"updateStrategy": strategy}
    objects = ended(a_node("a"), daemon_set | {"kind": "DaemonSet", "spec": spec}).snapshot().objects
    (pod,) = (each for each in objects if each["kind"] == "Pod")
    old = replaced(pod, ("metadata", "labels", "controller-revision-hash"), "old")
    new = replaced(pod, ("spec", "nodeName"), "") | {"status": {"phase": "Pending"}}
    new["metadata"] = pod["metadata"] | {"name": "surge", "uid": "surge"}
    world = world_of(*(old if each is pod else each for each in objects), new)
    assert remedies_in(world, depth=1)[0][0].kind == kind


@pytest.mark.slow
def test_a_lost_volume_is_given_up_only_if_its_node_is_gone_and_the_command_warns():
    objects = WORKLOAD_CASES["a local volume on a deleted node"].objects
    world = ended(*objects)
    assert "is on the node gone, which does not exist" in explain(world.scheduler.dry_runs(), world.waiting()[0]).cause
    assert remedies_in(world, depth=1)[0][0].commands[-2:] == (
        "kubectl delete persistentvolumeclaim/data-p-0 -n default  # the pod starts without the data of its volume",
        "kubectl delete pod/p-0 -n default --ignore-not-found --wait=false",
    )
    remedies = remedies_in(ended(a_node("gone", taints=[a_taint("x")]), *objects), depth=1, show_all=True)[0]
    assert {each.kind for each in remedies} == {"toleration", "untaint"}


def test_a_reduction_of_more_than_half_comes_last():
    world = ended(a_node("a"), a_pod("full", cpu="3", nodeName="a", priority=9), a_pod("p", cpu="2001m"))
    assert [each.kind for each in remedies_in(world, depth=1)[0]] == ["resize", "node", "request"]


@pytest.mark.parametrize(("reason", "kind"), [("TriggeredScaleUp", "wait"), ("NotTriggerScaleUp", "request")])
def test_an_announced_node_is_waited_for(reason, kind):
    world = ended(a_node("a"), a_pod("p", cpu="5"))
    event = {"involvedObject": {"kind": "Pod", "namespace": "default", "name": "p"}, "reason": reason}
    copy = SimulatedCluster(replace(world.snapshot(), events=[event]), world.effective)
    assert find_remedies(copy, copy.waiting()[0], SearchOptions(depth=1), lambda: 0)[0][0].kind == kind


@pytest.mark.slow
def test_a_verification_in_which_two_pods_are_preempted_alternately_fails():
    def replica(name, skew, **spec):
        rule = {**affinity_term("api", HOST), "maxSkew": skew, "whenUnsatisfiable": "DoNotSchedule"}
        return owned(a_pod(name, labels={"app": "api"}, topologySpreadConstraints=[rule], **spec), f"set-{skew}")

    nodes = *map(a_node, "ab"), a_node("c", taints=[a_taint("x")])
    running = (replica(f"{node}-{skew}", skew, nodeName=node) for node in "ab" for skew in (1, 2))
    world = world_of(*nodes, *running, replica("old", 1), replica("new", 2))
    assert "priority" not in [each.kind for each in remedies_in(world, depth=1, show_all=True)[0]]


@pytest.mark.slow
def test_the_deadline_interrupts_a_verification():
    world = ended(a_node("a"), a_workload("Deployment", "p", cpu="1m", replicas=40, pod={"schedulerName": "x"}))
    looks = count()
    remedies, searched = find_remedies(world, world.waiting()[0], SearchOptions(time_s=40), looks.__next__)
    assert (remedies, searched.text[:18]) == ((), "Tried within 40 s:")
    assert next(looks) < 60


@pytest.mark.slow
def test_a_rollout_that_is_not_simulated_is_named():
    world = ended(a_node("a"), a_workload("Deployment", "p", cpu="1m", replicas=51, pod={"schedulerName": "x"}))
    remedies, searched = remedies_in(world, depth=1)
    assert (remedies[0].places, remedies[0].of) == (51, 51)
    assert "The rollout is too large to simulate" in searched.caveats


def counted_calls(monkeypatch, name):
    """The changes of each call of this method of the prover."""
    calls = []
    method = getattr(Verifier, name)
    monkeypatch.setattr(
        Verifier, name, lambda self, changes, *more: calls.append(changes) or method(self, changes, *more)
    )
    return calls


@pytest.mark.slow
def test_changes_that_leave_too_many_pods_waiting_are_not_bisected(monkeypatch):
    others = [owned(a_pod(f"web-{each}", cpu="2100m", nodeName=each), each) for each in "ab"]
    world = ended(*map(a_node, "ab"), *others, a_workload("Job", "p", cpu="2", parallelism=6))
    monkeypatch.setattr("berth.tools.remedies.search._MANY_TRIALS", math.inf)
    plays = counted_calls(monkeypatch, "at_rest")
    found = remedies_in(world)
    with_bound = len(plays)
    plays.clear()
    monkeypatch.setattr("berth.tools.remedies.search._Search._may_place_enough", lambda *_: True)

    assert remedies_in(world) == found
    assert with_bound < len(plays)


@pytest.mark.slow
def test_pods_are_resized_on_a_tainted_node_only_together_with_a_change_that_opens_it(monkeypatch):
    world = ended(
        a_node("a", taints=[a_taint("x")]), owned(a_pod("web", cpu="2", nodeName="a")), a_pod("p", cpu="2100m")
    )
    attempts = counted_calls(monkeypatch, "attempt")

    assert {"resize+toleration", "resize+untaint"} <= {each.kind for each in remedies_in(world, show_all=True)[0]}
    with_resize = ({kind for each in changes for kind in each.costs} for changes in attempts)
    assert all(each & {"toleration", "untaint"} for each in with_resize if "resize" in each)


@pytest.mark.slow
@pytest.mark.parametrize("sign", ["the label of Spark's driver", "a Service", None])
def test_a_pod_that_owns_objects_is_not_recreated(sign):
    labels = {"spark-role": "driver"} if sign and "label" in sign else {}
    pod = replaced(a_pod("driver", cpu="5", labels=labels), ("metadata", "uid"), "driver")
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "driver", "uid": "driver", "controller": True}
    metadata = {"name": "driver", "namespace": "default", "ownerReferences": [owner] * (sign == "a Service")}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"clusterIP": "None"}}
    remedies, _ = remedies_in(ended(a_node("a", cpu="4"), pod, service), depth=1)
    ((command,),) = (remedy.commands for remedy in remedies if remedy.kind == "request")
    assert ("kubectl replace --force" in command) is (sign is None)
    assert command.startswith('# "pod driver" owns objects') is (sign is not None)


def test_a_failed_search_for_one_remedy_costs_only_that_remedy(monkeypatch):
    def broken(*_arguments):
        raise KeyError("resources")

    monkeypatch.setattr("berth.tools.remedies.commands._replacement", broken)
    remedies, sentences = remedies_in(ended(a_node("a", cpu="4"), a_pod("p", cpu="5")), depth=1)
    assert [remedy.kind for remedy in remedies] == ["node"]
    assert "The search for a change of the kind request failed (KeyError: 'resources')." in sentences.caveats
