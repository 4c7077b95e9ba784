"""No advice about storage loses data without saying so first."""

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.volume_claims import a_claim, a_class
from testkit.worlds import a_workload, world_of

from berth.api.json_objects import merge_patch
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.explain.messages.events import Events
from berth.tools.explain.workloads.missing_pods import refusal_of
from berth.tools.remedies.search import SearchOptions

HOST = "kubernetes.io/hostname"
USES = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}


def why(*objects, events=()):
    world = SimulatedCluster(Snapshot(objects, events=events), world_of().effective)
    answers = CopyAnswers(world, "test", SearchOptions(depth=1, time_s=600))
    return answers.about_namespace("default", lambda _: True).causes[0].example


def existing(obj, owner=None, **status):
    meta = {"uid": obj["metadata"]["name"]}
    if owner:
        kind, name = owner
        meta["ownerReferences"] = [
            {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
        ]
    return merge_patch(obj, {"metadata": meta, "status": status})


def volume(phase="Bound", **spec):
    spec = {
        "capacity": {"storage": "9Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "persistentVolumeReclaimPolicy": "Delete",
        "csi": {"driver": "disk.example.com", "volumeHandle": "1"},
        "claimRef": {"namespace": "default", "name": "data", "uid": "data"},
        **spec,
    }
    return existing(
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"}, "spec": spec}, phase=phase
    )


def claim(**metadata):
    metadata["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    bound = merge_patch(a_claim("data", "disk"), {"metadata": metadata, "spec": {"volumeName": "pv"}})
    return existing(bound, phase="Bound")


@pytest.mark.parametrize(
    ("policy", "advice"), [("Delete", "first run kubectl patch pv pv -p"), ("Retain", "its volume keeps the data")]
)
def test_a_claim_that_is_being_deleted_names_its_user_and_the_step_that_keeps_the_data(policy, advice):
    going = claim(deletionTimestamp="2026-01-01T00:00:00Z", finalizers=["kubernetes.io/pvc-protection"])
    old = existing(a_pod("old", nodeName="n", **USES), phase="Running")
    found = why(a_node("n"), volume(persistentVolumeReclaimPolicy=policy), going, old, existing(a_pod("new", **USES)))
    assert f"is being deleted, and stays only while old uses it; next step: {advice}" in found.summary


def test_a_claim_in_another_namespace_comes_before_an_empty_one():
    elsewhere = merge_patch(a_claim("data", "disk"), {"metadata": {"namespace": "tools"}})
    found = why(a_node("n"), a_class("disk"), elsewhere, a_pod("p", **USES))
    assert "there is one in tools; next step: if that one has its data, run the pod in that namespace" in found.summary


def test_a_missing_claim_is_created_for_the_volume_that_it_has_left():
    left = volume("Released", persistentVolumeReclaimPolicy="Retain")
    found = why(a_node("n"), a_class("disk"), left, a_pod("p", **USES))
    assert [each.text for each in found.remedies] == ["create the claim data for the volume pv, with its old data"]


def test_a_claim_that_names_the_released_volume_of_another_is_offered_no_empty_one():
    left = volume("Released", claimRef={"namespace": "default", "name": "earlier", "uid": "earlier"})
    naming = existing(merge_patch(a_claim("data", "disk"), {"spec": {"volumeName": "pv"}}))
    found = why(a_node("n"), a_class("disk"), left, naming, existing(a_pod("p", **USES)))
    assert found.summary.endswith(
        "next step: if the data on pv is meant for this claim, have its spec.claimRef removed."
    )
    assert found.remedies == ()


def test_a_lost_claim_is_not_said_to_lack_its_volume():
    taken = volume(claimRef={"namespace": "default", "name": "other", "uid": "other"})
    found = why(a_node("n"), taken, existing(claim(), phase="Lost"), existing(a_pod("p", **USES)))
    assert 'its claim "data" is Lost: its volume pv belongs to another claim' in found.summary


def test_a_stateful_set_whose_claim_is_being_deleted_is_advised_to_keep_the_data():
    workload = existing(a_workload("StatefulSet", "db"), replicas=0)
    about = {"kind": "StatefulSet", "namespace": "default", "name": "db", "uid": "db"}
    event = {"involvedObject": about, "reason": "FailedCreate", "message": "pvc data-db-0 is being deleted"}
    assert refusal_of(workload, Events([event])).advice.startswith("first give its volume the reclaim policy")


def test_a_sandbox_image_that_cannot_be_pulled_is_a_matter_of_the_node():
    about = {"kind": "Pod", "namespace": "default", "name": "p", "uid": "p"}
    message = 'failed to get sandbox image "example.com/pause": 401 Unauthorized'
    event = {"involvedObject": about, "type": "Warning", "reason": "FailedCreatePodSandBox", "message": message}
    found = why(a_node("n"), existing(a_pod("p", nodeName="n"), phase="Pending"), events=[event])
    assert "its node cannot pull the sandbox image; next step: check" in found.summary


def test_the_volume_of_a_lost_node_is_retained_before_its_claim_is_replaced():
    term = {"matchExpressions": [{"key": HOST, "operator": "In", "values": ["gone"]}]}
    local = volume(nodeAffinity={"required": {"nodeSelectorTerms": [term]}})
    found = why(a_node("n"), a_class("disk"), local, claim(), a_workload("Deployment", "db", pod=USES))
    assert found.remedy.startswith("What helps: bring the node gone back; only if it never returns")
    retain, delete, create = found.remedies[0].commands
    assert ("Retain" in retain, delete.startswith("kubectl delete"), "volumeName" in create) == (True, True, False)


@pytest.mark.parametrize(
    ("old_set", "ready", "advice"),
    [
        ("db-1", "True", "set the Deployment's maxUnavailable to 1"),
        ("db-2", "True", "run only one replica"),
        ("db-1", "Unknown", "bring that node back; force the old pod off only when the machine is surely off"),
    ],
)
@pytest.mark.parametrize("message", ["Multi-Attach error", 'Waiting for detach for volume "pv"'])
def test_a_disk_on_another_node_names_the_pod_that_has_it(old_set, ready, advice, message):
    deployment = existing(a_workload("Deployment", "db", pod=USES))
    sets = [existing(a_workload("ReplicaSet", name, pod=USES), ("Deployment", "db")) for name in ("db-1", "db-2")]
    old = existing(a_pod("old", nodeName="a", **USES), ("ReplicaSet", old_set), phase="Running")
    new = existing(a_pod("new", nodeName="b", **USES), ("ReplicaSet", "db-2"), phase="Pending")
    about = {"kind": "Pod", "namespace": "default", "name": "new", "uid": "new"}
    event = {
        "involvedObject": about,
        "type": "Warning",
        "reason": "FailedAttachVolume",
        "message": message,
    }
    nodes = existing(a_node("a"), conditions=[{"type": "Ready", "status": ready}]), a_node("b")
    found = why(*nodes, volume(), claim(), deployment, *sets, old, new, events=[event])
    assert f"can be on only one node, and the pod old has it on a; next step: {advice}" in found.summary


@pytest.mark.slow
def test_a_remedy_that_ends_pods_with_temporary_volumes_says_so_first():
    scratch = {"volumes": [{"name": "scratch", "emptyDir": {}}]}
    world = world_of(a_node("n", cpu="2"), a_workload("Deployment", "web", cpu="700m", replicas=3, pod=scratch))
    world.run()
    answers = CopyAnswers(world, "test", SearchOptions(depth=1, time_s=600))
    remedies = answers.about_namespace("default", lambda _: True).causes[0].example.remedies
    cut = next(each for each in remedies if each.kind == "request")
    assert cut.text.startswith("save what you need from the temporary volumes of web-")
    assert (cut.text.endswith("; 2 running pods restart"), cut.restarts) == (True, 2)
