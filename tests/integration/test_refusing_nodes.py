"""Jobs of the real Job controller, and a node that refuses their pods. The test plays the kubelet."""

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import ALONE, Scene, path_of
from testkit.servers.client import PODS
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

pytestmark = [pytest.mark.real, pytest.mark.any_version, pytest.mark.timeout(300)]

PACKING = {"schedulerName": "default-scheduler", "plugins": {"multiPoint": {"enabled": [{"name": "DevicePacking"}]}}}
REFUSED = {"phase": "Failed", "reason": "UnexpectedAdmissionError", "startTime": "2026-01-01T00:00:00Z"}


@pytest.fixture
def scene(envtest_assets, tmp_path):
    with ControlPlane(envtest_assets) as plane:
        plane.start_controller_manager("--controllers=job")
        scene = Scene(RealCluster(plane), tmp_path)
        yield scene
        scene.close()


def a_job(name):
    spec = {"backoffLimit": 2, "template": {"spec": a_pod("", cpu="1", restartPolicy="Never")["spec"]}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": "default"}, "spec": spec}


def test_all_jobs_outlive_a_refusing_node(scene):
    def refuse():
        for pod in scene.api.items(PODS, {"fieldSelector": "spec.nodeName=bad,status.phase=Pending"}):
            scene.api.patch(f"{path_of(pod['metadata']['name'])}/status", {"status": REFUSED})

    scene.start_scheduler(config={**ALONE, "profiles": [PACKING]})
    scene.create(a_node("bad", cpu="1"), *(a_job(f"j{number}") for number in range(6)))
    scene.until("a pod names the node", lambda: refuse() or "kubelet of node/bad" in str(scene.api.items(PODS)))
    scene.create(a_node("good", cpu="6"))
    scene.until("all jobs have a node", lambda: refuse() or list(scene.placements().values()).count("good") == 6)
    assert list(scene.placements().values()).count("bad") <= 3  # on a slow machine, the first pause may end
