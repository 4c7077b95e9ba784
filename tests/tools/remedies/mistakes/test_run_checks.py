"""Failures and misconfigurations lead the explanation, and the first remedy preserves what the user intended."""

import json

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint, keep_apart_from
from testkit.live.volume_claims import a_claim, a_class
from testkit.worlds import a_budget, a_workload, ended, world_of

from berth.api.json_objects import merge_patch, replaced
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.remedies.search import SearchOptions

GPU = "nvidia.com/gpu"
SLICE = "nvidia.com/mig-2g.20gb"
HOST = "kubernetes.io/hostname"
PLAIN = a_node("plain")


def why(*objects, depth=1):
    """The answer about the first pod that waits or has not started."""
    world = world_of(*objects)
    world.reconcile()
    answers = CopyAnswers(world, "test", SearchOptions(depth=depth, time_s=600))
    return answers.about_namespace("", lambda _: True).causes[0].example


def node_with(offered, capacity=None, name="g", **fields):
    return merge_patch(a_node(name, **fields), {"status": {"allocatable": offered, "capacity": capacity or offered}})


def containers(**resources):
    return [{"name": "main", "image": "main:1", "resources": resources}]


def asking(limits, kind="Deployment", replicas=1):
    count = {"parallelism" if kind == "Job" else "replicas": replicas}
    return a_workload(kind, "p", pod={"containers": containers(limits=limits)}, **count)


def existing(obj, **status):
    return merge_patch(obj, {"metadata": {"uid": f"uid-{obj['metadata']['name']}"}, "status": status})


ONE_GPU = containers(limits={GPU: "1"}, requests={GPU: "1"})
HOLDER = existing(a_pod("holder", nodeName="g", containers=ONE_GPU), phase="Running")
FIRST_LINES = {
    "a plugin is down": (
        [node_with({GPU: "0"}, {GPU: "4"}), asking({GPU: "2"}, replicas=2)],
        f"node g has 4 {GPU}, but offers none, because its device plugin is down or reports faults; what helps: fix",
    ),
    "a plugin crashes before it has offered anything": (
        [
            PLAIN,
            existing(
                a_pod("nvidia-device-plugin-x", nodeName="plain"),
                phase="Running",
                conditions=[{"type": "Ready", "status": "False"}],
            ),
            asking({GPU: "1"}),
        ],
        "the device plugin default/nvidia-device-plugin-x is not ready; next step: read the log of",
    ),
    "two containers ask for one GPU each": (
        [node_with({GPU: "1"}), a_pod("p", containers=[*ONE_GPU, {**ONE_GPU[0], "name": "other"}])],
        f"its containers main and other do not share devices, so they need 2 {GPU}, more than any node has; next step",
    ),
    "one device is unhealthy": (
        [node_with({"a.b/fpga": "7"}, {"a.b/fpga": "8"}), asking({"a.b/fpga": "8"})],
        "node g has 8 a.b/fpga, but offers only 7, because",
    ),
    "the capacity would not be enough either": (
        [node_with({GPU: "0"}, {GPU: "1"}), asking({GPU: "2"})],
        f"requests 2 {GPU}, but no node has any; next step: install or repair the device plugin",
    ),
    "only a label shows the hardware": (
        [a_node("g", labels={f"{GPU}.present": "true"}), asking({GPU: "1"})],
        f"node g has the label {GPU}.present=true, but offers no {GPU}; next step: check the driver",
    ),
    "the plugin has been gone for long": ([node_with({GPU: "0"}), asking({GPU: "1"})], "g has had a device plugin"),
    "the largest free slice": (
        [node_with({GPU: "0", "nvidia.com/mig-1g.5gb": "3", SLICE: "2"}), asking({GPU: "1"})],
        (
            f"no node offers {GPU}, but g has 2 {SLICE} free; "
            f"what helps: change the request from {GPU} to {SLICE}, if a part"
        ),
    ),
    "shared GPUs": (
        [node_with({f"{GPU}.shared": "8"}), asking({GPU: "1"})],
        f"what helps: change the request from {GPU} to {GPU}.shared",
    ),
    "another vendor": ([node_with({"amd.com/gpu": "2"}), asking({GPU: "2"})], "if its image can use these"),
    "a GPU's memory is no GPU": ([node_with({f"{GPU}mem": "9"}), asking({GPU: "1"})], "it requests"),
    "a slice does not stand in for a GPU that is only busy": (
        [node_with({GPU: "1", SLICE: "2"}), HOLDER, asking({GPU: "1"})],
        f"but g has 2 {SLICE} free; what helps: add one more node",
    ),
    "a limit of memory": (
        [asking({"memory": "12Gi"}, "StatefulSet")],
        "its limit of 12Gi memory became the request; what helps: set a request of at most 8Gi memory (the limit",
    ),
    "a limit in a pod's manifest": ([a_pod("p", containers=containers(limits={"cpu": "9"}))], "at most 4 CPU (the"),
    "a limit far above what is free": (
        [asking({"memory": "64Gi"})],
        "request; what helps: set a request of at most 8Gi memory",
    ),
    "a request that was written": (
        [a_pod("p", containers=containers(limits={"cpu": "5"}, requests={"cpu": "5"}))],
        "p waits: it requests",
    ),
    "a large request is no typo": (
        [a_node("big", memory="60Gi"), a_pod("p", memory="256Gi")],
        "what helps: lower the memory request from 256Gi to 60Gi",
    ),
    "a unit that is plainly wrong": ([a_pod("p", memory="256Gi")], "correct the unit from 256Gi to 256Mi memory"),
    "bytes have a unit": ([a_node("big", memory="200Gi"), a_pod("p", memory="210Gi")], "from 210Gi to 200Gi."),
    "GPUs are not cut": ([node_with({GPU: "3"}), asking({GPU: "4"}, "Job")], f"node like g, but with at least 4 {GPU}"),
    "new nodes are as large as their pods": (
        [a_workload("Deployment", "p", cpu="9", replicas=3)],
        "what helps: add 3 more nodes like plain, but each with at least 9 CPU",
    ),
}


