"""A borrower cannot block a guarantee by its own anti-affinity or a host port."""

import pytest
from testkit.live.quotas import GPU
from testkit.scattered_pods import HOSTNAME, advance, evicted, gpu_node, runs, team, workload, world_with

from berth.api.json_objects import merge_patch

RACK = "example.com/rack"
PORTS = [{"containerPort": 8000, "hostPort": 8000}]


def apart_from(selector, key=RACK):
    term = {"topologyKey": key, "labelSelector": selector, "namespaceSelector": {}}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def with_port(manifest):
    manifest["spec"]["template"]["spec"]["containers"][0]["ports"] = PORTS
    return manifest


FROM_TRAIN = apart_from({"matchLabels": {"app": "train"}})


def played(*manifests, asked, for_s=120):
    world = world_with(team("vision", 8), team("speech", 16), *manifests)
    world.apply(asked)
    advance(world, for_s)
    return world


def train(pods=1, **options):
    return workload("speech", "train", pods, 8, kind="Job", **options)


@pytest.mark.parametrize("asked", [train(), train(minimum=1), train(2, minimum=2)], ids=["pod", "group of one", "gang"])
@pytest.mark.parametrize("node", ["n1", "cpu"], ids=["on a GPU node", "on another node of the rack"])
def test_a_pod_that_repels_the_job_from_a_rack_is_evicted_once(asked, node):
    preferred = [
        {"weight": 100, "preference": {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}}
    ]
    pod = merge_patch(
        FROM_TRAIN, {"affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}}
    )
    nodes = gpu_node("n1"), gpu_node("n2"), gpu_node("cpu", 0)
    world = played(*nodes, workload("vision", "alone", gpus=0, pod=pod), asked=asked, for_s=600)
    assert (runs(world, "train"), evicted(world)) == (asked["spec"]["parallelism"], {"alone": 1})


@pytest.mark.slow
def test_a_repelling_pod_that_comes_back_at_once_causes_no_loop_in_a_week():
    alone = workload("vision", "alone", 3, gpus=0, pod=FROM_TRAIN)
    world = played(gpu_node("n1"), gpu_node("n2"), gpu_node("cpu", 0), alone, asked=train(), for_s=7 * 86_400)
    assert (runs(world, "train"), evicted(world)) == (1, {"alone": 3})


def test_the_job_evicts_borrowers_of_gpus_and_the_repelling_pod_together():
    on_cpu = {**FROM_TRAIN, "nodeSelector": {HOSTNAME: "cpu"}}
    borrowers = workload("vision", "alone", gpus=0, pod=on_cpu), workload("vision", "sweep", 16)
    world = played(gpu_node("n1"), gpu_node("n2"), gpu_node("cpu", 0), *borrowers, asked=train())
    assert (runs(world, "train"), evicted(world)) == (1, {"alone": 1, "sweep": 8})


def test_a_pod_with_the_same_host_port_is_evicted():
    world = played(gpu_node("n1"), with_port(workload("vision", "server", gpus=0)), asked=with_port(train()))
    assert (runs(world, "train"), evicted(world)) == (1, {"server": 1})


def test_any_other_plan_comes_first():
    on_n1 = {**FROM_TRAIN, "nodeSelector": {HOSTNAME: "n1"}}
    sweep = workload("vision", "sweep", 16, pod={"nodeSelector": {RACK: "b"}})
    nodes = gpu_node("n1"), gpu_node("n2", rack="b"), gpu_node("n3", rack="b")
    world = played(*nodes, workload("vision", "alone", gpus=0, pod=on_n1), sweep, asked=train())
    assert (runs(world, "train"), evicted(world)) == (1, {"sweep": 8})


def a_daemon_set():
    manifest = workload("vision", "agent", gpus=0, kind="DaemonSet", pod=FROM_TRAIN)
    del manifest["spec"]["replicas"]
    return manifest


SPARED = {
    "the job's own anti-affinity": (
        workload("vision", "web", gpus=0),
        train(pod=apart_from({"matchLabels": {"app": "web"}})),
    ),
    "a DaemonSet's pod": (a_daemon_set(), train()),
    "a pod within its guarantee": (workload("vision", "covered", pod=FROM_TRAIN), train()),
    "the job would borrow": (workload("vision", "alone", gpus=0, pod=FROM_TRAIN), workload("third", "train", 1, 8)),
}


@pytest.mark.parametrize(("running", "asked"), SPARED.values(), ids=SPARED)
def test_these_pods_are_no_victims(running, asked):
    world = played(team("third", 0), gpu_node("n1"), gpu_node("n2"), running, asked=asked)
    assert (runs(world, "train"), evicted(world)) == (0, {})


def test_a_queue_that_never_borrows_loses_no_pod():
    gateway = with_port(workload("serving", "gateway", gpus=0))
    world = played(team("serving", 2, capability=2), gpu_node("n1"), gateway, asked=with_port(train()))
    assert (runs(world, "gateway"), evicted(world)) == (1, {})


def test_a_borrowing_gang_with_gpus_is_not_evicted_for_a_port():
    gang = with_port(workload("vision", "gang", 2, 7, minimum=2))
    world = played(gpu_node("n1"), gpu_node("n2"), gang, asked=with_port(workload("speech", "small")))
    assert (runs(world, "gang"), evicted(world)) == (2, {})


def test_the_launcher_of_a_job_sets_covered_workers_stays():
    of_job_set = {"spec": {"template": {"metadata": {"labels": {"jobset.sigs.k8s.io/jobset-name": "tune"}}}}}
    parts = workload("vision", "launcher", gpus=0, pod=FROM_TRAIN), workload("vision", "worker")
    world = played(gpu_node("n1"), gpu_node("n2"), *(merge_patch(each, of_job_set) for each in parts), asked=train())
    assert evicted(world) == {}


@pytest.mark.parametrize("has_worker", [True, False], ids=["with a covered worker", "without one"])
@pytest.mark.parametrize("role", ["driver", "head"])
def test_the_driver_or_head_of_a_covered_pod_stays(role, has_worker):
    def pod(name, owner, spec, labels):
        reference = {"apiVersion": "example.com/v1", "controller": True, **owner}
        metadata = {"name": name, "namespace": "vision", "ownerReferences": [reference], "labels": labels}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}

    world = world_with(team("vision", 8), team("speech", 8), gpu_node("n1"), gpu_node("n2"))
    cluster = {"kind": "RayCluster", "name": "ray", "uid": "ray"}
    spec = workload("vision", "lead", gpus=0, pod=FROM_TRAIN)["spec"]["template"]["spec"]
    lead = world.apply(pod("lead", cluster, spec, {"ray.io/node-type": "head"} if role == "head" else {}))
    if has_worker:
        driver = {"apiVersion": "v1", "kind": "Pod", "name": "lead", "uid": lead["metadata"]["uid"]}
        containers = [{"name": "main", "image": "main:1", "resources": {"limits": {GPU: "1"}}}]
        spec = {"schedulerName": "volcano", "containers": containers}
        world.apply(pod("worker", driver if role == "driver" else cluster, spec, {}))
    advance(world, 5)
    world.apply(train())
    advance(world, 60)
    assert evicted(world) == ({} if has_worker else {"lead": 1})
