"""How common, unverified fixes rank against verified remedies, and permanent causes against temporary ones."""

import json
from pathlib import Path

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.quotas import GPU, a_gpu_node
from testkit.worlds import a_workload, ended

from berth.api.json_objects import merge_patch, replaced, without
from berth.cli.commands.explain import explain
from berth.testing import an_object

EXAMPLES = Path(__file__).parents[3] / "examples"
NODE = a_node("n", cpu="2")
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def containers(image="main:1", **fields):
    return {"containers": [{"name": "main", "image": image, **fields}]}


WITH_PORT = containers(ports=[{"containerPort": 9100, "hostPort": 9100}])
WITH_GPU = containers(resources={"limits": {GPU: "1"}})


def exported(*manifests):
    """Creates the objects one after the other."""
    world = ended()
    for each in manifests:
        world.apply(each)
        world.run()
    return list(world.snapshot().objects)


@pytest.fixture
def why(tmp_path, capsys):
    def run(objects, *flags):
        (tmp_path / "c.json").write_text(json.dumps(objects))
        assert explain(["-A", str(tmp_path / "c.json"), "-ojson", *flags]) == 0
        return json.loads(capsys.readouterr().out)["causes"][0]["example"]

    return run


FIRST = {
    "raise maxPods of the kubelet on n": (
        replaced(NODE, ("status", "allocatable", "pods"), "1"),
        a_pod("a"),
        a_pod("b"),
    ),
    "run only 1 replica of web": (NODE, a_workload("Deployment", "web", pod=WITH_PORT, replicas=2)),
    f"stop first, if you can do without it, to free its {GPU}": (
        a_gpu_node("n", 1),
        a_workload("Deployment", "first", pod=WITH_GPU),
        a_workload("Deployment", "second", pod=WITH_GPU),
    ),
    "remove this DaemonSet if first does the same work": (
        NODE,
        a_workload("DaemonSet", "first", pod=WITH_PORT),
        a_workload("DaemonSet", "second", pod=WITH_PORT),
    ),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("fix", FIRST)
def test_the_usual_fix_comes_first_and_the_remedies_are_all_tried(why, fix):
    found = why(exported(*FIRST[fix]))
    assert found["remedy"].startswith(f"Next step: {fix}")
    assert {each["kind"] for each in found["repairs"]} <= {"node", "port", "drop"}


def test_with_own_prices_it_only_stands_beside_them(why):
    found = why(exported(*FIRST["run only 1 replica of web"]), "--price=node=2")
    assert found["remedy"].startswith("What helps: add one more node")
    assert found["usualFix"]["command"] == "kubectl scale deployment/web -n default --replicas=1"


@pytest.mark.slow
def test_a_stateful_set_is_not_told_to_do_with_fewer_members(why):
    assert "usualFix" not in why(exported(NODE, a_workload("StatefulSet", "db", pod=WITH_PORT, replicas=2)))


@pytest.mark.slow
def test_a_rollout_is_not_told_to_scale_down_to_its_new_pods(why):
    nodes = [a_node(name, cpu="2") for name in "abc"]
    steps = {"rollingUpdate": {"maxSurge": 2, "maxUnavailable": 0}}
    old = a_workload("Deployment", "web", pod=WITH_PORT, replicas=3, strategy=steps)
    new = merge_patch(old, {"spec": {"template": {"metadata": {"labels": {"version": "2"}}}}})
    assert "usualFix" not in why(exported(*nodes, old, new))


@pytest.mark.slow
def test_a_node_that_is_down_is_brought_back_and_no_replica_is_given_up(why):
    objects = exported(NODE, a_node("m", cpu="2"), a_workload("Deployment", "web", pod=WITH_PORT, replicas=3))
    down = {"spec": {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]}}
    objects = [merge_patch(each, down) if each["metadata"]["name"] == "m" else each for each in objects]
    assert why(objects)["remedy"].startswith("Next step: bring m back into service")


