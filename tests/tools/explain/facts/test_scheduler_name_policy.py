"""`kubectl why` names the chart's policies, and offers no remedy that they undo."""

import json

import pytest
import yaml
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.manifests import a_node, a_pod
from testkit.live.remedy_cases import a_workload, owned

from berth.api.json_objects import merge_patch
from berth.cli.commands.explain import explain
from berth.tools.explain.facts.scheduler_name_policy import CLAIM_PODS_ANNOTATION, NAMESPACE_LABEL, SENT_TO_ANNOTATION


def with_metadata(obj, **fields):
    return merge_patch(obj, {"metadata": fields})


def labelled(name="default"):
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {NAMESPACE_LABEL: "berth"}}}


POD = a_pod("p", schedulerName="berth")
WITH_CLAIM = a_pod_with("p", "gpu", schedulerName="berth")
MARKED = with_metadata(WITH_CLAIM, annotations={CLAIM_PODS_ANNOTATION: "berth"})
CRITICAL = a_pod("p", schedulerName="berth", priorityClassName="system-cluster-critical")
RENAME = "schedulerName to default-scheduler"


@pytest.fixture
def why(tmp_path, capsys):
    def ask(pod, *others):
        file = tmp_path / "cluster.yaml"
        devices = a_device_class(), a_slice("n", "gpu-0"), a_device_claim("gpu")
        file.write_text(yaml.safe_dump_all([a_node("n"), *devices, *others, pod]))
        assert explain(["p", str(file), "-o", "json", "--namespace", pod["metadata"].get("namespace", "default")]) == 0
        return capsys.readouterr().out

    return ask


COVERED = {
    "the label": ([POD, labelled()], "start Berth with that profile, or remove the label berth.dev/scheduler"),
    "Berth has bound a pod": ([POD, labelled(), a_pod("q", schedulerName="berth", nodeName="n")], "remove the label"),
    "a critical pod of a tenant": ([CRITICAL, labelled()], "remove the label"),
    "a mistyped name": ([a_pod("p", schedulerName="breth"), labelled()], "schedulerName to berth"),
    "a claim": ([MARKED], "turn off claimPods.enabled"),
    "a queue": ([with_metadata(POD, annotations={SENT_TO_ANNOTATION: "berth"})], "turn off quotas.protectNamespaces"),
    "both policies": ([MARKED, labelled()], "from its namespace, turn off claimPods.enabled"),
}
UNCOVERED = {
    "another namespace has the label": [POD, labelled("other")],
    "a claim without the policy": [WITH_CLAIM],
    "a critical pod of the system": [with_metadata(CRITICAL, namespace="kube-system"), labelled("kube-system")],
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("objects", "remedy"), COVERED.values(), ids=COVERED)
def test_the_default_scheduler_is_no_remedy_under_a_policy(objects, remedy, why):
    answer = why(*objects)
    assert remedy in json.loads(answer)["remedy"]
    assert RENAME not in answer


@pytest.mark.parametrize("objects", UNCOVERED.values(), ids=UNCOVERED)
def test_other_pods_may_name_the_default_scheduler(objects, why):
    assert RENAME in why(*objects)


def test_a_sent_pod_is_not_called_older_than_its_template(why):
    owner = with_metadata(
        a_workload("ReplicaSet", a_pod("p", schedulerName="default-scheduler")), uid="p", generation=2
    )
    pod = with_metadata(owned(POD, "p"), labels={"app": "p"}, uid="1")
    assert "older than the template" in why(pod, owner)
    assert "older than the template" not in why(pod, owner, labelled())
    assert "older than the template" not in why(with_metadata(pod, annotations={SENT_TO_ANNOTATION: "berth"}), owner)
