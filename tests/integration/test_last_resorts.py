"""The last resorts of a guaranteed job, with the real API server and Job controller. The test is the kubelet."""

import pytest
from testkit.failures.jobs import IGNORES_EVICTIONS
from testkit.live.quotas import a_quota, a_team_pod, install_quota_crd, quota_profile
from testkit.live.scene import ALONE, Scene
from testkit.scattered_pods import gpu_node
from testkit.servers.client import PODS
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

pytestmark = [pytest.mark.real, pytest.mark.any_version, pytest.mark.timeout(300)]

BORROWED = "/api/v1/namespaces/vision/pods"
IMPATIENT = """
from berth.core.batch.waiting import relocation_timer

relocation_timer._PATIENCE_S = 2.0
"""


@pytest.fixture
def scene(envtest_assets, tmp_path, monkeypatch):
    """The scheduler relocates pods after two seconds instead of ten minutes."""
    (tmp_path / "sitecustomize.py").write_text(IMPATIENT)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=":")
    with ControlPlane(envtest_assets) as plane:
        plane.start_controller_manager("--controllers=job")
        scene = Scene(RealCluster(plane), tmp_path)
        install_quota_crd(scene.api)
        scene.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "vision"}})
        scene.create(a_quota("default", 4), a_quota("vision", 4))
        scene.start_scheduler(config={**ALONE, "profiles": [quota_profile()]})
        yield scene
        scene.close()


def a_job(namespace, name, asked, **pod):
    template = {"metadata": {"labels": {"app": name}}, "spec": a_team_pod(namespace, "", asked, **pod)["spec"]}
    template["spec"]["restartPolicy"] = "Never"
    spec = {"template": template, "podFailurePolicy": IGNORES_EVICTIONS}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def bound(scene, path):
    return [
        pod
        for pod in scene.api.items(path)
        if pod["spec"].get("nodeName") and "deletionTimestamp" not in pod["metadata"]
    ]


def end_victims(scene, count):
    def victims():
        found = [pod for pod in scene.api.items(BORROWED) if "deletionTimestamp" in pod["metadata"]]
        return found if len(found) == count else None

    for pod in scene.until(f"{count} victims", victims):
        path = f"{BORROWED}/{pod['metadata']['name']}"
        scene.api.patch(f"{path}/status", {"status": {"phase": "Failed"}})
        scene.api.delete(path)


def notes_of_victims(scene):
    events = scene.api.items("/apis/events.k8s.io/v1/namespaces/vision/events")
    return [each["note"] for each in events if each["reason"] == "Preempted"]


def test_a_job_gets_the_reserved_place_for_its_relocated_pod_and_a_repelling_pod_does_not_return(scene):
    for count, node in enumerate(("n1", "n2"), 1):
        scene.create(gpu_node(node, 4))
        selector = [
            {
                "weight": 100,
                "preference": {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]},
            }
        ]
        affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": selector}}
        scene.create(*(a_job("vision", f"{node}-{number}", 1, affinity=affinity) for number in range(3)))
        scene.until("three more pods are bound", lambda count=count: len(bound(scene, BORROWED)) == 3 * count or None)
    term = {
        "topologyKey": "example.com/rack",
        "labelSelector": {"matchLabels": {"app": "train"}},
        "namespaceSelector": {},
    }
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    scene.create(a_job("vision", "alone", {"cpu": 1}, affinity=apart))
    scene.until("the repelling pod is bound", lambda: len(bound(scene, BORROWED)) == 7 or None)

    scene.create(a_job("default", "train", 4))
    end_victims(scene, 4)
    scene.until("the guaranteed job is bound", lambda: bound(scene, PODS) or None)
    scene.until("all four are replaced", lambda: len(scene.api.items(BORROWED)) == 7 or None, deadline_s=60)
    scene.until("vision has its guarantee", lambda: len(bound(scene, BORROWED)) == 4 or None)
    notes = notes_of_victims(scene)
    assert (len(notes), sum("resources are reserved for its replacement on" in note for note in notes)) == (4, 1)