@pytest.mark.slow
def test_a_trimmed_template_starts_no_rollout(why):
    def trimmed(obj):
        if obj["kind"] not in ("Deployment", "ReplicaSet"):
            return obj
        return replaced(obj, ("spec", "template", "spec"), without(obj["spec"]["template"]["spec"], "dnsPolicy"))

    objects = exported(*FIRST[f"stop first, if you can do without it, to free its {GPU}"])
    assert why(list(map(trimmed, objects)))["repairs"] == why(objects)["repairs"]


def an_event(reason, message, by):
    about = {"kind": "Pod", "namespace": "default", "name": "p"}
    fields = {"involvedObject": about, "reason": reason, "message": message, "source": {"component": by}}
    return an_object("v1", "Event", "e", namespace="default") | fields | {"type": "Warning"}


REFUSALS = {
    'all available instance types exceed limits for nodepool "gpu"': "raise spec.limits of the NodePool gpu",
    "all available instance types exceed limits for nodepool (NodePool=gpu)": "raise spec.limits of the NodePool gpu",
    'exceed limits for nodepool "a"; exceed limits for nodepool "b"': "raise spec.limits of a NodePool that suits",
    "pod didn't trigger scale-up: 1 max node group size reached": "raise the maximum size",
    "Node scale up in zones a failed: GCE quota exceeded.": "have the cloud's quota raised",
}


@pytest.mark.slow
@pytest.mark.parametrize("message", REFUSALS)
def test_an_autoscalers_limit_comes_first_if_a_new_node_would_help(why, message):
    event = an_event("NotTriggerScaleUp", message, "cluster-autoscaler")
    full = exported(NODE, a_pod("old", cpu="2"), a_pod("p", cpu="1"))
    assert why([*full, event])["remedy"].startswith(f"Next step: {REFUSALS[message]}")
    assert why([*exported(NODE, a_pod("p", cpu="3")), event])["remedy"].startswith("What helps")


OF_EMPTY_POOLS = {
    f"1 Insufficient cpu, 1 node(s) had untolerated taint {{{GPU}: present}}": f"tolerate the taint {GPU},",
    f"1 Insufficient {GPU}, 1 node(s) had untolerated taint {{sku: gpu}}": "tolerate the taint sku,",
    "1 node(s) had untolerated taint(s)": "tolerate the taints",
    f"1 Insufficient {GPU}, 1 Insufficient cpu": "lower the CPU request",
    "1 Insufficient memory": "lower the memory request",
    f"did not tolerate db=a:NoSchedule; did not tolerate {GPU}=1:NoSchedule": f"tolerate the taint {GPU},",
    "no instance type has enough resources; did not tolerate taint (taint=sku:NoSchedule)": "tolerate the taint sku,",
    "no instance type has enough resources": "lower the request, or",
}


@pytest.mark.slow
@pytest.mark.parametrize("message", OF_EMPTY_POOLS)
def test_a_pods_own_mistake_comes_first_if_its_pool_is_empty(why, message):
    event = an_event("NotTriggerScaleUp", message, "cluster-autoscaler")
    found = why([*exported(NODE, merge_patch(a_pod("p"), {"spec": WITH_GPU})), event])
    assert found["remedy"].startswith(f"Next step: {OF_EMPTY_POOLS[message]}")
    assert "never" not in found["cause"]
    assert why([*exported(NODE, a_pod("old", cpu="2"), a_pod("p", cpu="1")), event])["remedy"].startswith("What helps")


@pytest.mark.parametrize(
    ("message", "advice"),
    [
        (f"1 Insufficient {GPU}", f"create a node group with {GPU}"),
        ("1 Insufficient cpu, 1 max node group size reached", "add one more node"),
    ],
)
def test_a_missing_or_limited_pool_is_no_mistake_of_the_pod(why, message, advice):
    event = an_event("NotTriggerScaleUp", message, "cluster-autoscaler")
    assert advice in why([*exported(NODE, merge_patch(a_pod("p"), {"spec": WITH_GPU})), event])["remedy"]


