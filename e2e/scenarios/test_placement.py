"""Berth places pods by their rules, and kubelets run them."""

from collections import Counter

import pytest
from e2e.scenarios.cluster import HOSTNAME, ZONE, kubectl, name_of, node_of, until, workers
from e2e.scenarios.installations import Installation, hostname
from e2e.scenarios.workloads import Workloads, container, only_on


def test_only_pods_with_its_scheduler_name_are_placed(berth: Installation, work: Workloads) -> None:
    work.pod("other", schedulerName="absent")
    work.pod("own")
    work.running("own")
    assert work.event("own", "Scheduled")["reportingInstance"] == f"{berth.scheduler_name}-{hostname(berth.leader())}"
    assert not node_of(work.get("pod", "other")[0])


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
@pytest.mark.alike_everywhere
def test_all_replicas_run(kind: str, work: Workloads) -> None:
    work.controller(kind, "web", 3)
    work.running("web", 3)


@pytest.mark.alike_everywhere
def test_a_daemon_set_runs_on_each_worker(work: Workloads) -> None:
    names = set(map(name_of, workers()))
    work.controller("DaemonSet", "agent", None)
    assert set(map(node_of, work.running("agent", len(names)))) == names


@pytest.mark.alike_everywhere
def test_a_job_completes(berth: Installation, work: Workloads) -> None:
    template = work.template(
        "job", restartPolicy="Never", containers=[container(image=berth.image, args=["--version"])]
    )
    work.create("batch/v1", "Job", "job", spec={"completions": 2, "parallelism": 2, "template": template})
    until("the job is complete", lambda: work.get("job", "job")[0]["status"].get("succeeded") == 2)


@pytest.mark.alike_everywhere
def test_pods_spread_over_zones_although_they_prefer_one(work: Workloads) -> None:
    zone_of = {name_of(node): zone for node in workers() if (zone := node["metadata"]["labels"].get(ZONE))}
    zones = sorted(set(zone_of.values()))
    if len(zones) < 2:
        pytest.skip(f"needs workers with two values of {ZONE}")
    first = {"weight": 100, "preference": {"matchExpressions": [{"key": ZONE, "operator": "In", "values": zones[:1]}]}}
    spread = {
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": "DoNotSchedule",
        "nodeTaintsPolicy": "Honor",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [first]}}
    work.controller("Deployment", "web", 2 * len(zones), affinity=affinity, topologySpreadConstraints=[spread])
    assert Counter(zone_of[node_of(pod)] for pod in work.running("web", 2 * len(zones))) == dict.fromkeys(zones, 2)


@pytest.mark.expects("^plain: FailedScheduling")
@pytest.mark.alike_everywhere
def test_a_taint_keeps_pods_away_until_it_is_removed(work: Workloads) -> None:
    node = workers()[0]
    kubectl("taint", "node", name_of(node), "berth-e2e:NoSchedule")
    try:
        work.pod("tolerant", tolerations=[{"key": "berth-e2e", "operator": "Exists"}], **only_on(node))
        work.running("tolerant")
        work.pod("plain", **only_on(node))
        assert "untolerated taint" in work.waiting("plain")
    finally:
        kubectl("taint", "node", name_of(node), "berth-e2e-")
    work.running("plain")


@pytest.mark.alike_everywhere
def test_a_gate_holds_a_pod_until_it_is_removed(work: Workloads) -> None:
    work.pod("gated", schedulingGates=[{"name": "example.com/approval"}])
    work.pod("later")
    work.running("later")
    assert "scheduling gates" in work.waiting("gated")
    work.kubectl("patch", "pod", "gated", "--type=merge", '--patch={"spec": {"schedulingGates": []}}')
    work.running("gated")


@pytest.mark.expects("^important: FailedScheduling")
def test_a_high_priority_pod_preempts_another(work: Workloads) -> None:
    node = work.preempt()
    assert node in work.event("victim", "Preempted")["message"]


def test_a_volume_is_bound_on_first_use(work: Workloads) -> None:
    node = workers()[-1]
    name = work.namespace
    late = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    work.create("storage.k8s.io/v1", "StorageClass", name, **late)
    term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node["metadata"]["labels"][HOSTNAME]]}]}
    place = {"hostPath": {"path": "/mnt"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    common = {"storageClassName": name, "accessModes": ["ReadWriteOnce"]}
    size = {"storage": "1Gi"}
    work.create("v1", "PersistentVolume", name, spec={**common, **place, "capacity": size})
    work.create("v1", "PersistentVolumeClaim", "data", spec={**common, "resources": {"requests": size}})
    work.event("data", "WaitForFirstConsumer")

    reader = container(volumeMounts=[{"name": "data", "mountPath": "/data", "readOnly": True}])
    work.pod("reader", containers=[reader], volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    assert node_of(work.running("reader")[0]) == name_of(node)
    assert work.get("persistentvolumeclaim", "data")[0]["spec"]["volumeName"] == name


@pytest.mark.alike_everywhere
def test_a_rollout_completes_under_load(work: Workloads) -> None:
    work.controller("Deployment", "web", 8)
    old = set(map(name_of, work.running("web", 8)))
    with work.load():
        work.kubectl("rollout", "restart", "deployment/web")
        work.kubectl("rollout", "status", "deployment/web", "--timeout=4m")
    assert old.isdisjoint(map(name_of, work.running("web", 8)))