@pytest.mark.sampled
@pytest.mark.parametrize("name", FIRST_LINES)
def test_the_first_line(name):
    objects, words = FIRST_LINES[name]
    assert words in why(PLAIN, *objects).summary


@pytest.mark.slow
def test_a_plugin_is_fixed_on_a_node_that_the_pod_must_also_tolerate():
    found = why(PLAIN, node_with({GPU: "0"}, {GPU: "1"}, taints=[a_taint("gpu")]), asking({GPU: "1"}), depth=2)
    assert found.remedies[0].kind == "mend+toleration"


@pytest.mark.slow
@pytest.mark.parametrize(("depth", "remedy"), [(1, "Next step: fix the device plugin"), (2, "and fix the device")])
def test_a_plugin_is_fixed_even_if_that_is_not_enough_for_all_pods(depth, remedy):
    found = why(PLAIN, node_with({GPU: "0"}, {GPU: "1"}), asking({GPU: "1"}, replicas=2), depth=depth)
    assert remedy in found.remedy


def test_a_stateful_pod_whose_image_was_corrected_in_the_template_is_to_be_deleted():
    workload = existing(a_workload("StatefulSet", "web", pod={"containers": containers()}), updateRevision="new")
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web", "uid": "uid-web", "controller": True}
    pod = a_pod("web-0", nodeName="plain", containers=[{"name": "main", "image": "mian:1"}])
    pod["metadata"] |= {"ownerReferences": [owner], "labels": {"controller-revision-hash": "old"}}
    status = {"name": "main", "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    found = why(PLAIN, workload, existing(pod, phase="Pending", containerStatuses=[status]))
    assert "StatefulSet web, which has main:1; next step: delete the pod" in found.summary


def test_a_claim_that_names_its_released_volume_is_led_back_to_it():
    earlier = {"namespace": "default", "name": "data", "uid": "earlier"}
    spec = {"capacity": {"storage": "9Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "old"}}
    volume["spec"] = {**spec, "claimRef": earlier}
    claim = merge_patch(a_claim("data", ""), {"spec": {"volumeName": "old"}})
    pod = a_pod("p", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    found = why(PLAIN, existing(volume, phase="Released"), existing(claim, phase="Pending"), pod)
    assert "give the released volume old back to the claim data, with its old data" in found.summary
    assert "kubectl patch persistentvolume/old" in found.remedies[0].commands[0]


@pytest.mark.slow
def test_a_reduction_that_lowers_a_memory_limit_says_so():
    memory = {"memory": "9Gi"}
    found = why(a_node("n", memory="8Gi"), a_pod("p", containers=containers(requests=memory, limits=memory)))
    assert [each.kind for each in found.remedies] == ["request", "node"]
    assert "request and limit from 9Gi to at most 8Gi" in found.remedies[0].text


def test_a_large_reduction_is_listed_but_not_advised():
    found = why(node_with({GPU: "1"}), a_pod("p", nodeSelector={HOST: "g"}, containers=containers(limits={GPU: "2"})))
    assert [(each.kind, each.cuts_deeply) for each in found.remedies] == [("request", True)]
    assert found.remedy.startswith("Next step: add a node")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("applied", "is_named"),
    [
        (json.dumps(a_pod("p", containers=containers(limits={"cpu": "5"}))), True),
        (json.dumps(a_pod("p", containers=containers(limits={"cpu": "much"}))), False),
        ("[", False),
    ],
)
def test_the_applied_manifest_of_a_pod_shows_what_was_written(applied, is_named):
    pod = existing(a_pod("p", containers=containers(limits={"cpu": "5"}, requests={"cpu": "5"})), phase="Pending")
    pod = replaced(pod, ("metadata", "annotations"), {"kubectl.kubernetes.io/last-applied-configuration": applied})
    assert ("became the request" in why(PLAIN, pod).summary) == is_named


def edited(kind, old, new, **spec):
    """A cluster in which the template of a workload was edited after its pod was made."""
    objects = ended(PLAIN, a_workload(kind, "p", pod=old)).snapshot().objects
    template = a_workload(kind, "p", pod=new)["spec"]["template"]
    later = {
        "metadata": {"generation": 2, "annotations": {"deprecated.daemonset.template.generation": "2"}},
        "spec": spec,
        "status": {"updateRevision": "p-later"} if kind == "StatefulSet" else {},
    }
    return [
        replaced(merge_patch(it, later), ("spec", "template"), template) if it["kind"] == kind else it for it in objects
    ]


def cpu(amount):
    return {"containers": containers(requests={"cpu": amount})}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("kind", ["StatefulSet", "DaemonSet", "ReplicaSet"])
def test_a_pod_that_is_older_than_its_template_is_only_deleted(kind):
    found = why(*edited(kind, cpu("6"), cpu("1")), depth=2)
    assert found.cause.startswith(f"It is older than the template of its {kind} p, which has 1 CPU instead of 6.")
    assert [command.split()[1] for each in found.remedies for command in each.commands] == ["delete"]


def test_a_corrected_selector_is_a_newer_template_too():
    found = why(*edited("StatefulSet", {"nodeSelector": {"disk": "fast"}}, {}))
    assert "which has another nodeSelector; what helps: delete the pod" in found.summary


@pytest.mark.slow
def test_a_further_change_starts_from_the_present_template():
    first = why(*edited("StatefulSet", cpu("30"), cpu("5")), depth=2).remedies[0]
    assert first.text.endswith("present template, and lower the CPU request from 5 to 4")
    assert '/requests/cpu","value":"4"}]' in first.commands[0]


@pytest.mark.parametrize(
    ("kind", "spec", "advice"),
    [
        ("Deployment", {"paused": True}, "resume its rollout"),
        ("StatefulSet", {"updateStrategy": {"rollingUpdate": {"partition": 1}}}, "lower the partition"),
    ],
)
def test_a_pod_that_would_come_back_unchanged_is_not_deleted(kind, spec, advice):
    found = why(*edited(kind, cpu("6"), cpu("1"), **spec))
    assert (f"next step: {advice}" in found.summary, found.remedies) == (True, ())


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("generation", "is_named"), [(2, True), (1, False)])
def test_a_job_is_older_than_its_cron_job_only_if_that_was_edited(generation, is_named):
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": "p", "uid": "uid-p", "controller": True}
    spec = {"schedule": "0 3 * * *", "jobTemplate": {"spec": a_workload("Job", "p")["spec"]}}
    meta = {"name": "p", "namespace": "default", "generation": generation}
    cron_job = existing({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": meta, "spec": spec})
    job = replaced(a_workload("Job", "p-1", cpu="5"), ("metadata", "ownerReferences"), [owner])
    assert ("next step: delete the Job p-1" in why(PLAIN, cron_job, job).summary) == is_named


@pytest.mark.slow
def test_a_newer_image_is_no_cause():
    newer = {"containers": [cpu("5")["containers"][0] | {"image": "main:2"}]}
    assert why(*edited("StatefulSet", cpu("5"), newer)).cause.startswith("It requests")


@pytest.mark.slow
def test_a_request_that_a_webhook_has_raised_is_not_written_into_the_template():
    objects = ended(PLAIN, a_workload("Deployment", "p", cpu="1", pod={"schedulerName": "x"})).snapshot().objects
    raised = {"spec": {"schedulerName": "default-scheduler", **cpu("5")}}
    found = why(*(merge_patch(each, raised) if each["kind"] == "Pod" else each for each in objects))
    assert found.remedies[0].kind == "request"
    assert not any(each.startswith("kubectl patch") for each in found.remedies[0].commands)


@pytest.mark.slow
@pytest.mark.parametrize(("budgets", "kind"), [((), "drop+restart"), ([a_budget("p", minAvailable=1)], "drop+node")])
def test_a_running_pod_with_the_old_anti_affinity_is_recreated_if_its_budget_allows(budgets, kind, caplog):
    apart = {"affinity": keep_apart_from("p", HOST)}
    workload = a_workload("StatefulSet", "p", replicas=3, pod=apart, podManagementPolicy="Parallel")
    workload["spec"]["updateStrategy"] = {"type": "OnDelete"}
    remedies = why(*ended(PLAIN, workload, *budgets).snapshot().objects, depth=2).remedies
    first = min(remedies, key=lambda remedy: remedy.price)
    assert (first.kind, first.places, "pod/p-0" in first.commands[-1]) == (kind, 2, not budgets)
    assert not caplog.records


@pytest.mark.parametrize(("mode", "is_named"), [("WaitForFirstConsumer", True), ("Immediate", False)])
def test_a_claim_that_binds_late_never_binds_for_a_pod_that_names_its_node(mode, is_named):
    pod = a_pod("p", nodeName="plain", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}])
    creating = [{"name": "main", "state": {"waiting": {"reason": "ContainerCreating"}}}]
    pod = existing(pod, phase="Pending", containerStatuses=creating)
    found = why(PLAIN, a_class("fast", mode=mode), existing(a_claim("c", "fast"), phase="Pending"), pod)
    assert (f"replace spec.nodeName by the node selector {HOST}=plain" in found.summary) == is_named


def test_a_new_pod_that_names_its_node_is_warned_of_its_claim():
    pod = a_pod("p", nodeName="plain", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}])
    world = ended(PLAIN, a_class("fast"), a_claim("c", "fast"), pod)
    assert "never binds" in CopyAnswers(world, "test", SearchOptions()).explained(world.pod("default/p")).summary
