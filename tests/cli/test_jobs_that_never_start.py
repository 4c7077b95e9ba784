"""`berth explain` on jobs that ask for a gang, with the configuration of the guide for GPUs."""

import json
from pathlib import Path

import pytest
import yaml

from berth.api.json_objects import merge_patch
from berth.cli.main import main

EXAMPLES = Path(__file__).parents[2] / "examples"
MINIMUM = "scheduling.volcano.sh/group-min-member"
GPU = "nvidia.com/gpu"


def read(file):
    return list(yaml.safe_load_all((EXAMPLES / file).read_text("utf-8")))


(JOB,) = read("jobs/job.yaml")
(RAY_JOB,) = read("gpus/rayjob.yaml")
GROUP, JOB_SET = read("jobs/jobset.yaml")


@pytest.fixture
def run(tmp_path, capsys):
    def run(*words, objects):
        (tmp_path / "job.yaml").write_text(yaml.safe_dump_all(objects))
        files = EXAMPLES / "gpus/nodes.yaml", tmp_path / "job.yaml"
        code = main([*words, *map(str, files), f"--config={EXAMPLES / 'gpus/scheduler.yaml'}"])
        return code, " ".join("".join(capsys.readouterr()).split())

    return run


def with_minimum(value, obj=JOB):
    return merge_patch(obj, {"metadata": {"annotations": {MINIMUM: value}}})


def of_kind(kind):
    template = merge_patch(
        JOB["spec"]["template"], {"metadata": {"labels": {"a": "b"}}, "spec": {"restartPolicy": None}}
    )
    spec = {"replicas": 2, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    return JOB | {"apiVersion": "apps/v1", "kind": kind, "spec": spec}


def a_member(name, annotations=None, owner=None, **spec):
    metadata = {"name": name, "annotations": {"scheduling.k8s.io/group-name": "solve", **(annotations or {})}}
    if owner:
        reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": "solve", "uid": "u"}
        metadata["ownerReferences"] = [reference | {"controller": True}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": JOB["spec"]["template"]["spec"] | spec}


def existing(obj, **patch):
    return merge_patch(obj, {"metadata": {"uid": "u", "namespace": "default"}, **patch})


@pytest.mark.parametrize(("size", "num_bound"), [(2, 2), (3, 0)])
def test_a_simulated_job_starts_whole_or_not_at_all(run, size, num_bound):
    job = merge_patch(with_minimum(str(size)), {"spec": {"parallelism": size, "completions": size}})
    (result,) = json.loads(run("simulate", "--output=json", objects=[job])[1])["runs"]
    assert len(result["bound"]) == num_bound


IN_ORDER = merge_patch(JOB_SET, {"spec": {"startupPolicy": {"startupPolicyOrder": "InOrder"}}})
DEPENDING = merge_patch(JOB_SET, {"spec": {"replicatedJobs": [{"name": "b", "dependsOn": [{"name": "a"}]}]}})
EXCLUSIVE = "leaderworkerset.sigs.k8s.io/exclusive-topology"
ANSWERS = {
    "no number": ("job/train", [with_minimum("two")], ["must be a number of pods, got 'two'"]),
    "too large": ("job/train", [with_minimum("3")], ["its Job runs at most 2 at once", f"{MINIMUM} to 2"]),
    "in order": ("sts/train", [of_kind("StatefulSet")], ["no more will come", "podManagementPolicy: Parallel"]),
    "a Deployment": ("deploy/train", [of_kind("Deployment")], ["gangs only of Jobs and StatefulSets"]),
    "exclusive": ("a", [GROUP, a_member("a", {EXCLUSIVE: "rack"})], [EXCLUSIVE, "berth.dev/topology"]),
    "dependsOn": ("a", [GROUP, existing(DEPENDING), a_member("a", owner=JOB_SET)], ["its JobSet has dependsOn"]),
    "InOrder": ("a", [GROUP, existing(IN_ORDER), a_member("a", owner=JOB_SET)], ["a PodGroup of its own"]),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("name", "objects", "texts"), ANSWERS.values(), ids=ANSWERS)
def test_the_answer_names_the_cause(run, name, objects, texts):
    _, answer = run("explain", name, objects=objects)
    assert [text for text in texts if text not in answer] == [], answer


@pytest.mark.slow
def test_the_answer_names_the_gpus_that_idle_while_a_member_waits(run):
    node = read("gpus/nodes.yaml")[0]["metadata"]["name"]
    members = a_member("a", nodeName=node), a_member("b", nodeSelector={"pool": "none"})
    assert "so 8 GPUs may be idle" in run("explain", "b", objects=[GROUP, *members])[1]


@pytest.mark.slow
def test_a_smaller_request_lowers_the_min_resources_that_kuberay_writes(run):
    group = merge_patch(GROUP, {"spec": {"minResources": {GPU: 24}}})
    large = [{"name": "main", "image": "a", "resources": {"limits": {GPU: 12}}}]
    members = [
        a_member(name, {"volcano.sh/task-spec": task}, RAY_JOB, containers=large)
        for name, task in (("a", "headgroup"), ("b", "gpu"))
    ]
    assert f"1 lower the {GPU} request from 12 to 8 in each member" in run("explain", "a", objects=[group, *members])[1]


@pytest.mark.slow
def test_a_wider_limit_is_given_to_the_job_because_its_pod_group_follows_it(run):
    other_rack = merge_patch(read("gpus/nodes.yaml")[1], {"metadata": {"labels": {"example.com/rack": "b"}}})
    job = merge_patch(JOB, {"metadata": {"annotations": {"berth.dev/topology": "example.com/rack"}}})
    _, answer = run("explain", "job/train", "--output=wide", objects=[other_rack, job])
    assert "let the gang span more than one rack" in answer
    assert "job/train" in answer.partition("let the gang span")[2].partition("Evidence")[0], answer


STATES = {
    "suspended": ({"spec": {"suspend": True}, "status": {"jobDeploymentStatus": "Suspended"}}, "spec.suspend is true"),
    "a selector": ({"spec": {"rayClusterSpec": None, "clusterSelector": {"a": "b"}}}, "It has spec.clusterSelector"),
    "failed": ({"status": {"reason": "ValidationFailed", "conditions": "odd"}}, "reason 'ValidationFailed'"),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("patch", "text"), STATES.values(), ids=STATES)
def test_an_owner_without_pods_gets_its_state_and_the_exit_code_of_an_error(run, patch, text):
    code, answer = run("explain", "rayjob/tune", objects=[existing(RAY_JOB, **patch)])
    assert (code, text in answer) == (run("explain", "rayjob/absent", objects=[JOB])[0], True), answer


def test_so_does_an_owner_of_an_unknown_kind_that_has_a_pod_template(run):
    unknown = existing(RAY_JOB, apiVersion="example.com/v1", kind="Experiment", spec={"suspend": True})
    code, answer = run("explain", "experiment/tune", objects=[unknown])
    assert (code, "spec.suspend is true" in answer) == (1, True), answer
