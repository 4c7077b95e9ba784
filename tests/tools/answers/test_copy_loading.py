"""An answer applies Berth's own rules only to the pods that Berth schedules."""

import json

import pytest
from testkit.builders.config import a_document
from testkit.gpu_teams import job, played, queue
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import BuiltInGroups, members
from testkit.live.quotas import a_gpu_node

from berth.api.json_objects import merge_patch
from berth.cli.main import main
from berth.testing import an_object

KUBE_SCHEDULER = "assuming that default-scheduler is kube-scheduler"
BERTH = "assuming that default-scheduler is Berth"
HIGH = an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=9)
QUOTAS = {"schedulerName": "berth", "plugins": {"multiPoint": {"enabled": [{"name": "CapacityScheduling"}]}}}


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def command(objects, *words, config=None):
        (tmp_path / "objects.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": list(objects)}))
        (tmp_path / "config.json").write_text(json.dumps(a_document(**config or {})))
        assert main([words[0], "-ndefault", *words[1:], *["--config=config.json"] * bool(config)]) == 0
        return capsys.readouterr().out

    return command


def why(run, objects, pod="p", *flags, source="objects.json", config=None):
    return json.loads(run(objects, "explain", pod, source, "-ojson", "--time=0s", *flags, config=config))


def reported(pod, message, reason="Unschedulable"):
    condition = {"type": "PodScheduled", "status": "False", "reason": reason, "message": message}
    meta = {"uid": pod["metadata"]["name"], "namespace": "default", "creationTimestamp": "2026-01-01T00:00:00Z"}
    return merge_patch(pod, {"metadata": meta, "status": {"conditions": [condition]}})


def quota(namespace, least, most):
    spec = {"min": {"cpu": least}, "max": {"cpu": most}}
    return an_object("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", namespace, namespace=namespace, spec=spec)


@pytest.mark.parametrize(
    ("message", "reason", "assumed"),
    [
        ("0/1 nodes are available: 1 Insufficient cpu.", "Unschedulable", KUBE_SCHEDULER),
        ("no view of the nodes", "WaitingForWatch", BERTH),
        ("preemption: not eligible, because the configuration turns preemption off.", "Unschedulable", BERTH),
        ("pod group is unschedulable; 1 of 2 members found a node", "Unschedulable", BERTH),
    ],
)
def test_the_source_says_which_scheduler_the_reports_suggest(run, message, reason, assumed):
    assert why(run, [a_node("n"), reported(a_pod("p", cpu="9"), message, reason)])["source"].endswith(assumed)


FORBIDDEN = 'running Bind plugin "DefaultBinder": pods "p" is forbidden'


@pytest.mark.parametrize(
    ("reason", "message", "start"),
    [
        ("SchedulerError", FORBIDDEN, "A node was chosen, but the binding failed: "),
        ("SchedulerError", "the extender did not answer", "Its last attempt ended with an error: "),
        ("WaitingForPodGroup", "a member is missing", 'The scheduler "other" holds it back'),
        ("Unschedulable", "too hot", 'The scheduler "other" has found no node'),
    ],
)
def test_only_a_rejection_by_unknown_rules_means_that_no_node_was_found(run, reason, message, start):
    found = why(run, [a_node("n"), reported(a_pod("p", schedulerName="other"), message, reason)])
    assert found["cause"].startswith(start)
    assert message in found["cause"]
    assert ("--config" in found["remedy"]) == (reason != "SchedulerError")


def spread_pods():
    constraint = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
    spread = {
        "labels": {"a": "b"},
        "topologySpreadConstraints": [{**constraint, "labelSelector": {"matchLabels": {"a": "b"}}}],
    }
    nodes = a_node("small", cpu="0", labels={"zone": "a"}), a_node("large", labels={"zone": "b"})
    waiting = merge_patch(
        a_pod("p", cpu="1", **spread), {"metadata": {"annotations": {"berth.dev/relax-spread-after": "5m"}}}
    )
    return *nodes, a_pod("old", nodeName="large", **spread), reported(waiting, "")


@pytest.mark.slow
@pytest.mark.parametrize("flags", [[], ["--config=default"]], ids=["guessed", "given"])
def test_a_dump_tells_a_guess_from_a_known_configuration(run, flags):
    run(spread_pods(), "dump", "objects.json", "-ofirst.dump", *flags)
    run([], "dump", "first.dump", "-osecond.dump")
    for name in ("first.dump", "second.dump"):
        found = why(run, [], source=name)
        assert ("spread is relaxed" in json.dumps(found)) == bool(flags)
        assert found["source"].endswith("its own configuration" if flags else KUBE_SCHEDULER)


