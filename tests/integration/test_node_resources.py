"""Devices that take CPU of their node, on a real API server that has the feature."""

import pytest
from testkit.live.device_claims import GPU, a_device_claim, a_device_class, a_pod_asking, a_pod_with, a_slice
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene, path_of
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.core.config.releases import numbers_of

pytestmark = pytest.mark.timeout(300)

GATE = "--feature-gates=DRANodeAllocatableResources=true"
EXTRA = "extraNodeAllocatableResources"
TAKES = {"cpu": {"mapping": {"deviceMultiplier": "1500m"}}, "memory": {"overhead": {"perContainer": "1Gi"}}}


@pytest.fixture
def place(envtest_assets, built_in, tmp_path):
    if numbers_of(built_in.minor) < (1, 38):
        pytest.skip("needs K8S=1.38 or newer")
    with ControlPlane(envtest_assets, apiserver_flags=[GATE]) as plane:
        scene = Scene(RealCluster(plane), tmp_path)
        yield scene
        scene.close()


def test_the_cores_of_devices_are_written_to_pods_and_fill_the_node(place):
    node = a_node("n1", cpu="4")
    node["status"]["declaredFeatures"] = ["DRAExtraNodeAllocatableResources"]
    place.create(node, a_device_class(resource=GPU), a_slice("n1", "d0", "d1", "d2", nodeAllocatableResources=TAKES))
    place.create(*map(a_device_claim, "ab"), a_pod_with("named", "a"), a_pod_asking("extended", 1))
    place.create(a_pod("stale", cpu="500m"), a_pod("too-large", cpu="5"))
    for name in ("stale", "too-large"):
        left_over = [{"containerName": "", "requests": {"cpu": "4"}, "limits": {"cpu": "4"}}]
        assert place.api.patch(f"{path_of(name)}/status", {"status": {EXTRA: left_over}})["status"][EXTRA]
    place.start_scheduler(GATE)
    place.bound("named", "extended", "stale")
    both = {"cpu": "1500m", "memory": "1Gi"}
    for name in ("named", "extended"):
        assert place.pod(name)["status"][EXTRA] == [
            {"containerName": "", "requests": both, "limits": both},
            {"containerName": "main", "requests": {"memory": "1Gi"}, "limits": both},
        ]
    assert EXTRA not in place.pod("stale")["status"]
    place.until("the waiting pod is cleared", lambda: EXTRA not in place.pod("too-large")["status"])
    place.create(a_pod_with("third", "b"), a_pod("plain", cpu="1"))
    for name in ("third", "plain"):
        place.unschedulable(name, "0/1 nodes are available: 1 Insufficient cpu.")