@pytest.mark.slow
def test_the_rule_that_protects_an_autoscaler_is_not_dropped_without_a_warning(why):
    own = merge_patch(a_node("own", cpu="8"), {"metadata": {"labels": {"karpenter.sh/nodepool": "a"}}})
    terms = [{"matchExpressions": [{"key": "karpenter.sh/nodepool", "operator": "DoesNotExist"}]}]
    pod = a_pod("p", cpu="1", affinity={"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}})
    texts = {
        it["kind"]: it["text"] for it in why(exported(NODE, own, a_pod("old", cpu="2", nodeName="n"), pod))["repairs"]
    }
    assert "the autoscaler may remove the node that it runs on" in texts["drop"]
    assert "without the label karpenter.sh/nodepool" in texts["node"]


def starting(reason, message="", **spec):
    state = {"name": "main", "state": {"waiting": {"reason": reason, "message": message}}}
    pod = merge_patch(a_pod("p", nodeName="n"), {"metadata": {"uid": "p"}, "spec": spec})
    return pod | {"status": {"phase": "Pending", "containerStatuses": [state]}}


@pytest.mark.parametrize(("policy", "fix"), [("Always", "set imagePullPolicy"), ("IfNotPresent", "correct its name")])
def test_an_image_that_the_node_has_needs_no_pull(why, policy, fix):
    node = replaced(NODE, ("status", "images"), [{"names": ["docker.io/library/app:latest"]}])
    pod = starting("ErrImagePull", 'pull image "app": not found', **containers("app", imagePullPolicy=policy))
    assert fix in why([node, pod])["remedy"]


def test_a_long_message_keeps_its_end(why):
    event = an_event("FailedMount", f"mount failed: {'a/' * 2000} is read-only", "kubelet")
    assert "is read-only'" in why([NODE, starting("ContainerCreating"), event])["cause"]


def with_disk(*, attached_to="", holder=True, attaches=None):
    mounts = {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}
    size = {"storage": "1Gi"}
    modes = {"accessModes": ["ReadWriteOnce"]}
    volume = {**modes, "capacity": size, "csi": {"driver": "d", "volumeHandle": "h"}}
    claim = {**modes, "volumeName": "pv", "resources": {"requests": size}}
    link = {"attacher": "d", "nodeName": attached_to, "source": {"persistentVolumeName": "pv"}}
    attachment = an_object("storage.k8s.io/v1", "VolumeAttachment", "a", metadata={"uid": "a"}, spec=link)
    driver = an_object("storage.k8s.io/v1", "CSIDriver", "d", spec={"attachRequired": attaches})
    return [
        *(NODE, a_node("other", cpu="2"), starting("ContainerCreating", **mounts)),
        an_object("v1", "PersistentVolume", "pv", spec=volume),
        an_object("v1", "PersistentVolumeClaim", "data", namespace="default", spec=claim),
        *[a_pod("old", nodeName="other", **mounts)] * holder,
        *[attachment | {"status": {"attached": True}}] * bool(attached_to),
        *[driver] * (attaches is not None),
    ]


DISKS = {
    "an attachment": (with_disk(attached_to="other"), "the pod old has it on other"),
    "a driver that attaches": (with_disk(attaches=True), "the pod old has it on other"),
    "an attachment without a pod": (with_disk(attached_to="other", holder=False), "still attached to other"),
    "a driver that does not attach": (with_disk(attaches=False), "still creating"),
    "an attachment to its own node": (with_disk(attached_to="n", attaches=True), "still creating"),
}


@pytest.mark.parametrize(("objects", "cause"), DISKS.values(), ids=DISKS)
def test_the_holder_of_a_disk_is_found_without_an_event(why, objects, cause):
    assert cause in why(objects)["cause"]


@pytest.mark.parametrize(("gpus", "kind"), [(16, "too-large"), (8, "quota-limit")])
def test_a_pod_that_fits_no_node_is_told_that_before_its_quota(why, gpus, kind):
    quota = an_object(
        "scheduling.x-k8s.io/v1alpha1", "ElasticQuota", "q", namespace="default", spec={"max": {GPU: "4"}}
    )
    pod = a_pod("p", **containers(resources={"limits": {GPU: str(gpus)}}))
    found = why([a_gpu_node("n", 8), quota, pod], "--time=0", f"--config={EXAMPLES}/quotas/scheduler.yaml")
    assert (found["because"]["kind"], "would exceed" in found["cause"]) == (kind, True)


@pytest.mark.slow
def test_a_selector_of_another_cluster_is_corrected_first(why):
    found = why(exported(NODE, a_pod("p", nodeSelector={"type": "vm", "zone": "ci"})))
    assert found["finding"]["advice"] == "correct or remove its node selector: no node has a label type or zone"
    assert "label" in why(exported(NODE, a_pod("p", nodeSelector={"type": "vm"})))["repairs"][0]["text"]


@pytest.mark.slow
def test_a_request_for_storage_that_no_kubelet_reports_is_dropped(why):
    node = {**NODE, "status": {"allocatable": {"cpu": "2", "pods": "9"}}}
    pod = merge_patch(a_pod("p"), {"spec": containers(resources={"requests": {"ephemeral-storage": "8Gi"}})})
    assert why(exported(node, pod))["finding"]["advice"].startswith("drop its request and limit")


def test_a_cluster_of_fargate_gets_no_more_such_nodes(why):
    key = "eks.amazonaws.com/compute-type"
    taints = [{"key": key, "value": "fargate", "effect": "NoSchedule"}]
    node = merge_patch(NODE, {"metadata": {"labels": {key: "fargate"}}, "spec": {"taints": taints}})
    found = why(exported(node, a_pod("p")))
    assert ("or add a node group" in found["remedy"], found.get("repairs")) == (True, None)


def on_node(name, reason, since="2026-01-01T00:00:00Z"):
    states = [{"name": "main", "state": {"waiting": {"reason": reason}}}]
    status = {"phase": "Pending" if reason == "ContainerCreating" else "Running", "startTime": since}
    meta = {"uid": name, "namespace": "default", "creationTimestamp": since}
    return merge_patch(a_pod(name, nodeName="n"), {"metadata": meta, "status": {**status, "containerStatuses": states}})


@pytest.mark.parametrize(
    ("now", "advice"), [("00:10", "wait"), ("03:00", "unless its events show a long pull, delete")]
)
def test_a_creation_that_lasts_for_hours_is_not_awaited(why, now, advice):
    objects = [NODE, on_node("p", "ContainerCreating"), on_node("q", "", f"2026-01-01T{now}:00Z")]
    assert why(objects)["finding"]["advice"].startswith(advice)


def test_a_pod_without_a_network_is_led_to_the_crashing_network_pod(why):
    about = {"kind": "Pod", "namespace": "default", "name": "p"}
    fields = {"involvedObject": about, "type": "Warning", "reason": "FailedCreatePodSandBox", "message": "CNI: refused"}
    event = an_object("v1", "Event", "e", namespace="default", **fields)
    found = why([NODE, on_node("p", "ContainerCreating"), on_node("sdn-x", "CrashLoopBackOff"), event])
    assert found["finding"]["clause"] == "the network pod default/sdn-x on its node keeps failing"


@pytest.mark.parametrize(
    ("name", "label", "is_enlarged"),
    [
        ("crc", "a", True),
        ("n", "node-role.kubernetes.io/master", True),
        ("n", "microk8s.io/cluster", True),
        ("n", "a", False),
    ],
    ids=["a local tool's name", "a control plane", "a local tool's label", "the worker of a hosted control plane"],
)
def test_the_only_node_is_enlarged_unless_it_is_a_worker(why, name, label, is_enlarged):
    found = why(exported(a_node(name, cpu="2", labels={label: "true"}), a_pod("a", cpu="2"), a_pod("b", cpu="1")))
    assert ("VM" in found["remedy"]) == is_enlarged


@pytest.mark.parametrize("critical", ["running", "pending"])
def test_no_remedy_shrinks_a_system_critical_pod(why, critical):
    specs = {"running": {}, "pending": {}} | {critical: {"priorityClassName": "system-node-critical"}}
    running = a_pod("running", cpu="1500m", **specs["running"])
    pending = a_pod("pending", cpu="3" if critical == "pending" else "1", **specs["pending"])
    kinds = "+".join(each["kind"] for each in why(exported(NODE, running, pending), "--all")["repairs"])
    assert ("resize" if critical == "running" else "request") not in kinds