def test_a_hidden_dump_keeps_the_guess(run):
    run(spread_pods(), "dump", "objects.json", "-ohidden.dump", "--hide-names")
    assert json.loads(run([], "explain", "-A", "hidden.dump", "-ojson", "--time=0s"))["source"].endswith(KUBE_SCHEDULER)


def test_kube_scheduler_preempts_although_berth_does_not(run):
    def kind(scheduler):
        pods = (
            a_pod("old", cpu="4", nodeName="n"),
            a_pod("p", cpu="1", priorityClassName="high", schedulerName=scheduler),
        )
        config = {"profiles": [{"schedulerName": "berth"}], "preemption": False}
        return why(run, [HIGH, a_node("n"), *pods], config=config)["because"]["kind"]

    assert kind("default-scheduler") == "preemption"
    assert kind("berth") != "preemption"


OTHERS = merge_patch(a_pod("old", cpu="4", nodeName="n"), {"metadata": {"namespace": "other"}})
QUOTA_RULES = {  # the objects, the pod's priority class, and whether Berth lets the pod start
    "a limit": ([quota("default", "0", "1")], "", False),
    "a reclaim": ([OTHERS, quota("default", "4", "4"), quota("other", "0", "4")], "", True),
    "another queue's guarantee": ([OTHERS, quota("default", "0", "4"), quota("other", "4", "4")], "high", False),
}


@pytest.mark.parametrize(("objects", "priority_class", "starts_with_berth"), QUOTA_RULES.values(), ids=QUOTA_RULES)
def test_kube_scheduler_knows_no_queues(run, objects, priority_class, starts_with_berth):
    def starts(scheduler, uid=None):
        pod = a_pod("p", cpu="2", priorityClassName=priority_class, schedulerName=scheduler)
        if uid:
            pod = merge_patch(pod, {"metadata": {"uid": uid}, "spec": {"priority": 9 * bool(priority_class)}})
        found = why(run, [HIGH, a_node("n"), *objects, pod], config={"profiles": [QUOTAS]})
        return found["because"]["kind"] in ("fits", "preemption")

    assert (starts("berth", "p"), starts("default-scheduler", "p")) == (starts_with_berth, not starts_with_berth)
    assert starts("default-scheduler") == starts_with_berth, "the chart may still send a new pod to Berth"


@pytest.mark.parametrize("source", ["objects.json", "made.dump"])
def test_kube_scheduler_ignores_a_required_topology(run, source):
    form = BuiltInGroups()
    annotations = {"metadata": {"annotations": {"berth.dev/topology": "rack"}}}
    gang = [reported(merge_patch(each, annotations), "") for each in members(form, "g", 2, cpu="4")]
    objects = *(a_node(name, labels={"rack": name}) for name in "ab"), form.group("g", 2), *gang
    run(objects, "dump", "objects.json", "-omade.dump")
    found = why(run, objects, "g-0", source=source)
    assert found["state"] == "fits"
    assert "berth.dev/topology has no effect with kube-scheduler" in str(found["limits"])
    assert "NetworkTopology" not in json.dumps(found)


@pytest.mark.slow
@pytest.mark.parametrize("is_in_event", [False, True], ids=["on its members", "only in its PodGroup's event"])
@pytest.mark.parametrize("guarantee", [{"deserved": 8}, {}], ids=["above its guarantee", "without a guarantee"])
def test_the_quota_of_a_waiting_gang_is_found(run, guarantee, is_in_event):
    nodes = a_gpu_node("m", 8), a_gpu_node("n", 8)
    jobs = job("a", "fill", 2, 8, minimum=1), job("b", "gang", 2, 8)
    world = played(*nodes, queue("a", deserved=8), queue("b", **guarantee), *jobs)
    objects = list(world.snapshot().objects)
    pod = next(iter(world.waiting()))
    if is_in_event:
        group = next(
            it["metadata"] for it in objects if it["kind"] == "PodGroup" and it["metadata"]["namespace"] == "b"
        )
        about = {"kind": "PodGroup", "namespace": "b", "name": group["name"], "uid": group["uid"]}
        fields = {"type": "Warning", "reportingComponent": "volcano", "message": pod.status.conditions[0].message}
        plain = {"status": {"conditions": [{"type": "PodScheduled", "status": "False", "message": "no node"}]}}
        objects = [
            merge_patch(each, plain) if each["metadata"]["name"].startswith("gang-") else each for each in objects
        ]
        objects.append(an_object("v1", "Event", "e", namespace="b", involvedObject=about, **fields))
    found = why(run, objects, pod.metadata.name, "-nb")
    assert "its queue b" in found["cause"]
    assert "have no effect" not in str(found["limits"])
