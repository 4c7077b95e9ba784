"""Berth schedules what the real operators write, and the simulated operators write the same."""

from collections import Counter

import msgspec
import pytest
from testkit.operators.captured_objects import CAPTURED_ORDERS, FOLDER, normalized, objects_on, read
from testkit.operators.orders import GROUP
from testkit.operators.stage import gpus_of
from testkit.operators.virtual_stage import VirtualStage

from berth.api.json_objects import section
from berth.api.pod import Pod
from berth.api.quantity import nano_value
from berth.api.requests import pod_requests

CAPTURED = sorted(path.stem for path in FOLDER.glob("*.yaml"))

# The keys that the simulated operators leave out. For a new key, decide whether Berth should read it.
NOT_SIMULATED = {
    prefix + name
    for prefix, names in {
        "": "controller-revision-hash controller-uid job-name",
        "app.kubernetes.io/": "created-by name",
        "apps.kubernetes.io/": "pod-index",
        "batch.kubernetes.io/": "controller-uid job-completion-index job-name",
        "statefulset.kubernetes.io/": "pod-name",
        "jobset.sigs.k8s.io/": "global-replicas group-name group-replicas job-global-index job-group-index job-index "
        "job-key jobset-name jobset-uid priority replicatedjob-name replicatedjob-replicas restart-attempt",
        "leaderworkerset.sigs.k8s.io/": "group-key leader-address leader-name template-revision-hash",
        "ray.io/": "cluster ft-enabled identifier is-ray-node kuberay-version originated-from-cr-name "
        "originated-from-crd upgrade-strategy-recreate-hash",
    }.items()
    for name in names.split()
}
# The values of these keys are names, which differ.
NAMES = GROUP, "ray.io/worker-group-replica-name"


def of_kind(kind, objects):
    return [obj for obj in objects if obj["kind"] == kind]


@pytest.mark.parametrize("name", CAPTURED)
def test_the_job_starts_whole(name):
    objects = read(name)
    pods = of_kind("Pod", objects)
    stage = VirtualStage()
    stage.add_nodes((8,))
    stage.add_queues(vision=32)
    busy_gpus = 17 - sum(map(gpus_of, pods)) if any(map(gpus_of, pods)) else 0
    for number, gpus in enumerate(filter(None, (min(8, busy_gpus), max(0, busy_gpus - 8)))):
        stage.add_pod(f"busy-{number}", gpus=gpus)
    stage.core.run()
    stage.core.put(*objects)
    if busy_gpus:
        stage.core.run(5)
        assert {name.partition("-")[0] for name in stage.core.bound()} == {"busy"}
        stage.remove("busy")
    stage.core.run(15)
    assert set(stage.core.bound()) == {pod["metadata"]["name"] for pod in pods}


def facts_of_group(group):
    """Return the whole spec, and the kind of a Ray owner. The simulated pods request no memory."""
    amounts = {name: nano_value(text) for name, text in section(group["spec"], "minResources").items()}
    amounts.pop("memory", None)
    owners = [it["kind"] for it in group["metadata"].get("ownerReferences", ()) if it["apiVersion"] == "ray.io/v1"]
    return group["spec"] | {"minResources": amounts, "owners": owners}


def facts_of_pod(pod):
    metadata = pod["metadata"]
    keys = {
        (field, key, "" if key in NAMES else value)
        for field in ("labels", "annotations")
        for key, value in section(metadata, field).items()
        if key != "place" and key not in NOT_SIMULATED
    }
    requests = pod_requests(msgspec.convert({"spec": {"containers": pod["spec"]["containers"]}}, Pod))
    owner = metadata["ownerReferences"][0]
    return frozenset(keys), requests["cpu"], gpus_of(pod), owner["apiVersion"], owner["kind"]


def facts_of(objects):
    return list(map(facts_of_group, of_kind("PodGroup", objects))), Counter(map(facts_of_pod, of_kind("Pod", objects)))


def simulated(name, **options):
    stage = VirtualStage(**options)
    stage.add_nodes()
    stage.until(stage.submit(CAPTURED_ORDERS[name]).works, "the job works")
    return objects_on(stage)


@pytest.mark.parametrize("name", CAPTURED_ORDERS)
def test_the_simulated_operator_writes_the_same_objects(name):
    assert facts_of(simulated(name)) == facts_of(read(name))


def test_the_comparison_notices_a_field_that_an_operator_has_added():
    assert facts_of(simulated("ray", has_old_kuberay=True)) != facts_of(read("ray"))


def test_generated_strings_do_not_show_in_a_diff():
    def pods(*runs):
        return [
            {"kind": "Pod", "metadata": {"name": f"job-{suffix}", "uid": uid, "labels": {"rank": rank}}, "spec": {}}
            for suffix, uid, rank in runs
        ]

    first = pods(("qr5xf", "5b07b629-9c12-4d79-8d0f-1381165f7fc1", "0"), ("b8dzc", "0" * 32, "1"))
    second = pods(("zzzzz", "f" * 32, "1"), ("njc8r", "614c08c8-466d-4688-a155-4ab2b842b695", "0"))
    assert normalized(first) == normalized(second)
    assert [pod["metadata"]["name"] for pod in normalized(first)] == ["job-x0", "job-x2"]
